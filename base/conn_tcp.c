/* base/conn_tcp.c - see conn_tcp.h. */
#include "base/conn_tcp.h"

#include <linux/pkt_sched.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

void conn_limit_unsent(struct conn *conn, int bytes)
{
    setsockopt(conn_socket(conn), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

void conn_raise_priority(struct conn *conn)
{
    setsockopt(conn_socket(conn), SOL_SOCKET, SO_PRIORITY, &(int){TC_PRIO_INTERACTIVE}, sizeof(int));
}

int conn_limit_window(struct conn *conn, int bytes)
{
    int former = 0;

    getsockopt(conn_socket(conn), IPPROTO_TCP, TCP_WINDOW_CLAMP, &former, &(socklen_t){sizeof former});
    setsockopt(conn_socket(conn), IPPROTO_TCP, TCP_WINDOW_CLAMP, &bytes, sizeof bytes);
    return former;
}

static int receive_buffer_bytes(const struct conn *conn)
{
    int size = 0;

    getsockopt(conn_socket(conn), SOL_SOCKET, SO_RCVBUF, &size, &(socklen_t){sizeof size});
    return size;
}

void conn_lock_receive_buffer(struct conn *conn, bool locked)
{
    setsockopt(conn_socket(conn), SOL_SOCKET, SO_BUF_LOCK, &(int){locked ? SOCK_RCVBUF_LOCK : 0},
               sizeof(int));
}

/* SO_RCVBUF would end the kernel's own sizing, and stop at net.core.rmem_max. A low-water mark does neither. */
void conn_grow_receive_buffer(struct conn *conn, int bytes)
{
    int fd = conn_socket(conn), size = receive_buffer_bytes(conn);

    if (size / 2 >= bytes) /* Up to half is the kernel's overhead. */
        return;
    setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof bytes);
    setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &(int){1}, sizeof(int));
}

bool conn_read_progress(const struct conn *conn, struct tcp_progress *ret_progress)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    int unacked = 0;

    if (getsockopt(conn_socket(conn), IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
        size < offsetof(struct tcp_info, tcpi_snd_wnd) + sizeof info.tcpi_snd_wnd ||
        info.tcpi_min_rtt == UINT32_MAX || ioctl(conn_socket(conn), SIOCOUTQ, &unacked) != 0)
        return false;
    /* Not tcpi_bytes_retrans, which lacks what this machine's own queue has dropped. */
    uint64_t needed = info.tcpi_bytes_acked + (uint64_t)info.tcpi_unacked * info.tcpi_snd_mss;
    uint64_t lost = info.tcpi_bytes_sent > needed ? info.tcpi_bytes_sent - needed : 0;
    *ret_progress = (struct tcp_progress){.acked = info.tcpi_bytes_acked,
                                          .lost = lost,
                                          .unacked = (uint32_t)unacked,
                                          .peer_window = info.tcpi_snd_wnd,
                                          .segment_bytes = info.tcpi_snd_mss,
                                          .round_trip_min = info.tcpi_min_rtt * NS_PER_US};
    return true;
}

struct tcp_arrivals conn_read_arrivals(const struct conn *conn)
{
    struct tcp_info info = {0};
    int unread = 0, capacity = receive_buffer_bytes(conn) / 4 * 3; /* The rest is the kernel's overhead. */

    getsockopt(conn_socket(conn), IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info});
    if (ioctl(conn_socket(conn), SIOCINQ, &unread) != 0 || unread > capacity)
        unread = capacity;
    return (struct tcp_arrivals){.out_of_order = info.tcpi_rcv_ooopack,
                                 .free_bytes = (uint32_t)(capacity - unread)};
}

bool conn_is_loopback(const struct conn *conn)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } own = {.v6 = {0}}, peer = {.v6 = {0}};

    if (getsockname(conn_socket(conn), &own.any, &(socklen_t){sizeof own}) != 0 ||
        getpeername(conn_socket(conn), &peer.any, &(socklen_t){sizeof peer}) != 0)
        return false;
    if (peer.any.sa_family == AF_INET6)
        return IN6_ARE_ADDR_EQUAL(&own.v6.sin6_addr, &peer.v6.sin6_addr);
    return own.v4.sin_addr.s_addr == peer.v4.sin_addr.s_addr ||
           ntohl(peer.v4.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
}
