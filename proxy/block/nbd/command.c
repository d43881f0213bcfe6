/* proxy/block/nbd/command.c - what a request does to the disk, and its reply. */
#include "base/bytes.h"
#include "base/counter.h"
#include "base/failures.h"
#include "proxy/block/nbd/nbd.h"
#include "proxy/block/nbd/private.h"

COUNTER(nbd_requests, "NBD requests answered.");
COUNTER(nbd_errors, "NBD requests answered with an error.");
COUNTER(nbd_read_bytes, "Bytes read by NBD clients.");
COUNTER(nbd_written_bytes, "Bytes written by NBD clients.");
HISTOGRAM(read_us, nbd_request, "op=\"read\"", "Time from a request to its reply, microseconds.");
HISTOGRAM(write_us, nbd_request, "op=\"write\"", "Time from a request to its reply, microseconds.");
HISTOGRAM(zero_us, nbd_request, "op=\"zero\"", "Time from a request to its reply, microseconds.");

/* --- Replies: pieces that stay with the request until they are sent. --- */

static const struct nbd_terms *terms_of(const struct nbd_request *r)
{
    return &r->connection->shake.terms;
}

static bool in_chunks(const struct nbd_request *r)
{
    return terms_of(r)->structured || terms_of(r)->extended;
}

/* Room for as many pieces; NULL: no memory. */
static struct iovec *reply_pieces(struct nbd_request *r, uint32_t count)
{
    r->reply = count <= sizeof r->pieces / sizeof r->pieces[0] ? r->pieces : arena_array(&r->arena, struct iovec, count);
    r->reply_count = 0;
    r->reply_bytes = 0;
    return r->reply;
}

static void reply_add(struct nbd_request *r, const void *data, size_t size)
{
    r->reply[r->reply_count++] = (struct iovec) { (void *)(uintptr_t)data, size };
    r->reply_bytes += size;
}

/* Only a head. */
static void reply_plain(struct nbd_request *r, enum nbd_error error)
{
    size_t size;

    if (terms_of(r)->extended)
        size = nbd_put_chunk(r->head, terms_of(r), &r->call, NBD_CHUNK_NONE, true, 0);
    else
        size = nbd_put_simple(r->head, &r->call, error);
    reply_pieces(r, 1);
    reply_add(r, r->head, size);
}

void nbd_reply_error(struct nbd_request *r, enum nbd_error error)
{
    struct slice text = slice_str(nbd_error_text(error));
    uint8_t     *body;

    counter_inc(nbd_errors);
    if (!in_chunks(r)) {
        reply_plain(r, error);
        return;
    }
    size_t head = nbd_put_chunk(r->head, terms_of(r), &r->call, NBD_CHUNK_ERROR, true, 6 + (uint32_t)text.size);
    body = arena_alloc(&r->arena, 6 + text.size);
    if (!body) {   /* The client cannot be told; it may ask again on another connection. */
        r->silent = true;
        return;
    }
    put_u32be(body, error);
    put_u16be(body + 4, (uint16_t)text.size);
    memcpy(body + 6, text.data, text.size);
    reply_pieces(r, 2);
    reply_add(r, r->head, head);
    reply_add(r, body, 6 + text.size);
}

/* --- Commands: 0, with the reply made, or a code. --- */

WAITS static int run_read(struct nbd_request *r, struct error *err)
{
    struct nbd_connection *c = r->connection;
    uint32_t               size = (uint32_t)r->call.size;
    size_t                 head;

    int rc = disk_read(c->disk, r->call.offset, size, &r->arena, &r->parts, &r->part_count, err);
    if (rc != 0)
        return rc;
    if (!reply_pieces(r, 1 + r->part_count))
        return -ENOMEM;
    if (in_chunks(r)) {
        head = nbd_put_chunk(r->head, terms_of(r), &r->call, NBD_CHUNK_DATA, true, 8 + size);
        put_u64be(r->head + head, r->call.offset);
        head += 8;
    } else {
        head = nbd_put_simple(r->head, &r->call, NBD_OK);
    }
    reply_add(r, r->head, head);
    for (uint32_t i = 0; i < r->part_count; i++)
        reply_add(r, r->parts[i].buf->data + r->parts[i].offset, r->parts[i].size);
    counter_add(nbd_read_bytes, size);
    return 0;
}

WAITS static int run_write(struct nbd_request *r, struct error *err)
{
    int rc = disk_write(r->connection->disk, r->call.offset, r->parts, r->part_count, err);

    if (rc == 0) {
        counter_add(nbd_written_bytes, r->call.size);
        reply_plain(r, NBD_OK);
    }
    return rc;
}

/* Every write was durable when it was answered. */
static int run_flush(struct nbd_request *r, struct error *err)
{
    (void)err;
    reply_plain(r, NBD_OK);
    return 0;
}

WAITS static int run_zero(struct nbd_request *r, struct error *err)
{
    bool keep = r->call.command == NBD_CMD_WRITE_ZEROES && r->call.flags & NBD_NO_HOLE;
    int  rc = disk_zero(r->connection->disk, r->call.offset, r->call.size, keep, err);

    if (rc == 0)
        reply_plain(r, NBD_OK);
    return rc;
}

WAITS static int run_cache(struct nbd_request *r, struct error *err)
{
    (void)err;
    disk_prefetch(r->connection->disk, r->call.offset,
                  r->call.size < DISK_REQUEST_MAX ? (uint32_t)r->call.size : DISK_REQUEST_MAX);
    reply_plain(r, NBD_OK);
    return 0;
}

/* --- Status. --- */

static uint32_t status_flags(const struct nbd_context *context, const struct disk_extent *extent)
{
    if (context->dirty)
        return extent->flags & DISK_DIRTY ? 1 : 0;
    return extent->flags & (DISK_HOLE | DISK_ZERO);   /* The protocol has the same two bits. */
}

/* The descriptors of one context; neighbours of one state are made one. Returns their number. */
static uint32_t put_extents(struct bytes_writer *w, const struct nbd_request *r, const struct nbd_context *context,
                            const struct disk_extent *extents, uint32_t count)
{
    const uint64_t most = terms_of(r)->extended ? UINT64_MAX : UINT32_MAX - UINT32_MAX % DISK_BLOCK;
    uint32_t       put = 0;

    for (uint32_t i = 0; i < count;) {
        uint32_t flags = status_flags(context, &extents[i]);
        uint64_t size = 0;
        while (i < count && status_flags(context, &extents[i]) == flags)
            size += extents[i++].size;
        if (r->call.flags & NBD_REQ_ONE && size > r->call.size)
            size = r->call.size;
        if (terms_of(r)->extended) {
            bytes_put_u64be(w, size);
            bytes_put_u64be(w, flags);
        } else {
            bytes_put_u32be(w, (uint32_t)(size < most ? size : most));
            bytes_put_u32be(w, flags);
        }
        put++;
        if (size > most || r->call.flags & NBD_REQ_ONE)
            break;   /* The client asks again from there. */
    }
    return put;
}

/* One chunk: head, number of the context, descriptors. */
WAITS static int add_status(struct nbd_request *r, uint32_t number, bool last, struct disk_extent *extents, struct error *err)
{
    const struct nbd_terms   *terms = terms_of(r);
    const struct nbd_context *context = &terms->contexts[number];
    uint32_t                  count, first = terms->extended ? 8 : 4;
    struct bytes_writer       w;

    int rc = disk_extents(r->connection->disk, context->dirty ? &context->since : NULL, r->call.offset, r->call.size, extents,
                          NBD_EXTENTS_MAX, &count, err);
    if (rc != 0 || count == 0)
        return rc ? rc : -EIO;
    size_t   capacity = NBD_EXTENDED_REPLY_BYTES + first + (size_t)count * (terms->extended ? 16 : 8);
    uint8_t *data = arena_alloc(&r->arena, capacity);
    if (!data)
        return -ENOMEM;
    bytes_writer_init(&w, data + NBD_EXTENDED_REPLY_BYTES + first, capacity - NBD_EXTENDED_REPLY_BYTES - first);
    uint32_t put = put_extents(&w, r, context, extents, count);
    uint8_t *body = data + NBD_EXTENDED_REPLY_BYTES;
    put_u32be(body, number);
    if (terms->extended)
        put_u32be(body + 4, put);
    size_t size = first + w.size;
    reply_add(r, data, nbd_put_chunk(data, terms, &r->call, terms->extended ? NBD_CHUNK_STATUS_EXT : NBD_CHUNK_STATUS, last,
                                     (uint32_t)size));
    reply_add(r, body, size);
    return 0;
}

WAITS static int run_status(struct nbd_request *r, struct error *err)
{
    const struct nbd_terms *terms = terms_of(r);
    struct disk_extent     *extents = arena_array(&r->arena, struct disk_extent, NBD_EXTENTS_MAX);
    uint32_t                wanted = (UINT32_C(1) << terms->context_count) - 1;

    if (r->call.payload > 0 &&
        nbd_status_filter(terms, buf_part_slice(&r->part), disk_size(r->connection->disk), &r->call, &wanted) != NBD_OK)
        return -EINVAL;
    if (!extents || !reply_pieces(r, 2 * NBD_CONTEXTS_MAX))
        return -ENOMEM;
    for (uint32_t i = 0; wanted != 0; i++) {
        if (!(wanted & UINT32_C(1) << i))
            continue;
        wanted &= ~(UINT32_C(1) << i);
        int rc = add_status(r, i, wanted == 0, extents, err);
        if (rc != 0)
            return rc;
    }
    return 0;
}

/* --- One request. --- */

enum { SHARE_RETRY_MS = 1000 };

static const struct command {
    WAITS int (*run)(struct nbd_request *r, struct error *err);
    bool              limited, write;
    struct histogram *time;
} commands[NBD_COMMANDS] = {
    [NBD_CMD_READ] = { run_read, true, false, &histogram_read_us },
    [NBD_CMD_WRITE] = { run_write, true, true, &histogram_write_us },
    [NBD_CMD_FLUSH] = { run_flush, false, false, NULL },
    [NBD_CMD_TRIM] = { run_zero, true, true, &histogram_zero_us },
    [NBD_CMD_CACHE] = { run_cache, false, false, NULL },
    [NBD_CMD_WRITE_ZEROES] = { run_zero, true, true, &histogram_zero_us },
    [NBD_CMD_BLOCK_STATUS] = { run_status, false, false, NULL },
};

void nbd_request_run(void *request)
{
    struct nbd_request   *r = request;
    struct env           *env = r->connection->env;
    const struct command *command = &commands[r->call.command];
    struct error          err;
    int                   rc = r->failure;

    if (rc == 0 && command->limited)
        rc = nbd_throttle_wait(&r->connection->shared->throttle, env, command->write, r->held);
    if (r->connection->gone || r->connection->revoked)
        rc = -ECANCELED;
    if (rc == 0)
        rc = command->run(r, &err);
    if (rc)
        nbd_note_failure(r->connection->server, rc);
    bool asks_again = r->connection->server->stopping || r->connection->client.guest || r->connection->client.way == NBD_BY_HOST;
    /* Fenced by this server's successor, or by a detour that was given up: the next handshake decides whose disk it is. */
    bool may_pass = r->connection->of_share && rc && rc != -ECANCELED && rc != -E_FENCED && rc != -E_CORRUPT && rc != -EINVAL;
    if (may_pass)
        task_sleep(SHARE_RETRY_MS * NS_PER_MS);
    if (rc == -ECANCELED || (rc == -E_FENCED && asks_again) || may_pass)
        r->silent = true;
    else if (rc != 0)
        nbd_reply_error(r, nbd_error_of(rc));
    if (!r->silent && (nbd_error_of(rc) == NBD_EIO || rc == -ENOMEM))
        failures_note(env_now(env), "nbd", error_text(rc));
    counter_inc(nbd_requests);
    if (command->time)
        histogram_record(command->time, (uint64_t)(env_now(env) - r->started) / NS_PER_US);
    nbd_request_done(r);
}
