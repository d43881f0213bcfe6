/* cmd/node/cloud_relay.c - see cloud_relay.h. Each node process starts its own relay, for its first client. */
#include "cmd/node/cloud_relay.h"

#include <fcntl.h>
#include <glob.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/conn_shared.h"
#include "base/conn_pass.h"
#include "base/counter.h"
#include "base/daemon.h"
#include "base/env_kernel.h"
#include "base/log.h"
#include "base/periodic.h"
#include "base/spawn.h"
#include "base/watchdog.h"
#include "cluster/cluster_ca.h"
#include "cluster/members/access.h"
#include "cmd/node/assembly.h"
#include "proxy/block/nbd/relay.h"

COUNTER(nbd_resumes, "Attempts of the relay to continue an NBD connection that had lost its server.");

enum { CHANNEL_FD = STDIN_FILENO, ACCEPT_PAUSE_MS = 10, HEAP_BLOCK_MAX = 8 * 1024 * 1024, TRIM_MS = 5000 };
/* Each relay shows that it runs by accepting connections at the node's address with its own PID appended. */
enum { PULSE_EVERY_MS = 3000, PULSE_PATIENCE_S = 15, PULSE_ADDRESS_MAX = 128 };

/* --- In the relay. --- */

static int trim_heap(void *unused)
{
    (void)unused;
    malloc_trim(0);
    return 0;
}

WAITS static void show_pulse(void *listener)
{
    for (struct conn *conn; listener_accept(listener, &conn) == 0;)
        conn_free(conn);
    listener_free(listener); /* A socket that nobody serves would get this process killed. */
}

static void start_pulse(struct env *env, struct task_group *group, const char *server)
{
    char address[PULSE_ADDRESS_MAX];
    struct listener *listener;
    struct error err = {0};

    snprintf(address, sizeof address, "%s.%d", server, (int)getpid());
    if (listener_new(env, address, &listener, &err))
        log_warn("nbd.relay_unwatched", "why=\"%s\"", err.text);
    else if (task_spawn(env->sched, group, "relay.pulse", show_pulse, listener))
        listener_free(listener);
}

WAITS static void run_relay(struct env *env, void *arg)
{
    const struct nbd_relay_options *options = arg;
    const struct periodic_job job = {.name = "relay.trim", .run = trim_heap, .interval_ms = TRIM_MS};
    struct periodic trim = {0};
    struct task_group chores;
    struct conn *channel;

    if (conn_adopt(env, CHANNEL_FD, &channel))
        return;
    /* A payload that is mapped by itself costs a page fault for every 4 KiB, each time. The heap keeps its
     * pages instead, until they are trimmed. */
    task_group_init(&chores, env->sched);
    if (periodic_start(&trim, env, &job) == 0)
        mallopt(M_MMAP_THRESHOLD, HEAP_BLOCK_MAX);
    start_pulse(env, &chores, options->server);
    nbd_relay_run(env, channel, options);
    periodic_stop(&trim);
    task_group_close(&chores);
    conn_free(channel);
}

static bool names_node(struct env *env, const struct conn *conn, uint32_t node)
{
    struct x509_st *cert = conn_peer_certificate(conn);
    struct rpc_credential credential;

    return cert && ca_credential(cert, env_wall_certain(env) / NS_PER_S, &credential) &&
           !credential.expired && credential.node == node;
}

/* Arguments: the server's address and directory, then perhaps certificate, key and the clients' CA. */
int cloud_relay_main(int argc, char **argv)
{
    struct kernel_options kernel = {.cpu_threads = 1, .io_threads = 1, .no_uring = true};
    struct error err;

    if (argc < 3)
        return 2;
    struct nbd_relay_options options = {.server = argv[1], .directory = argv[2], .names_node = names_node};
    if (argc > 4) {
        struct tls_options tls = {.cert_file = argv[3], .key_file = argv[4], .ca_file = argv[5]};

        if (tls_new_awaiting_server(&tls, &options.tls, &err))
            return 1;
    }
    pid_t pid = fork(); /* The node's successor would not reap it. */
    if (pid != 0)
        _exit(pid < 0);
    signal(SIGPIPE, SIG_IGN); /* The reader of the node's log may end first. */
    prctl(PR_SET_NAME, RELAY_COMMAND);
    int rc = kernel_main(&kernel, run_relay, &options);
    tls_free(options.tls);
    return rc != 0;
}

/* --- In the node. --- */

static struct {
    struct cloud *cloud;
    relay_adopt adopt;
    char address[sizeof "unix:" - 1 + sizeof((struct sockaddr_un *)0)->sun_path];
    struct listener *listener;
    struct task *acceptor;
    struct wait_group running;
    struct credit lock; /* Of 'channel'. */
    int channel;        /* -1: no relay runs. */
    struct periodic watch;
} relay;

struct launch {
    int channel, rc;
};

/* On a worker. */
static void launch(void *arg)
{
    struct launch *l = arg;
    const struct cloud_plan *plan = relay.cloud->plan;
    const char *cert = plan->proxy ? plan->tls_cert : NULL;
    const char *argv[] = {"ringstack", RELAY_COMMAND, relay.address, plan->data,
                          cert,        plan->tls_key, plan->nbd_ca,  NULL};
    const int files[] = {
        [CHANNEL_FD] = l->channel, [STDOUT_FILENO] = SPAWN_NULL, [STDERR_FILENO] = STDERR_FILENO};

    l->rc = spawn_self_and_wait(&(struct spawn){(char *const *)argv, files, sizeof files / sizeof *files});
}

WAITS static int replace_relay(void)
{
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends))
        return -errno;
    if (relay.channel >= 0)
        close(relay.channel);
    relay.channel = ends[0];
    struct launch l = {.channel = ends[1]};
    int rc = env_work(relay.cloud->env, WORK_IO, launch, &l);
    close(ends[1]);
    return rc ? rc : l.rc;
}

bool cloud_relay_divert(void *cloud, const struct nbd_client *client)
{
    struct nbd_hello hello = {.flags = client->way == NBD_BY_TCP ? NBD_HELLO_TCP : 0};
    char server[UUID_TEXT_MAX];

    if (!relay.listener || !relay.cloud->plan->keep_guests)
        return false;
    memcpy(hello.magic, NBD_HELLO_MAGIC, sizeof hello.magic);
    conn_peer(client->conn, hello.peer, sizeof hello.peer);
    if (client->guest) {
        hello.flags = NBD_HELLO_GUEST;
        memcpy(hello.server, client->server, sizeof hello.server);
    } else if (client->way == NBD_BY_SOCKET && cloud_nbd_guest(cloud, client->conn, server, NULL) == 0) {
        hello.flags = NBD_HELLO_GUEST;
        uuid_parse(slice_str(server), hello.server);
    } else if (client->way == NBD_BY_SOCKET && !(relay.cloud->plan->proxy && conn_is_own(client->conn))) {
        return false; /* Through the relay it would pass for the node's own user. */
    }
    if (credit_take(&relay.lock, 1, TASK_FOREVER))
        return false;
    int rc = relay.channel < 0 ? -EPIPE : conn_pass(relay.channel, client->conn, &hello, sizeof hello);
    if (rc == -EPIPE || rc == -ECONNRESET) {
        rc = replace_relay();
        if (rc == 0)
            rc = conn_pass(relay.channel, client->conn, &hello, sizeof hello);
    }
    credit_give(&relay.lock, 1);
    if (rc && rc != -ECANCELED)
        log_warn("nbd.no_relay", "peer=%s error=%s why=\"this connection will not survive a restart\"",
                 hello.peer, error_name(rc));
    return rc == 0;
}

void cloud_relay_serve(struct cloud *cloud, struct conn *conn, const struct nbd_client *client)
{
    if (relay.adopt && !cloud_relay_divert(cloud, client))
        relay.adopt(cloud, conn, client);
    else
        conn_free(conn);
}

WAITS static void welcome(void *conn)
{
    int64_t deadline = env_now(relay.cloud->env) + NBD_HANDSHAKE_MS * NS_PER_MS;
    struct nbd_hello hello;
    size_t size = 0;

    /* It was written at once, to a unix socket. */
    if (!conn_is_own(conn) || conn_read(conn, &hello, sizeof hello, deadline, &size) ||
        size != sizeof hello || memcmp(hello.magic, NBD_HELLO_MAGIC, sizeof hello.magic) != 0) {
        conn_free(conn);
        return;
    }
    struct nbd_client client = {.way = hello.flags & NBD_HELLO_TCP ? NBD_BY_TCP : NBD_BY_SOCKET,
                                .relayed = true,
                                .guest = hello.flags & NBD_HELLO_GUEST,
                                .secured = hello.flags & NBD_HELLO_SECURED,
                                .resumed = hello.flags & NBD_HELLO_RESUMED,
                                .lends = hello.flags & NBD_HELLO_LENDS};
    memcpy(client.server, hello.server, sizeof client.server);
    memcpy(client.peer, hello.peer, sizeof hello.peer - 1);
    if (client.resumed)
        counter_inc(nbd_resumes);
    relay.adopt(relay.cloud, conn, &client);
}

WAITS static void accept_relays(void *unused)
{
    struct task_group welcomes;

    (void)unused;
    relay.acceptor = task_self();
    task_group_init(&welcomes, task_sched());
    while (relay.listener && !task_cancelled()) {
        struct conn *conn;

        if (listener_accept(relay.listener, &conn))
            task_sleep(ACCEPT_PAUSE_MS * NS_PER_MS);
        else if (task_spawn(task_sched(), &welcomes, "relay.welcome", welcome, conn))
            conn_free(conn);
    }
    relay.acceptor = NULL;
    relay.listener = listener_free(relay.listener);
    task_group_close(&welcomes);
    wait_group_done(&relay.running);
}

static void find_pulses(void *found)
{
    char pattern[PULSE_ADDRESS_MAX];

    snprintf(pattern, sizeof pattern, "%.110s.[0-9]*", relay.address + strlen("unix:"));
    glob(pattern, GLOB_NOSORT, NULL,
         found); /* NOLINT(concurrency-mt-unsafe): without GLOB_TILDE it is safe. */
}

/* Also those of earlier processes. The clients of one that is killed connect again, and get a new one. */
WAITS static int watch_relays(void *unused)
{
    glob_t found = {0};
    int rc = env_work(relay.cloud->env, WORK_IO, find_pulses, &found);

    (void)unused;
    for (size_t i = 0; i < found.gl_pathc && !task_cancelled(); i++) {
        char address[PULSE_ADDRESS_MAX];
        struct watchdog watchdog = {.address = address, .patience_s = PULSE_PATIENCE_S};

        snprintf(address, sizeof address, "unix:%s", found.gl_pathv[i]);
        pid_t pid = (pid_t)strtol(strrchr(address, '.') + 1, NULL, 10);
        /* A relay that starts has its socket a moment before it listens. */
        if (watchdog_ask(relay.cloud->env, &watchdog) == -ENOENT && kill(pid, 0) != 0 && errno == ESRCH)
            env_unlink(relay.cloud->env, found.gl_pathv[i]);
    }
    globfree(&found);
    return rc;
}

int cloud_relay_start(struct cloud *cloud, relay_adopt adopt, struct error *err)
{
    int size = snprintf(relay.address, sizeof relay.address, "unix:%s/nbd.back", cloud->plan->data);

    relay.cloud = cloud;
    relay.adopt = adopt;
    if ((size_t)size >= sizeof relay.address) /* So is the path of nbd.sock, which was reported. */
        return 0;
    relay.channel = -1;
    credit_init(&relay.lock, 1, NBD_CONNECTIONS_MAX);
    int rc = listener_new(cloud->env, relay.address, &relay.listener, err);
    if (rc == 0)
        rc = env_spawn(cloud->env, "relay.accept", accept_relays, NULL);
    if (rc)
        return rc;
    wait_group_add(&relay.running, 1);
    return cloud_job(cloud, &relay.watch, "relay.watch", watch_relays, NULL, PULSE_EVERY_MS, 0);
}

#define COPY(to, from) ((size_t)snprintf(to, sizeof(to), "%s", from) < sizeof(to))

static void write_detour(void *detour)
{
    int rc =
        daemon_write(relay.cloud->plan->data, NBD_DETOUR_FILE, slice_of(detour, sizeof(struct nbd_detour)));

    if (rc)
        log_warn("nbd.no_detour", "error=%s why=\"guests' disks wait for the reload\"", error_name(rc));
}

WAITS static void offer_detour(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    struct nbd_detour d = {.began_ms = daemon_now_ms(), .cluster = cloud->cluster_id, .node = plan->node_id};

    if (!plan->stored || !plan->rpc_ca || !plan->compute || !plan->proxy)
        return;
    memcpy(d.magic, NBD_DETOUR_MAGIC, sizeof d.magic);
    for (uint32_t i = 0; i < plan->node_count && d.count < NBD_DETOUR_PROXIES; i++) {
        const struct node_view *view = &cloud->detector->view[i];
        uint32_t node = plan->nodes[i].id;

        if (node != plan->node_id && view->up && plan->nodes[i].record &&
            (plan->nodes[i].record->roles & NODE_PROXY) && !plan->nodes[i].record->left &&
            COPY(d.proxies[d.count].address, plan->nodes[i].address))
            d.proxies[d.count++].node = node;
    }
    if (d.count && COPY(d.cert, plan->rpc_cert) && COPY(d.key, plan->rpc_key) && COPY(d.ca, plan->rpc_ca))
        env_work(cloud->env, WORK_IO, write_detour, &d);
}

void cloud_relay_ready(void)
{
    char path[ENV_PATH_MAX];

    if (!relay.listener)
        return;
    snprintf(path, sizeof path, "%s/" NBD_DETOUR_FILE, relay.cloud->plan->data);
    unlink(path);
}

/* The channel closes with the process. */
void cloud_relay_stop(void)
{
    if (!relay.listener)
        return;
    periodic_stop(&relay.watch);
    if (relay.cloud->process->again)
        offer_detour(relay.cloud);
    if (relay.acceptor)
        task_cancel(relay.acceptor);
    else
        relay.listener = listener_free(relay.listener);
    wait_group_wait_shielded(&relay.running);
}
