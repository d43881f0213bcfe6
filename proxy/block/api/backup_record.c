/* proxy/block/api/backup_record.c - a backup's record as text, to be kept elsewhere: whoever has it and the objects can restore the volume,
 * also in another cluster.
 *
 * It is JSON in base64, as clients expect (they change the "id" in it when the backup is still there). Where the objects are is all that
 * is needed; the rest is for people. The account is that of the importing project when the old one is not known here. */
#include <stdlib.h>

#include "base/base64.h"
#include "base/http/failure.h"
#include "base/text.h"
#include "proxy/block/api/backup_private.h"

#define SERVICE "cinder.backup.drivers.ringstack"   /* Clients look at the beginning. */

/* Texts of the record that are exported by their own names. */
static const char *const texts[] = { "id", "name", "description", "volume_id", "snapshot_id", "parent_id", "account", "container", "prefix",
                                     "type_id" };
enum { TEXTS = sizeof texts / sizeof texts[0], TEXT_MAX = 1024 };

int backup_export(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, BACKUP, call->param[0], "Backup");

    if (record == NULL)
        return call->status;
    const Rs__CinderBackup *b = BACKUP_OF(record);
    if (strcmp(b->status, "available") != 0)
        return rest_fail(call, 400, "Invalid backup: Backup status must be available and not %s.", b->status);
    if (b->sealed)
        return rest_fail(call, 400, "Invalid backup: A backup at a target, of a schedule or of a server has no record to export. "
                         "Another cloud imports it from its target.");
    json_t *object = json_pack("{s:I, s:I, s:I, s:o}", "size", (json_int_t)b->size, "object_count", (json_int_t)b->object_count, "stored_bytes",
                               (json_int_t)b->stored_bytes, "data_timestamp", rest_time(b->data_timestamp));
    for (int i = 0; i < TEXTS; i++)
        json_object_set_new(object, texts[i], json_string(record_text(record->message, texts[i])));
    json_object_set_new(object, "metadata", rest_pairs_json(b->metadata, b->n_metadata));
    if (b->wrapped_key.len && b->wrapped_key.len <= DISK_WRAPPED_KEY_MAX) {
        char key[BASE64_SIZE(DISK_WRAPPED_KEY_MAX)];
        base64_encode(key, b->wrapped_key.data, b->wrapped_key.len);
        json_object_set_new(object, "wrapped_key", json_string(key));
    }
    char   *text = json_dumps(object, JSON_COMPACT);
    size_t  size = text ? strlen(text) : 0;
    char   *code = arena_alloc(call->arena, BASE64_SIZE(size));
    if (text && code)
        base64_encode(code, text, size);
    free(text);
    json_decref(object);
    if (size == 0 || !code)
        return rest_no_memory(call);
    return rest_answer_one(call, "backup-record", json_pack("{s:s, s:s}", "backup_service", SERVICE, "backup_url", (const char *)code));
}

/* '*ret' is the caller's. */
static int decode(struct rest_call *call, const char *code, json_t **ret)
{
    size_t   size = strlen(code);
    uint8_t *text = arena_alloc(call->arena, size / 4 * 3 + 1);

    if (!text || base64_decode(text, size / 4 * 3, slice_str(code), &size) ||
        json_parse(slice_of(text, size), REST_BODY_MAX, ret, NULL) || !json_is_object(*ret))
        return rest_fail(call, 400, "Invalid input received: Can't parse backup record.");
    return 0;
}

static int read_record(struct rest_call *call, const json_t *object, Rs__CinderBackup *b)
{
    const json_t *size = json_object_get(object, "size");
    bool          bad = false;
    uint64_t      time = 0;

    for (int i = 0; i < TEXTS; i++) {
        struct slice text = json_text(object, texts[i], &bad);
        char       **to = record_field(&b->base, texts[i], NULL);
        if (text.size > TEXT_MAX || memchr(text.size ? text.data : (const uint8_t *)"", 0, text.size))
            bad = true;
        else if (text.size)
            *to = rest_str(call, arena_str(call->arena, text));
    }
    if (bad || !uuid_parse(slice_str(b->id), NULL))
        return rest_fail(call, 400, "Invalid input received: Provided backup record is missing an id");
    if (!json_is_integer(size) || json_integer_value(size) < 1 || json_integer_value(size) > CINDER_SIZE_MAX)
        return rest_fail(call, 400, "Invalid input received: Provided backup record is missing size attribute");
    if (b->container[0] == '\0' || b->prefix[0] == '\0' || strlen(b->prefix) > BACKUP_PREFIX_MAX || strlen(b->container) > CONTAINER_NAME_MAX)
        return rest_fail(call, 400, "Invalid input received: Provided backup record does not say where its objects are");
    if (time_parse(json_text(object, "data_timestamp", &bad), &time))
        b->data_timestamp = (int64_t)time;
    b->size = json_integer_value(size);
    struct slice key = json_text(object, "wrapped_key", &bad);
    b->wrapped_key.data = arena_alloc(call->arena, DISK_WRAPPED_KEY_MAX);
    if (key.size && (!b->wrapped_key.data || base64_decode(b->wrapped_key.data, DISK_WRAPPED_KEY_MAX, key, &b->wrapped_key.len)))
        return rest_fail(call, 400, "Invalid input received: Provided backup record has a damaged key");
    return 0;
}

int backup_import(struct rest_call *call)
{
    Rs__CinderBackup  b = RS__CINDER_BACKUP__INIT;
    struct rest_pairs metadata = { 0 };
    json_t           *object = NULL;

    if (strcmp(rest_text(call, "backup_service"), SERVICE) != 0) {
        http_failure_excuse(call->rq);
        return rest_fail(call, 503, "Service %s could not be found.", rest_text(call, "backup_service"));
    }
    if (decode(call, rest_text(call, "backup_url"), &object) == 0)
        read_record(call, object, &b);
    const json_t *pairs = json_object_get(object, "metadata");
    if (call->status == 0 && json_is_object(pairs))
        rest_pairs_merge(call, metadata, pairs, &metadata);
    json_decref(object);
    if (call->status)
        return call->status;
    if (mirror_get(call->mirror, BACKUP, b.id))
        return rest_fail(call, 400, "Invalid backup: Backup already exists in database.");
    if (backup_claim(call, b.size))
        return call->status;
    SET_PAIRS(&b, metadata, metadata);
    b.project_id = rest_str(call, call->project);
    b.user_id = rest_str(call, call->who.user_id);
    b.availability_zone = CINDER_ZONE;
    b.created_at = rest_now_us(call);
    b.request_id = rest_str(call, call->rq->trace);
    b.status = "creating";
    b.job = RS__CINDER_BACKUP_JOB__BACKUP_IMPORT;
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "backup/%s", b.id);
    txn_put(call->txn, &b.base, "backup/%s", b.id);
    return rest_answer_one(call, "backup", backup_json(call, &b, true));
}
