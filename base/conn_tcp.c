/* base/conn_tcp.c - see conn_tcp.h. */
#include "base/conn_tcp.h"

#include <linux/pkt_sched.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

void conn_limit_unsent(struct conn *conn, int bytes)
{
    setsockopt(conn_socket(conn), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

void conn_raise_priority(struct conn *conn)
{
    setsockopt(conn_socket(conn), SOL_SOCKET, SO_PRIORITY, &(int){TC_PRIO_INTERACTIVE}, sizeof(int));
}
