/* base/http/plain.c - see plain.h. */
#include "base/http/plain.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/conn_shared.h"
#include "base/http/forwarded.h"
#include "base/http/private.h"
#include "base/printable.h"

const char *const http_plain_names[HTTP_PLAIN_MODES] = {"refused", "loopback", "allowed", "unasked"};

static _Atomic(enum http_plain) current;
static _Atomic bool usual;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct http_plain_client clients[HTTP_PLAIN_CLIENTS_MAX];
static uint32_t client_count;

enum http_plain http_plain_parse(struct slice name)
{
    for (enum http_plain mode = 0; mode < HTTP_PLAIN_MODES; mode++)
        if (slice_is(name, http_plain_names[mode]))
            return mode;
    return HTTP_PLAIN_REFUSED;
}

void http_plain_set(enum http_plain mode, bool exposed)
{
    current = mode;
    usual = http_plain_serves_all() || (mode == HTTP_PLAIN_LOOPBACK && !exposed);
}

enum http_plain http_plain_mode(void)
{
    return current;
}

bool http_plain_serves_all(void)
{
    return current >= HTTP_PLAIN_ALLOWED;
}

bool http_plain_is_usual(void)
{
    return usual;
}

void http_server_share_port(struct http_server *server)
{
    server->shares_port = true;
}

static struct http_plain_client *find_client(const char *address, const char *user)
{
    struct http_plain_client *chosen = clients;

    for (struct http_plain_client *client = clients; client < clients + client_count; client++) {
        if (strcmp(client->address, address) == 0 && strcmp(client->user, user) == 0)
            return client;
        if (client->last_s < chosen->last_s)
            chosen = client;
    }
    if (client_count < HTTP_PLAIN_CLIENTS_MAX)
        chosen = &clients[client_count++];
    *chosen = (struct http_plain_client){0};
    snprintf(chosen->address, sizeof chosen->address, "%s", address);
    snprintf(chosen->user, sizeof chosen->user, "%s", user);
    return chosen;
}

void http_plain_count(const struct http_request *rq)
{
    char address[CONN_ADDRESS_MAX], user[HTTP_PLAIN_TEXT_MAX];
    int64_t now_s = env_wall(rq->env) / NS_PER_S;

    http_client_address(rq, address);
    printable_copy(user, sizeof user, rq->user);
    pthread_mutex_lock(&lock);
    struct http_plain_client *client = find_client(address, user);
    if (client->last_s != now_s || !client->agent[0])
        printable_copy(client->agent, sizeof client->agent, http_header(rq, "User-Agent"));
    client->last_s = now_s;
    client->requests++;
    pthread_mutex_unlock(&lock);
}

uint32_t http_plain_list(struct http_plain_client ret[HTTP_PLAIN_CLIENTS_MAX])
{
    pthread_mutex_lock(&lock);
    uint32_t count = client_count;
    memcpy(ret, clients, count * sizeof *ret);
    pthread_mutex_unlock(&lock);
    return count;
}

/* Only a browser at a front page is redirected. Any other client would go on sending its credentials in the clear. */
WAITS static void refuse(struct http_request *rq)
{
    http_reply_last(rq);
    if (!slice_is(rq->method, "GET") || !slice_is(rq->target, "/") || rq->host.size == 0 ||
        !slice_starts(http_header(rq, "Accept"), SLICE("text/html"))) {
        http_reply_refuse(rq, 400, "This port serves HTTPS. Use https:// instead of http://.");
        return;
    }
    http_reply_begin(rq, 307);
    http_reply_headerf(rq, "Location", "https://%.*s/", SLICE_ARG(rq->host));
    http_reply_empty(rq);
}

void http_plain_serve(struct http_server *server, struct http_request *rq)
{
    if (http_plain_serves_all()) {
        http_server_serve(server, rq);
        http_plain_count(rq);
    } else if (current == HTTP_PLAIN_LOOPBACK && conn_has_loopback_peer(rq->conn)) {
        http_server_serve(server, rq);
    } else {
        refuse(rq);
    }
}
