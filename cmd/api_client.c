/* See api_client.h. */
#include "cmd/api_client.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/env_kernel.h"
#include "base/http/exchange.h"
#include "base/http/http.h"
#include "base/json.h"
#include "base/text.h"

enum {
    ANSWER_MAX = 16 * 1024 * 1024,
    PIECE_BYTES = 1024 * 1024,
    TOKEN_MAX = 8192,
    TIMEOUT_S = 60,
    STALL_S = 900
};

struct api_client {
    struct text root;
    json_t *catalog;
    char token_header[TOKEN_MAX]; /* "": not logged in. */
};

/* NULL: it is unset or empty. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);

    return value && value[0] ? value : NULL;
}

/* One request and its answer. */
struct transfer {
    struct api_client *client;
    const char *body;                /* JSON, or NULL. */
    const struct api_upload *upload; /* Or NULL. */
    int fd;                          /* Gets the body of an answer with status 200; -1: 'answer' does. */
    const char *header;              /* Or NULL. */
    struct http_exchange exchange;
    char *piece; /* Of the upload. */
    uint64_t uploaded;
    struct text answer;
    int rc;
    struct error why;
};

static int lend_body(void *ctx, uint64_t offset, struct slice *ret_bytes, struct error *err)
{
    struct transfer *t = ctx;

    if (!t->upload) {
        *ret_bytes = slice_from(slice_str(t->body), offset);
        return 0;
    }
    if (offset != t->uploaded)
        return error_set(err, -EIO, "%s: the upload cannot be repeated", t->exchange.origin);
    size_t size = t->upload->read(t->upload->ctx, t->piece, PIECE_BYTES);
    if (size == SIZE_MAX)
        return error_set(err, -EIO, "the upload was aborted");
    t->uploaded += size;
    *ret_bytes = slice_of(t->piece, size);
    return 0;
}

static int keep_answer(void *ctx, struct slice bytes, struct error *err)
{
    struct transfer *t = ctx;

    if (t->fd < 0 || t->exchange.status != 200) {
        text_add(&t->answer, bytes);
        return t->answer.failed ? error_set(err, -E_LIMIT, "the answer is too long") : 0;
    }
    while (bytes.size) {
        ssize_t written = write(t->fd, bytes.data, bytes.size);

        if (written < 0 &&
            errno == EPIPE) { /* The loop ignores SIGPIPE, but a command in a pipe ends quietly. */
            signal(SIGPIPE, SIG_DFL);
            raise(SIGPIPE);
        }
        if (written <= 0)
            return error_set(err, -EIO, "cannot write the download: %s", strerror(errno));
        bytes = slice_from(bytes, (size_t)written);
    }
    return 0;
}

WAITS static void run_transfer(struct env *env, void *arg)
{
    struct transfer *t = arg;
    struct http_exchange *x = &t->exchange;
    char *token_header = t->client->token_header;
    const char *headers[] = {t->upload ? t->upload->type_header : "Content-Type: application/json",
                             t->upload ? "Accept: application/json"
                                       : "Accept: */*", /* Glance's errors are HTML otherwise. */
                             token_header, t->header};
    const struct http_session_options options = {.ca_file = variable("OS_CACERT"), .of_command = true};
    struct http_session *session = http_session_new(env, &options);

    x->headers = headers;
    x->header_count = token_header[0] ? 3 + (t->header != NULL) : 2;
    x->deadline = t->fd >= 0 || t->upload ? INT64_MAX : env_now(env) + TIMEOUT_S * NS_PER_S;
    t->rc = session ? http_exchange(session, x, &t->why) : error_set(&t->why, -ENOMEM, "no memory");
    struct slice token = http_exchange_header(x, "X-Subject-Token");
    if (token.size && !token_header[0])
        snprintf(token_header, TOKEN_MAX, "X-Auth-Token: %.*s", SLICE_ARG(token));
    x->headers = NULL;
    http_session_free(session);
}

static void explain_refusal(const json_t *answer, int status, struct error *err)
{
    /* Each service has its own name for the object that holds the message. */
    const json_t *fault = json_object_iter_value(json_object_iter((json_t *)answer));
    const char *message =
        json_string_value(json_object_get(json_is_object(fault) ? fault : answer, "message"));

    error_set(err, -EIO, "%s (HTTP %d)", message ? message : "unexpected answer", status);
}

/* NULL: it failed. An answer without a body is JSON's null, and so is one that went to 't->fd'. */
static json_t *request(struct transfer *t, const char *method, const char *url, struct error *err)
{
    const struct kernel_options small_loop = {.cpu_threads = 1, .io_threads = 1, .no_uring = true};

    t->answer.limit = ANSWER_MAX;
    t->exchange = (struct http_exchange){.method = method,
                                         .url = url,
                                         .size = t->body ? strlen(t->body) : 0,
                                         .source = lend_body,
                                         .sink = keep_answer,
                                         .ctx = t,
                                         .stall = STALL_S * NS_PER_S};
    if (t->upload)
        t->exchange.size = t->upload->size < 0 ? HTTP_SIZE_UNKNOWN : (uint64_t)t->upload->size;
    t->piece = malloc(PIECE_BYTES);
    int rc = t->piece ? kernel_main(&small_loop, run_transfer, t) : -ENOMEM;
    signal(SIGPIPE, SIG_DFL);
    json_t *answer = t->answer.size ? json_loadb(t->answer.data, t->answer.size, 0, NULL) : json_null();
    free(t->piece);
    text_done(&t->answer);
    if (rc || t->rc)
        error_set(err, -EIO, "%s", rc ? error_text(rc) : t->why.text);
    else if (t->exchange.status / 100 != 2 || !answer)
        explain_refusal(answer, t->exchange.status, err);
    else
        return answer;
    json_decref(answer);
    return NULL;
}

static json_t *domain(const char *id, const char *name)
{
    if (variable(name))
        return json_pack("{s:s}", "name", variable(name));
    return json_pack("{s:s}", "id", variable(id) ? variable(id) : "default");
}

/* NULL: variables are missing. */
static json_t *credentials(void)
{
    if (variable("OS_APPLICATION_CREDENTIAL_ID"))
        return json_pack("{s:{s:{s:[s], s:{s:s, s:s}}}}", "auth", "identity", "methods",
                         "application_credential", "application_credential", "id",
                         variable("OS_APPLICATION_CREDENTIAL_ID"), "secret",
                         variable("OS_APPLICATION_CREDENTIAL_SECRET"));
    json_t *project =
        variable("OS_PROJECT_ID")
            ? json_pack("{s:s}", "id", variable("OS_PROJECT_ID"))
            : json_pack("{s:o, s:s}", "domain", domain("OS_PROJECT_DOMAIN_ID", "OS_PROJECT_DOMAIN_NAME"),
                        "name", variable("OS_PROJECT_NAME"));
    json_t *identity =
        variable("OS_TOKEN")
            ? json_pack("{s:[s], s:{s:s}}", "methods", "token", "token", "id", variable("OS_TOKEN"))
            : json_pack("{s:[s], s:{s:{s:o, s:s, s:s}}}", "methods", "password", "password", "user", "domain",
                        domain("OS_USER_DOMAIN_ID", "OS_USER_DOMAIN_NAME"), "name", variable("OS_USERNAME"),
                        "password", variable("OS_PASSWORD"));
    return json_pack("{s:{s:o, s:{s:o}}}", "auth", "identity", identity, "scope", "project", project);
}

static const char *endpoint_of(const json_t *catalog, const char *type)
{
    const char *region = variable("OS_REGION_NAME"), *interface = variable("OS_INTERFACE");

    for (size_t s = 0; s < json_array_size(catalog); s++) {
        const json_t *service = json_array_get(catalog, s),
                     *endpoints = json_object_get(service, "endpoints");
        for (size_t i = 0; strcmp(json_text_of(service, "type"), type) == 0 && i < json_array_size(endpoints);
             i++) {
            const json_t *endpoint = json_array_get(endpoints, i);
            if (strcmp(json_text_of(endpoint, "interface"), interface ? interface : "public") == 0 &&
                (!region || strcmp(json_text_of(endpoint, "region"), region) == 0))
                return json_string_value(json_object_get(endpoint, "url"));
        }
    }
    return NULL;
}

/* Appends `base` and `version`, unless it ends with that. */
static void add_root(struct text *url, const char *base, const char *version)
{
    size_t size = strlen(base), tail = strlen(version);

    while (size && base[size - 1] == '/')
        size--;
    text_add(url, slice_of(base, size));
    if (size < tail || memcmp(base + size - tail, version, tail) != 0)
        text_add(url, slice_str(version));
}

/* Terminates it. */
static const char *finish_url(struct text *url)
{
    text_add(url, slice_of("", 1));
    return url->failed ? "" : url->data;
}

static int log_in(struct api_client *c, struct error *err)
{
    const char *keystone = variable("OS_AUTH_URL");
    json_t *auth = keystone ? credentials() : NULL;
    char *body = auth ? json_dumps(auth, JSON_COMPACT) : NULL;
    struct text tokens = {.limit = HTTP_EXCHANGE_URL_MAX};

    json_decref(auth);
    if (!body)
        return error_set(err, -EINVAL,
                         "no credentials in the OS_* variables; load them first, as in `. data/openrc`");
    add_root(&tokens, keystone, "/v3");
    text_lit(&tokens, "/auth/tokens");
    json_t *answer = request(&(struct transfer){c, body, .fd = -1}, "POST", finish_url(&tokens), err);
    free(body);
    text_done(&tokens);
    if (!answer)
        return -EIO;
    c->catalog = json_incref(json_object_get(json_object_get(answer, "token"), "catalog"));
    json_decref(answer);
    return 0;
}

int api_client_select(struct api_client *c, const char *type, const char *version, struct error *err)
{
    const char *endpoint = endpoint_of(c->catalog, type);

    if (!endpoint || !c->token_header[0])
        return error_set(err, -ENOENT, "the catalog has no %s endpoint for this region and interface", type);
    c->root.size = 0;
    add_root(&c->root, endpoint, version);
    return 0;
}

void api_client_ascend(struct api_client *c)
{
    const char *slash = memrchr(c->root.data, '/', c->root.size);

    c->root.size = slash ? (size_t)(slash - c->root.data) : 0;
}

struct api_client *api_client_open(const char *type, const char *version, struct error *err)
{
    struct api_client *c = calloc(1, sizeof *c);

    if (c == NULL) {
        error_set(err, -ENOMEM, "no memory");
        return NULL;
    }
    c->root.limit = HTTP_EXCHANGE_URL_MAX;
    return log_in(c, err) || api_client_select(c, type, version, err) ? api_client_free(c) : c;
}

struct api_client *api_client_free(struct api_client *c)
{
    if (c == NULL)
        return NULL;
    text_done(&c->root);
    json_decref(c->catalog);
    free(c);
    return NULL;
}

static void add_escaped(struct text *url, const char *before, const char *value)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct slice escaped = http_quote(&arena, slice_str(value), "");
    text_add(url, slice_str(before));
    text_add(url, escaped);
    url->failed |= value[0] && !escaped.data;
    arena_done(&arena);
}

static json_t *call_into(struct api_client *c, const struct api_request *call, int fd, struct error *err)
{
    struct text url = {.limit = HTTP_EXCHANGE_URL_MAX};
    char *body = call->body ? json_dumps(call->body, JSON_COMPACT) : NULL;
    const char *separator = "?";

    text_add(&url, text_slice(&c->root));
    text_add(&url, slice_str(call->path));
    if (call->id)
        add_escaped(&url, "/", call->id);
    if (call->suffix)
        text_add(&url, slice_str(call->suffix));
    for (size_t i = 0; call->query && call->query[i]; i += 2) {
        if (call->query[i + 1] == NULL)
            continue;
        add_escaped(&url, separator, call->query[i]);
        add_escaped(&url, "=", call->query[i + 1]);
        separator = "&";
    }
    json_t *answer = request(&(struct transfer){c, body, call->upload, .fd = fd, .header = call->header},
                             call->method, finish_url(&url), err);
    free(body);
    text_done(&url);
    return answer;
}

json_t *api_client_call(struct api_client *client, const struct api_request *call, struct error *err)
{
    return call_into(client, call, -1, err);
}

int api_client_download(struct api_client *client, const struct api_request *call, int fd, struct error *err)
{
    json_t *answer = call_into(client, call, fd, err);

    json_decref(answer);
    return answer ? 0 : -EIO;
}
