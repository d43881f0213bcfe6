/* storage/device/kv.c - the calls of storage/device/kv.h, handed to the backend after checking what they promise. */
#include "storage/device/kv.h"

#include <stdlib.h>

#include <assert.h>
#include <string.h>

#include "base/counter.h"

COUNTER(kv_scans, "Scans of one range of an index.");

WAITS int kv_open(const struct kv_backend *backend, struct env *env, const char *path,
                  const struct kv_options *options, struct kv **ret_kv, struct error *err)
{
    static const struct kv_options defaults;
    struct kv *kv;
    int        rc;

    rc = backend->open(env, path, options ? options : &defaults, &kv, err);
    if (rc)
        return rc;
    kv->backend = backend;
    kv->env = env;
    *ret_kv = kv;
    return 0;
}

WAITS void kv_close(struct kv *kv)
{
    if (kv)
        kv->backend->close(kv);
}

WAITS int kv_get(struct kv *kv, struct slice key, struct arena *arena, struct slice *ret_value)
{
    if (key.size == 0 || key.size > KV_KEY_MAX)
        return -E_LIMIT;
    return kv->backend->get(kv, key, arena, ret_value);
}

WAITS int kv_read(struct kv *kv, const struct slice *key, uint32_t count, struct arena *arena, struct slice *ret_value)
{
    assert(count == 1 || count == 2);
    for (uint32_t i = 0; i < count; i++) {
        if (key[i].size == 0 || key[i].size > KV_KEY_MAX)
            return -E_LIMIT;
        ret_value[i] = SLICE_NONE;
    }
    if (kv->backend->read)
        return kv->backend->read(kv, key, count, arena, ret_value);
    int rc = kv->backend->get(kv, key[0], arena, &ret_value[0]);
    if (rc || count == 1)
        return rc;
    rc = kv->backend->get(kv, key[1], arena, &ret_value[1]);
    return rc == -ENOENT ? 0 : rc;
}

WAITS int kv_write(struct kv *kv, struct kv_batch *batch)
{
    int rc;

    if (kv_batch_count(batch) == 0)
        return 0;
    rc = kv->backend->write(kv, batch);
    if (rc == 0)
        kv_batch_clear(batch);
    return rc;
}

WAITS int kv_scan(struct kv *kv, struct slice from, struct slice to, bool reverse, kv_visit visit, void *arg)
{
    if (to.size && slice_compare(from, to) >= 0)
        return 0;
    counter_inc(kv_scans);
    return kv->backend->scan(kv, from, to, reverse, visit, arg);
}

/* The first key behind all that begin with the prefix; empty: there is none. */
static struct slice prefix_end(struct slice prefix, uint8_t end[KV_PREFIX_MAX])
{
    memcpy(end, prefix.data, prefix.size);
    while (prefix.size > 0 && ++end[prefix.size - 1] == 0)
        prefix.size--;
    return slice_of(end, prefix.size);
}

WAITS int kv_scan_ranges(struct kv *kv, const struct kv_range *range, uint32_t count, kv_visit visit)
{
    int rc = 0;

    if (kv->backend->scan_ranges)
        return count ? kv->backend->scan_ranges(kv, range, count, visit) : 0;
    for (uint32_t i = 0; i < count && rc == 0; i++)
        rc = kv_scan(kv, range[i].from, range[i].to, false, visit, range[i].arg);
    return rc;
}

WAITS int kv_scan_each(struct kv *kv, const struct slice *prefix, uint32_t count, kv_visit visit, void *arg)
{
    for (uint32_t i = 0; i < count; i++)
        if (prefix[i].size == 0 || prefix[i].size > KV_PREFIX_MAX)
            return -E_LIMIT;
    if (count == 0)
        return 0;
    struct kv_range *range = calloc(count, sizeof *range + KV_PREFIX_MAX);
    if (!range)
        return -ENOMEM;
    uint8_t *ends = (uint8_t *)(range + count);
    for (size_t i = 0; i < count; i++)
        range[i] = (struct kv_range) { prefix[i], prefix_end(prefix[i], ends + i * KV_PREFIX_MAX), arg };
    int rc = kv_scan_ranges(kv, range, count, visit);
    free(range);
    return rc;
}

WAITS int kv_flush(struct kv *kv)
{
    return kv->backend->flush(kv);
}

WAITS int kv_reclaim(struct kv *kv, bool urgent, uint64_t free_bytes)
{
    return kv->backend->reclaim ? kv->backend->reclaim(kv, urgent, free_bytes) : 0;
}

WAITS void kv_warm(struct kv *kv, uint64_t bytes)
{
    if (kv->backend->warm)
        kv->backend->warm(kv, bytes);
}

WAITS void kv_stop(struct kv *kv)
{
    if (kv && kv->backend->stop)
        kv->backend->stop(kv);
}
