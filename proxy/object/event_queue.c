/* The durable queues of bucket notifications; see event_queue.h. */
#include "proxy/object/event_queue.h"

#include <assert.h>
#include <stdio.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "base/loops.h"
#include "proxy/object/service.h"

#define SHARD_SEED UINT64_C(0xe7e2750000)
#define TARGETS_SHARD ""      /* Has a row for each target. No target has this name. */
#define REPLICATION_SHARD "/" /* The same for the queues whose names begin so. */

enum {
    RECOUNT_MS = 1000,
    RECOUNT_FULL_MS = 100, /* Writers should not be refused for long after there is room again. */
    PUT_TRIES = 3
};

struct event_key event_key_at(uint64_t time_us, uint64_t nonce)
{
    struct event_key key = {{'e'}};

    put_u64be(key.bytes + 1, time_us);
    put_u64be(key.bytes + 9, nonce);
    return key;
}

uint64_t event_key_time(const struct event_key *key)
{
    return get_u64be(key->bytes + 1);
}

static struct slice key_slice(const struct event_key *key)
{
    return slice_of(key->bytes, sizeof key->bytes);
}

static int hold(struct event_queues *queues, const char *target, struct held *ret)
{
    const struct ring *ring = queues->ring(queues->ring_ctx);
    XXH128_canonical_t id;

    if (!ring)
        return -E_UNAVAILABLE;
    *ret = (struct held){.shard.ring = ring_ref((struct ring *)ring)};
    XXH128_canonicalFromHash(&id, XXH3_128bits_withSeed(target, strlen(target), SHARD_SEED));
    memcpy(ret->shard.id, id.digest, SHARD_ID_BYTES);
    return 0;
}

/* --- The state of a target --- */

static const char *directory_of(const char *target)
{
    return target[0] == '/' ? REPLICATION_SHARD : TARGETS_SHARD;
}

/* NULL without an error: nobody has served it yet. */
static int unpack_status(const Rs__RowValue *value, struct arena *arena, Rs__EventTarget **ret_status)
{
    *ret_status = value ? record_unpack(arena, &rs__event_target__descriptor, pb_slice(value->meta)) : NULL;
    return value && !*ret_status ? -E_CORRUPT : 0;
}

WAITS static int read_status(struct event_queues *queues, const char *target, int64_t deadline,
                             struct arena *arena, Rs__EventTarget **ret_status)
{
    struct row_state row;
    struct held held;
    int rc = hold(queues, directory_of(target), &held);

    if (rc)
        return rc;
    rc = row_read(queues->rows, &held.shard, slice_str(target), ROW_META, deadline, arena, &row, NULL);
    held_drop(&held);
    return rc ? rc : unpack_status(row.exists ? row.value : NULL, arena, ret_status);
}

struct claim {
    Rs__EventTarget status;
    uint64_t now_us;
};

static bool is_anothers(const Rs__EventTarget *status, const struct claim *claim)
{
    /* One that reaches much further than a lease can was taken before the clocks were set back. */
    return status && status->node != claim->status.node && status->lease_until_us > claim->now_us &&
           status->lease_until_us < claim->now_us + EVENT_LEASE_S * UINT64_C(2000000);
}

static int decide_claim(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                        struct error *err)
{
    const struct claim *claim = ctx;
    Rs__RowValue *value = record_new(arena, &rs__row_value__descriptor);
    struct slice packed = record_pack(arena, &claim->status.base);
    Rs__EventTarget *old;

    (void)err;
    if (!value || !packed.data)
        return -ENOMEM;
    if (unpack_status(now->exists ? now->value : NULL, arena, &old) == 0 && is_anothers(old, claim))
        return -E_CONFLICT;
    value->meta = pb_data(packed);
    value->counted = true;
    *ret_value = value;
    return 0;
}

int event_queue_lease(struct event_queues *queues, const char *target, const Rs__EventTarget *status,
                      int64_t deadline)
{
    struct claim claim = {*status, event_now_us(queues)};
    Rs__EventTarget *old = NULL;
    struct arena arena;
    struct held held;

    claim.status.node = queues->node;
    claim.status.lease_until_us = claim.now_us + EVENT_LEASE_S * UINT64_C(1000000);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    /* A read first, since a conditional write that fails still gets in the holder's way. */
    (void)read_status(queues, target, deadline, &arena, &old);
    int rc = is_anothers(old, &claim) ? -E_CONFLICT : hold(queues, directory_of(target), &held);
    if (rc == 0) {
        rc = row_update(queues->rows, &held.shard, slice_str(target), decide_claim, &claim, deadline, &arena,
                        NULL, NULL, NULL);
        held_drop(&held);
    }
    arena_done(&arena);
    return rc;
}

WAITS static int report_on(struct event_queues *queues, const struct row_entry *row, int64_t deadline,
                           struct arena *arena, struct event_report *ret)
{
    uint64_t now_us = event_now_us(queues);
    Rs__EventTarget *status;
    int rc = unpack_status(row->value, arena, &status);

    if (rc || !status)
        return -E_CORRUPT;
    /* A second lease of slack: another proxy takes over only after the first has run out. */
    *ret =
        (struct event_report){.limit = status->limit,
                              .served = status->lease_until_us + EVENT_LEASE_S * UINT64_C(1000000) > now_us};
    snprintf(ret->target, sizeof ret->target, "%.*s", SLICE_ARG(row->name));
    rc = event_queue_count(queues, ret->target, deadline, &ret->count);
    if (rc || ret->count == 0)
        return rc;
    snprintf(ret->failure, sizeof ret->failure, "%s", status->failure);
    if (status->oldest_us && status->oldest_us < now_us)
        ret->oldest_s = (now_us - status->oldest_us) / 1000000;
    return 0;
}

WAITS static int report_all(struct event_queues *queues, const char *directory, int64_t deadline,
                            struct event_report reports[EVENT_QUEUES_MAX], uint32_t *ret_count)
{
    struct row_range range = {.limit = ROW_PAGE_MAX};
    struct row_page page = {0};
    struct arena arena;
    struct held held;
    uint32_t count = 0;
    int rc = hold(queues, directory, &held);

    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = row_list(queues->rows, &held.shard, &range, deadline, &arena, &page, NULL);
    held_drop(&held);
    for (uint32_t i = 0; rc == 0 && i < page.count && count < EVENT_QUEUES_MAX; i++) {
        rc = report_on(queues, &page.entries[i], deadline, &arena, &reports[count]);
        count += rc == 0 && (reports[count].served || reports[count].count);
    }
    arena_done(&arena);
    if (rc == 0)
        *ret_count = count;
    return rc;
}

int event_queues_report(struct event_queues *queues, int64_t deadline,
                        struct event_report reports[EVENT_QUEUES_MAX], uint32_t *ret_count)
{
    return report_all(queues, TARGETS_SHARD, deadline, reports, ret_count);
}

int event_queues_report_replication(struct event_queues *queues, int64_t deadline,
                                    struct event_report reports[EVENT_QUEUES_MAX], uint32_t *ret_count)
{
    int rc = report_all(queues, REPLICATION_SHARD, deadline, reports, ret_count);

    for (uint32_t i = 0; rc == 0 && i < *ret_count; i++)
        memmove(reports[i].target, reports[i].target + 1, sizeof reports[i].target - 1);
    return rc;
}

/* --- The backlog --- */

static struct event_backlog fresh_backlog(const char *target)
{
    struct event_backlog backlog = {.limit = EVENT_BACKLOG_DEFAULT, .counted = INT64_MIN};

    snprintf(backlog.target, sizeof backlog.target, "%s", target);
    return backlog;
}

/* Entries never move or go. NULL: the table is full. */
static struct event_backlog *backlog_of(struct event_queues *queues, const char *target)
{
    for (uint32_t i = 0; i < queues->backlog_count; i++)
        if (strcmp(queues->backlogs[i].target, target) == 0)
            return &queues->backlogs[i];
    if (queues->backlog_count == EVENT_QUEUES_MAX)
        return NULL;
    queues->backlogs[queues->backlog_count] = fresh_backlog(target);
    return &queues->backlogs[queues->backlog_count++];
}

void event_queue_set_limit(struct event_queues *queues, const char *target, uint64_t limit)
{
    struct event_backlog *backlog = backlog_of(queues, target);

    assert(backlog);
    backlog->limit = limit;
    backlog->configured = true;
}

int event_queue_count(struct event_queues *queues, const char *target, int64_t deadline, uint64_t *ret_count)
{
    struct shard_stats stats;
    struct held held;
    int rc = hold(queues, target, &held);

    if (rc)
        return rc;
    rc = shard_stats(queues->rows, &held.shard, deadline, &stats, NULL);
    held_drop(&held);
    if (rc == 0)
        *ret_count = stats.count;
    return rc;
}

WAITS static int recount(struct event_queues *queues, struct event_backlog *backlog, int64_t deadline)
{
    Rs__EventTarget *status = NULL;
    struct arena arena;
    int rc = event_queue_count(queues, backlog->target, deadline, &backlog->count);

    if (rc)
        return rc;
    backlog->counted = env_now(queues->env);
    if (backlog->configured)
        return 0;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = read_status(queues, backlog->target, deadline, &arena, &status);
    if (status)
        backlog->limit = status->limit;
    arena_done(&arena);
    return rc;
}

WAITS static int admit(struct event_queues *queues, const char *target, uint32_t percent, int64_t deadline,
                       struct error *err)
{
    struct event_backlog uncached = fresh_backlog(target), *backlog = backlog_of(queues, target);

    if (!backlog)
        backlog = &uncached;
    bool full = backlog->count * 100 >= backlog->limit * percent;
    if (backlog->counted < env_now(queues->env) - (full ? RECOUNT_FULL_MS : RECOUNT_MS) * NS_PER_MS) {
        int rc = recount(queues, backlog, deadline);
        if (rc)
            return error_set(err, rc, "the notification queue of '%s' cannot be read", target);
    }
    if (backlog->count * 100 >= backlog->limit * percent)
        return error_set(err, -ENOBUFS,
                         "The backlog of the notification target '%s' is full (%llu events). Try again when "
                         "the target accepts events, or remove the bucket's notification rule.",
                         target, (unsigned long long)backlog->limit);
    backlog->count++;
    return 0;
}

int event_queue_admit(struct event_queues *queues, const char *target, uint32_t percent, int64_t deadline,
                      struct error *err)
{
    struct event_queues *first = queues->first ? queues->first : queues;
    struct task_visit visit;

    task_visit(&visit, first->env);
    int rc = admit(first, target, percent, deadline, err);
    task_visit_end(&visit);
    return rc;
}

void event_queue_tell(struct event_queues *queues, const char *target, const struct event_key *key,
                      const Rs__Event *event)
{
    struct event_queues *first = queues->first ? queues->first : queues;
    struct task_visit visit;

    task_visit(&visit, first->env);
    if (first->ready)
        first->ready(first->ready_ctx, target, key, event);
    task_visit_end(&visit);
}

/* --- Events --- */

int event_queue_put(struct event_queues *queues, const char *target, const struct event_key *key,
                    const Rs__Event *event, int64_t deadline, struct error *err)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    struct arena arena;
    struct held held;
    int rc = hold(queues, target, &held);

    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    value.meta = pb_data(record_pack(&arena, &event->base));
    value.counted = true;
    /* A write that lands twice costs a duplicate at worst. */
    rc = value.meta.data ? -E_UNSURE : -ENOMEM;
    for (int tries = 0; tries < PUT_TRIES && rc == -E_UNSURE; tries++)
        rc = row_write(queues->rows, &held.shard, key_slice(key), &value, deadline, NULL, NULL, err);
    arena_done(&arena);
    held_drop(&held);
    return rc;
}

int event_queue_erase(struct event_queues *queues, const char *target, const struct event_key *key,
                      const struct ballot *only, int64_t deadline)
{
    Rs__RowValue tombstone = RS__ROW_VALUE__INIT;
    struct held held;
    int rc = hold(queues, target, &held);

    if (rc)
        return rc;
    tombstone.tombstone = true;
    if (only)
        rc = row_erase_if(queues->rows, &held.shard, key_slice(key), *only, deadline, NULL);
    else
        rc = row_write(queues->rows, &held.shard, key_slice(key), &tombstone, deadline, NULL, NULL, NULL);
    held_drop(&held);
    struct event_backlog *backlog = target[0] == '/' ? NULL : backlog_of(queues, target);
    if (rc == 0 && backlog && backlog->count)
        backlog->count--;
    return rc;
}

static int fill_page(const struct row_page *rows, uint32_t limit, struct arena *arena,
                     struct event_page *page)
{
    uint32_t at = 0;

    page->entries = arena_array(arena, struct event_entry, limit);
    if (!page->entries)
        return -ENOMEM;
    for (; at < rows->count && page->count < limit; at++) {
        const struct row_entry *row = &rows->entries[at];
        if (row->name.size != sizeof page->last.bytes)
            return -E_CORRUPT;
        memcpy(page->last.bytes, row->name.data, row->name.size);
        if (!row->value || row->value->tombstone)
            continue;
        Rs__Event *event = record_unpack(arena, &rs__event__descriptor, pb_slice(row->value->meta));
        if (!event)
            return -ENOMEM;
        page->entries[page->count++] = (struct event_entry){page->last, row->ballot, event};
    }
    page->more = rows->more || at < rows->count;
    return 0;
}

int event_queue_list(struct event_queues *queues, const char *target, const struct event_key *after,
                     uint64_t before_us, uint32_t limit, int64_t deadline, struct arena *arena,
                     struct event_page *ret_page)
{
    struct event_key before = event_key_at(before_us, 0);
    struct row_range range = {.after = key_slice(after),
                              .before = key_slice(&before),
                              .with_tombstones = true,
                              .limit = EVENT_SCAN_ROWS};
    struct event_page page = {.last = *after};
    struct row_page rows;
    struct held held;
    int rc = hold(queues, target, &held);

    if (rc)
        return rc;
    rc = row_list(queues->rows, &held.shard, &range, deadline, arena, &rows, NULL);
    held_drop(&held);
    if (rc == 0)
        rc = fill_page(&rows, limit, arena, &page);
    if (rc == 0)
        *ret_page = page;
    return rc;
}
