/* cluster/drives/cloud_copy.c - DRIVE/control-copy: what leads to the data, kept beside it.
 *
 * Who loses the control store and has no backup has whole drives, and nobody knows what is where. So each drive has a copy of the few records
 * that tell: rings, machines, drives, the cluster's id. No users, no keys, no tokens: drives are thrown away some day. The file is what
 * `ringstack cluster restore` takes (control/dump.h). */
#include <stdio.h>

#include "base/log.h"
#include "base/version.h"
#include "cluster/drive_classes.h"
#include "cluster/drives/drives.h"
#include "control/dump.h"
#include "control/large_value.h"

enum {
    LOOK_MS = 1000,                 /* How often the rings are looked at, which costs nothing, ... */
    LOOKS = 300,                    /* ...and after how many looks everything is read. */
    COPY_BYTES_MAX = 512 * 1024 * 1024
};

/* Grows with each change of a ring, and when data begins to leave a policy. */
static uint64_t ring_epochs(const struct cloud *cloud)
{
    uint64_t sum = 0;

    for (uint32_t i = 0; i < cloud->index_rings; i++)
        sum += ring_epoch(cloud->index_ring[i].ring);
    for (uint32_t i = 0; i < POLICIES_MAX; i++)
        sum += cloud->object_ring[i] ? ring_epoch(cloud->object_ring[i]) : 0;
    for (uint32_t i = 0; i < cloud->plan->policy_count; i++)
        sum += cloud->plan->policies[i].successor != NULL;
    return sum;
}

/* Only onto a drive: an empty directory that is mounted in its place has to stay empty, to become one. */
WAITS static int write_copy(struct cloud *cloud, const char *drive, struct slice bytes)
{
    char         path[ENV_PATH_MAX], fresh[ENV_PATH_MAX];
    struct file *file;

    if ((size_t)snprintf(path, sizeof path, "%s/" CLUSTER_COPY_NAME, drive) >= sizeof path ||
        (size_t)snprintf(fresh, sizeof fresh, "%s/" CLUSTER_COPY_NAME ".new", drive) >= sizeof fresh)
        return -ENAMETOOLONG;
    if (!cloud_is_device(cloud->env, drive))
        return -ENODEV;
    int rc = env_open(cloud->env, fresh, FILE_CREATE, &file);
    if (rc)
        return rc;
    rc = file_truncate(file, 0);
    if (rc == 0)
        rc = file_write(file, bytes.data, bytes.size, 0);
    if (rc == 0)
        rc = file_sync(file);
    file_close(file);
    if (rc == 0)
        rc = env_rename(cloud->env, fresh, path);
    return rc ? rc : env_sync_dir(cloud->env, drive);
}

static bool is_own(const struct cloud *cloud, uint32_t place)
{
    const struct device *device = cloud->device[place];

    return device && device->state == DEVICE_IN_SERVICE;
}

/* Raises '*ret' to the revision at which a ring, or a builder, last changed. */
WAITS static int rings_revision(struct cloud *cloud, struct slice prefix, uint64_t *ret)
{
    struct control_entry *rings;
    struct arena          arena;
    uint64_t              revision;
    uint32_t              count = 0;

    arena_init(&arena, COPY_BYTES_MAX);
    int rc = control_prefix(cloud->control, prefix, &arena, &rings, &count, &revision);
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        *ret = rings[i].mod_revision > *ret ? rings[i].mod_revision : *ret;
    arena_done(&arena);
    return rc;
}

/* -EAGAIN: a ring changed meanwhile, so its manifest and its pieces may not belong together. */
WAITS static int read_copy(struct cloud *cloud, struct text *text, uint64_t *ret_digest)
{
    uint64_t before = 0, after = 0;
    bool     builders;   /* Only they have the weights of the drives that a class keeps out of a ring. */
    int      rc = cloud_classes_matter(cloud, &builders, NULL);

    const char *const prefixes[] = { "cluster/", "device/", "ring/", (LARGE_VALUE_PIECES "ring/"), DRIVE_CLASSES_KEY,
                                     builders ? "ring-builder/" : NULL, (LARGE_VALUE_PIECES "ring-builder/"), NULL };
    if (rc == 0)
        rc = rings_revision(cloud, SLICE("ring/"), &before);
    if (rc == 0 && builders)
        rc = rings_revision(cloud, SLICE("ring-builder/"), &before);
    if (rc == 0)
        rc = dump_prefixes(cloud->control, prefixes, "cluster/token/", cloud->cluster_id, RINGSTACK_VERSION, text, ret_digest);
    if (rc == 0)
        rc = rings_revision(cloud, SLICE("ring/"), &after);
    if (rc == 0 && builders)
        rc = rings_revision(cloud, SLICE("ring-builder/"), &after);
    return rc == 0 && before != after ? -EAGAIN : rc;
}

/* Writes it where it is not yet as it should be. */
WAITS static void copy(struct cloud *cloud, uint64_t written[CLOUD_DEVICES_MAX])
{
    struct text text = { .limit = COPY_BYTES_MAX };
    uint64_t    digest = 0;
    int         rc = read_copy(cloud, &text, &digest);

    for (uint32_t i = 0; rc == 0 && i < cloud->plan->device_count; i++) {
        if (written[i] == digest || !is_own(cloud, i))
            continue;
        int failed = write_copy(cloud, cloud->plan->devices[i].path, text_slice(&text));
        if (failed == 0)
            written[i] = digest;
        else if (failed != -ENODEV && failed != -ECANCELED)
            log_warn("cloud.copy", "device=%u code=%s", cloud->plan->devices[i].id, error_name(failed));
    }
    if (rc && rc != -EAGAIN && rc != -ECANCELED && rc != -E_CLOSED)
        log_info("cloud.copy", "why=\"the control store can't be read\" code=%s", error_name(rc));
    text_done(&text);
}

WAITS static void copy_task(void *arg)
{
    struct cloud *cloud = arg;
    uint64_t     *written = calloc(CLOUD_DEVICES_MAX, sizeof *written);
    uint64_t      seen = UINT64_MAX;

    for (uint32_t look = 0; written && !cloud->stopping; look++) {
        uint64_t now = ring_epochs(cloud);
        if (now != seen || look % LOOKS == 0)
            copy(cloud, written);
        seen = now;
        if (task_sleep(LOOK_MS * NS_PER_MS) != 0)
            break;
    }
    free(written);
}

int cloud_copy_start(struct cloud *cloud)
{
    for (uint32_t i = 0; i < cloud->plan->device_count; i++)
        if (cloud->plan->devices[i].node == cloud->plan->node_id)
            return env_spawn(cloud->env, "control.copy", copy_task, cloud);
    return 0;
}
