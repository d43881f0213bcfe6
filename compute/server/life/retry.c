/* Moves a server whose guest does not start on its host, during a start or a reboot, and keeps restarts going.
 *
 * The host removes the guest and sets the job's step to 1. No fence is needed, since the host itself says that the
 * guest is gone. Any proxy then places the server, and the job begins anew on that host. */
#include "base/log.h"
#include "compute/server/life/relocate.h"

bool life_may_start_elsewhere(struct work *w)
{
    enum guest_state state;
    struct error err;

    if (!restart_is_wanted(w->s) || w->s->rescue_disk[0] || strcmp(w->s->vm_state, "resized") == 0)
        return false;
    /* A step after the start may be what has failed. */
    if (guest_get_state(w->nova->hypervisor, w->s->id, &state, &err) != 0 || state == GUEST_RUNNING ||
        state == GUEST_PAUSED)
        return false;
    return life_still(w) && life_has_choice(w);
}

static bool is_refused(void *nova, const struct mirror_record *record)
{
    (void)nova;
    return life_is_refused(SERVER_OF(record));
}

static int place(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    return life_is_refused(s) ? life_place(w, txn, s, arg) : -E_STALE;
}

/* The user may have asked for the same job again meanwhile. */
static int require_refused(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)w, (void)txn, (void)arg;
    return life_is_refused(s) ? 0 : -E_STALE;
}

static int hand_back(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    int rc = require_refused(w, txn, s, arg);

    s->step = 0;
    return rc;
}

WAITS static int move(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct nova *nova = ctx;
    struct work w;

    if (!life_open(&w, nova, NULL, key, tries, arena, err))
        return 0;
    int rc = life_change(&w, place, NULL);
    if (rc == 0)
        log_info("server.placed", "server=%s host=%s", w.s->id, w.s->host);
    if (!life_may_pass(rc) &&
        server_is_restarted(w.s)) /* No other host is left, so its own goes on trying. */
        rc = life_change(&w, hand_back, NULL);
    if (rc == 0 || rc == -E_STALE)
        return 0;
    return life_may_pass(rc) ? rc : life_end(&w, rc, require_refused, NULL);
}

/* Without a job, an agent has it only if its guest has crashed or is off after a power cut. */
static bool may_be_down(const Rs__NovaServer *s)
{
    if (s->job == RS__NOVA_JOB__NOVA_NOTHING)
        return s->wants_power && !life_parts_due(s);
    return s->job == RS__NOVA_JOB__NOVA_EVACUATE || server_is_restarted(s);
}

void retry_down_servers(void *arg)
{
    struct nova *nova = arg;
    const struct life *life = nova->life;

    while (task_sleep(RETRY_DOWN_S * NS_PER_S) == 0) {
        struct agent *const agents[] = {life->work, life->scheduler, life->strays, life->refused};

        for (const struct mirror_record *r = nova->rest.mirror.first[SERVER]; r; r = r->after)
            for (size_t i = 0; i < REST_COUNT(agents) && may_be_down(SERVER_OF(r)); i++)
                if (agents[i])
                    agent_look_at(agents[i], r->key);
    }
}

int life_retry_start(struct nova *nova)
{
    const struct agent_options options = {.mirror = &nova->rest.mirror,
                                          .name = "refused",
                                          .kind = SERVER,
                                          .wants = is_refused,
                                          .make = move,
                                          .ctx = nova};

    return agent_start(&options, &nova->life->refused);
}
