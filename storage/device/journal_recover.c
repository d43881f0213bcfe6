/* storage/device/journal_recover.c - opening a journal: what its segments hold, and what of it is replayed. docs/formats/journal.md says why
 * this finds every loss of what was acknowledged. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/device/journal_private.h"

static_assert(JOURNAL_SCAN_BYTES >= BUF_ALIGN + JOURNAL_RECORD_HEADER_BYTES + JOURNAL_RECORD_MAX,
              "a record fits after one refill");

/* --- Scanning. --- */

/* Walks one segment's records; see scan_next(). */
struct scan {
    struct journal *journal;
    struct segment *segment;
    struct buf     *buf;
    uint64_t        start, end;     /* What of the file 'buf' holds. */
    uint64_t        at;             /* Where the next record may begin. */
};

/* Makes at least 'need' bytes at scan->at available, or what the segment still has. */
WAITS static int scan_load(struct scan *scan, size_t need)
{
    uint64_t size = scan->journal->segment_bytes, start;
    size_t   got;
    int      rc;

    if (scan->at + need > size)
        need = size - scan->at;
    if (scan->at >= scan->start && scan->at + need <= scan->end)
        return 0;
    start = scan->at / BUF_ALIGN * BUF_ALIGN;
    size = size - start < JOURNAL_SCAN_BYTES ? size - start : JOURNAL_SCAN_BYTES;
    rc = file_read(scan->segment->file, scan->buf->data, size, start, &got);
    if (rc)
        return rc;
    if (got != size)
        return -E_CORRUPT;   /* Shorter than its header says. */
    scan->start = start;
    scan->end = start + size;
    return 0;
}

static struct slice scan_at(const struct scan *scan)
{
    return slice_of(scan->buf->data + (scan->at - scan->start), scan->end - scan->at);
}

/* The next intact record at or after scan->at, skipping what is none by whole
 * blocks. -ENOENT: the end. */
WAITS static int scan_next(struct scan *scan, struct journal_record *ret_record)
{
    int rc;

    for (;;) {
        if (scan->at + JOURNAL_RECORD_HEADER_BYTES > scan->journal->segment_bytes)
            return -ENOENT;
        rc = scan_load(scan, JOURNAL_RECORD_HEADER_BYTES);
        if (rc == 0)
            rc = scan_load(scan, journal_record_bytes(scan_at(scan), scan->journal->id));
        if (rc)
            return rc;
        rc = journal_record_decode(scan_at(scan), scan->journal->id, ret_record);
        if (rc == 0)
            break;
        scan->at = (scan->at / BUF_ALIGN + 1) * BUF_ALIGN;
    }
    scan->at += ret_record->bytes;
    return 0;
}

/* --- What is seen is kept, if heads are enough to replay. --- */

static int see(struct segment *s, const struct journal_record *record, uint64_t position)
{
    size_t               head = record->bytes_of.size < JOURNAL_HEAD_BYTES ? record->bytes_of.size : JOURNAL_HEAD_BYTES;
    struct journal_seen *seen = s->seen;

    if (s->seen_count == s->seen_capacity) {
        uint32_t capacity = s->seen_capacity ? 2 * s->seen_capacity : 64;

        seen = realloc(seen, capacity * sizeof *seen);
        if (!seen)
            return -ENOMEM;
        s->seen = seen;
        s->seen_capacity = capacity;
    }
    seen += s->seen_count++;
    *seen = (struct journal_seen) { .record = *record, .position = position, .size = (uint32_t)record->bytes_of.size };
    if (head)
        memcpy(seen->head, record->bytes_of.data, head);
    return 0;
}

static void forget_seen(struct journal *j)
{
    for (uint32_t i = 0; i < j->count; i++) {
        free(j->segment[i].seen);
        j->segment[i].seen = NULL;
    }
}

/* The next record to replay: seen before, or read again. */
WAITS static int replay_next(struct scan *scan, bool heads_only, uint32_t *io_next, struct journal_record *ret_record,
                             struct journal_place *ret_place)
{
    const struct segment *s = scan->segment;
    struct journal_seen  *seen;
    int                   rc;

    if (!heads_only) {
        rc = scan_next(scan, ret_record);
        if (rc == 0)
            *ret_place = journal_place_of(s, scan->at - ret_record->bytes, ret_record->bytes_of.size);
        return rc;
    }
    if (*io_next == s->seen_count)
        return -ENOENT;
    seen = &s->seen[(*io_next)++];
    *ret_record = seen->record;
    ret_record->bytes_of = slice_of(seen->head, seen->size < JOURNAL_HEAD_BYTES ? seen->size : JOURNAL_HEAD_BYTES);
    *ret_place = journal_place_of(s, seen->position, seen->size);
    scan->at = seen->position + seen->record.bytes;
    return 0;
}

/* --- Recovery. --- */

/* What survey learns of all segments before anything is replayed. */
struct survey {
    uint64_t append_max;   /* Highest first lsn of any append of which a record is intact. */
    uint64_t applied;      /* Highest lsn that a record says is applied. */
    uint64_t (*applied_by)(struct slice record);   /* NULL: they don't say. */
    bool     heads_only;
};

/* Finds the segment's sequence: the highest among its intact records. */
WAITS static int segment_survey(struct journal *j, struct segment *s, struct buf *buf, struct survey *survey)
{
    struct scan           scan = { .journal = j, .segment = s, .buf = buf, .at = BUF_ALIGN };
    struct journal_record record;
    int                   rc = 0;

    while (rc == 0 && (rc = scan_next(&scan, &record)) == 0) {
        if (record.sequence > s->sequence) {
            s->sequence = record.sequence;
            s->used = 0;
            s->last = 0;
            s->seen_count = 0;
        }
        if (record.sequence == s->sequence) {
            s->last = record.lsn > s->last ? record.lsn : s->last;
            s->used = scan.at - BUF_ALIGN;
            if (record.append_first != s->tail_first) {
                s->tail_first = record.append_first;
                s->tail_at = (scan.at - record.bytes) / BUF_ALIGN * BUF_ALIGN;
            }
            s->tail_end = (scan.at + BUF_ALIGN - 1) / BUF_ALIGN * BUF_ALIGN;
        }
        if (record.append_first > survey->append_max)
            survey->append_max = record.append_first;
        if (survey->applied_by && survey->applied_by(record.bytes_of) > survey->applied)
            survey->applied = survey->applied_by(record.bytes_of);
        if (survey->heads_only && record.sequence == s->sequence)
            rc = see(s, &record, scan.at - record.bytes);
    }
    return rc == -ENOENT ? 0 : rc;
}

struct replay {
    journal_replay fn;
    void          *ctx;
    uint64_t       applied;   /* Records up to it are skipped. */
    uint64_t       next;      /* lsn expected; 0: any up to applied + 1. */
    uint64_t     (*applied_by)(struct slice record);
    bool           heads_only;
};

WAITS static int replay_segment(struct journal *j, struct segment *s, struct buf *buf, struct replay *replay,
                                struct error *err)
{
    struct scan           scan = { .journal = j, .segment = s, .buf = buf, .at = BUF_ALIGN };
    struct journal_record record;
    struct journal_place  place;
    uint32_t              next = 0;
    int                   rc;

    while ((rc = replay_next(&scan, replay->heads_only, &next, &record, &place)) == 0) {
        uint64_t expected = replay->next ? replay->next : replay->applied + 1;

        if (record.sequence != s->sequence)
            break;   /* From here on the segment's former life. */
        if (record.lsn > expected && record.append_first <= expected)
            break;   /* The rest of a torn append. */
        if (record.lsn > expected && record.lsn > replay->applied + 1)
            return error_set(err, -E_CORRUPT, "journal %s: records %llu to %llu are missing", j->path,
                             (unsigned long long)expected, (unsigned long long)record.lsn - 1);
        if (replay->next && record.lsn < expected)
            return error_set(err, -E_CORRUPT, "journal %s: record %llu comes after %llu", j->path,
                             (unsigned long long)record.lsn, (unsigned long long)expected - 1);
        replay->next = record.lsn + 1;
        s->last = record.lsn;
        s->used = scan.at - BUF_ALIGN;
        if (record.lsn > replay->applied) {
            rc = replay->fn(replay->ctx, record.lsn, &place, record.bytes_of);
            if (rc)
                return error_set(err, rc, "journal %s: record %llu could not be applied", j->path,
                                 (unsigned long long)record.lsn);
        }
    }
    return rc == -ENOENT ? 0 : rc;
}

static int by_sequence(const void *a, const void *b)
{
    uint64_t x = ((const struct segment *)a)->sequence, y = ((const struct segment *)b)->sequence;

    return (x > y) - (x < y);
}

/* The last append may have been written but never synced: the process was killed between the two, or the sync failed. It is made
 * durable before the replay, since that shows it to the owner. A sync alone does not do it: after one that failed the system may
 * take the bytes for written. So they are written again. */
WAITS static int rewrite_tail(struct segment *s, struct buf *buf)
{
    int rc = 0;

    for (uint64_t at = s->tail_at; at < s->tail_end && rc == 0; at += JOURNAL_SCAN_BYTES) {
        size_t size = s->tail_end - at < JOURNAL_SCAN_BYTES ? s->tail_end - at : JOURNAL_SCAN_BYTES, got = 0;

        rc = file_read(s->file, buf->data, size, at, &got);
        if (rc == 0)
            rc = got == size ? file_write(s->file, buf->data, size, at) : -E_CORRUPT;
    }
    return rc ? rc : file_sync(s->file);
}

WAITS static int recover(struct journal *j, struct buf *buf, struct replay *replay, struct error *err)
{
    struct survey   survey = { .applied_by = replay->applied_by, .heads_only = replay->heads_only };
    struct segment *newest;
    int             rc;

    if (j->count == 0)
        return error_set(err, -E_CORRUPT, "journal %s is missing, but the index has record %llu", j->path,
                         (unsigned long long)replay->applied);
    for (uint32_t i = 0; i < j->count; i++) {
        rc = segment_survey(j, &j->segment[i], buf, &survey);
        if (rc)
            return error_set(err, rc, "journal %s: segment %u can't be read", j->path, j->segment[i].number);
    }
    if (survey.applied > replay->applied)
        replay->applied = survey.applied;
    qsort(j->segment, j->count, sizeof j->segment[0], by_sequence);
    newest = &j->segment[j->count - 1];
    rc = newest->sequence && !j->read_only ? rewrite_tail(newest, buf) : 0;
    if (rc)
        return error_set(err, rc, "journal %s: its last append can't be written again", j->path);
    for (uint32_t i = 0; i < j->count; i++) {
        struct segment *s = &j->segment[i];
        uint64_t        used = s->used;

        if (s->sequence == 0)
            continue;
        if (s->last > replay->applied) {
            s->last = s->used = 0;   /* Of what is live in it. */
            rc = replay_segment(j, s, buf, replay, err);
            if (rc)
                return rc;
        }
        if (s->last > j->last)
            j->last = s->last;
        s->state = SEGMENT_FULL;
        j->sequence = s->sequence;
        j->resume = used && used == s->used ? (int)i : -1;
    }
    /* An append begins after the one before is durable: one that begins past the end proves a loss. */
    if (survey.append_max > j->last + 1)
        return error_set(err, -E_CORRUPT, "journal %s: records %llu to %llu are damaged, later ones exist", j->path,
                         (unsigned long long)j->last + 1, (unsigned long long)survey.append_max - 1);
    if (j->last < replay->applied)
        return error_set(err, -E_CORRUPT, "journal %s ends at record %llu, but the index has %llu", j->path,
                         (unsigned long long)j->last, (unsigned long long)replay->applied);
    return 0;
}

/* --- Opening. --- */

WAITS static int segment_open(struct journal *j, const struct env_entry *entry, struct buf *buf, struct error *err)
{
    struct segment *s = &j->segment[j->count];
    char            path[ENV_PATH_MAX];
    uint64_t        id = 0, bytes = 0;
    uint32_t        number = 0;
    size_t          got = 0;
    int             rc, n;

    if (j->count == JOURNAL_SEGMENTS_TOP)
        return error_set(err, -E_LIMIT, "journal %s has more than %d segments", j->path, JOURNAL_SEGMENTS_TOP);
    n = snprintf(path, sizeof path, "%s/%s", j->path, entry->name);
    if (n < 0 || (size_t)n >= sizeof path)
        return error_set(err, -ENAMETOOLONG, "journal %s: path too long", j->path);
    rc = env_open(j->env, path, FILE_DIRECT | (j->read_only ? FILE_READ_ONLY : 0), &s->file);
    if (rc)
        return error_set(err, rc, "%s can't be opened", path);
    j->count++;   /* From here on journal_close() closes it. */
    rc = file_read(s->file, buf->data, BUF_ALIGN, 0, &got);
    if (rc == 0)
        rc = journal_header_decode(slice_of(buf->data, got), &id, &bytes, &number);
    if (rc == 0 && ((j->id && (id != j->id || bytes != j->segment_bytes)) || bytes != entry->size))
        rc = -E_CORRUPT;
    if (rc)
        return error_set(err, rc, "%s: not a segment of this journal", path);
    j->id = id;
    j->segment_bytes = bytes;
    s->number = number;
    return 0;
}

WAITS static int open_files(struct journal *j, struct buf *buf, struct error *err)
{
    struct env_entry *entries = NULL;
    char              path[ENV_PATH_MAX];
    uint32_t          count = 0;
    int               rc = j->read_only ? 0 : env_mkdir(j->env, j->path);

    /* A segment's name may have been given but not yet synced when the process was killed. */
    if (rc == 0 && !j->read_only)
        rc = env_sync_dir(j->env, j->path);
    if (rc == 0)
        rc = env_list(j->env, j->path, &entries, &count);
    if (rc)
        return error_set(err, rc, "journal %s can't be opened", j->path);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        if (strncmp(entries[i].name, "journal-", 8) == 0) {
            rc = segment_open(j, &entries[i], buf, err);
        } else if (strncmp(entries[i].name, "new-", 4) == 0 && !j->read_only) {   /* Its making was interrupted. */
            int n = snprintf(path, sizeof path, "%s/%s", j->path, entries[i].name);

            if (n > 0 && (size_t)n < sizeof path)
                env_unlink(j->env, path);
        }
    }
    free(entries);
    return rc;
}

WAITS static int create(struct journal *j, struct error *err)
{
    int rc = 0;

    while (j->id == 0)
        env_random(j->env, &j->id, sizeof j->id);
    for (uint32_t i = 0; i < JOURNAL_SEGMENTS_AT_FIRST && rc == 0; i++)
        rc = journal_add(j);
    return rc ? error_set(err, rc, "journal %s can't be created", j->path) : 0;
}

WAITS int journal_open(struct env *env, const struct journal_options *options, journal_replay replay_fn, void *ctx,
                       struct journal **ret_journal, struct error *err)
{
    struct replay   replay = { .fn = replay_fn, .ctx = ctx, .applied = options->applied_lsn,
                               .applied_by = options->applied_by, .heads_only = options->heads_only };
    struct journal *j = calloc(1, sizeof *j);
    struct buf     *buf = buf_new(JOURNAL_SCAN_BYTES);
    int             rc;

    if (!j || !buf) {
        free(j);
        buf_unref(buf);
        return error_set(err, -ENOMEM, "no memory for a journal");
    }
    j->env = env;
    j->active = j->resume = -1;
    j->failed = j->read_only = options->read_only;   /* Takes no appends. */
    j->segment_bytes = options->segment_bytes ? options->segment_bytes : JOURNAL_SEGMENT_BYTES;
    j->segments_wanted = options->segments ? options->segments : JOURNAL_SEGMENTS;
    if (j->segments_wanted < JOURNAL_SEGMENTS_AT_FIRST)
        j->segments_wanted = JOURNAL_SEGMENTS_AT_FIRST;
    j->segments_max = options->segments_max ? options->segments_max : JOURNAL_SEGMENTS_MAX;
    if (j->segments_wanted > j->segments_max || j->segments_max > JOURNAL_SEGMENTS_TOP || j->segment_bytes % BUF_ALIGN ||
        j->segment_bytes < 4 * (uint64_t)BUF_ALIGN || j->segment_bytes / 8 > UINT32_MAX || strlen(options->path) >= sizeof j->path) {
        rc = error_set(err, -EINVAL, "journal %s: bad options", options->path);
        goto out;
    }
    memcpy(j->path, options->path, strlen(options->path) + 1);

    rc = open_files(j, buf, err);
    if (rc == 0 && j->count == 0 && j->read_only)
        rc = error_set(err, -ENOENT, "%s holds no journal", j->path);
    if (rc == 0)
        rc = j->count == 0 && options->applied_lsn == 0 ? create(j, err) : recover(j, buf, &replay, err);
    if (rc)
        goto out;
    forget_seen(j);
    journal_trim(j, replay.applied);
    *ret_journal = j;
    j = NULL;
out:
    if (rc)
        forget_seen(j);
    journal_close(j);
    buf_unref(buf);
    return rc;
}
