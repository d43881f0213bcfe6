/* proxy/block/disk/shared/shared_writer.c - the writer of a shared disk serves the requests of all its users. */
#include <stdlib.h>

#include "proxy/block/disk/shared/shared_io.h"

enum { SENDERS_MAX = 1024, SENDER_WINDOW = 256 };

struct shared_sender {
    uint64_t id;
    uint64_t last[SENDER_WINDOW]; /* The highest sequence number seen, by its remainder. */
};

int shared_confirm(struct disk *disk, int64_t deadline, struct error *err)
{
    uint64_t begun = disk->confirms_begun;
    int rc = credit_take(&disk->confirm_lock, 1, deadline);

    if (rc)
        return rc;
    if (!disk->failed && disk->confirmed <= begun) { /* One look serves all who came before it began. */
        uint64_t number = ++disk->confirms_begun;

        rc = disk_look_at_epoch(disk, deadline, err);
        if (rc == 0)
            disk->confirmed = number;
    }
    credit_give(&disk->confirm_lock, 1);
    return disk->failed ? -E_FENCED : rc;
}

/* The network may bring a write again after it was acknowledged and overwritten. */
static int refuse_duplicate(struct disk *disk, const Rs__DiskIo *io)
{
    uint32_t i = 0;

    while (i < disk->sender_count && disk->senders[i].id != io->sender)
        i++;
    if (i == SENDERS_MAX)
        return -E_LIMIT;
    if (i == disk->sender_count) {
        struct shared_sender *more = realloc(disk->senders, (i + 1) * sizeof *more);

        if (!more)
            return -ENOMEM;
        disk->senders = more;
        more[disk->sender_count++] = (struct shared_sender){.id = io->sender};
    }
    uint64_t *last = &disk->senders[i].last[io->sequence % SENDER_WINDOW];
    if (io->sequence <= *last)
        return -EALREADY;
    *last = io->sequence;
    return 0;
}

WAITS static int run_read(struct disk *disk, const Rs__DiskIo *io, struct rpc_message *reply,
                          struct error *err)
{
    uint32_t size = (uint32_t)io->size, count;
    struct buf_part *parts;

    if (io->size > SHARED_IO_BYTES)
        return -EINVAL;
    int rc = disk_read_stored(disk, io->offset, size, &reply->arena, &parts, &count, err);
    if (rc)
        return rc;
    struct buf *whole = buf_new(size); /* There may be more parts than a message can have. */
    if (whole)
        cursor_take(&(struct cursor){.part = parts}, whole->data, size);
    rc = whole ? rpc_message_add(reply, whole, 0, size) : -ENOMEM;
    buf_unref(whole);
    for (uint32_t i = 0; i < count; i++)
        buf_unref(parts[i].buf);
    return rc;
}

WAITS static int run_extents(struct disk *disk, const Rs__DiskIo *io, struct rpc_message *reply,
                             struct error *err)
{
    Rs__DiskTold *told = (Rs__DiskTold *)reply->head;
    struct disk_id since;
    uint32_t count = 0;

    if (io->extents == 0 || io->extents > SHARED_EXTENTS_MAX ||
        (io->since.len && io->since.len != DISK_ID_BYTES))
        return -EINVAL;
    if (io->since.len)
        memcpy(since.bytes, io->since.data, DISK_ID_BYTES);
    struct disk_extent *extents = arena_array(&reply->arena, struct disk_extent, io->extents);
    told->extents = arena_array(&reply->arena, uint64_t, io->extents);
    if (!extents || !told->extents)
        return -ENOMEM;
    int rc = disk_extents(disk, io->since.len ? &since : NULL, io->offset, io->size, extents, io->extents,
                          &count, err);
    for (uint32_t i = 0; i < count; i++)
        told->extents[told->n_extents++] = extents[i].size | extents[i].flags;
    return rc;
}

WAITS static int run(struct disk *disk, const Rs__DiskIo *io, const struct rpc_message *request,
                     struct rpc_message *reply, struct error *err)
{
    switch (io->op) {
    case RS__DISK_IO__OP__PROBE:
        return 0;
    case RS__DISK_IO__OP__READ:
        return run_read(disk, io, reply, err);
    case RS__DISK_IO__OP__WRITE:
        return disk_write_stored(disk, io->offset, request->payload_bytes, request->parts, err);
    case RS__DISK_IO__OP__ZERO:
        return disk_zero(disk, io->offset, io->size, io->keep_allocated, err);
    case RS__DISK_IO__OP__EXTENTS:
        return run_extents(disk, io, reply, err);
    default:
        return -ENOSYS;
    }
}

int shared_answer(struct disk_service *s, const struct disk_id *id, const struct rpc_request *request,
                  struct rpc_message *reply, struct error *err)
{
    const Rs__DiskIo *io = ((const Rs__DiskAsk *)request->message->head)->io;
    struct disk *disk = disk_find_local(s, id, NULL);

    if (!io)
        return -E_SYNTAX;
    if (disk && disk->state != DISK_OPEN) {
        disk->wanted = disk->state == DISK_CLOSING;
        return -EAGAIN;
    }
    if (!disk || disk->head.epoch != io->epoch)
        return -E_FENCED;
    disk->handles++;
    /* The journals refuse a deposed writer's changes, but nothing would stop its reads. */
    int rc = shared_changes(io) ? refuse_duplicate(disk, io) : shared_confirm(disk, request->deadline, err);
    int error = rc ? 0 : run(disk, io, request->message, reply, err);
    if (error) /* A later writer may have deleted what it needed. */
        rc = error == -ECANCELED ? -E_UNAVAILABLE : shared_confirm(disk, request->deadline, err);
    ((Rs__DiskTold *)reply->head)->error = error;
    disk_close(disk);
    return rc;
}
