/* Reads a libvirt domain, as `virsh dumpxml` prints it. */
#include "base/element.h"
#include "compute/import/vm.h"
#include "proxy/rest/rest.h"

static const char *attribute_in(const struct element *parent, const char *child, const char *name)
{
    return element_attribute(element_child(parent, child), name);
}

/* Each type of disk and interface names its source by another attribute. */
static const char *source_of(const struct element *device)
{
    static const char *const names[] = {"file", "network", "bridge", "dev", "volume", "name", "dir"};

    for (size_t i = 0; i < REST_COUNT(names); i++)
        if (attribute_in(device, "source", names[i])[0])
            return attribute_in(device, "source", names[i]);
    return "";
}

/* 'known' has the children that are read, or that every server has. */
static void note_others(struct vm *vm, const struct element *parent, const char *known, const char *owner)
{
    for (const struct element *e = element_child(parent, NULL); e; e = e->next)
        if (!rest_is_word(known, slice_str(e->name)))
            vm_note(vm, "<%s> of %s.", e->name, owner);
}

static const char *controller_of(struct vm *vm, const struct element *domain, const char *model)
{
    if (strstr(model, "virtio"))
        return "scsi";
    if (!model[0] || same_text(model, "auto"))
        model = "lsilogic";
    if (same_text(model, "lsilogic") &&
        (element_has(domain, "type", "vmware") || element_has(domain, "type", "vbox")))
        return vm_vmware_scsi(vm, model);
    return model;
}

static const char *bus_of(struct vm *vm, const struct element *disk)
{
    const char *bus = attribute_in(disk, "target", "bus"), *name = attribute_in(disk, "target", "dev");
    const char *index = attribute_in(disk, "address", "controller");

    if (bus[0] && !same_text(bus, "scsi"))
        return bus;
    if (!bus[0] && name[0] != 's')
        return name[0] == 'v' ? "virtio" : "ide";
    for (const struct element *e = disk->parent->child; e; e = e->next) {
        const char *model = element_attribute(e, "model");

        if (same_text(e->name, "controller") && element_has(e, "type", "scsi") &&
            (!index[0] || element_has(e, "index", index)))
            return controller_of(vm, disk->parent->parent, model);
    }
    return controller_of(vm, disk->parent->parent, "");
}

/* libvirt keeps the buses in the order of their first disks, and sorts the disks of a bus by name. */
static uint64_t position_of(const struct vm *vm, const char *name)
{
    uint64_t rank = vm->disk_count, letters = 0;

    for (size_t i = 0; i < vm->disk_count; i++)
        if (vm->disks[i].slot[0] == name[0])
            rank = vm->disks[i].position >> 48;
    for (size_t i = 0; i < 6 && name[i]; i++)
        letters = letters << 8 | (uint8_t)name[i];
    return rank << 48 | letters;
}

static void read_disk(struct vm *vm, const struct element *e)
{
    const char *slot = attribute_in(e, "target", "dev"), *format = attribute_in(e, "driver", "type");

    if (element_has(e, "device", "cdrom") || element_has(e, "device", "floppy")) {
        vm_note(vm, "The %s drive %s.", element_attribute(e, "device"), slot);
        return;
    }
    if (element_child(e, "encryption") || element_child(element_child(e, "source"), "encryption"))
        vm_fail(vm, "Disk %.40s is encrypted. Decrypt it with qemu-img convert, and remove its <encryption>.",
                slot);
    if (element_child(element_child(e, "source"), "slices"))
        vm_fail(vm, "Disk %.40s is a slice of a file. Copy the slice into a file, and remove its <slices>.",
                slot);
    note_others(vm, e, "driver source target address alias boot backingStore auth",
                vm_text(vm, "disk %s", slot));
    for (const struct element *base = e; (base = element_child(base, "backingStore"));)
        vm_add_rival(vm, source_of(base));
    vm_add_disk(vm,
                (struct vm_disk){.slot = slot,
                                 .path = source_of(e),
                                 .bus = bus_of(vm, e),
                                 .position = position_of(vm, slot),
                                 .boot = vm_number(vm, "the boot order", attribute_in(e, "boot", "order"), 1),
                                 .raw = same_text(format, "raw"),
                                 .vhd = same_text(format, "vpc"),
                                 .marked = format[0] && !rest_is_word("raw vpc", slice_str(format))});
}

static void read_nic(struct vm *vm, const struct element *e)
{
    const char *model = attribute_in(e, "model", "type"), *network = source_of(e);
    const char *parts[] = {attribute_in(e, "source", "portgroup"),
                           attribute_in(element_child(e, "vlan"), "tag", "id")};

    /* Each port group and VLAN is a network of its own. */
    for (size_t i = 0; i < REST_COUNT(parts); i++)
        if (parts[i][0])
            network = vm_text(vm, "%s.%s", network, parts[i]);
    vm_add_nic(vm, network[0] ? network : element_attribute(e, "type"), model[0] ? model : "rtl8139",
               attribute_in(e, "mac", "address"));
    note_others(vm, e, "mac source model address alias target", vm_text(vm, "nic%zu", vm->nic_count));
    if (element_has(e, "type", "hostdev"))
        vm_note(vm, "The passthrough of nic%zu.", vm->nic_count);
}

static void read_device(struct vm *vm, const struct element *e)
{
    if (same_text(e->name, "disk"))
        read_disk(vm, e);
    else if (same_text(e->name, "interface"))
        read_nic(vm, e);
    else if (same_text(e->name, "tpm"))
        vm->tpm = same_text(attribute_in(e, "backend", "version"), "1.2") ? "1.2" : "2.0";
    else if (same_text(attribute_in(e, "target", "name"), "org.qemu.guest_agent.0"))
        vm->agent = true;
    else if (same_text(e->name, "serial") && element_has(e, "type", "pty"))
        return;
    else if (!rest_is_word("emulator controller console input memballoon rng panic", slice_str(e->name)))
        vm_note(vm, "The device <%s>.", e->name);
}

/* secure='yes' only says that the firmware can do Secure Boot. It is on if keys are enrolled too.
 * Where that is unknown, the guest keeps the protection and the plan says so. */
static void read_firmware(struct vm *vm, const struct element *os)
{
    const struct element *loader = element_child(os, "loader"), *features = element_child(os, "firmware");
    const struct element *keys = element_with(features, "name", "enrolled-keys");
    const struct element *secure = element_with(features, "name", "secure-boot");
    const char *code = element_text(os, "loader"), *variables = attribute_in(os, "nvram", "template");
    const char *telling = variables[0] ? variables : code;

    vm->variables_slot = "nvram";
    vm->variables_path =
        element_text(os, "nvram")[0] ? element_text(os, "nvram") : source_of(element_child(os, "nvram"));
    vm->uefi = element_has(os, "firmware", "efi") || element_has(loader, "type", "pflash") ||
               strcasestr(code, "ovmf");
    if (!vm->uefi || element_has(secure, "enabled", "no"))
        return;
    if (keys) {
        vm->secure_boot = element_has(keys, "enabled", "yes");
        return;
    }
    vm->secure_boot = strstr(telling, ".ms.") || strstr(telling, "-ms-") || strstr(variables, "secboot");
    bool capable = secure || element_has(loader, "secure", "yes");
    if (vm->secure_boot || (code[0] && !capable && !strstr(code, "secboot")))
        return;
    vm->secure_boot = capable && !variables[0];
    vm->secure_boot_doubt =
        vm_text(vm, "Whether Secure Boot is on: the domain does not say. Choose the firmware %s.",
                vm->secure_boot ? "uefi if the guest is not signed" : "secure-boot to have it");
}

/* The order is in <os>, or on each device. The firmware passes over a drive without a medium. */
static void read_boot_order(struct vm *vm, const struct element *os, const struct element *devices)
{
    uint64_t first_disk = UINT64_MAX;
    bool has_medium = false;

    for (size_t i = 0; i < vm->disk_count; i++)
        if (vm->disks[i].boot && vm->disks[i].boot < first_disk)
            first_disk = vm->disks[i].boot;
    for (const struct element *e = element_child(devices, NULL); e; e = e->next) {
        uint64_t place = vm_number(vm, "the boot order", attribute_in(e, "boot", "order"), 1);
        bool drive = element_has(e, "device", "cdrom") || element_has(e, "device", "floppy");

        if (drive && !source_of(e)[0])
            continue;
        has_medium |= drive;
        if (place && place < first_disk)
            vm_lose_boot_device(vm, drive ? attribute_in(e, "target", "dev") : vm_text(vm, "<%s>", e->name));
    }
    for (const struct element *e = element_child(os, "boot"); e && !element_has(e, "dev", "hd"); e = e->next)
        if (same_text(e->name, "boot") && (has_medium || element_has(e, "dev", "network")))
            vm_lose_boot_device(vm, element_attribute(e, "dev"));
    if (element_text(os, "kernel")[0])
        vm_lose_boot_device(vm, "<kernel>");
}

static uint64_t memory_mib(struct vm *vm, const struct element *domain, const char *name)
{
    const char *unit = attribute_in(domain, name, "unit");
    uint64_t bytes =
        unit[0] ? vm_unit(vm, unit, strlen(unit) == 2 ? 1000 : 1024) : 1024; /* "MB" is decimal. */

    return (vm_number(vm, name, element_text(domain, name), bytes) + (1 << 20) - 1) >> 20;
}

void vm_read_libvirt(struct vm *vm, const struct element *domain)
{
    const struct element *os = element_child(domain, "os"), *cpu = element_child(domain, "cpu");
    const struct element *about = element_child(element_child(domain, "metadata"), "libosinfo");
    const char *arch = attribute_in(os, "type", "arch"), *online = attribute_in(domain, "vcpu", "current");

    vm->format = "libvirt";
    if (arch[0] && !rest_is_word("x86_64 i686", slice_str(arch)))
        vm_fail(vm, "The guest is %.40s, and servers are x86.", arch);
    if (element_child(os, "type") && !same_text(element_text(os, "type"), "hvm"))
        vm_fail(vm, "The domain is a container or paravirtualized. Only the type hvm can be imported.");
    if (element_attribute(domain, "id")[0] && !element_has(domain, "id", "-1"))
        vm_warn(
            vm,
            "The running state: the domain ran when it was dumped. Shut it down before its disks are read.");
    vm->name = element_text(domain, "name");
    vm->memory_mib = memory_mib(vm, domain, "memory");
    if (element_child(domain, "currentMemory") && memory_mib(vm, domain, "currentMemory") < vm->memory_mib)
        vm_note(vm, "The lower <currentMemory>: the server has all of <memory>.");
    vm->vcpus = vm_number(vm, "<vcpu>", online[0] ? online : element_text(domain, "vcpu"), 1);
    vm->cores = vm_number(vm, "cores", attribute_in(cpu, "topology", "cores"), 1);
    vm->threads = vm_number(vm, "threads", attribute_in(cpu, "topology", "threads"), 1);
    vm->windows = strstr(attribute_in(about, "os", "id"), "microsoft.com/win") ||
                  element_child(element_child(domain, "features"), "hyperv");
    if (vm->windows != same_text(attribute_in(domain, "clock", "offset"), "localtime"))
        vm_note(vm, "The offset of the clock: Windows gets local time, and other guests UTC.");
    read_firmware(vm, os);
    note_others(vm, domain,
                "name uuid metadata memory currentMemory vcpu os features cpu clock on_poweroff on_reboot "
                "on_crash pm devices resource seclabel",
                "the domain");
    note_others(vm, os, "type loader nvram firmware boot", "<os>");
    note_others(vm, element_child(domain, "features"), "acpi apic pae smm", "<features>");
    note_others(vm, cpu, "topology model vendor feature", "<cpu>");
    const struct element *device = element_child(element_child(domain, "devices"), NULL);
    for (; device && !vm->failure.code; device = device->next)
        read_device(vm, device);
    read_boot_order(vm, os, element_child(domain, "devices"));
}
