/* Takes an import one step further, from whatever the other services hold:
 *
 *   an image for each disk ---> unpacked ---> flavor, ports and server ---> built ---> the images are deleted
 *
 * Only images wait between requests. No guest can write to those, so a resumed import never meets changed data. */
#include "compute/image/decode.h"
#include "compute/import/private.h"
#include "proxy/block/api/images.h"

enum {
    WAIT_MS = 10000, /* In one request, so that a long wait takes few entries of the activity log. */
    LOOK_MS = 100,
    LOCK_S = 30
};

static void set_status(struct machine_import *m, const char *status, const char *message)
{
    if (json_object_set_new(m->answer, "status", json_string(status)) ||
        json_object_set_new(m->answer, "message", json_string(message)))
        rest_no_memory(m->call);
}

static bool may_wait(const struct machine_import *m)
{
    return env_now(m->call->rest->env) < m->call->rq->started + WAIT_MS * NS_PER_MS;
}

/* Another client of the same import may have been first. */
WAITS static void delete_image(struct machine_import *m, const char *id)
{
    if (m->call->status)
        return;
    import_ask(m, IMPORT_GLANCE, "DELETE", vm_text(m->vm, "/images/%s", id), NULL);
    if (m->call->status == 404)
        m->call->status = 0;
}

WAITS static void delete_images(struct machine_import *m)
{
    for (size_t i = 0; i < json_array_size(m->images); i++)
        delete_image(m, json_text_of(json_array_get(m->images, i), "id"));
}

/* --- Disks. --- */

WAITS static bool is_uploaded(struct machine_import *m, size_t index)
{
    const struct bundle_disk *d = &m->bundle.disks[index];
    const char *id = m->image_ids[index], *status = json_text_of(import_image(m, index), "status");

    if (same_text(status, "active"))
        return true;
    /* An upload whose proxy has died stays "saving". If its client is alive, that client fails and this one goes on. */
    if (same_text(status, "saving"))
        delete_image(m, id);
    else if (status[0] && !same_text(status, "queued"))
        rest_fail(m->call, 409, "Image %s is %s. Delete it to upload disk %.60s again.", id, status,
                  d->disk->slot);
    if (!same_text(status, "queued"))
        import_ask(m, IMPORT_GLANCE, "POST", "/images",
                   json_pack("{s:s, s:s, s:s, s:s, s:s, s:[s], s:s}", "id", id, "name",
                             vm_text(m->vm, "Import of %.180s: %.60s", m->name, d->disk->slot), "visibility",
                             "private", "container_format", "bare", "disk_format", d->format, "tags", m->tag,
                             DECODE_PROPERTY, d->decoding));
    json_t *ranges = json_array();
    for (size_t i = 0; i < d->part_count; i++)
        if (json_array_append_new(ranges, json_pack("{s:I, s:I, s:I}", "file", (json_int_t)d->parts[i]->index,
                                                    "offset", (json_int_t)d->parts[i]->bytes.offset, "size",
                                                    (json_int_t)d->parts[i]->bytes.size)))
            rest_no_memory(m->call);
    struct slice digests = slice_str(d->decoding);
    struct slice encoding = slice_cut(&digests, ' ');
    bool sparse =
        slice_is(encoding, DECODE_EXTENTS) ||
        (slice_is(encoding, "identity") && (digests.size == 0 || d->upload_size <= DECODE_SPARSE_HASHED_MAX));
    json_object_set_new(m->answer, "upload",
                        json_pack("{s:s, s:o, s:b}", "image_id", id, "ranges", ranges, "sparse", sparse));
    set_status(m, "uploading", vm_text(m->vm, "Uploading disk %s.", d->disk->slot));
    return false;
}

WAITS static bool is_unpacked(struct machine_import *m, size_t index)
{
    const struct cinder_images *images = glance_images(m->nova->options.glance);
    const char *slot = m->vm->disks[index].slot;
    struct error err = {0};
    struct disk_id disk;
    int rc;

    do
        rc = images->disk(images->ctx, m->image_ids[index], "", &disk, &err);
    while (rc == -EAGAIN && may_wait(m) && task_sleep(LOOK_MS * NS_PER_MS) == 0);
    if (rc == -EAGAIN || rc == -ENOENT)
        set_status(m, "waiting", vm_text(m->vm, "Unpacking disk %s.", slot));
    else if (rc)
        rest_fail(m->call, 409, "Disk %.60s: %s. Delete image %s to upload the disk again.", slot, err.text,
                  m->image_ids[index]);
    return rc == 0;
}

/* The options may have changed since the upload. */
WAITS static void set_properties(struct machine_import *m)
{
    json_t *changes = json_array();

    for (void *at = json_object_iter(m->properties); at; at = json_object_iter_next(m->properties, at)) {
        const char *name = json_object_iter_key(at), *value = json_text_of(m->properties, name);

        if (!value[0] && !json_object_get(import_image(m, 0), name))
            continue;
        if (json_array_append_new(
                changes, json_pack("{s:s, s:s+, s:s}", "op", "add", "path", "/", name, "value", value)))
            rest_no_memory(m->call);
    }
    import_ask(m, IMPORT_GLANCE, "PATCH", vm_text(m->vm, "/images/%s", m->image_ids[0]), changes);
}

/* Each disk has a boot index: the firmware hides the others from a boot loader whose files span several. */
static json_t *block_devices(struct machine_import *m)
{
    json_t *devices = json_array();

    for (size_t i = 0; i < m->vm->disk_count; i++) {
        if (m->bundle.disks[i].left_out)
            continue;
        json_t *device = json_pack(
            "{s:s, s:s*, s:s, s:I, s:I, s:s, s:b}", "source_type", m->image_ids[i] ? "image" : "blank",
            "uuid", m->image_ids[i], "destination_type", "volume", "volume_size",
            (json_int_t)import_volume_gib(m, i), "boot_index", (json_int_t)json_array_size(devices),
            "disk_bus", m->vm->disks[i].bus, "delete_on_termination", true);
        if (json_array_append_new(devices, device))
            rest_no_memory(m->call);
    }
    return devices;
}

/* --- The server. --- */

/* Private, so that an import offers other projects nothing new. */
WAITS static void make_flavor(struct machine_import *m)
{
    const struct mirror_record *record = mirror_get(m->call->mirror, FLAVOR, m->flavor_name);
    const Rs__NovaFlavor *f = record ? FLAVOR_OF(record) : NULL;

    m->flavor_id = m->flavor_name;
    if (f &&
        ((uint64_t)f->vcpus != m->vm->vcpus || (uint64_t)f->ram != m->vm->memory_mib || f->n_extra_specs))
        rest_fail(m->call, 409, "Flavor %s has been changed. Choose a flavor.", m->flavor_id);
    if (f && texts_have(f->projects, f->n_projects, m->call->project))
        return;
    if (!f)
        import_ask(m, IMPORT_NOVA, "POST", "/flavors",
                   json_pack("{s:{s:s, s:s, s:I, s:I, s:i, s:b}}", "flavor", "id", m->flavor_id, "name",
                             m->flavor_name, "vcpus", (json_int_t)m->vm->vcpus, "ram",
                             (json_int_t)m->vm->memory_mib, "disk", 0, "os-flavor-access:is_public", false));
    import_ask(m, IMPORT_NOVA, "POST", vm_text(m->vm, "/flavors/%s/action", m->flavor_id),
               json_pack("{s:{s:s}}", "addTenantAccess", "tenant", m->call->project));
}

WAITS static json_t *make_interface(struct machine_import *m, const struct import_nic *nic)
{
    if (!nic->mac[0])
        return json_pack("{s:s}", "uuid", nic->network_id);
    const json_t *port = import_port(m, nic);
    if (!port) {
        json_t *body = json_pack("{s:{s:s, s:s, s:s, s:s}}", "port", "network_id", nic->network_id,
                                 "mac_address", nic->mac, "name", m->name, "description", m->tag);
        port = json_object_get(import_ask(m, IMPORT_NEUTRON, "POST", "/ports", body), "port");
    }
    return json_pack("{s:s}", "port", json_text_of(port, "id"));
}

WAITS static void make_server(struct machine_import *m)
{
    json_t *networks = import_keep(m, json_array());

    set_properties(m);
    if (!m->flavor_id)
        make_flavor(m);
    for (size_t i = 0; i < m->vm->nic_count; i++)
        if (m->nics[i].network_id && json_array_append_new(networks, make_interface(m, &m->nics[i])))
            rest_no_memory(m->call);
    import_create_server(m, json_pack("{s:{s:s, s:s, s:o, s:o, s:{s:s}}}", "server", "name", m->name,
                                      "flavorRef", m->flavor_id, "networks",
                                      json_array_size(networks) ? json_incref(networks) : json_string("none"),
                                      "block_device_mapping_v2", block_devices(m), "metadata", IMPORT_MARK,
                                      m->fingerprint));
}

/* Two clients of one import reach this step together. control/lock.h would not part two requests on one node. */
WAITS static void make_server_once(struct machine_import *m)
{
    struct mirror *mirror = m->call->mirror;
    struct slice key = slice_str(vm_text(m->vm, "%sagent/%s", mirror->prefix, m->tag));
    const struct control_compare is_free = {.kind = CONTROL_IF_MISSING, .key = key};
    struct control_op put = {.kind = CONTROL_PUT, .key = key, .value = SLICE("import")};
    uint64_t revision = 0;
    bool imported;
    int rc = control_lease_grant(mirror->control, LOCK_S, &put.lease);

    if (rc == 0)
        rc = control_txn(mirror->control, &is_free, 1, &put, 1, &revision, NULL);
    if (rc == 0)
        rc = mirror_wait(mirror, revision);
    if (rc == 0 && !import_server(m, &imported))
        make_server(m);
    if (rc && rc != -E_CONDITION)
        rest_fail(m->call, 503, "%s", error_text(rc));
    if (put.lease)
        control_lease_revoke(mirror->control, put.lease);
}

static bool is_building(const Rs__NovaServer *server)
{
    return server && same_text(server->vm_state, "building");
}

WAITS static void follow_server(struct machine_import *m)
{
    bool imported;
    const Rs__NovaServer *s = import_server(m, &imported);

    /* The client sends the ID back, so that a server that is deleted meanwhile is not made again. */
    if (imported && json_object_set_new(m->answer, "server_id", json_string(s->id)))
        rest_no_memory(m->call);
    while (is_building(import_server(m, &imported)) && may_wait(m) && task_sleep(LOOK_MS * NS_PER_MS) == 0)
        continue;
    s = import_server(m, &imported);
    if (!imported || is_building(s)) {
        set_status(m, "waiting", "Building the server.");
        return;
    }
    if (!s->launched_at) {
        rest_fail(
            m->call, 409,
            "Server %s could not be built: %.250s Delete the server and import again: the uploads are kept.",
            s->id, s->fault ? s->fault->message : "");
        return;
    }
    const char *message = vm_text(m->vm, "Imported as server %s.", s->id);
    if (json_array_size(m->images) == 0)
        message = vm_text(
            m->vm, "Server %s was imported already, from files of these names, sizes and times.", s->id);
    set_status(m, "completed", message);
    delete_images(m);
}

void import_step(struct machine_import *m)
{
    bool imported;

    import_server(m, &imported);
    for (size_t i = 0; i < m->vm->disk_count && !imported; i++)
        if (m->image_ids[i] && !is_uploaded(m, i))
            return;
    for (size_t i = 0; i < m->vm->disk_count && !imported; i++)
        if (m->image_ids[i] && !is_unpacked(m, i))
            return;
    if (!imported)
        make_server_once(m);
    if (!m->call->status)
        follow_server(m);
}

/* Ports stay: an earlier import of this name may have made them, and they may have floating IPs. */
void import_cancel(struct machine_import *m)
{
    bool imported;

    if (json_array_size(m->images) == 0)
        rest_fail(m->call, 404, "No import of %s is unfinished.", m->name);
    else if (is_building(import_server(m, &imported)))
        rest_fail(m->call, 409,
                  "Server %s is being built from the uploads. Wait, or delete the server first.", m->name);
    delete_images(m);
    m->answer = import_keep(m, json_pack("{s:s}", "name", m->name));
    set_status(m, "cancelled", vm_text(m->vm, "The uploads of %s are deleted.", m->name));
}
