/* identity/key_change.c - see key_change.h. */
#include "identity/key_change.h"

#include <assert.h>

#include "identity/external.h"
#include "identity/private.h"

enum {
    RESEALED_AT_ONCE = 50,
    BATCHES_AT_ONCE = 40,
    BACKDATE_S = 2 * TOKEN_KEY_SETTLE_S /* The key then seals at once, also where a clock is behind. */
};

static const int sealed_kinds[] = {MODEL_CREDENTIAL, MODEL_DIRECTORY, MODEL_PROVIDER};
enum { SEALED_KINDS = sizeof sealed_kinds / sizeof sealed_kinds[0] };

struct change {
    struct identity *identity;
    uint32_t id;
    int64_t now_s;
    struct arena arena;
    struct txn txn;
};

/* --- What is sealed. --- */

/* Where a directory or a provider has its secret. */
static Rs__IdentitySealed **login_secret(ProtobufCMessage *record, int kind)
{
    assert(kind == MODEL_DIRECTORY || kind == MODEL_PROVIDER);
    return kind == MODEL_DIRECTORY ? &((Rs__IdentityDirectory *)record)->bind_password
                                   : &((Rs__IdentityProvider *)record)->client_secret;
}

/* False: the record has no secret. */
static bool read_key_id(const struct mirror_record *record, uint32_t *ret_id)
{
    if (record->kind == MODEL_CREDENTIAL) {
        *ret_id = MIRROR_MESSAGE(record, Rs__IdentityCredential)->key_id;
        return true;
    }
    const Rs__IdentitySealed *sealed = *login_secret(record->message, record->kind);
    *ret_id = sealed ? sealed->key_id : 0;
    return sealed != NULL;
}

static bool seals_anything(const struct identity *identity, uint32_t key)
{
    uint32_t id;

    for (size_t i = 0; i < SEALED_KINDS; i++)
        for (const struct mirror_record *r = identity->model.first[sealed_kinds[i]]; r; r = r->after)
            if (read_key_id(r, &id) && id == key)
                return true;
    return false;
}

static int reseal_credential(struct change *c, Rs__IdentityCredential *credential)
{
    struct slice blob;
    int rc = credential_open(c->identity, credential, &c->arena, &blob);

    if (rc)
        return rc;
    rc = credential_seal(c->identity, credential, blob, &c->arena);
    explicit_bzero((void *)(uintptr_t)blob.data, blob.size);
    return rc;
}

static int reseal_login(struct change *c, ProtobufCMessage *record, int kind)
{
    Rs__IdentitySealed **sealed = login_secret(record, kind);
    const char *id = record_text(record, "id");
    const char *secret = external_unseal(c->identity, id, *sealed, &c->arena);

    if (!secret)
        return -E_CORRUPT;
    *sealed = external_seal(c->identity, id, secret, &c->arena);
    explicit_bzero((void *)(uintptr_t)secret, strlen(secret));
    return *sealed ? 0 : -ENOMEM;
}

/* A record that cannot be opened stays as it is, and so keeps its key in the store. */
static void reseal_batch(struct change *c)
{
    for (size_t i = 0; i < SEALED_KINDS; i++) {
        const struct mirror_record *r = c->identity->model.first[sealed_kinds[i]];

        for (uint32_t id; r && c->txn.ops < RESEALED_AT_ONCE && c->txn.rc == 0; r = r->after) {
            if (!read_key_id(r, &id) || id == c->id)
                continue;
            void *copy = record_copy(&c->arena, r->message);
            int rc = -ENOMEM;
            if (copy)
                rc =
                    r->kind == MODEL_CREDENTIAL ? reseal_credential(c, copy) : reseal_login(c, copy, r->kind);
            if (rc == 0)
                txn_replace(&c->txn, r, copy);
            else if (rc == -ENOMEM)
                c->txn.rc = rc;
        }
    }
}

/* --- The lists of keys. --- */

/* The place of the new key; the count if it is not there. */
static size_t find_key(const Rs__IdentityKeys *keys, uint32_t id)
{
    size_t at = 0;

    while (at < keys->n_keys && keys->keys[at]->id != id)
        at++;
    return at;
}

/* Each edit_...() says whether it has changed the list. */
static bool edit_add(struct change *c, Rs__IdentityKeys *keys)
{
    if (find_key(keys, c->id) < keys->n_keys)
        return false;
    Rs__IdentityKey **list = arena_array(&c->arena, Rs__IdentityKey *, keys->n_keys + 1);
    Rs__IdentityKey *key = record_new(&c->arena, &rs__identity_key__descriptor);
    uint8_t *secret = arena_alloc(&c->arena, TOKEN_KEY_BYTES);
    size_t count = 0;

    if (!list || !key || !secret) {
        c->txn.rc = -ENOMEM;
        return false;
    }
    for (size_t i = 0; i < keys->n_keys; i++)
        if (keys->keys[i]->created_s != KEY_RETIRED || seals_anything(c->identity, keys->keys[i]->id))
            list[count++] = keys->keys[i];
    env_random(c->identity->env, secret, TOKEN_KEY_BYTES);
    key->id = c->id;
    key->secret = (ProtobufCBinaryData){TOKEN_KEY_BYTES, secret};
    key->created_s = c->now_s;
    list[count++] = key;
    assert(count <= keys->n_keys + 1);
    keys->keys = list;
    keys->n_keys = count;
    return true;
}

/* A ring takes a list's new keys before it drops old ones, so one place stays free. */
static bool edit_add_token_key(struct change *c, Rs__IdentityKeys *keys)
{
    bool added = edit_add(c, keys);

    if (added && keys->n_keys >= TOKEN_KEYS_MAX)
        c->txn.rc = -E_LIMIT;
    return added;
}

/* The newest key that has settled seals, so the older ones must stay older. */
static bool edit_settle(struct change *c, Rs__IdentityKeys *keys)
{
    size_t at = find_key(keys, c->id);
    int64_t latest_s = c->now_s - BACKDATE_S;
    bool changed = false;

    for (size_t i = at < keys->n_keys ? at + 1 : 0; i-- > 0; latest_s = keys->keys[i]->created_s - 1) {
        if (keys->keys[i]->created_s <= latest_s)
            continue;
        keys->keys[i]->created_s = latest_s;
        changed = true;
    }
    return changed;
}

/* The daily rotation drops the oldest keys first. If the new key is gone, so are all before it. */
static bool edit_drop_older(struct change *c, Rs__IdentityKeys *keys)
{
    size_t at = find_key(keys, c->id);

    if (at == 0 || at == keys->n_keys)
        return false;
    keys->keys += at;
    keys->n_keys -= at;
    assert(keys->n_keys > 0 &&
           keys->keys[0]->id == c->id); /* A key remains, and none older than the new one. */
    return true;
}

static bool edit_retire_older(struct change *c, Rs__IdentityKeys *keys)
{
    size_t at = find_key(keys, c->id);
    bool changed = false;

    for (size_t i = 0; i < at && at < keys->n_keys; i++) {
        assert(i + 1 < keys->n_keys); /* The last key seals. */
        changed |= keys->keys[i]->created_s != KEY_RETIRED;
        keys->keys[i]->created_s = KEY_RETIRED;
    }
    return changed;
}

static void edit_keys(struct change *c, int kind, bool (*edit)(struct change *c, Rs__IdentityKeys *keys))
{
    const struct mirror_record *record = c->identity->model.first[kind];
    Rs__IdentityKeys *keys = record ? record_copy(&c->arena, record->message) : NULL;

    if (!keys)
        c->txn.rc = record ? -ENOMEM : -E_CORRUPT;
    else if (edit(c, keys))
        txn_replace(&c->txn, record, &keys->base);
}

/* --- Steps. --- */

static void add_keys(struct change *c)
{
    edit_keys(c, MODEL_KEYS, edit_add_token_key);
    edit_keys(c, MODEL_CREDENTIAL_KEYS, edit_add);
}

static void use_keys(struct change *c)
{
    edit_keys(c, MODEL_KEYS, edit_settle);
    reseal_batch(c);
}

static void drop_keys(struct change *c)
{
    edit_keys(c, MODEL_KEYS, edit_drop_older);
    edit_keys(c, MODEL_CREDENTIAL_KEYS, edit_retire_older);
}

/* Commits what 'build' makes, until that is nothing. */
WAITS static int run_change(struct identity *identity, uint32_t id, void (*build)(struct change *c))
{
    struct change c = {.identity = identity, .id = id, .now_s = env_wall(identity->env) / NS_PER_S};
    int rc = key_change_await(identity);
    bool more = true;

    for (int batch = 0; rc == 0 && more && batch < BATCHES_AT_ONCE; batch++) {
        arena_init(&c.arena, TXN_ARENA_MAX);
        txn_begin(&c.txn, &identity->model, &c.arena);
        build(&c);
        more = c.txn.ops > 0;
        rc = more ? txn_commit(&c.txn) : c.txn.rc;
        arena_done(&c.arena);
    }
    return rc == 0 && more ? -EAGAIN : rc;
}

int key_change_await(struct identity *identity)
{
    int rc = mirror_refresh(&identity->model, SLICE(IDENTITY_PREFIX "keys"));

    return rc ? rc : mirror_refresh(&identity->model, SLICE(IDENTITY_PREFIX "credential_keys"));
}

int key_change_add(struct identity *identity, uint32_t id)
{
    return run_change(identity, id, add_keys);
}

int key_change_use(struct identity *identity, uint32_t id)
{
    return run_change(identity, id, use_keys);
}

int key_change_drop(struct identity *identity, uint32_t id)
{
    return run_change(identity, id, drop_keys);
}
