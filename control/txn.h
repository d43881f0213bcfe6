/* control/txn.h - one change of a service's records, put together piece by piece and committed at once.
 *
 *     txn_begin(txn, mirror, arena);
 *     txn_require(txn, CONTROL_IF_MOD_REVISION, record->mod_revision, "%s", record->key);
 *     txn_put(txn, &volume->base, "volume/%s", id);
 *     rc = txn_commit(txn);        -- -E_CONDITION: read the mirror again, and begin anew
 *
 * Keys are formatted behind the mirror's prefix. Errors are kept until the end. 'struct txn' is too large for a task's stack to
 * hold many: it belongs into the arena. Calls in the scheduler's thread. */
#ifndef CONTROL_TXN_H
#define CONTROL_TXN_H

#include "control/index.h"

struct txn {
    struct mirror         *mirror;
    struct arena          *arena;        /* Of all slices. */
    struct control_compare compare[CONTROL_TXN_COMPARES_MAX];
    struct control_op      op[CONTROL_TXN_OPS_MAX];
    uint32_t               compares, ops;
    int                    rc;           /* The first error. */
};

void txn_begin(struct txn *txn, struct mirror *mirror, struct arena *arena);
/* 'kind': CONTROL_IF_...; 'revision' for CONTROL_IF_MOD_REVISION. */
void txn_require(struct txn *txn, int kind, uint64_t revision, const char *format, ...) PRINTF_LIKE(4, 5);
/* The record is as the mirror has it; for whoever made up his mind by it. */
void txn_require_same(struct txn *txn, const struct mirror_record *record);
void txn_put(struct txn *txn, const ProtobufCMessage *message, const char *format, ...) PRINTF_LIKE(3, 4);
/* 'kind': CONTROL_DELETE or CONTROL_DELETE_PREFIX. */
void txn_drop(struct txn *txn, int kind, const char *format, ...) PRINTF_LIKE(3, 4);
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

/* Waits until the mirror has the change. -E_CONDITION: something was changed meanwhile; the mirror has that then. -E_OVERLOAD: there
 * are MIRROR_RECORDS_MAX. -E_UNSURE: it may have been committed, or still be. */
WAITS int txn_commit(struct txn *txn);

#endif
