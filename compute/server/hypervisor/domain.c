/* compute/server/hypervisor/domain.c - a guest's machine as libvirt's domain XML. */
#include "compute/server/hypervisor/private.h"

#include <stdio.h>

#define EMULATOR "/usr/bin/qemu-system-x86_64"

enum { LEGACY_DISK_PORTS = 28 }; /* 26 disks, a config drive and a rescue disk. */

bool text_is(const char *text, const char *word)
{
    return text && strcmp(text, word) == 0;
}

const char *text_or(const char *text, const char *other)
{
    return text && *text ? text : other;
}

/* cloud-init looks for its data source only on a machine with this product name. */
static void write_smbios(const struct guest *guest, struct text *t)
{
    xml_put(t,
            "<sysinfo type='smbios'><system><entry name='manufacturer'>OpenStack Foundation</entry>"
            "<entry name='product'>OpenStack Nova</entry><entry name='version'>Ringstack</entry>"
            "<entry name='serial'>%</entry><entry name='uuid'>%</entry>"
            "<entry name='family'>Virtual Machine</entry></system></sysinfo>",
            guest->id, guest->id);
}

static int write_os(const struct guest *guest, const char *machine, struct text *t, struct error *err)
{
    xml_put(t, "<os><type arch='x86_64' machine='%'>hvm</type><smbios mode='sysinfo'/>", machine);
    if (guest->boot_menu)
        xml_put(t, "<bootmenu enable='yes'/>");
    if (guest->secure_boot) {
        xml_put(t, "<loader readonly='yes' secure='yes' type='pflash'>%</loader>",
                GUEST_OVMF "CODE_4M.secboot.fd");
        xml_put(t, "<nvram template='%'>%%.secure.fd</nvram>", GUEST_OVMF "VARS_4M.ms.fd", GUEST_NVRAM,
                guest->id);
    } else if (text_is(guest->firmware, "uefi")) {
        xml_put(t, "<loader readonly='yes' type='pflash'>%</loader>", GUEST_OVMF "CODE_4M.fd");
        xml_put(t, "<nvram template='%'>%%.fd</nvram>", GUEST_OVMF "VARS_4M.fd", GUEST_NVRAM, guest->id);
    } else if (!text_is(text_or(guest->firmware, "bios"), "bios")) {
        return error_set(err, -EINVAL, "there is no firmware '%.32s': bios or uefi", guest->firmware);
    }
    xml_put(t, "</os>");
    return 0;
}

static void write_features(const struct guest *guest, const char *type, struct text *t)
{
    xml_put(t, "<features><acpi/><apic/>");
    if (guest->secure_boot)
        xml_put(t, "<smm state='on'/>");
    if (text_is(type, "qemu"))
        xml_put(t, "<tcg><tb-cache unit='MiB'>#</tb-cache></tcg>", (uint64_t)GUEST_TB_CACHE_MIB);
    if (text_is(type, "kvm") && !guest->legacy)
        xml_put(t, "<pmu state='off'/>");
    if (text_is(type, "kvm") && guest->windows) {
        xml_put(t, "<hyperv><relaxed state='on'/><vapic state='on'/><spinlocks state='on' retries='8191'/>"
                   "<vpindex state='on'/><runtime state='on'/><synic state='on'/><reset state='on'/>"
                   "<frequencies state='on'/><tlbflush state='on'/><ipi state='on'/>");
        if (guest->hide_hypervisor)
            xml_put(t, "<vendor_id state='on' value='1234567890ab'/>");
        xml_put(t, "</hyperv>");
    }
    if (guest->hide_hypervisor)
        xml_put(t, "<kvm><hidden state='on'/></kvm>");
    xml_put(t, "</features>");
}

static void write_cpu(const struct guest *guest, const char *model, uint64_t address_bits, bool kvm,
                      struct text *t)
{
    const struct guest_topology *topology = &guest->topology;

    if (!kvm && text_is(model, "host-passthrough"))
        model = "maximum";
    if (text_is(model, "host-model") || text_is(model, "host-passthrough") || text_is(model, "maximum")) {
        xml_put(t, "<cpu mode='%'>", model);
    } else {
        xml_put(t, "<cpu mode='custom' match='exact' check='%'>", kvm ? "partial" : "none");
        xml_put(t, "<model fallback='allow'>%</model>", text_or(model, "qemu64"));
    }
    /* x86-64-v2, on a model that needs no mitigations: those cost an emulated guest much. */
    if (!model[0])
        xml_put(t, "<feature policy='require' name='ssse3'/><feature policy='require' name='sse4.1'/>"
                   "<feature policy='require' name='sse4.2'/><feature policy='require' name='popcnt'/>"
                   "<feature policy='disable' name='svm'/>");
    if (topology->sockets)
        xml_put(t, "<topology sockets='#' cores='#' threads='#'/>", topology->sockets, topology->cores,
                topology->threads);
    /* Debian 12's libvirt accepts the mode 'passthrough' only with the CPU 'host-passthrough'. */
    if (address_bits)
        xml_put(t, "<maxphysaddr mode='emulate' bits='#'/>", address_bits);
    xml_put(t, "</cpu>");
}

/* An emulated guest has no paravirtual clock, so it keeps its HPET. */
static void write_clock(const struct guest *guest, bool kvm, struct text *t)
{
    xml_put(t, "<clock offset='%'>", guest->windows ? "localtime" : "utc");
    if (kvm && !guest->legacy) {
        xml_put(t, "<timer name='pit' tickpolicy='delay'/><timer name='rtc' tickpolicy='catchup'/>");
        xml_put(t, "<timer name='hpet' present='%'/>", guest->hpet ? "yes" : "no");
    }
    if (kvm && guest->windows)
        xml_put(t, "<timer name='hypervclock' present='yes'/>");
    xml_put(t, "</clock>");
}

/* Whatever is hot-plugged needs its slot from the start. Each PCIe port slows the boot, so virtio disks share
 * one bridge. Returns that bridge's index, or 0. */
static uint32_t write_pci(const struct guest *guest, bool pcie, struct text *t)
{
    const char *bridge = pcie ? "pcie-to-pci-bridge" : "pci-bridge";
    uint64_t index = 0, ports = GUEST_PORTS_OWN + GUEST_NICS_MAX + guest->conventional_pci;

    if (guest->legacy)
        ports += LEGACY_DISK_PORTS;
    if (text_is(guest->input_bus, "virtio"))
        ports += 2;
    ports += guest->pci_count;
    xml_put(t, "<controller type='pci' index='0' model='%'/>", pcie ? "pcie-root" : "pci-root");
    while (pcie && index < ports)
        xml_put(t, "<controller type='pci' index='#' model='pcie-root-port'/>", ++index);
    /* libvirt fills the first bridge first, which keeps other devices off the disks' slots. */
    if (pcie ? guest->conventional_pci : guest->legacy)
        xml_put(t, "<controller type='pci' index='#' model='%'/>", ++index, bridge);
    if (guest->legacy)
        return 0;
    xml_put(t, "<controller type='pci' index='#' model='%'><alias name='%'/></controller>", ++index, bridge,
            GUEST_DISK_BRIDGE);
    return (uint32_t)index;
}

static void write_consoles(const struct guest *guest, struct text *t)
{
    xml_put(t, "<input type='tablet' bus='%'/>", text_or(guest->input_bus, "usb"));
    if (guest->input_bus)
        xml_put(t, "<input type='keyboard' bus='%'/>", guest->input_bus);
    xml_put(t, "<video><model type='%'", text_or(guest->video, "vga"));
    if (guest->video_mib)
        xml_put(t, " vram='#'", guest->video_mib * 1024);
    xml_put(t, "/></video><graphics type='vnc' socket='" GUEST_RUN "%.vnc'", guest->id);
    if (guest->vnc_keymap && *guest->vnc_keymap)
        xml_put(t, " keymap='%'", guest->vnc_keymap);
    xml_put(t, "/><serial type='unix'><source mode='bind' path='" GUEST_RUN "%.tty'/>", guest->id);
    xml_put(t, "<log file='" GUEST_LOG "%.log' append='on'/><target port='0'/></serial>", guest->id);
    for (uint64_t port = 1; port < guest->serial_ports; port++)
        xml_put(t, "<serial type='null'><target port='#'/></serial>", port);
}

static void write_devices(const struct guest *guest, struct text *t)
{
    xml_put(t, "<controller type='usb' model='qemu-xhci'/><memballoon model='virtio'/>");
    if (guest->agent)
        xml_put(t, "<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>");
    if (guest->rng) {
        xml_put(t, "<rng model='virtio'><backend model='random'>/dev/urandom</backend>");
        if (guest->rng_bytes)
            xml_put(t, "<rate bytes='#' period='#'/>", guest->rng_bytes, guest->rng_period_ms);
        xml_put(t, "</rng>");
    }
    if (guest->panic)
        xml_put(t, "<panic model='isa'/>");
    if (guest->watchdog)
        xml_put(t, "<watchdog model='i6300esb' action='%'/>", guest->watchdog);
    if (guest->tpm_version)
        xml_put(t, "<tpm model='%'><backend type='emulator' version='%' persistent_state='yes'/></tpm>",
                text_or(guest->tpm_model, "tpm-tis"), guest->tpm_version);
}

/* Unmanaged, so that libvirt neither takes a device from a driver of the host nor hands one a used device. */
static void write_host_device(const char *address, struct text *t)
{
    char domain[5] = "", bus[3] = "", slot[3] = "", function[2] = "";

    sscanf(address, "%4s:%2s:%2s.%1s", domain, bus, slot, function);
    xml_put(t,
            "<hostdev mode='subsystem' type='pci' managed='no'><driver name='vfio'/><source>"
            "<address domain='0x%' bus='0x%' slot='0x%' function='0x%'/></source></hostdev>",
            domain, bus, slot, function);
}

int guest_write(const struct hypervisor *h, const struct guest *guest, struct text *t, struct error *err)
{
    const char *machine = text_or(guest->machine, "q35");
    struct guest_view view = {.pcie = strstr(machine, "q35") != NULL, .io_thread = !guest->legacy};
    bool kvm = text_is(h->virt_type, "kvm");

    if (guest->disk_count > GUEST_DISKS_MAX || guest->nic_count > GUEST_NICS_MAX)
        return error_set(err, -E_LIMIT, "a server has at most %d disks and %d interfaces", GUEST_DISKS_MAX,
                         GUEST_NICS_MAX);
    if (kvm && h->address_width.cpu && guest->address_bits > h->address_width.cpu)
        return error_set(err, -EINVAL, "hw_maxphysaddr_bits exceeds the %u bits of the host's processor",
                         h->address_width.cpu);
    xml_put(t, "<domain type='%'><name>%</name><uuid>%</uuid>", h->virt_type, guest->id, guest->id);
    if (guest->name && *guest->name)
        xml_put(t, "<title>%</title>", guest->name);
    xml_put(t, "<memory unit='MiB'>#</memory><vcpu>#</vcpu>", guest->memory_mib, (uint64_t)guest->vcpus);
    if (view.io_thread)
        xml_put(t, "<iothreads>1</iothreads>");
    write_smbios(guest, t);
    int rc = write_os(guest, machine, t, err);
    if (rc)
        return rc;
    write_features(guest, h->virt_type, t);
    write_cpu(guest, text_or(guest->cpu, text_or(h->options.cpu_model, kvm ? "host-model" : "")),
              address_width_of_guest(h->address_width, guest), kvm, t);
    write_clock(guest, kvm, t);
    xml_put(t, "<pm><suspend-to-mem enabled='no'/><suspend-to-disk enabled='no'/></pm>"
               "<on_poweroff>destroy</on_poweroff><on_reboot>restart</on_reboot><on_crash>destroy</on_crash>"
               "<devices><emulator>" EMULATOR "</emulator>");
    view.disk_bus = write_pci(guest, view.pcie, t);
    write_consoles(guest, t);
    write_devices(guest, t);
    rc = guest_write_disks(guest, &view, t, err);
    if (rc)
        return rc;
    for (uint32_t i = 0; i < guest->nic_count; i++)
        guest_write_nic(&guest->nics[i], t);
    for (size_t i = 0; i < guest->pci_count; i++)
        write_host_device(guest->pci[i], t);
    xml_put(t, "</devices>");
    if (h->own_users)
        xml_put(t, "<seclabel type='static' model='dac' relabel='yes'><label>+#:+#</label></seclabel>",
                (uint64_t)guest_user(guest->id), (uint64_t)guest_user(guest->id));
    xml_put(t, "</domain>");
    return 0;
}
