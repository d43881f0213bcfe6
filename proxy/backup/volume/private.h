/* proxy/backup/volume/private.h - what the files of this room share; nobody else includes it. */
#ifndef PROXY_BACKUP_VOLUME_PRIVATE_H
#define PROXY_BACKUP_VOLUME_PRIVATE_H

#include <assert.h>

#include "proxy/backup/volume/backup.h"
#include "proxy/backup/volume/format.h"
#include "proxy/backup/volume/listing.h"
#include "proxy/backup/volume/seal.h"
#include "proxy/backup/target/pool.h"

enum {
    BACKUP_CALL_MS = 60 * 1000,              /* One small call. */
    BATCH_CHUNKS = 32,                /* Read, hashed and compressed together: 2 MiB. */
    TEAM_MAX = 16,                    /* Parts in the works at a target. Most only wait for an index or a last answer. */
    STALE_MAX = 20                    /* Times that a container's configuration may change under one call. */
};
static inline int64_t soon(const struct backups *b, int64_t ms) { return env_now(b->env) + ms * NS_PER_MS; }

#define SEALED_MANIFESTS "volume-backups/manifests/"
#define SEALED_DATA "volume-backups/data/"
#define RESTORE_PROBES "restores/"

/* --- Where objects are kept: objects.c and target.c. An object exists whole or not at all. --- */
struct stored {
    uint64_t       size;
    struct slice   name;
    struct object *object;                   /* In the object service. */
};
/* 'visit' returns 0 to go on, and may use the store. */
#define OBJECT_MAY_BE_ARCHIVED UINT64_MAX /* As a listed size: whoever needs the bytes asks stored_find(). */
typedef WAITS int (*object_visit)(void *ctx, struct slice name, uint64_t size, struct error *err);
struct backup_store {
    WAITS int (*prepare)(const struct backups *b, const struct backup_place *place, struct error *err);   /* For writing. */
    WAITS int (*put_begin)(const struct backups *b, const struct backup_place *place, struct slice name, struct arena *arena, void **ret_put,
                           struct error *err);
    WAITS int (*put_bytes)(void *put, struct slice bytes, struct error *err);
    WAITS int (*put_flush)(void *put, struct error *err);   /* No bytes follow: sends the rest, and waits for no answer. May be NULL. */
    WAITS int (*put_finish)(const struct backups *b, const struct backup_place *place, void *put, const char *type, struct error *err);
    WAITS void (*put_free)(void *put);       /* Accepts NULL. */
    WAITS int (*find)(const struct backups *b, const struct backup_place *place, struct slice name, struct arena *arena, struct stored *ret,
                      struct error *err);    /* -ENOENT. */
    /* All of the range, which is within the object and not empty. */
    WAITS int (*read)(const struct backups *b, const struct stored *object, uint64_t offset, uint64_t size, uint8_t *to, struct error *err);
    WAITS int (*remove)(const struct backups *b, const struct backup_place *place, struct slice name, struct error *err);   /* 0: gone. */
    /* All objects whose names start so, in order. */
    WAITS int (*each)(const struct backups *b, const struct backup_place *place, const char *start, object_visit visit, void *ctx,
                      struct error *err);
};
extern const struct backup_store backup_container_store, backup_target_store;
static inline const struct backup_store *store_of(const struct backups *b) { return b->target ? &backup_target_store : &backup_container_store; }

/* What follows 'start' in a name that a listing of it gave. */
static inline struct slice name_after(struct slice name, const char *start)
{
    assert(name.data && slice_starts(name, slice_str(start)));
    return slice_from(name, strlen(start));
}

/* --- store.c --- */
/* Names are in the arena, and end with a NUL; data NULL without memory. */
struct slice data_name(const struct backup_place *place, const char *last, struct arena *arena);
struct slice part_name(const struct backup_place *place, uint32_t part, struct arena *arena);
struct slice manifest_name(const struct backup_place *place, struct arena *arena);
bool         part_of_name(struct slice name, uint64_t *ret_part);
WAITS int stored_find(const struct backups *b, const struct backup_place *place, struct slice name, struct arena *arena, struct stored *ret,
                      struct error *err);
WAITS int stored_read(const struct backups *b, const struct stored *object, uint64_t offset, uint64_t size, uint8_t *to, struct error *err);
/* Whole objects of up to 'size_max' bytes, sealed if the place has a key. */
WAITS int stored_put(const struct backups *b, const struct backup_place *place, struct slice name, enum seal_kind kind,
                     struct slice wrapped_key, struct slice bytes, struct error *err);
WAITS int stored_get(const struct backups *b, const struct backup_place *place, struct slice name, enum seal_kind kind, size_t size_max,
                     struct arena *arena, struct slice *ret_bytes, struct error *err);
/* The two steps of stored_get() for a sealed object. The first needs no key. */
WAITS int stored_fetch(const struct backups *b, const struct backup_place *place, struct slice name, size_t size_max, struct arena *arena,
                       struct slice *ret_object, struct error *err);
WAITS int stored_unseal(const struct backups *b, const struct backup_place *place, enum seal_kind kind, struct slice object, size_t size_max,
                        struct arena *arena, struct slice *ret_bytes, struct error *err);
/* seal_pack() and seal_unpack() on a worker, with the place's key. Results are in the arena. */
WAITS int place_pack(const struct backups *b, const struct backup_place *place, enum seal_kind kind, struct slice head, struct slice plain,
                     struct arena *arena, struct slice *ret_sealed, struct error *err);
WAITS int place_unpack(const struct backups *b, const struct backup_place *place, enum seal_kind kind, struct slice head, struct slice sealed,
                       size_t size_max, struct arena *arena, struct slice *ret_plain, struct error *err);

/* --- chain.c: which backups a sealed one goes on to need. Pure. --- */
#define RETIRE_WHOLE UINT64_MAX
/* For each place in the parent's chain: how many bytes of each part to store anew, so that old objects can go. */
void chain_plan(const struct manifest *parent, uint64_t ret_retire[BACKUP_CHAIN_MAX]);
/* Counts what a part needs, whose index is in the object of the backup at 'holder'. */
void chain_count(struct manifest *manifest, const struct part_index *index, uint16_t holder);
/* After all parts: frees the places of the backups that none needs. */
void chain_trim(struct manifest *manifest);
uint64_t chain_needed_bytes(const struct manifest *manifest);

/* --- index.c --- */
WAITS int manifest_read(const struct backups *b, const struct backup_place *place, struct arena *arena, struct manifest *ret_manifest,
                        struct error *err);
/* Where the objects of a link are. */
struct backup_place link_place(const struct backup_place *manifest, const struct backup_link *link);
/* The newest index of a part, from the object of the backup that the manifest names. */
WAITS int index_read(const struct backups *b, const struct backup_place *place, const struct manifest *manifest, uint32_t part,
                     struct arena *arena, struct part_index *ret_index, struct error *err);

/* --- inventory.c: the part objects that exist of the backups in a sealed chain. --- */
struct inventory {
    const struct manifest *manifest;
    struct series_listing  listing;
};
/* Lists the series. Borrows 'manifest'. Call inventory_done() also after a failure. */
WAITS int inventory_take(const struct backups *b, const struct backup_place *place, const struct manifest *manifest, struct inventory *ret,
                         struct error *err);
/* -ENOENT, -E_CORRUPT: an object is gone or cut off that holds data of this index, which is one of the manifest's. */
WAITS int inventory_check(const struct backups *b, const struct backup_place *place, const struct inventory *inventory,
                          const struct part_index *index, struct arena *arena, struct error *err);
void inventory_done(struct inventory *inventory);

/* --- leftovers.c --- */
/* -ENOENT: the target's listings have not caught up with that restore of the records, so they may lack a backup that the records lack. */
WAITS int listing_check(const struct backups *b, uint64_t restore, struct error *err);

/* --- team.c: some tasks that take one part after the other. --- */
struct team {
    const struct backups      *b;
    const struct backup_watch *watch;
    struct backup_progress     progress;
    uint32_t                   next, parts;
    uint32_t                   begun, pause_at;               /* No part from 'begun' on has had its turn, or gets it from 'pause_at' on. */
    uint32_t                   members, at[TEAM_MAX];         /* The part that each task has not finished yet. */
    bool                       passed[TEAM_MAX];              /* That part's turn is over. */
    struct waitq               turns;
    bool                     (*is_wanted)(void *ctx);         /* As in struct backup_request. */
    /* One part; 'mind' is the task's own memory. Fills in what it found and stored. */
    WAITS int (*work)(struct team *team, void *mind, uint32_t part, struct error *err);
    WAITS void *(*mind_new)(struct team *team);     /* NULL: no memory. */
    WAITS void (*mind_free)(void *mind);
    WAITS void (*rest)(struct team *team);          /* Before a pause and at the end. May be NULL. */
    int                        rc;
    uint32_t                   failed_part;
    struct error               err;
    struct task_group          tasks;
};
WAITS int team_run(struct team *team, struct error *err);
/* Parts move their data in order and 'at_once' at a time, so that a call that is ended loses little. A turn also ends with the work.
 * -ERESTART: the job pauses, and the part begins anew later. So nothing that counts may come before this call. */
WAITS int team_await_turn(struct team *team, uint32_t part, uint32_t at_once);
void      team_end_turn(struct team *team, uint32_t part);

#endif
