/* tests/proxy/block/nbd/relay_test.c - the relay, on a thread, between a client and a server that the test plays.
 * The server's handshake is the sample in tests/compat, which ends with the epoch 0xff. */
#include "tests/lib/test.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/conn_pass.h"
#include "base/env_kernel.h"
#include "base/log.h"
#include "proxy/block/disk/disk.h"
#include "proxy/block/nbd/relay.h"
#include "proxy/block/nbd/wire.h"

enum { WELCOME_BYTES = 36, SAMPLE_EPOCH = 0xff, REQUEST_BYTES = 28, EXPORT_BYTES = 10, PATIENCE_S = 60 };
enum { CROWD = NBD_RELAYED_LARGE_BYTES / DISK_REQUEST_MAX + 1 };

static const uint8_t export_name[] = "\0\0\0\3IHAVEOPT\0\0\0\1\0\0\0\1d";
static const uint8_t flush[REQUEST_BYTES] = {0x25, 0x60, 0x95, 0x13, 0, 0, 0, NBD_CMD_FLUSH, [15] = 7};

static struct {
    char directory[32], address[64];
    struct nbd_relay_options options;
    struct nbd_hello hello;
    uint8_t welcome[WELCOME_BYTES];
    int channel[2], pair[2], twin[2], crowd[CROWD][2], listener, client, server;
    pthread_t thread;
} t;

static void read_sample(const char *path, void *to, size_t size)
{
    int fd = open(path, O_RDONLY);

    assert_int_equal(read(fd, to, size), size);
    close(fd);
}

static int patient(int fd)
{
    struct timeval limit = {.tv_sec = PATIENCE_S};

    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit), 0);
    return fd;
}

static void say(int fd, const void *bytes, size_t size)
{
    assert_int_equal(write(fd, bytes, size), size);
}

static void expect(int fd, const void *bytes, size_t size)
{
    uint8_t got[sizeof(struct nbd_hello)];

    assert_int_equal(recv(fd, got, size, MSG_WAITALL), size);
    if (bytes)
        assert_memory_equal(got, bytes, size);
}

static void expect_end(int fd)
{
    char byte;

    assert_int_equal(read(fd, &byte, 1), 0);
}

WAITS static void relay(struct env *env, void *unused)
{
    struct conn *channel, *client, *twin;

    (void)unused;
    if (conn_adopt(env, t.channel[0], &channel) || conn_adopt(env, t.pair[0], &client) ||
        conn_pass(t.channel[1], client, &t.hello, sizeof t.hello))
        abort();
    conn_free(client);
    if (conn_adopt(env, t.twin[0], &twin) || conn_pass(t.channel[1], twin, &t.hello, sizeof t.hello))
        abort();
    conn_free(twin);
    for (int i = 0; i < CROWD; i++) {
        if (conn_adopt(env, t.crowd[i][0], &client) ||
            conn_pass(t.channel[1], client, &t.hello, sizeof t.hello))
            abort();
        conn_free(client);
    }
    close(t.channel[1]);
    nbd_relay_run(env, channel, &t.options);
    conn_free(channel);
}

static void *run_relay(void *unused)
{
    struct kernel_options kernel = {.cpu_threads = 1, .io_threads = 1, .no_uring = true};

    if (kernel_main(&kernel, relay, unused))
        abort();
    return NULL;
}

static void welcome(void)
{
    t.server = patient(accept(t.listener, NULL, NULL));
    expect(t.server, NULL, sizeof t.hello);
    say(t.server, t.welcome, NBD_GREETING_BYTES);
    expect(t.server, export_name, sizeof export_name - 1);
    say(t.server, t.welcome + NBD_GREETING_BYTES, WELCOME_BYTES - NBD_GREETING_BYTES);
}

static void welcome_again(uint64_t epoch)
{
    close(t.server);
    put_u64be(t.welcome + WELCOME_BYTES - sizeof epoch, epoch);
    welcome();
}

/* Up to a request that the server has read. */
static void begin(uint32_t silence_ms)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};

    memset(&t, 0, sizeof t);
    read_sample("tests/compat/nbd-relay-hello", &t.hello, sizeof t.hello);
    t.hello.flags &= ~NBD_HELLO_RESUMED;
    read_sample("tests/compat/nbd-relay-welcome", t.welcome, sizeof t.welcome);
    assert_non_null(mkdtemp(strcpy(t.directory, "/tmp/relay-XXXXXX")));
    snprintf(at.sun_path, sizeof at.sun_path, "%s/back", t.directory);
    snprintf(t.address, sizeof t.address, "unix:%s/back", t.directory);
    t.options =
        (struct nbd_relay_options){.server = t.address, .directory = t.directory, .silence_ms = silence_ms};
    t.listener = patient(socket(AF_UNIX, SOCK_STREAM, 0));
    assert_int_equal(bind(t.listener, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(t.listener, 1), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, t.channel), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, t.pair), 0);
    assert_int_equal(fcntl(t.pair[0], F_SETFL, O_NONBLOCK), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, t.twin),
                     0); /* A second client, which most cases leave silent. */
    assert_int_equal(fcntl(t.twin[0], F_SETFL, O_NONBLOCK), 0);
    for (int i = 0; i < CROWD; i++) {
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, t.crowd[i]), 0);
        assert_int_equal(fcntl(t.crowd[i][0], F_SETFL, O_NONBLOCK), 0);
    }
    t.client = patient(t.pair[1]);
    assert_int_equal(pthread_create(&t.thread, NULL, run_relay, NULL), 0);
    expect(t.client, NULL, NBD_GREETING_BYTES);
    say(t.client, export_name, sizeof export_name - 1);
    welcome();
    expect(t.client, t.welcome + NBD_GREETING_BYTES, EXPORT_BYTES);
    struct pollfd idle = {.fd = t.client, .events = POLLIN}; /* It has no deadline. */
    assert_int_equal(poll(&idle, 1, 3 * (int)silence_ms), 0);
    say(t.client, flush, sizeof flush);
    expect(t.server, flush, sizeof flush);
}

static void end(void)
{
    close(t.client);
    close(t.twin[1]);
    for (int i = 0; i < CROWD; i++)
        close(t.crowd[i][1]);
    pthread_join(t.thread, NULL);
    close(t.server);
    close(t.listener);
    unlink(t.address + strlen("unix:"));
    rmdir(t.directory);
}

static void relay__repeats_a_request_only_in_the_next_epoch(void **state)
{
    (void)state;
    begin(0);
    welcome_again(SAMPLE_EPOCH + 1);
    expect(t.server, flush, sizeof flush);
    welcome_again(SAMPLE_EPOCH + 3);
    expect_end(t.server);
    expect_end(t.client);
    end();
}

static void relay__keeps_a_connection_that_missed_the_epochs_of_its_twin(void **state)
{
    (void)state;
    begin(0);
    int first = t.server, twin = patient(t.twin[1]);
    expect(twin, NULL, NBD_GREETING_BYTES);
    say(twin, export_name, sizeof export_name - 1);
    welcome();
    expect(twin, NULL, EXPORT_BYTES);
    say(twin, flush, sizeof flush);
    expect(t.server, flush, sizeof flush);
    int second = t.server;

    t.server = first;
    for (uint64_t epoch = SAMPLE_EPOCH + 1; epoch <= SAMPLE_EPOCH + 2; epoch++) {
        welcome_again(epoch);
        expect(t.server, flush, sizeof flush);
    }
    first = t.server;
    t.server = second;
    welcome_again(SAMPLE_EPOCH + 3);
    expect(t.server, flush, sizeof flush);
    welcome_again(SAMPLE_EPOCH + 5);
    expect_end(twin);
    end();
    close(first);
}

static void relay__gives_up_on_a_silent_server(void **state)
{
    (void)state;
    begin(200);
    expect_end(t.client);
    assert_int_equal(fcntl(t.listener, F_SETFL, O_NONBLOCK), 0);
    assert_int_equal(accept(t.listener, NULL, NULL), -1); /* The request is not repeated. */
    end();
}

static void relay__passes_on_no_reply_that_is_too_long(void **state)
{
    uint8_t chunk[NBD_CHUNK_BYTES] = {0x66, 0x8e, 0x33, 0xef, 0, NBD_CHUNK_DONE, [15] = 7};
    const uint8_t done[NBD_SIMPLE_REPLY_BYTES] = {0x67, 0x44, 0x66, 0x98, [15] = 7};

    (void)state;
    begin(0);
    put_u32be(chunk + 16, UINT32_MAX);
    say(t.server, chunk, sizeof chunk);
    expect_end(t.server);
    welcome_again(SAMPLE_EPOCH);
    expect(t.server, flush, sizeof flush);
    say(t.server, done, sizeof done);
    expect(t.client, done, sizeof done);
    end();
}

/* As with lazy disks whose target is away. */
static void relay__keeps_no_room_for_reads_that_get_no_reply(void **state)
{
    static uint8_t reply[NBD_SIMPLE_REPLY_BYTES + DISK_REQUEST_MAX];
    uint8_t large[REQUEST_BYTES] = {0x25, 0x60, 0x95, 0x13, 0, 0, 0, NBD_CMD_READ};
    int servers[CROWD];

    (void)state;
    begin(0);
    int first = t.server;
    put_u32be(large + 24, DISK_REQUEST_MAX);
    put_u32be(reply, NBD_SIMPLE_REPLY_MAGIC);
    for (int i = 0; i < CROWD; i++) {
        int client = patient(t.crowd[i][1]);

        expect(client, NULL, NBD_GREETING_BYTES);
        say(client, export_name, sizeof export_name - 1);
        welcome();
        servers[i] = t.server;
        expect(client, NULL, EXPORT_BYTES);
        say(client, large, sizeof large);
        expect(servers[i], large, sizeof large);
    }
    for (int i = 0; i < CROWD; i++) {
        say(servers[i], reply, sizeof reply);
        assert_int_equal(recv(t.crowd[i][1], reply, sizeof reply, MSG_WAITALL), sizeof reply);
    }
    t.server = first;
    end();
    for (int i = 0; i < CROWD; i++)
        close(servers[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(relay__repeats_a_request_only_in_the_next_epoch),
        cmocka_unit_test(relay__keeps_a_connection_that_missed_the_epochs_of_its_twin),
        cmocka_unit_test(relay__gives_up_on_a_silent_server),
        cmocka_unit_test(relay__passes_on_no_reply_that_is_too_long),
        cmocka_unit_test(relay__keeps_no_room_for_reads_that_get_no_reply),
    };

    signal(SIGPIPE, SIG_IGN);
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
