/* admin/rehearsal.c - see rehearsal.h. */
#include "admin/rehearsal.h"

#include "admin/settings.h"
#include "base/log.h"
#include "base/record.h"
#include "cluster/members/cluster_members.h"
#include "cluster/version.h"
#include "proxy/backup/target/state.h"

int rehearsal_read(struct cloud *cloud, bool *ret_is, struct error *err)
{
    struct control_entry entry;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(cloud->control, SLICE(TARGET_RESTORE_KEY), &arena, &entry);
    const Rs__TargetRestore *last = rc ? NULL : RECORD_UNPACK(&arena, rs__target_restore, entry.value);
    if (rc == 0 && !last)
        rc = -E_CORRUPT;
    *ret_is = last && last->rehearsal;
    arena_done(&arena);
    /* A control node of 0.5 shows the record to proxies alone. */
    if (rc == -ENOENT || (rc == -E_FORBIDDEN && !cluster_at_least(cloud, RELEASE_0_6)))
        return 0;
    return rc ? cloud_store_error(err, rc) : 0;
}

int rehearsal_refuse(struct cloud *cloud, const char *what, struct error *err)
{
    bool is = false;
    int rc = rehearsal_read(cloud, &is, err);

    return is ? error_set(err, -E_CONFLICT, "this cloud is a rehearsal, and %s", what) : rc;
}

WAITS static int clear_address(struct cloud *cloud, struct arena *arena, struct error *err)
{
    struct stored_settings settings;
    int rc = stored_settings_load(cloud, arena, &settings, err);

    if (rc || !settings.record->public_address[0])
        return rc;
    log_info("cloud.public_address", "address=%s why=\"a rehearsal has none, so it is removed\"",
             settings.record->public_address);
    settings.record->public_address = "";
    return stored_settings_save(cloud, &settings, arena, err);
}

int rehearsal_drop_public_address(struct cloud *cloud, struct error *err)
{
    struct arena arena;
    bool is = false;

    if (!cloud->plan->proxy || !cloud->address->ip[0])
        return 0;
    int rc = rehearsal_read(cloud, &is, err);
    if (rc || !is)
        return rc;
    arena_init(&arena, MEMBERS_ARENA);
    rc = -E_CONFLICT;
    for (int tries = 0; rc == -E_CONFLICT && tries < MEMBERS_TRIES; tries++)
        rc = clear_address(cloud, &arena, err);
    arena_done(&arena);
    if (rc)
        return rc;
    task_exclusive();
    cloud->address->ip[0] = '\0'; /* The watch may tell of it only after the services have started. */
    return 0;
}
