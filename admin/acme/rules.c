/* admin/acme/rules.c - see rules.h. */
#include "admin/acme/rules.h"

#include <assert.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/json.h"

#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

enum { LABEL_MAX = 63, SECRET_MIN = 4, LATE_S = 3600, DAY_S = 24 * 3600, SERIALS_PER_S = 1000 };

static bool consists_of(const char *text, const char *letters)
{
    return text[strspn(text, letters)] == '\0';
}

static bool is_dns_name(const char *name)
{
    const char *last = strrchr(name, '.');

    if (!last || strlen(name) > ACME_NAME_MAX || consists_of(last + 1, DIGITS))
        return false;
    for (const char *label = name;; label++) {
        size_t size = strspn(label, LOWER DIGITS "-");

        if (size == 0 || size > LABEL_MAX || label[0] == '-' || label[size - 1] == '-')
            return false;
        label += size;
        if (*label != '.')
            return *label == '\0';
    }
}

bool acme_is_name(const char *name)
{
    return strlen(name) <= ACME_NAME_MAX && is_dns_name(strncmp(name, "*.", 2) == 0 ? name + 2 : name);
}

static int check_name(const json_t *value, bool has_dns, struct error *err)
{
    const char *name = json_is_string(value) ? json_string_value(value) : "";

    if (!acme_is_name(name))
        return error_set(err, -EINVAL,
                         "'%.100s' is not a DNS name in lower case, such as cloud.example.com or "
                         "*.cloud.example.com",
                         name);
    if (name[0] == '*' && !has_dns)
        return error_set(err, -EINVAL, "the wildcard %.100s can only be proved by DNS; give --dns", name);
    return 0;
}

static int check_names(const json_t *settings, struct error *err)
{
    const json_t *more = json_object_get(settings, "more_names");
    bool has_dns = json_text_of(settings, "dns")[0] != '\0';

    if (more && !json_is_array(more))
        return error_set(err, -EINVAL, "'more_names' is not a list");
    if (json_array_size(more) >= ACME_NAMES_MAX)
        return error_set(err, -EINVAL, "a certificate has at most %d names", ACME_NAMES_MAX);
    int rc = check_name(json_object_get(settings, "name"), has_dns, err);
    for (size_t i = 0; rc == 0 && i < json_array_size(more); i++)
        rc = check_name(json_array_get(more, i), has_dns, err);
    return rc;
}

/* lego makes a directory of this name. */
static bool is_email(const char *email)
{
    const char *at = strchr(email, '@');

    return at && at > email && at[1] && !strchr(at + 1, '@') && strlen(email) <= ACME_NAME_MAX &&
           consists_of(email, LOWER UPPER DIGITS "@.+_-'");
}

static char *trimmed(char *line)
{
    size_t size = strlen(line);

    while (size && strchr(" \t\r", line[size - 1]))
        line[--size] = '\0';
    return line + strspn(line, " \t");
}

int acme_split_variables(char *text, const char *ret_variables[ACME_VARIABLES_MAX + 1], struct error *err)
{
    uint32_t count = 0, number = 0;

    for (char *line; (line = strsep(&text, "\n")) != NULL;) {
        number++;
        line = trimmed(line);
        if (!line[0] || line[0] == '#')
            continue;
        size_t size = strspn(line, UPPER DIGITS "_");
        if (line[size] != '=' || !memchr(line, '_', size) || strncmp(line, "LD_", 3) == 0)
            return error_set(err, -EINVAL, "line %u of --dns-settings is not PROVIDER_VARIABLE=VALUE",
                             number);
        if (line[size + 1] == '"' || line[size + 1] == '\'')
            return error_set(err, -EINVAL, "line %u of --dns-settings: write the value without quotes",
                             number);
        if (count == ACME_VARIABLES_MAX)
            return error_set(err, -EINVAL, "--dns-settings has more than %d variables", ACME_VARIABLES_MAX);
        ret_variables[count++] = line;
    }
    ret_variables[count] = NULL;
    return 0;
}

static int check_dns(const json_t *settings, struct error *err)
{
    const char *provider = json_text_of(settings, "dns"), *resolver = json_text_of(settings, "dns_resolver");
    const char *variables[ACME_VARIABLES_MAX + 1];

    if (!provider[0] && (resolver[0] || json_text_of(settings, "dns_settings")[0]))
        return error_set(err, -EINVAL, "--dns-settings and --dns-resolver go with --dns");
    if (!consists_of(provider, LOWER DIGITS "-"))
        return error_set(err, -EINVAL, "--dns takes the code of a DNS provider, such as rfc2136");
    if (strcmp(provider, "exec") == 0 || strcmp(provider, "manual") == 0)
        return error_set(err, -EINVAL,
                         "the DNS provider '%s' is not supported; 'httpreq' calls a service of yours",
                         provider);
    if (!consists_of(resolver, LOWER UPPER DIGITS ".:-[]"))
        return error_set(err, -EINVAL, "--dns-resolver takes HOST or HOST:PORT");
    char *text = strdup(json_text_of(settings, "dns_settings"));
    int rc = text ? acme_split_variables(text, variables, err) : error_set(err, -ENOMEM, "no memory");
    free(text);
    return rc;
}

int acme_check_settings(const json_t *settings, struct error *err)
{
    const char *ca = json_text_of(settings, "ca"), *member;
    json_t *value;

    json_object_foreach((json_t *)settings, member, value) {
        if (json_string_length(value) > ACME_TEXT_MAX)
            return error_set(err, -EINVAL, "'%s' is longer than %d bytes", member, ACME_TEXT_MAX);
    }
    int rc = check_names(settings, err);
    if (rc)
        return rc;
    if (!is_email(json_text_of(settings, "email")))
        return error_set(err, -EINVAL, "--email takes a mail address");
    if (strncmp(json_text_of(settings, "server"), "https://", strlen("https://")) != 0)
        return error_set(err, -EINVAL, "--server takes the https:// URL of an ACME directory");
    if (ca[0] && !strstr(ca, "-----BEGIN CERTIFICATE-----"))
        return error_set(err, -EINVAL, "--ca-file has no certificate in PEM");
    return check_dns(settings, err);
}

/* How many bytes at the start of 'text' are a value, or a part of a list such as "NAME:TOKEN,NAME:TOKEN". */
static size_t secret_size(const char *text, const char *const *variables)
{
    size_t longest = 0;

    for (; *variables; variables++) {
        const char *value = strchr(*variables, '=') + 1;
        size_t size = strlen(value);

        if (size > longest && strncmp(text, value, size) == 0)
            longest = size;
        for (; *value; value += size + (value[size] != '\0')) {
            size = strcspn(value, ",:");
            if (size > longest && strncmp(text, value, size) == 0)
                longest = size;
        }
    }
    return longest < SECRET_MIN ? 0 : longest;
}

/* Takes a URL off 'text'. All but the host may have a secret, in an encoding that no search would find. */
static struct slice take_host(const char **text)
{
    const char *host = strstr(*text, "://") + strlen("://"), *end = host + strcspn(host, " \"");

    for (const char *c = host; c < end && !strchr("/?#", *c); c++)
        if (*c == '@')
            host = c + 1;
    *text = end;
    return slice_of(host, strcspn(host, " \"/?#"));
}

void acme_hide_secrets(const json_t *settings, const char *message, char *ret_text, size_t capacity)
{
    const char *variables[ACME_VARIABLES_MAX + 1] = {0};
    char *lines = strdup(json_text_of(settings, "dns_settings"));
    size_t used = 0;

    assert(capacity > 0);
    if (!lines || acme_split_variables(lines, variables, NULL) != 0) {
        message = "lego failed";
        variables[0] = NULL;
    }
    ret_text[0] = '\0';
    while (*message && used + 1 < capacity) {
        size_t secret = secret_size(message, variables);

        if (variables[0] && (strncmp(message, "http://", 7) == 0 || strncmp(message, "https://", 8) == 0)) {
            struct slice host = take_host(&message);
            snprintf(ret_text + used, capacity - used, "%.*s", SLICE_ARG(host));
        } else if (secret) {
            snprintf(ret_text + used, capacity - used, "***");
            message += secret;
        } else {
            snprintf(ret_text + used, capacity - used, "%c", *message++);
        }
        used += strlen(ret_text + used);
    }
    free(lines);
}

int64_t acme_renewal_time(const json_t *certificate)
{
    int64_t expires = json_number_of(certificate, "expires");

    return expires - (expires - json_number_of(certificate, "issued")) / 3;
}

bool acme_is_awaited(const json_t *state)
{
    if (json_object_get(state, "pending"))
        return true;
    return json_object_get(state, "settings") && !json_object_get(state, "failure") &&
           !json_object_get(state, "rejected") &&
           json_number_of(json_object_get(state, "certificate"), "order") != json_number_of(state, "order");
}

static int64_t pause_after(json_int_t count)
{
    return backoff_after(count > 1 ? (uint32_t)(count - 1) : 0, ACME_RETRY_S, ACME_RETRY_S_MAX);
}

static int64_t due_time(const json_t *state)
{
    const json_t *failure = json_object_get(state, "failure");

    if (!json_object_get(state, "settings"))
        return INT64_MAX;
    if (acme_is_awaited(state))
        return 0;
    if (!failure)
        return acme_renewal_time(json_object_get(state, "certificate"));
    return json_number_of(failure, "at") + pause_after(json_number_of(failure, "count"));
}

/* The first interrupted order is repeated at once, as after a failover. */
int64_t acme_next_order(const json_t *state)
{
    const json_t *begun = json_object_get(state, "begun");
    json_int_t count = json_number_of(begun, "count");
    int64_t due_s = due_time(state), allowed_s = json_number_of(begun, "at") + pause_after(count - 1);

    return count > 1 && allowed_s > due_s ? allowed_s : due_s;
}

json_t *acme_order_settings(const json_t *state)
{
    json_t *pending = json_object_get(state, "pending");

    return pending ? pending : json_object_get(state, "settings");
}

bool acme_is_older(const json_t *state, const json_t *other)
{
    return json_number_of(state, "serial") < json_number_of(other, "serial");
}

/* A command's serial follows from its time, so it outranks all that a proxy may have kept from before a restore.
 * The work of a proxy passes 0: on a restored record, that work must not outrank what the operator set since. */
static json_t *next_serial(const json_t *state, int64_t commanded_s)
{
    json_int_t next = json_number_of(state, "serial") + 1, by_time = commanded_s * SERIALS_PER_S;

    return json_integer(next > by_time ? next : by_time);
}

void acme_note_off(json_t *state, int64_t now_s)
{
    json_t *serial = next_serial(state, now_s);

    json_object_clear(state);
    json_object_set_new(state, "serial", serial);
}

/* Settings that have got a certificate stay until others have got one too. */
void acme_note_ask(json_t *state, const json_t *settings, int64_t order, int64_t now_s)
{
    assert(order > 0); /* 0 is the order of a missing certificate. */
    json_object_set_new(state, "serial", next_serial(state, now_s));
    if (settings)
        json_object_set_new(state, json_object_get(state, "certificate") ? "pending" : "settings",
                            json_deep_copy(settings));
    json_object_set_new(state, "order", json_integer(order));
    json_object_set_new(state, "asked", json_integer(now_s));
    json_object_del(state, "begun");
    json_object_del(state, "rejected");
    if (!json_object_get(state, "pending"))
        json_object_del(state, "failure");
}

void acme_note_begin(json_t *state, int64_t now_s)
{
    json_int_t count = json_number_of(json_object_get(state, "begun"), "count");

    assert(acme_order_settings(state));
    json_object_set_new(state, "serial", next_serial(state, 0));
    json_object_set_new(state, "begun", json_pack("{s:I, s:I}", "at", (json_int_t)now_s, "count", count + 1));
}

/* A certificate that is due on arrival counts as a failure too, or a wrong clock would order without end. */
const char *acme_note_outcome(json_t *state, json_t *certificate, const char *why, int64_t now_s)
{
    json_int_t count = json_number_of(json_object_get(state, "failure"), "count");

    assert(certificate || why);
    json_object_set_new(state, "serial", next_serial(state, 0));
    json_object_del(state, "begun");
    if (!certificate && json_object_del(state, "pending") == 0) {
        json_object_set_new(state, "rejected", json_string(why));
        return why;
    }
    json_object_del(state, "rejected");
    if (certificate) {
        json_object_set(state, "settings", acme_order_settings(state));
        json_object_del(state, "pending");
        json_object_set_new(certificate, "order", json_integer(json_number_of(state, "order")));
        json_object_set(state, "certificate", certificate);
        json_object_del(state, "failure");
        if (now_s < acme_renewal_time(certificate))
            return NULL;
        why = "the new certificate is already due for renewal; check the clocks";
    }
    json_object_set_new(
        state, "failure",
        json_pack("{s:s, s:I, s:I}", "why", why, "at", (json_int_t)now_s, "count", count + 1));
    return why;
}

json_t *acme_problem(const json_t *state, int64_t now_s)
{
    const json_t *certificate = json_object_get(state, "certificate");
    const char *name = json_text_of(json_object_get(state, "settings"), "name");
    const char *why = json_text_of(json_object_get(state, "failure"), "why");
    int64_t left_s = json_number_of(certificate, "expires") - now_s;
    int64_t due_s = acme_is_awaited(state) ? json_number_of(state, "asked") : due_time(state);
    bool has_one = strcmp(json_text_of(certificate, "name"), name) == 0;
    json_t *cause;

    if (!name[0] || (!why[0] && now_s - due_s < LATE_S && !(has_one && left_s <= 0)))
        return NULL;
    if (!why[0] && json_number_of(json_object_get(state, "begun"), "count") > 1)
        why = "its orders are interrupted, by restarts or by moves of the public address";
    if (!why[0] && json_object_get(state, "begun"))
        why = "its order has not finished";
    if (!why[0])
        why = "no proxy with the public address has ordered it";
    if (!has_one)
        cause = json_sprintf("%s has no certificate: %s", name, why);
    else if (left_s <= 0)
        cause = json_sprintf("the certificate of %s has expired: %s", name, why);
    else
        cause = json_sprintf("the certificate of %s is not renewed, and expires in %lld days: %s", name,
                             (long long)(left_s / DAY_S), why);
    return json_pack("{s:o, s:b}", "cause", cause, "expired", has_one && left_s <= 0);
}

/* A data directory may have served another cluster, whose key and credentials must stay out of this one. */
void acme_copy_to_state(json_t *copy, uint64_t cluster)
{
    if ((uint64_t)json_integer_value(json_object_get(copy, "cluster")) != cluster)
        json_object_clear(copy);
    json_object_del(copy, "cluster");
}
