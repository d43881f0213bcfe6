/* admin/backup/protect/protection_quiet.c - which accounts and buckets a scan need not read again.
 *
 * All of this is in memory, and forgetting it only costs reads. */
#include <xxhash.h>

#include "admin/backup/protect/protection_private.h"
#include "cluster/version.h"
#include "control/recovery_key.h"
#include "proxy/object/whereabouts.h"

void protection_poll_shards(struct protection *pr)
{
    if (cluster_at_least(pr->cloud, RELEASE_0_6))
        shard_watch_poll(pr->watch);
}

static uint64_t find_stamp(const json_t *stamps, const char *id)
{
    return (uint64_t)json_integer_value(json_object_get(stamps, id));
}

static void forget_all(struct protection *pr)
{
    json_object_clear(pr->listed);
    json_object_clear(pr->quiet);
}

void protection_note_record(struct protection *pr, const char *key)
{
    const char *buckets = pr->mirror.kinds[PROTECTED_BUCKET].prefix;

    if (key == NULL || slice_starts(slice_str(key), slice_str(pr->mirror.kinds[PLAN].prefix))) {
        forget_all(pr);
        return;
    }
    if (!slice_starts(slice_str(key), slice_str(buckets)))
        return;
    const struct mirror_record *record = mirror_find(&pr->mirror, PROTECTED_BUCKET, key);
    json_object_del(pr->quiet, key + strlen(buckets));
    if (record == NULL ||
        PROTECTED_BUCKET_OF(record)->absent) /* Only a listing finds who needs a new series. */
        json_object_clear(pr->listed);
}

void protection_note_sealer(struct protection *pr, const struct recovery_sealer *sealer)
{
    uint64_t basis = XXH3_64bits_withSeed(sealer->public_key, sizeof sealer->public_key,
                                          (uint64_t)target_rolled_back_at(pr->cloud->services->targets));

    if (basis != pr->scan_basis)
        forget_all(pr);
    pr->scan_basis = basis;
}

static bool has_account_changed(struct protection *pr, const char *project, bool service, struct arena *arena)
{
    struct slice account = protection_account(arena, project, service);
    uint8_t id[SHARD_ID_BYTES];

    return account.size == 0 || !account_shard_id(pr->cloud->services->objects, account, id) ||
           shard_watch_changed(pr->watch, id, find_stamp(pr->listed, project));
}

bool protection_project_is_listed(struct protection *pr, const char *project, struct arena *arena)
{
    const struct mirror_record *record = mirror_get(&pr->mirror, PROTECTED_ACCOUNT, project);

    if (record && PROTECTED_ACCOUNT_OF(record)->failure[0])
        return false;
    return !has_account_changed(pr, project, false, arena) && !has_account_changed(pr, project, true, arena);
}

void protection_note_listing(struct protection *pr, const char *project)
{
    json_object_set_new(pr->listed, project, json_integer((json_int_t)shard_watch_stamp(pr->watch)));
}

void protection_forget_listing(struct protection *pr, const char *project)
{
    json_object_del(pr->listed, project);
}

bool protection_bucket_is_quiet(struct protection *pr, const Rs__ProtectedBucket *b)
{
    return b->container.len == SHARD_ID_BYTES &&
           !shard_watch_changed(pr->watch, b->container.data, find_stamp(pr->quiet, b->id));
}

void protection_note_quiet(struct protection *pr, const char *series, uint64_t stamp)
{
    json_object_set_new(pr->quiet, series, json_integer((json_int_t)stamp));
}
