/* tools/sim/s3_common.c - see s3_common.h. */
#include "tools/sim/s3_common.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "proxy/object/share.h"

COUNTER(sim_s3_bodies, "Simulator: bodies of S3 objects read back whole and compared.");

COUNTER(sim_s3_moved, "Simulator: versions of objects moved to another storage class.");

static const struct slice account = SLICE("acc");

struct s3_value *s3_value_of(struct s3_values *v, uint64_t id)
{
    if (id >= v->capacity) {
        uint64_t capacity = v->capacity ? v->capacity : 256;

        while (capacity <= id)
            capacity *= 2;
        v->of = realloc(v->of, capacity * sizeof *v->of);
        assert(v->of);
        memset(v->of + v->capacity, 0, (capacity - v->capacity) * sizeof *v->of);
        v->capacity = capacity;
    }
    return &v->of[id];
}

void s3_workload_free(struct run *run)
{
    struct s3_values *values = run->workload;

    if (values)
        free(values->of);
    free(values);
}

void s3_fill(uint64_t id, uint64_t offset, uint8_t *to, size_t size)
{
    for (size_t i = 0; i < size;) {
        uint64_t at = offset + i, word = (at / 8 + 1) * UINT64_C(0x9E3779B97F4A7C15) ^ id * UINT64_C(0xD6E8FEB86659FD93);
        size_t   within = at % 8, n = 8 - within < size - i ? 8 - within : size - i;

        word ^= word >> 29;
        memcpy(to + i, (uint8_t *)&word + within, n);
        i += n;
    }
}

/* --- Operations. --- */

WAITS int s3_go(struct s3_going *g, struct run *run, struct life *life, struct s3_values *values,
                const char *container, uint32_t key)
{
    *g = (struct s3_going) { .run = run, .life = life, .values = values, .container_name = slice_str(container),
                             .deadline = env_now(&life->env.env) + S3_STEP_MS * NS_PER_MS };
    g->name = slice_of(g->text, (size_t)snprintf(g->text, sizeof g->text, "key-%04u", key));
    arena_init(&g->arena, 32 * 1024 * 1024);
    return container_open(life->objects, account, g->container_name, false, g->deadline, &g->container, NULL);
}

void s3_going_ends(struct s3_going *g)
{
    container_unref(g->container);
    arena_done(&g->arena);
}

WAITS int s3_reopen(struct s3_going *g)
{
    if (g->container)
        container_forget(g->life->objects, g->container);
    g->container = container_unref(g->container);
    return container_open(g->life->objects, account, g->container_name, false, g->deadline, &g->container, NULL);
}

enum history_outcome s3_outcome(int rc)
{
    return rc == 0 ? HISTORY_OK : rc == -E_CONDITION ? HISTORY_REFUSED : rc == -E_UNAVAILABLE ? HISTORY_NEVER
                                                                                              : HISTORY_OPEN;
}

/* --- Values. --- */

uint64_t s3_id_of(struct run *run, const Rs__ObjectMeta *meta)
{
    char     text[24];
    uint64_t id;

    if (!meta || meta->content_type.len == 0 || meta->content_type.len >= sizeof text) {
        sim_fail(&run->cluster.sim, "an object has no content type");
        return 0;
    }
    memcpy(text, meta->content_type.data, meta->content_type.len);
    text[meta->content_type.len] = 0;
    id = strtoull(text, NULL, 10);
    if (id == 0 || id > run->history.values)
        sim_fail(&run->cluster.sim, "an object has the unknown content type '%s'", text);
    return id;
}

void s3_set_id(Rs__ObjectMeta *meta, uint64_t id, char text[24])
{
    meta->content_type.len = (size_t)snprintf(text, 24, "%llu", (unsigned long long)id);
    meta->content_type.data = (uint8_t *)text;
}

void s3_note_tag(struct s3_values *values, uint64_t id, const Rs__ObjectMeta *meta)
{
    struct s3_value *value = s3_value_of(values, id);
    struct slice     tag;
    char             hex[33];

    object_etag(meta, hex, &tag);
    if (tag.size < sizeof value->etag) {
        memcpy(value->etag, tag.data, tag.size);
        value->etag[tag.size] = 0;
    }
}

uint64_t s3_random_size(struct run *run)
{
    static const uint64_t sizes[] = { 0, 1, 100, ROW_INLINE_MAX, ROW_INLINE_MAX + 1, 70000 };

    return rng_chance(run_rng(run), 1, 2) ? rng_below(run_rng(run), 20000)
                                          : sizes[rng_below(run_rng(run), sizeof sizes / sizeof *sizes)];
}

bool s3_matches(uint64_t id, uint64_t offset, struct slice bytes)
{
    uint8_t expected[4096];

    for (size_t at = 0; at < bytes.size; at += sizeof expected) {
        size_t n = bytes.size - at < sizeof expected ? bytes.size - at : sizeof expected;

        s3_fill(id, offset + at, expected, n);
        if (memcmp(expected, bytes.data + at, n) != 0)
            return false;
    }
    return true;
}

WAITS int s3_check_body(struct s3_going *g, const struct object *object, uint64_t id)
{
    const struct s3_value value = *s3_value_of(g->values, id);
    struct object_body    body = { 0 };
    struct slice          bytes = SLICE_NONE;
    uint64_t              done = 0;
    int                   rc;

    if (object->size != value.size)
        sim_fail(&g->run->cluster.sim, "value %llu has %llu bytes, not %llu", (unsigned long long)id,
                 (unsigned long long)object->size, (unsigned long long)value.size);
    rc = object_body_open(g->life->objects, object, 0, object->size, g->deadline, &body, NULL);
    while (rc == 0) {
        rc = object_body_next(&body, &bytes, NULL);
        if (rc < 0 || bytes.size == 0)
            break;
        if (bytes.size > value.size - done || !s3_matches(value.bytes, done, bytes))
            sim_fail(&g->run->cluster.sim, "value %llu: wrong bytes at %llu of %llu", (unsigned long long)id,
                     (unsigned long long)done, (unsigned long long)value.size);
        if (sim_failed(&g->run->cluster.sim))
            rc = -E_CORRUPT;
        done += bytes.size;
    }
    object_body_close(&body);
    if (rc == 0 && done != value.size)
        sim_fail(&g->run->cluster.sim, "value %llu: only %llu bytes of %llu came", (unsigned long long)id,
                 (unsigned long long)done, (unsigned long long)value.size);
    if (rc == 0)
        counter_inc(sim_s3_bodies);
    else
        sim_note(&g->run->cluster.sim, "  value %llu can't be read: %s", (unsigned long long)id, error_name(rc));
    return rc;
}

WAITS int s3_send(struct run *run, struct object_put *put, uint64_t id, uint64_t offset, uint64_t size, struct error *err)
{
    uint64_t done = 0;
    int      rc = 0;

    while (rc == 0 && done < size) {
        uint8_t *to;
        size_t   room, n;

        rc = object_put_room(put, &to, &room, err);
        if (rc < 0)
            break;
        n = size - done < room ? size - done : room;
        /* As from a socket: in pieces. */
        if (rng_chance(run_rng(run), 1, 3))
            n = 1 + rng_below(run_rng(run), n);
        s3_fill(id, offset + done, to, n);
        rc = object_put_filled(put, n, err);
        done += n;
    }
    return rc == 0 ? object_put_end(put, err) : rc;
}

/* --- Storage classes. --- */

struct slice s3_random_class(struct run *run, Rs__ObjectMeta *meta)
{
    uint32_t     which = (uint32_t)rng_below(run_rng(run), run->cluster.policies + 2);
    struct slice name = which < run->cluster.policies ? slice_str(run->cluster.policy[which].name) : SLICE_NONE;

    meta->storage_class = (ProtobufCBinaryData) { name.size, (uint8_t *)(uintptr_t)name.data };
    return name;
}

WAITS void s3_move(struct s3_going *g, const struct version_ref *version)
{
    Rs__ObjectMeta     meta = RS__OBJECT_META__INIT;
    struct object_move move = { .storage_class = s3_random_class(g->run, &meta) };
    struct object      object;
    char               text[VERSION_TEXT_MAX + 1];
    int                rc = 0;

    S3_AGAIN(g, rc, object_read_version(g->life->objects, g->container, g->name, version, ROW_META, g->deadline, &g->arena, &object, NULL));
    if (rc)
        return;
    version_parse(version_text(object.meta, text), &move.version);
    move.modified_us = object.meta->modified_us;
    rc = object_move(g->life->objects, g->container, g->name, &move, g->deadline, NULL);
    if (rc == 0)
        counter_inc(sim_s3_moved);
    sim_note(&g->run->cluster.sim, "  moved to '%.*s': %s", SLICE_ARG(move.storage_class), error_name(rc));
}

/* --- What is left at rest. --- */

struct remains {
    struct s3_going    *g;
    struct version_page versions;
    struct row_page     uploads;
    uint64_t            bytes;       /* As they should count. */
    int                 strays;
};

static bool is_bin(ProtobufCBinaryData bin, const uint8_t *id)
{
    return bin.len == 16 && memcmp(bin.data, id, 16) == 0;
}

/* Does a version that is shown have this row, or these parts? */
static bool shown(const struct remains *r, char kind, struct slice object, const uint8_t *id)
{
    for (uint32_t i = 0; i < r->versions.count; i++) {
        const struct version_item *item = &r->versions.items[i];
        uint8_t                    key[VERSION_BYTES] = { 0 };

        if (kind != 'v' && is_bin(item->meta->upload, id))
            return true;
        if (item->meta->version.len)
            memcpy(key, item->meta->version.data, sizeof key);
        else
            put_u64be(key, item->meta->modified_us);
        for (int b = 0; b < VERSION_BYTES; b++)
            key[b] = (uint8_t)~key[b];
        if (kind == 'v' && slice_equal(item->name, object) && memcmp(key, id, sizeof key) == 0)
            return true;
    }
    for (uint32_t i = 0; kind == 'p' && i < r->uploads.count; i++)
        if (memcmp(r->uploads.entries[i].name.data + r->uploads.entries[i].name.size - 16, id, 16) == 0)
            return true;
    return false;
}

/* Hidden rows of a kind; see docs/formats/rows.md. */
static WAITS int look(struct remains *r, char kind, struct row_page *page)
{
    struct cluster  *cluster = &r->g->run->cluster;
    struct shard     shard = r->g->container->shard;
    uint8_t          prefix[2] = { 0, (uint8_t)kind };
    struct row_range range = { .limit = ROW_PAGE_MAX, .uncounted = true, .prefix = slice_of(prefix, 2) };
    int              rc;

    shard.ring = policy_row_replicas(r->g->container->policy) == 3 ? cluster->index3 : cluster->index5;
    rc = row_list(r->g->life->rows, &shard, &range, r->g->deadline, &r->g->arena, page, NULL);
    for (uint32_t i = 0; rc == 0 && i < page->count; i++) {
        struct slice   name = page->entries[i].name;
        const uint8_t *id = name.data + (kind == 'p' ? 2 : name.size - 16);
        bool           has = shown(r, kind, kind == 'p' ? SLICE_NONE : slice_of(name.data + 2, name.size - 19), id);

        if (kind == 'u')
            r->bytes += page->entries[i].value->size;
        if (kind == 'u' ? has : !has) {
            sim_note(&cluster->sim, "a row '%c' of %u bytes is left over", kind, (unsigned)page->entries[i].value->size);
            r->strays++;
        }
    }
    return rc;
}

static int change_nothing(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    (void)ctx; (void)arena; (void)meta; (void)expires_s;
    return -E_CONDITION;
}

/* A version whose deletion began and did not get to its end stays until somebody wants to change its name. */
static WAITS void end_deletion(struct s3_going *g, struct slice name)
{
    struct version_ref current = { .given = false };
    int                rc = 0;

    S3_AGAIN(g, rc, object_update_version(g->life->objects, g->container, name, &current, change_nothing, NULL, g->deadline,
                                          &g->arena, NULL, NULL));
}

/* A move that died has left parts beside the object's own. The next one frees them, as the next pass of a lifecycle rule. */
static WAITS void move_again(struct s3_going *g, const struct version_page *page)
{
    for (uint32_t i = 0; i < page->count; i++) {
        struct version_ref version;
        char               text[VERSION_TEXT_MAX + 1];

        g->name = page->items[i].name;
        if (page->items[i].meta->upload.len && version_parse(version_text(page->items[i].meta, text), &version) == 0)
            s3_move(g, &version);
    }
}

WAITS int s3_strays(struct run *run, struct life *life, const char *container)
{
    struct version_range range = { .limit = LIST_LIMIT_MAX };
    struct s3_values     none = { 0 };
    struct shard_stats   stats = { 0 };
    struct row_page      page;
    struct s3_going      g;
    struct remains       r = { .g = &g };
    int                  strays, rc = s3_go(&g, run, life, &none, container, 0);

    S3_AGAIN(&g, rc, object_list_versions(life->objects, g.container, &range, g.deadline, &g.arena, &r.versions, NULL));
    for (uint32_t i = 0; rc == 0 && i < r.versions.count; i++) {
        const struct version_item *item = &r.versions.items[i];

        r.bytes += item->meta->kept_size ? item->meta->kept_size : item->stored;
        if (item->meta->dying) {
            end_deletion(&g, item->name);
            r.strays++;   /* To be looked at again. */
        }
    }
    if (rc == 0)
        rc = look(&r, 'u', &r.uploads);
    if (rc == 0)
        rc = look(&r, 'v', &page);
    strays = r.strays;
    if (rc == 0)
        rc = look(&r, 'p', &page);
    if (rc == 0 && r.strays > strays)
        move_again(&g, &r.versions);
    S3_AGAIN(&g, rc, container_stats(life->objects, g.container, g.deadline, &stats, NULL));
    if (rc == 0 && stats.bytes != r.bytes) {
        sim_note(&run->cluster.sim, "%s has %llu bytes, not %llu", container, (unsigned long long)stats.bytes,
                 (unsigned long long)r.bytes);
        r.strays++;
    }
    s3_going_ends(&g);
    return rc ? rc : r.strays;
}

/* --- Blobs. --- */

struct named {
    uint8_t (*id)[BLOB_ID_BYTES];
    uint32_t  count, capacity;
    uint8_t   last[BLOB_ID_BYTES];   /* Of the device at hand: a blob has several chunks. */
    int       unnamed;
};

static void add_blob(struct named *n, const Rs__Extent *extent)
{
    Rs__Extent blob;

    if (blob_is_span(extent) && blob_of_span(extent, &blob) == 0)
        extent = &blob;
    if (extent->group || extent->blob.len != BLOB_ID_BYTES)
        return;
    if (n->count == n->capacity) {
        n->capacity = n->capacity ? 2 * n->capacity : 256;
        n->id = realloc(n->id, n->capacity * sizeof *n->id);
        assert(n->id);
    }
    memcpy(n->id[n->count++], extent->blob.data, BLOB_ID_BYTES);
}

static WAITS int add_rows(struct named *n, struct run *run, struct life *life, const char *container)
{
    struct s3_values none = { 0 };
    struct row_range range = { .limit = ROW_PAGE_MAX, .uncounted = true };
    struct row_page  page = { .count = 0 };
    struct s3_going  g;
    int              rc = s3_go(&g, run, life, &none, container, 0);

    if (rc == 0) {
        struct shard shard = g.container->shard;

        shard.ring = policy_row_replicas(g.container->policy) == 3 ? run->cluster.index3 : run->cluster.index5;
        rc = row_list(life->rows, &shard, &range, g.deadline, &g.arena, &page, NULL);
    }
    for (uint32_t i = 0; rc == 0 && i < page.count; i++)
        for (size_t e = 0; rc == 0 && e < page.entries[i].value->n_extents; e++) {
            struct blob_share share = { .extents = page.entries[i].value->extents + e, .count = 1 };

            if (extent_is_copy(share.extents[0]))
                rc = share_read(life->objects, share.extents[0], g.deadline, &g.arena, &share, NULL);
            for (size_t b = 0; rc == 0 && b < share.count; b++)
                add_blob(n, share.extents[b]);
        }
    s3_going_ends(&g);
    return rc;
}

static bool look_for_blob(void *arg, struct slice key, struct slice value)
{
    struct named *n = arg;
    uint32_t      i = 0;

    (void)value;
    if (key.size < 1 + BLOB_ID_BYTES || memcmp(n->last, key.data + 1, BLOB_ID_BYTES) == 0)
        return true;
    memcpy(n->last, key.data + 1, BLOB_ID_BYTES);
    while (i < n->count && memcmp(n->id[i], n->last, BLOB_ID_BYTES) != 0)
        i++;
    n->unnamed += i == n->count;
    return true;
}

WAITS int s3_unnamed(struct run *run, struct life *life, const char *const *containers, uint32_t count)
{
    struct named n = { .id = NULL };
    int          rc = 0;

    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = add_rows(&n, run, life, containers[i]);
    for (uint32_t i = 1; rc == 0 && i <= run->scenario->options.nodes; i++) {
        const struct life *other = run->cluster.node[i].life;

        memset(n.last, 0, sizeof n.last);
        if (other && other->up && other->device->state == DEVICE_IN_SERVICE)
            rc = kv_scan(other->device->kv, SLICE("b"), SLICE("c"), false, look_for_blob, &n);
    }
    free(n.id);
    return rc ? rc : n.unnamed;
}
