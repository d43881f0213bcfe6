/* The health checks that HAProxy does not have: PING and UDP-CONNECT. No call blocks. */
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "compute/network/agent/balancer.h"

/* A silent UDP service counts as healthy, so the check must outlast the kernel's 3 s search for a dead neighbour. */
enum { UDP_PATIENCE_MS = 3500 };
enum { ICMP_ECHO = 8 }; /* Its header has a struct ip of its own. */

static void judge(struct balancer *balancer, struct plan_member *m, bool passed)
{
    enum health result = passed ? HEALTH_UP : HEALTH_DOWN;

    if (m->socket >= 0)
        close(m->socket);
    m->socket = -1;
    if (m->health == result || m->health == HEALTH_UNCHECKED || ++m->streak >= (passed ? m->rise : m->fall))
        balancer_set_health(balancer, m, result);
}

static bool send_probe(const struct plan_member *m)
{
    bool v4 = m->check_address.version == 4;
    struct sockaddr_in to4 = {.sin_family = AF_INET,
                              .sin_port = htons(m->check_port),
                              .sin_addr.s_addr = htonl((uint32_t)m->check_address.number)};
    struct sockaddr_in6 to6 = {.sin6_family = AF_INET6, .sin6_port = htons(m->check_port)};
    const uint8_t echo[8] = {v4 ? ICMP_ECHO : ICMP6_ECHO_REQUEST};
    const int on = 1;

    for (int i = 0; i < 16; i++)
        to6.sin6_addr.s6_addr[i] = (uint8_t)(m->check_address.number >> (120 - 8 * i));
    setsockopt(m->socket, v4 ? IPPROTO_IP : IPPROTO_IPV6, v4 ? IP_RECVERR : IPV6_RECVERR, &on, sizeof on);
    if (connect(m->socket, v4 ? (struct sockaddr *)&to4 : (struct sockaddr *)&to6,
                v4 ? sizeof to4 : sizeof to6) != 0)
        return false;
    return (m->checker == CHECK_PING ? send(m->socket, echo, sizeof echo, 0) : send(m->socket, "1", 1, 0)) >
           0;
}

static void begin(struct balancer *balancer, struct plan_member *m, int64_t now_ms)
{
    bool v4 = m->check_address.version == 4;
    int protocol = m->checker == CHECK_UDP ? IPPROTO_UDP : v4 ? IPPROTO_ICMP : IPPROTO_ICMPV6;

    m->sent_ms = now_ms;
    m->socket = socket(v4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol);
    if (m->socket >= 0 && !send_probe(m)) /* This host's lack of sockets says nothing about the member. */
        judge(balancer, m, false);
}

static void collect(struct balancer *balancer, struct plan_member *m, int64_t now_ms)
{
    bool udp = m->checker == CHECK_UDP;
    char answer[8];

    if (recv(m->socket, answer, sizeof answer, 0) >= 0)
        judge(balancer, m, true);
    else if (errno != EAGAIN)
        judge(balancer, m, false);
    else if (now_ms - m->sent_ms >=
             (udp && m->timeout_ms < UDP_PATIENCE_MS ? UDP_PATIENCE_MS : m->timeout_ms))
        judge(balancer, m, udp);
}

void balancer_probe(struct balancer *balancer, int64_t now_ms)
{
    struct plan *plan = balancer->plan;
    uint32_t under_way = 0;

    for (struct plan_member *m = plan->members; m < plan->members + plan->member_count; m++) {
        if (m->socket >= 0)
            collect(balancer, m, now_ms);
        under_way += m->socket >= 0;
    }
    for (; under_way < BALANCER_PROBES_MAX; under_way++) {
        struct plan_member *next = NULL; /* Who has waited longest. */
        for (struct plan_member *m = plan->members; m < plan->members + plan->member_count; m++)
            if ((m->checker == CHECK_PING || m->checker == CHECK_UDP) && m->socket < 0 &&
                (!m->sent_ms || now_ms - m->sent_ms >= m->delay_ms) && (!next || m->sent_ms < next->sent_ms))
                next = m;
        if (!next)
            break;
        begin(balancer, next, now_ms);
    }
}
