/* See dns_relay.h. One thread listens, and each query in flight has another. dnsmasq caches and checks answers. */
#include "compute/network/agent/dns_relay.h"

#include <assert.h>
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/thread.h"
#include "compute/network/agent/resolv_conf.h"
#include "compute/network/agent/space.h"

enum {
    NETWORK_QUERIES_ASSURED = 4,
    NETWORK_QUERIES_MAX = 64,
    HOST_QUERIES_MAX = 1024,
    STACK_BYTES = 512 * 1024
};
enum { TIMEOUT_S = 3, SHORTAGE_PAUSE_MS = 100 };
enum { HEADER_BYTES = 12, FLAGS_AT = 2, IS_RESPONSE = 0x80, RCODE_AT = 3, RCODE_MASK = 0x0f };
enum { RCODE_SERVFAIL = 2, RCODE_REFUSED = 5 };

struct dns_relay {
    int udp, tcp;
    atomic_uint references, queries;
    atomic_uint preferred; /* The name server that answered last. */
    atomic_bool closed;
};

struct message {
    size_t size;
    uint8_t data[UINT16_MAX];
};

struct query {
    struct dns_relay *relay;
    int connection; /* -1: the question is a datagram from 'sender'. */
    struct sockaddr_in sender;
    struct message question, answer;
};

static atomic_uint host_queries;

static void release(struct dns_relay *relay)
{
    unsigned references = atomic_fetch_sub(&relay->references, 1);

    assert(references > 0);
    if (references > 1)
        return;
    assert(relay->queries == 0); /* Each query holds a reference. */
    if (relay->udp >= 0)
        close(relay->udp);
    if (relay->tcp >= 0)
        close(relay->tcp);
    free(relay);
}

static int start_detached(void *(*run)(void *), void *arg)
{
    pthread_attr_t attr;
    pthread_t thread;

    pthread_attr_init(&attr);
    pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
    pthread_attr_setstacksize(&attr, STACK_BYTES);
    int rc = thread_start(&thread, &attr, run, arg);
    pthread_attr_destroy(&attr);
    return rc;
}

/* --- Sockets. --- */

static void set_timeouts(int fd)
{
    const struct timeval timeout = {.tv_sec = TIMEOUT_S};

    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
}

static int attach_client(int fd, const struct addrinfo *to)
{
    set_timeouts(fd);
    return connect(fd, to->ai_addr, to->ai_addrlen);
}

/* The last queries of a closed relay may still hold the port. */
static int attach_server(int fd, const struct addrinfo *at)
{
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    return bind(fd, at->ai_addr, at->ai_addrlen);
}

/* Returns the socket, or a negative errno. */
static int open_socket(const char *address, const char *port, int type,
                       int (*attach)(int, const struct addrinfo *))
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    struct addrinfo *found;

    if (getaddrinfo(address, port, &hints, &found) != 0)
        return -EINVAL;
    int fd = socket(found->ai_family, type | SOCK_CLOEXEC, 0);
    int rc = fd >= 0 && attach(fd, found) == 0 ? fd : -errno;
    if (rc != fd && fd >= 0)
        close(fd);
    freeaddrinfo(found);
    return rc;
}

static bool send_message(int fd, int type, const struct message *m)
{
    uint16_t length = htons((uint16_t)m->size);

    assert(m->size >= HEADER_BYTES && m->size <= sizeof m->data);
    if (type == SOCK_STREAM && send(fd, &length, sizeof length, MSG_NOSIGNAL | MSG_MORE) != sizeof length)
        return false;
    return send(fd, m->data, m->size, MSG_NOSIGNAL) == (ssize_t)m->size;
}

static bool receive_message(int fd, int type, struct message *m)
{
    uint16_t length = UINT16_MAX;

    if (type == SOCK_STREAM && recv(fd, &length, sizeof length, MSG_WAITALL) != sizeof length)
        return false;
    ssize_t size = recv(fd, m->data, ntohs(length), MSG_WAITALL);
    if (size < HEADER_BYTES)
        return false;
    m->size = (size_t)size;
    return type == SOCK_DGRAM || size == ntohs(length);
}

/* --- One query. --- */

static bool ask_server(struct query *q, const char *server, int type)
{
    int fd = open_socket(server, "53", type, attach_client);

    if (fd < 0)
        return false;
    bool answered = send_message(fd, type, &q->question) && receive_message(fd, type, &q->answer);
    close(fd);
    if (!answered)
        return false;
    int rcode = q->answer.data[RCODE_AT] & RCODE_MASK;
    return rcode != RCODE_SERVFAIL && rcode != RCODE_REFUSED;
}

/* Without an answer the guest gets SERVFAIL, which spares it a time-out. */
static void resolve(struct query *q, int type)
{
    struct resolv_conf conf = resolv_conf_read();
    unsigned first = q->relay->preferred;

    assert(q->question.size >= HEADER_BYTES); /* Shorter ones are dropped on receipt. */
    for (unsigned i = 0; i < conf.count && !q->relay->closed; i++) {
        unsigned server = (first + i) % conf.count;

        if (ask_server(q, conf.servers[server], type)) {
            q->relay->preferred = server;
            return;
        }
    }
    q->answer.size = q->question.size;
    memcpy(q->answer.data, q->question.data, q->question.size);
    q->answer.data[FLAGS_AT] |= IS_RESPONSE;
    q->answer.data[RCODE_AT] = RCODE_SERVFAIL;
}

static void end_query(struct query *q)
{
    assert(q->relay->queries > 0 && host_queries > 0);
    if (q->connection >= 0)
        close(q->connection);
    q->relay->queries--;
    host_queries--;
    free(q);
}

static void answer_connection(struct query *q)
{
    set_timeouts(q->connection);
    while (!q->relay->closed && receive_message(q->connection, SOCK_STREAM, &q->question)) {
        resolve(q, SOCK_STREAM);
        if (!send_message(q->connection, SOCK_STREAM, &q->answer))
            return;
    }
}

static void *run_query(void *arg)
{
    struct query *q = arg;
    struct dns_relay *relay = q->relay;

    if (q->connection >= 0) {
        answer_connection(q);
    } else {
        resolve(q, SOCK_DGRAM);
        sendto(relay->udp, q->answer.data, q->answer.size, MSG_NOSIGNAL, (struct sockaddr *)&q->sender,
               sizeof q->sender);
    }
    end_query(q);
    release(relay);
    return NULL;
}

/* --- Listening. --- */

static bool receive_query(struct query *q, int listener)
{
    if (listener == q->relay->tcp) {
        q->connection = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
        return q->connection >= 0;
    }
    ssize_t size = recvfrom(listener, q->question.data, sizeof q->question.data, 0,
                            (struct sockaddr *)&q->sender, &(socklen_t){sizeof q->sender});
    q->connection = -1;
    q->question.size = (size_t)size;
    return size >= HEADER_BYTES;
}

bool dns_relay_admits(unsigned of_network, unsigned of_host)
{
    return of_network < NETWORK_QUERIES_ASSURED ||
           (of_network < NETWORK_QUERIES_MAX && of_host < HOST_QUERIES_MAX);
}

/* Beyond the limits, queries wait in the socket's buffer. */
static bool start_query(struct dns_relay *relay, int listener)
{
    if (!dns_relay_admits(relay->queries, host_queries))
        return false;
    struct query *q = malloc(sizeof *q);
    if (!q)
        return false;
    q->relay = relay;
    relay->references++;
    relay->queries++;
    host_queries++;
    assert(relay->queries <= NETWORK_QUERIES_MAX); /* Only the listener adds to them. */
    if (receive_query(q, listener) && start_detached(run_query, q) == 0)
        return true;
    end_query(q);
    relay->references--; /* The listener holds another. */
    return false;
}

static void *run_listener(void *arg)
{
    struct dns_relay *relay = arg;

    while (!relay->closed) {
        struct pollfd fds[] = {{.fd = relay->udp, .events = POLLIN}, {.fd = relay->tcp, .events = POLLIN}};
        const nfds_t count = sizeof fds / sizeof fds[0];

        poll(fds, count, -1);
        for (nfds_t i = 0; i < count && !relay->closed; i++)
            if (fds[i].revents && !start_query(relay, fds[i].fd))
                poll(NULL, 0, SHORTAGE_PAUSE_MS);
    }
    release(relay);
    return NULL;
}

static int listen_in(struct dns_relay *relay, const char *space)
{
    int back, rc = space_enter(space, &back);

    if (rc)
        return rc;
    relay->udp = open_socket(DNS_RELAY_ADDRESS, DNS_RELAY_PORT, SOCK_DGRAM | SOCK_NONBLOCK, attach_server);
    relay->tcp = open_socket(DNS_RELAY_ADDRESS, DNS_RELAY_PORT, SOCK_STREAM | SOCK_NONBLOCK, attach_server);
    space_leave(back);
    if (relay->udp < 0)
        return relay->udp;
    if (relay->tcp < 0)
        return relay->tcp;
    return listen(relay->tcp, NETWORK_QUERIES_MAX) == 0 ? 0 : -errno;
}

int dns_relay_open(const char *space, struct dns_relay **ret)
{
    struct dns_relay *relay = malloc(sizeof *relay);

    if (!relay)
        return -ENOMEM;
    *relay = (struct dns_relay){.udp = -1, .tcp = -1, .references = 2}; /* The caller and the listener. */
    int rc = listen_in(relay, space);
    if (rc == 0)
        rc = start_detached(run_listener, relay);
    if (rc) {
        relay->references--;
        release(relay);
        return rc;
    }
    *ret = relay;
    return 0;
}

struct dns_relay *dns_relay_close(struct dns_relay *relay)
{
    if (!relay)
        return NULL;
    assert(!relay->closed);
    relay->closed = true;
    shutdown(relay->tcp, SHUT_RDWR); /* Wakes the listener. */
    release(relay);
    return NULL;
}
