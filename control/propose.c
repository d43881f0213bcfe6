/* control/propose.c - see propose.h. */
#include "control/propose.h"

#include "base/change.h"

enum { RECORD_ARENA_BYTES = 32 * CONTROL_VALUE_MAX };

/* A value that cannot be read counts as missing: the write must not depend on the log. */
WAITS static void propose_key(struct control *control, const struct control_op *op, struct arena *arena)
{
    struct control_entry old;

    if (op->lease) /* Locks and signs of life. */
        return;
    bool exists = change_watcher()->shows_key(op->key) && control_get(control, op->key, arena, &old) == 0;
    change_propose(&(struct record_change){.id = op->key,
                                           .bytes_before = exists ? &old.value : NULL,
                                           .bytes_after = op->kind == CONTROL_PUT ? &op->value : NULL});
}

void propose_ops(struct control *control, const struct control_op *ops, uint32_t count)
{
    struct arena arena;

    if (!change_watcher())
        return;
    arena_init(&arena, RECORD_ARENA_BYTES);
    for (uint32_t i = 0; i < count; i++, arena_reset(&arena))
        propose_key(control, &ops[i], &arena);
    arena_done(&arena);
}

static void propose_record(const struct mirror_kind *kind, const char *key, const ProtobufCMessage *before,
                           const ProtobufCMessage *after)
{
    struct slice prefix = slice_str(kind->prefix);

    change_propose(&(struct record_change){.kind = slice_cut(&prefix, '/'),
                                           .id = slice_str(key + strlen(kind->prefix)),
                                           .before = before,
                                           .after = after});
}

/* False: the key is of no kind of this mirror. */
static bool propose_mirrored(const struct mirror *mirror, const struct control_op *op, struct arena *arena)
{
    if (!mirror || !slice_starts(op->key, slice_str(mirror->prefix)))
        return false;
    const char *key = arena_str(arena, slice_from(op->key, strlen(mirror->prefix)));
    int number = 0;

    while (key && number < mirror->kind_count &&
           !slice_starts(slice_str(key), slice_str(mirror->kinds[number].prefix)))
        number++;
    if (!key || number == mirror->kind_count)
        return false;
    const struct mirror_kind *kind = &mirror->kinds[number];
    if (op->kind == CONTROL_DELETE_PREFIX) {
        for (const struct mirror_record *r = mirror->first[number]; r; r = r->after)
            if (slice_starts(slice_str(r->key), slice_str(key)))
                propose_record(kind, r->key, r->message, NULL);
        return true;
    }
    const struct mirror_record *old = mirror_find(mirror, number, key);
    const ProtobufCMessage *after =
        op->kind == CONTROL_PUT ? record_unpack(arena, kind->type, op->value) : NULL;
    if (op->kind == CONTROL_PUT && !after)
        return false;
    if (old || after)
        propose_record(kind, key, old ? old->message : NULL, after);
    return true;
}

void propose_txn(const struct txn *txn)
{
    struct arena arena;

    if (!change_watcher())
        return;
    arena_init(&arena, RECORD_ARENA_BYTES);
    for (const struct control_op *op = txn->op; op < txn->op + txn->ops; op++, arena_reset(&arena))
        if (!propose_mirrored(txn->mirror, op, &arena) && !propose_mirrored(txn->also, op, &arena))
            propose_key(txn->mirror->control, op, &arena);
    arena_done(&arena);
}
