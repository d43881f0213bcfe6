/* proxy/block/api/encryption_api.c - /types/ID/encryption and /volumes/ID/encryption.
 *
 * The stored policy of an encrypted volume has a prefix, which clients do not see. */
#include "identity/encryption.h"
#include "proxy/block/api/private.h"

#define CIPHER "aes-xts-plain64"
#define POLICY_PREFIX "encrypted:"

/* --- Volumes. --- */

bool cinder_volume_encrypted(const Rs__CinderVolume *volume)
{
    return strncmp(volume->policy, POLICY_PREFIX, strlen(POLICY_PREFIX)) == 0;
}

const char *cinder_volume_policy(const Rs__CinderVolume *volume)
{
    return volume->policy + (cinder_volume_encrypted(volume) ? strlen(POLICY_PREFIX) : 0);
}

void cinder_volume_add(struct rest_call *call, Rs__CinderVolume *volume)
{
    /* The image of an encrypted volume asks for an encrypted type instead, as in Cinder. */
    bool inherits = volume->image_id[0] &&
                    rest_pair(volume->image_metadata, volume->n_image_metadata, IMAGE_SECRET_PROPERTY) &&
                    !rest_pair(volume->image_metadata, volume->n_image_metadata, IMAGE_KEY_PROPERTY);

    if (inherits || encryption_is_required(call->rest->identity, volume->project_id))
        volume->policy =
            rest_str(call, cinder_stored_policy(call->arena, cinder_volume_policy(volume), true));
    volume->compress &= !cinder_volume_encrypted(volume);
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "volume/%s", volume->id);
    txn_put(call->txn, &volume->base, "volume/%s", volume->id);
}

char *cinder_stored_policy(struct arena *arena, const char *policy, bool encrypted)
{
    return arena_printf(arena, "%s%s", encrypted ? POLICY_PREFIX : "", policy);
}

/* --- Views. --- */

static json_t *settings_json(const Rs__CinderEncryption *e)
{
    return json_pack("{s:s, s:s, s:o, s:o}", "provider", e->provider, "control_location", e->control_location,
                     "cipher", json_text_or_null(e->cipher), "key_size",
                     e->key_size ? json_integer(e->key_size) : json_null());
}

/* Answers the whole object, or the member that the path names. Takes the reference. */
static int answer(struct rest_call *call, json_t *object, bool wrap_member)
{
    const char *name = call->param[1];

    if (name == NULL || name[0] == '\0')
        return rest_answer(call, object);

    json_t *value = json_incref(json_object_get(object, name));
    json_decref(object);
    if (value == NULL)
        return rest_fail(call, 404, "Volume type encryption has no member %.100s.", name);
    return wrap_member ? rest_answer_one(call, name, value) : rest_answer(call, value);
}

static int show_type(struct rest_call *call)
{
    const struct mirror_record *record = cinder_type_find(call, call->param[0]);

    if (record == NULL)
        return call->status;

    const Rs__CinderEncryption *e = TYPE_OF(record)->encryption;
    if (e == NULL)
        return answer(call, json_object(), true);

    json_t *object = settings_json(e);
    json_object_update_new(object, json_pack("{s:s, s:s, s:o, s:o, s:n, s:b}", "encryption_id", e->id,
                                             "volume_type_id", TYPE_OF(record)->id, "created_at",
                                             rest_time(e->created_at), "updated_at", rest_time(e->updated_at),
                                             "deleted_at", "deleted", false));
    return answer(call, object, true);
}

/* The data key is stored with the volume's disk, so it goes by the volume's ID. */
static int show_volume(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, VOLUME, call->param[0], "Volume");

    if (record == NULL)
        return call->status;

    const Rs__CinderVolume *volume = VOLUME_OF(record);
    const struct mirror_record *type = mirror_get(call->mirror, TYPE, volume->type_id);
    json_t *object =
        type && TYPE_OF(type)->encryption ? settings_json(TYPE_OF(type)->encryption) : json_object();
    json_object_set_new(object, "encryption_key_id",
                        json_text_or_null(cinder_volume_encrypted(volume) ? volume->id : ""));
    return answer(call, object, false);
}

/* --- Changes. --- */

static const struct rest_field update_fields[] = {
    {.name = "provider", REST_TEXT, 0},
    {.name = "control_location", REST_TEXT, 0, .words = "front-end back-end"},
    {.name = "cipher", REST_TEXT, REST_NULL},
    {.name = "key_size", REST_NUMBER, REST_NULL, 0, INT32_MAX},
};
static const struct rest_object body = {REST_TABLE(update_fields), .open = true};

/* A copy of the path's type, which no volume may be using. NULL: the call failed. */
static Rs__CinderType *unused_type(struct rest_call *call, const char *verb,
                                   const struct mirror_record **ret_record)
{
    *ret_record = rest_find(call, TYPE, call->param[0], "Volume type");
    if (*ret_record == NULL)
        return NULL;
    if (cinder_type_in_use(call->mirror, TYPE_OF(*ret_record)->id)) {
        rest_fail(call, 400, "Cannot %s encryption specs. Volume type in use.", verb);
        return NULL;
    }
    return rest_copy(call, *ret_record);
}

static int missing(struct rest_call *call)
{
    return rest_fail(call, 404, "Volume type encryption for type %s does not exist.", call->param[0]);
}

static int apply_body(struct rest_call *call, const struct mirror_record *record, Rs__CinderType *type)
{
    Rs__CinderEncryption *e = type->encryption;
    bool compress;

    rest_fill(call, &body, &e->base);
    if (e->cipher[0] && strcmp(e->cipher, CIPHER) != 0)
        return rest_fail(call, 400, "Invalid input received: cipher '%s' is not supported; use " CIPHER ".",
                         e->cipher);
    if (e->key_size > 8 * DISK_KEY_BYTES)
        return rest_fail(call, 400, "Invalid input received: key_size is at most %d.", 8 * DISK_KEY_BYTES);
    cinder_type_place(cinder_of(call), type, &compress);
    if (compress)
        return rest_fail(call, 400, CINDER_NO_COMPRESSION);
    txn_replace(call->txn, record, &type->base);

    json_t *echo = json_deep_copy(call->body);
    if (rest_has(call, "key_size"))
        json_object_set_new(echo, "key_size", json_integer(e->key_size));
    if (TYPE_OF(record)->encryption == NULL)
        json_object_update_new(echo,
                               json_pack("{s:s, s:s}", "volume_type_id", type->id, "encryption_id", e->id));
    return rest_answer_one(call, "encryption", echo);
}

static int create(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderType *type = unused_type(call, "create", &record);
    Rs__CinderEncryption encryption = RS__CINDER_ENCRYPTION__INIT;

    if (type == NULL)
        return call->status;
    if (!rest_has(call, "provider") || !rest_has(call, "control_location"))
        return rest_fail(call, 400, "'%s' is a required property",
                         rest_has(call, "provider") ? "control_location" : "provider");
    if (type->encryption)
        return rest_fail(call, 400, "Volume type encryption for type %s already exists.", type->id);
    encryption.id = rest_new_id(call);
    encryption.created_at = rest_now_us(call);
    type->encryption = &encryption;
    return apply_body(call, record, type);
}

/* A type has one encryption, so the ID in the path is not used; clients send "provider" there. */
static int update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderType *type = unused_type(call, "update", &record);

    if (type == NULL)
        return call->status;
    if (type->encryption == NULL)
        return missing(call);
    type->encryption->updated_at = rest_now_us(call);
    return apply_body(call, record, type);
}

static int delete (struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderType *type = unused_type(call, "delete", &record);

    if (type == NULL)
        return call->status;
    if (type->encryption == NULL)
        return missing(call);
    type->encryption = NULL;
    txn_replace(call->txn, record, &type->base);
    return 0;
}

static const struct rest_route routes[] = {
    {"type:get_encryption", "GET", "/types/{id}/encryption", POLICY_ADMIN, show_type, .status = 200},
    {"type:get_encryption", "GET", "/types/{id}/encryption/{key}", POLICY_ADMIN, show_type, .status = 200},
    {"type:create_encryption", "POST", "/types/{id}/encryption", POLICY_ADMIN, create, 200, "encryption",
     &body, 0, 0},
    {"type:update_encryption", "PUT", "/types/{id}/encryption/{key}", POLICY_ADMIN, update, 200, "encryption",
     &body, 0, 0},
    {"type:delete_encryption", "DELETE", "/types/{id}/encryption/{key}", POLICY_ADMIN, delete, .status = 202},
    {"volume:get_encryption", "GET", "/volumes/{id}/encryption", POLICY_READER, show_volume, .status = 200},
    {"volume:get_encryption", "GET", "/volumes/{id}/encryption/{key}", POLICY_READER, show_volume,
     .status = 200},
};
const struct rest_routes cinder_encryption_routes = {routes, REST_COUNT(routes)};
