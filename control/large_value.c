/* control/large_value.c - see large_value.h and docs/formats/control-large.md.
 *
 * A key has two slots for pieces. A writer claims the one that the present value does not use, which clears
 * it. So a crash leaves at most one slot of garbage, until the key is next written. */
#include "control/large_value.h"

#include <xxhash.h>

#include "control/internal.h"
#include "control/large_txn.h"
#include "proto/large.pb-c.h"

#define MAGIC "RSTKLARG"

enum {
    MANIFEST_FORMAT = 1,
    VALUE_PIECE_BYTES = CONTROL_VALUE_MAX,
    SPLIT_BYTES = 64 * 1024, /* Smaller values always stay whole. */
    READ_TRIES_MAX = 8
};

/* -ENOENT: the value is stored whole. */
static int parse_manifest(struct arena *arena, struct slice value, const Rs__LargeValue **ret)
{
    if (!slice_starts(value, SLICE(MAGIC)))
        return -ENOENT;
    const Rs__LargeValue *m =
        record_unpack(arena, &rs__large_value__descriptor, slice_from(value, strlen(MAGIC)));
    if (m && m->format > MANIFEST_FORMAT)
        return -E_TOO_NEW;
    if (m == NULL || m->slot > 1 || m->size > LARGE_VALUE_MAX)
        return -E_CORRUPT;
    *ret = m;
    return 0;
}

/* Empty without memory, which the store refuses. */
static struct slice slot_key(struct arena *arena, struct slice key, uint32_t slot, const char *name)
{
    const char *text =
        name ? arena_printf(arena, LARGE_VALUE_PIECES "%.*s/%u/%s", SLICE_ARG(key), slot, name) : NULL;
    return text ? slice_str(text) : SLICE_NONE;
}

static struct slice piece_key(struct arena *arena, struct slice key, uint32_t slot, size_t offset)
{
    return slot_key(arena, key, slot, arena_printf(arena, "%zu", offset / VALUE_PIECE_BYTES));
}

static size_t piece_size(size_t size, size_t offset)
{
    return size - offset < VALUE_PIECE_BYTES ? size - offset : VALUE_PIECE_BYTES;
}

/* --- Reading. --- */

struct slice large_value_first_key(struct arena *arena, const struct control_entry *entry)
{
    const Rs__LargeValue *m;

    return parse_manifest(arena, entry->value, &m) ? SLICE_NONE : piece_key(arena, entry->key, m->slot, 0);
}

/* -E_CORRUPT also when the pieces were replaced meanwhile. */
WAITS static int read_pieces(struct control *control, struct slice key, const Rs__LargeValue *m,
                             uint8_t *bytes)
{
    for (size_t offset = 0; offset < m->size; offset += VALUE_PIECE_BYTES) {
        struct control_entry piece;
        struct arena arena;

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        int rc = control_get(control, piece_key(&arena, key, m->slot, offset), &arena, &piece);
        if (rc == -ENOENT || (rc == 0 && piece.value.size != piece_size(m->size, offset)))
            rc = -E_CORRUPT;
        if (rc == 0)
            memcpy(bytes + offset, piece.value.data, piece.value.size);
        arena_done(&arena);
        if (rc)
            return rc;
    }
    return XXH3_64bits(bytes, m->size) == m->checksum ? 0 : -E_CORRUPT;
}

int large_value_resolve(struct control *control, struct arena *arena, struct control_entry *io_entry)
{
    for (int tries = 0; tries < READ_TRIES_MAX; tries++) {
        const uint64_t revision = io_entry->mod_revision;
        const Rs__LargeValue *m;

        int rc = parse_manifest(arena, io_entry->value, &m);
        if (rc)
            return rc == -ENOENT ? 0 : rc;
        arena->limit += m->size + ARENA_BLOCK_BYTES;
        uint8_t *bytes = arena_alloc(arena, m->size + 1);
        rc = bytes ? read_pieces(control, io_entry->key, m, bytes) : -ENOMEM;
        if (rc == 0)
            io_entry->value = slice_of(bytes, m->size);
        if (rc != -E_CORRUPT)
            return rc;
        rc = control_get(control, io_entry->key, arena, io_entry);
        if (rc || io_entry->mod_revision == revision)
            return rc ? rc : -E_CORRUPT;
    }
    return -E_OVERLOAD;
}

int large_value_get(struct control *control, struct slice key, struct arena *arena,
                    struct control_entry *ret_entry)
{
    int rc = control_get(control, key, arena, ret_entry);
    return rc ? rc : large_value_resolve(control, arena, ret_entry);
}

/* --- Writing. --- */

/* The transaction that the caller's becomes. */
struct rewrite {
    struct control *control;
    struct arena arena;
    struct control_compare *compares;
    struct control_op *ops;
    uint32_t compare_count, op_count;
};

static void clear_slot(struct rewrite *r, struct slice key, uint32_t slot)
{
    r->ops[r->op_count++] =
        (struct control_op){.kind = CONTROL_DELETE_PREFIX, .key = slot_key(&r->arena, key, slot, "")};
}

/* Claims the free slot under all conditions so far, and adds two: the key is unchanged, and the slot ours. */
WAITS static int claim_slot(struct rewrite *r, struct slice key, uint32_t *ret_slot)
{
    const Rs__LargeValue *present = NULL;
    struct control_entry entry = {0};
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(r->control, key, &arena, &entry);
    if (rc == 0)
        rc = parse_manifest(&arena, entry.value, &present);
    const uint32_t slot = present && present->slot == 0;
    arena_done(&arena);
    if (rc && rc != -ENOENT)
        return rc;

    const uint64_t id = env_random64(r->control->env);
    const struct control_op claim[] = {
        {.kind = CONTROL_DELETE_PREFIX, .key = slot_key(&r->arena, key, slot, "")},
        {.kind = CONTROL_PUT,
         .key = slot_key(&r->arena, key, slot, "writer"),
         .value = arena_dup(&r->arena, slice_of(&id, sizeof id))},
    };
    if (claim[1].value.data == NULL)
        return -ENOMEM;
    r->compares[r->compare_count++] =
        (struct control_compare){.kind = CONTROL_IF_MOD_REVISION, .key = key, .revision = entry.mod_revision};
    rc = control_txn(r->control, r->compares, r->compare_count, claim, 2, NULL, NULL);
    r->compares[r->compare_count++] =
        (struct control_compare){.kind = CONTROL_IF_VALUE, .key = claim[1].key, .value = claim[1].value};
    *ret_slot = slot;
    return rc;
}

WAITS static int put_in_pieces(struct rewrite *r, const struct control_op *put)
{
    Rs__LargeValue m = RS__LARGE_VALUE__INIT;

    int rc = claim_slot(r, put->key, &m.slot);
    for (size_t offset = 0; rc == 0 && offset < put->value.size; offset += VALUE_PIECE_BYTES) {
        const struct control_op piece = {
            .kind = CONTROL_PUT,
            .key = piece_key(&r->arena, put->key, m.slot, offset),
            .value = slice_of(put->value.data + offset, piece_size(put->value.size, offset)),
        };
        rc = control_txn(r->control, &r->compares[r->compare_count - 1], 1, &piece, 1, NULL, NULL);
    }
    if (rc)
        return rc == -E_UNSURE ? -E_UNAVAILABLE : rc; /* The value itself is untouched. */

    m.format = MANIFEST_FORMAT;
    m.size = (uint32_t)put->value.size;
    m.checksum = XXH3_64bits(put->value.data, put->value.size);
    const size_t head = sizeof MAGIC - 1, size = head + rs__large_value__get_packed_size(&m);
    uint8_t *manifest = arena_alloc(&r->arena, size);
    if (manifest == NULL)
        return -ENOMEM;
    memcpy(manifest, MAGIC, head);
    rs__large_value__pack(&m, manifest + head);
    r->ops[r->op_count++] =
        (struct control_op){.kind = CONTROL_PUT, .key = put->key, .value = slice_of(manifest, size)};
    clear_slot(r, put->key, 1 - m.slot);
    return 0;
}

WAITS static int rewrite_ops(struct rewrite *r, const struct control_op *ops, uint32_t op_count, bool split)
{
    for (uint32_t i = 0; i < op_count; i++) {
        if (ops[i].value.size > LARGE_VALUE_MAX)
            return -E_LIMIT;
        if (split && ops[i].value.size > SPLIT_BYTES) {
            int rc = put_in_pieces(r, &ops[i]);
            if (rc)
                return rc;
            continue;
        }
        r->ops[r->op_count++] = ops[i];
        clear_slot(r, ops[i].key, 0);
        clear_slot(r, ops[i].key, 1);
    }
    return 0;
}

int large_value_txn(struct control *control, const struct control_compare *compares, uint32_t compare_count,
                    const struct control_op *ops, uint32_t op_count, bool may_split)
{
    struct rewrite r = {.control = control};

    const bool split = may_split && control_check_txn(compares, compare_count, ops, op_count) == -E_LIMIT;
    arena_init(&r.arena, ARENA_LIMIT_DEFAULT);
    r.compares = arena_array(&r.arena, struct control_compare, compare_count + 2 * op_count + 1);
    r.ops = arena_array(&r.arena, struct control_op, 3 * op_count + 1);
    int rc = r.compares && r.ops ? 0 : -ENOMEM;
    for (; rc == 0 && r.compare_count < compare_count; r.compare_count++)
        r.compares[r.compare_count] = compares[r.compare_count];
    if (rc == 0)
        rc = rewrite_ops(&r, ops, op_count, split);
    if (rc == 0)
        rc = control_txn(control, r.compares, r.compare_count, r.ops, r.op_count, NULL, NULL);
    arena_done(&r.arena);
    return rc;
}
