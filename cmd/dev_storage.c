/* cmd/dev_storage.c - see dev_storage.h. */
#include "cmd/dev_storage.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/record.h"
#include "cluster/dev_plan.h"
#include "cluster/drive_classes.h"
#include "cluster/member_text.h"
#include "cluster/members/cluster_members.h"
#include "cluster/policy_fit.h"
#include "cmd/cluster/cluster_classes.h"
#include "cmd/cluster_form.h"
#include "cmd/node/assembly.h"
#include "storage/device/policy.h"

enum { DRIVES_DEFAULT = 6, REPLICATED_3_DRIVES = 3, EC_4_2_DRIVES = 6, EXIT_USAGE = 2 };

struct settling {
    struct cloud *cloud;
    const struct dev_storage *options;
    struct dev_plan kept;
    const char *drive_class[DEV_DRIVES_MAX]; /* By place in the plan; NULL: not given. */
    struct arena arena;
    struct error *err;
};

/* --- Drives --- */

/* Absolute, and without a slash at the end. Links stay, since they may be the stable names. */
static const char *mount_path(struct settling *s, const char *given)
{
    char here[ENV_PATH_MAX] = "";

    if (!given[0] || (given[0] != '/' && !getcwd(here, sizeof here)))
        return NULL;
    char *path = arena_printf(&s->arena, "%s%s%s", here, here[0] ? "/" : "", given);
    if (!path || strlen(path) >= ENV_PATH_MAX || !member_path_good(path))
        return NULL;
    for (size_t size = strlen(path); size > 1 && path[size - 1] == '/'; size--)
        path[size - 1] = '\0';
    return path;
}

static bool is_kept(const struct settling *s, const char *path)
{
    for (uint32_t i = 0; i < s->kept.drive_count; i++)
        if (strcmp(s->kept.drives[i].path, path) == 0)
            return true;
    return false;
}

/* If one of this cloud's drives is mounted at 'path', that is its place from now on. */
WAITS static int follow_drive(struct settling *s, const char *path, bool *ret_found)
{
    uint64_t cluster;
    uint32_t first;
    uint16_t id;

    *ret_found = false;
    if (device_identify(s->cloud->env, path, &cluster, &id) != 0 || cluster != s->cloud->cluster_id)
        return 0;
    int rc = dev_plan_first_id(s->cloud->control, &s->arena, id, &first, s->err);
    for (uint32_t i = 0; i < s->kept.drive_count && rc == 0; i++)
        if (s->kept.drives[i].id == first) {
            s->kept.drives[i].path = path;
            *ret_found = true;
        }
    return rc;
}

/* Drives from 'first_new' on were added by this start, and are as empty as this one. */
static int add_mount(struct settling *s, const char *path, uint32_t first_new)
{
    struct stat own, other;
    int rc = member_check_drive(path, s->err);

    if (rc)
        return rc;
    if (access(path, W_OK | X_OK) != 0 || stat(path, &own) != 0)
        return error_set(s->err, -EACCES, "--drive %.150s: user %u cannot write there", path, geteuid());
    for (uint32_t i = first_new; i < s->kept.drive_count; i++)
        if (stat(s->kept.drives[i].path, &other) == 0 && other.st_dev == own.st_dev &&
            other.st_ino == own.st_ino)
            return error_set(s->err, -EINVAL, "--drive %.150s is listed twice", path);
    return dev_plan_add_drive(&s->kept, &s->arena, path, s->err);
}

WAITS static int take_mounts(struct settling *s)
{
    const struct cli_list *mounts = &s->options->mounts;
    const char *path[CLI_LIST_MAX];
    bool moved[CLI_LIST_MAX] = {0}, again = true;
    uint32_t first_new = s->kept.drive_count;
    int rc = 0;

    if (mounts->count && s->kept.ambiguous)
        return error_set(
            s->err, -E_CONFLICT,
            "--drive: an earlier release may have left conflicting policies in this cloud; use a new one");
    for (uint32_t i = 0; i < mounts->count; i++) {
        path[i] = mount_path(s, mounts->value[i]);
        if (!path[i])
            return error_set(s->err, -EINVAL,
                             "--drive '%.100s': the path is empty or too long, or contains a quote, '#' or a "
                             "control character",
                             mounts->value[i]);
        for (uint32_t j = 0; j < i; j++)
            if (strcmp(path[i], path[j]) == 0)
                return error_set(s->err, -EINVAL, "--drive %.150s is listed twice", path[i]);
    }
    while (again) { /* The path that one drive left may have another now. */
        again = false;
        for (uint32_t i = 0; i < mounts->count && rc == 0; i++)
            if (!moved[i] && !is_kept(s, path[i])) {
                rc = follow_drive(s, path[i], &moved[i]);
                again = again || moved[i];
            }
    }
    for (uint32_t i = 0; i < mounts->count && rc == 0; i++)
        if (!is_kept(s, path[i]))
            rc = add_mount(s, path[i], first_new);
    return rc;
}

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

static int choose_drive_classes(struct settling *s)
{
    const struct cloud_plan *plan = s->cloud->plan;
    const char *paths[DEV_DRIVES_MAX];

    for (uint32_t i = 0; i < plan->device_count; i++)
        paths[i] = plan->devices[i].path;
    return drive_class_options(&s->options->drive_classes, paths, plan->device_count, s->drive_class, s->err);
}

/* The plan has the first drive of each path; those that replaced it have records. */
WAITS static int classify_successors(struct settling *s, struct drive_classes *classes, uint32_t place)
{
    struct control_entry *entries;
    uint64_t revision;
    uint32_t count;
    int rc =
        control_prefix(s->cloud->control, SLICE("cluster/device/"), &s->arena, &entries, &count, &revision);

    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        const Rs__ClusterDevice *drive =
            record_unpack(&s->arena, &rs__cluster_device__descriptor, entries[i].value);

        if (drive && drive->slot == cloud_slot(&s->cloud->plan->devices[place]))
            rc = drive_classes_set(classes, (uint16_t)drive->id, s->drive_class[place]);
    }
    return rc;
}

WAITS static int store_drive_classes(struct settling *s)
{
    struct drive_classes classes;
    int rc = drive_classes_read(s->cloud, &s->arena, &classes, s->err);

    for (uint32_t i = 0; rc == 0 && i < s->cloud->plan->device_count; i++) {
        if (!s->drive_class[i])
            continue;
        rc = drive_classes_set(&classes, s->cloud->plan->devices[i].id, s->drive_class[i]);
        if (rc == 0)
            rc = classify_successors(s, &classes, i);
    }
    return rc ? error_set(s->err, rc, "--drive-class: %s", error_text(rc))
              : drive_classes_write(&classes, s->err);
}

/* --- Policies --- */

static const char *usual_policies(uint32_t drives)
{
    if (drives < REPLICATED_3_DRIVES)
        return "replicated-1";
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
    int rc = policy_parse(name, 0, &policy, s->err);
    if (rc || (rc = policy_check_drives(&policy, s->cloud->plan->device_count, s->err)) != 0)
        return rc;
    if (!policy_is_for_maps(&policy))
        kept->standard = name;
    if (policy_is_listed(kept->policies, name))
        return 0;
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
                         "an earlier release may have left conflicting policies in this cloud, so it cannot "
                         "get another; give --policy one of: %s",
                         all);
    log_warn("cloud.policies_conflict",
             "policies=\"%s\" why=\"an earlier release may have left conflicting policies in this cloud\" "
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
        kept->standard = plan->device_count < REPLICATED_3_DRIVES ? "replicated-1" : "replicated-3";
    }
    int rc = kept->ambiguous ? follow_options(s) : take_policy(s, has_data);
    if (rc == 0)
        rc = cloud_set_policies(plan, kept->policies, kept->standard, s->err);
    if (rc == 0)
        rc = policy_check_drives(&plan->policies[0], plan->device_count, s->err);
    if (rc == 0)
        rc = policy_check_rings(plan, s->err);
    for (uint32_t i = 0; i < s->options->classes.count && rc == 0; i++)
        rc = cloud_add_class(plan, s->options->classes.value[i], s->err);
    return rc;
}

WAITS static int take_options(struct settling *s)
{
    int rc = take_mounts(s);

    task_exclusive();
    if (rc == 0)
        rc = choose_drives(s);
    if (rc == 0)
        rc = choose_drive_classes(s);
    return rc ? rc : choose_policies(s);
}

int dev_storage_settle(struct cloud *cloud, const struct dev_storage *options, struct error *err)
{
    struct settling s = {.cloud = cloud, .options = options, .err = err};

    arena_init(&s.arena, MEMBERS_ARENA);
    int rc = dev_plan_load(cloud->control, &s.arena, &s.kept, err);
    if (rc == 0 && (rc = take_options(&s)) != 0)
        cloud->process->status = EXIT_USAGE;
    if (rc == 0 && !s.kept.ambiguous)
        rc = dev_plan_store(cloud->control, &s.arena, &s.kept, err);
    if (rc == 0 && options->drive_classes.count)
        rc = store_drive_classes(&s);
    arena_done(&s.arena);
    return rc;
}

/* --- The banner --- */

/* Of the drives that are open. */
static uint32_t count_file_systems(const struct cloud *cloud, uint32_t *ret_drives)
{
    uint32_t count = 0;

    *ret_drives = 0;
    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        bool seen = false;

        if (!cloud->drives->device[i])
            continue;
        for (uint32_t j = 0; j < i && cloud->detector->room[i].file_system; j++)
            seen = seen || (cloud->drives->device[j] &&
                            cloud->detector->room[j].file_system == cloud->detector->room[i].file_system);
        count += !seen;
        ++*ret_drives;
    }
    return count;
}

void dev_storage_announce(const struct cloud *cloud)
{
    const struct policy *policy = cloud->plan->policies;
    uint32_t drives, file_systems = count_file_systems(cloud, &drives);

    while (!policy->is_default)
        policy++;
    printf("storage    %s on %u drive%s", policy->name, drives, drives == 1 ? "" : "s");
    if (policy_losses(policy) == 0) {
        printf(": one copy, which is lost with its disk; %s\n",
               file_systems < 3 ? "redundancy takes three disks" : "--policy replicated-3 keeps three");
        return;
    }
    if (file_systems == drives) {
        printf("\n");
        return;
    }
    if (file_systems == 1)
        printf(": %u %s on one disk, which do not survive its loss\n", policy_fragments(policy),
               policy->erasure ? "fragments" : "copies");
    else
        printf(" that share %u disks, so one failed disk may lose data\n", file_systems);
    printf("           with a new --data, give --drive PATH for each disk, or --drives 1 for one copy\n");
}
