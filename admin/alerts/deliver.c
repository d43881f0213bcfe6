/* admin/alerts/deliver.c - see deliver.h. A URL may hold a token, so no error repeats one. */
#include "admin/alerts/deliver.h"

#include <assert.h>
#include <curl/curl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/http/exchange.h"
#include "base/http/http.h"
#include "base/http/tenant_guard.h"
#include "base/json.h"

enum {
    SEND_S = 15,
    DELAY_S_MAX = 3600,
    TEXT_MAX = 256 * 1024,
    ADDRESS_MAX = 254,
    RECIPIENTS_MAX = 32,
    HEADER_MAX = 512,
    SUBJECT_CHECKS = 3
};

json_t *alert_new(struct env *env, uint64_t cluster_id, const char *status, bool test)
{
    return json_pack("{s:o, s:s, s:I, s:b, s:[], s:[], s:[]}", "cluster",
                     json_sprintf("%016" PRIx64, cluster_id), "status", status, "time",
                     (json_int_t)(env_wall(env) / NS_PER_S), "test", test, "problems", "cleared",
                     "recovered");
}

/* --- Words. --- */

static void add(struct text *text, const char *words)
{
    text_add(text, slice_str(words));
}

/* It is made of the names of checks alone, so it is safe in a header. */
static void write_subject(const json_t *alert, struct text *text)
{
    const json_t *problems = json_object_get(alert, "problems"), *cleared = json_object_get(alert, "cleared");
    const char *last = "";
    size_t named = 0;

    add(text, "Ringstack ");
    add(text, json_text_of(alert, "status"));
    if (json_is_true(json_object_get(alert, "test")))
        add(text, ": test");
    for (size_t i = 0; i < json_array_size(problems) && named < SUBJECT_CHECKS; i++) {
        const char *name = json_text_of(json_array_get(problems, i), "name");

        if (strcmp(name, last) == 0)
            continue;
        add(text, named++ ? ", " : ": ");
        add(text, name);
        last = name;
    }
    if (!named && (json_array_size(cleared) || json_array_size(json_object_get(alert, "recovered"))))
        add(text, ": a problem has cleared");
    assert(!text->size || !memchr(text->data, '\n', text->size));
}

static void write_body(const json_t *alert, const char *newline, struct text *text)
{
    const json_t *problems = json_object_get(alert, "problems"), *cleared = json_object_get(alert, "cleared");
    const json_t *recovered = json_object_get(alert, "recovered");

    assert(!json_object_get(alert, "project") ||
           !json_object_get(alert, "node")); /* Tenants learn of no node. */
    for (size_t i = 0; i < json_array_size(problems); i++) {
        const json_t *p = json_array_get(problems, i);
        const char *const parts[] = {json_text_of(p, "status"),
                                     " ",
                                     json_text_of(p, "name"),
                                     ": ",
                                     json_text_of(p, "cause"),
                                     newline,
                                     "  fix: ",
                                     json_text_of(p, "fix"),
                                     newline};

        for (size_t k = 0; k < sizeof parts / sizeof *parts; k++)
            add(text, parts[k]);
    }
    for (size_t i = 0; i < json_array_size(cleared); i++) {
        add(text, "cleared: ");
        text_add(text, json_slice(json_array_get(cleared, i)));
        add(text, newline);
    }
    for (size_t i = 0; i < json_array_size(recovered); i++) {
        add(text, "cleared for ");
        add(text, json_text_of(json_array_get(recovered, i), "subject"));
        add(text, " only: ");
        add(text, json_text_of(json_array_get(recovered, i), "name"));
        add(text, newline);
    }
    if (json_object_get(alert, "project")) {
        add(text, "This alert is for the project ");
        add(text, json_text_of(alert, "project"));
        add(text, ".");
        add(text, newline);
        return;
    }
    add(text, "The health of cluster ");
    add(text, json_text_of(alert, "cluster"));
    add(text, " is ");
    add(text, json_text_of(alert, "status"));
    add(text, ", as node ");
    text_number(text, (uint64_t)json_number_of(alert, "node"));
    add(text, " sees it.");
    add(text, newline);
}

/* --- HTTP. --- */

static int lend(void *body, uint64_t offset, struct slice *ret_bytes, struct error *err)
{
    (void)err;
    *ret_bytes = slice_from(slice_str(body), offset);
    return 0;
}

static int discard(void *ctx, struct slice bytes, struct error *err)
{
    (void)ctx;
    (void)bytes;
    (void)err;
    return 0;
}

/* 'body' NULL: a GET. */
WAITS static int call(struct env *env, const json_t *settings, const char *url, char *body, struct error *err)
{
    const char *const headers[] = {"Content-Type: application/json"}, *ca = json_text_of(settings, "ca");
    const char *origins = json_string_value(json_object_get(settings, "tenant_origins"));
    struct http_session_options options = {.allowed = origins ? http_tenant_guard : http_operator_guard,
                                           .ctx = (void *)origins,
                                           .ca = ca[0] ? ca : NULL,
                                           .system_too = true};
    struct http_session *session = http_session_new(env, &options);
    struct http_exchange exchange = {.method = body ? "POST" : "GET",
                                     .url = url,
                                     .headers = headers,
                                     .header_count = body != NULL,
                                     .size = body ? strlen(body) : 0,
                                     .source = body ? lend : NULL,
                                     .sink = discard,
                                     .ctx = body,
                                     .stall = SEND_S * NS_PER_S,
                                     .deadline = env_now(env) + SEND_S * NS_PER_S};
    struct error why = {0};
    int rc = session ? http_exchange(session, &exchange, &why) : error_set(&why, -ENOMEM, "no memory");

    http_session_free(session);
    /* The status is the receipt. To try again because the rest of the answer broke off would repeat the message. */
    if (exchange.status / 100 == 2)
        return 0;
    if (rc)
        return error_set(err, rc, "%s", why.text);
    return error_set(err, -E_UNAVAILABLE, "the server answered with status %d", exchange.status);
}

/* Chat services show the member 'text'. */
WAITS static int send_webhook(struct env *env, const json_t *settings, const json_t *alert, json_t *deferred,
                              struct error *err)
{
    struct text text = {.limit = TEXT_MAX};
    json_t *message = json_deep_copy(alert);

    (void)deferred;
    write_subject(alert, &text);
    add(&text, "\n");
    write_body(alert, "\n", &text);
    json_object_set_new(message, "text", json_stringn(text.data, text.size));
    char *body = json_dumps(message, JSON_COMPACT);
    int rc = body ? call(env, settings, json_text_of(settings, "webhook"), body, err) : -ENOMEM;
    free(body);
    json_decref(message);
    text_done(&text);
    return rc;
}

int alert_heartbeat(struct env *env, const json_t *settings, struct error *err)
{
    assert(!json_object_get(settings, "tenant_origins"));
    return call(env, settings, json_text_of(settings, "heartbeat"), NULL, err);
}

/* --- Mail. --- */

struct mail {
    const json_t *settings;
    struct curl_slist *recipients, *headers;
    struct text body;
    char offered[HEADER_MAX]; /* The recipient whose answer comes next; "": none. */
    uint32_t answers;         /* For recipients, so far. */
    uint32_t deferred;        /* A bit for each recipient that the server will take later. */
    bool refused;             /* A recipient was, for good; 'err' names the last one. */
    struct error *err;
    int rc;
};

static bool append(struct curl_slist **list, const char *name, struct slice value)
{
    char line[HEADER_MAX];

    snprintf(line, sizeof line, "%s%.*s", name, SLICE_ARG(value));
    struct curl_slist *longer = curl_slist_append(*list, line);
    *list = longer ? longer : *list;
    return longer != NULL;
}

/* Large providers refuse a mail without a Message-ID, and relays need not add one. */
static bool address_mail(struct mail *m, const json_t *alert, uint64_t random)
{
    const json_t *to = json_object_get(m->settings, "mail");
    struct text subject = {.limit = HEADER_MAX};
    time_t now = (time_t)json_number_of(alert, "time");
    const char *domain = strchr(json_text_of(m->settings, "from"), '@');
    char date[64], id[HEADER_MAX];
    struct tm tm;

    strftime(date, sizeof date, "%a, %d %b %Y %H:%M:%S +0000", gmtime_r(&now, &tm));
    snprintf(id, sizeof id, "<%lld.%016" PRIx64 "%s>", (long long)now, random, domain ? domain : "@invalid");
    write_subject(alert, &subject);
    bool ok = append(&m->headers, "Subject: ", text_slice(&subject)) &&
              append(&m->headers, "Date: ", slice_str(date)) &&
              append(&m->headers, "Message-ID: ", slice_str(id)) &&
              append(&m->headers, "From: ", slice_str(json_text_of(m->settings, "from"))) &&
              append(&m->headers, "To: ", json_slice(json_array_get(to, 0))) &&
              append(&m->headers, "Auto-Submitted: ", SLICE("auto-generated"));
    for (size_t i = 0; i < json_array_size(to) && ok; i++)
        ok = append(&m->recipients, "", json_slice(json_array_get(to, i)));
    text_done(&subject);
    return ok;
}

#define SET(option, value) (curl_easy_setopt(curl, CURLOPT_##option, value) == CURLE_OK)

static bool set_security(CURL *curl, const json_t *settings)
{
    const char *ca = json_text_of(settings, "ca"), *user = json_text_of(settings, "user");
    struct curl_blob blob = {(void *)ca, strlen(ca), CURL_BLOB_COPY};

    if (ca[0] && !(SET(CAINFO, NULL) && SET(CAINFO_BLOB, &blob)))
        return false;
    if (user[0] && !(SET(USERNAME, user) && SET(PASSWORD, json_text_of(settings, "password"))))
        return false;
    return json_is_true(json_object_get(settings, "plain")) || SET(USE_SSL, (long)CURLUSESSL_ALL);
}

/* libcurl tells of a refused recipient only in its trace of the dialogue. */
static int trace_recipients(CURL *curl, curl_infotype kind, char *data, size_t size, void *arg)
{
    struct slice line = slice_trim(slice_of(data, size));
    struct mail *m = arg;

    (void)curl;
    if (kind == CURLINFO_HEADER_OUT && slice_starts(line, SLICE("RCPT TO:")))
        snprintf(m->offered, sizeof m->offered, "%.*s", SLICE_ARG(slice_from(line, strlen("RCPT TO:"))));
    if (kind != CURLINFO_HEADER_IN || !m->offered[0] || line.size < 3)
        return 0;
    if (line.size > 3 && line.data[3] == '-') /* The answer has more lines. */
        return 0;
    if (line.data[0] == '4' && m->answers < RECIPIENTS_MAX)
        m->deferred |= UINT32_C(1) << m->answers;
    m->answers++;
    if (line.data[0] == '5') {
        m->refused = true;
        error_set(m->err, -E_UNAVAILABLE, "the mail server refused %s with status %.3s", m->offered,
                  (const char *)line.data);
    }
    m->offered[0] = '\0';
    return 0;
}

/* One address that has ceased to exist must not silence the others. */
static bool set_recipients(CURL *curl, struct mail *m)
{
    return SET(MAIL_RCPT, m->recipients) && SET(MAIL_RCPT_ALLLOWFAILS, 1L) &&
           SET(DEBUGFUNCTION, trace_recipients) && SET(DEBUGDATA, m) && SET(VERBOSE, 1L);
}

/* On a worker. */
static void post_mail(void *arg)
{
    struct mail *m = arg;
    CURL *curl = curl_easy_init();
    curl_mime *mime = curl ? curl_mime_init(curl) : NULL;
    curl_mimepart *part = mime ? curl_mime_addpart(mime) : NULL;
    char why[CURL_ERROR_SIZE] = "";
    bool ready = part && curl_mime_data(part, m->body.data, m->body.size) == CURLE_OK &&
                 curl_mime_type(part, "text/plain; charset=utf-8") == CURLE_OK &&
                 curl_mime_encoder(part, "quoted-printable") == CURLE_OK &&
                 SET(URL, json_text_of(m->settings, "smtp")) && SET(PROTOCOLS_STR, "smtp,smtps") &&
                 SET(PROXY, "") && SET(NOSIGNAL, 1L) && SET(TIMEOUT, (long)SEND_S) && SET(ERRORBUFFER, why) &&
                 SET(MAIL_FROM, json_text_of(m->settings, "from")) && set_recipients(curl, m) &&
                 SET(HTTPHEADER, m->headers) && SET(MIMEPOST, mime) && set_security(curl, m->settings);
    CURLcode code = ready ? curl_easy_perform(curl) : CURLE_OUT_OF_MEMORY;

    if (code == CURLE_OK)
        m->rc = m->refused ? ALERT_PARTLY_SENT : 0;
    else
        m->rc = error_set(m->err, m->refused && m->answers == 1 ? -E_FORBIDDEN : -E_UNAVAILABLE, "%.200s",
                          why[0] ? why : curl_easy_strerror(code));
    curl_easy_cleanup(curl);
    curl_mime_free(mime);
}

WAITS static int send_mail(struct env *env, const json_t *settings, const json_t *alert, json_t *deferred,
                           struct error *err)
{
    struct mail m = {.settings = settings, .body = {.limit = TEXT_MAX}, .err = err};

    assert(err && json_object_get(settings, "mail"));
    write_body(alert, "\r\n", &m.body);
    int rc = address_mail(&m, alert, env_random64(env)) ? env_work(env, WORK_IO, post_mail, &m) : -ENOMEM;
    for (uint32_t i = 0; rc == 0 && i < RECIPIENTS_MAX; i++)
        if (m.deferred >> i & 1)
            json_array_append(deferred, json_array_get(json_object_get(settings, "mail"), i));
    curl_slist_free_all(m.recipients);
    curl_slist_free_all(m.headers);
    text_done(&m.body);
    return rc ? rc : m.rc;
}

const struct alert_channel alert_channels[ALERT_CHANNELS] = {
    [ALERT_MAIL] = {"mail", send_mail}, [ALERT_WEBHOOK] = {"webhook", send_webhook}};

int alert_send_test(const struct alert_channel *channel, struct env *env, const json_t *settings,
                    const json_t *alert, struct error *err)
{
    json_t *deferred = json_array();
    int rc = deferred ? channel->send(env, settings, alert, deferred, err) : -ENOMEM;

    if (rc == 0 && json_array_size(deferred)) {
        error_set(err, -E_UNAVAILABLE, "the mail server defers %s; try again later",
                  json_string_value(json_array_get(deferred, 0)));
        rc = ALERT_PARTLY_SENT;
    }
    json_decref(deferred);
    return rc;
}

/* --- Settings. --- */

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

    if (json_array_size(to) > RECIPIENTS_MAX)
        return error_set(err, -EINVAL, "mail can go to at most %d addresses", RECIPIENTS_MAX);
    for (size_t i = 0; i < json_array_size(to); i++)
        if (check_address(json_slice(json_array_get(to, i)), err))
            return -EINVAL;
    return check_url(settings, "webhook", "http", err);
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

int alert_check_settings(const json_t *settings, struct error *err)
{
    const json_t *to = json_object_get(settings, "mail");
    const char *from = json_text_of(settings, "from"), *ca = json_text_of(settings, "ca");
    bool user = json_text_of(settings, "user")[0];

    if (alert_check_destinations(settings, err) || check_url(settings, "heartbeat", "http", err) ||
        check_url(settings, "smtp", "smtp", err) || (from[0] && check_address(slice_str(from), err)) ||
        check_origins(json_text_of(settings, "project_webhooks"), err))
        return -EINVAL;
    if (json_number_of(settings, "delay") > DELAY_S_MAX)
        return error_set(err, -EINVAL, "the delay is at most %d seconds", DELAY_S_MAX);
    if (to && !(from[0] && json_text_of(settings, "smtp")[0]))
        return error_set(err, -EINVAL, "mail needs --smtp and --from");
    if (user != (json_text_of(settings, "password")[0] != '\0'))
        return error_set(err, -EINVAL, "give both --user and --password-file, or neither");
    if (user && json_is_true(json_object_get(settings, "plain")))
        return error_set(err, -EINVAL, "a password is not sent without TLS; leave --plain out");
    if (ca[0] && !strstr(ca, "-----BEGIN CERTIFICATE-----"))
        return error_set(err, -EINVAL, "--ca-file holds no PEM certificate");
    return 0;
}
