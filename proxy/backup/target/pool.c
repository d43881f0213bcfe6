/* proxy/backup/target/pool.c - see pool.h. */
#include "proxy/backup/target/pool.h"

#include <stdlib.h>

enum { REREAD_MS = 5000, REREAD_PAUSE_MS = 500 };

struct target_pool *target_pool_new(struct targets *targets, struct env *env, const char *name)
{
    struct target_pool *pool = malloc(sizeof *pool);

    if (pool)
        *pool = (struct target_pool){.targets = targets, .env = env, .name = name};
    return pool;
}

void target_pool_close_idle(struct target_pool *pool)
{
    while (pool && pool->idle_count)
        target_client_free(pool->idle[--pool->idle_count]);
    while (pool && pool->spare_count)
        free(pool->spare[--pool->spare_count]);
}

struct target_pool *target_pool_free(struct target_pool *pool)
{
    target_pool_close_idle(pool);
    free(pool);
    return NULL;
}

uint8_t *target_pool_take_buffer(struct target_pool *pool)
{
    return pool->spare_count ? pool->spare[--pool->spare_count] : malloc(TARGET_POOL_BUFFER_BYTES);
}

void target_pool_give_buffer(struct target_pool *pool, uint8_t *buffer)
{
    if (buffer && pool->spare_count < TARGET_POOL_SPARES_MAX)
        pool->spare[pool->spare_count++] = buffer;
    else
        free(buffer);
}

static int refuse_unregistered(const struct target_pool *pool, struct error *err)
{
    return error_set(err, -ENODEV, "the target '%s' is not registered with a bucket for backups", pool->name);
}

int target_pool_take(struct target_pool *pool, struct target_client **ret_client, struct error *err)
{
    const Rs__Target *record = target_find(pool->targets, pool->name);

    if (record == NULL || record->bucket[0] == '\0')
        return refuse_unregistered(pool, err);
    if (pool->idle_count) {
        *ret_client = pool->idle[--pool->idle_count];
        return 0;
    }
    int rc = target_client_open(pool->targets, pool->env, pool->name, ret_client, err);
    return rc == -ENOENT ? refuse_unregistered(pool, err) : rc;
}

int target_pool_give(struct target_pool *pool, struct target_client *client, int rc, struct error *err)
{
    if (pool->idle_count < TARGET_POOL_IDLE_MAX)
        pool->idle[pool->idle_count++] = client;
    else
        target_client_free(client);
    return rc == -E_GONE ? refuse_unregistered(pool, err) : rc;
}

int target_pool_call(struct target_pool *pool, const struct target_call *call, struct arena *arena,
                     struct target_answer *ret_answer, struct error *err)
{
    struct target_client *client = NULL;
    int rc = target_pool_take(pool, &client, err);

    return rc ? rc : target_pool_give(pool, client, target_call(client, call, arena, ret_answer, err), err);
}

bool target_pool_await_reread(const struct target_pool *pool, int64_t *io_until)
{
    int64_t now = env_now(pool->env);

    if (*io_until == 0)
        *io_until = now + REREAD_MS * NS_PER_MS;
    return now < *io_until && task_sleep(REREAD_PAUSE_MS * NS_PER_MS) == 0;
}
