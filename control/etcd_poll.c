/* control/etcd_poll.c - answers the reads of control_poll() from memory.
 *
 * Each read costs all members of etcd a round of heartbeats, which would be most of an idle cluster's CPU time. An
 * answer still holds if the feed has reached the newest known revision without a change in the answer's range. */
#include <stdlib.h>

#include "base/counter.h"
#include "control/etcd.h"
#include "control/store.h"

COUNTER(control_polls_saved, "Periodic reads of the control store that were answered from memory.");

enum { ANSWER_BYTES_MAX = 512 * 1024 /* Enough for the rings of a small cluster. */ };

static bool is_polling(const struct etcd *e)
{
    for (const struct control_poller *p = e->base.pollers; p; p = p->next)
        if (p->task == task_self())
            return true;
    return false;
}

static struct etcd_poll *find(struct etcd *e, const struct etcd_poll *read)
{
    for (struct etcd_poll *p = e->poll; p < e->poll + ETCD_POLLS_MAX; p++)
        if (p->answer && p->single == read->single && p->limit == read->limit &&
            slice_equal(p->from, read->from) && slice_equal(p->to, read->to))
            return p;
    return NULL;
}

static void forget(struct etcd_poll *p)
{
    json_decref(p->answer);
    free(p->keys);
    *p = (struct etcd_poll){0};
}

json_t *etcd_poll_find(struct etcd *e, const struct etcd_poll *read)
{
    struct etcd_poll *p = is_polling(e) ? find(e, read) : NULL;

    assert(task_sched() == e->base.env->sched);
    if (!p || e->feed.head < e->newest ||
        env_now(e->base.env) - e->newest_at > CONTROL_POLL_LAG_MS * NS_PER_MS)
        return NULL;
    if (!etcd_feed_leaves(&e->feed, p))
        return NULL;
    if (p->valid_at < e->feed.head)
        p->valid_at = e->feed.head;
    counter_inc(control_polls_saved);
    return json_incref(p->answer);
}

/* An answer with more pages is not kept: the revision of the others may be compacted. */
void etcd_poll_keep(struct etcd *e, const struct etcd_poll *read, json_t *answer)
{
    if (!is_polling(e) || !e->feed.running)
        return;
    struct etcd_poll *p = find(e, read);
    if (p)
        forget(p);
    if (json_is_true(json_object_get(answer, "more")) ||
        json_dumpb(answer, NULL, 0, JSON_COMPACT) > ANSWER_BYTES_MAX)
        return;
    uint8_t *keys = malloc(read->from.size + read->to.size + 1);
    if (!keys)
        return;
    if (!p) {
        p = &e->poll[e->next_poll++ % ETCD_POLLS_MAX];
        forget(p);
    }
    slice_put(keys, read->from);
    slice_put(keys + read->from.size, read->to);
    *p = *read;
    p->keys = keys;
    p->from.data = keys;
    p->to.data = keys + read->from.size;
    p->answer = json_incref(answer);
    p->valid_at = etcd_number(json_object_get(answer, "header"), "revision");
}

void etcd_poll_forget_all(struct etcd *e)
{
    for (uint32_t i = 0; i < ETCD_POLLS_MAX; i++)
        forget(&e->poll[i]);
}
