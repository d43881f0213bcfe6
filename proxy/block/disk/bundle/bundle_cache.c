/* proxy/block/disk/bundle/bundle_cache.c - finds a segment's bytes, and caches bundle rows for the disks of a loop.
 *
 * A stale row does no harm: the blob that it names has the right bytes or is gone, and a failed read asks again. */
#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/hash.h"
#include "proxy/block/disk/bundle/bundle.h"
#include "proxy/block/disk/forward.h"

COUNTER(disk_bundle_lookups, "Rows read to find blocks of virtual disks that the cleaner may have copied.");

enum {
    SLOTS = 16384,
    NODES_PART = 4,   /* The cache may be this fraction of the cache of maps. */
    RECENT_MS = 2000, /* Also the longest wait for a lookup that a read can perhaps do without. */
    ANCESTORS_MAX = 65536
};

struct cached {
    struct bundle_key key;
    int64_t read_at;
    struct bundles *bundles; /* NULL: the group has none. */
};

struct bundle_cache {
    struct cached *slot[SLOTS];
    uint64_t bytes;
    uint32_t hand; /* The next slot to be evicted. */
};

static struct cached **slot_of(struct bundle_cache *cache, const struct bundle_key *key)
{
    return &cache->slot[XXH3_64bits(key, sizeof *key) % SLOTS];
}

static uint64_t bytes_of(const struct cached *c)
{
    return sizeof *c + (c->bundles ? c->bundles->bytes : 0);
}

static void evict(struct bundle_cache *cache, struct cached **slot)
{
    if (!*slot)
        return;
    assert(cache->bytes >= bytes_of(*slot));
    cache->bytes -= bytes_of(*slot);
    free((*slot)->bundles);
    free(*slot);
    *slot = NULL;
}

void bundle_cache_free(struct bundle_cache *cache)
{
    for (uint32_t i = 0; cache && i < SLOTS; i++)
        evict(cache, &cache->slot[i]);
    free(cache);
}

/* Valid until the next wait. */
static struct cached *find(struct disk_service *s, const struct bundle_key *key)
{
    struct cached *c = s->bundles ? *slot_of(s->bundles, key) : NULL;

    return c && memcmp(&c->key, key, sizeof *key) == 0 ? c : NULL;
}

void bundle_cache_forget(struct disk_service *s, const struct bundle_key *key)
{
    if (find(s, key))
        evict(s->bundles, slot_of(s->bundles, key));
}

/* Takes 'bundles'. */
static int keep(struct disk_service *s, const struct bundle_key *key, struct bundles *bundles)
{
    if (!s->bundles)
        s->bundles = calloc(1, sizeof *s->bundles);
    struct bundle_cache *cache = s->bundles;
    struct cached *c = cache ? malloc(sizeof *c) : NULL;

    if (!c) {
        free(bundles);
        return -ENOMEM;
    }
    *c = (struct cached){*key, env_now(s->env), bundles};
    evict(cache, slot_of(cache, key));
    while (cache->bytes > s->o.limits.nodes_bytes / NODES_PART / s->first->homes)
        evict(cache, &cache->slot[cache->hand++ % SLOTS]);
    *slot_of(cache, key) = c;
    cache->bytes += bytes_of(c);
    return 0;
}

/* The shard of the disk or ancestor that began the group. -ENOENT: the disk has left that ancestor. */
WAITS static int find_owner(struct disk *disk, uint64_t group, int64_t deadline, struct shard *ret_shard,
                            struct error *err)
{
    struct head head = {
        .cloned = disk->head.cloned, .parent = disk->head.parent, .own_group = disk->head.own_group};
    int rc = disk_shard(disk->service, &disk->id, ret_shard, err);

    if (rc)
        return rc;
    for (uint32_t i = 0; rc == 0 && group < head.own_group; i++) {
        memcpy(ret_shard->id, head.parent.bytes, SHARD_ID_BYTES);
        if (!head.cloned || i == ANCESTORS_MAX)
            rc = -ENOENT;
        else
            rc = disk_head_read(disk->service, ret_shard, deadline, &head, err);
    }
    head_done(&head);
    if (rc)
        disk_shard_drop(ret_shard);
    return rc == -E_FENCED ? -E_UNAVAILABLE : rc;
}

WAITS static int look_up(struct disk *disk, const struct bundle_key *key, int64_t wait_ms, struct error *err)
{
    struct disk_service *s = disk->service;
    int64_t deadline = env_now(s->env) + wait_ms * NS_PER_MS;
    struct bundles *bundles = NULL;
    struct shard shard;
    int rc = find_owner(disk, bundle_key_group(key), deadline, &shard, err);

    counter_inc(disk_bundle_lookups);
    if (rc == 0) {
        rc = bundles_read(s, &shard, key, deadline, &bundles, err);
        disk_shard_drop(&shard);
    }
    if (rc && rc != -ENOENT)
        return rc;
    struct group *group = table_group(&disk->table, bundle_key_group(key));
    if (group)
        group->bundled = bundles != NULL;
    return keep(s, key, bundles);
}

/* While rows do not answer, reads go on with what is known, and do not each wait for them. */
WAITS static void refresh(struct disk *disk, const struct bundle_key *key)
{
    struct disk_service *s = disk->service;
    const struct cached *known = find(s, key);

    if (known && env_now(s->env) - known->read_at < RECENT_MS * NS_PER_MS)
        return;
    if (look_up(disk, key, RECENT_MS, NULL) == 0)
        return;
    struct cached *stale = find(s, key);
    if (stale)
        stale->read_at = env_now(s->env);
    else
        (void)keep(s, key, NULL);
}

static bool known_to_be_bundled(const struct disk *disk, uint64_t segment)
{
    const struct group *group = table_group(&disk->table, segment / GROUP_SEGMENTS);

    return group && group->bundled;
}

int segment_locate(struct disk *disk, const struct blob_ref *segment, enum locate how, uint32_t size,
                   uint32_t *io_offset, struct blob_ref *ret_blob, struct error *err)
{
    struct disk_service *s = disk->service;
    struct bundle_key key = bundle_key_of(segment->segment, segment->id);
    int rc = how == LOCATE_FRESH ? look_up(disk, &key, CALL_MS, err) : 0;

    if (rc)
        return rc;
    if (how == LOCATE_RECENT || (!find(s, &key) && known_to_be_bundled(disk, segment->segment)))
        refresh(disk, &key);

    const struct cached *c = find(s, &key);
    const struct bundle_entry *entry =
        c && c->bundles ? &c->bundles->entry[segment->segment % GROUP_SEGMENTS] : NULL;
    if (!entry || !entry->kept)
        return forward_locate(disk, segment, how != LOCATE_CACHED, ret_blob, err);
    if (bundle_offset(entry, *io_offset, size, io_offset))
        return error_set(err, -E_GONE, "these blocks of the disk were overwritten or deleted meanwhile");
    *ret_blob = c->bundles->bundle[entry->bundle];
    return 0;
}
