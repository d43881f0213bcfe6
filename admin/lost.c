/* admin/lost.c - which objects and volumes cannot be read. See recover.h.
 *
 * Each drive goes through its own rows. Where a shard has no quorum, every remaining replica reports all that it has. Elsewhere the
 * first replica in service asks for the fragments of each blob that a row names. Of a virtual disk's blobs, only those count that it needs.
 * All drives go by the caller's list of the drives in service. With views of their own, each could leave a shard to another.
 *
 * A container's rows can move from a piece that is not checked yet to one that is. So a second pass over the drives
 * checks each container whose pieces may have changed, by name through its root, which finds a row wherever it is. */
#include <stdlib.h>
#include <string.h>

#include "base/record.h"
#include "base/uuid.h"
#include "cluster/cloud_private.h"
#include "cluster/drives/drive_poll.h"
#include "admin/lost.h"
#include "admin/segments_needed.h"
#include "proto/cluster.pb-c.h"
#include "proxy/object/service.h"
#include "storage/blob/blob_share.h"
#include "storage/gc/gc_private.h"
#include "storage/row/row_cut.h"
#include "storage/row/row_damage.h"
#include "storage/row/row_pieces.h"

enum {
    ROWS_AT_ONCE = 256,
    ENTRIES_MAX = 512, /* Of a page, about: one batch of rows may be added. */
    PAGE_MS = 2000,    /* A page ends after the batch that passes this time. */
    REPLY_MS = 10000,  /* Of the call's time, kept back so that a slow volume is listed as unchecked. */
    ARENA_BYTES = 256 * 1024 * 1024
};

/* Head rows of the drive, read ahead. A scan waits for a worker, so one scan has to serve many small shards. */
struct window {
    struct arena arena;
    struct gc_entry *entries;
    uint32_t count;
    uint32_t first, end; /* The rows of the shard at hand. */
};

struct page {
    struct cloud_loop *loop;
    struct device *device;
    const Rs__LostList *request;
    struct arena *reply_arena;
    Rs__LostListReply *reply;
    int64_t deadline;
    struct window window;
};

/* Some rows of one shard. */
struct batch {
    struct arena arena;
    struct shard root;                    /* The shard, or the one that it is a piece of. */
    const Rs__ContainerConfig *container; /* NULL: it is an account, a directory of buckets or a disk. */
    const Rs__ShardPieces *pieces;        /* NULL: the shard is whole. */
    struct ballot config_ballot;
    struct slice name[ROWS_AT_ONCE];
    struct ballot ballot[ROWS_AT_ONCE];
    const Rs__RowValue *value[ROWS_AT_ONCE]; /* NULL: the row's blobs were not probed. */
    enum mend_fate fate[ROWS_AT_ONCE];       /* The worst of its blobs. */
    uint32_t rows;
    const Rs__Extent *extent[MEND_BATCH]; /* Not probed yet, ... */
    uint32_t row_of[MEND_BATCH];          /* ... and whose each is. */
    uint32_t extents;
    bool unchecked; /* A segment has too few fragments, and no proxy could tell whether it is needed. */
};

/* --- Entries. --- */

static int add_entry(struct page *page, const struct batch *batch, struct slice row, const char *cause)
{
    Rs__LostEntry *entry = record_new(page->reply_arena, &rs__lost_entry__descriptor);
    struct slice name = row;
    const char *kind = "container";
    uint8_t version[16];
    char uuid[UUID_TEXT_MAX];

    if (!entry)
        return -ENOMEM;
    if (batch->container) {
        enum row_kind row_kind = name_parse(row, &name, version, NULL, NULL);

        if (row_kind != ROW_OBJECT && row_kind != ROW_VERSION)
            return 0;
        kind = row_kind == ROW_OBJECT ? "object" : "version";
        entry->account = pb_data(arena_dup(page->reply_arena, pb_slice(batch->container->account)));
        entry->container = pb_data(arena_dup(page->reply_arena, pb_slice(batch->container->name)));
    } else if (disk_row(row)) {
        kind = "volume";
        uuid_text(batch->root.id, uuid);
        name = slice_str(uuid);
    } else if (row_hidden(row)) {
        return 0;
    }
    entry->kind = (char *)(uintptr_t)kind;
    entry->cause = (char *)(uintptr_t)cause;
    entry->name = pb_data(arena_dup(page->reply_arena, name));
    if (!entry->name.data)
        return -ENOMEM;
    page->reply->entries[page->reply->n_entries++] = entry;
    return 0;
}

/* --- Blobs. --- */

enum content { CONTENT_BLOBS, CONTENT_SEGMENTS, CONTENT_SEGMENT_COPY };

static enum content content_of(struct slice row)
{
    if (disk_forwarded_segment(row))
        return CONTENT_SEGMENT_COPY;
    return disk_group_row(row) ? CONTENT_SEGMENTS : CONTENT_BLOBS;
}

static void worsen(struct batch *batch, uint32_t row, enum mend_fate fate)
{
    batch->fate[row] = fate > batch->fate[row] ? fate : batch->fate[row];
}

/* Keeps the extents for which 'keep' is set, and their fates. */
static void filter(struct batch *batch, const uint8_t *keep, enum mend_fate *fate)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < batch->extents; i++) {
        if (!keep[i])
            continue;
        batch->extent[kept] = batch->extent[i];
        batch->row_of[kept] = batch->row_of[i];
        fate[kept++] = fate[i];
    }
    batch->extents = kept;
}

WAITS static int keep_needed(struct page *page, struct batch *batch, bool fresh, enum mend_fate *fate)
{
    uint8_t blobs[MEND_BATCH][BLOB_ID_BYTES], needed[MEND_BATCH];
    struct disk_question question = {
        .blobs = blobs[0], .count = batch->extents, .fresh = fresh, .needed = needed};

    memcpy(question.disk.bytes, batch->root.id, DISK_ID_BYTES);
    for (uint32_t i = 0; i < batch->extents; i++) {
        const uint8_t *segment = disk_forwarded_segment(batch->name[batch->row_of[i]]);

        question.copies = segment != NULL;
        memcpy(blobs[i], segment ? segment : batch->extent[i]->blob.data, BLOB_ID_BYTES);
    }
    int rc = segments_needed(page->loop, &question, page->deadline - REPLY_MS * NS_PER_MS);
    if (rc)
        return rc;
    if (question.unreadable)
        worsen(batch, batch->row_of[0], MEND_FATE_UNAVAILABLE);
    filter(batch, needed, fate);
    return 0;
}

/* A disk names its segments before it writes them and while it deletes them. So one is missing only if it is
 * needed both before and after the probe. */
WAITS static int probe_segments(struct page *page, struct batch *batch, enum mend_fate *fate)
{
    uint8_t missing[MEND_BATCH];
    bool told = keep_needed(page, batch, false, fate) == 0;
    int rc = batch->extents ? mend_probe(page->loop->mend, batch->extent, batch->extents, fate) : 0;

    if (rc)
        return rc;
    for (uint32_t i = 0; i < batch->extents; i++)
        missing[i] = fate[i] != MEND_FATE_READABLE && (told || fate[i] != MEND_FATE_ABSENT);
    filter(batch, missing, fate);
    if (batch->extents && (!told || keep_needed(page, batch, true, fate))) {
        batch->unchecked = true;
        batch->extents = 0;
    }
    return 0;
}

WAITS static int probe(struct page *page, struct batch *batch)
{
    enum mend_fate fate[MEND_BATCH] = {MEND_FATE_READABLE};

    if (batch->extents == 0)
        return 0;
    int rc = content_of(batch->name[batch->row_of[0]]) != CONTENT_BLOBS
                 ? probe_segments(page, batch, fate)
                 : mend_probe(page->loop->mend, batch->extent, batch->extents, fate);
    for (uint32_t i = 0; i < batch->extents && rc == 0; i++)
        worsen(batch, batch->row_of[i], fate[i]);
    batch->extents = 0;
    return rc;
}

WAITS static int add_blob(struct page *page, struct batch *batch, uint32_t row, const Rs__Extent *extent)
{
    if (blob_is_span(extent)) {
        Rs__Extent *blob = arena_new(&batch->arena, Rs__Extent);
        int rc = blob ? blob_of_span(extent, blob) : -ENOMEM;

        if (rc)
            return rc;
        extent = blob;
    }
    batch->extent[batch->extents] = extent;
    batch->row_of[batch->extents++] = row;
    return batch->extents == MEND_BATCH ? probe(page, batch) : 0;
}

/* The parts of a multipart object. */
WAITS static int add_parts(struct page *page, struct batch *batch, uint32_t row, const Rs__Extent *group)
{
    struct row_name prefix;
    struct row_range range = {.uncounted = true, .limit = ROWS_AT_ONCE};
    struct row_page parts = {.more = group->blob.len == UPLOAD_ID_BYTES};
    int rc = 0;

    if (parts.more)
        range.prefix = name_parts(&prefix, group->blob.data, -1);
    while (rc == 0 && parts.more) {
        rc = row_list(page->loop->rows, &batch->root, &range, page->deadline, &batch->arena, &parts, NULL);
        for (uint32_t i = 0; rc == 0 && i < parts.count; i++) {
            range.after = parts.entries[i].name;
            for (size_t e = 0; rc == 0 && e < parts.entries[i].value->n_extents; e++)
                rc = add_blob(page, batch, row, parts.entries[i].value->extents[e]);
        }
    }
    if (rc != -E_UNAVAILABLE)
        return rc;
    batch->fate[row] = MEND_FATE_UNAVAILABLE; /* Their rows have no quorum. */
    return 0;
}

/* The blobs that a copy shares. */
WAITS static int add_shared(struct page *page, struct batch *batch, uint32_t row, const Rs__Extent *holder)
{
    const struct row_view *view = row_rings_view(page->loop->rings, blob_share_replicas(holder));
    struct blob_share share = {.count = 0};

    if (!view)
        return -E_UNAVAILABLE;
    struct ring *ring = ring_ref(view->ring);
    int rc = blob_share_read(page->loop->rows, ring, pb_slice(holder->share), page->deadline, &batch->arena,
                             &share, NULL);
    ring_unref(ring);
    if (rc == -E_UNAVAILABLE || rc == -ENOENT) {
        batch->fate[row] = rc == -ENOENT ? MEND_FATE_ABSENT : MEND_FATE_UNAVAILABLE;
        return 0;
    }
    for (size_t i = 0; rc == 0 && i < share.count; i++)
        rc = add_blob(page, batch, row, share.extents[i]);
    return rc;
}

WAITS static int add_extents(struct page *page, struct batch *batch, uint32_t row, const Rs__RowValue *value)
{
    int rc = value ? 0 : -E_CORRUPT;

    batch->value[row] = value;
    /* A probe is of one kind of content. */
    if (rc == 0 && batch->extents &&
        content_of(batch->name[batch->row_of[0]]) != content_of(batch->name[row]))
        rc = probe(page, batch);
    for (size_t i = 0; rc == 0 && i < value->n_extents; i++) {
        Rs__Extent *extent = value->extents[i];

        if (disk_group_row(batch->name[row])) {
            const struct policy *policy =
                page->loop->cloud->directory.policy(page->loop->cloud, (uint16_t)extent->policy);

            extent->k = policy ? disk_extent_k(batch->name[row], value, extent) : 0;
            extent->m = policy ? policy->m : 0;
        }
        if (extent->group)
            rc = add_parts(page, batch, row, extent);
        else if (extent->share.len)
            rc = add_shared(page, batch, row, extent);
        else if (extent->k)
            rc = add_blob(page, batch, row, extent);
    }
    return rc;
}

static bool same_blobs(const Rs__RowValue *a, const Rs__RowValue *b)
{
    if (!a || !b || a->n_extents != b->n_extents)
        return false;
    for (size_t i = 0; i < a->n_extents; i++)
        if (!slice_equal(pb_slice(a->extents[i]->blob), pb_slice(b->extents[i]->blob)) ||
            !slice_equal(pb_slice(a->extents[i]->share), pb_slice(b->extents[i]->share)))
            return false;
    return true;
}

/* This replica may have missed that the row was overwritten, and its blobs deleted. */
WAITS static bool is_outdated(struct page *page, struct batch *batch, uint32_t row)
{
    struct row_state now;

    if (row_read(page->loop->rows, &batch->root, batch->name[row], ROW_META, page->deadline, &batch->arena,
                 &now, NULL) ||
        ballot_compare(now.ballot, batch->ballot[row]) == 0)
        return false;
    /* An object keeps its blobs under a new ballot when its row moves or its metadata changes. */
    return !batch->container || !same_blobs(now.value, batch->value[row]);
}

/* --- Rows. --- */

static void take_config(struct batch *batch, const Rs__RowValue *value, struct ballot ballot)
{
    if (!value)
        return;
    batch->config_ballot = ballot;
    batch->pieces = value->pieces;
    if (value->pieces && value->pieces->root.len == SHARD_ID_BYTES)
        memcpy(batch->root.id, value->pieces->root.data, SHARD_ID_BYTES);
    const Rs__ContainerConfig *config =
        row_unpack(&rs__container_config__descriptor, pb_slice(value->meta), &batch->arena);
    batch->container = config && config->name.len ? config : NULL;
}

WAITS static void read_config(struct page *page, struct batch *batch)
{
    struct row_key key;
    struct slice bytes, name = row_key_make(&key, ROW_KEY_HEAD, batch->root.id, SLICE_NONE);
    struct row_head head;

    if (kv_get(page->device->kv, name, &batch->arena, &bytes) || row_head_decode(name, bytes, &head))
        return;
    take_config(batch, row_unpack(&rs__row_value__descriptor, head.meta, &batch->arena), head.accepted);
}

/* The cleaner deletes needed segments and bundles, once it has copied them and changed their row. */
WAITS static bool cleaner_has_dropped(struct page *page, struct batch *batch, uint32_t row)
{
    return !disk_forwarded_segment(batch->name[row]) && is_outdated(page, batch, row);
}

/* One entry for all of its rows. */
WAITS static int add_disk(struct page *page, struct batch *batch)
{
    enum mend_fate worst = MEND_FATE_READABLE;

    for (uint32_t row = 0; row < batch->rows; row++)
        if (batch->fate[row] > worst && !cleaner_has_dropped(page, batch, row))
            worst = batch->fate[row];
    if (worst != MEND_FATE_READABLE)
        return add_entry(page, batch, batch->name[0],
                         worst == MEND_FATE_UNAVAILABLE ? "unavailable" : "lost");
    return batch->unchecked ? add_entry(page, batch, batch->name[0], "unchecked") : 0;
}

/* Does the row stand for itself? Parts, kept rows and shares are checked with the rows that name them. */
static bool is_checked(struct slice name)
{
    struct blob_share_owner owner;

    return name.data && name.size && !slice_starts(name, ROW_GROUP_PREFIX) && !row_kept_cut(name) &&
           !blob_share_parse(name, &owner);
}

/* Ends a batch of a shard that has a quorum. */
WAITS static int add_unreadable(struct page *page, struct batch *batch)
{
    int rc = probe(page, batch);

    if (rc == 0 && batch->rows && disk_row(batch->name[0]))
        return add_disk(page, batch);
    for (uint32_t row = 0; row < batch->rows && rc == 0; row++)
        if (batch->fate[row] != MEND_FATE_READABLE && !is_outdated(page, batch, row))
            rc = add_entry(page, batch, batch->name[row],
                           batch->fate[row] == MEND_FATE_UNAVAILABLE ? "unavailable" : "lost");
    return rc;
}

WAITS static int check_rows(struct page *page, struct batch *batch, const struct gc_entry *entries,
                            uint32_t count, bool quorum)
{
    int rc = 0;

    read_config(page, batch);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        struct slice name = slice_from(entries[i].key, 1 + SHARD_ID_BYTES);
        struct row_head head;

        if (row_head_decode(entries[i].key, entries[i].value, &head)) {
            row_damage_note(page->device->rows, entries[i].key.data + 1, name);
            batch->name[batch->rows] = name;
            if (name.size && ring_held_width(batch->root.ring) == 1) /* Else the others have it. */
                batch->fate[batch->rows++] = MEND_FATE_LOST;
            continue;
        }
        if (!row_head_live(&head) || !is_checked(name))
            continue;
        batch->name[batch->rows] = name;
        batch->ballot[batch->rows++] = head.accepted;
        if (quorum && head.flags & ROW_FLAG_EXTENTS)
            rc = add_extents(page, batch, batch->rows - 1,
                             row_unpack(&rs__row_value__descriptor, head.meta, &batch->arena));
    }
    if (rc == 0 && quorum)
        return add_unreadable(page, batch);
    for (uint32_t row = 0; row < batch->rows && rc == 0; row++)
        rc = add_entry(page, batch, batch->name[row], "no-quorum");
    return rc;
}

static bool is_serving(void *ctx, uint16_t id)
{
    const struct page *page = ctx;

    for (size_t i = 0; i < page->request->n_serving; i++)
        if (page->request->serving[i] == id)
            return true;
    return false;
}

/* Is the shard this drive's to check? Then references its ring. */
WAITS static bool take_shard(struct page *page, struct batch *batch, bool *ret_quorum)
{
    struct blob_directory drives = {.ctx = page, .device_up = is_serving};
    struct shard_record record;
    struct ring_set set;
    bool member = false;

    if (gc_shard_record(page->device, batch->root.id, &record) ||
        !row_rings_view(page->loop->rings, record.replicas))
        return false;
    struct ring *ring = row_rings_view(page->loop->rings, record.replicas)->ring;
    ring_lookup(ring, ring_partition(ring, slice_of(batch->root.id, SHARD_ID_BYTES)), &set);
    for (uint32_t i = 0; i < set.count; i++)
        member = member || set.device[i] == page->device->id;
    *ret_quorum = quorum_available(&set, &drives);
    if (*ret_quorum ? quorum_speaker(&set, &drives) != page->device->id : !member)
        return false;
    batch->root.ring = ring_ref(ring);
    return true;
}

static void resume_after(struct row_key *cursor, const uint8_t *shard, struct slice name)
{
    row_key_make(cursor, ROW_KEY_HEAD, shard, name);
    cursor->bytes[cursor->size++] = 0;
}

/* The first pass: this drive's own rows. 'cursor' comes as the end of the shard. */
WAITS static int check_stored(struct page *page, struct batch *batch, bool quorum, struct row_key *cursor)
{
    const struct window *w = &page->window;
    struct slice last = w->entries[w->end - 1].key;

    if (w->end == w->count) /* The shard may go on behind the window. */
        resume_after(cursor, last.data + 1, slice_from(last, 1 + SHARD_ID_BYTES));
    return check_rows(page, batch, w->entries + w->first, w->end - w->first, quorum);
}

/* --- The second pass. --- */

/* Is the shard the root of a container whose rows may have moved since the listing began? */
WAITS static bool may_have_moved(struct page *page, struct batch *batch, const uint8_t *id)
{
    struct row_state config;

    read_config(page, batch);
    if (memcmp(batch->root.id, id, SHARD_ID_BYTES) != 0)
        return false;
    /* This drive's copy may have missed a move, so it counts only if no quorum answers. */
    if (row_read(page->loop->rows, &batch->root, SLICE_NONE, ROW_META, page->deadline - REPLY_MS * NS_PER_MS,
                 &batch->arena, &config, NULL) == 0)
        take_config(batch, config.value, config.ballot);
    return batch->container && batch->pieces && pieces_valid(batch->pieces) && batch->pieces->moves &&
           memcmp(batch->root.id, id, SHARD_ID_BYTES) == 0 &&
           hlc_ms(batch->config_ballot.time) / 1000 >= page->request->moved_since_s;
}

static bool piece_has_quorum(struct page *page, const struct batch *batch, uint32_t piece)
{
    struct blob_directory drives = {.ctx = page, .device_up = is_serving};
    const struct ring *ring = batch->root.ring;
    struct ring_set set;

    ring_lookup(ring, ring_partition(ring, pb_slice(batch->pieces->pieces[piece]->id)), &set);
    return quorum_available(&set, &drives);
}

static int add_unchecked_container(struct page *page, const struct batch *batch)
{
    Rs__LostEntry *entry = record_new(page->reply_arena, &rs__lost_entry__descriptor);

    if (!entry)
        return -ENOMEM;
    entry->kind = "container";
    entry->cause = "unchecked";
    entry->account = pb_data(arena_dup(page->reply_arena, pb_slice(batch->container->account)));
    entry->name = pb_data(arena_dup(page->reply_arena, pb_slice(batch->container->name)));
    page->reply->entries[page->reply->n_entries++] = entry;
    return entry->account.data && entry->name.data ? 0 : -ENOMEM;
}

WAITS static int check_listed(struct page *page, struct batch *batch, const struct row_page *rows)
{
    int rc = 0;

    for (uint32_t i = 0; i < rows->count && rc == 0; i++) {
        if (!is_checked(rows->entries[i].name))
            continue;
        batch->name[batch->rows] = rows->entries[i].name;
        batch->ballot[batch->rows++] = rows->entries[i].ballot;
        rc = add_extents(page, batch, batch->rows - 1, rows->entries[i].value);
    }
    return rc ? rc : add_unreadable(page, batch);
}

/* The container's rows from 'first' on, within one piece. 'cursor' comes as the end of the shard. */
WAITS static int check_by_name(struct page *page, struct batch *batch, struct slice first,
                               struct row_key *cursor)
{
    if (!may_have_moved(page, batch, first.data + 1))
        return 0;
    struct slice from = slice_from(first, 1 + SHARD_ID_BYTES);
    uint32_t piece = pieces_find(batch->pieces, from);
    struct row_range range = {
        .from = from, .before = pieces_end(batch->pieces, piece), .uncounted = true, .limit = ROWS_AT_ONCE};
    struct row_page rows;

    if (range.before.size)
        row_key_make(cursor, ROW_KEY_HEAD, batch->root.id, range.before);
    /* No row enters or leaves a piece without a quorum, so the first pass has listed all of them. */
    if (!piece_has_quorum(page, batch, piece))
        return 0;
    if (row_list(page->loop->rows, &batch->root, &range, page->deadline - REPLY_MS * NS_PER_MS, &batch->arena,
                 &rows, NULL))
        return add_unchecked_container(page, batch);
    if (rows.more)
        resume_after(cursor, batch->root.id, rows.entries[rows.count - 1].name);
    return check_listed(page, batch, &rows);
}

/* --- Pages. --- */

/* Drops the rows before the cursor, and reads on if none is left. */
WAITS static int advance_window(struct window *w, struct device *device, struct slice cursor)
{
    const uint8_t end = ROW_KEY_HEAD + 1;

    while (w->first < w->count && slice_compare(w->entries[w->first].key, cursor) < 0)
        w->first++;
    if (w->first < w->count)
        return 0;
    arena_reset(&w->arena);
    w->first = w->count = 0;
    return gc_entries(device, cursor, slice_of(&end, 1), ROWS_AT_ONCE, &w->arena, &w->entries, &w->count);
}

/* The key at which the next batch begins, valid for that batch. Size 0: the drive has no more shards. */
WAITS static int find_first(struct page *page, struct batch *batch, struct slice cursor,
                            struct slice *ret_first)
{
    struct window *w = &page->window;

    /* The rest of a container can be on other drives. */
    if (page->request->moved_since_s && cursor.size > 1 + SHARD_ID_BYTES) {
        *ret_first = arena_dup(&batch->arena, cursor);
        return ret_first->data ? 0 : -ENOMEM;
    }
    int rc = advance_window(w, page->device, cursor);
    if (rc || w->count == 0)
        return rc;
    struct slice first = w->entries[w->first].key;
    if (first.size < 1 + SHARD_ID_BYTES)
        return -E_CORRUPT;
    w->end = w->first + 1;
    while (w->end < w->count &&
           slice_starts(w->entries[w->end].key, slice_of(first.data, 1 + SHARD_ID_BYTES)))
        w->end++;
    *ret_first = first;
    return 0;
}

/* Checks the next rows of one shard, and moves the cursor on; its size is 0 after the last. */
WAITS static int check_batch(struct page *page, struct batch *batch, struct row_key *cursor)
{
    struct slice first = SLICE_NONE;
    bool quorum;
    int rc = find_first(page, batch, slice_of(cursor->bytes, cursor->size), &first);

    cursor->size = 0;
    if (rc || first.size == 0)
        return rc;
    memcpy(batch->root.id, first.data + 1, SHARD_ID_BYTES);
    row_key_after(cursor, slice_of(first.data, 1 + SHARD_ID_BYTES));
    if (!take_shard(page, batch, &quorum))
        return 0;
    if (!page->request->moved_since_s)
        rc = check_stored(page, batch, quorum, cursor);
    else if (quorum) /* Each move is a write to the root. */
        rc = check_by_name(page, batch, first, cursor);
    ring_unref((struct ring *)(uintptr_t)batch->root.ring);
    return rc;
}

WAITS static int fill_page(struct page *page, struct row_key *cursor)
{
    struct cloud *cloud = page->loop->cloud;
    struct batch *batch = malloc(sizeof *batch);
    int64_t until = env_now(cloud->env) + PAGE_MS * NS_PER_MS;
    int rc = batch ? 0 : -ENOMEM;

    arena_init(&page->window.arena, ARENA_BYTES);
    while (rc == 0 && cursor->size && page->reply->n_entries < ENTRIES_MAX && env_now(cloud->env) < until) {
        memset(batch, 0, sizeof *batch);
        arena_init(&batch->arena, ARENA_BYTES);
        rc = check_batch(page, batch, cursor);
        arena_done(&batch->arena);
    }
    arena_done(&page->window.arena);
    free(batch);
    return rc;
}

/* A drive of the caller's list that is out of service as far as this node knows, or RING_NONE. */
static uint32_t first_unseen(const struct cloud *cloud, const Rs__LostList *request)
{
    for (size_t i = 0; i < request->n_serving; i++)
        if (request->serving[i] < RING_NONE &&
            !cloud->directory.device_up(cloud->directory.ctx, (uint16_t)request->serving[i]))
            return request->serving[i];
    return RING_NONE;
}

/* Probes skip the drives that this node has out of service, and would report their fragments as missing. */
WAITS static int catch_up_view(struct cloud *cloud, const Rs__LostList *request, struct error *err)
{
    if (first_unseen(cloud, request) != RING_NONE)
        drive_poll_absent(cloud, DRIVE_POLL_MS);
    uint32_t unseen = first_unseen(cloud, request);
    if (unseen != RING_NONE)
        return error_set(err, -E_DEVICE, "its node cannot reach drive %u; run the command again", unseen);
    return 0;
}

WAITS static int handle_list(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                             struct error *err)
{
    struct cloud_loop *loop = ctx;
    const Rs__LostList *head = (const Rs__LostList *)request->message->head;
    struct page page = {
        .loop = loop, .request = head, .reply_arena = &reply->arena, .deadline = request->deadline};
    struct row_key cursor = {.bytes = {ROW_KEY_HEAD}, .size = 1};

    if (!head || head->device >= RING_NONE || head->from.len > ROW_KEY_MAX ||
        (head->from.len && head->from.data[0] != ROW_KEY_HEAD))
        return error_set(err, -E_SYNTAX, "malformed request for lost objects");
    int rc = catch_up_view(loop->cloud, head, err);
    if (rc)
        return rc;
    page.device = loop->mend ? storage_service_device(loop->service, (uint16_t)head->device) : NULL;
    if (!page.device || page.device->state != DEVICE_IN_SERVICE)
        return error_set(err, -E_DEVICE, "the drive is not in service");
    page.reply = record_new(&reply->arena, &rs__lost_list_reply__descriptor);
    if (!page.reply ||
        !(page.reply->entries = arena_array(&reply->arena, Rs__LostEntry *, ENTRIES_MAX + ROWS_AT_ONCE)))
        return -ENOMEM;
    if (head->from.len) {
        memcpy(cursor.bytes, head->from.data, head->from.len);
        cursor.size = head->from.len;
    }
    rc = fill_page(&page, &cursor);
    if (rc)
        return rc;
    page.reply->next = pb_data(arena_dup(&reply->arena, slice_of(cursor.bytes, cursor.size)));
    reply->head = &page.reply->base;
    return page.reply->next.len == cursor.size ? 0 : -ENOMEM;
}

void lost_init(struct cloud_loop *loop)
{
    rpc_register(loop->rpc, METHOD_LOST_LIST, "lost-list", &rs__lost_list__descriptor,
                 &rs__lost_list_reply__descriptor, handle_list, loop);
}
