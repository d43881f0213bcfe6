/* See dns_relay.h. A relay is one thread, which waits for all its sockets at once. dnsmasq caches and checks answers. */
#include "compute/network/agent/dns_relay.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/daemon.h"
#include "base/text.h"
#include "base/thread.h"
#include "compute/network/agent/resolv_conf.h"
#include "compute/network/agent/space.h"

enum {
    NETWORK_QUERIES_ASSURED = 32,
    HOST_QUERIES_MAX = 8192,
    BATCH = 8, /* New queries between two looks at the answers. */
    SOCKET_BUFFER_BYTES = 1024 * 1024
};
enum {
    TIMEOUT_MS = 3000,
    PROBE_MS = 500,      /* A silent server that has not answered the probe by then is down. */
    HEAD_START_MS = 200, /* Of a server that is down, before the next one is asked. */
    SHORTAGE_PAUSE_MS = 100
};
enum {
    LENGTH_BYTES = 2,
    HEADER_BYTES = 12,
    FLAGS_AT = 2,
    IS_RESPONSE = 0x80,
    RCODE_AT = 3,
    RCODE_MASK = 0x0f
};
enum { RCODE_SERVFAIL = 2, RCODE_NOTIMP = 4, RCODE_REFUSED = 5 };
enum { POLL_UDP, POLL_TCP, POLL_PROBES, POLL_QUERIES = POLL_PROBES + RESOLV_SERVERS_MAX };

/* What the relay has seen of a name server. Times are those of daemon_now_ms(). */
struct name_server {
    int64_t heard_ms, probed_ms;
    int64_t silent_ms; /* When it first left a query unanswered, with no answer since. 0: it answers. */
    int probe;         /* A socket, or -1. */
};

struct query {
    int connection; /* -1: the question is a datagram from 'sender'. */
    struct sockaddr_in sender;
    int upstream;    /* The socket to the server. -1: the question is still coming in. */
    unsigned server; /* Its place in resolv.conf. */
    bool sent;
    uint64_t number; /* In the order of arrival. */
    int64_t asked_ms;
    struct text question, answer; /* Over TCP, each begins with its length. */
};

struct dns_relay {
    int udp, tcp;
    pthread_t thread;
    struct resolv_conf conf;
    struct name_server servers[RESOLV_SERVERS_MAX];
    uint64_t arrivals;
    unsigned count;
    struct query queries[DNS_RELAY_QUERIES_MAX];
    struct pollfd polled[POLL_QUERIES + DNS_RELAY_QUERIES_MAX];
    uint8_t buffer[UINT16_MAX];
};

static atomic_uint host_queries;

/* --- Sockets. --- */

static void close_socket(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

/* Returns the socket, whose connection may be in progress, or -1. */
static int connect_to(const char *server, int type)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    struct addrinfo *found;

    if (getaddrinfo(server, "53", &hints, &found) != 0)
        return -1;
    int fd = socket(found->ai_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, found->ai_addr, found->ai_addrlen) != 0 && errno != EINPROGRESS)
        close_socket(&fd);
    freeaddrinfo(found);
    return fd;
}

static int listen_at(struct ip address, int type, int *ret_fd)
{
    const struct sockaddr_in at = {.sin_family = AF_INET,
                                   .sin_port = htons(DNS_RELAY_PORT),
                                   .sin_addr = {htonl((uint32_t)address.number)}};
    int fd = *ret_fd = socket(AF_INET, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return -errno;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    /* For a burst of datagrams, and for the longest answer in one write. */
    setsockopt(fd, SOL_SOCKET, type == SOCK_DGRAM ? SO_RCVBUFFORCE : SO_SNDBUFFORCE,
               &(int){SOCKET_BUFFER_BYTES}, sizeof(int));
    if (bind(fd, (const struct sockaddr *)&at, sizeof at) != 0)
        return -errno;
    return type == SOCK_DGRAM || listen(fd, DNS_RELAY_QUERIES_MAX) == 0 ? 0 : -errno;
}

/* --- Name servers. Silence alone does not tell a dead server from a dead zone, so a probe decides. --- */

static void note_answer(struct name_server *server)
{
    close_socket(&server->probe);
    server->heard_ms = daemon_now_ms();
    server->silent_ms = 0;
}

/* A server answers for "localhost" without asking others (RFC 6761), and a refusal will do as well. */
static void note_silence(struct dns_relay *relay, const struct query *q)
{
    static const char probe[] = "rs\1\0\0\1\0\0\0\0\0\0\11localhost\0\0\1\0\1";
    struct name_server *server = &relay->servers[q->server];
    int64_t now = daemon_now_ms();

    if (q->upstream < 0 || q->server + 1 >= relay->conf.count || server->heard_ms > q->asked_ms)
        return;
    if (server->silent_ms && now - server->probed_ms < TIMEOUT_MS)
        return;
    if (!server->silent_ms)
        server->silent_ms = now;
    server->probed_ms = now;
    close_socket(&server->probe);
    server->probe = connect_to(relay->conf.servers[q->server], SOCK_DGRAM);
    if (server->probe >= 0)
        send(server->probe, probe, sizeof probe - 1, 0);
}

static void read_probe(struct dns_relay *relay, struct name_server *server)
{
    if (recv(server->probe, relay->buffer, sizeof relay->buffer, 0) >= 0)
        note_answer(server);
    else if (errno != EAGAIN)
        close_socket(&server->probe);
}

static void follow_conf(struct dns_relay *relay)
{
    struct resolv_conf conf = resolv_conf_read();

    for (unsigned i = 0; i < RESOLV_SERVERS_MAX; i++)
        if (strcmp(conf.servers[i], relay->conf.servers[i]) != 0)
            note_answer(&relay->servers[i]); /* A new server starts without a past. */
    relay->conf = conf;
}

/* A server that is down is still asked first, so the order holds from the moment that it is back. */
static int64_t deadline_of(const struct dns_relay *relay, const struct query *q)
{
    int64_t silent_ms = relay->servers[q->server].silent_ms, full = q->asked_ms + TIMEOUT_MS;

    if (q->upstream < 0 || !silent_ms || q->server + 1 >= relay->conf.count)
        return full;
    return MIN(full, MAX(q->asked_ms + HEAD_START_MS, silent_ms + PROBE_MS));
}

/* --- One query. A function that ends it moves the last query into its place. --- */

static size_t header_at(const struct query *q)
{
    return q->connection >= 0 ? LENGTH_BYTES : 0;
}

static uint8_t *header_of(const struct query *q, const struct text *message)
{
    assert(message->size >= header_at(q) + HEADER_BYTES);
    return (uint8_t *)message->data + header_at(q);
}

/* -EAGAIN: the message is not complete yet. */
static int receive(struct dns_relay *relay, const struct query *q, int fd, struct text *message)
{
    ssize_t size = recv(fd, relay->buffer, sizeof relay->buffer, 0);

    if (size <= 0)
        return size < 0 && errno == EAGAIN ? -EAGAIN : -EPIPE;
    text_add(message, slice_of(relay->buffer, (size_t)size));
    if (message->failed)
        return -ENOMEM;
    if (q->connection >= 0 &&
        (message->size < LENGTH_BYTES || message->size - LENGTH_BYTES < get_u16be(message->data)))
        return -EAGAIN;
    return message->size >= header_at(q) + HEADER_BYTES ? 0 : -EPROTO;
}

static void end_query(struct dns_relay *relay, struct query *q)
{
    assert(relay->count > 0 && host_queries > 0);
    close_socket(&q->connection);
    close_socket(&q->upstream);
    text_done(&q->question);
    text_done(&q->answer);
    *q = relay->queries[--relay->count];
    host_queries--;
}

/* dnsmasq connects again for its next question. */
static void reply(struct dns_relay *relay, struct query *q, const struct text *message)
{
    if (q->connection >= 0)
        send(q->connection, message->data, message->size, MSG_NOSIGNAL);
    else
        sendto(relay->udp, message->data, message->size, 0, (struct sockaddr *)&q->sender, sizeof q->sender);
    end_query(relay, q);
}

/* SERVFAIL spares the guest a time-out. */
static void reply_failure(struct dns_relay *relay, struct query *q)
{
    uint8_t *header = header_of(q, &q->question);

    header[FLAGS_AT] |= IS_RESPONSE;
    header[RCODE_AT] = RCODE_SERVFAIL;
    reply(relay, q, &q->question);
}

static void ask_from(struct dns_relay *relay, struct query *q, unsigned first)
{
    close_socket(&q->upstream);
    text_done(&q->answer);
    q->answer = (struct text){.limit = q->question.limit};
    q->sent = false;
    q->asked_ms = daemon_now_ms();
    for (q->server = first; q->server < relay->conf.count; q->server++) {
        q->upstream =
            connect_to(relay->conf.servers[q->server], q->connection >= 0 ? SOCK_STREAM : SOCK_DGRAM);
        if (q->upstream >= 0)
            return;
    }
    reply_failure(relay, q);
}

static void read_question(struct dns_relay *relay, struct query *q)
{
    int rc = receive(relay, q, q->connection, &q->question);

    if (rc == 0)
        ask_from(relay, q, 0);
    else if (rc != -EAGAIN)
        end_query(relay, q);
}

static void send_question(struct dns_relay *relay, struct query *q)
{
    q->sent =
        send(q->upstream, q->question.data, q->question.size, MSG_NOSIGNAL) == (ssize_t)q->question.size;
    if (!q->sent)
        ask_from(relay, q, q->server + 1);
}

/* NXDOMAIN is final. So is a truncated answer, after which the guest asks over TCP. */
static void read_answer(struct dns_relay *relay, struct query *q)
{
    int rc = receive(relay, q, q->upstream, &q->answer);

    if (rc == -EAGAIN)
        return;
    if (rc != 0) {
        ask_from(relay, q, q->server + 1);
        return;
    }
    const uint8_t *header = header_of(q, &q->answer);
    if (get_u16be(header) != get_u16be(header_of(q, &q->question)) || !(header[FLAGS_AT] & IS_RESPONSE)) {
        q->answer.size = 0;
        return;
    }
    note_answer(&relay->servers[q->server]);
    int rcode = header[RCODE_AT] & RCODE_MASK;
    if (rcode == RCODE_SERVFAIL || rcode == RCODE_NOTIMP || rcode == RCODE_REFUSED)
        ask_from(relay, q, q->server + 1);
    else
        reply(relay, q, &q->answer);
}

/* Leaves the query's server, and with 'all' those after it too. */
static void give_up(struct dns_relay *relay, struct query *q, bool all)
{
    note_silence(relay, q);
    if (q->upstream < 0)
        end_query(relay, q);
    else
        ask_from(relay, q, all ? relay->conf.count : q->server + 1);
}

static void advance(struct dns_relay *relay, struct query *q)
{
    if (q->upstream < 0)
        read_question(relay, q);
    else if (!q->sent)
        send_question(relay, q);
    else
        read_answer(relay, q);
}

/* --- Listening. --- */

bool dns_relay_admits(unsigned of_network, unsigned of_host)
{
    return of_network < NETWORK_QUERIES_ASSURED ||
           (of_network < DNS_RELAY_QUERIES_MAX && of_host < HOST_QUERIES_MAX);
}

/* Without room, the oldest query fails. Names that nobody answers thus push out only each other. */
static struct query *add_query(struct dns_relay *relay, int connection)
{
    if (!dns_relay_admits(relay->count, host_queries)) {
        struct query *oldest = relay->queries;

        for (struct query *q = oldest; q < relay->queries + relay->count; q++)
            if (q->number < oldest->number)
                oldest = q;
        give_up(relay, oldest, true);
    }
    assert(relay->count < DNS_RELAY_QUERIES_MAX);
    host_queries++;
    relay->queries[relay->count] = (struct query){.connection = connection,
                                                  .upstream = -1,
                                                  .number = relay->arrivals++,
                                                  .asked_ms = daemon_now_ms(),
                                                  .question = {.limit = LENGTH_BYTES + UINT16_MAX}};
    return &relay->queries[relay->count++];
}

static void take_datagram(struct dns_relay *relay)
{
    struct sockaddr_in sender;
    ssize_t size = recvfrom(relay->udp, relay->buffer, sizeof relay->buffer, 0, (struct sockaddr *)&sender,
                            &(socklen_t){sizeof sender});

    if (size < HEADER_BYTES || (relay->buffer[FLAGS_AT] & IS_RESPONSE))
        return;
    struct query *q = add_query(relay, -1);
    q->sender = sender;
    text_add(&q->question, slice_of(relay->buffer, (size_t)size));
    if (q->question.failed)
        end_query(relay, q);
    else
        ask_from(relay, q, 0);
}

static void take_connection(struct dns_relay *relay)
{
    int fd = accept4(relay->tcp, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

    if (fd >= 0)
        add_query(relay, fd);
    else if (errno != EAGAIN && errno != ECONNABORTED)
        poll(NULL, 0, SHORTAGE_PAUSE_MS);
}

/* False: the relay is being closed. */
static bool await_events(struct dns_relay *relay)
{
    struct pollfd *polled = relay->polled;
    int64_t deadline = INT64_MAX;

    polled[POLL_UDP] = (struct pollfd){.fd = relay->udp, .events = POLLIN};
    polled[POLL_TCP] = (struct pollfd){.fd = relay->tcp, .events = POLLIN};
    for (unsigned i = 0; i < RESOLV_SERVERS_MAX; i++)
        polled[POLL_PROBES + i] = (struct pollfd){.fd = relay->servers[i].probe, .events = POLLIN};
    for (unsigned i = 0; i < relay->count; i++) {
        const struct query *q = &relay->queries[i];

        if (q->upstream < 0)
            polled[POLL_QUERIES + i] = (struct pollfd){.fd = q->connection, .events = POLLIN};
        else
            polled[POLL_QUERIES + i] =
                (struct pollfd){.fd = q->upstream, .events = q->sent ? POLLIN : POLLOUT};
        deadline = MIN(deadline, deadline_of(relay, q));
    }
    int64_t wait_ms = deadline - daemon_now_ms();
    if (poll(polled, POLL_QUERIES + relay->count, relay->count ? (int)MAX(wait_ms, 0) : -1) < 0)
        poll(NULL, 0, SHORTAGE_PAUSE_MS);
    return !(polled[POLL_TCP].revents & POLLHUP);
}

static void *run_relay(void *arg)
{
    struct dns_relay *relay = arg;
    const struct pollfd *polled = relay->polled;

    while (await_events(relay)) {
        int64_t now = daemon_now_ms();

        for (unsigned i = 0; i < RESOLV_SERVERS_MAX; i++)
            if (polled[POLL_PROBES + i].revents)
                read_probe(relay, &relay->servers[i]);
        for (unsigned i = relay->count; i-- > 0;)
            if (polled[POLL_QUERIES + i].revents)
                advance(relay, &relay->queries[i]);
        for (unsigned i = relay->count; i-- > 0;)
            if (now >= deadline_of(relay, &relay->queries[i]))
                give_up(relay, &relay->queries[i], false);
        if (polled[POLL_UDP].revents || polled[POLL_TCP].revents)
            follow_conf(relay);
        if (polled[POLL_TCP].revents)
            take_connection(relay);
        for (unsigned i = 0; i < BATCH && polled[POLL_UDP].revents; i++)
            take_datagram(relay);
    }
    return NULL;
}

static void free_relay(struct dns_relay *relay)
{
    while (relay->count)
        end_query(relay, relay->queries);
    for (unsigned i = 0; i < RESOLV_SERVERS_MAX; i++)
        close_socket(&relay->servers[i].probe);
    close_socket(&relay->udp);
    close_socket(&relay->tcp);
    free(relay);
}

static int listen_in(struct dns_relay *relay, const char *space, struct ip address)
{
    int back, rc = space_enter(space, &back);

    if (rc)
        return rc;
    rc = listen_at(address, SOCK_DGRAM, &relay->udp);
    if (rc == 0)
        rc = listen_at(address, SOCK_STREAM, &relay->tcp);
    space_leave(back);
    return rc;
}

int dns_relay_open(const char *space, struct ip address, struct dns_relay **ret)
{
    struct dns_relay *relay = calloc(1, sizeof *relay);

    assert(address.version == 4);
    if (!relay)
        return -ENOMEM;
    relay->udp = relay->tcp = -1;
    for (unsigned i = 0; i < RESOLV_SERVERS_MAX; i++)
        relay->servers[i].probe = -1;
    int rc = listen_in(relay, space, address);
    if (rc == 0)
        rc = thread_start(&relay->thread, NULL, run_relay, relay);
    if (rc) {
        free_relay(relay);
        return rc;
    }
    *ret = relay;
    return 0;
}

struct dns_relay *dns_relay_close(struct dns_relay *relay)
{
    if (!relay)
        return NULL;
    shutdown(relay->tcp, SHUT_RDWR); /* Ends the thread. */
    pthread_join(relay->thread, NULL);
    free_relay(relay);
    return NULL;
}
