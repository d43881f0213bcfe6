/* The firmware and the disk controllers that a machine gets, and whether a host can run it. */
#include "compute/import/private.h"
#include "compute/server/life/life.h"

static void move_to_sata(struct vm *vm, struct vm_disk *disk, const char *controller, const char *why)
{
    vm_warn(vm, "The disk controller %s: %s. On sata, the guest needs its AHCI driver at boot%s.", controller,
            why, vm->secure_boot ? "" : "; without it, choose the bus ide");
    disk->bus = "sata";
}

/* Unless the description names the boot disk, the system may be on any disk. */
static bool may_hide_system(const struct vm *vm, const char *controller)
{
    if (!vm->uefi || same_text(controller, "virtio-scsi"))
        return false;
    return !vm->disks[0].boot || same_text(controller, vm->disks[0].controller);
}

/* A server has one model of SCSI controller. The guest has the driver for that of its first such disk. */
static void choose_scsi_model(struct machine_import *m)
{
    struct vm *vm = m->vm;
    const char *model = NULL;

    for (size_t i = 0; i < vm->disk_count; i++) {
        struct vm_disk *disk = &vm->disks[i];

        if (m->bundle.disks[i].left_out || !same_text(disk->bus, "scsi"))
            continue;
        if (may_hide_system(vm, disk->controller)) {
            move_to_sata(vm, disk, disk->controller, "the UEFI firmware cannot boot from it");
            continue;
        }
        if (!model)
            model = disk->controller;
        if (!same_text(model, disk->controller))
            vm_note(vm, "The controller %s of disk %s: all SCSI disks of the server are on %s.",
                    disk->controller, disk->slot, model);
        disk->controller = model;
    }
    m->scsi_model = model && !same_text(model, "virtio-scsi") ? model : "";
}

static bool has_known_bus(const struct vm_disk *disk)
{
    return rest_is_word("virtio scsi sata ide usb", slice_str(disk->bus));
}

void import_choose_buses(struct machine_import *m)
{
    const char *wanted = rest_text(m->call, "disk_bus");
    struct vm *vm = m->vm;
    size_t ide = 0;

    for (size_t i = 0; i < vm->disk_count; i++) {
        struct vm_disk *disk = &vm->disks[i];
        bool known = has_known_bus(disk);

        if (m->bundle.disks[i].left_out) {
            disk->bus = known ? disk->bus : "sata";
        } else if (wanted[0]) {
            if (!same_text(wanted, disk->bus) || !same_text(disk->controller, "virtio-scsi"))
                vm_warn(vm, "The disk controller: the guest needs its %s driver at boot.",
                        same_text(wanted, "scsi") ? "virtio-scsi" : wanted);
            disk->bus = wanted;
            disk->controller = "virtio-scsi";
        } else if (!known) {
            move_to_sata(vm, disk, disk->bus, "servers have none of that model");
        } else if (same_text(disk->bus, "ide") && (vm->secure_boot || ++ide > MACHINE_IDE_DISKS_MAX)) {
            disk->bus = "sata";
            vm_warn(vm, "The IDE controller: it takes four disks, and none with Secure Boot.");
        }
    }
    choose_scsi_model(m);
}

static void check_certificates(struct machine_import *m)
{
    size_t with = 0, without = 0;

    for (const struct mirror_record *r = m->call->mirror->first[PROVIDER]; r; r = r->after) {
        const Rs__PlacementProvider *provider = MIRROR_MESSAGE(r, Rs__PlacementProvider);

        if (provider_has_trait(provider, TRAIT_SECURE_BOOT_2023))
            with++;
        else
            without += provider_has_trait(provider, TRAIT_UEFI);
    }
    if (without)
        vm_warn(
            m->vm,
            "Microsoft's Secure Boot certificates of 2023, which an updated Windows needs: %s them. Ask an "
            "admin to add them, or choose the firmware uefi.",
            with ? "some hosts lack" : "no host has");
}

static void warn_of_new_variables(struct machine_import *m)
{
    struct vm *vm = m->vm;
    const char *advice = "";

    if (m->bundle.variables_name && !m->bundle.variables_problem)
        advice = " The machine's are for another firmware than the chosen one.";
    else if (vm->variables_path && vm->variables_path[0])
        advice =
            vm_text(vm, " To keep them, give %s as the disk %s.", vm->variables_path, vm->variables_slot);
    vm_warn(vm,
            "UEFI variables, such as boot entries and your own keys. The firmware looks for the usual boot "
            "loaders.%s",
            advice);
    if (vm->secure_boot)
        check_certificates(m);
}

static const char *firmware_of(const struct vm *vm)
{
    if (!vm->uefi)
        return "bios";
    return vm->secure_boot ? "secure-boot" : "uefi";
}

const char *import_choose_firmware(struct machine_import *m)
{
    const char *wanted = rest_text(m->call, "firmware");
    struct vm *vm = m->vm;

    if (!wanted[0] && vm->secure_boot_doubt)
        vm_warn(vm, "%s", vm->secure_boot_doubt);
    if (wanted[0] && !same_text(wanted, firmware_of(vm))) {
        if (vm->uefi == same_text(wanted, "bios"))
            vm_warn(vm, "The firmware: the disk needs a boot loader for %s.", wanted);
        vm->uefi = !same_text(wanted, "bios");
        vm->secure_boot = same_text(wanted, "secure-boot");
        m->bundle.variables = SLICE_NONE; /* They would switch Secure Boot back. */
    }
    if (!vm->uefi)
        m->bundle.variables_problem = NULL;
    if (vm->uefi && m->bundle.variables.size == 0)
        warn_of_new_variables(m);
    return firmware_of(vm);
}

struct import_hardware import_hardware_of_0_4(const struct machine_import *m)
{
    const char *firmware = rest_text(m->call, "firmware"), *wanted = rest_text(m->call, "disk_bus");
    struct import_hardware old = {.firmware = m->vm->uefi ? "uefi" : "bios", .scsi_model = ""};
    size_t ide = 0;

    if (firmware[0])
        old.firmware = firmware;
    else if (m->bundle.described_secure_boot)
        old.firmware = "secure-boot";
    for (size_t i = 0; i < m->vm->disk_count; i++) {
        const struct vm_disk *disk = &m->vm->disks[i];

        old.buses[i] = has_known_bus(disk) && same_text(disk->controller, "virtio-scsi") ? disk->bus : "sata";
        if (m->bundle.disks[i].left_out)
            continue;
        if (wanted[0])
            old.buses[i] = wanted;
        else if (same_text(disk->bus, "ide") &&
                 (same_text(old.firmware, "secure-boot") || ++ide > MACHINE_IDE_DISKS_MAX))
            old.buses[i] = "sata";
    }
    return old;
}

json_t *import_properties(struct machine_import *m)
{
    struct vm *vm = m->vm;
    bool topology = vm->cores * vm->threads > 1;

    if (topology && vm->vcpus % (vm->cores * vm->threads)) {
        vm_note(vm, "The CPU topology: it does not fit %" PRIu64 " vCPUs.", vm->vcpus);
        topology = false;
    }
    const char *const pairs[][2] = {
        {"hw_firmware_type", vm->uefi ? "uefi" : "bios"},
        {"hw_uefi_boot_entries", vm->uefi ? "true" : ""},
        {"os_secure_boot", vm->secure_boot ? "required" : ""},
        {"hw_tpm_version", vm->tpm},
        {"hw_disk_bus", vm->disks[0].bus},
        {"hw_scsi_model", m->scsi_model},
        {"hw_vif_model", m->nic_model},
        {"hw_cpu_cores", topology ? vm_text(vm, "%" PRIu64, vm->cores) : ""},
        {"hw_cpu_threads", topology ? vm_text(vm, "%" PRIu64, vm->threads) : ""},
        {"hw_qemu_guest_agent", vm->agent ? "true" : ""},
        {"os_type", vm->windows ? "windows" : ""},
    };
    json_t *properties = import_keep(m, json_object());

    for (size_t i = 0; i < REST_COUNT(pairs); i++)
        if (json_object_set_new(properties, pairs[i][0], json_string(pairs[i][1])))
            rest_no_memory(m->call);
    return properties;
}

static bool has_host(struct machine_import *m, const Rs__NovaServer *server, const char **ret_why)
{
    const struct schedule schedule = {.mirror = m->call->mirror,
                                      .server = server,
                                      .flavor = server->flavor,
                                      .now_us = rest_now_us(m->call),
                                      .arena = m->call->arena};

    return schedule_choose(&schedule, ret_why) != NULL;
}

/* Shrinks the server's flavor to learn what the hosts are short of. */
static const char *ask_scheduler(struct machine_import *m, Rs__NovaServer *server)
{
    Rs__NovaFlavorCopy *flavor = server->flavor;
    const char *memory = vm_text(m->vm, "%" PRId64 " MiB of memory", flavor->ram);
    const char *cpus = vm_text(m->vm, "%" PRId64 " vCPUs", flavor->vcpus), *why = NULL;
    const struct {
        int64_t ram, vcpus;
        const char *lacking;
    } smaller[] = {{1, flavor->vcpus, memory},
                   {flavor->ram, 1, cpus},
                   {1, 1, vm_text(m->vm, "%s and %s", cpus, memory)}};

    if (has_host(m, server, &why))
        return NULL;
    for (size_t i = 0; i < REST_COUNT(smaller); i++) {
        flavor->ram = smaller[i].ram;
        flavor->vcpus = smaller[i].vcpus;
        if (has_host(m, server, &why))
            return vm_text(m->vm, "No host has room for %s. Choose a smaller flavor, or make room.",
                           smaller[i].lacking);
    }
    return vm_text(m->vm, "No host can run the machine: %s.", rest_str(m->call, why));
}

const char *import_check_server(struct machine_import *m, const Rs__NovaFlavor *flavor)
{
    Rs__NovaFlavorCopy copy = RS__NOVA_FLAVOR_COPY__INIT;
    Rs__NovaServer server = RS__NOVA_SERVER__INIT;
    Rs__NovaDisk disks[VM_DISKS_MAX], *pointers[VM_DISKS_MAX];
    struct rest_pairs properties;
    struct machine machine;
    struct error err = {0};

    if (rest_pairs_merge(m->call, (struct rest_pairs){0}, m->properties, &properties))
        return NULL;
    server.project_id = rest_str(m->call, m->call->project);
    server.job = RS__NOVA_JOB__NOVA_BUILD;
    server.flavor = &copy;
    server.image_properties = properties.pair;
    server.n_image_properties = properties.count;
    server.disks = pointers;
    for (size_t i = 0; i < m->vm->disk_count; i++) {
        rs__nova_disk__init(&disks[i]);
        disks[i].boot_index = (int64_t)i;
        disks[i].bus = rest_str(m->call, m->vm->disks[i].bus);
        if (!m->bundle.disks[i].left_out)
            pointers[server.n_disks++] = &disks[i];
    }
    copy.vcpus = (int64_t)m->vm->vcpus;
    copy.machine_version = MACHINE_VERSION;
    copy.ram = (int64_t)m->vm->memory_mib;
    if (flavor) {
        copy.extra_specs = flavor->extra_specs;
        copy.n_extra_specs = flavor->n_extra_specs;
        copy.ephemeral = flavor->ephemeral;
        copy.swap = flavor->swap;
    }
    if (machine_of(&server, &copy, &machine, &err))
        return vm_text(m->vm, "%s", err.text);
    return ask_scheduler(m, &server);
}
