/* Fits a machine to this cloud. Whatever would stop the server is to be found here, before any disk is uploaded. */
#include <assert.h>
#include <xxhash.h>

#include "base/utf8.h"
#include "compute/image/decode.h"
#include "compute/image/vmdk_split.h"
#include "compute/import/private.h"
#include "proxy/block/disk/disk.h"

static_assert((int)VM_DISKS_MAX == (int)SERVER_DISKS_MAX && (int)VM_NICS_MAX == (int)SERVER_NICS_MAX,
              "a machine that was read fits a server");

static void add_problem(struct machine_import *m, const char *text)
{
    if (json_array_append_new(m->problems, json_string(text)))
        rest_no_memory(m->call);
}

/* Takes 'known', the keys that the request's map may have. */
static void check_keys(struct machine_import *m, const char *member, const char *noun, json_t *known)
{
    json_t *map = json_object_get(m->call->body, member);

    for (void *at = json_object_iter(map); at; at = json_object_iter_next(map, at))
        if (!json_has_text(known, json_object_iter_key(at)))
            add_problem(m, vm_text(m->vm, "The machine has no %s '%s'.", noun, json_object_iter_key(at)));
    json_decref(known);
}

/* --- Disks. --- */

static void add_range(struct machine_import *m, json_t *inputs, const struct bundle_file *part, uint64_t size)
{
    const json_t *file = json_array_get(json_object_get(m->call->body, "files"), part->index);
    const char *slash = strrchr(part->name, '/');

    json_array_append_new(inputs, json_pack("[s, I, I]", slash ? slash + 1 : part->name, (json_int_t)size,
                                            json_number_of(file, "modified")));
}

/* A file that has changed gives another ID, so that its old upload is not used. */
static const char *disk_id_of_parts(struct machine_import *m, const struct bundle_disk *d)
{
    json_t *inputs =
        json_pack("[s, s, s, s, I]", m->tag, d->disk->slot, d->format, d->decoding, (json_int_t)d->head_hash);

    for (size_t i = 0; i < d->part_count; i++)
        add_range(m, inputs, d->parts[i], d->parts[i]->bytes.size);
    return import_derive_id(m, inputs);
}

/* From the upload as release 0.5 arranged it. Its images and servers have this ID, and an import must find them. */
static const char *disk_id_of_extents(struct machine_import *m, const struct bundle_disk *d)
{
    const char *decoding = vm_text(m->vm, "vmdk-extents %" PRIu64, d->found_size / VMDK_SECTOR);

    for (size_t i = 0; i < d->part_count; i++)
        decoding = vm_text(m->vm, "%s %" PRIu64, decoding, d->parts[i]->bytes.size / VMDK_SECTOR);
    json_t *inputs =
        json_pack("[s, s, s, s, I]", m->tag, d->disk->slot, "vmdk", decoding, (json_int_t)d->head_hash);
    for (size_t i = 0; i < d->part_count; i++)
        add_range(m, inputs, d->parts[i], d->table_sizes[i]);
    for (size_t i = 0; i < d->part_count; i++)
        add_range(m, inputs, d->parts[i], d->parts[i]->bytes.size - d->table_sizes[i]);
    return import_derive_id(m, inputs);
}

static bool has_upload(const struct machine_import *m, size_t disk)
{
    return same_text(json_text_of(import_image(m, disk), "status"), "active");
}

static void choose_ids(struct machine_import *m, size_t index)
{
    const struct bundle_disk *d = &m->bundle.disks[index];

    if (d->twin) {
        m->disk_ids[index] = m->disk_ids[d->twin - m->bundle.disks];
        m->image_ids[index] = m->image_ids[d->twin - m->bundle.disks];
        return;
    }
    bool split = d->table_sizes && d->part_count <= BUNDLE_TABLE_SIZES_MAX;

    m->image_ids[index] = m->disk_ids[index] = split ? disk_id_of_extents(m, d) : disk_id_of_parts(m, d);
    if (split && !has_upload(m, index)) /* An unfinished image of that ID awaits the other arrangement. */
        m->image_ids[index] = disk_id_of_parts(m, d);
}

/* The least that the disk's image will hold. A gzipped file is stored decompressed. */
static uint64_t image_size_of(const struct bundle_disk *d)
{
    if (!d->format || !same_text(d->format, "raw"))
        return d->upload_size;
    uint64_t size = d->found_size ? d->found_size : d->upload_size;
    return d->disk->size > size ? d->disk->size : size;
}

/* A disk that is too small is cut off, or is another one. Only OVF may declare more than a disk's header does. */
static void check_size(struct machine_import *m, size_t index)
{
    enum { SECTOR = 512 };
    const struct bundle_disk *d = &m->bundle.disks[index];
    uint64_t found = import_found_size(m, index), size = found ? found : d->disk->size;

    if (size + SECTOR <= d->disk->size && (same_text(d->format, "raw") || !same_text(m->vm->format, "ovf")))
        add_problem(m, vm_text(m->vm,
                               "Disk %s: the file holds %" PRIu64 " bytes, but the description says %" PRIu64
                               ".",
                               d->disk->slot, size, d->disk->size));
    else if (d->upload_size > DECODE_FILE_MAX && size <= DECODE_FILE_MAX && !d->rearranged)
        add_problem(m,
                    vm_text(m->vm, "Disk %s: a file holds up to %" PRIu64 " TiB. Convert it with qemu-img.",
                            d->disk->slot, DECODE_FILE_MAX >> 40));
    else if (size != (uint64_t)import_volume_gib(m, index) << 30)
        vm_note(m->vm, "The exact size of disk %s: its volume is larger, so zeros follow the disk's end.",
                d->disk->slot);
}

/* "": the request cannot choose a file of UEFI variables. */
static const char *variables_slot_of(const struct machine_import *m)
{
    return m->bundle.takes_variables ? m->vm->variables_slot : "";
}

static json_t *plan_disks(struct machine_import *m)
{
    json_t *shown = json_array(), *slots = json_array();
    struct vm *vm = m->vm;

    import_choose_buses(m);
    for (size_t i = 0; i < vm->disk_count; i++) {
        const struct bundle_disk *d = &m->bundle.disks[i];
        const char *slot = d->disk->slot;

        if (d->problem) {
            add_problem(m, vm_text(vm, "Disk %s: %s.", slot, d->problem));
        } else if (d->part_count) {
            choose_ids(m, i);
            check_size(m, i);
        }
        if (!d->left_out && (uint64_t)import_volume_gib(m, i) > DISK_SIZE_MAX >> 30)
            add_problem(
                m, vm_text(vm, "Disk %s: it has %" PRId64 " GiB, and a volume holds up to %" PRIu64 " GiB.",
                           slot, import_volume_gib(m, i), DISK_SIZE_MAX >> 30));
        json_array_append_new(slots, json_string(slot));
        json_array_append_new(
            shown, json_pack("{s:s, s:s, s:s, s:s, s:I, s:I, s:b, s:b}", "slot", slot, "file",
                             d->name ? d->name : d->disk->path, "bus", d->disk->bus, "controller",
                             same_text(d->disk->bus, "scsi") ? d->disk->controller : "", "size",
                             (json_int_t)import_volume_gib(m, i), "bytes", (json_int_t)d->upload_size,
                             "uploaded", has_upload(m, i), "left_out", d->left_out));
    }
    if (m->bundle.variables_problem)
        add_problem(m, vm_text(vm, "Disk %s: %s.", vm->variables_slot, m->bundle.variables_problem));
    if (variables_slot_of(m)[0])
        json_array_append_new(slots, json_string(vm->variables_slot));
    check_keys(m, "disks", "disk", slots);
    return shown;
}

/* --- Networks. --- */

/* By ID, or by a name that only one of the project's own and the shared networks has. */
WAITS static const json_t *find_network(struct machine_import *m, const char *wanted)
{
    bool by_id = uuid_parse(slice_str(wanted), NULL);
    const char *path = by_id ? "/networks?id=" : "/networks?name=";
    const json_t *found = NULL;

    for (const char *c = wanted; *c; c++)
        path = vm_text(m->vm, "%s%%%02X", path, (uint8_t)*c);
    const json_t *networks = json_object_get(import_ask(m, IMPORT_NEUTRON, "GET", path, NULL), "networks");
    for (size_t i = 0; i < json_array_size(networks); i++) {
        const json_t *network = json_array_get(networks, i);

        if (!by_id && !same_text(json_text_of(network, "project_id"), m->call->project) &&
            !json_is_true(json_object_get(network, "shared")))
            continue;
        if (found)
            return NULL;
        found = network;
    }
    return found;
}

WAITS static void map_nic(struct machine_import *m, struct import_nic *nic, const char *slot,
                          const char *wanted)
{
    const json_t *network = find_network(m, wanted);
    struct neutron_nic_want want = {.project = m->call->project, .network_id = json_text_of(network, "id")};
    const char *checked;

    if (!network) {
        add_problem(m, vm_text(m->vm, "Network %s could not be found, or several have that name.", wanted));
        return;
    }
    neutron_nic_check(m->nova->options.neutron, m->call, &want, &checked);
    nic->network_id = want.network_id;
    nic->network_name = json_text_of(network, "name")[0] ? json_text_of(network, "name") : nic->network_id;
    vm_note(m->vm,
            "IP addresses and firewall rules: each port gets a new address and the default security group.");
    if (!nic->mac[0]) {
        vm_note(m->vm, "The MAC address of %s: the description has none.", slot);
    } else if (!m->call->admin && !same_text(json_text_of(network, "project_id"), m->call->project)) {
        vm_note(m->vm, "The MAC address of %s: only an admin may set one on another project's network.",
                slot);
        nic->mac = "";
    }
    for (const struct import_nic *other = m->nics; other < nic && nic->mac[0]; other++)
        if (other->network_id && same_text(other->network_id, nic->network_id) &&
            same_text(other->mac, nic->mac))
            add_problem(m,
                        vm_text(m->vm, "Two interfaces on one network have the MAC address %s.", nic->mac));
}

WAITS static json_t *plan_nics(struct machine_import *m)
{
    const json_t *map = json_object_get(m->call->body, "networks");
    json_t *shown = json_array(), *known = json_array();
    struct vm *vm = m->vm;

    m->nic_model = rest_text(m->call, "nic_model");
    for (size_t i = 0; i < vm->nic_count; i++) {
        const char *slot = vm_text(vm, "nic%zu", i + 1), *keys[] = {slot, vm->nics[i].network, "*"},
                   *wanted = "";
        struct import_nic *nic = &m->nics[i];

        for (size_t k = 0; k < REST_COUNT(keys); k++) {
            json_array_append_new(known, json_string(keys[k]));
            wanted = wanted[0] ? wanted : json_text_of(map, keys[k]);
        }
        nic->mac = vm->nics[i].mac;
        if (!wanted[0])
            add_problem(m,
                        vm_text(vm, "Choose a network, or none, for %s on '%s'.", slot, vm->nics[i].network));
        else if (same_text(wanted, "none"))
            vm_note(vm, "Interface %s: it is left out.", slot);
        else
            map_nic(m, nic, slot, wanted);
        if (nic->network_id && !m->nic_model[0])
            m->nic_model = vm->nics[i].model;
        if (nic->network_id && !same_text(m->nic_model, vm->nics[i].model))
            vm_note(vm, "The model %s of %s: all interfaces of the server are %s.", vm->nics[i].model, slot,
                    m->nic_model);
        json_array_append_new(shown, json_pack("{s:s, s:s, s:s, s:s, s:s}", "slot", slot, "source_network",
                                               vm->nics[i].network, "mac_address", nic->mac, "network",
                                               nic->network_id ? vm_text(vm, "%s", nic->network_name) : "",
                                               "model", nic->network_id ? m->nic_model : vm->nics[i].model));
    }
    if (vm->nic_count == 0 && json_object_get(map, "*") && !same_text(json_text_of(map, "*"), "none"))
        add_problem(
            m, "The machine has no interface. Import it without a network, and then add one to the server.");
    json_array_append_new(known, json_string("*"));
    check_keys(m, "networks", "interface or network", known);
    return shown;
}

/* Returns how many ports are still to be made. */
WAITS static int64_t check_addresses(struct machine_import *m)
{
    int64_t missing = 0;

    for (const struct import_nic *nic = m->nics; nic < m->nics + m->vm->nic_count; nic++) {
        const json_t *port = nic->network_id && nic->mac[0] ? import_port(m, nic) : NULL;

        missing += nic->network_id && !port;
        if (!port)
            continue;
        if (json_text_of(port, "device_id")[0] ||
            !same_text(json_text_of(port, "project_id"), m->call->project))
            add_problem(m, vm_text(m->vm, "The MAC address %s is in use by port %s.", nic->mac,
                                   json_text_of(port, "id")));
        else
            vm_note(m->vm, "No port is made for %s: the server takes the free port %s as it is.", nic->mac,
                    json_text_of(port, "id"));
    }
    return missing;
}

/* --- CPUs and memory. --- */

/* The one that is named, or else the smallest that is large enough and adds nothing to the machine. */
static const Rs__NovaFlavor *find_flavor(const struct machine_import *m, const char *wanted)
{
    const Rs__NovaFlavor *best = NULL;

    for (const struct mirror_record *r = m->call->mirror->first[FLAVOR]; r; r = r->after) {
        const Rs__NovaFlavor *f = FLAVOR_OF(r);

        if (f->disabled || !(f->is_public || texts_have(f->projects, f->n_projects, m->call->project)))
            continue;
        if (same_text(f->id, wanted))
            return f;
        if (same_text(f->name, wanted))
            best = f;
        if (wanted[0] || f->n_extra_specs || f->ephemeral || f->swap || (uint64_t)f->vcpus < m->vm->vcpus ||
            (uint64_t)f->ram < m->vm->memory_mib)
            continue;
        if (!best || f->ram < best->ram || (f->ram == best->ram && f->vcpus < best->vcpus))
            best = f;
    }
    return best;
}

/* Gives the machine the flavor's size. The result is borrowed until the next wait, and may be NULL. */
static const Rs__NovaFlavor *choose_flavor(struct machine_import *m)
{
    struct vm *vm = m->vm;
    const char *wanted = rest_text(m->call, "flavor");
    const char *size = vm_text(vm, "%" PRIu64 " vCPUs and %" PRIu64 " MiB", vm->vcpus, vm->memory_mib);
    const Rs__NovaFlavor *f = find_flavor(m, wanted);
    bool exact = f && (uint64_t)f->vcpus == vm->vcpus && (uint64_t)f->ram == vm->memory_mib;

    m->flavor_name = "";
    if (!exact && !wanted[0] && m->call->admin) {
        m->flavor_name = vm_text(vm, "imported-%" PRIu64 "c-%" PRIu64 "m", vm->vcpus, vm->memory_mib);
        return NULL;
    }
    if (!f) {
        add_problem(m, wanted[0]
                           ? vm_text(vm, "Flavor %s could not be found.", wanted)
                           : vm_text(vm, "No flavor has %s. Choose one, or ask an admin to make one.", size));
        return NULL;
    }
    if (!exact)
        vm_note(vm, "The size of %s: the server has that of flavor %s.", size, f->name);
    m->flavor_id = rest_str(m->call, f->id);
    m->flavor_name = vm_text(vm, "%s", f->name);
    if (vm->cores > 1 && vm->cores == vm->vcpus) /* One socket stays one: Windows uses few. */
        vm->cores = (uint64_t)f->vcpus;
    vm->vcpus = (uint64_t)f->vcpus;
    vm->memory_mib = (uint64_t)f->ram;
    return f;
}

/* --- The whole. --- */

WAITS static const json_t *get_member(struct machine_import *m, enum import_service service, const char *path,
                                      const char *name)
{
    return json_object_get(import_ask(m, service, "GET", path, NULL), name);
}

WAITS static void check_quotas(struct machine_import *m, int64_t ports)
{
    int64_t volumes = 0, gib = 0, largest_gib = 0, images = 0, mib = 0;

    for (size_t i = 0; i < m->vm->disk_count; i++) {
        int64_t size = m->bundle.disks[i].left_out ? 0 : import_volume_gib(m, i);

        volumes += !m->bundle.disks[i].left_out;
        gib += size;
        largest_gib = size > largest_gib ? size : largest_gib;
        if (m->bundle.disks[i].twin)
            continue;
        images += m->image_ids[i] && !import_image(m, i);
        if (m->image_ids[i] && !has_upload(m, i))
            mib += (int64_t)(image_size_of(&m->bundle.disks[i]) >> 20);
    }
    const json_t *nova = json_object_get(get_member(m, IMPORT_NOVA, "/limits", "limits"), "absolute");
    const json_t *cinder = json_object_get(get_member(m, IMPORT_CINDER, "/limits", "limits"), "absolute");
    const json_t *glance = get_member(m, IMPORT_GLANCE, "/info/usage", "usage");
    const json_t *neutron =
        get_member(m, IMPORT_NEUTRON, vm_text(m->vm, "/quotas/%s/details", m->call->project), "quota");
    const json_t *volume_quotas =
        get_member(m, IMPORT_CINDER, vm_text(m->vm, "/os-quota-sets/%s", m->call->project), "quota_set");
    const struct {
        const json_t *answer;
        const char *quota, *limit, *used;
        int64_t needed;
    } needs[] = {
        {nova, "instances", "maxTotalInstances", "totalInstancesUsed", 1},
        {nova, "cores", "maxTotalCores", "totalCoresUsed", (int64_t)m->vm->vcpus},
        {nova, "ram", "maxTotalRAMSize", "totalRAMUsed", (int64_t)m->vm->memory_mib},
        {cinder, "volumes", "maxTotalVolumes", "totalVolumesUsed", volumes},
        {cinder, "gigabytes", "maxTotalVolumeGigabytes", "totalGigabytesUsed", gib},
        {volume_quotas, "per_volume_gigabytes", "per_volume_gigabytes", "", largest_gib},
        {json_object_get(glance, "image_count_total"), "image_count_total", "limit", "usage", images},
        {json_object_get(glance, "image_size_total"), "image_size_total", "limit", "usage", mib},
        {json_object_get(neutron, "port"), "ports", "limit", "used", ports}};

    for (size_t i = 0; i < REST_COUNT(needs); i++) {
        const json_t *limits = needs[i].answer;
        int64_t limit = json_number_of(limits, needs[i].limit), used = json_number_of(limits, needs[i].used);

        if (limit >= 0 && needs[i].needed && needs[i].needed > limit - used)
            add_problem(m, vm_text(m->vm,
                                   "Quota exceeded for %s: the machine needs %" PRId64 ", and %" PRId64
                                   " of %" PRId64 " are used.",
                                   needs[i].quota, needs[i].needed, used, limit));
    }
}

static const char *fingerprint_of(struct machine_import *m, const struct import_hardware *h)
{
    uint64_t description = XXH64(m->bundle.description.data, m->bundle.description.size, 0);
    json_t *inputs = json_pack("[I, s, s, s]", (json_int_t)description, h->firmware, m->nic_model,
                               rest_text(m->call, "flavor"));

    for (size_t i = 0; i < m->vm->disk_count; i++)
        json_array_append_new(
            inputs, json_pack("[s?, s, b]", m->disk_ids[i], h->buses[i], m->bundle.disks[i].left_out));
    for (size_t i = 0; i < m->vm->nic_count; i++)
        json_array_append_new(inputs, json_pack("[s?]", m->nics[i].network_id));
    if (h->variables.size)
        json_array_append_new(inputs,
                              json_integer((json_int_t)XXH64(h->variables.data, h->variables.size, 0)));
    if (h->scsi_model[0])
        json_array_append_new(inputs, json_string(h->scsi_model));
    return import_derive_id(m, inputs);
}

/* A server that release 0.4 imported has the fingerprint of the hardware 'old'. A repeated import must find it. */
static void choose_fingerprint(struct machine_import *m, const char *firmware,
                               const struct import_hardware *old)
{
    struct import_hardware chosen = {
        .firmware = firmware, .scsi_model = m->scsi_model, .variables = m->bundle.variables};
    bool imported;

    for (size_t i = 0; i < m->vm->disk_count; i++)
        chosen.buses[i] = m->vm->disks[i].bus;
    const char *current = fingerprint_of(m, &chosen);
    m->fingerprint = fingerprint_of(m, old);
    import_server(m, &imported);
    if (!imported)
        m->fingerprint = current;
    else if (!same_text(m->fingerprint, current))
        vm_warn(m->vm, "The SCSI controller or UEFI variables of this plan: the server was already made "
                       "without them. To have them, choose another name.");
}

static json_t *warnings_of(struct machine_import *m)
{
    json_t *warnings = json_array();

    for (size_t i = 0; i < m->vm->note_count; i++)
        if (m->vm->may_stop_boot[i] && json_array_append_new(warnings, json_string(m->vm->notes[i])))
            rest_no_memory(m->call);
    return warnings;
}

void import_plan(struct machine_import *m)
{
    struct vm *vm = m->vm;
    const struct import_hardware old = import_hardware_of_0_4(m);
    const char *firmware = import_choose_firmware(m);
    json_t *disks = plan_disks(m);
    json_t *nics = plan_nics(m);
    const Rs__NovaFlavor *flavor = choose_flavor(m);
    bool imported;

    m->properties = import_properties(m);
    vm_note(vm, "The CPU model, chipset, PCI addresses, UUID and serial numbers. Interfaces may get other "
                "names in the guest.");
    choose_fingerprint(m, firmware, &old);
    if (utf8_count(slice_str(m->name)) > SERVER_NAME_MAX || !m->name[0])
        add_problem(m, "Choose a name of 1 to 255 characters.");
    const Rs__NovaServer *server = import_server(m, &imported);
    const char *seen = rest_text(m->call, "server_id");
    bool begun = server || json_array_size(m->images);

    if (seen[0] && !(imported && same_text(server->id, seen)))
        add_problem(m, vm_text(vm, "Server %s was deleted or renamed during the import.", seen));
    else if (server && same_text(server->task_state, "deleting"))
        add_problem(
            m, vm_text(vm, "The server named %s is being deleted. Import again when it is gone.", m->name));
    else if (server && !imported)
        add_problem(
            m, vm_text(vm, "There is a server named %s, from other files or options. Choose another name.",
                       m->name));
    const char *obstacle = imported ? NULL : import_check_server(m, flavor);
    if (obstacle)
        add_problem(m, obstacle);
    if (!imported)
        check_quotas(m, check_addresses(m));
    m->answer = import_keep(
        m,
        json_pack("{s:s, s:s, s:s, s:I, s:I, s:s, s:s, s:s, s:o, s:o, s:o, s:o, s:O, s:b, s:s, s:s}",
                  "status", "planned", "name", m->name, "format", vm->format, "vcpus", (json_int_t)vm->vcpus,
                  "ram", (json_int_t)vm->memory_mib, "flavor", m->flavor_name, "firmware", firmware, "tpm",
                  vm->tpm, "disks", disks, "interfaces", nics, "notes", json_texts(vm->notes, vm->note_count),
                  "warnings", warnings_of(m), "problems", m->problems, "begun", begun, "uefi_variables",
                  m->bundle.variables.size ? m->bundle.variables_name : "", "uefi_variables_slot",
                  variables_slot_of(m)));
}
