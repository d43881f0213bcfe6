/* storage/row/row_store_private.h - inside of the replica: row_store.c (queue and
 * committer), row_lookup.c (reads), row_epoch.c (rings), row_batch.c (what a batch changes),
 * row_scan.c (ranges), row_service.c (RPC). */
#ifndef STORAGE_ROW_STORE_PRIVATE_H
#define STORAGE_ROW_STORE_PRIVATE_H

#include "base/schedule/flow.h"
#include "storage/row/row_cache.h"
#include "storage/row/row_change_log.h"
#include "storage/row/row_damage.h"
#include "storage/row/row_heads.h"
#include "storage/row/row_history.h"
#include "storage/row/row_load.h"
#include "storage/row/row_loose.h"
#include "storage/row/row_record.h"
#include "storage/row/row_rings.h"
#include "storage/row/row_store.h"
#include "storage/row/row_surplus.h"
#include "storage/row/shard_slot.h"

enum {
    ROW_QUEUE_MAX = 2048,                      /* Operations waiting on a device; more are refused: -E_OVERLOAD. */
    ROW_QUEUE_BYTES = 32 * 1024 * 1024,        /* Of their values. */
    ROW_BATCH_OPS = 256,                       /* One sync carries at most so many... */
    ROW_BATCH_BYTES = 2 * 1024 * 1024,         /* ...or so many bytes of values. */
    ROW_BATCH_ARENA = 64 * 1024 * 1024,        /* Bound on what judging a batch may load. */
    ROW_SCAN_ROWS = 20000,                     /* Rows one range request looks at. */
    ROW_RANGE_BYTES = 1024 * 1024,             /* Of its answer. */
    ROW_FORGET_OPS = 128,                      /* Rows of a shard that goes, in one batch. */
    ROW_SHARDS_PAGE = 1024,                    /* Shards that one answer lists... */
    ROW_SHARDS_LOOKED = 100000,                /* ...of so many looked at. */
    ROW_ADOPT_WAIT_MS = 2000,                  /* A request under a newer ring than is known here waits so long for it. */
    SHARD_CACHE_SETS = 512, SHARD_CACHE_WAYS = 4
};

/* What every request of a shard is judged by; small, so that all hot ones stay in memory. */
struct shard_state {
    uint8_t             id[SHARD_ID_BYTES];
    bool                used;
    struct shard_record record;
    struct ballot       config;         /* Accepted ballot of the configuration row here. */
    struct ballot       voted_ahead;    /* The highest vote that was ahead of the clock when it was cast. */
    uint8_t             config_flags;   /* enum row_flag */
    uint8_t             damage;         /* While there is any, the replica abstains from the whole shard. */
    uint8_t             shelves;        /* Bit n: shelf n may have rows of it. Writers of new names look nowhere else. */
};
enum { SHARD_DAMAGED_RECORD = 1, SHARD_DAMAGED_CONFIG = 2 };
enum row_harm { ROW_HARM_NONE, ROW_HARM_DATA, ROW_HARM_HEAD };

enum row_op_kind {
    ROW_OP_ACCEPT, ROW_OP_PREPARE, ROW_OP_RAISE, ROW_OP_DROP, ROW_OP_RESTORE,
    ROW_OP_FORGET, ROW_OP_FORGET_SHARD, ROW_OP_SHELVE, ROW_OP_ADOPT, ROW_OP_LOOK, ROW_OP_RECOUNT, ROW_OP_EXAMINE, ROW_OP_RETIRE, ROW_OP_TALLY,   /* This device's own, ... */
    ROW_OP_TRIM_LOG   /* ... as is this note for the journal, which is in 'name'. */
};

/* A queued operation; on the stack of the handler that waits for it. */
struct row_op {
    struct row_op    *next;
    struct task      *task;
    struct flow       flow;
    bool              done;
    enum row_op_kind  kind;
    const uint8_t    *shard;
    struct slice      name;
    uint32_t          replicas;
    uint64_t          epoch;       /* Of the ring with that many replicas. */
    struct row_view  *view;        /* ADOPT */
    struct ballot     ballot, config;
    bool              repair, keep;
    bool              install;     /* ACCEPT of a row from another piece, to which this one's floor and promises mean nothing. */
    bool              unplaced;    /* Its sender may not know that the shard is in several places. */
    struct row_digest digest;      /* ACCEPT, from here on. */
    uint8_t           flags;
    uint64_t          size, expires_s;
    struct slice      meta, data;
    bool              has_parent, same_data;
    struct ballot     parent;
    struct arena     *arena;       /* PREPARE: where the value goes; NULL: only its ballot is wanted. */
    bool              meta_only;   /* PREPARE: without its inline data. */
    struct ballot     since;       /* PREPARE, unless zero: the history from there on ... */
    Rs__RowReadReply *promise;     /* ... goes into this. */
    enum row_harm     harm;        /* EXAMINE tells it. RESTORE goes by that, with its fence in 'since', and clears it unless it acts. */
    /* Results. */
    int               code;
    bool              existed, contended;
    struct ballot     highest;
    struct row_head   head;        /* PREPARE: what was accepted; meta in the arena. */
    struct slice      value_data;
};

struct row_store {
    struct device      *device;
    struct env         *env;
    struct journal     *journal;
    struct row_op      *first, *last;
    uint32_t            queued;
    size_t              queued_bytes;
    struct waitq        wake;
    bool                running, closing;
    int                 failed;           /* Why nothing is accepted any more. */
    uint32_t            users;            /* Requests inside; closing waits for them. */
    struct task        *closer;           /* Waits in row_store_close(). */
    bool                flushing;
    uint64_t            applied;          /* lsn */
    uint64_t            commits;          /* Bumped when the index changed. */
    bool                writing;          /* It changes: a lookup may meet the old or the new. */
    struct kv_batch    *kv_batch;
    uint64_t            epoch[RING_SET_MAX + 1];   /* By replicas of the ring: the newest that was served under, durably. */
    struct row_view    *view[RING_SET_MAX + 1];    /* What is served under; NULL: not adopted since the start. */
    struct waitq        adopted;
    struct row_cache    rows;
    struct row_load     load;
    uint8_t             way_next;
    struct shard_state  cache[SHARD_CACHE_SETS][SHARD_CACHE_WAYS];
    struct row_contention contention;
    struct row_history  history;
    struct row_change_logs *changes;      /* For backups. */
    struct row_change_logs *exports;      /* For the shards from which a range is being copied. */
    struct row_tallies *tallies;
    struct row_damage   damage;
    bool                shelving;         /* The index is of the format that has shelves. */
    bool              (*shelves_allowed)(void *ctx);   /* NULL: no. */
    void               *shelves_ctx;
    uint64_t            unshelved;        /* Odd while a write takes a row off its shelf, so that lookups in turn may miss it. */
    struct row_loose    loose;
    uint64_t            opened;   /* By the wall clock. */
    struct ballot       voted;            /* No promise, accept or floor here was higher, but for a shard's 'voted_ahead'. */
    uint64_t            slot_commit[SHARD_SLOTS];   /* 'commits' after the last change of a shard in each slot. */
};

/* Opens the journal (row_replay.c). */
WAITS int row_store_replay(struct row_store *store, const struct journal_options *journal, struct error *err);

/* Between the two the store stays open. False: it is closing. */
bool row_store_enter(struct row_store *store);
void row_store_leave(struct row_store *store);

bool row_store_may_shelve(struct row_store *store);

/* Queues and waits until it is durable (or refused); returns op->code. */
WAITS int row_store_submit(struct row_store *store, struct row_op *op);
/* Several at once; returns the first failure. */
WAITS int row_store_submit_all(struct row_store *store, struct row_op *ops, uint32_t count);

/* Waits until the change logs name every row that a reader may have seen. */
WAITS int row_store_await_logs(struct row_store *store, int64_t deadline);

/* --- Shards. --- */
WAITS int shard_load(struct row_store *store, const uint8_t *id, struct shard_state *ret_state);
struct shard_state *shard_cache_find(struct row_store *store, const uint8_t *id);   /* Until the next wait; may be NULL. */
void      shard_cache_put(struct row_store *store, const struct shard_state *state);
/* 0, -E_STALE, -E_BEHIND, or -ENODEV for damage. 'placed': the asker knows, if the shard is in several places, that this is the one; the configuration itself
 * is always asked for so. */
int shard_check_config(const struct shard_state *state, struct ballot config, bool placed);
/* Both. Who finds rows missing asks once more afterwards: they may have gone to another piece while he looked. */
WAITS int shard_admit(struct row_store *store, const uint8_t *id, struct ballot config, bool placed, struct shard_state *ret_state);

/* --- Epochs (row_epoch.c). --- */
/* 0, or -E_EPOCH: the shard's partition has changed since; -ENODEV: no such ring was adopted yet. */
int row_epoch_check(const struct row_view *view, const uint8_t *shard, uint64_t epoch);
/* As above, after a wait for a ring that is newer than what is known here. What is read afterwards counts only if
 * row_epoch_left() says 0 behind it. */
WAITS int row_epoch_admit(struct row_store *store, uint32_t replicas, const uint8_t *shard, uint64_t epoch, int64_t deadline);
/* Under just this epoch of the whole ring. */
WAITS int row_epoch_exact(struct row_store *store, uint32_t replicas, uint64_t epoch, int64_t deadline);
int row_epoch_left(const struct row_store *store, uint32_t replicas, const uint8_t *shard, uint64_t epoch);
WAITS int row_epochs_read(struct row_store *store);   /* From the index. */

/* --- Reading what is durable. 'want' is enum row_want, or 0 for the digest. --- */
struct row_found {
    struct row_head head;      /* meta is in the arena. */
    struct slice    data;
    struct ballot   highest;
};
WAITS int row_store_read(struct row_store *store, const uint8_t *shard, struct slice name, uint32_t want,
                         struct ballot config, bool placed, struct arena *arena, struct row_found *ret_found);

/* --- Ranges (row_scan.c). --- */
struct row_scan {
    const uint8_t *shard;
    struct slice   from, to, prefix, delimiter;
    bool           reverse, meta;
    bool           uncounted;   /* Uncounted live rows are entries as well. */
    bool           tombstones;  /* What is reported as a bare ballot counts towards the limit too. */
    bool           entries_only;   /* Shelved rows that are no entries are left out. Otherwise every row is reported. */
    uint32_t       limit, loose_max;   /* As in RowRangeRequest. */
    /* Results. */
    uint8_t       *out;
    size_t         out_capacity, out_size;
    bool           more, upto_fold;
    uint8_t        upto[ROW_NAME_MAX];
    size_t         upto_size;
};
WAITS int row_store_scan(struct row_store *store, struct row_scan *scan);

/* --- Batches (row_batch.c): rows and shards that one commit touches. --- */
struct batch_shard {
    struct batch_shard *next;
    struct shard_state  state;
    uint64_t            replayed;    /* In a replay: the lsn of its last record. */
    bool                dirty, gone;
    bool                new_shelf;
    bool                recount;     /* Its sums have a row in them that is not known. */
};
struct batch_row {
    uint64_t            hash;        /* Of the key. */
    struct batch_row   *next;           /* Of its bucket. */
    struct batch_row   *next_dirty;
    struct batch_shard *shard;
    struct slice        name, key;
    struct row_head     head, before;   /* As it becomes; as the index has it. */
    struct slice        data;           /* When data_set; else the index has it. */
    enum row_shelf      shelf, shelf_before;
    bool                data_set, dirty, stored, dropped;
    bool                damaged;        /* Its head is not known, and is empty here. */
    bool                keep;           /* Reads will ask here: cached with its data. */
    bool                data_stored; /* 'data' is set, and is what the index has already. */
};
struct batch_garbage {
    struct batch_garbage *next;
    struct slice          blob, record;
};
enum { BATCH_BUCKETS = 256 };
enum { ROW_FORMAT_PLAIN = 1, ROW_FORMAT_SHELVES = 2 };   /* Of the index, in ROW_KEY_APPLIED. */
enum { ROW_JOURNAL_INSTALLED = 64 };                      /* Of an accept's record: it leaves no garbage, since only the source can fence its writers. */
enum { ROW_JOURNAL_CHOSEN = 128 };                        /* Among the flags of an accept's record: shelve it. */
struct row_batch {
    struct row_store     *store;
    struct arena          arena;
    struct batch_row     *bucket[BATCH_BUCKETS];
    struct batch_row     *dirty, *dirty_last;   /* In the order of their first change. */
    struct batch_shard   *shards;
    struct batch_garbage *garbage;
    uint64_t              epoch[RING_SET_MAX + 1];   /* That are adopted; 0: not in this batch. */
};
void      row_batch_init(struct row_batch *batch, struct row_store *store);
void      row_batch_done(struct row_batch *batch);
WAITS int row_batch_shard(struct row_batch *batch, const uint8_t *id, struct batch_shard **ret_shard);
WAITS int row_batch_row(struct row_batch *batch, struct batch_shard *shard, struct slice name,
                        struct batch_row **ret_row);
struct row_acceptor row_batch_acceptor(const struct batch_row *row);
/* Changes, as decided: the live path and replay both come through here. Slices of 'record' are kept. */
int row_batch_apply(struct row_batch *batch, struct batch_shard *shard, struct batch_row *row,
                    const struct row_journal *record);
/* The row's value is chosen: moves it to its shelf, if it has one. Needs no journal record, since a loose row is as good. */
void row_batch_shelve(struct row_batch *batch, struct batch_row *row);
WAITS int row_shelves_read(struct row_store *store, struct shard_state *state, struct arena *arena);
/* The row's inline bytes, from the batch or the index, verified. */
WAITS int row_batch_data(struct row_batch *batch, const struct batch_row *row, struct arena *arena,
                         struct slice *ret_data);
/* Writes all of it, with the lsn, to the index and publishes the shards. */
WAITS int row_batch_write(struct row_batch *batch, uint64_t lsn);

#endif
