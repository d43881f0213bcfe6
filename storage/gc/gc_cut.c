/* storage/gc/gc_cut.c - see gc_cut.h. A wrong clock can end a cut early, which only repeats a backup. */
#include "storage/gc/gc_cut.h"

#include <stdlib.h>

#include "base/log.h"
#include "storage/row/row_cut.h"
#include "storage/row/row_pieces.h"
#include "storage/row/row_store_private.h"

enum { SWEEP_MS = 2000 }; /* In one visit: other shards wait meanwhile. */

/* NULL: the cut may stay. */
WAITS static const char *find_reason_to_end(struct gc *gc, const struct device *device,
                                            const struct shard *root, const Rs__ShardPieces *map)
{
    uint64_t now_s = gc_wall_ms(gc) / 1000;

    if (now_s > map->cut_until_s || map->cut_until_s - now_s > 2 * (uint64_t)ROW_CUT_LEASE_S)
        return "its backup has not renewed it";
    if (device->full && row_cut_holds_much(gc->o.rows, root, map->cut, gc_deadline(gc)))
        return "a drive is full";
    return NULL;
}

void gc_cut_tend(struct gc *gc, const struct device *device, const struct shard *root,
                 const struct row_division *division, uint8_t slot)
{
    const Rs__ShardPieces *map = division->map;

    if (row_cut_of(map)) {
        const char *why = find_reason_to_end(gc, device, root, map);

        if (!why || row_cut_end(gc->o.rows, root, map->cut, gc_deadline(gc)))
            return;
        log_info("row.cut_broken", "why=\"%s\"", why);
    } else {
        /* The cut's owner sweeps first, and then one replica after the other helps. */
        int64_t age_ms = llabs((int64_t)(gc_wall_ms(gc) - hlc_ms(division->ballot.time)));

        if (map->cut_state != RS__CUT_STATE__CUT_ENDED || age_ms < (slot + 1) * (int64_t)gc->o.repair_ms)
            return;
    }
    (void)row_cut_sweep(gc->o.rows, root, env_now(gc->env) + SWEEP_MS * NS_PER_MS);
}

/* The range map in this replica's configuration row, or NULL. */
WAITS static const Rs__ShardPieces *read_own_map(struct device *device, const uint8_t *id,
                                                 struct arena *arena, struct row_head *ret_head)
{
    struct row_key key;
    struct slice bytes, name = row_key_make(&key, ROW_KEY_HEAD, id, SLICE_NONE);

    if (kv_get(device->kv, name, arena, &bytes) || row_head_decode(name, bytes, ret_head))
        return NULL;
    const Rs__RowValue *value = row_unpack(&rs__row_value__descriptor, ret_head->meta, arena);
    return value ? value->pieces : NULL;
}

bool gc_cut_left_map(struct device *device, const uint8_t *id)
{
    struct shard_state state;
    struct row_head head;
    struct arena arena;

    if (!device->rows || shard_load(device->rows, id, &state) || !(state.config_flags & ROW_FLAG_DIVIDED) ||
        (state.config_flags & ROW_FLAG_COPY))
        return false;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__ShardPieces *map = read_own_map(device, id, &arena, &head);
    bool left =
        map && map->cut && map->cut_state == RS__CUT_STATE__CUT_NONE && map->n_pieces == 1 && map->moves == 0;
    arena_done(&arena);
    return left;
}

bool gc_piece_is_retired(struct device *device, const uint8_t *id)
{
    struct shard_state state;
    struct row_head head;
    struct arena arena;

    if (!device->rows || shard_load(device->rows, id, &state) || !(state.config_flags & ROW_FLAG_COPY) ||
        state.record.count)
        return false;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__ShardPieces *map = read_own_map(device, id, &arena, &head);
    bool retired = map && pieces_index(map, id) == map->n_pieces &&
                   !slice_equal(pb_slice(map->moving_target), slice_of(id, SHARD_ID_BYTES)) &&
                   state.record.hash == row_head_hash(&head, SLICE_NONE);
    arena_done(&arena);
    return retired;
}
