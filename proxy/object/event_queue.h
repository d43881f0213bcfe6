/* The durable queues of bucket notifications: a shard of rows for each target (docs/formats/events.md).
 *
 * It needs only rows, so that nodes without an object service can add to a queue and report on it. Errors are
 * those of storage/row/row.h. */
#ifndef PROXY_OBJECT_EVENT_QUEUE_H
#define PROXY_OBJECT_EVENT_QUEUE_H

#include "base/record.h"
#include "proto/event.pb-c.h"
#include "storage/row/row.h"

enum {
    EVENT_TARGET_NAME_MAX = 64,
    EVENT_TARGETS_MAX = 16, /* That a proxy delivers to. */
    EVENT_QUEUES_MAX = 64,  /* Also those of targets that were removed, or that only other proxies have. */
    EVENT_BACKLOG_DEFAULT = 100000,
    EVENT_SCAN_ROWS = 512, /* That are read for one page, with tombstones. */
    EVENT_LEASE_S = 30,
    EVENT_FAILURE_MAX = 256
};

/* The name of an event's row. Names sort by time. */
struct event_key {
    uint8_t bytes[17];
};
struct event_key event_key_at(uint64_t time_us, uint64_t nonce);
uint64_t event_key_time(const struct event_key *key);

struct event_origin;

/* Fill the first members and zero the rest. */
struct event_queues {
    struct env *env;
    struct row_client *rows;
    const struct ring *(*ring)(void *ctx); /* The index ring of accounts; NULL while there is none. */
    void *ring_ctx;
    struct event_queues
        *first; /* Of a data loop: the control loop's, which keeps the backlogs and is told. */
    uint32_t node;
    uint64_t process;
    /* Told of each event that this process has made ready. Both borrow. May be NULL. */
    void (*ready)(void *ctx, const char *target, const struct event_key *key, const Rs__Event *event);
    void *ready_ctx;

    struct event_origin *origins; /* event.h */
    struct event_backlog {
        char target[EVENT_TARGET_NAME_MAX + 1];
        uint64_t count, limit;
        bool configured; /* The limit is this process's own. */
        int64_t counted; /* env_now() */
    } backlogs[EVENT_QUEUES_MAX];
    uint32_t backlog_count;
};

static inline uint64_t event_now_us(const struct event_queues *queues)
{
    return (uint64_t)(env_wall(queues->env) / NS_PER_US);
}

/* For the targets of this process, before anything else. Other targets have the limit that their proxies publish. */
void event_queue_set_limit(struct event_queues *queues, const char *target, uint64_t limit);
/* Takes room for one event. -ENOBUFS: the backlog has reached 'percent' of its limit. The count may be a second
 * old, so a queue can pass its limit by what other nodes add in that time. */
WAITS int event_queue_admit(struct event_queues *queues, const char *target, uint32_t percent,
                            int64_t deadline, struct error *err);
/* Calls 'ready'. */
WAITS void event_queue_tell(struct event_queues *queues, const char *target, const struct event_key *key,
                            const Rs__Event *event);
WAITS int event_queue_count(struct event_queues *queues, const char *target, int64_t deadline,
                            uint64_t *ret_count);

WAITS int event_queue_put(struct event_queues *queues, const char *target, const struct event_key *key,
                          const Rs__Event *event, int64_t deadline, struct error *err);
/* With 'only', just the row of that ballot: else -E_CONDITION. */
WAITS int event_queue_erase(struct event_queues *queues, const char *target, const struct event_key *key,
                            const struct ballot *only, int64_t deadline);

struct event_entry {
    struct event_key key;
    struct ballot ballot;
    Rs__Event *event;
};
struct event_page {
    struct event_entry *entries;
    uint32_t count;
    struct event_key last; /* Where the next page begins. */
    bool more;
};
/* Up to 'limit' events after 'after' and before 'before_us'. A page may be empty and still have more behind it,
 * as the tombstones that it passes are bounded too. */
WAITS int event_queue_list(struct event_queues *queues, const char *target, const struct event_key *after,
                           uint64_t before_us, uint32_t limit, int64_t deadline, struct arena *arena,
                           struct event_page *ret_page);

/* Takes or renews this node's lease on the target's retries, and publishes the limit, oldest event and failure
 * of 'status'. -E_CONFLICT: another node has it. */
WAITS int event_queue_lease(struct event_queues *queues, const char *target, const Rs__EventTarget *status,
                            int64_t deadline);

struct event_report {
    char target[EVENT_TARGET_NAME_MAX + 1], failure[EVENT_FAILURE_MAX];
    uint64_t count, limit;
    uint64_t oldest_s; /* Age of the oldest event that waits for a retry. */
    bool served;       /* Some proxy has the target configured. */
};
/* Of each target that is served or has a backlog. */
WAITS int event_queues_report(struct event_queues *queues, int64_t deadline,
                              struct event_report reports[EVENT_QUEUES_MAX], uint32_t *ret_count);
/* The same of the queues whose names begin with '/', which are reported without it: see replication.h. */
WAITS int event_queues_report_replication(struct event_queues *queues, int64_t deadline,
                                          struct event_report reports[EVENT_QUEUES_MAX], uint32_t *ret_count);

#endif
