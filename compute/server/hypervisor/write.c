/* compute/server/hypervisor/write.c - disks and interfaces as libvirt's XML. */
#include "compute/server/hypervisor/private.h"

#include <stdarg.h>
#include <stdio.h>
#include <xxhash.h>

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

void xml_put(struct text *t, const char *template, ...)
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
    const char *name = text_or(disk->bus, "virtio");

    if (disk->cdrom && text_is(name, "virtio"))
        name = "scsi";   /* There is no other way to have a CD-ROM without a driver that small guests lack. */
    for (size_t i = 0; i < sizeof buses / sizeof buses[0]; i++)
        if (text_is(name, buses[i].name))
            return &buses[i];
    return NULL;
}

static bool is_taken(const struct guest_view *taken, const char *name)
{
    for (uint32_t i = 0; i < taken->disk_count; i++)
        if (text_is(taken->disk[i].device, name))
            return true;
    return false;
}

void guest_device(const struct guest_disk *disk, const struct guest_view *taken, char ret[GUEST_DEVICE_MAX])
{
    const struct bus *bus = bus_of(disk);
    const char       *name = text_or(disk->device, "");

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

static void write_rate(const struct guest_io_rate *rate, const char *unit, struct text *t)
{
    if (rate->total)
        xml_put(t, "<total_%_sec>#</total_%_sec>", unit, rate->total, unit);
    if (rate->read)
        xml_put(t, "<read_%_sec>#</read_%_sec>", unit, rate->read, unit);
    if (rate->write)
        xml_put(t, "<write_%_sec>#</write_%_sec>", unit, rate->write, unit);
}

/* "vda" is 0, "vdaa" 26. */
static uint64_t device_index(const char *device)
{
    uint64_t number = 0;

    for (const char *letter = device + 2; *letter; letter++)
        number = number * 26 + (uint64_t)(*letter - 'a' + 1);
    return number - 1;
}

static bool has_virtio_scsi(const struct guest_view *view)
{
    return text_is(text_or(view->scsi_model, "virtio-scsi"), "virtio-scsi");
}

/* SeaBIOS looks at no more targets of an emulated controller, and the next ID is that of a parallel controller itself. */
enum { SCSI_TARGETS = 7 };

/* Disks are the units of one target on virtio-scsi, and targets elsewhere. libvirt calls the targets of lsilogic units. */
static void write_scsi_address(const struct guest_view *view, const char *device, const char *alias, struct text *t)
{
    uint64_t index = device_index(device);
    char     wwn[17];

    if (has_virtio_scsi(view)) {
        xml_put(t, "<address type='drive' controller='0' unit='#'/>", index);
        return;
    }
    xml_put(t, "<address type='drive' controller='#' %='#'/>", index / SCSI_TARGETS, text_is(view->scsi_model, "lsilogic") ? "unit" : "target",
            index % SCSI_TARGETS);
    if (!text_is(view->scsi_model, "lsisas1068"))
        return;
    /* A SAS driver tells disks apart by this address. NAA 3 is locally assigned. */
    snprintf(wwn, sizeof wwn, "3%015llx", (unsigned long long)(XXH64(alias, strlen(alias), 0) >> 4));
    xml_put(t, "<wwn>%</wwn>", wwn);
}

/* Errors stop the guest until its disk is back (link.c). Every acknowledged write is durable, so 'directsync' tells the
 * guest of no write cache, and the guest sends no flushes. */
static void write_driver(const struct guest_view *view, const struct bus *bus, struct text *t)
{
    xml_put(t, "<driver name='qemu' type='raw' cache='%'", view->io_thread ? "directsync" : "none");
    if (view->io_thread && text_is(bus->name, "virtio"))
        xml_put(t, " iothread='1'");
    xml_put(t, " discard='unmap' error_policy='stop' rerror_policy='stop'/>");
}

int guest_write_disk(const struct guest_disk *disk, const struct guest_view *view, const char *device, const char *file, struct text *t, struct error *err)
{
    const struct bus *bus = bus_of(disk);
    char              alias[HYPERVISOR_NAME_MAX];

    if (!bus)
        return error_set(err, -EINVAL, "there is no bus '%.32s' for disks", disk->bus);
    guest_alias(disk->export_name ? disk->export_name : strrchr(file, '/') + 1, alias);
    bool on_bridge = view->disk_bus && text_is(bus->name, "virtio");
    xml_put(t, "<disk type='%' device='%'", disk->export_name ? "network" : "file", disk->cdrom ? "cdrom" : "disk");
    xml_put(t, on_bridge && view->pcie ? " model='virtio-non-transitional'>" : ">");   /* As on a PCIe port: it needs no I/O space. */
    /* The address follows from the name, so that the guest finds disks in the order of their names. */
    if (on_bridge)
        xml_put(t, "<address type='pci' bus='#' slot='#'/>", (uint64_t)view->disk_bus, device_index(device) + 1);
    else if (text_is(bus->name, "scsi"))
        write_scsi_address(view, device, alias, t);
    write_driver(view, bus, t);
    if (disk->export_name)
        xml_put(t, "<source protocol='nbd' name='%'><host transport='unix' socket='" GUEST_NBD "'/></source>", disk->export_name);
    else
        xml_put(t, "<source file='%'/>", file);
    xml_put(t, "<target dev='%' bus='%'/><alias name='%'/>", device, bus->name, alias);
    /* Without a geometry QEMU guesses one from the first sector, and a guest that only comes here must not touch its disk yet. */
    if (bus->geometry && !disk->cdrom)
        xml_put(t, "<geometry cyls='16383' heads='16' secs='63'/>");
    xml_put(t, "<iotune>");
    write_rate(&disk->limits.bytes, "bytes", t);
    write_rate(&disk->limits.iops, "iops", t);
    xml_put(t, "</iotune>");
    if (disk->read_only || !disk->export_name || disk->cdrom)
        xml_put(t, "<readonly/>");
    if (disk->serial && *disk->serial)
        xml_put(t, "<serial>%</serial>", disk->serial);
    if (disk->boot > 0)
        xml_put(t, "<boot order='#'/>", (uint64_t)disk->boot);
    xml_put(t, "</disk>");
    return 0;
}

int guest_write_disks(const struct guest *guest, struct guest_view *view, struct text *t, struct error *err)
{
    bool     scsi = false;
    uint64_t last = 0;

    snprintf(view->scsi_model, sizeof view->scsi_model, "%s", text_or(guest->scsi_model, ""));
    /* Names that were asked for go first: the others get what is left. */
    for (int named = 1; named >= 0; named--) {
        for (uint32_t i = 0; i < guest->disk_count; i++) {
            const struct guest_disk *disk = &guest->disks[i];
            char                     device[GUEST_DEVICE_MAX], file[sizeof GUEST_DRIVES + UUID_TEXT_MAX + 12];
            if ((*text_or(disk->device, "") != '\0') != named)
                continue;
            guest_device(disk, view, device);
            memcpy(view->disk[view->disk_count++].device, device, sizeof device);
            snprintf(file, sizeof file, GUEST_DRIVES "%s.%u", guest->id, i);
            int rc = guest_write_disk(disk, view, device, file, t, err);
            if (rc)
                return rc;
            if (!text_is(bus_of(disk)->name, "scsi"))
                continue;
            scsi = true;
            last = device_index(device) > last ? device_index(device) : last;
        }
    }
    if (scsi && has_virtio_scsi(view))
        xml_put(t, GUEST_SCSI);
    /* The first is there even without a disk: a controller that libvirt adds for a hot-plugged disk takes its model. */
    for (uint64_t index = 0; !has_virtio_scsi(view) && index <= last / SCSI_TARGETS; index++)
        xml_put(t, "<controller type='scsi' index='#' model='%'/>", index, view->scsi_model);
    return 0;
}

/* --- Interfaces. --- */

void guest_write_nic(const struct guest_nic *nic, struct text *t)
{
    char alias[HYPERVISOR_NAME_MAX];

    guest_alias(nic->mac, alias);
    xml_put(t, "<interface type='ethernet'><mac address='%'/><target dev='%' managed='no'/><model type='%'/><alias name='%'/>", nic->mac, nic->tap,
        text_or(nic->model, "virtio"), alias);
    if (nic->queues > 1)
        xml_put(t, "<driver queues='#'/>", (uint64_t)nic->queues);
    if (nic->mtu)
        xml_put(t, "<mtu size='#'/>", (uint64_t)nic->mtu);
    xml_put(t, "<rom enabled='no'/></interface>");   /* Nothing boots from here, so that the firmware need not try. */
}
