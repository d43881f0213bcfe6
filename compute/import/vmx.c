/* Reads the .vmx file of a machine of VMware Workstation, Fusion or ESXi. */
#include <stdio.h>

#include "base/typed.h"
#include "compute/import/dictionary.h"
#include "proxy/rest/rest.h"

enum { CONTROLLERS_MAX = 4, UNITS_MAX = 65, NICS_MAX = 32, KEY_MAX = 64 };

struct vmx {
    struct vm *vm;
    struct dictionary settings;
    const char *disk_order; /* "sata0:1,scsi0:0" */
    const char *loaded_cd;  /* A drive that starts with an image in it; NULL: none. */
};

static const char *take(struct vmx *x, const char *device, const char *name)
{
    char key[KEY_MAX];

    snprintf(key, sizeof key, "%s.%s", device, name);
    return dictionary_take(&x->settings, key);
}

static bool take_flag(struct vmx *x, const char *device, const char *name, bool otherwise)
{
    const char *text = take(x, device, name);
    bool on = otherwise;

    if (text[0] && !typed_bool(text, &on))
        vm_fail(x->vm, "The value '%.40s' of %s.%s is neither TRUE nor FALSE.", text, device, name);
    return on;
}

static uint64_t take_number(struct vmx *x, const char *key)
{
    return vm_number(x->vm, key, dictionary_take(&x->settings, key), 1);
}

/* --- Disks. --- */

static uint64_t boot_place(const struct vmx *x, const char *slot)
{
    struct slice order = slice_str(x->disk_order);

    for (uint64_t place = 1; order.size; place++)
        if (slice_is_nocase(slice_trim(slice_cut(&order, ',')), slot))
            return place;
    return 0;
}

static void read_drive(struct vmx *x, const char *slot, const char *bus)
{
    const char *type = take(x, slot, "devicetype"), *path = take(x, slot, "filename");
    const char *dot = strrchr(path, '.');
    bool iso = dot && strcasecmp(dot, ".iso") == 0;

    if (strcasestr(type, "cdrom") || (!type[0] && (iso || strcasecmp(path, "auto detect") == 0))) {
        vm_note(x->vm, "The CD-ROM drive %s.", slot);
        if (iso && take_flag(x, slot, "startconnected", true))
            x->loaded_cd = slot;
        return;
    }
    if (strcasestr(type, "passthru")) {
        vm_note(x->vm, "The SCSI device %s of the host.", slot);
        if (x->disk_order[0] ? boot_place(x, slot) == 1 : x->vm->disk_count == 0)
            vm_lose_boot_device(x->vm, slot);
        return;
    }
    if (strcasestr(take(x, slot, "mode"), "nonpersistent"))
        vm_note(x->vm, "That disk %s is nonpersistent: its volume keeps what the guest writes.", slot);
    if (strcasestr(take(x, slot, "sharing"), "multi-writer"))
        vm_note(x->vm, "That disk %s is shared: the server gets a copy of its own.", slot);
    vm_add_disk(x->vm, (struct vm_disk){.slot = slot, .path = path, .bus = bus, .boot = boot_place(x, slot)});
}

static void read_controller(struct vmx *x, const char *bus, int index)
{
    const char *name = vm_text(x->vm, "%s%d", bus, index), *sharing = take(x, name, "sharedbus");
    bool present = take_flag(x, name, "present", true);

    if (same_text(bus, "scsi"))
        bus = vm_vmware_scsi(x->vm, take(x, name, "virtualdev"));
    if (present && sharing[0] && strcasecmp(sharing, "none") != 0)
        vm_note(x->vm, "That the bus %s is shared: the server gets copies of its disks.", name);
    for (int unit = 0; unit < UNITS_MAX; unit++) {
        const char *slot = vm_text(x->vm, "%s:%d", name, unit);

        if (take_flag(x, slot, "present", false) && present) {
            read_drive(x, slot, bus);
            continue;
        }
        const char *path = take(x, slot, "filename");
        if (!strcasestr(path, ".vmdk"))
            continue;
        vm_note(x->vm, "The detached disk %s (%s).", slot, path);
        vm_add_rival(x->vm, path);
    }
}

static void read_boot_order(struct vmx *x)
{
    const struct vm *vm = x->vm;

    if (!x->disk_order[0] && !vm->uefi && vm->disk_count &&
        vm->disks[0].slot[1] != vm->disks[vm->disk_count - 1].slot[1])
        vm_warn(
            x->vm,
            "The order of the controllers in VMware's BIOS. If %s is not the boot disk, name that disk in "
            "the .vmx file's bios.hddOrder.",
            vm->disks[0].slot);
    for (struct slice order = slice_str(take(x, "bios", "bootorder")); order.size;) {
        struct slice device = slice_trim(slice_cut(&order, ','));

        if (slice_is_nocase(device, "hdd"))
            return;
        if (slice_is_nocase(device, "cdrom") && x->loaded_cd)
            vm_lose_boot_device(x->vm, x->loaded_cd);
        if (slice_starts_nocase(device, SLICE("ethernet")))
            vm_lose_boot_device(x->vm, vm_text(x->vm, "%.*s", SLICE_ARG(device)));
    }
}

/* --- Interfaces. --- */

/* ESXi names a port group. Workstation names a kind of connection, and a network only for some kinds. */
static const char *network_of(struct vmx *x, const char *slot)
{
    static const char *const names[] = {"dvs.portgroupid", "opaquenetwork.id", "networkname"};
    const char *kind = take(x, slot, "connectiontype"), *network = "";

    if (strcasecmp(kind, "custom") == 0)
        network = take(x, slot, "vnet");
    if (strcasecmp(kind, "pvn") == 0)
        network = take(x, slot, "pvnid");
    for (size_t i = 0; !network[0] && i < REST_COUNT(names); i++)
        network = take(x, slot, names[i]);
    if (network[0])
        return network;
    return kind[0] ? kind : "bridged";
}

static void read_nic(struct vmx *x, const char *slot)
{
    if (!take_flag(x, slot, "present", false))
        return;
    const char *model = take(x, slot, "virtualdev"), *type = take(x, slot, "addresstype");
    const char *mac = take(x, slot, "generatedaddress"), *chosen = take(x, slot, "address");

    if (!mac[0] || (chosen[0] && (!type[0] || strcasecmp(type, "static") == 0)))
        mac = chosen;
    if (!model[0] || strcasecmp(model, "vlance") == 0)
        model = "pcnet";
    vm_add_nic(x->vm, network_of(x, slot), model, mac);
    if (!take_flag(x, slot, "startconnected", true))
        vm_note(x->vm, "That nic%zu is disconnected.", x->vm->nic_count);
}

/* --- The whole. --- */

static void read_platform(struct vmx *x)
{
    struct vm *vm = x->vm;
    const char *os = dictionary_take(&x->settings, "guestos"),
               *firmware = dictionary_take(&x->settings, "firmware");
    struct slice name = slice_str(dictionary_take(&x->settings, "displayname"));

    if (take(x, "checkpoint", "vmstate")[0])
        vm_fail(vm, "The machine is suspended, so its disks are incomplete. Resume it, and shut it down.");
    if (strncasecmp(os, "arm", 3) == 0)
        vm_fail(vm, "The guest is %.40s, and servers are x86.", os);
    vm->name = vm_text(vm, "%.*s", SLICE_ARG(name));
    if (http_unquote(vm->arena, name, false, &name) == 0) /* vSphere escapes '%' and slashes. */
        vm->name = vm_text(vm, "%.*s", SLICE_ARG(name));
    vm->vcpus = take_number(x, "numvcpus");
    vm->cores = take_number(x, "cpuid.corespersocket");
    vm->memory_mib = take_number(x, "memsize");
    vm->windows = strncasecmp(os, "win", 3) == 0 || strncasecmp(os, "longhorn", 8) == 0;
    vm->uefi = strcasestr(firmware, "efi") != NULL;
    if (firmware[0] && !vm->uefi && strcasecmp(firmware, "bios") != 0)
        vm_fail(vm, "The firmware '%.40s' is neither bios nor efi.", firmware);
    if (strcasecmp(firmware, "efi32") == 0)
        vm_warn(vm, "The 32-bit UEFI: the server's starts only 64-bit boot loaders.");
    vm->secure_boot = take_flag(x, "uefi", "secureboot.enabled", false);
    if (take_flag(x, "vtpm", "present", false) ||
        strcasecmp(take(x, "managedvm", "autoaddvtpm"), "software") == 0)
        vm->tpm = "2.0";
    if (strncasecmp(os, "darwin", 6) == 0)
        vm_warn(vm, "Apple's hardware, without which macOS does not start.");
    if (strcasecmp(dictionary_take(&x->settings, "cleanshutdown"), "false") == 0)
        vm_warn(
            vm,
            "The running state: the machine runs, or has crashed. Shut it down before its disks are read.");
    if (dictionary_take(&x->settings, "annotation")[0])
        vm_note(vm, "The machine's notes.");
}

/* Values are not repeated, since some are passwords. */
static void note_others(struct vmx *x)
{
    json_t *left = x->settings.values;

    for (void *at = json_object_iter(left); at; at = json_object_iter_next(left, at)) {
        struct slice name = slice_str(json_object_iter_key(at)), device = slice_cut(&name, '.');
        bool on = false;

        if (slice_is(name, "present") && typed_bool(json_string_value(json_object_iter_value(at)), &on) &&
            on && !slice_starts(device, SLICE("pcibridge")))
            vm_note(x->vm, "The device %.*s.", SLICE_ARG(device));
        else if (slice_is(device, "guestinfo"))
            vm_note(x->vm, "The guestinfo settings: the guest cannot configure itself from them.");
        else if (!rest_is_word("config virtualhw", device))
            vm_note(x->vm, "VMware's advanced settings, and those of VMware Tools.");
    }
}

bool vm_read_vmx(struct vm *vm, struct slice text)
{
    static const char *const buses[] = {"ide", "scsi", "sata", "nvme"};
    static const char *const marks[] = {"config.version", "virtualhw.version", "memsize",
                                        "guestos",        "displayname",       "encryption.data"};
    struct vmx x = {.vm = vm};
    bool is_vmx = false;

    dictionary_init(&x.settings, vm, text);
    for (size_t i = 0; i < REST_COUNT(marks); i++)
        is_vmx |= json_object_get(x.settings.values, marks[i]) != NULL;
    if (!is_vmx || slice_starts(slice_trim(x.settings.text), SLICE("<"))) {
        dictionary_done(&x.settings);
        return false;
    }
    vm->format = "vmx";
    if (x.settings.other_line)
        vm_fail(vm, "Line %zu of the .vmx file is not 'key = \"value\"'.", x.settings.other_line);
    read_platform(&x);
    x.disk_order = take(&x, "bios", "hddorder");
    for (size_t b = 0; b < REST_COUNT(buses); b++)
        for (int i = 0; i < CONTROLLERS_MAX; i++)
            read_controller(&x, buses[b], i);
    if (vm->disk_count == 0 && take(&x, "encryption", "data")[0])
        vm_fail(vm, "The machine is encrypted. Remove the encryption in VMware first.");
    for (int i = 0; i < NICS_MAX; i++)
        read_nic(&x, vm_text(vm, "ethernet%d", i));
    read_boot_order(&x);
    note_others(&x);
    dictionary_done(&x.settings);
    return true;
}
