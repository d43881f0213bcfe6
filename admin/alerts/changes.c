/* admin/alerts/changes.c - see changes.h. */
#include "admin/alerts/changes.h"

#include <stdio.h>

#include "admin/alerts/formats.h"
#include "base/http/http.h"
#include "base/http/url.h"
#include "base/json.h"
#include "base/text.h"
#include "identity/oidc.h"

#define NUMBERED "webhook-" /* And a number from 2 on: the further values of --webhook. */

enum {
    DELAY_S_MAX = 3600,
    ADDRESS_MAX = 254,
    URL_BYTES_MAX = 8192,
    PROJECT_URL_BYTES_MAX = 2048,
    PROJECT_RECIPIENTS_MAX = 8
};

/* --- Checks. --- */

static int check_address(struct slice address, struct error *err)
{
    size_t ats = 0;
    bool plain = address.size >= 3 && address.size <= ADDRESS_MAX;

    for (size_t i = 0; i < address.size && plain; i++) {
        plain = address.data[i] > ' ' && address.data[i] <= '~' && !strchr("<>,;:\"()[]\\", address.data[i]);
        ats += address.data[i] == '@';
    }
    if (plain && ats == 1 && address.data[0] != '@' && address.data[address.size - 1] != '@')
        return 0;
    return error_set(err, -EINVAL,
                     "give each mail address by itself and without a name, as in ops@example.com");
}

/* 'scheme' is also allowed with an s. 'url' may be NULL. */
static int check_url(const char *url, const char *name, const char *scheme, struct error *err)
{
    struct url_origin origin;
    size_t size = strlen(scheme);

    if (!url || (url_read_origin(url, &origin) && strncmp(origin.scheme, scheme, size) == 0 &&
                 (!origin.scheme[size] || strcmp(origin.scheme + size, "s") == 0)))
        return 0;
    return error_set(err, -EINVAL, "the %s URL must begin with %s:// or %ss://, and name no user", name,
                     scheme, scheme);
}

static int check_destination(const struct destination *d, int url_bytes_max, struct error *err)
{
    for (uint32_t i = 0; i < d->mail.count; i++)
        if (check_address(slice_str(d->mail.address[i]), err))
            return -EINVAL;
    if (!d->webhook.url)
        return 0;
    if (strlen(d->webhook.url) > (size_t)url_bytes_max)
        return error_set(err, -EINVAL, "a webhook's URL has at most %d bytes", url_bytes_max);
    return check_url(d->webhook.url, "webhook", "http", err) ? -EINVAL : format_check(&d->webhook, err);
}

static int check_origins(const char *origins, struct error *err)
{
    for (struct slice rest = slice_str(origins); rest.size;) {
        struct slice origin = slice_cut(&rest, ',');
        const uint8_t *colon = origin.size ? memrchr(origin.data, ':', origin.size) : NULL;
        uint64_t port = 0;

        if (!colon || colon == origin.data || !http_host_valid(origin) ||
            !slice_u64(slice_from(origin, (size_t)(colon + 1 - origin.data)), &port) || port > UINT16_MAX)
            return error_set(err, -EINVAL, "give the projects' webhook servers as HOST:PORT,HOST:PORT");
    }
    return 0;
}

static int check_listed(const struct destination *d, bool has_mail_server, struct error *err)
{
    if (d->webhook.sealed_url)
        return 0; /* A URL that cannot be decrypted must not block other changes. */
    if ((d->mail.count > 0) == (d->webhook.url != NULL))
        return error_set(err, -EINVAL, "a destination has either mail addresses or a webhook");
    if (d->mail.count && !has_mail_server)
        return error_set(err, -EINVAL,
                         "the destination '%s' needs --smtp and --from of 'ringstack alerts set'", d->name);
    return check_destination(d, URL_BYTES_MAX, err);
}

static int check_login(const struct mail_server *s, struct error *err)
{
    if ((s->oauth_url || s->oauth_client_id || s->oauth_scope) &&
        !(s->oauth_url && s->oauth_client_id && s->user && s->password))
        return error_set(
            err, -EINVAL,
            "OAuth needs --oauth-tenant or --oauth-url, --oauth-client-id, --oauth-secret-file and --user");
    if (s->oauth_url && !oidc_url_is_safe(s->oauth_url))
        return error_set(err, -EINVAL, "the OAuth URL must begin with https://");
    if (!s->user != !s->password)
        return error_set(err, -EINVAL, "give both --user and --password-file, or neither");
    if (s->user && s->plain)
        return error_set(err, -EINVAL, "a password is not sent without TLS; leave --plain out");
    return 0;
}

static int check_settings(const struct alert_settings *settings, struct error *err)
{
    const struct destination *basic = &settings->basic;
    const struct mail_server *server = &basic->server;
    bool has_mail_server = server->from && server->smtp;

    if (check_destination(basic, URL_BYTES_MAX, err) ||
        check_url(basic->heartbeat, "heartbeat", "http", err) ||
        check_url(server->smtp, "smtp", "smtp", err) ||
        (server->from && check_address(slice_str(server->from), err)) ||
        check_origins(settings->project_webhooks, err))
        return -EINVAL;
    if (settings->delay_s > DELAY_S_MAX)
        return error_set(err, -EINVAL, "the delay is at most %d seconds", DELAY_S_MAX);
    if (basic->mail.count && !has_mail_server)
        return error_set(err, -EINVAL, "mail needs --smtp and --from");
    if (basic->ca && !strstr(basic->ca, "-----BEGIN CERTIFICATE-----"))
        return error_set(err, -EINVAL, "--ca-file holds no PEM certificate");
    for (uint32_t i = 0; i < settings->listed_count; i++)
        if (check_listed(&settings->listed[i], has_mail_server, err))
            return -EINVAL;
    return check_login(server, err);
}

/* --- Changes. --- */

/* Follows the reading of a request. A chosen format stays with a new URL, and goes with the last one. */
static int update_format(struct alert_webhook *webhook, const json_t *request, struct error *err)
{
    const json_t *format = json_object_get(request, "format");

    if (webhook->sealed_url)
        return 0;
    if (!webhook->url && json_string_length(format))
        return error_set(err, -EINVAL, "only a webhook has a format");
    if (!webhook->url)
        *webhook = (struct alert_webhook){0};
    else if (format || json_object_get(request, "webhook"))
        format_recognize(webhook);
    return 0;
}

static int set_basic(struct alert_settings *s, const json_t *request, struct error *err)
{
    if (json_is_true(json_object_get(request, "off")))
        *s = (struct alert_settings){s->references, s->record, .delay_s = -1};
    return alert_settings_read_basic(s, request, err) ? -EINVAL
                                                      : update_format(&s->basic.webhook, request, err);
}

static bool is_numbered(const char *name)
{
    uint64_t number;

    return slice_starts(slice_str(name), SLICE(NUMBERED)) &&
           slice_u64(slice_str(name + strlen(NUMBERED)), &number);
}

/* 'name' NULL: the numbered ones. Returns whether there was any. */
static bool remove_listed(struct alert_settings *s, const char *name)
{
    uint32_t before = s->listed_count;

    s->listed_count = 0;
    for (uint32_t i = 0; i < before; i++)
        if (name ? strcmp(s->listed[i].name, name) != 0 : !is_numbered(s->listed[i].name))
            s->listed[s->listed_count++] = s->listed[i];
    return s->listed_count < before;
}

static int append_listed(struct alert_settings *s, const struct destination *destination, struct error *err)
{
    if (s->listed_count == DESTINATIONS_LISTED_MAX)
        return error_set(err, -EINVAL, "there can be at most %d further destinations",
                         DESTINATIONS_LISTED_MAX);
    s->listed[s->listed_count++] = *destination;
    return 0;
}

static int replace_numbered(struct alert_settings *s, const json_t *urls, struct error *err)
{
    remove_listed(s, NULL);
    for (size_t i = 0; i < json_array_size(urls); i++) {
        const json_t *url = json_array_get(urls, i);
        struct destination d = {.webhook.url = json_string_value(url)};

        if (json_string_length(url) == 0 || strlen(d.webhook.url) != json_string_length(url))
            return error_set(err, -EINVAL, "each of several webhooks must be a URL");
        snprintf(d.name, sizeof d.name, NUMBERED "%zu", i + 2);
        if (append_listed(s, &d, err))
            return -EINVAL;
    }
    return 0;
}

/* The webhooks of 'alerts set' share its format. */
static void update_numbered_formats(struct alert_settings *s)
{
    for (struct destination *d = s->listed; d < s->listed + s->listed_count; d++) {
        if (!is_numbered(d->name))
            continue;
        d->webhook.format = s->basic.webhook.format;
        format_recognize(&d->webhook);
    }
}

static bool differ(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) != 0 : a != b;
}

int destinations_set(struct alert_settings *settings, const json_t *request, struct error *err)
{
    const json_t *more = json_object_get(request, "more_webhooks");
    struct mail_server *server = &settings->basic.server, before = *server;

    if (set_basic(settings, request, err) || (more && replace_numbered(settings, more, err)))
        return -EINVAL;
    /* A stored secret must not go to a server that somebody has named later. */
    if (server->password && !json_object_get(request, "password")) {
        if (differ(server->smtp, before.smtp))
            return error_set(err, -EINVAL, "give the password again for another mail server");
        if (differ(server->oauth_url, before.oauth_url))
            return error_set(err, -EINVAL,
                             "give the password or client secret again for another way to log in");
    }
    if (!server->oauth_url && json_object_get(request, "oauth_url"))
        server->oauth_client_id = server->oauth_scope = NULL;
    if (more || json_object_get(request, "format"))
        update_numbered_formats(settings);
    return check_settings(settings, err);
}

int destinations_set_for_project(struct alert_settings *settings, const json_t *request, struct error *err)
{
    if (json_array_size(json_object_get(request, "mail")) > PROJECT_RECIPIENTS_MAX)
        return error_set(err, -EINVAL, "mail can go to at most %d addresses", PROJECT_RECIPIENTS_MAX);
    return set_basic(settings, request, err)
               ? -EINVAL
               : check_destination(&settings->basic, PROJECT_URL_BYTES_MAX, err);
}

static int check_name(const char *name, struct error *err)
{
    size_t size = strlen(name);

    if (size == 0 || size > DESTINATION_NAME_MAX ||
        strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-_") != size)
        return error_set(err, -EINVAL,
                         "a destination's name has up to %d lower-case letters, digits, '-' and '_'",
                         DESTINATION_NAME_MAX);
    if (destination_is_basic(name) || is_numbered(name) || strcmp(name, "off") == 0)
        return error_set(err, -EINVAL, "the name '%s' belongs to 'ringstack alerts set'; choose another",
                         name);
    return 0;
}

/* A destination that exists keeps what the request leaves out, so that its secret URL need not be given again. */
int destinations_add(struct alert_settings *settings, const json_t *request, struct error *err)
{
    const char *name = json_text_of(request, "name");
    struct destination *d = settings->listed, added = {0};

    if (check_name(name, err))
        return -EINVAL;
    snprintf(added.name, sizeof added.name, "%s", name);
    while (d < settings->listed + settings->listed_count && strcmp(d->name, name) != 0)
        d++;
    if (d == settings->listed + settings->listed_count && append_listed(settings, &added, err))
        return -EINVAL;
    if (json_object_get(request, "webhook") || json_object_get(request, "mail")) {
        d->webhook.url = d->webhook.sealed_url = NULL;
        d->mail.count = 0;
    }
    if (destination_read(d, request, err) || update_format(&d->webhook, request, err))
        return -EINVAL;
    return check_settings(settings, err);
}

int destinations_remove(struct alert_settings *settings, const json_t *request, struct error *err)
{
    const char *name = json_text_of(request, "name");
    struct destination *basic = &settings->basic;

    if (strcmp(name, "mail") == 0 && basic->mail.count)
        basic->mail.count = 0;
    else if (strcmp(name, "webhook") == 0 && basic->webhook.url)
        basic->webhook = (struct alert_webhook){0};
    else if (strcmp(name, "heartbeat") == 0 && basic->heartbeat)
        basic->heartbeat = NULL;
    else if (!remove_listed(settings, name))
        return error_set(err, -ENOENT, "there is no such destination; see 'ringstack alerts show'");
    return 0;
}
