/* compute/server/hypervisor/shutdown.c - shuts all guests down when the host stops, each within its own time-out. */
#include "base/log.h"
#include "compute/server/hypervisor/private.h"

enum { FIRST_REPORT_MS = 1000, REPORT_MS = 10000 };

struct shutdown {
    struct hypervisor *h;
    const char *id;
    uint32_t timeout_ms;
    bool done;
    struct wait_group *all;
};

WAITS static void shut_down(void *arg)
{
    struct shutdown *s = arg;
    struct error err = {0};

    if (guest_halt(s->h, s->id, s->timeout_ms, &err) != 0)
        log_warn("hypervisor.stop", "server=%s why=\"%s\"", s->id, err.text);
    s->done = true;
    wait_group_done(s->all);
}

static void report(const struct shutdown *s, int64_t elapsed_ms)
{
    const struct hypervisor_options *options = &s->h->options;

    if (!s->done && options->awaiting && elapsed_ms < s->timeout_ms)
        options->awaiting(options->ctx, s->id, (uint32_t)(s->timeout_ms - elapsed_ms + 999) / 1000);
}

WAITS static void shut_down_all(struct hypervisor *h, const char **ids, struct shutdown *guests,
                                uint32_t count)
{
    const struct hypervisor_options *options = &h->options;
    struct wait_group all = {0};
    int64_t start = env_now(options->env);

    for (uint32_t i = 0; i < count; i++) {
        guests[i] = (struct shutdown){.h = h, .id = ids[i], .all = &all};
        if (options->shutdown_ms)
            guests[i].timeout_ms = options->shutdown_ms(options->ctx, ids[i]);
        wait_group_add(&all, 1);
        if (task_spawn(task_sched(), NULL, "guest.stop", shut_down, &guests[i]) != 0)
            shut_down(&guests[i]);
    }
    for (int64_t ms = FIRST_REPORT_MS; wait_group_wait(&all, start + ms * NS_PER_MS) == -ETIMEDOUT;
         ms += REPORT_MS)
        for (uint32_t i = 0; i < count; i++)
            report(&guests[i], ms);
    wait_group_wait_shielded(&all);
}

void guests_shut_down(struct hypervisor *h)
{
    struct arena arena;
    const char **ids;
    uint32_t count;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (guest_list(h, &arena, &ids, &count, NULL) == 0 && count) {
        struct shutdown *guests = arena_array(&arena, struct shutdown, count);
        if (guests)
            shut_down_all(h, ids, guests, count);
    }
    arena_done(&arena);
}
