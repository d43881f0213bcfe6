/* proxy/backup/bucket/series.c - see series.h. */
#include "proxy/backup/bucket/series.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/hex.h"
#include "base/task_each.h"
#include "base/text.h"
#include "control/job_lock.h"
#include "control/recovery_key.h"
#include "identity/aws_signature.h"

#define MAGIC "RSBUCKT1"

enum {
    MAGIC_BYTES = sizeof MAGIC - 1,
    HEAD_BYTES = MAGIC_BYTES + CRYPT_SALT_BYTES,
    ON_LOOP_MAX = 32 * 1024,     /* Bytes that are sealed or opened without a worker. */
    LISTING_OBJECTS = 64 * 1024, /* Under one prefix, at most about. */
    PROBES_MAX = 60,
    PROBE_PAUSE_MS = 1000
};

/* --- Names. --- */

void bucket_series_derive(const struct recovery_sealer *sealer, const uint8_t container[SHARD_ID_BYTES],
                          const char *target, uint32_t generation, uint8_t ret_key[BUCKET_KEY_BYTES],
                          char ret_id[BUCKET_SERIES_TEXT_MAX])
{
    char hex[2 * SHARD_ID_BYTES + 1], suffix[sizeof " 4294967295"] = "";
    char text[sizeof "bucket-backup  " + sizeof hex + TARGET_NAME_MAX + sizeof suffix];
    uint8_t digest[SHA256_BYTES];

    hex_encode(hex, container, SHARD_ID_BYTES);
    if (generation)
        snprintf(suffix, sizeof suffix, " %u", generation);
    snprintf(text, sizeof text, "bucket-backup %s %s%s", hex, target, suffix);
    hmac_sha256(slice_of(sealer->auth_key, sizeof sealer->auth_key), slice_str(text), ret_key);
    hmac_sha256(slice_of(ret_key, BUCKET_KEY_BYTES), SLICE("series"), digest);
    hex_encode(ret_id, digest, BUCKET_ID_BYTES);
}

/* IDs are public, so they are made with another key than those that seal. */
void series_id(const struct series *s, struct slice contents, uint8_t ret_id[BUCKET_ID_BYTES])
{
    uint8_t digest[SHA256_BYTES];

    hmac_sha256(slice_of(s->id_key.bytes, sizeof s->id_key.bytes), contents, digest);
    memcpy(ret_id, digest, BUCKET_ID_BYTES);
}

Rs__BucketData series_data_of(const Rs__BucketVersion *version)
{
    Rs__BucketData data = RS__BUCKET_DATA__INIT;

    data.id = version->chunks;
    data.size = version->chunks.len ? version->size : 0;
    return version->pack ? *version->pack : data;
}

uint64_t series_data_object(const struct series *s, const Rs__BucketData *data, uint64_t number,
                            uint8_t ret_id[BUCKET_ID_BYTES])
{
    uint8_t text[1 + BUCKET_ID_BYTES + 8] = {0}; /* No record begins with a zero. */
    uint64_t left = data->size - number * CHUNK_BYTES;

    slice_put(text + 1,
              slice_of(data->id.data, data->id.len < BUCKET_ID_BYTES ? data->id.len : BUCKET_ID_BYTES));
    put_u64be(text + 1 + BUCKET_ID_BYTES, number);
    if (data->is_pack)
        memcpy(ret_id, text + 1, BUCKET_ID_BYTES);
    else
        series_id(s, slice_of(text, sizeof text), ret_id);
    return left < CHUNK_BYTES ? left : CHUNK_BYTES;
}

bool series_page_has_data(const Rs__BucketChild *page, ProtobufCBinaryData id)
{
    for (size_t i = page->n_data; i--;)
        if (slice_equal(pb_slice(page->data[i]->id), pb_slice(id)))
            return true;
    return false;
}

void series_key(const struct series *s, const uint8_t id[BUCKET_ID_BYTES], char ret[SERIES_KEY_MAX])
{
    char hex[BUCKET_SERIES_TEXT_MAX];

    hex_encode(hex, id, BUCKET_ID_BYTES);
    snprintf(ret, SERIES_KEY_MAX, "%s%.32s/%s", s->folder, s->of->record->id, hex);
}

/* --- Workers. --- */

int series_open(struct series *s, const struct bucket_series *of, struct error *err)
{
    *s = (struct series){.of = of,
                         .folder = SERIES_PREFIX,
                         .env = of->objects ? object_service_env(of->objects) : targets_env(of->targets)};
    if (of->record->key.len != BUCKET_KEY_BYTES || of->record->container.len != SHARD_ID_BYTES)
        return error_set(err, -E_CORRUPT, "the record of the bucket's backups is damaged");
    memcpy(s->key.bytes, of->record->key.data, BUCKET_KEY_BYTES);
    hmac_sha256(pb_slice(of->record->key), SLICE("ids"), s->id_key.bytes);
    s->pool = target_pool_new(of->targets, s->env, of->record->target);
    return s->pool ? 0 : error_set(err, -ENOMEM, "out of memory");
}

void series_close(struct series *s)
{
    s->pool = target_pool_free(s->pool);
    crypt_wipe(&s->id_key);
    crypt_wipe(&s->key);
}

int64_t series_deadline(const struct series *s)
{
    return env_now(s->env) + SERIES_STEP_MS * NS_PER_MS;
}

void series_keep_error(struct series *s, int rc, const struct error *err)
{
    if (rc && s->rc == 0)
        s->rc = error_set(&s->err, rc, "%s", err->text[0] ? err->text : error_text(rc));
}

int series_result(const struct series *s, struct error *err)
{
    if (task_cancelled())
        return -ECANCELED;
    return s->rc ? error_set(err, s->rc, "%s", s->err.text) : 0;
}

int series_each(struct series *s, uint32_t count, uint32_t width, void (*job)(void *arg, uint32_t at),
                void *arg, struct error *err)
{
    task_each(s->env->sched, "bucket-backup", count, width, job, arg);
    return series_result(s, err);
}

int series_step(struct series *s, size_t bytes, transfer_step *step, void *arg, struct error *err)
{
    struct transfer transfer;

    transfer_init(&transfer, s->env, s->pool);
    return transfer_finish(&transfer, transfer_start(&transfer, bytes, step, arg, err), err);
}

/* After a pause of the process, its tasks run before the lock's keeper has noticed the loss. */
int series_take(struct series *s, struct target_client **ret, struct error *err)
{
    if (s->of->lock && env_now(s->env) >= job_lock_held_until(s->of->lock))
        return error_set(err, -E_FENCED, "this proxy has lost the lock of the bucket's backups");
    return target_pool_take(s->pool, ret, err);
}

void series_give(struct series *s, struct target_client *client)
{
    if (client)
        target_pool_give(s->pool, client, 0, NULL);
}

/* --- Objects. --- */

struct crypting {
    struct crypt_key key;
    struct slice id, in;
    uint8_t *out;
    bool seals;
    int rc;
};

static void crypt_work(void *arg)
{
    static const uint8_t nonce[CRYPT_NONCE_BYTES]; /* The key seals nothing else. */
    struct crypting *c = arg;

    c->rc = c->seals ? crypt_box(&c->key, nonce, c->id, c->in, c->out)
                     : crypt_unbox(&c->key, c->id, c->in, c->out);
}

WAITS static int run_crypt(const struct series *s, const uint8_t *salt, struct crypting *c)
{
    int rc = crypt_derive(&s->key, slice_of(salt, CRYPT_SALT_BYTES), &c->key);

    if (rc == 0 && c->in.size > ON_LOOP_MAX)
        rc = env_work(s->env, WORK_CPU, crypt_work, c);
    else if (rc == 0)
        crypt_work(c);
    crypt_wipe(&c->key);
    return rc ? rc : c->rc;
}

uint64_t series_sealed_size(uint64_t plain)
{
    return HEAD_BYTES + CRYPT_BOX_BYTES + plain;
}

int series_put_filled(struct series *s, const uint8_t id[BUCKET_ID_BYTES], size_t plain_size,
                      WAITS int (*fill)(void *arg, uint8_t *plain, struct error *err), void *arg,
                      struct error *err)
{
    size_t size = series_sealed_size(plain_size);
    struct target_client *client = NULL;
    char key[SERIES_KEY_MAX];

    if (plain_size > SERIES_PLAIN_MAX)
        return error_set(err, -E_LIMIT, "the list of the bucket's versions is too long");
    uint8_t *sealed = malloc(size);
    if (sealed == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    env_random(s->env, slice_put(sealed, SLICE(MAGIC)), CRYPT_SALT_BYTES);
    uint8_t *plain = sealed + HEAD_BYTES + CRYPT_NONCE_BYTES; /* It is sealed in place. */
    struct crypting c = {.id = slice_of(id, BUCKET_ID_BYTES),
                         .in = slice_of(plain, plain_size),
                         .out = sealed + HEAD_BYTES,
                         .seals = true};
    int rc = fill(arg, plain, err);
    if (rc == 0)
        rc = run_crypt(s, sealed + MAGIC_BYTES, &c);
    series_key(s, id, key);
    if (rc == 0)
        rc = series_take(s, &client, err);
    if (rc == 0)
        rc = target_put(client, key, slice_of(sealed, size), err);
    if (rc == 0)
        rc = target_confirm(client, key, size, err);
    series_give(s, client);
    free(sealed);
    return rc == -ENOENT ? -E_UNAVAILABLE : rc;
}

static int fill_copy(void *bytes, uint8_t *plain, struct error *err)
{
    (void)err;
    slice_put(plain, *(const struct slice *)bytes);
    return 0;
}

int series_put(struct series *s, const uint8_t id[BUCKET_ID_BYTES], struct slice plain, struct error *err)
{
    return series_put_filled(s, id, plain.size, fill_copy, &plain, err);
}

int series_probe(struct series *s, const uint8_t id[BUCKET_ID_BYTES], uint64_t size, struct error *err)
{
    struct target_answer answer;
    struct error why = {0};
    char key[SERIES_KEY_MAX];
    int64_t written_s = 0;
    uint64_t found = 0;
    struct arena arena;

    series_key(s, id, key);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = target_pool_call(s->pool, &(struct target_call){.method = "HEAD", .key = slice_str(key)}, &arena,
                              &answer, &why);
    if (rc == 0 && !slice_u64(slice_str(target_answer_header(&answer, "content-length")), &found))
        rc = -ENOENT;
    if (rc == 0 && target_answer_shows_archive(&answer, &arena))
        rc = -ENOENT; /* A new backup must not build on it. */
    if (rc == 0 && http_date_parse(slice_str(target_answer_header(&answer, "last-modified")), &written_s) &&
        written_s > 0) {
        uint64_t written_us = (uint64_t)written_s * (NS_PER_S / NS_PER_US);

        s->oldest_us = s->oldest_us && s->oldest_us < written_us ? s->oldest_us : written_us;
    }
    arena_done(&arena);
    if (rc == -ENOENT ||
        rc == -E_FORBIDDEN) /* The answer to a HEAD gives no reason, and that to the PUT will. */
        return -ENOENT;
    if (rc)
        return error_set(err, rc, "%s", why.text[0] ? why.text : error_text(rc));
    return found == series_sealed_size(size) ? 0 : -E_CORRUPT;
}

int series_find(struct series *s, const uint8_t id[BUCKET_ID_BYTES], uint64_t *ret_size, struct error *err)
{
    struct target_client *client = NULL;
    struct target_answer answer;
    char key[SERIES_KEY_MAX];
    struct arena arena;
    int rc = series_take(s, &client, err);

    if (rc)
        return rc;
    series_key(s, id, key);
    arena_init(&arena, SERIES_ARENA);
    rc = target_head(client, key, &arena, &answer, ret_size, err);
    arena_done(&arena);
    series_give(s, client);
    return rc;
}

/* The lock's next holder may build on the object, so the request is not retried after the lease. */
int series_delete(struct series *s, const uint8_t id[BUCKET_ID_BYTES], struct error *err)
{
    struct target_client *client = NULL;
    struct target_answer answer;
    char key[SERIES_KEY_MAX];
    struct arena arena;
    int rc = series_take(s, &client, err);

    assert(s->of->lock);
    if (rc)
        return rc;
    series_key(s, id, key);
    const struct target_call call = {
        .method = "DELETE", .key = slice_str(key), .deadline = job_lock_held_until(s->of->lock)};
    arena_init(&arena, SERIES_ARENA);
    rc = target_call(client, &call, &arena, &answer, err);
    arena_done(&arena);
    series_give(s, client);
    return rc == -ENOENT ? 0 : rc;
}

WAITS static int read_object(struct series *s, const uint8_t id[BUCKET_ID_BYTES], struct arena *arena,
                             struct slice *ret_plain, struct error *err)
{
    struct target_client *client = NULL;
    struct slice sealed = SLICE_NONE;
    char key[SERIES_KEY_MAX];
    int rc = series_take(s, &client, err);

    series_key(s, id, key);
    if (rc == 0)
        rc = target_get(client, key, series_sealed_size(SERIES_PLAIN_MAX), arena, &sealed, err);
    series_give(s, client);
    if (rc == -ENOENT)
        return error_set(err, -E_CORRUPT, "the target has no object %s", key);
    if (rc && rc != -E_LIMIT)
        return rc;
    if (rc || sealed.size < series_sealed_size(0) || !slice_starts(sealed, SLICE(MAGIC)))
        return error_set(err, -E_CORRUPT, "the object %s is damaged", key);
    size_t size = sealed.size - series_sealed_size(0);
    struct crypting c = {.id = slice_of(id, BUCKET_ID_BYTES),
                         .in = slice_from(sealed, HEAD_BYTES),
                         .out = (uint8_t *)sealed.data + HEAD_BYTES + CRYPT_NONCE_BYTES};
    rc = run_crypt(s, sealed.data + MAGIC_BYTES, &c);
    s->read_bytes += sealed.size;
    *ret_plain = slice_of(c.out, size);
    return rc == -E_UNAUTHORIZED ? error_set(err, -E_CORRUPT, "the object %s is damaged", key) : rc;
}

/* While an intact object reads as damaged, the target's answers say nothing about the backup. */
WAITS static int await_right_answers(struct series *s, struct arena *scratch, struct error *err)
{
    uint8_t id[BUCKET_ID_BYTES];
    struct slice plain;

    if (s->probe_size == 0)
        return 0;
    memcpy(id, s->probe, sizeof id);
    for (int i = 0; i < PROBES_MAX; i++) {
        arena_reset(scratch);
        int rc = read_object(s, id, scratch, &plain, err);
        if (rc != -E_CORRUPT || (rc = task_sleep(PROBE_PAUSE_MS * NS_PER_MS)) != 0)
            return rc;
    }
    return error_set(err, -E_UNAVAILABLE, "the target answers with wrong bytes");
}

WAITS static int reread_object(struct series *s, const uint8_t id[BUCKET_ID_BYTES], struct arena *arena,
                               struct slice *ret_plain, struct error *err)
{
    struct slice plain = SLICE_NONE;
    struct arena scratch;
    int rc;

    arena_init(&scratch, SERIES_ARENA);
    do {
        rc = await_right_answers(s, &scratch, err);
        arena_reset(&scratch);
        if (rc == 0)
            rc = read_object(s, id, &scratch, &plain, err);
    } while (rc == -E_CORRUPT && target_pool_await_reread(s->pool, &s->reread_until));
    if (rc == 0) {
        s->reread_until = 0;
        *ret_plain = arena_dup(arena, plain);
        rc = ret_plain->data ? 0 : error_set(err, -ENOMEM, "out of memory");
    }
    arena_done(&scratch);
    return task_cancelled() ? -ECANCELED : rc;
}

int series_get(struct series *s, const uint8_t id[BUCKET_ID_BYTES], struct arena *arena,
               struct slice *ret_plain, struct error *err)
{
    int rc = read_object(s, id, arena, ret_plain, err);

    if (rc == -E_CORRUPT && s->rereads)
        rc = reread_object(s, id, arena, ret_plain, err);
    if (rc == 0 && (s->probe_size == 0 || series_sealed_size(ret_plain->size) < s->probe_size)) {
        memcpy(s->probe, id, sizeof s->probe);
        s->probe_size = series_sealed_size(ret_plain->size);
    }
    return rc;
}

int series_get_record(struct series *s, ProtobufCBinaryData id, const ProtobufCMessageDescriptor *type,
                      struct arena *arena, void *ret_record, struct error *err)
{
    struct slice plain = SLICE_NONE;

    if (id.len != BUCKET_ID_BYTES)
        return error_set(err, -E_CORRUPT, "the ID of an object is damaged");
    int rc = series_get(s, id.data, arena, &plain, err);
    if (rc)
        return rc;
    void *record = record_unpack(arena, type, plain); /* It is authentic, so only memory can be lacking. */
    memcpy(ret_record, &record, sizeof record);
    return record ? 0 : error_set(err, -ENOMEM, "out of memory");
}

/* --- The listing. --- */

bool id_range_has(struct id_range range, const uint8_t id[BUCKET_ID_BYTES])
{
    return get_u16be(id) >= range.from && get_u16be(id) < range.to;
}

/* A snapshot of release 0.4 has no count. */
struct series_objects series_count_objects(const Rs__ProtectedBucket *record)
{
    struct series_objects count = {0};

    for (size_t i = 0; i < record->n_snapshots; i++) {
        const Rs__BucketSnapshotRef *ref = record->snapshots[i];
        uint64_t objects = ref->objects ? ref->objects : ref->versions + ref->bytes / CHUNK_BYTES;

        count.largest = objects > count.largest ? objects : count.largest;
        count.sum += objects;
    }
    return count;
}

static void next_prefix(struct id_range *range, uint64_t objects, char ret[ID_PREFIX_MAX])
{
    uint32_t width = ID_RANGE_END;
    int digits = 0;

    while (range->from % width || range->from + width > range->to ||
           (width > 1 && objects / (ID_RANGE_END / width) > LISTING_OBJECTS)) {
        width /= 16;
        digits++;
    }
    snprintf(ret, ID_PREFIX_MAX, "%04x", (uint16_t)range->from);
    ret[digits] = '\0';
    range->from += width;
}

void id_range_take_prefixes(struct id_range *range, uint64_t objects, struct id_prefixes *ret)
{
    assert(range->from < range->to);
    for (ret->count = 0; ret->count < LISTINGS_AT_ONCE && range->from < range->to; ret->count++)
        next_prefix(range, objects, ret->prefix[ret->count]);
}

struct listing {
    struct series *series;
    struct id_range range;
    struct id_prefixes prefixes;
    series_visit *visit;
    void *ctx;
};

WAITS static int visit_entry(void *ctx, const struct target_entry *entry, struct error *err)
{
    const struct listing *l = ctx;
    const char *slash = strrchr(entry->key, '/');
    uint8_t id[BUCKET_ID_BYTES];

    if (l->series->rc)
        return series_result(l->series, err);
    if (slash == NULL || !hex_decode_lower(id, sizeof id, slice_str(slash + 1)) ||
        !id_range_has(l->range, id))
        return 0;
    return l->visit(l->ctx, id, entry, err);
}

WAITS static void list_prefix(void *arg, uint32_t at)
{
    struct listing *l = arg;
    struct series *s = l->series;
    struct target_client *client = NULL;
    char prefix[SERIES_KEY_MAX];
    struct error err = {0};
    int rc = series_take(s, &client, &err);

    snprintf(prefix, sizeof prefix, "%s%.32s/%s", s->folder, s->of->record->id, l->prefixes.prefix[at]);
    if (rc == 0)
        rc = target_list(client, prefix, false, visit_entry, l, &err);
    series_give(s, client);
    series_keep_error(s, rc == -ENOENT ? -E_UNAVAILABLE : rc, &err);
}

int series_list_some(struct series *s, struct id_range *range, series_visit *visit, void *ctx,
                     struct error *err)
{
    struct listing listing = {.series = s, .range = *range, .visit = visit, .ctx = ctx};

    id_range_take_prefixes(range, series_count_objects(s->of->record).largest, &listing.prefixes);
    listing.range.to = range->from;
    return series_each(s, listing.prefixes.count, listing.prefixes.count, list_prefix, &listing, err);
}
