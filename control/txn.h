/* control/txn.h - one change of a service's records, put together piece by piece and committed at once.
 *
 *     txn_begin(txn, mirror, arena);
 *     txn_require(txn, CONTROL_IF_MOD_REVISION, record->mod_revision, "%s", record->key);
 *     txn_put(txn, &volume->base, "volume/%s", id);
 *     rc = txn_commit(txn);        -- -E_CONDITION: read the mirror again, and begin anew
 *
 * Keys are formatted behind the mirror's prefix. Errors are kept until the end. A change is atomic at any size up to the limits of
 * large_txn.h, and raises its arena's limit as it grows. Calls in the scheduler's thread. */
#ifndef CONTROL_TXN_H
#define CONTROL_TXN_H

#include "control/index.h"
#include "control/large_txn.h"

enum {
    TXN_TRIES_MAX = 256,                       /* For loops that begin anew after -E_CONDITION. */
    TXN_ARENA_MAX = 512 * 1024 * 1024          /* No arena's limit is raised beyond it. */
};

/* Finds conditions or operations by key: open addressing, twice as many slots as there is room for items. */
struct txn_index {
    struct txn_slot *slot;
    uint32_t         room;
};

struct txn {
    struct mirror          *mirror;
    struct mirror          *also;         /* Another one whose records it changes or compares; NULL: none. */
    struct arena           *arena;        /* Of all slices and arrays. */
    struct control_compare *compare;
    struct control_op      *op;
    uint32_t                compares, ops;
    struct txn_index        compare_index, op_index;
    size_t                  bytes;        /* Keys and values of the operations. */
    struct large_reservation *reservation;   /* From txn_reserve(), set after txn_begin(); NULL: none. */
    int                     rc;           /* The first error. */
    const char             *limit;        /* With -E_LIMIT: a sentence for the user that names the limit. */
};

void txn_begin(struct txn *txn, struct mirror *mirror, struct arena *arena);
/* 'kind': CONTROL_IF_...; 'revision' for CONTROL_IF_MOD_REVISION. */
void txn_require(struct txn *txn, int kind, uint64_t revision, const char *format, ...) PRINTF_LIKE(4, 5);
/* The record is as the mirror has it; for whoever made up his mind by it. */
void txn_require_same(struct txn *txn, const struct mirror_record *record);
void txn_put(struct txn *txn, const ProtobufCMessage *message, const char *format, ...) PRINTF_LIKE(3, 4);
/* 'kind': CONTROL_DELETE or CONTROL_DELETE_PREFIX. */
void txn_drop(struct txn *txn, int kind, const char *format, ...) PRINTF_LIKE(3, 4);
/* A key outside of the mirror's prefix, which is borrowed. */
void txn_drop_foreign(struct txn *txn, struct slice key);
void txn_put_foreign(struct txn *txn, struct slice key, struct slice value);
/* Both in one: what replaces a record, or (NULL) deletes it, if it is as the mirror has it. */
void txn_replace(struct txn *txn, const struct mirror_record *record, const ProtobufCMessage *message);
/* For several changes of one record in one transaction. The record as this transaction leaves it so far: what it has put, or else the
 * mirror's; a copy in the arena, to change and to give to txn_set(). NULL: there is none, or an error is kept. */
void *txn_edit(struct txn *txn, int kind, const char *id);
/* What it is from now on (NULL: deleted), if until now it is as the mirror has it. */
void txn_set(struct txn *txn, int kind, const char *id, const ProtobufCMessage *message);

/* Has it this condition, or puts it this record, already? */
bool txn_has(const struct txn *txn, int kind, const char *format, ...) PRINTF_LIKE(3, 4);
bool txn_puts(const struct txn *txn, const char *format, ...) PRINTF_LIKE(2, 3);
bool txn_writes(const struct txn *txn, struct slice key);   /* Puts or deletes this key, which has the prefix. */

/* Queues behind this process's other changes of the same records, and waits until the mirror has the change.
 * -E_CONDITION: something was changed meanwhile; the mirror has that then. -E_OVERLOAD: there are MIRROR_RECORDS_MAX, or the queue
 * did not move. -E_UNSURE: it may have been committed, or still be. */
WAITS int txn_commit(struct txn *txn);

/* For a change that keeps losing, as a large one does against a stream of small ones from another process. Stops the other writers, and
 * waits until the mirror is current. Compute and commit the change at once, then call large_txn_release(). Without the reservation,
 * which can fail, it is only another try. */
WAITS void txn_reserve(struct mirror *mirror, struct large_reservation *ret);

/* Evaluates 'attempt' again while it gives -E_CONDITION, at most TXN_TRIES_MAX times, and gives its last result:
 *
 *     return txn_retry(try_rename(mirror, id, name));
 */
#define txn_retry(attempt) \
    ({ \
        int txn_rc = -E_CONDITION; \
        for (int txn_tries = 0; txn_rc == -E_CONDITION && txn_tries < TXN_TRIES_MAX; txn_tries++) \
            txn_rc = (attempt); \
        txn_rc; \
    })
/* The same, and empties 'arena' before each attempt. */
#define txn_retry_in(arena, attempt) txn_retry((arena_reset(arena), (attempt)))

#endif
