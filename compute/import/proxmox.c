/* Reads the configuration of a Proxmox VE virtual machine: /etc/pve/qemu-server/ID.conf, or what `qm config` prints. */
#include <stdlib.h>

#include "compute/import/vm.h"
#include "proxy/rest/rest.h"

enum { SETTINGS_MAX = 512, DEVICES_MAX = 32, DEFAULT_MEMORY_MIB = 512 };

struct config {
    struct vm *vm;
    char *keys[SETTINGS_MAX], *values[SETTINGS_MAX];
    bool used[SETTINGS_MAX];
    size_t count;
};

static void split_lines(struct config *c, struct slice text)
{
    bool in_section = false;

    for (size_t number = 1; text.size && !c->vm->failure.code; number++) {
        struct slice line = slice_trim(slice_cut(&text, '\n')), value = line;

        if (slice_starts(line, SLICE("[")) && !slice_starts(line, SLICE("[special:")))
            vm_note(c->vm, "Snapshots and pending changes.");
        in_section |= slice_starts(line, SLICE("["));
        if (line.size == 0 || in_section)
            continue;
        if (line.data[0] == '#') {
            vm_note(c->vm, "The machine's notes.");
            continue;
        }
        struct slice name = slice_trim(slice_cut(&value, ':'));
        char *key = vm_text(c->vm, "%.*s", SLICE_ARG(name));
        size_t at = texts_find(c->keys, c->count, key);

        value = slice_trim(value);
        if (name.size == line.size || strspn(key, "abcdefghijklmnopqrstuvwxyz0123456789_-.") != name.size ||
            memchr(line.data, '\r', line.size)) {
            vm_fail(c->vm,
                    "The description is not an OVA, XML or .vmx, and its line %zu is not Proxmox VE's 'key: "
                    "value'.",
                    number);
        } else if (at == SETTINGS_MAX) {
            vm_fail(c->vm, "The configuration has more than %d settings.", SETTINGS_MAX);
        } else {
            c->keys[at] = key;
            c->values[at] = vm_text(c->vm, "%.*s", SLICE_ARG(value));
            c->count += at == c->count;
        }
    }
}

/* "": it is not set. */
static const char *take(struct config *c, const char *key)
{
    size_t at = texts_find(c->keys, c->count, key);

    if (at >= c->count)
        return "";
    c->used[at] = true;
    return c->values[at];
}

/* One part of "VALUE,name=VALUE,...". The part without a name counts if 'is_default'. */
static const char *option(struct vm *vm, const char *list, const char *name, bool is_default)
{
    for (struct slice rest = slice_str(list); rest.size;) {
        struct slice part = slice_trim(slice_cut(&rest, ',')), value = part, key = slice_cut(&value, '=');

        if (key.size == part.size && is_default)
            return vm_text(vm, "%.*s", SLICE_ARG(part));
        if (slice_is(key, name))
            return vm_text(vm, "%.*s", SLICE_ARG(value));
    }
    return "";
}

static void note_options(struct vm *vm, const char *slot, const char *list, const char *known)
{
    for (struct slice rest = slice_str(list); rest.size;) {
        struct slice part = slice_trim(slice_cut(&rest, ',')), value = part, key = slice_cut(&value, '=');

        if (value.size && !rest_is_word(known, key))
            vm_note(vm, "The option %.*s of %s.", SLICE_ARG(part), slot);
    }
}

static bool is_on(const char *text)
{
    bool on = false;

    return rest_bool_parse(slice_str(text), &on) && on;
}

/* "32G", "4.5G", or bytes. */
static uint64_t size_of(struct vm *vm, const char *text)
{
    char *unit;
    double size = strtod(text, &unit);

    size *= (double)vm_unit(vm, unit, 1024);
    if (size >= 0 && size <= (double)VM_BYTES_MAX)
        return (uint64_t)size;
    vm_fail(vm, "The size '%.40s' is out of range.", text);
    return 0;
}

static uint64_t boot_place(struct config *c, const char *slot)
{
    struct slice order = slice_str(option(c->vm, take(c, "boot"), "order", false));

    if (order.size == 0)
        order = slice_str(take(c, "bootdisk"));
    for (uint64_t place = 1; order.size; place++)
        if (slice_is(slice_trim(slice_cut(&order, ';')), slot))
            return place;
    return 0;
}

static const char *volume_of(struct vm *vm, const char *value)
{
    const char *volume = option(vm, value, "file", true);

    return volume[0] ? volume : option(vm, value, "volume", false);
}

/* Without the storage, whose place on the host the configuration does not tell. */
static const char *path_of(const char *volume)
{
    const char *colon = volume[0] == '/' ? NULL : strchr(volume, ':');

    return colon ? colon + 1 : volume;
}

/* "vm-100-cloudinit", or "100/vm-100-cloudinit.qcow2". */
static bool is_cloud_init(const char *path)
{
    const char *name = strstr(path, "vm-");
    struct slice rest = slice_str(name ? name + 3 + strspn(name + 3, "0123456789") : "");

    return slice_is(slice_cut(&rest, '.'), "-cloudinit");
}

/* Each storage numbers its volumes from 0, so these may have the name of a disk. */
static void read_other_volumes(struct config *c)
{
    for (size_t i = 0; i < c->count; i++) {
        const char *volume = volume_of(c->vm, c->values[i]);

        if (slice_starts(slice_str(c->keys[i]), SLICE("unused")))
            vm_note(c->vm, "The detached disk %s (%s).", c->keys[i], volume);
        else if (!rest_is_word("efidisk0 tpmstate0", slice_str(c->keys[i])))
            continue;
        c->used[i] = true;
        vm_add_rival(c->vm, path_of(volume));
    }
}

static const char *controller_of(const char *scsihw)
{
    static const char *const models[][2] = {
        {"", "lsilogic"}, {"lsi", "lsilogic"}, {"megasas", "lsisas1078"}, {"pvscsi", "vmpvscsi"}};

    for (size_t i = 0; i < REST_COUNT(models); i++)
        if (same_text(scsihw, models[i][0]))
            return models[i][1];
    return strstr(scsihw, "virtio") ? "scsi" : scsihw;
}

static void read_disk(struct config *c, const char *bus, const char *slot)
{
    struct vm *vm = c->vm;
    const char *value = take(c, slot), *controller = take(c, "scsihw"), *volume = volume_of(vm, value);
    const char *path = path_of(volume), *dot = strrchr(path, '.'),
               *format = option(vm, value, "format", false);
    bool marked = format[0] ? !same_text(format, "raw")
                            : dot && rest_is_word(".qcow .qcow2 .qed .vmdk", slice_str(dot));

    if (!value[0])
        return;
    if (same_text(option(vm, value, "media", false), "cdrom") ||
        rest_is_word("none cdrom cloudinit", slice_str(path)) || is_cloud_init(path)) {
        vm_note(vm, "The CD-ROM drive %s (%s).", slot, volume);
        return;
    }
    if (same_text(bus, "scsi"))
        bus = controller_of(controller);
    if (!path[0])
        vm_fail(vm, "Disk %s names no volume.", slot);
    note_options(vm, slot, value, "file volume size format media cache aio iothread discard");
    vm_add_disk(vm, (struct vm_disk){.slot = slot,
                                     .path = path,
                                     .bus = bus,
                                     .size = size_of(vm, option(vm, value, "size", false)),
                                     .boot = boot_place(c, slot),
                                     .raw = !marked,
                                     .marked = marked});
}

/* "virtio=MAC,bridge=vmbr0", or "model=virtio,macaddr=MAC,...". */
static void read_nic(struct config *c, const char *slot)
{
    struct vm *vm = c->vm;
    const char *value = take(c, slot), *model = option(vm, value, "model", true);
    const char *mac = option(vm, value, "macaddr", false), *tag = option(vm, value, "tag", false);
    const char *bridge = option(vm, value, "bridge", false);

    if (!value[0])
        return;
    for (struct slice rest = slice_str(value); rest.size && !model[0];) {
        struct slice address = slice_trim(slice_cut(&rest, ',')), key = slice_cut(&address, '=');

        if (rest_is_word("bridge firewall link_down macaddr mtu queues rate tag trunks", key))
            continue;
        model = vm_text(vm, "%.*s", SLICE_ARG(key));
        mac = vm_text(vm, "%.*s", SLICE_ARG(address));
    }
    /* Each VLAN of a bridge is a network of its own. */
    vm_add_nic(vm, tag[0] ? vm_text(vm, "%s.%s", bridge, tag) : bridge, model, mac);
    note_options(vm, slot, value, vm_text(vm, "model macaddr bridge tag %s", model));
}

/* The order is a list of devices, or letters: c for the disk, d for the CD-ROM and n for the network. */
static void read_boot_order(struct config *c)
{
    struct vm *vm = c->vm;
    const char *letters = option(vm, take(c, "boot"), "legacy", true);

    if (letters[strcspn(letters, "cn")] == 'n')
        vm_lose_boot_device(vm, "network");
    if (strchr(letters, 'd') && !strchr(letters, 'c'))
        vm_lose_boot_device(vm, "cdrom");
    for (struct slice order = slice_str(option(vm, take(c, "boot"), "order", false)); order.size;) {
        struct slice name = slice_trim(slice_cut(&order, ';'));
        const char *slot = vm_text(vm, "%.*s", SLICE_ARG(name)), *value = take(c, slot);
        const char *path = path_of(volume_of(vm, value));

        for (size_t i = 0; i < vm->disk_count; i++)
            if (same_text(vm->disks[i].slot, slot))
                return;
        if (value[0] && !same_text(path, "none") && !is_cloud_init(path))
            vm_lose_boot_device(vm, slot);
    }
}

static void read_platform(struct config *c)
{
    struct vm *vm = c->vm;
    const char *arch = take(c, "arch"), *tpm = take(c, "tpmstate0"), *sockets = take(c, "sockets");
    const char *memory = option(vm, take(c, "memory"), "current", true), *variables = take(c, "efidisk0");

    if (take(c, "rootfs")[0])
        vm_fail(vm, "The configuration is a container's. Only virtual machines can be imported.");
    if (take(c, "vmstate")[0])
        vm_fail(vm, "The machine is hibernated, so its disks are incomplete. Resume it, and shut it down.");
    if (arch[0] && !same_text(arch, "x86_64"))
        vm_fail(vm, "The guest is %.40s, and servers are x86.", arch);
    vm->name = take(c, "name");
    vm->cores = vm_number(vm, "cores", take(c, "cores"), 1);
    vm->vcpus = vm_number(vm, "vcpus", take(c, "vcpus"), 1);
    if (vm->vcpus == 0)
        vm->vcpus = vm_number(vm, "sockets", sockets[0] ? sockets : "1", vm->cores ? vm->cores : 1);
    vm->memory_mib = memory[0] ? vm_number(vm, "memory", memory, 1) : DEFAULT_MEMORY_MIB;
    vm->uefi = same_text(take(c, "bios"), "ovmf");
    vm->secure_boot = same_text(option(vm, variables, "efitype", false), "4m") &&
                      is_on(option(vm, variables, "pre-enrolled-keys", false));
    vm->variables_slot = "efidisk0";
    vm->variables_path = path_of(volume_of(vm, variables));
    vm->windows = take(c, "ostype")[0] == 'w';
    vm->agent = is_on(option(vm, take(c, "agent"), "enabled", true));
    if (tpm[0])
        vm->tpm = same_text(option(vm, tpm, "version", false), "v2.0") ? "2.0" : "1.2";
}

void vm_read_proxmox(struct vm *vm, struct slice text)
{
    static const char *const buses[] = {"ide", "scsi", "virtio",
                                        "sata"}; /* As Proxmox VE looks for a boot disk. */
    struct config c = {.vm = vm};

    vm->format = "proxmox";
    split_lines(&c, text);
    read_platform(&c);
    read_other_volumes(&c);
    for (size_t b = 0; b < REST_COUNT(buses); b++)
        for (int i = 0; i < DEVICES_MAX; i++)
            read_disk(&c, buses[b], vm_text(vm, "%s%d", buses[b], i));
    for (int i = 0; i < DEVICES_MAX; i++)
        read_nic(&c, vm_text(vm, "net%d", i));
    read_boot_order(&c);
    if (take(&c, "args")[0])
        vm_warn(vm, "The setting args: QEMU gets no further arguments.");
    /* Values are not repeated, since some are passwords. */
    for (size_t i = 0; i < c.count; i++)
        if (!c.used[i] && !rest_is_word("meta digest parent bootdisk", slice_str(c.keys[i])))
            vm_note(vm, "The setting %s.", c.keys[i]);
}
