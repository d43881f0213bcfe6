/* Relays of two networks and a name server, all in namespaces of this process. Needs root. */
#include "compute/network/agent/dns_relay.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

#include "compute/network/agent/space.h"
#include "tests/lib/test.h"

enum { NETWORK_QUERIES_MAX = 64, FLOOD = 2 * NETWORK_QUERIES_MAX, QUIET_ID = 255 };
enum { HEADER_BYTES = 12, FLAGS_AT = 2, IS_RESPONSE = 0x80, RCODE_AT = 3, PATIENCE_MS = 20000 };

struct datagram {
    uint8_t data[HEADER_BYTES]; /* The first byte tells the queries apart. */
    struct sockaddr_in sender;
};

static struct sockaddr_in loopback(long port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

/* The loopback of a new namespace is down. */
static int loopback_socket(void)
{
    struct ifreq up = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    assert_int_equal(ioctl(fd, SIOCSIFFLAGS, &up), 0);
    return fd;
}

/* Returns the socket of the host's name server. Without a resolv.conf, that server is on the loopback. */
static int enter_own_host(void)
{
    const struct sockaddr_in at = loopback(53);

    assert_int_equal(unshare(CLONE_NEWNET | CLONE_NEWNS), 0);
    assert_int_equal(mount("", "/", "none", MS_PRIVATE | MS_REC, NULL), 0);
    assert_int_equal(mount("none", "/run", "tmpfs", 0, NULL), 0);
    if (access("/etc/resolv.conf", F_OK) == 0)
        assert_int_equal(mount("/dev/null", "/etc/resolv.conf", "none", MS_BIND, NULL), 0);
    int fd = loopback_socket();
    assert_int_equal(bind(fd, (const struct sockaddr *)&at, sizeof at), 0);
    return fd;
}

/* Returns a socket that stands for the network's dnsmasq. */
static int open_network(const char *name, struct dns_relay **ret_relay)
{
    const struct sockaddr_in to = loopback(strtol(DNS_RELAY_PORT, NULL, 10));
    int back;

    assert_int_equal(space_make(name), 0);
    assert_int_equal(space_enter(name, &back), 0);
    int fd = loopback_socket();
    space_leave(back);
    assert_int_equal(dns_relay_open(name, ret_relay), 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof to), 0);
    return fd;
}

static void ask(int fd, int id)
{
    const uint8_t query[HEADER_BYTES] = {(uint8_t)id};

    assert_int_equal(send(fd, query, sizeof query, 0), sizeof query);
}

static bool is_readable(int fd, int wait_ms)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, wait_ms) == 1;
}

static struct datagram receive(int fd)
{
    struct datagram d = {0};
    socklen_t size = sizeof d.sender;

    assert_true(is_readable(fd, PATIENCE_MS));
    assert_int_equal(recvfrom(fd, d.data, sizeof d.data, 0, (struct sockaddr *)&d.sender, &size),
                     sizeof d.data);
    return d;
}

static void answer(int server, struct datagram d)
{
    d.data[FLAGS_AT] |= IS_RESPONSE;
    assert_int_equal(sendto(server, d.data, sizeof d.data, 0, (struct sockaddr *)&d.sender, sizeof d.sender),
                     sizeof d.data);
}

static void flood__is_bounded_and_holds_up_no_other_network(void **state)
{
    struct dns_relay *loud_relay, *quiet_relay;
    struct datagram held[NETWORK_QUERIES_MAX];
    bool answered[UINT8_MAX + 1] = {0};

    (void)state;
    int server = enter_own_host();
    int loud = open_network("loud", &loud_relay), quiet = open_network("quiet", &quiet_relay);
    for (int id = 0; id < FLOOD; id++)
        ask(loud, id);
    for (int i = 0; i < NETWORK_QUERIES_MAX; i++)
        held[i] = receive(server);

    /* The other network's query passes the rest of the flood, while none of the flood has ended. */
    ask(quiet, QUIET_ID);
    struct datagram query = receive(server);
    assert_int_equal(query.data[0], QUIET_ID);
    answer(server, query);
    struct datagram reply = receive(quiet);
    assert_int_equal(reply.data[0], QUIET_ID);
    assert_int_equal(reply.data[RCODE_AT], 0);
    assert_false(is_readable(loud, 0));
    assert_false(is_readable(server, 0));

    /* Each answer frees a place for a query that has waited. */
    for (int i = 0; i < FLOOD; i++) {
        answer(server, i < NETWORK_QUERIES_MAX ? held[i] : receive(server));
        reply = receive(loud);
        assert_false(answered[reply.data[0]]);
        answered[reply.data[0]] = true;
    }
    dns_relay_close(loud_relay);
    dns_relay_close(quiet_relay);
    close(loud);
    close(quiet);
    close(server);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(flood__is_bounded_and_holds_up_no_other_network)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
