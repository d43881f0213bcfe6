/* proxy/block/disk/delete.c - snapshots and disks that go, and what stays for clones.
 *
 * A snapshot's row knows its clones. A snapshot that has some is only marked, and goes with the last of them; so does a disk with
 * such snapshots. Each step can be repeated: the head goes last. */
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/pinned.h"
#include "proxy/block/disk/private.h"
#include "proxy/block/disk/reclaim.h"
#include "proxy/block/disk/retained.h"

COUNTER(disk_snapshots_kept, "Snapshots that were deleted and stay for their clones.");

enum { ARENA_BYTES = 512 * 1024, PAGE_ROWS = 500, ERASES_AT_ONCE = 32 };

/* --- The row of a snapshot. --- */

static int decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value, struct error *err)
{
    struct snapshot_update *u = ctx;
    Rs__DiskSnapshot       *m = now->exists ? disk_unpack(&rs__disk_snapshot__descriptor, now->value->meta, arena) : NULL;
    int                     rc;

    if (!m)
        return now->exists ? error_set(err, -E_CORRUPT, "a snapshot's row can't be read") : error_set(err, -ENOENT, "there is no such snapshot");
    u->dying = m->dying;
    rc = u->change(u, m, arena, err);
    u->children = (uint32_t)m->n_children;
    if (rc == 0)
        rc = disk_pack_value(&m->base, arena, ret_value);
    return rc;
}

WAITS int snapshot_update(struct disk_service *s, const struct shard *shard, const struct disk_id *snapshot, struct snapshot_update *u,
                          int64_t deadline, struct error *err)
{
    struct arena arena;
    uint8_t      name[SNAPSHOT_ROW_BYTES];
    int          rc;

    arena_init(&arena, ARENA_BYTES);
    do {   /* Every change is the same when it is made twice. */
        rc = row_update(s->o.rows, shard, snapshot_row(snapshot, name), decide, u, deadline, &arena, NULL, NULL, err);
        arena_reset(&arena);
    } while ((rc == -E_UNSURE || rc == -E_OUTBID) && env_now(s->env) < deadline && task_yield() == 0);
    arena_done(&arena);
    return rc == -EALREADY ? 0 : rc;
}

WAITS static int snapshot_message_read(struct disk_service *s, const struct shard *shard, const struct disk_id *snapshot, int64_t deadline,
                                       struct arena *arena, const Rs__DiskSnapshot **ret_message, struct view *ret_view, struct error *err)
{
    struct row_state row;
    uint8_t          name[SNAPSHOT_ROW_BYTES];
    int              rc = row_read(s->o.rows, shard, snapshot_row(snapshot, name), ROW_META, deadline, arena, &row, err);

    if (rc)
        return rc;
    if (!row.exists)
        return error_set(err, -ENOENT, "there is no such snapshot");
    *ret_message = disk_unpack(&rs__disk_snapshot__descriptor, row.value->meta, arena);
    rc = *ret_message ? view_in((*ret_message)->view, ret_view) : -E_CORRUPT;
    return rc ? error_set(err, rc, "the snapshot can't be read: %s", error_text(rc)) : 0;
}

WAITS int snapshot_read(struct disk_service *s, const struct shard *shard, const struct disk_id *snapshot, int64_t deadline,
                        struct view *ret_view, uint64_t *ret_moment, struct error *err)
{
    const Rs__DiskSnapshot *m;
    struct arena            arena;

    arena_init(&arena, ARENA_BYTES);
    int rc = snapshot_message_read(s, shard, snapshot, deadline, &arena, &m, ret_view, err);
    if (rc == 0 && ret_moment)
        *ret_moment = m->moment;
    arena_done(&arena);
    return rc;
}

static int state_in(const Rs__DiskSnapshot *m, const struct view *view, struct snapshot_state *ret_state)
{
    struct snapshot_state state = { .view = *view, .dying = m->dying, .children = (uint32_t)m->n_children };

    for (size_t i = 0; i < m->n_children; i++)
        if (m->children[i].len != DISK_ID_BYTES)
            return -E_CORRUPT;
    state.child = malloc((m->n_children + 1) * sizeof *state.child);
    if (!state.child)
        return -ENOMEM;
    for (size_t i = 0; i < m->n_children; i++)
        memcpy(state.child[i].bytes, m->children[i].data, DISK_ID_BYTES);
    *ret_state = state;
    return 0;
}

WAITS int snapshot_state_read(struct disk_service *s, const struct shard *shard, const struct disk_id *snapshot, int64_t deadline,
                              struct snapshot_state *ret_state, struct error *err)
{
    const Rs__DiskSnapshot *m;
    struct view             view;
    struct arena            arena;

    arena_init(&arena, ARENA_BYTES);
    int rc = snapshot_message_read(s, shard, snapshot, deadline, &arena, &m, &view, err);
    if (rc == 0 && (rc = state_in(m, &view, ret_state)) != 0)
        error_set(err, rc, "the snapshot can't be read: %s", error_text(rc));
    arena_done(&arena);
    return rc;
}

static int count_release(void *ctx, bool exists, struct head *head, struct error *err)
{
    (void)ctx;
    (void)err;
    head->releases++;
    return exists ? 0 : -EALREADY;
}

WAITS int head_note_release(struct disk_service *s, const struct shard *shard, int64_t deadline, struct error *err)
{
    return disk_head_change(s, shard, count_release, NULL, deadline, NULL, err);
}

static int release_snapshot(void *snapshot, bool exists, struct head *head, struct error *err)
{
    int at = exists ? snapshot_at(head, snapshot) : -1;

    (void)err;
    if (at < 0)
        return -EALREADY;
    retained_release(head, (uint32_t)at);
    return 0;
}

WAITS int head_note_snapshot_deleted(struct disk_service *s, const struct shard *shard, const struct disk_id *snapshot, int64_t deadline,
                                     struct error *err)
{
    return disk_head_change(s, shard, release_snapshot, (void *)(uintptr_t)snapshot, deadline, NULL, err);
}

/* --- Erasing rows. --- */

WAITS static int erase_row(struct disk_service *s, const struct shard *shard, struct slice name, int64_t deadline, struct error *err)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    int          rc;

    value.tombstone = true;
    do
        rc = row_write(s->o.rows, shard, name, &value, deadline, NULL, NULL, err);
    while ((rc == -E_UNSURE || rc == -E_OUTBID) && env_now(s->env) < deadline && task_yield() == 0);
    return rc;
}

struct erasure {
    struct disk_service   *service;
    const struct shard    *shard;
    const struct row_page *page;
    int64_t                deadline;
    uint32_t               next;
    bool                   progress, purges;
    int                    rc;
};

WAITS static void erase_task(void *arg)
{
    struct erasure *e = arg;

    while (e->rc == 0 && e->next < e->page->count) {
        const Rs__RowValue *value = e->page->entries[e->next].value;
        struct slice        name = e->page->entries[e->next++].name;

        if (slice_equal(name, HEAD_ROW))
            continue;
        int rc = erase_row(e->service, e->shard, name, e->deadline, NULL);
        if (rc)
            e->rc = rc;
        else
            e->progress = true;
        /* Garbage collection deletes what fails here. */
        for (size_t i = 0; rc == 0 && e->purges && disk_cleaned_row(name) && i < value->n_extents; i++)
            (void)blob_delete(e->service->o.blobs, value->extents[i], disk_call_deadline(e->service), NULL);
    }
}

/* All rows of the shard but the head; what their extents name becomes garbage. -EAGAIN: some have gone. */
WAITS static int erase_rows(struct disk_service *s, const struct shard *shard, bool purges, int64_t deadline, struct error *err)
{
    struct row_range range = { .prefix = SLICE("\0b"), .uncounted = true, .limit = PAGE_ROWS };
    struct row_page  page = { .more = true };
    struct arena     arena;
    struct erasure   e = { .service = s, .shard = shard, .page = &page, .deadline = deadline, .purges = purges };
    uint8_t          after[64];
    int              rc = 0;

    arena_init(&arena, 4 * ARENA_LIMIT_DEFAULT);
    while (rc == 0 && page.more) {
        arena_reset(&arena);
        rc = row_list(s->o.rows, shard, &range, deadline, &arena, &page, err);
        if (rc || page.count == 0)
            break;
        e.next = 0;
        env_parallel(s->env, "disk-erase", page.count < ERASES_AT_ONCE ? page.count : ERASES_AT_ONCE, erase_task, &e);
        if (e.rc)
            rc = error_set(err, e.rc, "a row of the disk can't be erased: %s", error_text(e.rc));
        struct slice last = page.entries[page.count - 1].name;
        if (last.size <= sizeof after) {
            memcpy(after, last.data, last.size);
            range.after = slice_of(after, last.size);
        }
    }
    arena_done(&arena);
    if (rc && e.progress && !task_cancelled())
        return error_set(err, -EAGAIN, "the disk is partly erased: %s", error_text(rc));
    return rc;
}

/* --- Snapshots. --- */

static int mark_dying(struct snapshot_update *u, Rs__DiskSnapshot *m, struct arena *arena, struct error *err)
{
    (void)arena;
    (void)err;
    (void)view_in(m->view, &u->view);   /* A damaged snapshot can be deleted too. */
    m->dying = true;
    return 0;
}

static int forget_snapshot(void *ctx, bool exists, struct head *head, struct error *err)
{
    int at = exists ? snapshot_at(head, ctx) : -1;

    (void)err;
    if (at < 0)
        return -EALREADY;
    retained_remove(head, (uint32_t)at);
    memmove(head->snapshots + at, head->snapshots + at + 1, (--head->snapshot_count - (uint32_t)at) * sizeof *head->snapshots);
    return 0;
}

WAITS static int snapshot_erase(struct disk_service *s, const struct shard *shard, const struct disk_id *snapshot, int64_t deadline,
                                struct error *err)
{
    uint8_t name[SNAPSHOT_ROW_BYTES];
    int     rc = disk_head_change(s, shard, forget_snapshot, (void *)(uintptr_t)snapshot, deadline, NULL, err);

    return rc && rc != -EALREADY ? rc : erase_row(s, shard, snapshot_row(snapshot, name), deadline, err);
}

/* A snapshot's charge leaves out the blocks of a parent, and says nothing about the drives of a former policy. */
WAITS static int release_uncharged(struct disk_service *s, const struct shard *shard, const struct view *view, int64_t deadline,
                                   struct error *err)
{
    struct head head = { 0 };
    int         rc = disk_head_read(s, shard, deadline, &head, err);

    if (rc == 0 && view->index.segment / GROUP_SEGMENTS >= head.own_group &&
        disk_policy_current(s, view->index.policy) != disk_policy_current(s, head.policy))
        rc = head_note_release(s, shard, deadline, err);
    if (rc == 0 && head.cloned)
        rc = parent_may_need_less(s, &head, err);
    head_done(&head);
    return rc == -ENOENT ? 0 : rc;
}

WAITS int disk_snapshot_delete(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int64_t deadline,
                               struct error *err)
{
    struct snapshot_update u = { .change = mark_dying };
    struct shard           shard;
    int                    rc = disk_shard(s, id, &shard, err);

    if (rc)
        return rc;
    rc = snapshot_update(s, &shard, snapshot, &u, deadline, err);
    if (rc == 0 && u.children == 0)
        rc = snapshot_erase(s, &shard, snapshot, deadline, err);
    else if (rc == 0)
        rc = head_note_snapshot_deleted(s, &shard, snapshot, deadline, err);
    else if (rc == -ENOENT)   /* One that was cut short may have left its name. */
        rc = disk_head_change(s, &shard, forget_snapshot, (void *)(uintptr_t)snapshot, deadline, NULL, err);
    if (rc == 0)
        rc = release_uncharged(s, &shard, &u.view, deadline, err);
    counter_add(disk_snapshots_kept, rc == 0 && u.children > 0);
    disk_shard_drop(&shard);
    return rc == -EALREADY ? 0 : rc;
}

/* Of a snapshot that is marked and has no clones, the cleaner keeps only the map. */
WAITS int disk_snapshot_drop_data(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int64_t deadline,
                                  struct error *err)
{
    struct snapshot_state state = { 0 };
    struct shard          shard;
    int                   rc = disk_shard(s, id, &shard, err);

    if (rc)
        return rc;
    rc = snapshot_state_read(s, &shard, snapshot, deadline, &state, err);
    free(state.child);
    if (rc == 0 && !state.dying)
        rc = snapshot_update(s, &shard, snapshot, &(struct snapshot_update) { .change = mark_dying }, deadline, err);
    if (rc == 0)   /* An earlier call may have ended in between. */
        rc = head_note_snapshot_deleted(s, &shard, snapshot, deadline, err);
    if (rc == 0 && !state.dying)
        rc = release_uncharged(s, &shard, &state.view, deadline, err);
    disk_shard_drop(&shard);
    return rc == -EALREADY ? 0 : rc;
}

/* --- Clones. --- */

static int add_child(struct snapshot_update *u, Rs__DiskSnapshot *m, struct arena *arena, struct error *err)
{
    ProtobufCBinaryData *children = arena_array(arena, ProtobufCBinaryData, m->n_children + 1);

    if (m->dying)
        return error_set(err, -ENOENT, "the snapshot was deleted");
    if (!children)
        return error_set(err, -ENOMEM, "no memory");
    for (size_t i = 0; i < m->n_children; i++) {
        children[i] = m->children[i];
        if (slice_equal(slice_of(children[i].data, children[i].len), slice_of(u->child->bytes, DISK_ID_BYTES)))
            return -EALREADY;
    }
    if (m->n_children >= CHILDREN_MAX)
        return error_set(err, -E_LIMIT, "more than %d clones of one snapshot", CHILDREN_MAX);
    children[m->n_children++] = (ProtobufCBinaryData) { DISK_ID_BYTES, (uint8_t *)(uintptr_t)u->child->bytes };
    m->children = children;
    return 0;
}

static int remove_child(struct snapshot_update *u, Rs__DiskSnapshot *m, struct arena *arena, struct error *err)
{
    (void)arena;
    (void)err;
    for (size_t i = 0; i < m->n_children; i++)
        if (slice_equal(slice_of(m->children[i].data, m->children[i].len), slice_of(u->child->bytes, DISK_ID_BYTES))) {
            m->children[i] = m->children[--m->n_children];
            return 0;
        }
    return -EALREADY;
}

WAITS int child_add(struct disk_service *s, const struct disk_id *parent, const struct disk_id *snapshot, const struct disk_id *child,
                    int64_t deadline, struct error *err)
{
    struct snapshot_update u = { .change = add_child, .child = child };
    struct shard           shard;
    int                    rc = disk_shard(s, parent, &shard, err);

    if (rc)
        return rc;
    rc = snapshot_update(s, &shard, snapshot, &u, deadline, err);
    disk_shard_drop(&shard);
    return rc;
}

/* It needs the snapshot no more. If nobody does and it was deleted, it goes, and perhaps its disk with it. */
WAITS int child_remove(struct disk_service *s, const struct disk_id *parent, const struct disk_id *snapshot, const struct disk_id *child,
                       int64_t deadline, struct error *err)
{
    struct snapshot_update u = { .change = remove_child, .child = child };
    struct head            head = { 0 };
    struct shard           shard;
    int                    rc = disk_shard(s, parent, &shard, err);

    if (rc)
        return rc;
    rc = snapshot_update(s, &shard, snapshot, &u, deadline, err);
    if (rc == 0 && u.dying && u.children == 0)
        rc = snapshot_erase(s, &shard, snapshot, deadline, err);
    else if (rc == 0 && u.dying)
        rc = head_note_release(s, &shard, deadline, err);
    if (rc == 0 || rc == -ENOENT)   /* One that was cut short may have erased the snapshot and left its disk. */
        rc = disk_head_read(s, &shard, deadline, &head, err);
    disk_shard_drop(&shard);
    if (rc == 0 && head.dying)
        rc = disk_delete(s, parent, deadline, err);
    head_done(&head);
    return rc == -ENOENT ? 0 : rc;
}

/* --- Disks. --- */

/* Whoever has it open after all is out from now on. */
static int close_for_good(void *ctx, bool exists, struct head *head, struct error *err)
{
    struct head *before = ctx;

    if (!exists)
        return error_set(err, -ENOENT, "there is no such disk");
    *before = *head;
    before->snapshots = NULL;
    before->retained = NULL;
    head->dying = true;
    head->epoch++;
    head->owner = 0;
    head->journals = 0;
    return 0;
}

/* Marks the snapshots as deleted; how many have clones. */
WAITS static int delete_snapshots(struct disk_service *s, const struct shard *shard, const struct head *head, int64_t deadline,
                                  uint32_t *ret_kept, struct error *err)
{
    int rc = 0;

    *ret_kept = 0;
    for (uint32_t i = 0; i < head->snapshot_count && rc == 0; i++) {
        struct snapshot_update u = { .change = mark_dying };

        rc = snapshot_update(s, shard, &head->snapshots[i], &u, deadline, err);
        if (rc == 0 && u.children == 0)
            rc = snapshot_erase(s, shard, &head->snapshots[i], deadline, err);
        else if (rc == 0)
            ++*ret_kept;
        if (rc == -ENOENT)
            rc = 0;
    }
    return rc;
}

WAITS static int erase(struct disk_service *s, const struct disk_id *id, const struct shard *shard, bool purges, int64_t deadline, struct error *err)
{
    struct head before = { 0 }, head = { 0 };
    uint32_t    kept = 0;
    int         rc = disk_head_change(s, shard, close_for_good, &before, deadline, &head, err);

    if (rc)
        return rc;
    journals_drop(s, id, shard, head.epoch, before.journal, before.journals);
    rc = delete_snapshots(s, shard, &head, deadline, &kept, err);
    if (rc == 0 && kept > 0)
        rc = head_note_release(s, shard, deadline, err);
    if (rc == 0 && kept == 0) {
        if (head.cloned)
            rc = child_remove(s, &head.parent, &head.parent_snapshot, id, deadline, err);
        if (rc == 0)
            rc = erase_rows(s, shard, purges, deadline, err);
        if (rc == 0)
            rc = erase_row(s, shard, HEAD_ROW, deadline, err);
    }
    head_done(&head);
    return rc;
}

WAITS int disk_check_closed(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct error *err)
{
    struct found found;
    int          rc = disk_find(s, id, deadline, &found, err);

    if (rc == 0 && (found.disk || found.node))
        rc = error_set(err, -EBUSY, "the disk is open");
    found_leave(&found);
    return rc;
}

WAITS static int delete_disk(struct disk_service *s, const struct disk_id *id, bool purges, int64_t deadline, struct error *err)
{
    struct shard shard;
    int          rc = disk_check_closed(s, id, deadline, err);

    if (rc && rc != -ENOENT)   /* One that is marked is not found, and may have to go now. */
        return rc;
    rc = disk_shard(s, id, &shard, err);
    if (rc)
        return rc;
    rc = erase(s, id, &shard, purges, deadline, err);
    disk_shard_drop(&shard);
    return rc == -ENOENT ? 0 : rc;
}

WAITS int disk_delete(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct error *err)
{
    return delete_disk(s, id, false, deadline, err);
}

WAITS int disk_purge(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct error *err)
{
    int rc = disk_reclaim(s, id, deadline, err);

    return rc && rc != -ENOENT ? rc : delete_disk(s, id, true, deadline, err);
}

WAITS int disk_discard(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct error *err)
{
    int rc = disk_reclaim(s, id, deadline, err);

    return rc && rc != -ENOENT ? rc : disk_delete(s, id, deadline, err);
}

/* --- Back to a snapshot. --- */

struct revert {
    struct disk_id snapshot;
    struct view    view;
    struct head    before;
    uint64_t       change;   /* Of the head, before the snapshot was read. */
};

static int take_view(void *ctx, bool exists, struct head *head, struct error *err)
{
    struct revert *r = ctx;

    if (!exists || head->dying || snapshot_at(head, &r->snapshot) < 0)
        return error_set(err, -ENOENT, "there is no such snapshot");
    if (head->change != r->change)   /* The snapshot may have been deleted and cleaned since. */
        return error_set(err, -EAGAIN, "the disk changed meanwhile");
    r->before = *head;
    r->before.snapshots = NULL;
    r->before.retained = NULL;
    head->releases++;
    head->usage.unordered += head->view.size / BLOCK_BYTES;
    head->epoch++;
    head->owner = 0;
    head->journals = 0;   /* What they have beyond the segments goes, too. */
    head->view = r->view;
    /* What the journals have is from before: no number behind this one is in any. */
    head->view.seq = r->before.view.seq + SEQ_JUMP;
    head->written_seq = head->view.seq;
    return 0;
}

WAITS static int revert_once(struct disk_service *s, const struct shard *shard, struct revert *r, int64_t deadline, struct head *ret_head,
                             struct error *err)
{
    struct snapshot_state snapshot;
    int                   rc = disk_head_read(s, shard, deadline, ret_head, err);

    if (rc == 0)
        rc = snapshot_state_read(s, shard, &r->snapshot, deadline, &snapshot, err);
    if (rc)
        return rc;
    free(snapshot.child);
    if (snapshot.dying)
        return error_set(err, -ENOENT, "the snapshot was deleted");
    r->view = snapshot.view;
    r->change = ret_head->change;
    return disk_head_change(s, shard, take_view, r, deadline, ret_head, err);
}

WAITS int disk_revert(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int64_t deadline,
                      struct error *err)
{
    struct revert r = { .snapshot = *snapshot };
    struct head   head = { 0 };
    struct shard  shard;
    struct found  found;
    int           rc = disk_find(s, id, deadline, &found, err);

    if (rc == 0 && (found.disk || found.node))
        rc = error_set(err, -EBUSY, "the disk is open");
    found_leave(&found);
    if (rc == 0)
        rc = disk_shard(s, id, &shard, err);
    if (rc)
        return rc;
    do
        rc = revert_once(s, &shard, &r, deadline, &head, err);
    while (rc == -EAGAIN && env_now(s->env) < deadline);
    if (rc == 0)
        journals_drop(s, id, &shard, head.epoch, r.before.journal, r.before.journals);
    head_done(&head);
    disk_shard_drop(&shard);
    return rc;
}
