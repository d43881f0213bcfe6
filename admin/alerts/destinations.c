/* admin/alerts/destinations.c - see destinations.h. */
#include "admin/alerts/destinations.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include "admin/alerts/formats.h"
#include "base/json.h"

static const char *const basic_names[] = {"mail", "webhook", "heartbeat", NULL};
const char *const severity_names[HEALTH_ERROR + 1] = {
    [HEALTH_OK] = "", [HEALTH_WARN] = "warning", [HEALTH_ERROR] = "error"};

/* The members of a record that are texts of a destination. */
static const struct text_member {
    const char *name;
    size_t offset;
} texts[] = {
    {"smtp", offsetof(struct destination, server.smtp)},
    {"from", offsetof(struct destination, server.from)},
    {"user", offsetof(struct destination, server.user)},
    {"password", offsetof(struct destination, server.password)},
    {"oauth_url", offsetof(struct destination, server.oauth_url)},
    {"oauth_client_id", offsetof(struct destination, server.oauth_client_id)},
    {"oauth_scope", offsetof(struct destination, server.oauth_scope)},
    {"webhook", offsetof(struct destination, webhook.url)},
    {"sealed_webhook", offsetof(struct destination, webhook.sealed_url)},
    {"format", offsetof(struct destination, webhook.format)},
    {"heartbeat", offsetof(struct destination, heartbeat)},
    {"ca", offsetof(struct destination, ca)},
    {0},
};

/* --- Reading. --- */

static void read_text(const json_t *json, const char *name, const char **text)
{
    const json_t *value = json_object_get(json, name);

    if (value)
        *text = json_string_length(value) ? json_string_value(value) : NULL;
}

static int read_recipients(struct recipients *to, const json_t *list, struct error *err)
{
    if (json_array_size(list) > MAIL_RECIPIENTS_MAX)
        return error_set(err, -EINVAL, "mail can go to at most %d addresses", MAIL_RECIPIENTS_MAX);
    for (to->count = 0; to->count < json_array_size(list); to->count++) {
        const char *address = json_string_value(json_array_get(list, to->count));

        to->address[to->count] = address ? address : "";
    }
    return 0;
}

static int read_severity(enum health_level *severity, const char *name, struct error *err)
{
    for (enum health_level level = HEALTH_OK; level <= HEALTH_ERROR; level++) {
        if (strcmp(severity_names[level], name) == 0) {
            *severity = level;
            return 0;
        }
    }
    return error_set(err, -EINVAL, "the severity must be warning or error");
}

int destination_read(struct destination *d, const json_t *json, struct error *err)
{
    const json_t *mail = json_object_get(json, "mail"), *plain = json_object_get(json, "plain");
    const json_t *recognized = json_object_get(json, "recognized");
    const char *severity = json_string_value(json_object_get(json, "severity"));

    for (const struct text_member *m = texts; m->name; m++)
        read_text(json, m->name, (const char **)((char *)d + m->offset));
    if (plain)
        d->server.plain = json_is_true(plain);
    read_text(recognized, "format", &d->webhook.recognized);
    if (recognized)
        d->webhook.url_sum = (uint32_t)json_number_of(recognized, "url_sum");
    if (mail && read_recipients(&d->mail, mail, err))
        return -EINVAL;
    return severity ? read_severity(&d->severity, severity, err) : 0;
}

int alert_settings_read_basic(struct alert_settings *settings, const json_t *json, struct error *err)
{
    const json_t *delay = json_object_get(json, "delay");

    if (delay)
        settings->delay_s = json_integer_value(delay);
    read_text(json, "project_webhooks", &settings->project_webhooks);
    return destination_read(&settings->basic, json, err);
}

/* A stored value that does not fit is left out, since the other destinations must go on. */
struct alert_settings *alert_settings_decode(json_t *record)
{
    struct alert_settings *s = record ? malloc(sizeof *s) : NULL;
    const json_t *listed = json_object_get(record, "destinations");

    if (!s) {
        json_decref(record);
        return NULL;
    }
    *s = (struct alert_settings){.references = 1, .record = record, .delay_s = -1};
    alert_settings_read_basic(s, record, NULL);
    for (size_t i = 0; i < json_array_size(listed) && i < DESTINATIONS_LISTED_MAX; i++) {
        struct destination *d = &s->listed[s->listed_count++];

        snprintf(d->name, sizeof d->name, "%s", json_text_of(json_array_get(listed, i), "name"));
        destination_read(d, json_array_get(listed, i), NULL);
    }
    return s;
}

struct alert_settings *alert_settings_ref(struct alert_settings *settings)
{
    settings->references++;
    return settings;
}

void alert_settings_unref(struct alert_settings *settings)
{
    if (!settings || --settings->references)
        return;
    json_decref(settings->record);
    free(settings);
}

/* --- Writing. jansson sets no member for NULL. --- */

json_t *recipients_encode(const struct recipients *recipients)
{
    return recipients->count ? json_texts((char *const *)recipients->address, recipients->count) : NULL;
}

static json_t *encode_destination(const struct destination *d)
{
    json_t *json =
        json_pack("{s:s*, s:o*, s:s*, s:o*}", "name", d->name[0] ? d->name : NULL, "mail",
                  recipients_encode(&d->mail), "severity", d->severity ? severity_names[d->severity] : NULL,
                  "plain", d->server.plain ? json_true() : NULL);

    for (const struct text_member *m = texts; m->name; m++)
        json_object_set_new(json, m->name, json_string(*(const char *const *)((const char *)d + m->offset)));
    if (d->webhook.recognized)
        json_object_set_new(json, "recognized",
                            json_pack("{s:s, s:I}", "format", d->webhook.recognized, "url_sum",
                                      (json_int_t)d->webhook.url_sum));
    return json;
}

static json_t *show_origin(const char *url)
{
    const char *host = url ? strstr(url, "//") : NULL;

    if (!host)
        return url ? json_string("set") : NULL;
    return json_stringn(url, (size_t)(host + 2 - url) + strcspn(host + 2, "/?#"));
}

static json_t *show_destination(const struct destination *d)
{
    struct destination shown = *d;

    shown.server.password = shown.ca = shown.heartbeat = NULL;
    shown.webhook =
        (struct alert_webhook){.format = d->webhook.url ? format_name(&d->webhook) : d->webhook.format};
    if (d->name[0] && d->severity == HEALTH_OK)
        shown.severity = HEALTH_WARN;
    json_t *json = encode_destination(&shown);
    json_object_set_new(json, "webhook", show_origin(d->webhook.url));
    json_object_set_new(json, "heartbeat", show_origin(d->heartbeat));
    return json;
}

static json_t *encode_settings(const struct alert_settings *s, json_t *(*encode)(const struct destination *))
{
    json_t *json = encode(&s->basic), *listed = s->listed_count ? json_array() : NULL;

    for (uint32_t i = 0; i < s->listed_count; i++)
        json_array_append_new(listed, encode(&s->listed[i]));
    json_object_set_new(json, "destinations", listed);
    json_object_set_new(json, "project_webhooks", json_string(s->project_webhooks));
    if (s->delay_s >= 0)
        json_object_set_new(json, "delay", json_integer(s->delay_s));
    return json;
}

json_t *alert_settings_encode(const struct alert_settings *settings)
{
    return encode_settings(settings, encode_destination);
}

json_t *alert_settings_show(const struct alert_settings *settings)
{
    return encode_settings(settings, show_destination);
}

/* --- The destinations. --- */

bool destination_is_basic(const char *name)
{
    return slice_is_one_of(slice_str(name), basic_names);
}

/* The basic destinations that are set come first. */
bool destination_at(const struct alert_settings *settings, uint32_t index,
                    struct destination *ret_destination)
{
    const struct destination *basic = &settings->basic;

    if (basic->mail.count && index-- == 0)
        *ret_destination = (struct destination){"mail", .mail = basic->mail};
    else if (basic->webhook.url && index-- == 0)
        *ret_destination = (struct destination){"webhook", .webhook = basic->webhook};
    else if (basic->heartbeat && index-- == 0)
        *ret_destination = (struct destination){"heartbeat", .heartbeat = basic->heartbeat};
    else if (index < settings->listed_count)
        *ret_destination = settings->listed[index];
    else
        return false;
    ret_destination->ca = basic->ca;
    if (ret_destination->mail.count)
        ret_destination->server = basic->server;
    return true;
}

bool destination_find(const struct alert_settings *settings, const char *name,
                      struct destination *ret_destination)
{
    for (uint32_t i = 0; destination_at(settings, i, ret_destination); i++)
        if (strcmp(ret_destination->name, name) == 0)
            return true;
    return false;
}

bool destination_equal(const struct destination *a, const struct destination *b)
{
    json_t *first = encode_destination(a), *second = encode_destination(b);
    bool equal = json_equal(first, second);

    json_decref(first);
    json_decref(second);
    return equal;
}
