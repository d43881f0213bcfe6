/* storage/repair/mend_private.h - inside of mend: mend.c (life, queues), mend_walk.c (finding work), mend_backlog.c (what is
 * durable), mend_count.c (damage), mend_survey.c (tolerance), mend_look.c (what is where), mend_blob.c (one blob's work),
 * mend_transfer.c (sending in steps), mend_claim.c (one sender for each fragment), mend_drop.c (dropping, and the RPC methods). */
#ifndef STORAGE_MEND_PRIVATE_H
#define STORAGE_MEND_PRIVATE_H

#include "base/schedule/flow.h"
#include "base/estimate.h"
#include "proto/blob.pb-c.h"
#include "storage/repair/mend.h"

enum {
    MEND_CALL_MS = 10000,
    MEND_STEP_MS = 120000,       /* For one step of a transfer. On a slow link, a step is one segment. */
    MEND_SHORT_SEGMENTS = 2,     /* A fragment of at most so many may go in one step, whatever the link. */
    MEND_CLAIM_MS = 30000,       /* A claim that is not renewed ends. */
    MEND_CLAIMS_MAX = 512,       /* At one device. Past that the oldest is forgotten, and its fragment may come twice. */
    MEND_WINDOWS = 256,          /* Devices whose ids differ by a multiple share a window. */
    MEND_LEVELS = 2 * POLICY_FRAGMENTS_MAX,   /* Fragments to spare; those that another device should do come behind. */
    MEND_HANDOFFS_ASKED = 4,     /* About a blob that seems endangered or lost. */
    MEND_DROPPING_MAX = 32 * MEND_WORKERS
};

enum mend_health { MEND_HEALTHY, MEND_DEGRADED, MEND_ENDANGERED, MEND_LOST, MEND_HEALTHS };

struct mend_item {
    uint8_t  blob[16];
    uint32_t walk;               /* The number of the one that found it, ... */
    uint8_t  counted;            /* ... and as what that one counted it. */
    uint8_t  level;
    bool     forward;            /* Its writer asked for it. No walk waits for these: they never end. */
    bool     healthy;            /* It lacks no redundancy, and only moves. */
    uint8_t  drive, node;        /* Its first receiver, by receiver_slot(); 0: none is known. */
    uint32_t next;               /* In its list, by place and 1. */
    int64_t  at, due;            /* Looked at from 'at' on; done by this device, whoever else should, from 'due' on. */
};

/* How far a device has looked; durable. */
struct mend_cursor {
    uint64_t rings;              /* Hash of the epochs under which the last scan began. */
    bool     covered;            /* A scan of all blobs has ended under them. */
    bool     scanning;           /* One is unfinished; it goes on at 'next', ... */
    bool     all;                /* ... and looks at every blob, not only at those whose turn it is. */
    uint8_t  next[16];
    uint64_t since_ms;           /* Blobs from this time on are recent. */
    uint64_t scan_due_ms;        /* By the wall clock, too. */
};

enum mend_phase { MEND_SCAN, MEND_RECENT, MEND_BACKLOG };   /* A catch-up is the last two. */

struct mend_walk {
    uint32_t        number;
    enum mend_phase phase;
    bool            active;      /* Until all that it found is done. */
    bool            walked;      /* To its end. */
    bool            sees_all;    /* It meets every blob known to be incomplete. */
    bool            patient;     /* What another device should do is not even queued. */
    bool            urgent;      /* Only endangered blobs are. */
    bool            repaired, unsettled;   /* Its counts are worth taking again: at once, or when writes in flight have ended. */
    enum survey_doubt doubt;     /* Why it could not judge some blob. */
    uint8_t         next[16], first_deferred[16];
    int64_t         began;
    struct estimate looks;
    int64_t         asked_at;    /* About the batch at hand. */
    uint64_t        since_ms;    /* The cursor's, once it has ended. */
    uint64_t        looked, looked_bytes, incomplete, enqueued, failed, yielded, deferred;
    uint64_t        tally[MEND_HEALTHS];
    uint64_t        epoch[POLICIES_MAX];     /* Of the rings when it began. */
    uint32_t        short_of[POLICIES_MAX];  /* Blobs without a joining fragment. */
};

struct mend_claim {
    uint8_t  blob[16];
    uint32_t fragment, sender;
    int64_t  until;
};

/* A series of failed steps. */
struct mend_stall {
    int64_t since;               /* When the first began; 0: the last step succeeded. */
    int64_t failed_at;           /* When the last ended. */
};

/* Limits what one loop has under way to one device. All zero: nothing is known of the way there. */
struct mend_window {
    uint64_t     flying, earned; /* Bytes: under way, and allowed above the minimum. */
    uint32_t     resuming;       /* Waiting transfers that have begun. They go first. */
    bool         quick;          /* The last step met no queue. */
    bool         silent;         /* The device has let a call time out, and has taken no step since. */
    struct waitq q;
    struct mend_stall stall;     /* Of the steps to the device, ... */
    uint16_t     sender;         /* ... and whose step failed last, ... */
    uint16_t     receiver;       /* ... to which device. */
};

struct mend_device {
    struct mend       *mend;
    struct device     *device;
    struct task       *task[MEND_WORKERS + 1];

    struct mend_cursor cursor;
    struct mend_walk   walk;
    bool               loaded;                 /* The cursor. */
    uint64_t           chose_ms;               /* The wall clock when a walk was last chosen; 0: none was. */
    bool               scan_wanted;
    bool               met_garbage;            /* No row named the blob that it last tried to repair. */
    bool               small;                  /* See MEND_SMALL_FRAGMENTS. */
    uint32_t           scans;                  /* Ended so far. */
    uint64_t           scanned, scanned_bytes; /* By the earlier walks of an unfinished scan. */
    uint64_t           drives, scan_drives;    /* Hash of which are in service: as seen last, and when the scan began. */
    uint32_t           drives_down;            /* As seen last, once for each ring that has them, ... */
    int64_t            drives_changed_at;      /* ... and when one last came or went. */
    int64_t            catch_up_at, rested_at; /* The next one begins after both. */
    uint8_t            deferred[16];           /* The first blob that is left to another device, ... */
    int64_t            deferred_at;            /* ... and since when it is that one; 0: there is none. */
    uint64_t           failed;
    uint64_t           whole[POLICIES_MAX];    /* Newest epoch under which a walk found all joining fragments. */

    uint64_t           counted[MEND_HEALTHS], estimate[MEND_HEALTHS];
    uint64_t           unchecked;              /* Were incomplete before a drive returned, and no walk has seen all since. */
    uint64_t           dark;                   /* Estimated blobs of which no device in service has anything. */
    bool               exact;                  /* All blobs were looked at since a device last came or went. */
    uint64_t           sample_blobs[POLICIES_MAX], sample_bytes;

    struct survey      survey, surveying;      /* As it is shown, and of the walk at hand. */
    int64_t            surveyed_at;            /* When the walk behind 'survey' began; 0: there was none. */
    enum survey_doubt  doubt;                  /* Why the last walk that saw all gave no survey. */
    int64_t            doubted_at;             /* Since when each such walk has left a blob unjudged; 0: the last did not. */
    bool               survey_wanted;          /* A catch-up begins without a rest. */

    struct mend_item   item[MEND_QUEUE_MAX];
    uint32_t           first[MEND_LEVELS], last[MEND_LEVELS], free_items;   /* By place and 1. */
    uint32_t           queued, forwarding;     /* Found by walks, and asked for by writers; also while worked on. */
    const struct mend_item *at_work[MEND_WORKERS];
    uint8_t            drive_workers[UINT8_MAX + 1], node_workers[UINT8_MAX + 1];   /* By an item's receiver. */
    struct waitq       work_q;
    int64_t            look_at;                /* Of the last blob in the queue that another device should do. */
    struct mend_stall  stall;                  /* Of the steps from this device. */
    struct mend_claim  claim[MEND_CLAIMS_MAX]; /* Of those that send to this device. */
};

struct mend_dropping {
    bool    used;
    uint8_t blob[16];
    uint16_t device;
};

struct mend {
    struct mend_options  o;
    struct env          *env;
    struct mend_device  *device[MEND_DEVICES_MAX];
    uint32_t             count;
    uint32_t             queued, working;
    struct estimate      busy;                    /* The blobs repaired since the queue was last empty, ... */
    uint64_t             busy_bytes;              /* ... and the size of the blobs queued since. */
    uint64_t             partial, partial_before; /* What running transfers have sent, in MEND_BLOB_WORK; now, and when 'busy' began. */
    struct mend_window   window[MEND_WINDOWS];
    struct waitq         pace_q;
    struct credit        room;
    _Atomic int64_t      pace_at;                 /* Of the first: under a limit for the process, nothing new is written before. */
    _Atomic uint64_t     room_taken;              /* Of the first: by all loops. */
    uint64_t             bytes;
    bool                 paused, stopping;
    uint32_t             tasks, serving;
    struct task         *closer;
    uint64_t             epoch[POLICIES_MAX];     /* Of the rings when they were last looked at, ... */
    uint64_t             epoch_ms[POLICIES_MAX];  /* ... and the wall clock when that was new. */
    uint64_t             seen[POLICIES_MAX];      /* Highest epoch in which somebody asked for a proof. */
    struct mend_dropping dropping[MEND_DROPPING_MAX];
};

/* --- What is where. --- */

struct mend_look {
    uint8_t           blob[16];
    struct blob_kind  kind;
    uint16_t          policy;                          /* Index. */
    uint64_t          epoch;
    uint32_t          fragments, end;
    uint64_t          bytes;                           /* Of one fragment on a drive. */
    uint16_t          target[POLICY_FRAGMENTS_MAX];    /* Where each belongs: who joins, or who holds it. Behind them others that may have some, ... */
    uint32_t          slots;                           /* ... so many in all, ... */
    uint32_t          held[POLICY_FRAGMENTS_MAX];      /* ... and what each has whole. */
    uint32_t          joins;                           /* Bit per fragment. */
    uint32_t          moves;                           /* Those that another device has and will send: mostly the old one of these. */
    uint32_t          leaving;                         /* Those that join elsewhere, and whose old device is in service. */
    uint32_t          here;                            /* Whole on this device, wherever they belong. */
    uint32_t          strays;                          /* Of all that is here of the blob: what belongs elsewhere. */
    uint32_t          have;                            /* Whole at their targets. */
    uint32_t          anywhere;                        /* Whole here or on any that was asked. */
    uint32_t          answered, reach;                 /* Targets that answered; those that also take writes. */
    uint32_t          heard;                           /* Slots that answered the last mend_ask(). */
    uint32_t          swept;                           /* Of a blob that seems lost: devices below this id were considered. */
    bool              missed;                          /* Ask them to look as well. */
    bool              read_ahead;                      /* Its fragment waits in memory, so its transfer counts as begun. */
};

static inline uint32_t mend_all(const struct mend_look *look)
{
    return look->fragments == 32 ? UINT32_MAX : (UINT32_C(1) << look->fragments) - 1;
}

/* From what is here of one blob. False: the ring is not known, or the policy. */
WAITS bool mend_look_init(struct mend *mend, struct mend_device *d, const struct blob_held *held, uint32_t count,
                          struct mend_look *ret_look);
/* The same by its id. -ENOENT: nothing of it is here, or nobody can tell where it belongs. */
WAITS int  mend_look_here(struct mend *mend, struct mend_device *d, const uint8_t blob[16], struct mend_look *ret_look);
/* Asks the targets of all, and fills in what they have. 'd' may be NULL: none is this device. -ENOMEM. */
WAITS int  mend_ask(struct mend *mend, const struct mend_device *d, struct mend_look *look, uint32_t count);
/* The device's place among those that hold a fragment, in the order of the ring from slot 'turn' on. */
uint32_t   mend_rank(const struct mend_look *look, uint16_t device, uint32_t turn);

/* --- One blob. --- */

/* mend_look_here() and mend_ask(). */
WAITS int mend_look_again(struct mend *mend, struct mend_device *d, const uint8_t blob[16], struct mend_look *ret_look);

enum { MEND_BLOB_WORK = 1 << 20 };   /* A whole blob, in estimates. */
struct mend_outcome {
    bool     failed;     /* Worth another try. */
    bool     wrote;
    bool     yielded;    /* Another device is sending what is missing. */
    bool     complete;   /* Nothing is left to do. */
    bool     unneeded;   /* No row names it, or it is gone. */
    bool     joins;      /* A fragment that joins is still missing. */
    uint16_t policy;
};
/* 'late': who should have done it had time. */
WAITS struct mend_outcome mend_blob(struct mend *mend, struct mend_device *d, const uint8_t blob[16], bool late);
enum mend_need {
    MEND_UNNEEDED,
    MEND_NEEDED,
    MEND_NEED_UNKNOWN    /* Nobody could tell; it is asked again. */
};
/* Does the newest value of its row name the blob? */
WAITS enum mend_need mend_current(struct mend *mend, const struct mend_device *d, const uint8_t blob[16]);
/* False: no row names the blob, so whoever should mend it won't. */
WAITS bool mend_needed(struct mend *mend, const struct mend_device *d, const uint8_t blob[16]);
/* Takes the blob off the backlog if no row names it and its writer has ended. Returns whether it did. */
WAITS bool mend_forget(struct mend *mend, struct mend_device *d, const uint8_t blob[16]);
/* Written since the ring began to move. */
bool mend_is_young(const struct mend *mend, uint16_t policy, const uint8_t blob[16]);

/* --- Transfers. --- */

struct mend_transfer {
    struct mend             *mend;
    struct mend_device      *d;
    const struct mend_look  *look;
    const struct blob_owner *owner;
    uint32_t                 want;      /* Bit per fragment. Those that others send, or whose targets fail, are taken out. */
    uint32_t                 sources;   /* Fragments that are read for it. */
    /* Sends the segments [from, to). The step that ends the fragment also makes it durable. */
    WAITS int              (*step)(struct mend_transfer *transfer, uint32_t from, uint32_t to);
    void                    *ctx;
    /* The rest is zero at first. */
    bool                     stepwise;  /* Else there is one step, which calls mend_pace() itself. */
    bool                     begun, yielded;
    bool                     partial;   /* A failing target was taken out of 'want'. */
    uint32_t                 lost;      /* Set by a step. Bit per fragment whose target did not take it. */
    uint32_t                 next;      /* Segment. */
    uint32_t                 claimed;   /* Bit per fragment. */
    uint64_t                 partial_work;   /* Its part of mend->partial. */
    uint64_t                 held_room;
    int64_t                  renew_at;
    int64_t step_at;   /* When the last step began. */
    bool    slow;      /* Its steps are too far apart for reading ahead. */
};
/* -EINPROGRESS: another device is sending some of the fragments. -EAGAIN: some are left for another try. */
WAITS int mend_transfer_run(struct mend_transfer *transfer);
/* Waits until the transfer could begin, and holds the room of one step in its window. False: there is no such room. */
WAITS bool mend_transfer_hold_room(struct mend_transfer *transfer);
void       mend_transfer_release_room(struct mend_transfer *transfer);
enum flow_class mend_transfer_class(const struct mend_transfer *transfer);
/* Takes the fragment out of 'want', because its target failed a call that was made at 'began'. */
void mend_transfer_drop_target(struct mend_transfer *transfer, uint32_t fragment, int64_t began);
/* The device has nothing left to send, or begins anew. */
void mend_clear_stalls(struct mend_device *d);
/* Where a fragment belongs. Borrowed until the next wait. NULL: not in the ring. */
const struct ring_device *mend_target(const struct mend *mend, const struct mend_look *look, uint32_t fragment);

/* Makes or renews the claims, if that is due. It may reduce 'want'. Before the first step, it sets 'next'. */
WAITS int mend_claim_renew(struct mend_transfer *transfer);
void      mend_claim_release(struct mend_transfer *transfer);
void      mend_claim_answer(struct mend_device *d, const uint8_t blob[16], const Rs__BlobClaim *claim, Rs__BlobClaimReply *ret_reply);

/* --- The queue. --- */

bool mend_has_room(const struct mend_device *d);   /* For a batch. */
/* 'rank': so many other devices should go first. */
void mend_enqueue(struct mend *mend, struct mend_device *d, const struct mend_look *look, uint32_t rank, enum mend_health counted);
/* A blob was just written here in place of a device of another region. */
WAITS int mend_forward(struct mend *mend, struct mend_device *d, const uint8_t blob[16]);
/* A blob is said to be incomplete: it goes into the backlog, for a catch-up within that time. */
WAITS int mend_note(struct mend *mend, struct mend_device *d, const uint8_t blob[16], int64_t within_ms);
static inline bool mend_has_rate_limit(const struct mend *mend)
{
    return mend->o.bytes_per_s != 0 && mend->o.bytes_per_s != UINT64_MAX;
}
/* Waits until the operator's pause and limit let so much more be written. */
WAITS int mend_pace(struct mend *mend, uint64_t bytes);
WAITS int mend_room_take(struct mend *m, uint64_t bytes, int64_t deadline);   /* Of MEND_ROOM_BYTES. */
void      mend_room_give(struct mend *m, uint64_t bytes);

/* --- Walks. --- */

/* A write in flight has ended by then. */
static inline uint32_t mend_soon_ms(const struct mend *mend)
{
    return mend->o.again_ms / 6;
}
/* Up to MEND_BLOBS_PER_S fragments of whichever is due. Returns whether repairs wait for the rest of the walk. */
WAITS bool mend_walk_some(struct mend *mend, struct mend_device *d);
WAITS void mend_scan_begin(struct mend *mend, struct mend_device *d, bool all);
WAITS int  mend_walk_batch(struct mend *mend, struct mend_device *d);
/* The batch at hand takes long, and drives have come or gone since the walk began. */
bool       mend_walk_outdated(struct mend *mend, const struct mend_device *d);
WAITS void mend_walk_end(struct mend *mend, struct mend_device *d);
void       mend_catch_up_within(struct mend *mend, struct mend_device *d, int64_t ms);

/* --- The backlog and the cursor. --- */

int        mend_backlog_put(struct kv_batch *batch, const uint8_t blob[16], bool listed);
WAITS int  mend_backlog_set(struct mend_device *d, const uint8_t blob[16], bool listed);
/* Up to MEND_BATCH, from this id on. */
WAITS int  mend_backlog_list(struct mend_device *d, const uint8_t from[16], uint8_t (*ret_blobs)[16], uint32_t *ret_count);
WAITS void mend_cursor_load(struct mend_device *d);
WAITS void mend_cursor_save(struct mend_device *d);

/* --- Counting. --- */

enum mend_health mend_health_of(const struct mend_look *look, uint16_t self);
bool mend_counts_it(const struct mend_look *look, uint16_t self);
void mend_estimate(const struct mend *mend, struct mend_device *d);
/* Fills in the counts of the status, and sets the gauges. */
void mend_count(const struct mend *mend, struct mend_status *status);

/* --- Surveys. --- */

void       mend_survey_begin(struct mend_device *d);
/* Takes garbage out of the looks that would raise an alarm. Returns how many are left. */
WAITS uint32_t mend_survey_sift(struct mend *mend, struct mend_device *d, struct mend_look *looks, uint32_t count);
WAITS int  mend_survey_batch(struct mend *mend, struct mend_device *d, const struct mend_look *looks, uint32_t count);
void       mend_survey_lost(struct mend_device *d, const struct mend_look *look);
void       mend_survey_doubt(struct mend_device *d, enum survey_doubt doubt);   /* A blob could not be judged. */
WAITS void mend_survey_end(struct mend *mend, struct mend_device *d);   /* The walk has looked at its last blob. */

/* --- Dropping. --- */

void mend_have_register(struct mend *mend, bool serve);
/* Drops the strays of a blob, if all its fragments are proved to be where they belong. 0: done; -EAGAIN: not now. */
WAITS int mend_drop(struct mend *mend, struct mend_device *d, const struct mend_look *look);
struct rpc_message *mend_have_message(uint16_t device, uint32_t count, Rs__BlobHave **ret_head);

#endif
