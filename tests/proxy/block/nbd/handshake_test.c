/* tests/proxy/block/nbd/handshake_test.c - options and their answers, byte by byte, without a socket. */
#include "tests/lib/test.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "proxy/block/nbd/handshake.h"
#include "proxy/block/nbd/wire.h"

/* What a client sends, and what it got. */
struct client {
    struct nbd_handshake h;
    uint8_t              in[64 * 1024];
    struct bytes_writer  w;
    struct text          out;
    size_t               seen;    /* Of 'out'. */
    enum nbd_step        step;
};

static struct client *client_new(uint32_t flags)
{
    struct client *c = calloc(1, sizeof *c);

    bytes_writer_init(&c->w, c->in, sizeof c->in);
    c->out.limit = NBD_HANDSHAKE_OUT_MAX;
    bytes_put_u32be(&c->w, flags);
    return c;
}

static void client_free(struct client *c)
{
    text_done(&c->out);
    free(c);
}

static void put_option(struct client *c, uint32_t option, const void *data, size_t size)
{
    bytes_put_u64be(&c->w, NBD_OPTION_MAGIC);
    bytes_put_u32be(&c->w, option);
    bytes_put_u32be(&c->w, (uint32_t)size);
    bytes_put(&c->w, data, size);
}

static enum nbd_step step(struct client *c)
{
    size_t taken;

    assert_false(c->w.failed);
    c->step = nbd_handshake_step(&c->h, slice_of(c->in, c->w.size), &taken, &c->out);
    assert_true(taken <= c->w.size);
    memmove(c->in, c->in + taken, c->w.size - taken);
    c->w.size -= taken;
    return c->step;
}

static enum nbd_step send_option(struct client *c, uint32_t option, const void *data, size_t size)
{
    put_option(c, option, data, size);
    return step(c);
}

/* INFO, GO: a name and what is asked. */
static enum nbd_step send_info(struct client *c, uint32_t option, const char *name, uint16_t asked)
{
    uint8_t             data[1024];
    struct bytes_writer w;

    bytes_writer_init(&w, data, sizeof data);
    bytes_put_u32be(&w, (uint32_t)strlen(name));
    bytes_put(&w, name, strlen(name));
    bytes_put_u16be(&w, 1);
    bytes_put_u16be(&w, asked);
    return send_option(c, option, data, w.size);
}

/* Contexts, up to the first NULL. */
static enum nbd_step send_contexts(struct client *c, uint32_t option, const char *name, const char *const *queries)
{
    uint8_t             data[4096];
    struct bytes_writer w;
    uint32_t            count = 0;

    while (queries[count])
        count++;
    bytes_writer_init(&w, data, sizeof data);
    bytes_put_u32be(&w, (uint32_t)strlen(name));
    bytes_put(&w, name, strlen(name));
    bytes_put_u32be(&w, count);
    for (uint32_t i = 0; i < count; i++) {
        bytes_put_u32be(&w, (uint32_t)strlen(queries[i]));
        bytes_put(&w, queries[i], strlen(queries[i]));
    }
    return send_option(c, option, data, w.size);
}

/* The next reply: its type, and its data. */
static uint32_t next_reply(struct client *c, uint32_t option, struct slice *ret_data)
{
    const uint8_t *p = (const uint8_t *)c->out.data + c->seen;

    assert_true(c->out.size - c->seen >= NBD_OPTION_REPLY_BYTES);
    assert_int_equal(get_u64be(p), NBD_OPTION_REPLY_MAGIC);
    assert_int_equal(get_u32be(p + 8), option);
    uint32_t size = get_u32be(p + 16);
    assert_true(c->out.size - c->seen - NBD_OPTION_REPLY_BYTES >= size);
    if (ret_data)
        *ret_data = slice_of(p + NBD_OPTION_REPLY_BYTES, size);
    c->seen += NBD_OPTION_REPLY_BYTES + size;
    return get_u32be(p + 12);
}

static void assert_reply(struct client *c, uint32_t option, uint32_t type)
{
    assert_int_equal(next_reply(c, option, NULL), type);
    assert_int_equal(c->seen, c->out.size);
}

static const struct nbd_found disk = { .size = 5 << 20, .has_snapshots = true };
static const uint16_t usual = NBD_HAS_FLAGS | NBD_SEND_FLUSH | NBD_SEND_FUA | NBD_CAN_MULTI_CONN | NBD_SEND_CACHE;
static const uint16_t writing = NBD_SEND_TRIM | NBD_SEND_WRITE_ZEROES | NBD_SEND_FAST_ZERO;

static void handshake__greets(void **state)
{
    struct text out = { .limit = 100 };

    (void)state;
    nbd_handshake_greet(0, &out);
    assert_int_equal(out.size, NBD_GREETING_BYTES);
    assert_memory_equal(out.data, "NBDMAGICIHAVEOPT\0\3", 18);
    text_done(&out);
}

static void handshake__go(void **state)
{
    struct client *c = client_new(3);
    struct slice   data;

    (void)state;
    assert_int_equal(send_info(c, NBD_OPT_GO, "disk", NBD_INFO_NAME), NBD_FIND);
    assert_true(nbd_handshake_opens(&c->h));
    assert_true(slice_equal(slice_of(c->h.name.bytes, c->h.name.size), SLICE("disk")));
    assert_int_equal(nbd_handshake_found(&c->h, 0, NULL, &disk, &c->out), NBD_GO);
    assert_int_equal(next_reply(c, NBD_OPT_GO, &data), NBD_REP_INFO);
    assert_int_equal(data.size, 12);
    assert_int_equal(get_u16be(data.data), NBD_INFO_EXPORT);
    assert_int_equal(get_u64be(data.data + 2), 5 << 20);
    assert_int_equal(get_u16be(data.data + 10), usual | writing);
    assert_int_equal(next_reply(c, NBD_OPT_GO, &data), NBD_REP_INFO);
    assert_memory_equal(data.data, "\0\3\0\0\2\0\0\0\x10\0\2\0\0\0", 14);
    assert_int_equal(next_reply(c, NBD_OPT_GO, &data), NBD_REP_INFO);
    assert_true(slice_equal(data, SLICE("\0\1disk")));
    assert_reply(c, NBD_OPT_GO, NBD_REP_ACK);
    assert_int_equal(c->h.terms.flags, usual | writing);
    client_free(c);
}

static void handshake__export_name(void **state)
{
    (void)state;
    for (uint32_t flags = 0; flags < 4; flags++) {   /* Also a client of the first newstyle. */
        struct client *c = client_new(flags);
        assert_int_equal(send_option(c, NBD_OPT_EXPORT_NAME, "x", 1), NBD_FIND);
        assert_int_equal(nbd_handshake_found(&c->h, 0, NULL, &(struct nbd_found) { .size = 512, .read_only = true }, &c->out), NBD_GO);
        assert_int_equal(c->out.size, flags & NBD_NO_ZEROES ? 10 : 134);
        assert_int_equal(get_u64be(c->out.data), 512);
        assert_int_equal(get_u16be(c->out.data + 8), usual | NBD_READ_ONLY);
        client_free(c);

        c = client_new(flags);
        assert_int_equal(send_option(c, NBD_OPT_EXPORT_NAME, "x", 1), NBD_FIND);
        assert_int_equal(nbd_handshake_found(&c->h, -ENOENT, "no", NULL, &c->out), NBD_END);
        assert_int_equal(c->out.size, 0);
        client_free(c);
    }
}

static void handshake__any_pieces(void **state)
{
    struct client *c = client_new(3);
    size_t         taken;

    (void)state;
    put_option(c, NBD_OPT_STRUCTURED_REPLY, NULL, 0);
    put_option(c, 77, "what?", 5);
    put_option(c, NBD_OPT_EXPORT_NAME, "disk", 4);
    for (size_t from = 0, to = 1; to <= c->w.size; to++) {   /* One byte more each time. */
        enum nbd_step s = nbd_handshake_step(&c->h, slice_of(c->in + from, to - from), &taken, &c->out);
        assert_int_equal(s, to == c->w.size ? NBD_FIND : NBD_MORE);
        from += taken;
    }
    assert_int_equal(next_reply(c, NBD_OPT_STRUCTURED_REPLY, NULL), NBD_REP_ACK);
    assert_reply(c, 77, NBD_REP_ERR_UNSUP);
    client_free(c);
}

static void handshake__refusals(void **state)
{
    static const struct {
        int      rc;
        uint32_t type;
    } cases[] = {
        { -ENOENT, NBD_REP_ERR_UNKNOWN }, { -E_UNAVAILABLE, NBD_REP_ERR_UNKNOWN }, { -EACCES, NBD_REP_ERR_POLICY },
        { -EBUSY, NBD_REP_ERR_POLICY }, { -EINVAL, NBD_REP_ERR_INVALID }, { -ECANCELED, NBD_REP_ERR_SHUTDOWN },
    };
    struct client *c = client_new(3);
    struct slice   why;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(send_info(c, i % 2 ? NBD_OPT_GO : NBD_OPT_INFO, "disk", 0), NBD_FIND);
        assert_int_equal(nbd_handshake_found(&c->h, cases[i].rc, "because", NULL, &c->out), NBD_MORE);
        assert_int_equal(next_reply(c, i % 2 ? NBD_OPT_GO : NBD_OPT_INFO, &why), cases[i].type);
        assert_true(slice_equal(why, SLICE("because")));
    }
    assert_int_equal(send_option(c, NBD_OPT_LIST, "", 0), NBD_MORE);
    assert_reply(c, NBD_OPT_LIST, NBD_REP_ERR_POLICY);
    assert_int_equal(send_option(c, NBD_OPT_STARTTLS, "", 0), NBD_MORE);
    assert_reply(c, NBD_OPT_STARTTLS, NBD_REP_ERR_POLICY);
    assert_int_equal(send_option(c, NBD_OPT_PEEK_EXPORT, "", 0), NBD_MORE);
    assert_reply(c, NBD_OPT_PEEK_EXPORT, NBD_REP_ERR_UNSUP);
    assert_int_equal(send_option(c, NBD_OPT_ABORT, "data", 4), NBD_END);
    assert_reply(c, NBD_OPT_ABORT, NBD_REP_ACK);
    client_free(c);
}

static void handshake__lengths_must_fit(void **state)
{
    static const struct {
        uint32_t     option;
        struct slice data;
    } cases[] = {
        { NBD_OPT_LIST, SLICE("x") }, { NBD_OPT_STARTTLS, SLICE("x") }, { NBD_OPT_STRUCTURED_REPLY, SLICE("x") },
        { NBD_OPT_EXTENDED_HEADERS, SLICE("x") }, { NBD_OPT_GO, SLICE("") }, { NBD_OPT_GO, SLICE("\0\0\0\1") },
        { NBD_OPT_GO, SLICE("\0\0\0\1x\0\1") }, { NBD_OPT_INFO, SLICE("\0\0\0\1x\0\1\0\0\0") },
        { NBD_OPT_GO, SLICE("\xff\xff\xff\xffx\0\0") }, { NBD_OPT_LIST_META_CONTEXT, SLICE("\0\0\0\1x") },
        { NBD_OPT_SET_META_CONTEXT, SLICE("\0\0\0\1x\0\0\0\1\0\0\0\2x") },
        { NBD_OPT_SET_META_CONTEXT, SLICE("\0\0\0\1x\xff\xff\xff\xff\0\0\0\1x") },
    };
    struct client *c = client_new(3);

    (void)state;
    for (int structured = 0; structured < 2; structured++) {
        for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
            assert_int_equal(send_option(c, cases[i].option, cases[i].data.data, cases[i].data.size), NBD_MORE);
            assert_reply(c, cases[i].option, NBD_REP_ERR_INVALID);
        }
        assert_int_equal(send_option(c, NBD_OPT_STRUCTURED_REPLY, "", 0), NBD_MORE);
        assert_reply(c, NBD_OPT_STRUCTURED_REPLY, NBD_REP_ACK);
    }
    client_free(c);
}

static void handshake__limits(void **state)
{
    static uint8_t long_name[NBD_EXPORT_NAME_MAX + 2], large[NBD_OPTION_BYTES_MAX + 1];
    struct client *c = client_new(3);

    (void)state;
    memset(long_name, 'n', NBD_EXPORT_NAME_MAX + 1);
    assert_int_equal(send_info(c, NBD_OPT_INFO, (char *)long_name + 1, 0), NBD_FIND);
    assert_int_equal(c->h.name.size, NBD_EXPORT_NAME_MAX);
    assert_int_equal(send_info(c, NBD_OPT_INFO, (char *)long_name, 0), NBD_MORE);
    assert_reply(c, NBD_OPT_INFO, NBD_REP_ERR_UNKNOWN);

    assert_int_equal(send_option(c, 77, large, NBD_OPTION_BYTES_MAX), NBD_MORE);
    assert_reply(c, 77, NBD_REP_ERR_UNSUP);
    assert_int_equal(send_option(c, 77, large, NBD_OPTION_BYTES_MAX + 1), NBD_MORE);
    assert_reply(c, 77, NBD_REP_ERR_TOO_BIG);
    for (uint32_t i = 4; i < NBD_OPTIONS_MAX; i++)
        assert_int_equal(send_option(c, 77, "", 0), NBD_MORE);
    assert_int_equal(send_option(c, 77, "", 0), NBD_END);
    client_free(c);

    c = client_new(3);
    bytes_put_u64be(&c->w, NBD_OPTION_MAGIC);
    bytes_put_u32be(&c->w, 77);
    bytes_put_u32be(&c->w, NBD_OPTION_SKIP_MAX + 1);
    assert_int_equal(step(c), NBD_END);
    client_free(c);
    c = client_new(3);
    assert_int_equal(send_option(c, NBD_OPT_EXPORT_NAME, long_name, NBD_EXPORT_NAME_MAX + 1), NBD_END);
    client_free(c);
}

static void handshake__violations_end_it(void **state)
{
    struct client *c = client_new(4);   /* An unknown flag. */

    (void)state;
    assert_int_equal(step(c), NBD_END);
    client_free(c);
    c = client_new(3);
    bytes_put(&c->w, "IHAVEOPS\0\0\0\1\0\0\0\0", 16);
    assert_int_equal(step(c), NBD_END);
    client_free(c);
    c = client_new(0);   /* Not fixed newstyle, and yet another option. */
    assert_int_equal(send_option(c, NBD_OPT_LIST, "", 0), NBD_END);
    client_free(c);
}

static void handshake__tls(void **state)
{
    struct client *c = client_new(3);

    (void)state;
    c->h.has_tls = c->h.needs_tls = c->h.may_list = true;
    assert_int_equal(send_option(c, NBD_OPT_LIST, "", 0), NBD_MORE);
    assert_reply(c, NBD_OPT_LIST, NBD_REP_ERR_TLS_REQD);
    assert_int_equal(send_option(c, 77, "", 0), NBD_MORE);
    assert_reply(c, 77, NBD_REP_ERR_TLS_REQD);
    assert_int_equal(send_info(c, NBD_OPT_GO, "disk", 0), NBD_MORE);
    assert_reply(c, NBD_OPT_GO, NBD_REP_ERR_TLS_REQD);
    assert_int_equal(send_option(c, NBD_OPT_STARTTLS, "", 0), NBD_TLS);
    assert_reply(c, NBD_OPT_STARTTLS, NBD_REP_ACK);
    nbd_handshake_secured(&c->h);
    assert_int_equal(send_option(c, NBD_OPT_STARTTLS, "", 0), NBD_MORE);
    assert_reply(c, NBD_OPT_STARTTLS, NBD_REP_ERR_INVALID);
    assert_int_equal(send_option(c, NBD_OPT_LIST, "", 0), NBD_LIST);
    nbd_handshake_listed(&c->h, 0, (struct slice[]) { SLICE("one"), SLICE("") }, 2, &c->out);
    struct slice data;
    assert_int_equal(next_reply(c, NBD_OPT_LIST, &data), NBD_REP_SERVER);
    assert_true(slice_equal(data, SLICE("\0\0\0\3one")));
    assert_int_equal(next_reply(c, NBD_OPT_LIST, &data), NBD_REP_SERVER);
    assert_true(slice_equal(data, SLICE("\0\0\0\0")));
    assert_reply(c, NBD_OPT_LIST, NBD_REP_ACK);
    client_free(c);

    c = client_new(3);
    c->h.has_tls = c->h.needs_tls = true;
    assert_int_equal(send_option(c, NBD_OPT_EXPORT_NAME, "disk", 4), NBD_END);
    client_free(c);
}

static void handshake__tls_forgets_what_was_agreed(void **state)
{
    struct client *c = client_new(3);

    (void)state;
    c->h.has_tls = true;
    send_option(c, NBD_OPT_EXTENDED_HEADERS, "", 0);
    send_contexts(c, NBD_OPT_SET_META_CONTEXT, "disk", (const char *[]) { "base:allocation", NULL });
    nbd_handshake_found(&c->h, 0, NULL, &disk, &c->out);
    assert_true(c->h.terms.extended && c->h.terms.context_count == 1);
    assert_int_equal(send_option(c, NBD_OPT_STARTTLS, "", 0), NBD_TLS);
    nbd_handshake_secured(&c->h);
    assert_int_equal(send_info(c, NBD_OPT_GO, "disk", 0), NBD_FIND);
    assert_int_equal(nbd_handshake_found(&c->h, 0, NULL, &disk, &c->out), NBD_GO);
    assert_int_equal(c->h.terms.flags, usual | writing);
    assert_true(!c->h.terms.extended && c->h.terms.context_count == 0);
    client_free(c);
}

#define SNAPSHOT "00112233445566778899aabbccddeeff"
#define SNAPSHOT_UUID "00112233-4455-6677-8899-AABBCCDDEEFF"

static void assert_contexts(struct client *c, uint32_t option, const char *const *names)
{
    struct slice data;

    for (uint32_t i = 0; names[i]; i++) {
        assert_int_equal(next_reply(c, option, &data), NBD_REP_META_CONTEXT);
        assert_int_equal(get_u32be(data.data), option == NBD_OPT_SET_META_CONTEXT ? i : 0);
        assert_true(slice_equal(slice_from(data, 4), slice_str(names[i])));
    }
    assert_reply(c, option, NBD_REP_ACK);
}

static void handshake__lists_contexts(void **state)
{
    static const struct {
        const char *queries[4], *answers[4];
    } cases[] = {
        { { NULL }, { "base:allocation", "qemu:dirty-bitmap:" } },
        { { "base:" }, { "base:allocation" } },
        { { "base:allocation", "base:" }, { "base:allocation" } },
        { { "qemu:" }, { "qemu:dirty-bitmap:" } },
        { { "qemu:dirty-bitmap:" }, { "qemu:dirty-bitmap:" } },
        { { "qemu:dirty-bitmap:" SNAPSHOT }, { "qemu:dirty-bitmap:" SNAPSHOT } },
        { { "qemu:dirty-bitmap:x", "base:x", "x:y", "" }, { NULL } },
    };
    struct client *c = client_new(3);

    (void)state;
    send_option(c, NBD_OPT_STRUCTURED_REPLY, "", 0);
    c->seen = c->out.size;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *queries[5] = { cases[i].queries[0], cases[i].queries[1], cases[i].queries[2], cases[i].queries[3] };
        const char *answers[5] = { cases[i].answers[0], cases[i].answers[1], cases[i].answers[2], cases[i].answers[3] };
        assert_int_equal(send_contexts(c, NBD_OPT_LIST_META_CONTEXT, "disk", queries), NBD_FIND);
        assert_false(nbd_handshake_opens(&c->h));
        assert_int_equal(nbd_handshake_found(&c->h, 0, NULL, &disk, &c->out), NBD_MORE);
        assert_contexts(c, NBD_OPT_LIST_META_CONTEXT, answers);
    }
    client_free(c);
}

static void handshake__sets_contexts(void **state)
{
    const char    *all[] = { "base:", "qemu:dirty-bitmap:" SNAPSHOT_UUID, "base:allocation", "base:allocation", "qemu:dirty-bitmap:", NULL };
    struct client *c = client_new(3);

    (void)state;
    send_option(c, NBD_OPT_EXTENDED_HEADERS, "", 0);
    c->seen = c->out.size;
    assert_int_equal(send_contexts(c, NBD_OPT_SET_META_CONTEXT, "disk", all), NBD_FIND);
    assert_int_equal(nbd_handshake_found(&c->h, 0, NULL, &disk, &c->out), NBD_MORE);
    assert_contexts(c, NBD_OPT_SET_META_CONTEXT, (const char *[]) { all[1], "base:allocation", NULL });
    assert_true(c->h.terms.contexts[0].dirty && !c->h.terms.contexts[1].dirty);
    assert_memory_equal(c->h.terms.contexts[0].since.bytes, "\x00\x11\x22\x33\x44\x55\x66\x77\x88\x99\xaa\xbb\xcc\xdd\xee\xff", 16);

    /* They hold for the export that they were asked of. */
    send_info(c, NBD_OPT_INFO, "other", 0);
    nbd_handshake_found(&c->h, 0, NULL, &disk, &c->out);
    send_info(c, NBD_OPT_GO, "disk", 0);
    assert_int_equal(nbd_handshake_found(&c->h, 0, NULL, &disk, &c->out), NBD_GO);
    assert_int_equal(c->h.terms.context_count, 2);
    assert_int_equal(c->h.terms.flags, usual | writing | NBD_SEND_DF | NBD_BLOCK_STATUS_PAYLOAD);
    send_info(c, NBD_OPT_GO, "other", 0);
    nbd_handshake_found(&c->h, 0, NULL, &disk, &c->out);
    assert_int_equal(c->h.terms.context_count, 0);
    assert_int_equal(c->h.terms.flags, usual | writing | NBD_SEND_DF);
    client_free(c);
}

static void handshake__too_many_contexts(void **state)
{
    char           names[NBD_CONTEXTS_MAX + 1][64];
    const char    *queries[NBD_CONTEXTS_MAX + 2] = { NULL };
    struct client *c = client_new(3);

    (void)state;
    send_option(c, NBD_OPT_STRUCTURED_REPLY, "", 0);
    c->seen = c->out.size;
    for (int i = 0; i <= NBD_CONTEXTS_MAX; i++) {
        snprintf(names[i], sizeof names[i], "qemu:dirty-bitmap:%032d", i);
        queries[i] = names[i];
    }
    assert_int_equal(send_contexts(c, NBD_OPT_SET_META_CONTEXT, "disk", queries + 1), NBD_FIND);
    assert_int_equal(nbd_handshake_found(&c->h, 0, NULL, &disk, &c->out), NBD_MORE);
    assert_int_equal(c->h.terms.context_count, NBD_CONTEXTS_MAX);
    c->seen = c->out.size;
    assert_int_equal(send_contexts(c, NBD_OPT_SET_META_CONTEXT, "disk", queries), NBD_MORE);
    assert_reply(c, NBD_OPT_SET_META_CONTEXT, NBD_REP_ERR_TOO_BIG);
    assert_int_equal(c->h.terms.context_count, 0);   /* A failure unsets what was set. */
    client_free(c);
}

static void handshake__extended_goes_before_structured(void **state)
{
    struct client *c = client_new(3);

    (void)state;
    send_option(c, NBD_OPT_STRUCTURED_REPLY, "", 0);
    assert_reply(c, NBD_OPT_STRUCTURED_REPLY, NBD_REP_ACK);
    send_option(c, NBD_OPT_EXTENDED_HEADERS, "", 0);
    assert_reply(c, NBD_OPT_EXTENDED_HEADERS, NBD_REP_ACK);
    send_option(c, NBD_OPT_STRUCTURED_REPLY, "", 0);
    assert_reply(c, NBD_OPT_STRUCTURED_REPLY, NBD_REP_ERR_EXT_HEADER_REQD);
    assert_int_equal(send_option(c, NBD_OPT_EXPORT_NAME, "disk", 4), NBD_END);
    client_free(c);
}

static void disk_id__both_forms(void **state)
{
    static const char *const bad[] = { "", "0", SNAPSHOT "0", "0011223344556677-8899aabbccddeeff", SNAPSHOT_UUID "0",
                                       "00112233-4455-6677-8899-AABBCCDDEEFG", "00112233445-5-6677-8899-AABBCCDDEEFF",
                                       "g0112233445566778899aabbccddeeff" };
    struct disk_id a = { 0 }, b = { 0 };

    (void)state;
    assert_true(nbd_disk_id(SLICE(SNAPSHOT), &a));
    assert_true(nbd_disk_id(SLICE(SNAPSHOT_UUID), &b));
    assert_memory_equal(&a, &b, sizeof a);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_false(nbd_disk_id(slice_str(bad[i]), &a));
    assert_memory_equal(&a, &b, sizeof a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(handshake__greets),
        cmocka_unit_test(handshake__go),
        cmocka_unit_test(handshake__export_name),
        cmocka_unit_test(handshake__any_pieces),
        cmocka_unit_test(handshake__refusals),
        cmocka_unit_test(handshake__lengths_must_fit),
        cmocka_unit_test(handshake__limits),
        cmocka_unit_test(handshake__violations_end_it),
        cmocka_unit_test(handshake__tls),
        cmocka_unit_test(handshake__tls_forgets_what_was_agreed),
        cmocka_unit_test(handshake__lists_contexts),
        cmocka_unit_test(handshake__sets_contexts),
        cmocka_unit_test(handshake__too_many_contexts),
        cmocka_unit_test(handshake__extended_goes_before_structured),
        cmocka_unit_test(disk_id__both_forms),
    };
    return cmocka_run_group_tests_name("nbd_handshake", tests, NULL, NULL);
}
