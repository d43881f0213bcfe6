/* storage/repair/mend.h - brings the fragments of blobs back to where the ring wants them.
 *
 * Each device walks what it holds and asks, many blobs at a time, the devices where their other fragments belong:
 *
 *   missing     a fragment that its device does not have is built anew from the others, or copied
 *   misplaced   a fragment that is here but belongs elsewhere (it came while that device was away, or the ring changed) is
 *               written there, and dropped here once every fragment of the blob is proved to be in its place
 *
 * What is found is kept in a backlog (mend_walk.c), and waits in the device's queue, the blobs with the fewest fragments left first.
 * The first device in service that holds a fragment does the work; the others look again later, so that nobody's
 * absence leaves a gap.
 *
 * Why nothing is lost or comes back: a blob id stands for the same bytes for ever, so that whoever writes a fragment writes the same
 * one. Only blobs that a row names are given away: what a writer has not finished, and garbage, stays where it is, and the little
 * that is written while a blob is being deleted is garbage that gc_orphan.c finds. And a fragment is dropped only after all devices
 * of the ring have said that they have theirs, under a ring that nobody knows to be old: see mend_drop.c.
 *
 * All on the thread of env->sched. */
#ifndef STORAGE_MEND_H
#define STORAGE_MEND_H

#include "base/budget.h"
#include "storage/blob/blob.h"
#include "storage/blob/blob_store.h"
#include "storage/device/device.h"
#include "storage/repair/survey.h"

#define MEND_ROOM_BYTES budget_share(BUDGET_REPAIR)   /* What all devices may decode in memory. */
enum {
    MEND_BATCH = 512,                        /* Fragments looked at together. */
    MEND_QUEUE_MAX = 8192,                   /* Blobs that wait at one device; its walk waits for room. */
    MEND_WORKERS = 16,                       /* Blobs worked on at once by one device, ... */
    MEND_NODE_WORKERS = 12,                  /* ... of these for one receiving node, ... */
    MEND_DRIVE_WORKERS = 8,                  /* ... and for one receiving drive. So a slow receiver leaves workers to the others. */
    MEND_BLOB_COST_BYTES = 96 * 1024,        /* What each blob counts against the operator's limit besides: its look-ups, syncs and proofs. */
    MEND_BLOBS_PER_S = 5000,                 /* Fragments that one device's routine walk looks at. */
    MEND_PASS_MS = 30 * 60 * 1000,           /* Between two scans when nothing changes, at least. */
    MEND_AGAIN_MS = 30 * 1000,               /* After a walk that left something undone. Twice this between two catch-ups. */
    MEND_SMALL_FRAGMENTS = 10000,            /* A device with fewer scans them all whenever another comes or goes: it takes 2 s. */
    MEND_LATER_MS = 30 * 1000,               /* How long the next device in order waits for the one before. */
    MEND_STALLED_S = 300,                    /* A device whose transfers get nowhere for so long is reported. */
    MEND_DEVICES_MAX = 256
};

struct mend;

struct mend_options {
    struct rpc            *rpc;
    struct blob_client    *blobs;
    struct storage_service *service;
    struct mend           *first;            /* Of another loop, whose limits this one shares. Freed after it. May be NULL. */
    struct blob_directory  directory;
    void                  *ctx;
    /* Does some row name the blob? A negative code: it can't be told now. NULL: all are named. */
    WAITS int (*named)(void *ctx, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner, bool *ret_named);
    /* The same, by the newest value that any replica has: one that is behind does not make garbage count as lost. NULL: 'named'. */
    WAITS int (*current)(void *ctx, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner, bool *ret_named);
    /* Adds the journals of virtual disks that the drive has. May be NULL. */
    WAITS int (*survey_journals)(void *ctx, const struct device *device, struct survey *survey);
    uint64_t               bytes_per_s;      /* Of all devices together; 0 or UINT64_MAX: no limit. */
    uint32_t               pass_ms, again_ms, later_ms, small_fragments;   /* 0: the defaults. */
    bool                   manual;           /* No tasks: mend_run() is called by hand (tests). */
};

/* Also registers METHOD_BLOB_HAVE, which other nodes ask, and METHOD_BLOB_FORWARD, by which writers spare a misplaced fragment the wait for a walk. */
int  mend_new(const struct mend_options *options, struct mend **ret_mend);
void mend_register_types(struct rpc *rpc);   /* For an end that only passes those calls on (rpc_join()). */
int  mend_add(struct mend *mend, struct device *device);   /* Borrowed; skipped while out of service. -E_LIMIT, or why a task can't start. */
/* Ends the tasks before the devices are closed. Accepts NULL. */
WAITS struct mend *mend_free(struct mend *mend);

/* One whole walk of every device, and all that it finds to do. */
WAITS void mend_run(struct mend *mend);

void mend_pause(struct mend *mend, bool pause);
void mend_start(struct mend *mend);                             /* A whole walk begins now. */
void mend_limit(struct mend *mend, uint64_t bytes_per_s);       /* As in mend_options. */

struct mend_progress {
    uint64_t items_done, items_left;   /* Fragments looked at in the walks at hand; the rest is an estimate. */
    uint64_t bytes_done;               /* Written since the start of the process. */
};
/* Is every fragment that has a joining device under the ring of this epoch (or a later one) there, durable, as far as the devices of
 * this process can tell from the blobs of which they hold something? Blobs written since the ring began to move don't count. When all processes say so, the ring may be settled. Devices
 * out of service have no voice: the others speak for what they hold. */
bool mend_whole(struct mend *mend, uint16_t policy, uint64_t epoch, struct mend_progress *ret_progress);

enum mend_fate {
    MEND_FATE_READABLE,
    MEND_FATE_UNAVAILABLE,   /* Not from the devices in service; those that are away may have enough. */
    MEND_FATE_LOST,          /* Too few fragments, even if all devices come back. */
    MEND_FATE_ABSENT         /* Likewise, and no fragment at all was found. */
};
/* Can these blobs be read? Up to MEND_BATCH. Of an extent without a size, any fragment counts as whole. */
WAITS int mend_probe(struct mend *mend, const Rs__Extent *const *extents, uint32_t count, enum mend_fate *ret_fates);

/* Adds what the drives in service found. Returns when the oldest of their surveys began, by env_now(): 0 if one has
 * none yet, INT64_MAX without drives. Those whose survey began before 'since', or before a drive came or went, make a
 * new one, and add only what that has found so far. */
int64_t mend_survey(struct mend *mend, int64_t since, struct survey *survey);

struct mend_status {
    bool     paused, walking;
    uint32_t devices;                  /* In service. */
    uint32_t walks;                    /* Scans that every device has done since the process started. */
    uint64_t blobs_queued;             /* Waiting, or worked on. */
    /* Each blob is counted by one device of the cluster. */
    uint64_t blobs_degraded;           /* Readable, with a fragment missing or out of place. */
    uint64_t blobs_endangered;         /* Of these, unreadable after the loss of one more device. */
    uint64_t blobs_lost;               /* Unreadable from the devices in service. */
    bool     estimated;                /* The three come from the rings, or from before a drive returned. */
    uint64_t fragments_looked, fragments_left;   /* Of the walks at hand. */
    uint64_t bytes_written;
    uint64_t blobs_failed;             /* Of the last walks: could not be made whole. */
    int64_t  seconds_left;             /* Of the walks and what they found; -1: not known. */
    uint32_t seconds_stalled;          /* The longest that a device has sent in vain; 0: less than MEND_STALLED_S. */
    uint16_t stalled_device;           /* The receiver, if one is to blame; else the sender. */
};
void mend_status(const struct mend *mend, struct mend_status *ret_status);

#endif
