/* admin/activity/archive.c - entries at the protection target (docs/formats/activity.md).
 *
 * An object's name has its keep-until date, so no later setting shortens it. Object Lock is extended to that date. */
#include <stdio.h>
#include <stdlib.h>

#include "admin/activity/private.h"
#include "admin/activity/send.h"
#include "admin/activity/settings.h"
#include "base/attention.h"
#include "control/recovery_key.h"
#include "proxy/aws/xml.h"
#include "proxy/backup/target/keep_until.h"
#include "proxy/backup/target/lock.h"
#include "proxy/backup/target/state.h"

#define PREFIX "activity/"
#define DAY_US (ACTIVITY_DAY_S * UINT64_C(1000000))

enum { DATE_CHARS = 10, KEY_BYTES = 128 };

/* A rehearsal, or a cloud that was replaced, must neither add to the owner's log nor delete from it. */
WAITS static int open_own(struct cloud *cloud, const char *target, struct target_client **ret_client,
                          struct error *err)
{
    int rc = target_own(cloud->services->targets, target, TARGET_TAKE_NEVER, err);

    return rc ? rc : target_client_open(cloud->services->targets, cloud->env, target, ret_client, err);
}

static int seal_entries(const struct recovery_sealer *sealer, const json_t *entries, struct text *sealed)
{
    struct text lines = {.limit = sealed->limit};

    for (size_t i = 0; i < json_array_size(entries); i++) {
        char *line = json_dumps(json_array_get(entries, i), ACTIVITY_LINE_FLAGS);

        lines.failed |= !line;
        text_add(&lines, slice_str(line));
        text_lit(&lines, "\n");
        free(line);
    }
    char *out = lines.failed ? NULL : text_extend(sealed, lines.size + RECOVERY_SEAL_BYTES);
    int rc = out ? recovery_seal(sealer, SLICE(ACTIVITY_ARCHIVE_CONTEXT), text_slice(&lines), (uint8_t *)out)
                 : -ENOMEM;
    text_done(&lines);
    return rc;
}

/* As with backups, the bucket's default retention says whether objects are locked, and in which mode. A target that
 * refuses the extension still gets the next entries. */
WAITS static int extend_lock(struct cloud *cloud, const char *target, const char *key, uint64_t until_us,
                             uint64_t span_us, struct error *err)
{
    struct target_pool *pool = target_pool_new(cloud->services->targets, cloud->env, target);
    struct retention lock = {0};
    struct arena arena;

    arena_init(&arena, XML_ARENA_BYTES);
    int rc = pool ? target_retention_read(pool, slice_str(key), &arena, &lock, err) : -ENOMEM;
    /* A lock cannot be taken back, so a clock that is ahead of the target's must not lengthen it. */
    if (lock.written_us && lock.written_us + span_us < until_us)
        until_us = lock.written_us + span_us;
    if (rc == 0 && lock.until_us)
        rc = target_retention_extend(pool, slice_str(key), (struct retention){until_us, lock.compliance, 0},
                                     &arena, err);
    arena_done(&arena);
    target_pool_free(pool);
    if (rc && rc != -E_FORBIDDEN && rc != -E_SYNTAX)
        return rc;
    attention_note(ATTENTION_ACTIVITY_UNLOCKED, "", rc, err->text);
    return 0;
}

int activity_archive(struct cloud *cloud, const char *target, const json_t *entries, struct error *err)
{
    struct text sealed = {.limit = 8 * (size_t)ACTIVITY_BATCH_BYTES};
    char date[TIME_ISO_MAX], key[KEY_BYTES];
    struct target_client *client = NULL;
    struct recovery_sealer sealer;
    int64_t days = 0;
    int rc = recovery_sealer_load(cloud->control, &sealer);

    if (rc == -ENOENT)
        return error_set(err, rc, "the cluster has no recovery key");
    if (rc == 0)
        rc = activity_keep_days(cloud, &days);
    if (rc == 0)
        rc = seal_entries(&sealer, entries, &sealed);
    /* The date stands for the beginning of its day. With the count, a batch never replaces a longer one. */
    uint64_t span_us = (uint64_t)(days + 1) * DAY_US;
    uint64_t until_us = (uint64_t)(env_wall(cloud->env) / NS_PER_US) / DAY_US * DAY_US + span_us;
    time_iso(until_us, date);
    snprintf(key, sizeof key, PREFIX "%.*s/%.*s-%zu", DATE_CHARS, date, ACTIVITY_ID_CHARS,
             json_text_of(json_array_get(entries, 0), "id"), json_array_size(entries));
    if (rc == 0)
        rc = open_own(cloud, target, &client, err);
    if (rc == 0)
        rc = target_put(client, key, text_slice(&sealed), err);
    if (rc == 0)
        rc = target_confirm(client, key, sealed.size, err);
    target_client_free(client);
    text_done(&sealed);
    return rc ? rc : extend_lock(cloud, target, key, until_us, span_us, err);
}

struct pruning {
    struct env *env;
    struct target_client *client;
};

WAITS static int delete_object(void *client, const struct target_entry *entry, struct error *err)
{
    return target_delete(client, entry->key, err);
}

WAITS static int prune_day(void *arg, const struct target_entry *entry, struct error *err)
{
    const struct pruning *p = arg;
    uint64_t until;

    if (!entry->is_prefix || strlen(entry->key) != strlen(PREFIX) + DATE_CHARS + 1 ||
        !slice_starts(slice_str(entry->key), SLICE(PREFIX)) ||
        !time_parse(slice_of(entry->key + strlen(PREFIX), DATE_CHARS), &until) ||
        !keep_until_has_passed(p->env, (int64_t)until))
        return 0;
    return target_list(p->client, entry->key, false, delete_object, p->client, err);
}

int activity_archive_prune(struct cloud *cloud, const char *target, struct error *err)
{
    struct pruning p = {.env = cloud->env};
    int rc = open_own(cloud, target, &p.client, err);

    if (rc == 0)
        rc = target_list(p.client, PREFIX, true, prune_day, &p, err);
    target_client_free(p.client);
    return rc;
}
