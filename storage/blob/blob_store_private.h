/* storage/blob/blob_store_private.h - what blob_store.c, blob_index.c, blob_stored.c, blob_scan.c and
 * blob_compact.c share. */
#ifndef STORAGE_BLOB_STORE_PRIVATE_H
#define STORAGE_BLOB_STORE_PRIVATE_H

#include "storage/blob/blob_pin.h"
#include "storage/blob/blob_store.h"
#include "storage/blob/volume_files.h"

enum { OPEN_BUCKETS = 1024, INDEX_KEY_BYTES = 22, INDEX_VALUE_BYTES = 16 };
enum { RUN_PROJECT_SLOTS = 251 };   /* Projects whose keys differ by a multiple have one share of the memory for runs. */

enum chunk_state { CHUNK_ABSENT, CHUNK_HELD, CHUNK_WRITING, CHUNK_DONE };

struct open_chunk {
    struct volume   *volume;     /* Pinned and referenced. A chunk that is still absent may have its place too. */
    uint64_t         position;
    uint32_t         bytes;
    enum chunk_state state;
    struct blob_kind kind;
    bool           durable;    /* Its write was synced. */
    struct volume_chunk *held; /* While CHUNK_HELD. */
};

/* A fragment that is being written. */
struct open_blob {
    struct open_blob  *next;             /* In its bucket. */
    struct open_blob  *all_next, *all_prev;
    uint8_t            blob[16];
    uint8_t            fragment;
    bool               forgotten;        /* Deleted meanwhile: freed when the last user leaves. */
    bool               repair_arriving;  /* Repair is sending it, and has not asked for its sync. */
    uint32_t           users;            /* Calls that hold it. */
    uint32_t           writing;
    uint32_t           held;             /* Chunks, ... */
    struct flow        flow;             /* ... and whose they are. */
    int                failure;          /* Of held chunks, which the next call reports. */
    uint32_t           count;            /* Slots of 'chunk'. */
    struct open_chunk *chunk;            /* By segment. */
    uint32_t           first_volume;     /* Its lowest place: the checkpoint stays before it. */
    uint64_t           first_position;
    int64_t            used_at;
    struct waitq       q;                /* Writers that end. */
};

/* Repaired fragments that wait to share a sync: blob_sync_group.c. */
struct sync_group {
    uint64_t     number;
    uint32_t     members;
    struct waitq q;
};

/* The result of the last probe: blob_seek_probe.c. */
struct seek_probe {
    bool     seekless;
    bool     unused;       /* No download has asked since, so an idle drive is left alone. */
    uint64_t live_bytes;
    int64_t  pause_ns;     /* Before the next probe; doubles while probes fail. 0: the last one passed. */
    int64_t  due_at;
};

struct blob_store {
    struct device    *device;
    struct env       *env;
    char              dir[ENV_PATH_MAX];
    uint64_t          volume_bytes;
    struct volume   **volume;            /* Sorted by number. */
    uint32_t          volumes, volumes_capacity;
    struct volume_files files;
    struct volume    *active;            /* NULL: none yet. */
    bool              rolling;           /* The active volume is being replaced, extended or trimmed. */
    struct waitq      roll_q;
    struct credit     index_lock;        /* Read-then-write of index entries. */
    struct flow       index_flow, roll_flow;   /* Of the tasks that hold the lock and 'rolling', to put back. */
    struct credit     space_lock;        /* Compaction and hole punching exclude each other. */
    bool              cannot_punch;      /* The file system does not support it. */
    struct blob_leases pins;
    struct open_blob *bucket[OPEN_BUCKETS];
    struct open_blob *open_first;
    uint32_t          open_count;
    struct ahead_run *runs;              /* blob_ahead.c */
    uint64_t          run_bytes;         /* In those, and in held chunks. */
    uint32_t          project_run_bytes[RUN_PROJECT_SLOTS];
    bool              seeks;             /* Whatever its queue measures. For tests. */
    bool              expires_runs;      /* That task is running. */
    struct seek_probe seek_probe;
    struct sync_group sync_group;
    struct place_hint *hints;            /* PLACE_HINTS of them; NULL before the first peek. */
    uint64_t          unflushed;         /* Bytes indexed since the last flush. */
    int64_t           deleted_at;        /* The last chunk. */
    int64_t           garbage_since, garbage_until;   /* See blob_store_expect_garbage(). */
    uint64_t          rests_below;   /* The drive rests until the active volume is written up to here. */
    bool              flushing, closing;
    uint32_t          quarantined;       /* Chunks, in this life. */
    bool              holes;             /* Of some fragments only a part may be here. */
    struct blob_lost  lost[LOST_MAX];    /* Ring. */
    uint32_t          lost_first, lost_count;
    uint32_t          tasks;             /* Of this store, running. */
    struct waitq      close_q;
    struct task      *closer;            /* Waits for them. */
};

/* Where the index says that a chunk is. */
struct place {
    uint32_t         volume;
    uint64_t         position;
    uint32_t         bytes;
    struct blob_kind kind;
};

struct blob_kind kind_of(const struct volume_record *record);
int  record_copy_owner(const struct volume_record *record, struct arena *arena, struct blob_owner *ret_owner);   /* -ENOMEM */
void index_key(const struct chunk_id *id, uint8_t out[INDEX_KEY_BYTES]);
int  index_key_decode(struct slice key, struct chunk_id *ret_id);
void place_encode(const struct place *place, uint8_t out[INDEX_VALUE_BYTES]);
int  place_decode(struct slice value, struct place *ret_place);
WAITS int index_get(struct blob_store *store, const struct chunk_id *id, struct place *ret_place);   /* -ENOENT */
static inline bool place_is(const struct place *p, const struct volume *v, uint64_t position)
{
    return p->volume == v->header.number && p->position == position;
}

/* blob_hint.c: where the chunks were that were peeked at lately. A hint may be stale, so it is only for callers who verify. */
enum { PLACE_HINTS = 4096 };
const struct place *hint_find(const struct blob_store *store, const struct chunk_id *id);   /* NULL: there is none. */
void hint_keep(struct blob_store *store, const struct chunk_id *id, const struct place *place);
void hint_drop(struct blob_store *store, const struct chunk_id *id);

/* Batch entries: chunk -> place, and what goes with every change. */
int  batch_put_place(struct kv_batch *batch, const struct chunk_id *id, const struct place *place);
int  batch_put_live(struct kv_batch *batch, const struct volume *volume);
int  batch_put_checkpoint(struct blob_store *store, struct kv_batch *batch);

WAITS int  index_lock(struct blob_store *store);
void       index_unlock(struct blob_store *store);

struct volume *store_volume(const struct blob_store *store, uint32_t number);   /* NULL. */
int            store_volume_add(struct blob_store *store, struct volume *volume);   /* Takes the reference. */
void           store_volume_remove(struct blob_store *store, struct volume *volume);   /* Gives it back. */
/* Seals the active volume and begins a new one. Not while store->rolling. */
WAITS int      store_roll(struct blob_store *store);
/* Gives the active volume's preallocated space back. Not while store->rolling. */
WAITS int      store_trim(struct blob_store *store);
/* A place for a record, in the active volume or a new one. The volume is referenced for the caller. Half of the device's reserve
 * stays free; for a record with 'use_reserve', five sixteenths, which is still more than rows need. */
WAITS int      store_reserve(struct blob_store *store, const struct volume_record *record, struct volume **ret_volume,
                             uint64_t *ret_position);
/* Takes the device out of service when 'rc' says that it is broken; returns 'rc'. */
int            store_check(struct blob_store *store, int rc, const char *what, const struct volume *volume,
                           uint64_t position);

/* blob_runs.c: the memory of runs, which are the chunks of one fragment that are written or read together. */
enum { RUN_BYTES_MAX = 128 * 1024 * 1024 /* Of a drive. */, RUN_IDLE_MS = 5000 /* Then a run gives its memory back. */ };
/* The first two are for the project of the running task. */
bool store_has_run_bytes(const struct blob_store *store, uint32_t bytes);
bool store_take_run_bytes(struct blob_store *store, uint32_t bytes);   /* False: memory is short. */
void store_give_run_bytes(struct blob_store *store, uint32_t project, uint32_t bytes);

/* blob_gather.c. The caller is a user of the fragment. */
bool      open_blob_hold(struct blob_store *store, struct open_blob *open, const struct volume_record *record,
                         const struct buf_part *parts, uint32_t count);   /* False: the caller writes the chunk. */
WAITS int open_blob_write_if_gathered(struct blob_store *store, struct open_blob *open, const struct volume_record *record);
WAITS int open_blob_write_held(struct blob_store *store, struct open_blob *open);
/* The chunks from the record's up to this segment get their places together. */
uint32_t  store_end_of_reserved_run(const struct blob_store *store, const struct volume_record *record);
void      held_chunk_free(struct blob_store *store, struct volume_chunk *held);   /* Accepts NULL. */
/* For that file. The first gives a chunk that is CHUNK_WRITING its place, and the second ends that state. */
WAITS int open_chunk_reserve(struct blob_store *store, struct open_blob *open, const struct volume_record *record);
void      open_chunk_settle(struct open_blob *open, uint32_t segment, int rc);
WAITS void open_blobs_write_idle(struct blob_store *store, int64_t before);

/* blob_sync_group.c. The caller is a user of the fragment. */
void      open_blob_note_writer(struct open_blob *open);
WAITS int open_blob_await_sync_group(struct blob_store *store, struct open_blob *open, uint32_t chunks);

/* blob_ahead.c. False: the chunk has to be read alone. */
WAITS bool store_read_in_run(struct blob_store *store, const struct chunk_id *id, uint32_t ahead, struct volume_chunk *ret_chunk,
                             bool *ret_was_ahead);
void       store_drop_runs(struct blob_store *store, int64_t unused_since);

/* blob_seek_probe.c */
WAITS void store_probe_seeks_if_due(struct blob_store *store);
bool       store_use_seek_probe(struct blob_store *store);   /* True: the drive has passed. Each call keeps the probes going. */

/* blob_quarantine.c: a chunk could not be read at this place, by 'rc'. Returns what the reader is to be told. */
WAITS int store_rotten(struct blob_store *store, const struct chunk_id *id, const struct place *place, int rc);

/* blob_reclaim.c */
uint64_t  volume_dead_bytes(const struct volume *volume);   /* That still take space. */
bool      store_reclaim_due(const struct blob_store *store, bool hurry);
/* Only a trickle is written, such as the probes of health. The drive then keeps little space that holds no data. */
static inline bool store_rests(const struct blob_store *store) { return store->active && store->active->position < store->rests_below; }
/* Punches the dead space before a checkpoint, without writing to the index. */
WAITS int store_punch_before(struct blob_store *store, uint32_t number, uint64_t position);

WAITS int blob_store_scan(struct blob_store *store, struct error *err);   /* blob_scan.c */
WAITS void blob_store_maintain(void *arg);                                /* blob_compact.c: the store's task. */
void      store_note_deletion(struct blob_store *store);                  /* For that task. */
void      store_task_ends(struct blob_store *store);
void      open_blobs_expire(struct blob_store *store);
/* What is being written of the blob becomes dead space. */
void      open_blob_drop(struct blob_store *store, const uint8_t blob[16]);
static inline int store_in_service(const struct blob_store *store)
{
    return store->device->state == DEVICE_FAILED ? -E_DEVICE : 0;
}

#endif
