/* tests/fuzz/proxy/block/nbd_relay_fuzz.c - all that the NBD relay parses. The input is a byte of terms, the
 * 16-bit size of the client's stream, that stream, and the server's. The latter is tried as a detour too. */
#include <assert.h>

/* The relay's sources are compiled here, with connections that are only buffers. */
#define conn_read fuzz_read
#define conn_write fuzz_write
#include "proxy/block/nbd/input.h"

int fuzz_read(struct conn *conn, void *to, size_t size, int64_t deadline, size_t *ret_size)
{
    struct slice *stream = (struct slice *)conn;

    (void)deadline;
    *ret_size = size < stream->size ? size : stream->size;
    memcpy(to, stream->data, *ret_size);
    *stream = slice_from(*stream, *ret_size);
    return *ret_size ? 0 : -E_CLOSED;
}

int fuzz_write(struct conn *conn, const struct iovec *iov, int count, int64_t deadline)
{
    (void)conn, (void)iov, (void)count, (void)deadline;
    return 0;
}

#include "proxy/block/nbd/relay_link.h"

#define env_now(env) ((void)(env), INT64_C(0))
#define waitq_wait(queue, deadline) ((void)(deadline), -E_LIMIT)
#define credit_take(credit, amount, deadline) ((void)(deadline), 0)
#define credit_give(credit, amount) ((void)0)
/* NOLINTBEGIN(bugprone-suspicious-include) */
#include "proxy/block/nbd/input.c"
#include "proxy/block/nbd/relay.c"
#include "proxy/block/nbd/relay_link.c"
/* NOLINTEND(bugprone-suspicious-include) */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

WAITS static void try_options(struct relay_link *link)
{
    struct text option = {.limit = AGREED_BYTES_MAX}, replies = {.limit = NBD_HANDSHAKE_OUT_MAX};
    uint32_t last = 0;

    link->agreed.limit = AGREED_BYTES_MAX;
    while (read_option(link, &option, 0) == 0) {
        assert(option.size == NBD_OPTION_HEAD_BYTES + option_data_bytes(text_slice(&option)));
        if (exchange(link, text_slice(&option), 0, &replies, &last) ||
            (last == NBD_REP_ACK && accepted(link, text_slice(&option), text_slice(&replies), 0)))
            break;
    }
    if (!link->agreed.failed && follow_epoch(link, 0) == 0)
        repeat_options(link, 0);
    text_done(&option);
    text_done(&replies);
    text_done(&link->agreed);
}

WAITS static void try_requests(struct session *s)
{
    struct text out = {.limit = REPLY_BYTES_MAX};

    while (!s->leaving && queue_request(s) == 0)
        assert(s->count <= NBD_REQUESTS_MAX);
    s->unsent = NULL;
    while (take_reply(s, &out) == 0)
        assert(out.size >= NBD_SIMPLE_REPLY_BYTES);
    forget(s, &s->answered);
    forget(s, &s->pending);
    assert(s->count == 0 && s->bytes == 0);
    text_done(&out);
}

static void try_detour(struct slice bytes)
{
    struct nbd_detour d;

    if (bytes.size < sizeof d)
        return;
    memcpy(&d, bytes.data, sizeof d);
    if (nbd_detour_valid(&d, 0))
        assert(strlen(d.proxies[d.count - 1].address) < sizeof d.proxies[0].address);
}

WAITS int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 3 || get_u16be(data + 1) > size - 3)
        return 0;
    struct slice client = slice_of(data + 3, get_u16be(data + 1));
    struct slice server = slice_from(slice_of(data, size), 3 + client.size);
    struct nbd_relay_options options = {0};
    struct session s = {.link = {.options = &options, .terms.extended = data[0] & 2}};

    s.link.client.conn = (struct conn *)&client;
    s.link.server.conn = (struct conn *)&server;
    put_u32be(s.link.flags, data[0] & 4 ? NBD_NO_ZEROES : 0);
    TAILQ_INIT(&s.pending);
    TAILQ_INIT(&s.answered);
    try_detour(server);
    if (data[0] & 1)
        try_requests(&s);
    else
        try_options(&s.link);
    nbd_input_done(&s.link.client);
    nbd_input_done(&s.link.server);
    return 0;
}
