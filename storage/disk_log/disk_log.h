/* storage/disk_log/disk_log.h - journals of virtual disks on one device.
 *
 * A virtual disk (proxy/block) appends its changes to three devices before it acknowledges them. All disks of a device share
 * one journal (storage/device/journal.h, in DIR/disks/), so that their appends share a sync. To storage the records are opaque batches:
 *
 *   batch: disk, epoch, (previous, last] sequence numbers, bytes
 *
 * Epochs fence: disk_log_open() with a higher epoch is durable before its answer, and from then on everything of a lower one is
 * refused (-E_FENCED). A batch is taken only directly after the last one ('previous'), so that a device which missed something
 * can't acknowledge what follows; the same batch again is answered as before. Several batches of a disk may be on their way:
 * they are judged in the order in which they arrive.
 *
 * Trimming is a hint that is kept in memory and with the next batch: after a restart more may be there than was trimmed. What holds
 * the oldest part of the journal too long is copied to its end.
 *
 * Wherever a disk is named: -ENOENT, it has no log here; -E_GONE, it was dropped; -E_BEHIND, this device does not know 'epoch' yet:
 * call disk_log_open(). Any of them may end with -E_DEVICE (out of service: what was being written may or may not be there
 * after a restart) or -E_CLOSED. */
#ifndef STORAGE_DISK_LOG_H
#define STORAGE_DISK_LOG_H

#include "base/buf.h"
#include "storage/device/device.h"

enum {
    DISK_ID_BYTES = 16,
    DISK_BATCH_MAX = 1024 * 1024,             /* Bytes of one batch; past it -E_LIMIT. */
    DISK_BATCH_COST = 512,                    /* What a batch counts for beside its bytes. */
    DISK_UNTRIMMED_MAX = 128 * 1024 * 1024,   /* Of one disk, with the costs; past it -E_OVERLOAD: pack and trim first. */
    DISK_LOGS_MAX = 65536,                    /* Disks with a log on one device, and dropped ones remembered; -E_LIMIT. */
    DISK_READ_BUFS = 32                       /* An answer by RPC has as many parts. */
};
#define DISK_LOG_ANEW UINT64_MAX              /* As 'previous' of a batch. */

struct disk_log;

/* Called by device_open(): replays. The journal itself is made when the first disk comes. */
WAITS int disk_log_new(struct device *device, const struct journal_options *journal, struct disk_log **ret_log,
                       struct error *err);
WAITS struct disk_log *disk_log_free(struct disk_log *log);   /* Accepts NULL. */

struct disk_log_state {
    uint64_t epoch;
    uint64_t first, last;    /* Sequence numbers kept: (first, last]; equal: nothing. */
};
/* Makes the disk's log with 'epoch' (not 0), or raises it; the same epoch again only tells the state. -E_FENCED: a higher one is
 * there ('*ret_state' is filled then, too). -E_GONE: it was dropped under this epoch or a higher one. */
WAITS int disk_log_open(struct disk_log *log, const uint8_t disk[DISK_ID_BYTES], uint64_t epoch,
                        struct disk_log_state *ret_state);

struct disk_batch {
    uint64_t               epoch, previous, last;   /* previous == DISK_LOG_ANEW: what is here is given up, and the log begins
                                                     * anew behind 'trimmed' (a device that joins). */
    uint64_t               trimmed;                 /* Up to this one nobody needs them any more. */
    const struct buf_part *parts;                   /* Borrowed for the call. */
    uint32_t               part_count;
    bool                   use_reserve;             /* A discard waits for it: a full drive takes it, unless that could exhaust it. */
};
/* Durable on return. -E_FENCED; -E_STALE: 'previous' is not the last one here; -E_OVERLOAD, -E_LIMIT; -ENOSPC: nothing was written. */
WAITS int disk_log_append(struct disk_log *log, const uint8_t disk[DISK_ID_BYTES], const struct disk_batch *batch);

/* Batches after 'after', in order, as many as fit into 'limit' bytes (at least one), read back from the device and verified. The
 * parts' references are the caller's. They lie in at most DISK_READ_BUFS buffers: batches that share one follow each other in it
 * without a gap. -E_FENCED: 'epoch' is not the present one. */
struct disk_log_page {
    uint64_t        previous, last;
    struct buf_part part;
};
WAITS int disk_log_read(struct disk_log *log, const uint8_t disk[DISK_ID_BYTES], uint64_t epoch, uint64_t after, size_t limit,
                        struct disk_log_page *ret_pages, uint32_t page_max, uint32_t *ret_count, bool *ret_more);
int       disk_log_trim(struct disk_log *log, const uint8_t disk[DISK_ID_BYTES], uint64_t epoch, uint64_t seq);
/* The disk is gone, or this device has no part in it any more. The epoch is remembered for at least an hour, so that no late
 * disk_log_open() revives it; a higher one may. */
WAITS int disk_log_drop(struct disk_log *log, const uint8_t disk[DISK_ID_BYTES], uint64_t epoch);

/* The disks that have batches here, to free(). -ENOMEM. */
int disk_log_list(const struct disk_log *log, uint8_t (**ret_disks)[DISK_ID_BYTES], uint32_t *ret_count);

/* For `ringstack inspect`: what the journal in directory 'path' holds. Nothing is written; no device may use it. */
struct disk_log_about {
    uint8_t               disk[DISK_ID_BYTES];
    struct disk_log_state state;
    uint32_t              batches;
    uint64_t              bytes;      /* Of the batches. */
    bool                  dropped;
};
typedef void (*disk_log_visit)(void *ctx, const struct disk_log_about *about);
WAITS int disk_log_inspect(struct env *env, const char *path, disk_log_visit visit, void *ctx, struct error *err);

/* Registers the METHOD_DISK_LOG_* handlers; requests name the device. */
void disk_log_service_register(struct rpc *rpc, struct storage_service *service);

/* The drives that have a virtual disk's journal. Any one of them has all that was acknowledged. */
enum { DISK_JOURNALS = 3, DISK_JOURNALS_MAX = 4 /* With two rooms: two in each. */ };
struct disk_journal_set {
    uint16_t policy;
    uint16_t device[DISK_JOURNALS_MAX];
    uint32_t count;
};

#endif
