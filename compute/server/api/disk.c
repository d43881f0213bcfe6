/* compute/server/api/disk.c - the disks of a new server: from its image, its flavor, and "block_device_mapping" of both kinds.
 *
 * Each entry of a body becomes a NovaDisk that says what is wanted: an id, and what it is made from. Volumes that are there are reserved
 * in the transaction that gives them to the server. */
#include "compute/server/machine.h"
#include "compute/server/pci.h"

#include <stdio.h>
#include <strings.h>

static const struct rest_field entry_fields[] = {
    { .name = "source_type", REST_TEXT, 0, .words = "volume image snapshot blank" },
    { .name = "destination_type", REST_TEXT, 0, .words = "local volume" },
    { .name = "uuid", REST_TEXT, REST_NULL }, { .name = "boot_index", REST_NUMBER, REST_NULL }, { .name = "volume_size", REST_NUMBER, REST_NULL, 0, INT32_MAX },
    { .name = "device_name", REST_TEXT, REST_NULL, 1, 255 }, { .name = "delete_on_termination", REST_BOOL, REST_NULL },
    { .name = "guest_format", REST_TEXT, REST_NULL }, { .name = "device_type", REST_TEXT, REST_NULL },
    { .name = "disk_bus", REST_TEXT, REST_NULL }, { .name = "no_device", REST_ANY, 0 }, { .name = "connection_info", REST_ANY, 0 },
    { .name = "virtual_name", REST_TEXT, REST_NULL }, { .name = "volume_id", REST_TEXT, REST_NULL }, { .name = "snapshot_id", REST_TEXT, REST_NULL },
    { .name = "image_id", REST_TEXT, REST_NULL }, { .name = "tag", REST_TEXT, REST_NULL, 1, SERVER_TAG_MAX, .since = 32 },
    { .name = "volume_type", REST_TEXT, REST_NULL, 0, 255, .since = 67 },
};
static const struct rest_object entry_body = { REST_TABLE(entry_fields) };

struct making {
    struct rest_call *call;
    Rs__NovaServer   *server;
    bool              old;               /* "block_device_mapping", without "_v2". */
};

static int invalid(struct rest_call *call, const char *why)
{
    return rest_fail(call, 400, "Block Device Mapping is Invalid: %s", why);
}

static Rs__NovaDisk *add(struct making *m, const char *kind)
{
    Rs__NovaDisk *disk = record_new(m->call->arena, &rs__nova_disk__descriptor);

    if (disk == NULL || m->server->n_disks >= SERVER_DISKS_MAX) {
        if (disk)
            rest_fail(m->call, 400, "A server has up to %d disks.", SERVER_DISKS_MAX);
        else
            rest_fail(m->call, 503, "%s", error_text(-ENOMEM));
        return NULL;
    }
    disk->kind = rest_str(m->call, kind);
    disk->disk_id = rest_new_id(m->call);
    disk->boot_index = -1;
    disk->device_type = "disk";
    m->server->disks[m->server->n_disks++] = disk;
    return disk;
}

/* --- One entry. --- */

static int take_volume(struct making *m, Rs__NovaDisk *disk, const char *id)
{
    struct rest_call    *call = m->call;
    struct cinder_volume v;

    if (!uuid_parse(slice_str(id), NULL) || cinder_volume_get(nova_of(call)->options.cinder, id, call->arena, &v) || v.is_share ||
        (strcmp(v.project, call->project) != 0 && !call->admin))
        return rest_fail(call, 400, "Block Device Mapping is Invalid: failed to get volume %.255s.", id);
    if (v.multiattach && call->version < 60)
        return rest_fail(call, 400, "Multiattach volumes are only supported starting with compute API version 2.60.");
    if (strcmp(v.status, "available") != 0 && !(v.multiattach && rest_is_word("in-use reserved attaching", slice_str(v.status))))
        return rest_fail(call, 400, "Invalid volume: Volume %s status must be available or downloading to reserve, but the current status is %s.", id, v.status);
    if (disk->boot_index == 0 && !v.bootable)
        return rest_fail(call, 400, "Block Device %s is not bootable.", id);
    for (size_t i = 0; i < m->server->n_disks; i++)
        if (strcmp(m->server->disks[i]->volume_id, id) == 0)
            return rest_fail(call, 400, "Block Device Mapping is Invalid: volume %s is given twice.", id);
    disk->disk_id = disk->volume_id = rest_str(call, id);
    disk->attachment_id = rest_new_id(call);
    disk->size = v.size;
    if (disk->boot_index == 0) {
        m->server->image_properties = v.image_metadata.pair;
        m->server->n_image_properties = v.image_metadata.count;
    }
    return 0;
}

/* A volume that is made with the server. */
static int make_volume(struct making *m, Rs__NovaDisk *disk, const char *source, const char *id)
{
    struct rest_call   *call = m->call;
    struct cinder_image image;

    disk->volume_id = disk->disk_id;
    disk->attachment_id = rest_new_id(call);
    disk->source = rest_str(call, source);
    disk->source_id = rest_str(call, id);
    disk->volume_type = rest_text(call, "volume_type");
    if (strcmp(source, "image") == 0) {
        if (server_image(call, id, &image))
            return rest_fail(call, 400, "Block Device Mapping is Invalid: failed to get image %.255s.", id);
        if (disk->size == 0)
            return rest_fail(call, 400, "Images with destination_type 'volume' need to have a non-zero size specified");
        if (disk->boot_index == 0) {
            m->server->image_properties = image.properties.pair;
            m->server->n_image_properties = image.properties.count;
            return server_check_image(call, &image, m->server->flavor, disk);
        }
    } else if (strcmp(source, "snapshot") == 0) {
        struct cinder_snapshot s;
        if (cinder_snapshot_get(nova_of(call)->options.cinder, id, call->arena, &s) || s.of_share || (strcmp(s.project, call->project) != 0 && !call->admin))
            return rest_fail(call, 400, "Block Device Mapping is Invalid: failed to get snapshot %.255s.", id);
        disk->size = disk->size ? disk->size : s.size;
        if (disk->boot_index == 0) {
            m->server->image_properties = s.image_metadata.pair;
            m->server->n_image_properties = s.image_metadata.count;
        }
    } else if (disk->size == 0) {
        return rest_fail(call, 400, "Blank volumes (source: 'blank', dest: 'volume') need to have non-zero size");
    }
    return 0;
}

/* Both kinds of entries say the same in other words. */
static const char *source_of(const struct making *m, const char **ret_id)
{
    struct rest_call *call = m->call;
    const char       *source = rest_text(call, "source_type"), *name = rest_text(call, "virtual_name");

    *ret_id = rest_text(call, "uuid");
    if (!m->old)
        return source;
    if (strcmp(name, "swap") == 0 || strncmp(name, "ephemeral", 9) == 0)
        return "blank";
    *ret_id = rest_text(call, "snapshot_id");
    if ((*ret_id)[0])
        return "snapshot";
    *ret_id = rest_text(call, "volume_id");
    return (*ret_id)[0] ? "volume" : "";
}

static bool is_bus(const char *bus)
{
    static const char buses[] = " ide sata scsi usb virtio ";
    char              word[16];

    return bus[0] == '\0' || (strlen(bus) < sizeof word - 3 && snprintf(word, sizeof word, " %s ", bus) > 0 && strstr(buses, word));
}

/* "vda" and "/dev/vda" are one. */
static int read_device(struct making *m, Rs__NovaDisk *disk)
{
    const char *name = rest_text(m->call, "device_name");
    bool        root = m->old && (strcmp(name, "vda") == 0 || strcmp(name, "/dev/vda") == 0);

    if (strchr(name, ' '))
        return invalid(m->call, "Device name contains spaces.");
    if (name[0])
        disk->device = rest_str(m->call, strncmp(name, "/dev/", 5) == 0 ? name : arena_printf(m->call->arena, "/dev/%s", name));
    if (root)
        disk->boot_index = 0;
    return 0;
}

static int read_entry(struct making *m)
{
    struct rest_call *call = m->call;
    const char       *id, *source = source_of(m, &id), *destination = rest_text(call, "destination_type"), *format = rest_text(call, "guest_format");
    bool              blank = strcmp(source, "blank") == 0, image = strcmp(source, "image") == 0, volume;
    int64_t           boot = rest_number(call, "boot_index", -1);

    if (json_object_get(call->body, "no_device") && !json_is_null(json_object_get(call->body, "no_device")) && !json_is_false(json_object_get(call->body, "no_device")))
        return 0;
    if (source[0] == '\0')
        return invalid(call, m->old ? "Unrecognized legacy format." : "Some required fields are missing");
    if (blank ? id[0] != '\0' : id[0] == '\0')
        return invalid(call, blank ? "Invalid device UUID." : "Missing device UUID.");
    volume = destination[0] ? strcmp(destination, "volume") == 0 : !blank && !image;
    if (!volume && !blank && !image)
        return invalid(call, "Mapping a volume or snapshot to local is not supported.");
    if (image && !volume && (boot != 0 || m->server->image_id[0] == '\0' || strcmp(m->server->image_id, id) != 0))
        return invalid(call, "Mapping image to local is not supported.");
    if (rest_text(call, "volume_type")[0] && (!volume || strcmp(source, "volume") == 0))
        return invalid(call, "Specifying volume type to existing volume is not supported.");
    if (!is_bus(rest_text(call, "disk_bus")))
        return rest_fail(call, 400, "Block Device Mapping is invalid: The provided disk bus %.50s is not valid.", rest_text(call, "disk_bus"));
    if (rest_text(call, "device_type")[0] && !rest_is_word("disk cdrom", slice_str(rest_text(call, "device_type"))))
        return invalid(call, "device_type must be disk or cdrom.");
    Rs__NovaDisk *disk = add(m, volume ? "volume" : image ? "root" : strcmp(format, "swap") == 0 || strcmp(rest_text(call, "virtual_name"), "swap") == 0 ? "swap" : "ephemeral");
    if (disk == NULL)
        return call->status;
    disk->boot_index = boot < 0 ? -1 : boot;
    disk->size = rest_number(call, "volume_size", 0);
    disk->bus = rest_text(call, "disk_bus");
    disk->device_type = rest_has(call, "device_type") ? rest_text(call, "device_type") : "disk";
    disk->tag = rest_text(call, "tag");
    disk->guest_format = rest_text(call, "guest_format");
    disk->delete_on_termination = rest_bool(call, "delete_on_termination", !volume);
    if (read_device(m, disk))
        return call->status;
    if (!volume)
        return 0;
    return strcmp(source, "volume") == 0 ? take_volume(m, disk, id) : make_volume(m, disk, source, id);
}

static int read_entries(struct making *m, const json_t *entries)
{
    const json_t *body = m->call->body;
    int           rc = 0;

    if (!json_is_array(entries))
        return rest_fail(m->call, 400, "Invalid input for field/attribute block_device_mapping. It is not of type 'array'");
    for (size_t i = 0; rc == 0 && i < json_array_size(entries); i++) {
        m->call->body = json_array_get(entries, i);   /* For rest_text() and the like. */
        rc = rest_check(m->call, &entry_body, m->call->body, "block_device_mapping");
        if (rc == 0)
            rc = read_entry(m);
    }
    m->call->body = body;
    return rc;
}

/* --- What the flavor gives. --- */

static int64_t size_of(const Rs__NovaServer *s, const char *kind, uint32_t *ret_count, int64_t otherwise)
{
    int64_t sum = 0;

    *ret_count = 0;
    for (size_t i = 0; i < s->n_disks; i++)
        if (strcmp(s->disks[i]->kind, kind) == 0) {
            s->disks[i]->size = s->disks[i]->size ? s->disks[i]->size : otherwise;
            sum += s->disks[i]->size;
            (*ret_count)++;
        }
    return sum;
}

static int add_local(struct making *m)
{
    const Rs__NovaFlavorCopy *f = m->server->flavor;
    uint32_t                  ephemerals, swaps;
    int64_t                   ephemeral = size_of(m->server, "ephemeral", &ephemerals, f->ephemeral), swap = size_of(m->server, "swap", &swaps, f->swap);

    if (ephemeral > f->ephemeral)
        return rest_fail(m->call, 400, "Ephemeral disks requested are larger than the instance type allows. If no size is given in one block device "
                         "mapping, flavor ephemeral size will be used.");
    if (swaps > 1)
        return invalid(m->call, "More than one swap drive requested.");
    if (swap > f->swap)
        return rest_fail(m->call, 400, "Swap drive requested is larger than instance type allows.");
    for (int k = 0; k < 2; k++) {
        int64_t       size = k ? f->swap : f->ephemeral;
        bool          there = (k ? swaps : ephemerals) > 0;
        Rs__NovaDisk *disk = size && !there ? add(m, k ? "swap" : "ephemeral") : NULL;
        if (size && !there && disk == NULL)
            return m->call->status;
        if (disk) {
            disk->size = size;
            disk->delete_on_termination = true;
        }
    }
    return 0;
}

/* Boot indexes are 0, 1, 2, ... without gaps; what it boots from comes first, and gets the first name. */
static int put_in_order(struct making *m)
{
    Rs__NovaServer *s = m->server;
    size_t          bootable = 0, found = 0;

    for (size_t i = 0; i < s->n_disks; i++)
        bootable += s->disks[i]->boot_index >= 0;
    for (size_t want = 0; want < bootable; want++)
        for (size_t i = want; i < s->n_disks; i++)
            if (s->disks[i]->boot_index == (int64_t)want) {
                Rs__NovaDisk *disk = s->disks[i];
                memmove(s->disks + want + 1, s->disks + want, (i - want) * sizeof *s->disks);
                s->disks[want] = disk;
                found++;
                break;
            }
    if (bootable == 0 || found != bootable)
        return invalid(m->call, "Boot sequence for the instance and image/block device mapping combination is not valid.");
    return 0;
}

/* A "device_name" only orders the disks: the guest names them itself. */
static int name_devices(struct making *m)
{
    Rs__NovaServer *s = m->server;
    const char     *drive = rest_pair(s->image_properties, s->n_image_properties, "img_config_drive");
    struct machine  machine;

    s->config_drive |= drive && strcasecmp(drive, "mandatory") == 0;
    if (server_check_machine(m->call, s, false, &machine))
        return m->call->status;
    for (size_t i = 0; i < s->n_disks; i++) {
        Rs__NovaDisk *disk = s->disks[i];
        if (disk->device[0] == '\0')
            disk->device = rest_str(m->call, device_name_next(&machine, s, disk, RS__NOVA_PART_STATE__NOVA_LEAVING, m->call->arena));
    }
    if (s->host[0])
        return 0;   /* A rebuild: its host renames them, and tells the volume service. */
    s->disks[0]->device = "/dev/vda";   /* First, on whichever bus. */
    return device_names_at_boot(&machine, s, m->call->arena) ? rest_fail(m->call, 503, "%s", error_text(-ENOMEM)) : 0;
}

/* An ISO image is a CD-ROM beside a blank root disk to install on; with a flavor that has no disk, the CD-ROM alone. */
static int insert_iso(struct making *m, Rs__NovaDisk *root, const struct cinder_image *image)
{
    if (strcmp(image->disk_format, "iso") != 0 || disk_is_cdrom(root))
        return 0;
    if (m->server->flavor->disk == 0) {
        root->device_type = "cdrom";
        return 0;
    }
    Rs__NovaDisk *iso = add(m, "iso");
    if (iso == NULL)
        return m->call->status;
    iso->image_id = rest_str(m->call, image->id);
    iso->device_type = "cdrom";
    iso->delete_on_termination = true;
    root->image_id = "";
    return 0;
}

int server_disks(struct rest_call *call, Rs__NovaServer *server, const struct cinder_image *image)
{
    struct making m = { .call = call, .server = server };
    const json_t *old = json_object_get(call->body, "block_device_mapping"), *new = json_object_get(call->body, "block_device_mapping_v2");

    server->disks = arena_array(call->arena, Rs__NovaDisk *, SERVER_DISKS_MAX);
    if (server->disks == NULL)
        return rest_no_memory(call);
    if (json_array_size(old) && json_array_size(new))
        return rest_fail(call, 400, "Using different block_device_mapping syntaxes is not allowed in the same request.");
    m.old = json_array_size(old) > 0;
    if ((old && read_entries(&m, old)) || (new && read_entries(&m, new)))
        return call->status;
    if (image && server_root(server) == NULL) {
        Rs__NovaDisk *root = add(&m, "root");
        if (root == NULL)
            return call->status;
        root->boot_index = 0;
        root->delete_on_termination = true;
    }
    if (add_local(&m) || put_in_order(&m))
        return call->status;
    Rs__NovaDisk *root = server_root(server);
    if (root->volume_id[0]) {
        server->image_id = "";   /* That is how clients see it. */
    } else if (image && strcmp(root->kind, "root") == 0) {
        root->image_id = server->image_id;
        root->size = server->flavor->disk;
        server->image_properties = image->properties.pair;
        server->n_image_properties = image->properties.count;
        if (server_check_image(call, image, server->flavor, root) || insert_iso(&m, root, image))
            return call->status;
    } else {
        return invalid(call, "Boot sequence for the instance and image/block device mapping combination is not valid.");
    }
    return name_devices(&m);
}

int server_rebuild_disks(struct rest_call *call, Rs__NovaServer *server, const struct cinder_image *image, const char *old_bus)
{
    struct making  m = { .call = call, .server = server };
    Rs__NovaDisk  *root = server_root(server), *iso = server_iso(server);
    Rs__NovaDisk **disks = arena_array(call->arena, Rs__NovaDisk *, server->n_disks + 1);

    if (disks == NULL)
        return rest_no_memory(call);
    if (root == NULL)
        return 0;
    server->disks = memcpy(disks, server->disks, server->n_disks * sizeof *disks);
    if (server->flavor->machine_version == 0 && old_bus && strcmp(root->bus, old_bus) == 0)
        root->bus = "";   /* It was copied from the old image. */
    if (server->flavor->machine_version == 0 && pci_spec_of(server->flavor))
        return rest_fail(call, 400, "The server was scheduled without the devices of its flavor's " PCI_SPEC ". Resize it first.");
    server->flavor->machine_version = MACHINE_VERSION;
    if (iso)
        iso->state = RS__NOVA_PART_STATE__NOVA_LEAVING;
    if (root->volume_id[0] == '\0') {
        root->device_type = "disk";
        if (insert_iso(&m, root, image))
            return call->status;
    }
    return name_devices(&m);
}

int server_reserve_volumes(struct rest_call *call, const Rs__NovaServer *server, size_t first)
{
    struct cinder_attach *wants = arena_array(call->arena, struct cinder_attach, server->n_disks + 1);
    uint32_t              count = 0;

    if (wants == NULL)
        return -ENOMEM;
    for (size_t i = first; i < server->n_disks; i++) {
        const Rs__NovaDisk *d = server->disks[i];
        if (d->volume_id[0] && d->source[0] == '\0')
            wants[count++] = (struct cinder_attach) { .volume_id = d->volume_id, .server_id = server->id, .id = d->attachment_id, .use = CINDER_RESERVED };
    }
    return count ? cinder_attach_with(nova_of(call)->options.cinder, call, wants, count) : 0;
}
