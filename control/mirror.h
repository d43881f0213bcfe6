/* control/mirror.h - records of the control store in memory, kept up to date by a watch.
 *
 * A service (identity, volumes, ...) has one copy a process of the records below its prefix, so that nothing on the path of a
 * request waits for the store, and lists cost no reading. Whoever changes records does so by a transaction on the condition
 * that they are as this copy has them (control/txn.h), so that a copy that is behind can mislead nobody for long.
 *
 * All on the scheduler's thread. What is returned is borrowed until the next wait of the task. */
#ifndef CONTROL_MIRROR_H
#define CONTROL_MIRROR_H

#include "base/record.h"
#include "control/store.h"

enum {
    MIRROR_KINDS_MAX = 64,
    MIRROR_RECORDS_MAX = 2000000,     /* Past it nothing is created any more. */
    MIRROR_KEY_MAX = 512,             /* Bytes of a key, without the prefix. */
    MIRROR_WAIT_MS = 5000             /* For a change of one's own to come back by watch. */
};

/* What the records of one kind have in common. */
struct mirror_kind {
    const char                       *prefix;   /* Of their keys, behind the mirror's: "user/". */
    const ProtobufCMessageDescriptor *type;
    const char                       *owner;    /* Text field that says whose they are; NULL: nobody's. */
    void (*wipe)(ProtobufCMessage *record);     /* Secrets must not stay in freed memory. NULL: there are none. */
};

struct mirror_record {
    struct mirror_record *next;           /* In its bucket. */
    struct mirror_record *before, *after; /* Of its kind. */
    struct index_entry   *entries;        /* Its places in indexes (control/index.h). */
    int                   kind;
    uint32_t              size;           /* Bytes of it in the store. */
    uint64_t              hash;
    uint64_t              create_revision, mod_revision;
    ProtobufCMessage     *message;
    char                  key[];          /* Without the prefix. */
};
#define MIRROR_MESSAGE(record, type) ((const type *)(record)->message)

/* Told of each change as soon as it is in; 'key' (without the prefix) is NULL when everything was read anew. Must not wait. */
struct mirror_listener {
    void (*changed)(void *ctx, const char *key);
    void                   *ctx;
    struct mirror_listener *next;
};

struct mirror {
    struct env               *env;
    struct control           *control;
    const char               *prefix;        /* Ends with '/'. */
    const struct mirror_kind *kinds;
    int                       kind_count;
    struct mirror_record    **bucket;
    uint32_t                  buckets, count;
    struct mirror_record     *first[MIRROR_KINDS_MAX], *last[MIRROR_KINDS_MAX];   /* In the order in which they came here. */
    struct indexes           *indexes;
    uint64_t                  revision;      /* Everything up to it is in. */
    uint64_t                  received;      /* Everything up to it is in, or held back. */
    int64_t                   committed_at;  /* env_now() after this process's last txn_commit() that succeeded. */
    uint64_t                  generation;    /* Grows with each change: what was derived before is stale. */
    struct mirror_listener   *listeners;     /* They live as long as the mirror, or are taken off. */
    struct waitq              moved;         /* 'revision' grew. */
    uint32_t                  held_steps;    /* Seen of a large change that is held back until it is whole (large_txn.h); 0: there is none. */
    uint64_t                  held_since;    /* Revision at which the last such change took its lock: everything before is in. */
    bool                      shared;        /* Data loops read it too (base/loops.h). */
    struct txn_flight        *flights;       /* Transactions that are being committed. */
};

/* Borrows 'prefix' and 'kinds'. -ENOMEM. */
int        mirror_init(struct mirror *mirror, struct env *env, struct control *control, const char *prefix,
                       const struct mirror_kind *kinds, int kind_count);
void       mirror_done(struct mirror *mirror);
WAITS int  mirror_load(struct mirror *mirror);     /* Reads everything. */
WAITS void mirror_follow(struct mirror *mirror);   /* Until the task is cancelled or the store closed. */
void       mirror_listen(struct mirror *mirror, struct mirror_listener *listener);
void       mirror_unlisten(struct mirror *mirror, struct mirror_listener *listener);
/* Until 'revision' is in: after a change of one's own. -ETIMEDOUT, -ECANCELED. */
WAITS int  mirror_wait(struct mirror *mirror, uint64_t revision);
/* Until the record of this key (with the prefix) is here as the store has it now: after a condition on it did not hold. */
WAITS int  mirror_refresh(struct mirror *mirror, struct slice key);
/* One change of the store; the watch's, and the tests'. */
int        mirror_apply(struct mirror *mirror, const struct control_entry *entry, bool deleted);

/* NULL when there is none, or the kind differs. */
const struct mirror_record *mirror_find(const struct mirror *mirror, int kind, const char *key);
const struct mirror_record *mirror_get(const struct mirror *mirror, int kind, const char *id);   /* "PREFIX" of the kind + id. */
/* mod_revision of the record with this key, which has the prefix; 0: there is none. */
uint64_t mirror_revision_of(const struct mirror *mirror, struct slice key);
/* The next record of a kind that belongs to 'owner' behind 'record'; NULL: the first. In descending order of ID. */
const struct mirror_record *mirror_owned(const struct mirror *mirror, int kind, const char *owner,
                                         const struct mirror_record *record);
/* How many records of a kind have this "project_id", without looking at them. */
uint32_t mirror_count(const struct mirror *mirror, int kind, const char *project);
/* Formats a key into 'out' of MIRROR_KEY_MAX; -E_LIMIT. */
int mirror_key(char *out, const char *format, ...) PRINTF_LIKE(2, 3);

/* For those who read another service's mirror, and know its records by their keys.
 * The kind with this prefix, such as "volume/". The mirror must have it. */
int mirror_kind_of(const struct mirror *mirror, const char *prefix);

#endif
