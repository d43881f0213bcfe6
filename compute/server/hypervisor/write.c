/* compute/server/hypervisor/write.c - guests and their devices as libvirt's XML. */
#include "compute/server/hypervisor/private.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define EMULATOR "/usr/bin/qemu-system-x86_64"

/* Any text of anybody as a value, between quotes of either kind or between tags. What XML cannot say at all becomes '?'. */
static void put_value(struct text *t, struct slice s)
{
    static const char *const escapes[256] = { ['&'] = "&amp;", ['<'] = "&lt;", ['>'] = "&gt;", ['"'] = "&quot;", ['\''] = "&apos;" };

    for (size_t i = 0; i < s.size; i++) {
        const char *escape = escapes[s.data[i]];
        if (escape) {
            text_add(t, slice_str(escape));
        } else if (s.data[i] < 0x20 || s.data[i] == 0x7f) {
            text_lit(t, "?");
        } else if (s.size - i >= 3 && s.data[i] == 0xef && s.data[i + 1] == 0xbf && s.data[i + 2] >= 0xbe) {
            text_lit(t, "?");   /* U+FFFE, U+FFFF */
            i += 2;
        } else {
            text_add(t, slice_of(s.data + i, 1));
        }
    }
}

/* Writes the template; '%' stands for the next argument, a text, and '#' for a uint64_t. */
static void put(struct text *t, const char *template, ...)
{
    va_list args;

    va_start(args, template);
    for (const char *at = template; *at;) {
        size_t plain = strcspn(at, "%#");
        text_add(t, slice_of(at, plain));
        at += plain;
        if (*at == '%')
            put_value(t, slice_str(va_arg(args, const char *)));
        else if (*at == '#')
            text_number(t, va_arg(args, uint64_t));
        at += *at != '\0';
    }
    va_end(args);
}

static bool is(const char *text, const char *word)
{
    return text && strcmp(text, word) == 0;
}

static const char *or(const char *text, const char *other)
{
    return text && *text ? text : other;
}

int guest_write_end(struct text *t, struct error *err)
{
    text_lit(t, "\0");
    return t->failed ? error_set(err, -E_LIMIT, "the server's description is too long") : 0;
}

/* Letters, digits, '-' and '_' are all that libvirt takes; others are unlikely, and two keys that differ in them alone even more. */
void guest_alias(const char *key, char ret[HYPERVISOR_NAME_MAX])
{
    size_t size = 3;

    memcpy(ret, "ua-", 4);
    if (strlen(key) > HYPERVISOR_NAME_MAX - 4)
        key += strlen(key) - (HYPERVISOR_NAME_MAX - 4);   /* The end of a path tells more than its beginning. */
    for (; *key; key++) {
        char c = *key >= 'A' && *key <= 'Z' ? (char)(*key + 32) : *key;
        if (c == ':')
            continue;
        ret[size++] = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' ? c : '_';
    }
    ret[size] = '\0';
}

/* --- Disks. --- */

/* Kinds of buses, and how devices there are called. */
static const struct bus { const char *name, *prefix; bool geometry; } buses[] = {
    { "virtio", "vd", true }, { "scsi", "sd", true }, { "sata", "sd", true }, { "usb", "sd", false }, { "ide", "hd", true },
};

static const struct bus *bus_of(const struct guest_disk *disk)
{
    const char *name = or(disk->bus, "virtio");

    if (disk->cdrom && is(name, "virtio"))
        name = "scsi";   /* There is no other way to have a CD-ROM without a driver that small guests lack. */
    for (size_t i = 0; i < sizeof buses / sizeof buses[0]; i++)
        if (is(name, buses[i].name))
            return &buses[i];
    return NULL;
}

static bool is_taken(const struct guest_view *taken, const char *name)
{
    for (uint32_t i = 0; i < taken->disk_count; i++)
        if (is(taken->disk[i].device, name))
            return true;
    return false;
}

void guest_device(const struct guest_disk *disk, const struct guest_view *taken, char ret[GUEST_DEVICE_MAX])
{
    const struct bus *bus = bus_of(disk);
    const char       *name = or(disk->device, "");

    if (strncmp(name, "/dev/", 5) == 0)
        name += 5;
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyz");
    if (size >= 3 && size < GUEST_DEVICE_MAX && name[size] == '\0' && !is_taken(taken, name)) {
        memcpy(ret, name, size + 1);
        return;
    }
    for (int i = 0; i <= GUEST_DISKS_MAX; i++) {   /* One of them is free. */
        if (i < 26)
            snprintf(ret, GUEST_DEVICE_MAX, "%s%c", bus ? bus->prefix : "vd", 'a' + i);
        else
            snprintf(ret, GUEST_DEVICE_MAX, "%sa%c", bus ? bus->prefix : "vd", 'a' + i - 26);
        if (!is_taken(taken, ret))
            return;
    }
}

int guest_write_disk(const struct guest_disk *disk, const char *device, const char *file, struct text *t, struct error *err)
{
    const struct bus *bus = bus_of(disk);
    char              alias[HYPERVISOR_NAME_MAX];

    if (!bus)
        return error_set(err, -EINVAL, "there is no bus '%.32s' for disks", disk->bus);
    guest_alias(disk->export_name ? disk->export_name : strrchr(file, '/') + 1, alias);
    put(t, "<disk type='%' device='%'>", disk->export_name ? "network" : "file", disk->cdrom ? "cdrom" : "disk");
    /* Errors stop the guest until its disk is back (link.c). What it flushed is durable: nothing is cached here. */
    put(t, "<driver name='qemu' type='raw' cache='none' discard='unmap' error_policy='stop' rerror_policy='stop'/>");
    if (disk->export_name)
        put(t, "<source protocol='nbd' name='%'><host transport='unix' socket='" GUEST_NBD "'/></source>", disk->export_name);
    else
        put(t, "<source file='%'/>", file);
    put(t, "<target dev='%' bus='%'/><alias name='%'/>", device, bus->name, alias);
    /* Without a geometry QEMU guesses one from the first sector, and a guest that only comes here must not touch its disk yet. */
    if (bus->geometry && !disk->cdrom)
        put(t, "<geometry cyls='16383' heads='16' secs='63'/>");
    if (disk->iops || disk->bytes_s) {
        put(t, "<iotune>");
        if (disk->bytes_s)
            put(t, "<total_bytes_sec>#</total_bytes_sec>", disk->bytes_s);
        if (disk->iops)
            put(t, "<total_iops_sec>#</total_iops_sec>", disk->iops);
        put(t, "</iotune>");
    }
    if (disk->read_only || !disk->export_name || disk->cdrom)
        put(t, "<readonly/>");
    if (disk->serial && *disk->serial)
        put(t, "<serial>%</serial>", disk->serial);
    if (disk->boot > 0)
        put(t, "<boot order='#'/>", (uint64_t)disk->boot);
    put(t, "</disk>");
    return 0;
}

static int write_disks(const struct guest *guest, struct text *t, struct error *err)
{
    struct guest_view names = { 0 };
    bool              scsi = false;

    /* Names that were asked for go first: the others get what is left. */
    for (int named = 1; named >= 0; named--) {
        for (uint32_t i = 0; i < guest->disk_count; i++) {
            const struct guest_disk *disk = &guest->disks[i];
            char                     device[GUEST_DEVICE_MAX], file[sizeof GUEST_DRIVES + UUID_TEXT_MAX + 12];
            if ((*or(disk->device, "") != '\0') != named)
                continue;
            guest_device(disk, &names, device);
            memcpy(names.disk[names.disk_count++].device, device, sizeof device);
            snprintf(file, sizeof file, GUEST_DRIVES "%s.%u", guest->id, i);
            int rc = guest_write_disk(disk, device, file, t, err);
            if (rc)
                return rc;
            scsi |= is(bus_of(disk)->name, "scsi");
        }
    }
    if (scsi)
        put(t, GUEST_SCSI);
    return 0;
}

/* --- Interfaces. --- */

void guest_write_nic(const struct guest_nic *nic, struct text *t)
{
    char alias[HYPERVISOR_NAME_MAX];

    guest_alias(nic->mac, alias);
    put(t, "<interface type='ethernet'><mac address='%'/><target dev='%' managed='no'/><model type='%'/><alias name='%'/>", nic->mac, nic->tap,
        or(nic->model, "virtio"), alias);
    if (nic->mtu)
        put(t, "<mtu size='#'/>", (uint64_t)nic->mtu);
    put(t, "<rom enabled='no'/></interface>");   /* Nothing boots from here, so that the firmware need not try. */
}

/* --- The machine. --- */

/* What programs of today are built for (x86-64-v2), of a maker whose processors need no workarounds: those cost an emulated guest much. */
static const char emulated_cpu[] = "<cpu mode='custom' match='exact' check='none'><model fallback='allow'>qemu64</model>"
    "<feature policy='require' name='ssse3'/><feature policy='require' name='sse4.1'/><feature policy='require' name='sse4.2'/>"
    "<feature policy='require' name='popcnt'/><feature policy='disable' name='svm'/></cpu>";

static void write_cpu(const struct hypervisor *h, const struct guest *guest, struct text *t)
{
    const char *cpu = or(guest->cpu, or(h->options.cpu_model, ""));

    if (is(cpu, "host-model") || is(cpu, "host-passthrough") || is(cpu, "maximum"))
        put(t, "<cpu mode='%'/>", cpu);
    else if (*cpu)
        put(t, "<cpu mode='custom' match='exact' check='none'><model fallback='allow'>%</model></cpu>", cpu);
    else
        put(t, is(h->virt_type, "kvm") ? "<cpu mode='host-model'/>" : emulated_cpu);
}

static int write_firmware(const struct guest *guest, struct text *t, struct error *err)
{
    static const char code[] = "/usr/share/OVMF/OVMF_CODE_4M.fd", variables[] = "/usr/share/OVMF/OVMF_VARS_4M.fd";

    if (is(or(guest->firmware, "bios"), "bios"))
        return 0;
    if (!is(guest->firmware, "uefi"))
        return error_set(err, -EINVAL, "there is no firmware '%.32s': bios or uefi", guest->firmware);
    if (access(code, R_OK) != 0)
        return error_set(err, -ENOENT, "UEFI needs the package ovmf on this host");
    put(t, "<loader readonly='yes' type='pflash'>%</loader><nvram template='%'>" GUEST_NVRAM "%.fd</nvram>", code, variables, guest->id);
    return 0;
}

static void write_devices(const struct guest *guest, bool pcie, struct text *t)
{
    /* Each device takes a port, and those that come later need theirs from the beginning. */
    for (uint32_t i = 0; pcie && i < GUEST_PORTS_OWN + guest->disk_count + guest->nic_count + HYPERVISOR_SPARE_PORTS; i++)
        put(t, i ? "<controller type='pci' model='pcie-root-port'/>" : "<controller type='pci' model='pcie-root'/>");
    put(t, "<controller type='usb' model='qemu-xhci'/><input type='tablet' bus='usb'/><video><model type='vga'/></video><memballoon model='virtio'/>");
    put(t, "<graphics type='vnc' socket='" GUEST_RUN "%.vnc'", guest->id);
    if (guest->vnc_keymap && *guest->vnc_keymap)
        put(t, " keymap='%'", guest->vnc_keymap);
    put(t, "/>");
    put(t, "<serial type='unix'><source mode='bind' path='" GUEST_RUN "%.tty'/><log file='" GUEST_LOG "%.log' append='on'/><target port='0'/></serial>",
        guest->id, guest->id);
    if (guest->agent)
        put(t, "<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>");
    if (guest->rng)
        put(t, "<rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>");
}

int guest_write(const struct hypervisor *h, const struct guest *guest, struct text *t, struct error *err)
{
    const char *type = or(h->virt_type, "qemu"), *machine = or(guest->machine, "q35");

    if (guest->disk_count > GUEST_DISKS_MAX || guest->nic_count > GUEST_NICS_MAX)
        return error_set(err, -E_LIMIT, "a server has at most %d disks and %d interfaces", GUEST_DISKS_MAX, GUEST_NICS_MAX);
    put(t, "<domain type='%'><name>%</name><uuid>%</uuid>", type, guest->id, guest->id);
    if (guest->name && *guest->name)
        put(t, "<title>%</title>", guest->name);
    put(t, "<memory unit='MiB'>#</memory><vcpu>#</vcpu>", guest->memory_mib, (uint64_t)guest->vcpus);
    /* cloud-init looks for its data source only on a machine with this product name. */
    put(t, "<sysinfo type='smbios'><system><entry name='manufacturer'>OpenStack Foundation</entry><entry name='product'>OpenStack Nova</entry>"
           "<entry name='version'>Ringstack</entry><entry name='serial'>%</entry><entry name='uuid'>%</entry>"
           "<entry name='family'>Virtual Machine</entry></system></sysinfo>", guest->id, guest->id);
    put(t, "<os><type arch='x86_64' machine='%'>hvm</type><smbios mode='sysinfo'/>", machine);
    int rc = write_firmware(guest, t, err);
    if (rc)
        return rc;
    put(t, "</os><features><acpi/><apic/>");
    if (is(type, "qemu"))
        put(t, "<tcg><tb-cache unit='MiB'>#</tb-cache></tcg>", (uint64_t)GUEST_TB_CACHE_MIB);
    put(t, "</features>");
    write_cpu(h, guest, t);
    put(t, "<clock offset='utc'/><pm><suspend-to-mem enabled='no'/><suspend-to-disk enabled='no'/></pm>");
    put(t, "<on_poweroff>destroy</on_poweroff><on_reboot>restart</on_reboot><on_crash>destroy</on_crash><devices><emulator>" EMULATOR "</emulator>");
    write_devices(guest, strstr(machine, "q35") != NULL, t);
    rc = write_disks(guest, t, err);
    for (uint32_t i = 0; rc == 0 && i < guest->nic_count; i++)
        guest_write_nic(&guest->nics[i], t);
    put(t, "</devices></domain>");
    return rc;
}
