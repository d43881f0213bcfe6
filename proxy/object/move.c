/* proxy/object/move.c - bytes of a version move to another policy.
 *
 * The new ones are written beside the old ones; then one conditional write of the version's row names them in place of the
 * old ones, which become garbage. Whoever replaces or deletes the version meanwhile wins, and the new ones are garbage.
 * Bytes are copied as they are stored, encrypted ones without their keys.
 *
 * Parts belong to their own rows, so a multipart object gets a new group of them. Its row names that one, too, from before
 * the first part on: a move that dies leaves nothing that garbage collection would miss. */
#include "base/bytes.h"
#include "base/counter.h"
#include "proxy/object/upload.h"

COUNTER(move_bytes, "Bytes of objects that were stored anew by another policy.");

enum { MOVE_STEP_MS = 20000 /* Of one step on the rows. */ };

struct moving {
    struct object_service    *service;
    struct container          container;    /* Without its configuration's ballot: a move is the same under any. */
    struct held               held;
    struct slice              name;
    struct object_move       *move;
    const struct policy      *policy;
    int64_t                   deadline;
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

/* '*ret_writer' is to be freed once a row names the blobs, or none will. */
WAITS static int copy(struct moving *m, Rs__Extent *const *extents, size_t count, struct slice owner,
                      struct blob_writer **ret_writer, Rs__Extent ***ret_extents, size_t *ret_count, struct error *err)
{
    struct object_body body = { 0 };
    struct slice       bytes = SLICE_NONE;
    uint64_t           size = 0;
    int                rc;

    for (size_t i = 0; i < count; i++)
        size += extents[i]->size;
    rc = blob_writer_new(m->service->options.blobs, policy_current(m->policy), &m->held.shard, owner, m->deadline, ret_writer, err);
    if (rc == 0)
        rc = body_open_stored(m->service, extents, count, size, m->deadline, &body, err);
    while (rc == 0 && size > 0) {
        rc = object_body_next(&body, &bytes, err);
        if (rc == 0 && (bytes.size == 0 || bytes.size > size))
            rc = error_set(err, -E_CORRUPT, "the object's blobs have another size than its row says");
        if (rc == 0)
            rc = blob_write(*ret_writer, body.part.buf, body.part.offset, body.part.size, err);
        if (rc == 0 && m->move->progress)
            rc = m->move->progress(m->move->ctx, bytes.size);
        size -= rc ? 0 : bytes.size;
        counter_add(move_bytes, rc ? 0 : bytes.size);
    }
    object_body_close(&body);
    return rc ? rc : blob_writer_finish(*ret_writer, &m->arena, ret_extents, ret_count, err);
}

WAITS static int move_plain(struct moving *m, struct error *err)
{
    const Rs__RowValue *value = m->object.value;
    struct blob_writer *writer = NULL;
    int                 rc = 0;

    if (!there_already(m, value->extents, value->n_extents))
        rc = copy(m, value->extents, value->n_extents, m->name, &writer, &m->extents, &m->extent_count, err);
    if (rc == 0)
        rc = take(m, err);
    blob_writer_free(writer);
    return rc;
}

/* --- Multipart objects. --- */

WAITS static int move_part(struct moving *m, const uint8_t *group, Rs__PartEntry *entry, struct error *err)
{
    struct blob_writer *writer = NULL;
    Rs__Part            part = RS__PART__INIT;
    Rs__Extent        **extents = NULL;
    uint8_t             none[PART_SUFFIX_BYTES] = { 0 }, *suffix = arena_alloc(&m->arena, PART_SUFFIX_BYTES);
    struct row_name     row;
    size_t              count = 0;
    int                 rc = 0;

    if (!suffix)
        return error_set(err, -ENOMEM, "out of memory");
    part_suffix(m->service, none, suffix);
    (void)name_part(&row, group, entry->number, suffix);
    if (entry->n_extents)
        rc = copy(m, entry->extents, entry->n_extents, name_slice(&row), &writer, &extents, &count, err);
    part.size = entry->size;
    part.object = pb_data(m->name);
    part.modified_us = service_now_us(m->service);
    if (rc == 0)
        rc = part_write(m->service, &m->held.shard, name_slice(&row), &part, extents, count, step_until(m), &m->arena, err);
    blob_writer_free(writer);
    entry->suffix = pb_data(slice_of(suffix, PART_SUFFIX_BYTES));
    entry->extents = extents;
    entry->n_extents = count;
    return rc;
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

WAITS static int move_parts(struct moving *m, struct error *err)
{
    Rs__PartTable *table = NULL;
    uint8_t        group[UPLOAD_ID_BYTES];
    bool           there = true;
    int            rc = object_parts(m->service, &m->object, step_until(m), &m->arena, &table, err);

    for (size_t i = 0; rc == 0 && i < table->n_parts; i++)
        there = there && there_already(m, table->parts[i]->extents, table->parts[i]->n_extents);
    if (rc == 0 && there && m->move->same_class && m->object.meta->table_suffix.len == PART_SUFFIX_BYTES)
        rc = table_there(m, &there, err);
    if (rc || there)
        return rc ? rc : take(m, err);
    put_u64be(group, service_now_us(m->service));
    env_random(m->service->options.env, group + 8, UPLOAD_ID_BYTES - 8);
    m->extents = group_extent(group, &m->arena);
    m->extent_count = 1;
    if (!m->extents)
        return error_set(err, -ENOMEM, "out of memory");
    rc = edit(m, group_edit, err);
    for (size_t i = 0; rc == 0 && i < table->n_parts; i++)
        rc = move_part(m, group, table->parts[i], err);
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
        rc = m.object.meta->upload.len ? move_parts(&m, err) : move_plain(&m, err);
    else if (rc == -E_CONDITION && move->same_class)
        rc = 0;
    arena_done(&m.arena);
    held_drop(&m.held);
    return rc;
}
