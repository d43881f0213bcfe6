/* compute/network/agent/netlink.c - see netlink.h. */
#include "compute/network/agent/netlink.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <linux/fib_rules.h>
#include <linux/if_bridge.h>
#include <linux/if_link.h>
#include <linux/if_packet.h>
#include <linux/if_tun.h>
#include <linux/neighbour.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <linux/tc_act/tc_mirred.h>
#include <linux/veth.h>
#include <net/if.h>
#include <net/ethernet.h>
#include <netinet/if_ether.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum { VXLAN_TTL = 64, MESSAGE_MAX = 8192, RECEIVE_MAX = 65536, LISTED_MAX = 1 << 20 };

struct netlink {
    struct mnl_socket *socket;
    uint32_t           seq, changes;
    uint8_t            message[MESSAGE_MAX], answer[RECEIVE_MAX];
};

/* --- Talking. --- */

int netlink_open(struct netlink **ret)
{
    struct netlink *n = calloc(1, sizeof *n);
    int             one = 1;

    if (n == NULL)
        return -ENOMEM;
    n->socket = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC);
    if (n->socket == NULL || mnl_socket_bind(n->socket, 0, MNL_SOCKET_AUTOPID) != 0) {
        int rc = -errno;
        netlink_close(n);
        return rc;
    }
    mnl_socket_setsockopt(n->socket, NETLINK_GET_STRICT_CHK, &one, sizeof one);
    *ret = n;
    return 0;
}

struct netlink *netlink_close(struct netlink *n)
{
    if (n && n->socket)
        mnl_socket_close(n->socket);
    free(n);
    return NULL;
}

static struct nlmsghdr *begin(struct netlink *n, uint16_t type, uint16_t flags)
{
    struct nlmsghdr *h = mnl_nlmsg_put_header(n->message);

    h->nlmsg_type = type;
    h->nlmsg_flags = NLM_F_REQUEST | flags;
    h->nlmsg_seq = ++n->seq;
    return h;
}

/* Sends it, and hands each message of the answer to 'each'. */
static int talk_by(struct mnl_socket *socket, uint8_t *answer, struct nlmsghdr *h, mnl_cb_t each, void *ctx)
{
    if (mnl_socket_sendto(socket, h, h->nlmsg_len) < 0)
        return -errno;
    for (;;) {
        ssize_t size = mnl_socket_recvfrom(socket, answer, RECEIVE_MAX);
        if (size < 0 && errno == EINTR)
            continue;
        if (size < 0)
            return -errno;
        int rc = mnl_cb_run(answer, (size_t)size, h->nlmsg_seq, mnl_socket_get_portid(socket), each, ctx);
        if (rc < 0)
            return -errno;
        if (rc == MNL_CB_STOP)
            return 0;
    }
}

static int talk(struct netlink *n, struct nlmsghdr *h, mnl_cb_t each, void *ctx)
{
    return talk_by(n->socket, n->answer, h, each, ctx);
}

static int command(struct netlink *n, struct nlmsghdr *h)
{
    h->nlmsg_flags |= NLM_F_ACK;
    int rc = talk(n, h, NULL, NULL);
    n->changes += rc == 0;
    return rc;
}

uint32_t netlink_changes(struct netlink *n)
{
    uint32_t changes = n->changes;

    n->changes = 0;
    return changes;
}

/* --- Addresses in attributes. --- */

static int family_of(struct ip ip) { return ip.version == 4 ? AF_INET : AF_INET6; }

static void put_ip(struct nlmsghdr *h, uint16_t type, struct ip ip)
{
    uint8_t raw[16];
    size_t  size = ip.version == 4 ? 4 : 16;

    for (size_t i = size; i-- > 0; ip.number >>= 8)
        raw[i] = (uint8_t)ip.number;
    mnl_attr_put(h, type, size, raw);
}

static struct ip get_ip(const struct nlattr *a)
{
    const uint8_t *raw = mnl_attr_get_payload(a);
    size_t         size = mnl_attr_get_payload_len(a);
    struct ip      ip = { .version = size == 4 ? 4 : size == 16 ? 6 : 0 };

    for (size_t i = 0; ip.version && i < size; i++)
        ip.number = ip.number << 8 | raw[i];
    return ip;
}

/* --- Lists. --- */

struct list {
    void    *items;
    size_t   size;       /* Of one. */
    uint32_t count, room;
};

static void *list_add(struct list *list)
{
    if (list->count == list->room) {
        uint32_t room = list->room ? list->room * 2 : 64;
        void    *more = room > LISTED_MAX ? NULL : realloc(list->items, room * list->size);
        if (more == NULL)
            return NULL;
        list->items = more;
        list->room = room;
    }
    return memset((char *)list->items + list->size * list->count++, 0, list->size);
}

/* A dump that a change interrupted (-EINTR) is begun anew. */
static int dump(struct netlink *n, uint16_t type, const void *header, size_t header_size, mnl_cb_t each, size_t item_size, void **ret, uint32_t *ret_count)
{
    struct list list = { .size = item_size };
    int         rc = -EINTR;

    for (int tries = 0; tries < 8 && rc == -EINTR; tries++) {
        struct nlmsghdr *h = begin(n, type, NLM_F_DUMP);
        memcpy(mnl_nlmsg_put_extra_header(h, header_size), header, header_size);
        list.count = 0;
        rc = talk(n, h, each, &list);
    }
    if (rc) {
        free(list.items);
        return rc;
    }
    *ret = list.items;
    *ret_count = list.count;
    return 0;
}

static void read_kind(const struct nlattr *info, struct netlink_link *link)
{
    const struct nlattr *a, *detail;
    const char          *kind = "";

    mnl_attr_for_each_nested(a, info) {
        if (mnl_attr_get_type(a) == IFLA_INFO_KIND)
            kind = mnl_attr_get_str(a);
        if (mnl_attr_get_type(a) == IFLA_INFO_DATA && strcmp(kind, "tun") == 0)
            mnl_attr_for_each_nested(detail, a)
                link->multi_queue |= mnl_attr_get_type(detail) == IFLA_TUN_MULTI_QUEUE && mnl_attr_get_u8(detail);
        if (mnl_attr_get_type(a) == IFLA_INFO_DATA && strcmp(kind, "bond") == 0)
            mnl_attr_for_each_nested(detail, a)
                if (mnl_attr_get_type(detail) == IFLA_BOND_ACTIVE_SLAVE)
                    link->active = mnl_attr_get_u32(detail);
        if (mnl_attr_get_type(a) != IFLA_INFO_DATA || strcmp(kind, "vxlan") != 0)
            continue;
        mnl_attr_for_each_nested(detail, a) {
            if (mnl_attr_get_type(detail) == IFLA_VXLAN_ID)
                link->vni = mnl_attr_get_u32(detail);
            else if (mnl_attr_get_type(detail) == IFLA_VXLAN_LOCAL || mnl_attr_get_type(detail) == IFLA_VXLAN_LOCAL6)
                link->local = get_ip(detail);
        }
    }
    link->bridge = strcmp(kind, "bridge") == 0;
}

static int each_link(const struct nlmsghdr *h, void *ctx)
{
    const struct ifinfomsg *info = mnl_nlmsg_get_payload(h);
    struct netlink_link    *link = list_add(ctx);
    struct nlattr          *a;

    if (link == NULL)
        return MNL_CB_ERROR;
    link->index = info->ifi_index;
    link->up = info->ifi_flags & IFF_UP;
    mnl_attr_for_each(a, h, sizeof *info) {
        if (mnl_attr_get_type(a) == IFLA_IFNAME)
            memcpy(link->name, mnl_attr_get_str(a), strnlen(mnl_attr_get_str(a), sizeof link->name - 1));
        else if (mnl_attr_get_type(a) == IFLA_IFALIAS)
            memcpy(link->note, mnl_attr_get_str(a), strnlen(mnl_attr_get_str(a), sizeof link->note - 1));
        else if (mnl_attr_get_type(a) == IFLA_MASTER)
            link->master = (int)mnl_attr_get_u32(a);
        else if (mnl_attr_get_type(a) == IFLA_CARRIER)
            link->carrier = link->up && mnl_attr_get_u8(a);
        else if (mnl_attr_get_type(a) == IFLA_QDISC)
            link->shaped = strcmp(mnl_attr_get_str(a), "tbf") == 0;
        else if (mnl_attr_get_type(a) == IFLA_LINKINFO)
            read_kind(a, link);
        else if (mnl_attr_get_type(a) == IFLA_MTU)
            link->mtu = mnl_attr_get_u32(a);
        else if (mnl_attr_get_type(a) == IFLA_ADDRESS && mnl_attr_get_payload_len(a) == 6)
            memcpy(link->mac, mnl_attr_get_payload(a), 6);
    }
    return MNL_CB_OK;
}

int netlink_links(struct netlink *n, struct netlink_link **ret, uint32_t *ret_count)
{
    struct ifinfomsg info = { .ifi_family = AF_UNSPEC };
    return dump(n, RTM_GETLINK, &info, sizeof info, each_link, sizeof **ret, (void **)ret, ret_count);
}

int netlink_link_get(struct netlink *n, const char *name, struct netlink_link *ret)
{
    struct nlmsghdr *h = begin(n, RTM_GETLINK, NLM_F_ACK);
    struct list      list = { .size = sizeof *ret };

    mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
    mnl_attr_put_strz(h, IFLA_IFNAME, name);
    int rc = talk(n, h, each_link, &list);
    if (rc == 0 && list.count == 0)
        rc = -ENODEV;
    if (rc == 0)
        memcpy(ret, list.items, sizeof *ret);
    free(list.items);
    return rc;
}

static int each_address(const struct nlmsghdr *h, void *ctx)
{
    const struct ifaddrmsg *info = mnl_nlmsg_get_payload(h);
    struct netlink_address *address = list_add(ctx);
    struct nlattr          *a;
    bool                    local = false;

    if (address == NULL)
        return MNL_CB_ERROR;
    address->link = (int)info->ifa_index;
    address->bits = info->ifa_prefixlen;
    mnl_attr_for_each(a, h, sizeof *info) {
        if (mnl_attr_get_type(a) == IFA_LOCAL || (mnl_attr_get_type(a) == IFA_ADDRESS && !local))
            address->address = get_ip(a);
        local |= mnl_attr_get_type(a) == IFA_LOCAL;
    }
    return MNL_CB_OK;
}

int netlink_addresses(struct netlink *n, struct netlink_address **ret, uint32_t *ret_count)
{
    struct ifaddrmsg info = { .ifa_family = AF_UNSPEC };
    return dump(n, RTM_GETADDR, &info, sizeof info, each_address, sizeof **ret, (void **)ret, ret_count);
}

static int each_route(const struct nlmsghdr *h, void *ctx)
{
    const struct rtmsg  *info = mnl_nlmsg_get_payload(h);
    struct netlink_route route = { .to = { .first = { .version = info->rtm_family == AF_INET ? 4 : 6 }, .bits = info->rtm_dst_len } };
    struct nlattr       *a;

    mnl_attr_for_each(a, h, sizeof *info) {
        if (mnl_attr_get_type(a) == RTA_DST)
            route.to.first = get_ip(a);
        else if (mnl_attr_get_type(a) == RTA_GATEWAY)
            route.via = get_ip(a);
    }
    route.marked = info->rtm_table == WANT_ROUTE_MARK;
    if (route.via.version == 0 || (info->rtm_table != RT_TABLE_MAIN && !route.marked) || info->rtm_protocol != RTPROT_STATIC)
        return MNL_CB_OK;
    struct netlink_route *new = list_add(ctx);
    if (new == NULL)
        return MNL_CB_ERROR;
    *new = route;
    return MNL_CB_OK;
}

int netlink_routes(struct netlink *n, struct netlink_route **ret, uint32_t *ret_count)
{
    struct rtmsg info = { .rtm_family = AF_UNSPEC };
    return dump(n, RTM_GETROUTE, &info, sizeof info, each_route, sizeof **ret, (void **)ret, ret_count);
}

static int each_fdb(const struct nlmsghdr *h, void *ctx)
{
    const struct ndmsg *info = mnl_nlmsg_get_payload(h);
    struct netlink_fdb  entry = { .link = info->ndm_ifindex };
    struct nlattr      *a;

    mnl_attr_for_each(a, h, sizeof *info) {
        if (mnl_attr_get_type(a) == NDA_DST)
            entry.to = get_ip(a);
        else if (mnl_attr_get_type(a) == NDA_LLADDR && mnl_attr_get_payload_len(a) == 6)
            memcpy(entry.mac, mnl_attr_get_payload(a), 6);
    }
    if (entry.to.version == 0)
        return MNL_CB_OK;
    struct netlink_fdb *new = list_add(ctx);
    if (new == NULL)
        return MNL_CB_ERROR;
    *new = entry;
    return MNL_CB_OK;
}

int netlink_fdb(struct netlink *n, struct netlink_fdb **ret, uint32_t *ret_count)
{
    struct ndmsg info = { .ndm_family = AF_BRIDGE };
    return dump(n, RTM_GETNEIGH, &info, sizeof info, each_fdb, sizeof **ret, (void **)ret, ret_count);
}

/* --- Links. --- */

static void put_kind(struct nlmsghdr *h, const struct want_link *want, int space_fd)
{
    static const char *const kinds[] = {
        [WANT_BRIDGE] = "bridge", [WANT_VXLAN] = "vxlan", [WANT_VETH] = "veth", [WANT_VLAN] = "vlan", [WANT_SHARE] = "macvlan", [WANT_WAIT] = "ifb",
    };
    struct nlattr *info = mnl_attr_nest_start(h, IFLA_LINKINFO), *data;

    mnl_attr_put_strz(h, IFLA_INFO_KIND, kinds[want->kind]);
    data = mnl_attr_nest_start(h, IFLA_INFO_DATA);
    if (want->kind == WANT_BRIDGE) {
        mnl_attr_put_u32(h, IFLA_BR_FORWARD_DELAY, 0);
        mnl_attr_put_u32(h, IFLA_BR_STP_STATE, 0);
        mnl_attr_put_u8(h, IFLA_BR_MCAST_SNOOPING, 0);
    } else if (want->kind == WANT_VXLAN) {
        mnl_attr_put_u32(h, IFLA_VXLAN_ID, want->vni);
        put_ip(h, want->local.version == 4 ? IFLA_VXLAN_LOCAL : IFLA_VXLAN_LOCAL6, want->local);
        mnl_attr_put_u16(h, IFLA_VXLAN_PORT, htons(WANT_VXLAN_PORT));
        mnl_attr_put_u8(h, IFLA_VXLAN_LEARNING, 0);
        mnl_attr_put_u8(h, IFLA_VXLAN_TTL, VXLAN_TTL);
    } else if (want->kind == WANT_VLAN) {
        mnl_attr_put_u16(h, IFLA_VLAN_ID, (uint16_t)want->vni);
    } else if (want->kind == WANT_SHARE) {
        mnl_attr_put_u32(h, IFLA_MACVLAN_MODE, MACVLAN_MODE_PASSTHRU);
    } else if (want->kind == WANT_VETH) {
        struct nlattr *peer = mnl_attr_nest_start(h, VETH_INFO_PEER);
        mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
        mnl_attr_put_strz(h, IFLA_IFNAME, want->inner_name);
        mnl_attr_put_u32(h, IFLA_MTU, want->mtu);
        mnl_attr_put_u32(h, IFLA_NET_NS_FD, (uint32_t)space_fd);
        mnl_attr_nest_end(h, peer);
    }
    mnl_attr_nest_end(h, data);
    mnl_attr_nest_end(h, info);
}

int netlink_link_make(struct netlink *n, const struct want_link *want, int space_fd)
{
    struct nlmsghdr  *h = begin(n, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL);

    mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
    mnl_attr_put_strz(h, IFLA_IFNAME, want->name);
    if (want->mtu)
        mnl_attr_put_u32(h, IFLA_MTU, want->mtu);
    if (want->kind == WANT_SHARE || want->kind == WANT_VLAN)
        mnl_attr_put_u32(h, IFLA_LINK, if_nametoindex(want->inner_name));
    if (want->kind != WANT_VETH && space_fd >= 0)
        mnl_attr_put_u32(h, IFLA_NET_NS_FD, (uint32_t)space_fd);
    put_kind(h, want, space_fd);
    return command(n, h);
}

int netlink_link_drop(struct netlink *n, int index)
{
    struct nlmsghdr  *h = begin(n, RTM_DELLINK, 0);
    struct ifinfomsg *info = mnl_nlmsg_put_extra_header(h, sizeof *info);

    info->ifi_index = index;
    int rc = command(n, h);
    return rc == -ENODEV ? 0 : rc;
}

int netlink_link_set(struct netlink *n, const struct netlink_link *is, const struct want_link *want, int master)
{
    static const uint8_t any[6];
    bool                 mac = memcmp(want->mac, any, 6) != 0 && memcmp(want->mac, is->mac, 6) != 0;

    if ((want->mtu == 0 || is->mtu == want->mtu) && !mac && is->master == master && is->up == want->up)
        return 0;
    struct nlmsghdr  *h = begin(n, RTM_NEWLINK, 0);
    struct ifinfomsg *info = mnl_nlmsg_put_extra_header(h, sizeof *info);
    info->ifi_index = is->index;
    info->ifi_change = IFF_UP;
    info->ifi_flags = want->up ? IFF_UP : 0;
    if (want->mtu && is->mtu != want->mtu)
        mnl_attr_put_u32(h, IFLA_MTU, want->mtu);
    if (mac)
        mnl_attr_put(h, IFLA_ADDRESS, 6, want->mac);
    if (is->master != master)
        mnl_attr_put_u32(h, IFLA_MASTER, (uint32_t)master);
    if (want->kind != WANT_END && want->kind != WANT_GIVEN) {
        /* Else the kernel gives each link of a bridge an IPv6 address, by which guests could talk to this machine. */
        struct nlattr *spec = mnl_attr_nest_start(h, IFLA_AF_SPEC), *inet6 = mnl_attr_nest_start(h, AF_INET6);
        mnl_attr_put_u8(h, IFLA_INET6_ADDR_GEN_MODE, IN6_ADDR_GEN_MODE_NONE);
        mnl_attr_nest_end(h, inet6);
        mnl_attr_nest_end(h, spec);
    }
    return command(n, h);
}

int netlink_link_up(struct netlink *n, int index)
{
    struct nlmsghdr  *h = begin(n, RTM_NEWLINK, 0);
    struct ifinfomsg *info = mnl_nlmsg_put_extra_header(h, sizeof *info);

    info->ifi_index = index;
    info->ifi_change = info->ifi_flags = IFF_UP;
    return command(n, h);
}

int netlink_link_note(struct netlink *n, int index, const char *note)
{
    struct nlmsghdr  *h = begin(n, RTM_NEWLINK, 0);
    struct ifinfomsg *info = mnl_nlmsg_put_extra_header(h, sizeof *info);

    if (strlen(note) >= NETLINK_NOTE_MAX)
        return -E_LIMIT;
    info->ifi_index = index;
    mnl_attr_put(h, IFLA_IFALIAS, strlen(note), note);
    return command(n, h);
}

/* --- Addresses, routes, FDB. Adding what is there, and removing what is not, is 0. --- */

static int settled(int rc, bool add)
{
    return rc == (add ? -EEXIST : -ENOENT) || (!add && (rc == -EADDRNOTAVAIL || rc == -ESRCH || rc == -ENODEV)) ? 0 : rc;
}

static struct nlmsghdr *begin_address(struct netlink *n, uint16_t type, uint16_t flags, const struct netlink_address *address)
{
    struct nlmsghdr  *h = begin(n, type, flags);
    struct ifaddrmsg *info = mnl_nlmsg_put_extra_header(h, sizeof *info);

    info->ifa_family = (uint8_t)family_of(address->address);
    info->ifa_prefixlen = (uint8_t)address->bits;
    info->ifa_index = (uint32_t)address->link;
    put_ip(h, IFA_LOCAL, address->address);
    put_ip(h, IFA_ADDRESS, address->address);
    if (address->address.version == 6)
        mnl_attr_put_u32(h, IFA_FLAGS, IFA_F_NODAD);   /* IPAM has seen to it; servers bind to it at once. */
    return h;
}

int netlink_address(struct netlink *n, const struct netlink_address *address, bool add)
{
    return settled(command(n, begin_address(n, add ? RTM_NEWADDR : RTM_DELADDR, add ? NLM_F_CREATE | NLM_F_EXCL : 0, address)), add);
}

int netlink_address_lease(struct netlink *n, const struct netlink_address *address, uint32_t seconds)
{
    struct nlmsghdr     *h = begin_address(n, RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE, address);
    struct ifa_cacheinfo lifetime = { .ifa_prefered = seconds, .ifa_valid = seconds };

    mnl_attr_put(h, IFA_CACHEINFO, sizeof lifetime, &lifetime);
    return command(n, h);
}

int netlink_route(struct netlink *n, const struct netlink_route *route, bool add)
{
    struct nlmsghdr *h = begin(n, add ? RTM_NEWROUTE : RTM_DELROUTE, add ? NLM_F_CREATE | NLM_F_REPLACE : 0);
    struct rtmsg    *info = mnl_nlmsg_put_extra_header(h, sizeof *info);

    info->rtm_family = (uint8_t)family_of(route->via);
    info->rtm_dst_len = (uint8_t)route->to.bits;
    info->rtm_table = route->marked ? WANT_ROUTE_MARK : RT_TABLE_MAIN;
    info->rtm_protocol = RTPROT_STATIC;
    info->rtm_type = RTN_UNICAST;
    info->rtm_scope = add ? RT_SCOPE_UNIVERSE : RT_SCOPE_NOWHERE;
    if (route->to.bits)
        put_ip(h, RTA_DST, route->to.first);
    put_ip(h, RTA_GATEWAY, route->via);
    return settled(command(n, h), add);
}

int netlink_mark_rule(struct netlink *n, int version)
{
    struct nlmsghdr     *h = begin(n, RTM_NEWRULE, NLM_F_CREATE | NLM_F_EXCL);
    struct fib_rule_hdr *info = mnl_nlmsg_put_extra_header(h, sizeof *info);

    *info = (struct fib_rule_hdr) { .family = version == 4 ? AF_INET : AF_INET6, .table = WANT_ROUTE_MARK, .action = FR_ACT_TO_TBL };
    mnl_attr_put_u32(h, FRA_PRIORITY, WANT_ROUTE_MARK);
    mnl_attr_put_u32(h, FRA_FWMARK, WANT_ROUTE_MARK);
    return settled(command(n, h), true);
}

int netlink_subnet_route(struct netlink *n, const struct netlink_address *address)
{
    enum { IPV6_SUBNET_METRIC = 256 };
    struct ip first = address->address;
    int       host_bits = (first.version == 4 ? 32 : 128) - address->bits;

    if (host_bits == 0 || address->bits == 0)
        return 0;
    struct nlmsghdr *h = begin(n, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_EXCL);
    struct rtmsg    *info = mnl_nlmsg_put_extra_header(h, sizeof *info);
    *info = (struct rtmsg) { .rtm_family = (uint8_t)family_of(first), .rtm_dst_len = (uint8_t)address->bits, .rtm_table = RT_TABLE_MAIN,
                             .rtm_protocol = RTPROT_KERNEL, .rtm_type = RTN_UNICAST, .rtm_scope = RT_SCOPE_LINK };
    first.number = first.number >> host_bits << host_bits;
    put_ip(h, RTA_DST, first);
    mnl_attr_put_u32(h, RTA_OIF, (uint32_t)address->link);
    if (first.version == 4)
        put_ip(h, RTA_PREFSRC, address->address);
    else
        mnl_attr_put_u32(h, RTA_PRIORITY, IPV6_SUBNET_METRIC);
    return settled(command(n, h), true);
}

int netlink_fdb_entry(struct netlink *n, const struct netlink_fdb *entry, bool add)
{
    static const uint8_t everybody[6];
    bool                 one = memcmp(entry->mac, everybody, 6) != 0;
    struct nlmsghdr     *h = begin(n, add ? RTM_NEWNEIGH : RTM_DELNEIGH, !add ? 0 : NLM_F_CREATE | (one ? NLM_F_REPLACE : NLM_F_APPEND));
    struct ndmsg        *info = mnl_nlmsg_put_extra_header(h, sizeof *info);

    info->ndm_family = AF_BRIDGE;
    info->ndm_ifindex = entry->link;
    info->ndm_state = NUD_NOARP | NUD_PERMANENT;
    info->ndm_flags = NTF_SELF;
    mnl_attr_put(h, NDA_LLADDR, 6, entry->mac);
    put_ip(h, NDA_DST, entry->to);
    return settled(command(n, h), add);
}

/* --- Limits. --- */

static struct tcmsg *queue_of(struct nlmsghdr *h, int link, uint32_t parent, uint32_t handle)
{
    struct tcmsg *info = mnl_nlmsg_put_extra_header(h, sizeof *info);

    info->tcm_ifindex = link;
    info->tcm_parent = parent;
    info->tcm_handle = handle;
    return info;
}

static int drop_queue(struct netlink *n, int link, uint32_t parent, uint32_t handle)
{
    struct nlmsghdr *h = begin(n, RTM_DELQDISC, 0);

    queue_of(h, link, parent, handle);
    int rc = command(n, h);
    return rc == -ENOENT || rc == -EINVAL ? 0 : rc;   /* There is none but the kernel's own. */
}

int netlink_limit(struct netlink *n, int link, uint32_t kbps, uint32_t burst)
{
    uint64_t          bytes = (uint64_t)kbps * 125;
    struct tc_tbf_qopt limit = { .rate = { .linklayer = TC_LINKLAYER_ETHERNET, .rate = bytes < UINT32_MAX ? (uint32_t)bytes : UINT32_MAX } };

    if (kbps == 0)
        return drop_queue(n, link, TC_H_ROOT, 0);
    limit.limit = (uint32_t)(bytes / 10 < INT32_MAX - burst ? burst + bytes / 10 : INT32_MAX);   /* Who sends more waits up to 100 ms. */
    struct nlmsghdr *h = begin(n, RTM_NEWQDISC, NLM_F_CREATE | NLM_F_REPLACE);
    queue_of(h, link, TC_H_ROOT, 0x10000);
    mnl_attr_put_strz(h, TCA_KIND, "tbf");
    struct nlattr *options = mnl_attr_nest_start(h, TCA_OPTIONS);
    mnl_attr_put(h, TCA_TBF_PARMS, sizeof limit, &limit);
    mnl_attr_put_u32(h, TCA_TBF_BURST, burst);
    if (bytes > UINT32_MAX)
        mnl_attr_put_u64(h, TCA_TBF_RATE64, bytes);
    mnl_attr_nest_end(h, options);
    return command(n, h);
}

int netlink_divert(struct netlink *n, int link, int wait)
{
    static const uint32_t incoming = 0xffff0000;
    const struct tc_u32_sel head = { .flags = TC_U32_TERMINAL, .nkeys = 1 };
    uint8_t                 all[sizeof head + sizeof(struct tc_u32_key)] = { 0 };   /* With a key that fits everything. */
    struct tc_mirred to = { .action = TC_ACT_STOLEN, .eaction = TCA_EGRESS_REDIR, .ifindex = (uint32_t)wait };
    int              rc = drop_queue(n, link, TC_H_INGRESS, incoming);

    if (rc || wait == 0)
        return rc;
    memcpy(all, &head, sizeof head);
    struct nlmsghdr *h = begin(n, RTM_NEWQDISC, NLM_F_CREATE | NLM_F_EXCL);
    queue_of(h, link, TC_H_INGRESS, incoming);
    mnl_attr_put_strz(h, TCA_KIND, "ingress");
    if ((rc = command(n, h)))
        return rc;
    h = begin(n, RTM_NEWTFILTER, NLM_F_CREATE | NLM_F_EXCL);
    queue_of(h, link, incoming, 0)->tcm_info = TC_H_MAKE(1U << 16, htons(ETH_P_ALL));
    mnl_attr_put_strz(h, TCA_KIND, "u32");
    struct nlattr *options = mnl_attr_nest_start(h, TCA_OPTIONS);
    mnl_attr_put(h, TCA_U32_SEL, sizeof all, all);
    struct nlattr *actions = mnl_attr_nest_start(h, TCA_U32_ACT), *first = mnl_attr_nest_start(h, 1);
    mnl_attr_put_strz(h, TCA_ACT_KIND, "mirred");
    struct nlattr *details = mnl_attr_nest_start(h, TCA_ACT_OPTIONS);
    mnl_attr_put(h, TCA_MIRRED_PARMS, sizeof to, &to);
    mnl_attr_nest_end(h, details);
    mnl_attr_nest_end(h, first);
    mnl_attr_nest_end(h, actions);
    mnl_attr_nest_end(h, options);
    return command(n, h);
}

/* --- What netlink has no messages for. --- */

static int make_tap(const char *name, short flags)
{
    struct ifreq request = { .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR | flags };
    int          fd = open("/dev/net/tun", O_RDWR | O_CLOEXEC);

    if (fd < 0)
        return -errno;
    memcpy(request.ifr_name, name, strnlen(name, IFNAMSIZ - 1));
    int rc = ioctl(fd, TUNSETIFF, &request) != 0 || ioctl(fd, TUNSETPERSIST, 1) != 0 ? -errno : 0;
    close(fd);
    return rc;
}

int netlink_tap_make(const char *name) { return make_tap(name, 0); }
int netlink_tap_make_multi_queue(const char *name) { return make_tap(name, IFF_MULTI_QUEUE); }

int netlink_announce(const struct netlink_link *link, struct ip address)
{
    struct {
        struct ether_header ether;
        struct ether_arp    arp;
    } __attribute__((packed)) frame = { 0 };
    struct sockaddr_ll to = { .sll_family = AF_PACKET, .sll_ifindex = link->index, .sll_halen = 6, .sll_protocol = htons(ETH_P_ARP) };
    uint32_t           raw = htonl((uint32_t)address.number);
    int                fd = address.version == 4 ? socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0) : -1, rc = 0;

    if (fd < 0)
        return address.version == 4 ? -errno : 0;
    memset(frame.ether.ether_dhost, 0xff, 6);
    memset(to.sll_addr, 0xff, 6);
    memcpy(frame.ether.ether_shost, link->mac, 6);
    frame.ether.ether_type = htons(ETHERTYPE_ARP);
    frame.arp.ea_hdr = (struct arphdr) { .ar_hrd = htons(ARPHRD_ETHER), .ar_pro = htons(ETHERTYPE_IP), .ar_hln = 6, .ar_pln = 4,
                                         .ar_op = htons(ARPOP_REQUEST) };
    memcpy(frame.arp.arp_sha, link->mac, 6);
    memcpy(frame.arp.arp_spa, &raw, 4);
    memcpy(frame.arp.arp_tpa, &raw, 4);
    if (sendto(fd, &frame, sizeof frame, 0, (struct sockaddr *)&to, sizeof to) < 0)
        rc = -errno;
    close(fd);
    return rc;
}
