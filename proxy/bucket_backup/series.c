/* proxy/bucket_backup/series.c - see series.h. */
#include "proxy/bucket_backup/series.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/hex.h"
#include "base/task_each.h"
#include "control/recovery_key.h"
#include "identity/aws_signature.h"

#define MAGIC "RSBUCKT1"

enum {
    MAGIC_BYTES = sizeof MAGIC - 1,
    HEAD_BYTES = MAGIC_BYTES + CRYPT_SALT_BYTES,
    ON_LOOP_MAX = 32 * 1024, /* Bytes that are sealed or opened without a worker. */
    LISTED_FIRST = 1024,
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
    uint8_t key[SHA256_BYTES], digest[SHA256_BYTES];

    hmac_sha256(slice_of(s->key.bytes, sizeof s->key.bytes), SLICE("ids"), key);
    hmac_sha256(slice_of(key, sizeof key), contents, digest);
    memcpy(ret_id, digest, BUCKET_ID_BYTES);
}

void series_chunk_id(const struct series *s, const Rs__BucketVersion *version, uint64_t number,
                     uint8_t ret_id[BUCKET_ID_BYTES])
{
    uint8_t text[1 + BUCKET_ID_BYTES + 8] = {0}; /* No record begins with a zero. */

    memcpy(text + 1, version->chunks.data,
           version->chunks.len < BUCKET_ID_BYTES ? version->chunks.len : BUCKET_ID_BYTES);
    put_u64be(text + 1 + BUCKET_ID_BYTES, number);
    series_id(s, slice_of(text, sizeof text), ret_id);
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
    s->pool = target_pool_new(of->targets, s->env, of->record->target);
    return s->pool ? 0 : error_set(err, -ENOMEM, "out of memory");
}

void series_close(struct series *s)
{
    s->pool = target_pool_free(s->pool);
    free(s->listed);
    crypt_wipe(&s->key);
}

int64_t series_deadline(const struct series *s)
{
    return env_now(s->env) + SERIES_STEP_MS * NS_PER_MS;
}

void series_note(struct series *s, int rc, const struct error *err)
{
    if (rc && s->rc == 0)
        s->rc = error_set(&s->err, rc, "%s", err->text[0] ? err->text : error_text(rc));
}

int series_each(struct series *s, uint32_t count, void (*job)(void *arg, uint32_t at), void *arg,
                struct error *err)
{
    task_each(s->env->sched, "bucket-backup", count, SERIES_AT_ONCE, job, arg);
    if (task_cancelled())
        return -ECANCELED;
    return s->rc ? error_set(err, s->rc, "%s", s->err.text) : 0;
}

int series_take(struct series *s, struct target_client **ret, struct error *err)
{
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

int series_put(struct series *s, const uint8_t id[BUCKET_ID_BYTES], struct slice plain, struct error *err)
{
    size_t size = series_sealed_size(plain.size);
    struct target_client *client = NULL;
    char key[SERIES_KEY_MAX];

    if (plain.size > SERIES_PLAIN_MAX)
        return error_set(err, -E_LIMIT, "the list of the bucket's versions is too long");
    uint8_t *sealed = malloc(size);
    if (sealed == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    env_random(s->env, slice_put(sealed, SLICE(MAGIC)), CRYPT_SALT_BYTES);
    struct crypting c = {
        .id = slice_of(id, BUCKET_ID_BYTES), .in = plain, .out = sealed + HEAD_BYTES, .seals = true};
    int rc = run_crypt(s, sealed + MAGIC_BYTES, &c);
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
                         .out = arena_alloc(arena, size + 1)};
    rc = c.out ? run_crypt(s, sealed.data + MAGIC_BYTES, &c) : -ENOMEM;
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

int bucket_backup_policy(const struct bucket_series *series, const Rs__BucketSnapshotRef *ref,
                         struct arena *arena, const char **ret_name, struct error *err)
{
    const Rs__BucketSnapshot *snapshot = NULL;
    struct series s;
    int rc = series_open(&s, series, err);

    if (rc == 0)
        rc = series_get_record(&s, ref->id, &rs__bucket_snapshot__descriptor, arena, &snapshot, err);
    if (snapshot)
        *ret_name = snapshot->policy;
    series_close(&s);
    return rc;
}

/* --- The listing. --- */

int series_add(struct series *s, const struct listed *one, struct error *err)
{
    size_t count = s->listed_count + s->added_count;

    if (count == BUCKET_OBJECTS_MAX)
        return error_set(err, -E_LIMIT, "its backups have more than %d objects", BUCKET_OBJECTS_MAX);
    if (count == s->listed_room) {
        size_t room = s->listed_room ? 2 * s->listed_room : LISTED_FIRST;
        struct listed *grown = realloc(s->listed, room * sizeof *grown);

        if (grown == NULL)
            return error_set(err, -ENOMEM, "out of memory");
        s->listed = grown;
        s->listed_room = room;
    }
    s->listed[count] = *one;
    s->added_count++;
    return 0;
}

static int add_listed(void *ctx, const struct target_entry *entry, struct error *err)
{
    struct series *s = ctx;
    const char *slash = strrchr(entry->key, '/');
    struct listed one = {.size = entry->size < UINT32_MAX ? (uint32_t)entry->size : UINT32_MAX,
                         .old = entry->modified_us && entry->modified_us < s->old_before_us};

    if (slash == NULL || !hex_decode_lower(one.id, sizeof one.id, slice_str(slash + 1)))
        return 0;
    if (entry->modified_us && (s->oldest_us == 0 || entry->modified_us < s->oldest_us))
        s->oldest_us = entry->modified_us;
    return series_add(s, &one, err);
}

static int by_id(const void *a, const void *b)
{
    return memcmp(a, b, BUCKET_ID_BYTES);
}

static void sort_listed(void *arg)
{
    struct series *s = arg;
    size_t count = s->listed_count + s->added_count, unique = 0;

    qsort(s->listed, count, sizeof *s->listed, by_id);
    /* The twin of an entry that was listed twice would never be marked as needed. */
    for (size_t i = 0; i < count; i++)
        if (unique == 0 || by_id(&s->listed[unique - 1], &s->listed[i]) != 0)
            s->listed[unique++] = s->listed[i];
    s->listed_count = unique;
    s->added_count = 0;
}

int series_sort(struct series *s)
{
    return s->added_count ? env_work(s->env, WORK_CPU, sort_listed, s) : 0;
}

int series_list(struct series *s, uint64_t old_before_us, struct error *err)
{
    struct target_client *client = NULL;
    char prefix[SERIES_KEY_MAX];
    int rc = series_take(s, &client, err);

    assert(s->listed_count == 0);
    s->old_before_us = old_before_us;
    snprintf(prefix, sizeof prefix, "%s%.32s/", s->folder, s->of->record->id);
    if (rc == 0)
        rc = target_list(client, prefix, false, add_listed, s, err);
    series_give(s, client);
    if (rc == 0)
        rc = series_sort(s);
    return rc == -ENOENT ? -E_UNAVAILABLE : rc;
}

struct listed *series_find(const struct series *s, const uint8_t id[BUCKET_ID_BYTES])
{
    return s->listed_count ? bsearch(id, s->listed, s->listed_count, sizeof *s->listed, by_id) : NULL;
}
