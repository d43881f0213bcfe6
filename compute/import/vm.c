/* See vm.h: what the readers share, and the rules that hold for every format. */
#include "compute/import/vm.h"

#include <ctype.h>
#include <stdio.h>

#include "base/element.h"
#include "base/utf8.h"
#include "proxy/rest/rest.h"

enum { TEXT_MAX = 4096, DEFAULT_MEMORY_MIB = 1024 };

/* Texts end up in JSON and on terminals. */
static void clean_text(char *out)
{
    utf8_repair(out);
    for (uint8_t *c = (uint8_t *)out; *c; c++) {
        if (c[0] == 0xc2 && c[1] < 0xa0) /* A C1 control. */
            c[0] = c[1] = '?';
        if (*c < ' ' || *c == 0x7f)
            *c = '?';
    }
}

PRINTF_LIKE(3, 0) static void format_clean(char *out, size_t size, const char *format, va_list args)
{
    vsnprintf(out, size, format, args);
    clean_text(out);
}

int vm_fail(struct vm *vm, const char *format, ...)
{
    va_list args;

    if (vm->failure.code)
        return vm->failure.code;
    va_start(args, format);
    format_clean(vm->failure.text, sizeof vm->failure.text, format, args);
    va_end(args);
    return vm->failure.code = -EINVAL;
}

char *vm_text(struct vm *vm, const char *format, ...)
{
    char text[TEXT_MAX];
    va_list args;

    va_start(args, format);
    format_clean(text, sizeof text, format, args);
    va_end(args);
    char *copy = arena_str(vm->arena, slice_str(text));
    if (copy)
        return copy;
    vm_fail(vm, "The description needs too much memory.");
    return "";
}

PRINTF_LIKE(3, 0) static void add_note(struct vm *vm, bool may_stop_boot, const char *format, va_list args)
{
    char text[REST_MESSAGE_MAX];

    format_clean(text, sizeof text, format, args);
    if (vm->failure.code || texts_have(vm->notes, vm->note_count, text))
        return;
    if (vm->note_count == VM_NOTES_MAX) {
        vm_fail(vm, "The description has more than %d settings that cannot be carried over.", VM_NOTES_MAX);
        return;
    }
    vm->may_stop_boot[vm->note_count] = may_stop_boot;
    vm->notes[vm->note_count++] = vm_text(vm, "%s", text);
}

void vm_note(struct vm *vm, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    add_note(vm, false, format, args);
    va_end(args);
}

void vm_warn(struct vm *vm, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    add_note(vm, true, format, args);
    va_end(args);
}

void vm_lose_boot_device(struct vm *vm, const char *device)
{
    vm_warn(vm, "The boot device %s is not carried over: the server boots from its first disk.", device);
}

/* VMware's lsilogic is a 53C1030, which needs another driver than QEMU's controller of that name. */
const char *vm_vmware_scsi(struct vm *vm, const char *model)
{
    if (strcasecmp(model, "pvscsi") == 0 || strcasecmp(model, "VirtualSCSI") == 0)
        return "vmpvscsi";
    if (strcasecmp(model, "lsisas1068") == 0 || strcasecmp(model, "lsilogicsas") == 0)
        return "lsisas1068";
    return vm_text(vm, "%s (SCSI)", model[0] ? model : "buslogic");
}

void vm_add_rival(struct vm *vm, const char *path)
{
    if (vm->rival_count == VM_RIVALS_MAX)
        vm_fail(vm, "The machine has more than %d unused disks and backing files.", VM_RIVALS_MAX);
    else if (path[0])
        vm->rivals[vm->rival_count++] = path;
}

uint64_t vm_number(struct vm *vm, const char *what, const char *text, uint64_t unit)
{
    uint64_t number;

    if (slice_u64(slice_trim(slice_str(text)), &number) && !__builtin_mul_overflow(number, unit, &number) &&
        number <= VM_BYTES_MAX)
        return number;
    if (text[0])
        vm_fail(vm, "The value '%.40s' of %.40s is not a whole number, or is too large.", text, what);
    return 0;
}

uint64_t vm_unit(struct vm *vm, const char *name, uint64_t kilo)
{
    uint64_t unit = 1;

    for (const char *prefix = "bkmgt"; *prefix; prefix++, unit *= kilo)
        if (name[0] == '\0' || tolower((uint8_t)name[0]) == *prefix)
            return unit;
    vm_fail(vm, "The unit '%.40s' is unknown.", name);
    return 1;
}

void vm_add_disk(struct vm *vm, struct vm_disk disk)
{
    size_t at = vm->disk_count;

    if (at == VM_DISKS_MAX)
        vm_fail(vm, "The machine has more than %d disks.", VM_DISKS_MAX);
    for (size_t i = 0; i < at; i++)
        if (same_text(vm->disks[i].slot, disk.slot))
            vm_fail(vm, "The description has disk '%.60s' twice.", disk.slot);
    if (!disk.path[0] && !disk.size)
        vm_fail(vm, "Disk '%.60s' has neither a file nor a size.", disk.slot);
    if (vm->failure.code)
        return;
    disk.controller = "virtio-scsi";
    if (rest_is_word("vmpvscsi lsisas1068 lsisas1078 lsilogic", slice_str(disk.bus))) {
        disk.controller = disk.bus;
        disk.bus = "scsi";
    }
    for (; at > 0 && vm->disks[at - 1].position > disk.position; at--)
        vm->disks[at] = vm->disks[at - 1];
    vm->disks[at] = disk;
    vm->disk_count++;
}

static const char *nearest_model(struct vm *vm, const char *model)
{
    /* The beginning of a name in any of the formats, and our model. */
    static const char *const models[][2] = {
        {"virtio", "virtio"}, {"e1000e", "e1000e"},   {"e1000", "e1000"},
        {"8254", "e1000"},    {"vmxnet3", "vmxnet3"}, {"pcnet", "pcnet"},
        {"am79c97", "pcnet"}, {"rtl8139", "rtl8139"}, {"ne2k_pci", "ne2k_pci"}};

    for (size_t i = 0; i < REST_COUNT(models); i++)
        if (slice_starts_nocase(slice_str(model), slice_str(models[i][0])))
            return models[i][1];
    if (model[0])
        vm_note(vm, "The network adapter %s: there is none of that model.", model);
    return "e1000";
}

void vm_add_nic(struct vm *vm, const char *network, const char *model, const char *mac)
{
    struct vm_nic nic = {.network = network, .model = nearest_model(vm, model)};

    if (strlen(mac) == 12) /* VirtualBox writes no colons. */
        mac = vm_text(vm, "%.2s:%.2s:%.2s:%.2s:%.2s:%.2s", mac, mac + 2, mac + 4, mac + 6, mac + 8, mac + 10);
    if (mac[0] && (!mac_parse(mac, nic.mac) || strchr("13579bdf", nic.mac[1]) ||
                   same_text(nic.mac, "00:00:00:00:00:00"))) {
        vm_note(vm, "The MAC address '%.40s': no interface can have it.", mac);
        nic.mac[0] = '\0';
    }
    if (vm->nic_count == VM_NICS_MAX)
        vm_fail(vm, "The machine has more than %d network interfaces.", VM_NICS_MAX);
    else
        vm->nics[vm->nic_count++] = nic;
}

/* A server boots from its first disk. */
static void put_boot_disk_first(struct vm *vm)
{
    size_t first = 0;

    for (size_t i = 1; i < vm->disk_count; i++)
        if (vm->disks[i].boot && (!vm->disks[first].boot || vm->disks[i].boot < vm->disks[first].boot))
            first = i;
    if (first == 0)
        return;
    struct vm_disk boot = vm->disks[first];
    memmove(vm->disks + 1, vm->disks, first * sizeof boot);
    vm->disks[0] = boot;
    vm_note(vm, "The place of disk %s: as the boot disk, it becomes the first.", boot.slot);
}

static void complete(struct vm *vm)
{
    put_boot_disk_first(vm);
    if (vm->disk_count == 0 || !vm->disks[0].path[0])
        vm_fail(vm, "The description names no disk to boot from.");
    if (vm->vcpus > VM_VCPUS_MAX || vm->cores > VM_VCPUS_MAX || vm->threads > VM_VCPUS_MAX)
        vm_fail(vm, "The machine has more than %d CPUs.", VM_VCPUS_MAX);
    vm->vcpus += vm->vcpus == 0;
    vm->cores += vm->cores == 0;
    vm->threads += vm->threads == 0;
    vm->secure_boot &= vm->uefi;
    if (vm->memory_mib == 0) {
        vm->memory_mib = DEFAULT_MEMORY_MIB;
        vm_note(vm, "The size of the memory: the description has none.");
    }
    if (vm->tpm[0])
        vm_warn(vm, "The contents of the TPM. A disk that the TPM unlocks, as with BitLocker, needs its "
                    "recovery key.");
}

static void clean_elements(struct element *root)
{
    for (struct element *e = root; e; e = element_following(e)) {
        clean_text(e->name);
        clean_text(e->text);
        for (char **text = e->attributes; *text; text++)
            clean_text(*text);
    }
}

static void read_xml(struct vm *vm, struct slice description)
{
    struct element *root = NULL;
    struct error err = {0};

    if (element_parse(vm->arena, description, &root, &err) != 0) {
        vm_fail(vm, "The description %s.", err.text);
        return;
    }
    clean_elements(root);
    if (same_text(root->name, "Envelope"))
        vm_read_ovf(vm, root);
    else if (same_text(root->name, "domain"))
        vm_read_libvirt(vm, root);
    else
        vm_fail(vm, "The XML element <%.40s> is neither an OVF envelope nor a libvirt domain.", root->name);
}

static void read_any(struct vm *vm, struct slice description)
{
    struct slice text = description;

    if (slice_starts(text, SLICE("\xef\xbb\xbf")))
        text = slice_from(text, 3);
    if (slice_starts(slice_trim(text), SLICE("<")))
        read_xml(vm, slice_trim(text));
    else if (vm_read_vmx(vm, description))
        return;
    else if (slice_starts(text, SLICE("\xff\xfe")) || slice_starts(text, SLICE("\xfe\xff")))
        read_xml(vm, text);
    else
        vm_read_proxmox(vm, text);
}

int vm_read(struct vm *vm, struct slice description)
{
    vm->name = vm->tpm = "";
    read_any(vm, description);
    complete(vm);
    return vm->failure.code;
}
