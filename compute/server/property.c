/* compute/server/property.c - the table of Nova's image properties and flavor extra specs; see machine.h. */
#include <stdio.h>
#include <strings.h>

#include "base/text.h"
#include "compute/server/machine.h"

#define HW(name) "hw_" name, "hw:" name
#define IMAGE(name) name, NULL
#define SPEC(name) NULL, name
#define REFUSED .type = PROPERTY_REFUSED
#define OFF .type = PROPERTY_OFF
#define FLAG .type = PROPERTY_FLAG
#define TEXT .type = PROPERTY_TEXT
#define UP_TO(n) .type = PROPERTY_NUMBER, .max = (n)
#define ONE_OF(...) .type = PROPERTY_WORD, .words = ((const char *const[]){__VA_ARGS__, NULL})
#define SETS(field) .offset = offsetof(struct machine, field)
#define IMAGE_WINS .flags = PROPERTY_IMAGE_WINS
#define CEILING .flags = PROPERTY_CEILING
#define VERSION_0 .flags = PROPERTY_VERSION_0

#define BUS ONE_OF("virtio", "scsi", "sata", "ide", "usb")
#define X86 ONE_OF("x86_64", "amd64", "x64", "i686", "i386")
#define CPUS UP_TO(65536)
#define RATE UP_TO(1000000000000000) /* QEMU's limit. */

const struct property machine_properties[] = {
    /* Platform and firmware. */
    {IMAGE("hw_architecture"), X86},
    {IMAGE("architecture"), X86},
    {IMAGE("hw_emulation_architecture"), X86},
    {IMAGE("img_hv_type"), ONE_OF("qemu", "kvm")},
    {IMAGE("hypervisor_type"), ONE_OF("qemu", "kvm")},
    {IMAGE("hw_vm_mode"), ONE_OF("hvm")},
    {IMAGE("vm_mode"), ONE_OF("hvm")},
    {IMAGE("hw_machine_type"), TEXT, SETS(guest.machine), VERSION_0},
    {IMAGE("hw_firmware_type"), ONE_OF("bios", "uefi"), SETS(guest.firmware)},
    {"os_secure_boot", "os:secure_boot", ONE_OF("required", "optional", "disabled"), SETS(secure_boot)},
    {HW("tpm_version"), ONE_OF("1.2", "2.0"), SETS(guest.tpm_version)},
    {HW("tpm_model"), ONE_OF("tpm-tis", "tpm-crb"), SETS(guest.tpm_model)},
    {HW("boot_menu"), FLAG, SETS(guest.boot_menu)},
    {IMAGE("hw_uefi_boot_entries"), FLAG, SETS(guest.boot_entries)},
    {IMAGE("os_type"), TEXT, SETS(os_type)},
    {IMAGE("hw_time_hpet"), FLAG, SETS(guest.hpet)},
    {"img_hide_hypervisor_id", "hw:hide_hypervisor_id", FLAG, SETS(guest.hide_hypervisor)},
    {SPEC("hide_hypervisor_id"), FLAG, SETS(guest.hide_hypervisor)},

    /* CPU and memory. */
    {HW("cpu_sockets"), CPUS, SETS(guest.topology.sockets), IMAGE_WINS},
    {HW("cpu_cores"), CPUS, SETS(guest.topology.cores), IMAGE_WINS},
    {HW("cpu_threads"), CPUS, SETS(guest.topology.threads), IMAGE_WINS},
    {SPEC("hw:max_cpu_sockets"), CPUS, SETS(max_topology.sockets)},
    {SPEC("hw:max_cpu_cores"), CPUS, SETS(max_topology.cores)},
    {SPEC("hw:max_cpu_threads"), CPUS, SETS(max_topology.threads)},
    {HW("cpu_max_sockets"), CPUS, SETS(max_topology.sockets), CEILING},
    {HW("cpu_max_cores"), CPUS, SETS(max_topology.cores), CEILING},
    {HW("cpu_max_threads"), CPUS, SETS(max_topology.threads), CEILING},
    {HW("cpu_policy"), ONE_OF("shared")},
    {HW("numa_nodes"), ONE_OF("1")},
    {HW("mem_page_size"), ONE_OF("small", "any"), IMAGE_WINS},
    {HW("maxphysaddr_mode"), ONE_OF("passthrough", "emulate"), SETS(guest.address_mode)},
    {HW("maxphysaddr_bits"), UP_TO(MACHINE_ADDRESS_BITS_MAX), SETS(guest.address_bits)},

    /* Disks. */
    {IMAGE("hw_disk_bus"), BUS, SETS(disk_bus), VERSION_0},
    {IMAGE("hw_cdrom_bus"), BUS, SETS(cdrom_bus)},
    {IMAGE("hw_scsi_model"), ONE_OF("virtio-scsi", "vmpvscsi", "lsisas1068", "lsisas1078", "lsilogic"),
     SETS(guest.scsi_model)},
    {IMAGE("hw_rescue_bus"), BUS, SETS(rescue_bus)},
    {IMAGE("hw_rescue_device"), ONE_OF("disk", "cdrom"), SETS(rescue_device)},
    {IMAGE("img_config_drive"), ONE_OF("optional", "mandatory")},
    {SPEC("quota:disk_total_bytes_sec"), RATE, SETS(disk_limits.bytes.total), VERSION_0},
    {SPEC("quota:disk_read_bytes_sec"), RATE, SETS(disk_limits.bytes.read)},
    {SPEC("quota:disk_write_bytes_sec"), RATE, SETS(disk_limits.bytes.write)},
    {SPEC("quota:disk_total_iops_sec"), RATE, SETS(disk_limits.iops.total), VERSION_0},
    {SPEC("quota:disk_read_iops_sec"), RATE, SETS(disk_limits.iops.read)},
    {SPEC("quota:disk_write_iops_sec"), RATE, SETS(disk_limits.iops.write)},

    /* Other devices. */
    {IMAGE("hw_vif_model"), ONE_OF("virtio", "e1000", "e1000e", "rtl8139", "ne2k_pci", "pcnet", "vmxnet3"),
     SETS(vif_model), VERSION_0},
    {HW("vif_multiqueue_enabled"), FLAG, SETS(multiqueue)},
    {IMAGE("hw_video_model"), ONE_OF("vga", "cirrus", "virtio", "qxl", "bochs", "vmvga", "none"),
     SETS(guest.video)},
    {IMAGE("hw_video_ram"), UP_TO(512), SETS(guest.video_mib)},
    {SPEC("hw_video:ram_max_mb"), UP_TO(INT32_MAX), SETS(max_video_mib)},
    {IMAGE("hw_pointer_model"), ONE_OF("usbtablet")},
    {IMAGE("hw_input_bus"), ONE_OF("usb", "virtio"), SETS(guest.input_bus)},
    {HW("serial_port_count"), UP_TO(4), SETS(guest.serial_ports), CEILING},
    {HW("watchdog_action"), ONE_OF("disabled", "reset", "poweroff", "none"), SETS(guest.watchdog),
     IMAGE_WINS},
    {IMAGE("hw_rng_model"), ONE_OF("virtio")},
    {SPEC("hw_rng:allowed"), FLAG, SETS(guest.rng), VERSION_0},
    {SPEC("hw_rng:rate_bytes"), UP_TO(INT32_MAX), SETS(guest.rng_bytes)},
    {SPEC("hw_rng:rate_period"), UP_TO(INT32_MAX), SETS(guest.rng_period_ms)},
    {SPEC("pci_passthrough:alias"), TEXT, SETS(pci_spec)},

    /* The operating system. */
    {IMAGE("hw_qemu_guest_agent"), FLAG, SETS(guest.agent), VERSION_0},
    {IMAGE("os_require_quiesce"), FLAG, SETS(require_quiesce)},
    {IMAGE("os_admin_user"), TEXT},
    {IMAGE("os_shutdown_timeout"), UP_TO(SERVER_SHUTDOWN_S_MAX)},

    /* Not supported. */
    {HW("mem_encryption"), OFF},
    {HW("mem_encryption_model"), REFUSED},
    {HW("ephemeral_encryption"), OFF},
    {HW("ephemeral_encryption_*"), REFUSED},
    {HW("tpm_secret_security"), REFUSED},
    {IMAGE("hw_firmware_stateless"), OFF},
    {HW("locked_memory"), OFF},
    {HW("pmu"), OFF},
    {SPEC("hw:cpu_realtime"), OFF},
    {HW("cpu_realtime_mask"), REFUSED},
    {SPEC("hw:cpu_dedicated_mask"), REFUSED},
    {HW("cpu_thread_policy"), REFUSED},
    {SPEC("hw:emulator_threads_policy"), REFUSED},
    {HW("numa_cpus.*"), REFUSED},
    {HW("numa_mem.*"), REFUSED},
    {SPEC("hw:pmem"), REFUSED},
    {HW("viommu_model"), REFUSED},
    {HW("virtio_packed_ring"), OFF},
    {HW("sound_model"), REFUSED},
    {HW("usb_model"), ONE_OF("qemu-xhci")},
    {HW("redirected_usb_ports"), ONE_OF("0")},
    {IMAGE("hw_floppy_bus"), REFUSED},
    {HW("pci_numa_affinity_policy"), REFUSED},
    {SPEC("accel:device_profile"), REFUSED},
    {SPEC("resources:VGPU"), ONE_OF("0")},
    {SPEC("resources:PCPU"), ONE_OF("0")},
    {SPEC("quota:cpu_*"), REFUSED},
    {SPEC("quota:memory_*"), REFUSED},
    {SPEC("quota:disk_io_*"), REFUSED},
    {SPEC("quota:vif_*"), REFUSED},
    {SPEC("capabilities:*"), REFUSED},
    {IMAGE("img_hv_requested_version"), REFUSED},
    {IMAGE("hypervisor_version_requires"), REFUSED},
    {IMAGE("kernel_id"), ONE_OF("nokernel")},
    {IMAGE("ramdisk_id"), ONE_OF("nokernel")},
    {IMAGE("os_command_line"), REFUSED},
    {IMAGE("img_block_device_mapping"), ONE_OF("[]")},
    {IMAGE("block_device_mapping"), ONE_OF("[]")},
    {IMAGE("img_mappings"), ONE_OF("[]")},
    {IMAGE("mappings"), ONE_OF("[]")},
};
const size_t machine_property_count = REST_COUNT(machine_properties);

/* One property, as the image or the flavor gives it. */
struct value {
    const char *source;
    const Rs__RestPair *pair; /* NULL: not given. */
    const char *text;
    uint64_t number; /* Also a flag, and the index of a word. */
};

/* An empty value counts as none. */
static const Rs__RestPair *find(struct rest_pairs pairs, const char *name)
{
    if (name == NULL)
        return NULL;
    size_t size = strcspn(name, "*");
    for (size_t i = 0; i < pairs.count; i++)
        if (strncmp(pairs.pair[i]->name, name, name[size] ? size : size + 1) == 0 && pairs.pair[i]->value[0])
            return pairs.pair[i];
    return NULL;
}

static int refuse(const struct value *v, const char *allowed, struct error *err)
{
    return error_set(err, -EINVAL, "%s %.50s=%.40s is not supported%s%s.", v->source, v->pair->name,
                     v->pair->value, allowed[0] ? ". Allowed values: " : "", allowed);
}

static int parse_word(const struct property *p, struct value *v, struct error *err)
{
    char allowed[96] = "";

    for (size_t i = 0; p->words[i]; i++) {
        if (strcasecmp(p->words[i], v->text) == 0) {
            v->text = p->words[i];
            v->number = i;
            return 0;
        }
        size_t used = strlen(allowed);
        snprintf(allowed + used, sizeof allowed - used, "%s%s", i ? ", " : "", p->words[i]);
    }
    return refuse(v, allowed, err);
}

static int parse(const struct property *p, struct value *v, struct error *err)
{
    char range[32];
    bool flag = false;

    if (v->pair == NULL)
        return 0;
    v->text = v->pair->value;
    switch (p->type) {
    case PROPERTY_OFF:
        return rest_bool_parse(slice_str(v->text), &flag) && !flag ? 0 : refuse(v, "false", err);
    case PROPERTY_FLAG:
        if (!rest_bool_parse(slice_str(v->text), &flag))
            return refuse(v, "true, false", err);
        v->number = flag;
        return 0;
    case PROPERTY_NUMBER:
        snprintf(range, sizeof range, "0 to %llu", (unsigned long long)p->max);
        return slice_u64(slice_str(v->text), &v->number) && v->number <= p->max ? 0 : refuse(v, range, err);
    case PROPERTY_WORD:
        return parse_word(p, v, err);
    case PROPERTY_TEXT:
        return 0;
    default:
        return refuse(v, "", err);
    }
}

static bool conflict(const struct property *p, const struct value *image, const struct value *flavor)
{
    if (p->flags & PROPERTY_IMAGE_WINS)
        return false;
    return p->flags & PROPERTY_CEILING ? image->number > flavor->number : image->number != flavor->number;
}

static void store(const struct property *p, const struct value *v, struct machine *m)
{
    void *field = (char *)m + p->offset;

    if (v->pair == NULL || p->offset == 0)
        return;
    m->needs_version |= !(p->flags & PROPERTY_VERSION_0);
    if (p->type == PROPERTY_FLAG)
        *(bool *)field = v->number;
    else if (p->type == PROPERTY_NUMBER)
        *(uint64_t *)field = v->number;
    else
        *(const char **)field = v->text;
}

int machine_read_properties(struct rest_pairs image, struct rest_pairs flavor, struct machine *m,
                            struct error *err)
{
    for (size_t i = 0; i < machine_property_count; i++) {
        const struct property *p = &machine_properties[i];
        struct value property = {.source = "Image property", .pair = find(image, p->image)};
        struct value spec = {.source = "Flavor extra spec", .pair = find(flavor, p->flavor)};
        if (parse(p, &property, err) || parse(p, &spec, err))
            return -EINVAL;
        if (property.pair && spec.pair && conflict(p, &property, &spec))
            return error_set(err, -EINVAL,
                             "Image property %s=%.40s conflicts with flavor extra spec %s=%.40s.", p->image,
                             property.text, p->flavor, spec.text);
        store(p, property.pair ? &property : &spec, m);
    }
    return 0;
}
