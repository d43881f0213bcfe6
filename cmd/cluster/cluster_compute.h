/* cmd/cluster/cluster_compute.h - what `cluster init` and `cluster join` settle for a compute host. */
#ifndef CMD_CLUSTER_CLUSTER_COMPUTE_H
#define CMD_CLUSTER_CLUSTER_COMPUTE_H

#include "base/text.h"
#include "admin/cloud_host.h"
#include "cmd/settings.h"

struct compute_setup {
    /* Options; NULL or CLOUD_RESERVE_AUTO: not given. */
    const char *name, *tunnel_address, *external_interface, *virt_type, *cpu_model;
    uint64_t reserved_memory_mib;
    /* Found by compute_setup_check(). */
    bool enabled;
    uint32_t tunnel_mtu, external_mtu; /* 0: unknown. */
    char machine_name[HOST_WORD_MAX + 1];
    char chosen_range[2 * IP_TEXT_MAX]; /* By compute_setup_settings(), in place of --external-range. */
};

/* clang-format off */
#define COMPUTE_SETUP_OPTIONS(c) \
    { "host-name", CLI_STRING, "NAME", "unique name of this compute host (default: the machine's host name)", &(c)->name, 0, 0 }, \
    { "tunnel-address", CLI_STRING, "IP", "local address for VXLAN, live migration and consoles (default: that of --address)", &(c)->tunnel_address, 0, 0 }, \
    { "external-interface", CLI_STRING, "NAME", "bridge or spare interface on the external network, or 'none'; joining hosts inherit it from init", &(c)->external_interface, 0, 0 }, \
    settings_option("virt-type", &(c)->virt_type), settings_option("cpu-model", &(c)->cpu_model), \
    settings_option("reserved-memory", &(c)->reserved_memory_mib)
/* clang-format on */

/* Checks the options against this machine. 'first': for init, where some are also the cluster's defaults. */
int compute_setup_check(struct compute_setup *setup, const char *node_address, bool first, struct error *err);
/* init: checks and completes the cluster's settings, which then borrow from 'setup'. */
int compute_setup_settings(struct compute_setup *setup, Rs__ClusterSettings *settings, struct error *err);
/* join: the member "compute" of the request (NULL: none), and of the answer, which 'setup' then borrows. */
json_t *compute_setup_request(const struct compute_setup *setup);
void compute_setup_inherit(struct compute_setup *setup, const json_t *defaults);

void compute_setup_write(const struct compute_setup *setup, struct text *self_section);
void compute_setup_print(const struct compute_setup *setup);

#endif
