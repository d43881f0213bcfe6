/* cluster/drives/cloud_copy.c - DRIVE/control-copy: what leads to the data, kept beside it.
 *
 * Who loses the control store and has no backup has whole drives, and nobody knows what is where. So each drive has a copy of the few records
 * that tell: rings, machines, drives, the cluster's id. No users, no keys, no tokens: drives are thrown away some day. The file is what
 * `ringstack cluster restore` takes (control/dump.h). The data directory has one too, for control nodes without drives.
 *
 * A copy is never replaced by older records. The store is raised to it instead. */
#include <stdio.h>

#include "base/log.h"
#include "cluster/drives/drives.h"
#include "cluster/drives/layout.h"

enum {
    LOOK_MS = 100,                  /* How often changes are looked for, which costs nothing, ... */
    LOOKS = 3000,                   /* ...and after how many looks everything is read. */
    RETRY_LOOKS = 50,
    REST_FACTOR = 2,                /* After a pass, it rests for a multiple of its time. */
    DATA_PLACE = CLOUD_DEVICES_MAX  /* That of the data directory, among the drives'. */
};

static void count_change(struct cloud *cloud, const struct control_entry *entry, bool deleted)
{
    (void)deleted;
    cloud->drives->copies.record_changes += !slice_is(entry->key, "cluster/backup") && !slice_starts(entry->key, SLICE("cluster/token/"));
}

/* Only onto a drive: an empty directory that is mounted in its place has to stay empty, to become one. */
WAITS static int write_copy(struct cloud *cloud, const char *drive, struct slice bytes)
{
    char         path[ENV_PATH_MAX], fresh[ENV_PATH_MAX];
    struct file *file;

    if ((size_t)snprintf(path, sizeof path, "%s/" CLUSTER_COPY_NAME, drive) >= sizeof path ||
        (size_t)snprintf(fresh, sizeof fresh, "%s/" CLUSTER_COPY_NAME ".new", drive) >= sizeof fresh)
        return -ENAMETOOLONG;
    if (drive != cloud->plan->data && !cloud_is_device(cloud->env, drive))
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
    const struct device *device = cloud->drives->device[place];

    return device && device->state == DEVICE_IN_SERVICE;
}

/* Changes with the records of the cluster, with each ring, and when a drive of this node comes into service. */
static uint64_t changes(const struct cloud *cloud)
{
    uint64_t sum = cloud->drives->copies.record_changes;

    for (uint32_t i = 0; i < cloud->rings->index_count; i++)
        sum += ring_epoch(cloud->rings->index[i].ring);
    for (uint32_t i = 0; i < POLICIES_MAX; i++)
        sum += cloud->rings->object[i] ? ring_epoch(cloud->rings->object[i]) : 0;
    for (uint32_t i = 0; i < cloud->plan->device_count; i++)
        sum += (uint64_t)is_own(cloud, i) << 48;
    return sum;
}

static const char *directory_at(const struct cloud *cloud, uint32_t place)
{
    if (place == DATA_PLACE)
        return cloud->plan->data;
    return place < cloud->plan->device_count && is_own(cloud, place) ? cloud->plan->devices[place].path : NULL;
}

/* Tells health of a copy that is newer than the store. 'directory' NULL: there is none. */
WAITS static void note_behind(struct cloud *cloud, const char *directory)
{
    char key[sizeof LAYOUT_BEHIND + 16], file[ENV_PATH_MAX + sizeof CLUSTER_COPY_NAME];

    if (cloud->drives->copies.noted == (directory ? COPY_BEHIND : COPY_LEVEL) || cloud->plan->control || !cloud->plan->storage || cloud->stopping)
        return;
    snprintf(key, sizeof key, LAYOUT_BEHIND "%u", cloud->plan->node_id);
    snprintf(file, sizeof file, "%s/" CLUSTER_COPY_NAME, directory ? directory : "");
    int rc = directory ? control_put(cloud->control, slice_str(key), slice_str(file), NULL) : control_delete(cloud->control, slice_str(key), NULL);
    if (rc == 0 || rc == -ENOENT)
        cloud->drives->copies.noted = directory ? COPY_BEHIND : COPY_LEVEL;
}

/* -EAGAIN: a copy was newer than 'text'. Drives are read only before this process first writes them. */
WAITS static int check_copies(struct cloud *cloud, struct slice text, uint64_t digest, const uint64_t *written)
{
    struct keyset stored = { 0 }, old = { 0 };
    int           rc = keyset_load(&stored, text, NULL);

    for (uint32_t i = 0; rc == 0 && i <= DATA_PLACE; i++) {
        const char *directory = directory_at(cloud, i);

        if (!directory || written[i] == digest || (written[i] && i != DATA_PLACE) || layout_load(cloud->env, directory, &old, NULL) != 0)
            continue;
        if (old.summary.cluster == cloud->cluster_id && layout_ahead(&stored, &old)) {
            rc = cloud->stopping ? -ECANCELED : layout_raise(cloud, directory, &old);
            if (rc == -E_FORBIDDEN)
                note_behind(cloud, directory);
            rc = rc ? rc : -EAGAIN;
        }
        keyset_done(&old);
    }
    keyset_done(&stored);
    return rc;
}

/* Writes it where it is not yet as it should be. */
WAITS static int copy(struct cloud *cloud, uint64_t written[DATA_PLACE + 1])
{
    struct text text = { .limit = LAYOUT_BYTES_MAX };
    uint64_t    digest = 0;
    bool        checked[DATA_PLACE + 1];
    int         rc = layout_read(cloud, &text, &digest);

    for (uint32_t i = 0; i <= DATA_PLACE; i++)
        checked[i] = directory_at(cloud, i) != NULL;
    if (rc == 0)
        rc = check_copies(cloud, text_slice(&text), digest, written);
    for (uint32_t n = 0; rc == 0 && n <= DATA_PLACE; n++) {
        uint32_t    i = n ? n - 1 : DATA_PLACE;   /* First, since a drive may hang. */
        const char *directory = directory_at(cloud, i);

        if (written[i] == digest || !directory || !checked[i])
            continue;
        int failed = write_copy(cloud, directory, text_slice(&text));
        if (failed == 0)
            written[i] = digest;
        else if (failed != -ENODEV && failed != -ECANCELED)
            log_warn("cloud.copy", "path=\"%s\" code=%s", directory, error_name(failed));
    }
    if (rc == 0)
        note_behind(cloud, NULL);
    else if (rc == -E_FORBIDDEN)
        log_error("cloud.copy", "why=\"the control store has older rings or members than this node's drives; see 'ringstack health'\"");
    else if (rc != -EAGAIN && rc != -ECANCELED && rc != -E_CLOSED)
        log_info("cloud.copy", "why=\"the control store can't be read\" code=%s", error_name(rc));
    text_done(&text);
    return rc;
}

WAITS static int copy_if_changed(void *arg)
{
    struct cloud          *cloud = arg;
    struct control_copies *c = &cloud->drives->copies;
    uint64_t               now = changes(cloud);
    int64_t                began = env_now(cloud->env);

    if (now != c->changes_seen || c->looks_left == 0)
        c->looks_left = copy(cloud, c->written) == 0 ? LOOKS : RETRY_LOOKS;
    c->changes_seen = now;
    c->looks_left--;
    int64_t rest = REST_FACTOR * (env_now(cloud->env) - began);
    return LOOK_MS + (int)((rest < NS_PER_S ? rest : NS_PER_S) / NS_PER_MS);
}

int cloud_copy_start(struct cloud *cloud)
{
    if (!cloud->plan->control && !cloud->plan->storage)
        return 0;
    if (cloud->plan->etcd.members && !cloud->plan->etcd_own)   /* For a restore that finds no configuration. */
        cloud_write_file(cloud, LAYOUT_EXTERNAL_NAME, cloud->plan->etcd.members, NULL);
    int rc = cloud_follow((struct following) { .cloud = cloud, .prefix = "cluster/", .take = count_change });
    return rc ? rc : cloud_every(cloud, "control.copy", copy_if_changed, LOOK_MS, RUN_AT_ONCE);
}
