/* proxy/backup/target/link.h - how the jobs of one process share the link to a target. Only for this folder. */
#ifndef PROXY_BACKUP_TARGET_LINK_H
#define PROXY_BACKUP_TARGET_LINK_H

#include "proxy/backup/target/allowance.h"
#include "proxy/backup/target/brake.h"
#include "proxy/backup/target/traffic.h"
#include "base/schedule/flow.h"
#include "base/loops.h"

enum target_rank { RANK_GUEST, RANK_RESTORE, RANK_BACKUP, RANK_VERIFICATION, RANKS };

enum target_rank target_rank_of(struct flow flow);

/* One direction under a bandwidth limit. Times are by env_now(). Any loop. */
struct target_pace {
    _Atomic uint64_t limit; /* The target's setting under which the bookings were made. */
    _Atomic int64_t free_at;
    _Atomic int64_t rank_free_at[RANKS], rank_active_until[RANKS];
};

/* Drops the bookings if the limit has changed. Those who wait for one book again. */
void target_pace_follow(struct target_pace *pace, uint64_t limit);
/* Books the link for 'size' bytes. Returns the time at which they may pass. */
int64_t target_pace_book(struct target_pace *pace, enum target_rank rank, uint64_t bytes_per_s, size_t size,
                         int64_t now);

/* The steps of one rank at one target. On the control loop. */
struct target_lane {
    uint64_t held;
    uint32_t waiting;
    _Atomic uint64_t window; /* The bytes that the link is known to move soon; 0: not measured yet. */
};

struct target_link {
    struct target_pace send, receive;
    struct target_brake brake;
    struct target_allowance allowance;
    _Atomic uint64_t answer_bytes; /* Of the last large object or range that was read. */
    struct target_lane lanes[RANKS];
    struct target_unsaved unsaved;
    int64_t doubted_us; /* The time of a listing whose sum is still to be confirmed. On the control loop. */
    _Atomic uint32_t large_bodies;                   /* That are being sent. */
    struct target_hash_batch *open_batch[LOOPS_MAX]; /* Each loop's own: the bodies that wait to be hashed. */
    _Atomic bool lists_archives; /* A listing has shown an archive class, which a HEAD may not show. */
    _Atomic bool unanswered;     /* For targets_take_unanswered(). */
    _Atomic bool
        needs_sha256; /* The target has refused a body without that hash, and taken it with the hash. */
};

#endif
