/* compute/server/machine.c - defaults, and the rules between properties; see machine.h. */
#include "compute/server/machine.h"

#include <strings.h>

#include "base/text.h"
#include "compute/server/pci.h"

enum { TOPOLOGY_VCPUS_MAX = 1024 };

static bool is(const char *text, const char *word)
{
    return text && strcasecmp(text, word) == 0;
}

const char *machine_disk_bus(const struct machine *m, const Rs__NovaDisk *disk)
{
    if (disk->bus[0])
        return disk->bus;
    return disk_is_cdrom(disk) ? m->cdrom_bus : m->disk_bus;
}

Rs__NovaDisk *server_iso(const Rs__NovaServer *s)
{
    for (size_t i = 0; i < s->n_disks; i++)
        if (is(s->disks[i]->kind, "iso") && s->disks[i]->state != RS__NOVA_PART_STATE__NOVA_LEAVING)
            return s->disks[i];
    return NULL;
}

static bool count_fits(uint64_t count, uint64_t wanted, uint64_t max)
{
    return (wanted == 0 || count == wanted) && (max == 0 || count <= max);
}

/* As in Nova, what is left open goes to sockets, then to cores. */
static int choose_topology(struct machine *m, struct error *err)
{
    const struct guest_topology want = m->guest.topology, max = m->max_topology;
    const uint64_t vcpus = m->guest.vcpus;

    if (!(want.sockets || want.cores || want.threads || max.sockets))
        return 0;
    for (uint64_t sockets = vcpus; sockets > 0 && vcpus <= TOPOLOGY_VCPUS_MAX; sockets--) {
        for (uint64_t cores = vcpus / sockets; cores > 0; cores--) {
            uint64_t threads = vcpus / sockets / cores;
            if (sockets * cores * threads == vcpus && count_fits(sockets, want.sockets, max.sockets) &&
                count_fits(cores, want.cores, max.cores) && count_fits(threads, want.threads, max.threads)) {
                m->guest.topology = (struct guest_topology){sockets, cores, threads};
                return 0;
            }
        }
    }
    return error_set(
        err, -EINVAL,
        "No topology of %u vCPUs fits hw:cpu_sockets, hw:cpu_cores, hw:cpu_threads (in the image: "
        "hw_cpu_sockets, hw_cpu_cores, hw_cpu_threads) and their cpu_max_ limits.",
        m->guest.vcpus);
}

/* "pc-q35-7.2" */
static bool is_versioned(const char *type, const char *prefix)
{
    size_t size = strlen(prefix);

    return strncmp(type, prefix, size) == 0 && type[size] && !type[size + strspn(type + size, "0123456789.")];
}

static bool is_q35(const char *type)
{
    return strcmp(type, "q35") == 0 || is_versioned(type, "pc-q35-");
}

static uint32_t count_ide_disks(const struct machine *m, const Rs__NovaServer *s)
{
    uint32_t count = is(m->rescue_bus, "ide") + (s->config_drive && is(m->config_drive_bus, "ide"));

    for (size_t i = 0; i < s->n_disks; i++)
        if (s->disks[i]->state != RS__NOVA_PART_STATE__NOVA_LEAVING)
            count += is(machine_disk_bus(m, s->disks[i]), "ide");
    return count;
}

static int choose_chipset(struct machine *m, const Rs__NovaServer *s, bool rescue, struct error *err)
{
    bool ide = is(m->disk_bus, "ide") || is(m->cdrom_bus, "ide") || count_ide_disks(m, s) > 0;

    if (m->guest.machine == NULL)
        m->guest.machine = ide ? "pc" : "q35";
    const char *type = m->guest.machine;
    bool q35 = is_q35(type);
    if (!q35 && strcmp(type, "pc") != 0 && !is_versioned(type, "pc-i440fx-"))
        return error_set(err, -EINVAL,
                         "Image property hw_machine_type=%.40s is not supported. Allowed values: q35, pc, "
                         "pc-q35-VERSION, pc-i440fx-VERSION.",
                         type);
    m->config_drive_bus = m->cdrom_bus;
    if (m->cdrom_bus == NULL) {
        m->config_drive_bus = m->cdrom_bus = q35 ? "sata" : "ide";
        /* Linux cloud kernels may have no SATA driver. */
        if (q35 && !m->guest.windows && !is(m->disk_bus, "sata"))
            m->config_drive_bus = "scsi";
    }
    if (rescue && m->rescue_bus == NULL)
        m->rescue_bus = m->rescue_cdrom ? m->cdrom_bus : m->disk_bus;
    if (q35 && count_ide_disks(m, s) > 0)
        return error_set(err, -EINVAL,
                         "hw_machine_type=%.40s has no ide bus (hw_disk_bus, hw_cdrom_bus, hw_rescue_bus, "
                         "disk_bus): use sata, or the machine type pc.",
                         type);
    if (count_ide_disks(m, s) > MACHINE_IDE_DISKS_MAX)
        return error_set(err, -EINVAL,
                         "The ide bus (hw_disk_bus, disk_bus) takes up to %d disks and CD-ROMs.",
                         MACHINE_IDE_DISKS_MAX);
    return 0;
}

static bool has_emulated_scsi(const struct machine *m)
{
    return m->guest.scsi_model && !is(m->guest.scsi_model, "virtio-scsi");
}

static bool is_on_scsi(const char *bus, bool cdrom)
{
    return is(bus, "scsi") || (cdrom && is(bus, "virtio"));
}

static bool boots_from_scsi(const struct machine *m, const Rs__NovaServer *s)
{
    if (m->rescue_bus)
        return is_on_scsi(m->rescue_bus, m->rescue_cdrom);
    for (size_t i = 0; i < s->n_disks; i++) {
        const Rs__NovaDisk *disk = s->disks[i];

        if ((disk->boot_index == 0 || disk == server_iso(s)) &&
            is_on_scsi(machine_disk_bus(m, disk), disk_is_cdrom(disk)))
            return true;
    }
    return is(m->disk_bus, "scsi");
}

static int choose_firmware(struct machine *m, const Rs__NovaServer *s, struct error *err)
{
    struct guest *g = &m->guest;
    bool possible = is(g->firmware, "uefi") && is_q35(g->machine);

    if (is(m->secure_boot, "required") && !possible)
        return error_set(err, -EINVAL,
                         "Secure Boot (os_secure_boot, os:secure_boot) needs the image property "
                         "hw_firmware_type=uefi and the machine type q35, which has no ide bus.");
    if (is(g->firmware, "uefi") && has_emulated_scsi(m) && boots_from_scsi(m, s))
        return error_set(err, -EINVAL,
                         "hw_firmware_type=uefi cannot boot from hw_scsi_model=%s: use virtio-scsi, or "
                         "another bus (hw_disk_bus, hw_cdrom_bus, hw_rescue_bus, disk_bus).",
                         g->scsi_model);
    g->secure_boot = possible && m->secure_boot && !is(m->secure_boot, "disabled");
    if (g->tpm_model && !g->tpm_version)
        return error_set(err, -EINVAL,
                         "hw_tpm_model or hw:tpm_model needs hw_tpm_version or hw:tpm_version.");
    if (is(g->tpm_model, "tpm-crb") && !is(g->tpm_version, "2.0"))
        return error_set(err, -EINVAL, "tpm-crb (hw_tpm_model, hw:tpm_model) needs TPM version 2.0.");
    return 0;
}

static int check_address_width(const struct guest *g, struct error *err)
{
    bool emulated = is(g->address_mode, "emulate");

    if (emulated && g->address_bits < MACHINE_ADDRESS_BITS_MIN)
        return error_set(err, -EINVAL,
                         "The mode emulate needs hw_maxphysaddr_bits or hw:maxphysaddr_bits, from %d to %d.",
                         MACHINE_ADDRESS_BITS_MIN, MACHINE_ADDRESS_BITS_MAX);
    if (!emulated && g->address_bits)
        return error_set(err, -EINVAL,
                         "hw_maxphysaddr_bits or hw:maxphysaddr_bits needs the mode emulate "
                         "(hw_maxphysaddr_mode, hw:maxphysaddr_mode).");
    return 0;
}

static int check_rate(const struct guest_io_rate *rate, const char *unit, struct error *err)
{
    if (rate->total && (rate->read || rate->write))
        return error_set(err, -EINVAL,
                         "Flavor extra spec quota:disk_total_%s_sec excludes a read or write limit.", unit);
    return 0;
}

static int complete(struct machine *m, const Rs__NovaServer *s, bool rescue, struct error *err)
{
    m->guest.windows = is(m->os_type, "windows");
    m->guest.panic &=
        !m->guest.windows; /* It has no driver, and would be stopped before it has written its dump. */
    if (is(m->guest.watchdog, "disabled"))
        m->guest.watchdog = NULL;
    m->guest.conventional_pci =
        m->guest.watchdog || (m->vif_model && !is(m->vif_model, "virtio")) || is(m->disk_bus, "sata");
    for (size_t i = 0; i < s->n_disks; i++) /* The seventh SATA disk needs another controller. */
        m->guest.conventional_pci |= is(s->disks[i]->bus, "sata");
    m->guest.conventional_pci |= has_emulated_scsi(m);
    m->guest.conventional_pci |= m->pci_spec != NULL;
    if (pci_parse(m->pci_spec, &(struct pci_request){0}, err))
        return -EINVAL;
    if (m->guest.video_mib > m->max_video_mib)
        return error_set(err, -EINVAL,
                         "Image property hw_video_ram exceeds flavor extra spec hw_video:ram_max_mb.");
    if (choose_chipset(m, s, rescue, err) || choose_firmware(m, s, err) || choose_topology(m, err) ||
        check_address_width(&m->guest, err) || check_rate(&m->disk_limits.bytes, "bytes", err) ||
        check_rate(&m->disk_limits.iops, "iops", err))
        return -EINVAL;
    return 0;
}

static struct machine defaults(const Rs__NovaServer *s, const Rs__NovaFlavorCopy *flavor)
{
    return (struct machine){
        .guest = {.id = s->id,
                  .name = s->name,
                  .vcpus = (uint32_t)flavor->vcpus,
                  .memory_mib = (uint64_t)flavor->ram,
                  .rng = true,
                  .panic = flavor->machine_version >= 2,
                  .vnc_keymap = "en-us"},
        .disk_bus = "virtio",
    };
}

static struct slice value_of(struct rest_pairs pairs, const char *name)
{
    const char *value = rest_pair(pairs.pair, pairs.count, name);

    return slice_str(value ? value : "");
}

static bool is_true(struct slice text)
{
    bool yes = false;

    return rest_bool_parse(text, &yes) && yes;
}

static void read_version_0(struct rest_pairs image, struct rest_pairs specs, struct machine *m)
{
    m->guest.legacy = true;
    m->guest.machine = rest_pair(image.pair, image.count, "hw_machine_type");
    m->guest.firmware = rest_pair(image.pair, image.count, "hw_firmware_type");
    m->guest.agent = is_true(value_of(image, "hw_qemu_guest_agent"));
    m->guest.rng =
        rest_pair(image.pair, image.count, "hw_rng_model") || is_true(value_of(specs, "hw_rng:allowed"));
    m->vif_model = rest_pair(image.pair, image.count, "hw_vif_model");
    if (value_of(image, "hw_disk_bus").size)
        m->disk_bus = rest_pair(image.pair, image.count, "hw_disk_bus");
    m->cdrom_bus = m->disk_bus;
    slice_u64(value_of(specs, "quota:disk_total_iops_sec"), &m->disk_limits.iops.total);
    slice_u64(value_of(specs, "quota:disk_total_bytes_sec"), &m->disk_limits.bytes.total);
}

int machine_of(const Rs__NovaServer *s, const Rs__NovaFlavorCopy *flavor, struct machine *ret,
               struct error *err)
{
    const struct rest_pairs image = {s->image_properties, s->n_image_properties};
    const struct rest_pairs specs = {flavor->extra_specs, flavor->n_extra_specs};

    *ret = defaults(s, flavor);
    if (flavor->machine_version == 0) {
        read_version_0(image, specs, ret);
        return 0;
    }
    if (machine_read_properties(image, specs, ret, err))
        return -EINVAL;
    ret->rescue_bus = NULL;
    return complete(ret, s, false, err);
}

int machine_of_rescue(const Rs__NovaServer *s, struct machine *ret, struct error *err)
{
    const struct rest_pairs own = {s->image_properties, s->n_image_properties};
    struct rest_pairs specs = {0};

    if (s->rescue_image == NULL)
        return machine_of(s, s->flavor, ret, err);
    if (s->flavor->machine_version > 0) /* Otherwise they were never checked. */
        specs = (struct rest_pairs){s->flavor->extra_specs, s->flavor->n_extra_specs};
    const struct rest_pairs image = {s->rescue_image->properties, s->rescue_image->n_properties};
    *ret = defaults(s, s->flavor);
    /* A stable rescue keeps the server's machine, except where the rescue image needs another. */
    ret->rescue_stable = value_of(image, "hw_rescue_bus").size || value_of(image, "hw_rescue_device").size;
    if (ret->rescue_stable && s->flavor->machine_version == 0)
        read_version_0(own, specs, ret);
    else if (ret->rescue_stable && machine_read_properties(own, specs, ret, err))
        return -EINVAL;
    ret->rescue_bus = ret->rescue_device = NULL;
    if (machine_read_properties(image, specs, ret, err))
        return -EINVAL;
    ret->rescue_cdrom = ret->rescue_device ? is(ret->rescue_device, "cdrom") : s->rescue_image->iso;
    return complete(ret, s, true, err);
}
