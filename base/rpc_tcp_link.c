/* base/rpc_tcp_link.c - frames over one established connection.
 *
 * One task reads and one writes. They share the link; the last one frees it.
 *
 * Links come in pairs, so that interactive frames never wait behind bulk bytes. A request may take one link and
 * its reply the other. So both close when one breaks, and the calls fail as they would on one connection. */
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/schedule/conn_bulk.h"
#include "base/schedule/conn_window.h"
#include "base/conn_members.h"
#include "base/conn_paced.h"
#include "base/conn_tcp.h"
#include "base/counter.h"
#include "base/schedule/flow_usage.h"
#include "base/log.h"
#include "base/rpc_congestion.h"
#include "base/rpc_order.h"
#include "base/rpc_tcp_private.h"

COUNTER(rpc_tcp_connected, "RPC connections made or accepted, hello exchanged.");
COUNTER(rpc_tcp_lost, "RPC connections that broke.");
COUNTER(rpc_tcp_overload, "Frames refused because too many wait to be written to a peer.");
COUNTER(rpc_tcp_expired, "Requests dropped because their deadline passed before they could be written.");

enum {
    READ_BYTES = 64 * 1024,    /* Read at once; more goes straight to where it belongs. */
    TLS_DIRECT_BYTES = 1024,   /* The same with TLS, which has a buffer of its own. */
    STEP_BYTES = 128 * 1024,   /* Of a batch of frames, and the least between two turns of a bulk reader. */
    UNSENT_BYTES = 256 * 1024, /* In the kernel, where frames can no longer overtake each other. */
    TELL_MS = 500,
    SCRATCH_KEEP = 256 * 1024 /* A larger head's memory is given back. */
};

struct out_frame {
    struct fair_item turn; /* First. */
    struct flow flow;
    int64_t queued_at, deadline;
    uint8_t *head; /* Behind the parts. */
    size_t head_size;
    uint32_t bytes;
    uint32_t parts_count;
    uint8_t tail[8];
    struct buf_part parts[];
};

struct link {
    struct rpc_tcp *tcp;
    struct conn *conn; /* NULL while a bulk link waits for its connection. */
    struct link *twin; /* The other link of the pair. NULL once closed. */
    uint64_t pair_id;
    struct rpc_credential credential;
    uint32_t node, release;
    uint32_t refs;
    bool closed, bulk;
    int bulk_error; /* Why the twin broke, for the log. */
    struct waitq writer;
    int unsent_max; /* As last set for a bulk write. */
    /* The reader's. */
    uint8_t *input, *scratch;
    size_t at, end, scratch_size;
    int64_t
        tell_at; /* When it may next tell the peer that the link is shared (bulk), or full (interactive). */
    size_t step_read; /* Bytes since it last yielded. */
    /* What waits to be written. */
    struct rpc_quota frames, bytes;
    struct fair_queue queue;
};

/* --- Links --- */

static struct link *link_new(const struct tcp_peer *peer, uint64_t pair_id, bool bulk)
{
    struct link *link = calloc(1, sizeof *link);

    if (!link)
        return NULL;
    *link = (struct link){.tcp = peer->tcp,
                          .pair_id = pair_id,
                          .credential.lane = peer->lane,
                          .node = peer->node,
                          .release = peer->release,
                          .refs = 1,
                          .bulk = bulk};
    link->input = malloc(READ_BYTES);
    if (!link->input) {
        free(link);
        return NULL;
    }
    return link;
}

static struct out_frame *frame_pop(struct link *link)
{
    struct out_frame *frame = (struct out_frame *)fair_queue_pop(&link->queue);

    rpc_quota_give(&link->frames, frame->flow, 1);
    rpc_quota_give(&link->bytes, frame->flow, frame->bytes);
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
    if (!link || --link->refs > 0)
        return;
    while (link->queue.count > 0)
        frame_free(frame_pop(link));
    conn_free(link->conn);
    free(link->input);
    free(link->scratch);
    free(link);
}

static void shut_one(struct link *link)
{
    link->closed = true;
    link->twin = NULL;
    if (link->conn)
        conn_shutdown(link->conn);
    waitq_wake_all(&link->writer);
}

void tcp_link_shut(struct link *link)
{
    if (link->twin)
        shut_one(link->twin);
    shut_one(link);
}

static int queue_frame(struct link *link, const struct rpc_frame *frame)
{
    size_t parts_bytes = frame->parts_count * sizeof(struct buf_part);
    struct out_frame *out;

    if (!rpc_quota_admits(&link->frames, frame->flow, RPC_TCP_QUEUE_FRAMES) ||
        !rpc_quota_admits(&link->bytes, frame->flow, RPC_TCP_QUEUE_BYTES)) {
        counter_inc(rpc_tcp_overload);
        return -E_OVERLOAD;
    }
    out = malloc(sizeof *out + parts_bytes + frame->head.size);
    if (!out)
        return -ENOMEM;
    *out = (struct out_frame){.flow = frame->flow,
                              .queued_at = env_now(link->tcp->env),
                              .deadline = frame->deadline,
                              .bytes = rpc_frame_bytes(frame),
                              .head_size = frame->head.size,
                              .parts_count = frame->parts_count};
    out->head = (uint8_t *)out->parts + parts_bytes;
    memcpy(out->head, frame->head.data, frame->head.size);
    for (uint32_t i = 0; i < frame->parts_count; i++) {
        out->parts[i] = frame->parts[i];
        buf_ref(out->parts[i].buf);
    }
    put_u64le(out->tail, frame->tail);
    fair_queue_push(&link->queue, &out->turn, link->bulk ? rpc_frame_turn(frame) : out->flow, out->bytes);
    rpc_quota_take(&link->frames, out->flow, 1);
    rpc_quota_take(&link->bytes, out->flow, out->bytes);
    waitq_wake_one(&link->writer);
    return 0;
}

int tcp_link_push(struct link *link, const struct rpc_frame *frame)
{
    assert(!link->bulk);
    return queue_frame(link->twin && rpc_frame_is_bulk(frame) ? link->twin : link, frame);
}

static void enter_link_task(struct link *link, struct tcp_task *self)
{
    tcp_task_enter(link->tcp, self);
    task_set_trace("");
    task_set_flow((struct flow){.flow_class = link->bulk ? FLOW_BULK : FLOW_INTERACTIVE});
}

static void leave_link_task(struct link *link, struct tcp_task *self)
{
    struct rpc_tcp *tcp = link->tcp;

    tcp_link_shut(link);
    link_unref(link);
    tcp_task_leave(tcp, self);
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

static void count_departure(struct link *link, const struct out_frame *frame, int64_t now)
{
    size_t payload = frame->bytes - frame->head_size - sizeof frame->tail;

    flow_usage_add(link->tcp->env, FLOW_LINK, frame->flow, frame->bytes, now - frame->queued_at);
    conn_note_flow(link->conn, frame->flow, payload);
}

static WAITS int write_bulk(struct link *link, struct flow flow, const struct iovec *iov, int count)
{
    int unsent_max = 2 * (int)conn_bulk_step_bytes(link->conn);

    /* Frames of a heavier class may wait behind these. */
    for (enum flow_class waiting = 0; waiting < FLOW_CLASSES; waiting++) {
        const struct out_frame *next = (struct out_frame *)fair_queue_peek(&link->queue, 1U << waiting);

        if (next && fair_class_weight(waiting) > fair_class_weight(flow.flow_class) &&
            waiting != FLOW_INTERACTIVE)
            flow = next->flow;
    }
    if (unsent_max != link->unsent_max)
        conn_limit_unsent(link->conn, unsent_max);
    link->unsent_max = unsent_max;
    return conn_write_bulk(link->conn, link->node, flow, iov, count, RPC_TCP_WRITE_MS * NS_PER_MS);
}

/* Writes the frames whose turn it is. The batch is short, since no later frame can overtake it. */
static WAITS int write_some(struct link *link)
{
    enum { IOV_MAX_ = ENV_IOV_MAX, FRAME_IOV_MAX = RPC_PARTS_MAX + 2 };
    struct iovec iov[IOV_MAX_];
    struct out_frame *batch[IOV_MAX_];
    int n = 0, count = 0, rc;
    size_t bytes = 0;
    int64_t now = env_now(link->tcp->env);

    do {
        struct out_frame *frame = frame_pop(link);

        /* The frame states the time that was left when it was queued, so the peer would still run it. */
        if (now >= frame->deadline) {
            counter_inc(rpc_tcp_expired);
            frame_free(frame);
            continue;
        }
        count_departure(link, frame, now);
        n += frame_iov(frame, iov + n);
        bytes += frame->bytes;
        batch[count++] = frame;
    } while (link->queue.count > 0 && bytes < STEP_BYTES && n + FRAME_IOV_MAX <= IOV_MAX_);
    if (link->bulk && count > 0)
        rc = write_bulk(link, batch[count - 1]->flow, iov, n);
    else
        rc = conn_write_patiently(link->conn, iov, n, RPC_TCP_WRITE_MS * NS_PER_MS);
    for (int i = 0; i < count; i++)
        frame_free(batch[i]);
    return rc;
}

static int push_ping(struct link *link, uint64_t flags)
{
    struct rpc_header header = {
        .kind = RPC_PING,
        .epoch = flags,
        .from = rpc_node(link->tcp->rpc),
        .to = link->node,
        .cluster_id = link->tcp->cluster_id,
    };
    struct rpc_frame frame;
    uint8_t *memory;
    int rc = rpc_frame_pack(&header, SLICE_NONE, NULL, &frame, &memory);

    if (rc < 0)
        return rc;
    rc = queue_frame(link, &frame);
    free(memory);
    return rc;
}

/* Neither node may blame a drive for the link's queue. */
static void tell_of_full_link(struct link *link)
{
    int64_t now = env_now(link->tcp->env);

    if (link->bulk || now < link->tell_at || !conn_window_link_is_full(now))
        return;
    rpc_note_congestion(link->tcp->rpc);
    if (push_ping(link, RPC_PING_LINK_FULL) == 0)
        link->tell_at = now + TELL_MS * NS_PER_MS;
}

static WAITS void writer_task(void *arg)
{
    struct link *link = arg;
    struct rpc_tcp *tcp = link->tcp;
    struct tcp_task self;
    int rc = 0;

    enter_link_task(link, &self);
    while (rc == 0 && !link->closed) {
        if (link->queue.count > 0) {
            tell_of_full_link(link);
            rc = write_some(link);
            continue;
        }
        rc = waitq_wait(&link->writer, tcp_in_ms(tcp, RPC_TCP_PING_MS));
        if (rc == -ETIMEDOUT)
            rc = link->queue.count > 0 ? 0 : push_ping(link, 0);
    }
    leave_link_task(link, &self);
}

/* --- Reading --- */

static WAITS int finish_bulk_read(struct link *link, size_t bytes)
{
    int64_t now = env_now(link->tcp->env);

    /* The sender cannot see what other nodes send over this node's link. */
    if (now >= link->tell_at && link->twin && conn_link_is_shared(link->conn) &&
        push_ping(link->twin, RPC_PING_LINK_SHARED) == 0)
        link->tell_at = now + TELL_MS * NS_PER_MS;
    link->step_read += bytes;
    if (link->step_read < STEP_BYTES || link->step_read < conn_bulk_step_bytes(link->conn))
        return 0;
    link->step_read = 0;
    return task_yield();
}

static void observe_arrival(struct link *link, const struct rpc_header *header)
{
    if (header->kind == RPC_PING && (header->epoch & RPC_PING_LINK_FULL))
        rpc_note_congestion(link->tcp->rpc);
    if (header->kind != RPC_PING)
        conn_note_flow(link->conn, flow_of_transfer(header->flow, header->head_size + header->payload_size),
                       header->payload_size);
    else if ((header->epoch & RPC_PING_LINK_SHARED) && link->twin && link->twin->conn)
        conn_note_peer_link_shared(link->twin->conn);
}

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
        if (link->bulk && finish_bulk_read(link, n) != 0)
            return -ECANCELED;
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
    struct rpc_header about;
    int rc = read_exact(link, header, sizeof header);

    if (rc == 0 && link->release < tcp_cluster_version(link->tcp))
        rc = -E_CONFLICT; /* The peer said hello before this node had read the cluster's version. */
    if (rc == 0)
        rc = rpc_header_unpack(slice_of(header, sizeof header), &about);
    if (rc == 0)
        rc = scratch_reserve(link, sizeof header + about.head_size);
    if (rc)
        return rc;
    size_t head_size = about.head_size, payload_size = about.payload_size;
    observe_arrival(link, &about);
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

static WAITS int read_frames(struct link *link)
{
    int rc = 0;

    while (rc == 0 && !link->closed)
        rc = read_frame(link);
    return rc;
}

static WAITS void bulk_reader_task(void *arg)
{
    struct link *link = arg;
    struct tcp_task self;

    enter_link_task(link, &self);
    int rc = read_frames(link);
    if (link->twin)
        link->twin->bulk_error = rc;
    leave_link_task(link, &self);
}

/* --- The life of a pair --- */

static void spawn_or_shut(struct link *link, const char *name, task_fn fn)
{
    if (tcp_spawn(link->tcp, name, fn, link) == 0)
        link->refs++;
    else
        tcp_link_shut(link);
}

static void start_link(struct link *link, struct conn *conn, const struct rpc_credential *credential)
{
    uint32_t lane = link->credential.lane;

    link->conn = conn;
    link->credential = *credential;
    link->credential.lane = lane;
    conn_members_note_rpc(conn);
    conn_limit_unsent(conn, UNSENT_BYTES);
    spawn_or_shut(link, "rpc-write", writer_task);
    if (link->bulk)
        spawn_or_shut(link, "rpc-read", bulk_reader_task);
    else
        conn_raise_priority(conn);
}

void tcp_link_join(struct link *link, uint64_t pair_id, struct conn *conn,
                   const struct rpc_credential *credential)
{
    if (link && link->twin && link->pair_id == pair_id && !link->twin->conn)
        start_link(link->twin, conn, credential);
    else
        conn_free(conn);
}

WAITS int tcp_link_run(struct tcp_peer *peer, const struct tcp_pair *pair, bool made)
{
    struct rpc_tcp *tcp = peer->tcp;

    peer->release = pair->release;
    struct link *link = link_new(peer, pair->id, false), **place = made ? &peer->made : &peer->accepted;
    struct link *bulk = link_new(peer, pair->id, true);
    bool lane = peer->lane || tcp->lane; /* The node's main connections tell of its coming and going. */

    if (!link || !bulk) {
        link_unref(link);
        link_unref(bulk);
        conn_free(pair->conn);
        conn_free(pair->bulk_conn);
        return -ENOMEM;
    }
    link->twin = bulk;
    bulk->twin = link;
    start_link(link, pair->conn, &pair->credential);
    if (pair->bulk_conn)
        tcp_link_join(link, pair->id, pair->bulk_conn, &pair->bulk_credential);
    if (*place)
        tcp_link_shut(*place); /* The peer connected anew before we saw the old connection break. */
    *place = link;
    counter_inc(rpc_tcp_connected);
    if (!lane)
        log_info("rpc.connected", "node=%u by=%s", peer->node, made ? "us" : "peer");
    int rc = read_frames(link);
    if (link->bulk_error)
        rc = link->bulk_error;
    tcp_link_shut(link);
    if (*place == link)
        *place = NULL;
    counter_inc(rpc_tcp_lost);
    if (!tcp->closed && !peer->lane) { /* No call of ours goes by a lane that the peer opened. */
        if (!task_cancelled() && !lane)
            log_warn("rpc.lost", "node=%u by=%s code=%s", peer->node, made ? "us" : "peer", error_name(rc));
        rpc_peer_lost(tcp->rpc, peer->node);
    }
    link_unref(bulk);
    link_unref(link);
    return rc;
}
