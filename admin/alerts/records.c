/* admin/alerts/records.c - see records.h. */
#include "admin/alerts/records.h"

#include <stdlib.h>

#include "admin/json_record.h"
#include "admin/rehearsal.h"
#include "admin/services.h"
#include "base/base64.h"
#include "base/json.h"
#include "proxy/object/sealed_secret.h"

#define URL_CONTEXT "alerts-destination"

enum { RECORD_MAX = 512 * 1024, SECRETS_BYTES_MAX = 8 * RECORD_MAX };

int alert_record_read(struct cloud *cloud, const char *key, json_t **ret_record, uint64_t *ret_revision,
                      struct error *err)
{
    return json_record_parse(cloud->control, slice_str(key), RECORD_MAX, ret_record, ret_revision, err);
}

int alert_record_write(struct cloud *cloud, const char *key, const json_t *record, uint64_t revision)
{
    assert(json_is_object(record));
    char *text = json_dumps(record, JSON_COMPACT);
    const struct control_compare same = {.kind = revision ? CONTROL_IF_MOD_REVISION : CONTROL_IF_MISSING,
                                         .key = slice_str(key),
                                         .revision = revision};
    struct control_op op = {.kind = CONTROL_PUT, .key = slice_str(key), .value = slice_str(text)};
    int rc = -ENOMEM;

    if (json_object_size(record) == 0)
        op = (struct control_op){.kind = CONTROL_DELETE, .key = slice_str(key)};
    if (text)
        rc =
            op.value.size > RECORD_MAX ? -E_LIMIT : control_txn(cloud->control, &same, 1, &op, 1, NULL, NULL);
    free(text);
    return rc;
}

/* --- Secrets: the password, and the URLs of listed destinations. --- */

/* The password is bound to its servers, so that whoever can edit the record cannot send it elsewhere. */
static struct slice password_context(const json_t *settings, struct arena *arena)
{
    const char *oauth_url = json_text_of(settings, "oauth_url");

    return slice_str(arena_printf(arena, "alerts %s%s%s", json_text_of(settings, "smtp"),
                                  oauth_url[0] ? " " : "", oauth_url));
}

static int require_keys(const struct cloud *cloud, struct error *err)
{
    return cloud->services->object_keys ? 0 : error_set(err, -E_UNAVAILABLE, "the node is still starting");
}

/* A secret that does not open stays sealed: the other destinations must go on, and a new secret can be set. */
int alert_member_open(struct cloud *cloud, json_t *object, const char *name, const char *sealed_name,
                      struct slice context, struct arena *arena, struct error *err)
{
    struct slice text = slice_str(json_text_of(object, sealed_name));
    const char *secret = NULL;
    size_t size = 0;

    if (text.size == 0)
        return 0;
    if (require_keys(cloud, err))
        return -E_UNAVAILABLE;
    uint8_t *sealed = arena_alloc(arena, text.size);
    int rc = sealed ? base64_decode(sealed, text.size, text, &size) : -ENOMEM;
    if (rc == 0)
        rc = secret_open(cloud->services->object_keys, context, slice_of(sealed, size), arena, &secret);
    if (rc)
        return rc == -E_CORRUPT || rc == -E_SYNTAX ? 0 : rc;
    json_object_del(object, sealed_name);
    return json_object_set_new(object, name, json_string(secret)) ? -ENOMEM : 0;
}

int alert_settings_read(struct cloud *cloud, struct alert_settings **ret_settings, uint64_t *ret_revision,
                        struct error *err)
{
    json_t *record = NULL;
    struct arena arena;
    int rc = alert_record_read(cloud, ALERT_SETTINGS_KEY, &record, ret_revision, err);
    const json_t *listed = json_object_get(record, "destinations");

    arena_init(&arena, SECRETS_BYTES_MAX);
    if (rc == 0)
        rc = alert_member_open(cloud, record, "password", "sealed_password", password_context(record, &arena),
                               &arena, err);
    json_object_del(record, "sealed_password");
    for (size_t i = 0; rc == 0 && i < json_array_size(listed); i++)
        rc = alert_member_open(cloud, json_array_get(listed, i), "webhook", "sealed_webhook",
                               SLICE(URL_CONTEXT), &arena, err);
    arena_done(&arena);
    if (rc) {
        json_decref(record);
        return rc;
    }
    *ret_settings = alert_settings_decode(record);
    return *ret_settings ? 0 : -ENOMEM;
}

int alert_member_seal(struct cloud *cloud, json_t *object, const char *name, const char *sealed_name,
                      struct slice context, struct arena *arena, struct error *err)
{
    struct slice sealed;

    if (!json_object_get(object, name))
        return 0;
    if (require_keys(cloud, err))
        return -E_UNAVAILABLE;
    int rc = secret_seal(cloud->env, cloud->services->object_keys, context,
                         slice_str(json_text_of(object, name)), arena, &sealed);
    if (rc)
        return rc;
    char *text = arena_alloc(arena, BASE64_SIZE(sealed.size));
    if (!text)
        return -ENOMEM;
    base64_encode(text, sealed.data, sealed.size);
    json_object_del(object, name);
    return json_object_set_new(object, sealed_name, json_string(text)) ? -ENOMEM : 0;
}

/* Sealing gives other bytes each time, which the activity log would take for a new secret. So a secret that equals the
 * one in 'stored' keeps its bytes. */
WAITS static int seal_if_new(struct cloud *cloud, json_t *object, const json_t *stored, const char *name,
                             const char *sealed_name, struct slice context, struct arena *arena,
                             struct error *err)
{
    json_t *sealed = json_object_get(stored, sealed_name), *opened = json_pack("{s:O*}", sealed_name, sealed);
    bool same =
        alert_member_open(cloud, opened, name, sealed_name, context, arena, &(struct error){0}) == 0 &&
        json_equal(json_object_get(opened, name), json_object_get(object, name));

    json_decref(opened);
    if (!same)
        return alert_member_seal(cloud, object, name, sealed_name, context, arena, err);
    json_object_del(object, name);
    return json_object_set(object, sealed_name, sealed) ? -ENOMEM : 0;
}

int alert_settings_admit(struct cloud *cloud, const struct alert_settings *settings, struct error *err)
{
    struct destination first;

    return destination_at(settings, 0, &first) ? rehearsal_refuse(cloud, "sends no alerts", err) : 0;
}

int alert_settings_write(struct cloud *cloud, const struct alert_settings *settings, uint64_t revision,
                         struct error *err)
{
    json_t *record = alert_settings_encode(settings), *stored = NULL;
    const json_t *listed = json_object_get(record, "destinations");
    struct arena arena;

    if (!record)
        return -ENOMEM;
    arena_init(&arena, SECRETS_BYTES_MAX);
    int rc = alert_record_read(cloud, ALERT_SETTINGS_KEY, &stored, &(uint64_t){0}, err);
    if (rc == 0)
        rc = seal_if_new(cloud, record, stored, "password", "sealed_password",
                         password_context(record, &arena), &arena, err);
    for (size_t i = 0; rc == 0 && i < json_array_size(listed); i++) {
        arena_reset(&arena);
        rc = seal_if_new(cloud, json_array_get(listed, i),
                         json_array_get(json_object_get(stored, "destinations"), i), "webhook",
                         "sealed_webhook", SLICE(URL_CONTEXT), &arena, err);
    }
    json_decref(stored);
    if (rc == 0) {
        assert(!json_object_get(record, "password"));
        rc = alert_record_write(cloud, ALERT_SETTINGS_KEY, record, revision);
    }
    arena_done(&arena);
    json_decref(record);
    return rc;
}
