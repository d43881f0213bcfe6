/* What a host does before its machine stops. See host_shutdown.h. */
#include <stdlib.h>

#include "compute/server/host.h"
#include "compute/server/host_shutdown.h"
#include "compute/server/life/life.h"

enum { IDLE_S = 6 }; /* Proxies begin a migration within two seconds, if there is room for one. */

void nova_host_expect_shutdown(struct nova *nova)
{
    nova->host.keep = false;
}

/* When the other machines stop too, the record of a migration stays as it is, and the target's heartbeats end. */
static bool is_moving(const struct mirror *mirror, const Rs__NovaServer *s)
{
    const Rs__NovaHost *target = host_find(mirror, s->target_host);

    return s->job == RS__NOVA_JOB__NOVA_MIGRATE_LIVE && target && !host_is_leaving(target) &&
           llabs(env_wall(mirror->env) / NS_PER_US - target->seen_at) <
               2 * SERVER_ALIVE_S * (NS_PER_S / NS_PER_US);
}

bool nova_host_leave(struct nova *nova, uint32_t shares)
{
    const struct mirror *mirror = &nova->rest.mirror;
    struct life *life = nova->life;
    int64_t now = env_now(nova->options.env);
    bool left = shares > 0;

    if (!life->work || mirror_count_by(mirror, SERVER_HOST, NULL, NULL) < 2)
        return false;
    if (!life->leaving || shares < life->shares_left)
        life->moved_at = now;
    life->shares_left = shares;
    life->leaving = true;
    MIRROR_EACH_BY(r, mirror, SERVER, "host", nova->host.name) {
        left |= rest_is_word("active paused", slice_str(SERVER_OF(r)->vm_state));
        if (is_moving(mirror, SERVER_OF(r)))
            life->moved_at = now;
    }
    return left && now - life->moved_at < IDLE_S * NS_PER_S;
}

WAITS static void halt(void *nova)
{
    nova_host_expect_shutdown(nova);
    nova_host_stop(nova);
}

int nova_host_halt(struct nova *nova, bool force)
{
    if (!nova || !nova->host.name)
        return 0;
    if (force && nova->host.force_stop) /* As a second signal does. */
        atomic_store(nova->host.force_stop, true);
    if (!nova->life->halting) {
        int rc = env_spawn(nova->options.env, "host.halt", halt, nova);
        if (rc)
            return rc;
        nova->life->halting = true;
    }
    return -EINPROGRESS;
}
