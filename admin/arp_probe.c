/* admin/arp_probe.c - see arp_probe.h. */
#include "admin/arp_probe.h"

#include <arpa/inet.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <unistd.h>

enum { ROUNDS = 3, ANSWER_MS = 200, FRAMES_MAX = 1000 };
enum { BURST = 8, BURST_PAUSE_MS = 10 }; /* Switches limit broadcasts. */

static int send_probe(int fd, const struct netlink_link *link, struct sockaddr_ll to, uint32_t address)
{
    uint32_t raw = htonl(address);
    struct ether_arp arp = {
        .ea_hdr = {htons(ARPHRD_ETHER), htons(ETHERTYPE_IP), ETH_ALEN, sizeof raw, htons(ARPOP_REQUEST)}};

    memset(to.sll_addr, 0xff, ETH_ALEN);
    memcpy(arp.arp_sha, link->mac, ETH_ALEN);
    memcpy(arp.arp_tpa, &raw, sizeof raw);
    return sendto(fd, &arp, sizeof arp, 0, (struct sockaddr *)&to, sizeof to) < 0 ? -errno : 0;
}

static bool is_sought(const struct arp_search *search, struct ip address)
{
    for (uint32_t i = 0; i < search->own_count; i++)
        if (ip_equal(search->own[i].address, address))
            return false;
    for (uint32_t i = 0; i < search->known_count; i++)
        if (ip_equal(search->known[i], address))
            return false;
    return address.number >= search->first.number && address.number <= search->last.number;
}

static int read_answers(int fd, int wait_ms, struct arp_search *search, struct ip *ret_used)
{
    struct ether_arp arp = {0};
    uint32_t raw;

    (void)poll(NULL, 0, wait_ms);
    for (int i = 0; i < FRAMES_MAX && recv(fd, &arp, sizeof arp, MSG_DONTWAIT) > 0; i++) {
        memcpy(&raw, arp.arp_spa, sizeof raw);
        *ret_used = (struct ip){4, ntohl(raw)};
        if (!is_sought(search, *ret_used))
            continue;
        if (search->known_count == search->known_max)
            return -EADDRINUSE;
        search->known[search->known_count++] = *ret_used;
    }
    return 0;
}

int arp_probe(const struct netlink_link *link, struct arp_search *search, struct ip *ret_used)
{
    const struct sockaddr_ll to = {.sll_family = AF_PACKET,
                                   .sll_protocol = htons(ETH_P_ARP),
                                   .sll_ifindex = link->index,
                                   .sll_halen = ETH_ALEN};

    if (search->last.number - search->first.number >= ARP_PROBE_ADDRESSES_MAX)
        return -E_LIMIT;
    int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    uint32_t count = (uint32_t)(search->last.number - search->first.number) + 1;
    int rc = bind(fd, (const struct sockaddr *)&to, sizeof to) == 0 ? 0 : -errno;
    for (uint32_t sent = 0; sent < ROUNDS * count && rc == 0; sent++) {
        uint32_t i = sent % count;

        rc = send_probe(fd, link, to, (uint32_t)search->first.number + i);
        if (rc == 0 && (i == count - 1 || i % BURST == BURST - 1))
            rc = read_answers(fd, i == count - 1 ? ANSWER_MS : BURST_PAUSE_MS, search, ret_used);
    }
    close(fd);
    return rc;
}
