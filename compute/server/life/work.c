/* compute/server/life/work.c - the agent of this host: a server's job as a row of steps.
 *
 * Every attempt begins with the first step, and each step finds out by itself what is left of it to do. */
#include "base/log.h"
#include "base/progress.h"
#include "compute/network/agent/agent.h"
#include "compute/server/life/relocate.h"
#include "compute/server/state.h"

/* --- Steps that are calls of the hypervisor. --- */

/* Nobody misses what the guest had in memory. */
WAITS static int unplug(struct work *w) { return guest_stop(w->nova->hypervisor, w->s->id, 0, w->err); }

WAITS static int reboot_softly(struct work *w, const void *arg)
{
    (void)arg;
    return guest_reboot(w->nova->hypervisor, w->s->id, w->err);
}

/* One that does not listen is switched off and on. So is one whose devices are to change. */
WAITS static int reboot(struct work *w)
{
    if (w->s->hard)
        return unplug(w);
    if (life_parts_due(w->s))
        return life_guest_off(w);
    int rc = life_await_guest(w, reboot_softly, NULL);
    return rc && rc != -E_STALE ? unplug(w) : rc;
}

WAITS static int pause(struct work *w) { return guest_pause(w->nova->hypervisor, w->s->id, true, w->err); }
WAITS static int unpause(struct work *w) { return guest_pause(w->nova->hypervisor, w->s->id, false, w->err); }
WAITS static int suspend(struct work *w) { return guest_save(w->nova->hypervisor, w->s->id, w->err); }
WAITS static int crash(struct work *w) { return guest_nmi(w->nova->hypervisor, w->s->id, w->err); }

/* A guest whose saved memory is lost boots, like a paused one after a power cut. */
WAITS static int resume(struct work *w)
{
    const char *netns;
    int         rc = network_agent_namespace(w->nova->host.network, &netns, w->err);   /* No port may have made it yet. */

    if (rc)
        return rc;
    rc = guest_wake(w->nova->hypervisor, w->s->id, w->err);
    for (size_t i = 0; rc && rc != -ENOENT && i < w->s->n_nics; i++)
        if (life_port_is_deleted(w, w->s->nics[i]->port_id))
            return error_set(w->err, -EINVAL, "The saved guest needs port %s, which was deleted. A hard reboot starts it without.", w->s->nics[i]->port_id);
    if (rc != -ENOENT)
        return rc;
    *w->err = (struct error) { 0 };
    log_warn("server.memory_lost", "server=%s effect=\"it boots\"", w->s->id);
    return life_guest_on(w);
}

/* A guest that starts does so itself. */
WAITS static int seize(struct work *w) { return w->s->wants_power || life_delegates(w) ? 0 : life_disks_seize(w); }

/* --- Jobs. --- */

typedef WAITS int (*step)(struct work *w);
enum { STEPS_MAX = 8 };
/* Five minutes, after the first quick ones: the failure of its host may have upset the storage too. */
enum { EVACUATE_TRIES_MAX = 7 + 300 / RETRY_DOWN_S };
#define ON life_disks, life_nics, life_guest_on, life_disks_came
#define AS_WANTED life_disks, life_nics, life_guest_as_wanted, life_disks_came
#define ROW(job) [RS__NOVA_JOB__NOVA_##job]
static const step jobs[][STEPS_MAX] = {
    ROW(BUILD) = { ON },
    ROW(DELETE) = { life_delete },
    ROW(START) = { ON },
    ROW(STOP) = { life_guest_off, life_firmware_save },
    ROW(REBOOT) = { reboot, ON },
    ROW(PAUSE) = { pause },
    ROW(UNPAUSE) = { unpause },
    ROW(SUSPEND) = { suspend },
    ROW(RESUME) = { resume },
    ROW(REBUILD) = { life_guest_leaves, life_replace_root, AS_WANTED },
    ROW(RESCUE) = { life_guest_off, life_rescue_disk, ON },
    ROW(UNRESCUE) = { unplug, life_drop_rescue_disk, ON },
    ROW(SNAPSHOT) = { life_snapshot },
    ROW(RESIZE) = { life_resize, AS_WANTED },
    ROW(CONFIRM) = { life_confirm },
    ROW(REVERT) = { life_revert, AS_WANTED },
    ROW(MIGRATE_LIVE) = { life_migrate, AS_WANTED },
    ROW(SHELVE) = { life_guest_off, life_shelve_image, life_offload },
    ROW(OFFLOAD) = { life_offload },
    ROW(UNSHELVE) = { ON, life_drop_shelved_image },
    ROW(EVACUATE) = { seize, AS_WANTED },
    ROW(RESTORE) = { seize, AS_WANTED },
    ROW(CRASH) = { crash },
};

static bool has_step(const Rs__NovaServer *s, step wanted)
{
    for (int i = 0; (size_t)s->job < sizeof jobs / sizeof jobs[0] && i < STEPS_MAX; i++)
        if (jobs[s->job][i] == wanted)
            return true;
    return false;
}

bool life_job_boots(const Rs__NovaServer *s)
{
    return has_step(s, life_guest_on) || has_step(s, life_guest_as_wanted) || has_step(s, resume);
}

/* These jobs keep the guest's memory, and with it its devices. Changes of devices that were accepted before have to come first. */
static bool follows_parts(const Rs__NovaServer *s)
{
    return has_step(s, pause) || has_step(s, suspend) || (has_step(s, life_migrate) && s->step == 2);
}

/* What the guest was started with is attached now; what left before it started is gone. And it is where it was to go. */
static int parts_settled(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    static const char *const moved[] = { ROW(RESIZE) = "finished", ROW(MIGRATE_LIVE) = "completed", ROW(EVACUATE) = "done" };

    (void)arg;
    if ((size_t)s->job < sizeof moved / sizeof moved[0] && moved[s->job])
        nova_migration_note(txn, s, moved[s->job], s->updated_at);
    if (has_step(s, life_disks_came))
        life_parts_settle(w->s, s);
    return 0;
}

static int move_failed(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)w, (void)arg;
    return life_drop_move(txn, s, s->updated_at);
}

WAITS static int failed(struct work *w, int rc)
{
    switch (w->s->job) {
    case RS__NOVA_JOB__NOVA_BUILD: return life_build_failed(w, rc);
    case RS__NOVA_JOB__NOVA_SNAPSHOT: return life_snapshot_failed(w, rc);
    case RS__NOVA_JOB__NOVA_RESTORE:
    case RS__NOVA_JOB__NOVA_UNSHELVE: return life_unshelve_failed(w, rc);
    case RS__NOVA_JOB__NOVA_MIGRATE_LIVE: return life_migrate_failed(w, rc);
    case RS__NOVA_JOB__NOVA_RESIZE:
    case RS__NOVA_JOB__NOVA_CONFIRM:
    case RS__NOVA_JOB__NOVA_REVERT:
    case RS__NOVA_JOB__NOVA_EVACUATE: return life_end(w, rc, move_failed, NULL);
    default: return life_end(w, rc, NULL, NULL);
    }
}

/* Nobody waits for the result of a restart, and could ask again. */
static uint32_t tries_allowed(const Rs__NovaServer *s)
{
    if (server_is_restarted(s))
        return UINT32_MAX;
    return s->job == RS__NOVA_JOB__NOVA_EVACUATE ? EVACUATE_TRIES_MAX : LIFE_TRIES_MAX;
}

/* False: the job stays here, and w->err is as it was. */
WAITS static bool passes_start_on(struct work *w, int rc)
{
    struct error why = *w->err;
    bool         own_fault = rc == -EINVAL || rc == -E_LIMIT;   /* Of the server: every host would refuse it. */
    bool         passed = !own_fault && life_may_start_elsewhere(w) && life_give_up_host(w, rc) == 0;

    *w->err = why;
    return passed;
}

WAITS static int take_step(struct work *w, int number)
{
    step run = jobs[w->s->job][number];

    if (run == life_migrate)   /* The hypervisor reports its progress. */
        return run(w);
    progress_begin(w->nova->options.env, w->s->job == RS__NOVA_JOB__NOVA_BUILD ? "build" : "task", "server %s (%s, step %d)", w->s->id,
                   life_rule(w->s->job)->event, number + 1);
    int64_t begun = env_now(w->nova->options.env);
    int     rc = run(w);
    /* Slow work, such as the copy of an image, gives way after LIFE_STEP_MS; a proxy that does it has its own clock. The agent
     * ends this attempt, and counts the tries and the pauses anew. */
    if (rc == -EAGAIN && env_now(w->nova->options.env) - begun >= LIFE_STEP_MS / 2 * NS_PER_MS) {
        progress_finish_step();
        return rc;
    }
    progress_end(rc, w->err, PROGRESS_RETRY_S);
    return rc;
}

WAITS static int do_job(struct work *w)
{
    bool known = (size_t)w->s->job < sizeof jobs / sizeof jobs[0] && jobs[w->s->job][0];
    int  rc = known ? 0 : error_set(w->err, -ENOSYS, "This host cannot do that.");
    step last = NULL;

    for (int i = 0; i < STEPS_MAX && rc == 0 && jobs[w->s->job][i]; i++) {
        if (!life_still(w))
            return 0;   /* Somebody wants something else by now, or the server is gone. */
        int64_t begun = env_now(w->nova->options.env);
        last = jobs[w->s->job][i];
        rc = take_step(w, i);
        log_debug("server.step", "server=%s event=%s step=%d ms=%lld error=%s", w->s->id, life_rule(w->s->job)->event, i,
                  (long long)((env_now(w->nova->options.env) - begun) / NS_PER_MS), rc ? error_name(rc) : "none");
    }
    if (rc == -ECANCELED || rc == -EAGAIN || rc == -E_STALE)
        return rc == -E_STALE ? 0 : rc;
    bool lasts = rc && (!life_may_pass(rc) || w->tries >= LIFE_TRIES_MAX);
    if (lasts && life_may_restart_elsewhere(w))
        return life_give_up_host(w, rc);
    if (lasts && last == life_guest_on && life_is_start(w->s) && passes_start_on(w, rc))
        return 0;
    if (rc && (w->s->job == RS__NOVA_JOB__NOVA_DELETE || (life_may_pass(rc) && w->tries < tries_allowed(w->s)))) {
        crash_record_failure(w, rc);
        return rc;
    }
    return !life_still(w) ? 0 : rc ? failed(w, rc) : life_end(w, 0, parts_settled, NULL);
}

int life_work(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct nova *nova = ctx;
    struct work  w;

    if (!life_open(&w, nova, nova->life->work, key, tries, arena, err) || life_is_held(nova, w.s))
        return 0;
    int rc = life_end_outdated_guest(&w);
    if (rc)
        return rc == -E_STALE ? -EAGAIN : rc;
    if (life_growth_due(nova, w.s))   /* Before any detach, which may take long. */
        return life_grow(&w);
    if (!life_wants(w.s, nova->host.name))
        return life_look(&w);
    if (w.s->job && !(follows_parts(w.s) && life_parts_due(w.s)))
        return do_job(&w);
    progress_begin(nova->options.env, "device change", "server %s", w.s->id);
    return life_parts(&w);
}
