/* Targets of bucket notifications; see webhook.h. */
#include "proxy/s3/webhook.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "base/typed.h"
#include "base/version.h"

#define HEADERS "Content-Type: application/json\r\nUser-Agent: ringstack/" RINGSTACK_VERSION "\r\n"
#define SYSTEM_CAS "/etc/ssl/certs/ca-certificates.crt"
#define SEPARATORS " \t,"

enum { ANSWER_BYTES_MAX = 64 * 1024 };

bool webhook_name_valid(struct slice name)
{
    for (size_t i = 0; i < name.size; i++)
        if (!isalnum(name.data[i]) && name.data[i] != '-' && name.data[i] != '_')
            return false;
    return name.size > 0 && name.size <= EVENT_TARGET_NAME_MAX;
}

bool webhook_serves(const struct webhook *webhook, struct slice project)
{
    for (const char *at = webhook->projects; *at; at += strspn(at, SEPARATORS)) {
        size_t size = strcspn(at, SEPARATORS);
        if (slice_equal(slice_of(at, size), project))
            return true;
        at += size;
    }
    return !webhook->projects[0];
}

/* As in MinIO, a token of two words brings its own scheme. */
static int add_token(struct webhook *webhook, const char *path, struct error *err)
{
    FILE *file = fopen(path, "re");
    char *text = NULL;

    if (!file)
        return error_set(err, -EIO, "webhook %s: cannot read its token-file: %s", webhook->name,
                         strerror(errno));
    int rc = typed_read(file, WEBHOOK_TOKEN_MAX, &text, NULL);
    fclose(file);
    struct slice token = slice_trim(slice_str(text));
    if (rc || token.size == 0 || token.size > WEBHOOK_TOKEN_MAX || !http_is_value(token))
        rc = error_set(err, -E_SYNTAX, "webhook %s: its token-file must hold one line of at most %d bytes",
                       webhook->name, WEBHOOK_TOKEN_MAX);
    else
        snprintf(webhook->headers, sizeof webhook->headers, HEADERS "Authorization: %s%.*s\r\n",
                 memchr(token.data, ' ', token.size) ? "" : "Bearer ", SLICE_ARG(token));
    free(text);
    return rc;
}

static int configure(struct webhook *webhook, const struct webhook_settings *settings, struct error *err)
{
    const char *name = settings->name, *projects = settings->projects ? settings->projects : "";

    if (!webhook_name_valid(slice_str(name)))
        return error_set(err, -E_SYNTAX, "a webhook's name has 1 to %d letters, digits, '-' and '_'",
                         EVENT_TARGET_NAME_MAX);
    snprintf(webhook->name, sizeof webhook->name, "%s", name);
    if (!settings->url || http_url_parse(settings->url, &webhook->url) != 0)
        return error_set(err, -E_SYNTAX,
                         "webhook %s needs a url like https://HOST:PORT/PATH; credentials go into token-file",
                         name);
    snprintf(webhook->url_text, sizeof webhook->url_text, "%s", webhook->url.target);
    webhook->url.target = webhook->url_text;
    if (strlen(projects) > WEBHOOK_PROJECTS_MAX ||
        (settings->projects && !projects[strspn(projects, SEPARATORS)]))
        return error_set(err, -E_SYNTAX, "webhook %s: projects must list project ids, in at most %d bytes",
                         name, WEBHOOK_PROJECTS_MAX);
    snprintf(webhook->projects, sizeof webhook->projects, "%s", projects);
    webhook->backlog = settings->backlog ? settings->backlog : EVENT_BACKLOG_DEFAULT;
    if (settings->ca_file && !webhook->url.tls)
        return error_set(err, -E_SYNTAX, "webhook %s: ca needs an https url", name);
    snprintf(webhook->headers, sizeof webhook->headers, HEADERS);
    int rc = settings->token_file ? add_token(webhook, settings->token_file, err) : 0;
    if (rc || !webhook->url.tls)
        return rc;
    struct tls_options tls = {.ca_file = settings->ca_file ? settings->ca_file : SYSTEM_CAS};
    return tls_new_client(&tls, &webhook->tls, err);
}

int webhook_new(const struct webhook_settings *settings, struct webhook **ret_webhook, struct error *err)
{
    struct webhook *webhook = calloc(1, sizeof *webhook);

    if (!webhook)
        return error_set(err, -ENOMEM, "no memory");
    int rc = configure(webhook, settings, err);
    if (rc) {
        webhook_free(webhook);
        return rc;
    }
    *ret_webhook = webhook;
    return 0;
}

struct webhook *webhook_free(struct webhook *webhook)
{
    if (webhook)
        tls_free(webhook->tls);
    free(webhook);
    return NULL;
}

/* Only the status counts: an answer's body may be cut off or too long. */
WAITS static int exchange(const struct webhook *webhook, struct conn **conn, struct slice json,
                          int64_t deadline, int *ret_status)
{
    struct http_call call = {.method = "POST",
                             .target = webhook->url.target,
                             .host = webhook->url.authority,
                             .headers = webhook->headers,
                             .body = json};
    struct http_answer answer;
    struct arena arena;
    char buffer[4096];

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    http_answer_begin(&answer, &arena, ANSWER_BYTES_MAX);
    int rc = http_send(*conn, &call, deadline);
    if (rc == 0)
        rc = http_receive(*conn, &answer, buffer, sizeof buffer, deadline);
    arena_done(&arena);
    if (rc || !answer.keep)
        *conn = conn_free(*conn);
    *ret_status = answer.status;
    return answer.status >= 200 ? 0 : rc;
}

enum webhook_result webhook_post(const struct webhook *webhook, struct env *env, struct conn **conn,
                                 struct slice json, char why[EVENT_FAILURE_MAX])
{
    int64_t deadline = env_now(env) + WEBHOOK_TIMEOUT_MS * NS_PER_MS;
    int status = 0, rc = 0;

    if (*conn && conn_peer_closed(*conn))
        *conn = conn_free(*conn);
    if (!*conn)
        rc = http_connect(env, webhook->url.address, webhook->tls, webhook->url.host, deadline, conn);
    if (rc) {
        snprintf(why, EVENT_FAILURE_MAX, "cannot connect: %s",
                 rc == -EPROTO ? "TLS failed; check its certificate and the ca setting" : error_text(rc));
        return WEBHOOK_UNREACHABLE;
    }
    rc = exchange(webhook, conn, json, deadline, &status);
    if (rc == 0 && status / 100 == 2)
        return WEBHOOK_ACCEPTED;
    if (rc)
        snprintf(why, EVENT_FAILURE_MAX, "no answer: %s", error_text(rc));
    else
        snprintf(why, EVENT_FAILURE_MAX, "HTTP status %d", status);
    return WEBHOOK_FAILED;
}
