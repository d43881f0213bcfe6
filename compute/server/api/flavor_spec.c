/* compute/server/api/flavor_spec.c - extra specs that Nova knows, and what their values may be. Whether a server can have them
 * is decided when it gets the flavor (property.c). */
#include "compute/server/private.h"

#include <string.h>

#include "base/regex.h"
#include "base/text.h"

/* What may stand behind a name. */
enum form { ANY, FLAG, NUMBER /* Any. */, COUNT /* From 0. */, SOME /* From 1. */, WORDS, PATTERN };
#define CPUS "^\\^?\\d+(-\\d+)?(,\\^?\\d+(-\\d+)?)*$"

static const struct known {
    const char *names;                   /* Of one namespace. One that ends with '.' goes on with a number. */
    enum form   form;
    const char *more;                    /* The words, or the pattern. */
} known[] = {
    { "hide_hypervisor_id", FLAG, NULL },
    { "group_policy", WORDS, "isolate none" },
    { "hw:cpu_realtime hw:hide_hypervisor_id hw:boot_menu hw:mem_encryption hw:pmu hw:locked_memory hw:virtio_packed_ring hw:vif_multiqueue_enabled", FLAG, NULL },
    { "hw:cpu_realtime_mask hw:cpu_dedicated_mask hw:numa_cpus.", PATTERN, CPUS },
    { "hw:numa_nodes hw:numa_mem. hw:cpu_sockets hw:cpu_cores hw:cpu_threads hw:max_cpu_sockets hw:max_cpu_cores hw:max_cpu_threads hw:maxphysaddr_bits", SOME, NULL },
    { "hw:cpu_max_sockets hw:cpu_max_cores hw:cpu_max_threads", SOME, NULL },
    { "hw:serial_port_count", COUNT, NULL },
    { "hw:cpu_policy", WORDS, "dedicated shared mixed" },
    { "hw:cpu_thread_policy", WORDS, "prefer isolate require" },
    { "hw:emulator_threads_policy", WORDS, "isolate share" },
    { "hw:mem_page_size", PATTERN, "^(large|small|any|\\d+([kKMGT]i?)?(b|bit|B)?)$" },
    { "hw:pci_numa_affinity_policy", WORDS, "required preferred legacy socket" },
    { "hw:pmem", PATTERN, "^([a-zA-Z0-9_]+,?)+$" },
    { "hw:tpm_model", WORDS, "tpm-tis tpm-crb" },
    { "hw:tpm_version", WORDS, "1.2 2.0" },
    { "hw:viommu_model", WORDS, "intel smmuv3 virtio auto" },
    { "hw:maxphysaddr_mode", WORDS, "emulate passthrough" },
    { "hw:watchdog_action", WORDS, "none pause poweroff reset disabled" },
    { "hw_rng:allowed", FLAG, NULL },
    { "hw_rng:rate_bytes hw_rng:rate_period", COUNT, NULL },
    { "hw_video:ram_max_mb", COUNT, NULL },
    { "os:secure_boot", WORDS, "disabled optional required" },
    { "accel:device_profile", ANY, NULL },
    { "pci_passthrough:alias", PATTERN, "^[^:]+:\\d+(\\s*,\\s*[^:]+:\\d+)*$" },
    { "vmware:hw_version vmware:storage_policy vmware:evc_mode", ANY, NULL },
    { "quota:cpu_shares quota:cpu_period quota:cpu_quota quota:disk_read_bytes_sec quota:disk_read_iops_sec quota:disk_write_bytes_sec "
      "quota:disk_write_iops_sec quota:disk_total_bytes_sec quota:disk_total_iops_sec quota:vif_inbound_average quota:vif_inbound_peak "
      "quota:vif_inbound_burst quota:vif_outbound_average quota:vif_outbound_peak quota:vif_outbound_burst", COUNT, NULL },
    { "quota:cpu_limit quota:cpu_reservation quota:cpu_shares_share quota:memory_limit quota:memory_reservation quota:memory_shares_share "
      "quota:disk_io_limit quota:disk_io_reservation quota:disk_io_shares_share quota:vif_limit quota:vif_reservation quota:vif_shares_share", NUMBER, NULL },
    { "quota:cpu_shares_level quota:memory_shares_level quota:disk_io_shares_level quota:vif_shares_level", ANY, NULL },
};
/* Others' are their own matter. Of those below capabilities and aggregate_instance_extra_specs every name is one. */
#define NAMESPACES "hw hw_rng hw_video os accel pci_passthrough vmware quota"

static int judge(struct rest_call *call, const struct known *k, const char *value)
{
    struct slice    text = slice_str(value);
    struct regex   *pattern = k->form == PATTERN ? regex_compile(call->arena, slice_str(k->more)) : NULL;
    uint64_t        n = 0;
    bool            flag, minus = value[0] == '-';

    switch (k->form) {
    case ANY: break;
    case FLAG:
        if (!rest_bool_parse(text, &flag))
            return rest_fail(call, 400, "Validation failed; '%s' is not a valid boolean-like value.", value);
        break;
    case NUMBER:
    case COUNT:
    case SOME:
        if (!slice_u64(slice_from(text, minus), &n))
            return rest_fail(call, 400, "Validation failed; '%s' is not a valid integer value.", value);
        if (k->form != NUMBER && ((minus && n) || (k->form == SOME && n == 0)))
            return rest_fail(call, 400, "Validation failed; '%s' is less than the min value of '%d'.", value, k->form == SOME);
        break;
    case WORDS:
        if (!rest_is_word(k->more, text))
            return rest_fail(call, 400, "Validation failed; '%s' is not one of: %s.", value, k->more);
        break;
    case PATTERN:
        if (pattern == NULL)
            return -ENOMEM;
        if (!regex_search(pattern, text))
            return rest_fail(call, 400, "Validation failed; '%s' is not of the format '%s'.", value, k->more);
        break;
    }
    return 0;
}

/* "resources:VCPU", "trait_DISK:HW_CPU_X86_AVX": a group's name may stand before the colon. */
static const struct known *of_placement(const char *name, const char *colon)
{
    static const struct known amount = { "", NUMBER, NULL }, trait = { "", WORDS, "required forbidden" };
    bool                      is_trait = strncmp(name, "trait", 5) == 0;
    bool                      custom = strncmp(colon + 1, "CUSTOM_", 7) == 0 && colon[8] && colon[1 + strspn(colon + 1, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")] == '\0';

    return !custom && !placement_is_standard(is_trait, colon + 1) ? NULL : is_trait ? &trait : &amount;
}

int nova_spec_check(struct rest_call *call, const char *name, const char *value)
{
    const char         *colon = strchr(name, ':');
    const struct known *found = NULL;
    size_t              size = strlen(name);
    bool                placement = colon && (strncmp(name, "resources", 9) == 0 || strncmp(name, "trait", 5) == 0);

    while (size && name[size - 1] >= '0' && name[size - 1] <= '9')
        size--;
    struct slice whole = slice_str(name), start = { whole.data, size && name[size - 1] == '.' && name[size] ? size : whole.size };
    for (size_t i = 0; i < REST_COUNT(known) && found == NULL; i++)
        if (rest_is_word(known[i].names, start) && !(start.size == whole.size && name[whole.size - 1] == '.'))
            found = &known[i];
    if (placement)
        found = of_placement(name, colon);
    if (found)
        return judge(call, found, value);
    if (placement || (colon && rest_is_word(NAMESPACES, (struct slice) { whole.data, (size_t)(colon - name) })))
        return rest_fail(call, 400, "Validation failed; extra spec '%s' does not appear to be a valid extra spec.", name);
    return 0;
}
