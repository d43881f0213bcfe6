/* Reads an OVF descriptor (DMTF DSP0243), with the extensions of VMware and VirtualBox. */
#include "base/element.h"
#include "compute/import/vm.h"
#include "proxy/rest/rest.h"

/* CIM's resource types. */
enum {
    CPU = 3,
    MEMORY = 4,
    IDE = 5,
    SCSI = 6,
    ETHERNET = 10,
    DISK = 17,
    OTHER_CONTROLLER = 20,
    LOGICAL_DISK = 31
};
enum { ADDRESS_BITS = 16, DECLARED_DISKS_MAX = 256 };

struct ovf {
    struct vm *vm;
    const struct element *files, *disks, *system, *hardware;
    const struct element *adapter; /* VirtualBox's next one. Only its own section has the MAC addresses. */
    const char *configuration;
    char *buses[VM_DISKS_MAX + 1]; /* In the order of their first disks. */
    size_t bus_count;
};

static uint64_t number_in(struct ovf *o, const struct element *item, const char *child)
{
    return vm_number(o->vm, child, element_text(item, child), 1);
}

/* "byte * 2^20", "byte*1024*1024" or "MegaBytes" */
static uint64_t unit_of(struct vm *vm, const char *text, uint64_t otherwise)
{
    struct slice rest = slice_str(text);
    uint64_t unit = text[0] ? vm_unit(vm, text, 1024) : otherwise;

    for (slice_cut(&rest, '*'); rest.size;) {
        struct slice exponent = slice_cut(&rest, '*'), base = slice_cut(&exponent, '^');
        const char *factor = vm_text(vm, "%.*s", SLICE_ARG(base));
        uint64_t times = 1;

        if (exponent.size && (!slice_u64(slice_trim(exponent), &times) || times > 64))
            vm_fail(vm, "The unit '%.40s' is unknown.", text);
        for (; times && !vm->failure.code; times--)
            unit = vm_number(vm, "a unit", factor, unit);
    }
    return unit;
}

/* A capacity may be "${KEY}", the value of a property. */
static const char *capacity_of(struct ovf *o, const struct element *disk)
{
    const char *text = element_attribute(disk, "capacity");

    if (strncmp(text, "${", 2) != 0)
        return text;
    const char *key = vm_text(o->vm, "%.*s", (int)strcspn(text + 2, "}"), text + 2);
    for (const struct element *e = o->system->child; e; e = e->next)
        if (same_text(e->name, "ProductSection") && element_with(e, "key", key))
            return element_attribute(element_with(e, "key", key), "value");
    return "";
}

/* The ID in "ovf:/disk/ID". */
static const char *resource_of(const struct element *item)
{
    return basename(element_text(item, "HostResource"));
}

static bool has_slot(const struct vm *vm, const char *slot)
{
    for (size_t i = 0; i < vm->disk_count; i++)
        if (same_text(vm->disks[i].slot, slot))
            return true;
    return false;
}

/* Each item that attaches a disk makes a disk of its own. The second has the slot "ID-2". */
static const char *free_slot(struct ovf *o, const char *id)
{
    const char *slot = id;

    for (unsigned n = 2; n <= DECLARED_DISKS_MAX &&
                         (has_slot(o->vm, slot) || (slot != id && element_with(o->disks, "diskId", slot)));
         n++)
        slot = vm_text(o->vm, "%s-%u", id, n);
    return slot;
}

static void add_declared(struct ovf *o, const char *id, struct vm_disk disk)
{
    const struct element *declared = element_with(o->disks, "diskId", id);
    const char *reference = declared ? element_attribute(declared, "fileRef") : id;
    const struct element *file = element_with(o->files, "id", reference);
    const char *format = element_attribute(declared, "format");

    disk.slot = free_slot(o, id);
    disk.path = element_attribute(file, "href");
    if (reference[0] && !disk.path[0])
        vm_fail(o->vm, "The descriptor does not say which file holds disk '%.60s'.", disk.slot);
    if (element_attribute(declared, "parentRef")[0])
        vm_fail(o->vm, "Disk '%.60s' needs a parent. Export the machine without snapshots.", disk.slot);
    disk.size = vm_number(o->vm, "capacity", capacity_of(o, declared),
                          unit_of(o->vm, element_attribute(declared, "capacityAllocationUnits"), 1));
    disk.chunked = element_attribute(file, "chunkSize")[0] != '\0';
    disk.marked =
        strcasestr(format, "#streamOptimized") || strcasestr(format, "#sparse") || strcasestr(format, "qcow");
    disk.file_size = vm_number(o->vm, "size", element_attribute(file, "size"), 1);
    vm_add_disk(o->vm, disk);
}

static const char *bus_of(struct ovf *o, const struct element *controller)
{
    const char *model = element_text(controller, "ResourceSubType");
    uint64_t type = number_in(o, controller, "ResourceType");

    if (type == IDE)
        return "ide";
    if (strcasestr(model, "virtio"))
        return "scsi";
    if (type == SCSI || strcasestr(model, "lsilogic")) /* VirtualBox's SAS controller is of another type. */
        return vm_vmware_scsi(o->vm, model);
    return !model[0] || strcasestr(model, "ahci") ? "sata" : model;
}

static uint64_t address_in(const struct element *item, const char *child)
{
    uint64_t address;

    return slice_u64(slice_str(element_text(item, child)), &address) ? address % (1 << ADDRESS_BITS) : 0;
}

static void read_disk(struct ovf *o, const struct element *item)
{
    const char *parent = element_text(item, "Parent"), *id = element_text(item, "InstanceID");
    const struct element *controller = parent[0] ? o->hardware->child : NULL;

    while (controller && !same_text(element_text(controller, "InstanceID"), parent))
        controller = controller->next;
    struct vm_disk disk = {.path = "", .bus = bus_of(o, controller)};
    uint64_t rank = texts_find(o->buses, o->bus_count, disk.bus), place = 1;

    if (rank == o->bus_count)
        o->buses[o->bus_count++] = vm_text(o->vm, "%s", disk.bus);
    disk.position = (rank << ADDRESS_BITS | address_in(controller, "Address")) << ADDRESS_BITS |
                    address_in(item, "AddressOnParent");
    for (const struct element *e = o->system->child; e && id[0]; e = e->next, place++)
        if (same_text(e->name, "BootOrderSection") && element_has(e, "instanceId", id))
            disk.boot = place;
    if (resource_of(item)[0]) {
        add_declared(o, resource_of(item), disk);
        return;
    }
    disk.slot = free_slot(o, vm_text(o->vm, "item%s", id));
    disk.size = vm_number(o->vm, "VirtualQuantity", element_text(item, "VirtualQuantity"),
                          unit_of(o->vm, element_text(item, "AllocationUnits"), 1));
    vm_add_disk(o->vm, disk);
}

/* A disk that no item attaches still holds somebody's data. */
static void add_unattached(struct ovf *o)
{
    size_t count = 0;

    for (const struct element *d = element_child(o->disks, "Disk"); d && !o->vm->failure.code; d = d->next) {
        const char *id = element_attribute(d, "diskId"), *file = element_attribute(d, "fileRef");
        const struct element *item = element_child(o->hardware, NULL);

        if (++count > DECLARED_DISKS_MAX)
            vm_fail(o->vm, "The machine has more than %d disks.", VM_DISKS_MAX);
        if (id[0] && file[0] && !element_has(element_with(o->disks, "diskId", id), "fileRef", file))
            vm_fail(o->vm, "The description has disk '%.60s' twice.", id);
        while (item && !same_text(resource_of(item), id) && !same_text(resource_of(item), file))
            item = item->next;
        if (!item && file[0])
            add_declared(o, id, (struct vm_disk){.bus = "sata", .position = UINT64_MAX});
    }
}

/* VirtualBox's connection is only a mode, such as "Internal". Its adapter names the network. */
static const char *network_of(struct ovf *o, const struct element *item)
{
    for (const struct element *e = element_child(o->adapter, NULL); e; e = e->next)
        if (element_attribute(e, "name")[0])
            return vm_text(o->vm, "%s.%s", element_text(item, "Connection"), element_attribute(e, "name"));
    return element_text(item, "Connection");
}

static void read_nic(struct ovf *o, const struct element *item)
{
    const char *model = element_text(item, "ResourceSubType"), *mac = element_text(item, "Address");

    while (o->adapter && !element_has(o->adapter, "enabled", "true"))
        o->adapter = o->adapter->next;
    if (element_attribute(o->adapter, "type")[0])
        model = element_attribute(o->adapter, "type");
    vm_add_nic(o->vm, network_of(o, item), model, mac[0] ? mac : element_attribute(o->adapter, "MACAddress"));
    if (same_text(element_text(item, "AutomaticAllocation"), "false") ||
        element_has(o->adapter, "cable", "false"))
        vm_note(o->vm, "That nic%zu is disconnected.", o->vm->nic_count);
    if (element_child(element_child(o->adapter, "NAT"), "Forwarding"))
        vm_note(o->vm, "The port forwarding of nic%zu.", o->vm->nic_count);
    if (o->adapter)
        o->adapter = o->adapter->next;
}

static void read_item(struct ovf *o, const struct element *item)
{
    struct vm *vm = o->vm;
    const char *only = element_attribute(item, "configuration"), *name = element_text(item, "ElementName");
    uint64_t type = number_in(o, item, "ResourceType");

    if ((only[0] && !rest_is_word(only, slice_str(o->configuration))) || element_has(item, "bound", "min") ||
        element_has(item, "bound", "max"))
        return;
    if (element_child(item, "Reservation") || element_child(item, "Limit"))
        vm_note(vm, "Reservations and limits.");
    if (type == CPU) {
        vm->vcpus = number_in(o, item, "VirtualQuantity");
        vm->cores = number_in(o, item, "CoresPerSocket");
    } else if (type == MEMORY) {
        uint64_t unit = unit_of(vm, element_text(item, "AllocationUnits"), 1 << 20);
        vm->memory_mib = vm_number(vm, "the memory", element_text(item, "VirtualQuantity"), unit) >> 20;
    } else if (type == DISK || type == LOGICAL_DISK) {
        read_disk(o, item);
    } else if (type == ETHERNET) {
        read_nic(o, item);
    } else if (strcasestr(element_text(item, "ResourceSubType"), "vtpm")) {
        vm->tpm = "2.0";
    } else if (type != IDE && type != SCSI && type != OTHER_CONTROLLER) {
        vm_note(vm, "The device '%s'.", name[0] ? name : element_text(item, "Caption"));
    }
}

static void read_vmware_setting(struct vm *vm, const struct element *setting)
{
    if (element_has(setting, "key", "firmware"))
        vm->uefi = element_has(setting, "value", "efi");
    else if (element_has(setting, "key", "bootOptions.efiSecureBootEnabled") ||
             element_has(setting, "key", "uefi.secureBoot.enabled"))
        vm->secure_boot |= element_has(setting, "value", "true");
    else if (element_has(setting, "value", "true") && strstr(element_attribute(setting, "key"), "Enabled"))
        vm_note(vm, "The setting %s.", element_attribute(setting, "key"));
    else
        vm_note(vm, "VMware's advanced settings, and those of VMware Tools.");
}

/* 'entry' and its siblings of the same name are in the order of the boot. An export's CD-ROM drive is usually empty. */
static void read_boot_order(struct vm *vm, const struct element *entry, const char *attribute)
{
    const char *removable = NULL;

    for (const struct element *e = entry; e; e = e->next) {
        const char *device = element_attribute(e, attribute);

        if (!same_text(e->name, entry->name) || element_has(e, attribute, "None"))
            continue;
        if (strcasestr(device, "disk"))
            return;
        if (strcasestr(device, "net"))
            vm_lose_boot_device(vm, device);
        else
            removable = device;
    }
    if (removable)
        vm_lose_boot_device(vm, removable);
}

static void read_virtualbox(struct ovf *o, const struct element *machine)
{
    const struct element *hardware = element_child(machine, "Hardware");
    const char *firmware = element_attribute(element_child(hardware, "Firmware"), "type");
    const struct element *tpm = element_child(hardware, "TrustedPlatformModule");
    const struct element *platform = element_child(machine, "Platform"); /* Since VirtualBox 7.1. */
    const struct element *clock = element_child(platform ? platform : hardware, "RTC");

    o->adapter = element_child(element_child(hardware, "Network"), "Adapter");
    read_boot_order(o->vm, element_child(element_child(hardware, "Boot"), "Order"), "device");
    o->vm->uefi = strncasecmp(firmware, "efi", 3) == 0;
    if (same_text(firmware, "EFI32"))
        vm_warn(o->vm, "The 32-bit UEFI: the server's starts only 64-bit boot loaders.");
    if (o->vm->uefi)
        vm_note(o->vm, "Whether Secure Boot is on: VirtualBox does not say. Choose the firmware secure-boot "
                       "to have it.");
    if (element_attribute(tpm, "type")[0] && !element_has(tpm, "type", "None"))
        o->vm->tpm = element_has(tpm, "type", "v1_2") ? "1.2" : "2.0";
    if (o->vm->windows == element_has(clock, "localOrUTC", "UTC"))
        vm_note(o->vm, "The offset of the clock: Windows gets local time, and other guests UTC.");
    if (element_child(element_child(hardware, "SharedFolders"), NULL))
        vm_note(o->vm, "Shared folders.");
}

static void read_sections(struct ovf *o)
{
    const struct element *os = element_child(o->system, "OperatingSystemSection");
    const char *type = vm_text(o->vm, "%s%s", element_attribute(os, "osType"), element_text(os, "OSType"));

    o->vm->name = element_text(o->system, "Name");
    if (!o->vm->name[0])
        o->vm->name = element_attribute(o->system, "id");
    o->vm->windows =
        strncasecmp(type, "win", 3) == 0 || strcasestr(element_text(os, "Description"), "windows");
    if (strncasecmp(type, "arm", 3) == 0 || strcasestr(type, "_arm"))
        vm_fail(o->vm, "The guest is %.40s, and servers are x86.", type);
    for (const struct element *e = o->system->child; e; e = e->next) {
        if (same_text(e->name, "Machine"))
            read_virtualbox(o, e);
        else if (element_child(e, "Property"))
            vm_warn(o->vm, "The OVF properties: the guest gets no OVF environment to configure itself from.");
        else if (!rest_is_word("Info Name OperatingSystemSection VirtualHardwareSection BootOrderSection",
                               slice_str(e->name)))
            vm_note(o->vm, "The descriptor's %s.", e->name);
    }
}

/* NULL: there is none, or there are several. */
static const struct element *only_system(const struct element *parent)
{
    while (parent && !same_text(parent->name, "VirtualSystem")) {
        const struct element *found = NULL;

        for (const struct element *e = parent->child; e; e = e->next) {
            if (!rest_is_word("VirtualSystem VirtualSystemCollection", slice_str(e->name)))
                continue;
            if (found)
                return NULL;
            found = e;
        }
        parent = found;
    }
    return parent;
}

void vm_read_ovf(struct vm *vm, const struct element *envelope)
{
    const struct element *options = element_child(envelope, "DeploymentOptionSection");
    const struct element *usual = element_with(options, "default", "true");
    struct ovf o = {.vm = vm,
                    .files = element_child(envelope, "References"),
                    .disks = element_child(envelope, "DiskSection"),
                    .system = only_system(envelope),
                    .configuration =
                        element_attribute(usual ? usual : element_child(options, "Configuration"), "id")};

    vm->format = "ovf";
    if (!o.system) {
        vm_fail(vm, "The descriptor must hold exactly one machine. Export each machine by itself, as OVF 1.0 "
                    "or later.");
        return;
    }
    if (options)
        vm_note(vm, "Other deployment options than '%s'.", o.configuration);
    o.hardware = element_child(o.system, "VirtualHardwareSection");
    read_sections(&o);
    read_boot_order(vm, element_child(o.system, "BootOrderSection"), "type");
    for (const struct element *e = element_child(o.hardware, NULL); e && !vm->failure.code; e = e->next) {
        if (rest_is_word("Item StorageItem EthernetPortItem", slice_str(e->name)))
            read_item(&o, e);
        else if (rest_is_word("Config ExtraConfig", slice_str(e->name)))
            read_vmware_setting(vm, e);
    }
    add_unattached(&o);
    if (element_child(o.system, "Machine") && vm->cores == 0) /* VirtualBox has one socket. */
        vm->cores = vm->vcpus;
}
