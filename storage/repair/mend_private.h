/* storage/repair/mend_private.h - inside of mend: mend.c (life, queue, walks), mend_look.c (what is where), mend_blob.c (one blob's work),
 * mend_drop.c (dropping what is proved to be elsewhere, and the RPC method). */
#ifndef STORAGE_MEND_PRIVATE_H
#define STORAGE_MEND_PRIVATE_H

#include "proto/blob.pb-c.h"
#include "storage/repair/mend.h"

enum {
    MEND_CALL_MS = 10000,
    MEND_BLOB_MS = 120000,       /* All of one blob. */
    MEND_LEVELS = 2 * POLICY_FRAGMENTS_MAX,   /* Fragments to spare; those that another device should do come behind. */
    MEND_DROPPING_MAX = MEND_WORKERS
};

struct mend_item {
    uint8_t  blob[16];
    uint16_t device;             /* In mend->device. */
    uint8_t  level;
    bool     forward;            /* Its writer asked for it. No walk waits for these: they never end. */
    uint32_t next;               /* In its list, by place and 1. */
    int64_t  at, due;            /* Looked at from 'at' on; done by this device, whoever else should, from 'due' on. */
};

struct mend_device {
    struct device *device;
    bool           walking;      /* A walk is at hand: until all that it found is done. */
    bool           all;          /* This one looks at every blob, not only at those whose turn it is. */
    bool           walked;       /* To its end. */
    uint8_t        next[16];
    uint32_t       turn;         /* Walks so far. */
    uint32_t       queued;       /* Found by this walk and not yet done. */
    uint64_t       looked, looked_bytes, looked_before;   /* Fragments; in the walk before. */
    uint64_t       failed, failed_before;
    uint32_t       tries;        /* Walks in a row that left something undone. */
    bool           overflowed;   /* The queue was full. */
    uint64_t       state;        /* Of rings and devices when it began. */
    int64_t        at;           /* Not before, ... */
    int64_t        owed_at;      /* ... or from then on, since something could not be forwarded; 0: all was. */
    uint64_t       epoch[POLICIES_MAX];     /* Of the rings when it began. */
    uint32_t       short_of[POLICIES_MAX];  /* Blobs without a joining fragment. */
    uint64_t       whole[POLICIES_MAX];     /* Newest epoch under which a walk found all of them. */
};

/* A blob to look at outside of a walk, because another device has lost a fragment. */
struct mend_hint {
    uint16_t device;             /* In mend->device. */
    uint8_t  blob[16];
};
enum { MEND_HINTS_MAX = 256 };

struct mend_dropping {
    bool    used;
    uint8_t blob[16];
    uint16_t device;
};

struct mend {
    struct mend_options  o;
    struct env          *env;
    struct mend_device   device[MEND_DEVICES_MAX];
    uint32_t             count;
    struct mend_item     item[MEND_QUEUE_MAX];
    uint32_t             first[MEND_LEVELS], last[MEND_LEVELS], free_items;   /* By place and 1. */
    uint32_t             queued, working;
    const struct mend_item *at_work[MEND_WORKERS];
    int64_t              busy_since;              /* When the queue was last empty, ... */
    uint64_t             busy_done;               /* ... and blobs done since. */
    struct waitq         work_q, pace_q;
    struct credit        room;
    int64_t              pace_at;                 /* Nothing new is written before. */
    int64_t              look_at;                 /* Of the last blob in the queue that another device should do. */
    uint64_t             bytes;
    bool                 paused, stopping;
    uint32_t             tasks, serving;
    struct task         *task[MEND_WORKERS + 1], *closer;
    struct mend_hint     hint[MEND_HINTS_MAX];
    uint32_t             hints;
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
    uint16_t          target[POLICY_FRAGMENTS_MAX];    /* Where each belongs: who joins, or who holds it. */
    uint32_t          joins;                           /* Bit per fragment. */
    uint32_t          moves;                           /* Those that another device has and will send: mostly the old one of these. */
    uint32_t          here;                            /* Whole on this device, wherever they belong. */
    uint32_t          strays;                          /* Of all that is here of the blob: what belongs elsewhere. */
    uint32_t          have;                            /* Whole at their targets. */
    uint32_t          reach;                           /* Targets that answered and take writes. */
    bool              missed;                          /* Ask them to look as well. */
};

static inline uint32_t mend_all(const struct mend_look *look)
{
    return look->fragments == 32 ? UINT32_MAX : (UINT32_C(1) << look->fragments) - 1;
}

/* From what is here of one blob. False: the ring is not known, or the policy. */
WAITS bool mend_look_init(struct mend *mend, struct mend_device *d, const struct blob_held *held, uint32_t count,
                          struct mend_look *ret_look);
/* Asks the targets of all; fills 'have' and 'reach'. -ENOMEM. */
WAITS int  mend_ask(struct mend *mend, const struct mend_device *d, struct mend_look *look, uint32_t count);
/* The device's place among those that hold a fragment, in the order of the ring from slot 'turn' on. */
uint32_t   mend_rank(const struct mend_look *look, uint16_t device, uint32_t turn);

/* --- One blob. --- */

/* As it is now. -ENOENT: nothing of it is here, or nobody can tell where it belongs. */
WAITS int mend_look_again(struct mend *mend, struct mend_device *d, const uint8_t blob[16], struct mend_look *ret_look);

enum mend_verdict { MEND_FINE, MEND_FAILED };
/* 'late': who should have done it had time. '*ret_joins': a fragment that joins is still missing. */
WAITS enum mend_verdict mend_blob(struct mend *mend, struct mend_device *d, const uint8_t blob[16], bool late, bool *ret_joins,
                                  uint16_t *ret_policy);
/* False: no row names the blob, so whoever should mend it won't. */
WAITS bool mend_needed(struct mend *mend, const struct mend_device *d, const uint8_t blob[16]);
/* A blob was just written here in place of a device of another region. */
void mend_forward(struct mend *mend, struct mend_device *d, const uint8_t blob[16]);
/* Waits until so much more may be written. */
WAITS int mend_pace(struct mend *mend, uint64_t bytes);

/* --- Dropping. --- */

void mend_have_register(struct mend *mend, bool serve);
/* Drops the strays of a blob, if all its fragments are proved to be where they belong. 0: done; -EAGAIN: not now. */
WAITS int mend_drop(struct mend *mend, struct mend_device *d, const struct mend_look *look);
struct rpc_message *mend_have_message(uint16_t device, uint32_t count, Rs__BlobHave **ret_head);

#endif
