/* proxy/block/disk/private.h - inside of virtual disks. docs/decisions/0008-virtual-disks.md says why it is so.
 *
 * An open disk has two tasks: commit_task() carries batches to the journals and then into the map, pack_task() carries what was
 * committed to segments. Everything else is the callers' tasks. Between two waits a task runs alone, so there are no locks on
 * memory; what must not cross over a wait is said at the field. */
#ifndef PROXY_BLOCK_PRIVATE_H
#define PROXY_BLOCK_PRIVATE_H

#include "base/schedule/flow_usage.h"
#include "base/loops.h"
#include "proto/disk.pb-c.h"
#include "proxy/block/disk/cache.h"
#include "proxy/block/disk/delta.h"
#include "proxy/block/disk/disk.h"
#include "proxy/block/disk/fetch.h"
#include "proxy/block/disk/flights.h"
#include "proxy/block/disk/frames.h"
#include "proxy/block/disk/lazy/lazy.h"
#include "proxy/block/disk/map_class.h"
#include "proxy/block/disk/nodes.h"
#include "proxy/block/disk/table.h"

enum {
    LOG_COPIES = DISK_JOURNALS,                   /* Journals of a disk, ... */
    LOG_COPIES_MIN = 2,                           /* ... and how few will do while no more devices are in service. */
    CALL_MS = 10 * 1000,                          /* A row's or a blob's turn; then it is tried again, or given up. */
    READ_MS = 30 * 1000,                          /* Bytes that no device gives for so long can't be read. */
    FLIGHT_WAIT_MS = 2 * 1000,                    /* For blocks that another read fetches, which may be stuck on other blocks. */
    DRAFT_CHUNK_BYTES = 1024 * 1024,
    DRAFT_CHUNKS = SEGMENT_BLOCKS * BLOCK_BYTES / DRAFT_CHUNK_BYTES,
    DRAFT_BLOCKS = SEGMENT_BLOCKS - 288,          /* Of data; the rest is for the index. */
    DRAFT_RECORD_BYTES = 768 * 1024,              /* Of records; then the segment is closed, however few blocks it has. */
    BATCH_BLOCKS = 224,                           /* With its records less than DISK_BATCH_MAX. */
    BATCH_RECORD_BYTES = 64 * 1024,
    DIRECT_BLOCKS = 64,                           /* Writes of so many whole blocks go straight into segments... */
    DIRECT_BLOCKS_MAX = 1024,                     /* ...of so many at the most, ... */
    DIRECT_PARTS_MAX = 64,                        /* ...unless they come in more pieces. */
    PENDING_BYTES = 64 * 1024 * 1024,             /* Of a disk, in drafts that are not stored yet; then writers wait. */
    INDEXES_MAX = 192,                            /* Since a checkpoint: then the next one is due, ... */
    DELTA_BYTES = 24 * 1024 * 1024,               /* ... or after so much memory of changes, ... */
    FRESH_BLOCKS = 512 * 1024,                    /* ... or 2 GiB of new segments: what they replaced takes space until then. */
    FRESH_BLOCKS_MIN = 32 * 1024,                 /* Of a smaller disk: a quarter of what it stores, but 128 MiB at least. */
    HISTORY_BYTES_MAX = 8 * 1024 * 1024,          /* Records that are in no index yet; writers wait at half of it. */
    ZERO_BLOCKS_MAX = 128 * 1024 * 1024,          /* Of one record: 512 GiB. */
    WINDOW_BLOCKS = 256,                          /* Of a read: how many are looked up at a time. */
    DRAFT_CHUNK_BLOCKS = DRAFT_CHUNK_BYTES / BLOCK_BYTES,
    RECORD_BYTES_MAX = 64,                        /* Without sums. */
    GROUPS_AHEAD_MAX = 4096,                      /* That a writer begins without telling the head: 64 GiB at the least. */
    GROUP_ROW_BYTES = 19, SNAPSHOT_ROW_BYTES = 3 + DISK_ID_BYTES,
    SNAPSHOTS_MAX = 1024,                         /* Of a disk, ... */
    CHILDREN_MAX = 4096,                          /* ... and clones of a snapshot: rows of 16 and 64 KiB. */
    DEAD_BLOCKS = 8 * 1024,                       /* 32 MiB of garbage are allowed beside the part that follows the data. */
    SCAN_BYTES = 128 * 1024 * 1024,               /* Memory of one scan; a larger disk takes several. */
    FULL_MS = 5 * 1000,                           /* A write waits so long for space. */
    SHARE_WHOLE = 1024,
    SETTLE_MS = 10 * 1000,
    STREAMS_MAX = 8,                              /* Of a disk, that are noticed. */
    ROW_RING_MAX = 9                              /* Replicas of the widest index ring that is looked for. */
};
#define MAP_ROOT_BYTES ((uint64_t)NODE_SPOTS * NODE_SPOTS * BLOCK_BYTES)   /* 4 GiB: below one inner node. */

/* --- The head: the one row that says what a disk is. --- */
struct view {
    uint64_t       size;
    struct passage checkpoint, index;
    uint64_t       seq, next_group, stored_blocks;
};
/* In blocks; see DiskUsage in proto/disk.proto. */
struct head_usage {
    bool     measured;
    uint64_t needed, snapshot, garbage, stubborn, changed, unordered, releases;
    bool     rested;
    int64_t  budget;                              /* See wear.c. */
    uint64_t leftovers_from;
    bool     wants_checkpoint;
    struct defragment_pass {
        uint64_t leaf;                            /* Where it goes on; 0: none is under way. */
        uint64_t unordered;                       /* When it began. */
    } pass;
};
/* See lazy.h, and DiskLazy in proto/disk.proto. All zeros in an ordinary disk. */
struct lazy {
    struct disk_id source;
    uint64_t       first, end, token;
};
struct head {
    uint64_t        epoch, change;
    uint32_t        owner;
    uint16_t        policy;
    bool            compress, dying, forming;
    uint16_t        journal[DISK_JOURNALS_MAX];
    uint32_t        journals;
    struct view     view;
    uint64_t        next_group, own_group;
    bool            cloned;                       /* 'parent' and 'parent_snapshot' count. */
    struct disk_id  parent, parent_snapshot;
    struct disk_id *snapshots;                    /* malloc()ed. */
    uint32_t        snapshot_count;
    uint64_t       *retained;                     /* For each snapshot, or NULL in a copy; malloc()ed. See retained.h. */
    uint64_t        released;
    bool            retained_known;
    uint64_t        rewrite_below;                /* See group_outdated(). */
    struct disk_wrapped_key key;
    struct head_usage usage;
    uint64_t        releases;                     /* One more whenever an unknown amount may have become garbage. */
    bool            bundles;
    uint64_t        written_seq;                  /* See follow.c. */
    uint64_t        shown_seq;                    /* Not 0: where a recovery from these journals ends. See open.c. */
    struct lazy     lazy;
};

/* --- The map: where each block is. --- */
struct map {
    uint64_t    *ref;                             /* Of the inner nodes, and their sums: as of the last checkpoint. */
    uint32_t    *sum;
    uint32_t     roots;
    uint64_t     version;                         /* Another one when these change. */
    struct delta now, frozen;                     /* Since then; 'frozen' is what the checkpoint being made covers. */
    uint32_t     merged;                          /* Leaves of that which it has written. */
    bool         patched;                         /* Some nodes may be patches, and table pages compressed. */
};

/* --- A segment in memory, being filled or on its way to the devices. --- */
struct draft {
    struct draft *next;
    uint64_t      number;
    uint32_t      blocks;                         /* Taken. */
    uint32_t      record_bytes;
    uint32_t      uncommitted;                    /* Batches. */
    uint32_t      marks;                          /* Batches that its index covers. */
    bool          sealed;                         /* Nothing is added any more. */
    bool          written, stored;                /* The blob is durable; and the head knows. */
    bool          unscanned;                      /* A scan on nearly full drives had to pass over it. */
    struct passage index;                         /* When it has one. */
    uint32_t      bytes;                          /* That count into disk->draft_bytes. */
    struct buf   *chunk[DRAFT_CHUNKS];
    struct buf   *packed[DRAFT_CHUNKS];           /* What is written of it, if that is compressed. */
};

/* --- Writes that go to the journals together. --- */
struct batch {
    struct batch    *next;
    struct draft    *draft;
    uint32_t         first, blocks;               /* In the draft. */
    struct text      records;
    bool             closed;                      /* Nothing is added any more. */
    bool             interactive;                 /* A small request waits for it. */
    bool             abandoned;                   /* Its writers were told that there is no space. It may still be committed. */
    int              rc;
    uint32_t         refs;
    struct wait_group done;
    void           (*fill)(struct disk *disk, struct batch *batch, void *ctx);   /* NULL, or called when it is the next to be committed. */
    void            *ctx;
};

/* What was committed and is in no index yet: struct disk's 'history' up to 'end' is batch 'seq'. */
struct mark {
    uint64_t seq, draft;
    size_t   end;
};

/* The journals as this writer uses them. */
struct journals {
    uint16_t device[DISK_JOURNALS_MAX];
    uint32_t count;
    bool     anew;                                /* The next batch begins them anew. */
    bool     must_renew;                          /* The drives had no room for that when the disk was opened, ... */
    uint32_t lost;                                /* ... and these were lost then. */
    int64_t  look;                                /* Not before then: whether there could be more of them. */
    int64_t  spread_look;                         /* Likewise: whether they are too close together. */
};

/* A write in progress. Exclusive ones (parts of blocks, moves) wait for all before them that they meet, and all later ones for them. */
struct span {
    struct span *next, *prev;
    uint64_t     first, end;                      /* Blocks. */
    bool         exclusive;
};

/* A snapshot in the making; see snapshot.c. */
struct hold {
    struct hold *next;
    uint64_t     token, draft;                    /* What is in later drafts comes after it. */
    uint64_t     number;                          /* In the order in which they were begun. */
    int64_t      until;
    bool         released, ready;
    uint32_t     keepers;                         /* Calls to disk_keep(): the network may bring one twice. */
    int          kept;                            /* What came of the first; 1: it is not through. */
    struct view  view;                            /* When ready. */
};

/* Reads of which each begins where the one before ended. */
struct stream {
    uint64_t next, end;                           /* Blocks: where the next one is expected; fetched up to here. */
    uint32_t window;                              /* How many were fetched last. */
    uint32_t reads;
    uint64_t used;                                /* The larger the later. */
    bool     busy;                                /* Some are being fetched. */
};

struct disk_watch {
    struct disk_watch *next;
    void             (*changed)(void *ctx, int rc);
    void              *ctx;
};

/* See clean.c. Counts are in blocks. */
struct cleaner {
    uint64_t period_blocks;                       /* Written or zeroed by clients in this period. */
    int64_t  period_ends;
    int64_t  changed_at;                          /* A client's last write or discard; 0: none since the disk was opened. */
    bool     resting;                             /* The last period was calm, and so is this one. */
    bool     round_rests;                         /* That was so when this round began. */
    bool     scanning;                            /* The round frees nothing at the moment. */
    bool     all_scanned;                         /* The round has no further scan to make. */
    bool     looking;                             /* For deleted snapshots. */
    bool     release_postponed;                   /* A checkpoint met a round. */
    int64_t  looked_at, scan_began, progress_at, not_before, retry_ms;
    uint32_t failed_rounds;   /* In a row. */
    int64_t  round_began;                         /* 0: none runs. */
    int64_t  until;                               /* Of disk_maintain(); else 0. */
    uint64_t changed_before;                      /* Of usage.changed, what the running scan accounts for. */
    uint64_t discarded;                           /* Of usage.changed, what took no space. */
    uint64_t freed;                               /* Since the disk was opened. */
    int64_t  credit;                              /* What writers that are too far ahead may write. */
    struct head_usage sum;                        /* Of this round's scans. */
    struct waitq progress_q;
    uint64_t unpaid_leaf;                         /* The first that a step of defragmenting had no budget for. */
    uint64_t write_end;                           /* The block behind a client's last write. */
};

/* See space.c. */
struct space {
    bool     pack_refused;                        /* The last try to store a draft met full drives. */
    bool     checkpoint_refused;                  /* So did the last checkpoint. */
    uint64_t refusals;                            /* Of drafts, since the disk was opened. */
    int64_t  journal_refused_at;                  /* Since then the first batch waits for space; 0: it does not. */
    uint32_t direct_blocks;                       /* On their way into segments of their own. */
    uint32_t abandoned;                           /* Batches. */
    uint32_t discards;                            /* Requests under way. */
    uint32_t zeroed_parts;                        /* Written by discards since a batch last found room. */
    int64_t  discarded_at;                        /* On full drives; 0: never. */
    uint64_t discarded_bytes;                     /* By that discard. */
    bool     journal_uses_reserve;                /* In the latest try to append the first batch. */
    int64_t  full_since, full_seen_at;
};

/* Of the drives of one storage policy, in bytes of a disk. */
struct room {
    uint64_t writable;                            /* Until writes fail. */
    uint64_t even;                                /* Until the fullest drive is full. */
    uint32_t share;                               /* Of the usual garbage that disks may keep, in parts of SHARE_WHOLE. */
    uint32_t outage_fragments;                    /* Of a new blob, if an outage adds second copies and room is limited; else 0. */
    bool     near_margin;                         /* See struct disk_shortage. */
};
struct measured_room {
    struct room room;
    int64_t     until;
};

enum disk_state { DISK_OPENING, DISK_OPEN, DISK_CLOSING, DISK_CLOSED };

struct disk {
    struct disk         *next;
    struct disk_service *service;
    struct disk_id       id, snapshot;
    bool                 of_snapshot, read_only;
    bool                 inspected;               /* See disk_inspect(). */
    bool                 background;              /* See disk_open_background(). */
    bool                 yields;                  /* See disk_open_unclaimed(). */
    bool                 impatient;               /* Reads give up soon: what they look for may have been deleted. */
    bool                 indexes_repaired;        /* See group_recover.c. */
    bool                 view_loaded;
    struct passage       unreadable;              /* Why it is not. */
    uint32_t             handles;
    struct flow          payer;                   /* The project and subject of a writer's own tasks. */
    enum disk_state      state;
    int                  failed;                  /* What every call gets from now on; 0: none. */
    struct shard         shard;                   /* Its ring is held. */
    struct head          head;                    /* As last written. */
    _Atomic uint64_t     size;                    /* Of the head, for callers on other loops, ... */
    bool                 encrypted;               /* ... like this. */
    struct credit        head_lock;
    struct credit        inflight;                /* Requests. */
    struct disk_watch   *watches;
    struct disk         *before;                  /* The snapshot that it was compared with last; NULL: none. */

    struct share        *share;                   /* Not NULL: only a handle of disk_open_shared(). */
    bool                 has_shares;              /* Such a handle has made it the writer. */
    struct shared_sender *senders;                /* See shared_writer.c. */
    uint32_t             sender_count;
    uint64_t             confirms_begun, confirmed;
    struct credit        confirm_lock;

    struct lazy_flight  *lazy_flights;            /* See lazy_writer.c. */
    struct waitq         lazy_q;
    uint32_t             filler_handles;

    struct disk_key      key;                     /* Valid once 'unlocked'. */
    bool                 unlocked;

    struct map           map;
    struct table         table;

    /* From writes to journals. */
    struct journals      journals;
    uint64_t             seq;                     /* Of the last batch committed. */
    struct batch        *batch_first, *batch_last;
    struct text          notes;                   /* Records to go before the next one. */
    struct waitq         commit_q, committed_q;   /* For the task; for who waits until it has nothing to do. */

    /* From there to segments. */
    struct text          history;                 /* Records that were committed and are in no index yet. */
    struct mark         *mark;
    uint32_t             marks, marks_capacity;
    struct passage      *index;                   /* Indexes since the last checkpoint. */
    uint32_t             indexes, indexes_capacity;
    struct text          copies;                  /* Of the last ones' records; see index_copies.c. */
    struct draft        *draft_first, *draft_last;
    uint64_t             draft_bytes;
    size_t               changes_step;            /* Of map.now.bytes, when pressure.c last looked. */
    uint32_t             pack_now;
    struct waitq         pack_q, packed_q;

    struct hold         *holds;
    uint64_t             holds_begun;

    bool                 freezing;                /* The map's changes are frozen when all up to this draft is in it. */
    uint64_t             freeze_draft;
    uint64_t             frozen_seq;              /* What map.frozen covers. */
    struct credit        checkpoint_lock;
    bool                 checkpointing;           /* By a task of its own. */
    bool                 cleaning;
    struct cleaner       cleaner;
    struct credit        clean_lock;              /* Scanning and reclaiming exclude the release of segments. */
    struct head_usage    usage;                   /* Each change of the head stores it. */
    struct space         space;
    struct map_class     map_class;
    uint64_t             written_seq;             /* Likewise. */
    struct disk         *newer;                   /* A handle, or NULL; see follow.c. */
    uint64_t             moving_segment;          /* The last one that blocks were moved into, while batches may come to name it. */
    bool                 wanted;                  /* Somebody looked for it while it closes: it should hurry. */
    struct pins         *pins;                    /* Segments that snapshots need, as far as they were looked at. */
    uint64_t             pinned_below;            /* No snapshot has this group or a later one. */
    bool                 swept;                   /* Names that earlier writers have left are gone, ... */
    uint8_t              swept_to[GROUP_ROW_BYTES];   /* ... or those up to this row; zeros: none. */
    struct stream        streams[STREAMS_MAX];    /* Reads that follow each other. */
    uint64_t             stream_time;
    struct ahead        *aheads;                  /* Blocks on their way into the cache. */
    struct waitq         ahead_q;
    struct disk_gather  *gathers;                 /* See gather.h. */
    struct credit        gather_lock;             /* One is made at a time. */
    struct disk_gather  *move_gather;             /* A reference, kept from one step of moves to the next, ... */
    int64_t              move_gather_until;       /* ... but no longer than this. */
    uint32_t             readers[2];              /* Of segments, by phase; see readers_wait(). */
    uint32_t             phase;
    struct waitq         readers_q;
    struct credit        readers_lock;
    struct passage      *base;                    /* What the last checkpoint consists of, besides nodes. */
    uint32_t             bases;

    uint64_t             next_segment, next_group;
    uint64_t             stored_in;               /* Bit per policy; see disk_service_drain(). */
    struct naming       *namings;                 /* Groups whose row may not be there yet. */

    struct span         *span_first, *span_last;  /* Writes in progress, in order. */
    uint32_t             exclusives;
    struct waitq         span_q;

    uint32_t             tasks;                   /* That use the disk. */
    struct waitq         tasks_q;
    struct task         *closer;
    struct disk_chore   *chores;                  /* Those of these tasks that nobody needs. */
    uint32_t             tasks_kept;              /* Of these, those that others need: they end last. */
    bool                 stopping, ending;        /* The others are to end soon; those, too. */
    bool                 deaf;                    /* Nobody commits any more. */
};

/* Memory of one kind, over all writable disks; see pressure.c. */
struct disk_pool {
    uint64_t bytes;
    uint64_t level;                               /* The most for one disk; 0: there is enough. */
    _Atomic uint64_t all_bytes;                   /* In the first service: of all loops. */
};

/* There is one for each loop. The first is the one that disk_service_new() returns. */
struct disk_service {
    struct disk_service_options o;                /* No limit is 0, nor the cache. Limits are those of the process. */
    struct disk_service        *first;
    struct env                 *env;
    struct rpc                 *seat;             /* See disk_service_serve(). */
    uint8_t                     replicas;         /* Of the index ring that has the disks' rows: the widest. */
    struct disk                *disks;
    struct wait_group           asked;            /* Calls that the end of the service has to wait for. */
    struct waitq                state_q;          /* One was opened or closed. */
    bool                        stopping;
    int64_t                     cut_off_at;       /* Of disk_service_cut_off(), or 0; ... */
    bool                        cut_off;          /* ... it has come. */
    struct task_group           watchdog;   /* From disk_service_stopping() on. */
    struct disk_pool            drafts, changes;
    bool                        measure_due;      /* They have changed. */
    struct credit               moving;           /* Bytes of blocks that are copied into new segments. */
    struct nodes               *nodes;
    struct needs_cache         *needs;            /* NULL until somebody asks. */
    struct forward_slot        *forwards;         /* Cache of forward.c; NULL until it is needed. */
    struct bundle_cache        *bundles;          /* Likewise. */
    struct measured_room        room[POLICIES_MAX];
    uint64_t                    own_tables_bytes;
    uint32_t                    own_disks;        /* As last counted. */
    uint32_t                    flight_wait_ms;   /* FLIGHT_WAIT_MS, but in tests. */
    struct buf                 *zeros;            /* WINDOW_BLOCKS blocks. */

    /* Only in the first, for all loops. */
    struct disk_service        *home[LOOPS_MAX];  /* Those that get disks: the others, or else itself. */
    uint32_t                    homes;
    bool                        ending;           /* It is being freed. Its own loop's to use. */
    _Atomic uint32_t            checkpoints;      /* Being written. */
    _Atomic uint32_t            all_disks;
    struct block_cache         *cache;            /* Of o.cache_bytes. */
    struct flights              flights;
    disk_source_fn             *read_source;      /* These three are its own loop's to use. */
    void                       *source_ctx;
    struct wait_group           source_calls;
    uint64_t                    cache_share;      /* Bytes for the cache and all segment tables together; see pressure.c. */
    _Atomic uint64_t            cache_room;       /* What the tables leave to the cache. */
    _Atomic uint64_t            tables_bytes;
    _Atomic uint64_t            lent_bytes;       /* Of the cache's share, to gathers. */
    atomic_bool                 tables_over;      /* They do not fit. */
    atomic_bool                 has_successor;
    atomic_bool                 maps_ignore_classes;
    _Atomic int64_t             admitted_until[POLICIES_MAX];   /* See space.c. */
};

static inline int64_t disk_call_deadline(const struct disk_service *s) { return env_now(s->env) + CALL_MS * NS_PER_MS; }

/* --- loops.c --- */
/* Runs 'fn' on the loop of each service of the process, the first one last, until it fails. */
WAITS int disk_on_each_loop(struct disk_service *first, int (*fn)(struct disk_service *s, const void *arg), const void *arg);

/* --- service.c --- */
const char *disk_name(const struct disk_id *id, char out[2 * DISK_ID_BYTES + 1]);
WAITS void disk_service_close_all(struct disk_service *s);
void       disk_service_watch_closes(struct disk_service *s);
struct disk *disk_find_local(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot);   /* In any state. */
WAITS int disk_look_at_epoch(struct disk *disk, int64_t deadline, struct error *err);   /* Fails the disk if it has a later writer. */
int  disk_task_begin(struct disk *disk, const char *name, task_fn fn, void *arg);
void disk_task_ends(struct disk *disk);           /* The task's last call. */
int  disk_task_keep(struct disk *disk, const char *name, task_fn fn, void *arg);   /* One that others need: told to end after them. */
void disk_task_kept_ends(struct disk *disk);
/* Loads the disk or a snapshot privately, also one that stays only for its clones. 'look' gets it as far as that went, and why not
 * further; its result is returned. */
WAITS int disk_inspect(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int64_t deadline,
                       int (*look)(void *ctx, struct disk *view, int code), void *ctx);
/* The same for one view of a disk with that head, without journals. 'look' is called only if the view was loaded.
 * With a 'lender' (see struct table), the view's own table is not read, and -E_CORRUPT may mean that the lender lacks a segment. */
WAITS int disk_inspect_view(struct disk_service *s, const struct disk_id *id, const struct head *head, const struct view *view,
                            const struct table *lender,
                            int (*look)(void *ctx, struct disk *view, struct error *err), void *ctx, struct error *err);
/* As a writer whom the head does not name and whom nobody shares, so that it is in nobody's way. A deleted disk is opened without a view.
 * -EBUSY: the disk is not in that epoch. */
WAITS int disk_open_background(struct disk_service *s, const struct disk_id *id, uint64_t epoch, int64_t deadline, struct disk **ret_disk,
                               struct error *err);
/* As disk_open() for writing, but deposes no client. -EBUSY: another node has opened the disk since that epoch. */
WAITS int disk_open_unclaimed(struct disk_service *s, const struct disk_id *id, uint64_t epoch, int64_t deadline, struct disk **ret_disk,
                              struct error *err);

WAITS int disk_open_reader(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct disk **ret_disk, struct error *err);   /* Never shared. */

/* --- follow.c --- */
/* After a failed read of a segment. -E_FENCED: it is no use trying again. -E_GONE: a newer view is. 0: nothing is known. */
WAITS int follow_explain_failure(struct disk *disk, struct error *err);
/* Runs a request that only reads, on the disk or on a newer view of the same content. */
WAITS int follow_run(struct disk *disk, int (*request)(struct disk *view, void *ctx, struct error *err), void *ctx, struct error *err);

/* --- bundle_cache.c --- */
void bundle_cache_free(struct bundle_cache *cache);

/* --- needs.c --- */
void needs_cache_free(struct needs_cache *cache);
/* Visits each segment that the disk or a snapshot needs, until that fails. -E_UNAVAILABLE: there may be others. */
WAITS int needs_each(struct disk_service *s, const struct disk_id *id,
                     int (*visit)(void *ctx, const struct group_about *group, const struct blob_ref *segment), void *ctx);

/* --- forward.c --- */
uint16_t disk_policy_current(const struct disk_service *s, uint16_t policy);   /* policy_current(), by index. */

/* --- head.c: rows. --- */
#define HEAD_ROW SLICE("\0bh")
int  disk_shard(struct disk_service *s, const struct disk_id *id, struct shard *ret_shard, struct error *err);
void disk_shard_drop(struct shard *shard);
void head_done(struct head *head);
int  head_copy(const struct head *head, struct head *ret_copy);   /* -ENOMEM. */
void *disk_unpack(const ProtobufCMessageDescriptor *type, ProtobufCBinaryData from, struct arena *arena);
int  disk_pack_value(const ProtobufCMessage *message, struct arena *arena, Rs__RowValue **ret_value);
int  view_in(const Rs__DiskView *message, struct view *ret_view);                 /* -E_CORRUPT. */
Rs__DiskView *view_out(const struct view *view, struct arena *arena);             /* NULL: no memory. */
WAITS int disk_head_read(struct disk_service *s, const struct shard *shard, int64_t deadline, struct head *ret_head, struct error *err);
/* Changes the head as it is now: 'change' is called with it (not 'exists': empty) and returns 0 to have it written. Repeats until
 * the outcome is known or the deadline comes. '*ret_head' is as written. */
typedef int (*head_change)(void *ctx, bool exists, struct head *head, struct error *err);
WAITS int disk_head_change(struct disk_service *s, const struct shard *shard, head_change change, void *ctx, int64_t deadline,
                      struct head *ret_head, struct error *err);
/* By the writer: the head is still of his epoch, or -E_FENCED. Updates disk->head. */
WAITS int own_head_update(struct disk *disk, head_change change, void *ctx, int64_t deadline, struct error *err);
WAITS int own_head_refresh(struct disk *disk, struct error *err);   /* Changes nothing, and so settles changes of unknown outcome. */

/* --- group.c: segments' blobs are named before there are any. --- */
int       segment_begin(struct disk *disk, uint64_t *ret_number);     /* -ENOMEM, -E_OVERLOAD. */
int       segment_begin_map(struct disk *disk, uint64_t *ret_number); /* Likewise. Its number is above all others so far. */
WAITS int segment_named(struct disk *disk, uint64_t number);          /* Returns when a row names its blob. */
struct slice group_row(const struct group_about *group, uint8_t out[GROUP_ROW_BYTES]);
/* Names those segments (bits). What is not 'known' (may be NULL) is named with each k that it may come to have. */
int       group_value(const struct group_about *group, const struct group *known, uint64_t segments, struct arena *arena,
                      Rs__RowValue **ret_value);
uint64_t  group_row_segments(const Rs__RowValue *value, struct group_about *ret_about);   /* Bits of the segments that a group's row names. */
void      namings_free(struct disk *disk);

/* --- draft.c --- */
/* The draft that is being filled, or a new one when that has no room. NULL: no memory. */
struct draft   *draft_room(struct disk *disk, uint32_t blocks, uint32_t record_bytes);
int             draft_grow(struct disk *disk, struct draft *draft, uint32_t blocks);   /* Memory for so many in all. */
void            draft_count(struct disk *disk, struct draft *draft);   /* After its chunks have changed. */
void            draft_seal(struct disk *disk);
uint64_t        draft_border(struct disk *disk);   /* Seals; what comes from now on has its blocks and records in later drafts than this one. */
uint8_t        *draft_block(const struct draft *draft, uint32_t block);
struct buf_part draft_part(const struct draft *draft, uint32_t block, uint32_t blocks);   /* As many as lie together; borrowed. */
struct draft   *draft_find(const struct disk *disk, uint64_t segment);    /* NULL: not in memory. */
void            draft_free(struct disk *disk, struct draft *draft);

/* --- commit.c --- */
struct batch *batch_get(struct disk *disk, uint32_t blocks, uint32_t record_bytes);   /* To add to, at once. NULL: no memory. */
/* One of its own, whose records 'fill' adds when everything before is in the map, and nothing is on its way. */
struct batch *batch_special(struct disk *disk, uint32_t record_bytes, void (*fill)(struct disk *disk, struct batch *batch, void *ctx),
                            void *ctx);
WAITS int     batch_wait(struct disk *disk, struct batch *batch, struct error *err);  /* Until it is durable and in the map. */
int           disk_apply(struct disk *disk, struct slice records, uint64_t seq);
int           history_add(struct disk *disk, struct slice records, uint64_t seq, uint64_t draft);
void          disk_fail(struct disk *disk, int code, const char *why);
void          commit_note_no_space(struct disk *disk);   /* The first batch can't be committed now. After FULL_MS, all writers are told. */
WAITS void    commit_task(void *disk);

/* --- journals.c --- */
uint32_t  journals_choose(const struct disk *disk, const uint16_t *not, uint32_t not_count, uint16_t ret_devices[DISK_JOURNALS_MAX]);
WAITS int journals_open(struct disk *disk, const uint16_t *devices, uint32_t count, struct disk_log_state *ret_states,
                        uint32_t *ret_good);
/* A device that is named again as a journal may still have batches that were never acknowledged, of a writer who died. When journals begin with nothing
 * before them, numbers go on behind all that there can be, so that nobody takes those for what follows. */
#define SEQ_JUMP (DISK_UNTRIMMED_MAX / DISK_BATCH_COST)
WAITS int journals_append(struct disk *disk, const struct batch *batch, uint64_t seq);
/* 'why': what the log says of the lost ones. 0: they are not lost. -ENOSPC: the journals are as they were. */
WAITS int journals_renew(struct disk *disk, uint32_t lost, int why);
/* Does a room that is not out lack one? They are renewed before the next batch then. */
bool      journals_lack_a_room(const struct disk *disk);
/* Bits of journals that are on devices which are to be empty, as long as there are as many others. */
uint32_t  journals_unwanted(const struct disk *disk);
uint32_t journals_min(const struct disk *disk);   /* The fewest journals with which it takes writes. */
typedef int (*journal_visit)(void *ctx, uint64_t seq, struct slice batch);
WAITS int journals_read(struct disk *disk, uint16_t device, uint64_t *io_after, uint64_t last, journal_visit visit, void *ctx,
                        struct error *err);
/* The disk needs them no more. Whoever does not hear it keeps a little for a while. */
void      journals_drop(struct disk_service *s, const struct disk_id *id, const struct shard *shard, uint64_t epoch,
                        const uint16_t *devices, uint32_t count);

/* --- segment.c --- */
/* Bytes of a segment, in DRAFT_CHUNKS chunks that are there as far as they were needed. */
int       chunks_grow(struct buf **chunk, uint32_t blocks);          /* May replace the first by a larger copy. -ENOMEM. */
void      chunks_free(struct buf **chunk);
void      chunks_put(struct buf *const *chunk, uint32_t offset, struct slice bytes);
void      chunks_zero(struct buf *const *chunk, uint32_t from, uint32_t to);
/* Data fragments for a segment to be written now: fewer than the policy says when devices are missing, so that as many may be lost. */
uint8_t   segment_k(const struct disk *disk, uint64_t segment);
uint16_t  segment_policy(const struct disk *disk, uint64_t segment);   /* Its group's, which differs from the head's in a migration. */
uint32_t  segment_round(uint32_t blocks, uint8_t k);                 /* How many the blob must have. */
uint32_t  chunk_parts(struct buf *const *chunk, uint32_t bytes, struct buf_part ret_parts[DRAFT_CHUNKS]);   /* Borrowed. */
/* Index, padding and tail behind the data. '*ret_index' has everything but 'seq' and 'packed'. -ENOMEM. */
int       segment_close(const struct disk *disk, uint64_t number, struct buf **chunk, uint32_t bytes, struct slice index,
                        struct passage *ret_index);
int       segment_fit(const struct disk *disk, struct buf **chunk, struct passage *index);   /* Padding and tail anew, for the devices of now. */
/* Writes the blob; returns when it is durable. */
WAITS int segment_store(struct disk *disk, const struct segment_about *about, const struct buf_part *parts, uint32_t count,
                        struct error *err);
WAITS int segment_store_chunks(struct disk *disk, const struct segment_about *about, struct buf *const *chunk, struct error *err);

/* --- move.c --- */
struct move {
    uint64_t block, place;                        /* Of the disk; where it was found. */
    uint32_t sum, to;                             /* 'to' is set here. */
};
struct moves {
    struct move *move;                            /* malloc()ed. */
    uint32_t     count, capacity;
    bool       (*unwanted)(const struct disk *disk, uint64_t segment);   /* Of moves_rewrite(). */
};
enum { MOVES_MAX = DRAFT_BLOCKS };
int       moves_add(struct moves *moves, uint64_t block, uint64_t place, uint32_t sum);   /* -ENOMEM. */
/* Into new segments; those that were written meanwhile stay. The checkpoint lock is held. */
WAITS int moves_make(struct disk *disk, struct moves *moves, struct error *err);

/* Moves one new segment's worth of the blocks that 'find' adds, from leaf '*io_leaf' on. Takes the checkpoint lock. */
typedef int (*leaf_search)(struct disk *disk, uint64_t leaf, struct moves *moves, struct error *err);
WAITS int moves_from_leaves(struct disk *disk, leaf_search find, uint64_t *io_leaf, uint64_t leaves, struct error *err);
/* The same for the blocks in segments that 'unwanted' picks. */
typedef bool (*segment_test)(const struct disk *disk, uint64_t segment);
WAITS int moves_rewrite(struct disk *disk, segment_test unwanted, uint64_t *io_leaf, uint64_t leaves, struct error *err);
/* Has the next checkpoint rewrite the leaf, and with the first leaf its inner node, if they are in such segments. */
WAITS int leaf_touch_if_unwanted(struct disk *disk, uint64_t leaf, segment_test unwanted, struct error *err);
static inline uint64_t map_leaves(uint64_t size) { return (size + NODE_SPOTS * BLOCK_BYTES - 1) / (NODE_SPOTS * BLOCK_BYTES); }

/* --- migrate.c --- */
#define MIGRATION_DONE UINT64_MAX                 /* As a leaf. */
struct ask;
bool      group_outdated(const struct disk *disk, uint64_t number);   /* It is not stored as the head asks. */
WAITS int migrate_step(struct disk *disk, struct ask *ask, int64_t deadline, struct error *err);

/* --- encrypted.c --- */
struct ciphered {
    struct buf_part parts[DISK_REQUEST_MAX / BUF_SIZE_MAX];
    uint32_t        count;
};
WAITS int disk_key_create(struct disk_service *s, struct disk_wrapped_key *ret_key, struct error *err);
/* An encrypted or decrypted copy of 'size' bytes of 'parts', to be released by ciphered_done(). */
WAITS int disk_cipher(struct disk *disk, bool encrypt, uint64_t offset, const struct buf_part *parts, uint32_t size, struct ciphered *ret_data,
                      struct error *err);
void      ciphered_done(struct ciphered *data);

/* --- flatten.c --- */
WAITS int flatten(struct disk *disk, int64_t deadline, struct error *err);
WAITS int parent_leave(struct disk *disk, struct error *err);   /* If it needs nothing of its parent. The lock is held. */
WAITS int parent_may_need_less(struct disk_service *s, const struct head *clone, struct error *err);   /* Has the parent scanned again, if the snapshot stays only for clones. */

/* --- pack.c --- */
int       indexes_add(struct disk *disk, const struct passage *index);
/* Until all that was committed is in segments, and the head says so. 'now': also segments with blocks of batches that are still on
 * their way, as the one who carries them asks. -ENOSPC. */
WAITS int disk_pack(struct disk *disk, bool now);
WAITS void pack_task(void *disk);

/* --- index_copies.c --- */
void index_begin_next(struct disk *disk, struct text *to, size_t data_bytes, size_t record_bytes);   /* All but its records. */
void index_copies_add(struct disk *disk, const struct passage *index, const struct index_view *view);   /* Of each, in order. */

/* --- scribe.c: pieces of the map into segments of their own. Zeros but for 'disk' to begin with. --- */
struct scribe {
    struct disk         *disk;
    struct segment_about about;                   /* Of the one being filled; number 0: none. */
    uint64_t             first;                   /* Of all that it has begun; 0: none. */
    uint32_t             used, room;              /* Bytes. */
    struct buf          *chunk[DRAFT_CHUNKS];
};
/* '*ret_at' has everything but 'blocks' and 'seq'. */
WAITS int scribe_put(struct scribe *w, struct slice bytes, struct passage *ret_at, struct error *err);
WAITS int scribe_room(struct scribe *w, size_t bytes, uint32_t *ret_blocks, struct error *err);   /* As the last piece; what the blob will have. */
WAITS int scribe_store(struct scribe *w, struct error *err);
void      scribe_done(struct scribe *w);

/* --- checkpoint.c --- */
WAITS int disk_checkpoint(struct disk *disk, struct error *err);
bool      checkpoint_start(struct disk *disk);    /* In the background. False: one is under way, or none can be. */
WAITS void release_if_postponed(struct disk *disk);   /* The clean lock is held. */
bool      checkpoint_due(const struct disk *disk);
bool      checkpoint_is_worthwhile(const struct disk *disk);   /* It would write less than the changes that it covers. */
bool      checkpoint_may_delay_close(const struct disk *disk, uint32_t leaves);   /* One with so many leaves to go. */
void      checkpoint_if_due(struct disk *disk);

/* --- prefetch.c --- */
/* Into the cache. The leaves are below one inner node with those references and sums. */
WAITS void leaves_prefetch(struct disk *disk, const uint64_t *leaves, uint32_t count, const uint64_t *refs, const uint32_t *sums);
/* Applies, in order, those of the encoded passages whose batch is 'first_seq' or later and that are not 'copied'.
 * A failed read sets disk->unreadable. */
typedef int (*passage_visit)(struct disk *disk, void *ctx, const struct passage *passage, struct slice bytes, struct error *err);
WAITS int passages_apply(struct disk *disk, struct slice passages, uint64_t first_seq, passage_visit apply, void *ctx, struct error *err);

/* --- pressure.c --- */
enum memory { ROOM_DRAFTS = 1, ROOM_CHANGES = 2 /* Not with the checkpoint lock. */, ROOM_ALL = 3, ROOM_TO_DISCARD = 7 };
WAITS int disk_room(struct disk *disk, enum memory room, struct error *err);   /* Until enough is stored to take more. -ENOSPC. */
void      pressure_measure(struct disk_service *s);
void      pressure_tables(struct disk_service *s);   /* A part of that: fits the read cache to the segment tables. */
uint64_t  pressure_borrow_cache(struct disk_service *s);   /* Most of what the read cache can spare; bytes. */
void      pressure_return_cache(struct disk_service *s, uint64_t bytes);
void      pressure_tick(struct disk *disk);       /* Every few seconds. */
uint64_t  pressure_changes_limit(const struct disk *disk);
uint64_t pressure_buffers_bytes(const struct disk_service *s);
uint32_t  pressure_scribe_bytes(const struct disk_service *s);   /* Of a segment of the map that is begun now. */

/* --- release.c --- */
WAITS int disk_release_segments(struct disk *disk, struct error *err);   /* After a checkpoint; its lock and the clean lock are held. */
WAITS int group_drop_segments(struct disk *disk, const struct group *group, uint64_t segments, struct error *err);   /* Names, then blobs. */
int       pins_add_view(struct disk *disk, const struct disk *view, const struct disk_id *snapshot);   /* -ENOMEM. */
void      pins_drop_deleted(struct disk *disk);
void      pins_free(struct disk *disk);
void      pins_forget(struct disk *disk, const struct disk_id *snapshot);   /* It is made, perhaps anew. */
uint64_t  pinned(const struct disk *disk, uint64_t group);    /* Bits of segments that snapshots need. */
WAITS int pins_update(struct disk *disk, struct error *err);  /* Loads every snapshot, for pinned(). */
void      release_start(struct disk *disk, bool recovers);    /* A writer has loaded its view. */

/* --- clean.c --- */
bool       clean_wanted(struct disk_service *s, const struct head *head, const struct head_usage *usage, bool resting);
bool       clean_due(const struct disk *disk);    /* A round, or defragmenting. */
WAITS int  clean_once(struct disk *disk, struct error *err);   /* -ECANCELED: interrupted. */
void       clean_if_due(struct disk *disk);       /* In the background. */
int64_t    clean_tick(struct disk *disk);         /* Returns when to call it again. */
WAITS void clean_before_close(struct disk *disk);
bool       clean_interrupted(const struct disk *disk);
uint64_t   clean_target(const struct disk *disk, uint64_t needed);   /* Garbage that this round may leave. */
uint64_t   clean_allowance_at_rest(const struct disk_service *s, uint64_t needed);   /* On drives with room. */
bool       clean_has_freed_enough(const struct disk *disk);
void       clean_record_scan(struct disk *disk, bool all);
void       clean_count_freed(struct disk *disk, uint64_t blocks);
void       clean_count_change(struct disk *disk, uint64_t blocks, bool written);   /* By a client. */
void       clean_count_stored(struct disk *disk, const struct draft *draft);
void       clean_count_replayed(struct disk *disk, struct slice records);
WAITS int  clean_throttle(struct disk *disk, uint32_t blocks);

/* --- wear.c --- */
void      wear_note_write(struct disk *disk, uint64_t first, uint64_t blocks);   /* By a client. */
void      wear_charge(struct disk *disk, uint64_t blocks);                       /* They went to the drives. */
void      wear_charge_batch(struct disk *disk, const struct batch *batch);
void      wear_note_packed(struct disk *disk, const struct draft *draft);
void      wear_note_defragmented(struct disk *disk, uint64_t unordered);         /* A pass has dealt with so many blocks. */
bool      wear_allows_moves(const struct disk_service *s, const struct head_usage *usage, uint64_t blocks);

/* --- rewrite.c --- */
bool      defragment_wanted(struct disk_service *s, const struct head *head, const struct head_usage *usage);
WAITS int defragment(struct disk *disk, struct error *err);   /* Until it is done, or something else is more urgent. */

/* --- space.c --- */
struct room space_room_of(struct disk_service *s, uint16_t policy);
struct room space_room(const struct disk *disk);
bool        space_is_tight(const struct disk *disk);
bool        space_is_full(const struct disk *disk);
void        space_note_discard(struct disk *disk, uint64_t bytes);
void        space_note_append(struct disk *disk, const struct batch *batch);
WAITS int   space_admit(struct disk *disk, uint32_t blocks, struct error *err);   /* Before a client's write. -ENOSPC. */
WAITS int   space_await_room(struct disk *disk, struct error *err);               /* A part of that. */
bool        space_excuse_zeroed_part(struct disk *disk);   /* May a discard rewrite one block without waiting for room? */
bool        space_waited_enough(struct disk *disk);   /* Notes that there is no room now. */
int         space_refuse(struct error *err);          /* -ENOSPC. */
bool        space_pack_may_use_reserve(const struct disk *disk);
bool        space_journal_may_use_reserve(const struct disk *disk);

/* --- group_recover.c --- */
WAITS int group_recover(struct disk *disk, const struct passage *index, struct error *err);   /* Adds the index's group to the table. */

/* --- open.c --- */
WAITS int view_load(struct disk *disk, const struct view *view, struct error *err);
/* Makes an inspected view the 'later' one, if that only adds indexes to it. Otherwise the view stays. After a failure it is of no use. */
WAITS int view_advance(struct disk *disk, const struct view *later, bool *ret_advanced, struct error *err);
WAITS int disk_start(struct disk *disk, int64_t deadline, struct error *err);   /* A background or yielding disk has its expected epoch in 'head'. */

/* --- snapshot.c --- */
int       disk_hold(struct disk *disk, uint64_t *ret_token);
int       disk_release(struct disk *disk, uint64_t token);   /* -ETIMEDOUT: it was not held any more. */
/* -EEXIST: there is one with this id of another moment. */
WAITS int disk_keep(struct disk *disk, uint64_t token, const struct disk_id *snapshot, uint64_t moment, int64_t deadline, struct error *err);
/* Without loading the disk. -EBUSY: the disk has to be opened. -EEXIST: the snapshot has to be deleted before another try. */
WAITS int snapshot_closed_disk(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int64_t deadline,
                               struct error *err);
/* The last draft whose changes an index in 'draft' may have: a snapshot that is being made ends where an index does. */
uint64_t  holds_border(const struct disk *disk, uint64_t draft);
/* A snapshot is about to be named that may need what the disk does not. Forgets holds that were given up. */
bool      holds_need_segments(struct disk *disk);
void      holds_look(struct disk *disk);          /* After each change of the head, before the next. */
bool      holds_stop(struct disk *disk, const struct batch *batch, int64_t *ret_until);
void      holds_free(struct disk *disk);
/* Afterwards the reads that had begun have ended, and disk->head names every snapshot of an earlier moment. */
WAITS int disk_quiesce(struct disk *disk, struct error *err);
struct slice snapshot_row(const struct disk_id *snapshot, uint8_t out[SNAPSHOT_ROW_BYTES]);
int       snapshot_at(const struct head *head, const struct disk_id *snapshot);   /* -1: it has none with that id. */

/* --- delete.c --- */
struct snapshot_update {
    /* 0: 'message' is written; -EALREADY: as it is. */
    int (*change)(struct snapshot_update *u, Rs__DiskSnapshot *message, struct arena *arena, struct error *err);
    const struct disk_id *child;
    uint32_t              children;               /* As written. */
    bool                  dying;                  /* Before. */
    struct view           view;                   /* Of a snapshot that is marked as deleted. */
};
WAITS int snapshot_update(struct disk_service *s, const struct shard *shard, const struct disk_id *snapshot, struct snapshot_update *u,
                          int64_t deadline, struct error *err);
WAITS int snapshot_read(struct disk_service *s, const struct shard *shard, const struct disk_id *snapshot, int64_t deadline,
                        struct view *ret_view, uint64_t *ret_moment, struct error *err);   /* 'ret_moment' may be NULL. */
struct snapshot_state {
    struct view     view;
    bool            dying;
    struct disk_id *child;                        /* malloc()ed. */
    uint32_t        children;
};
WAITS int snapshot_state_read(struct disk_service *s, const struct shard *shard, const struct disk_id *snapshot, int64_t deadline,
                              struct snapshot_state *ret_state, struct error *err);
WAITS int head_note_release(struct disk_service *s, const struct shard *shard, int64_t deadline, struct error *err);
/* The snapshot's row says that it is deleted, and the head keeps naming it. */
WAITS int head_note_snapshot_deleted(struct disk_service *s, const struct shard *shard, const struct disk_id *snapshot, int64_t deadline,
                                     struct error *err);
WAITS int child_add(struct disk_service *s, const struct disk_id *parent, const struct disk_id *snapshot, const struct disk_id *child,
                    int64_t deadline, struct error *err);
WAITS int child_remove(struct disk_service *s, const struct disk_id *parent, const struct disk_id *snapshot, const struct disk_id *child,
                       int64_t deadline, struct error *err);

/* --- manage.c: who has a disk open. --- */
struct found {
    struct disk *disk;                            /* This process: a handle. */
    uint32_t     node;                            /* Another one. Neither: nobody. */
    uint64_t     epoch;                           /* In which nobody had it. */
};
struct ask {
    Rs__DiskAsk__What what;
    uint64_t          size, hold, moment;
    struct disk_id    snapshot;
    uint16_t          policy;
    bool              compress;
    uint64_t          leaf;
};
void       manage_register(struct disk_service *s);
WAITS void manage_stop(struct disk_service *s);
WAITS int  disk_find(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct found *ret_found, struct error *err);
WAITS int  disk_reach(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct found *ret_found, struct error *err);   /* Opens it if need be. */
WAITS int  found_ask(struct disk_service *s, const struct found *found, const struct disk_id *id, struct ask *ask, int64_t deadline,
                     struct error *err);
WAITS void found_leave(struct found *found);
/* The node that the head names, which may be this one. -ENOENT: it does not have the disk. */
WAITS int  disk_ask_owner(struct disk_service *s, const struct disk_id *id, uint32_t owner, Rs__DiskAsk__What what, struct error *err);

/* --- usage.c --- */
WAITS bool owner_has_let_go(struct disk_service *s, const struct disk_id *id, uint32_t owner);

/* --- map.c --- */
void      map_clear(struct map *map);
int       map_roots(struct map *map, uint64_t size);   /* For a disk of that size. -ENOMEM. */
int       map_zero(struct map *map, uint64_t first, uint64_t count, uint64_t place);
/* So many blocks from this one on are certainly PLACE_HOLE; 0: look. */
uint64_t  map_hole(const struct map *map, uint64_t block);
/* Of a leaf or an inner node, as of the last checkpoint. */
WAITS int map_ref(struct disk *disk, uint64_t number, bool leaf, uint64_t *ret_ref, struct error *err);
/* The base of that node, which is needed as long as the node is. PLACE_HOLE: the node is no patch. */
WAITS int map_base_ref(struct disk *disk, uint64_t number, bool leaf, uint64_t *ret_ref, struct error *err);
/* Who looks up places and reads there does it between these two: what he finds stays until then. */
uint32_t  reader_enter(struct disk *disk);
void      reader_leave(struct disk *disk, uint32_t phase);
WAITS int readers_wait(struct disk *disk);        /* For all that entered before. */
/* Places and sums of blocks. */
WAITS int map_look(struct disk *disk, uint64_t first, uint32_t count, uint64_t *places, uint32_t *sums, struct error *err);

/* --- changes.c: what may have changed since a snapshot. --- */
/* The disk as it was then, to be closed by the caller. The last one stays open with the disk, for the next call. -ENOENT: there is no
 * such snapshot. */
WAITS int before_open(struct disk *disk, const struct disk_id *snapshot, struct disk **ret_before, struct error *err);
WAITS void before_forget(struct disk *disk);
/* So many blocks from this one on are certainly as they were; 0: look. */
WAITS int before_same(struct disk *disk, struct disk *before, uint64_t block, uint64_t *ret_count, struct error *err);

/* --- compress.c, unpack.c: segments of disks that want it, and pieces of them. --- */
/* Head and frames of 'blocks' blocks, into chunks that have nothing yet. -E_LIMIT: not worth it. */
WAITS int segment_compress(struct disk *disk, const struct buf_part *parts, uint32_t blocks, struct buf **chunk, uint32_t *ret_bytes);
WAITS int pieces_unpack(struct disk *disk, struct piece *pieces, uint32_t count, struct error *err);   /* Those that are packed. */

/* --- ahead.c --- */
WAITS void ahead_look(struct disk *disk, uint64_t first, uint32_t count);   /* These are about to be read. Waits while they are being fetched. */

/* --- read.c, write.c --- */
/* What goes into the cache: only blocks that a clone has of its ancestors; all; all, and nobody asked for them yet. */
enum keep { KEEP_INHERITED, KEEP, KEEP_AHEAD };
int       disk_range_check(const struct disk *disk, uint64_t offset, uint64_t size, struct error *err);
WAITS int blocks_read(struct disk *disk, uint64_t first, uint32_t count, enum keep keep, struct arena *arena,
                      struct buf_part **ret_parts, uint32_t *ret_count, struct error *err);
struct cursor {                                   /* What comes, part by part. */
    const struct buf_part *part;
    uint32_t               at;                    /* In it. */
    bool                   discards;              /* What is left of a block that is partly zeroed. */
};
void      cursor_take(struct cursor *c, uint8_t *to, uint32_t size);
WAITS int disk_write_stored(struct disk *disk, uint64_t offset, uint64_t size, const struct buf_part *parts, struct error *err);
/* Through the journals; straight into a segment, up to DIRECT_BLOCKS_MAX. */
WAITS int blocks_write(struct disk *disk, uint64_t first, uint64_t count, struct cursor *data, struct error *err);
WAITS int direct_write(struct disk *disk, uint64_t first, uint32_t count, struct cursor *data, struct error *err);
/* Either of them, within the caller's span. 'data' NULL: allocated zeros. */
WAITS int blocks_fill(struct disk *disk, uint64_t first, uint32_t count, struct cursor *data, struct error *err);
WAITS int span_enter(struct disk *disk, struct span *span);   /* Waits for those in the way. */
void      span_leave(struct disk *disk, struct span *span);

#endif
