/* proxy/block/api/transfer_api.c - volumes that change their project: /os-volume-transfer, and /volume-transfers since 3.55.
 *
 * Who takes a volume must know its transfer's key, which is told once and kept only as a hash. */
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/hex.h"
#include "identity/maker.h"
#include "proxy/block/api/attachment.h"

#define TRANSFER_OF(record) MIRROR_MESSAGE(record, Rs__CinderTransfer)
enum { SALT_BYTES = 16, KEY_BYTES = 8, HASH_BYTES = 32 };

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_BRIEF | REST_SORT },
    { .name = "name", REST_TEXT, REST_NULL | REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "volume_id", REST_TEXT, REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "created_at", REST_TIME, REST_SORT },
    { .name = "no_snapshots", REST_BOOL, 0, .since = 55 },
    { .name = "destination_project_id", REST_TEXT, REST_NULL, .since = 57 },
    { .name = "source_project_id", REST_TEXT, REST_NULL, .at = "project_id", .since = 57 },
    { .name = "accepted", REST_BOOL, 0, .since = 57 },
};

static json_t *transfer_json(struct rest_call *call, const ProtobufCMessage *record, bool brief)
{
    json_t *object = rest_show(call, fields, REST_COUNT(fields), record, brief);
    json_object_set_new(object, "links", cinder_links_json(call, "os-volume-transfer", record_text(record, "id")));
    return object;
}

static json_t *show_brief(struct rest_call *call, const ProtobufCMessage *record) { return transfer_json(call, record, true); }
static json_t *show_full(struct rest_call *call, const ProtobufCMessage *record) { return transfer_json(call, record, false); }

static int list(struct rest_call *call)
{
    const struct rest_list l = { .kind = TRANSFER, .collection = "transfers", .path = call->route->path + 1, .fields = fields,
                                 .field_count = REST_COUNT(fields), .show = cinder_wants_detail(call) ? show_full : show_brief };
    return rest_list(call, &l);
}

static int show(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, TRANSFER, call->param[0], "Transfer");
    return record ? rest_answer_one(call, "transfer", transfer_json(call, record->message, false)) : call->status;
}

/* --- The key. --- */

static bool hash_key(ProtobufCBinaryData salt, const char *key, uint8_t ret[HASH_BYTES])
{
    return HMAC(EVP_sha256(), salt.data, (int)salt.len, (const uint8_t *)key, strlen(key), ret, NULL) != NULL;
}

/* Into the record; and its text, which nobody can tell again. */
static const char *make_key(struct rest_call *call, Rs__CinderTransfer *transfer)
{
    uint8_t *salt = arena_alloc(call->arena, SALT_BYTES), *hash = arena_alloc(call->arena, HASH_BYTES), bytes[KEY_BYTES];
    char     key[2 * KEY_BYTES + 1];

    env_random(call->rest->env, bytes, sizeof bytes);
    hex_encode(key, bytes, KEY_BYTES);
    if (!salt || !hash)
        return NULL;
    env_random(call->rest->env, salt, SALT_BYTES);
    transfer->salt = (ProtobufCBinaryData) { SALT_BYTES, salt };
    transfer->hash = (ProtobufCBinaryData) { HASH_BYTES, hash };
    return hash_key(transfer->salt, key, hash) ? rest_str(call, key) : NULL;
}

/* --- Offering. --- */

static int create(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, VOLUME, rest_text(call, "volume_id"), "Volume"), *r = NULL;
    Rs__CinderVolume           *volume = record ? rest_copy(call, record) : NULL;
    Rs__CinderTransfer          transfer = RS__CINDER_TRANSFER__INIT;
    struct maker                maker;

    if (volume == NULL)
        return call->status;
    if (strcmp(volume->status, "available") != 0)
        return rest_fail(call, 400, "Invalid volume: status must be available");
    if (volume->group_id[0])
        return rest_fail(call, 400, "Invalid volume: Volume %s must not be part of a group.", volume->id);
    transfer.no_snapshots = rest_bool(call, "no_snapshots", false);
    while (!transfer.no_snapshots && (r = cinder_snapshot_of(call->mirror, volume->id, r)) != NULL)
        if (strcmp(SNAPSHOT_OF(r)->status, "available") != 0)
            return rest_fail(call, 400, "Invalid snapshot: snapshot: %s status must be available", SNAPSHOT_OF(r)->id);
    const char *key = make_key(call, &transfer);
    if (key == NULL)
        return rest_no_memory(call);
    transfer.id = rest_new_id(call);
    transfer.project_id = rest_str(call, volume->project_id);
    maker_of(call->rest->identity, &call->who, &maker);
    transfer.maker = rest_str(call, maker.text);
    transfer.volume_id = volume->id;
    transfer.name = rest_text(call, "name");
    transfer.created_at = rest_now_us(call);
    txn_put(call->txn, &transfer.base, "transfer/%s", transfer.id);
    volume->status = "awaiting-transfer";
    cinder_volume_put(call, record, volume);
    json_t *answer = transfer_json(call, &transfer.base, false);
    json_object_set_new(answer, "auth_key", json_string(key));
    return rest_answer_one(call, "transfer", answer);
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, TRANSFER, call->param[0], "Transfer"), *volume_record;

    if (record == NULL)
        return call->status;
    txn_replace(call->txn, record, NULL);
    volume_record = mirror_get(call->mirror, VOLUME, TRANSFER_OF(record)->volume_id);
    Rs__CinderVolume *volume = volume_record ? rest_copy(call, volume_record) : NULL;
    if (volume == NULL || strcmp(volume->status, "awaiting-transfer") != 0)
        return call->status;
    volume->status = "available";
    return cinder_volume_put(call, volume_record, volume);
}

/* --- Taking. --- */

static int move_snapshots(struct rest_call *call, const Rs__CinderVolume *volume, bool move, int *ret_count, int64_t *ret_size)
{
    const struct mirror_record *r = NULL;

    while (move && (r = cinder_snapshot_of(call->mirror, volume->id, r)) != NULL) {
        Rs__CinderSnapshot *snapshot = rest_copy(call, r);
        if (snapshot == NULL)
            return call->status;
        ++*ret_count;
        *ret_size += snapshot->size;
        snapshot->project_id = rest_str(call, call->project);
        snapshot->user_id = rest_str(call, call->who.user_id);
        rest_put(call, r, &snapshot->base);
    }
    return 0;
}

static int accept(struct rest_call *call)
{
    const struct mirror_record *record = strchr(call->param[0], '/') ? NULL : mirror_get(call->mirror, TRANSFER, call->param[0]), *r;
    const char                 *key = rest_text(call, "auth_key");
    uint8_t                     hash[HASH_BYTES];
    int                         snapshots = 0;
    int64_t                     size = 0;

    if (record == NULL)
        return rest_fail(call, 404, "Transfer %.255s could not be found.", call->param[0]);
    const Rs__CinderTransfer *transfer = TRANSFER_OF(record);
    if (!hash_key(transfer->salt, key, hash) || transfer->hash.len != HASH_BYTES || CRYPTO_memcmp(hash, transfer->hash.data, HASH_BYTES) != 0)
        return rest_fail(call, 400, "Invalid auth key: Attempt to transfer %s with invalid auth key.", transfer->id);
    if (!maker_is_present(call->rest->identity, slice_str(transfer->maker)))
        return rest_fail(call, 403, "The user who offered transfer %s has left the project. A member must offer the volume again.", transfer->id);
    r = mirror_get(call->mirror, VOLUME, transfer->volume_id);
    Rs__CinderVolume *volume = r ? rest_copy(call, r) : NULL;
    if (volume == NULL)
        return call->status ? call->status : rest_fail(call, 404, "Volume %s could not be found.", transfer->volume_id);
    if (strcmp(volume->status, "awaiting-transfer") != 0)
        return rest_fail(call, 400, "Invalid volume: its status is %s", volume->status);
    int64_t limit = rest_limit(call, call->project, "per_volume_gigabytes");
    if (limit >= 0 && volume->size > limit)
        return rest_fail(call, 413, "Requested volume size %lldG is larger than maximum allowed limit %lldG.", (long long)volume->size, (long long)limit);
    if (move_snapshots(call, volume, !transfer->no_snapshots, &snapshots, &size) ||
        cinder_quota_claim(call, call->project, volume->type_id, 1, snapshots, volume->size + size))
        return call->status;
    volume->project_id = rest_str(call, call->project);
    volume->user_id = rest_str(call, call->who.user_id);
    connection_end_all(volume);
    volume->status = "available";
    cinder_volume_put(call, r, volume);
    txn_replace(call->txn, record, NULL);
    return rest_answer_one(call, "transfer", transfer_json(call, &transfer->base, true));
}

/* --- Routes. --- */

static const struct rest_field create_fields[] = {
    { .name = "volume_id", REST_UUID, REST_REQUIRED }, { .name = "name", REST_TEXT, REST_NULL }, { .name = "no_snapshots", REST_BOOL, 0, .since = 55 },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  accept_fields[] = { { .name = "auth_key", REST_TEXT, REST_REQUIRED } };
static const struct rest_object accept_body = { REST_TABLE(accept_fields) };

#define TRANSFERS(path, version)                                                                   \
    { "transfer:get_all", "GET", path, POLICY_READER, list, .since = version },                    \
    { "transfer:get_all", "GET", path "/detail", POLICY_READER, list, .since = version },        \
    { "transfer:create", "POST", path, POLICY_MEMBER, create, 202, "transfer", &create_body, version, 0 },              \
    { "transfer:get", "GET", path "/{id}", POLICY_READER, show, .since = version },                \
    { "transfer:delete", "DELETE", path "/{id}", POLICY_MEMBER, delete, .status = 202, .since = version },              \
    { "transfer:accept", "POST", path "/{id}/accept", POLICY_MEMBER, accept, 202, "accept", &accept_body, version, 0 }

static const struct rest_route routes[] = { TRANSFERS("/os-volume-transfer", 0), TRANSFERS("/volume-transfers", 55) };
const struct rest_routes cinder_transfer_routes = { routes, REST_COUNT(routes) };
