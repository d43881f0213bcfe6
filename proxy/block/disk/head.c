/* proxy/block/disk/head.c - the row that says what a disk is, and its changes. */
#include <stdlib.h>

#include "base/schedule/flow.h"
#include "proxy/block/disk/private.h"

enum { HEAD_ARENA_BYTES = 1024 * 1024, RETRY_MS = 50 };

/* --- Where a disk's rows are. --- */

int disk_shard(struct disk_service *s, const struct disk_id *id, struct shard *ret_shard, struct error *err)
{
    const struct ring *ring = s->o.index_ring(s->o.index_ring_ctx, s->replicas);

    if (!ring)
        return error_set(err, -E_UNAVAILABLE, "there is no index ring of %u replicas", (unsigned)s->replicas);
    *ret_shard = (struct shard) { .ring = ring_ref((struct ring *)(uintptr_t)ring) };
    memcpy(ret_shard->id, id->bytes, SHARD_ID_BYTES);
    return 0;
}

void disk_shard_drop(struct shard *shard)
{
    ring_unref((struct ring *)(uintptr_t)shard->ring);
    shard->ring = NULL;
}

/* --- Heads in memory. --- */

void head_done(struct head *head)
{
    free(head->snapshots);
    free(head->retained);
    *head = (struct head) { 0 };
}

int head_copy(const struct head *head, struct head *ret_copy)
{
    struct disk_id *snapshots = malloc((head->snapshot_count + 1) * sizeof *snapshots);

    if (!snapshots)
        return -ENOMEM;
    if (head->snapshot_count)
        memcpy(snapshots, head->snapshots, head->snapshot_count * sizeof *snapshots);
    *ret_copy = *head;
    ret_copy->snapshots = snapshots;
    ret_copy->retained = NULL;
    return 0;
}

/* --- And as messages. --- */

static void *arena_pb_alloc(void *arena, size_t size)
{
    return arena_alloc(arena, size);
}

static void arena_pb_free(void *arena, void *data)
{
    (void)arena;
    (void)data;
}

void *disk_unpack(const ProtobufCMessageDescriptor *type, ProtobufCBinaryData from, struct arena *arena)
{
    ProtobufCAllocator allocator = { .alloc = arena_pb_alloc, .free = arena_pb_free, .allocator_data = arena };

    return protobuf_c_message_unpack(type, &allocator, from.len, from.data);
}

int disk_pack_value(const ProtobufCMessage *message, struct arena *arena, Rs__RowValue **ret_value)
{
    Rs__RowValue *value = arena_new(arena, Rs__RowValue);
    size_t        size = protobuf_c_message_get_packed_size(message);
    uint8_t      *data = arena_alloc(arena, size + 1);

    if (!value || !data)
        return -ENOMEM;
    rs__row_value__init(value);
    protobuf_c_message_pack(message, data);
    value->meta = (ProtobufCBinaryData) { size, data };
    *ret_value = value;
    return 0;
}

static int id_in(ProtobufCBinaryData from, struct disk_id *ret_id)
{
    if (from.len != DISK_ID_BYTES)
        return -E_CORRUPT;
    memcpy(ret_id->bytes, from.data, DISK_ID_BYTES);
    return 0;
}

static ProtobufCBinaryData id_out(const struct disk_id *id)
{
    return (ProtobufCBinaryData) { DISK_ID_BYTES, (uint8_t *)(uintptr_t)id->bytes };
}

static int passage_in(ProtobufCBinaryData from, struct passage *ret_passage)
{
    *ret_passage = (struct passage) { 0 };
    return from.len ? passage_decode(slice_of(from.data, from.len), ret_passage) : 0;
}

static ProtobufCBinaryData passage_out(const struct passage *passage, struct arena *arena)
{
    uint8_t *data = passage_is(passage) ? arena_alloc(arena, PASSAGE_BYTES) : NULL;

    if (!data)
        return (ProtobufCBinaryData) { 0 };
    passage_encode(data, passage);
    return (ProtobufCBinaryData) { PASSAGE_BYTES, data };
}

int view_in(const Rs__DiskView *m, struct view *ret_view)
{
    int rc;

    if (!m)
        return -E_CORRUPT;
    *ret_view = (struct view) { .size = m->size, .seq = m->seq, .next_group = m->next_group, .stored_blocks = m->stored_blocks };
    rc = passage_in(m->checkpoint, &ret_view->checkpoint);
    return rc ? rc : passage_in(m->index, &ret_view->index);
}

Rs__DiskView *view_out(const struct view *view, struct arena *arena)
{
    Rs__DiskView *m = arena_new(arena, Rs__DiskView);

    if (!m)
        return NULL;
    rs__disk_view__init(m);
    m->size = view->size;
    m->seq = view->seq;
    m->next_group = view->next_group;
    m->stored_blocks = view->stored_blocks;
    m->checkpoint = passage_out(&view->checkpoint, arena);
    m->index = passage_out(&view->index, arena);
    if ((passage_is(&view->checkpoint) && !m->checkpoint.data) || (passage_is(&view->index) && !m->index.data))
        return NULL;
    return m;
}

/* Until a scan, the last checkpoint's count stands in, and all of it may be out of order. */
static struct head_usage usage_in(const Rs__DiskUsage *m, const struct view *view)
{
    if (!m)
        return (struct head_usage) { .needed = view->stored_blocks, .unordered = view->stored_blocks };
    return (struct head_usage) { true, m->needed, m->snapshot, m->garbage, m->stubborn, m->changed, m->unordered, m->releases, m->rested,
                                 m->budget, .leftovers_from = m->leftovers_from, .wants_checkpoint = m->wants_checkpoint,
                                 .pass = { m->defragment_leaf, m->defragment_unordered } };
}

static Rs__DiskUsage *usage_out(const struct head_usage *usage, Rs__DiskUsage *m)
{
    rs__disk_usage__init(m);
    m->needed = usage->needed;
    m->snapshot = usage->snapshot;
    m->garbage = usage->garbage;
    m->stubborn = usage->stubborn;
    m->changed = usage->changed;
    m->unordered = usage->unordered;
    m->releases = usage->releases;
    m->leftovers_from = usage->leftovers_from;
    m->wants_checkpoint = usage->wants_checkpoint;
    m->rested = usage->rested;
    m->budget = usage->budget;
    m->defragment_leaf = usage->pass.leaf;
    m->defragment_unordered = usage->pass.unordered;
    return usage->measured ? m : NULL;
}

/* The field of the view keeps out the releases that would misread the disk. */
static int content_in(const Rs__DiskHead *m, struct head *h)
{
    if (!m->lazy)
        return view_in(m->wrapped_key.len ? m->encrypted_view : m->view, &h->view);
    h->lazy = (struct lazy) { .first = m->lazy->first, .end = m->lazy->end, .token = m->lazy->token };
    if (h->lazy.first >= h->lazy.end || id_in(m->lazy->source, &h->lazy.source))
        return -E_CORRUPT;
    return view_in(m->lazy->view, &h->view);
}

static int head_in(const Rs__DiskHead *m, struct head *ret_head)
{
    struct head h = { 0 };
    int         rc = m ? content_in(m, &h) : -E_CORRUPT;

    if (rc || m->n_journals > DISK_JOURNALS_MAX || m->policy > UINT16_MAX || m->wrapped_key.len > sizeof h.key.bytes)
        return -E_CORRUPT;
    h.key.size = (uint32_t)m->wrapped_key.len;
    if (h.key.size)
        memcpy(h.key.bytes, m->wrapped_key.data, h.key.size);
    h.rewrite_below = m->rewrite_below;
    h.usage = usage_in(m->usage, &h.view);
    h.releases = m->releases;
    h.retained_known = m->retained_known && m->n_retained == m->n_snapshots;
    h.released = m->released;
    h.bundles = m->bundles;
    h.shown_seq = m->shown_seq;
    h.written_seq = m->written_seq;
    if (h.written_seq == 0)   /* A head of release 0.3 lacks the field, so any batch may have been a client's. */
        h.written_seq = m->n_journals ? UINT64_MAX : h.view.seq;
    h.epoch = m->epoch;
    h.change = m->change;
    h.owner = m->owner;
    h.policy = (uint16_t)m->policy;
    h.compress = m->compress;
    h.dying = m->dying;
    h.forming = m->forming;
    h.next_group = m->next_group;
    h.own_group = m->own_group;
    for (size_t i = 0; i < m->n_journals; i++)
        h.journal[h.journals++] = (uint16_t)m->journals[i];
    h.cloned = m->parent.len != 0;
    if (h.cloned && (id_in(m->parent, &h.parent) || id_in(m->parent_snapshot, &h.parent_snapshot)))
        return -E_CORRUPT;
    if (m->n_snapshots) {
        h.snapshots = malloc(m->n_snapshots * sizeof *h.snapshots);
        h.retained = calloc(m->n_snapshots, sizeof *h.retained);
        if (!h.snapshots || !h.retained)
            rc = -ENOMEM;
        else if (h.retained_known)
            memcpy(h.retained, m->retained, m->n_snapshots * sizeof *h.retained);
        for (size_t i = 0; i < m->n_snapshots && rc == 0; i++)
            rc = id_in(m->snapshots[i], &h.snapshots[h.snapshot_count++]);
    }
    if (rc) {
        head_done(&h);
        return rc;
    }
    head_done(ret_head);
    *ret_head = h;
    return 0;
}

static int head_out(const struct head *h, struct arena *arena, Rs__RowValue **ret_value)
{
    Rs__DiskHead *m = arena_new(arena, Rs__DiskHead);
    Rs__DiskUsage usage;
    Rs__DiskLazy  lazy = RS__DISK_LAZY__INIT;

    if (!m)
        return -ENOMEM;
    rs__disk_head__init(m);
    m->epoch = h->epoch;
    m->change = h->change;
    m->owner = h->owner;
    m->policy = h->policy;
    m->compress = h->compress;
    m->dying = h->dying;
    m->forming = h->forming;
    m->next_group = h->next_group;
    m->own_group = h->own_group;
    m->view = view_out(&h->view, arena);
    m->journals = arena_array(arena, uint32_t, DISK_JOURNALS_MAX);
    m->snapshots = arena_array(arena, ProtobufCBinaryData, h->snapshot_count + 1);
    if (!m->view || !m->journals || !m->snapshots)
        return -ENOMEM;
    m->rewrite_below = h->rewrite_below;
    m->usage = usage_out(&h->usage, &usage);
    m->releases = h->releases;
    m->retained_known = h->retained_known;
    m->retained = h->retained;
    m->n_retained = h->retained_known ? h->snapshot_count : 0;
    m->released = h->released;
    m->bundles = h->bundles;
    m->written_seq = h->written_seq;
    m->shown_seq = h->journals ? h->shown_seq : 0;
    if (h->lazy.end) {
        lazy.view = m->view;
        lazy.source = id_out(&h->lazy.source);
        lazy.first = h->lazy.first;
        lazy.end = h->lazy.end;
        lazy.token = h->lazy.token;
        m->lazy = &lazy;
        m->view = NULL;
    }
    if (h->key.size) {
        m->wrapped_key = (ProtobufCBinaryData) { h->key.size, (uint8_t *)(uintptr_t)h->key.bytes };
        m->encrypted_view = m->view;
        m->view = NULL;
    }
    for (uint32_t i = 0; i < h->journals; i++)
        m->journals[m->n_journals++] = h->journal[i];
    if (h->cloned) {
        m->parent = id_out(&h->parent);
        m->parent_snapshot = id_out(&h->parent_snapshot);
    }
    for (uint32_t i = 0; i < h->snapshot_count; i++)
        m->snapshots[m->n_snapshots++] = id_out(&h->snapshots[i]);
    return disk_pack_value(&m->base, arena, ret_value);
}

/* --- Reading and changing. --- */

WAITS int disk_head_read(struct disk_service *s, const struct shard *shard, int64_t deadline, struct head *ret_head, struct error *err)
{
    struct row_state row;
    struct arena     arena;
    int              rc;

    arena_init(&arena, HEAD_ARENA_BYTES);
    rc = row_read(s->o.rows, shard, HEAD_ROW, ROW_META, deadline, &arena, &row, err);
    if (rc == 0 && !row.exists)
        rc = error_set(err, -ENOENT, "there is no such disk");
    if (rc == 0) {
        rc = head_in(disk_unpack(&rs__disk_head__descriptor, row.value->meta, &arena), ret_head);
        if (rc)
            error_set(err, rc, "the disk's head can't be read: %s", error_text(rc));
    }
    arena_done(&arena);
    return rc;
}

WAITS int disk_find_journals(struct row_client *rows, const struct shard *shard, int64_t deadline, struct disk_journal_set *ret_set)
{
    struct row_state row;
    struct head      head = { 0 };
    struct arena     arena;
    int              rc;

    arena_init(&arena, HEAD_ARENA_BYTES);
    rc = row_read(rows, shard, HEAD_ROW, ROW_META, deadline, &arena, &row, NULL);
    if (rc == 0 && row.exists)
        rc = head_in(disk_unpack(&rs__disk_head__descriptor, row.value->meta, &arena), &head);
    if (rc == 0) {   /* A disk that is gone has none. */
        *ret_set = (struct disk_journal_set) { .policy = head.policy, .count = head.journals };
        _Static_assert(sizeof ret_set->device == sizeof head.journal, "room for every journal");
        memcpy(ret_set->device, head.journal, sizeof head.journal);
    }
    head_done(&head);
    arena_done(&arena);
    return rc;
}

WAITS int disk_needs_journal(struct row_client *rows, const struct shard *shard, uint16_t device, int64_t deadline, bool *ret_needed)
{
    struct disk_journal_set set;
    int                     rc = disk_find_journals(rows, shard, deadline, &set);

    if (rc)
        return rc;
    *ret_needed = false;
    for (uint32_t i = 0; i < set.count; i++)
        *ret_needed = *ret_needed || set.device[i] == device;
    return 0;
}

struct update {
    head_change change;
    void       *ctx;
    uint64_t    mark;         /* head->change of what this call writes. */
    struct head head;
};

static int decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value, struct error *err)
{
    struct update *u = ctx;
    int            rc = 0;

    head_done(&u->head);
    if (now->exists)
        rc = head_in(disk_unpack(&rs__disk_head__descriptor, now->value->meta, arena), &u->head);
    if (rc)
        return error_set(err, rc, "the disk's head can't be read: %s", error_text(rc));
    if (now->exists && u->head.change == u->mark)
        return -EALREADY;   /* An earlier try came through. */
    rc = u->change(u->ctx, now->exists, &u->head, err);
    if (rc)
        return rc;
    u->head.change = u->mark;
    rc = head_out(&u->head, arena, ret_value);
    return rc ? error_set(err, rc, "no memory for a disk's head") : 0;
}

WAITS int disk_head_change(struct disk_service *s, const struct shard *shard, head_change change, void *ctx, int64_t deadline,
                      struct head *ret_head, struct error *err)
{
    struct update u = { .change = change, .ctx = ctx, .mark = env_random64(s->env) };
    struct arena  arena;
    int           rc;

    arena_init(&arena, HEAD_ARENA_BYTES);
    for (;;) {
        rc = row_update(s->o.rows, shard, HEAD_ROW, decide, &u, deadline, &arena, NULL, NULL, err);
        if (rc == -EALREADY)
            rc = 0;
        if ((rc != -E_UNSURE && rc != -E_UNAVAILABLE && rc != -E_OUTBID && rc != -E_OVERLOAD) || env_now(s->env) >= deadline)
            break;
        if (task_sleep(RETRY_MS * NS_PER_MS))
            break;
        arena_reset(&arena);
    }
    arena_done(&arena);
    if (rc == 0 && ret_head) {
        head_done(ret_head);
        *ret_head = u.head;
        u.head = (struct head) { 0 };
    }
    head_done(&u.head);
    return rc;
}

/* --- By the writer. --- */

struct own_update {
    struct disk *disk;
    head_change  change;
    void        *ctx;
    bool         taken;       /* By another writer. */
};

static int own_change(void *ctx, bool exists, struct head *head, struct error *err)
{
    struct own_update *u = ctx;

    u->taken = !exists || head->epoch != u->disk->head.epoch;
    if (u->taken)
        return error_set(err, -E_FENCED, "the disk was opened elsewhere");
    head->usage = u->disk->usage;
    head->written_seq = u->disk->space.abandoned ? UINT64_MAX : u->disk->written_seq;
    return u->change ? u->change(u->ctx, true, head, err) : 0;
}

WAITS int own_head_update(struct disk *disk, head_change change, void *ctx, int64_t deadline, struct error *err)
{
    struct own_update u = { .disk = disk, .change = change, .ctx = ctx };
    int               rc = credit_take(&disk->head_lock, 1, deadline);

    if (rc)
        return error_set(err, rc, "the disk's head is being changed: %s", error_text(rc));
    struct flow former = task_set_class(FLOW_INTERACTIVE);   /* Writes may wait for the lock. */
    rc = disk_head_change(disk->service, &disk->shard, own_change, &u, deadline, &disk->head, err);
    task_set_flow(former);
    disk->size = disk->head.view.size;
    credit_give(&disk->head_lock, 1);
    if (u.taken)
        disk_fail(disk, -E_FENCED, "the disk was opened elsewhere");
    else if (rc == -E_FENCED)
        rc = -E_UNAVAILABLE;   /* Rows refuse this node while its clock strays: that passes. */
    return rc;
}

WAITS int own_head_refresh(struct disk *disk, struct error *err)
{
    return own_head_update(disk, NULL, NULL, disk_call_deadline(disk->service), err);
}
