/* admin/backup/recover/kind_control.c - the control store in the table of kinds.
 *
 * The cluster cannot decrypt these backups, and cannot replace its store while it runs. So a verification needs the
 * recovery key, and a restore is left to `ringstack cluster restore`. */
#include <stdio.h>
#include <stdlib.h>

#include "admin/backup/control/control_backups.h"
#include "admin/backup/recover/kinds.h"
#include "proxy/backup/target/client.h"

/* A backup that several places have is listed for the first of them. An empty 'target' stands for the drives. */
WAITS static int list_place(struct cloud *cloud, const char *target, json_t *seen, struct error *err)
{
    struct sealed_dumps list = {0};
    int rc = control_backups_at(cloud, target[0] ? target : NULL, &list, err);

    if (target[0])
        sealed_dumps_set_dates(&list);
    for (uint32_t i = 0; rc == 0 && i < list.count; i++)
        if (!json_object_get(seen, list.item[i].name))
            json_object_set_new(seen, list.item[i].name,
                                json_pack("{s:s, s:I, s:I}", "target", target, "keep_until",
                                          (json_int_t)list.item[i].keep_until, "bytes",
                                          (json_int_t)list.item[i].size));
    free(list.item);
    return rc;
}

static void visit_dump(struct cloud *cloud, const char *name, const json_t *place, backup_visit visit,
                       void *ctx)
{
    const Rs__Target *target = target_find(cloud->services->targets, json_text_of(place, "target"));
    struct sealed_dump dump;

    if (!sealed_dump_parse_name(name, &dump))
        return;
    struct backup_entry entry = {.kind = &backup_kind_control_store,
                                 .source_name = SLICE("control store"),
                                 .project = "",
                                 .target = target ? target->name : "",
                                 .status = "available",
                                 .fail_reason = "",
                                 .taken_at = (int64_t)dump.time_us,
                                 .keep_until = json_number_of(place, "keep_until"),
                                 .bytes = (uint64_t)json_number_of(place, "bytes"),
                                 .admins_only = true};
    snprintf(entry.id, sizeof entry.id, "%s", name);
    snprintf(entry.source_id, sizeof entry.source_id, "%016llx", (unsigned long long)dump.cluster);
    visit(ctx, &entry);
}

WAITS static int list_dumps(struct cloud *cloud, const char *project, backup_visit visit, void *ctx,
                            struct error *err)
{
    const struct targets *targets = cloud->services->targets;
    char name[TARGET_NAME_MAX + 1];
    json_t *seen = json_object();
    int rc = seen ? 0 : -ENOMEM;

    (void)project;
    for (const Rs__Target *t = target_next(targets, NULL); rc == 0 && t; t = target_next(targets, name)) {
        snprintf(name, sizeof name, "%s", t->name);
        rc = t->bucket[0] ? list_place(cloud, name, seen, err) : 0;
    }
    if (rc == 0)
        rc = list_place(cloud, "", seen, err);
    for (void *at = json_object_iter(seen); rc == 0 && at; at = json_object_iter_next(seen, at))
        visit_dump(cloud, json_object_iter_key(at), json_object_iter_value(at), visit, ctx);
    json_decref(seen);
    return rc;
}

struct opening {
    struct recovery_key key;
    struct slice file;
    struct error err;
    int rc;
};

static void open_dump(void *arg)
{
    struct opening *o = arg;
    struct text plain = {.limit = SEALED_DUMP_BYTES_MAX};

    o->rc = sealed_dump_open(&o->key, o->file, &plain, &o->err);
    if (plain.size)
        explicit_bzero(plain.data, plain.size);
    text_done(&plain);
}

WAITS static int verify_dump(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry)
{
    const char *key = rest_str(call, arena_printf(call->arena, SEALED_DUMP_PREFIX "%s", entry->id));
    struct target_client *client = NULL;
    struct opening o = {0};
    struct arena arena;

    if (entry->target[0] == '\0')
        return rest_fail(call, 409, "Only a backup of the control store at a target can be verified.");
    if (recovery_key_parse(slice_str(rest_text(call, "recovery_key")), &o.key, &o.err) != 0)
        return rest_fail(call, 400,
                         "Only the recovery key opens a backup of the control store. Give that key.");
    arena_init(&arena, 2 * (size_t)SEALED_DUMP_BYTES_MAX);
    int rc = target_client_open(cloud->services->targets, cloud->env, rest_str(call, entry->target), &client,
                                &o.err);
    if (rc == 0)
        rc = target_get(client, key, SEALED_DUMP_BYTES_MAX, &arena, &o.file, &o.err);
    if (rc == 0)
        rc = env_work(cloud->env, WORK_CPU, open_dump, &o);
    target_client_free(client);
    recovery_key_wipe(&o.key);
    arena_done(&arena);
    return rc || o.rc ? backup_fail_reading(call, rc ? rc : -E_CORRUPT, &o.err) : 0;
}

WAITS static int refuse_restore(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry,
                                Rs__RecoveryRestore *restore)
{
    (void)cloud, (void)restore;
    return rest_fail(call, 409,
                     "The control store cannot be replaced while the cluster runs. Stop the nodes, and run "
                     "'ringstack cluster restore %s' as root.",
                     entry->id);
}

const struct backup_kind backup_kind_control_store = {
    .name = "control-store",
    .list = list_dumps,
    .verify = verify_dump,
    .restore = refuse_restore,
    .restore_options = "",
    .may_delete = backup_refuse_deletion,
};
