/* admin/alerts/records.c - see records.h. */
#include "admin/alerts/records.h"

#include <stdlib.h>

#include "admin/json_record.h"
#include "admin/services.h"
#include "base/base64.h"
#include "base/json.h"
#include "proxy/object/sealed_secret.h"

enum { RECORD_MAX = 512 * 1024 };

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

/* --- The password. It is bound to its server, so that whoever can edit the record cannot send it elsewhere. --- */

static struct slice context_of(const json_t *settings, struct arena *arena)
{
    return slice_str(arena_printf(arena, "alerts %s", json_text_of(settings, "smtp")));
}

static int require_keys(const struct cloud *cloud, struct error *err)
{
    return cloud->services->object_keys ? 0 : error_set(err, -E_UNAVAILABLE, "the node is still starting");
}

/* A password that does not open counts as none: the other channels must go on, and a new one can be set. */
WAITS static int open_password(struct cloud *cloud, json_t *settings, struct arena *arena)
{
    struct slice text = slice_str(json_text_of(settings, "sealed_password"));
    uint8_t *sealed = arena_alloc(arena, text.size + 1);
    const char *password = NULL;
    size_t size = 0;
    int rc = sealed ? base64_decode(sealed, text.size, text, &size) : -ENOMEM;

    if (rc == 0)
        rc = secret_open(cloud->services->object_keys, context_of(settings, arena), slice_of(sealed, size),
                         arena, &password);
    if (rc == 0 && json_object_set_new(settings, "password", json_string(password)) != 0)
        rc = -ENOMEM;
    json_object_del(settings, "sealed_password");
    return rc == -E_CORRUPT || rc == -E_SYNTAX ? 0 : rc;
}

int alert_settings_read(struct cloud *cloud, json_t **ret_settings, uint64_t *ret_revision, struct error *err)
{
    json_t *settings = NULL;
    struct arena arena;
    int rc = alert_record_read(cloud, ALERT_SETTINGS_KEY, &settings, ret_revision, err);

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (rc == 0 && json_object_get(settings, "sealed_password")) {
        rc = require_keys(cloud, err);
        rc = rc ? rc : open_password(cloud, settings, &arena);
    }
    arena_done(&arena);
    if (rc)
        json_decref(settings);
    else
        *ret_settings = settings;
    return rc;
}

static int seal_password(struct cloud *cloud, json_t *record, struct arena *arena)
{
    struct slice sealed;
    int rc = secret_seal(cloud->env, cloud->services->object_keys, context_of(record, arena),
                         slice_str(json_text_of(record, "password")), arena, &sealed);

    if (rc)
        return rc;
    char *text = arena_alloc(arena, BASE64_SIZE(sealed.size));
    if (!text)
        return -ENOMEM;
    base64_encode(text, sealed.data, sealed.size);
    json_object_del(record, "password");
    return json_object_set_new(record, "sealed_password", json_string(text)) ? -ENOMEM : 0;
}

int alert_settings_write(struct cloud *cloud, const json_t *settings, uint64_t revision, struct error *err)
{
    json_t *record = json_deep_copy(settings);
    int rc = record ? 0 : -ENOMEM;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (json_object_get(record, "password")) {
        rc = require_keys(cloud, err);
        rc = rc ? rc : seal_password(cloud, record, &arena);
    }
    if (rc == 0) {
        assert(!json_object_get(record, "password"));
        rc = alert_record_write(cloud, ALERT_SETTINGS_KEY, record, revision);
    }
    arena_done(&arena);
    json_decref(record);
    return rc;
}

/* --- Changing and showing. --- */

void alert_settings_apply(json_t *settings, const json_t *request)
{
    const char *name;
    json_t *value;

    if (json_is_true(json_object_get(request, "off")))
        json_object_clear(settings);
    json_object_foreach((json_t *)request, name, value)
    {
        bool empty = json_is_false(value) || (json_is_string(value) && !json_string_length(value)) ||
                     (json_is_array(value) && !json_array_size(value));

        if (empty || strcmp(name, "off") == 0)
            json_object_del(settings, name);
        else
            json_object_set(settings, name, value);
    }
}

json_t *alert_settings_shown(const json_t *settings)
{
    static const char *const urls[] = {"webhook", "heartbeat"};
    json_t *shown = json_deep_copy(settings);

    json_object_del(shown, "password");
    json_object_del(shown, "ca");
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++) {
        const char *url = json_text_of(settings, urls[i]), *host = strstr(url, "//");

        if (host)
            json_object_set_new(shown, urls[i],
                                json_stringn(url, (size_t)(host + 2 - url) + strcspn(host + 2, "/?#")));
        else if (url[0])
            json_object_set_new(shown, urls[i], json_string("set"));
    }
    return shown;
}
