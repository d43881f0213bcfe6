/* base/rpc_tcp_link.c - frames over one established connection.
 *
 * One task reads and one writes. They share the link; the last one frees it. */
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/conn_paced.h"
#include "base/counter.h"
#include "base/log.h"
#include "base/rpc_tcp_private.h"

COUNTER(rpc_tcp_connected, "RPC connections made or accepted, hello exchanged.");
COUNTER(rpc_tcp_lost, "RPC connections that broke.");
COUNTER(rpc_tcp_overload, "Frames refused because too many wait to be written to a peer.");

enum {
    READ_BYTES = 64 * 1024,   /* Read at once; more goes straight to where it belongs. */
    TLS_DIRECT_BYTES = 1024,  /* The same with TLS, which has a buffer of its own. */
    SCRATCH_KEEP = 256 * 1024 /* A larger head's memory is given back. */
};

struct out_frame {
    struct out_frame *next;
    uint8_t *head; /* Behind the parts. */
    size_t head_size, bytes;
    uint32_t parts_count;
    uint8_t tail[8];
    struct buf_part parts[];
};

struct link {
    struct rpc_tcp *tcp;
    struct conn *conn;
    struct rpc_credential credential;
    uint32_t node;
    uint32_t refs;
    bool closed;
    struct out_frame *first, *last;
    uint32_t frames;
    size_t bytes;
    struct waitq writer;
    /* The reader's. */
    uint8_t *input, *scratch;
    size_t at, end, scratch_size;
};

/* --- Links --- */

static struct link *link_new(struct rpc_tcp *tcp, struct conn *conn, uint32_t node)
{
    struct link *link = calloc(1, sizeof *link);

    if (!link)
        return NULL;
    *link = (struct link){.tcp = tcp, .conn = conn, .node = node, .refs = 1};
    link->input = malloc(READ_BYTES);
    if (!link->input) {
        free(link);
        return NULL;
    }
    return link;
}

static struct out_frame *frame_pop(struct link *link)
{
    struct out_frame *frame = link->first;

    link->first = frame->next;
    if (!link->first)
        link->last = NULL;
    link->frames--;
    link->bytes -= frame->bytes;
    return frame;
}

static void frame_free(struct out_frame *frame)
{
    for (uint32_t i = 0; i < frame->parts_count; i++)
        buf_unref(frame->parts[i].buf);
    free(frame);
}

static void link_unref(struct link *link)
{
    if (--link->refs > 0)
        return;
    while (link->first)
        frame_free(frame_pop(link));
    conn_free(link->conn);
    free(link->input);
    free(link->scratch);
    free(link);
}

void tcp_link_shut(struct link *link)
{
    if (link->closed)
        return;
    link->closed = true;
    conn_shutdown(link->conn);
    waitq_wake_all(&link->writer);
}

int tcp_link_push(struct link *link, const struct rpc_frame *frame)
{
    size_t parts_bytes = frame->parts_count * sizeof(struct buf_part);
    struct out_frame *out;

    if (link->frames >= RPC_TCP_QUEUE_FRAMES || link->bytes >= RPC_TCP_QUEUE_BYTES) {
        counter_inc(rpc_tcp_overload);
        return -E_OVERLOAD;
    }
    out = malloc(sizeof *out + parts_bytes + frame->head.size);
    if (!out)
        return -ENOMEM;
    *out = (struct out_frame){.head_size = frame->head.size, .parts_count = frame->parts_count};
    out->head = (uint8_t *)out->parts + parts_bytes;
    memcpy(out->head, frame->head.data, frame->head.size);
    out->bytes = frame->head.size + sizeof out->tail;
    for (uint32_t i = 0; i < frame->parts_count; i++) {
        out->parts[i] = frame->parts[i];
        buf_ref(out->parts[i].buf);
        out->bytes += out->parts[i].size;
    }
    put_u64le(out->tail, frame->tail);
    if (link->last)
        link->last->next = out;
    else
        link->first = out;
    link->last = out;
    link->frames++;
    link->bytes += out->bytes;
    waitq_wake_one(&link->writer);
    return 0;
}

/* --- Writing --- */

static int frame_iov(const struct out_frame *frame, struct iovec *iov)
{
    int n = 0;

    iov[n++] = (struct iovec){frame->head, frame->head_size};
    for (uint32_t i = 0; i < frame->parts_count; i++)
        iov[n++] = (struct iovec){frame->parts[i].buf->data + frame->parts[i].offset, frame->parts[i].size};
    iov[n++] = (struct iovec){(void *)(uintptr_t)frame->tail, sizeof frame->tail};
    return n;
}

/* Writes as many queued frames as go into one call. */
static WAITS int write_some(struct link *link)
{
    enum { IOV_MAX_ = ENV_IOV_MAX, FRAME_IOV_MAX = RPC_PARTS_MAX + 2 };
    struct iovec iov[IOV_MAX_];
    struct out_frame *batch[IOV_MAX_];
    int n = 0, count = 0, rc;

    do {
        batch[count] = frame_pop(link);
        n += frame_iov(batch[count], iov + n);
        count++;
    } while (link->first && n + FRAME_IOV_MAX <= IOV_MAX_);
    rc = conn_write_patiently(link->conn, iov, n, RPC_TCP_WRITE_MS * NS_PER_MS);
    for (int i = 0; i < count; i++)
        frame_free(batch[i]);
    return rc;
}

static int push_ping(struct link *link)
{
    struct rpc_header header = {
        .kind = RPC_PING,
        .from = rpc_node(link->tcp->rpc),
        .to = link->node,
        .cluster_id = link->tcp->cluster_id,
    };
    struct rpc_frame frame;
    uint8_t *memory;
    int rc = rpc_frame_pack(&header, SLICE_NONE, NULL, &frame, &memory);

    if (rc < 0)
        return rc;
    rc = tcp_link_push(link, &frame);
    free(memory);
    return rc;
}

static WAITS void writer_task(void *arg)
{
    struct link *link = arg;
    struct rpc_tcp *tcp = link->tcp;
    struct tcp_task self;
    int rc = 0;

    tcp_task_enter(tcp, &self);
    task_set_trace("");
    task_set_flow(FLOW_SYSTEM);
    while (rc == 0 && !link->closed) {
        if (link->first) {
            rc = write_some(link);
            continue;
        }
        rc = waitq_wait(&link->writer, tcp_in_ms(tcp, RPC_TCP_PING_MS));
        if (rc == -ETIMEDOUT)
            rc = link->first ? 0 : push_ping(link);
    }
    tcp_link_shut(link);
    link_unref(link);
    tcp_task_leave(tcp, &self);
}

/* --- Reading --- */

static WAITS int read_exact(struct link *link, void *data, size_t size)
{
    uint8_t *to = data;

    while (size > 0) {
        int64_t deadline = tcp_in_ms(link->tcp, RPC_TCP_SILENCE_MS);
        size_t have = link->end - link->at, n;
        int rc;

        if (have > 0) {
            n = have < size ? have : size;
            memcpy(to, link->input + link->at, n);
            link->at += n;
            to += n;
            size -= n;
            continue;
        }
        if (size >= READ_BYTES || (size >= TLS_DIRECT_BYTES && conn_is_tls(link->conn))) {
            rc = conn_read(link->conn, to, size, deadline, &n);
            if (rc == 0) {
                to += n;
                size -= n;
            }
        } else {
            rc = conn_read(link->conn, link->input, READ_BYTES, deadline, &n);
            link->at = 0;
            link->end = rc == 0 ? n : 0;
        }
        if (rc == 0 && n == 0)
            return -E_CLOSED;
        if (rc < 0)
            return rc;
    }
    return 0;
}

static int scratch_reserve(struct link *link, size_t size)
{
    uint8_t *bigger;

    if (size <= link->scratch_size && (link->scratch_size <= SCRATCH_KEEP || size > SCRATCH_KEEP))
        return 0;
    size = size < 4096 ? 4096 : size;
    bigger = realloc(link->scratch, size);
    if (!bigger)
        return -ENOMEM;
    link->scratch = bigger;
    link->scratch_size = size;
    return 0;
}

static WAITS int read_frame(struct link *link)
{
    uint8_t header[RPC_FRAME_HEADER_BYTES], tail[8];
    struct buf_part parts[RPC_PAYLOAD_MAX / BUF_SIZE_MAX + 1];
    uint32_t count = 0;
    size_t head_size, payload_size;
    int rc = read_exact(link, header, sizeof header);

    if (rc == 0)
        rc = rpc_frame_sizes(slice_of(header, sizeof header), &head_size, &payload_size);
    if (rc == 0)
        rc = scratch_reserve(link, sizeof header + head_size);
    if (rc)
        return rc;
    memcpy(link->scratch, header, sizeof header);
    rc = read_exact(link, link->scratch + sizeof header, head_size);
    while (rc == 0 && payload_size > 0) {
        size_t n = payload_size < BUF_SIZE_MAX ? payload_size : BUF_SIZE_MAX;
        struct buf *buf = buf_new(n);

        if (!buf) {
            rc = -ENOMEM;
            break;
        }
        parts[count++] = (struct buf_part){.buf = buf, .size = (uint32_t)n};
        rc = read_exact(link, buf->data, n);
        payload_size -= n;
    }
    if (rc == 0)
        rc = read_exact(link, tail, sizeof tail);
    if (rc == 0 && !link->tcp->closed)
        rc =
            rpc_deliver_as(link->tcp->rpc, link->node, &link->credential,
                           slice_of(link->scratch, sizeof header + head_size), parts, count, get_u64le(tail));
    for (uint32_t i = 0; i < count; i++)
        buf_unref(parts[i].buf);
    return rc;
}

/* Serves an established link until it breaks; takes over the conn. */
WAITS int tcp_link_run(struct tcp_peer *peer, struct conn *conn, const struct rpc_credential *credential,
                       bool made)
{
    struct rpc_tcp *tcp = peer->tcp;
    struct link *link = link_new(tcp, conn, peer->node), **place = made ? &peer->made : &peer->accepted;
    bool lane = peer->lane || tcp->lane; /* The node's main connections tell of its coming and going. */
    int rc;

    if (!link) {
        conn_free(conn);
        return -ENOMEM;
    }
    link->credential = *credential;
    link->credential.lane = peer->lane;
    rc = tcp_spawn(tcp, "rpc-write", writer_task, link);
    if (rc < 0) {
        link_unref(link);
        return rc;
    }
    link->refs++;
    if (*place)
        tcp_link_shut(*place); /* The peer connected anew before we saw the old connection break. */
    *place = link;
    counter_inc(rpc_tcp_connected);
    if (!lane)
        log_info("rpc.connected", "node=%u by=%s", peer->node, made ? "us" : "peer");
    while (rc == 0 && !link->closed)
        rc = read_frame(link);
    tcp_link_shut(link);
    if (*place == link)
        *place = NULL;
    counter_inc(rpc_tcp_lost);
    if (!tcp->closed && !peer->lane) { /* No call of ours goes by a lane that the peer opened. */
        if (!task_cancelled() && !lane)
            log_warn("rpc.lost", "node=%u by=%s code=%s", peer->node, made ? "us" : "peer", error_name(rc));
        rpc_peer_lost(tcp->rpc, peer->node);
    }
    link_unref(link);
    return rc;
}
