/* control/dump.c - see dump.h. */
#include "control/dump.h"

#include <stdio.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "base/text.h"
#include "control/internal.h"
#include "control/pages.h"

static const char magic[4] = { 'R', 'S', 'C', 'B' };
enum { CHANGES_WAIT_MS = 10000, HASHED_BYTES = 16 };

/* --- Making one. --- */

struct slice dump_head(struct arena *arena, uint64_t cluster, uint64_t time_us, const char *program)
{
    Rs__ControlBackupHead head = RS__CONTROL_BACKUP_HEAD__INIT;

    head.cluster = cluster;
    head.time_us = time_us;
    head.program = (char *)(uintptr_t)program;
    return record_pack(arena, &head.base);
}

void dump_frame(enum dump_kind kind, uint32_t number, struct slice piece, uint8_t ret[DUMP_FRAME_BYTES])
{
    memcpy(ret, magic, 4);
    put_u16le(ret + 4, DUMP_VERSION);
    put_u16le(ret + 6, (uint16_t)kind);
    put_u32le(ret + 8, (uint32_t)piece.size);
    put_u32le(ret + 12, number);
    put_u64le(ret + HASHED_BYTES, XXH3_64bits_withSeed(piece.data, piece.size, XXH3_64bits(ret, HASHED_BYTES)));
}

WAITS static int next_keys(struct control *control, struct dump_place *place, struct arena *arena, struct slice *ret_piece)
{
    Rs__ControlRangeReply head = RS__CONTROL_RANGE_REPLY__INIT;
    struct control_entry *entries;
    uint32_t              count;
    bool                  more;
    uint64_t              revision;
    int                   rc = control_range(control, place->from, SLICE_NONE, 0, arena, &entries, &count, &more, &revision);

    if (rc == 0)
        rc = message_of_range(arena, &head, entries, count);
    if (rc)
        return rc;
    head.revision = revision;
    if (place->after == 0)
        place->after = revision;
    place->until = revision;
    place->keys_read = !more;
    if (more) {   /* From the least key behind the last one. */
        struct slice last = entries[count - 1].key;
        uint8_t     *from = arena_alloc(arena, last.size + 1);
        if (!from)
            return -ENOMEM;
        memcpy(from, last.data, last.size);
        from[last.size] = 0;
        place->from = slice_of(from, last.size + 1);
    }
    place->records += count;
    *ret_piece = record_pack(arena, &head.base);
    return ret_piece->data ? 0 : -ENOMEM;
}

/* The last change of a backup says when it was made. Revisions of an etcd are also those of others: only a change of one's own is sure to come
 * by a watch. A store that takes no writes any more has no changes either, and can be backed up all the same. */
WAITS static void mark(struct control *control, struct dump_place *place)
{
    char     time[24];
    int      size = snprintf(time, sizeof time, "%llu", (unsigned long long)(env_wall(control->env) / 1000));
    uint64_t revision;

    if (control_put(control, SLICE("cluster/backup"), slice_of(time, (size_t)size), &revision) == 0)
        place->until = revision;
}

WAITS static int next_changes(struct control *control, struct dump_place *place, struct arena *arena, struct slice *ret_piece)
{
    Rs__ControlWatchReply head = RS__CONTROL_WATCH_REPLY__INIT;
    struct control_watch *watch;
    int                   rc = control_watch(control, SLICE_NONE, place->after, &watch);

    if (rc)
        return rc;
    rc = message_of_watch(arena, &head, watch, env_now(control->env) + CHANGES_WAIT_MS * NS_PER_MS);
    control_watch_free(watch);
    if (rc == 0 && head.through <= place->after)
        rc = -ETIMEDOUT;
    if (rc)
        return rc;
    place->after = head.through;
    for (size_t i = 0; i < head.n_commits; i++)
        place->records += head.commits[i]->n_changes;
    *ret_piece = record_pack(arena, &head.base);
    return ret_piece->data ? 0 : -ENOMEM;
}

int dump_next(struct control *control, struct dump_place *place, struct arena *arena, enum dump_kind *ret_kind, struct slice *ret_piece)
{
    Rs__ControlBackupEnd end = RS__CONTROL_BACKUP_END__INIT;

    if (!place->keys_read) {
        *ret_kind = DUMP_KEYS;
        int rc = next_keys(control, place, arena, ret_piece);
        if (rc == 0 && place->keys_read)
            mark(control, place);
        return rc;
    }
    if (place->after < place->until) {
        *ret_kind = DUMP_CHANGES;
        return next_changes(control, place, arena, ret_piece);
    }
    *ret_kind = DUMP_END;
    end.revision = place->after;
    end.records = place->records;
    *ret_piece = record_pack(arena, &end.base);
    return ret_piece->data ? 0 : -ENOMEM;
}

/* --- A small one, of some keys. --- */

static void add_piece(struct text *text, enum dump_kind kind, uint32_t *number, struct slice piece)
{
    uint8_t frame[DUMP_FRAME_BYTES];

    dump_frame(kind, (*number)++, piece, frame);
    text_add(text, slice_of(frame, sizeof frame));
    text_add(text, piece);
}

/* Entries go into pieces of at most this many bytes, but for one that is larger. */
enum { PIECE_BYTES = CONTROL_RANGE_BYTES_MAX };

static int add_entries(struct text *text, uint32_t *number, uint64_t *records, struct arena *arena, const struct control_entry *entries, uint32_t count)
{
    for (uint32_t i = 0, n; i < count; i += n) {
        Rs__ControlRangeReply head = RS__CONTROL_RANGE_REPLY__INIT;
        size_t                bytes = 0;

        for (n = 0; i + n < count && (n == 0 || bytes < PIECE_BYTES / 2); n++)
            bytes += entries[i + n].key.size + entries[i + n].value.size;
        int          rc = message_of_range(arena, &head, entries + i, n);
        struct slice piece = rc == 0 ? record_pack(arena, &head.base) : SLICE_NONE;
        if (!piece.data)
            return -ENOMEM;
        add_piece(text, DUMP_KEYS, number, piece);
        *records += n;
    }
    return 0;
}

/* Page by page: a busy store never stands still for as long as large rings take to read. */
WAITS static int add_prefix(struct control *control, const char *prefix, const char *without, struct text *text, uint32_t *number, uint64_t *records,
                            uint64_t *ret_revision)
{
    uint8_t      next[CONTROL_KEY_MAX + 1];
    struct slice from = slice_str(prefix), end;
    bool         more = true;
    int          rc = 0;

    while (rc == 0 && more && !text->failed) {
        struct control_entry *entries;
        struct arena          arena;
        uint32_t              count = 0, kept = 0;

        arena_init(&arena, DUMP_ARENA);
        rc = control_prefix_end(&arena, slice_str(prefix), &end);
        if (rc == 0)
            rc = control_range(control, from, end, 0, &arena, &entries, &count, &more, ret_revision);
        if (rc == 0 && count) {
            struct slice last = entries[count - 1].key;
            memcpy(next, last.data, last.size);
            next[last.size] = 0;
            from = slice_of(next, last.size + 1);
        }
        for (uint32_t i = 0; rc == 0 && i < count; i++)
            if (!slice_starts(entries[i].key, slice_str(without)))
                entries[kept++] = entries[i];
        if (rc == 0)
            rc = add_entries(text, number, records, &arena, entries, kept);
        arena_done(&arena);
    }
    return rc;
}

int dump_prefixes(struct control *control, const char *const *prefixes, const char *without, uint64_t cluster, const char *program, struct text *text,
                  uint64_t *ret_digest)
{
    Rs__ControlBackupEnd end = RS__CONTROL_BACKUP_END__INIT;
    struct arena         arena;
    uint32_t             number = 0;
    int                  rc = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct slice head = dump_head(&arena, cluster, (uint64_t)env_wall(control->env) / 1000, program);
    add_piece(text, DUMP_HEAD, &number, head);
    size_t begin = text->size;
    for (int i = 0; rc == 0 && prefixes[i]; i++)
        rc = add_prefix(control, prefixes[i], without, text, &number, &end.records, &end.revision);
    *ret_digest = text->failed ? 0 : XXH3_64bits(text->data + begin, text->size - begin);
    struct slice piece = record_pack(&arena, &end.base);
    if (rc == 0 && (!head.data || !piece.data))
        rc = -ENOMEM;
    if (rc == 0)
        add_piece(text, DUMP_END, &number, piece);
    arena_done(&arena);
    return rc ? rc : text->failed ? -E_LIMIT : 0;
}

int dump_entries(const struct dump_summary *about, const struct control_entry *entries, uint32_t count, struct text *text)
{
    Rs__ControlBackupEnd end = RS__CONTROL_BACKUP_END__INIT;
    struct arena         arena;
    uint32_t             number = 0;

    arena_init(&arena, SIZE_MAX);
    struct slice head = dump_head(&arena, about->cluster, about->time_us, about->program);
    add_piece(text, DUMP_HEAD, &number, head);
    int rc = add_entries(text, &number, &end.records, &arena, entries, count);
    end.revision = about->revision;
    struct slice piece = record_pack(&arena, &end.base);
    add_piece(text, DUMP_END, &number, piece);
    if (rc == 0 && (!head.data || !piece.data))
        rc = -ENOMEM;
    arena_done(&arena);
    return rc == 0 && text->failed ? -E_LIMIT : rc;
}

/* --- Reading one. --- */

static int read_slice(void *ctx, void *to, size_t size, size_t *ret_size)
{
    struct slice *rest = ctx;

    *ret_size = size < rest->size ? size : rest->size;
    slice_put(to, slice_of(rest->data, *ret_size));
    *rest = slice_from(*rest, *ret_size);
    return 0;
}

struct dump_source dump_source_of(struct slice *rest)
{
    return (struct dump_source) { read_slice, rest };
}

/* What a reader does with the records, one after the other; and at the end of each piece. */
struct sink {
    WAITS int (*record)(void *ctx, const struct control_change *change);
    WAITS int (*flush)(void *ctx);
    void       *ctx;
};

static int damaged(struct error *err, const char *what) { return error_set(err, -E_CORRUPT, "the backup is damaged: %s", what); }

/* One piece, checked. */
static int read_piece(const struct dump_source *source, uint32_t number, struct arena *arena, enum dump_kind *ret_kind, struct slice *ret_piece,
                      struct error *err)
{
    uint8_t frame[DUMP_FRAME_BYTES], expected[DUMP_FRAME_BYTES];
    size_t  size;
    int     rc = source->read(source->ctx, frame, sizeof frame, &size);

    if (rc)
        return error_set(err, rc, "the backup cannot be read: %s", error_text(rc));
    if (size == 0 && number)
        return damaged(err, "it is truncated");
    if (size < sizeof frame || memcmp(frame, magic, 4) != 0)
        return number ? damaged(err, "a section has an invalid header") : error_set(err, -E_CORRUPT, "this is not a backup of a control store");
    if (get_u16le(frame + 4) > DUMP_VERSION)
        return error_set(err, -E_TOO_NEW, "the backup has format %u; this program knows %u", get_u16le(frame + 4), DUMP_VERSION);
    uint32_t length = get_u32le(frame + 8);
    uint8_t *piece = length <= DUMP_PIECE_MAX ? arena_alloc(arena, length + 1) : NULL;
    if (!piece)
        return length <= DUMP_PIECE_MAX ? error_set(err, -ENOMEM, "no memory") : damaged(err, "a section is too long");
    rc = source->read(source->ctx, piece, length, &size);
    if (rc)
        return error_set(err, rc, "the backup cannot be read: %s", error_text(rc));
    if (size < length)
        return damaged(err, "it is truncated");
    *ret_piece = slice_of(piece, length);
    *ret_kind = (enum dump_kind)get_u16le(frame + 6);
    dump_frame(*ret_kind, number, *ret_piece, expected);
    return memcmp(frame, expected, sizeof frame) == 0 ? 0 : damaged(err, "a checksum does not match");
}

WAITS static int read_keys(const struct sink *sink, struct arena *arena, struct slice piece, struct dump_summary *summary, struct error *err)
{
    Rs__ControlRangeReply *head = record_unpack(arena, &rs__control_range_reply__descriptor, piece);
    int                    rc = 0;

    if (!head)
        return damaged(err, "a section is malformed");
    summary->records += head->n_entries;
    for (size_t i = 0; sink && rc == 0 && i < head->n_entries; i++) {
        const Rs__ControlEntry *e = head->entries[i];
        struct control_change   change = { .entry = { record_of_bin(e->key), record_of_bin(e->value), e->create_revision, e->mod_revision,
                                                      e->version, e->lease } };
        rc = sink->record(sink->ctx, &change);
    }
    return rc;
}

WAITS static int read_changes(const struct sink *sink, struct arena *arena, struct slice piece, struct dump_summary *summary, struct error *err)
{
    Rs__ControlWatchReply *head = record_unpack(arena, &rs__control_watch_reply__descriptor, piece);
    int                    rc = 0;

    if (!head)
        return damaged(err, "a section is malformed");
    for (size_t i = 0; i < head->n_commits; i++) {
        const Rs__ControlCommit *commit = head->commits[i];
        summary->records += commit->n_changes;
        for (size_t k = 0; sink && rc == 0 && k < commit->n_changes; k++) {
            const Rs__ControlChange *c = commit->changes[k];
            struct control_change    change = { .deleted = c->deleted, .entry = { record_of_bin(c->key), record_of_bin(c->value), c->create_revision,
                                                                                  commit->revision, c->version, c->lease } };
            rc = sink->record(sink->ctx, &change);
        }
    }
    return rc;
}

/* The last piece: it says how much there was before it, and nothing may follow. */
static int read_end(const struct dump_source *source, struct arena *arena, struct slice piece, struct dump_summary *summary, struct error *err)
{
    Rs__ControlBackupEnd *end = record_unpack(arena, &rs__control_backup_end__descriptor, piece);
    uint8_t               more;
    size_t                size = 0;

    if (!end || end->records != summary->records)
        return damaged(err, "sections are missing");
    summary->revision = end->revision;
    int rc = source->read(source->ctx, &more, 1, &size);
    return rc || size ? damaged(err, "it has trailing data") : 0;
}

WAITS static int read_one(const struct dump_source *source, const struct sink *sink, uint32_t number, struct arena *arena,
                          struct dump_summary *summary, bool *ret_done, struct error *err)
{
    enum dump_kind kind = 0;
    struct slice     piece;
    int              rc = read_piece(source, number, arena, &kind, &piece, err);

    if (rc)
        return rc;
    summary->bytes += DUMP_FRAME_BYTES + piece.size;
    if ((number == 0) != (kind == DUMP_HEAD))
        return damaged(err, "its header is misplaced");
    if (kind == DUMP_HEAD) {
        Rs__ControlBackupHead *head = record_unpack(arena, &rs__control_backup_head__descriptor, piece);
        if (!head)
            return damaged(err, "its header is malformed");
        summary->cluster = head->cluster;
        summary->time_us = head->time_us;
        snprintf(summary->program, sizeof summary->program, "%s", head->program);
        return 0;
    }
    *ret_done = kind == DUMP_END;
    if (kind == DUMP_END)
        return read_end(source, arena, piece, summary, err);
    if (kind != DUMP_KEYS && kind != DUMP_CHANGES)
        return damaged(err, "a section has an unknown type");
    rc = kind == DUMP_KEYS ? read_keys(sink, arena, piece, summary, err) : read_changes(sink, arena, piece, summary, err);
    return rc || !sink ? rc : sink->flush(sink->ctx);
}

WAITS static int read_all(const struct dump_source *source, const struct sink *sink, struct dump_summary *summary, struct error *err)
{
    struct error  own = { 0 };
    bool          done = false;
    int           rc = 0;

    *summary = (struct dump_summary) { 0 };
    for (uint32_t number = 0; rc == 0 && !done; number++) {
        struct arena arena;
        arena_init(&arena, DUMP_ARENA);
        rc = read_one(source, sink, number, &arena, summary, &done, &own);
        arena_done(&arena);
    }
    return rc == 0 ? 0 : error_set(err, rc, "%s", own.text[0] ? own.text : error_text(rc));
}

int dump_verify(const struct dump_source *source, struct dump_summary *ret_summary, struct error *err)
{
    return read_all(source, NULL, ret_summary, err);
}

/* Leases speak of processes and revisions that a restored store knows nothing of. Those of compute hosts are plain keys. */
static bool is_transient(const struct control_entry *entry)
{
    return entry->lease || slice_starts(entry->key, SLICE("nova/lease/"));
}

struct each_sink {
    int (*take)(void *ctx, const struct control_entry *entry, bool deleted);
    void *ctx;
};

static int each_record(void *ctx, const struct control_change *change)
{
    const struct each_sink *s = ctx;

    return s->take(s->ctx, &change->entry, change->deleted || is_transient(&change->entry));
}

static int each_flush(void *ctx)
{
    (void)ctx;
    return 0;
}

int dump_each(const struct dump_source *source, int (*take)(void *ctx, const struct control_entry *entry, bool deleted), void *ctx,
              struct dump_summary *ret_summary, struct error *err)
{
    struct each_sink s = { take, ctx };

    return read_all(source, &(struct sink) { each_record, each_flush, &s }, ret_summary, err);
}

/* --- Into an embedded store: its index, written before it is first opened. --- */

struct index_sink {
    struct kv       *kv;
    struct kv_batch *batch;
    struct arena     arena;   /* Of one piece's records. */
};

WAITS static int index_record(void *ctx, const struct control_change *change)
{
    struct index_sink *s = ctx;
    struct record_key  key;

    if (change->entry.key.size == 0 || change->entry.key.size > CONTROL_KEY_MAX)
        return -E_CORRUPT;
    record_key_data(&key, change->entry.key);
    if (change->deleted || is_transient(&change->entry))
        return kv_batch_delete(s->batch, record_slice(&key));
    Rs__ControlRecord record = RS__CONTROL_RECORD__INIT;
    record.create_revision = change->entry.create_revision;
    record.mod_revision = change->entry.mod_revision;
    record.version = change->entry.version;
    record.value = pb_data(change->entry.value);
    struct slice packed = record_pack(&s->arena, &record.base);
    return packed.data ? kv_batch_put(s->batch, record_slice(&key), packed) : -ENOMEM;
}

WAITS static int index_flush(void *ctx)
{
    struct index_sink *s = ctx;
    int                rc = kv_write(s->kv, s->batch);

    arena_done(&s->arena);
    arena_init(&s->arena, DUMP_ARENA);
    return rc;
}

/* Revision and history: whoever followed the lost store is told that it has to read everything anew. */
WAITS static int index_end(struct index_sink *s, uint64_t revision)
{
    Rs__ControlMeta   meta = RS__CONTROL_META__INIT;
    struct record_key key;

    meta.format = CONTROL_FORMAT;
    meta.revision = meta.compacted = revision + DUMP_REVISIONS_AHEAD;
    record_key_meta(&key);
    struct slice packed = record_pack(&s->arena, &meta.base);
    int          rc = packed.data ? kv_batch_put(s->batch, record_slice(&key), packed) : -ENOMEM;
    if (rc == 0)
        rc = kv_write(s->kv, s->batch);
    return rc == 0 ? kv_flush(s->kv) : rc;
}

int dump_restore_embedded(struct env *env, const char *path, const struct kv_backend *backend, const struct dump_source *source, struct error *err)
{
    struct index_sink     s = { .batch = kv_batch_new() };
    struct sink           sink = { index_record, index_flush, &s };
    struct dump_summary summary;
    char                  index[ENV_PATH_MAX];

    if (!s.batch)
        return error_set(err, -ENOMEM, "no memory");
    arena_init(&s.arena, DUMP_ARENA);
    int rc = snprintf(index, sizeof index, "%s/index", path) < (int)sizeof index ? env_mkdir(env, path) : -ENAMETOOLONG;
    if (rc)
        error_set(err, rc, "cannot make %s: %s", path, error_text(rc));
    if (rc == 0)
        rc = kv_open(backend ? backend : &kv_rocks, env, index, NULL, &s.kv, err);
    if (rc == 0)
        rc = read_all(source, &sink, &summary, err);
    if (rc == 0 && (rc = index_end(&s, summary.revision)) != 0)
        error_set(err, rc, "cannot write %s: %s", index, error_text(rc));
    kv_close(s.kv);
    if (rc == 0 && (rc = env_sync_dir(env, path)) != 0)
        error_set(err, rc, "cannot sync %s: %s", path, error_text(rc));
    kv_batch_free(s.batch);
    arena_done(&s.arena);
    return rc;
}

/* --- Into an open one: transactions, each as large as may be. --- */

struct txn_sink {
    struct control   *control;
    struct control_op op[CONTROL_TXN_OPS_MAX];   /* Borrow from the piece: all are committed before it goes. */
    uint32_t          ops;
    size_t            bytes;
};

WAITS static int txn_flush(void *ctx)
{
    struct txn_sink *s = ctx;
    int              rc = s->ops ? control_txn(s->control, NULL, 0, s->op, s->ops, NULL, NULL) : 0;

    s->ops = 0;
    s->bytes = 0;
    return rc;
}

WAITS static int txn_record(void *ctx, const struct control_change *change)
{
    struct txn_sink *s = ctx;
    bool             drop = change->deleted || is_transient(&change->entry);
    size_t           bytes = change->entry.key.size + (drop ? 0 : change->entry.value.size);
    int              rc = s->ops == CONTROL_TXN_OPS_MAX || s->bytes + bytes > CONTROL_TXN_BYTES_MAX ? txn_flush(s) : 0;

    s->op[s->ops++] = (struct control_op) { .kind = drop ? CONTROL_DELETE : CONTROL_PUT, .key = change->entry.key,
                                            .value = drop ? SLICE_NONE : change->entry.value };
    s->bytes += bytes;
    return rc;
}

WAITS static int require_empty(struct control *control, struct error *err)
{
    bool any;
    int  rc = control_peek(control, SLICE_NONE, SLICE_NONE, &any, NULL);

    if (rc)
        return error_set(err, rc, "the control store cannot be read: %s", error_text(rc));
    return any ? error_set(err, -E_CONFLICT, "the control store is not empty") : 0;
}

int dump_restore(struct control *control, const struct dump_source *source, struct error *err)
{
    struct txn_sink       s = { .control = control };
    struct sink           sink = { txn_record, txn_flush, &s };
    struct dump_summary summary;
    int                   rc = require_empty(control, err);

    return rc ? rc : read_all(source, &sink, &summary, err);
}
