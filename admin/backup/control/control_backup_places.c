/* admin/backup/control/control_backup_places.c - see control_backups.h: backups on drives and at targets. */
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/json.h"
#include "base/log.h"
#include "admin/backup/control/control_backup_transfer.h"
#include "admin/backup/control/control_backups.h"
#include "admin/handlers.h"
#include "admin/node_ask.h"
#include "admin/services.h"
#include "base/progress.h"
#include "base/resume.h"
#include "base/task_each.h"
#include "cluster/drives/drives.h"
#include "proxy/backup/target/client.h"
#include "proxy/backup/target/keep_until.h"
#include "proxy/backup/target/state.h"
#include "proxy/backup/target/upload.h"

#define PART_SUFFIX ".part"

enum {
    NODES_WITH_BACKUPS = 5,
    DRIVES_AT_ONCE = 16,
    PART_BYTES = 512 * 1024, /* In base 64 it fits the head of a call. */
    CALL_MS = 20000,
    PART_MS = 120000, /* For a part after the first, once the node has shown that it answers. */
    RESTART_S = 90,   /* The other nodes wait so long for one that was interrupted. */
    DRIVE_DAYS = 7,
    TARGET_DAYS = 30,
    UPLOAD_LEFT_S = 86400, /* An older multipart upload belongs to a proxy that has died. */
    DRIVE_BYTES_MAX = 1 << 30,
    PATH_BYTES = ENV_PATH_MAX + sizeof SEALED_DUMP_DIRECTORY + ENV_NAME_MAX + 2
};

/* --- This node's drives. --- */

static const char *own_drive(const struct cloud *cloud, uint32_t place)
{
    const struct device *device = cloud->drives->device[place];

    return device && device->state == DEVICE_IN_SERVICE ? cloud->plan->devices[place].path : NULL;
}

static const char *path_in(char path[PATH_BYTES], const char *drive, const char *name, const char *suffix)
{
    if (snprintf(path, PATH_BYTES, "%s/" SEALED_DUMP_DIRECTORY "%s%s%s", drive, name[0] ? "/" : "", name,
                 suffix) < 0)
        path[0] = '\0';
    return path;
}

int control_backups_in(struct env *env, const char *drive, struct sealed_dumps *list)
{
    struct env_entry *entries = NULL;
    char path[PATH_BYTES];
    uint32_t count = 0;
    int rc = env_list(env, path_in(path, drive, "", ""), &entries, &count);

    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = sealed_dumps_add(list, entries[i].name, entries[i].size);
    free(entries);
    return rc == -ENOENT ? 0 : rc;
}

/* Also removes the parts of backups that were interrupted. */
WAITS static void prune_drive(struct env *env, const char *drive, const struct sealed_dump *latest)
{
    struct sealed_dumps list = {0};
    struct env_entry *entries = NULL;
    char path[PATH_BYTES];
    uint32_t count = 0;
    int rc = env_list(env, path_in(path, drive, "", ""), &entries, &count);

    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        if (strstr(entries[i].name, PART_SUFFIX) && strcmp(entries[i].name, latest->name) < 0)
            env_unlink(env, path_in(path, drive, entries[i].name, ""));
        else
            rc = sealed_dumps_add(&list, entries[i].name, entries[i].size);
    }
    sealed_dumps_expired(&list, latest, DRIVE_DAYS, DRIVE_BYTES_MAX);
    for (uint32_t i = 0; rc == 0 && i < list.count; i++)
        env_unlink(env, path_in(path, drive, list.item[i].name, ""));
    free(list.item);
    free(entries);
}

WAITS static int append(struct env *env, const char *path, uint64_t offset, struct slice bytes)
{
    struct file *file;
    uint64_t size = 0;
    int rc = env_open(env, path, offset ? 0 : FILE_CREATE, &file);

    if (rc)
        return rc;
    rc = offset ? file_size(file, &size) : file_truncate(file, 0);
    if (rc == 0 && size < offset) /* The drive missed a part. */
        rc = -E_CORRUPT;
    if (rc == 0)
        rc = file_write(file, bytes.data, bytes.size, offset);
    if (rc == 0) /* The sender goes on with the next part after a power cut here. */
        rc = file_sync(file);
    file_close(file);
    return rc;
}

WAITS static bool has_file(struct env *env, const char *path)
{
    struct file *file;

    if (env_open(env, path, FILE_READ_ONLY, &file) != 0)
        return false;
    file_close(file);
    return true;
}

WAITS static int write_part(struct env *env, const char *drive, const struct sealed_dump *about,
                            uint64_t offset, struct slice bytes)
{
    char directory[PATH_BYTES], part[PATH_BYTES], path[PATH_BYTES];
    bool last = offset + bytes.size == about->size;

    if (!cloud_is_device(env, drive)) /* An empty directory in its place has to stay empty. */
        return -ENODEV;
    int rc = env_mkdir(env, path_in(directory, drive, "", ""));
    path_in(part, drive, about->name, PART_SUFFIX);
    if (rc == 0)
        rc = append(env, part, offset, bytes);
    if (rc == -ENOENT && last &&
        has_file(env, path_in(path, drive, about->name, ""))) /* The answer was lost. */
        return env_sync_dir(env, directory) ?: env_sync_dir(env, drive);
    if (rc)
        env_unlink(env, part);
    if (rc || !last)
        return rc;
    rc = env_rename(env, part, path_in(path, drive, about->name, ""));
    if (rc == 0)
        rc = env_sync_dir(env, directory);
    if (rc == 0)
        rc = env_sync_dir(env, drive);
    if (rc == 0)
        prune_drive(env, drive, about);
    return rc;
}

struct receiving {
    struct cloud *cloud;
    const struct sealed_dump *about;
    uint64_t offset;
    struct slice bytes;
    bool stored;
    int rc;
    struct error *err;
};

WAITS static void write_to_drive(void *arg, uint32_t place)
{
    struct receiving *r = arg;
    const char *drive = own_drive(r->cloud, place);
    int rc = drive ? write_part(r->cloud->env, drive, r->about, r->offset, r->bytes) : 0;

    r->stored |= drive && rc == 0;
    if (rc)
        r->rc = error_set(r->err, rc, "drive %u: %s", r->cloud->plan->devices[place].id, error_text(rc));
}

int control_backup_receive(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    uint64_t offset = (uint64_t)json_number_of(request, "offset");
    struct sealed_dump about;
    struct slice bytes = SLICE_NONE;
    struct arena arena;

    (void)ret_answer;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    bool good = sealed_dump_parse_name(json_text_of(request, "name"), &about) &&
                about.cluster == cloud->cluster_id &&
                cluster_backup_bytes(&arena, json_object_get(request, "bytes"), &bytes) == 0;
    about.size = (uint64_t)json_number_of(request, "size");
    good = good && about.size <= SEALED_DUMP_BYTES_MAX && offset + bytes.size <= about.size;
    int rc = good ? error_set(err, -E_DEVICE, "node %u has no drive in service", cloud->plan->node_id)
                  : error_set(err, -E_SYNTAX, "this is no part of a backup of this cluster");
    struct receiving r = {cloud, &about, offset, bytes, false, rc, err};
    if (good)
        task_each(cloud->env->sched, "backup.part", cloud->plan->device_count, DRIVES_AT_ONCE, write_to_drive,
                  &r);
    arena_done(&arena);
    return r.stored ? 0 : r.rc;
}

int control_backups_here(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct sealed_dumps list = {0};
    json_t *sizes = json_object();

    (void)request;
    for (uint32_t i = 0; i < cloud->plan->device_count; i++)
        if (own_drive(cloud, i))
            control_backups_in(cloud->env, own_drive(cloud, i), &list);
    for (uint32_t i = 0; i < list.count; i++)
        json_object_set_new(sizes, list.item[i].name, json_integer((json_int_t)list.item[i].size));
    free(list.item);
    *ret_answer = sizes;
    return sizes ? 0 : error_set(err, -ENOMEM, "no memory");
}

/* --- The drives of the cluster. --- */

static bool is_control(const struct cloud *cloud, uint32_t place)
{
    if (cloud->plan->nodes[place].id == cloud->plan->node_id)
        return cloud->plan->control;
    return cloud->detector->view[place].roles & NODE_CONTROL;
}

/* '*io_sent': the bytes that the node has. */
WAITS static int send_to_node(struct cloud *cloud, uint32_t node, const struct sealed_dump *about,
                              struct slice file, size_t *io_sent, struct error *err)
{
    char *text = malloc(BASE64_SIZE((size_t)PART_BYTES));
    int rc = text ? 0 : error_set(err, -ENOMEM, "no memory");

    for (size_t offset = *io_sent; rc == 0 && offset < file.size; offset += PART_BYTES) {
        size_t size = file.size - offset < PART_BYTES ? file.size - offset : PART_BYTES;
        json_t *answer = NULL;
        json_t *request =
            json_pack("{s:s, s:I, s:I, s:s%}", "name", about->name, "size", (json_int_t)file.size, "offset",
                      (json_int_t)offset, "bytes", text, base64_encode(text, file.data + offset, size));

        int64_t until = 0;
        do
            rc = request ? node_ask(cloud, node, "store-backup", offset ? PART_MS : CALL_MS, request, &answer,
                                    err)
                         : error_set(err, -ENOMEM, "no memory");
        while (offset > 0 && !cloud->stopping && resume_await_retry(cloud->env, rc, RESTART_S, &until));
        json_decref(request);
        json_decref(answer);
        progress_add_bytes(rc ? 0 : size);
        if (!resume_is_interruption(rc))
            *io_sent = rc ? 0 : offset + size;
    }
    free(text);
    return rc;
}

/* Of the interrupted transfers, the one that got furthest. */
struct partial {
    uint32_t node;
    size_t sent;
    int failure;
};

/* Control nodes come first, since a restore runs there. */
WAITS static int send_to_nodes(struct cloud *cloud, const struct sealed_dump *about, struct slice file,
                               struct partial *best, struct error *err)
{
    int rc = error_set(err, -E_UNAVAILABLE, "no node has drives");
    uint32_t stored = 0;

    for (int control = 1; control >= 0; control--) {
        for (uint32_t i = 0; i < cloud->plan->node_count && stored < NODES_WITH_BACKUPS; i++) {
            uint32_t node = cloud->plan->nodes[i].id;

            if (!readiness_has_drives(cloud->plan, cloud->plan->nodes[i].id) ||
                is_control(cloud, i) != control)
                continue;
            size_t sent = node == best->node ? best->sent : 0;
            rc = send_to_node(cloud, node, about, file, &sent, err);
            if (rc && (node == best->node || sent > best->sent))
                *best = (struct partial){node, sent, rc};
            if (rc == -ECANCELED)
                return rc;
            if (rc)
                log_info("control.backup_skipped", "node=%u why=\"%s\"", node, err->text);
            stored += rc == 0;
        }
    }
    return stored ? 0 : rc;
}

/* Waits for the end of an outage only while no node takes the backup. */
WAITS static int store_on_drives(struct cloud *cloud, const struct sealed_dump *about, struct slice file,
                                 struct error *err)
{
    struct partial best = {0};
    int64_t until = 0;
    size_t furthest = 0;
    int rc;

    do {
        rc = send_to_nodes(cloud, about, file, &best, err);
        if (best.sent > furthest) {
            furthest = best.sent;
            until = 0;
        }
    } while (rc && rc != -ECANCELED && best.sent > 0 && !cloud->stopping &&
             resume_await_retry(cloud->env, best.failure, RESUME_PATIENCE_S, &until));
    return rc;
}

WAITS static int list_drives(struct cloud *cloud, struct sealed_dumps *list, struct error *err)
{
    int rc = 0;

    for (uint32_t i = 0; rc == 0 && i < cloud->plan->node_count; i++) {
        json_t *request = json_object(), *sizes = NULL;

        if (readiness_has_drives(cloud->plan, cloud->plan->nodes[i].id))
            node_ask(cloud, cloud->plan->nodes[i].id, "backups", CALL_MS, request, &sizes, err);
        for (void *at = json_object_iter(sizes); rc == 0 && at; at = json_object_iter_next(sizes, at))
            rc = sealed_dumps_add(list, json_object_iter_key(at),
                                  (uint64_t)json_integer_value(json_object_iter_value(at)));
        json_decref(request);
        json_decref(sizes);
    }
    return rc ? error_set(err, rc, "%s", error_text(rc)) : 0;
}

/* --- Targets. --- */

static int take_listed(void *ctx, const struct target_entry *entry, struct error *err)
{
    bool ours = slice_starts(slice_str(entry->key), SLICE(SEALED_DUMP_PREFIX));
    int rc = ours ? sealed_dumps_add(ctx, entry->key + strlen(SEALED_DUMP_PREFIX), entry->size) : 0;

    return rc ? error_set(err, rc, "the target has too many backups") : 0;
}

int control_backups_of(struct target_client *client, struct sealed_dumps *list, struct error *err)
{
    int rc = target_list(client, SEALED_DUMP_PREFIX, false, take_listed, list, err);

    sealed_dumps_set_dates(list);
    return rc;
}

/* A target may refuse to list or delete, for example under Object Lock. The backup is good all the same. */
WAITS static int store_at_target(struct cloud *cloud, const char *target, struct target_client *client,
                                 const struct sealed_dump *about, struct slice file, struct error *err)
{
    char key[sizeof SEALED_DUMP_PREFIX + SEALED_DUMP_NAME_MAX];
    struct sealed_dumps list = {0};

    snprintf(key, sizeof key, SEALED_DUMP_PREFIX "%s", about->name);
    int rc = control_backup_transfer(cloud, target, key, file, err);
    if (rc)
        return rc;
    if (file.size > TARGET_PART_BYTES)
        target_abort_old_uploads(client, SEALED_DUMP_PREFIX,
                                 (uint64_t)(env_wall(cloud->env) - UPLOAD_LEFT_S * NS_PER_S) / NS_PER_US);
    rc = control_backups_of(client, &list, err);
    sealed_dumps_expired(&list, about, TARGET_DAYS, UINT64_MAX);
    for (uint32_t i = 0; rc == 0 && i < list.count; i++) {
        if (!keep_until_has_passed(cloud->env, list.item[i].keep_until))
            continue;
        snprintf(key, sizeof key, SEALED_DUMP_PREFIX "%s", list.item[i].name);
        rc = target_delete(client, key, err);
    }
    if (rc)
        log_info("control.backups_not_pruned", "why=\"%s\"", err->text);
    free(list.item);
    return 0;
}

int control_backup_store(struct cloud *cloud, const char *target, const struct sealed_dump *about,
                         struct slice file, struct error *err)
{
    struct target_client *client = NULL;

    if (!target)
        return store_on_drives(cloud, about, file, err);
    /* A restore takes the newest backup, which must not be that of a cloud that was replaced, or a rehearsal's. */
    int rc = target_own(cloud->services->targets, target, TARGET_TAKE_NEVER, err);
    if (rc && rc != -ENOENT)
        return rc;
    *err = (struct error){0};
    rc = target_client_open(cloud->services->targets, cloud->env, target, &client, err);
    if (rc == 0)
        rc = store_at_target(cloud, target, client, about, file, err);
    target_client_free(client);
    return rc;
}

int control_backups_at(struct cloud *cloud, const char *target, struct sealed_dumps *list, struct error *err)
{
    struct target_client *client = NULL;

    if (!target)
        return list_drives(cloud, list, err);
    int rc = target_client_open(cloud->services->targets, cloud->env, target, &client, err);
    if (rc == 0)
        rc = control_backups_of(client, list, err);
    target_client_free(client);
    return rc;
}
