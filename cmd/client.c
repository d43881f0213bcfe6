/* cmd/client.c - see client.h. */
#include "cmd/client.h"

#include <assert.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/env_kernel.h"
#include "base/http/client.h"
#include "base/json.h"
#include "base/log.h"
#include "base/printable.h"
#include "base/typed.h"
#include "admin/api/operator.h"
#include "base/utf8.h"

#define DEFAULT_DATA "data"
#define DATA_HELP "data directory of the local node (default: " DEFAULT_DATA ", or " CLIENT_INSTALLED ")"
enum {
    SOCKET_PATH_MAX = sizeof((struct sockaddr_un *)0)->sun_path,
    READ_BYTES = 64 * 1024,
    OPTIONS_MAX = 24
};

/* --- One call. --- */

struct asking {
    const char *address, *method, *path;
    struct tls *tls;
    char *body;
    json_t **ret_answer;
    struct error *err;
    int rc;
};

WAITS static int exchange(struct env *env, struct asking *a, struct http_answer *reply, struct arena *arena)
{
    int64_t deadline = env_now(env) + OPERATOR_CALL_MS * NS_PER_MS;
    struct conn *conn = NULL;
    struct http_call call = {
        a->method, a->path, "operator", "Connection: close\r\n", slice_str(a->body ? a->body : ""), 0};
    uint8_t *buffer = arena_alloc(arena, READ_BYTES);
    int rc = buffer ? http_connect(env, a->address, a->tls, NULL, deadline, &conn) : -ENOMEM;

    http_answer_begin(reply, arena, OPERATOR_ANSWER_MAX);
    if ((rc == -ENOENT || rc == -ECONNREFUSED) && !strncmp(a->address, "unix:", 5))
        return error_set(a->err, -E_UNAVAILABLE,
                         "no node is listening on %s; start it, or give its data directory with --data",
                         a->address + 5);
    if (rc == 0)
        rc = http_send(conn, &call, deadline);
    if (rc == 0)
        rc = http_receive(conn, reply, buffer, READ_BYTES, deadline);
    conn_free(conn);
    return rc == 0 ? 0 : error_set(a->err, rc, "%s: %s", a->address, error_text(rc));
}

WAITS static void ask(struct env *env, void *arg)
{
    struct asking *a = arg;
    struct http_answer reply;
    struct arena arena;
    json_t *json = NULL;

    arena_init(&arena, 4 * (size_t)OPERATOR_ANSWER_MAX);
    a->rc = exchange(env, a, &reply, &arena);
    if (a->rc == 0)
        a->rc = json_parse(slice_of(reply.body, reply.size), OPERATOR_ANSWER_MAX, &json, a->err);
    if (a->rc == 0 && reply.status != 200) {
        int code = (int)json_integer_value(json_object_get(json, "code"));
        const char *text = json_string_value(json_object_get(json, "error"));
        /* The node cannot know that a later release has the call. */
        if (reply.status == 404 && code == -ENOSYS)
            text = "the running node's release does not support this command; upgrade and restart it";
        a->rc =
            error_set(a->err, code < 0 ? code : -EPROTO, "%s", text ? text : http_status_text(reply.status));
        json_decref(json);
    } else if (a->rc == 0) {
        *a->ret_answer = json;
    }
    arena_done(&arena);
}

int client_ask(const char *address, struct tls *tls, const char *method, const char *path,
               const json_t *request, json_t **ret_answer, struct error *err)
{
    struct kernel_options options = {.cpu_threads = 1, .io_threads = 1, .no_uring = true};
    struct asking a = {
        .address = address, .method = method, .path = path, .tls = tls, .ret_answer = ret_answer, .err = err};

    if (request && !(a.body = json_dumps(request, JSON_COMPACT)))
        return error_set(err, -ENOMEM, "no memory");
    int rc = kernel_main(&options, ask, &a);
    free(a.body);
    return rc ? error_set(err, rc, "%s", error_text(rc)) : a.rc;
}

/* The installed node also where its directory can't be entered, or it is stopped: the error then names the right place. */
static const char *data_meant(const char *data)
{
    if (!strcmp(data, DEFAULT_DATA) && access(DEFAULT_DATA "/" OPERATOR_SOCKET, F_OK) != 0 &&
        access(CLIENT_INSTALLED, F_OK) == 0)
        return CLIENT_INSTALLED;
    return data;
}

int client_ask_local(const char *data, const char *method, const char *path, const json_t *request,
                     json_t **ret_answer, struct error *err)
{
    char address[sizeof "unix:" - 1 + SOCKET_PATH_MAX];

    data = data_meant(data);
    if ((size_t)snprintf(address, sizeof address, "unix:%s/" OPERATOR_SOCKET, data) >= sizeof address)
        return error_set(err, -ENAMETOOLONG, "%s: the path is too long for a Unix socket", data);
    return client_ask(address, NULL, method, path, request, ret_answer, err);
}

/* --- A command. --- */

int client_parse(struct client *c, int argc, char **argv)
{
    struct cli_option options[OPTIONS_MAX] = {
        {"data", CLI_STRING, "DIR", c->data_help ? c->data_help : DATA_HELP, &c->data, 0, 0}};
    struct cli_command command = c->command;
    size_t count = 1;

    for (const struct cli_option *own = command.options; own && own->name; own++) {
        assert(count + 2 < OPTIONS_MAX); /* --json and the end follow. */
        options[count++] = *own;
    }
    if (c->has_json)
        options[count] = (struct cli_option){"json", CLI_BOOL, NULL, "print JSON", &c->json, 0, 0};
    if (!c->data)
        c->data = DEFAULT_DATA;
    command.options = options;
    log_set_level(LOG_ERROR);
    return cli_parse(&command, argc, argv, &c->operands);
}

int client_call(struct client *c, const char *method, const char *path, json_t *request, json_t **ret_answer)
{
    json_t *unwanted = NULL;
    int rc = client_ask_local(c->data, method, path, request, ret_answer ? ret_answer : &unwanted, &c->err);

    json_decref(request);
    json_decref(unwanted);
    return rc;
}

int client_run(struct client *c, const char *method, const char *path, json_t *request,
               void (*print)(const json_t *answer))
{
    json_t *answer = NULL;

    if (client_call(c, method, path, request, &answer) != 0)
        return client_failed(c);
    if (c->json)
        print_json(answer);
    else if (print)
        print(answer);
    json_decref(answer);
    return 0;
}

int client_show(const char *name, const char *summary, const char *path, void (*print)(const json_t *answer),
                int argc, char **argv)
{
    struct client c = {{.name = name, .summary = summary}, .has_json = true};
    int status = client_parse(&c, argc, argv);

    return status >= 0 ? status : client_run(&c, "GET", path, NULL, print);
}

int client_failed(const struct client *c)
{
    return cli_failed(&c->command, &c->err);
}

void client_pin_node(struct client *c)
{
    c->data = data_meant(c->data);
    if (strcmp(c->data, DEFAULT_DATA) == 0)
        c->data = "./" DEFAULT_DATA;
}

const char *client_data_option(const struct client *c)
{
    static char option[PATH_MAX];

    snprintf(option, sizeof option, " --data %s", c->data);
    return strcmp(c->data, DEFAULT_DATA) == 0 ? "" : option;
}

bool parse_rate(const char *text, json_int_t *ret_rate)
{
    char size[64];
    uint64_t bytes;

    text += strspn(text, " \t");
    size_t length = strlen(text), digits = strspn(text, "0123456789");
    if (strcasecmp(text, "default") == 0 || strcasecmp(text, "none") == 0) {
        *ret_rate = strcasecmp(text, "none") == 0 ? RATE_NONE : RATE_DEFAULT;
        return true;
    }
    if (length > 2 && strcmp(text + length - 2, "/s") == 0 &&
        text[length - 3] != 'b') /* "Mb/s" means bits. */
        length -= 2;
    if (length >= sizeof size)
        return false;
    snprintf(size, sizeof size, "%.*s", (int)length, text);
    if (!typed_size(size, &bytes)) {
        if (digits == 0 || digits + 1 != length || !strchr("KMGT", text[digits]))
            return false;
        bytes = UINT64_MAX; /* Well formed, but past 64 bits. */
    }
    *ret_rate = bytes < RATE_MAX ? (json_int_t)bytes : RATE_MAX;
    return true;
}

/* --- For printers. --- */

void print_json(const json_t *json)
{
    json_dumpf(json, stdout, JSON_INDENT(2));
    putchar('\n');
}

void print_plain(FILE *out, const char *text)
{
    for (struct slice rest = slice_str(text ? text : ""); rest.size;) {
        size_t plain = printable_prefix(rest);

        fwrite(plain ? (const char *)rest.data : "?", 1, plain ? plain : 1, out);
        if (plain)
            rest = slice_from(rest, plain);
        else
            utf8_take(&rest);
    }
}

json_int_t number_of(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

const char *string_of(const json_t *object, const char *name)
{
    return json_text_of(object, name);
}

bool flag_of(const json_t *object, const char *name)
{
    return json_is_true(json_object_get(object, name));
}

const char *duration_text(char out[32], json_int_t seconds)
{
    if (seconds < 0)
        return "-";
    if (seconds >= 86400)
        snprintf(out, 32, "%lld d %lld h", seconds / 86400, seconds % 86400 / 3600);
    else if (seconds >= 3600)
        snprintf(out, 32, "%lld h %lld min", seconds / 3600, seconds % 3600 / 60);
    else if (seconds >= 120)
        snprintf(out, 32, "%lld min", seconds / 60);
    else
        snprintf(out, 32, "%lld s", seconds);
    return out;
}
