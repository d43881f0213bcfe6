/* compute/server/console/console.c - a guest's screen and serial port in a browser.
 *
 * The API gives out tokens (nova_console_url()); whoever comes with one to the console port gets a WebSocket to the guest's own socket, which only the process
 * of its host can open, and others through that one. Of a token the cloud keeps a hash and when it ends. A connection that stands goes on after that.
 * Token and connection end with the user who asked for them. */
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "base/http/plain.h"
#include "base/hex.h"
#include "base/log.h"
#include "compute/server/hypervisor/hypervisor.h"
#include "compute/server/private.h"
#include "base/http/websocket.h"
#include "identity/maker.h"

enum { TOKEN_BYTES = 24, EXPIRED_AT_ONCE = 16, CONNECT_MS = 5000, MAKER_CHECK_MS = 2000 };

static void key_of(struct slice token, char out[2 * 32 + 1])
{
    uint8_t digest[EVP_MAX_MD_SIZE];

    out[0] = '\0';
    if (EVP_Digest(token.size ? token.data : (const void *)"", token.size, digest, NULL, EVP_sha256(), NULL) == 1)
        hex_encode(out, digest, 32);
}

/* --- Tokens. --- */

/* What nobody can use any more goes with a new one. */
static void drop_expired(struct txn *txn, struct mirror *mirror, int64_t now_us)
{
    int count = 0;

    for (const struct mirror_record *r = mirror->first[CONSOLE]; r && count < EXPIRED_AT_ONCE; r = r->after)
        if (MIRROR_MESSAGE(r, Rs__NovaConsole)->expires_at < now_us) {
            txn_drop(txn, CONTROL_DELETE, "%s", r->key);
            count++;
        }
}

/* "http://cloud:8774" -> "http://cloud:6080". */
static const char *base_url(struct nova *nova, const char *host_url, bool websocket, struct arena *arena)
{
    const char *name = strstr(host_url, "://");
    bool        secure = nova->options.tls && (!http_plain_is_usual() || slice_starts(slice_str(host_url), SLICE("https:")));

    if (nova->options.console_url)
        return arena_printf(arena, "%s%s", websocket ? "ws" : "http", nova->options.console_url + strlen("http"));
    name = name ? name + 3 : host_url;
    const char *colon = strrchr(name, ':'), *bracket = strrchr(name, ']');
    size_t      size = colon && (bracket == NULL || colon > bracket) ? (size_t)(colon - name) : strlen(name);
    return arena_printf(arena, "%s%s://%.*s:%u", websocket ? "ws" : "http", secure ? "s" : "", (int)size, name, nova->options.console_port);
}

int nova_console_url(struct nova *nova, const char *server_id, const char *type, const struct identity_context *who, const char *host_url,
                     struct arena *arena, const char **ret_url, struct error *err)
{
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, server_id);
    int64_t                     now_us = env_wall(nova->options.env) / NS_PER_US;
    bool                        serial = strcmp(type, "serial") == 0;
    struct txn                 *txn = arena_new(arena, struct txn);
    uint8_t                     token[TOKEN_BYTES];
    char                        text[2 * TOKEN_BYTES + 1], key[2 * 32 + 1];

    if (record == NULL || !SERVER_OF(record)->host[0])
        return error_set(err, -ENOENT, "server %s is on no host", server_id);
    env_random(nova->options.env, token, sizeof token);
    hex_encode(text, token, TOKEN_BYTES);
    key_of(slice_str(text), key);
    const char *base = base_url(nova, host_url, serial, arena);
    *ret_url = base ? arena_printf(arena, serial ? "%s/?token=%s" : "%s/vnc_auto.html?path=%%3Ftoken%%3D%s", base, text) : NULL;
    if (txn == NULL || *ret_url == NULL)
        return error_set(err, -ENOMEM, "no memory");

    Rs__NovaConsole console = RS__NOVA_CONSOLE__INIT;
    struct maker    maker;
    maker_of(nova->options.identity, who, &maker);
    console.user_id = maker.text;
    console.server_id = SERVER_OF(record)->id;
    console.type = serial ? "serial" : "novnc";
    console.expires_at = now_us + NOVA_CONSOLE_S * INT64_C(1000000);
    txn_begin(txn, &nova->rest.mirror, arena);
    txn_put(txn, &console.base, "console/%s", key);
    drop_expired(txn, &nova->rest.mirror, now_us);
    int rc = txn_commit(txn);
    return rc == 0 ? 0 : error_set(err, rc, "a console's token could not be kept: %s", error_text(rc));
}

/* "token=..." of the query, or inside its "path", as noVNC's page has it. */
static struct slice token_of(const struct http_request *rq)
{
    struct slice  token = http_query(rq, "token"), path = http_query(rq, "path");
    const uint8_t *at = path.size ? memmem(path.data, path.size, "token=", 6) : NULL;

    if (token.size || at == NULL)
        return token;
    token = slice_from(path, (size_t)(at + 6 - path.data));
    return slice_cut(&token, '&');
}

/* --- The port. --- */

/* Nobody reads the body of a refused handshake, and some clients take one for the guest's first bytes: the connection just ends. */
WAITS static void refuse(struct http_request *rq, int status, const char *why)
{
    http_reply_begin(rq, status);
    if (websocket_asked(rq)) {
        log_info("console.refused", "status=%d why=\"%s\"", status, why);
        http_reply_last(rq);
        http_reply_empty(rq);
    } else {
        http_reply_body(rq, "text/plain; charset=utf-8", slice_str(why));
    }
}

/* To the guest's own socket, here or on its host. */
WAITS static int reach(struct nova *nova, const char *server_id, bool serial, struct conn **ret, struct error *err)
{
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, server_id);
    const struct mirror_record *host = record ? mirror_get(&nova->rest.mirror, SERVER_HOST, SERVER_OF(record)->host) : NULL;
    char                        path[128], address[sizeof path + 8];

    if (host && (nova->host.name == NULL || strcmp(nova->host.name, SERVER_HOST_OF(host)->name) != 0))
        return guest_reach(nova->options.env, nova->options.client_tls, SERVER_HOST_OF(host)->migrate_uri, server_id, serial, ret, err);
    int rc = nova->hypervisor ? (serial ? guest_serial : guest_vnc)(nova->hypervisor, server_id, path, sizeof path, err) : -ENOENT;
    if (rc)
        return rc;
    snprintf(address, sizeof address, "unix:%s", path);
    return conn_connect(nova->options.env, address, env_now(nova->options.env) + CONNECT_MS * NS_PER_MS, ret, err);
}

struct watch {
    struct identity *identity;
    struct slice     maker;
    struct conn     *guest;
};

WAITS static void watch_maker(void *arg)
{
    const struct watch *watch = arg;

    while (maker_is_present(watch->identity, watch->maker))
        if (task_sleep(MAKER_CHECK_MS * NS_PER_MS))
            return;
    conn_shutdown(watch->guest);
}

WAITS static void relay_guest(struct watch *watch, struct http_request *rq)
{
    struct task_group group;

    task_group_init(&group, task_sched());
    if (task_spawn(task_sched(), &group, "console.maker", watch_maker, watch))
        refuse(rq, 503, "The node is overloaded: try again.");
    else if (websocket_relay(rq, watch->guest) != 0)
        refuse(rq, 400, "This is no WebSocket handshake of version 13.");
    task_group_close(&group);
}

WAITS static void connect_guest(struct nova *nova, const char *server_id, bool serial, const char *maker, struct http_request *rq)
{
    struct conn *guest = NULL;
    struct error err = { 0 };
    int          rc = reach(nova, server_id, serial, &guest, &err);

    if (rc) {
        log_info("console.none", "server=%s why=\"%s\"", server_id, err.text[0] ? err.text : error_text(rc));
        refuse(rq, rc == -ENOENT ? 404 : 503, "The server has no console now: is it running?");
        return;
    }
    log_info("console.opened", "server=%s type=%s", server_id, serial ? "serial" : "vnc");
    relay_guest(&(struct watch) { nova->options.identity, slice_str(maker), guest }, rq);
    conn_free(guest);
}

void nova_console_handle(void *ctx, struct http_request *rq)
{
    struct nova *nova = ctx;
    char         key[2 * 32 + 1], id[UUID_TEXT_MAX];
    struct maker maker;

    rq->service = "console";
    rq->action = websocket_asked(rq) ? "console.connect" : "console.page";
    if (!websocket_asked(rq)) {
        if (nova->options.console_page)
            nova->options.console_page(nova->options.console_page_ctx, rq);
        else
            refuse(rq, 404, "This program was built without the page; WebSockets are served.");
        return;
    }
    key_of(token_of(rq), key);
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, CONSOLE, key);
    const Rs__NovaConsole      *console = record ? MIRROR_MESSAGE(record, Rs__NovaConsole) : NULL;
    if (console == NULL || console->expires_at < env_wall(nova->options.env) / NS_PER_US ||
        !maker_is_present(nova->options.identity, slice_str(console->user_id))) {
        refuse(rq, 403, "The token is wrong, or too old: ask for another one.");
        return;
    }
    snprintf(id, sizeof id, "%s", console->server_id);
    snprintf(maker.text, sizeof maker.text, "%s", console->user_id);
    connect_guest(nova, id, strcmp(console->type, "serial") == 0, maker.text, rq);
}
