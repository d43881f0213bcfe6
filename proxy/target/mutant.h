/* proxy/target/mutant.h - deliberately broken variants of backups and replication, to test their model test.
 *
 * Only a build with -DRINGSTACK_MUTANTS has them, and $RINGSTACK_MUTANT names the one that runs.
 * `make backup-mutants` expects tests/long/backup_model_test.py or protection_model_test.py to find each. */
#ifndef PROXY_TARGET_MUTANT_H
#define PROXY_TARGET_MUTANT_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

static inline bool target_mutant(const char *name)
{
#ifdef RINGSTACK_MUTANTS
    const char *chosen = getenv("RINGSTACK_MUTANT");

    return chosen && strcmp(chosen, name) == 0;
#else
    (void)name;
    return false;
#endif
}

#endif
