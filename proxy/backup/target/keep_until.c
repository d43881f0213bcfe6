/* proxy/backup/target/keep_until.c - see keep_until.h. */
#include "proxy/backup/target/keep_until.h"

#include "base/env.h"
#include "base/mutant.h"

bool keep_until_has_passed(struct env *env, int64_t keep_until)
{
    return env_wall_certain(env) / NS_PER_US >= keep_until || named_mutant("keep-until-ignored");
}

bool keep_until_extend(int64_t *io_keep_until, int64_t until)
{
    if (until <= *io_keep_until)
        return false;
    *io_keep_until = until;
    return true;
}
