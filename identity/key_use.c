/* identity/key_use.c - see key_use.h. */
#include "identity/key_use.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/counter.h"
#include "base/text.h"
#include "identity/private.h"

#define PREFIX "key-use/"

COUNTER(identity_key_uses_written, "Records of the last use of an access key that were written.");

enum {
    SLOTS = 1 << 15,
    READ_BYTES_MAX = 64 * 1024 * 1024 /* Above the records of all keys that an account can have. */
};

struct key_uses {
    /* A hash of a key and a period in which the key was noted. It keeps the data path from the lock. */
    _Atomic uint64_t noted[SLOTS];
    pthread_mutex_t lock;
    json_t *unwritten; /* The time by credential ID, so at most one for each key. NULL: none. */
};

struct key_uses *key_uses_new(void)
{
    struct key_uses *uses = calloc(1, sizeof *uses);

    if (uses)
        pthread_mutex_init(&uses->lock, NULL);
    return uses;
}

void key_uses_free(struct key_uses *uses)
{
    if (!uses)
        return;
    pthread_mutex_destroy(&uses->lock);
    json_decref(uses->unwritten);
    free(uses);
}

static void enqueue(struct key_uses *uses, const char *id, int64_t used_s)
{
    pthread_mutex_lock(&uses->lock);
    if (!uses->unwritten)
        uses->unwritten = json_object();
    if (json_number_of(uses->unwritten, id) < used_s)
        json_object_set_new(uses->unwritten, id, json_integer(used_s));
    pthread_mutex_unlock(&uses->lock);
}

void key_use_note(struct identity *identity, const char *id, int64_t now_s)
{
    if (!id[0])
        return;
    uint64_t hash = XXH3_64bits_withSeed(id, strlen(id), identity->cache_seed);
    uint64_t mark = hash ^ (uint64_t)(now_s / KEY_USE_PERIOD_S);
    _Atomic uint64_t *slot = &identity->key_uses->noted[hash % SLOTS];

    if (atomic_load_explicit(slot, memory_order_relaxed) == mark)
        return;
    atomic_store_explicit(slot, mark, memory_order_relaxed);
    enqueue(identity->key_uses, id, now_s);
}

static struct slice record_key(struct arena *arena, const Rs__IdentityCredential *key)
{
    return slice_str(arena_printf(arena, PREFIX "%s/%s/%s", key->project_id, key->user_id, key->access_hash));
}

void key_use_drop(struct txn *txn, const Rs__IdentityCredential *key)
{
    struct slice record = record_key(txn->arena, key);

    if (record.data)
        txn_drop_foreign(txn, record);
}

WAITS static int write_use(struct identity *identity, struct arena *arena, const char *id, int64_t used_s)
{
    const Rs__IdentityCredential *key = credential_of_id(identity, id);
    struct control_entry old = {0};
    uint64_t old_s;

    if (!key)
        return 0;
    const struct control_op put = {.kind = CONTROL_PUT,
                                   .key = record_key(arena, key),
                                   .value = slice_str(arena_printf(arena, "%lld", (long long)used_s))};
    struct slice credential = slice_str(arena_printf(arena, IDENTITY_PREFIX "credential/%s", id));
    if (!put.key.data || !put.value.data || !credential.data)
        return -ENOMEM;
    int rc = control_get(identity->control, put.key, arena, &old);
    if (rc && rc != -ENOENT)
        return rc;
    /* A time in the future stems from a clock that was wrong, and is replaced. */
    if (slice_u64(old.value, &old_s) && (int64_t)old_s / KEY_USE_PERIOD_S >= used_s / KEY_USE_PERIOD_S &&
        (int64_t)old_s < env_wall(identity->env) / NS_PER_S + KEY_USE_PERIOD_S)
        return 0;
    const struct control_compare unchanged[] = {
        {.kind = CONTROL_IF_EXISTS, .key = credential},
        {.kind = CONTROL_IF_MOD_REVISION, .key = put.key, .revision = old.mod_revision}};
    rc = control_txn(identity->control, unchanged, 2, &put, 1, NULL, NULL);
    if (rc == 0)
        counter_inc(identity_key_uses_written);
    return rc == -E_CONDITION ? 0 : rc; /* The key is gone, or another proxy has just recorded a use. */
}

void key_uses_write(struct identity *identity)
{
    struct key_uses *uses = identity->key_uses;
    struct arena arena;
    const char *id;
    json_t *used_s;
    int rc = 0;

    pthread_mutex_lock(&uses->lock);
    json_t *batch = uses->unwritten;
    uses->unwritten = NULL;
    pthread_mutex_unlock(&uses->lock);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    json_object_foreach(batch, id, used_s) {
        arena_reset(&arena);
        if (rc == 0)
            rc = write_use(identity, &arena, id, json_integer_value(used_s));
        if (rc)
            enqueue(uses, id, json_integer_value(used_s));
    }
    arena_done(&arena);
    json_decref(batch);
}

int key_uses_read(struct identity *identity, const char *account, const char *user_id, json_t **ret_uses)
{
    char prefix[sizeof PREFIX + 2 * IDENTITY_ID_MAX];
    struct control_entry *entries;
    uint32_t count = 0;
    uint64_t revision, used_s;
    struct arena arena;

    snprintf(prefix, sizeof prefix, PREFIX "%s/%s%s", account, user_id ? user_id : "", user_id ? "/" : "");
    arena_init(&arena, READ_BYTES_MAX);
    int rc = control_prefix(identity->control, slice_str(prefix), &arena, &entries, &count, &revision);
    *ret_uses = rc == 0 ? json_object() : NULL;
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        struct slice key = entries[i].key;

        if (key.size < SHA256_TEXT || !slice_u64(entries[i].value, &used_s))
            continue;
        struct slice hash = slice_from(key, key.size - (SHA256_TEXT - 1));
        json_object_setn_new(*ret_uses, (const char *)hash.data, hash.size, json_integer((json_int_t)used_s));
    }
    arena_done(&arena);
    return rc;
}

int64_t key_use_of(const json_t *uses, const char *access)
{
    char hash[SHA256_TEXT];

    sha256_text(slice_str(access), hash);
    return json_number_of(uses, hash);
}
