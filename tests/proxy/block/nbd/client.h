/* tests/proxy/block/nbd/client.h - a blunt NBD client for tests, in the server's own loop: it sends what it is told, and takes replies apart. */
#ifndef TESTS_PROXY_BLOCK_NBD_CLIENT_H
#define TESTS_PROXY_BLOCK_NBD_CLIENT_H

#include "tests/lib/test.h"

#include <stdio.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/env_kernel.h"
#include "base/log.h"
#include "proxy/block/nbd/private.h"
#include "tests/proxy/block/nbd/disk_double.h"

enum client_mode { CLIENT_SIMPLE, CLIENT_STRUCTURED, CLIENT_EXTENDED };

struct client {
    struct env      *env;
    struct conn     *conn;
    enum client_mode mode;
    uint64_t         size;      /* Of the export. */
    uint16_t         flags;
};

static inline int64_t soon(struct env *env)
{
    return env_now(env) + 20 * NS_PER_S;
}

static inline int client_try_send(struct client *c, const void *data, size_t size)
{
    struct iovec iov = { (void *)(uintptr_t)data, size };

    return conn_write(c->conn, &iov, 1, soon(c->env));
}

/* False at the end of the stream. */
static inline bool client_try_read(struct client *c, void *to, size_t size)
{
    for (size_t got; size > 0; to = (uint8_t *)to + got, size -= got) {
        int rc = conn_read(c->conn, to, size, soon(c->env), &got);
        assert_int_not_equal(rc, -ETIMEDOUT);
        if (rc != 0 || got == 0)
            return false;
    }
    return true;
}

static inline void client_read(struct client *c, void *to, size_t size)
{
    assert_true(client_try_read(c, to, size));
}

static inline bool client_at_end(struct client *c)
{
    uint8_t byte;

    return !client_try_read(c, &byte, 1);
}

/* An option, and its replies up to the last; the type of that one. */
static inline uint32_t client_option(struct client *c, uint32_t option, const void *data, size_t size)
{
    uint8_t head[NBD_OPTION_REPLY_BYTES], body[4096];

    put_u64be(head, NBD_OPTION_MAGIC);
    put_u32be(head + 8, option);
    put_u32be(head + 12, (uint32_t)size);
    assert_int_equal(client_try_send(c, head, NBD_OPTION_HEAD_BYTES), 0);
    if (size > 0)
        assert_int_equal(client_try_send(c, data, size), 0);
    for (;;) {
        client_read(c, head, sizeof head);
        uint32_t type = get_u32be(head + 12), length = get_u32be(head + 16);
        assert_int_equal(get_u64be(head), NBD_OPTION_REPLY_MAGIC);
        assert_true(length <= sizeof body);
        client_read(c, body, length);
        if (type == NBD_REP_INFO && get_u16be(body) == NBD_INFO_EXPORT) {
            c->size = get_u64be(body + 2);
            c->flags = get_u16be(body + 10);
        }
        if (type == NBD_REP_ACK || type & NBD_REP_ERROR)
            return type;
    }
}

static inline void client_connect(struct client *c, struct env *env, const char *address)
{
    uint8_t greeting[NBD_GREETING_BYTES];

    *c = (struct client) { .env = env };
    assert_int_equal(conn_connect(env, address, soon(env), &c->conn, NULL), 0);
    client_read(c, greeting, sizeof greeting);
    assert_int_equal(client_try_send(c, "\0\0\0\3", 4), 0);
}

static inline uint32_t client_go(struct client *c, uint32_t option, const char *name)
{
    uint8_t             data[300];
    struct bytes_writer w;

    bytes_writer_init(&w, data, sizeof data);
    bytes_put_u32be(&w, (uint32_t)strlen(name));
    bytes_put(&w, name, strlen(name));
    bytes_put_u16be(&w, 0);
    return client_option(c, option, data, w.size);
}

static inline uint32_t client_context(struct client *c, const char *name, const char *context)
{
    uint8_t             data[300];
    struct bytes_writer w;

    bytes_writer_init(&w, data, sizeof data);
    bytes_put_u32be(&w, (uint32_t)strlen(name));
    bytes_put(&w, name, strlen(name));
    bytes_put_u32be(&w, 1);
    bytes_put_u32be(&w, (uint32_t)strlen(context));
    bytes_put(&w, context, strlen(context));
    return client_option(c, NBD_OPT_SET_META_CONTEXT, data, w.size);
}

/* Ready for requests. */
static inline void client_open(struct client *c, struct env *env, const char *address, enum client_mode mode, const char *name)
{
    client_connect(c, env, address);
    c->mode = mode;
    if (mode != CLIENT_SIMPLE) {
        uint32_t option = mode == CLIENT_EXTENDED ? NBD_OPT_EXTENDED_HEADERS : NBD_OPT_STRUCTURED_REPLY;
        assert_int_equal(client_option(c, option, NULL, 0), NBD_REP_ACK);
        assert_int_equal(client_context(c, name, "base:allocation"), NBD_REP_ACK);
    }
    assert_int_equal(client_go(c, NBD_OPT_GO, name), NBD_REP_ACK);
}

static inline void client_close(struct client *c)
{
    c->conn = conn_free(c->conn);
}

/* The head of a request; returns its size. */
static inline size_t client_encode(const struct client *c, uint8_t *out, uint16_t command, uint16_t flags, uint64_t cookie,
                                   uint64_t offset, uint64_t size)
{
    bool extended = c->mode == CLIENT_EXTENDED;

    put_u32be(out, extended ? NBD_EXTENDED_REQUEST_MAGIC : NBD_REQUEST_MAGIC);
    put_u16be(out + 4, flags | (extended && command == NBD_CMD_WRITE ? NBD_PAYLOAD_LEN : 0));
    put_u16be(out + 6, command);
    put_u64be(out + 8, cookie);
    put_u64be(out + 16, offset);
    if (extended)
        put_u64be(out + 24, size);
    else
        put_u32be(out + 24, (uint32_t)size);
    return extended ? NBD_EXTENDED_REQUEST_BYTES : NBD_REQUEST_BYTES;
}

static inline void client_ask(struct client *c, uint16_t command, uint16_t flags, uint64_t cookie, uint64_t offset, uint64_t size)
{
    uint8_t head[NBD_EXTENDED_REQUEST_BYTES];

    assert_int_equal(client_try_send(c, head, client_encode(c, head, command, flags, cookie, offset, size)), 0);
}

/* One reply: its error, and the cookie. What it carries goes to 'data' (of 'capacity' bytes), without the offset of a data chunk. */
static inline uint32_t client_reply(struct client *c, uint64_t *ret_cookie, uint8_t *data, size_t capacity)
{
    uint8_t  head[NBD_EXTENDED_REPLY_BYTES], offset[8];
    uint32_t error = 0;
    bool     last;

    do {
        client_read(c, head, NBD_SIMPLE_REPLY_BYTES);
        *ret_cookie = get_u64be(head + 8);
        if (get_u32be(head) == NBD_SIMPLE_REPLY_MAGIC) {
            assert_int_not_equal(c->mode, CLIENT_EXTENDED);
            if (get_u32be(head + 4) == 0 && c->mode == CLIENT_SIMPLE && data)
                client_read(c, data, capacity);
            return get_u32be(head + 4);
        }
        size_t rest = c->mode == CLIENT_EXTENDED ? 16 : 4;
        assert_int_equal(get_u32be(head), c->mode == CLIENT_EXTENDED ? NBD_EXTENDED_REPLY_MAGIC : NBD_CHUNK_MAGIC);
        client_read(c, head + 16, rest);
        uint32_t size = get_u32be(head + 16 + rest - 4);
        uint16_t type = get_u16be(head + 6);
        last = get_u16be(head + 4) & NBD_CHUNK_DONE;
        if (type == NBD_CHUNK_ERROR) {
            uint8_t text[512];
            assert_true(size <= sizeof text);
            client_read(c, text, size);
            error = get_u32be(text);
            assert_int_equal(get_u16be(text + 4), size - 6);
            continue;
        }
        if (type == NBD_CHUNK_DATA) {
            client_read(c, offset, 8);
            size -= 8;
        }
        assert_true(size <= capacity);
        client_read(c, data, size);
        data += size;
        capacity -= size;
    } while (!last);
    return error;
}

/* One request and its reply. */
static inline uint32_t client_do(struct client *c, uint16_t command, uint64_t offset, uint64_t size, uint8_t *data)
{
    uint64_t cookie = 0, asked = offset ^ size ^ command;

    client_ask(c, command, 0, asked, offset, size);
    if (command == NBD_CMD_WRITE)
        assert_int_equal(client_try_send(c, data, size), 0);
    uint32_t error = client_reply(c, &cookie, command == NBD_CMD_READ ? data : NULL, command == NBD_CMD_READ ? size : 0);
    assert_int_equal(cookie, asked);
    return error;
}

/* --- A server with a disk in memory. --- */

struct fixture {
    struct env         *env;
    struct disk_service disks;
    struct disk        *disk;
    struct nbd_server  *server;
    struct nbd_export   export;     /* What "disk" is, but for its id. */
    uint64_t            size;       /* 0: 16 MiB. */
    uint32_t            handshake_ms, transfer_ms;
    char                address[64], unix_address[64];
    void (*test)(struct fixture *f);
};

static inline int fixture_find(void *ctx, struct slice name, struct nbd_export *ret, struct error *err)
{
    struct fixture *f = ctx;

    if (!slice_equal(name, SLICE("disk")))
        return error_set(err, -ENOENT, "there is no export of this name");
    *ret = f->export;
    ret->disk = f->disk->id;
    return 0;
}

static inline void fixture_main(struct env *env, void *arg)
{
    struct fixture *f = arg;
    struct error    err = { 0 };

    f->env = f->disks.env = env;
    f->disk = double_add(&f->disks, 0xd1, f->size ? f->size : 16 << 20);
    snprintf(f->unix_address, sizeof f->unix_address, "unix:/tmp/nbd_test.%d", (int)getpid());
    struct nbd_options options = { .env = env, .disks = &f->disks, .tcp = "127.0.0.1:0", .unix_path = f->unix_address + 5,
                                   .find = fixture_find, .ctx = f, .handshake_ms = f->handshake_ms, .transfer_ms = f->transfer_ms };
    if (nbd_start(&options, &f->server, &err) != 0)
        fail_msg("%s", err.text);
    snprintf(f->address, sizeof f->address, "127.0.0.1:%u", nbd_port(f->server));
    f->test(f);
    f->server = nbd_stop(f->server, env_now(env) + 5 * NS_PER_S);
    assert_int_equal(f->disk->opened, 0);
    double_done(&f->disks);
}

static inline void log_nowhere(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

static inline void run(struct fixture f)
{

    log_set_sink(log_nowhere, NULL);
    assert_int_equal(kernel_main(&(struct kernel_options) { .io_threads = 1, .cpu_threads = 1 }, fixture_main, &f), 0);
    log_set_sink(NULL, NULL);
}

#endif
