/* control/etcd_monitor.c - moves calls and watches away from a member that is frozen or cut off.
 *
 * A time-out cannot tell such a member from a slow machine or an election. So a member is left only for
 * another that answers a linearizable read, and several times faster than the first has been silent.
 *
 * They return to the member on this machine once that has answered quickly for a while. */
#include "control/etcd.h"

#include <string.h>

#include "base/schedule/flow.h"
#include "base/counter.h"
#include "base/periodic.h"
#include "control/store.h"

COUNTER(control_members_left, "Times that a silent etcd member was left for one that answers.");

enum {
    PROBE_GAP_MS = 150, /* Between two probes of one member. */
    IDLE_MS = 1200,     /* A member in use is probed when it has answered nothing for so long, */
    LATE_MS = 500,      /* or a call is so late. When the probe is as late, the others are probed. */
    SLOWER_FACTOR = 4,
    HOME_GAP_MS = 1000,    /* Between two probes of this machine's member while another is in use. */
    HOME_PROBES = 2,       /* Quick answers in a row before it is first used, */
    HOME_AGAIN_PROBES = 30 /* and after it was left: each stall of the member in use pauses the calls. */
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

static bool is_away(const struct etcd *e)
{
    for (uint32_t i = 0; e->home.member && i < e->members; i++)
        if (&e->member[i] != e->home.member && (i == e->preferred || etcd_watch_uses(e, i)))
            return true;
    return false;
}

/* A learner, or a member that lacks changes or a leader, answers no linearizable read. */
WAITS static void home_task(void *arg)
{
    struct etcd *e = arg;
    struct etcd_home *home = &e->home;
    uint32_t member = (uint32_t)(home->member - e->member);
    bool good = !e->base.closing && etcd_read_any(e, member) == 0 &&
                env_now(e->base.env) - home->probed < LATE_MS * NS_PER_MS;

    home->good_probes = good ? home->good_probes + 1 : 0;
    if (home->good_probes >= (home->returned ? HOME_AGAIN_PROBES : HOME_PROBES) && !e->base.closing) {
        home->returned = env_now(e->base.env);
        home->good_probes = 0;
        etcd_return(e, member);
    }
    home->probing = false;
    control_leave(&e->base);
}

static void check_home(struct etcd *e, int64_t now)
{
    if (!is_away(e)) {
        e->home.good_probes = 0;
        if (e->home.member && !e->home.returned) /* The calls began there. */
            e->home.returned = now;
        return;
    }
    if (e->home.probing || now - e->home.probed < HOME_GAP_MS * NS_PER_MS)
        return;
    e->home.probed = now;
    e->home.probing = spawn(e, "etcd.home", home_task, e);
}

static int64_t next_tick(const struct etcd *e)
{
    return periodic_nearest_tick(env_now(e->base.env) + PERIODIC_GRID_MS * NS_PER_MS, e->base.env->node_id);
}

WAITS static void monitor_task(void *arg)
{
    struct etcd *e = arg;

    task_set_trace("");
    task_set_flow(FLOW_SYSTEM);
    while (event_wait(&e->closed, next_tick(e)) == -ETIMEDOUT) {
        int64_t now = env_now(e->base.env);

        for (uint32_t i = 0; i < e->members; i++)
            if (needs_probe(e, i, now))
                check_member(e, i, now);
        interrupt_orphans(e, now);
        check_home(e, now);
    }
    control_leave(&e->base);
}

void etcd_monitor_start(struct etcd *e)
{
    if (!e->monitored && e->members > 1)
        e->monitored = spawn(e, "etcd.monitor", monitor_task, e);
}

static struct etcd_member *find_member(struct etcd *e, const char *url)
{
    for (uint32_t i = 0; i < e->members; i++)
        if (strcmp(e->member[i].text, url) == 0)
            return &e->member[i];
    return NULL;
}

void control_etcd_prefer(struct control *control, const char *url)
{
    struct etcd *e = (struct etcd *)control;
    struct etcd_member *m = find_member(e, url);

    if (m)
        e->home.member = m;
}

int64_t control_etcd_heard(struct control *control, const char *url)
{
    const struct etcd_member *m = find_member((struct etcd *)control, url);

    return m ? m->heard : 0;
}
