/* storage/row/row_rings.h - the index rings as this loop knows them now.
 *
 * Whoever follows the control store hands each new ring in (cluster/cloud_rings.c).
 * The client of rows takes the newest for each operation, so that shards may be
 * kept with the ring they were found by; replicas adopt a new one before they
 * serve under it (storage/row/row_store.h). A ring is known by its number of
 * replicas; its hash seed stays the same for ever, its part power may grow.
 *
 * All on the loop thread. */
#ifndef STORAGE_ROW_RINGS_H
#define STORAGE_ROW_RINGS_H

#include "base/task.h"
#include "ring/ring.h"

struct row_rings;
struct row_client;

/* A replica's refusal: the ring has changed, ask again under the new one. */
enum { E_EPOCH = EREMCHG };

/* One epoch of a ring; immutable. */
struct row_view {
    uint32_t     refs, replicas;
    uint64_t     epoch;
    struct ring *ring;
    uint64_t     since[];   /* By partition: nothing changed after this epoch. Requests under older ones are refused. */
};
struct row_view *row_view_ref(struct row_view *view);
struct row_view *row_view_unref(struct row_view *view);   /* Accepts NULL; returns NULL. */
/* The epoch of the last change of the shard's partition. */
uint64_t row_view_since(const struct row_view *view, const uint8_t *shard);

struct row_rings *row_rings_new(void);                        /* NULL: no memory. */
struct row_rings *row_rings_free(struct row_rings *rings);    /* After all that wait in it. Accepts NULL. */
/* From now on the client's operations use the newest ring that has as many replicas as the shard's, and go on under the
 * next when it changes meanwhile. Borrowed; a client that follows nothing uses each shard's own for ever. */
void row_client_follow(struct row_client *client, struct row_rings *rings);

/* Tells the client which devices are in service, so that it sends no writes to those that are not. */
void row_client_devices(struct row_client *client, bool (*device_up)(void *ctx, uint16_t device), void *ctx);
struct rooms;
/* After that: tells it of two rooms (ring/rooms.h), which it borrows. */
void row_client_rooms(struct row_client *client, const struct rooms *rooms);

/* References the ring. One that is not newer than what is known is ignored. -EINVAL: another shape; -ENOMEM. */
int row_rings_set(struct row_rings *rings, struct ring *ring);
/* Borrowed until the next wait; NULL: no such ring (yet). */
struct row_view *row_rings_view(const struct row_rings *rings, uint32_t replicas);
/* Waits until the ring is newer than 'epoch': 0, or -ETIMEDOUT, -ECANCELED. */
WAITS int row_rings_wait(struct row_rings *rings, uint32_t replicas, uint64_t epoch, int64_t deadline);
/* Waits until any ring has changed since '*seen' changes, which it updates. */
WAITS int row_rings_changed(struct row_rings *rings, uint64_t *seen, int64_t deadline);

#endif
