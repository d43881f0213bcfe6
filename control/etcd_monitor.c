/* control/etcd_monitor.c - moves calls and watches away from a member that is frozen or cut off.
 *
 * A time-out cannot tell such a member from a slow machine or an election. So a member is left only for
 * another that answers a linearizable read, and several times faster than the first has been silent. */
#include "control/etcd.h"

#include "base/counter.h"

COUNTER(control_members_left, "Times that a silent etcd member was left for one that answers.");

enum {
    TICK_MS = 100,
    PROBE_GAP_MS = 150, /* Between two probes of one member. */
    IDLE_MS = 1200,     /* A member in use is probed when it has answered nothing for so long, */
    LATE_MS = 500,      /* or a call is so late. When the probe is as late, the others are probed. */
    SLOWER_FACTOR = 4
};

WAITS static void probe_task(void *arg)
{
    struct etcd_member *m = arg;
    struct etcd *e = m->etcd;

    if (!e->base.closing && etcd_probe(e, (uint32_t)(m - e->member))) {
        m->proven = m->probed;
        m->trip_ns = env_now(e->base.env) - m->probed;
    }
    m->probing = false;
    control_leave(&e->base);
}

static bool spawn(struct etcd *e, const char *name, task_fn fn, void *arg)
{
    if (control_enter(&e->base))
        return false;
    if (env_spawn(e->base.env, name, fn, arg) == 0)
        return true;
    control_leave(&e->base);
    return false;
}

static void probe(struct etcd *e, struct etcd_member *m, int64_t now)
{
    if (m->probing || now - m->probed < PROBE_GAP_MS * NS_PER_MS)
        return;
    m->etcd = e;
    m->probed = now;
    m->probing = spawn(e, "etcd.probe", probe_task, m);
    if (m->probing && !m->unanswered)
        m->unanswered = now;
}

static bool is_late(const struct etcd_busy *busy, int64_t now)
{
    return !busy->pinned && now - busy->began >= LATE_MS * NS_PER_MS;
}

static bool needs_probe(const struct etcd *e, uint32_t member, int64_t now)
{
    const struct etcd_member *m = &e->member[member];
    bool used = member == e->preferred || etcd_watch_uses(e, member);

    for (const struct etcd_busy *b = e->busy; b; b = b->next) {
        if (b->member == member && is_late(b, now))
            return true;
        used |= b->member == member && !b->pinned;
    }
    return used && (m->unanswered || now - m->heard >= IDLE_MS * NS_PER_MS);
}

static bool outruns(const struct etcd_member *other, const struct etcd_member *m, int64_t now)
{
    int64_t late_at = m->unanswered + LATE_MS * NS_PER_MS;

    return !other->silent && other->proven >= late_at && now - other->heard < LATE_MS * NS_PER_MS &&
           now - late_at >= SLOWER_FACTOR * other->trip_ns;
}

static void check_member(struct etcd *e, uint32_t member, int64_t now)
{
    struct etcd_member *m = &e->member[member];

    probe(e, m, now);
    if (!m->unanswered || now - m->unanswered < LATE_MS * NS_PER_MS)
        return;
    for (uint32_t i = 0; i < e->members; i++) {
        if (i != member && outruns(&e->member[i], m, now)) {
            counter_inc(control_members_left);
            etcd_leave(e, member, i, -ETIMEDOUT);
            return;
        }
        probe(e, &e->member[i], now);
    }
}

/* A follower never answers what it passed to a leader that is gone. */
static void interrupt_orphans(struct etcd *e, int64_t now)
{
    for (struct etcd_busy *b = e->busy; b; b = b->next) {
        if (b->conn && b->term && b->term != e->term && is_late(b, now)) {
            b->orphaned = true;
            etcd_interrupt(b);
        }
    }
}

WAITS static void monitor_task(void *arg)
{
    struct etcd *e = arg;

    task_set_trace("");
    while (event_wait(&e->closed, env_now(e->base.env) + TICK_MS * NS_PER_MS) == -ETIMEDOUT) {
        int64_t now = env_now(e->base.env);

        for (uint32_t i = 0; i < e->members; i++)
            if (needs_probe(e, i, now))
                check_member(e, i, now);
        interrupt_orphans(e, now);
    }
    control_leave(&e->base);
}

void etcd_monitor_start(struct etcd *e)
{
    if (!e->monitored && e->members > 1)
        e->monitored = spawn(e, "etcd.monitor", monitor_task, e);
}
