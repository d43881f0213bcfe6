/* tests/proxy/block/nbd/loan_test.c - servers are killed at random moments under a client that verifies every reply.
 * The relay and the servers are the real ones, in processes of their own. KILLS: how many in each test. */
#include "tests/lib/test.h"

#include <fcntl.h>
#include <netinet/tcp.h>
#include <arpa/inet.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/env_kernel.h"
#include "base/log.h"
#include "proxy/block/nbd/journal.h"
#include "proxy/block/nbd/nbd.h"
#include "proxy/block/nbd/relay.h"
#include "proxy/block/nbd/wire.h"
#include "tests/proxy/block/nbd/disk_double.h"

enum {
    LANES = 24, /* Each writes a range of its own, reads it back, and so on. */
    LANE_BYTES = 256 * 1024,
    LAST_LANE_BYTES = 10 * 1024 * 1024,
    DISK_BYTES = (LANES - 1) * LANE_BYTES + LAST_LANE_BYTES,
    POOL_BYTES = LAST_LANE_BYTES + 1024 * 1024,
    KILLS_DEFAULT = 40,
    LIFE_US_MAX = 6000,
    PATIENCE_MS = 60 * 1000
};

enum kind { BORROWS, DECLINES, RELEASE_0_3 };

static struct {
    char directory[32], address[64];
    int listener, client;
    pid_t relay;
    enum kind kind;
    struct shared {
        struct disk_service disks;
        atomic_uint kills, replies;
        uint8_t data[DISK_BYTES];
    } * shared;
    uint8_t pool[POOL_BYTES], reply[LAST_LANE_BYTES];
} t;

static uint32_t below(uint32_t limit)
{
    return (uint32_t)((uint64_t)random() * limit >> 31);
}

int mlock(const void *address, size_t size)
{
    return t.kind == DECLINES ? -1 : (int)syscall(SYS_mlock, address, size);
}

static pid_t start(void)
{
    pid_t pid = fork();

    if (pid < 0 || (pid == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL)))
        abort();
    return pid;
}

static pid_t start_loop(void (*fn)(struct env *env, void *arg), void *arg)
{
    pid_t pid = start();

    if (pid == 0)
        _exit(kernel_main(&(struct kernel_options){.cpu_threads = 1, .no_uring = true}, fn, arg) != 0);
    return pid;
}

/* False: it had ended by itself. */
static bool kill_and_wait(pid_t pid)
{
    int status;

    kill(pid, SIGKILL);
    return waitpid(pid, &status, 0) == pid && WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
}

/* --- The other processes. --- */

static int find(void *ctx, struct slice name, struct nbd_export *ret, struct error *err)
{
    (void)ctx, (void)name, (void)err;
    *ret = (struct nbd_export){.disk = t.shared->disks.disks[0].id};
    return 0;
}

WAITS static void run_server(struct env *env, void *unused)
{
    struct nbd_options options = {.env = env, .disks = &t.shared->disks, .find = find};
    struct nbd_server *server;
    struct listener *listener;
    struct nbd_hello hello;
    size_t size;

    (void)unused;
    t.shared->disks.env = env;
    if (nbd_start(&options, &server, NULL) || listener_adopt(env, t.listener, &listener, NULL))
        abort();
    for (struct conn *conn; listener_accept(listener, &conn) == 0;) {
        if (conn_read(conn, &hello, sizeof hello, TASK_FOREVER, &size) || size != sizeof hello)
            abort();
        bool lends = t.kind != RELEASE_0_3 && (hello.flags & NBD_HELLO_LENDS);
        nbd_adopt(server, conn,
                  &(struct nbd_client){.way = NBD_BY_SOCKET, .relayed = true, .guest = true, .lends = lends});
    }
}

WAITS static void run_relay(struct env *env, void *arg)
{
    struct nbd_relay_options options = {
        .server = t.address, .directory = t.directory, .silence_ms = ((int *)arg)[1]};
    struct nbd_hello hello = {.flags = NBD_HELLO_GUEST};
    struct conn *channel, *client;
    int ends[2];

    close(t.client);
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, ends) || conn_adopt(env, ends[0], &channel) ||
        conn_adopt(env, ((int *)arg)[0], &client) || conn_pass(ends[1], client, &hello, sizeof hello))
        abort();
    conn_free(client);
    close(ends[1]);
    nbd_relay_run(env, channel, &options);
}

static void pass_us(uint32_t us)
{
    ppoll(NULL, 0, &(struct timespec){.tv_nsec = us * NS_PER_US}, NULL);
}

/* The last server stays. */
static void kill_servers(uint32_t kills)
{
    for (;; t.shared->kills++) {
        uint32_t before = t.shared->replies;

        t.kind = below(4) ? BORROWS : (enum kind)(DECLINES + below(2));
        pid_t server = start_loop(run_server, NULL);
        while (t.shared->kills == kills)
            pause();
        /* Few die before their first reply: the relay then pauses. */
        for (bool early = below(16) == 0; !early && t.shared->replies < before + LANES;)
            pass_us(100);
        pass_us(below(LIFE_US_MAX));
        if (!kill_and_wait(server))
            abort();
    }
}

/* --- The client. --- */

static void make_pair(bool tcp, int ends[2])
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};

    if (!tcp) {
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
        return;
    }
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&at, sizeof at) | listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &(socklen_t){sizeof at}), 0);
    ends[0] = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(ends[0], (struct sockaddr *)&at, sizeof at), 0);
    ends[1] = accept(listener, NULL, NULL);
    for (int i = 0; i < 2; i++)
        setsockopt(ends[i], IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    close(listener);
}

static void begin(bool tcp, int silence_ms)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    int ends[2];

    t.kind = BORROWS;
    t.shared = mmap(NULL, sizeof *t.shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    double_add(&t.shared->disks, 1, DISK_BYTES)->data = t.shared->data;
    assert_non_null(mkdtemp(strcpy(t.directory, "/tmp/loan-XXXXXX")));
    snprintf(at.sun_path, sizeof at.sun_path, "%s/back", t.directory);
    snprintf(t.address, sizeof t.address, "unix:%s/back", t.directory);
    t.listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_int_equal(bind(t.listener, (struct sockaddr *)&at, sizeof at) | listen(t.listener, 8), 0);
    make_pair(tcp, ends);
    assert_int_equal(fcntl(ends[1], F_SETFL, O_NONBLOCK), 0);
    t.client = ends[0];
    setsockopt(t.client, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){PATIENCE_MS / 1000, 0},
               sizeof(struct timeval));
    t.relay = start_loop(run_relay, (int[]){ends[1], silence_ms});
    close(ends[1]);
}

static void shake_hands(void)
{
    static const uint8_t export_name[] = "\0\0\0\3IHAVEOPT\0\0\0\1\0\0\0\1d";
    enum { WELCOME_BYTES = NBD_GREETING_BYTES + 10 };

    assert_int_equal(write(t.client, export_name, sizeof export_name - 1), sizeof export_name - 1);
    assert_int_equal(recv(t.client, t.reply, WELCOME_BYTES, MSG_WAITALL), WELCOME_BYTES);
    assert_int_equal(get_u16be(t.reply + 16), NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES);
}

static void end(void)
{
    kill_and_wait(t.relay);
    close(t.client);
    close(t.listener);
    unlink(t.address + strlen("unix:"));
    rmdir(t.directory);
    munmap(t.shared, sizeof *t.shared);
}

struct lane {
    enum { WRITE, READ, REFUSED_WRITE } step;
    uint32_t size;
    uint64_t cookie; /* 0: it awaits no reply. */
    const uint8_t *data;
};

/* The rest of a request or reply: a head, then a body. */
struct transfer {
    uint8_t head[NBD_REQUEST_BYTES];
    uint8_t *at, *body;
    size_t left, body_size;
};

static void ask(struct lane *lanes, uint32_t i, struct transfer *out)
{
    static uint64_t count;
    struct lane *lane = &lanes[i];

    if (lane->step != READ) {
        uint32_t most = below(8) ? 8192 : LANE_BYTES;

        lane->size =
            DISK_SECTOR * (1 + below((i == LANES - 1 && !below(16) ? LAST_LANE_BYTES : most) / DISK_SECTOR));
        lane->data = t.pool + below(POOL_BYTES - LAST_LANE_BYTES);
    }
    lane->cookie = ++count * LANES + i;
    *out = (struct transfer){.at = out->head,
                             .left = NBD_REQUEST_BYTES,
                             .body = (uint8_t *)(uintptr_t)lane->data,
                             .body_size = lane->step == READ ? 0 : lane->size};
    put_u32be(out->head, NBD_REQUEST_MAGIC);
    put_u16be(out->head + 6, lane->step == READ ? NBD_CMD_READ : NBD_CMD_WRITE);
    put_u64be(out->head + 8, lane->cookie);
    put_u64be(out->head + 16, lane->step == REFUSED_WRITE ? DISK_BYTES : (uint64_t)i * LANE_BYTES);
    put_u32be(out->head + 24, lane->size);
}

/* In pieces of any size, so that servers end inside heads too. */
static void move_some(struct transfer *x, bool sending)
{
    size_t size = below(4) ? x->left : 1 + below((uint32_t)x->left);
    ssize_t n =
        sending ? send(t.client, x->at, size, MSG_DONTWAIT) : recv(t.client, x->at, size, MSG_DONTWAIT);

    if (n < 0 && errno == EAGAIN)
        return;
    assert_true(n > 0);
    x->at += n;
    x->left -= (size_t)n;
}

static void send_some(struct transfer *out)
{
    move_some(out, true);
    if (out->left == 0)
        *out = (struct transfer){.at = out->body, .left = out->body_size};
}

/* True: a reply is complete. */
static bool receive_some(struct lane *lanes, struct transfer *in)
{
    move_some(in, false);
    if (in->left > 0)
        return false;
    uint64_t cookie = get_u64be(in->head + 8);
    struct lane *lane = &lanes[cookie % LANES];
    assert_int_equal(get_u32be(in->head), NBD_SIMPLE_REPLY_MAGIC);
    assert_int_equal(cookie, lane->cookie);
    assert_int_equal(get_u32be(in->head + 4), lane->step == REFUSED_WRITE ? NBD_ENOSPC : NBD_OK);
    if (lane->step == READ && !in->body) {
        in->at = in->body = t.reply;
        in->left = lane->size;
        return false;
    }
    if (lane->step == READ)
        assert_int_equal(memcmp(t.reply, lane->data, lane->size), 0);
    if (lane->step == WRITE)
        lane->step = READ;
    else
        lane->step = below(16) ? WRITE : REFUSED_WRITE;
    lane->cookie = 0;
    *in = (struct transfer){.at = in->head, .left = NBD_SIMPLE_REPLY_BYTES};
    return true;
}

static void work_through_kills(bool tcp)
{
    const char *wanted = getenv("KILLS");
    uint32_t kills = wanted ? (uint32_t)strtoul(wanted, NULL, 10) : KILLS_DEFAULT;
    uint32_t waiting = 0;
    struct lane lanes[LANES] = {0};
    struct transfer out = {0}, in = {.at = in.head, .left = NBD_SIMPLE_REPLY_BYTES};

    begin(tcp, 0);
    pid_t server = start_loop(run_server, NULL);
    shake_hands();
    assert_true(kill_and_wait(server));
    pid_t killer = start();
    if (killer == 0)
        kill_servers(kills);
    while (t.shared->kills < kills || waiting > 0) {
        for (uint32_t i = below(LANES); out.left == 0 && waiting < LANES && t.shared->kills < kills;
             i = (i + 1) % LANES) {
            if (lanes[i].cookie)
                continue;
            ask(lanes, i, &out);
            waiting++;
        }
        struct pollfd ready = {.fd = t.client, .events = POLLIN | (out.left ? POLLOUT : 0)};
        assert_int_equal(poll(&ready, 1, waiting ? PATIENCE_MS : 0), waiting > 0);
        if (ready.revents & POLLOUT)
            send_some(&out);
        if ((ready.revents & ~POLLOUT) && receive_some(lanes, &in)) {
            waiting--;
            t.shared->replies++;
        }
    }
    assert_true(kill_and_wait(killer));
    print_message("%u replies, %u kills\n", t.shared->replies, t.shared->kills);
    assert_true(t.shared->replies > kills);
    end();
}

static void loan__survives_kills_on_a_unix_socket(void **state)
{
    (void)state;
    work_through_kills(false);
}

static void loan__survives_kills_over_tcp(void **state)
{
    (void)state;
    work_through_kills(true);
}

static void send_request(uint16_t command)
{
    const uint8_t request[NBD_REQUEST_BYTES] = {0x25, 0x60, 0x95, 0x13, 0, 0, 0, (uint8_t)command};

    assert_int_equal(write(t.client, request, sizeof request), sizeof request);
}

static void flush(void)
{
    send_request(NBD_CMD_FLUSH);
    assert_int_equal(recv(t.client, t.reply, NBD_SIMPLE_REPLY_BYTES, MSG_WAITALL), NBD_SIMPLE_REPLY_BYTES);
}

static void freeze(pid_t pid)
{
    kill(pid, SIGSTOP);
    assert_int_equal(waitpid(pid, NULL, WUNTRACED), pid);
}

static void loan__needs_no_relay_for_requests_and_ends_with_a_goodbye(void **state)
{
    (void)state;
    begin(false, 0);
    pid_t server = start_loop(run_server, NULL);
    shake_hands();
    flush();
    freeze(t.relay);
    flush();
    kill(t.relay, SIGCONT);
    send_request(NBD_CMD_DISC);
    assert_int_equal(read(t.client, t.reply, 1), 0);
    assert_true(kill_and_wait(server));
    end();
}

static void loan__ends_if_the_server_is_silent_and_owes_a_reply(void **state)
{
    enum { SILENCE_MS = 200 };

    (void)state;
    begin(false, SILENCE_MS);
    pid_t server = start_loop(run_server, NULL);
    shake_hands();
    freeze(server);
    assert_int_equal(poll(&(struct pollfd){.fd = t.client, .events = POLLIN}, 1, 3 * SILENCE_MS), 0);
    send_request(NBD_CMD_FLUSH);
    assert_int_equal(read(t.client, t.reply, 1), 0);
    assert_true(kill_and_wait(server));
    end();
}

static uint64_t journal_kib(pid_t server)
{
    char path[32], line[256];
    bool inside = false;
    uint64_t kib = 0;

    snprintf(path, sizeof path, "/proc/%d/smaps", (int)server);
    FILE *maps = fopen(path, "r");
    assert_non_null(maps);
    while (fgets(line, sizeof line, maps)) {
        inside = inside || strstr(line, "nbd-journal");
        if (inside && strncmp(line, "Rss:", 4) == 0) {
            kib += strtoull(line + 4, NULL, 10);
            inside = false;
        }
    }
    fclose(maps);
    return kib;
}

static void loan__gives_the_memory_of_a_large_request_back(void **state)
{
    uint8_t head[NBD_REQUEST_BYTES] = {0x25, 0x60, 0x95, 0x13};

    (void)state;
    begin(false, 0);
    pid_t server = start_loop(run_server, NULL);
    shake_hands();
    put_u32be(head + 24, LAST_LANE_BYTES);
    for (int command = NBD_CMD_READ; command <= NBD_CMD_WRITE; command++) {
        put_u16be(head + 6, (uint16_t)command);
        assert_int_equal(write(t.client, head, sizeof head), sizeof head);
        if (command == NBD_CMD_WRITE)
            assert_int_equal(write(t.client, t.pool, LAST_LANE_BYTES), LAST_LANE_BYTES);
        assert_int_equal(recv(t.client, t.reply, NBD_SIMPLE_REPLY_BYTES, MSG_WAITALL),
                         NBD_SIMPLE_REPLY_BYTES);
        if (command == NBD_CMD_READ)
            assert_int_equal(recv(t.client, t.reply, LAST_LANE_BYTES, MSG_WAITALL), LAST_LANE_BYTES);
    }
    flush();
    assert_in_range(journal_kib(server), 1, 2 * 9 * 1024 + 128);
    assert_true(kill_and_wait(server));
    end();
}

/* The sample's node was killed while it added a reply. Its stream's blocks 2 and 3 are in slots 1 and 0. */
static void journal__recovers_the_sample(void **state)
{
    struct nbd_backlog backlog;
    int fd, sample = open("tests/compat/nbd-relay-journal", O_RDONLY);

    (void)state;
    nbd_backlog_init(&backlog);
    struct nbd_journal *journal = nbd_journal_new(&backlog, &fd);
    assert_int_equal(lseek(fd, 0, SEEK_END), 65536 + (48 << 20) + (33 << 20));
    assert_int_equal(read(sample, journal, sizeof *journal), sizeof journal->head);
    assert_int_equal(pwrite(fd, "ab--cd", 6, 3 * 65536 - 6), 6);
    assert_int_equal(pwrite(fd, "efgh", 4, 65536), 4);
    assert_int_equal(pwrite(fd, "sentrest", 8, 65536 + (48 << 20)), 8);
    assert_true(nbd_journal_owes(journal));
    assert_int_equal(nbd_journal_recover(journal, &backlog), 0);
    assert_true(slice_equal(text_slice(&backlog.requests), SLICE("abcdefgh")));
    assert_true(slice_equal(text_slice(&backlog.replies), SLICE("rest")));
    nbd_backlog_clear(&backlog);
    journal->head.numbers[0] = 0;
    assert_int_equal(nbd_journal_recover(journal, &backlog), -EBADMSG);
    nbd_backlog_clear(&backlog);
    nbd_journal_unmap(journal);
    close(fd);
    close(sample);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(loan__survives_kills_on_a_unix_socket),
        cmocka_unit_test(loan__survives_kills_over_tcp),
        cmocka_unit_test(loan__needs_no_relay_for_requests_and_ends_with_a_goodbye),
        cmocka_unit_test(loan__ends_if_the_server_is_silent_and_owes_a_reply),
        cmocka_unit_test(loan__gives_the_memory_of_a_large_request_back),
        cmocka_unit_test(journal__recovers_the_sample),
    };

    signal(SIGPIPE, SIG_IGN);
    log_set_level(LOG_ERROR);
    srandom((unsigned)getpid());
    for (size_t i = 0; i < sizeof t.pool; i += sizeof(uint32_t))
        put_u32be(t.pool + i, (uint32_t)random());
    return cmocka_run_group_tests(tests, NULL, NULL);
}
