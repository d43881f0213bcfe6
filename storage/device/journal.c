/* storage/device/journal.c - segments: appending, reading back, trimming. Opening is in journal_recover.c, the format in
 * docs/formats/journal.md.
 *
 * Life of a segment file:
 *
 *   FREE --- becomes the one appended to ---> ACTIVE --- full ---> FULL --- all its records trimmed ---> FREE
 *
 * Segments are numbered anew (the *sequence*) each time they become active, and
 * every record carries the sequence, so what a former life left behind is never
 * taken for news. Each open begins a new segment with its first append, if there
 * is one: bytes of a torn append are never followed by live ones in the same segment. */
#include "storage/device/journal.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "base/schedule/flow.h"
#include "storage/device/journal_private.h"

COUNTER(journal_appends, "Synced appends to journals.");
COUNTER(journal_records, "Records appended to journals.");
COUNTER(journal_segments_added, "Segments made for journals: at first, and when none could be recycled.");

enum {
    READ_BYTES = 1024 * 1024,        /* Read back at once, ... */
    READ_GAP = 32 * 1024,            /* ... of records that may lie so far apart. */
    KEEP_BYTES = 512 * 1024          /* The append buffer gives back more than this. */
};

static uint64_t round_up(uint64_t n, uint64_t to)
{
    return (n + to - 1) / to * to;
}

/* --- Creating segments. --- */

static int segment_path(const struct journal *j, const char *prefix, uint32_t number, char *ret_path)
{
    int n = snprintf(ret_path, ENV_PATH_MAX, "%s/%s%06u", j->path, prefix, number);

    return n < 0 || n >= ENV_PATH_MAX ? -ENAMETOOLONG : 0;
}

/* Zeros the file, so that later writes change no metadata, and writes its header. */
WAITS static int segment_fill(struct journal *j, struct file *file, uint32_t number)
{
    struct buf *zeros = buf_new(JOURNAL_SCAN_BYTES);
    int         rc;

    if (!zeros)
        return -ENOMEM;
    memset(zeros->data, 0, JOURNAL_SCAN_BYTES);
    rc = file_allocate(file, 0, j->segment_bytes, false);
    for (uint64_t at = 0; rc == 0 && at < j->segment_bytes; at += JOURNAL_SCAN_BYTES) {
        uint64_t left = j->segment_bytes - at;

        rc = file_write(file, zeros->data, left < JOURNAL_SCAN_BYTES ? left : JOURNAL_SCAN_BYTES, at);
    }
    if (rc == 0) {
        journal_header_encode(zeros->data, j->id, j->segment_bytes, number);
        rc = file_write(file, zeros->data, BUF_ALIGN, 0);
    }
    if (rc == 0)
        rc = file_sync(file);
    buf_unref(zeros);
    return rc;
}

/* Adds a free segment. The file gets its name only when it is complete. */
WAITS static int segment_add(struct journal *j)
{
    char            fresh[ENV_PATH_MAX], final[ENV_PATH_MAX];
    struct segment *s = NULL;
    struct file    *file;
    uint32_t        number = 0;
    int             rc;

    for (uint32_t i = 0; i < j->count; i++)
        if (j->segment[i].number >= number)
            number = j->segment[i].number + 1;
    rc = segment_path(j, "new-", number, fresh);
    if (rc == 0)
        rc = segment_path(j, "journal-", number, final);
    if (rc == 0)
        rc = env_open(j->env, fresh, FILE_CREATE | FILE_DIRECT, &file);
    if (rc)
        return rc;
    struct flow flow = task_set_flow(FLOW_SYSTEM);   /* Every commit waits for it. */
    rc = segment_fill(j, file, number);
    task_set_flow(flow);
    if (rc == 0)
        rc = env_rename(j->env, fresh, final);
    if (rc == 0)
        rc = env_sync_dir(j->env, j->path);
    if (rc) {
        file_close(file);
        env_unlink(j->env, fresh);
        return rc;
    }
    for (uint32_t i = 0; i < j->count && !s; i++)
        if (j->segment[i].state == SEGMENT_GONE)
            s = &j->segment[i];
    if (!s)
        s = &j->segment[j->count++];
    *s = (struct segment) { .file = file, .number = number };
    counter_inc(journal_segments_added);
    return 0;
}

static uint32_t count_in(const struct journal *j, enum segment_state state)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < j->count; i++)
        n += j->segment[i].state == state;
    return n;
}

uint32_t journal_segments(const struct journal *j)
{
    return j->count - count_in(j, SEGMENT_GONE);
}

uint32_t journal_segments_left(const struct journal *j, bool grow)
{
    uint32_t there = journal_segments(j);

    return count_in(j, SEGMENT_FREE) + (grow && there < j->segments_max ? j->segments_max - there : 0);
}

uint64_t journal_bytes_left(const struct journal *j)
{
    return count_in(j, SEGMENT_FREE) * j->segment_bytes + (j->active < 0 ? 0 : j->segment_bytes - j->position);
}

WAITS int journal_add(struct journal *j)
{
    int rc;

    if (j->adding.count) {   /* That one will do. */
        wait_group_wait_shielded(&j->adding);
        return 0;
    }
    if (journal_segments_left(j, true) == count_in(j, SEGMENT_FREE))
        return -ENOSPC;
    wait_group_add(&j->adding, 1);
    rc = segment_add(j);
    wait_group_done(&j->adding);
    return rc;
}

/* Half of the active one is left to make the next one meanwhile. */
static bool wants_more(const struct journal *j)
{
    return j->position > j->segment_bytes / 2 && count_in(j, SEGMENT_FREE) == 0 && journal_segments_left(j, true) > 0;
}

static bool wants_less(const struct journal *j)
{
    uint32_t there = journal_segments(j);

    return there > j->segments_wanted && count_in(j, SEGMENT_FREE) > there / 2;
}

bool journal_wants_resize(const struct journal *j, bool grow)
{
    return !j->failed && !j->adding.count && ((grow && wants_more(j)) || wants_less(j));
}

WAITS int journal_resize(struct journal *j)
{
    struct segment *s = NULL;
    char            path[ENV_PATH_MAX];
    int             rc;

    if (!wants_less(j))
        return journal_add(j);
    for (uint32_t i = 0; i < j->count; i++)
        if (j->segment[i].state == SEGMENT_FREE && j->segment[i].readers == 0)
            s = &j->segment[i];
    if (!s)
        return -E_OVERLOAD;   /* All are being read. */
    rc = segment_path(j, "journal-", s->number, path);
    file_close(s->file);
    *s = (struct segment) { .state = SEGMENT_GONE, .number = s->number };
    /* If the file comes back after a crash, it is one of which nothing is needed. */
    if (rc == 0)
        rc = env_unlink(j->env, path);
    /* A file system may keep the file's space until the removal is durable, and writers may be waiting for that space. */
    return rc ? rc : env_sync_dir(j->env, j->path);
}

struct journal_place journal_place_of(const struct segment *s, uint64_t position, size_t bytes)
{
    return (struct journal_place) { .life = (uint32_t)s->sequence, .offset = (uint32_t)(position / 8),
                                    .bytes = (uint32_t)bytes };
}

WAITS void journal_close(struct journal *j)
{
    if (!j)
        return;
    assert(!j->appending && !j->adding.count);
    for (uint32_t i = 0; i < j->count; i++)
        file_close(j->segment[i].file);
    free(j->buffer);
    free(j);
}

/* --- Appending. --- */

/* What an append is given: either of the two. */
struct records {
    const struct slice   *slices;
    struct journal_entry *entries;
    uint32_t              count;
};

static size_t record_bytes(const struct records *r, uint32_t i)
{
    return r->slices ? r->slices[i].size : r->entries[i].bytes;
}

/* Brings the pieces of an entry together at 'out'. */
static struct slice gather(const struct journal_entry *entry, uint8_t *out)
{
    size_t at = entry->head.size;

    memcpy(out, entry->head.data, at);
    for (uint32_t i = 0; i < entry->part_count; i++) {
        struct slice part = buf_part_slice(&entry->parts[i]);

        if (part.size)
            memcpy(out + at, part.data, part.size);
        at += part.size;
    }
    assert(at == entry->bytes);
    return slice_of(out, at);
}

/* Lays the records out in j->buffer, for the active segment. */
static int build(struct journal *j, const struct records *records, size_t bytes)
{
    const struct segment *s = &j->segment[j->active];
    size_t                at = 0;

    if (bytes > j->capacity || (j->capacity > KEEP_BYTES && bytes <= KEEP_BYTES)) {
        free(j->buffer);
        j->capacity = 0;
        j->buffer = aligned_alloc(BUF_ALIGN, bytes);
        if (!j->buffer)
            return -ENOMEM;
        j->capacity = bytes;
    }
    for (uint32_t i = 0; i < records->count; i++) {
        struct journal_record record = { .sequence = s->sequence, .lsn = j->last + 1 + i, .append_first = j->last + 1 };

        if (records->slices) {
            record.bytes_of = records->slices[i];
        } else {
            record.bytes_of = gather(&records->entries[i], j->buffer + at + JOURNAL_RECORD_HEADER_BYTES);
            records->entries[i].place = journal_place_of(s, j->position + at, record.bytes_of.size);
        }
        at += journal_record_encode(j->buffer + at, j->id, &record);
    }
    memset(j->buffer + at, 0, bytes - at);
    return 0;
}

/* The one that was free for longest; -1. */
static int free_segment(const struct journal *j)
{
    int found = -1;

    for (uint32_t i = 0; i < j->count; i++)
        if (j->segment[i].state == SEGMENT_FREE &&
            (found < 0 || j->segment[i].sequence < j->segment[found].sequence))
            found = (int)i;
    return found;
}

/* Goes on in the last segment of the life before, so that starts of a journal that is full don't use up what is left. */
static bool resume(struct journal *j, size_t bytes)
{
    const struct segment *s = j->active < 0 && j->resume >= 0 ? &j->segment[j->resume] : NULL;

    if (!s || round_up(BUF_ALIGN + s->used, BUF_ALIGN) + bytes > j->segment_bytes)
        return false;
    j->active = j->resume;
    j->segment[j->active].state = SEGMENT_ACTIVE;
    j->position = round_up(BUF_ALIGN + s->used, BUF_ALIGN);
    return true;
}

/* Makes a free segment the active one. Changes nothing on disk but by adding a segment. */
WAITS static int next_segment(struct journal *j, size_t bytes)
{
    int found, rc = 0;

    journal_trim(j, j->trimmed);
    while ((found = free_segment(j)) < 0 && rc == 0)
        rc = journal_add(j);
    if (rc == -ENOSPC && resume(j, bytes))
        return 0;
    if (rc) {
        j->failed = rc != -ENOSPC && rc != -ENOMEM && rc != -E_OVERLOAD && rc != -EMFILE && rc != -ENFILE;
        return rc;
    }
    if (j->active >= 0)
        j->segment[j->active].state = SEGMENT_FULL;
    j->active = found;
    j->segment[found].state = SEGMENT_ACTIVE;
    j->segment[found].sequence = ++j->sequence;
    j->segment[found].used = 0;
    j->segment[found].trimmed = 0;
    j->segment[found].last = j->last;
    j->position = BUF_ALIGN;
    return 0;
}

WAITS static int append(struct journal *j, const struct records *records)
{
    struct segment *s;
    struct iovec    iov;
    size_t          bytes = 0;
    int             rc;

    for (uint32_t i = 0; i < records->count; i++) {
        if (record_bytes(records, i) > JOURNAL_RECORD_MAX)
            return -E_LIMIT;
        bytes += round_up(JOURNAL_RECORD_HEADER_BYTES + record_bytes(records, i), 8);
        if (bytes > JOURNAL_APPEND_MAX)
            return -E_LIMIT;
    }
    bytes = round_up(bytes, BUF_ALIGN);
    if (bytes > j->segment_bytes - BUF_ALIGN)
        return -E_LIMIT;
    if (j->active < 0 || j->position + bytes > j->segment_bytes) {
        rc = next_segment(j, bytes);
        if (rc)
            return rc;
    }
    rc = build(j, records, bytes);
    if (rc)
        return rc;
    s = &j->segment[j->active];
    iov = (struct iovec) { j->buffer, bytes };
    rc = file_write_sync(s->file, &iov, 1, j->position);
    if (rc) {
        j->failed = rc != -E_OVERLOAD;   /* Then nothing was written. */
        return rc;
    }
    j->position += bytes;
    j->last += records->count;
    s->last = j->last;
    s->used += bytes;
    counter_inc(journal_appends);
    counter_add(journal_records, records->count);
    return 0;
}

WAITS static int append_checked(struct journal *j, const struct records *records, uint64_t *ret_lsn)
{
    int rc;

    assert(!j->appending && records->count > 0);
    if (j->failed)
        return -E_DEVICE;
    j->appending = true;
    rc = append(j, records);
    j->appending = false;
    if (rc == 0)
        *ret_lsn = j->last;
    return rc;
}

WAITS int journal_append(struct journal *j, const struct slice *records, uint32_t count, uint64_t *ret_lsn)
{
    return append_checked(j, &(struct records) { .slices = records, .count = count }, ret_lsn);
}

WAITS int journal_append_entries(struct journal *j, struct journal_entry *entries, uint32_t count, uint64_t *ret_lsn)
{
    return append_checked(j, &(struct records) { .entries = entries, .count = count }, ret_lsn);
}

size_t journal_append_max(const struct journal *j)
{
    return j->segment_bytes - BUF_ALIGN < JOURNAL_APPEND_MAX ? j->segment_bytes - BUF_ALIGN : JOURNAL_APPEND_MAX;
}

/* --- Reading back. --- */

static uint64_t place_end(const struct journal_place *place)
{
    return (uint64_t)place->offset * 8 + JOURNAL_RECORD_HEADER_BYTES + place->bytes;
}

/* How many of the places one read takes. */
static uint32_t together(const struct journal_place *places, uint32_t count)
{
    uint32_t n = 1;

    while (n < count && places[n].life == places[0].life && (uint64_t)places[n].offset * 8 >= place_end(&places[n - 1]) &&
           (uint64_t)places[n].offset * 8 - place_end(&places[n - 1]) <= READ_GAP &&
           place_end(&places[n]) - (uint64_t)places[0].offset * 8 <= READ_BYTES)
        n++;
    return n;
}

static struct segment *segment_of_life(struct journal *j, uint32_t life)
{
    for (uint32_t i = 0; i < j->count; i++)
        if (j->segment[i].sequence == life)
            return &j->segment[i];
    return NULL;
}

/* Checks the records in 'buf', which holds the segment from 'start' on. */
static int verify(const struct journal *j, const struct buf *buf, uint64_t start, size_t size,
                  const struct journal_place *places, uint32_t count, struct buf_part *ret_parts)
{
    for (uint32_t i = 0; i < count; i++) {
        size_t                at = (uint64_t)places[i].offset * 8 - start;
        struct journal_record record;
        int                   rc = at <= size ? journal_record_decode(slice_of(buf->data + at, size - at), j->id, &record)
                                              : -E_CORRUPT;

        if (rc || (uint32_t)record.sequence != places[i].life || record.bytes_of.size != places[i].bytes)
            return -E_CORRUPT;
        ret_parts[i] = (struct buf_part) { .offset = (uint32_t)at + JOURNAL_RECORD_HEADER_BYTES, .size = places[i].bytes };
    }
    return 0;
}

WAITS int journal_read(struct journal *j, const struct journal_place *places, uint32_t count,
                       struct buf_part *ret_parts, uint32_t *ret_count)
{
    struct segment *s = segment_of_life(j, places[0].life);
    uint64_t        start = (uint64_t)places[0].offset * 8 / BUF_ALIGN * BUF_ALIGN;
    size_t          got = 0;
    struct buf     *buf;
    int             rc;

    if (!s)
        return -E_STALE;
    count = together(places, count);
    buf = buf_new(round_up(place_end(&places[count - 1]), BUF_ALIGN) - start);
    if (!buf)
        return -ENOMEM;
    s->readers++;
    rc = file_read(s->file, buf->data, round_up(place_end(&places[count - 1]), BUF_ALIGN) - start, start, &got);
    s->readers--;
    if (rc == 0)
        rc = verify(j, buf, start, got, places, count, ret_parts);
    /* Its next life may have begun while it was read: then that is what was met. */
    if (rc && !segment_of_life(j, places[0].life))
        rc = -E_STALE;
    for (uint32_t i = 0; i < count && rc == 0; i++)
        ret_parts[i].buf = buf_ref(buf);
    buf_unref(buf);
    if (rc == 0)
        *ret_count = count;
    return rc;
}

/* --- Trimming. --- */

void journal_trim(struct journal *j, uint64_t lsn)
{
    if (lsn > j->trimmed)
        j->trimmed = lsn < j->last ? lsn : j->last;
    for (uint32_t i = 0; i < j->count; i++) {
        struct segment *s = &j->segment[i];

        if (s->last > j->trimmed)
            continue;
        s->trimmed = s->used;
        /* The segment of the last record is kept: it tells where the journal ends. */
        if (s->state == SEGMENT_FULL && s->last < j->last)
            s->state = SEGMENT_FREE;
    }
}

uint64_t journal_last(const struct journal *j)
{
    return j->last;
}

uint64_t journal_bytes_untrimmed(const struct journal *j)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < j->count; i++)
        if (j->segment[i].state == SEGMENT_ACTIVE || j->segment[i].state == SEGMENT_FULL)
            bytes += j->segment[i].used - j->segment[i].trimmed;
    return bytes;
}

uint64_t journal_bytes_total(const struct journal *j)
{
    uint32_t there = j->count - count_in(j, SEGMENT_GONE);

    return (there > j->segments_wanted ? there : j->segments_wanted) * j->segment_bytes;
}

uint64_t journal_segment_bytes(const struct journal *j)
{
    return j->segment_bytes;
}
