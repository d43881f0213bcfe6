/* admin/alerts/mail.c - see mail.h.
 *
 * libcurl blocks while it waits for a mail server, which may take minutes. The dialogue therefore has a thread of its own,
 * and not one of the workers that the drives need. The task watches the time, and tells the thread when to give up. */
#include "admin/alerts/mail.h"

#include <assert.h>
#include <curl/curl.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "admin/alerts/mail_name.h"
#include "admin/alerts/webhook.h"
#include "base/json.h"
#include "base/printable.h"
#include "base/thread.h"

#define SET(option, value) (curl_easy_setopt(curl, CURLOPT_##option, value) == CURLE_OK)

enum {
    BODY_BYTES_MAX = 256 * 1024,
    HEADER_MAX = 512,
    WORDS_MAX = 180,
    WATCH_MS = 50,
    SILENCE_S = 10, /* Without a greeting for so long, the server may be waiting for TLS. */
    PROBE_S = 5,
    NEVER_S = 3600 /* For libcurl's own limits. */
};

enum stage { CONNECTING, CONNECTED, GREETED, SUBMITTED, ENDED };

/* How long the server may be silent in each stage (RFC 5321, 4.5.3.2). To give up after SUBMITTED repeats the mail. */
static const int64_t patience_s[] = {
    [CONNECTING] = 30, [CONNECTED] = 300, [GREETED] = 300, [SUBMITTED] = 600, [ENDED] = 2};

struct mail {
    const struct destination *destination;
    const struct mail_server *server;
    const char *token;      /* For XOAUTH2, or NULL. */
    const char *mechanisms; /* Those that the login may use, in libcurl's form. */
    struct curl_slist *recipients, *headers;
    struct text body;

    /* Between the thread and the task. */
    _Atomic enum stage stage;
    _Atomic uint32_t
        replies; /* That the server has completed. A line that announces another is no progress. */
    _Atomic bool stop, done;

    /* The thread's until 'done'. */
    CURL *curl;
    CURLcode code;
    char why[CURL_ERROR_SIZE];
    char reply[WORDS_MAX],
        refusal[WORDS_MAX];   /* The answer that is coming in, and the last one that said no. */
    char offered[HEADER_MAX]; /* The recipient whose answer comes next; "": none. */
    uint32_t answers;         /* For recipients, so far. */
    uint32_t deferred;        /* A bit for each recipient that the server will take later. */
    bool login_tried, accepted;
    struct error refused; /* Names the last recipient that was refused for good. */
};

/* --- The message. --- */

static bool append(struct curl_slist **list, const char *name, struct slice value)
{
    char line[HEADER_MAX];

    snprintf(line, sizeof line, "%s%.*s", name, SLICE_ARG(value));
    struct curl_slist *longer = curl_slist_append(*list, line);
    *list = longer ? longer : *list;
    return longer != NULL;
}

/* Large providers refuse a mail without a Message-ID, and relays need not add one. */
static bool write_headers(struct mail *m, const struct alert *alert, uint64_t random)
{
    const struct recipients *to = &m->destination->mail;
    time_t now = (time_t)alert->time_s;
    const char *domain = strchr(m->server->from, '@');
    char date[64], id[HEADER_MAX], title[MESSAGE_TITLE_MAX];
    struct tm tm;

    strftime(date, sizeof date, "%a, %d %b %Y %H:%M:%S +0000", gmtime_r(&now, &tm));
    snprintf(id, sizeof id, "<%lld.%016" PRIx64 "%s>", (long long)now, random, domain ? domain : "@invalid");
    bool ok = append(&m->headers, "Subject: ", slice_str(message_write_title(alert, title))) &&
              append(&m->headers, "Date: ", slice_str(date)) &&
              append(&m->headers, "Message-ID: ", slice_str(id)) &&
              append(&m->headers, "From: ", slice_str(m->server->from)) &&
              append(&m->headers, "To: ", slice_str(to->address[0])) &&
              append(&m->headers, "Auto-Submitted: ", SLICE("auto-generated"));
    for (size_t i = 0; i < to->count && ok; i++)
        ok = append(&m->recipients, "", slice_str(to->address[i]));
    return ok;
}

static bool write_body(struct mail *m, const struct alert *alert)
{
    static const struct message_style style = {MARKUP_NONE, BODY_BYTES_MAX, .line_bytes = 1};
    json_t *text = message_write_text(alert, &style);

    for (struct slice rest = json_slice(text); rest.size;) {
        text_add(&m->body, slice_cut(&rest, '\n'));
        text_lit(&m->body, "\r\n");
    }
    json_decref(text);
    return m->body.size && !m->body.failed;
}

/* --- The dialogue, on its thread. libcurl shows the server's answers only in its trace. --- */

static void trace_command(struct mail *m, struct slice line)
{
    if (slice_starts(line, SLICE("RCPT TO:")))
        snprintf(m->offered, sizeof m->offered, "%.*s", SLICE_ARG(slice_from(line, strlen("RCPT TO:"))));
    m->login_tried |= slice_starts(line, SLICE("AUTH "));
    if (slice_is(line, "QUIT"))
        m->stage = ENDED;
}

static void take_recipient_reply(struct mail *m)
{
    if (m->reply[0] == '4' && m->answers < MAIL_RECIPIENTS_MAX)
        m->deferred |= UINT32_C(1) << m->answers;
    m->answers++;
    if (m->reply[0] == '5')
        error_set(&m->refused, -E_UNAVAILABLE, "the mail server refused %.80s with status %.130s", m->offered,
                  m->reply);
    m->offered[0] = '\0';
}

static void trace_reply(struct mail *m, struct slice line)
{
    size_t size = strlen(m->reply);

    if (m->stage < GREETED)
        m->stage = GREETED;
    if (line.size < 3 || m->stage == ENDED)
        return;
    bool continued = line.size > 3 && line.data[3] == '-';
    if (size == 0)
        size = strlen(printable_copy(m->reply, sizeof m->reply, slice_of(line.data, 3)));
    if (line.size > 4 && size + 2 < sizeof m->reply) {
        m->reply[size++] = ' ';
        printable_copy(m->reply + size, sizeof m->reply - size, slice_from(line, 4));
    }
    if (continued)
        return;
    m->replies++;
    if (m->reply[0] == '4' || m->reply[0] == '5')
        memcpy(m->refusal, m->reply, sizeof m->refusal);
    else if (m->reply[0] == '2' || slice_starts(line, SLICE("354")))
        m->refusal[0] = '\0';
    if (m->offered[0])
        take_recipient_reply(m);
    if (m->stage == SUBMITTED) {
        m->accepted = m->reply[0] == '2';
        m->stage = ENDED;
    } else if (slice_starts(line, SLICE("354"))) {
        m->stage = SUBMITTED;
    }
    m->reply[0] = '\0';
}

static int trace_dialogue(CURL *curl, curl_infotype kind, char *data, size_t size, void *arg)
{
    (void)curl;
    if (kind == CURLINFO_HEADER_OUT)
        trace_command(arg, slice_trim(slice_of(data, size)));
    if (kind == CURLINFO_HEADER_IN)
        trace_reply(arg, slice_trim(slice_of(data, size)));
    return 0;
}

/* libcurl calls this at least once a second. */
static int check_stop(void *arg, curl_off_t in_total, curl_off_t in, curl_off_t out_total, curl_off_t out)
{
    struct mail *m = arg;
    curl_off_t connected_us = 0;

    (void)in_total;
    (void)in;
    (void)out_total;
    (void)out;
    if (m->stage == CONNECTING &&
        curl_easy_getinfo(m->curl, CURLINFO_CONNECT_TIME_T, &connected_us) == CURLE_OK && connected_us > 0)
        m->stage = CONNECTED;
    return m->stop;
}

static bool set_server(CURL *curl, const char *url)
{
    return SET(URL, url) && SET(PROTOCOLS_STR, "smtp,smtps") && SET(PROXY, "") && SET(NOSIGNAL, 1L) &&
           SET(QUICK_EXIT, 1L) && SET(FORBID_REUSE, 1L);
}

/* Learns this machine's address on the way to the server, and lets libcurl make no connection. */
static curl_socket_t note_address(void *name, curlsocktype purpose, struct curl_sockaddr *server)
{
    (void)purpose;
    if (!*(char *)name)
        mail_name_of_address(&server->addr, server->addrlen, name);
    return CURL_SOCKET_BAD;
}

static CURLcode find_own_name(CURL *curl, char name[MAIL_NAME_MAX])
{
    if (mail_name_of_machine(name))
        return CURLE_OK;
    if (!SET(OPENSOCKETFUNCTION, note_address) || !SET(OPENSOCKETDATA, name))
        return CURLE_OUT_OF_MEMORY;
    CURLcode code = curl_easy_perform(curl);
    return SET(OPENSOCKETFUNCTION, NULL) && name[0] ? CURLE_OK : code;
}

/* libcurl greets with the URL's path. Without one, it sends the host name up to its first dot, which strict servers refuse. */
static CURLcode set_greeting(CURL *curl, const char *server)
{
    char name[MAIL_NAME_MAX] = "", *path = NULL, *whole = NULL;
    CURLU *url = curl_url();
    CURLcode code = CURLE_URL_MALFORMAT;

    if (url && !curl_url_set(url, CURLUPART_URL, server, 0) && !curl_url_get(url, CURLUPART_PATH, &path, 0))
        code = strcmp(path, "/") == 0 ? find_own_name(curl, name) : CURLE_OK;
    if (name[0] && (curl_url_set(url, CURLUPART_PATH, name, CURLU_URLENCODE) ||
                    curl_url_get(url, CURLUPART_URL, &whole, 0) || !SET(URL, whole)))
        code = CURLE_OUT_OF_MEMORY;
    curl_free(whole);
    curl_free(path);
    curl_url_cleanup(url);
    return code;
}

static bool set_security(CURL *curl, const struct mail *m)
{
    const char *ca = m->destination->ca, *user = m->server->user;
    struct curl_blob blob = {(void *)ca, slice_str(ca).size, CURL_BLOB_COPY};

    if (ca && !(SET(CAINFO, NULL) && SET(CAINFO_BLOB, &blob)))
        return false;
    if (user && !(SET(USERNAME, user) && SET(LOGIN_OPTIONS, m->mechanisms)))
        return false;
    if (user && !(m->token ? SET(XOAUTH2_BEARER, m->token)
                           : SET(PASSWORD, m->server->password ? m->server->password : "")))
        return false;
    return m->server->plain || SET(USE_SSL, (long)CURLUSESSL_ALL);
}

static bool set_watch(CURL *curl, struct mail *m)
{
    return SET(DEBUGFUNCTION, trace_dialogue) && SET(DEBUGDATA, m) && SET(VERBOSE, 1L) &&
           SET(XFERINFOFUNCTION, check_stop) && SET(XFERINFODATA, m) && SET(NOPROGRESS, 0L) &&
           SET(CONNECTTIMEOUT, (long)NEVER_S) && SET(SERVER_RESPONSE_TIMEOUT, (long)NEVER_S) &&
           SET(ERRORBUFFER, m->why);
}

/* ALLLOWFAILS: one address that has ceased to exist must not silence the others. */
static void post_mail(struct mail *m)
{
    CURL *curl = m->curl = curl_easy_init();
    curl_mime *mime = curl ? curl_mime_init(curl) : NULL;
    curl_mimepart *part = mime ? curl_mime_addpart(mime) : NULL;
    bool ready = part && curl_mime_data(part, m->body.data, m->body.size) == CURLE_OK &&
                 curl_mime_type(part, "text/plain; charset=utf-8") == CURLE_OK &&
                 curl_mime_encoder(part, "quoted-printable") == CURLE_OK &&
                 set_server(curl, m->server->smtp) && set_watch(curl, m) && SET(MAIL_FROM, m->server->from) &&
                 SET(MAIL_RCPT, m->recipients) && SET(MAIL_RCPT_ALLLOWFAILS, 1L) &&
                 SET(HTTPHEADER, m->headers) && SET(MIMEPOST, mime) && set_security(curl, m);

    m->code = ready ? set_greeting(curl, m->server->smtp) : CURLE_OUT_OF_MEMORY;
    if (m->code == CURLE_OK)
        m->code = curl_easy_perform(curl);
    curl_easy_cleanup(curl);
    curl_mime_free(mime);
}

/* Left to itself, libcurl prefers GSSAPI and NTLM, which Exchange offers and which need more than a password. */
static void *run_dialogue(void *arg)
{
    struct mail *m = arg;

    m->mechanisms = m->token ? "AUTH=XOAUTH2;AUTH=OAUTHBEARER" : "AUTH=PLAIN;AUTH=LOGIN";
    post_mail(m);
    if (m->code == CURLE_LOGIN_DENIED && !m->login_tried && !m->token && !m->stop) {
        m->mechanisms = "AUTH=CRAM-MD5;AUTH=DIGEST-MD5;AUTH=NTLM";
        m->stage = CONNECTING;
        m->replies++;
        post_mail(m);
    }
    m->done = true;
    return NULL;
}

/* --- A port that begins with TLS, but is named as smtp://. Both sides wait for the other. --- */

struct probe {
    const char *url;
    bool speaks_tls;
};

/* The probe sends no login and no mail, so it need not trust the certificate. */
static void probe_tls(void *arg)
{
    struct probe *probe = arg;
    CURL *curl = curl_easy_init();
    CURLU *url = curl_url();
    char *port = NULL;

    /* With the scheme https, libcurl stops after the handshake. */
    probe->speaks_tls = curl && url && !curl_url_set(url, CURLUPART_URL, probe->url, 0) &&
                        !curl_url_get(url, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) &&
                        !curl_url_set(url, CURLUPART_SCHEME, "https", 0) &&
                        !curl_url_set(url, CURLUPART_PORT, port, 0) && SET(CURLU, url) && SET(PROXY, "") &&
                        SET(NOSIGNAL, 1L) && SET(QUICK_EXIT, 1L) && SET(CONNECT_ONLY, 1L) &&
                        SET(SSL_ENABLE_ALPN, 0L) && SET(SSL_VERIFYPEER, 0L) && SET(SSL_VERIFYHOST, 0L) &&
                        SET(TIMEOUT, (long)PROBE_S) && curl_easy_perform(curl) == CURLE_OK;
    curl_easy_cleanup(curl);
    curl_url_cleanup(url);
    curl_free(port);
}

static bool begins_with_tls(const struct mail *m)
{
    return slice_starts_nocase(slice_str(m->server->smtp), SLICE("smtps:"));
}

WAITS static int check_scheme(struct env *env, const struct mail *m, struct error *err)
{
    struct probe probe = {.url = m->server->smtp};

    if (begins_with_tls(m) || env_work(env, WORK_IO, probe_tls, &probe) != 0 || !probe.speaks_tls)
        return 0;
    return error_set(err, -E_UNAVAILABLE,
                     "the mail server expects TLS from the start at this port; give its URL as smtps://");
}

/* --- The task. --- */

static int report_silence(enum stage stage, int64_t silent_s, struct error *err)
{
    if (stage == CONNECTING)
        return error_set(err, -E_UNAVAILABLE, "no connection to the mail server within %" PRId64 " s",
                         silent_s);
    if (stage == SUBMITTED)
        return error_set(err, -E_UNAVAILABLE,
                         "the mail server has not confirmed the mail within %" PRId64
                         " s; the mail may still arrive",
                         silent_s);
    return error_set(err, -E_UNAVAILABLE, "the mail server has not answered for %" PRId64 " s", silent_s);
}

/* Returns when the dialogue has ended, or with the reason to give it up. */
WAITS static int watch_dialogue(struct env *env, struct mail *m, int64_t deadline, struct error *err)
{
    int64_t heard = env_now(env);
    uint32_t replies = 0;
    bool probed = false;

    while (!m->done) {
        if (task_sleep(WATCH_MS * NS_PER_MS) != 0)
            return error_set(err, -ECANCELED, "the mail was cancelled");
        enum stage stage = m->stage;
        if (m->replies != replies) {
            replies = m->replies;
            heard = env_now(env);
        }
        int64_t silent_s = (env_now(env) - heard) / NS_PER_S;
        if (env_now(env) >= deadline && stage == GREETED && silent_s < SILENCE_S)
            return error_set(err, -E_UNAVAILABLE,
                             "the mail server answers too slowly to take the mail in time");
        if (silent_s >= patience_s[stage] || env_now(env) >= deadline)
            return stage == ENDED ? 0 : report_silence(stage, silent_s, err);
        if (stage != CONNECTED || silent_s < SILENCE_S || probed)
            continue;
        probed = true;
        if (check_scheme(env, m, err) != 0)
            return -E_UNAVAILABLE;
    }
    return m->stage <= CONNECTED && m->code == CURLE_RECV_ERROR && !probed ? check_scheme(env, m, err) : 0;
}

static void join_thread(void *thread)
{
    pthread_join(*(pthread_t *)thread, NULL);
}

static int explain_failure(const struct mail *m, struct error *err)
{
    int rc = m->refused.text[0] && m->answers == 1 ? -E_FORBIDDEN : -E_UNAVAILABLE;
    char why[WORDS_MAX];

    printable_copy(why, sizeof why, slice_str(m->why[0] ? m->why : curl_easy_strerror(m->code)));
    if (rc == -E_FORBIDDEN)
        return error_set(err, rc, "%s", m->refused.text);
    if (m->refusal[0] && m->code != CURLE_USE_SSL_FAILED)
        return error_set(err, rc, "the mail server %s: %s",
                         m->code == CURLE_LOGIN_DENIED ? "refused the login" : "answered", m->refusal);
    if (m->code == CURLE_LOGIN_DENIED && !m->login_tried)
        return error_set(err, rc, "the mail server offers no login with %s",
                         m->token ? "OAuth" : "a password");
    if (m->code == CURLE_SSL_CONNECT_ERROR && begins_with_tls(m))
        return error_set(err, rc,
                         "no TLS from the start at this port; for STARTTLS, give the URL as smtp:// (%.150s)",
                         why);
    if (m->code == CURLE_USE_SSL_FAILED)
        return error_set(err, rc,
                         "the mail server offers no STARTTLS; a relay without TLS needs --plain%s%.150s",
                         m->refusal[0] ? ": " : "", m->refusal);
    return error_set(err, rc, "%s", why);
}

WAITS static int converse(struct env *env, struct mail *m, int64_t deadline, struct error *err)
{
    struct error why = {0};
    pthread_t thread;
    int rc = thread_start(&thread, NULL, run_dialogue, m);

    if (rc)
        return error_set(err, rc, "no thread for the mail: %s", error_text(rc));
    rc = watch_dialogue(env, m, deadline, &why);
    m->stop = true;
    if (m->done || env_work(env, WORK_IO, join_thread, &thread) != 0)
        join_thread(&thread);
    /* What goes wrong after the server has accepted the mail is no reason to send it again. */
    if (m->accepted && m->refused.text[0]) {
        error_set(err, -E_UNAVAILABLE, "%s", m->refused.text);
        return ALERT_PARTLY_SENT;
    }
    if (m->accepted)
        return 0;
    return rc ? error_set(err, rc, "%s", why.text) : explain_failure(m, err);
}

int mail_send(struct env *env, const struct destination *destination, const struct alert *alert,
              int64_t deadline, struct recipients *deferred, struct error *err)
{
    struct mail m = {destination, &destination->server, .body = {.limit = 2 * BODY_BYTES_MAX}};
    struct arena arena;
    int rc = 0;

    assert(err && destination->mail.count);
    if (!m.server->smtp || !m.server->from)
        return error_set(err, -E_CONFLICT, "the operator has set no mail server");
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (m.server->oauth_url)
        rc = webhook_fetch_token(env, destination, &arena, &m.token, err);
    if (rc && rc != -ECANCELED)
        rc = -E_UNAVAILABLE; /* The guard's -E_FORBIDDEN would read as a refused recipient. */
    if (rc == 0 && !(write_body(&m, alert) && write_headers(&m, alert, env_random64(env))))
        rc = error_set(err, -ENOMEM, "no memory");
    if (rc == 0)
        rc = converse(env, &m, deadline, err);
    for (uint32_t i = 0; i < destination->mail.count; i++)
        if (m.deferred >> i & 1)
            deferred->address[deferred->count++] = destination->mail.address[i];
    curl_slist_free_all(m.recipients);
    curl_slist_free_all(m.headers);
    text_done(&m.body);
    arena_done(&arena);
    return rc;
}
