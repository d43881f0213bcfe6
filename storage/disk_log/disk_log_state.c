/* storage/disk_log/disk_log_state.c - what is known of each disk's log, and which segments of the journal that needs. No I/O.
 *
 * A segment is needed while an entry (a batch that was not trimmed) or an anchor (the newest record that tells a disk's epoch)
 * is in it. The journal goes round in order, so everything from the oldest needed segment on stays.
 *
 * Replay sees everything that was needed, and some that was not. Copies come out of order, so entries are sorted at the end, and
 * what is not connected to the newest one was trimmed: trims are not written by themselves. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/counter.h"
#include "storage/disk_log/disk_log_private.h"

GAUGE(disk_log_untrimmed_bytes, "Bytes of virtual disks' batches that devices here keep until they are trimmed.");

enum { ENTRIES_AT_FIRST = 16, ENTRIES_KEPT = 1024 /* The room of an empty log, at most. */ };

/* --- The table. --- */

static struct dlog **bucket_of(struct disk_log *log, const uint8_t *id)
{
    return &log->bucket[XXH3_64bits(id, DISK_ID_BYTES) % DISK_BUCKETS];
}

struct dlog *dlog_find(struct disk_log *log, const uint8_t *id)
{
    struct dlog *disk = *bucket_of(log, id);

    while (disk && memcmp(disk->id, id, DISK_ID_BYTES))
        disk = disk->next;
    return disk;
}

int disk_log_list(const struct disk_log *log, uint8_t (**ret_disks)[DISK_ID_BYTES], uint32_t *ret_count)
{
    uint8_t (*disks)[DISK_ID_BYTES] = malloc((log->count + 1) * sizeof *disks);
    uint32_t  count = 0;

    if (!disks)
        return -ENOMEM;
    for (uint32_t i = 0; i < DISK_BUCKETS; i++)
        for (const struct dlog *disk = log->bucket[i]; disk; disk = disk->next)
            if (!disk->dropped && disk->begin != disk->end)
                memcpy(disks[count++], disk->id, DISK_ID_BYTES);
    *ret_disks = disks;
    *ret_count = count;
    return 0;
}

int dlog_add(struct disk_log *log, const uint8_t *id, struct dlog **ret_disk)
{
    struct dlog **bucket = bucket_of(log, id), *disk;

    if (log->count >= DISK_LOGS_MAX)
        return -E_LIMIT;
    disk = calloc(1, sizeof *disk);
    if (!disk)
        return -ENOMEM;
    memcpy(disk->id, id, DISK_ID_BYTES);
    disk->next = *bucket;
    *bucket = disk;
    log->count++;
    *ret_disk = disk;
    return 0;
}

/* --- Segments that are needed. --- */

static struct dlog_life *life_of(struct disk_log *log, uint32_t life)
{
    return &log->life[life % JOURNAL_SEGMENTS_TOP];
}

static void keep(struct disk_log *log, const struct journal_place *place)
{
    life_of(log, place->life)->kept++;
}

static void release(struct disk_log *log, const struct journal_place *place)
{
    if (place->life == 0)
        return;   /* There was none yet. */
    assert(life_of(log, place->life)->life == place->life && life_of(log, place->life)->kept > 0);
    life_of(log, place->life)->kept--;
}

int dlog_life_note(struct disk_log *log, const struct journal_place *place, uint64_t lsn)
{
    struct dlog_life *l = life_of(log, place->life);

    if (l->life == place->life)
        return 0;
    if (l->kept)
        return -E_CORRUPT;   /* More segments than a journal has. */
    *l = (struct dlog_life) { .first_lsn = lsn, .life = place->life };
    log->life_newest = place->life;
    if (log->life_oldest == 0)
        log->life_oldest = place->life;
    return 0;
}

uint64_t dlog_applied(struct disk_log *log)
{
    const struct dlog_life *l = life_of(log, log->life_oldest);

    while (log->life_oldest < log->life_newest && (l->life != log->life_oldest || l->kept == 0))
        l = life_of(log, ++log->life_oldest);
    return l->first_lsn ? l->first_lsn - 1 : 0;
}

/* --- Entries. --- */

static int64_t cost(const struct dlog_entry *entry)
{
    return (int64_t)entry->place.bytes - DISK_RECORD_HEADER_BYTES + DISK_BATCH_COST;
}

static void count_bytes(struct disk_log *log, struct dlog *disk, int64_t more)
{
    counter_add(disk_log_untrimmed_bytes, more);
    disk->bytes += (uint64_t)more;
    log->bytes += (uint64_t)more;
}

int dlog_reserve(struct dlog *disk, uint32_t more)
{
    uint32_t           count = disk->end - disk->begin, capacity = disk->capacity ? disk->capacity : ENTRIES_AT_FIRST;
    struct dlog_entry *entries;

    if (disk->end + more <= disk->capacity)
        return 0;
    if (disk->begin) {
        memmove(disk->entries, disk->entries + disk->begin, count * sizeof *entries);
        disk->begin = 0;
        disk->end = count;
    }
    while (capacity / 2 < count + more)   /* So that moving down is rare. */
        capacity *= 2;
    if (capacity == disk->capacity)
        return 0;
    entries = realloc(disk->entries, capacity * sizeof *entries);
    if (!entries)
        return -ENOMEM;
    disk->entries = entries;
    disk->capacity = capacity;
    return 0;
}

/* Forgets the entries [disk->begin, to). */
static void drop_until(struct disk_log *log, struct dlog *disk, uint32_t to)
{
    for (; disk->begin < to; disk->begin++) {
        count_bytes(log, disk, -cost(&disk->entries[disk->begin]));
        release(log, &disk->entries[disk->begin].place);
    }
    if (disk->begin == disk->end)
        disk->begin = disk->end = 0;
}

void dlog_slim(struct disk_log *log, struct dlog *disk)
{
    if (disk->end || disk->capacity <= ENTRIES_KEPT || disk->judged.commit == log->commit)
        return;   /* In use, small, or there is something on its way. */
    free(disk->entries);
    disk->entries = NULL;
    disk->capacity = 0;
}

uint32_t dlog_entry_after(const struct dlog *disk, uint64_t seq)
{
    uint32_t low = disk->begin, high = disk->end;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (disk->entries[middle].last > seq)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

void dlog_trim(struct disk_log *log, struct dlog *disk, uint64_t seq)
{
    if (seq > disk->last)
        seq = disk->last;
    if (seq <= disk->first)
        return;
    disk->first = seq;
    if (!log->replaying)
        drop_until(log, disk, dlog_entry_after(disk, seq));
}

struct dlog *dlog_remove(struct disk_log *log, struct dlog *disk)
{
    struct dlog **at = bucket_of(log, disk->id);

    while (*at != disk)
        at = &(*at)->next;
    *at = disk->next;
    drop_until(log, disk, disk->end);
    release(log, &disk->anchor);
    free(disk->entries);
    free(disk);
    log->count--;
    return NULL;
}

void dlog_remove_all(struct disk_log *log)
{
    for (uint32_t i = 0; i < DISK_BUCKETS; i++)
        while (log->bucket[i])
            dlog_remove(log, log->bucket[i]);
}

/* --- What a record changes. --- */

static void anchor(struct disk_log *log, struct dlog *disk, const struct journal_place *place)
{
    keep(log, place);
    release(log, &disk->anchor);
    disk->anchor = *place;
}

static void push(struct disk_log *log, struct dlog *disk, const struct disk_record *r, const struct journal_place *place)
{
    struct dlog_entry *entry = &disk->entries[disk->end];

    assert(disk->end < disk->capacity);
    *entry = (struct dlog_entry) { .last = r->last, .span = (uint32_t)(r->last - r->first), .place = *place };
    disk->end++;
    count_bytes(log, disk, cost(entry));
    keep(log, place);
}

static void copied(struct disk_log *log, struct dlog *disk, const struct disk_record *r, const struct journal_place *place)
{
    uint32_t i = dlog_entry_after(disk, r->last - 1);

    if (i == disk->end || disk->entries[i].last != r->last)
        return;   /* Trimmed meanwhile. */
    keep(log, place);
    release(log, &disk->entries[i].place);
    disk->entries[i].place = *place;
}

void dlog_apply(struct disk_log *log, struct dlog *disk, const struct disk_record *r, const struct journal_place *place)
{
    switch (r->kind) {
    case DISK_RECORD_ANEW:
        drop_until(log, disk, disk->end);
        disk->first = disk->last = disk->epoch_from = r->first;
        /* Fall through. */
    case DISK_RECORD_BATCH:
        if (r->epoch > disk->epoch) {   /* In a replay that begins behind the record which said so. */
            disk->epoch = r->epoch;
            disk->epoch_from = r->first;
        }
        push(log, disk, r, place);
        disk->last = r->last;
        disk->dropped = false;
        dlog_trim(log, disk, r->mark);
        break;
    case DISK_RECORD_COPY:
        if (log->replaying)
            push(log, disk, r, place);
        else
            copied(log, disk, r, place);
        return;
    case DISK_RECORD_STATE:
        disk->epoch = r->epoch;
        disk->epoch_from = r->mark;
        disk->last = r->last;
        disk->dropped = false;
        dlog_trim(log, disk, r->first);
        break;
    case DISK_RECORD_DROP:
        drop_until(log, disk, disk->end);
        disk->epoch = r->epoch;
        disk->first = disk->last = disk->epoch_from = 0;
        disk->dropped = true;
        disk->dropped_at = env_now(log->env);
        break;
    case DISK_RECORD_END_:
        break;
    }
    anchor(log, disk, place);
}

/* --- Replay. --- */

/* Could the record have been written after what was replayed of the disk? Of copies that is seen at the end. */
static bool follows(const struct dlog *disk, const struct disk_record *r)
{
    if (disk->epoch == 0 || r->kind == DISK_RECORD_COPY)
        return true;
    if (r->epoch < disk->epoch)
        return false;
    switch (r->kind) {
    case DISK_RECORD_BATCH: return !disk->dropped && r->first == disk->last;
    case DISK_RECORD_ANEW: return !disk->dropped;
    case DISK_RECORD_STATE: return r->last == disk->last;
    default: return true;
    }
}

int dlog_replay(struct disk_log *log, const struct disk_record *r, const struct journal_place *place, uint64_t lsn)
{
    struct dlog *disk = dlog_find(log, r->disk);
    int          rc = dlog_life_note(log, place, lsn);

    if (rc == 0 && !disk)
        rc = dlog_add(log, r->disk, &disk);
    if (rc == 0)
        rc = follows(disk, r) ? dlog_reserve(disk, 1) : -E_CORRUPT;
    if (rc == 0)
        dlog_apply(log, disk, r, place);
    return rc;
}

static int by_last(const void *a, const void *b)
{
    const struct dlog_entry *x = a, *y = b;

    if (x->last != y->last)
        return x->last > y->last ? 1 : -1;
    if (x->place.life != y->place.life)
        return x->place.life > y->place.life ? 1 : -1;
    return (x->place.offset > y->place.offset) - (x->place.offset < y->place.offset);
}

/* Leaves the newest copy of each batch, and of these what leads up to the last one without a hole. */
static int settle(struct disk_log *log, struct dlog *disk)
{
    uint64_t expected = disk->last;
    uint32_t to = disk->end;

    if (disk->epoch == 0)
        return -E_CORRUPT;   /* Copies of a disk that nothing else tells of. */
    if (disk->begin == disk->end)
        goto out;
    qsort(disk->entries + disk->begin, disk->end - disk->begin, sizeof disk->entries[0], by_last);
    if (disk->entries[disk->end - 1].last > disk->last)
        return -E_CORRUPT;
    for (uint32_t i = disk->end; i-- > disk->begin;) {
        struct dlog_entry entry = disk->entries[i];

        if (entry.last == expected && entry.last > disk->first) {
            expected -= entry.span;
            disk->entries[--to] = entry;
        } else {
            count_bytes(log, disk, -cost(&entry));
            release(log, &entry.place);
        }
    }
    disk->begin = to;
    drop_until(log, disk, to);
out:
    if (expected > disk->first)
        disk->first = expected;
    return 0;
}

int dlog_replayed(struct disk_log *log)
{
    int rc = 0;

    for (uint32_t i = 0; i < DISK_BUCKETS; i++)
        for (struct dlog *disk = log->bucket[i]; disk && rc == 0; disk = disk->next)
            rc = settle(log, disk);
    return rc;
}
