/* storage/row/row_client_private.h - inside of the client: row_client.c (targets,
 * values, messages), row_read.c, row_write.c (votes and plain writes),
 * row_update.c (conditional writes), row_turn.c, row_list.c. */
#ifndef STORAGE_ROW_CLIENT_PRIVATE_H
#define STORAGE_ROW_CLIENT_PRIVATE_H

#include "proto/bulk.pb-c.h"
#include "proto/row.pb-c.h"
#include "ring/rooms.h"
#include "storage/device/device.h"
#include "storage/device/pace.h"
#include "storage/row/row_record.h"
#include "storage/row/row_rings.h"
#include "storage/row/row_turn.h"

enum {
    ROW_HEDGE_MS = 20,          /* A replica that is silent for so long is asked last for a while; a prepare goes on without it. */
    ROW_HEDGE_MS_MAX = 500,     /* However slow all is: a read asks another replica by then. */
    ROW_MOVED_MS = 100,         /* Once a replica has refused for the ring's sake, the others are waited for so long. */
    ROW_TRIES_MAX = 16,         /* Ballots one operation tries. */
    ROW_BACKOFF_MS_MAX = 64,    /* Of a contended conditional write; doubles from 1. */
    ROW_SUSPECT_MS = 2000,      /* So long a quorum without a suspect value is awaited. */
    ROW_OUTCOME_MS = 5000,      /* A writer that wants to learn its outcome waits so long for the slowest replica. */
    ROW_REPAIRS_MAX = 6,        /* Configuration repairs of one round. */
    ROW_HELD_PLACES = 64,       /* Places whose sums are being repaired, or whose repair pauses. */
    ROW_BAD_SLOTS = 64,         /* Devices remembered as failing... */
    ROW_BAD_MS = 1000           /* ...for so long: asked last. */
};

struct row_client {
    struct rpc *rpc;
    struct env *env;
    struct hlc *hlc;
    struct row_rings *rings;     /* NULL: each shard's ring stays as it is. */
    uint32_t    node;            /* Of ballots: the node, and a number of this incarnation, */
    uint32_t    era;             /* which is another one when the clock went back. */
    uint32_t    ahead;           /* Counts ballots that are ahead of the clock: each has an incarnation of its own. */
    uint64_t    random;
    struct row_pieces_cache *pieces;   /* Of shards that are in several places; NULL: none was met yet. */
    struct paces *paces;         /* Which devices are slow, and when a read is hedged. */
    bool      (*device_up)(void *ctx, uint16_t device);   /* NULL: not known. */
    void       *device_ctx;
    const struct rooms *rooms;   /* May be NULL. */
    bool      (*is_upgraded)(void *ctx);   /* Has the cluster version 0.6? NULL: it has. */
    void       *upgraded_ctx;
    struct { uint16_t device; int64_t until; } bad[ROW_BAD_SLOTS];
    struct row_held_place { uint8_t id[SHARD_ID_BYTES]; int64_t until; } held[ROW_HELD_PLACES];   /* Of row_stats.c. */
    struct row_turns turns;
    struct row_notices *notices;   /* NULL: there was none yet. */
};

/* Who is asked for a row; lives on the operation's stack. */
struct row_target {
    struct row_client  *client;
    const struct shard *shard;
    struct slice        name;
    struct row_members  members;
    uint64_t            epoch;
    uint32_t            joining;                    /* Bits: who is still being filled. */
    uint32_t            room[ROOMS];                /* Bits: who is in that room; 0 in a cloud without two. */
    uint32_t            skip;                       /* Bits: who is not sent accepts. */
    uint32_t            accepted;                   /* Bits: who is known to have accepted the writer's last own ballot. */
    uint16_t            mark;                       /* In the tags of replies, from bit 16 on. */
    bool                moved;                      /* A replica refused since the ring has changed. */
    bool                stale;                      /* ... or since the shard's configuration has. */
    bool                outbid;                     /* ... or since it has a higher ballot, in the last vote. */
    bool                met_move;                   /* A split or merge has stopped the operation. */
    bool                overruled;                  /* The caller has to start over, unless its write has taken effect. */
    bool                copying;                    /* By the first map that it was found by, a range was being copied. */
    bool                placed;                     /* Just these replicas are meant: see storage/row/row_pieces.h. */
    bool                lift;                       /* A value that a quorum holds gets the new ballot all the same. */
    const struct shard *asked;                      /* Of row_target_find(): what it was asked for, ... */
    struct shard       *place;                      /* ... and where it may write what it found. */
    uint64_t            moves, cut;                 /* Of the map that it was found by: those that have ended; see row_cut_of(). */
    struct slice        end;                        /* Of a piece whose sums must leave out the rows beyond it. */
    struct ballot       unpromised;                 /* Of a plain write, which no quorum has admitted beforehand. */
    uint32_t            replicas;                   /* Of the ring. */
    uint16_t            device[ROW_REPLICAS_MAX];   /* By bit; RING_NONE: unplaced. */
    uint32_t            node[ROW_REPLICAS_MAX];
    uint8_t             order[ROW_REPLICAS_MAX];    /* Best first. */
};
/* -E_LIMIT: the name is too long. */
int row_target_init(struct row_target *target, struct row_client *client, const struct shard *shard,
                    struct slice name, struct error *err);
/* After -E_EPOCH: waits for the newer ring and takes it. -E_UNAVAILABLE: none came in time. */
WAITS int row_target_renew(struct row_target *target, int64_t deadline);
void row_target_failed(struct row_target *target, uint8_t replica);   /* Ask it last for a while. */

/* As row_turn_take(). Work on just these replicas takes no turn: its holder may be waiting for that work to end. */
WAITS int row_target_turn(const struct row_target *target, struct row_turn *turn, enum row_turn_scope scope, int64_t deadline);

/* Bits: replicas that have failed a request and are known to be out of service; none unless a quorum of the others answers. */
uint32_t row_target_out(const struct row_target *target);

/* row_rooms.c */
void    row_target_place(struct row_target *target, uint8_t replica, const struct ring_device *drive);   /* Sets 'room'. Accepts no drive. */
int64_t row_target_distance(const struct row_target *target, uint8_t replica);   /* Adds to its latency, when replicas are ordered. */
/* After a vote is won: waits until each room has the write, or none of its replicas in service can accept any more. */
WAITS void row_await_rooms(const struct row_target *target, const struct row_vote *vote, struct rpc_fan *fan, int64_t deadline);

/* A value on its way to replicas: packed once, shared by all messages. */
struct row_proposal {
    struct ballot     ballot;
    struct row_digest digest;
    uint8_t           flags;
    uint64_t          size, expires_s;
    uint32_t          meta_size, data_size;
    struct buf       *buf;        /* meta, data. */
    bool              repair;
    bool              blobs;      /* It references some, which garbage collection takes if it is replaced. */
    bool              same_data;  /* As its parent. */
    bool              has_parent; /* It is this client's own, and was made from ... */
    struct ballot     parent;     /* ... the value with this ballot; zero: from none. */
};
/* -E_LIMIT: too large. */
int  row_proposal_pack(struct row_proposal *proposal, const Rs__RowValue *value, struct error *err);
/* From what a replica reported; verified. */
int  row_proposal_copy(struct row_proposal *proposal, const Rs__RowReadReply *reply, struct arena *arena);
void row_proposal_done(struct row_proposal *proposal);

struct ballot row_next_ballot(struct row_client *client, struct ballot above);
/* A value that is ahead of the clock, and without whose holders there is a quorum. It may be what a failed write left long ago under a wrong
 * clock, and would then undo every write since. */
bool row_ballot_suspect(const struct row_target *target, struct ballot accepted, uint32_t holders);

/* Sends to one replica; tag: the replica's bit number (a read's want is in bits 8 and up). False:
 * certainly not sent. */
bool row_send_read(struct rpc_fan *fan, struct row_target *target, uint8_t replica, uint32_t want);
bool row_send_accept(struct rpc_fan *fan, struct row_target *target, uint8_t replica,
                     const struct row_proposal *proposal);
bool row_send_prepare(struct rpc_fan *fan, struct row_target *target, uint8_t replica, struct ballot ballot,
                      struct ballot history_since, enum row_want want);
bool row_send_stats(struct rpc_fan *fan, struct row_target *target, uint8_t replica);
/* Makes it the head of 'message', addressed to that replica; the caller adds the range. NULL: no message, no memory, or no such device. */
Rs__RowRangeRequest *row_range_request(struct rpc_message *message, const struct row_target *target, uint8_t replica);
/* The same of a request for sums. False: no memory. */
bool row_stats_request(struct rpc_message *message, const struct row_target *target, uint8_t replica);
Rs__RowPlace *row_place_of(struct rpc_message *message, const struct row_target *target);   /* NULL: no memory. */
/* A message's payload as one run of bytes. -ENOMEM. */
int row_payload_of(const struct rpc_message *message, struct arena *arena, struct slice *ret_bytes);
/* Copies into the message's arena. */
ProtobufCBinaryData row_copy_bin(struct rpc_message *message, struct slice bytes);

static inline struct row_seen row_seen_of(const Rs__RowReadReply *r)
{
    return (struct row_seen) { .accepted = { r->accepted_time, r->accepted_node },
                               .digest = { r->digest_meta, r->digest_data }, .flags = (uint8_t)r->flags };
}
/* Meta (and data, when 'want' is ROW_FULL) are what the digest says. */
bool row_reply_verified(const Rs__RowReadReply *reply, enum row_want want);
/* A reply as the caller's row_state, in the arena. -ENOMEM, -E_CORRUPT. */
int row_state_of(const Rs__RowReadReply *reply, enum row_want want, struct arena *arena, struct row_state *ret_state);

/* row_read() of a prepared target. 'ret_value' (may be NULL; want must be ROW_FULL): the value
 * as its bytes, for giving it to another replica; the caller's to row_proposal_done(), also
 * when it stays empty because there is no value. */
WAITS int row_get(struct row_target *target, enum row_want want, int64_t deadline, struct arena *arena,
                  struct row_state *ret_state, struct row_proposal *ret_value, struct error *err);

/* Collects votes for a proposal: sends it to all that do not hold it and waits until decided.
 * '*ret_code' is the most telling refusal. Returns 0 when committed, or -E_OUTBID (nobody
 * accepted: another ballot may be tried), -E_EPOCH (the same, under a newer ring), -E_STALE, a refusal, or -E_UNSURE. */
WAITS int row_vote_collect(struct row_target *target, const struct row_proposal *proposal, uint32_t held,
                           int64_t deadline, struct ballot *ret_highest, bool *ret_existed);

/* As row_vote_collect(). When some refused since only the places of the shard's rows changed, and others may have accepted: the same ballot
 * again, if this row stayed where it is. */
WAITS int row_vote_here(struct row_target *target, const struct row_proposal *proposal, int64_t deadline,
                        struct ballot *ret_highest, bool *ret_existed);
/* After -E_UNSURE: did the vote fail for another writer's ballot or for a newer configuration? Then the replicas may know the outcome. */
static inline bool row_vote_collided(const struct row_target *target) { return (target->outbid || target->stale) && !target->moved; }
/* The caller's record of a lost write of this row, or NULL. */
struct row_loss *row_target_loss(const struct row_target *target);
/* The error text for an unknown outcome with 'met_move'. */
#define ROW_MET_MOVE_TEXT "the write met a shard's split or merge, and its outcome is unknown"
/* Which refusal to report when nobody accepted: what the caller can act on first. */
int row_telling(int a, int b);

/* Ends a plain write that collided: learns whether it took effect, and writes it again if it did not. Sets the proposal's ballot
 * to the one that counts. A ballot of zero: it was lost in an earlier call. 0, a refusal, or -E_UNSURE. */
WAITS int row_write_resolve(struct row_target *target, struct row_proposal *proposal, struct ballot above, int64_t deadline,
                            bool *io_existed);

/* Makes sure that a ballot of at least 'ballot' is chosen, so that no lower one can still take effect. -EAGAIN: the row has no value. */
WAITS int row_fence(struct row_client *client, const struct shard *shard, struct slice name, struct ballot ballot, int64_t deadline);

/* Prepare and accept: the whole of a conditional write; decide NULL: settles what is there (for reads). */
WAITS int row_propose(struct row_target *target, row_decide decide, void *ctx, struct ballot above, int64_t deadline,
                      struct arena *arena, struct row_state *ret_before, struct row_state *ret_after,
                      struct error *err);

/* Settles the row among the replicas other than 'device', which has lost its votes, under a ballot above 'above'. That one goes
 * to '*ret_fence', and the chosen value to '*ret_value', which is the caller's to row_proposal_done() and stays empty if there is none. */
WAITS int row_settle_without(struct row_target *target, uint16_t device, struct ballot above, int64_t deadline,
                             struct ballot *ret_fence, struct row_proposal *ret_value);

/* Gives the row's settled value to every replica of the target. If a promise or a raised floor keeps it out, and it is from
 * before 'lift_before_ms', under a new ballot. 0: all have it. In row_update.c. */
WAITS int row_repair(struct row_target *target, uint64_t lift_before_ms, int64_t deadline);

/* Brings replicas that know only an older configuration row up to the one the request is made
 * under. 0: done; -E_STALE: there is a newer one; -E_EPOCH: the ring has changed. */
WAITS int row_repair_config(struct row_target *target, uint8_t replica, int64_t deadline);

#endif
