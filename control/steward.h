/* control/steward.h - changes rings step by step, until nothing is left to move.
 *
 *   ring/NAME                    the ring that everybody follows
 *   ring-builder/NAME            the builder an operator wants it to be like; none: it stays as it is, unless a drive class confines it
 *   ring-piece/...               the pieces of those that are too large for one value (large_value.h)
 *   ring-out/NAME                devices that stayed down: they get no partitions, whatever the builder says
 *   ring-progress/NAME/DEVICE    written by the devices that take partitions over, or by all
 *   ring-steward/paused          "1": no round is begun and nothing is copied
 *   ring-steward/limit           bytes a second that may be copied to one device, as a decimal number; none: the default
 *   ring-steward/step            by how much a weight changes in one round, likewise; none: all at once
 *
 *   settled -- the builder wants another --> joint: devices join, one replica of a partition at a time
 *      ^                                       |
 *      |---- all of them are whole ------------|
 *      '---- one is not wanted any more, -----'
 *            so all goes back
 *
 * A ring goes from joint to settled as a whole: replicas rely on it (storage/row/row_epoch.c). One process of the
 * cluster is the steward, by a lease; each change is made on the condition that it still is. Dying at any moment is
 * harmless: all it knows is in the store.
 *
 * On the scheduler's thread. */
#ifndef CONTROL_STEWARD_H
#define CONTROL_STEWARD_H

#include "control/store.h"
#include "proto/control.pb-c.h"

enum {
    STEWARD_LEASE_S = 15,
    STEWARD_TICK_MS = 1000,        /* While something moves. */
    STEWARD_RINGS_MAX = 128,
    STEWARD_NAME_MAX = 96          /* Bytes of a ring's name. */
};

#define STEWARD_PAUSED "ring-steward/paused"
#define STEWARD_LIMIT  "ring-steward/limit"
#define STEWARD_STEP   "ring-steward/step"

struct builder;
struct builder_moves;
struct builder_rebalance;
struct class_rule;
struct ring_device;

/* In a live builder, overload 0 means that nobody chose one: it becomes BUILDER_OVERLOAD_AUTO with the ring's next change, so an upgrade
 * alone moves no data. An operator's 0 is stored as this, which has the same effect. */
#define STEWARD_OVERLOAD_NONE 1e-15
void steward_default_overload(struct builder *builder);
/* builder_rebalance(); on a worker thread when the ring is so large that it would hold up the process. */
WAITS int steward_rebalance(struct env *env, struct builder *builder, const struct builder_rebalance *how, struct builder_moves *ret_moves,
                            struct error *err);

struct steward_options {
    struct env     *env;
    struct control *control;       /* Borrowed. */
    void           *ctx;
    /* May this ring be changed, as far as this process can see? NULL: all may. */
    bool (*moves)(void *ctx, const char *ring);
    /* Who says that devices which take over are whole: they themselves, or everybody who holds something of the ring (true). NULL: they. */
    bool (*all_judge)(void *ctx, const char *ring);
    bool (*device_up)(void *ctx, uint16_t device);   /* As far as this process knows. NULL: all are. */
    /* Is the device in another machine by now? Then sets its node, region, zone and host, which stays the callee's. NULL: none ever is. */
    bool (*carried)(void *ctx, struct ring_device *io_device);
    /* The drive class that the ring is bound to (ring/class.h), in the arena. NULL: none ever is. */
    WAITS int (*class_rule)(void *ctx, const char *ring, struct arena *arena, struct class_rule *ret_rule);
    uint32_t        tick_ms;       /* 0: as above. */
};

struct steward;
int steward_start(const struct steward_options *options, struct steward **ret_steward);
/* Gives the lease back. Accepts NULL; returns NULL. */
WAITS struct steward *steward_stop(struct steward *steward);
bool steward_leads(const struct steward *steward);

struct ring_progress {
    uint64_t epoch;
    bool     done;
    uint64_t items_done, items_left, bytes_done;
    uint64_t ms;                   /* That it took so far. */
    uint64_t advanced_s;           /* Unix time of its last finished work; 0: not told. */
};
/* For who moves data. */
WAITS int ring_progress_put(struct control *control, const char *ring, uint16_t device, const struct ring_progress *progress);
/* -ENOENT: it never said anything. */
WAITS int ring_progress_get(struct control *control, const char *ring, uint16_t device, struct ring_progress *ret_progress);

/* The record is in the arena. Where there is none, it is empty and its revision is 0. */
WAITS int ring_outage_get(struct control *control, const char *ring, struct arena *arena, const Rs__RingOutage **ret_outage, uint64_t *ret_revision);
/* -E_CONDITION: its revision is another by now. */
WAITS int ring_outage_put(struct control *control, const char *ring, const Rs__RingOutage *outage, uint64_t revision);
bool      ring_outage_has(const Rs__RingOutage *outage, uint16_t device);   /* Is it out? */
/* After builder_follow(): the next rebalance places anew all that those devices hold. */
void      ring_outage_vacate(const Rs__RingOutage *outage, struct builder *builder);

#endif
