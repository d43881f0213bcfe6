/* storage/row/row_verify.c - see storage/row/row_verify.h. */
#include "storage/row/row_verify.h"

#include "storage/row/row_store_private.h"

enum { TRIES = 5 };

struct batch {
    struct arena arena;
    struct slice suspect[ROW_VERIFY_BATCH]; /* Keys of damaged records, and of heads with inline data. */
    uint32_t suspects;
    struct slice bare[ROW_VERIFY_BATCH];     /* Keys of rows that have only an old promise, ... */
    struct ballot promise[ROW_VERIFY_BATCH]; /* ... and that promise. */
    uint32_t bares;
    int64_t old_ms; /* Promises up to this time are old. */
    struct row_verified done;
    struct row_key next;
    int error;
};

void row_verify_begin(struct row_key *ret_cursor)
{
    ret_cursor->bytes[0] = ROW_KEY_FIRST_SHELF;
    ret_cursor->size = 1;
}

static int decode(struct slice key, struct slice value, struct row_head *ret_head)
{
    struct shard_record record;
    struct row_key head;

    *ret_head = (struct row_head){.data_size = 0};
    return key.data[0] == ROW_KEY_SHARD
               ? shard_record_decode(key, value, &record)
               : row_head_decode(row_key_on(&head, ROW_SHELF_NONE, key), value, ret_head);
}

static void note_if_bare(struct batch *batch, struct slice key, const struct row_head *head)
{
    bool is_config = key.size == 1 + SHARD_ID_BYTES;

    if (is_config || !ballot_is_zero(head->accepted) || ballot_is_zero(head->promised) ||
        (int64_t)hlc_ms(head->promised.time) > batch->old_ms)
        return;
    batch->promise[batch->bares] = head->promised;
    batch->bare[batch->bares] = arena_dup(&batch->arena, key);
    batch->bares += batch->bare[batch->bares].data != NULL;
}

static bool verify_record(void *arg, struct slice key, struct slice value)
{
    struct batch *batch = arg;
    struct row_head head;

    if (key.size < 1 + SHARD_ID_BYTES || key.size > 1 + SHARD_ID_BYTES + ROW_NAME_MAX) {
        batch->error = -E_CORRUPT;
        return false;
    }
    if (decode(key, value, &head) || head.data_size) {
        batch->suspect[batch->suspects] = arena_dup(&batch->arena, key);
        if (!batch->suspect[batch->suspects++].data)
            batch->error = -ENOMEM;
    } else {
        note_if_bare(batch, key, &head);
    }
    batch->done.bytes += key.size + value.size + head.data_size;
    memcpy(batch->next.bytes, key.data, key.size);
    batch->next.bytes[key.size] = 0;
    batch->next.size = key.size + 1;
    return ++batch->done.rows < ROW_VERIFY_BATCH && !batch->error;
}

/* -EAGAIN: head and data do not match, as when a commit comes between the two lookups. */
WAITS static int verify_data_once(struct kv *kv, struct slice key, struct arena *arena)
{
    struct row_key data_key;
    struct row_head head;
    struct slice bytes;
    int rc = kv_get(kv, key, arena, &bytes);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    rc = decode(key, bytes, &head);
    if (rc || head.data_size == 0)
        return rc;
    rc = kv_get(kv, row_key_make(&data_key, ROW_KEY_DATA, key.data + 1, slice_from(key, 1 + SHARD_ID_BYTES)),
                arena, &bytes);
    if (rc && rc != -ENOENT)
        return rc;
    if (rc == 0 && bytes.size == head.data_size && row_digest_of(SLICE_NONE, bytes).data == head.digest.data)
        return 0;

    /* It is damage only if the head is still the same. */
    struct ballot accepted = head.accepted;
    rc = kv_get(kv, key, arena, &bytes);
    if (rc == 0)
        rc = row_head_decode(key, bytes, &head);
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    return ballot_compare(head.accepted, accepted) == 0 ? -EAGAIN : 0;
}

WAITS static int verify_data(struct kv *kv, struct slice key)
{
    for (int tries = 0; tries < TRIES; tries++) {
        struct arena arena;

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        int rc = verify_data_once(kv, key, &arena);
        arena_done(&arena);
        if (rc != -EAGAIN)
            return rc;
    }
    return -E_CORRUPT;
}

static bool any_ring_moves(const struct row_store *store)
{
    for (uint32_t replicas = 1; replicas <= RING_SET_MAX; replicas++)
        if (store->view[replicas] && ring_moving(store->view[replicas]->ring))
            return true;
    return false;
}

/* Not while rows are copied: on a joining drive, a raised floor would block the older ones. What fails is left to the next scrub. */
WAITS static void retire_promises(struct row_store *store, struct batch *batch)
{
    enum { STEPS = 2 }; /* Raise the floor, drop the row. */
    uint32_t count = STEPS * batch->bares;
    struct row_op *ops = count ? arena_array(&batch->arena, struct row_op, count) : NULL;

    if (!ops || any_ring_moves(store) || !row_store_enter(store))
        return;
    for (uint32_t i = 0; i < count; i++) {
        struct slice key = batch->bare[i / STEPS];

        ops[i] = (struct row_op){.kind = ROW_OP_RETIRE,
                                 .shard = key.data + 1,
                                 .name = slice_from(key, 1 + SHARD_ID_BYTES),
                                 .ballot = batch->promise[i / STEPS]};
    }
    row_store_submit_all(store, ops, count);
    row_store_leave(store);
}

WAITS int row_verify(struct device *device, struct row_key *cursor, struct row_verified *ret_done)
{
    struct batch batch = {.old_ms = env_wall(device->env) / NS_PER_MS - ROW_PROMISE_KEEP_MS};
    uint8_t end = ROW_KEY_SHARD + 1; /* Shard records follow the shelves and the heads. */

    if (device->state != DEVICE_IN_SERVICE)
        return -E_DEVICE;
    arena_init(&batch.arena, ARENA_LIMIT_DEFAULT);
    int rc = kv_scan(device->kv, slice_of(cursor->bytes, cursor->size), slice_of(&end, 1), false,
                     verify_record, &batch);
    if (rc == 0)
        rc = batch.error;
    for (uint32_t i = 0; i < batch.suspects && rc == 0; i++) {
        struct slice key = batch.suspect[i];

        rc = verify_data(device->kv, key);
        if (row_is_damage(rc)) {
            row_damage_note(device->rows, key.data + 1, slice_from(key, 1 + SHARD_ID_BYTES));
            rc = 0;
        }
    }
    if (rc == 0)
        retire_promises(device->rows, &batch);
    arena_done(&batch.arena);
    if (rc == -E_CORRUPT || rc == -EIO || rc == -E_TOO_NEW)
        device_fail(device, rc, "the scrub found the index damaged");
    if (rc)
        return rc;
    *cursor = batch.next;
    if (batch.done.rows < ROW_VERIFY_BATCH)
        cursor->size = 0;
    *ret_done = batch.done;
    return 0;
}
