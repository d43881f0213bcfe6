/* proxy/object/whereabouts.c - see whereabouts.h. */
#include "proxy/object/whereabouts.h"

#include "proxy/object/service.h"

bool account_shard_id(struct object_service *service, struct slice account, uint8_t ret_id[SHARD_ID_BYTES])
{
    struct held held;

    if (held_account(service, account, ACCOUNT_CONTAINERS, &held, NULL) != 0)
        return false;
    memcpy(ret_id, held.shard.id, SHARD_ID_BYTES);
    held_drop(&held);
    return true;
}

/* A backup's cut leaves a map of one piece, and so do merges. */
static bool names_only_root(const Rs__ShardPieces *map)
{
    return map == NULL || (map->n_pieces == 1 && map->moving_target.len == 0);
}

bool container_is_in_one_shard(struct object_service *service, const struct container *container,
                               int64_t deadline)
{
    struct row_state row;
    struct arena arena;
    struct held held;

    if (held_container(service, container->shard.id, container->policy, (struct ballot){0}, &held, NULL) != 0)
        return false;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = row_read(service->options.rows, &held.shard, SLICE_NONE, ROW_META, deadline, &arena, &row, NULL);
    bool whole = rc == 0 && row.exists && names_only_root(row.value->pieces);
    arena_done(&arena);
    held_drop(&held);
    return whole;
}
