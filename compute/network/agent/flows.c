/* compute/network/agent/flows.c - tracked connections, and their end (see netlink.h). */
#include <arpa/inet.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "compute/network/agent/netlink.h"

enum { KEY_MAX = 256, RECEIVE_BYTES = 65536 };

struct doomed {                       /* What the kernel finds it by again. */
    struct doomed *next;
    uint8_t        family;
    size_t         size;
    uint8_t        key[KEY_MAX];      /* Attributes: tuple and zone. */
};
struct look {
    bool         (*ends)(void *ctx, const struct netlink_flow *flow);
    void          *ctx;
    struct doomed *doomed;
    bool           failed;
};

static struct ip ip_of(const struct nlattr *tuple, int v4, int v6)
{
    struct ip      ip = { 0 };
    struct nlattr *a, *b;

    mnl_attr_for_each_nested(a, tuple) {
        if (mnl_attr_get_type(a) != CTA_TUPLE_IP)
            continue;
        mnl_attr_for_each_nested(b, a) {
            const uint8_t *raw = mnl_attr_get_payload(b);
            if (mnl_attr_get_type(b) != v4 && mnl_attr_get_type(b) != v6)
                continue;
            ip.version = mnl_attr_get_type(b) == v4 ? 4 : 6;
            for (size_t i = 0; i < mnl_attr_get_payload_len(b) && i < 16; i++)
                ip.number = ip.number << 8 | raw[i];
        }
    }
    return ip;
}

static uint16_t proto_field(const struct nlattr *tuple, int which)
{
    struct nlattr *a, *b;

    mnl_attr_for_each_nested(a, tuple) {
        if (mnl_attr_get_type(a) != CTA_TUPLE_PROTO)
            continue;
        mnl_attr_for_each_nested(b, a)
            if (mnl_attr_get_type(b) == which)
                return which == CTA_PROTO_NUM ? mnl_attr_get_u8(b) : ntohs(mnl_attr_get_u16(b));
    }
    return 0;
}

static bool remember(struct doomed *d, const struct nlattr *a)
{
    size_t size = MNL_ALIGN(a->nla_len);

    if (d->size + size > sizeof d->key)
        return false;
    memcpy(d->key + d->size, a, a->nla_len);
    d->size += size;
    return true;
}

static int each(const struct nlmsghdr *h, void *ctx)
{
    const struct nfgenmsg *info = mnl_nlmsg_get_payload(h);
    struct look           *look = ctx;
    struct netlink_flow    flow = { 0 };
    struct nlattr         *a, *tuple = NULL, *zone = NULL;

    mnl_attr_for_each(a, h, sizeof *info) {
        switch (mnl_attr_get_type(a)) {
        case CTA_TUPLE_ORIG:
            tuple = a;
            flow.protocol = (uint8_t)proto_field(a, CTA_PROTO_NUM);
            flow.port = proto_field(a, CTA_PROTO_DST_PORT);
            flow.from = ip_of(a, CTA_IP_V4_SRC, CTA_IP_V6_SRC);
            flow.to = ip_of(a, CTA_IP_V4_DST, CTA_IP_V6_DST);
            break;
        case CTA_TUPLE_REPLY:
            flow.reply_port = proto_field(a, CTA_PROTO_SRC_PORT);
            flow.reply_from = ip_of(a, CTA_IP_V4_SRC, CTA_IP_V6_SRC);
            flow.reply_to = ip_of(a, CTA_IP_V4_DST, CTA_IP_V6_DST);
            break;
        case CTA_ZONE:
            zone = a;
            flow.zone = ntohs(mnl_attr_get_u16(a));
            break;
        default:
            break;
        }
    }
    if (tuple == NULL || !look->ends(look->ctx, &flow))
        return MNL_CB_OK;
    struct doomed *d = calloc(1, sizeof *d);
    if (d == NULL || !remember(d, tuple) || (zone && !remember(d, zone))) {
        free(d);
        look->failed = true;
        return MNL_CB_OK;
    }
    d->family = info->nfgen_family;
    d->next = look->doomed;
    look->doomed = d;
    return MNL_CB_OK;
}

static int talk(struct mnl_socket *socket, uint8_t *buffer, int type, int flags, uint8_t family, const struct doomed *d, struct look *look)
{
    uint8_t          message[1024];
    struct nlmsghdr *h = mnl_nlmsg_put_header(message);

    h->nlmsg_type = (uint16_t)(NFNL_SUBSYS_CTNETLINK << 8 | type);
    h->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
    h->nlmsg_seq = 1;
    struct nfgenmsg *info = mnl_nlmsg_put_extra_header(h, sizeof *info);
    info->nfgen_family = family;
    info->version = NFNETLINK_V0;
    if (d) {
        memcpy(mnl_nlmsg_get_payload_tail(h), d->key, d->size);
        h->nlmsg_len += (uint32_t)d->size;
    }
    if (mnl_socket_sendto(socket, h, h->nlmsg_len) < 0)
        return -errno;
    for (;;) {
        ssize_t size = mnl_socket_recvfrom(socket, buffer, RECEIVE_BYTES);
        if (size < 0)
            return -errno;
        int rc = mnl_cb_run(buffer, (size_t)size, 1, mnl_socket_get_portid(socket), look ? each : NULL, look);
        if (rc <= 0)
            return rc < 0 ? -errno : 0;
    }
}

int netlink_flows_end(bool (*ends)(void *ctx, const struct netlink_flow *flow), void *ctx, uint32_t *ret_count)
{
    struct mnl_socket *socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC);
    struct look        look = { .ends = ends, .ctx = ctx };
    uint8_t           *buffer = malloc(RECEIVE_BYTES);
    uint32_t           count = 0;
    int                rc = socket == NULL || mnl_socket_bind(socket, 0, MNL_SOCKET_AUTOPID) != 0 ? -errno : buffer == NULL ? -ENOMEM : 0;

    if (rc == 0)
        rc = talk(socket, buffer, IPCTNL_MSG_CT_GET, NLM_F_DUMP, AF_UNSPEC, NULL, &look);
    while (look.doomed) {
        struct doomed *d = look.doomed;
        int            one = rc ? rc : talk(socket, buffer, IPCTNL_MSG_CT_DELETE, NLM_F_ACK, d->family, d, NULL);
        rc = one == -ENOENT ? 0 : one;
        count++;
        look.doomed = d->next;
        free(d);
    }
    if (socket)
        mnl_socket_close(socket);
    free(buffer);
    if (ret_count)
        *ret_count = count;
    return rc ? rc : look.failed ? -ENOMEM : 0;
}
