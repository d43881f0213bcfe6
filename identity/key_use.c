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
    json_t *unwritten; /* The time by key in the model, so at most one for each record. NULL: none. */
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

static void queue_use(struct identity *identity, enum model_kind kind, const char *id, int64_t now_s)
{
    char key[MIRROR_KEY_MAX];

    if (!id[0])
        return;
    uint64_t hash = XXH3_64bits_withSeed(id, strlen(id), identity->cache_seed + kind);
    uint64_t mark = hash ^ (uint64_t)(now_s / KEY_USE_PERIOD_S);
    _Atomic uint64_t *slot = &identity->key_uses->noted[hash % SLOTS];

    if (atomic_load_explicit(slot, memory_order_relaxed) == mark)
        return;
    atomic_store_explicit(slot, mark, memory_order_relaxed);
    if (mirror_key(key, "%s%s", identity->model.kinds[kind].prefix, id) == 0)
        enqueue(identity->key_uses, key, now_s);
}

void key_use_note(struct identity *identity, const char *id, int64_t now_s)
{
    queue_use(identity, MODEL_CREDENTIAL, id, now_s);
}

void key_use_note_token(struct identity *identity, const struct token *token)
{
    int64_t now_s = env_wall(identity->env) / NS_PER_S;

    if (token->via == IDENTITY_BY_APPLICATION)
        queue_use(identity, MODEL_APPLICATION, token->via_id, now_s);
    else if (token->methods & (TOKEN_BY_PASSWORD | TOKEN_BY_FEDERATION))
        queue_use(identity, MODEL_USER, token->user_id, now_s);
}

static struct slice record_key(struct arena *arena, const Rs__IdentityCredential *key)
{
    return slice_str(arena_printf(arena, PREFIX "%s/%s/%s", key->project_id, key->user_id, key->access_hash));
}

static struct slice record_key_of(struct arena *arena, bool is_user, const char *user_id, const char *id)
{
    return slice_str(is_user ? arena_printf(arena, PREFIX KEY_USE_USERS "/%s", id)
                             : arena_printf(arena, PREFIX KEY_USE_APPLICATIONS "/%s/%s", user_id, id));
}

void key_use_drop(struct txn *txn, const Rs__IdentityCredential *key)
{
    struct slice record = record_key(txn->arena, key);

    if (record.data)
        txn_drop_foreign(txn, record);
}

void key_use_drop_of(struct txn *txn, const char *kind, const char *user_id, const char *id)
{
    bool is_user = strcmp(kind, "user") == 0;

    if (!is_user && strcmp(kind, "application_credential") != 0)
        return;
    struct slice record = record_key_of(txn->arena, is_user, user_id, id);
    if (record.data)
        txn_drop_foreign(txn, record);
}

WAITS static int write_use(struct identity *identity, struct arena *arena, const char *key, int64_t used_s)
{
    const struct mirror *model = &identity->model;
    const struct mirror_record *used = mirror_find(model, MODEL_CREDENTIAL, key)
                                           ?: mirror_find(model, MODEL_USER, key)
                                                  ?: mirror_find(model, MODEL_APPLICATION, key);
    struct control_entry old = {0};
    uint64_t old_s;

    if (!used)
        return 0;
    bool is_key = used->kind == MODEL_CREDENTIAL;
    const struct control_op put = {
        .kind = CONTROL_PUT,
        .key = is_key ? record_key(arena, MIRROR_MESSAGE(used, Rs__IdentityCredential))
                      : record_key_of(arena, used->kind == MODEL_USER, record_text(used->message, "user_id"),
                                      record_text(used->message, "id")),
        .value = slice_str(arena_printf(arena, "%lld", (long long)used_s))};
    struct slice credential = slice_str(arena_printf(arena, IDENTITY_PREFIX "%s", key));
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
    if (rc == 0 && is_key)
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

    snprintf(prefix, sizeof prefix, PREFIX "%s%s%s%s", account ?: "", account ? "/" : "", user_id ?: "",
             user_id ? "/" : "");
    arena_init(&arena, READ_BYTES_MAX);
    int rc = control_prefix(identity->control, slice_str(prefix), &arena, &entries, &count, &revision);
    *ret_uses = rc == 0 ? json_object() : NULL;
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        struct slice key = entries[i].key;
        const uint8_t *slash = memrchr(key.data, '/', key.size);

        if (!slice_u64(entries[i].value, &used_s))
            continue;
        struct slice last = slice_from(key, (size_t)(slash + 1 - key.data));
        json_object_setn_new(*ret_uses, (const char *)last.data, last.size, json_integer((json_int_t)used_s));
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

int key_uses_show(struct identity *identity, const char *names, json_t *array)
{
    bool users = strcmp(names, "users") == 0, applications = strcmp(names, "application_credentials") == 0;
    json_t *by_account = json_object(), *entry;
    size_t i;
    int rc = 0;

    /* A list of credentials is of one user. */
    json_array_foreach(array, i, entry) {
        const char *access = json_text_of(entry, "access");
        const char *account = users          ? KEY_USE_USERS
                              : applications ? KEY_USE_APPLICATIONS
                                             : json_text_of(entry, "tenant_id");
        json_t *uses = json_object_get(by_account, account);
        char text[TIME_TEXT_MAX];

        if (!users && !applications && (strcmp(names, "credentials") != 0 || json_object_get(entry, "blob")))
            rc = -E_SYNTAX;
        if (rc == 0 && !uses) {
            rc = key_uses_read(identity, account, users ? NULL : json_text_of(entry, "user_id"), &uses);
            if (rc == 0 && json_object_set_new(by_account, account, uses) != 0)
                rc = -ENOMEM;
        }
        if (rc)
            break;
        int64_t used_s = users || applications ? json_number_of(uses, json_text_of(entry, "id"))
                                               : key_use_of(uses, access);
        time_text(used_s * 1000000, text);
        json_object_set_new(entry, "last_used_at", used_s ? json_string(text) : json_null());
    }
    json_decref(by_account);
    return rc;
}
