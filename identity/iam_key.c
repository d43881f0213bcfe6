/* identity/iam_key.c - access keys as IAM's API has them, and who an IAM user is; see iam.h.
 *
 * A key is a credential of type ec2 (credential.c), whoever's it is, so that one path leads from a key to its user. */
#include <stdlib.h>

#include "base/base64.h"
#include "identity/bucket_key.h"
#include "identity/maker.h"
#include "identity/private.h"

void iam_letters(struct identity *identity, char *out, size_t count)
{
    static const char letters[32] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    uint8_t           bytes[32];

    for (size_t i = 0; i < count; i++) {
        if (i % sizeof bytes == 0)
            env_random(identity->env, bytes, sizeof bytes);
        out[i] = letters[bytes[i % sizeof bytes] % 32];
    }
    out[count] = '\0';
}

int iam_resolve_user(struct identity *identity, const char *id, const char *account, struct identity_context *ret)
{
    const Rs__IamEntity *user = iam_get(identity, id);

    memset(ret, 0, sizeof *ret);
    if (user == NULL || iam_kind_of(user) != IAM_USER || strcmp(user->account, account) != 0)
        return -E_UNAUTHORIZED;
    ret->principal = IDENTITY_IAM_USER;
    text_copy(ret->user_id, sizeof ret->user_id, user->id);
    text_copy(ret->user_name, sizeof ret->user_name, user->name);
    return check_project(identity, account, ret);
}

/* --- Keys. --- */

static bool is_key_of(const Rs__IdentityCredential *record, const char *user_id, const char *account)
{
    return credential_is_ec2(record) && strcmp(record->user_id, user_id) == 0 && strcmp(record->project_id, account) == 0;
}

static int read_origin(struct identity *identity, struct arena *arena, const Rs__IdentityCredential *record, struct iam_key *ret)
{
    const Rs__IdentityCredential *copy = (const Rs__IdentityCredential *)record_copy(arena, &record->base);
    const char                   *bucket = bucket_key_name(identity, record->user_id);

    ret->bucket = bucket ? arena_str(arena, slice_str(bucket)) : NULL;
    if (!copy || (bucket && !ret->bucket))
        return -ENOMEM;
    ret->user_id = copy->user_id;
    ret->account = copy->project_id;
    ret->maker = copy->maker;
    ret->maker_name = copy->maker_name;
    ret->bucket_id = bucket && strcmp(bucket, copy->bucket) == 0 ? pb_slice(copy->bucket_id) : SLICE_NONE;
    ret->handed_over = copy->handed_over;
    ret->lost_maker = bucket_key_lost_maker(identity, record);
    return 0;
}

int iam_key_read(struct identity *identity, struct arena *arena, const Rs__IdentityCredential *record, struct iam_key *ret)
{
    struct slice    blob = SLICE_NONE;
    struct ec2_blob ec2;
    int             rc = credential_open(identity, record, arena, &blob);

    if (rc == 0)
        rc = credential_parse_ec2(blob, &ec2);
    if (rc == 0) {
        memcpy(ret->access, ec2.access.data, ec2.access.size);
        ret->access[ec2.access.size] = '\0';
        ret->created_s = record->created_s;
        ret->active = !record->inactive;
        json_decref(ec2.json);
        rc = read_origin(identity, arena, record, ret);
    }
    if (blob.size)
        explicit_bzero((void *)(uintptr_t)blob.data, blob.size);
    return rc;
}

static int by_access(const void *a, const void *b)
{
    return strcmp(((const struct iam_key *)a)->access, ((const struct iam_key *)b)->access);
}

int iam_keys(struct identity *identity, struct arena *arena, const char *user_id, const char *account,
             struct iam_key **ret_keys, uint32_t *ret_count)
{
    uint32_t        count = 0;
    struct iam_key *keys = arena_array(arena, struct iam_key, credential_count(identity, user_id) + 1);

    if (keys == NULL)
        return -ENOMEM;
    for (const struct mirror_record *o = NULL; (o = mirror_owned(&identity->model, MODEL_CREDENTIAL, user_id, o)) != NULL;) {
        const Rs__IdentityCredential *record = MIRROR_MESSAGE(o, Rs__IdentityCredential);
        if (is_key_of(record, user_id, account) && iam_key_read(identity, arena, record, &keys[count]) == 0)
            count++;
    }
    if (count > 1)
        qsort(keys, count, sizeof *keys, by_access);
    *ret_keys = keys;
    *ret_count = count;
    return 0;
}

static bool is_made_by(struct identity *identity, const Rs__IdentityCredential *record, const char *maker_id)
{
    return record->maker[0] && (!maker_id || slice_is(maker_user(slice_str(record->maker)), maker_id)) &&
           iam_get(identity, record->user_id);
}

int iam_keys_made(struct identity *identity, struct arena *arena, const char *maker_id, struct iam_key **ret_keys,
                  uint32_t *ret_count)
{
    uint32_t count = 0;

    for (const struct mirror_record *o = identity->model.first[MODEL_CREDENTIAL]; o; o = o->after)
        count += is_made_by(identity, MIRROR_MESSAGE(o, Rs__IdentityCredential), maker_id);
    struct iam_key *keys = arena_array(arena, struct iam_key, count + 1);
    int             rc = keys ? 0 : -ENOMEM;
    count = 0;
    for (const struct mirror_record *o = identity->model.first[MODEL_CREDENTIAL]; o && rc == 0; o = o->after)
        if (is_made_by(identity, MIRROR_MESSAGE(o, Rs__IdentityCredential), maker_id))
            rc = iam_key_read(identity, arena, MIRROR_MESSAGE(o, Rs__IdentityCredential), &keys[count++]);
    if (rc)
        return rc;
    qsort(keys, count, sizeof *keys, by_access);
    *ret_keys = keys;
    *ret_count = count;
    return 0;
}

uint32_t iam_key_count(struct identity *identity, const char *user_id)
{
    return credential_count(identity, user_id);
}

int iam_key_create(struct identity *identity, struct arena *arena, const char *user_id, const char *account,
                   const struct maker *maker, struct iam_key *ret_key, char ret_secret[IAM_SECRET_BYTES])
{
    uint8_t bytes[30];

    if (iam_get(identity, user_id) && credential_count(identity, user_id) >= IAM_KEYS_MAX)
        return -E_LIMIT;
    memcpy(ret_key->access, "AKIA", 4);
    iam_letters(identity, ret_key->access + 4, IAM_ACCESS_BYTES - 5);
    env_random(identity->env, bytes, sizeof bytes);
    base64url_encode(ret_secret, bytes, sizeof bytes);
    explicit_bzero(bytes, sizeof bytes);
    ret_key->created_s = env_wall(identity->env) / NS_PER_S;
    ret_key->active = true;
    return credential_create_ec2(identity, arena, user_id, account, maker, slice_str(ret_key->access), slice_str(ret_secret));
}

int iam_key_import(struct identity *identity, struct arena *arena, const char *user_id, const char *account,
                   const struct maker *maker, const char *access, struct slice secret, struct iam_key *ret_key)
{
    if (credential_of_access(identity, slice_str(access)))
        return -E_CONDITION;
    if (iam_get(identity, user_id) && credential_count(identity, user_id) >= IAM_KEYS_MAX)
        return -E_LIMIT;
    *ret_key = (struct iam_key) { .created_s = env_wall(identity->env) / NS_PER_S, .active = true };
    text_copy(ret_key->access, sizeof ret_key->access, access);
    return credential_create_ec2(identity, arena, user_id, account, maker, slice_str(access), secret);
}

static const struct mirror_record *find_key(struct identity *identity, const char *user_id, const char *account,
                                           struct slice access)
{
    const struct mirror_record *object = access.size && access.size <= IDENTITY_ACCESS_MAX
                                            ? credential_of_access(identity, access) : NULL;

    return object && is_key_of(MIRROR_MESSAGE(object, Rs__IdentityCredential), user_id, account) ? object : NULL;
}

enum key_change { KEY_ACTIVATE, KEY_DEACTIVATE, KEY_HAND_OVER };

WAITS static int try_change_key(struct identity *identity, struct arena *arena, const char *user_id, const char *account,
                                struct slice access, enum key_change change)
{
    const struct mirror_record *object = find_key(identity, user_id, account, access);
    struct txn                  w;

    if (object == NULL)
        return -ENOENT;
    Rs__IdentityCredential record = *MIRROR_MESSAGE(object, Rs__IdentityCredential);
    if (change == KEY_ACTIVATE && bucket_key_lost_maker(identity, &record))
        return -EPERM;
    if (change == KEY_ACTIVATE) {
        record.bucket = (char *)(uintptr_t)"";
        record.bucket_id = pb_data(SLICE_NONE);
    }
    if (change == KEY_HAND_OVER)
        record.handed_over = true;
    else
        record.inactive = change == KEY_DEACTIVATE;
    txn_begin(&w, &identity->model, arena);
    txn_replace(&w, object, &record.base);
    return txn_commit(&w);
}

WAITS static int change_key(struct identity *identity, struct arena *arena, const char *user_id, const char *account,
                            struct slice access, enum key_change change)
{
    int rc = txn_retry(try_change_key(identity, arena, user_id, account, access, change));

    return rc == -E_CONDITION ? -E_CONFLICT : rc;
}

int iam_key_activate(struct identity *identity, struct arena *arena, const char *user_id, const char *account,
                     struct slice access, bool active)
{
    return change_key(identity, arena, user_id, account, access, active ? KEY_ACTIVATE : KEY_DEACTIVATE);
}

int iam_key_hand_over(struct identity *identity, struct arena *arena, const struct iam_key *key)
{
    return change_key(identity, arena, key->user_id, key->account, slice_str(key->access), KEY_HAND_OVER);
}

int iam_key_delete(struct identity *identity, const char *user_id, const char *account, struct slice access)
{
    const struct mirror_record *object = find_key(identity, user_id, account, access);
    char                       id[SHA256_TEXT];

    if (object == NULL || strlen(MIRROR_MESSAGE(object, Rs__IdentityCredential)->id) >= sizeof id)
        return -ENOENT;
    text_copy(id, sizeof id, MIRROR_MESSAGE(object, Rs__IdentityCredential)->id);
    return remove_credential(identity, id);
}
