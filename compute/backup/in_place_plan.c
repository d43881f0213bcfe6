/* Which disks a restore in place overwrites, and whether it may begin. */
#include "base/text.h"
#include "compute/backup/private.h"

bool in_place_overwrites(const Rs__RecoveryRestore *restore, const char *disk_id)
{
    return texts_have(restore->disk_ids, restore->n_disk_ids, disk_id);
}

static int add_volume(struct rest_call *call, const Rs__RecoveryPart *part, const char *id,
                      Rs__RecoveryRestore *restore)
{
    struct cinder_volume volume;
    int rc = cinder_volume_get(recovery_of(call)->nova->options.cinder, id, call->arena, &volume);

    if (rc == -ENOENT || (rc == 0 && !text_is(volume.project, restore->project_id)))
        return rest_fail(call, 409, "The project no longer has volume %s. Restore the point as a new one.",
                         id);
    if (rc)
        return rest_no_memory(call);
    if (volume.size < part->size)
        return rest_fail(call, 409, "Volume %s is smaller than the saved disk.", id);
    restore->volume_ids[restore->n_volume_ids++] = (char *)volume.id;
    return 0;
}

/* A server's own disk gets a new ID when the server is rebuilt or unshelved, and keeps its device name. */
static const Rs__NovaDisk *disk_for(const Rs__NovaServer *s, const Rs__RecoveryPart *part)
{
    for (size_t i = 0; i < s->n_disks; i++)
        if (text_is(s->disks[i]->disk_id, part->disk_id))
            return s->disks[i];
    for (size_t i = 0; part->own && i < s->n_disks; i++)
        if (text_is(s->disks[i]->device, part->device) &&
            (s->disks[i] == server_root(s) || text_is(s->disks[i]->kind, "ephemeral")))
            return s->disks[i];
    return NULL;
}

/* The first property of the virtual machine that 'a' has, and 'b' lacks or has another value of. NULL: none. */
static const char *hardware_missing(const Rs__NovaServer *a, const Rs__NovaServer *b)
{
    for (size_t i = 0; i < a->n_image_properties; i++) {
        const Rs__RestPair *pair = a->image_properties[i];
        const char *other = rest_pair(b->image_properties, b->n_image_properties, pair->name);

        if (slice_starts(slice_str(pair->name), SLICE("hw_")) && !(other && text_is(other, pair->value)))
            return pair->name;
    }
    return NULL;
}

static int plan_server_disks(struct rest_call *call, const Rs__RecoveryPoint *point, const Rs__NovaServer *s,
                             Rs__RecoveryRestore *restore)
{
    for (size_t i = 0; i < point->n_parts; i++) {
        const Rs__NovaDisk *disk = disk_for(s, point->parts[i]);

        if (disk == NULL || in_place_overwrites(restore, disk->disk_id))
            return rest_fail(
                call, 409,
                "The server no longer has disk %s (%s). Attach it again, or restore the point as a "
                "new server.",
                point->parts[i]->disk_id, point->parts[i]->device);
        restore->disk_ids[restore->n_disk_ids++] = disk->disk_id;
        if (disk->volume_id[0] && add_volume(call, point->parts[i], disk->volume_id, restore))
            return call->status;
    }
    restore->notes = arena_array(call->arena, char *, s->n_disks);
    if (restore->notes == NULL)
        return rest_no_memory(call);
    for (size_t i = 0; i < s->n_disks; i++) {
        const Rs__NovaDisk *disk = s->disks[i];

        if (!in_place_overwrites(restore, disk->disk_id) && !rest_is_word("swap iso", slice_str(disk->kind)))
            restore->notes[restore->n_notes++] = rest_str(
                call, arena_printf(call->arena, "Disk %s is not in the recovery point, and stays as it is.",
                                   disk->device));
    }
    return 0;
}

WAITS static int plan_server_in_place(struct rest_call *call, const Rs__RecoveryPoint *point,
                                      Rs__RecoveryRestore *restore)
{
    struct recovery *recovery = recovery_of(call);
    Rs__RecoveryDocument *document = NULL;
    struct error err = {0};
    int rc = document_load(recovery, point, call->arena, &document, &err);

    if (rc || document->server == NULL)
        return rest_fail(call, attempt_may_pass(rc) ? 503 : 409, "%s",
                         err.text[0] ? err.text : error_text(rc));
    const struct mirror_record *record = mirror_get(&recovery->nova->rest.mirror, SERVER, point->source_id);
    if (record == NULL || !text_is(SERVER_OF(record)->project_id, point->project_id))
        return rest_fail(call, 409, "The project no longer has server %s. Restore the point as a new one.",
                         point->source_id);
    const Rs__NovaServer *s = rest_copy(call, record);
    if (s == NULL)
        return call->status;
    const char *property = hardware_missing(s, document->server);
    if (property || (property = hardware_missing(document->server, s)))
        return rest_fail(
            call, 409,
            "The server was rebuilt with another value of the image property %s. Restore the point "
            "as a new server.",
            property);
    restore->server_id = s->id;
    return plan_server_disks(call, point, s, restore);
}

static int check_unlocked(struct rest_call *call, const Rs__RecoveryRestore *restore)
{
    MIRROR_EACH_BY(r, &recovery_of(call)->nova->rest.mirror, SERVER, "project_id", restore->project_id)
        for (size_t i = 0; SERVER_OF(r)->locked && !call->admin && i < SERVER_OF(r)->n_disks; i++)
            if (in_place_overwrites(restore, SERVER_OF(r)->disks[i]->disk_id))
                return rest_fail(call, 409, "Instance %s is locked", SERVER_OF(r)->id);
    return 0;
}

int in_place_plan(struct rest_call *call, const Rs__RecoveryPoint *point, Rs__RecoveryRestore *restore)
{
    struct error err = {0};
    int rc;

    if (rest_has(call, "name") || rest_has(call, "flavor") || rest_has(call, "networks"))
        return rest_fail(call, 400,
                         "A restore in place keeps the name, flavor and networks, and takes none of them.");
    restore->in_place = true;
    restore->step = IN_PLACE(HOLDING);
    restore->disk_ids = arena_array(call->arena, char *, point->n_parts);
    restore->volume_ids = arena_array(call->arena, char *, point->n_parts);
    if (restore->disk_ids == NULL || restore->volume_ids == NULL)
        return rest_no_memory(call);
    if (text_is(point->source_type, "server")) {
        rc = plan_server_in_place(call, point, restore);
    } else {
        restore->disk_ids[restore->n_disk_ids++] = point->source_id;
        rc = add_volume(call, point->parts[0], point->source_id, restore);
    }
    if (rc || check_unlocked(call, restore))
        return call->status;
    rc = in_place_check_users(recovery_of(call), restore, "", call->arena, &err);
    if (rc == -ENOMEM)
        return rest_no_memory(call);
    return rc ? rest_fail(call, 409, "%s", err.text) : 0;
}
