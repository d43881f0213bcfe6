/* proxy/object/move.c - bytes of a version move to another policy.
 *
 * The new ones are written beside the old ones; then one conditional write of the version's row names them in place of the
 * old ones, which become garbage. Whoever replaces or deletes the version meanwhile wins, and the new ones are garbage.
 * Bytes are copied as they are stored, encrypted ones without their keys.
 *
 * Parts belong to their own rows, so a multipart object gets a new group of them. Its row names that one, too, from before
 * the first part on: a move that dies leaves nothing that garbage collection would miss, and the next move
 * goes on with that group. */
#include <xxhash.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "base/progress.h"
#include "base/resume.h"
#include "proxy/object/upload.h"

COUNTER(move_bytes, "Bytes of objects that were stored anew by another policy.");

enum { MOVE_STEP_MS = 20000 /* Of one step on the rows. */ };

/* The writers keep new blobs from garbage collection until a row names them. */
struct copied {
    const struct policy *policy;
    struct blob_writer **writers;
    Rs__Extent         **extents;
    size_t               count;
};

struct moving {
    struct object_service    *service;
    struct container          container;    /* Without its configuration's ballot: a move is the same under any. */
    struct held               held;
    struct slice              name;
    struct object_move       *move;
    const struct policy      *policy;
    int64_t                   deadline;
    int64_t                   reported_at;
    int                       stopped;      /* By the caller's progress(). */
    bool                      interrupted;  /* It has waited for the end of an outage. */
    bool                      read_failed;  /* Of the last read of a blob. */
    uint32_t                  misses;       /* Such failures of the step at hand, while the row could be read. */
    struct arena              arena;
    struct object             object;       /* As it was read. */
    Rs__Extent              **extents;      /* Its new ones; NULL: they stay. */
    size_t                    extent_count;
    struct slice              table;        /* Of a multipart object's new parts. */
    Rs__ObjectMeta            table_meta;   /* Where it is, when it is long. */
};

static int64_t step_until(const struct moving *m)
{
    int64_t end = env_now(m->service->options.env) + MOVE_STEP_MS * NS_PER_MS;

    return end < m->deadline ? end : m->deadline;
}

/* --- The version's row. --- */

static bool same_extents(Rs__Extent *const *a, size_t a_count, Rs__Extent *const *b, size_t b_count)
{
    bool same = a_count == b_count;

    for (size_t i = 0; same && i < a_count; i++)
        same = slice_equal(pb_slice(a[i]->blob), pb_slice(b[i]->blob));
    return same;
}

/* Is it the extent at that place? */
static bool names(const Rs__RowValue *value, size_t at, const Rs__Extent *extent)
{
    return at < value->n_extents && slice_equal(pb_slice(value->extents[at]->blob), pb_slice(extent->blob));
}

static bool as_judged(const struct moving *m, const Rs__ObjectMeta *meta)
{
    if (m->move->same_class && !slice_equal(pb_slice(meta->storage_class), m->move->storage_class))
        return false;
    return meta->modified_us == m->move->modified_us && !meta->delete_marker;
}

static void set_class(const struct moving *m, Rs__ObjectMeta *meta)
{
    struct slice name = m->move->storage_class;

    meta->storage_class = pb_data(slice_equal(name, SLICE("STANDARD")) ? SLICE_NONE : name);
}

/* The new bytes in place of the old ones. */
static void replace(const struct moving *m, Rs__ObjectMeta *meta, Rs__RowValue *value)
{
    value->extents = m->extents;
    value->n_extents = m->extent_count;
    if (meta->upload.len == 0)
        return;
    value->data = pb_data(m->table);
    meta->first_upload = pb_data(meta_first_upload(m->object.meta));
    meta->upload = m->extents[0]->blob;
    meta->table_suffix = m->table_meta.table_suffix;
}

static int take_edit(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, Rs__RowValue *value)
{
    const struct moving *m = ctx;
    const Rs__RowValue  *old = m->object.value;
    bool                 parts = meta->upload.len > 0;

    (void)arena;
    if (!as_judged(m, meta))
        return -E_CONDITION;
    set_class(m, meta);
    if (!m->extents) {
        value->n_extents = parts ? 1 : value->n_extents;   /* A group that a move has left which died goes. */
        return 0;
    }
    if (same_extents(value->extents, value->n_extents, m->extents, m->extent_count))
        return 0;
    /* A new group is to be kept since group_edit(): else its parts may be gone already. */
    if (parts ? !names(value, 0, old->extents[0]) || !names(value, 1, m->extents[0])
              : !same_extents(value->extents, value->n_extents, old->extents, old->n_extents))
        return -E_CONDITION;
    replace(m, meta, value);
    return 0;
}

/* The row names the new group beside its own; one that an earlier move has left goes. */
static int group_edit(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, Rs__RowValue *value)
{
    const struct moving *m = ctx;
    Rs__Extent         **both = arena_array(arena, Rs__Extent *, 2);

    if (!both)
        return -ENOMEM;
    if (!as_judged(m, meta) || !names(value, 0, m->object.value->extents[0]))
        return -E_CONDITION;
    both[0] = value->extents[0];
    both[1] = m->extents[0];
    value->extents = both;
    value->n_extents = 2;
    return 0;
}

WAITS static int edit(struct moving *m, value_edit how, struct error *err)
{
    struct arena    arena;
    Rs__ObjectMeta *meta = NULL;
    int             rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = version_edit(m->service, &m->container, m->name, &m->move->version, how, m, step_until(m), &arena, &meta, err);
    arena_done(&arena);
    return rc == -ENOENT ? -E_CONDITION : rc;
}

/* A version that became current again has a row of its own beside the head: that one names the new bytes, too, or it would
 * keep the old ones. */
WAITS static void own_row_follows(struct moving *m)
{
    struct row_state row;
    struct row_name  name;
    uint8_t          key[VERSION_BYTES];
    Rs__ObjectMeta  *meta;

    meta_key(m->object.meta, key);
    if (row_read(m->service->options.rows, &m->held.shard, name_version(&name, m->name, key), ROW_FULL, step_until(m),
                 &m->arena, &row, NULL) || !row.exists)
        return;
    meta = RECORD_UNPACK(&m->arena, rs__object_meta, pb_slice(row.value->meta));
    if (!meta || !as_judged(m, meta) || !names(row.value, 0, m->object.value->extents[0]))
        return;
    set_class(m, meta);
    replace(m, meta, row.value);
    row.value->meta = pb_data(record_pack(&m->arena, &meta->base));
    if (row.value->meta.data)
        (void)row_swap_if(m->service->options.rows, &m->held.shard, name_slice(&name), row.ballot, row.value, step_until(m),
                          NULL);
}

WAITS static int take(struct moving *m, struct error *err)
{
    bool abandoned = m->object.meta->upload.len && m->object.value->n_extents > 1;   /* A group, by a move that died. */
    int  rc = m->move->same_class && !m->extents && !abandoned ? 0 : edit(m, take_edit, err);

    if (rc == 0 && m->extents && m->container.config->versioning != VERSIONING_OFF)
        own_row_follows(m);
    return rc;
}

/* --- Bytes. --- */

static bool there_already(const struct moving *m, Rs__Extent *const *extents, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (extents[i]->policy != m->policy->index)
            return false;
    return true;
}

WAITS static int report(struct moving *m, uint64_t bytes)
{
    m->stopped = m->move->progress ? m->move->progress(m->move->ctx, bytes) : 0;
    m->reported_at = env_now(m->service->options.env);
    return m->stopped;
}

/* Adds one blob to 'to'. */
WAITS static int copy_blob(struct moving *m, Rs__Extent *const *extents, size_t count, uint64_t offset, uint64_t size,
                           struct slice owner, struct copied *to, struct error *err)
{
    struct object_body  body = { 0 };
    struct slice        bytes = SLICE_NONE;
    struct blob_writer *writer = NULL;
    Rs__Extent        **made = NULL;
    size_t              made_count = 0;
    int                 rc = blob_writer_new(m->service->options.blobs, to->policy, &m->held.shard, owner, m->deadline, &writer, err);

    if (rc == 0) {
        rc = body_open_stored(m->service, extents, count, offset, size, m->deadline, &body, err);
        m->read_failed = rc != 0;
    }
    while (rc == 0 && size > 0) {
        rc = object_body_next(&body, &bytes, err);
        m->read_failed = rc != 0;
        if (rc == 0 && (bytes.size == 0 || bytes.size > size))
            rc = error_set(err, -E_CORRUPT, "the object's blobs have another size than its row says");
        if (rc == 0)
            rc = blob_write(writer, body.part.buf, body.part.offset, body.part.size, err);
        if (rc == 0)
            rc = report(m, bytes.size);
        size -= rc ? 0 : bytes.size;
        counter_add(move_bytes, rc ? 0 : bytes.size);
    }
    object_body_close(&body);
    if (rc == 0)
        rc = blob_writer_finish(writer, &m->arena, &made, &made_count, err);
    if (rc) {
        blob_writer_free(writer);
        return rc;
    }
    assert(made_count == 1);
    to->writers[to->count] = writer;
    to->extents[to->count++] = made[0];
    return 0;
}

/* Reads the last byte of each blob. */
WAITS static int probe(struct moving *m, Rs__Extent *const *extents, size_t count, struct error *err)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < count; i++) {
        struct object_body body = { 0 };
        struct slice       byte;

        if (extents[i]->size == 0)
            continue;
        rc = body_open_stored(m->service, &extents[i], 1, extents[i]->size - 1, 1, m->deadline, &body, err);
        if (rc == 0)
            rc = object_body_next(&body, &byte, err);
        object_body_close(&body);
    }
    m->read_failed = rc != 0;
    return rc;
}

/* -E_CONDITION: the version was deleted, replaced or moved meanwhile. */
WAITS static int check_source(struct moving *m, struct error *err)
{
    struct arena  arena;
    struct object now;

    arena_init(&arena, PARTS_ARENA);
    int rc = object_read_version(m->service, &m->container, m->name, &m->move->version, ROW_FULL, step_until(m), &arena, &now, err);
    if (rc == -ENOENT || (rc == 0 && !names(now.value, 0, m->object.value->extents[0])))
        rc = error_set(err, -E_CONDITION, "the object was changed meanwhile");
    arena_done(&arena);
    return rc;
}

/* Lost data gives the same error as an outage. The row tells them apart. */
WAITS static bool await_retry(struct moving *m, int *io_rc, int64_t *io_until)
{
    struct env *env = m->service->options.env;

    if (*io_until == 0)
        m->misses = 0;
    if (m->stopped || env_now(env) >= m->deadline || !resume_await_retry(env, *io_rc, RESUME_PATIENCE_S, io_until))
        return false;
    m->interrupted = true;
    int source = check_source(m, NULL);
    if (source == -E_CONDITION) {
        *io_rc = source;
        return false;
    }
    m->misses += source == 0 && m->read_failed;
    m->read_failed = false;
    return m->misses < RESUME_MISSES_MAX && report(m, 0) == 0;
}

/* Copies that an outage has destroyed must not replace the original. */
WAITS static int check_survival(struct moving *m, const struct copied *copied, struct error *err)
{
    return m->interrupted ? probe(m, copied->extents, copied->count, err) : 0;
}

/* '*ret' is to be released, also after a failure. Once a blob is finished, an interruption costs only the blob at hand. */
WAITS static int copy(struct moving *m, Rs__Extent *const *extents, size_t count, struct slice owner, struct copied *ret,
                      struct error *err)
{
    const struct policy *policy = policy_current(m->policy);
    uint64_t             segment = (uint64_t)policy_unit(policy) * (policy->erasure ? policy->k : 1);
    uint64_t             step = BLOB_SIZE_MAX / segment * segment, size = 0;
    int                  rc = 0;

    for (size_t i = 0; i < count; i++)
        size += extents[i]->size;
    *ret = (struct copied) { .policy = policy, .writers = arena_array(&m->arena, struct blob_writer *, size / step + 1),
                             .extents = arena_array(&m->arena, Rs__Extent *, size / step + 1) };
    if (!ret->writers || !ret->extents)
        return error_set(err, -ENOMEM, "out of memory");
    if (size > step)   /* An object with a blob that is lost must not use up the patience in every pass. */
        rc = probe(m, extents, count, err);
    for (uint64_t at = 0; rc == 0 && at < size; at += step) {
        int64_t until = 0;

        do {
            int64_t began = m->reported_at;

            rc = copy_blob(m, extents, count, at, size - at < step ? size - at : step, owner, ret, err);
            if (until)   /* Time in which bytes moved is no outage. */
                until += m->reported_at - began;
        } while (at > 0 && await_retry(m, &rc, &until));
    }
    return rc;
}

WAITS static void release(struct copied *copied)
{
    for (size_t i = 0; i < copied->count; i++)
        blob_writer_free(copied->writers[i]);
}

WAITS static int move_plain(struct moving *m, struct error *err)
{
    const Rs__RowValue *value = m->object.value;
    struct copied       copied = { 0 };
    int                 rc = 0;

    if (!there_already(m, value->extents, value->n_extents))
        rc = copy(m, value->extents, value->n_extents, m->name, &copied, err);
    m->extents = copied.extents;
    m->extent_count = copied.count;
    if (rc == 0 && copied.count > 1) {
        int64_t until = 0;

        do
            rc = check_source(m, err) ?: check_survival(m, &copied, err);
        while (await_retry(m, &rc, &until));
    }
    if (rc == 0)   /* Only once: a write that fails may leave the copies to garbage collection. */
        rc = take(m, err);
    release(&copied);
    return rc;
}

/* --- Multipart objects. --- */

/* Two moves may fill one group at once. The first row of a part stays, because the object may name its blobs already. */
static int create_decide(void *value, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value, struct error *err)
{
    if (now->exists)
        return error_set(err, -E_CONDITION, "another move has copied the part");
    *ret_value = record_copy(arena, value);
    return *ret_value ? 0 : error_set(err, -ENOMEM, "out of memory");
}

WAITS static int copy_part(struct moving *m, struct slice row, Rs__PartEntry *entry, struct arena *arena, struct error *err)
{
    Rs__RowValue  value = RS__ROW_VALUE__INIT;
    Rs__Part      part = RS__PART__INIT;
    struct copied copied;

    part.size = entry->size;
    part.object = pb_data(m->name);
    part.modified_us = service_now_us(m->service);
    value.meta = pb_data(record_pack(arena, &part.base));
    if (!value.meta.data)
        return error_set(err, -ENOMEM, "out of memory");
    int rc = copy(m, entry->extents, entry->n_extents, row, &copied, err);
    value.extents = entry->extents = copied.extents;
    value.n_extents = entry->n_extents = copied.count;
    if (rc == 0)
        rc = row_update(m->service->options.rows, &m->held.shard, row, create_decide, &value, step_until(m), arena, NULL, NULL, err);
    release(&copied);
    if (rc == 0)
        progress_finish_step();
    return rc;
}

/* The copy may have been lost since it was made, and must not replace a good original then. -ESTALE: only the original can be read. */
WAITS static int adopt_part(struct moving *m, const Rs__RowValue *found, Rs__PartEntry *entry, struct error *err)
{
    const Rs__RowValue *value = record_copy(&m->arena, &found->base);

    if (!value)
        return error_set(err, -ENOMEM, "out of memory");
    if (probe(m, value->extents, value->n_extents, err))
        return probe(m, entry->extents, entry->n_extents, err) ?: -ESTALE;
    entry->extents = value->extents;
    entry->n_extents = value->n_extents;
    progress_add_bytes(1);
    return report(m, 0);
}

/* The row's suffix comes from the group's ID, so that the next move finds the row. */
WAITS static int move_part(struct moving *m, const uint8_t *group, bool resumed, Rs__PartEntry *entry, struct error *err)
{
    struct row_state found = { 0 };
    struct row_name  name;
    struct slice     row = name_part(&name, group, entry->number, group);
    struct arena     arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    entry->suffix = pb_data(slice_of(group, PART_SUFFIX_BYTES));
    int rc = resumed ? row_read(m->service->options.rows, &m->held.shard, row, ROW_META, step_until(m), &arena, &found, err) : 0;
    if (rc == 0)
        rc = found.exists ? adopt_part(m, found.value, entry, err) : copy_part(m, row, entry, &arena, err);
    arena_done(&arena);
    return rc;
}

/* A group's ID ends in a hash of its policies. Only a move to the same policies may go on with the group. */
static uint32_t group_tag(const struct moving *m, const uint8_t *group)
{
    uint64_t policies = (uint64_t)policy_current(m->policy)->index << 16 | policy_current(m->container.data_policy)->index;

    return (uint32_t)XXH3_64bits_withSeed(group, PART_SUFFIX_BYTES, policies);
}

static bool find_begun_group(const struct moving *m, uint8_t ret_group[UPLOAD_ID_BYTES])
{
    const Rs__RowValue *value = m->object.value;

    if (value->n_extents != 2 || !value->extents[1]->group || value->extents[1]->blob.len != UPLOAD_ID_BYTES)
        return false;
    memcpy(ret_group, value->extents[1]->blob.data, UPLOAD_ID_BYTES);
    return get_u32be(ret_group + PART_SUFFIX_BYTES) == group_tag(m, ret_group);
}

/* A long part table is a blob of the container's policy, whatever the class of the parts. */
WAITS static int table_there(struct moving *m, bool *ret_there, struct error *err)
{
    const Rs__ObjectMeta *meta = m->object.meta;
    struct row_state      row;
    struct row_name       name;
    int rc = row_read(m->service->options.rows, &m->held.shard, name_part(&name, meta->upload.data, 0, meta->table_suffix.data),
                      ROW_META, step_until(m), &m->arena, &row, err);

    if (rc == 0)
        *ret_there = !row.exists || row.value->n_extents == 0 || row.value->extents[0]->policy == policy_current(m->container.data_policy)->index;
    return rc;
}

WAITS static int move_parts(struct moving *m, bool may_resume, struct error *err)
{
    Rs__PartTable *table = NULL;
    uint8_t        group[UPLOAD_ID_BYTES];
    bool           there = true;
    int            rc = table_read(m->service, &m->object, step_until(m), &m->arena, &table, err);

    for (size_t i = 0; rc == 0 && i < table->n_parts; i++)
        there = there && there_already(m, table->parts[i]->extents, table->parts[i]->n_extents);
    if (rc == 0 && there && m->move->same_class && m->object.meta->table_suffix.len == PART_SUFFIX_BYTES)
        rc = table_there(m, &there, err);
    if (rc || there)
        return rc ? rc : take(m, err);
    bool resumed = may_resume && find_begun_group(m, group);
    if (!resumed) {
        put_u64be(group, service_now_us(m->service));
        env_random(m->service->options.env, group + 8, PART_SUFFIX_BYTES - 8);
        put_u32be(group + PART_SUFFIX_BYTES, group_tag(m, group));
    }
    m->extents = group_extent(group, &m->arena);
    m->extent_count = 1;
    if (!m->extents)
        return error_set(err, -ENOMEM, "out of memory");
    rc = resumed ? 0 : edit(m, group_edit, err);   /* A group that has lost its name must not get it back. */
    for (size_t i = 0; rc == 0 && i < table->n_parts; i++)
        rc = move_part(m, group, resumed, table->parts[i], err);
    for (size_t i = 0; rc == 0 && m->interrupted && i < table->n_parts; i++)
        rc = probe(m, table->parts[i]->extents, table->parts[i]->n_extents, err);
    if (rc == 0)
        rc = table_place(m->service, m->container.data_policy, &m->held.shard, group, m->name, table, step_until(m), &m->arena,
                         &m->table_meta, &m->table, err);
    return rc ? rc : take(m, err);
}

/* --- The whole. --- */

WAITS static int move_read(struct moving *m, struct error *err)
{
    int rc = object_read_version(m->service, &m->container, m->name, &m->move->version, ROW_FULL, step_until(m), &m->arena,
                                 &m->object, err);

    if (rc == 0 && m->move->same_class) {
        const struct policy *policy;

        m->move->modified_us = m->object.meta->modified_us;
        m->move->storage_class = pb_slice(m->object.meta->storage_class);
        if (object_class_policy(m->service, m->move->storage_class, &policy) == 0 && policy)
            m->policy = policy;
    }
    if (rc == 0 && !as_judged(m, m->object.meta))
        rc = error_set(err, -E_CONDITION, "the object was changed meanwhile");
    return rc == -ENOENT ? -E_CONDITION : rc;
}

int object_move(struct object_service *s, struct container *c, struct slice name, const struct object_move *move,
                int64_t deadline, struct error *err)
{
    struct object_move judged = *move;
    struct moving m = { .service = s, .container = *c, .name = name, .move = &judged, .deadline = deadline };
    int           rc = object_class_policy(s, move->storage_class, &m.policy);

    if (rc)
        return error_set(err, -ENOENT, "there is no storage class '%.*s'", SLICE_ARG(move->storage_class));
    if (!m.policy)
        m.policy = policy_current(c->data_policy);
    m.container.shard.config = (struct ballot) { 0, 0 };
    rs__object_meta__init(&m.table_meta);
    rc = held_container(s, c->shard.id, c->policy, m.container.shard.config, &m.held, err);
    if (rc)
        return rc;
    arena_init(&m.arena, PARTS_ARENA);
    rc = move_read(&m, err);
    if (rc == 0)
        rc = m.object.meta->upload.len ? move_parts(&m, true, err) : move_plain(&m, err);
    else if (rc == -E_CONDITION && move->same_class)
        rc = 0;
    if (rc == -ESTALE && !m.stopped && m.extents && m.object.meta->upload.len)
        rc = move_parts(&m, false, err);
    arena_done(&m.arena);
    held_drop(&m.held);
    return rc;
}
