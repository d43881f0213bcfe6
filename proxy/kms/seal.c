/* proxy/kms/seal.c - materials of keys, and the blobs that they seal.
 *
 * A blob: format (1 byte), number of the material (4, big-endian), project and id of the key (each with its length, 16 bits,
 * little-endian), salt (16 bytes), and a box (proxy/object/crypt.h) by the key that follows from material and salt, so that no
 * key ever seals twice. All before the salt, and the encryption context, are authenticated with it. */
#include "base/array.h"
#include "base/loops.h"
#include "control/txn.h"
#include "proxy/kms/deleted.h"
#include "proxy/kms/private.h"

#include "base/bytes.h"

enum { BLOB_FORMAT = 1, HEAD_MAX = 1 + 4 + 2 + IDENTITY_ID_MAX + 2 + KMS_ID_TEXT };
#define MATERIAL_CONTEXT "kms material"
#define S3_KEY_DESCRIPTION "Default key that protects S3 objects when no other key is named"

/* --- Materials. --- */

/* A material is bound to its key and place. */
static struct slice material_context(const Rs__KmsKey *key, size_t number, uint8_t *out, size_t capacity)
{
    struct bytes_writer w;

    bytes_writer_init(&w, out, capacity);
    bytes_put_slice16(&w, SLICE(MATERIAL_CONTEXT));
    bytes_put_slice16(&w, slice_str(key->project));
    bytes_put_slice16(&w, slice_str(key->id));
    bytes_put_u32be(&w, (uint32_t)number);
    return slice_of(out, w.size);
}

int kms_material_add(struct kms *kms, Rs__KmsKey *key, bool on_demand, struct arena *arena)
{
    Rs__KmsMaterial  *made = arena_new(arena, Rs__KmsMaterial);
    uint8_t          *bytes = arena_alloc(arena, CRYPT_KEY_ID_BYTES + CRYPT_SALT_BYTES + CRYPT_WRAPPED_BYTES);
    uint8_t           context[128 + HEAD_MAX], nonce[CRYPT_NONCE_BYTES], *salt, *sealed;
    struct crypt_key  master, by, material;
    int               rc;

    if (!bytes || !made)
        return -ENOMEM;
    salt = bytes + CRYPT_KEY_ID_BYTES;
    sealed = salt + CRYPT_SALT_BYTES;
    env_random(kms->options.env, material.bytes, sizeof material.bytes);
    env_random(kms->options.env, salt, CRYPT_SALT_BYTES);
    env_random(kms->options.env, nonce, sizeof nonce);
    crypt_keys_current(kms->options.keys, bytes, &master);
    rc = crypt_derive(&master, slice_of(salt, CRYPT_SALT_BYTES), &by);
    if (rc == 0)
        rc = crypt_wrap(&by, nonce, material_context(key, key->n_materials, context, sizeof context), &material, sealed);
    crypt_wipe(&master);
    crypt_wipe(&by);
    crypt_wipe(&material);
    if (rc)
        return rc;
    rs__kms_material__init(made);
    made->master_id = (ProtobufCBinaryData) { CRYPT_KEY_ID_BYTES, bytes };
    made->salt = (ProtobufCBinaryData) { CRYPT_SALT_BYTES, salt };
    made->sealed = (ProtobufCBinaryData) { CRYPT_WRAPPED_BYTES, sealed };
    made->created_s = kms_now_s(kms);
    made->on_demand = on_demand;
    return ARRAY_APPEND(arena, key->materials, key->n_materials, made);
}

/* The key that follows from a material and a blob's salt. */
WAITS static int sealing_key(struct kms *kms, const Rs__KmsKey *key, size_t number, struct slice salt,
                             struct crypt_key *ret_key)
{
    const Rs__KmsMaterial *m = key->materials[number];
    uint8_t                context[128 + HEAD_MAX];
    struct crypt_key       master, by = { { 0 } }, material = { { 0 } };
    int rc = crypt_keys_find(kms->options.keys, slice_of(m->master_id.data, m->master_id.len), &master);

    if (rc)
        return rc == -ENOENT ? -E_CORRUPT : rc;
    rc = crypt_derive(&master, slice_of(m->salt.data, m->salt.len), &by);
    if (rc == 0)
        rc = crypt_unwrap(&by, material_context(key, number, context, sizeof context),
                          slice_of(m->sealed.data, m->sealed.len), &material);
    if (rc == 0)
        rc = crypt_derive(&material, salt, ret_key);
    crypt_wipe(&master);
    crypt_wipe(&by);
    crypt_wipe(&material);
    return rc == -E_UNAUTHORIZED ? -E_CORRUPT : rc;
}

/* --- Blobs. --- */

struct blob {
    uint32_t     number;
    struct slice head, project, id, salt, box;
};

static bool blob_parse(struct slice bytes, struct blob *ret)
{
    struct bytes_reader r;

    bytes_reader_init(&r, bytes);
    if (bytes_u8(&r) != BLOB_FORMAT)
        return false;
    ret->number = bytes_u32be(&r);
    ret->project = bytes_slice16(&r, IDENTITY_ID_MAX - 1);
    ret->id = bytes_slice16(&r, KMS_ID_TEXT);
    ret->head = slice_of(bytes.data, r.at);
    ret->salt = bytes_take(&r, CRYPT_SALT_BYTES);
    if (r.failed)
        return false;
    ret->box = slice_from(bytes, r.at);
    return ret->id.size == KMS_ID_TEXT && ret->box.size > CRYPT_BOX_BYTES;
}

struct slice kms_id_of_blob(struct slice bytes)
{
    struct blob blob;

    return blob_parse(bytes, &blob) ? blob.id : SLICE_NONE;
}

struct slice kms_arn_of_blob(const struct kms *kms, struct slice bytes, struct arena *arena)
{
    struct blob blob;

    if (!blob_parse(bytes, &blob))
        return SLICE_NONE;
    return slice_str(arena_printf(arena, "arn:aws:kms:%s:%.*s:key/%.*s", kms->options.region, SLICE_ARG(blob.project),
                                  SLICE_ARG(blob.id)));
}

/* What is authenticated; data NULL: no memory. */
static struct slice additional(struct slice head, struct slice context, struct arena *arena)
{
    uint8_t *bytes = arena_alloc(arena, head.size + context.size);

    if (!bytes)
        return SLICE_NONE;
    memcpy(bytes, head.data, head.size);
    if (context.size)
        memcpy(bytes + head.size, context.data, context.size);
    return slice_of(bytes, head.size + context.size);
}

int kms_seal(struct kms *kms, const struct kms_key *key, struct slice context, struct slice plain, struct arena *arena,
             struct slice *ret_blob, struct error *err)
{
    const Rs__KmsKey   *record = key->record;
    size_t              capacity = HEAD_MAX + CRYPT_SALT_BYTES + CRYPT_BOX_BYTES + plain.size;
    uint8_t            *bytes = arena_alloc(arena, capacity), nonce[CRYPT_NONCE_BYTES], *salt;
    struct bytes_writer w;
    struct crypt_key    by = { { 0 } };
    struct slice        bound;
    int                 rc;

    assert(plain.size > 0 && plain.size <= KMS_PLAIN_MAX);
    if (!bytes)
        return error_set(err, -ENOMEM, "out of memory");
    bytes_writer_init(&w, bytes, capacity);
    bytes_put_u8(&w, BLOB_FORMAT);
    bytes_put_u32be(&w, (uint32_t)record->n_materials - 1);
    bytes_put_slice16(&w, slice_str(record->project));
    bytes_put_slice16(&w, slice_str(record->id));
    bound = additional(slice_of(bytes, w.size), context, arena);
    if (!bound.data)
        return error_set(err, -ENOMEM, "out of memory");
    salt = bytes + w.size;
    env_random(kms->options.env, salt, CRYPT_SALT_BYTES);
    env_random(kms->options.env, nonce, sizeof nonce);
    rc = sealing_key(kms, record, record->n_materials - 1, slice_of(salt, CRYPT_SALT_BYTES), &by);
    if (rc == 0)
        rc = crypt_box(&by, nonce, bound, plain, salt + CRYPT_SALT_BYTES);
    crypt_wipe(&by);
    if (rc)
        return kms_trouble(err, rc, "the key cannot be used");
    *ret_blob = slice_of(bytes, w.size + CRYPT_SALT_BYTES + CRYPT_BOX_BYTES + plain.size);
    return 0;
}

int kms_find_by_blob(struct kms *kms, struct slice bytes, struct arena *arena, struct kms_key *ret_key,
                     struct error *err)
{
    struct blob blob;

    if (!blob_parse(bytes, &blob))
        return kms_fail(err, KMS_INVALID_CIPHERTEXT);
    return kms_key_read(kms, blob.project, blob.id, false, arena, ret_key, err);
}

int kms_open(struct kms *kms, const struct kms_key *key, struct slice context, struct slice bytes, struct arena *arena,
             struct slice *ret_plain, struct error *err)
{
    const Rs__KmsKey *record = key->record;
    struct crypt_key  by = { { 0 } };
    struct blob       blob;
    struct slice      bound;
    uint8_t          *plain;
    int               rc;

    if (!blob_parse(bytes, &blob))
        return kms_fail(err, KMS_INVALID_CIPHERTEXT);
    if (!slice_equal(blob.id, slice_str(record->id)) || !slice_equal(blob.project, slice_str(record->project)))
        return kms_fail(err, KMS_INCORRECT_KEY);
    if (blob.number >= record->n_materials)
        return kms_fail(err, KMS_INVALID_CIPHERTEXT);
    bound = additional(blob.head, context, arena);
    plain = arena_alloc(arena, blob.box.size - CRYPT_BOX_BYTES);
    if (!bound.data || !plain)
        return error_set(err, -ENOMEM, "out of memory");
    rc = sealing_key(kms, record, blob.number, blob.salt, &by);
    if (rc == 0)
        rc = crypt_unbox(&by, bound, blob.box, plain);
    crypt_wipe(&by);
    if (rc == -E_UNAUTHORIZED)
        return kms_fail(err, KMS_INVALID_CIPHERTEXT);
    if (rc)
        return kms_trouble(err, rc, "the key cannot be used");
    *ret_plain = slice_of(plain, blob.box.size - CRYPT_BOX_BYTES);
    return 0;
}

/* --- Data keys of services. --- */

int kms_managed_key(struct kms *kms, struct slice project, const char *alias, const char *description, struct arena *arena,
                    struct kms_key *ret_key, struct error *err)
{
    Rs__KmsKey model = RS__KMS_KEY__INIT;
    int        rc = -E_CONDITION;

    model.project = arena_str(arena, project);
    model.managed = true;
    model.description = (char *)(uintptr_t)description;
    model.rotation_days = KMS_MANAGED_ROTATION_DAYS;
    model.next_rotation_s = kms_now_s(kms) + KMS_MANAGED_ROTATION_DAYS * (int64_t)KMS_DAY_S;
    if (!model.project)
        return error_set(err, -ENOMEM, "out of memory");
    for (int attempt = 0; attempt < TXN_TRIES_MAX && rc == -E_CONDITION; attempt++) {
        rc = kms_find(kms, project, slice_str(alias), attempt > 0, arena, ret_key, err);
        if (rc == KMS_NOT_FOUND)   /* -E_CONDITION: another request was first. */
            rc = kms_key_create(kms, &model, slice_str(alias + strlen("alias/")), arena, ret_key, err);
    }
    return rc;
}

int kms_data_key_new(struct kms *kms, const struct kms_caller *caller, struct slice project, struct slice name,
                     struct slice context, struct arena *arena, struct kms_data_key *ret, struct error *err)
{
    struct kms_key    key;
    struct task_visit visit;

    if (!caller->who)
        return kms_fail(err, KMS_ACCESS_DENIED);
    task_visit(&visit, kms->options.env);   /* The records are the control loop's. */
    int rc = name.size ? kms_find(kms, project, name, false, arena, &key, err)
                       : kms_s3_key(kms, project, arena, &key, err);
    task_visit_end(&visit);
    if (rc == 0)
        rc = kms_allowed(caller, &key, KMS_DO_GENERATE_DATA_KEY, context, err);
    if (rc == 0)
        rc = kms_usable(&key, err);
    return rc ? rc : kms_data_key_make(kms, &key, context, arena, ret, err);
}

int kms_data_key_make(struct kms *kms, const struct kms_key *key, struct slice context, struct arena *arena,
                      struct kms_data_key *ret, struct error *err)
{
    env_random(kms->options.env, ret->key.bytes, sizeof ret->key.bytes);
    int rc = kms_seal(kms, key, context, slice_of(ret->key.bytes, sizeof ret->key.bytes), arena, &ret->blob, err);
    if (rc)
        crypt_wipe(&ret->key);
    return rc;
}

int kms_data_key_open(struct kms *kms, const struct kms_caller *caller, struct slice blob, struct slice context,
                      struct arena *arena, struct crypt_key *ret_key, struct error *err)
{
    struct kms_key key;
    struct slice   plain;
    struct task_visit visit;

    task_visit(&visit, kms->options.env);
    int rc = kms_find_by_blob(kms, blob, arena, &key, err);
    task_visit_end(&visit);
    if (rc == 0)
        rc = kms_allowed(caller, &key, KMS_DO_DECRYPT, context, err);
    if (rc == 0)
        rc = kms_usable(&key, err);
    if (rc == 0)
        rc = kms_open(kms, &key, context, blob, arena, &plain, err);
    if (rc)
        return rc;
    if (plain.size != CRYPT_KEY_BYTES)
        return kms_fail(err, KMS_INVALID_CIPHERTEXT);
    memcpy(ret_key->bytes, plain.data, CRYPT_KEY_BYTES);
    explicit_bzero((void *)(uintptr_t)plain.data, plain.size);
    return 0;
}

int kms_s3_key(struct kms *kms, struct slice project, struct arena *arena, struct kms_key *ret_key, struct error *err)
{
    return kms_managed_key(kms, project, "alias/" KMS_S3_ALIAS, S3_KEY_DESCRIPTION, arena, ret_key, err);
}
