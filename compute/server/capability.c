/* compute/server/capability.c - whether a host can start a machine or take over a running one; see machine.h. */
#include "base/text.h"
#include "compute/server/host.h"
#include "compute/server/hypervisor/cpu_info.h"
#include "compute/server/machine.h"
#include "compute/server/pci.h"

const Rs__NovaHost *host_find(const struct mirror *mirror, const char *name)
{
    const struct mirror_record *record = mirror_get(mirror, SERVER_HOST, name);

    return record ? SERVER_HOST_OF(record) : NULL;
}

bool provider_has_trait(const Rs__PlacementProvider *provider, const char *trait)
{
    return texts_have(provider->traits, provider->n_traits, trait);
}

/* The physical address width of the host's CPU; 0: the host does not report it. */
static uint64_t address_bits_of(const Rs__NovaHost *host)
{
    json_t *info = json_loads(host->cpu_info, 0, NULL);
    json_int_t bits = json_integer_value(json_object_get(json_object_get(info, "maxphysaddr"), "bits"));

    json_decref(info);
    return (uint64_t)bits;
}

const char *host_lacks_for_machine(const struct mirror *mirror, const char *host, const struct machine *m)
{
    const Rs__NovaHost *h = host_find(mirror, host);
    const struct mirror_record *record = h ? mirror_get(mirror, PROVIDER, h->id) : NULL;

    if (record == NULL)
        return NULL;
    const Rs__PlacementProvider *provider = MIRROR_MESSAGE(record, Rs__PlacementProvider);
    if (m->guest.firmware && strcmp(m->guest.firmware, "uefi") == 0 &&
        !provider_has_trait(provider, TRAIT_UEFI))
        return "the package ovmf, for hw_firmware_type=uefi";
    if (m->guest.tpm_version && !provider_has_trait(provider, TRAIT_TPM_2_0))
        return "the packages swtpm and swtpm-tools, for hw_tpm_version or hw:tpm_version";
    if (m->guest.address_bits && strcmp(h->virt_type, "kvm") == 0 &&
        m->guest.address_bits > address_bits_of(h))
        return "a CPU with the address width of hw_maxphysaddr_bits or hw:maxphysaddr_bits";
    return NULL;
}

static bool cpu_is_compatible(const Rs__NovaHost *origin, const Rs__NovaHost *target, const char *model)
{
    json_t *from = json_loads(origin->cpu_info, 0, NULL), *to = json_loads(target->cpu_info, 0, NULL);
    bool compatible = cpu_info_can_migrate(from, model, to, target->cpu_model);

    json_decref(from);
    json_decref(to);
    return compatible;
}

static bool has_width_of_host(const Rs__NovaServer *s)
{
    struct machine m;

    return machine_of(s, s->flavor, &m, NULL) == 0 && m.guest.address_mode && !m.guest.address_bits;
}

const char *host_lacks_for_migration(const struct mirror *mirror, const char *host, const Rs__NovaServer *s)
{
    const Rs__NovaHost *target = host_find(mirror, host), *origin = host_find(mirror, s->started_on);

    if (pci_is_wanted(s->flavor))
        return "the PCI devices that this server is using";
    if (target == NULL || strcmp(s->virt_type, "kvm") != 0)
        return NULL; /* An emulated guest takes its CPU along. */
    if (strcmp(target->virt_type, "qemu") == 0)
        return "KVM, which this server runs on (virt-type)";
    if (origin == NULL)
        origin = host_find(mirror, s->host);
    if (origin && !cpu_is_compatible(origin, target, s->cpu_model))
        return "a CPU that is compatible with this server's (cpu-model)";
    if (origin && has_width_of_host(s) && address_bits_of(target) < address_bits_of(origin))
        return "a CPU with this server's address width (hw_maxphysaddr_mode)";
    return NULL;
}
