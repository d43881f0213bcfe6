/* proxy/block/api/reimage.c - the disk in an image into a volume that is there already: os-reimage (3.68), and servers that are rebuilt.
 *
 * It is copied, not cloned, so that the volume keeps its snapshots. Nobody can connect to the volume meanwhile (cinder_find()). */
#include <stdio.h>

#include "base/counter.h"
#include "base/progress.h"
#include "proxy/block/api/disk_copy.h"
#include "proxy/block/api/lazy_wait.h"
#include "proxy/block/api/overwrite.h"
#include "proxy/block/api/private.h"

COUNTER(volume_image_bytes, "Bytes of images that were copied into volumes.");

enum { NOTE_MS = 3000 };   /* Between two records of how far a copy is. */
enum { PIECE_BYTES = DISK_COPY_PIECE_BYTES, EXTENTS = 64, ARENA_BYTES = 16 * 1024 * 1024 };

/* --- What is wanted. --- */

int cinder_volume_reimage(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *v = cinder_volume_copy(call, &record);
    const char                 *reserved = rest_bool(call, "reimage_reserved", false) ? " reserved" : "", *image_id;
    struct rest_pairs           metadata;

    if (v == NULL)
        return call->status;
    if (!rest_is_word(call->inside ? "available error in-use" : rest_str(call, arena_printf(call->arena, "available error%s", reserved)), slice_str(v->status)))
        return rest_fail(call, 409, "Invalid volume: Volume %s status must be available or error%s, but current status is: %s.", v->id,
                         reserved[0] ? " or reserved" : "", v->status);
    if (lazy_refuse_awaited(call, 409, v->id) || cinder_image_source(call, rest_text(call, "image_id"), v->size, &image_id, &metadata))
        return call->status;
    cinder_status_begin(v, "downloading");
    v->job = RS__CINDER_JOB__CINDER_REIMAGE;
    v->request_id = rest_str(call, call->rq->trace);
    v->image_id = rest_str(call, image_id);
    SET_PAIRS(v, image_metadata, metadata);
    v->bootable = true;
    v->copied_pieces = 0;
    return cinder_image_check_encryption(call, v) ?: cinder_volume_put(call, record, v);
}

WAITS static int begin(struct cinder *cinder, const struct cinder_volume_want *want, struct error *err)
{
    json_t            *body = json_pack("{s:s}", "image_id", want->image_id);
    struct rest_inside inside = { .project = want->project, .user = want->user, .trace = want->trace, .param = want->id, .body = body };
    int                rc = rest_inside(&cinder->rest, &inside, cinder_volume_reimage, err);

    json_decref(body);
    return rc;
}

int cinder_volume_refill(struct cinder *cinder, const struct cinder_volume_want *want, int64_t deadline, struct error *err)
{
    struct mirror *mirror = &cinder->rest.mirror;
    bool           begun = false;

    for (;;) {
        const struct mirror_record *record = mirror_get(mirror, VOLUME, want->id);
        if (record == NULL)
            return error_set(err, -ENOENT, "Volume %s could not be found.", want->id);
        const Rs__CinderVolume *v = VOLUME_OF(record);
        bool                    failed = strcmp(v->status, "error") == 0;
        if (v->job == RS__CINDER_JOB__CINDER_REIMAGE) {
            if (waitq_wait(&mirror->moved, deadline))
                return task_cancelled() ? -ECANCELED : -EAGAIN;
            continue;
        }
        if (strcmp(v->image_id, want->image_id) == 0 && !failed)
            return 0;
        if (begun)
            return error_set(err, -EINVAL, "Volume %s did not get the image %s: its status is %s.", want->id, want->image_id, v->status);
        int rc = lazy_is_awaited(cinder, want->id) ? -EAGAIN : begin(cinder, want, err);
        if (rc)
            return rc;
        begun = true;
    }
}

/* --- The agent's part. --- */

WAITS static int copy_piece(struct disk *from, struct disk *to, uint64_t offset, uint32_t size, struct arena *arena, struct error *err)
{
    struct buf_part *parts;
    uint32_t         count;
    int              rc = disk_read(from, offset, size, arena, &parts, &count, err);

    if (rc)
        return rc;
    rc = disk_write(to, offset, parts, count, err);
    for (uint32_t i = 0; i < count; i++)
        buf_unref(parts[i].buf);
    arena_reset(arena);
    return rc;
}

WAITS static int copy_extent(struct disk *from, struct disk *to, uint64_t offset, const struct disk_extent *e,
                             const struct backup_watch *watch, struct disk_gather **io_gather, struct arena *arena, struct error *err)
{
    int rc = 0;

    if (e->flags & DISK_ZERO)
        return disk_zero(to, offset, e->size, false, err);
    for (uint64_t done = 0, size; done < e->size && rc == 0; done += size) {
        size = e->size - done < PIECE_BYTES ? e->size - done : PIECE_BYTES;
        disk_gather(from, NULL, offset + done, io_gather);
        rc = copy_piece(from, to, offset + done, (uint32_t)size, arena, err);
        progress_add_bytes(rc ? 0 : size);
        counter_add(volume_image_bytes, rc ? 0 : size);
        if (rc == 0)
            rc = watch->moved(watch->ctx, &(struct backup_progress) { .settled = (uint32_t)((offset + done + size) / PIECE_BYTES) });
    }
    return rc;
}

/* What is behind the image's end reads as zeros, as in a volume that was made from it. */
WAITS static int copy(struct disk *from, struct disk *to, const struct backup_watch *watch, struct arena *arena, struct error *err)
{
    uint64_t size = disk_size(from), at = (uint64_t)watch->settled * PIECE_BYTES;
    int      rc = 0;
    struct disk_gather *gather = NULL;

    while (at < size && rc == 0) {
        struct disk_extent extents[EXTENTS];
        uint32_t           count = 0;
        rc = disk_extents(from, NULL, at, size - at, extents, EXTENTS, &count, err);
        if (rc == 0 && count == 0)
            rc = error_set(err, -E_CORRUPT, "the image's disk does not say what it has");
        for (uint32_t i = 0; i < count && rc == 0; at += extents[i++].size)
            rc = copy_extent(from, to, at, &extents[i], watch, &gather, arena, err);
    }
    disk_gather_end(from, &gather);
    return rc == 0 && disk_size(to) > size ? disk_zero(to, size, disk_size(to) - size, false, err) : rc;
}

struct position {
    struct cinder          *cinder;
    const Rs__CinderVolume *volume;
    char                    job[TASK_TRACE_MAX + UUID_TEXT_MAX];   /* A record of release 0.4 may have a finished job's position. */
    uint32_t                reached, stored;
    int64_t                 stored_at;
};

/* A failure only makes the next attempt repeat more. */
WAITS static void store_position(struct position *p)
{
    struct mirror              *mirror = &p->cinder->rest.mirror;
    const struct mirror_record *record = mirror_get(mirror, VOLUME, p->volume->id);
    struct arena                arena;

    if (p->reached <= p->stored || p->volume->request_id[0] == '\0' || record == NULL || VOLUME_OF(record)->job != p->volume->job ||
        strcmp(VOLUME_OF(record)->request_id, p->volume->request_id) != 0)
        return;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct txn       *txn = arena_new(&arena, struct txn);
    Rs__CinderVolume *v = record_copy(&arena, record->message);
    if (txn && v) {
        v->copied_pieces = p->reached;
        v->copied_for = p->job;
        txn_begin(txn, mirror, &arena);
        txn_replace(txn, record, &v->base);
        if (txn_commit(txn) == 0) {
            p->stored = p->reached;
            progress_finish_step();
        }
    }
    arena_done(&arena);
    p->stored_at = env_now(p->cinder->options.env);
}

WAITS static int note_position(void *ctx, const struct backup_progress *progress)
{
    struct position *p = ctx;

    p->reached = progress->settled;
    if (env_now(p->cinder->options.env) - p->stored_at >= NOTE_MS * NS_PER_MS)
        store_position(p);
    return 0;
}

int cinder_copy_work(struct cinder *cinder, const Rs__CinderVolume *v, const struct disk_id *disk, const struct disk_id *snapshot,
                     int64_t deadline, struct error *err)
{
    struct position p = { .cinder = cinder, .volume = v, .stored_at = env_now(cinder->options.env) };

    snprintf(p.job, sizeof p.job, "%s %s", v->request_id, v->image_id);
    p.stored = strcmp(v->copied_for, p.job) == 0 ? v->copied_pieces : 0;
    const struct backup_watch watch = { note_position, &p, p.stored };
    int                       rc = cinder_disk_take_snapshot(cinder, v->id, disk, snapshot, &watch, deadline, err);
    if (rc && rc != -ECANCELED)
        store_position(&p);
    return rc;
}

int cinder_reimage_work(struct cinder *cinder, const Rs__CinderVolume *v, int64_t deadline, struct error *err)
{
    struct disk_id image;
    int            rc = cinder->images ? cinder->images->disk(cinder->images->ctx, v->image_id, cinder_volume_policy(v), &image, err) : -EAGAIN;

    return rc ?: cinder_copy_work(cinder, v, &image, &image, deadline, err);
}

int cinder_disk_take_image(struct cinder *cinder, const char *disk_id, const char *image_id, const char *policy,
                           const struct backup_watch *watch, int64_t deadline, struct error *err)
{
    struct disk_id image;
    int            rc = cinder->images ? cinder->images->disk(cinder->images->ctx, image_id, policy, &image, err) : -EAGAIN;

    return rc ?: cinder_disk_take_snapshot(cinder, disk_id, &image, &image, watch, deadline, err);
}

int cinder_disk_take_snapshot(struct cinder *cinder, const char *disk_id, const struct disk_id *source, const struct disk_id *snapshot,
                              const struct backup_watch *watch, int64_t deadline, struct error *err)
{
    struct disk_service *disks = cinder->options.disks;
    struct disk_id       id = disk_id_of(disk_id);
    struct disk         *from = NULL, *to = NULL;
    struct arena         arena;

    cinder_reconnect(cinder, disk_id);   /* Who is connected here has to go; who is elsewhere loses the disk when it is opened. */
    arena_init(&arena, ARENA_BYTES);
    int rc = disk_open(disks, source, snapshot, DISK_READ_ONLY, deadline, &from, err);
    if (rc == 0)
        rc = disk_open(disks, &id, NULL, 0, deadline, &to, err);
    if (rc == 0 && disk_size(to) < disk_size(from))
        rc = error_set(err, -EINVAL, "the volume is smaller than the image");
    if (rc == 0)
        rc = copy(from, to, watch, &arena, err);
    if (to)
        disk_close(to);
    if (from)
        disk_close(from);
    arena_done(&arena);
    return rc;
}
