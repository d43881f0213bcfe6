/* base/http/websocket.c - frames, the handshake, and two tasks that pass bytes on. */
#include "base/http/websocket.h"

#include <openssl/evp.h>
#include <string.h>

#include "base/base64.h"
#include "base/http/private.h"

enum { OP_CONTINUE = 0, OP_TEXT = 1, OP_BINARY = 2, OP_CLOSE = 8, OP_PING = 9, OP_PONG = 10 };
enum { CLOSE_NORMAL = 1000, CLOSE_PROTOCOL = 1002 };

/* --- Frames. --- */

/* Bytes of a head, as far as its first two say. */
static uint32_t head_size(const struct websocket_parser *p)
{
    uint32_t size = 2 + 4;

    if (p->head_size >= 2)
        size += (p->head[1] & 127) == 126 ? 2 : (p->head[1] & 127) == 127 ? 8 : 0;
    return size;
}

static int begin_frame(struct websocket_parser *p)
{
    uint32_t at = 2, length = p->head[1] & 127;
    bool     fin = p->head[0] & 128, control = p->head[0] & 8;

    p->opcode = p->head[0] & 15;
    p->left = length;
    if (length >= 126)
        for (p->left = 0; at < (length == 126 ? 4U : 10U); at++)
            p->left = p->left << 8 | p->head[at];
    memcpy(p->mask, p->head + at, 4);
    p->mask_at = 0;
    /* No extension was agreed on, a client masks, and only data may be long or come in pieces. */
    if ((p->head[0] & 0x70) || !(p->head[1] & 128) || p->left >> 63)
        return -E_SYNTAX;
    if (control ? !fin || length > WEBSOCKET_CONTROL_MAX || p->opcode > OP_PONG
                : p->opcode > OP_BINARY || (p->opcode == OP_CONTINUE) != p->in_message)
        return -E_SYNTAX;
    if (control)
        p->control_size = 0;
    else
        p->in_message = !fin;
    p->in_frame = true;
    p->head_size = 0;
    return 0;
}

static int control_event(const struct websocket_parser *p)
{
    return p->opcode == OP_PING ? WEBSOCKET_PING : p->opcode == OP_PONG ? WEBSOCKET_PONG : WEBSOCKET_CLOSE;
}

int websocket_parse(struct websocket_parser *p, uint8_t *bytes, size_t size, size_t *ret_used, struct slice *ret_data)
{
    size_t used = 0;

    *ret_data = SLICE_NONE;
    while (!p->in_frame) {
        if (used == size) {
            *ret_used = used;
            return WEBSOCKET_MORE;
        }
        p->head[p->head_size++] = bytes[used++];
        if (p->head_size >= 2 && p->head_size == head_size(p)) {
            *ret_used = used;
            int rc = begin_frame(p);
            if (rc)
                return rc;
        }
    }
    size_t   take = p->left < size - used ? (size_t)p->left : size - used;
    uint8_t *data = bytes + used;
    for (size_t i = 0; i < take; i++)
        data[i] ^= p->mask[p->mask_at++ & 3];
    p->left -= take;
    p->in_frame = p->left > 0;
    *ret_used = used + take;
    if (!(p->opcode & 8)) {
        *ret_data = slice_of(data, take);
        return take ? WEBSOCKET_DATA : WEBSOCKET_MORE;
    }
    if (take)
        memcpy(p->control + p->control_size, data, take);
    p->control_size += (uint8_t)take;
    return p->in_frame ? WEBSOCKET_MORE : control_event(p);
}

/* --- The handshake. --- */

static bool has_word(struct slice list, const char *word)
{
    while (list.size)
        if (slice_is_nocase(http_trim(slice_cut(&list, ',')), word))
            return true;
    return false;
}

bool websocket_asked(const struct http_request *rq)
{
    return has_word(http_header(rq, "Upgrade"), "websocket") && has_word(http_header(rq, "Connection"), "upgrade");
}

/* The answer's head, in the request's arena. NULL: it is no proper handshake. */
static const char *handshake(struct http_request *rq)
{
    static const char magic[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";   /* RFC 6455, 1.3 */
    struct slice      key = http_header(rq, "Sec-WebSocket-Key"), protocols = http_header(rq, "Sec-WebSocket-Protocol");
    uint8_t           digest[EVP_MAX_MD_SIZE];
    char              accept[32], text[24 + sizeof magic];

    if (key.size != 24 || !slice_equal(http_header(rq, "Sec-WebSocket-Version"), SLICE("13")) || !slice_equal(rq->method, SLICE("GET")))
        return NULL;
    memcpy(text, key.data, 24);
    memcpy(text + 24, magic, sizeof magic);
    if (EVP_Digest(text, 24 + sizeof magic - 1, digest, NULL, EVP_sha1(), NULL) != 1)
        return NULL;
    base64_encode(accept, digest, 20);
    return arena_printf(&rq->arena, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                        "Sec-WebSocket-Accept: %s\r\n%s\r\n", accept,
                        has_word(protocols, "binary") ? "Sec-WebSocket-Protocol: binary\r\n" : "");
}

/* --- Passing on. --- */

struct relay {
    struct http_connection *c;
    struct conn            *client, *other;
    struct env             *env;
    struct credit           turn;          /* Two tasks write to the client. */
    struct wait_group       back;
    bool                    closing;       /* Said already: browsers complain about a second time. */
    uint8_t                 out[WEBSOCKET_PIECE_BYTES], in[WEBSOCKET_PIECE_BYTES];
};

WAITS static int send_frame(struct relay *r, int opcode, const void *data, size_t size)
{
    int64_t  deadline = env_now(r->env) + WEBSOCKET_SEND_MS * NS_PER_MS;
    uint8_t  head[4] = { (uint8_t)(128 | opcode), (uint8_t)size };
    uint32_t head_bytes = 2;

    if (size > WEBSOCKET_CONTROL_MAX) {   /* WEBSOCKET_PIECE_BYTES fits into 16 bits. */
        head[1] = 126;
        head[2] = (uint8_t)(size >> 8);
        head[3] = (uint8_t)size;
        head_bytes = 4;
    }
    struct iovec iov[2] = { { head, head_bytes }, { (void *)(uintptr_t)data, size } };
    int          rc = credit_take(&r->turn, 1, deadline);
    if (rc)
        return rc;
    rc = conn_write(r->client, iov, size ? 2 : 1, deadline);
    credit_give(&r->turn, 1);
    r->c->reply.sent += rc ? 0 : head_bytes + size;
    return rc;
}

WAITS static int send_close(struct relay *r, int code)
{
    uint8_t bytes[2] = { (uint8_t)(code >> 8), (uint8_t)code };

    if (r->closing)
        return 0;
    r->closing = true;
    return send_frame(r, OP_CLOSE, bytes, sizeof bytes);
}

/* From the other side to the client. */
WAITS static void back_run(void *arg)
{
    struct relay *r = arg;
    size_t        size;

    while (conn_read(r->other, r->out, sizeof r->out, TASK_FOREVER, &size) == 0 && size > 0)
        if (send_frame(r, OP_BINARY, r->out, size) != 0)
            break;
    send_close(r, CLOSE_NORMAL);
    conn_shutdown(r->client);
    wait_group_done(&r->back);
}

/* What came: data goes on, pings are answered. Another code than 0 ends it all. */
WAITS static int take(struct relay *r, struct websocket_parser *parser, uint8_t *bytes, size_t size)
{
    while (size) {
        struct slice data;
        size_t       used;
        int          event = websocket_parse(parser, bytes, size, &used, &data), rc = 0;

        if (event == WEBSOCKET_DATA) {
            struct iovec iov = { (void *)(uintptr_t)data.data, data.size };
            rc = conn_write(r->other, &iov, 1, env_now(r->env) + WEBSOCKET_SEND_MS * NS_PER_MS);
        } else if (event == WEBSOCKET_PING) {
            rc = send_frame(r, OP_PONG, parser->control, parser->control_size);
        } else if (event < 0 || event == WEBSOCKET_CLOSE) {
            send_close(r, event < 0 ? CLOSE_PROTOCOL : CLOSE_NORMAL);
            rc = -E_CLOSED;
        }
        if (rc)
            return rc;
        bytes += used;
        size -= used;
    }
    return 0;
}

WAITS static void forth(struct relay *r)
{
    struct http_connection *c = r->c;
    struct websocket_parser parser = { 0 };
    bool                    pinged = false;
    int                     rc = 0;

    if (c->in && c->in_end > c->in_start)   /* Came with the request. */
        rc = take(r, &parser, c->in->data + c->in_start, c->in_end - c->in_start);
    c->in_start = c->in_end;
    while (rc == 0) {
        size_t size;
        rc = conn_read(r->client, r->in, sizeof r->in, env_now(r->env) + WEBSOCKET_PING_MS * NS_PER_MS, &size);
        if (rc == -ETIMEDOUT && !pinged) {
            pinged = true;
            rc = send_frame(r, OP_PING, "", 0);
            continue;
        }
        if (rc || size == 0)
            return;
        pinged = false;
        c->received += size;
        rc = take(r, &parser, r->in, size);
    }
}

WAITS int websocket_relay(struct http_request *rq, struct conn *other)
{
    struct http_connection *c = http_connection_of(rq);
    const char             *head = websocket_asked(rq) ? handshake(rq) : NULL;
    struct relay           *r = head ? arena_new(&rq->arena, struct relay) : NULL;
    struct iovec            iov = { (void *)(uintptr_t)head, head ? strlen(head) : 0 };

    if (r == NULL)
        return -E_SYNTAX;
    *r = (struct relay) { .c = c, .client = rq->conn, .other = other, .env = rq->env };
    credit_init(&r->turn, 1, 4);
    c->keep = false;
    c->reply.status = 101;
    c->reply.begun = c->reply.head_sent = c->reply.ended = true;
    c->body.done = true;
    c->idle = true;   /* A server that ends does not wait for it. */
    if (conn_write(r->client, &iov, 1, http_deadline(c, c->server->limits.send_timeout_ms)) == 0) {
        wait_group_add(&r->back, 1);
        if (env_spawn(rq->env, "http.websocket", back_run, r) != 0)
            wait_group_done(&r->back);
        else
            forth(r);
        conn_shutdown(other);
        wait_group_wait_shielded(&r->back);
    }
    conn_shutdown(r->client);
    c->idle = false;
    c->broken = true;
    return 0;
}
