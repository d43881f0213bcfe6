/* storage/row/row_change_log.c - see row_change_log.h. */
#include "storage/row/row_change_log.h"

#include <stdlib.h>

#include "base/bytes.h"
#include "base/text.h"

enum { IDLE_S = 3 * 86400 }; /* A protected bucket has a backup each day. */

struct change_log {
    uint8_t shard[SHARD_ID_BYTES];
    uint64_t id, start;
    int64_t opened_at;
    struct text names;
};

struct row_change_logs {
    size_t count, bytes;
    struct change_log log[ROW_CHANGE_LOGS_MAX]; /* By shard. */
};

static int by_shard(const void *a, const void *b)
{
    return memcmp(a, b, SHARD_ID_BYTES);
}

static struct change_log *find_log(struct row_change_logs *logs, const uint8_t *shard)
{
    return logs ? bsearch(shard, logs->log, logs->count, sizeof *logs->log, by_shard) : NULL;
}

static void remove_log(struct row_change_logs *logs, struct change_log *log)
{
    logs->bytes -= log->names.size;
    text_done(&log->names);
    logs->count--;
    memmove(log, log + 1, (size_t)(logs->log + logs->count - log) * sizeof *log);
}

/* Without memory for the rest, it drops all. */
static void drop_front(struct row_change_logs *logs, struct change_log *log, size_t size)
{
    struct text rest = {.limit = log->names.limit};

    if (size < log->names.size)
        text_add(&rest, slice_from(text_slice(&log->names), size));
    log->start += log->names.size - rest.size;
    logs->bytes -= log->names.size - rest.size;
    text_done(&log->names);
    log->names = rest;
}

static struct change_log *insert_log(struct row_change_logs *logs, struct env *env, const uint8_t *shard)
{
    struct change_log *log = logs->log;

    if (logs->count == ROW_CHANGE_LOGS_MAX) {
        for (size_t i = 0; i < logs->count; i++)
            if (logs->log[i].opened_at < log->opened_at)
                log = &logs->log[i];
        remove_log(logs, log);
    }
    for (log = logs->log + logs->count++; log > logs->log && by_shard(log - 1, shard) > 0; log--)
        *log = log[-1];
    *log = (struct change_log){.names.limit = 2 * (size_t)ROW_CHANGE_LOGS_BYTES};
    memcpy(log->shard, shard, SHARD_ID_BYTES);
    env_random(env, &log->id, sizeof log->id);
    log->id |= 1;
    return log;
}

int row_change_log_open(struct row_change_logs **io_logs, struct env *env, const uint8_t *shard,
                        struct row_log_position *ret_end)
{
    if (*io_logs == NULL && (*io_logs = calloc(1, sizeof **io_logs)) == NULL)
        return -ENOMEM;
    for (size_t i = (*io_logs)->count; i--;)
        if (env_now(env) - (*io_logs)->log[i].opened_at > IDLE_S * NS_PER_S)
            remove_log(*io_logs, &(*io_logs)->log[i]);
    struct change_log *log = find_log(*io_logs, shard);
    if (log == NULL)
        log = insert_log(*io_logs, env, shard);
    log->opened_at = env_now(env);
    *ret_end = (struct row_log_position){log->id, log->start + log->names.size};
    return 0;
}

void row_change_log_close(struct row_change_logs *logs, const uint8_t *shard)
{
    struct change_log *log = find_log(logs, shard);

    if (log)
        remove_log(logs, log);
}

void row_change_logs_free(struct row_change_logs *logs)
{
    for (size_t i = 0; logs && i < logs->count; i++)
        text_done(&logs->log[i].names);
    free(logs);
}

void row_change_log_add(struct row_change_logs *logs, const uint8_t *shard, struct slice name)
{
    struct change_log *log = find_log(logs, shard);

    if (log == NULL)
        return;
    uint8_t *entry = (uint8_t *)text_extend(&log->names, 2 + name.size);
    if (entry == NULL) {
        remove_log(logs, log);
        return;
    }
    put_u16be(entry, (uint16_t)name.size);
    slice_put(entry + 2, name);
    logs->bytes += 2 + name.size;
    while (logs->bytes > ROW_CHANGE_LOGS_BYTES) {
        for (size_t i = 0; i < logs->count; i++)
            if (logs->log[i].names.size > log->names.size)
                log = &logs->log[i];
        drop_front(logs, log, log->names.size / 2);
    }
}

int row_change_log_read(struct row_change_logs *logs, const uint8_t *shard, struct row_log_position since,
                        struct slice *ret_names)
{
    struct change_log *log = find_log(logs, shard);

    if (log == NULL || log->id != since.log || since.at > log->start + log->names.size)
        return -ENODATA;
    if (since.at > log->start)
        drop_front(logs, log, since.at - log->start);
    *ret_names = text_slice(&log->names);
    return since.at == log->start ? 0 : -ENODATA;
}
