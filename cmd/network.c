/* `ringstack network trace`: asks the network API whether a packet would pass, as the user of the OS_* variables. */
#include <curl/curl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/cli.h"
#include "base/error.h"
#include "base/json.h"
#include "base/text.h"
#include "cmd/commands.h"

enum { ANSWER_MAX = 16 * 1024 * 1024, URL_MAX = 8192, TOKEN_MAX = 8192, TIMEOUT_S = 60, EXIT_BLOCKED = 3 };

struct client {
    CURL *curl;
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

/* GET, or POST of `body`. NULL: it failed. */
static json_t *request(struct client *c, const char *url, const char *body, struct error *err)
{
    struct text text = {.limit = ANSWER_MAX};
    struct curl_slist *headers =
        curl_slist_append(NULL, body ? "Content-Type: application/json" : c->token_header);
    long status = 0;

    curl_easy_reset(c->curl);
    curl_easy_setopt(c->curl, CURLOPT_URL, url);
    curl_easy_setopt(c->curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(c->curl, CURLOPT_TIMEOUT, (long)TIMEOUT_S);
    curl_easy_setopt(c->curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(c->curl, CURLOPT_WRITEFUNCTION, collect);
    curl_easy_setopt(c->curl, CURLOPT_WRITEDATA, &text);
    if (variable("OS_CACERT"))
        curl_easy_setopt(c->curl, CURLOPT_CAINFO, variable("OS_CACERT"));
    if (body)
        curl_easy_setopt(c->curl, CURLOPT_POSTFIELDS, body);
    CURLcode code = curl_easy_perform(c->curl);
    curl_easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &status);
    json_t *answer = text.size ? json_loadb(text.data, text.size, 0, NULL) : NULL;
    curl_slist_free_all(headers);
    text_done(&text);
    if (code == CURLE_OK && status / 100 == 2 && answer)
        return answer;

    const json_t *fault = json_object_get(answer, body ? "error" : "NeutronError");
    const char *message = json_string_value(json_object_get(fault, "message"));
    if (code != CURLE_OK)
        error_set(err, -EIO, "%.*s: %s", (int)strcspn(url, "?"), url, curl_easy_strerror(code));
    else
        error_set(err, -EIO, "%s (HTTP %ld)", message ? message : "unexpected answer", status);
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

static const char *network_endpoint(const json_t *catalog)
{
    const char *region = variable("OS_REGION_NAME"), *interface = variable("OS_INTERFACE");

    for (size_t s = 0; s < json_array_size(catalog); s++) {
        const json_t *service = json_array_get(catalog, s),
                     *endpoints = json_object_get(service, "endpoints");
        for (size_t i = 0;
             strcmp(json_text_of(service, "type"), "network") == 0 && i < json_array_size(endpoints); i++) {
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

/* Starts `url` with the network service's root. */
static int log_in(struct client *c, struct text *url, struct error *err)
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
    json_t *answer = request(c, finish_url(&tokens), body, err);
    free(body);
    text_done(&tokens);
    if (!answer)
        return -EIO;
    const char *endpoint = network_endpoint(json_object_get(json_object_get(answer, "token"), "catalog"));
    bool usable =
        endpoint && curl_easy_header(c->curl, "X-Subject-Token", 0, CURLH_HEADER, -1, &token) == CURLHE_OK;
    if (usable) {
        snprintf(c->token_header, sizeof c->token_header, "X-Auth-Token: %s", token->value);
        add_root(url, endpoint, "/v2.0");
    }
    json_decref(answer);
    return usable
               ? 0
               : error_set(err, -ENOENT, "the catalog has no network endpoint for this region and interface");
}

/* `query`: names and values, ended by a NULL name. NULL values are left out. */
static json_t *ask(const char *const *query, struct error *err)
{
    struct client c = {.curl = curl_easy_init()};
    struct text url = {.limit = URL_MAX};
    json_t *answer = NULL;

    if (!c.curl) {
        error_set(err, -ENOMEM, "no memory");
        return NULL;
    }
    if (log_in(&c, &url, err) == 0) {
        for (size_t i = 0; query[i]; i += 2) {
            char *value = query[i + 1] ? curl_easy_escape(c.curl, query[i + 1], 0) : NULL;
            if (!value)
                continue;
            text_add(&url, slice_str(i ? "&" : "/network-trace?"));
            text_add(&url, slice_str(query[i]));
            text_lit(&url, "=");
            text_add(&url, slice_str(value));
            curl_free(value);
        }
        answer = request(&c, finish_url(&url), NULL, err);
    }
    text_done(&url);
    curl_easy_cleanup(c.curl);
    return answer;
}

static const char *text_of(const json_t *value)
{
    return json_is_string(value) ? json_string_value(value) : "";
}

static void print_trace(const json_t *trace)
{
    const json_t *steps = json_object_get(trace, "steps");

    for (size_t i = 0; i < json_array_size(steps); i++) {
        const json_t *step = json_array_get(steps, i);
        json_t *ids = json_object_get(step, "resources");
        printf("%-8s%-16s%s\n", text_of(json_object_get(step, "verdict")),
               text_of(json_object_get(step, "stage")), text_of(json_object_get(step, "reason")));
        for (void *at = json_object_iter(ids); at; at = json_object_iter_next(ids, at))
            printf("%26s%s %s\n", "", json_object_iter_key(at), text_of(json_object_iter_value(at)));
    }
    printf("%s -> %s: %s\n", text_of(json_object_get(trace, "source_ip")),
           text_of(json_object_get(trace, "destination_ip")), text_of(json_object_get(trace, "verdict")));
}

static int run_trace(int argc, char **argv)
{
    const char *port = NULL, *protocol = NULL, *source_port = NULL, *source_ip = NULL, *version = NULL;
    bool json = false;
    const struct cli_option options[] = {
        {"port", CLI_STRING, "N", "destination port", &port, 0, 0},
        {"protocol", CLI_STRING, "NAME", "tcp (default), udp, icmp, or another name or number", &protocol, 0,
         0},
        {"source-port", CLI_STRING, "N", "source port (default: 49152)", &source_port, 0, 0},
        {"source-ip", CLI_STRING, "ADDRESS", "send from this address instead of the port's own", &source_ip,
         0, 0},
        {"ip-version", CLI_STRING, "4|6", "which addresses of the ports to use (default: 4 if there is one)",
         &version, 0, 0},
        {"json", CLI_BOOL, NULL, "print JSON", &json, 0, 0},
        CLI_END};
    const struct cli_command command = {
        .name = "ringstack network trace",
        .summary = "Say whether a packet would pass, and what decides. SRC and DST are servers, ports or IP "
                   "addresses. "
                   "Logs in with the OS_* variables. Exits with 3 unless the packet passes.",
        .operands = "SRC DST",
        .operands_min = 2,
        .operands_max = 2,
        .options = options};
    struct error err = {0};

    int status = cli_parse(&command, argc, argv, NULL);
    if (status >= 0)
        return status;
    const char *const query[] = {"source",    argv[1],    "destination", argv[2],       "port",
                                 port,        "protocol", protocol,      "source_port", source_port,
                                 "source_ip", source_ip,  "ip_version",  version,       NULL};
    json_t *answer = ask(query, &err);
    if (!answer)
        return cli_failed(&command, &err);
    const json_t *trace = json_object_get(answer, "network_trace");
    if (json) {
        json_dumpf(trace, stdout, JSON_INDENT(2));
        putchar('\n');
    } else {
        print_trace(trace);
    }
    status = strcmp(json_text_of(trace, "verdict"), "pass") == 0 ? 0 : EXIT_BLOCKED;
    json_decref(answer);
    return status;
}

int cmd_network(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], "trace") == 0)
        return run_trace(argc - 1, argv + 1);
    bool asked = argc > 1 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0);
    fprintf(asked ? stdout : stderr,
            "usage: ringstack network COMMAND [OPTION]...\n\n"
            "  trace      say whether a packet would pass, and what decides\n\n"
            "Run 'ringstack network COMMAND --help' for the options of a command.\n");
    return asked ? 0 : 2;
}
