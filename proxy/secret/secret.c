/* /v1/secrets: secrets, their payloads and their metadata. */
#include <openssl/crypto.h>

#include "base/base64.h"
#include "base/change.h"
#include "base/gcm.h"
#include "base/text.h"
#include "proxy/kms/wrap.h"
#include "proxy/secret/private.h"

static const uint8_t zero_nonce[GCM_NONCE_BYTES]; /* Each data key seals one payload. */

/* --- Payloads. --- */

static int key_service_failed(struct rest_call *call, int rc)
{
    return rest_fail(call, 503, "The key service cannot be used: %s", error_text(rc));
}

WAITS static int seal(struct rest_call *call, Rs__Secret *secret, struct slice plain)
{
    const struct barbican *barbican = call->ctx;
    uint8_t key[GCM_KEY_BYTES];
    struct slice wrapped;
    struct error err;

    if (plain.size == 0 || plain.size > SECRET_BYTES_MAX)
        return rest_fail(call, plain.size ? 413 : 400, "A payload has 1 to %d bytes.", SECRET_BYTES_MAX);
    uint8_t *sealed = arena_alloc(call->arena, plain.size + GCM_TAG_BYTES);
    env_random(call->rest->env, key, sizeof key);
    struct gcm *gcm = gcm_new(key);
    int rc = sealed ? gcm_seal(gcm, zero_nonce, slice_str(secret->id), plain, sealed) : -ENOMEM;
    gcm_free(gcm);
    if (rc == 0)
        rc = kms_wrap(barbican->kms, KMS_FOR_SECRETS, slice_of(key, sizeof key), call->arena, &wrapped, &err);
    OPENSSL_cleanse(key, sizeof key);
    if (rc)
        return key_service_failed(call, rc);
    secret->wrapped_key = pb_data(wrapped);
    secret->payload = pb_data(slice_of(sealed, plain.size + GCM_TAG_BYTES));
    return 0;
}

int secret_payload(struct barbican *barbican, struct rest_call *call, const struct mirror_record *record,
                   struct slice *ret_plain)
{
    const Rs__Secret *secret = rest_copy(call, record);
    struct error err;
    struct slice key;

    if (!secret)
        return call->status;
    if (secret->payload.len <= GCM_TAG_BYTES)
        return rest_fail(call, 404, "Secret %s has no payload.", secret->id);
    uint8_t *plain = arena_alloc(call->arena, secret->payload.len);
    int rc = plain ? kms_unwrap(barbican->kms, KMS_FOR_SECRETS, pb_slice(secret->wrapped_key), call->arena,
                                &key, &err)
                   : -ENOMEM;
    if (rc || key.size != GCM_KEY_BYTES)
        return key_service_failed(call, rc ? rc : -E_CORRUPT);
    struct gcm *gcm = gcm_new(key.data);
    rc = gcm_open(gcm, zero_nonce, slice_str(secret->id), pb_slice(secret->payload), plain);
    gcm_free(gcm);
    OPENSSL_cleanse((void *)key.data, key.size);
    *ret_plain = slice_of(plain, secret->payload.len - GCM_TAG_BYTES);
    if (rc == 0)
        change_disclose("secret", secret->id, &secret->base, secret->creator_id);
    return rc ? key_service_failed(call, rc) : 0;
}

/* Takes a payload as a client sent it. */
WAITS static int read_payload(struct rest_call *call, Rs__Secret *secret, struct slice payload,
                              struct slice type, struct slice encoding)
{
    bool text = slice_equal(type, SLICE("text/plain")) || slice_starts(type, SLICE("text/plain;"));

    if (!text && !rest_is_word("application/octet-stream application/pkcs8 application/pkix-cert", type))
        return rest_fail(call, 400,
                         "The payload's content type must be text/plain or application/octet-stream.");
    secret->content_type = text ? "text/plain" : "application/octet-stream";
    if (encoding.size == 0)
        return seal(call, secret, payload);
    uint8_t *bytes = arena_alloc(call->arena, payload.size + 1);
    size_t size = 0;
    for (size_t i = 0; bytes && i < payload.size; i++) /* The tool base64 breaks its lines. */
        if (payload.data[i] > ' ')
            bytes[size++] = payload.data[i];
    uint8_t *plain = arena_alloc(call->arena, size + 1);
    if (!bytes || !plain)
        return -ENOMEM;
    if (!slice_equal(encoding, SLICE("base64")) ||
        base64_decode_any(plain, size, slice_of(bytes, size), &size))
        return rest_fail(call, 400,
                         "The payload's content encoding must be base64, and the payload valid base64.");
    return seal(call, secret, slice_of(plain, size));
}

/* --- Secrets. --- */

static json_t *show(struct rest_call *call, const struct mirror_record *record)
{
    static const struct rest_field fields[] = {
        {.name = "name", REST_TEXT, REST_NULL},
        {.name = "secret_type", REST_TEXT, 0},
        {.name = "algorithm", REST_TEXT, REST_NULL},
        {.name = "mode", REST_TEXT, REST_NULL},
        {.name = "creator_id", REST_TEXT, 0},
        {.name = "expiration", REST_TIME, 0},
        {.name = "created", REST_TIME, 0, .at = "created_at"},
        {.name = "updated", REST_TIME, 0, .at = "updated_at"},
    };
    const Rs__Secret *secret = SECRET_OF(record);
    json_t *object = rest_show(call, fields, REST_COUNT(fields), &secret->base, false);

    json_object_set_new(object, "status", json_string("ACTIVE"));
    json_object_set_new(object, "secret_ref", json_string(barbican_ref(call, "secrets", secret->id)));
    json_object_set_new(object, "bit_length",
                        secret->bit_length ? json_integer(secret->bit_length) : json_null());
    if (secret->content_type[0])
        json_object_set_new(object, "content_types", json_pack("{s:s}", "default", secret->content_type));
    return object;
}

static int list(struct rest_call *call)
{
    static const struct rest_field filters[] = {
        {.name = "name", REST_TEXT, .at = "name"},
        {.name = "alg", REST_TEXT, .at = "algorithm"},
        {.name = "mode", REST_TEXT, .at = "mode"},
        {.name = "secret_type", REST_TEXT, .at = "secret_type"},
        {.name = "bits", REST_NUMBER, .at = "bit_length"},
    };

    return barbican_list(call,
                         &(struct barbican_list){SECRET, "secrets", filters, REST_COUNT(filters), show});
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = barbican_find(call, SECRET);

    return record ? rest_answer(call, show(call, record)) : call->status;
}

/* Nobody can name an expired secret, so they go when their project makes a new one. */
static int make_room(struct rest_call *call)
{
    uint32_t count = 0;

    MIRROR_EACH_BY(r, call->mirror, SECRET, "project_id", call->project) {
        if (SECRET_OF(r)->expiration &&
            SECRET_OF(r)->expiration <= env_wall_certain(call->rest->env) / NS_PER_US &&
            call->txn->ops < CONTROL_TXN_OPS_MAX / 2)
            txn_replace(call->txn, r, NULL);
        else
            count++;
    }
    return count < SECRETS_MAX
               ? 0
               : rest_fail(call, 403, "Quota reached for project %s. Only %d secrets are allowed.",
                           call->project, SECRETS_MAX);
}

WAITS static int create(struct rest_call *call)
{
    Rs__Secret secret = RS__SECRET__INIT;
    const json_t *payload = json_object_get(call->body, "payload");
    uint64_t expiration = 0;

    rest_fill(call, call->route->body, &secret.base);
    if (rest_text(call, "expiration")[0] &&
        (!time_parse(slice_str(rest_text(call, "expiration")), &expiration) ||
         (int64_t)expiration <= rest_now_us(call)))
        return rest_fail(call, 400, "'expiration' must be an ISO 8601 time in the future.");
    secret.id = rest_new_id(call);
    secret.project_id = rest_str(call, call->project);
    secret.creator_id = call->who.user_id;
    secret.secret_type = secret.secret_type[0] ? secret.secret_type : "opaque";
    secret.expiration = (int64_t)expiration;
    secret.created_at = secret.updated_at = rest_now_us(call);
    if (rest_has(call, "payload")) {
        int rc =
            read_payload(call, &secret, slice_of(json_string_value(payload), json_string_length(payload)),
                         slice_str(rest_text(call, "payload_content_type")),
                         slice_str(rest_text(call, "payload_content_encoding")));
        if (rc)
            return rc;
    }
    if (make_room(call))
        return call->status;
    txn_put(call->txn, &secret.base, "secret/%s", secret.id);
    rest_header(call, "Location", barbican_ref(call, "secrets", secret.id));
    return rest_answer_one(call, "secret_ref", json_string(barbican_ref(call, "secrets", secret.id)));
}

WAITS static int put_payload(struct rest_call *call)
{
    struct slice *body = call->state; /* It can be read only once. */

    if (!body) {
        body = call->state = arena_new(call->arena, struct slice);
        int rc = body ? http_body_all(call->rq, (size_t)2 * SECRET_BYTES_MAX, body) : -ENOMEM;
        if (rc)
            return rc;
    }
    const struct mirror_record *record = barbican_find(call, SECRET);
    Rs__Secret *secret = record ? rest_copy(call, record) : NULL;
    if (!secret)
        return call->status;
    if (secret->payload.len)
        return rest_fail(call, 409, "Secret already has data, cannot modify it.");
    txn_require_same(call->txn, record);
    int rc = read_payload(call, secret, *body, http_header(call->rq, "Content-Type"),
                          http_header(call->rq, "Content-Encoding"));
    secret->updated_at = rest_now_us(call);
    txn_put(call->txn, &secret->base, "secret/%s", secret->id);
    return rc;
}

WAITS static int get_payload(struct rest_call *call)
{
    const struct mirror_record *record = barbican_find(call, SECRET);
    const char *type = record ? rest_str(call, SECRET_OF(record)->content_type) : "";
    struct slice plain = SLICE_NONE;

    if (!record || secret_payload(call->ctx, call, record, &plain))
        return call->status;
    http_reply_begin(call->rq, 200);
    http_reply_header(call->rq, "Cache-Control", SLICE("no-store"));
    http_reply_body(call->rq, type, plain);
    return 0;
}

static int delete (struct rest_call *call)
{
    const struct mirror_record *record = barbican_find(call, SECRET);

    if (record)
        txn_replace(call->txn, record, NULL);
    return call->status;
}

/* --- Metadata. --- */

static int get_metadata(struct rest_call *call)
{
    const struct mirror_record *record = barbican_find(call, SECRET);

    return record
               ? rest_answer_one(call, "metadata",
                                 rest_pairs_json(SECRET_OF(record)->metadata, SECRET_OF(record)->n_metadata))
               : call->status;
}

/* Replaces all of it, or sets or deletes one key. */
static int change_metadata(struct rest_call *call)
{
    const struct mirror_record *record = barbican_find(call, SECRET);
    Rs__Secret *secret = record ? rest_copy(call, record) : NULL;
    bool whole = call->route->member != NULL;

    if (!secret)
        return call->status;
    if (call->body && call->param[1][0] && strcmp(call->param[1], rest_text(call, "key")) != 0)
        return rest_fail(call, 409, "The key in the body differs from the one in the path.");
    json_t *changes = whole        ? json_incref((json_t *)call->body)
                      : call->body ? json_pack("{s:s}", rest_text(call, "key"), rest_text(call, "value"))
                                   : json_pack("{s:n}", call->param[1]);
    struct rest_pairs pairs = {secret->metadata, whole ? 0 : secret->n_metadata};
    rest_pairs_merge(call, pairs, changes, &pairs);
    json_decref(changes);
    secret->metadata = pairs.pair;
    secret->n_metadata = pairs.count;
    txn_replace(call->txn, record, &secret->base);
    if (whole)
        return rest_answer_one(call, "metadata_ref",
                               json_sprintf("%s/metadata", barbican_ref(call, "secrets", secret->id)));
    return call->body ? rest_answer(call, json_incref(call->root)) : call->status;
}

static const struct rest_field create_fields[] = {
    {.name = "name", REST_TEXT, REST_NULL},
    {.name = "algorithm", REST_TEXT, REST_NULL},
    {.name = "mode", REST_TEXT, REST_NULL},
    {.name = "bit_length", REST_NUMBER, REST_NULL, 0, INT16_MAX},
    {.name = "expiration", REST_TEXT, REST_NULL},
    {.name = "secret_type",
     REST_TEXT,
     REST_NULL,
     .words = "symmetric public private passphrase certificate opaque"},
    {.name = "payload", REST_ANY, 0, .at = "-"}, /* Unchecked, so that no error repeats it. */
    {.name = "payload_content_type", REST_TEXT, REST_NULL},
    {.name = "payload_content_encoding", REST_TEXT, REST_NULL},
};
static const struct rest_field pair_fields[] = {{.name = "key", REST_TEXT, REST_REQUIRED, 1, 255},
                                                {.name = "value", REST_TEXT, REST_REQUIRED}};
static const struct rest_object create_body = {REST_TABLE(create_fields)},
                                pair_body = {REST_TABLE(pair_fields)}, pairs_body = {.pairs = true};

static const struct rest_route routes[] = {
    {"secrets:get", "GET", "/secrets", POLICY_READER, list, .status = 200},
    {"secrets:post", "POST", "/secrets", POLICY_MEMBER, create, 201, .body = &create_body},
    {"secret:get", "GET", "/secrets/{id}", POLICY_READER, get, .status = 200},
    {"secret:put", "PUT", "/secrets/{id}", POLICY_MEMBER, put_payload, .status = 204},
    {"secret:delete", "DELETE", "/secrets/{id}", POLICY_MEMBER, delete, .status = 204},
    {"secret:decrypt", "GET", "/secrets/{id}/payload", POLICY_MEMBER, get_payload, .status = 200},
    {"secret_meta:get", "GET", "/secrets/{id}/metadata", POLICY_READER, get_metadata, .status = 200},
    {"secret_meta:put", "PUT", "/secrets/{id}/metadata", POLICY_MEMBER, change_metadata, 201, "metadata",
     &pairs_body, 0, 0},
    {"secret_meta:post", "POST", "/secrets/{id}/metadata", POLICY_MEMBER, change_metadata, 201,
     .body = &pair_body},
    {"secret_meta:put", "PUT", "/secrets/{id}/metadata/{key}", POLICY_MEMBER, change_metadata, 200,
     .body = &pair_body},
    {"secret_meta:delete", "DELETE", "/secrets/{id}/metadata/{key}", POLICY_MEMBER, change_metadata,
     .status = 204},
};
const struct rest_routes secret_routes = {routes, REST_COUNT(routes)};
