/* Raw sockets, because ping sockets depend on a sysctl. */
#include "compute/network/agent/echo.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/icmp6.h>
#include <unistd.h>

enum {
    BUFFER_BYTES =
        4 * 1024 * 1024, /* Requests to dead peers wait in it for ARP, and must not crowd out the others. */
    FOREIGN_MAX = 4096,  /* Packets of others that one call skips. */
};
/* The headers that have these conflict with ours. */
enum { ICMP_ECHOREPLY = 0, ICMP_ECHO = 8, ICMP_FILTER = 1 };

struct message {
    uint8_t type, code;
    uint16_t checksum, id, sequence;
    uint64_t token;
};

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

static socklen_t to_address(struct ip ip, union address *ret)
{
    char text[IP_TEXT_MAX];

    memset(ret, 0, sizeof *ret);
    ret->any.sa_family = ip.version == 4 ? AF_INET : AF_INET6;
    inet_pton(ret->any.sa_family, ip_text(ip, text),
              ip.version == 4 ? (void *)&ret->v4.sin_addr : &ret->v6.sin6_addr);
    return ip.version == 4 ? sizeof ret->v4 : sizeof ret->v6;
}

static int accept_replies_only(const struct echo *echo)
{
    uint32_t blocked = ~(1U << ICMP_ECHOREPLY);
    struct icmp6_filter filter;

    if (echo->version == 4)
        return setsockopt(echo->fd, SOL_RAW, ICMP_FILTER, &blocked, sizeof blocked);
    ICMP6_FILTER_SETBLOCKALL(&filter);
    ICMP6_FILTER_SETPASS(ICMP6_ECHO_REPLY, &filter);
    return setsockopt(echo->fd, IPPROTO_ICMPV6, ICMP6_FILTER, &filter, sizeof filter);
}

int echo_open(struct echo *echo, struct ip local, uint64_t token)
{
    union address address;
    socklen_t size = to_address(local, &address);
    int protocol = local.version == 4 ? IPPROTO_ICMP : IPPROTO_ICMPV6, bytes = BUFFER_BYTES;

    *echo = (struct echo){socket(address.any.sa_family, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol),
                          local.version, token};
    if (echo->fd < 0 || accept_replies_only(echo) || bind(echo->fd, &address.any, size)) {
        int rc = -errno;
        echo_close(echo);
        return rc;
    }
    /* Refused in a user namespace; the default size does for a few dozen hosts. */
    (void)setsockopt(echo->fd, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes);
    (void)setsockopt(echo->fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes);
    return 0;
}

void echo_close(struct echo *echo)
{
    if (echo->fd >= 0)
        close(echo->fd);
    echo->fd = -1;
}

static uint16_t checksum(const struct message *message)
{
    uint16_t words[sizeof *message / 2];
    uint32_t sum = 0;

    memcpy(words, message, sizeof words);
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        sum += words[i];
    sum = (sum & 0xffff) + (sum >> 16);
    return (uint16_t) ~(sum + (sum >> 16));
}

void echo_send(const struct echo *echo, struct ip to)
{
    struct message message = {.type = echo->version == 4 ? ICMP_ECHO : ICMP6_ECHO_REQUEST,
                              .id = (uint16_t)echo->token,
                              .token = echo->token};
    union address address;
    socklen_t size = to_address(to, &address);

    if (echo->version == 4) /* The kernel computes that of ICMPv6. */
        message.checksum = checksum(&message);
    (void)sendto(echo->fd, &message, sizeof message, 0, &address.any, size);
}

bool echo_receive(const struct echo *echo, struct ip *ret_from)
{
    for (int i = 0; i < FOREIGN_MAX; i++) {
        uint8_t packet[128];
        char text[IP_TEXT_MAX];
        union address from = {0};
        socklen_t from_size = sizeof from;
        ssize_t size = recvfrom(echo->fd, packet, sizeof packet, 0, &from.any, &from_size);

        if (size < 0)
            return false;
        /* The token comes last, whether or not an IP header comes first. */
        if ((size_t)size < sizeof(struct message) ||
            memcmp(packet + size - sizeof echo->token, &echo->token, sizeof echo->token) != 0)
            continue;
        const void *raw = echo->version == 4 ? (void *)&from.v4.sin_addr : &from.v6.sin6_addr;
        if (inet_ntop(from.any.sa_family, raw, text, sizeof text) && ip_parse(text, ret_from))
            return true;
    }
    return false;
}
