/* proxy/block/disk/shared/shared.c - a user of a shared disk: finds the writer or becomes it, and sends it requests.
 *
 * The handle is a struct disk with only a head and a key. A writer in this process is called like any other. */
#include "proxy/block/disk/shared/shared.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/counter.h"
#include "proxy/block/disk/shared/shared_io.h"

COUNTER(disk_shared_forwarded, "Requests to shared disks that were sent to a writer in another process.");

enum {
    PROBE_AFTER_MS = 500, /* Without an answer: is the writer slow, or gone? */
    PROBE_MS = 1500,
    TRANSITION_MS = 20 * 1000, /* For a writer to finish opening or closing. */
    REQUEST_MS = 60 * 1000,
    RETRY_MS = 50
};

struct writer {
    uint32_t node;
    uint64_t epoch;
};

struct share {
    struct disk handle;
    struct disk_user user;
    struct writer writer; /* The user was admitted after this epoch began. */
    uint64_t spent;       /* Epochs up to this one get no more requests. */
    uint64_t unsure;      /* The last epoch that left a write unanswered. */
    struct disk *held;    /* Keeps the writer open, if it is in this process. */
    struct credit lock;   /* For a change of 'writer'. */
    uint64_t id, sequence;
};

static int64_t in_ms(const struct share *share, int64_t ms)
{
    return env_now(share->handle.service->env) + ms * NS_PER_MS;
}

/* --- Calls. --- */

/* Without 'io' it only asks whether the disk is open. NULL: no memory. */
static struct rpc_message *message_new(struct share *share, uint64_t epoch, const Rs__DiskIo *io,
                                       struct buf *data)
{
    struct body {
        Rs__DiskAsk ask;
        Rs__DiskIo io;
        struct disk_id disk, since;
    };
    struct rpc_message *message = rpc_message_new();
    struct body *body = message ? arena_new(&message->arena, struct body) : NULL;

    if (!body)
        return rpc_message_unref(message);
    rs__disk_ask__init(&body->ask);
    body->disk = share->handle.id;
    body->ask.disk = (ProtobufCBinaryData){DISK_ID_BYTES, body->disk.bytes};
    message->head = &body->ask.base;
    body->ask.what = RS__DISK_ASK__WHAT__IO;
    body->ask.io = &body->io;
    body->io = *io;
    body->io.epoch = epoch;
    body->io.sender = share->id;
    body->io.sequence = shared_changes(io) ? ++share->sequence : 0;
    if (io->since.len)
        body->io.since.data = memcpy(body->since.bytes, io->since.data, DISK_ID_BYTES);
    if (data && rpc_message_add(message, data, 0, (uint32_t)io->size))
        return rpc_message_unref(message);
    return message;
}

/* Asks the writer whether it has the disk open. Returns what shared_answer() does. */
WAITS static int probe(struct share *share, struct writer writer)
{
    const Rs__DiskIo io = RS__DISK_IO__INIT;
    struct rpc_message *message = message_new(share, writer.epoch, &io, NULL);

    if (!message)
        return -ENOMEM;
    int rc = rpc_call(share->handle.service->o.rpc, writer.node, METHOD_DISK_ASK, 0, message,
                      in_ms(share, PROBE_MS), NULL, NULL);
    rpc_message_unref(message);
    return rc;
}

WAITS static bool worth_waiting(struct share *share, struct writer writer)
{
    if (writer.epoch <= share->spent)
        return false;
    int rc = probe(share, writer);
    if (writer.node == share->handle.service->env->node_id)
        return rc != -E_FENCED; /* Opening it again here would be no faster. */
    return rc == 0 || rc == -EAGAIN;
}

/* NULL: the outcome is unknown, unless '*ret_no_room': this process had no room to send it. */
WAITS static struct rpc_message *call(struct share *share, struct writer writer, struct rpc_message *message,
                                      int64_t deadline, bool *ret_no_room)
{
    struct disk_service *s = share->handle.service;
    struct rpc_message *answer = NULL;
    const struct rpc_reply *reply;
    struct rpc_fan fan;
    int rc;

    if (writer.node != s->env->node_id)
        counter_inc(disk_shared_forwarded);
    rpc_fan_open(&fan, s->o.rpc, deadline);
    rpc_fan_send(&fan, 0, writer.node, METHOD_DISK_ASK, 0, message);
    do
        rc = rpc_fan_next(&fan, in_ms(share, PROBE_AFTER_MS), &reply);
    while (rc == -ETIMEDOUT && env_now(s->env) < deadline && worth_waiting(share, writer));
    if (rc == 0 && reply->code == 0 && reply->message && reply->message->head)
        answer = rpc_message_ref(reply->message);
    *ret_no_room = rc == 0 && reply->code == -E_OVERLOAD && !reply->sent;
    rpc_fan_close(&fan);
    return answer;
}

/* --- Finding the writer. --- */

/* Node 0: none, or this process. */
WAITS static int read_writer(struct share *share, int64_t deadline, struct writer *ret, struct error *err)
{
    struct disk_service *s = share->handle.service;
    struct disk_info info;
    int rc = disk_info(s, &share->handle.id, deadline, &info, err);

    if (rc)
        return rc == -E_FENCED ? -E_UNAVAILABLE : rc; /* Rows refuse a node whose clock strays. */
    *ret = (struct writer){info.owner == s->env->node_id ? 0 : info.owner, info.epoch};
    if (ret->node && s->o.node_of)
        ret->node = s->o.node_of(ret->node);
    return 0;
}

/* Makes this process the writer. -EAGAIN: another was faster. */
WAITS static int take_over(struct share *share, int64_t deadline, struct writer *ret, struct error *err)
{
    struct disk_service *s = share->handle.service;
    struct disk *local = disk_find_local(s, &share->handle.id, NULL), *next = NULL;

    if (local && local->state == DISK_OPEN && local->head.epoch <= share->spent)
        disk_fail(local, -E_FENCED, "its users need a new epoch");
    int rc = disk_open(s, &share->handle.id, NULL, 0, deadline, &next, err);
    if (rc)
        return rc == -E_FENCED ? -EAGAIN : rc;
    next->has_shares = true;
    *ret = (struct writer){s->env->node_id, next->head.epoch};
    disk_close(share->held);
    share->held = next;
    return ret->epoch > share->spent ? 0 : -EAGAIN;
}

WAITS static int find_writer(struct share *share, bool patient, int64_t deadline, struct writer *ret,
                             struct error *err)
{
    struct writer now;
    int rc = read_writer(share, deadline, ret, err);

    if (rc)
        return rc;
    /* The writer that this user has just given up on gets no second wait. */
    if (ret->node && ret->epoch != share->writer.epoch) {
        rc = probe(share, *ret);
        if (rc == -EAGAIN && patient)
            return rc;
        if (rc == 0 && ret->epoch > share->spent) {
            share->held = disk_close(share->held);
            return 0;
        }
    }
    rc = share->user.admit(share->user.ctx, err); /* A user that has lost the disk deposes nobody. */
    if (rc == 0)
        rc = read_writer(share, deadline, &now, err);
    if (rc)
        return rc;
    return now.epoch == ret->epoch ? take_over(share, deadline, ret, err) : -EAGAIN;
}

/* Until share->writer is of an epoch that is not spent. */
WAITS static int follow_writer(struct share *share, int64_t deadline, struct error *err)
{
    int rc = credit_take(&share->lock, 1, deadline);
    int64_t patience = in_ms(share, TRANSITION_MS);

    if (rc)
        return rc;
    while (rc == 0 && share->writer.epoch <= share->spent) {
        struct writer writer = {0};

        rc = find_writer(share, in_ms(share, 0) < patience, deadline, &writer, err);
        /* In this order: a user's replacement begins an epoch after the user has lost its admission. */
        if (rc == 0)
            rc = share->user.admit(share->user.ctx, err);
        if (rc == 0)
            share->writer = writer;
        if (rc == -EAGAIN && in_ms(share, 0) < deadline)
            rc = task_sleep(RETRY_MS * NS_PER_MS);
    }
    credit_give(&share->lock, 1);
    return rc;
}

/* --- Requests. --- */

/* '*ret_reply' is the caller's, also after an error. */
WAITS static int request(struct share *share, const Rs__DiskIo *io, struct buf *data,
                         struct rpc_message **ret_reply, struct error *err)
{
    int64_t deadline = in_ms(share, REQUEST_MS);
    bool unsure = false;
    int rc;

    *ret_reply = NULL;
    do {
        rc = follow_writer(share, deadline, err);
        if (rc == -E_FENCED || rc == -ENOENT || rc == -ECANCELED)
            break;
        if (rc)
            continue;
        struct writer writer = share->writer;
        struct rpc_message *message = message_new(share, writer.epoch, io, data);
        if (!message)
            continue;
        bool no_room;
        *ret_reply = call(share, writer, message, deadline, &no_room);
        rpc_message_unref(message);
        if (no_room)
            continue;
        if (*ret_reply) {
            rc = ((const Rs__DiskTold *)(*ret_reply)->head)->error;
            return rc ? error_set(err, rc, "the disk's writer: %s", error_text(rc)) : 0;
        }
        /* It may still be on its way. Only a later epoch makes it harmless. */
        share->spent = MAX(share->spent, writer.epoch);
        unsure = shared_changes(io);
        if (unsure)
            share->unsure = MAX(share->unsure, writer.epoch);
    } while (in_ms(share, RETRY_MS) < deadline && task_sleep(RETRY_MS * NS_PER_MS) == 0);
    if (unsure || task_cancelled())
        return error_set(err, -ECANCELED, "the outcome of the request is not known");
    return rc ? rc : error_set(err, -E_UNAVAILABLE, "the disk's writer does not answer");
}

static Rs__DiskIo io_of(Rs__DiskIo__Op op, uint64_t offset, uint64_t size)
{
    Rs__DiskIo io = RS__DISK_IO__INIT;

    io.op = op;
    io.offset = offset;
    io.size = size;
    return io;
}

static uint32_t piece_of(uint64_t left)
{
    return left < SHARED_IO_BYTES ? (uint32_t)left : SHARED_IO_BYTES;
}

int shared_read(struct disk *handle, uint64_t offset, uint32_t size, struct arena *arena,
                struct buf_part **ret_parts, uint32_t *ret_count, struct error *err)
{
    size_t pieces = size / SHARED_IO_BYTES + 1;
    struct buf_part *parts = arena_array(arena, struct buf_part, pieces * RPC_PARTS_MAX);
    uint32_t count = 0;
    int rc = parts ? 0 : -ENOMEM;

    for (uint32_t at = 0; at < size && rc == 0; at += SHARED_IO_BYTES) {
        Rs__DiskIo io = io_of(RS__DISK_IO__OP__READ, offset + at, piece_of(size - at));
        struct rpc_message *reply;

        rc = request(handle->share, &io, NULL, &reply, err);
        if (rc == 0 && (!reply || reply->payload_bytes != io.size))
            rc = -E_CORRUPT;
        for (uint32_t i = 0; rc == 0 && i < reply->parts_count; i++) {
            parts[count] = reply->parts[i];
            buf_ref(parts[count++].buf);
        }
        rpc_message_unref(reply);
    }
    while (rc && count > 0)
        buf_unref(parts[--count].buf);
    *ret_parts = parts;
    *ret_count = count;
    return rc;
}

int shared_write(struct disk *handle, uint64_t offset, uint64_t size, struct cursor *data, struct error *err)
{
    int rc = 0;

    for (uint64_t at = 0; at < size && rc == 0; at += SHARED_IO_BYTES) {
        Rs__DiskIo io = io_of(RS__DISK_IO__OP__WRITE, offset + at, piece_of(size - at));
        struct buf *piece = buf_new(io.size);
        struct rpc_message *reply;

        if (!piece)
            return error_set(err, -ENOMEM, "no memory for a write");
        cursor_take(data, piece->data, (uint32_t)io.size);
        rc = request(handle->share, &io, piece, &reply, err);
        rpc_message_unref(reply);
        buf_unref(piece);
    }
    return rc;
}

int shared_zero(struct disk *handle, uint64_t offset, uint64_t size, bool keep_allocated, struct error *err)
{
    Rs__DiskIo io = io_of(RS__DISK_IO__OP__ZERO, offset, size);
    struct rpc_message *reply;

    io.keep_allocated = keep_allocated;
    int rc = request(handle->share, &io, NULL, &reply, err);
    rpc_message_unref(reply);
    return rc;
}

int shared_extents(struct disk *handle, const struct disk_id *since, uint64_t offset, uint64_t size,
                   struct disk_extent *ret_extents, uint32_t max, uint32_t *ret_count, struct error *err)
{
    Rs__DiskIo io = io_of(RS__DISK_IO__OP__EXTENTS, offset, size);
    struct rpc_message *reply;

    io.extents = max < SHARED_EXTENTS_MAX ? max : SHARED_EXTENTS_MAX;
    if (since)
        io.since = (ProtobufCBinaryData){DISK_ID_BYTES, (uint8_t *)(uintptr_t)since->bytes};
    int rc = request(handle->share, &io, NULL, &reply, err);
    const Rs__DiskTold *told = rc == 0 && reply ? (const Rs__DiskTold *)reply->head : NULL;
    *ret_count = 0;
    for (size_t i = 0; told && i < told->n_extents && i < max; i++) {
        uint32_t flags = (uint32_t)(told->extents[i] % DISK_SECTOR);

        ret_extents[(*ret_count)++] = (struct disk_extent){told->extents[i] - flags, flags};
    }
    rpc_message_unref(reply);
    return rc;
}

/* --- Opening and closing. --- */

WAITS static int open_here(struct disk_service *s, const struct disk_id *id, const struct disk_user *user,
                           int64_t deadline, struct disk **ret_disk, struct error *err)
{
    struct disk_info info;
    int rc = disk_info(s, id, deadline, &info, err);

    assert(user->admit);
    if (rc)
        return rc;
    struct share *share = calloc(1, sizeof *share);
    if (!share)
        return error_set(err, -ENOMEM, "no memory for a disk");
    share->handle.share = share;
    share->handle.service = s;
    share->handle.id = *id;
    share->handle.read_only = user->read_only;
    share->handle.head = (struct head){.view.size = info.size, .key = info.key};
    share->handle.size = info.size;
    share->handle.encrypted = info.key.size > 0;
    share->user = *user;
    share->id = env_random64(s->env);
    /* It may replace a connection with writes on their way, or a guest that still runs. */
    share->spent = user->read_only ? 0 : info.epoch;
    credit_init(&share->lock, 1, UINT32_MAX);
    rc = follow_writer(share, deadline, err);
    if (rc)
        shared_close(&share->handle);
    else
        *ret_disk = &share->handle;
    return rc;
}

int disk_open_shared(struct disk_service *s, const struct disk_id *id, const struct disk_user *user,
                     int64_t deadline, struct disk **ret_disk, struct error *err)
{
    struct disk_service *home = disk_service_for(s, id);
    struct task_visit visit;

    task_visit(&visit, home->env);
    int rc = open_here(home, id, user, deadline, ret_disk, err);
    task_visit_end(&visit);
    return rc;
}

void shared_close(struct disk *handle)
{
    struct share *share = handle->share;
    int64_t deadline = in_ms(share, CALL_MS);
    struct writer writer = {0};

    /* A write that was given up must not surprise those who stay. */
    if (share->unsure && read_writer(share, deadline, &writer, NULL) == 0 && writer.epoch == share->unsure)
        take_over(share, deadline, &writer, NULL);
    disk_close(share->held);
    explicit_bzero(&handle->key, sizeof handle->key);
    free(share);
}
