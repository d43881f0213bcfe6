/* control/txn.c - see txn.h. */
#include "control/txn.h"

#include <stdio.h>
#include <xxhash.h>

enum {
    ROOM_FIRST = 8,
    /* What the arena gets for each item beside its bytes: a share of the arrays, and the caller's copies of the record. */
    ITEM_ALLOWANCE = 1024, COPIES_ALLOWED = 4
};

struct txn_slot {
    uint32_t hash;
    uint32_t item;   /* From 1; 0: the slot is free. */
};

void txn_begin(struct txn *txn, struct mirror *mirror, struct arena *arena)
{
    *txn = (struct txn) { .mirror = mirror, .arena = arena };
}

static void fail(struct txn *txn, int rc)
{
    if (txn->rc == 0)
        txn->rc = rc;
}

static void exceed(struct txn *txn, const char *limit)
{
    if (txn->rc == 0)
        txn->limit = limit;
    fail(txn, -E_LIMIT);
}

static void allow(struct txn *txn, size_t bytes)
{
    if (txn->arena->limit + bytes <= TXN_ARENA_MAX)
        txn->arena->limit += bytes;
}

/* --- Items by key. --- */

static uint32_t hash_of(struct slice key)
{
    return (uint32_t)XXH3_64bits(key.data, key.size);
}

static void slots_add(struct txn_index *index, struct txn_slot slot)
{
    uint32_t mask = 2 * index->room - 1, at = slot.hash & mask;

    while (index->slot[at].item)
        at = (at + 1) & mask;
    index->slot[at] = slot;
}

/* The next item that may have the key, from 1; 0: no more. '*io_probes' is 0 at first. */
static uint32_t slots_next(const struct txn_index *index, uint32_t hash, uint32_t *io_probes)
{
    while (index->room) {
        struct txn_slot slot = index->slot[(hash + (*io_probes)++) & (2 * index->room - 1)];
        if (slot.item == 0 || slot.hash == hash)
            return slot.item;
    }
    return 0;
}

/* Indexes one more item, and returns the array, which has room for it. NULL: an error is kept. */
static void *append(struct txn *txn, struct txn_index *index, void *items, uint32_t count, size_t item_size, struct slice key)
{
    if (count == LARGE_TXN_OPS_MAX) {
        exceed(txn, "One request changes at most 250000 records of the control store.");
        return NULL;
    }
    allow(txn, ITEM_ALLOWANCE);
    if (count == index->room) {
        struct txn_index larger = { .room = count ? 2 * count : ROOM_FIRST };
        void            *copy = arena_calloc(txn->arena, larger.room, item_size);

        larger.slot = arena_array(txn->arena, struct txn_slot, 2 * (size_t)larger.room);
        if (copy == NULL || larger.slot == NULL) {
            fail(txn, -ENOMEM);
            return NULL;
        }
        for (uint32_t i = 0; i < 2 * count; i++)
            if (index->slot[i].item)
                slots_add(&larger, index->slot[i]);
        items = count ? memcpy(copy, items, count * item_size) : copy;
        *index = larger;
    }
    slots_add(index, (struct txn_slot) { hash_of(key), count + 1 });
    return items;
}

/* 'revision' NULL: any. */
static bool has_compare(const struct txn *txn, int kind, struct slice key, const uint64_t *revision)
{
    for (uint32_t hash = hash_of(key), probes = 0, item; (item = slots_next(&txn->compare_index, hash, &probes)) != 0;) {
        const struct control_compare *c = &txn->compare[item - 1];
        if ((int)c->kind == kind && slice_equal(c->key, key) && (revision == NULL || c->revision == *revision))
            return true;
    }
    return false;
}

/* The last put of the key, or the last put or delete. */
static struct control_op *last_op(const struct txn *txn, struct slice key, bool puts_only)
{
    uint32_t last = 0;

    for (uint32_t hash = hash_of(key), probes = 0, item; (item = slots_next(&txn->op_index, hash, &probes)) != 0;) {
        const struct control_op *op = &txn->op[item - 1];
        if (item > last && (op->kind == CONTROL_PUT || (op->kind == CONTROL_DELETE && !puts_only)) && slice_equal(op->key, key))
            last = item;
    }
    return last ? &txn->op[last - 1] : NULL;
}

/* --- Putting it together. --- */

/* The mirror's prefix and what is formatted; empty when that is too long. */
static struct slice print_key(const struct txn *txn, char text[CONTROL_KEY_MAX], const char *format, va_list args)
{
    size_t prefix = strlen(txn->mirror->prefix);

    memcpy(text, txn->mirror->prefix, prefix);
    int n = vsnprintf(text + prefix, MIRROR_KEY_MAX, format, args);
    return n < 0 || n >= MIRROR_KEY_MAX ? SLICE_NONE : slice_of(text, prefix + (size_t)n);
}

#define KEY_TOO_LONG "A name or id is too long: the key of a record has at most 511 bytes."

static struct slice format_key(struct txn *txn, const char *format, va_list args)
{
    char         text[CONTROL_KEY_MAX];
    struct slice key = print_key(txn, text, format, args);

    if (key.size == 0) {
        exceed(txn, KEY_TOO_LONG);
        return SLICE_NONE;
    }
    key = arena_dup(txn->arena, key);
    if (key.data)
        return key;
    fail(txn, -ENOMEM);
    return SLICE_NONE;
}

static void add_compare(struct txn *txn, int kind, struct slice key, uint64_t revision)
{
    if (key.size == 0 || has_compare(txn, kind, key, &revision))
        return;
    struct control_compare *all = append(txn, &txn->compare_index, txn->compare, txn->compares, sizeof *all, key);
    if (all == NULL)
        return;
    txn->compare = all;
    all[txn->compares++] = (struct control_compare) { .kind = kind, .key = key, .revision = revision };
}

static void set_value(struct txn *txn, struct control_op *op, struct slice value)
{
    txn->bytes += value.size - op->value.size;
    op->value = value;
    if (value.size > CONTROL_VALUE_MAX)
        exceed(txn, "The resource would be larger than one record of the control store (512 KiB).");
    if (txn->bytes > LARGE_TXN_BYTES_MAX)
        exceed(txn, "One request changes at most 64 MiB of records of the control store.");
    allow(txn, COPIES_ALLOWED * value.size);
}

static void add_op(struct txn *txn, int kind, struct slice key, struct slice value)
{
    struct control_op *all = key.size ? append(txn, &txn->op_index, txn->op, txn->ops, sizeof *all, key) : NULL;

    if (all == NULL)
        return;
    txn->op = all;
    txn->bytes += key.size;
    all[txn->ops] = (struct control_op) { .kind = kind, .key = key };
    set_value(txn, &all[txn->ops++], value);
}

static struct slice pack(struct txn *txn, const ProtobufCMessage *message)
{
    struct slice value = record_pack(txn->arena, message);

    if (value.data == NULL)
        fail(txn, -ENOMEM);
    return value;
}

void txn_require(struct txn *txn, int kind, uint64_t revision, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    add_compare(txn, kind, format_key(txn, format, args), revision);
    va_end(args);
}

void txn_require_same(struct txn *txn, const struct mirror_record *record)
{
    txn_require(txn, CONTROL_IF_MOD_REVISION, record->mod_revision, "%s", record->key);
}

void txn_put(struct txn *txn, const ProtobufCMessage *message, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    struct slice key = format_key(txn, format, args);
    add_op(txn, CONTROL_PUT, key, pack(txn, message));
    va_end(args);
}

void txn_drop(struct txn *txn, int kind, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    add_op(txn, kind, format_key(txn, format, args), SLICE_NONE);
    va_end(args);
}

void txn_drop_foreign(struct txn *txn, struct slice key)
{
    add_op(txn, CONTROL_DELETE, key, SLICE_NONE);
}

void txn_put_foreign(struct txn *txn, struct slice key, struct slice value)
{
    add_op(txn, CONTROL_PUT, key, value);
}

void txn_replace(struct txn *txn, const struct mirror_record *record, const ProtobufCMessage *message)
{
    txn_require_same(txn, record);
    if (message)
        txn_put(txn, message, "%s", record->key);
    else
        txn_drop(txn, CONTROL_DELETE, "%s", record->key);
}

/* What this transaction does with the key already; the last one counts. */
static struct control_op *own_op(struct txn *txn, const char *key)
{
    char text[CONTROL_KEY_MAX];

    snprintf(text, sizeof text, "%s%s", txn->mirror->prefix, key);
    return last_op(txn, slice_str(text), false);
}

void *txn_edit(struct txn *txn, int kind, const char *id)
{
    const struct mirror_kind   *k = &txn->mirror->kinds[kind];
    const struct mirror_record *record;
    char                        key[MIRROR_KEY_MAX];

    if (mirror_key(key, "%s%s", k->prefix, id))
        return NULL;   /* Nothing has such a key. */
    const struct control_op *op = own_op(txn, key);
    if (op ? op->kind == CONTROL_DELETE : (record = mirror_find(txn->mirror, kind, key)) == NULL)
        return NULL;
    void *copy = op ? record_unpack(txn->arena, k->type, op->value) : record_copy(txn->arena, record->message);
    if (copy == NULL)
        fail(txn, -ENOMEM);
    return copy;
}

void txn_set(struct txn *txn, int kind, const char *id, const ProtobufCMessage *message)
{
    const char                 *prefix = txn->mirror->kinds[kind].prefix;
    const struct mirror_record *record;
    char                        key[MIRROR_KEY_MAX];

    if (mirror_key(key, "%s%s", prefix, id)) {
        exceed(txn, KEY_TOO_LONG);
        return;
    }
    struct control_op *op = own_op(txn, key);
    if (op == NULL) {
        record = mirror_find(txn->mirror, kind, key);
        txn_require(txn, record ? CONTROL_IF_MOD_REVISION : CONTROL_IF_MISSING, record ? record->mod_revision : 0, "%s", key);
        if (message)
            txn_put(txn, message, "%s", key);
        else if (record)
            txn_drop(txn, CONTROL_DELETE, "%s", key);
        return;
    }
    /* In its place: a store may refuse a transaction that writes a key twice. */
    op->kind = message ? CONTROL_PUT : CONTROL_DELETE;
    set_value(txn, op, message ? pack(txn, message) : SLICE_NONE);
}

bool txn_has(const struct txn *txn, int kind, const char *format, ...)
{
    char    text[CONTROL_KEY_MAX];
    va_list args;

    va_start(args, format);
    struct slice key = print_key(txn, text, format, args);
    va_end(args);
    return has_compare(txn, kind, key, NULL);
}

bool txn_puts(const struct txn *txn, const char *format, ...)
{
    char    text[CONTROL_KEY_MAX];
    va_list args;

    va_start(args, format);
    struct slice key = print_key(txn, text, format, args);
    va_end(args);
    return last_op(txn, key, true) != NULL;
}

bool txn_writes(const struct txn *txn, struct slice key)
{
    return last_op(txn, key, false) != NULL;
}
