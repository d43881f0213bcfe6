/* compute/network/agent/monitor.c - see monitor.h. */
#include "compute/network/agent/monitor.h"

#include <errno.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/counter.h"
#include "base/log.h"

COUNTER(network_repairs,
        "Times that the network agent restored kernel state or a dnsmasq that something else changed.");

#define GROUP(number) (1U << ((number)-1))

enum { DRAIN_MAX = 4096 }; /* Messages in one call; more than a socket's buffer holds. */

struct monitor {
    struct pollfd source[MONITOR_SOURCES];
    bool changed[MONITOR_SOURCES];
    int space;
    pid_t server;
};

static bool subscribe(struct pollfd *source, int protocol, uint32_t groups)
{
    struct sockaddr_nl address = {.nl_family = AF_NETLINK, .nl_groups = groups};

    source->fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol);
    return source->fd >= 0 && bind(source->fd, (struct sockaddr *)&address, sizeof address) == 0;
}

struct monitor *monitor_open_rules(void)
{
    struct monitor *m = calloc(1, sizeof *m);

    if (!m)
        return NULL;
    for (int i = 0; i < MONITOR_SOURCES; i++)
        m->source[i] = (struct pollfd){.fd = -1, .events = POLLIN};
    m->space = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    if (m->space < 0 || !subscribe(&m->source[MONITOR_RULES], NETLINK_NETFILTER, GROUP(NFNLGRP_NFTABLES)))
        return monitor_close(m);
    return m;
}

struct monitor *monitor_open(bool bridges)
{
    const uint32_t routing = RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR | RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_ROUTE |
                             GROUP(RTNLGRP_IPV4_NETCONF) | GROUP(RTNLGRP_IPV6_NETCONF);
    struct monitor *m = monitor_open_rules();

    if (!m ||
        !subscribe(&m->source[MONITOR_LINKS], NETLINK_ROUTE,
                   RTMGRP_LINK | (bridges ? RTMGRP_NEIGH : routing)) ||
        (bridges && !subscribe(&m->source[MONITOR_QUEUES], NETLINK_ROUTE, RTMGRP_TC)))
        return monitor_close(m);
    return m;
}

struct monitor *monitor_close(struct monitor *m)
{
    if (!m)
        return NULL;
    for (int i = 0; i < MONITOR_SOURCES; i++)
        if (m->source[i].fd >= 0)
            close(m->source[i].fd);
    if (m->space >= 0)
        close(m->space);
    free(m);
    return NULL;
}

int monitor_namespace(const struct monitor *m)
{
    return m ? m->space : -1;
}

void monitor_server(struct monitor *m, pid_t pid)
{
    if (!m || m->server == pid)
        return;
    if (m->source[MONITOR_SERVER].fd >= 0)
        close(m->source[MONITOR_SERVER].fd);
    /* Should this fail, the periodic round still notices the exit. */
    m->source[MONITOR_SERVER].fd = pid ? (int)syscall(SYS_pidfd_open, pid, 0) : -1;
    m->server = pid;
}

/* ARP entries and what bridges learn follow the traffic; only a VXLAN's own entries are ours. */
static bool drain(int fd)
{
    bool changed = false;

    for (int i = 0; i < DRAIN_MAX; i++) {
        struct {
            struct nlmsghdr header;
            struct ndmsg entry;
        } head = {0};
        if (recv(fd, &head, sizeof head, 0) < 0 && errno != ENOBUFS)
            break;
        bool neighbour = head.header.nlmsg_type >= RTM_NEWNEIGH && head.header.nlmsg_type <= RTM_GETNEIGH;
        changed |= !neighbour || (head.entry.ndm_family == AF_BRIDGE && (head.entry.ndm_flags & NTF_SELF));
    }
    return changed;
}

bool monitor_poll(struct monitor *m)
{
    bool any = false;

    if (!m || poll(m->source, MONITOR_SOURCES, 0) <= 0)
        return false;
    for (int i = 0; i < MONITOR_SERVER; i++)
        if (m->source[i].revents && drain(m->source[i].fd))
            any = m->changed[i] = true;
    if (!m->source[MONITOR_SERVER].revents)
        return any;
    monitor_server(m, 0);
    return true;
}

bool monitor_take(struct monitor *m, enum monitor_source source)
{
    if (!m)
        return false;
    bool changed = drain(m->source[source].fd) || m->changed[source];
    m->changed[source] = false;
    return changed;
}

void monitor_repaired(const char *space, const char *what)
{
    counter_inc(network_repairs);
    log_warn("network.repaired", "space=%s what=%s why=\"changed or removed by something else\"",
             space[0] ? space : "host", what);
}
