/* See api_client.h. */
#include "cmd/api_client.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/json.h"
#include "base/text.h"

enum { ANSWER_MAX = 16 * 1024 * 1024, URL_MAX = 32768, TOKEN_MAX = 8192, TIMEOUT_S = 60, STALL_S = 900 };

struct api_client {
    CURL *curl;
    struct text root;
    char token_header[TOKEN_MAX]; /* "": not logged in. */
};

/* NULL: it is unset or empty. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);

    return value && value[0] ? value : NULL;
}

static size_t collect(char *data, size_t size, size_t count, void *ctx)
{
    struct text *body = ctx;

    text_add(body, slice_of(data, size * count));
    return body->failed ? 0 : size * count;
}

struct download {
    CURL *curl;
    int fd;
    struct text *fault; /* Gets the body of any status but 200. */
};

static size_t save_piece(char *data, size_t size, size_t count, void *ctx)
{
    const struct download *d = ctx;
    size_t done = 0;
    long status = 0;

    curl_easy_getinfo(d->curl, CURLINFO_RESPONSE_CODE, &status);
    if (status != 200)
        return collect(data, size, count, d->fault);
    for (ssize_t written;
         done < size * count && (written = write(d->fd, data + done, size * count - done)) > 0;)
        done += (size_t)written;
    return done;
}

static size_t send_piece(char *out, size_t size, size_t count, void *ctx)
{
    const struct api_upload *upload = ctx;
    size_t given = upload->read(upload->ctx, out, size * count);

    return given == SIZE_MAX ? CURL_READFUNC_ABORT : given;
}

/* NULL: it failed. An answer without a body is JSON's null, and so is one that went to 'fd'. 'fd' may be -1. */
static json_t *request_into(struct api_client *c, const char *method, const char *url, const char *body,
                            const struct api_upload *upload, int fd, struct error *err)
{
    struct text text = {.limit = ANSWER_MAX};
    struct download download = {c->curl, fd, &text};
    struct curl_slist *headers =
        curl_slist_append(NULL, upload ? upload->type_header : "Content-Type: application/json");
    long status = 0;

    if (headers && upload) /* Glance's errors are HTML otherwise. */
        curl_slist_append(headers, "Accept: application/json");
    if (headers && c->token_header[0])
        curl_slist_append(headers, c->token_header);
    curl_easy_reset(c->curl);
    curl_easy_setopt(c->curl, CURLOPT_URL, url);
    curl_easy_setopt(c->curl, CURLOPT_CUSTOMREQUEST, method);
    curl_easy_setopt(c->curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(c->curl, CURLOPT_TIMEOUT, (long)TIMEOUT_S);
    curl_easy_setopt(c->curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(c->curl, CURLOPT_WRITEFUNCTION, collect);
    curl_easy_setopt(c->curl, CURLOPT_WRITEDATA, &text);
    if (fd >= 0 || upload) {
        curl_easy_setopt(c->curl, CURLOPT_TIMEOUT, 0L);
        curl_easy_setopt(c->curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
        curl_easy_setopt(c->curl, CURLOPT_LOW_SPEED_TIME, (long)STALL_S);
    }
    if (upload) {
        curl_easy_setopt(c->curl, CURLOPT_UPLOAD, 1L);
        curl_easy_setopt(c->curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)upload->size);
        curl_easy_setopt(c->curl, CURLOPT_READFUNCTION, send_piece);
        curl_easy_setopt(c->curl, CURLOPT_READDATA, upload);
    }
    if (fd >= 0) {
        curl_easy_setopt(c->curl, CURLOPT_WRITEFUNCTION, save_piece);
        curl_easy_setopt(c->curl, CURLOPT_WRITEDATA, &download);
    }
    if (variable("OS_CACERT"))
        curl_easy_setopt(c->curl, CURLOPT_CAINFO, variable("OS_CACERT"));
    if (body)
        curl_easy_setopt(c->curl, CURLOPT_POSTFIELDS, body);
    CURLcode code = curl_easy_perform(c->curl);
    curl_easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &status);
    json_t *answer = text.size ? json_loadb(text.data, text.size, 0, NULL) : json_null();
    curl_slist_free_all(headers);
    text_done(&text);
    if (code == CURLE_OK && status / 100 == 2 && answer)
        return answer;

    const json_t *fault =
        json_object_iter_value(json_object_iter(answer)); /* Each service has its name for it. */
    const char *message =
        json_string_value(json_object_get(json_is_object(fault) ? fault : answer, "message"));
    if (code != CURLE_OK)
        error_set(err, -EIO, "%.*s: %s", (int)strcspn(url, "?"), url, curl_easy_strerror(code));
    else
        error_set(err, -EIO, "%s (HTTP %ld)", message ? message : "unexpected answer", status);
    json_decref(answer);
    return NULL;
}

static json_t *request(struct api_client *c, const char *method, const char *url, const char *body,
                       struct error *err)
{
    return request_into(c, method, url, body, NULL, -1, err);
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

static int log_in(struct api_client *c, const char *type, const char *version, struct error *err)
{
    const char *keystone = variable("OS_AUTH_URL");
    json_t *auth = keystone ? credentials() : NULL;
    char *body = auth ? json_dumps(auth, JSON_COMPACT) : NULL;
    struct text tokens = {.limit = URL_MAX};
    struct curl_header *token;

    json_decref(auth);
    if (!body)
        return error_set(err, -EINVAL,
                         "no credentials in the OS_* variables; load them first, as in `. data/openrc`");
    add_root(&tokens, keystone, "/v3");
    text_lit(&tokens, "/auth/tokens");
    json_t *answer = request(c, "POST", finish_url(&tokens), body, err);
    free(body);
    text_done(&tokens);
    if (!answer)
        return -EIO;
    const char *endpoint = endpoint_of(json_object_get(json_object_get(answer, "token"), "catalog"), type);
    bool usable =
        endpoint && curl_easy_header(c->curl, "X-Subject-Token", 0, CURLH_HEADER, -1, &token) == CURLHE_OK;
    if (usable) {
        snprintf(c->token_header, sizeof c->token_header, "X-Auth-Token: %s", token->value);
        add_root(&c->root, endpoint, version);
    }
    json_decref(answer);
    return usable ? 0
                  : error_set(err, -ENOENT, "the catalog has no %s endpoint for this region and interface",
                              type);
}

struct api_client *api_client_open(const char *type, const char *version, struct error *err)
{
    struct api_client *c = calloc(1, sizeof *c);

    if (c == NULL || (c->curl = curl_easy_init()) == NULL) {
        error_set(err, -ENOMEM, "no memory");
        return api_client_free(c);
    }
    c->root.limit = URL_MAX;
    return log_in(c, type, version, err) ? api_client_free(c) : c;
}

struct api_client *api_client_free(struct api_client *c)
{
    if (c == NULL)
        return NULL;
    curl_easy_cleanup(c->curl);
    text_done(&c->root);
    free(c);
    return NULL;
}

static void add_escaped(struct api_client *c, struct text *url, const char *before, const char *value)
{
    char *escaped = curl_easy_escape(c->curl, value, 0);

    text_add(url, slice_str(before));
    text_add(url, slice_str(escaped ? escaped : ""));
    url->failed |= escaped == NULL;
    curl_free(escaped);
}

static json_t *call_into(struct api_client *c, const struct api_request *call, int fd, struct error *err)
{
    struct text url = {.limit = URL_MAX};
    char *body = call->body ? json_dumps(call->body, JSON_COMPACT) : NULL;
    const char *separator = "?";

    text_add(&url, text_slice(&c->root));
    text_add(&url, slice_str(call->path));
    if (call->id)
        add_escaped(c, &url, "/", call->id);
    if (call->suffix)
        text_add(&url, slice_str(call->suffix));
    for (size_t i = 0; call->query && call->query[i]; i += 2) {
        if (call->query[i + 1] == NULL)
            continue;
        add_escaped(c, &url, separator, call->query[i]);
        add_escaped(c, &url, "=", call->query[i + 1]);
        separator = "&";
    }
    json_t *answer = request_into(c, call->method, finish_url(&url), body, call->upload, fd, err);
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
