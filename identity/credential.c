/* identity/credential.c - credentials of users at rest: sealed with AES-256-GCM.
 *
 * The key is one of the record "credential_keys" in the control store, as the
 * keys of tokens are: a credential alone, as it may show in a dump of one key or
 * in a log of the store, says nothing; whoever has the whole store has both. Id,
 * user, project and type are authenticated, so that a sealed blob cannot be moved
 * to another user's record. */
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/bytes.h"
#include "base/gcm.h"
#include "base/hex.h"
#include "identity/key_change.h"
#include "identity/maker.h"
#include "identity/private.h"

enum { AAD_MAX = 4 * (2 + IDENTITY_NAME_MAX) };

int credential_derive(struct identity *identity, const char *what, const char *id, char ret[33])
{
    const struct mirror_record *object = mirror_find(&identity->model, MODEL_CREDENTIAL_KEYS, "credential_keys");
    const Rs__IdentityKeys     *keys = object ? MIRROR_MESSAGE(object, Rs__IdentityKeys) : NULL;
    uint8_t                     digest[EVP_MAX_MD_SIZE];
    unsigned                    size = 0;
    char                        text[64 + IDENTITY_ID_MAX];

    /* The first key that is not retired: what was derived stays when others are added. */
    size_t first = 0;
    while (keys && first + 1 < keys->n_keys && keys->keys[first]->created_s == KEY_RETIRED)
        first++;
    int n = snprintf(text, sizeof text, "%s/%s", what, id);
    if (keys == NULL || keys->n_keys == 0 || n < 0 || (size_t)n >= sizeof text ||
        HMAC(EVP_sha256(), keys->keys[first]->secret.data, (int)keys->keys[first]->secret.len, (const uint8_t *)text, (size_t)n, digest, &size) == NULL)
        return -E_UNAVAILABLE;
    hex_encode(ret, digest, 16);
    explicit_bzero(digest, sizeof digest);
    return 0;
}

void sha256_text(struct slice text, char ret[SHA256_TEXT])
{
    uint8_t digest[SHA256_BYTES];

    hash_sha256(text, digest);
    hex_encode(ret, digest, 32);
}

bool credential_is_ec2(const Rs__IdentityCredential *record)
{
    return strcasecmp(record->type, "ec2") == 0;
}

static const Rs__IdentityKey *key_of(struct identity *identity, const Rs__IdentityCredential *record)
{
    const struct mirror_record *object = mirror_find(&identity->model, MODEL_CREDENTIAL_KEYS, "credential_keys");
    const Rs__IdentityKeys    *keys = object ? MIRROR_MESSAGE(object, Rs__IdentityKeys) : NULL;

    /* Newest first; without a record the newest one. */
    for (size_t i = keys ? keys->n_keys : 0; i > 0; i--) {
        const Rs__IdentityKey *key = keys->keys[i - 1];
        if (key->secret.len == TOKEN_KEY_BYTES && (record == NULL || key->id == record->key_id))
            return key;
    }
    return NULL;
}

/* What is authenticated beside the blob; 0 when it does not fit. */
static int additional(const Rs__IdentityCredential *record, uint8_t out[AAD_MAX])
{
    struct bytes_writer w;

    bytes_writer_init(&w, out, AAD_MAX);
    bytes_put_slice16(&w, slice_str(record->id));
    bytes_put_slice16(&w, slice_str(record->user_id));
    bytes_put_slice16(&w, slice_str(record->project_id));
    bytes_put_slice16(&w, slice_str(record->type));
    return w.failed ? 0 : (int)w.size;
}

int credential_seal(struct identity *identity, Rs__IdentityCredential *record, struct slice blob, struct arena *arena)
{
    const Rs__IdentityKey *key = key_of(identity, NULL);
    uint8_t                aad[AAD_MAX];
    int                    aad_size = additional(record, aad);

    if (key == NULL)
        return -E_UNAVAILABLE;
    if (aad_size == 0 || blob.size > CREDENTIAL_BLOB_MAX)
        return -E_LIMIT;
    uint8_t        *nonce = arena_alloc(arena, GCM_NONCE_BYTES), *sealed = arena_alloc(arena, blob.size + GCM_TAG_BYTES);
    if (nonce == NULL || sealed == NULL)
        return -ENOMEM;
    env_random(identity->env, nonce, GCM_NONCE_BYTES);
    struct gcm *cipher = gcm_new(key->secret.data);
    int         rc = gcm_seal(cipher, nonce, slice_of(aad, (size_t)aad_size), blob, sealed);
    gcm_free(cipher);
    if (rc)
        return rc;
    record->key_id = key->id;
    record->nonce = (ProtobufCBinaryData) { GCM_NONCE_BYTES, nonce };
    record->sealed = (ProtobufCBinaryData) { blob.size + GCM_TAG_BYTES, sealed };
    return 0;
}

int credential_open(struct identity *identity, const Rs__IdentityCredential *record, struct arena *arena,
                    struct slice *ret_blob)
{
    const Rs__IdentityKey *key = key_of(identity, record);
    uint8_t                aad[AAD_MAX];
    int                    aad_size = additional(record, aad);

    if (key == NULL || aad_size == 0 || record->nonce.len != GCM_NONCE_BYTES || record->sealed.len < GCM_TAG_BYTES ||
        record->sealed.len > CREDENTIAL_BLOB_MAX + GCM_TAG_BYTES)
        return -E_CORRUPT;
    size_t          size = record->sealed.len - GCM_TAG_BYTES;
    uint8_t        *blob = arena_alloc(arena, size + 1);
    if (blob == NULL)
        return -ENOMEM;
    struct gcm *cipher = gcm_new(key->secret.data);
    int         rc = gcm_open(cipher, record->nonce.data, slice_of(aad, (size_t)aad_size), slice_of(record->sealed.data, record->sealed.len), blob);
    if (rc == 0)
        *ret_blob = slice_of(blob, size);
    gcm_free(cipher);
    return rc;
}

/* An access key goes into headers and URLs as it is. */
bool identity_access_valid(struct slice access)
{
    if (access.size == 0 || access.size > IDENTITY_ACCESS_MAX)
        return false;
    for (size_t i = 0; i < access.size; i++) {
        if (access.data[i] <= ' ' || access.data[i] >= 0x7f || access.data[i] == '/' || access.data[i] == ',')
            return false;
    }
    return true;
}

int credential_parse_ec2(struct slice blob, struct ec2_blob *ret)
{
    json_t      *json;
    struct error err;
    bool         bad = false;

    if (json_parse(blob, BODY_MAX, &json, &err))
        return -E_SYNTAX;
    struct slice access = json_text(json, "access", &bad), secret = json_text(json, "secret", &bad);
    if (bad || !identity_access_valid(access) || secret.size > IDENTITY_SECRET_MAX) {
        json_decref(json);
        return -E_SYNTAX;
    }
    *ret = (struct ec2_blob) { json, access, secret };
    return 0;
}

/* Puts the blob of type ec2 together: JSON text of the arena; data NULL without memory. */
static struct slice credential_ec2_text(struct arena *arena, struct slice access, struct slice secret)
{
    json_t *json = json_pack("{s:s%, s:s%, s:n}", "access", (const char *)access.data, access.size, "secret",
                             (const char *)secret.data, secret.size, "trust_id");
    char        *text = json ? json_dumps(json, 0) : NULL;
    struct slice copy = text ? arena_dup(arena, slice_str(text)) : SLICE_NONE;

    if (text)
        explicit_bzero(text, strlen(text));
    free(text);
    json_decref(json);
    return copy;
}

uint32_t credential_count(struct identity *identity, const char *user_id)
{
    uint32_t count = 0;

    for (const struct mirror_record *o = NULL; (o = mirror_owned(&identity->model, MODEL_CREDENTIAL, user_id, o)) != NULL;)
        count++;
    return count;
}

int credential_create_ec2(struct identity *identity, struct arena *arena, const char *user_id, const char *project_id,
                          const struct maker *maker, struct slice access, struct slice secret)
{
    Rs__IdentityCredential record = RS__IDENTITY_CREDENTIAL__INIT;
    struct txn      *w = arena_new(arena, struct txn);
    char                   hash[SHA256_TEXT];
    struct slice           blob = credential_ec2_text(arena, access, secret);

    if (w == NULL || blob.data == NULL)
        return -ENOMEM;
    if (!identity_access_valid(access) || secret.size == 0 || secret.size > IDENTITY_SECRET_MAX || !http_valid_utf8(secret) ||
        strlen(user_id) >= IDENTITY_ID_MAX || strlen(project_id) >= IDENTITY_ID_MAX ||
        credential_count(identity, user_id) >= CREDENTIALS_MAX)
        return -E_LIMIT;
    bool of_iam = iam_get(identity, user_id) != NULL;
    if ((!of_iam && model_user(&identity->model, user_id) == NULL) || model_project(&identity->model, project_id) == NULL)
        return -ENOENT;
    sha256_text(access, hash);
    record.id = record.access_hash = hash;
    record.user_id = (char *)(uintptr_t)user_id;
    record.project_id = (char *)(uintptr_t)project_id;
    record.type = (char *)(uintptr_t)"ec2";
    record.created_s = env_wall(identity->env) / NS_PER_S;
    record.maker = (char *)(uintptr_t)(maker ? maker->text : "");
    record.maker_name = (char *)(uintptr_t)(maker ? maker->name : "");
    int rc = credential_seal(identity, &record, blob, arena);
    explicit_bzero((void *)(uintptr_t)blob.data, blob.size);
    if (rc)
        return rc;
    txn_begin(w, &identity->model, arena);
    txn_require(w, CONTROL_IF_MISSING, 0, "credential/%s", hash);
    txn_require(w, CONTROL_IF_EXISTS, 0, "%s/%s", of_iam ? "iam" : "user", user_id);
    txn_require(w, CONTROL_IF_EXISTS, 0, "project/%s", project_id);
    txn_put(w, &record.base, "credential/%s", hash);
    api_put_name(w, hash, "access", "", hash);
    return txn_commit(w);
}

int identity_create_key(struct identity *identity, const char *user_id, const char *project_id,
                        struct slice access_key, struct slice secret)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = credential_create_ec2(identity, &arena, user_id, project_id, NULL, access_key, secret);
    arena_done(&arena);
    return rc;
}
