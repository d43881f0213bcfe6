/* Waits for a guest that a later request can end. A hung guest must not hold up its own stop or deletion. */
#include "compute/server/life/life.h"

enum { LOOK_MS = 200 }; /* Between looks at the record. */

struct waiting {
    struct work *work;
    life_guest_call call;
    const void *arg;
    struct event ended;
    int rc;
};

WAITS static void run_call(void *arg)
{
    struct waiting *waiting = arg;

    waiting->rc = waiting->call(waiting->work, waiting->arg);
    event_set(&waiting->ended);
}

static const Rs__NovaServer *current(const struct work *w)
{
    const struct mirror_record *record = mirror_find(&w->nova->rest.mirror, SERVER, w->key);

    return record ? SERVER_OF(record) : NULL;
}

/* A hard reboot replaces a soft one without changing the job. */
static bool is_overtaken(const struct work *w)
{
    return !life_still(w) || current(w)->hard != w->s->hard;
}

int life_await_guest(struct work *w, life_guest_call call, const void *arg)
{
    struct env *env = w->nova->options.env;
    struct waiting waiting = {.work = w, .call = call, .arg = arg};
    struct task_group group;

    task_group_init(&group, env->sched);
    int rc = task_spawn(env->sched, &group, "server.await", run_call, &waiting);
    while (rc == 0 && !waiting.ended.set) {
        rc = is_overtaken(w) ? -E_STALE : event_wait(&waiting.ended, env_now(env) + LOOK_MS * NS_PER_MS);
        if (rc == -ETIMEDOUT)
            rc = 0;
    }
    /* A call of the guest's agent cannot be cancelled, but ends with the guest. The deletion reports failures. */
    if (rc == -E_STALE && current(w) && current(w)->job == RS__NOVA_JOB__NOVA_DELETE)
        (void)guest_stop(w->nova->hypervisor, w->s->id, 0, &(struct error){0});
    task_group_close(&group);
    return rc ? rc : waiting.rc;
}
