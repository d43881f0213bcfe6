/* compute/server/api/attach_api.c - volumes and interfaces that come to a server, and leave it.
 *
 * A request writes into the server's record what should be; the agent of its host does it, and then the part is attached, or gone. */
#include "base/array.h"
#include "base/text.h"
#include "compute/server/machine.h"

#define WANTED RS__NOVA_PART_STATE__NOVA_WANTED
#define LEAVING RS__NOVA_PART_STATE__NOVA_LEAVING

/* --- Volumes. --- */

static json_t *disk_json(const struct rest_call *call, const Rs__NovaServer *s, const Rs__NovaDisk *d)
{
    json_t *object = json_pack("{s:s, s:s, s:s}", "volumeId", d->volume_id, "serverId", s->id, "device", d->device);

    if (call->version < 89)
        json_object_set_new(object, "id", json_string(d->volume_id));
    if (call->version >= 70)
        json_object_set_new(object, "tag", d->tag[0] ? json_string(d->tag) : json_null());
    if (call->version >= 79)
        json_object_set_new(object, "delete_on_termination", json_boolean(d->delete_on_termination));
    if (call->version >= 89) {
        json_object_set_new(object, "attachment_id", json_string(d->attachment_id));
        json_object_set_new(object, "bdm_uuid", json_string(d->attachment_id));   /* One record is both. */
    }
    return object;
}

static Rs__NovaDisk *disk_of(const Rs__NovaServer *s, const char *volume)
{
    for (size_t i = 0; i < s->n_disks; i++)
        if (s->disks[i]->volume_id[0] && strcmp(s->disks[i]->volume_id, volume) == 0)
            return s->disks[i];
    return NULL;
}

static int volume_list(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    const Rs__NovaServer       *s = record ? SERVER_OF(record) : NULL;
    uint64_t                    skip = 0, most = REST_PAGE_MAX;
    json_t                     *array;

    if (s == NULL)
        return call->status;
    slice_u64(http_query(call->rq, "offset"), &skip);
    slice_u64(http_query(call->rq, "limit"), &most);
    array = json_array();
    for (size_t i = 0; i < s->n_disks; i++)
        if (server_shows_volume(call, s->disks[i]) && (skip == 0 || skip-- == 0) && json_array_size(array) < (most ? most : REST_PAGE_MAX))
            json_array_append_new(array, disk_json(call, s, s->disks[i]));
    return rest_answer_one(call, "volumeAttachments", array);
}

static int not_attached(struct rest_call *call)
{
    return rest_fail(call, 404, "Instance %s is not attached to volume %.100s", call->param[0], call->param[1]);
}

static int volume_show(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    const Rs__NovaDisk         *disk = record ? disk_of(SERVER_OF(record), call->param[1]) : NULL;

    if (record && disk == NULL)
        return not_attached(call);
    return record ? rest_answer_one(call, "volumeAttachment", disk_json(call, SERVER_OF(record), disk)) : call->status;
}

/* Whose is it? A volume that only one may have is nobody else's. */
static int check_volume(struct rest_call *call, const Rs__NovaServer *s, const struct cinder_volume *v)
{
    MIRROR_EACH_BY(r, call->mirror, SERVER, "disks.volume_id", v->id) {
        if (disk_of(SERVER_OF(r), v->id) == NULL)
            continue;
        if (!v->multiattach)
            return rest_fail(call, 400, "Invalid volume: volume %s is already attached to instances: %s", v->id, SERVER_OF(r)->id);
        if (strcmp(SERVER_OF(r)->id, s->id) == 0)
            return rest_fail(call, 400, "Invalid volume: volume %s already attached", v->id);
    }
    if (v->multiattach && call->version < 60)
        return rest_fail(call, 400, "Multiattach volumes are only supported starting with compute API version 2.60.");
    if (v->multiattach && strcmp(s->vm_state, "shelved_offloaded") == 0)
        return rest_fail(call, 400, "Attaching multiattach volumes is not supported for shelved-offloaded instances.");
    if (strcmp(v->status, "available") != 0 && !(v->multiattach && rest_is_word("in-use reserved attaching", slice_str(v->status))))
        return rest_fail(call, 400, "Invalid input received: Invalid volume: Volume %s status must be available or downloading to reserve, but the current "
                         "status is %s.", v->id, v->status);
    return 0;
}

/* SATA and IDE have no hot-plug, and IDE and USB few ports: a volume that cannot go on the image's bus is a virtio disk. */
static bool fits_image_bus(const struct machine *m, const Rs__NovaServer *s)
{
    if (!rest_is_word("sata ide usb", slice_str(m->disk_bus)))
        return true;
    if (strcmp(m->disk_bus, "ide") == 0 && s->n_disks + s->config_drive >= MACHINE_IDE_DISKS_MAX)
        return false;
    return rest_is_word("stopped shelved shelved_offloaded", slice_str(s->vm_state));
}

/* The name that the guest will give it. As with Nova's libvirt driver, the request cannot choose another. */
static int choose_device(struct rest_call *call, const Rs__NovaServer *s, Rs__NovaDisk *disk)
{
    const char *wanted = rest_text(call, "device");
    struct machine machine;

    /* As with Nova's libvirt driver, the name is only checked: the disk gets the next free one. */
    if (wanted[0] && (strncmp(wanted, "/dev/", 5) != 0 || strlen(wanted) > 15 || strspn(wanted + 5, "abcdefghijklmnopqrstuvwxyz0123456789") != strlen(wanted + 5)))
        return rest_fail(call, 400, "The supplied device path (%.100s) is invalid.", wanted);
    if (s->n_disks >= SERVER_DISKS_MAX)
        return rest_fail(call, 403, "The maximum allowed number of disk devices (%d) to attach to a single instance has been exceeded.", SERVER_DISKS_MAX);
    machine_of(s, s->flavor, &machine, NULL);   /* It was checked when the server got it. */
    if (!fits_image_bus(&machine, s))
        disk->bus = "virtio";
    disk->device = rest_str(call, device_name_next(&machine, s, disk, LEAVING, call->arena));
    return 0;
}

/* What is shelved takes and gives volumes since 2.20. */
static int begin_volume(struct rest_call *call, enum server_act act, struct server_edit *edit)
{
    if (server_begin(call, act, edit))
        return call->status;
    if (call->version < 20 && strncmp(edit->server->vm_state, "shelved", 7) == 0)
        return rest_fail(call, 409, "Cannot '%s' instance %s while it is in vm_state %s", server_rules[act].name, edit->server->id, edit->server->vm_state);
    return 0;
}

WAITS static int volume_attach(struct rest_call *call)
{
    const char          *id = rest_text(call, "volumeId");
    struct cinder_volume volume;
    struct server_edit   edit;

    if (begin_volume(call, ACT_ATTACH_VOLUME, &edit))
        return call->status;
    Rs__NovaServer *s = edit.server;
    Rs__NovaDisk   *disk = record_new(call->arena, &rs__nova_disk__descriptor);
    if (disk == NULL)
        return -ENOMEM;
    if (cinder_volume_get(nova_of(call)->options.cinder, id, call->arena, &volume) || volume.is_share || (strcmp(volume.project, call->project) != 0 && !call->admin))
        return rest_fail(call, 404, "Volume %s could not be found.", id);
    if (check_volume(call, s, &volume) || choose_device(call, s, disk))
        return call->status;
    disk->disk_id = disk->volume_id = rest_str(call, volume.id);
    disk->attachment_id = rest_new_id(call);
    disk->kind = "volume";
    disk->device_type = "disk";
    disk->size = volume.size;
    disk->boot_index = -1;
    disk->tag = rest_text(call, "tag");
    disk->delete_on_termination = rest_bool(call, "delete_on_termination", false);
    disk->state = WANTED;
    if (ARRAY_APPEND(call->arena, s->disks, s->n_disks, disk))
        return -ENOMEM;
    server_put(call, &edit);
    int rc = server_reserve_volumes(call, s, s->n_disks - 1);
    if (rc)
        return rc;
    json_t *object = disk_json(call, s, disk);
    json_object_set_new(object, "id", json_string(disk->volume_id));
    return rest_answer_one(call, "volumeAttachment", object);
}

static int volume_detach(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    struct server_edit          edit;

    if (record == NULL)
        return call->status;
    const Rs__NovaDisk *old = disk_of(SERVER_OF(record), call->param[1]);
    if (old == NULL)
        return not_attached(call);
    if (old->boot_index == 0)
        return rest_fail(call, 400, "Cannot detach a root device volume");
    if (old->state == LEAVING)
        return rest_fail(call, 400, "Invalid volume: Unable to detach volume. Volume status must be 'in-use' and attach_status must be 'attached' to detach.");
    if (begin_volume(call, ACT_DETACH_VOLUME, &edit))
        return call->status;
    disk_of(edit.server, call->param[1])->state = LEAVING;
    return server_put(call, &edit);
}

/* Since 2.85 whether it goes with the server. Another volume in its place is what Cinder's migration would need, and nobody else may ask for. */
static int volume_update(struct rest_call *call)
{
    struct server_edit   edit = { .record = server_find(call) };
    const char          *volume = rest_text(call, "volumeId");
    struct cinder_volume other;

    edit.server = edit.record ? rest_copy(call, edit.record) : NULL;
    Rs__NovaDisk *disk = edit.server ? disk_of(edit.server, call->param[1]) : NULL;
    if (edit.server == NULL)
        return call->status;
    if ((call->version < 85 || strcmp(volume, call->param[1]) != 0) && !call->admin)
        return rest_fail(call, 403, "Policy doesn't allow os_compute_api:os-volumes-attachments:swap to be performed.");
    if (disk == NULL)
        return not_attached(call);
    if (strcmp(volume, call->param[1]) != 0 && cinder_volume_get(nova_of(call)->options.cinder, volume, call->arena, &other))
        return rest_fail(call, 400, "Volume %s could not be found.", volume);
    if (call->version < 85 || strcmp(volume, call->param[1]) != 0)
        return rest_fail(call, 501, "Volumes of servers cannot be swapped.");
    const struct { const char *name, *value; } fixed[] = { { "id", disk->volume_id }, { "serverId", edit.server->id }, { "device", disk->device }, { "tag", disk->tag } };
    for (int i = 0; i < 4; i++)
        if (rest_has(call, fixed[i].name) && strcmp(rest_text(call, fixed[i].name), fixed[i].value) != 0)
            return rest_fail(call, 400, "The %s property is not mutable", fixed[i].name);
    disk->delete_on_termination = rest_bool(call, "delete_on_termination", disk->delete_on_termination);
    return server_put(call, &edit);
}

/* --- Interfaces. --- */

static json_t *nic_json(struct rest_call *call, const Rs__NovaNic *n)
{
    struct neutron_nic nic;
    json_t            *object, *ips;

    if (neutron_nic_get(nova_of(call)->options.neutron, n->port_id, call->arena, &nic))
        return NULL;
    ips = json_array();
    for (uint32_t i = 0; i < nic.addresses; i++)
        json_array_append_new(ips, json_pack("{s:s, s:s}", "subnet_id", nic.address[i].subnet_id, "ip_address", nic.address[i].ip));
    object = json_pack("{s:s, s:s, s:s, s:s, s:o}", "net_id", nic.network_id, "port_id", n->port_id, "mac_addr", nic.mac, "port_state", nic.status, "fixed_ips", ips);
    if (call->version >= 70)
        json_object_set_new(object, "tag", n->tag[0] ? json_string(n->tag) : json_null());
    return object;
}

static Rs__NovaNic *nic_of(const Rs__NovaServer *s, const char *port)
{
    for (size_t i = 0; i < s->n_nics; i++)
        if (strcmp(s->nics[i]->port_id, port) == 0)
            return s->nics[i];
    return NULL;
}

static int nic_list(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    json_t                     *array, *object;

    if (record == NULL)
        return call->status;
    array = json_array();
    for (size_t i = 0; i < SERVER_OF(record)->n_nics; i++)
        if ((object = nic_json(call, SERVER_OF(record)->nics[i])) != NULL)
            json_array_append_new(array, object);
    return rest_answer_one(call, "interfaceAttachments", array);
}

static int no_port(struct rest_call *call)
{
    return rest_fail(call, 404, "Instance %s does not have a port with id %.100s", call->param[0], call->param[1]);
}

static int nic_show(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    const Rs__NovaNic          *nic = record ? nic_of(SERVER_OF(record), call->param[1]) : NULL;
    json_t                     *object = nic ? nic_json(call, nic) : NULL;

    if (record == NULL)
        return call->status;
    return object ? rest_answer_one(call, "interfaceAttachment", object) : no_port(call);
}

/* What the body asks for: a port, a network with or without an address, or whatever there is. */
static int read_nic(struct rest_call *call, const Rs__NovaServer *s, struct neutron_nic_want *want)
{
    const json_t *ip = json_object_get(json_array_get(json_object_get(call->body, "fixed_ips"), 0), "ip_address");
    const char   *port = rest_text(call, "port_id"), *network = rest_text(call, "net_id"), *found = NULL, *networks[2];

    *want = (struct neutron_nic_want) { .port_id = port[0] ? port : NULL, .network_id = network[0] ? network : NULL, .fixed_ip = json_string_value(ip),
                                        .project = s->project_id, .user = s->user_id, .server_id = s->id, .zone = s->zone, .dns_name = s->hostname };
    if (want->port_id && want->network_id)
        return rest_fail(call, 400, "Must not input both network_id and port_id");
    if (want->fixed_ip && !want->network_id)
        return rest_fail(call, 400, "Must input network_id when request IP address");
    if (!want->port_id && !want->network_id) {
        uint32_t count = neutron_networks_of(nova_of(call)->options.neutron, call, s->project_id, networks, 2);
        if (count != 1)
            return rest_fail(call, 400, count ? "More than one possible network found. Specify network ID(s) to select which one(s) to connect to."
                                              : "No specific network was requested and none are available for project '%s'.", s->project_id);
        want->network_id = networks[0];
    }
    if (neutron_nic_check(nova_of(call)->options.neutron, call, want, &found))
        return call->status;
    want->network_id = rest_str(call, found);
    return 0;
}

/* The answer has the port's addresses, so it is made here; the guest gets it from the agent. Its id is the request's: a second run finds it. */
WAITS static int nic_attach(struct rest_call *call)
{
    struct neutron         *neutron = nova_of(call)->options.neutron;
    struct neutron_nic_want want;
    struct server_edit      edit;
    struct error            err = { 0 };

    if (server_begin(call, ACT_ATTACH_NIC, &edit) || read_nic(call, edit.server, &want)) {
        if (call->state)   /* An earlier run had taken it. */
            neutron_nic_leave(neutron, NULL, call->state, call->param[0], rest_text(call, "port_id")[0] == '\0', &err);
        return call->status;
    }
    Rs__NovaServer *s = edit.server;
    Rs__NovaNic    *nic = record_new(call->arena, &rs__nova_nic__descriptor);
    if (nic == NULL)
        return -ENOMEM;
    if (want.port_id && nic_of(s, want.port_id))
        return rest_fail(call, 409, "Port %s is still in use.", want.port_id);
    if (s->n_nics >= SERVER_NICS_MAX)
        return rest_fail(call, 403, "Maximum number of ports exceeded");
    nic->own = want.port_id == NULL;
    nic->port_id = rest_str(call, nic->own ? call->rq->trace + strlen("req-") : want.port_id);
    nic->network_id = rest_str(call, want.network_id);
    nic->fixed_ip = rest_str(call, want.fixed_ip ? want.fixed_ip : "");
    nic->tag = rest_text(call, "tag");
    nic->state = WANTED;
    if (ARRAY_APPEND(call->arena, s->nics, s->n_nics, nic))
        return -ENOMEM;
    want.port_id = nic->port_id;
    if (!nic->own)   /* A port that is deleted just now is not made again. */
        want.network_id = NULL;
    server_put(call, &edit);
    call->state = nic->port_id;
    int rc = neutron_nic_take(neutron, NULL, &want, s->host, &err);
    if (rc)
        return rest_fail(call, rc == -E_LIMIT ? 400 : rc == -ENOENT ? 404 : rc == -E_CONFLICT ? 409 : 500, "%s", err.text[0] ? err.text : error_text(rc));
    return rest_answer_one(call, "interfaceAttachment", nic_json(call, nic));
}

static int nic_detach(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    struct server_edit          edit;

    if (record && nic_of(SERVER_OF(record), call->param[1]) == NULL)
        return rest_fail(call, 404, "Port id %.100s could not be found.", call->param[1]);
    if (record == NULL || server_begin(call, ACT_DETACH_NIC, &edit))
        return call->status;
    nic_of(edit.server, call->param[1])->state = LEAVING;
    return server_put(call, &edit);
}

/* --- Bodies and routes. --- */

static const struct rest_field attach_fields[] = {
    { .name = "volumeId", REST_UUID, REST_REQUIRED }, { .name = "device", REST_TEXT, REST_NULL }, { .name = "tag", REST_TEXT, 0, 1, SERVER_TAG_MAX, .since = 49 },
    { .name = "delete_on_termination", REST_BOOL, 0, .since = 79 },
};
static const struct rest_object attach_body = { REST_TABLE(attach_fields) };
static const struct rest_field  update_fields[] = {
    { .name = "volumeId", REST_UUID, REST_REQUIRED }, { .name = "device", REST_TEXT, REST_NULL, .since = 85 }, { .name = "tag", REST_TEXT, REST_NULL, .since = 85 },
    { .name = "delete_on_termination", REST_BOOL, 0, .since = 85 }, { .name = "serverId", REST_UUID, 0, .since = 85 }, { .name = "id", REST_UUID, 0, .since = 85 },
};
static const struct rest_object update_body = { REST_TABLE(update_fields) };
static const struct rest_field  nic_fields[] = {
    { .name = "net_id", REST_UUID, 0 }, { .name = "port_id", REST_UUID, 0 }, { .name = "fixed_ips", REST_ANY, 0 },
    { .name = "tag", REST_TEXT, 0, 1, SERVER_TAG_MAX, .since = 49 },
};
static const struct rest_object nic_body = { REST_TABLE(nic_fields) };

#define VOLUMES "/servers/{id}/os-volume_attachments"
#define NICS "/servers/{id}/os-interface"
#define PV "os_compute_api:os-volumes-attachments:"
#define PN "os_compute_api:os-attach-interfaces:"
static const struct rest_route routes[] = {
    { PV "index", "GET", VOLUMES, POLICY_READER, volume_list, .status = 200 },
    { PV "create", "POST", VOLUMES, POLICY_MEMBER, volume_attach, 200, "volumeAttachment", &attach_body, 0, 0 },
    { PV "show", "GET", VOLUMES "/{volume}", POLICY_READER, volume_show, .status = 200 },
    { PV "update", "PUT", VOLUMES "/{volume}", POLICY_MEMBER, volume_update, 202, "volumeAttachment", &update_body, 0, 0 },
    { PV "delete", "DELETE", VOLUMES "/{volume}", POLICY_MEMBER, volume_detach, .status = 202 },
    { PN "list", "GET", NICS, POLICY_READER, nic_list, .status = 200 },
    { PN "create", "POST", NICS, POLICY_MEMBER, nic_attach, 200, "interfaceAttachment", &nic_body, 0, 0 },
    { PN "show", "GET", NICS "/{port}", POLICY_READER, nic_show, .status = 200 },
    { PN "delete", "DELETE", NICS "/{port}", POLICY_MEMBER, nic_detach, .status = 202 },
};
const struct rest_routes nova_attach_routes = { routes, REST_COUNT(routes) };
