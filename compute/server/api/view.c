/* compute/server/api/view.c - servers as clients see them, member by member as microversions brought them. */
#include "base/hex.h"
#include "compute/server/server.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "compute/server/host.h"

#define SET(name, value) json_object_set_new(object, name, value)

json_t *nova_links_json(struct rest_call *call, const char *collection, const char *id)
{
    return json_pack("[{s:s, s:s}, {s:s, s:s}]", "rel", "self", "href", rest_url(call, "%s/%s", collection, id), "rel", "bookmark", "href",
                     nova_bookmark(call, collection, id));
}

const char *nova_bookmark(struct rest_call *call, const char *collection, const char *id)
{
    const char *self = rest_url(call, "%s/%s", collection, id), *host = rest_host_url(call);
    return rest_str(call, arena_printf(call->arena, "%s%s", host, self + strlen(host) + strlen(call->rest->api->path)));
}

/* Which servers share a host, without telling which host it is. */
json_t *nova_host_id(const char *project, const char *host)
{
    uint8_t  digest[EVP_MAX_MD_SIZE];
    char     text[256], out[57] = "";
    unsigned size = 0;
    int      n = snprintf(text, sizeof text, "%s%s", project, host);

    if (host[0] && n < (int)sizeof text && EVP_Digest(text, (size_t)n, digest, &size, EVP_sha224(), NULL) == 1)
        hex_encode(out, digest, 28);
    return json_string(out);
}

/* --- Addresses. --- */

static void add_address(json_t *array, const char *ip, int version, const char *type, const char *mac, bool full)
{
    json_t *address = json_pack("{s:i, s:s}", "version", version, "addr", ip);

    if (full) {
        json_object_set_new(address, "OS-EXT-IPS:type", json_string(type));
        json_object_set_new(address, "OS-EXT-IPS-MAC:mac_addr", json_string(mac));
    }
    json_array_append_new(array, address);
}

json_t *server_addresses_json(struct rest_call *call, const Rs__NovaServer *s, const char *network, bool full)
{
    json_t            *object = json_object();
    struct neutron_nic nic;

    for (size_t i = 0; i < s->n_nics && strcmp(s->vm_state, "building") != 0; i++) {
        if (neutron_nic_get(nova_of(call)->options.neutron, s->nics[i]->port_id, call->arena, &nic) || (network && strcmp(nic.network, network) != 0))
            continue;
        json_t *array = json_object_get(object, nic.network);
        if (array == NULL) {
            array = json_array();
            json_object_set_new(object, nic.network, array);
        }
        for (uint32_t k = 0; k < nic.addresses; k++)
            add_address(array, nic.address[k].ip, nic.address[k].version, "fixed", nic.mac, full);
        for (uint32_t k = 0; k < nic.addresses; k++)
            if (nic.address[k].floating && nic.address[k].floating[0])
                add_address(array, nic.address[k].floating, 4, "floating", nic.mac, full);
    }
    return object;
}

/* Each name once, whatever number of ports has it. NULL: there are none, and then the member is missing. */
static json_t *groups_json(struct rest_call *call, const Rs__NovaServer *s)
{
    json_t            *array = json_array();
    struct neutron_nic nic;

    for (size_t i = 0; i < s->n_nics; i++) {
        if (neutron_nic_get(nova_of(call)->options.neutron, s->nics[i]->port_id, call->arena, &nic))
            continue;
        for (const char *const *name = nic.groups; name && *name; name++) {
            json_t *group;
            size_t  k;
            bool    there = false;
            json_array_foreach (array, k, group)
                there |= strcmp(json_string_value(json_object_get(group, "name")), *name) == 0;
            if (!there)
                json_array_append_new(array, json_pack("{s:s}", "name", *name));
        }
    }
    if (json_array_size(array))
        return array;
    json_decref(array);
    return NULL;
}

/* --- Parts. --- */

static json_t *flavor_json(struct rest_call *call, const Rs__NovaFlavorCopy *f)
{
    if (f == NULL)
        return json_object();
    if (call->version < 47)
        return json_pack("{s:s, s:[{s:s, s:s}]}", "id", f->id, "links", "rel", "bookmark", "href", nova_bookmark(call, "flavors", f->id));
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:s, s:o}", "vcpus", (json_int_t)f->vcpus, "ram", (json_int_t)f->ram, "disk", (json_int_t)f->disk,
                     "ephemeral", (json_int_t)f->ephemeral, "swap", (json_int_t)f->swap, "original_name", f->name, "extra_specs",
                     rest_pairs_json(f->extra_specs, f->n_extra_specs));
}

static json_t *image_json(struct rest_call *call, const Rs__NovaServer *s)
{
    if (s->image_id[0] == '\0')
        return json_string("");
    return json_pack("{s:s, s:[{s:s, s:s}]}", "id", s->image_id, "links", "rel", "bookmark", "href", nova_bookmark(call, "images", s->image_id));
}

static json_t *fault_json(const struct rest_call *call, const Rs__NovaFault *f)
{
    json_t *object = json_pack("{s:I, s:o, s:s}", "code", (json_int_t)(f->code ? f->code : 500), "created", rest_short_time(f->created_at), "message", f->message);

    if (f->details[0] && (call->admin || f->code != 500))
        SET("details", json_string(f->details));
    return object;
}

bool server_shows_volume(const struct rest_call *call, const Rs__NovaDisk *disk)
{
    struct cinder_volume volume;

    if (disk->volume_id[0] == '\0')
        return false;
    return disk->source[0] == '\0' || cinder_volume_get(nova_of(call)->options.cinder, disk->volume_id, call->arena, &volume) != -ENOENT;
}

static json_t *volumes_json(const struct rest_call *call, const Rs__NovaServer *s)
{
    json_t *array = json_array();

    for (size_t i = 0; i < s->n_disks; i++) {
        if (!server_shows_volume(call, s->disks[i]))
            continue;
        json_t *object = json_pack("{s:s}", "id", s->disks[i]->volume_id);
        if (call->version >= 3)
            SET("delete_on_termination", json_boolean(s->disks[i]->delete_on_termination));
        json_array_append_new(array, object);
    }
    return array;
}

static const char *host_status(const struct rest_call *call, const Rs__NovaServer *s)
{
    const struct mirror_record *record = s->host[0] ? mirror_get(call->mirror, SERVER_HOST, s->host) : NULL;

    if (record == NULL)
        return "";
    if (!schedule_alive(call->mirror, SERVER_HOST_OF(record), rest_now_us(call)))
        return "DOWN";
    return SERVER_HOST_OF(record)->disabled ? "MAINTENANCE" : "UP";
}

/* --- Members that only some see, or only some answers have. --- */

static void add_admin(const struct rest_call *call, json_t *object, const Rs__NovaServer *s, bool user_data)
{
    char                name[32];
    const Rs__NovaDisk *root = server_root(s);

    snprintf(name, sizeof name, "instance-%.8s", s->id);
    SET("OS-EXT-SRV-ATTR:host", json_text_or_null(s->host));
    SET("OS-EXT-SRV-ATTR:instance_name", json_string(name));
    SET("OS-EXT-SRV-ATTR:hypervisor_hostname", json_text_or_null(s->host));
    if (call->version < 3)
        return;
    SET("OS-EXT-SRV-ATTR:reservation_id", json_string(s->reservation_id));
    SET("OS-EXT-SRV-ATTR:launch_index", json_integer(strtol(s->launch_index, NULL, 10)));
    SET("OS-EXT-SRV-ATTR:hostname", json_string(s->hostname));
    SET("OS-EXT-SRV-ATTR:kernel_id", json_string(""));
    SET("OS-EXT-SRV-ATTR:ramdisk_id", json_string(""));
    SET("OS-EXT-SRV-ATTR:root_device_name", json_text_or_null(root ? root->device : ""));
    if (user_data)
        SET("OS-EXT-SRV-ATTR:user_data", json_text_or_null(s->user_data));
}

static void add_more(struct rest_call *call, json_t *object, const Rs__NovaServer *s, bool user_data)
{
    SET("OS-EXT-AZ:availability_zone", json_string(s->zone[0] ? s->zone : s->zone_wanted));
    SET("config_drive", json_string(s->config_drive ? "True" : ""));
    SET("OS-SRV-USG:launched_at", rest_time(s->launched_at));
    SET("OS-SRV-USG:terminated_at", rest_time(s->deleted_at));
    json_t *groups = groups_json(call, s);
    if (groups)
        SET("security_groups", groups);
    if (rest_privileged(call, "os_compute_api:os-extended-server-attributes"))
        add_admin(call, object, s, user_data);
    SET("OS-EXT-STS:task_state", json_text_or_null(s->task_state));
    SET("OS-EXT-STS:vm_state", json_string(s->vm_state));
    SET("OS-EXT-STS:power_state", json_integer((json_int_t)s->power_state));
    SET("os-extended-volumes:volumes_attached", volumes_json(call, s));
    if (call->version >= 16 && rest_privileged(call, "os_compute_api:servers:show:host_status"))
        SET("host_status", json_string(host_status(call, s)));
}

static void add_versions(const struct rest_call *call, json_t *object, const Rs__NovaServer *s, enum server_view view)
{
    if (call->version >= 9)
        SET("locked", json_boolean(s->locked));
    if (call->version >= 73)
        SET("locked_reason", json_text_or_null(s->locked_reason));
    if (call->version >= 19)
        SET("description", json_text_or_null(s->description));
    if (call->version >= 26)
        SET("tags", json_texts(s->tags, s->n_tags));
    if (call->version >= 63)
        SET("trusted_image_certificates", json_null());
    if (call->version >= 90 && json_object_get(object, "OS-EXT-SRV-ATTR:hostname") == NULL)
        SET("OS-EXT-SRV-ATTR:hostname", json_string(s->hostname));
    if (call->version >= 96)
        SET("pinned_availability_zone", json_text_or_null(s->zone_wanted));
    if (call->version >= 71 && view != SERVER_LISTED)
        SET("server_groups", s->group_id[0] ? json_pack("[s]", s->group_id) : json_array());
}

json_t *server_json(struct rest_call *call, const Rs__NovaServer *s, enum server_view view)
{
    const char *status = server_status(s->vm_state, s->task_state);
    bool        rebuilt = strcmp(call->route->method, "POST") == 0;
    json_t     *object = json_pack("{s:s, s:s, s:o}", "id", s->id, "name", s->name, "links", nova_links_json(call, "servers", s->id));

    if (view == SERVER_BRIEF)
        return object;
    SET("status", json_string(status));
    SET("tenant_id", json_string(s->project_id));
    SET("user_id", json_string(s->user_id));
    SET("metadata", rest_pairs_json(s->metadata, s->n_metadata));
    SET("hostId", nova_host_id(s->project_id, s->host));
    SET("image", image_json(call, s));
    SET("flavor", flavor_json(call, s->flavor));
    SET("created", rest_short_time(s->created_at));
    SET("updated", rest_short_time(s->updated_at));
    SET("addresses", server_addresses_json(call, s, NULL, view != SERVER_CHANGED || call->version >= 75));
    SET("accessIPv4", json_string(s->access_ip_v4));
    SET("accessIPv6", json_string(s->access_ip_v6));
    SET("OS-DCF:diskConfig", json_string(s->manual_disk ? "MANUAL" : "AUTO"));
    if (s->fault && (strcmp(status, "ERROR") == 0 || strcmp(status, "DELETED") == 0))
        SET("fault", fault_json(call, s->fault));
    if (strstr("ACTIVE BUILD REBUILD RESIZE VERIFY_RESIZE MIGRATING", status))
        SET("progress", json_integer(0));
    if (view != SERVER_CHANGED || call->version >= 75)
        add_more(call, object, s, !rebuilt);
    if (view != SERVER_CHANGED || call->version >= 75 || (rebuilt && call->version >= 54))
        SET("key_name", json_text_or_null(s->key_name));
    add_versions(call, object, s, view);
    return object;
}
