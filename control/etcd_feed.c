/* control/etcd_feed.c - the watches of an etcd store.
 *
 * A node has dozens of watches, and carries those of the nodes that it is the gateway of. With a connection
 * each, the loss of a member would bring hundreds of TLS handshakes on the others during their election. So
 * one task follows all keys, and a watch is a position in what it has kept. Only a watch that is further
 * behind reads a stream of its own, until it has caught up. */
#include "control/etcd.h"

#include <stdlib.h>

#include "base/schedule/flow.h"
#include "base/counter.h"

COUNTER(control_watch_streams, "Connections to etcd for a watch that was behind the changes in memory.");

struct etcd_watch {
    struct control_watch base;
    struct etcd_stream *own;
    bool checked;               /* That the position is one of this store's. */
    struct etcd_commit *commit; /* Being delivered, */
    size_t index;               /* from this change on. */
};

/* --- Commits. --- */

static struct slice copy_to(uint8_t **at, struct slice bytes)
{
    struct slice copy = slice_of(*at, bytes.size);

    slice_put(*at, bytes);
    *at += bytes.size + 1; /* A zero follows, as behind all that the store gives. */
    return copy;
}

struct etcd_commit *etcd_commit_new(const struct control_change *changes, size_t count)
{
    size_t bytes = sizeof(struct etcd_commit) + count * sizeof *changes;

    assert(count > 0);
    for (size_t i = 0; i < count; i++)
        bytes += changes[i].entry.key.size + changes[i].entry.value.size + 2;
    struct etcd_commit *commit = calloc(1, bytes);
    if (!commit)
        return NULL;
    commit->refs = 1;
    commit->bytes = bytes;
    commit->count = count;
    uint8_t *at = (uint8_t *)&commit->changes[count];
    for (size_t i = 0; i < count; i++) {
        commit->changes[i] = changes[i];
        commit->changes[i].entry.key = copy_to(&at, changes[i].entry.key);
        commit->changes[i].entry.value = copy_to(&at, changes[i].entry.value);
    }
    return commit;
}

/* Accepts NULL; returns NULL. */
static struct etcd_commit *commit_unref(struct etcd_commit *commit)
{
    if (commit && --commit->refs == 0)
        free(commit);
    return NULL;
}

static uint64_t revision_of(const struct etcd_commit *commit)
{
    return commit->changes[0].revision;
}

static size_t next_match(const struct etcd_commit *commit, size_t from, struct slice prefix)
{
    for (; from < commit->count; from++) {
        struct slice key = commit->changes[from].entry.key;

        if (key.size && slice_starts(key, prefix))
            break;
    }
    return from;
}

/* --- The feed. --- */

static struct etcd_commit **slot(struct etcd_feed *feed, uint32_t i)
{
    return &feed->ring[(feed->first + i) % CONTROL_WATCH_QUEUE_MAX];
}

static bool covers(const struct etcd_feed *feed, uint64_t position)
{
    return feed->running && position >= feed->floor;
}

static void drop_oldest(struct etcd_feed *feed)
{
    struct etcd_commit **oldest = slot(feed, 0);

    feed->floor = revision_of(*oldest);
    feed->bytes -= (*oldest)->bytes;
    *oldest = commit_unref(*oldest);
    feed->first = (feed->first + 1) % CONTROL_WATCH_QUEUE_MAX;
    feed->count--;
}

/* The first commit behind a position, with a reference; NULL: none has come yet. */
static struct etcd_commit *commit_after(struct etcd_feed *feed, uint64_t position)
{
    uint32_t low = 0, high = feed->count;

    assert(covers(feed, position));
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (revision_of(*slot(feed, middle)) <= position)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == feed->count)
        return NULL;
    (*slot(feed, low))->refs++;
    return *slot(feed, low);
}

static bool touches(const struct etcd_commit *commit, const struct etcd_poll *read)
{
    for (size_t i = 0; i < commit->count; i++) {
        const struct control_entry *entry = &commit->changes[i].entry;
        int order = slice_compare(entry->key, read->from);

        if (!entry->mod_revision || order == 0)
            return true;
        if (!read->single && order > 0 && (read->to.size == 0 || slice_compare(entry->key, read->to) < 0))
            return true;
    }
    return false;
}

bool etcd_feed_leaves(struct etcd_feed *feed, const struct etcd_poll *read)
{
    if (!covers(feed, read->valid_at))
        return false;
    for (uint32_t i = feed->count; i > 0 && revision_of(*slot(feed, i - 1)) > read->valid_at; i--)
        if (touches(*slot(feed, i - 1), read))
            return false;
    return true;
}

static void publish(struct etcd *e, struct etcd_commit *commit)
{
    struct etcd_feed *feed = &e->feed;
    uint64_t revision = revision_of(commit);

    for (struct control_watch *w = e->base.watches; w; w = w->next) {
        if (!w->waiting || w->position >= revision)
            continue;
        if (w->position >= feed->head && next_match(commit, 0, w->prefix) == commit->count)
            w->position = revision; /* Stays asleep. */
        else
            waitq_wake_all(&w->q);
    }
    while (feed->count == CONTROL_WATCH_QUEUE_MAX ||
           (feed->count && feed->bytes + commit->bytes > CONTROL_WATCH_BYTES_MAX))
        drop_oldest(feed);
    *slot(feed, feed->count++) = commit;
    feed->bytes += commit->bytes;
    feed->head = revision;
}

/* When it fails, each watch finds out with its own stream whether that concerns it. */
WAITS static void feed_task(void *arg)
{
    struct etcd *e = arg;
    struct etcd_feed *feed = &e->feed;
    struct etcd_stream *stream = etcd_stream_new(e, feed->head);
    struct etcd_commit *commit = NULL;

    task_set_trace("");
    task_set_flow(FLOW_SYSTEM);
    while (stream && etcd_stream_next(stream, TASK_FOREVER, &commit) == 0) {
        if (revision_of(commit) <= feed->head) { /* Another history. */
            commit_unref(commit);
            break;
        }
        publish(e, commit);
    }
    etcd_stream_free(stream);
    while (feed->count)
        drop_oldest(feed);
    feed->running = false;
    feed->start = 0;
    e->newest = 0; /* The next history may have lower revisions. */
    etcd_poll_forget_all(e);
    for (struct control_watch *w = e->base.watches; w; w = w->next) {
        ((struct etcd_watch *)w)->checked = false;
        waitq_wake_all(&w->q);
    }
    control_leave(&e->base);
}

/* From the first revision that this process read: what it has loaded since is covered. */
static void start_feed(struct etcd *e)
{
    struct etcd_feed *feed = &e->feed;

    if (feed->running || !feed->start || control_enter(&e->base))
        return;
    feed->floor = feed->head = feed->start;
    feed->running = true;
    if (env_spawn(e->base.env, "etcd.feed", feed_task, e) == 0)
        return;
    feed->running = false;
    control_leave(&e->base);
}

/* --- Watches. --- */

int etcd_watch(struct control *control, struct slice prefix, uint64_t after, struct control_watch **ret)
{
    return watch_new(control, sizeof(struct etcd_watch), prefix, after, ret);
}

void etcd_watch_free(struct control_watch *watch)
{
    struct etcd_watch *w = (struct etcd_watch *)watch;

    etcd_stream_free(w->own);
    commit_unref(w->commit);
    watch_delete(watch);
}

void etcd_watch_close_all(struct etcd *e, bool last)
{
    for (uint32_t member = 0; member < e->members; member++)
        etcd_watch_leave(e, member);
    for (struct control_watch *watch = e->base.watches, *next; watch; watch = next) {
        struct etcd_watch *w = (struct etcd_watch *)watch;

        next = watch->next;
        waitq_wake_all(&watch->q);
        if (!last)
            continue;
        w->own = etcd_stream_free(w->own);
        watch->control = NULL;
        watch->prev = watch->next = NULL;
    }
}

/* The next change of the commit at hand. False: none is left. */
static bool deliver(struct etcd_watch *w, struct control_change *ret)
{
    const struct etcd_commit *commit = w->commit;
    size_t i = next_match(commit, w->index, w->base.prefix);

    if (i == commit->count) {
        w->base.position = revision_of(commit);
        w->commit = commit_unref(w->commit);
        w->index = 0;
        return false;
    }
    w->index = i + 1;
    *ret = commit->changes[i];
    ret->last = next_match(commit, w->index, w->base.prefix) == commit->count;
    if (ret->last)
        w->base.position = ret->revision;
    return true;
}

WAITS static int read_own(struct etcd *e, struct etcd_watch *w, int64_t deadline)
{
    if (!w->own) {
        counter_inc(control_watch_streams);
        w->own = etcd_stream_new(e, w->base.position);
    }
    return w->own ? etcd_stream_next(w->own, deadline, &w->commit) : -ENOMEM;
}

/* With 0 there may be no commit yet. */
WAITS static int read_feed(struct etcd *e, struct etcd_watch *w, int64_t deadline)
{
    w->own = etcd_stream_free(w->own);
    w->commit = commit_after(&e->feed, w->base.position);
    if (w->commit)
        return 0;
    w->base.waiting = true;
    int rc = waitq_wait(&w->base.q, deadline);
    w->base.waiting = false;
    return rc;
}

/* With 0 the watch may still be unchecked. */
WAITS static int check(struct etcd *e, struct etcd_watch *w, int64_t deadline)
{
    int rc = etcd_check_position(e, w->base.position);

    w->checked = rc == 0;
    if (rc != -E_UNAVAILABLE && rc != -E_OVERLOAD && rc != -E_CONFLICT)
        return rc;
    if (env_now(e->base.env) >= deadline)
        return -ETIMEDOUT;
    return task_sleep(ETCD_RETRY_MS * NS_PER_MS);
}

int etcd_watch_next(struct control_watch *watch, int64_t deadline, struct control_change *ret_change)
{
    struct etcd_watch *w = (struct etcd_watch *)watch;
    struct etcd *e = (struct etcd *)watch->control;
    int rc = 0;

    assert(task_sched() == e->base.env->sched);
    while (rc == 0) {
        if (w->commit && deliver(w, ret_change))
            return ret_change->entry.mod_revision ? 0 : -E_CORRUPT;
        if (e->base.closing)
            return -E_CLOSED;
        start_feed(e);
        w->checked |= e->feed.running && watch->position <= e->feed.head;
        if (!w->checked)
            rc = check(e, w, deadline);
        else if (covers(&e->feed, watch->position))
            rc = read_feed(e, w, deadline);
        else
            rc = read_own(e, w, deadline);
    }
    return rc;
}
