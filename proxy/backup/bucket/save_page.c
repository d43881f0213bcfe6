/* proxy/backup/bucket/save_page.c - makes one page from its rows and from the pages that it replaces.
 *
 * A pack has versions of one page, so that page alone shows how much of the pack is still in use. */
#include "proxy/backup/bucket/saving.h"
#include "proxy/object/manifest.h"
#include "proxy/object/replication.h"

enum {
    NAME_SHOWN = 60,     /* Bytes of a name in an error. */
    PAGE_PACKS_MAX = 16, /* With more, the smaller ones are merged. */
};

struct slot {
    Rs__BucketVersion *entry; /* NULL: it was deleted meanwhile. */
    uint8_t *bytes;           /* For a pack that is to be sent. */
    bool unread;
};

struct pack {
    struct paging *paging;
    Rs__BucketData *data;
    uint64_t live;
    enum { PACK_KEPT, PACK_DROPPED, PACK_LOST, PACK_NEW } state;
};

struct paging {
    struct saving *saving;
    struct page_plan *plan;
    struct arena *arena;
    const struct page_row *row;
    struct slot *slot;
    struct pack *pack;
    uint32_t count, pack_count;
    const Rs__BucketPage *old[PAGE_OLDS_MAX]; /* NULL: it is lost. */
    bool repacks;                             /* No version that is read now stays in its old pack. */
};

/* --- The old pages. --- */

WAITS static int read_olds(void *arg, struct error *err)
{
    struct paging *p = arg;

    for (uint32_t i = 0; i < p->plan->old_count; i++) {
        int rc = series_get_record(&p->saving->series, p->plan->old[i]->id, &rs__bucket_page__descriptor,
                                   p->arena, &p->old[i], err);

        if (rc == -E_CORRUPT)
            p->saving->any_damage = p->saving->met_loss = true;
        else if (rc)
            return rc;
    }
    return 0;
}

static size_t find_name(const Rs__BucketPage *page, struct slice name)
{
    size_t low = 0, high = page->n_versions;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (slice_compare(pb_slice(page->versions[middle]->name), name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The old entry with these 'chunks', or without them the one that was made from this very row. */
static const Rs__BucketVersion *find_old(const struct paging *p, const struct page_row *row,
                                         struct slice chunks)
{
    for (uint32_t i = 0; i < p->plan->old_count; i++) {
        const Rs__BucketPage *page = p->old[i];

        for (size_t at = page ? find_name(page, row->name) : 0; page && at < page->n_versions; at++) {
            const Rs__BucketVersion *old = page->versions[at];

            if (!slice_equal(pb_slice(old->name), row->name))
                break;
            if (chunks.size ? slice_equal(pb_slice(old->chunks), chunks) : old->stamp == row->stamp)
                return old;
        }
    }
    return NULL;
}

/* The old entry of this version of the name. For a current version without one, the newest of the name. */
static const Rs__BucketVersion *find_former(const struct paging *p, const struct page_row *row,
                                            struct arena *arena)
{
    const Rs__BucketVersion *newest = NULL;
    uint8_t key[VERSION_BYTES];

    for (uint32_t i = 0; i < p->plan->old_count; i++) {
        const Rs__BucketPage *page = p->old[i];

        for (size_t at = page ? find_name(page, row->name) : 0; page && at < page->n_versions; at++) {
            const Rs__BucketVersion *old = page->versions[at];

            if (!slice_equal(pb_slice(old->name), row->name))
                break;
            const Rs__ObjectMeta *meta = RECORD_UNPACK(arena, rs__object_meta, pb_slice(old->meta));
            if (meta == NULL || meta->delete_marker || (old->large && old->large->lacks.len))
                continue;
            replica_id(meta, key);
            if (memcmp(key, row->ref.id, VERSION_BYTES) == 0)
                return old;
            newest = row->current && !old->older ? old : newest;
        }
    }
    return newest;
}

static bool needs_segments(const struct saving *s, const struct page_row *row, const Rs__BucketVersion *old)
{
    if (old->large == NULL)
        return row->manifest && s->saver->kms;
    for (size_t i = 0; s->repairs && i < old->large->n_homes; i++) {
        for (size_t n = 0; n < old->large->homes[i]->n_versions; n++) {
            Rs__BucketData data = series_data_of(old->large->homes[i]->versions[n]);

            if (saving_doubts_data(s, &data))
                return true;
        }
    }
    return saving_rechecks(s, old->large->watched);
}

static int reuse_versions(struct paging *p)
{
    for (uint32_t i = 0; i < p->count; i++) {
        const Rs__BucketVersion *old = find_old(p, &p->row[i], SLICE_NONE);

        p->slot[i].unread = true;
        if (old == NULL)
            continue;
        Rs__BucketData data = series_data_of(old);
        if ((p->slot[i].entry = arena_new(p->arena, Rs__BucketVersion)) == NULL)
            return -ENOMEM;
        *p->slot[i].entry = *old;
        p->slot[i].unread = (!data.is_pack && saving_doubts_data(p->saving, &data)) ||
                            needs_segments(p->saving, &p->row[i], old);
    }
    return 0;
}

/* --- One version. --- */

WAITS static int save_bytes(struct paging *p, uint32_t at, const struct stored_version *v,
                            struct arena *arena, Rs__BucketVersion *entry, struct error *err)
{
    struct saving *s = p->saving;

    if (v->size <= IN_PAGE_MAX) {
        entry->data = (ProtobufCBinaryData){v->size, arena_alloc(arena, v->size)};
        return entry->data.data ? saving_read_bytes(s, v, 0, v->size, entry->data.data, err) : -ENOMEM;
    }
    int rc = saving_name_chunks(s, v, arena, entry);
    if (rc)
        return rc;
    const Rs__BucketVersion *old = find_old(p, &p->row[at], pb_slice(entry->chunks));
    if (old ? old->pack == NULL : v->size > IN_PACK_MAX) {
        Rs__BucketData data = series_data_of(entry);

        return saving_put_chunks(s, v, &data, old != NULL, err);
    }
    if (old) {
        entry->pack = old->pack;
        entry->pack_offset = old->pack_offset;
        if (!p->repacks)
            return 0;
    }
    p->slot[at].bytes = arena_alloc(p->arena, v->size);
    return p->slot[at].bytes ? saving_read_bytes(s, v, 0, v->size, p->slot[at].bytes, err) : -ENOMEM;
}

/* A live row with the listed ballot is the cut's, which spares the read of a kept row. */
WAITS static int read_version(struct saving *s, const struct page_row *row, struct arena *arena,
                              struct stored_version *ret, struct error *err)
{
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    const struct version_item item = {.name = row->name, .current = row->current, .meta = &meta};
    struct object_service *objects = s->series.of->objects;
    struct container live = s->container;

    meta.version = pb_data(slice_of(row->ref.id, VERSION_BYTES));
    meta.null_version = row->ref.null_version;
    live.cut = 0;
    if (s->container.cut &&
        stored_version_read(objects, &live, &item, series_deadline(&s->series), arena, ret, NULL) == 0 &&
        ballot_compare(ret->source.ballot, row->ballot) == 0)
        return 0;
    return stored_version_read(objects, &s->container, &item, series_deadline(&s->series), arena, ret, err);
}

/* The page may drop the old pack, so the version's bytes go into a new one. -E_CORRUPT: that pack is lost. */
WAITS static int unpack_former(struct paging *p, uint32_t at, Rs__BucketVersion *entry, struct arena *arena,
                               struct error *err)
{
    struct slice pack = SLICE_NONE;
    int rc = series_get(&p->saving->series, entry->pack->id.data, arena, &pack, err);

    if (rc || entry->size > pack.size || entry->pack_offset > pack.size - entry->size)
        return rc ? rc : -E_CORRUPT;
    if ((p->slot[at].bytes = arena_alloc(p->arena, entry->size)) == NULL)
        return -ENOMEM;
    memcpy(p->slot[at].bytes, pack.data + entry->pack_offset, entry->size);
    entry->pack = NULL;
    return 0;
}

/* A manifest counts only with its segments. Until then, what the base has under the name stands in for it. */
WAITS static int save_large(struct paging *p, uint32_t at, const struct stored_version *v,
                            struct arena *arena, Rs__BucketVersion *entry, struct error *err)
{
    const struct page_row *row = &p->row[at];
    const Rs__BucketVersion *old = find_former(p, row, arena);
    int rc = saving_hold_segments(p->saving, v, row->current, old, arena, entry, err);

    if (rc || entry->large == NULL || entry->large->lacks.len == 0 || old == NULL || !row->current)
        return rc;
    Rs__BucketVersion *former = record_copy(arena, &old->base);
    if (former && former->large == NULL)
        former->large = record_new(arena, &rs__bucket_large_object__descriptor);
    if (former == NULL || former->large == NULL)
        return -ENOMEM;
    if (former->pack && (rc = unpack_former(p, at, former, arena, err)) != 0)
        return rc == -E_CORRUPT ? 0 : rc;
    former->large->stands_in |= !slice_equal(pb_slice(former->meta), pb_slice(entry->meta));
    former->large->watched = entry->large->watched;
    former->stamp = entry->stamp;
    *entry = *former;
    return 0;
}

/* -ENOENT: it is gone. */
WAITS static int save_version(struct paging *p, uint32_t at, struct arena *arena, struct error *err)
{
    Rs__BucketVersion entry = RS__BUCKET_VERSION__INIT;
    struct stored_version v;

    p->slot[at] = (struct slot){0};
    int rc = read_version(p->saving, &p->row[at], arena, &v, err);
    if (rc)
        return rc;
    entry.stamp = p->row[at].stamp;
    rc = saving_describe_version(&v, arena, &entry);
    if (rc == 0 && p->saving->saver->kms && manifest_kind(v.meta) != MANIFEST_NONE)
        rc = save_large(p, at, &v, arena, &entry, err);
    if (rc == 0 && entry.chunks.len + entry.data.len == 0 && entry.size) /* A stand-in has its bytes. */
        rc = save_bytes(p, at, &v, arena, &entry, err);
    if (rc)
        return rc == -ENOENT ? -E_UNAVAILABLE : rc; /* Only its row can say that it is gone. */
    p->slot[at].entry = record_copy(p->arena, &entry.base);
    return p->slot[at].entry ? 0 : -ENOMEM;
}

/* The second attempt finds out whether the version was deleted or replaced while its bytes were read. In a cut, only
 * a write that was under way at the cut's moment can do that. */
WAITS static void save_job(void *arg, uint32_t at)
{
    struct paging *p = arg;
    struct saving *s = p->saving;
    struct error why = {0}, err = {0};
    struct slice name = p->row[at].name;
    int rc = -EAGAIN;

    if (!p->slot[at].unread)
        return;
    for (int tries = 0; tries < 2 && rc && rc != -ENOENT && s->series.rc == 0; tries++) {
        struct arena arena;

        arena_init(&arena, SERIES_ARENA);
        if ((rc = credit_take(&s->versions, 1, TASK_FOREVER)) == 0) {
            rc = save_version(p, at, &arena, &why);
            credit_give(&s->versions, 1);
        }
        arena_done(&arena);
    }
    if (rc && rc != -ENOENT) {
        error_set(&err, rc, "%.*s: %s", (int)(name.size < NAME_SHOWN ? name.size : NAME_SHOWN),
                  (const char *)name.data, why.text[0] ? why.text : error_text(rc));
        series_keep_error(&s->series, rc, &err);
    }
}

WAITS static int save_unread(struct paging *p, struct error *err)
{
    uint32_t unread = 0;

    for (uint32_t i = 0; i < p->count; i++)
        unread += p->slot[i].unread;
    return unread ? series_each(&p->saving->series, p->count,
                                unread < SERIES_AT_ONCE ? unread : SERIES_AT_ONCE, save_job, p, err)
                  : 0;
}

/* --- Packs. --- */

/* NULL: the version is in none. */
static struct pack *pack_of(struct paging *p, uint32_t at)
{
    Rs__BucketData *data = p->slot[at].entry ? p->slot[at].entry->pack : NULL;

    if (data == NULL)
        return NULL;
    for (uint32_t i = 0; i < p->pack_count; i++)
        if (slice_equal(pb_slice(p->pack[i].data->id), pb_slice(data->id)))
            return &p->pack[i];
    assert(p->pack_count < 2 * p->count);
    p->pack[p->pack_count] = (struct pack){.paging = p, .data = data};
    return &p->pack[p->pack_count++];
}

static void count_live(struct paging *p)
{
    for (uint32_t i = 0; i < p->pack_count; i++)
        p->pack[i].live = 0;
    for (uint32_t i = 0; i < p->count; i++) {
        struct pack *pack = pack_of(p, i);

        if (pack)
            pack->live += p->slot[i].entry->size;
    }
}

WAITS static int probe_pack(void *arg, struct error *err)
{
    struct pack *pack = arg;
    struct saving *s = pack->paging->saving;
    bool has = false;
    int rc = saving_probe(s, pack->data->id.data, pack->data->size, false, &has, err);

    pack->state = has ? PACK_KEPT : PACK_LOST;
    return rc;
}

/* Reads the versions of the old packs that are lost, mostly dead or too many. */
WAITS static int reread_packs(struct paging *p, struct error *err)
{
    uint64_t live = 0;
    int rc = 0;

    count_live(p);
    for (uint32_t i = 0; i < p->pack_count; i++)
        live += p->pack[i].live;
    for (struct pack *pack = p->pack; rc == 0 && pack < p->pack + p->pack_count; pack++) {
        if (2 * pack->live < pack->data->size ||
            (p->pack_count > PAGE_PACKS_MAX && pack->live * p->pack_count <= live))
            pack->state = PACK_DROPPED;
        else if (saving_doubts_data(p->saving, pack->data))
            rc = series_step(&p->saving->series, pack->data->size, probe_pack, pack, err);
    }
    for (uint32_t i = 0; i < p->count; i++) {
        const struct pack *pack = pack_of(p, i);

        p->slot[i].unread = pack && pack->state != PACK_KEPT;
    }
    p->repacks = true;
    return rc ? rc : save_unread(p, err);
}

/* A lost pack whose versions all exist is sent as it was, which repairs the older snapshots too. */
static void leave_dropped_packs(struct paging *p)
{
    count_live(p);
    for (struct pack *pack = p->pack; pack < p->pack + p->pack_count; pack++)
        if (pack->state == PACK_LOST && pack->live != pack->data->size)
            pack->state = PACK_DROPPED;
    for (uint32_t i = 0; i < p->count; i++) {
        const struct pack *pack = pack_of(p, i);

        if (pack && pack->state == PACK_DROPPED)
            p->slot[i].entry->pack = NULL;
    }
}

static bool needs_pack(const struct slot *slot)
{
    return slot->entry && slot->bytes && slot->entry->pack == NULL;
}

static int add_pack(struct paging *p, uint32_t first)
{
    Rs__BucketData *data = record_new(p->arena, &rs__bucket_data__descriptor);
    uint8_t *id = arena_alloc(p->arena, BUCKET_ID_BYTES);
    uint8_t *members = arena_alloc(p->arena, 1 + (size_t)p->count * BUCKET_ID_BYTES), *end = members;

    if (!data || !id || !members)
        return -ENOMEM;
    *end++ = 1; /* No record and no chunk's name begins so. */
    for (struct slot *slot = p->slot + first; slot < p->slot + p->count; slot++) {
        if (!needs_pack(slot))
            continue;
        if (data->size + slot->entry->size > CHUNK_BYTES)
            break;
        slot->entry->pack = data;
        slot->entry->pack_offset = (uint32_t)data->size;
        data->size += slot->entry->size;
        end = slice_put(end, pb_slice(slot->entry->chunks));
    }
    assert(p->slot[first].entry->pack == data && data->size <= CHUNK_BYTES); /* A pack is one object. */
    series_id(&p->saving->series, slice_of(members, (size_t)(end - members)), id);
    data->id = pb_data(slice_of(id, BUCKET_ID_BYTES));
    data->is_pack = true;
    pack_of(p, first)->state = PACK_NEW;
    return 0;
}

static int fill_pack(void *arg, uint8_t *plain, struct error *err)
{
    const struct pack *pack = arg;
    struct paging *p = pack->paging;

    for (uint32_t i = 0; i < p->count; i++) {
        const Rs__BucketVersion *entry = p->slot[i].entry;

        if (pack_of(p, i) != pack)
            continue;
        assert(p->slot[i].bytes);
        if (entry->pack_offset + entry->size > pack->data->size)
            return error_set(err, -E_CORRUPT, "a version lies outside its pack");
        memcpy(plain + entry->pack_offset, p->slot[i].bytes, entry->size);
    }
    return 0;
}

WAITS static int send_pack(void *arg, struct error *err)
{
    struct pack *pack = arg;
    struct saving *s = pack->paging->saving;
    bool has = false;
    int rc =
        pack->state == PACK_NEW ? saving_probe(s, pack->data->id.data, pack->data->size, true, &has, err) : 0;

    return rc || has
               ? rc
               : series_put_filled(&s->series, pack->data->id.data, pack->data->size, fill_pack, pack, err);
}

WAITS static int start_packs(struct paging *p, struct transfer *transfer, struct error *err)
{
    int rc = 0;

    leave_dropped_packs(p);
    for (uint32_t i = 0; rc == 0 && i < p->count; i++)
        rc = needs_pack(&p->slot[i]) ? add_pack(p, i) : 0;
    for (struct pack *pack = p->pack; rc == 0 && pack < p->pack + p->pack_count; pack++)
        if (pack->state == PACK_NEW || pack->state == PACK_LOST)
            rc = transfer_start(transfer, pack->data->size, send_pack, pack, err);
    return rc;
}

/* --- The page. --- */

/* A flat snapshot's page has no stamps, and a recovery gives all rows new ones. Neither is a reason to send it again. */
static bool differs_only_in_stamps(const Rs__BucketPage *page, const Rs__BucketPage *old, struct arena *arena)
{
    if (old == NULL || old->n_versions != page->n_versions)
        return false;
    for (size_t i = 0; i < page->n_versions; i++) {
        Rs__BucketVersion entry = *page->versions[i];

        entry.stamp = old->versions[i]->stamp;
        struct slice packed = record_pack(arena, &entry.base);
        if (packed.data == NULL || !slice_equal(packed, record_pack(arena, &old->versions[i]->base)))
            return false;
    }
    return true;
}

/* A lost page of a flat snapshot follows from the rows alone. Sending it again repairs the snapshots that share it. */
WAITS static int resend_flat(struct paging *p, const Rs__BucketPage *page, struct transfer *transfer,
                             struct error *err)
{
    Rs__BucketPage *flat = record_copy(p->arena, &page->base);
    uint8_t id[BUCKET_ID_BYTES];

    for (size_t i = 0; flat && i < flat->n_versions; i++) {
        flat->versions[i]->pack = NULL;
        flat->versions[i]->stamp = flat->versions[i]->pack_offset = 0;
    }
    struct slice packed = flat ? record_pack(p->arena, &flat->base) : SLICE_NONE;
    if (packed.data == NULL)
        return -ENOMEM;
    series_id(&p->saving->series, packed, id);
    if (!slice_equal(slice_of(id, sizeof id), pb_slice(p->plan->old[0]->id)))
        return 0;
    return saving_start_record(p->saving, transfer, packed, id, err);
}

WAITS static int start_page(struct paging *p, struct transfer *transfer, struct arena *arena,
                            Rs__BucketChild **ret_child, struct error *err)
{
    Rs__BucketChild *child = record_new(arena, &rs__bucket_child__descriptor);
    struct slice previous = p->plan->continues ? p->row[0].name : SLICE_NONE;
    uint8_t *id = arena_alloc(arena, BUCKET_ID_BYTES);
    Rs__BucketPage page = RS__BUCKET_PAGE__INIT;

    if (!child || !id || !(page.versions = arena_array(p->arena, Rs__BucketVersion *, p->count)))
        return -ENOMEM;
    for (uint32_t i = 0; i < p->count; i++) {
        if (p->slot[i].entry == NULL)
            continue;
        assert(!needs_pack(&p->slot[i])); /* Or the page would name chunks that nobody sends. */
        p->slot[i].entry->older = slice_equal(p->row[i].name, previous);
        previous = p->row[i].name;
        page.versions[page.n_versions++] = p->slot[i].entry;
    }
    if (page.n_versions == 0)
        return 0;
    if (tree_describe_page(&page, arena, child))
        return -ENOMEM;
    if (p->saving->saver->kms && (child->summary = tree_summarize_page(&page, arena)) == NULL)
        return -ENOMEM;
    int rc = p->plan->old_count && p->old[0] == NULL ? resend_flat(p, &page, transfer, err) : 0;
    if (rc)
        return rc;
    bool stays = differs_only_in_stamps(&page, p->old[0], p->arena);
    child->id = pb_data(slice_of(id, BUCKET_ID_BYTES));
    child->size = (uint32_t)rs__bucket_page__get_packed_size(stays ? p->old[0] : &page);
    child->digest = page.n_versions == p->count ? p->plan->digest : 0;
    *ret_child = child;
    if (!stays)
        return saving_start_record(p->saving, transfer, record_pack(p->arena, &page.base), id, err);
    memcpy(id, p->plan->old[0]->id.data, BUCKET_ID_BYTES);
    return 0;
}

int saving_put_page(struct saving *s, struct page_plan *plan, struct arena *arena,
                    Rs__BucketChild **ret_child, struct error *err)
{
    struct paging p = {.saving = s,
                       .plan = plan,
                       .arena = &plan->arena,
                       .row = (const void *)plan->rows.data,
                       .count = (uint32_t)(plan->rows.size / sizeof *p.row)};
    struct transfer transfer;

    assert(p.count > 0 && plan->old_count <= PAGE_OLDS_MAX);
    p.slot = arena_array(p.arena, struct slot, p.count);
    p.pack =
        arena_array(p.arena, struct pack, 2 * (size_t)p.count); /* Each version may leave one and join one. */
    if (!p.slot || !p.pack)
        return error_set(err, -ENOMEM, "out of memory");
    transfer_init(&transfer, s->series.env, s->series.pool);
    int rc = plan->old_count ? series_step(&s->series, plan->page_bytes, read_olds, &p, err) : 0;
    if (rc == 0)
        rc = reuse_versions(&p);
    if (rc == 0)
        rc = save_unread(&p, err);
    if (rc == 0)
        rc = reread_packs(&p, err);
    if (rc == 0)
        rc = start_packs(&p, &transfer, err);
    if (rc == 0)
        rc = start_page(&p, &transfer, arena, ret_child, err);
    return transfer_finish(&transfer, rc, err);
}
