/* cmd/dev_storage.c - see dev_storage.h. */
#include "cmd/dev_storage.h"

#include <string.h>

#include "base/log.h"
#include "cluster/dev_plan.h"
#include "cluster/members/cluster_members.h"
#include "cluster/policy_fit.h"

enum { DRIVES_DEFAULT = 6, EC_4_2_DRIVES = 6, EXIT_USAGE = 2 };

struct settling {
    struct cloud *cloud;
    const struct dev_storage *options;
    struct dev_plan kept;
    struct arena arena;
    struct error *err;
};

/* --- Drives --- */

/* A lower --drives than before leaves the last ones out of this start only. */
static int choose_drives(struct settling *s)
{
    struct cloud_plan *plan = s->cloud->growing;
    uint64_t count = s->options->drives ? s->options->drives : s->kept.drive_count;

    if (count == 0)
        count = DRIVES_DEFAULT;
    while (s->kept.drive_count < count) {
        int rc = dev_plan_add_drive(&s->kept, &s->arena, NULL, s->err);
        if (rc)
            return rc;
    }
    for (const struct dev_drive *drive = s->kept.drives; drive < s->kept.drives + count; drive++) {
        const char *path = dev_drive_path(drive, plan->data, &s->arena);

        path = path ? arena_str(&s->cloud->arena, slice_str(path)) : NULL;
        if (!path)
            return error_set(s->err, -ENOMEM, "no memory");
        plan->devices[plan->device_count++] = (struct cloud_device){.id = drive->id,
                                                                    .node = plan->node_id,
                                                                    .region = 1,
                                                                    .zone = 1,
                                                                    .weight = MEMBER_WEIGHT,
                                                                    .host = "127.0.0.1",
                                                                    .path = path};
    }
    return 0;
}

/* --- Policies --- */

static const char *usual_policies(uint32_t drives)
{
    return drives < EC_4_2_DRIVES ? "replicated-3" : "replicated-3 ec-4-2";
}

/* Makes --policy the default, and appends it if it is new. In a cloud that has data it comes after
 * POLICIES_ADDED, so that accounts and volumes stay where they are. */
static int take_policy(struct settling *s, bool has_data)
{
    struct dev_plan *kept = &s->kept;
    const char *name = s->options->policy;
    struct policy policy;

    if (!name)
        return 0;
    kept->standard = name;
    if (policy_is_listed(kept->policies, name))
        return 0;
    int rc = policy_parse(name, 0, &policy, s->err);
    if (rc || (rc = policy_check_drives(&policy, s->cloud->plan->device_count, s->err)) != 0)
        return rc;
    bool mark = has_data && !policy_is_listed(kept->policies, POLICIES_ADDED);
    kept->policies = arena_printf(&s->arena, "%s%s %s", kept->policies, mark ? " " POLICIES_ADDED : "", name);
    return kept->policies ? 0 : error_set(s->err, -ENOMEM, "no memory");
}

/* Any one list would hide some of the data for good, so the options decide, as they did when it was stored. */
static int follow_options(struct settling *s)
{
    const char *all = s->kept.policies, *name = s->options->policy;

    if (name && !policy_is_listed(all, name))
        return error_set(s->err, -E_CONFLICT,
                         "an earlier release ran this data directory with conflicting policies, so it cannot "
                         "get another; give --policy one of: %s",
                         all);
    log_warn("cloud.policies_conflict",
             "policies=\"%s\" why=\"an earlier release ran this data directory with conflicting policies\" "
             "fix=\"to reach a bucket, start with the --policy and --drives that it was created under\"",
             all);
    s->kept.policies =
        policy_is_listed(all, "ec-4-2") ? usual_policies(s->cloud->plan->device_count) : "replicated-3";
    return take_policy(s, false);
}

static int choose_policies(struct settling *s)
{
    struct cloud_plan *plan = s->cloud->growing;
    struct dev_plan *kept = &s->kept;
    bool has_data = kept->policies != NULL;

    if (!has_data) {
        kept->policies = usual_policies(plan->device_count);
        kept->standard = "replicated-3";
    }
    int rc = kept->ambiguous ? follow_options(s) : take_policy(s, has_data);
    if (rc == 0)
        rc = cloud_set_policies(plan, kept->policies, kept->standard, s->err);
    if (rc == 0)
        rc = policy_check_rings(plan, s->err);
    for (uint32_t i = 0; i < s->options->classes.count && rc == 0; i++)
        rc = cloud_add_class(plan, s->options->classes.value[i], s->err);
    return rc;
}

int dev_storage_settle(struct cloud *cloud, const struct dev_storage *options, struct error *err)
{
    struct settling s = {.cloud = cloud, .options = options, .err = err};

    arena_init(&s.arena, MEMBERS_ARENA);
    int rc = dev_plan_load(cloud->control, &s.arena, &s.kept, err);
    task_exclusive();
    if (rc == 0 && ((rc = choose_drives(&s)) != 0 || (rc = choose_policies(&s)) != 0))
        cloud->status = EXIT_USAGE;
    if (rc == 0 && !s.kept.ambiguous)
        rc = dev_plan_store(cloud->control, &s.arena, &s.kept, err);
    arena_done(&s.arena);
    return rc;
}
