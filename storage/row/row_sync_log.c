/* Compares the replicas' accept logs, a page of slots at a time. See row_sync.h.
 *
 * Pages with equal digests are not sent. In the others, a name is handed on if not all replicas have its highest entry. */
#include <stdlib.h>

#include "base/progress.h"
#include "base/record.h"
#include "proto/row_sync.pb-c.h"
#include "storage/row/row_sync.h"

/* Copying adds entries to a page. It is listed once more, so that the trim may take these too. */
enum { LISTINGS_MAX = 2 };
/* Going backwards, each span of slots is so many times as long as the one before. */
enum { SPAN_GROWTH = 8 };

struct page {
    struct row_sync *sync;
    uint64_t from, to; /* 'to' shrinks to where all answers reach. */
    struct rpc_fan fan;
    const Rs__AcceptLogReply *reply[ROW_REPLICAS_MAX]; /* Owned by the fan, like the entries. */
    struct slice entries[ROW_REPLICAS_MAX];
    uint64_t position[ROW_REPLICAS_MAX];
    uint32_t longest, count;
    bool alike; /* The pages are. */
    bool level; /* The replicas hold the same rows. */
    bool lossy;
};

/* --- Calls. --- */

static bool send_request(struct page *page, uint8_t replica, Rs__AcceptLogRequest__Action action,
                         enum accept_log_gap gap)
{
    const struct row_target *target = &page->sync->target;
    struct rpc_message *message = rpc_message_new();
    Rs__AcceptLogRequest *request =
        message ? record_new(&message->arena, &rs__accept_log_request__descriptor) : NULL;

    if (request) {
        request->device = target->device[replica];
        request->place = row_place_of(message, target);
        request->action = action;
        request->from = page->from;
        request->to = page->to;
        request->position = page->position[replica];
        request->gap = gap;
        message->head = &request->base;
        rpc_fan_send(&page->fan, replica, target->node[replica], METHOD_ACCEPT_LOG, target->epoch, message);
    }
    rpc_message_unref(message);
    return request != NULL;
}

static void open_page(struct page *page, struct row_sync *sync, uint64_t from, uint64_t to)
{
    *page = (struct page){.sync = sync, .from = from, .to = to};
    rpc_fan_open(&page->fan, sync->target.client->rpc, 0);
}

/* Every replica that is present has to answer. */
WAITS static int call_all(struct page *page, Rs__AcceptLogRequest__Action action, enum accept_log_gap gap)
{
    uint32_t awaited = page->sync->present;
    const struct rpc_reply *reply;

    rpc_fan_close(&page->fan);
    rpc_fan_open(&page->fan, page->sync->target.client->rpc, row_sync_deadline(page->sync));
    for (uint32_t left = awaited; left; left &= left - 1)
        if (!send_request(page, (uint8_t)__builtin_ctz(left), action, gap))
            return -ENOMEM;
    for (; awaited; awaited &= ~(UINT32_C(1) << reply->tag)) {
        int rc = rpc_fan_next(&page->fan, page->fan.deadline, &reply);

        if (rc || reply->code)
            return rc ? rc : reply->code;
        const struct rpc_message *message = reply->message;
        page->reply[reply->tag] = message ? (const Rs__AcceptLogReply *)message->head : NULL;
        page->entries[reply->tag] =
            message && message->parts_count ? buf_part_slice(&message->parts[0]) : SLICE_NONE;
    }
    return 0;
}

WAITS static int fetch_page(struct page *page, Rs__AcceptLogRequest__Action action)
{
    const Rs__AcceptLogReply *first = NULL;
    int rc = call_all(page, action, ACCEPT_LOG_GAP_STAYS);

    if (rc)
        return rc;
    page->alike = page->level = true;
    page->longest = page->count = 0;
    for (uint32_t left = page->sync->present; left; left &= left - 1) {
        const Rs__AcceptLogReply *reply = page->reply[__builtin_ctz(left)];

        if (!reply || reply->upto <= page->from || reply->entries > ACCEPT_LOG_PAGE_BYTES_MAX)
            return -E_CORRUPT;
        first = first ? first : reply;
        page->alike = page->alike && reply->digest == first->digest && reply->upto == first->upto;
        page->level = page->level && reply->hash == first->hash;
        page->lossy = page->lossy || reply->lossy;
        page->sync->gap = page->sync->gap || reply->gap || reply->lossy;
        page->position[__builtin_ctz(left)] = reply->position;
        page->to = reply->upto < page->to ? reply->upto : page->to;
        page->longest = reply->entries > page->longest ? reply->entries : page->longest;
        page->count += reply->entries;
    }
    return 0;
}

WAITS static int trim_page(struct page *page, enum accept_log_gap gap)
{
    return call_all(page, RS__ACCEPT_LOG_REQUEST__ACTION__TRIM, gap);
}

/* --- Differences. --- */

/* The highest ballot of a name comes first. */
static int by_name_and_ballot(const void *a, const void *b)
{
    const struct row_lack *x = a, *y = b;
    int order = slice_compare(x->name, y->name);

    return order ? order : ballot_compare(y->ballot, x->ballot);
}

/* 'entries' has room for page->count. */
static int list_entries(const struct page *page, struct row_lack *entries, uint32_t *ret_count)
{
    *ret_count = 0;
    for (uint32_t left = page->sync->present; left; left &= left - 1) {
        struct accept_log_entry entry;
        struct bytes_reader reader;

        bytes_reader_init(&reader, page->entries[__builtin_ctz(left)]);
        for (uint32_t i = 0; i < page->reply[__builtin_ctz(left)]->entries; i++) {
            if (!accept_log_take_entry(&reader, &entry))
                return -E_CORRUPT;
            if (hlc_ms(entry.ballot.time) / ACCEPT_LOG_SLOT_MS < page->to)
                entries[(*ret_count)++] = (struct row_lack){entry.name, entry.ballot, left & -left};
        }
    }
    qsort(entries, *ret_count, sizeof *entries, by_name_and_ballot);
    return 0;
}

WAITS static int repair_page(const struct page *page)
{
    struct row_lack *entries = malloc((page->count + 1) * sizeof *entries);
    struct row_lacks *lacks = calloc(1, sizeof *lacks);
    uint32_t count = 0;
    int rc = entries && lacks ? list_entries(page, entries, &count) : -ENOMEM;

    for (uint32_t at = 0; rc == 0 && at < count;) {
        struct row_lack highest = entries[at];

        for (; at < count && slice_equal(entries[at].name, highest.name); at++)
            if (ballot_compare(entries[at].ballot, highest.ballot) == 0)
                highest.holders |= entries[at].holders;
        if (highest.holders != page->sync->present)
            row_sync_add(page->sync, lacks, highest);
    }
    if (rc == 0)
        row_sync_rows(page->sync, lacks);
    free(lacks);
    free(entries);
    return rc;
}

/* Sets page->longest to the number of entries that stay. */
WAITS static int compare_page(struct page *page)
{
    struct row_sync *sync = page->sync;
    bool trims = sync->trims && row_sync_is_complete(sync);
    uint64_t left = sync->left;
    int rc = fetch_page(page, RS__ACCEPT_LOG_REQUEST__ACTION__DIGEST);

    if (rc == 0 && page->level &&
        trims) { /* Then every entry so far has reached all, and nothing else is missing. */
        page->from = page->longest = 0;
        page->to = ACCEPT_LOG_END;
        sync->gap = false;
        return trim_page(page, ACCEPT_LOG_GAP_CLOSES);
    }
    for (int i = 0; rc == 0 && !page->alike && i < LISTINGS_MAX; i++) {
        uint64_t repaired = sync->repaired;

        rc = fetch_page(page, RS__ACCEPT_LOG_REQUEST__ACTION__READ);
        if (rc == 0 && !page->alike)
            rc = repair_page(page);
        if (!trims || sync->left > left || sync->repaired == repaired)
            break;
    }
    if (rc || !trims || sync->left > left || (page->count == 0 && !page->lossy))
        return rc;
    page->longest = 0;
    return trim_page(page, page->lossy ? ACCEPT_LOG_GAP_OPENS : ACCEPT_LOG_GAP_STAYS);
}

/* The cursor stops at the first page with a row that was left. '*io_from' goes on to 'to', or beyond it. */
WAITS static int compare_slots(struct row_sync *sync, uint64_t *io_from, uint64_t to,
                               struct row_sync_cursor *io_cursor, uint64_t *io_kept)
{
    int rc = 0;

    while (rc == 0 && *io_from < to) {
        struct page page;

        open_page(&page, sync, *io_from, to);
        rc = compare_page(&page);
        rpc_fan_close(&page.fan);
        if (rc)
            return rc;
        *io_from = page.to;
        *io_kept += page.longest;
        if (io_cursor && sync->left == 0)
            *io_cursor = (struct row_sync_cursor){page.to - 1, *io_kept}; /* The last slot may still grow. */
        progress_add_bytes(1);
        rc = row_sync_check(sync);
    }
    return rc;
}

/* The slots before this one have only writes that should have arrived. */
static uint64_t find_recent_slot(const struct row_sync *sync)
{
    uint64_t now_ms = row_sync_now_ms(sync);

    return (now_ms > sync->recent_ms ? now_ms - sync->recent_ms : 0) / ACCEPT_LOG_SLOT_MS + 1;
}

int row_sync_logs(struct row_sync *sync, struct row_sync_cursor *io_cursor, uint64_t *ret_kept)
{
    uint64_t recent = find_recent_slot(sync), from = io_cursor->slot < recent ? io_cursor->slot : 0;

    *ret_kept = from ? io_cursor->entries : 0;
    int rc = compare_slots(sync, &from, recent, io_cursor, ret_kept);
    if (rc || from == ACCEPT_LOG_END)
        return rc;
    /* A ballot that is ahead of the clock says nothing about its age. */
    from = (row_sync_now_ms(sync) + HLC_AHEAD_MAX_MS) / ACCEPT_LOG_SLOT_MS;
    return compare_slots(sync, &from, ACCEPT_LOG_END, NULL, ret_kept);
}

/* Every page tells, so this asks for an empty one. */
WAITS static bool are_level(struct row_sync *sync)
{
    struct page page;

    open_page(&page, sync, ACCEPT_LOG_END - 1, ACCEPT_LOG_END);
    bool level = fetch_page(&page, RS__ACCEPT_LOG_REQUEST__ACTION__DIGEST) == 0 && page.level;
    rpc_fan_close(&page.fan);
    return level;
}

int row_sync_logs_backwards(struct row_sync *sync, struct ballot newest)
{
    uint64_t to = find_recent_slot(sync), last = hlc_ms(newest.time) / ACCEPT_LOG_SLOT_MS, kept = 0;

    last = last < to ? last : to;
    for (uint64_t span = SPAN_GROWTH; to > 0; span *= SPAN_GROWTH) {
        uint64_t first = last > span ? last - span : 0, from = first, repaired = sync->repaired;
        int rc = compare_slots(sync, &from, to, NULL, &kept);

        if (rc)
            return rc;
        if (sync->repaired > repaired && are_level(sync)) {
            sync->gap = false;
            return 0;
        }
        to = first;
    }
    return 0;
}

/* --- Gaps. --- */

WAITS static int change_gap(struct row_sync *sync, uint64_t trim_before, enum accept_log_gap gap)
{
    struct page page;

    open_page(&page, sync, 0, trim_before);
    memset(page.position, 0xff, sizeof page.position);
    int rc = trim_page(&page, gap);
    rpc_fan_close(&page.fan);
    return rc;
}

int row_sync_abandon_logs(struct row_sync *sync)
{
    return change_gap(sync, find_recent_slot(sync), ACCEPT_LOG_GAP_OPENS);
}

int row_sync_close_gap(struct row_sync *sync)
{
    return change_gap(sync, 0, ACCEPT_LOG_GAP_CLOSES);
}
