/* admin/alerts/destinations.c - see destinations.h. */
#include "admin/alerts/destinations.h"

#include <curl/curl.h>
#include <stdio.h>

#include "admin/alerts/formats.h"
#include "admin/alerts/mail.h"
#include "base/http/http.h"
#include "base/json.h"
#include "base/text.h"
#include "identity/oidc.h"

#define NUMBERED "webhook-" /* And a number from 2 on: the further values of --webhook. */

enum { DELAY_S_MAX = 3600, ADDRESS_MAX = 254, NAME_MAX_BYTES = 32, URL_BYTES_MAX = 8192 };

static const char *const basic_names[] = {"mail", "webhook", "heartbeat", NULL};

bool destination_is_basic(const char *name)
{
    return slice_is_one_of(slice_str(name), basic_names);
}

/* Takes 'destination'. */
static void add_complete(json_t *all, json_t *destination, const json_t *settings)
{
    static const char *const mail_server[] = {
        "smtp", "from", "user", "password", "plain", "oauth_url", "oauth_scope", "oauth_client_id", NULL};

    json_object_set(destination, "ca", json_object_get(settings, "ca"));
    for (const char *const *name = mail_server; *name && json_object_get(destination, "mail"); name++)
        json_object_set(destination, *name, json_object_get(settings, *name));
    json_object_set_new(all, json_text_of(destination, "name"), destination);
}

json_t *destinations_of(const json_t *settings)
{
    const json_t *listed = json_object_get(settings, "destinations");
    json_t *all = json_object();

    for (const char *const *name = basic_names; *name; name++)
        if (json_object_get(settings, *name))
            add_complete(all, json_pack("{s:s, s:O}", "name", *name, *name, json_object_get(settings, *name)),
                         settings);
    if (json_object_get(all, "webhook"))
        format_copy(json_object_get(all, "webhook"), settings);
    for (size_t i = 0; i < json_array_size(listed) && i < DESTINATIONS_LISTED_MAX; i++)
        add_complete(all, json_copy(json_array_get(listed, i)), settings);
    return all;
}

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

/* 'scheme' is also allowed with an s. */
static int check_url(const json_t *settings, const char *name, const char *scheme, struct error *err)
{
    const char *text = json_text_of(settings, name);
    CURLU *url = curl_url();
    char *found = NULL, *user = NULL;
    size_t size = strlen(scheme);
    bool good = url && curl_url_set(url, CURLUPART_URL, text, 0) == CURLUE_OK &&
                curl_url_get(url, CURLUPART_SCHEME, &found, 0) == CURLUE_OK &&
                strncmp(found, scheme, size) == 0 && (!found[size] || strcmp(found + size, "s") == 0) &&
                curl_url_get(url, CURLUPART_USER, &user, 0) == CURLUE_NO_USER;

    curl_free(found);
    curl_free(user);
    curl_url_cleanup(url);
    return good || !text[0]
               ? 0
               : error_set(err, -EINVAL, "the %s URL must begin with %s:// or %ss://, and name no user", name,
                           scheme, scheme);
}

int alert_check_destinations(const json_t *settings, struct error *err)
{
    const json_t *to = json_object_get(settings, "mail");

    if (json_array_size(to) > MAIL_RECIPIENTS_MAX)
        return error_set(err, -EINVAL, "mail can go to at most %d addresses", MAIL_RECIPIENTS_MAX);
    for (size_t i = 0; i < json_array_size(to); i++)
        if (check_address(json_slice(json_array_get(to, i)), err))
            return -EINVAL;
    if (strlen(json_text_of(settings, "webhook")) > URL_BYTES_MAX)
        return error_set(err, -EINVAL, "a webhook's URL has at most %d bytes", URL_BYTES_MAX);
    if (check_url(settings, "webhook", "http", err))
        return -EINVAL;
    return json_object_get(settings, "webhook") ? format_check(settings, err) : 0;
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

static int check_listed(const json_t *destination, bool has_mail_server, struct error *err)
{
    const char *severity = json_text_of(destination, "severity");
    bool mail = json_object_get(destination, "mail");

    if (json_object_get(destination, "sealed_webhook"))
        return 0; /* It cannot be decrypted, which must not block other changes. */
    if (mail == (json_object_get(destination, "webhook") != NULL))
        return error_set(err, -EINVAL, "a destination has either mail addresses or a webhook");
    if (mail && !has_mail_server)
        return error_set(err, -EINVAL,
                         "the destination '%s' needs --smtp and --from of 'ringstack alerts set'",
                         json_text_of(destination, "name"));
    if (severity[0] && strcmp(severity, "warning") != 0 && strcmp(severity, "error") != 0)
        return error_set(err, -EINVAL, "the severity must be warning or error");
    return alert_check_destinations(destination, err);
}

static int check_login(const json_t *settings, struct error *err)
{
    const char *oauth_url = json_text_of(settings, "oauth_url");
    bool user = json_text_of(settings, "user")[0], password = json_text_of(settings, "password")[0];
    bool client = json_text_of(settings, "oauth_client_id")[0];

    if ((oauth_url[0] || client || json_object_get(settings, "oauth_scope")) &&
        !(oauth_url[0] && client && user && password))
        return error_set(
            err, -EINVAL,
            "OAuth needs --oauth-tenant or --oauth-url, --oauth-client-id, --oauth-secret-file and --user");
    if (oauth_url[0] && !oidc_url_is_safe(oauth_url))
        return error_set(err, -EINVAL, "the OAuth URL must begin with https://");
    if (user != password)
        return error_set(err, -EINVAL, "give both --user and --password-file, or neither");
    if (user && json_is_true(json_object_get(settings, "plain")))
        return error_set(err, -EINVAL, "a password is not sent without TLS; leave --plain out");
    return 0;
}

int alert_check_settings(const json_t *settings, struct error *err)
{
    const json_t *listed = json_object_get(settings, "destinations");
    const char *from = json_text_of(settings, "from"), *ca = json_text_of(settings, "ca");
    bool has_mail_server = from[0] && json_text_of(settings, "smtp")[0];

    if (alert_check_destinations(settings, err) || check_url(settings, "heartbeat", "http", err) ||
        check_url(settings, "smtp", "smtp", err) || (from[0] && check_address(slice_str(from), err)) ||
        check_origins(json_text_of(settings, "project_webhooks"), err))
        return -EINVAL;
    if (json_number_of(settings, "delay") > DELAY_S_MAX)
        return error_set(err, -EINVAL, "the delay is at most %d seconds", DELAY_S_MAX);
    if (json_object_get(settings, "mail") && !has_mail_server)
        return error_set(err, -EINVAL, "mail needs --smtp and --from");
    if (ca[0] && !strstr(ca, "-----BEGIN CERTIFICATE-----"))
        return error_set(err, -EINVAL, "--ca-file holds no PEM certificate");
    if (json_array_size(listed) > DESTINATIONS_LISTED_MAX)
        return error_set(err, -EINVAL, "there can be at most %d further destinations",
                         DESTINATIONS_LISTED_MAX);
    for (size_t i = 0; i < json_array_size(listed); i++)
        if (check_listed(json_array_get(listed, i), has_mail_server, err))
            return -EINVAL;
    return check_login(settings, err);
}

/* --- Changes. --- */

void alert_settings_apply(json_t *settings, const json_t *request)
{
    const char *name;
    json_t *value;

    if (json_is_true(json_object_get(request, "off")))
        json_object_clear(settings);
    json_object_foreach((json_t *)request, name, value) {
        bool empty = json_is_false(value) || (json_is_string(value) && !json_string_length(value)) ||
                     (json_is_array(value) && !json_array_size(value));

        if (empty || strcmp(name, "off") == 0)
            json_object_del(settings, name);
        else
            json_object_set(settings, name, value);
    }
}

int destination_update_format(json_t *destination, const json_t *request, struct error *err)
{
    if (json_object_get(destination, "sealed_webhook"))
        return 0;
    bool has_url = json_object_get(destination, "webhook");
    if (!has_url && json_text_of(request, "format")[0])
        return error_set(err, -EINVAL, "only a webhook has a format");
    if (!has_url)
        json_object_del(destination, "format");
    if (!has_url || json_object_get(request, "webhook") || json_object_get(request, "format"))
        format_recognize(destination);
    return 0;
}

static bool is_numbered(const char *name)
{
    uint64_t number;

    return slice_starts(slice_str(name), SLICE(NUMBERED)) &&
           slice_u64(slice_str(name + strlen(NUMBERED)), &number);
}

/* 'name' NULL: the numbered ones. Returns whether there was any. */
static bool remove_listed(json_t *settings, const char *name)
{
    json_t *listed = json_object_get(settings, "destinations");
    size_t before = json_array_size(listed);

    for (size_t i = before; i > 0; i--) {
        const char *its = json_text_of(json_array_get(listed, i - 1), "name");

        if (name ? strcmp(its, name) == 0 : is_numbered(its))
            json_array_remove(listed, i - 1);
    }
    bool removed = json_array_size(listed) < before;
    if (json_array_size(listed) == 0)
        json_object_del(settings, "destinations");
    return removed;
}

/* Takes 'destination'. */
static int append_listed(json_t *settings, json_t *destination, struct error *err)
{
    if (!json_object_get(settings, "destinations"))
        json_object_set_new(settings, "destinations", json_array());
    if (json_array_append_new(json_object_get(settings, "destinations"), destination) != 0)
        return error_set(err, -ENOMEM, "no memory");
    return 0;
}

static int replace_numbered(json_t *settings, const json_t *urls, struct error *err)
{
    remove_listed(settings, NULL);
    for (size_t i = 0; i < json_array_size(urls); i++) {
        json_t *url = json_array_get(urls, i);

        if (json_string_length(url) == 0 || strlen(json_string_value(url)) != json_string_length(url))
            return error_set(err, -EINVAL, "each of several webhooks must be a URL");
        if (append_listed(
                settings,
                json_pack("{s:o, s:O}", "name", json_sprintf(NUMBERED "%zu", i + 2), "webhook", url), err))
            return -ENOMEM;
    }
    return 0;
}

/* The webhooks of 'alerts set' share its format. */
static void update_numbered_formats(json_t *settings)
{
    const json_t *listed = json_object_get(settings, "destinations");

    for (size_t i = 0; i < json_array_size(listed); i++) {
        json_t *destination = json_array_get(listed, i);

        if (!is_numbered(json_text_of(destination, "name")))
            continue;
        json_object_del(destination, "format");
        format_copy(destination, settings);
        format_recognize(destination);
    }
}

static bool changes(const json_t *settings, const json_t *request, const char *name)
{
    return json_object_get(request, name) &&
           strcmp(json_text_of(settings, name), json_text_of(request, name)) != 0;
}

int destinations_set(json_t *settings, const json_t *request, struct error *err)
{
    const json_t *more = json_object_get(request, "more_webhooks");

    /* A stored secret must not go to a server that somebody has named later. */
    if (json_object_get(settings, "password") && !json_object_get(request, "password")) {
        if (changes(settings, request, "smtp"))
            return error_set(err, -EINVAL, "give the password again for another mail server");
        if (changes(settings, request, "oauth_url"))
            return error_set(err, -EINVAL,
                             "give the password or client secret again for another way to log in");
    }
    alert_settings_apply(settings, request);
    json_object_del(settings, "more_webhooks");
    if (json_object_get(request, "oauth_url") && !json_object_get(settings, "oauth_url")) {
        json_object_del(settings, "oauth_client_id");
        json_object_del(settings, "oauth_scope");
    }
    int rc = destination_update_format(settings, request, err);
    if (rc == 0 && more)
        rc = replace_numbered(settings, more, err);
    if (rc == 0 && (more || json_object_get(request, "format")))
        update_numbered_formats(settings);
    return rc ? rc : alert_check_settings(settings, err);
}

static int check_name(const char *name, struct error *err)
{
    size_t size = strlen(name);

    if (size == 0 || size > NAME_MAX_BYTES || strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-_") != size)
        return error_set(err, -EINVAL,
                         "a destination's name has up to %d lower-case letters, digits, '-' and '_'",
                         NAME_MAX_BYTES);
    if (destination_is_basic(name) || is_numbered(name) || strcmp(name, "off") == 0)
        return error_set(err, -EINVAL, "the name '%s' belongs to 'ringstack alerts set'; choose another",
                         name);
    return 0;
}

/* A destination that exists keeps what the request leaves out, so that its secret URL need not be given again. */
int destinations_add(json_t *settings, const json_t *request, struct error *err)
{
    const json_t *listed = json_object_get(settings, "destinations");
    const char *name = json_text_of(request, "name");
    json_t *destination = NULL;

    if (check_name(name, err))
        return -EINVAL;
    for (size_t i = 0; i < json_array_size(listed); i++)
        if (strcmp(json_text_of(json_array_get(listed, i), "name"), name) == 0)
            destination = json_array_get(listed, i);
    if (!destination && append_listed(settings, destination = json_object(), err))
        return -ENOMEM;
    if (json_object_get(request, "webhook") || json_object_get(request, "mail")) {
        json_object_del(destination, "sealed_webhook");
        json_object_del(destination, "webhook");
        json_object_del(destination, "mail");
    }
    alert_settings_apply(destination, request);
    if (destination_update_format(destination, request, err))
        return -EINVAL;
    return alert_check_settings(settings, err);
}

int destinations_remove(json_t *settings, const json_t *request, struct error *err)
{
    const char *name = json_text_of(request, "name");
    bool removed =
        destination_is_basic(name) ? json_object_del(settings, name) == 0 : remove_listed(settings, name);

    if (!removed)
        return error_set(err, -ENOENT, "there is no such destination; see 'ringstack alerts show'");
    return destination_update_format(settings, NULL, err);
}

/* --- Showing. --- */

static void cut_to_origin(json_t *shown, const char *name)
{
    const char *url = json_text_of(shown, name), *host = strstr(url, "//");

    if (host)
        json_object_set_new(shown, name,
                            json_stringn(url, (size_t)(host + 2 - url) + strcspn(host + 2, "/?#")));
    else if (url[0])
        json_object_set_new(shown, name, json_string("set"));
}

static void hide_webhook(json_t *shown)
{
    if (json_object_get(shown, "webhook"))
        json_object_set_new(shown, "format", json_string(format_name(shown)));
    cut_to_origin(shown, "webhook");
    json_object_del(shown, "sealed_webhook");
    json_object_del(shown, "recognized");
}

json_t *alert_settings_shown(const json_t *settings)
{
    json_t *shown = json_deep_copy(settings), *listed = json_object_get(shown, "destinations");

    json_object_del(shown, "password");
    json_object_del(shown, "ca");
    cut_to_origin(shown, "heartbeat");
    hide_webhook(shown);
    for (size_t i = 0; i < json_array_size(listed); i++) {
        json_t *destination = json_array_get(listed, i);

        hide_webhook(destination);
        if (!json_object_get(destination, "severity"))
            json_object_set_new(destination, "severity", json_string("warning"));
    }
    return shown;
}

/* --- Severity. --- */

static void keep_ended_errors(json_t *endings, const json_t *open)
{
    for (size_t i = json_array_size(endings); i > 0; i--) {
        const json_t *ending = json_array_get(endings, i - 1);

        if (!json_object_get(open, json_text_of(ending, "name")) ||
            strcmp(json_text_of(ending, "status"), "WARN") == 0)
            json_array_remove(endings, i - 1);
    }
}

bool destination_filter_news(const json_t *destination, json_t *news, json_t *open)
{
    json_t *problems = json_object_get(news, "problems"), *cleared = json_object_get(news, "cleared");
    json_t *recovered = json_object_get(news, "recovered");
    bool only_errors = strcmp(json_text_of(destination, "severity"), "error") == 0;

    if (only_errors) {
        keep_ended_errors(json_object_get(news, "resolved"), open);
        keep_ended_errors(recovered, open);
    }
    for (size_t i = json_array_size(cleared); i > 0; i--)
        if (json_object_del(open, json_string_value(json_array_get(cleared, i - 1))) != 0 && only_errors)
            json_array_remove(cleared, i - 1);
    for (size_t i = json_array_size(problems); i > 0; i--) {
        const json_t *problem = json_array_get(problems, i - 1);

        if (only_errors && strcmp(json_text_of(problem, "status"), "ERROR") != 0)
            json_array_remove(problems, i - 1);
        else
            json_object_set_new(open, json_text_of(problem, "name"), json_true());
    }
    return json_array_size(problems) || json_array_size(cleared) || json_array_size(recovered);
}
