/* proxy/bucket_backup/save.c - walks the versions in a cut of a container, and sends what the target lacks of them.
 *
 * Pages end at names that their hash picks, so a change makes one new page and leaves the others as they are. */
#include <stdlib.h>
#include <xxhash.h>

#include "base/flow.h"
#include "base/mutant.h"
#include "base/text.h"
#include "proxy/bucket_backup/series.h"
#include "proxy/object/cut.h"
#include "proxy/object/replication.h"
#include "proxy/object/stored.h"
#include "storage/row/row_cut.h"

enum {
    NAME_SHOWN = 60,          /* Bytes of a name in an error. */
    BATCH = 128,              /* Versions of one listing. */
    PAGE_NAMES = 512,         /* On average. */
    PAGE_BYTES = 1024 * 1024, /* A page ends when it has more. */
    IN_PAGE_MAX = 2048        /* Larger versions have chunks. */
};
enum {
    WATCH_MS = 1000,
    RENEW_S = ROW_CUT_LEASE_S / 5,
    CHECK_TRIES = 10,    /* Of the check after the walk, WATCH_MS apart. */
    CUT_TRIES = 4,       /* Then the live container is walked. */
    CUT_PAUSE_MS = 50,   /* For the writes that are under way when a cut is armed, */
    CUT_PAUSE_GROWTH = 5 /* and so many times as long in each further try. */
};

struct saving {
    struct series series;
    struct container
        container; /* Without its configuration's ballot, so that no change of settings ends the walk. */
    const struct bucket_saver *saver;
    struct arena cut_arena;
    bool unwanted;
    bool any_damaged; /* Of the record's snapshots. */
    struct bucket_saved *saved;
    struct version_page batch;
    Rs__BucketVersion *entry[BATCH]; /* NULL: it was deleted meanwhile. */
    uint8_t last[OBJECT_NAME_MAX];   /* The name of the last version in a page. */
    size_t last_size;
    struct arena arena; /* Of the batch. */
    struct text page, page_ids;
};

/* --- Objects at the target. --- */

bool bucket_suspects_have(const Rs__ProtectedBucket *record, const uint8_t id[BUCKET_ID_BYTES])
{
    for (size_t at = 0; at + BUCKET_ID_BYTES <= record->suspects.len; at += BUCKET_ID_BYTES)
        if (memcmp(record->suspects.data + at, id, BUCKET_ID_BYTES) == 0)
            return true;
    return false;
}

/* Spares the pages of an unmarked newest snapshot the reading. If the snapshot cannot be read, they are read too. */
WAITS static void trust_newest(struct saving *s)
{
    const Rs__BucketSnapshotRef *ref = s->series.of->record->snapshots[0];
    const Rs__BucketSnapshot *snapshot = NULL;
    struct error ignored = {0};

    if (ref->damaged_at || series_get_record(&s->series, ref->id, &rs__bucket_snapshot__descriptor, &s->arena,
                                             &snapshot, &ignored) != 0)
        return;
    for (size_t i = 0; i < snapshot->n_pages; i++) {
        ProtobufCBinaryData id = snapshot->pages[i];
        struct listed *listed = id.len == BUCKET_ID_BYTES ? series_find(&s->series, id.data) : NULL;

        if (listed)
            listed->whole = true;
    }
}

/* A page can come back that only an older snapshot has, so any damage makes such pages suspect. */
static bool is_suspect(const struct saving *s, const struct listed *listed, bool is_chunk)
{
    const Rs__ProtectedBucket *record = s->series.of->record;

    if (!is_chunk)
        return s->any_damaged && !listed->whole;
    return record->all_suspect || bucket_suspects_have(record, listed->id);
}

/* '*ret_has' is false if the object has to be sent. A listing may still show what was deleted, so the target is asked for
 * the object itself. Only a chunk from before the end of the last good backup is spared that: its version still exists,
 * so that backup needs the chunk, and no sweep has deleted it. */
WAITS static int target_has(struct saving *s, const uint8_t *id, uint64_t size, bool is_chunk, bool *ret_has,
                            struct error *err)
{
    const struct listed *listed = series_find(&s->series, id);
    struct target_client *client = NULL;
    char key[SERIES_KEY_MAX];
    struct slice plain;
    struct arena arena;

    *ret_has = listed && listed->size == series_sealed_size(size);
    s->saved->repaired += listed && !*ret_has;
    if (*ret_has && is_suspect(s, listed, is_chunk)) {
        arena_init(&arena, SERIES_ARENA);
        int rc = series_get(&s->series, id, &arena, &plain, err);
        arena_done(&arena);
        *ret_has = rc == 0;
        s->saved->repaired += rc == -E_CORRUPT;
        return rc == -E_CORRUPT ? 0 : rc;
    }
    if (*ret_has && !(is_chunk && listed->old)) {
        series_key(&s->series, id, key);
        *ret_has =
            series_take(&s->series, &client, err) == 0 && target_confirm(client, key, listed->size, err) == 0;
        series_give(&s->series, client);
    }
    return 0;
}

WAITS static int save_record(struct saving *s, struct slice packed, uint8_t ret_id[BUCKET_ID_BYTES],
                             struct error *err)
{
    bool has = false;

    series_id(&s->series, packed, ret_id);
    int rc = target_has(s, ret_id, packed.size, false, &has, err);
    return rc || has ? rc : series_put(&s->series, ret_id, packed, err);
}

/* --- One version. --- */

WAITS static int read_bytes(struct saving *s, const struct stored_version *v, uint64_t offset, size_t size,
                            uint8_t *out, struct error *err)
{
    struct object_body body = {0};
    struct slice bytes = SLICE_NONE;
    int rc = stored_body_open(s->series.of->objects, v, offset, size, &body, err);

    while (rc == 0 && size > 0 && (rc = object_body_next(&body, &bytes, err)) == 0) {
        if (bytes.size == 0 || bytes.size > size) {
            rc = error_set(err, -E_CORRUPT, "its bytes have another size than its row says");
            break;
        }
        out = slice_put(out, bytes);
        size -= bytes.size;
    }
    object_body_close(&body);
    return rc;
}

WAITS static int save_chunk(struct saving *s, const struct stored_version *v, const Rs__BucketVersion *entry,
                            uint64_t number, struct error *err)
{
    uint64_t offset = number * CHUNK_BYTES,
             size = v->size - offset < CHUNK_BYTES ? v->size - offset : CHUNK_BYTES;
    uint8_t id[BUCKET_ID_BYTES];
    bool has = false;

    series_chunk_id(&s->series, entry, number, id);
    int rc = target_has(s, id, size, true, &has, err);
    if (rc || has)
        return rc;
    uint8_t *bytes = malloc(size);
    rc = bytes ? read_bytes(s, v, offset, size, bytes, err) : error_set(err, -ENOMEM, "out of memory");
    if (rc == 0)
        rc = series_put(&s->series, id, slice_of(bytes, size), err);
    free(bytes);
    return rc;
}

/* The same for as long as the version's bytes are, whatever happens to its tags, lock or storage class. */
static int name_chunks(struct saving *s, const struct stored_version *v, struct arena *arena,
                       Rs__BucketVersion *entry)
{
    Rs__ObjectMeta identity = RS__OBJECT_META__INIT;
    uint8_t key[VERSION_BYTES], *id = arena_alloc(arena, BUCKET_ID_BYTES);

    replica_id(v->meta, key);
    identity.version = pb_data(slice_of(key, sizeof key));
    identity.content_type = pb_data(v->name);
    identity.etag = v->meta->etag;
    identity.encryption = v->meta->encryption;
    identity.first_upload = v->meta->first_upload;
    identity.parts_size = v->size;
    struct slice packed = record_pack(arena, &identity.base);
    if (id == NULL || packed.data == NULL)
        return -ENOMEM;
    series_id(&s->series, packed, id);
    entry->chunks = pb_data(slice_of(id, BUCKET_ID_BYTES));
    return 0;
}

WAITS static int save_bytes(struct saving *s, const struct stored_version *v, struct arena *arena,
                            Rs__BucketVersion *entry, struct error *err)
{
    if (v->size == 0)
        return 0;
    if (v->size <= IN_PAGE_MAX) {
        entry->data = (ProtobufCBinaryData){v->size, arena_alloc(arena, v->size)};
        return entry->data.data ? read_bytes(s, v, 0, v->size, entry->data.data, err) : -ENOMEM;
    }
    int rc = name_chunks(s, v, arena, entry);
    for (uint64_t i = 0; rc == 0 && i < series_chunks(entry); i++)
        rc = s->series.rc ? s->series.rc : save_chunk(s, v, entry, i, err);
    return rc;
}

/* -ENOENT: it is gone. */
WAITS static int save_version(struct saving *s, uint32_t at, struct arena *arena, struct error *err)
{
    Rs__BucketVersion entry = RS__BUCKET_VERSION__INIT;
    struct stored_version v;
    int rc = stored_version_read(s->series.of->objects, &s->container, &s->batch.items[at],
                                 series_deadline(&s->series), arena, &v, err);

    if (rc)
        return rc;
    entry.name = pb_data(v.name);
    entry.meta = pb_data(record_pack(arena, &v.meta->base));
    if (v.parts)
        entry.parts = pb_data(record_pack(arena, &v.parts->base));
    entry.size = v.size;
    entry.expires_s = v.expires_s;
    if (entry.meta.data == NULL || (v.parts && entry.parts.data == NULL))
        return -ENOMEM;
    rc = save_bytes(s, &v, arena, &entry, err);
    if (rc)
        return rc == -ENOENT ? -E_UNAVAILABLE : rc; /* Only its row can say that it is gone. */
    s->entry[at] = record_copy(&s->arena, &entry.base);
    return s->entry[at] ? 0 : -ENOMEM;
}

/* The second attempt finds out whether the version was deleted or replaced while its bytes were read. In a cut, only
 * a write that was under way at the cut's moment can do that. */
WAITS static void save_job(void *arg, uint32_t at)
{
    struct saving *s = arg;
    struct error why = {0}, err = {0};
    struct slice name = s->batch.items[at].name;
    int rc = -EAGAIN;

    if (s->saver->left_out.size && slice_starts(name, s->saver->left_out))
        return;
    for (int tries = 0; tries < 2 && rc && rc != -ENOENT && s->series.rc == 0; tries++) {
        struct arena arena;

        arena_init(&arena, SERIES_ARENA);
        rc = save_version(s, at, &arena, &why);
        arena_done(&arena);
    }
    if (rc && rc != -ENOENT) {
        error_set(&err, rc, "%.*s: %s", (int)(name.size < NAME_SHOWN ? name.size : NAME_SHOWN),
                  (const char *)name.data, why.text[0] ? why.text : error_text(rc));
        series_note(&s->series, rc, &err);
    }
}

/* --- Pages. --- */

WAITS static int end_page(struct saving *s, struct error *err)
{
    uint8_t id[BUCKET_ID_BYTES];

    if (s->page.failed)
        return error_set(err, -ENOMEM, "out of memory");
    if (s->page.size == 0)
        return 0;
    int rc = save_record(s, text_slice(&s->page), id, err);
    text_add(&s->page_ids, slice_of(id, sizeof id));
    s->page.size = 0;
    return rc;
}

/* Packed messages that follow each other are one message with all their versions. */
WAITS static int add_to_page(struct saving *s, Rs__BucketVersion *entry, struct error *err)
{
    Rs__BucketPage page = RS__BUCKET_PAGE__INIT;
    struct slice name = pb_slice(entry->name);

    entry->older = slice_equal(name, slice_of(s->last, s->last_size));
    s->last_size = name.size;
    slice_put(s->last, name);
    page.n_versions = 1;
    page.versions = &entry;
    struct slice packed = record_pack(&s->arena, &page.base);
    if (packed.data == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    bool begins =
        s->page.size > PAGE_BYTES || (!entry->older && XXH3_64bits(name.data, name.size) % PAGE_NAMES == 0);
    int rc = begins ? end_page(s, err) : 0;
    text_add(&s->page, packed);
    s->saved->versions++;
    s->saved->bytes += entry->size;
    return rc;
}

WAITS static int save_batch(struct saving *s, struct error *err)
{
    assert(s->batch.count <= BATCH);
    memset(s->entry, 0, sizeof s->entry);
    int rc = series_each(&s->series, s->batch.count, save_job, s, err);

    for (uint32_t i = 0; rc == 0 && i < s->batch.count; i++)
        rc = s->entry[i] ? add_to_page(s, s->entry[i], err) : 0;
    return rc;
}

WAITS static int check_cut(struct saving *s)
{
    if (s->container.cut == 0)
        return 0;
    if (!s->saver->may_cut(s->saver->ctx)) /* An older node has joined, whose writes keep nothing. */
        return -ESTALE;
    return container_cut_check(s->series.of->objects, &s->container);
}

static bool ends_walk(int rc)
{
    return rc == -ESTALE || rc == -E_CONFLICT || rc == -ECANCELED;
}

/* A check during the walk only saves work, so it may stay without an answer. */
WAITS static int poll_cut(struct saving *s)
{
    int rc = check_cut(s);

    return ends_walk(rc) ? rc : 0;
}

/* The whole walk is lost unless this check succeeds. */
WAITS static int confirm_cut(struct saving *s)
{
    for (int tries = 1;; tries++) {
        int rc = check_cut(s);

        if (rc == 0 || ends_walk(rc) || tries == CHECK_TRIES)
            return rc;
        if (task_sleep(WATCH_MS * NS_PER_MS))
            return -ECANCELED;
    }
}

WAITS static int walk(struct saving *s, struct error *err)
{
    struct version_range range = {.limit = BATCH};
    uint8_t after[OBJECT_NAME_MAX];
    int rc = 0;

    do {
        arena_reset(&s->arena);
        rc = object_list_versions(s->series.of->objects, &s->container, &range,
                                  s->container.cut ? TASK_FOREVER : series_deadline(&s->series), &s->arena,
                                  &s->batch, err);
        if (rc == 0)
            rc = poll_cut(s);
        if (rc == 0)
            rc = save_batch(s, err);
        if (rc == 0 && s->batch.more && s->batch.count == 0)
            rc = error_set(err, -E_UNAVAILABLE, "the listing of its versions does not advance");
        if (rc || !s->batch.more)
            break;
        const struct version_item *last = &s->batch.items[s->batch.count - 1];
        slice_put(after, last->name);
        range.after = slice_of(after, last->name.size);
        range.after_version_given = true;
        range.after_version = replica_ref(last->meta);
        range.after_version.null_version =
            false; /* Its key keeps its place, also if it is deleted meanwhile. */
    } while (true);
    return rc ? rc : end_page(s, err);
}

WAITS static int save_snapshot(struct saving *s, struct error *err)
{
    Rs__BucketSnapshot snapshot = RS__BUCKET_SNAPSHOT__INIT;

    arena_reset(&s->arena);
    snapshot.config = pb_data(record_pack(&s->arena, &s->container.config->base));
    snapshot.policy = arena_str(&s->arena, slice_str(policy_current(s->container.data_policy)->name));
    snapshot.n_pages = s->page_ids.size / BUCKET_ID_BYTES;
    snapshot.pages = arena_array(&s->arena, ProtobufCBinaryData, snapshot.n_pages + 1);
    if (s->page_ids.failed || !snapshot.config.data || !snapshot.policy || !snapshot.pages)
        return error_set(err, -ENOMEM, "out of memory");
    for (size_t i = 0; i < snapshot.n_pages; i++)
        snapshot.pages[i] = pb_data(slice_of(s->page_ids.data + i * BUCKET_ID_BYTES, BUCKET_ID_BYTES));
    struct slice packed = record_pack(&s->arena, &snapshot.base);
    return packed.data ? save_record(s, packed, s->saved->id, err) : error_set(err, -ENOMEM, "out of memory");
}

/* --- The cut. --- */

/* A task of its own, because the walk may wait for the target for longer than the cut's lease. */
WAITS static void watch_walk(void *arg)
{
    struct saving *s = arg;
    struct object_service *objects = s->series.of->objects;
    int64_t renewed_at = env_wall(s->series.env);
    struct error err = {0};
    int rc = 0;

    task_set_class(FLOW_INTERACTIVE);
    while (rc != -ESTALE && rc != -E_CONFLICT) {
        if (task_sleep(WATCH_MS * NS_PER_MS))
            return;
        s->unwanted = !s->saver->is_wanted(s->saver->ctx, s->series.of->record);
        if (s->unwanted)
            break;
        int64_t now = env_wall(s->series.env);
        if (s->container.cut == 0 || llabs(now - renewed_at) < RENEW_S * NS_PER_S)
            continue;
        rc = container_cut_renew(objects, &s->container);
        if (rc == 0)
            renewed_at = now;
    }
    series_note(&s->series, error_set(&err, -ESTALE, "its cut has ended"), &err);
    container_cut_end(objects, &s->container);
}

WAITS static int walk_watched(struct saving *s, struct error *err)
{
    struct task_group watcher;

    task_group_init(&watcher, s->series.env->sched);
    int rc = task_spawn(s->series.env->sched, &watcher, "bucket-cut", watch_walk, s);
    if (rc == 0)
        rc = walk(s, err);
    task_group_close(&watcher);
    if (s->unwanted)
        return -ECANCELED;
    if (rc == 0)
        return confirm_cut(s);
    int ended = poll_cut(s); /* A cut that has ended also explains missing bytes. */
    return ended ? ended : rc;
}

WAITS static int walk_cut(struct saving *s, int broken_cuts, struct error *err)
{
    struct object_service *objects = s->series.of->objects;
    int64_t pause_ms = CUT_PAUSE_MS;
    int rc = 0;

    for (int i = 0; i < broken_cuts; i++)
        pause_ms *= CUT_PAUSE_GROWTH;
    s->saved->cuts_broke = broken_cuts == CUT_TRIES;
    s->saved->consistent = !s->saved->cuts_broke && s->saver->may_cut(s->saver->ctx);
    if (s->saved->consistent && !named_mutant("bucket-walked-live"))
        rc = container_cut_begin(objects, &s->container, pause_ms, &s->cut_arena);
    if (rc == 0)
        rc = walk_watched(s, err);
    container_cut_end(objects, &s->container);
    return rc;
}

WAITS static int try_save(const struct bucket_series *series, struct container *container,
                          const struct bucket_saver *saver, int broken_cuts, struct bucket_saved *ret,
                          struct error *err)
{
    struct saving s = {.container = *container,
                       .saver = saver,
                       .saved = ret,
                       .page.limit = SERIES_PLAIN_MAX,
                       .page_ids.limit = SERIES_PLAIN_MAX};

    *ret = (struct bucket_saved){0};
    for (size_t i = 0; i < series->record->n_snapshots; i++)
        s.any_damaged |= series->record->snapshots[i]->damaged_at != 0;
    s.container.shard.config = (struct ballot){0, 0};
    arena_init(&s.arena, SERIES_ARENA);
    arena_init(&s.cut_arena, ARENA_LIMIT_DEFAULT);
    int rc = series_open(&s.series, series, err);
    if (rc == 0)
        rc = series_list(&s.series, (uint64_t)series->record->saved_at, err);
    ret->oldest_us = s.series.oldest_us;
    if (rc == 0 && s.any_damaged)
        trust_newest(&s);
    if (rc == 0)
        rc = walk_cut(&s, broken_cuts, err);
    if (rc == 0)
        rc = save_snapshot(&s, err);
    series_close(&s.series);
    arena_done(&s.arena);
    arena_done(&s.cut_arena);
    text_done(&s.page);
    text_done(&s.page_ids);
    return rc;
}

int bucket_backup_save(const struct bucket_series *series, struct container *container,
                       const struct bucket_saver *saver, struct bucket_saved *ret, struct error *err)
{
    for (int broken_cuts = 0;; broken_cuts++) {
        struct error why = {0};
        int rc = try_save(series, container, saver, broken_cuts, ret, &why);

        if (rc == 0)
            return 0;
        if (rc != -ESTALE || broken_cuts == CUT_TRIES)
            return error_set(err, rc, "%s", why.text[0] ? why.text : error_text(rc));
    }
}
