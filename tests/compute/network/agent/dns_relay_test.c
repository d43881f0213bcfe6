/* Relays of two networks and two name servers, all in namespaces of this process. Needs root. */
#include "compute/network/agent/dns_relay.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/daemon.h"
#include "compute/network/agent/space.h"
#include "tests/lib/test.h"

enum { HEADER_BYTES = 12, FLAGS_AT = 2, IS_RESPONSE = 0x80, TRUNCATED = 2, RCODE_AT = 3 };
enum { NOERROR = 0, SERVFAIL = 2, NXDOMAIN = 3, NOTIMP = 4, REFUSED = 5 };
enum { PATIENCE_MS = 20000, TIMEOUT_MS = 3000, SLOW_MS = 800 };

#define OFFICE "127.0.0.2"
#define PUBLIC "127.0.0.3"
#define BOTH "nameserver " OFFICE "\nnameserver " PUBLIC "\n"

struct datagram {
    uint8_t data[64];
    ssize_t size;
    struct sockaddr_in sender;
};

static int office, public; /* The name servers. */
static int guest;          /* Stands for the network's dnsmasq. */
static struct dns_relay *relay;

static struct sockaddr_in address_of(const char *ip, int port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {inet_addr(ip)}};
}

/* The loopback of a new namespace is down. */
static int loopback_socket(int type)
{
    struct ifreq up = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0);

    assert_int_equal(ioctl(fd, SIOCSIFFLAGS, &up), 0);
    return fd;
}

static int open_server(const char *ip, int type)
{
    const struct sockaddr_in at = address_of(ip, 53);
    int fd = loopback_socket(type);

    assert_int_equal(bind(fd, (const struct sockaddr *)&at, sizeof at), 0);
    assert_true(type == SOCK_DGRAM || listen(fd, 1) == 0);
    return fd;
}

static void write_conf(const char *text)
{
    FILE *file = fopen("/etc/resolv.conf", "we");

    assert_non_null(file);
    fputs(text, file);
    assert_int_equal(fclose(file), 0);
}

static int open_client(const char *space, int type)
{
    const struct sockaddr_in to = address_of(DNS_RELAY_LOOPBACK, DNS_RELAY_PORT);
    int back;

    assert_int_equal(space_enter(space, &back), 0);
    int fd = loopback_socket(type);
    space_leave(back);
    assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof to), 0);
    return fd;
}

static int open_network(const char *name, struct dns_relay **ret_relay)
{
    struct ip at;

    assert_true(ip_parse(DNS_RELAY_LOOPBACK, &at));
    assert_int_equal(space_make(name), 0);
    int fd = open_client(name, SOCK_DGRAM);
    assert_int_equal(dns_relay_open(name, at, ret_relay), 0);
    return fd;
}

static int set_up(void **state)
{
    (void)state;
    assert_int_equal(unshare(CLONE_NEWNET | CLONE_NEWNS), 0);
    assert_int_equal(mount("", "/", "none", MS_PRIVATE | MS_REC, NULL), 0);
    assert_int_equal(mount("none", "/run", "tmpfs", 0, NULL), 0);
    assert_int_equal(mount("none", "/etc", "tmpfs", 0, NULL), 0);
    write_conf(BOTH);
    office = open_server(OFFICE, SOCK_DGRAM);
    public = open_server(PUBLIC, SOCK_DGRAM);
    guest = open_network("net", &relay);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    dns_relay_close(relay);
    close(guest);
    close(office);
    close(public);
    return umount("/etc");
}

static void ask(int fd, int id)
{
    uint8_t query[HEADER_BYTES] = {0};

    put_u16be(query, (uint16_t)id);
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
    d.size = recvfrom(fd, d.data, sizeof d.data, 0, (struct sockaddr *)&d.sender, &size);
    assert_true(d.size >= HEADER_BYTES);
    return d;
}

/* Passes over probes and earlier queries. */
static struct datagram receive_id(int fd, int id)
{
    struct datagram d = receive(fd);

    while (get_u16be(d.data) != id)
        d = receive(fd);
    return d;
}

static void answer(int server, struct datagram d, uint8_t rcode)
{
    d.data[FLAGS_AT] |= IS_RESPONSE;
    d.data[RCODE_AT] = rcode;
    assert_int_equal(sendto(server, d.data, (size_t)d.size, 0, (struct sockaddr *)&d.sender, sizeof d.sender),
                     d.size);
}

static void expect(int fd, int id, int rcode)
{
    struct datagram d = receive(fd);

    assert_int_equal(get_u16be(d.data), id);
    assert_int_equal(d.data[RCODE_AT], rcode);
}

static void order__holds_after_each_failure(void **state)
{
    static const uint8_t failures[] = {SERVFAIL, NOTIMP, REFUSED};

    (void)state;
    for (size_t i = 0; i < sizeof failures; i++) {
        ask(guest, 1);
        answer(office, receive(office), failures[i]);
        answer(public, receive(public), NOERROR);
        expect(guest, 1, NOERROR);
        ask(guest, 2);
        answer(office, receive(office), NXDOMAIN);
        expect(guest, 2, NXDOMAIN);
    }
    ask(guest, 3);
    struct datagram query = receive(office), stray = query;
    stray.data[0] = 9;
    answer(office, stray, NXDOMAIN);
    query.data[FLAGS_AT] = TRUNCATED;
    answer(office, query, NOERROR);
    assert_int_equal(receive(guest).data[FLAGS_AT], IS_RESPONSE | TRUNCATED);
    assert_false(is_readable(public, 0));
    ask(guest, 4);
    answer(office, receive(office), REFUSED);
    answer(public, receive(public), REFUSED);
    expect(guest, 4, SERVFAIL);
}

static void conf__applies_to_the_next_query(void **state)
{
    (void)state;
    write_conf("nameserver ::1\r\nnameserver 127.0.0.4\nnameserver " PUBLIC "\nnameserver " OFFICE "\n");
    int64_t began = daemon_now_ms();
    ask(guest, 1);
    answer(public, receive(public), NOERROR);
    expect(guest, 1, NOERROR);
    assert_in_range(daemon_now_ms() - began, 0, TIMEOUT_MS - 1); /* Closed ports cost no time-out. */
    assert_false(is_readable(office, 0));
}

static void silence__shortens_the_wait_only_while_the_server_is_dead(void **state)
{
    (void)state;
    for (int id = 1; id <= 3; id++) {
        int64_t began = daemon_now_ms();

        ask(guest, id);
        answer(public, receive(public), NOERROR);
        expect(guest, id, NOERROR);
        assert_int_equal(daemon_now_ms() - began >= TIMEOUT_MS, id == 1);
    }
    /* The server was alive, and only these names were dead. Its slow answer then counts. */
    receive_id(office, 1);
    struct datagram probe = receive(office);
    assert_string_equal((char *)probe.data + HEADER_BYTES, "\11localhost");
    answer(office, probe, REFUSED);
    ask(guest, 4);
    struct datagram query = receive_id(office, 4);
    assert_false(is_readable(public, SLOW_MS));
    answer(office, query, NOERROR);
    expect(guest, 4, NOERROR);
}

/* Takes a question, and answers with a message of the greatest length. */
static void answer_stream(int listener, uint8_t rcode)
{
    static uint8_t message[2 + UINT16_MAX];

    assert_true(is_readable(listener, PATIENCE_MS));
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    assert_int_equal(recv(fd, message, 2 + HEADER_BYTES, MSG_WAITALL), 2 + HEADER_BYTES);
    put_u16be(message, UINT16_MAX);
    message[2 + FLAGS_AT] = IS_RESPONSE;
    message[2 + RCODE_AT] = rcode;
    assert_int_equal(send(fd, message, sizeof message, 0), sizeof message);
    close(fd);
    close(listener);
}

static void tcp__has_the_same_order(void **state)
{
    static uint8_t message[2 + UINT16_MAX];
    int first = open_server(OFFICE, SOCK_STREAM), second = open_server(PUBLIC, SOCK_STREAM);
    int idle = open_client("net", SOCK_STREAM), client = open_client("net", SOCK_STREAM);

    (void)state;
    assert_int_equal(send(client, (uint8_t[]){0, HEADER_BYTES}, 2, 0), 2);
    ask(client, 7);
    answer_stream(first, SERVFAIL);
    answer_stream(second, NXDOMAIN);
    assert_int_equal(recv(client, message, sizeof message, MSG_WAITALL), sizeof message);
    assert_int_equal(get_u16be(message + 2), 7);
    assert_int_equal(message[2 + RCODE_AT], NXDOMAIN);
    close(client);
    close(idle);
}

static void flood__is_bounded_and_holds_up_no_other_name(void **state)
{
    enum { GOOD = 60000 };
    struct dns_relay *quiet_relay;
    int quiet = open_network("quiet", &quiet_relay);

    (void)state;
    write_conf("nameserver " OFFICE "\n");
    ask(quiet, GOOD);
    struct datagram of_quiet = receive(office);
    for (int id = 0; id < 2 * DNS_RELAY_QUERIES_MAX; id++) {
        ask(guest, id);
        receive_id(office, id);
        if (id >= DNS_RELAY_QUERIES_MAX) { /* The oldest has made room. */
            assert_true(is_readable(guest, 0));
            expect(guest, id - DNS_RELAY_QUERIES_MAX, SERVFAIL);
        }
    }
    answer(office, of_quiet, NOERROR);
    expect(quiet, GOOD, NOERROR);
    ask(guest, GOOD);
    answer(office, receive(office), NOERROR);
    assert_int_equal(receive_id(guest, GOOD).data[RCODE_AT], NOERROR);
    dns_relay_close(quiet_relay);
    close(quiet);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(order__holds_after_each_failure), TEST(conf__applies_to_the_next_query),
        TEST(silence__shortens_the_wait_only_while_the_server_is_dead), TEST(tcp__has_the_same_order),
        TEST(flood__is_bounded_and_holds_up_no_other_name)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
