/* storage/disk_log/disk_log_private.h - inside of the log of disks: disk_log.c (queue, committer, life), disk_log_state.c (what is
 * known of each disk; no I/O), disk_log_read.c (reading back), disk_log_tend.c (the journal's segments), disk_log_service.c (RPC). */
#ifndef STORAGE_DISK_LOG_PRIVATE_H
#define STORAGE_DISK_LOG_PRIVATE_H

#include "base/schedule/flow.h"
#include "storage/disk_log/disk_log.h"
#include "storage/disk_log/disk_record.h"

enum {
    DISK_QUEUE_MAX = 4096,                      /* Operations waiting on a device; more are refused: -E_OVERLOAD. */
    DISK_QUEUE_BYTES = 64 * 1024 * 1024,        /* Of their batches. */
    DISK_COMMIT_OPS = 256,                      /* One sync carries at most so many... */
    DISK_COMMIT_BYTES = 2 * 1024 * 1024,        /* ...or so many bytes. */
    DISK_SEGMENTS = 4,                          /* Of the journal, if little is needed, unless options say otherwise. */
    DISK_SEGMENTS_MAX = JOURNAL_SEGMENTS_TOP,   /* Of the journal; -E_OVERLOAD when they are nearly used up. */
    DISK_DROPPED_S = 3600,                      /* So long a dropped disk is remembered. */
    DISK_BUCKETS = 4096
};

/* --- What is known of each disk. --- */

struct dlog_entry {
    uint64_t             last;
    uint32_t             span;                  /* last - previous. */
    struct journal_place place;
};

/* What the commit in the making has decided; good while 'commit' is the log's. */
struct dlog_judged {
    uint64_t commit;
    uint64_t epoch, epoch_from, last;
    uint64_t bytes;                             /* Added, with their cost. */
    uint32_t entries;                           /* Added. */
    bool     dropped, anew;
};

struct dlog {
    struct dlog         *next;                  /* Of its bucket. */
    uint8_t              id[DISK_ID_BYTES];
    uint64_t             epoch;                 /* 0: its first record is not durable yet. */
    uint64_t             epoch_from;            /* What is behind it was written under 'epoch'. */
    uint64_t             first, last;
    uint64_t             bytes;                 /* Of the entries, with their cost. */
    struct journal_place anchor;                /* The newest record that says epoch and last. */
    struct dlog_entry   *entries;               /* [begin, end), in order. */
    uint32_t             begin, end, capacity;
    bool                 dropped;
    int64_t              dropped_at;
    struct dlog_judged   judged;
};

/* Which of the journal's segments are needed. */
struct dlog_life {
    uint64_t first_lsn;
    uint32_t life;
    uint32_t kept;                              /* Entries and anchors in it. */
};

struct disk_log {
    struct device         *device;
    struct env            *env;
    struct journal        *journal;             /* NULL: no disk was ever here. */
    struct journal_options options;
    char                   path[ENV_PATH_MAX];
    struct dlog           *bucket[DISK_BUCKETS];
    uint32_t               count;
    struct dlog_life       life[JOURNAL_SEGMENTS_TOP];   /* By life % their number. */
    uint32_t               life_oldest, life_newest;
    uint32_t               life_marked;         /* The oldest, as a durable record says: those before it are free. */
    uint64_t               bytes;               /* Of all entries, with their cost. */
    uint64_t               commit;              /* Number of the one in the making. */
    bool                   replaying;
    struct dlog_op        *op_first, *op_last;
    uint32_t               queued;
    size_t                 queued_bytes;
    struct waitq           wake;
    bool                   running, closing, tending;
    uint32_t               segments_seen;         /* Of the journal, when the free space was last looked at. */
    int                    failed;              /* Why nothing is accepted any more. */
    uint32_t               users;               /* Calls inside; closing waits for them. */
    struct task           *closer;
};

struct dlog *dlog_find(struct disk_log *log, const uint8_t *id);                /* NULL. */
int          dlog_add(struct disk_log *log, const uint8_t *id, struct dlog **ret_disk);   /* -E_LIMIT, -ENOMEM. */
struct dlog *dlog_remove(struct disk_log *log, struct dlog *disk);              /* Returns NULL. */
void         dlog_remove_all(struct disk_log *log);
/* Gives an empty log's memory back. */
void         dlog_slim(struct disk_log *log, struct dlog *disk);
/* A record was written at 'place'. -E_CORRUPT: a journal can't look like that. */
int          dlog_life_note(struct disk_log *log, const struct journal_place *place, uint64_t lsn);
/* Nothing up to this lsn is needed. */
uint64_t     dlog_applied(struct disk_log *log);
/* Room for more entries, so that dlog_apply() can't fail. -ENOMEM. */
int          dlog_reserve(struct dlog *disk, uint32_t more);
/* What a durable record changes. */
void         dlog_apply(struct disk_log *log, struct dlog *disk, const struct disk_record *record,
                        const struct journal_place *place);
void         dlog_trim(struct disk_log *log, struct dlog *disk, uint64_t seq);
/* Index of the first entry behind 'seq'; disk->end: none. */
uint32_t     dlog_entry_after(const struct dlog *disk, uint64_t seq);
/* Replay hands over records in the order of the journal, then calls the second once. */
int          dlog_replay(struct disk_log *log, const struct disk_record *record, const struct journal_place *place,
                         uint64_t lsn);
int          dlog_replayed(struct disk_log *log);

/* --- The queue. --- */

enum dlog_op_kind {
    DLOG_OP_OPEN, DLOG_OP_APPEND, DLOG_OP_DROP,
    DLOG_OP_COPY,     /* The entry 'last' that lies at 'place'. */
    DLOG_OP_ANCHOR    /* Writes the state anew, if the anchor is in the life of 'place'. */
};

/* On the stack of the caller that waits for it. */
struct dlog_op {
    struct dlog_op        *next;
    struct task           *task;
    struct flow            flow;
    bool                   done;
    int                    code;
    enum dlog_op_kind      kind;
    const uint8_t         *id;
    uint64_t               epoch, previous, last, trimmed;
    const struct buf_part *parts;
    uint32_t               part_count, bytes;
    bool                   use_reserve;
    struct journal_place   place;
    struct dlog           *disk;                /* While the commit lasts. */
    struct disk_record     record;              /* What is to be written, if 'write'. */
    bool                   write;
    uint8_t                head[DISK_RECORD_HEADER_BYTES];
    struct disk_log_state  state;               /* Result of OPEN. */
};

/* Puts it into the queue, whatever its length; the task that calls this must wait for it. */
void      dlog_enqueue(struct disk_log *log, struct dlog_op *op);
WAITS int dlog_wait(struct dlog_op *op);
void      dlog_fail(struct disk_log *log, int code, const char *why);

/* Starts a task that sees to the journal's segments, if there is something to do (disk_log_tend.c). */
void dlog_tend(struct disk_log *log);

/* The disk, if 'epoch' is the present one. -ENOENT, -E_GONE, -E_BEHIND, -E_FENCED. */
int dlog_present(struct disk_log *log, const uint8_t *id, uint64_t epoch, struct dlog **ret_disk);

#endif
