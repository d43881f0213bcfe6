/* admin/alerts/webhook.c - see webhook.h. */
#include "admin/alerts/webhook.h"

#include <assert.h>
#include <ctype.h>

#include "admin/alerts/formats.h"
#include "base/http/exchange.h"
#include "base/http/fetch.h"
#include "base/http/http.h"
#include "base/http/tenant_guard.h"
#include "base/json.h"
#include "base/printable.h"

#define MICROSOFT_SCOPE "https://outlook.office365.com/.default"

enum { FETCH_S = 20, ANSWER_BYTES_MAX = 32 * 1024, WORDS_BYTES_MAX = 200 };

struct transfer {
    struct slice body;
    struct text answer;
    int status;
    bool private_server; /* One that the operator has opened to tenants, who must not read from it. */
};

static int lend_body(void *ctx, uint64_t offset, struct slice *ret_bytes, struct error *err)
{
    (void)err;
    *ret_bytes = slice_from(((struct transfer *)ctx)->body, offset);
    return 0;
}

static int keep_answer(void *ctx, struct slice bytes, struct error *err)
{
    struct text *answer = &((struct transfer *)ctx)->answer;
    size_t room = ANSWER_BYTES_MAX - answer->size;

    text_add(answer, slice_of(bytes.data, bytes.size < room ? bytes.size : room));
    return bytes.size <= room ? 0 : error_set(err, -E_LIMIT, "the answer is too long");
}

/* Returns 0 if the server gave a status. The caller ends 't->answer'. */
WAITS static int exchange(struct env *env, const struct destination *destination,
                          const struct format_request *request, int64_t deadline, struct transfer *t,
                          struct error *err)
{
    const char *origins = destination->tenant_origins;
    struct http_session_options options = {.allowed = origins ? http_tenant_guard : http_operator_guard,
                                           .ctx = (void *)origins,
                                           .ca = destination->ca,
                                           .system_too = true};
    struct http_session *session = http_session_new(env, &options);

    *t = (struct transfer){slice_str(request->body), .answer = {.limit = ANSWER_BYTES_MAX + 2}};
    if (!session)
        return error_set(err, -ENOMEM, "no memory");
    struct http_exchange x = {.method = request->method,
                              .url = request->url,
                              .headers = request->headers,
                              .header_count = request->header_count,
                              .size = t->body.size,
                              .source = lend_body,
                              .sink = keep_answer,
                              .ctx = t,
                              .stall = deadline - env_now(env),
                              .deadline = deadline};
    struct error why = {0};
    int rc = http_exchange(session, &x, &why);
    t->status = x.status;
    t->private_server = origins && http_fetch_listed(origins, x.origin);
    http_session_free(session);
    /* The status is the receipt. To try again because the rest of the answer broke off would repeat the message. */
    if (x.status)
        return 0;
    return error_set(err, rc ? rc : -E_UNAVAILABLE, "%s", rc ? why.text : "the server gave no answer");
}

/* Joins the lines, and drops their indentation. */
static void squeeze_blanks(char *text, size_t size)
{
    char *out = text;

    for (size_t i = 0; i < size; i++) {
        bool blank = !text[i] || strchr(" \t\r\n", text[i]);

        if (!blank)
            *out++ = text[i];
        else if (out > text && out[-1] != ' ')
            *out++ = ' ';
    }
    out -= out > text && out[-1] == ' ';
    *out = '\0';
}

/* 'url' has the secrets that the answer must not show. */
static int report_refusal(const char *who, struct transfer *t, const char *url, struct error *err)
{
    char words[WORDS_BYTES_MAX] = "";

    text_add(&t->answer, slice_of("", 1));
    if (!t->answer.failed && !t->private_server) {
        squeeze_blanks(t->answer.data, t->answer.size - 1);
        format_hide_secrets(url, t->answer.data);
        printable_copy(words, sizeof words, slice_str(t->answer.data));
    }
    return error_set(err, -E_UNAVAILABLE, "%s answered with status %d%s%s", who, t->status,
                     words[0] ? ": " : "", words);
}

/* Some services give the status 200 to a message that they refuse. None answers with a page, as a login portal does. */
static bool denies_success(const struct transfer *t)
{
    struct slice start = text_slice(&t->answer);
    json_t *answer = NULL;

    while (start.size && isspace(start.data[0]))
        start = slice_from(start, 1);
    if (slice_starts(start, SLICE("<")))
        return true;
    if (json_parse(start, ANSWER_BYTES_MAX, &answer, NULL) != 0)
        return false;
    const json_t *status = json_object_get(answer, "status");
    bool denied = json_is_false(json_object_get(answer, "ok")) ||
                  json_is_false(json_object_get(answer, "success")) ||
                  (json_is_integer(status) && json_integer_value(status) == 0);

    json_decref(answer);
    return denied;
}

/* A connector of Teams gives the status 200 also when it is throttled. Its URL may have any format. */
static bool is_connector_failure(const struct transfer *t)
{
    static const char words[] = "Microsoft Teams endpoint returned HTTP error";
    struct slice answer = text_slice(&t->answer);

    return slice_starts(answer, SLICE("Webhook message delivery failed")) ||
           (answer.size && memmem(answer.data, answer.size, words, strlen(words)) && answer.data[0] != '{');
}

int webhook_send(struct env *env, const struct destination *destination, const struct alert *alert,
                 int64_t deadline, struct error *err)
{
    const struct alert_webhook *webhook = &destination->webhook;
    struct format_request *request = NULL;
    struct arena arena;

    if (!webhook->url)
        return error_set(err, -E_CORRUPT, "the stored URL cannot be decrypted; add the destination again");
    bool plain = strcmp(format_name(webhook), "json") == 0 || format_is_guessed(webhook);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = format_write_requests(webhook, alert, env_random64(env), &arena, &request, err);
    for (; rc == 0 && request; request = request->next) {
        struct transfer t;

        rc = exchange(env, destination, request, deadline, &t, err);
        if (rc == 0 && (t.status / 100 != 2 || is_connector_failure(&t) || (!plain && denies_success(&t))))
            rc = report_refusal("the server", &t, webhook->url, err);
        text_done(&t.answer);
    }
    arena_done(&arena);
    return rc;
}

WAITS static int send_plain(struct env *env, const struct destination *destination,
                            const struct format_request *request, struct error *err)
{
    struct transfer t;

    assert(!destination->tenant_origins);
    int rc = exchange(env, destination, request, env_now(env) + FETCH_S * NS_PER_S, &t, err);
    if (rc == 0 && t.status / 100 != 2)
        rc = report_refusal("the server", &t, request->url, err);
    text_done(&t.answer);
    return rc;
}

int webhook_send_json(struct env *env, const struct destination *destination, const char *json,
                      struct error *err)
{
    const struct format_request request = {
        "POST", destination->webhook.url, json, {"Content-Type: application/json"}, .header_count = 1};

    return send_plain(env, destination, &request, err);
}

int webhook_fetch_heartbeat(struct env *env, const struct destination *destination, struct error *err)
{
    return send_plain(env, destination, &(struct format_request){"GET", destination->heartbeat, .body = ""},
                      err);
}

static int read_token(struct transfer *t, const char *secret_url, struct arena *arena, const char **ret_token,
                      struct error *err)
{
    json_t *answer = NULL;

    if (json_parse(text_slice(&t->answer), ANSWER_BYTES_MAX, &answer, NULL) != 0)
        return report_refusal("the OAuth server", t, secret_url, err);
    const char *token = json_text_of(answer, "access_token"),
               *words = json_text_of(answer, "error_description");
    int rc = 0;
    if (t->status == 200 && token[0]) {
        *ret_token = arena_str(arena, slice_str(token));
        rc = *ret_token ? 0 : error_set(err, -ENOMEM, "no memory");
    } else {
        t->answer.size = 0;
        text_add(&t->answer, slice_str(words[0] ? words : json_text_of(answer, "error")));
        rc = report_refusal("the OAuth server", t, secret_url, err);
    }
    json_decref(answer);
    return rc;
}

int webhook_fetch_token(struct env *env, const struct destination *destination, struct arena *arena,
                        const char **ret_token, struct error *err)
{
    const struct mail_server *server = &destination->server;
    struct slice id = http_quote(arena, slice_str(server->oauth_client_id), NULL);
    struct slice secret = http_quote(arena, slice_str(server->password), NULL);
    struct slice scope =
        http_quote(arena, slice_str(server->oauth_scope ? server->oauth_scope : MICROSOFT_SCOPE), NULL);
    const char *secret_url = arena_printf(arena, "?secret=%.*s", SLICE_ARG(secret));
    const struct format_request request = {
        "POST",
        server->oauth_url,
        arena_printf(arena, "grant_type=client_credentials&client_id=%.*s&client_secret=%.*s&scope=%.*s",
                     SLICE_ARG(id), SLICE_ARG(secret), SLICE_ARG(scope)),
        {"Content-Type: application/x-www-form-urlencoded"},
        .header_count = 1};
    struct transfer t;

    if (!request.body || !secret_url)
        return error_set(err, -ENOMEM, "no memory");
    int rc = exchange(env, destination, &request, env_now(env) + FETCH_S * NS_PER_S, &t, err);
    if (rc == 0)
        rc = read_token(&t, secret_url, arena, ret_token, err);
    text_done(&t.answer);
    return rc;
}
