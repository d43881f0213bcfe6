/* cmd/doctor/doctor_kernel.c - checks the kernel features that tenant networks need, by using each one.
 *
 * A list of modules would not do: a feature may be built in, or be loaded on first use. */
#include <fcntl.h>
#include <net/ethernet.h>
#include <nftables/libnftables.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cmd/doctor/doctor.h"
#include "compute/network/agent/netlink.h"
#include "compute/network/agent/space.h"

static bool can_create_link(struct want_link link)
{
    struct netlink *netlink;

    if (netlink_open(&netlink) != 0)
        return false;
    link.mtu = ETH_DATA_LEN;
    int here = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    int rc = here < 0 ? -errno : netlink_link_make(netlink, &link, here);
    if (here >= 0)
        close(here);
    netlink_close(netlink);
    return rc == 0;
}

static bool can_load_rules(const char *rules)
{
    struct nft_ctx *nft = nft_ctx_new(NFT_CTX_DEFAULT);

    if (!nft)
        return false;
    nft_ctx_buffer_error(nft);
    int rc = nft_run_cmd_from_buffer(nft, rules);
    nft_ctx_free(nft);
    return rc == 0;
}

static void require(struct doctor *doctor, bool works, const char *module, const char *purpose)
{
    char fix[ERROR_TEXT_MAX];

    if (works)
        return;
    snprintf(fix, sizeof fix, "sudo modprobe %s && echo %s | sudo tee -a /etc/modules-load.d/ringstack.conf",
             module, module);
    doctor_report(doctor, DOCTOR_ERROR, fix, "kernel module %s is not available; %s need it", module,
                  purpose);
}

void doctor_check_kernel(struct doctor *doctor)
{
    if (geteuid() != 0) {
        doctor_report(doctor, DOCTOR_WARNING, "sudo ringstack doctor",
                      "kernel modules can only be checked as root");
        return;
    }
    if (unshare(CLONE_NEWNET) != 0) {
        doctor_report(doctor, DOCTOR_ERROR,
                      "run outside the container, or give it CAP_SYS_ADMIN and CAP_NET_ADMIN",
                      "cannot create a network namespace: %s", strerror(errno));
        return;
    }
    const struct want_link bridge = {.kind = WANT_BRIDGE, .name = "bridge"};
    const struct want_link veth = {.kind = WANT_VETH, .name = "veth", .inner_name = "peer"};
    const struct want_link vxlan = {.kind = WANT_VXLAN, .name = "vxlan", .vni = 1, .local.version = 4};

    require(doctor, can_create_link(bridge), "bridge", "tenant networks");
    require(doctor, can_create_link(veth), "veth", "routers and DHCP");
    require(doctor, can_create_link(vxlan), "vxlan", "networks that span hosts");
    require(doctor, netlink_tap_make("tap") == 0, "tun", "guest interfaces");
    require(doctor, space_load_bridge_filter() == 0, "br_netfilter", "security groups");
    require(doctor, can_load_rules("table bridge t { chain c { type filter hook forward priority 0; }; }"),
            "nf_tables", "security groups");
    require(doctor, can_load_rules("table inet t { chain c { ct zone set 1; }; }"), "nft_ct",
            "security groups");
    require(doctor,
            can_load_rules(
                "table ip t { chain c { type nat hook postrouting priority 0; snat to 127.0.0.1; }; }"),
            "nft_nat", "routers and floating IPs");
}
