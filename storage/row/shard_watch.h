/* storage/row/shard_watch.h - lets recurring work skip the shards that have not changed since it last read them.
 *
 * Each drive remembers, in memory, its last commit in each slot of shards. A poll asks every drive once, however many
 * shards there are. An acknowledged write is on a majority, so answers from half of each replica set reveal it.
 * In any doubt, such as after a drive's restart or a new ring, all shards count as changed.
 *
 * A user takes a stamp before it reads a shard, and keeps the stamp with what it has read. Tasks of one loop may share
 * a watch. */
#ifndef STORAGE_ROW_SHARD_WATCH_H
#define STORAGE_ROW_SHARD_WATCH_H

#include "storage/row/shard_slot.h"

enum {
    METHOD_SHARD_WATCH = 29,
    SHARD_WATCH_TRUST_S = 6 * 3600 /* Then all shards count as changed once, so that no fault lasts. */
};

struct shard_watch;

/* The other functions accept NULL, which is a watch that knows nothing. */
struct shard_watch *shard_watch_new(struct row_client *client);
void shard_watch_free(struct shard_watch *watch);
/* Learns of all writes that were acknowledged before the call. Drives of release 0.5 must not be asked. */
WAITS void shard_watch_poll(struct shard_watch *watch);
/* 0 before the first poll. Every shard has changed since the stamp 0. */
uint64_t shard_watch_stamp(const struct shard_watch *watch);
/* As far as the polls have told. True also if only another shard of the slot has changed. */
bool shard_watch_slot_changed(const struct shard_watch *watch, uint32_t slot, uint64_t stamp);

static inline bool shard_watch_changed(const struct shard_watch *watch, const uint8_t *id, uint64_t stamp)
{
    return shard_watch_slot_changed(watch, shard_slot(id), stamp);
}

#endif
