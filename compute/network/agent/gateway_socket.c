/* See gateway_socket.h. The socket takes every protocol, because a bridge or a macvlan on the interface consumes frames
 * before a socket for ARP would get them. */
#include "compute/network/agent/gateway_socket.h"

#include <linux/filter.h>
#include <linux/if_packet.h>
#include <netinet/if_ether.h>
#include <netinet/in.h>
#include <unistd.h>

#include "compute/network/agent/netlink.h"
#include "compute/network/agent/space.h"

enum {
    TYPE_AT = 2 * ETH_ALEN,
    TAG_BYTES = 4,
    VLAN_MASK = 0xfff,
    SENDER_AT = offsetof(struct ether_arp, arp_spa),
    SAMPLE_MASK = 7,  /* One in eight unicast frames. */
    BUSY_SAMPLES = 4, /* In one tick: about 130 frames a second. */
    UNICAST_EVERY = 3,
    READS_MAX = 512 /* In one tick; more than the socket holds. */
};

#define LOAD(size, at) BPF_STMT(BPF_LD | (size) | BPF_ABS, (uint32_t)(at))
#define LOAD_FACT(which) LOAD(BPF_W, SKF_AD_OFF + (which))
#define MASK(bits) BPF_STMT(BPF_ALU | BPF_AND | BPF_K, bits)
#define IF_EQUAL(value, skip_if, skip_else) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, skip_if, skip_else)
#define RETURN(bytes) BPF_STMT(BPF_RET | BPF_K, bytes)

/* Passes the gateway's ARP frames on the target's VLAN. A sample of other traffic arrives as a single byte. */
static int set_filter(const struct gateway_socket *s, bool attentive)
{
    const struct gateway_target *t = &s->target;
    struct sock_filter code[] = {
        /* A frame that leaves may have its tag inside. */
        LOAD(BPF_H, TYPE_AT),
        IF_EQUAL(ETH_P_8021Q, 0, 9),
        LOAD(BPF_H, ETH_HLEN),
        MASK(VLAN_MASK),
        IF_EQUAL(t->vlan, 0, 5),
        LOAD(BPF_H, TYPE_AT + TAG_BYTES),
        IF_EQUAL(ETH_P_ARP, 0, 3),
        LOAD(BPF_W, ETH_HLEN + TAG_BYTES + SENDER_AT),
        IF_EQUAL(t->address, 0, 1),
        RETURN(ETH_ZLEN),
        RETURN(0),
        /* Any other has it beside. */
        LOAD_FACT(SKF_AD_VLAN_TAG_PRESENT),
        IF_EQUAL(0, 2, 0),
        LOAD_FACT(SKF_AD_VLAN_TAG),
        MASK(VLAN_MASK),
        IF_EQUAL(t->vlan, 1, 0),
        RETURN(0),
        LOAD(BPF_H, TYPE_AT),
        IF_EQUAL(ETH_P_ARP, 0, 4),
        LOAD(BPF_W, ETH_HLEN + SENDER_AT),
        IF_EQUAL(t->address, 0, 1),
        RETURN(ETH_ZLEN),
        RETURN(0),
        /* It is no ARP frame. */
        LOAD_FACT(SKF_AD_PKTTYPE),
        IF_EQUAL(PACKET_HOST, 1, 0),
        IF_EQUAL(PACKET_OTHERHOST, 0, 4),
        LOAD_FACT(SKF_AD_RANDOM),
        MASK(SAMPLE_MASK),
        IF_EQUAL(0, 0, 1),
        RETURN(attentive),
        RETURN(0),
    };
    const struct sock_fprog program = {REST_COUNT(code), code};
    int ignore = !attentive; /* The kernel copies each frame that leaves for a socket that may want it. */

    if (setsockopt(s->fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) != 0 ||
        setsockopt(s->fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, &ignore, sizeof ignore) != 0)
        return -errno;
    return 0;
}

/* Nothing else may bring up an interface without an address. */
static int bring_up(const char *interface, struct netlink_link *ret_link)
{
    struct netlink *netlink = NULL;
    struct netlink_link link = {.index = 0};
    int rc = netlink_open(&netlink);

    if (rc == 0)
        rc = netlink_link_get(netlink, interface, &link);
    if (rc == 0 && !link.up)
        rc = netlink_link_up(netlink, link.index);
    netlink_close(netlink);
    *ret_link = link;
    return rc;
}

static int open_here(struct gateway_socket *s)
{
    struct netlink_link link;
    int rc = bring_up(s->target.interface, &link);
    struct sockaddr_ll at = {
        .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL), .sll_ifindex = link.index};

    if (rc)
        return rc;
    s->fd = socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (s->fd < 0)
        return -errno;
    rc = set_filter(s, false);
    if (rc)
        return rc;
    /* A network card drops the frames of a VLAN that the host does not use yet, and a bridge hides what it forwards. */
    const struct packet_mreq all = {.mr_ifindex = at.sll_ifindex, .mr_type = PACKET_MR_PROMISC};
    if ((s->target.vlan || link.bridge) &&
        setsockopt(s->fd, SOL_PACKET, PACKET_ADD_MEMBERSHIP, &all, sizeof all) != 0)
        return -errno;
    return bind(s->fd, (const struct sockaddr *)&at, sizeof at) == 0 ? 0 : -errno;
}

int gateway_socket_open(struct gateway_socket *s)
{
    int back;
    int rc = space_enter("", &back);

    *s = (struct gateway_socket){.target = s->target, .fd = -1};
    if (rc)
        return rc;
    rc = open_here(s);
    if (rc)
        gateway_socket_close(s);
    space_leave(back);
    return rc;
}

void gateway_socket_close(struct gateway_socket *s)
{
    if (s->fd >= 0)
        close(s->fd);
    s->fd = -1;
}

/* The address of a bond or a bridge can change. */
static bool read_own_mac(const struct gateway_socket *s, uint8_t out[ETH_ALEN])
{
    struct sockaddr_ll at = {0};
    socklen_t size = sizeof at;

    if (getsockname(s->fd, (struct sockaddr *)&at, &size) != 0 || at.sll_halen != ETH_ALEN)
        return false;
    memcpy(out, at.sll_addr, ETH_ALEN);
    return true;
}

bool gateway_socket_is_bound(const struct gateway_socket *s)
{
    uint8_t mac[ETH_ALEN];

    return read_own_mac(s, mac);
}

/* Gateways answer the sender 0.0.0.0, and learn nothing from it. But one that is starting takes such a probe for a
 * rival, and gives its address up (RFC 5227). So that sender is used only while the gateway is known to be up. */
static struct ether_arp request_of(const struct gateway_socket *s, const struct gateway_watch *watch)
{
    struct ether_arp arp = {.ea_hdr = {.ar_hrd = htons(ARPHRD_ETHER),
                                       .ar_pro = htons(ETH_P_IP),
                                       .ar_hln = ETH_ALEN,
                                       .ar_pln = sizeof(struct in_addr),
                                       .ar_op = htons(ARPOP_REQUEST)}};
    uint32_t sender = gateway_watch_knows_it_up(watch) ? 0 : htonl(s->target.subnet);
    uint32_t target = htonl(s->target.address);

    memcpy(arp.arp_sha, s->own_mac, ETH_ALEN);
    memcpy(arp.arp_spa, &sender, sizeof sender);
    memcpy(arp.arp_tpa, &target, sizeof target);
    return arp;
}

bool gateway_socket_send(struct gateway_socket *s, const struct gateway_watch *watch)
{
    static const uint8_t unknown[ETH_ALEN];
    const uint16_t types[] = {htons(ETH_P_8021Q), htons((uint16_t)s->target.vlan), htons(ETH_P_ARP)};
    size_t tag_bytes = s->target.vlan ? TAG_BYTES : 0;
    uint8_t frame[ETH_ZLEN + TAG_BYTES] = {0};

    if (s->attentive != watch->attentive && set_filter(s, watch->attentive) != 0)
        return false;
    s->attentive = watch->attentive;
    if (!read_own_mac(s, s->own_mac))
        return false;
    const struct ether_arp arp = request_of(s, watch);
    /* A switch may limit broadcasts, and a gateway may change its MAC address. So a host that has missed tries both. */
    if ((watch->attentive && watch->missed % UNICAST_EVERY != UNICAST_EVERY - 1) ||
        memcmp(s->gateway_mac, unknown, ETH_ALEN) == 0)
        memset(frame, 0xff, ETH_ALEN);
    else
        memcpy(frame, s->gateway_mac, ETH_ALEN);
    memcpy(frame + ETH_ALEN, s->own_mac, ETH_ALEN);
    memcpy(frame + TYPE_AT, tag_bytes ? &types[0] : &types[2], tag_bytes + sizeof types[2]);
    memcpy(frame + ETH_HLEN + tag_bytes, &arp, sizeof arp);
    return send(s->fd, frame, ETH_ZLEN + tag_bytes, 0) > 0;
}

static void take_frame(struct gateway_socket *s, const uint8_t *frame, size_t size, bool leaves,
                       struct gateway_signs *signs)
{
    size_t at = ETH_HLEN + ((frame[TYPE_AT] << 8 | frame[TYPE_AT + 1]) == ETH_P_8021Q ? TAG_BYTES : 0);
    struct ether_arp arp;

    if (size < at + sizeof arp)
        return;
    memcpy(&arp, frame + at, sizeof arp);
    signs->seen = true;
    signs->local |= leaves;
    if (leaves || arp.arp_op != htons(ARPOP_REPLY) || memcmp(arp.arp_tha, s->own_mac, ETH_ALEN) != 0)
        return;
    signs->answered = true;
    memcpy(s->gateway_mac, arp.arp_sha, ETH_ALEN);
}

void gateway_socket_read(struct gateway_socket *s, struct gateway_signs *signs)
{
    uint32_t samples = 0;

    for (int i = 0; i < READS_MAX; i++) {
        uint8_t frame[ETH_ZLEN];
        struct sockaddr_ll from = {0};
        socklen_t from_size = sizeof from;
        ssize_t size = recvfrom(s->fd, frame, sizeof frame, 0, (struct sockaddr *)&from, &from_size);

        if (size < 0)
            break;
        if (size < ETH_HLEN)
            samples++;
        else
            take_frame(s, frame, (size_t)size, from.sll_pkttype == PACKET_OUTGOING, signs);
    }
    signs->busy = samples >= BUSY_SAMPLES;
}
