/* cmd/node/cloud_restart.c - ending without a failed request, and a new process in the place of this one (SIGUSR2).
 *
 * Listening sockets pass to the next process (base/heir.h), so that no client is refused in between. A process that only is a proxy starts
 * its successor first and ends when that one serves: nobody waits. One that owns data (control store, devices, guests) cannot have a
 * second one beside it: it ends in order and becomes the next one by exec(), with the same process id; clients that come meanwhile wait.
 *
 * The successor calls other nodes under an id of its own, since answers find their way by it. The two have TWIN_FIRST + 2 * node and
 * the number behind it in turn, so there are never three; a fresh start has the node's own again. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/attention.h"
#include "base/env_kernel.h"
#include "base/heir.h"
#include "base/log.h"
#include "base/rpc_tcp.h"
#include "base/timer_override.h"
#include "admin/backup/recover/disaster.h"
#include "cmd/node/assembly.h"
#include "cmd/node/cloud_fallback.h"
#include "cmd/node/cloud_web_ports.h"
#include "cmd/node/cloud_relay.h"
#include "admin/health/health_requests.h"
#include "admin/node_ask.h"
#include "admin/policy_use.h"
#include "admin/segments_needed.h"
#include "cluster/members/access.h"
#include "proxy/block/disk/shared/shared.h"

#define TWIN_VARIABLE  "RINGSTACK_TWIN"    /* The id to call under. */
#define READY_VARIABLE "RINGSTACK_READY"   /* The descriptor on which the one before waits for a byte. */

enum {
    CHECK_MS = 10000,              /* For the next program to read the configuration file. */
    START_MS = 120000,             /* A successor that does not serve by then is ended. */
    LOOK_MS = 20,
    ARGUMENTS_BYTES = 64 * 1024, ARGUMENTS_MAX = 1024
};

extern char **environ;

static int   ready_fd = -1;
static pid_t before;   /* The process that started this one as its successor; 0: none. */

uint32_t cloud_rpc_id(const struct cloud_plan *plan)
{
    const char *twin = getenv(TWIN_VARIABLE), *ready = getenv(READY_VARIABLE);
    uint32_t    id = twin ? (uint32_t)strtoul(twin, NULL, 10) : 0;

    if (ready) {
        ready_fd = (int)strtol(ready, NULL, 10);
        fcntl(ready_fd, F_SETFD, FD_CLOEXEC);
        before = getppid();
    }
    unsetenv(TWIN_VARIABLE);
    unsetenv(READY_VARIABLE);
    return id ? id : plan->node_id;
}

/* The protocol of sd_notify(3), for a service manager that started us. */
static void tell_manager(const char *state)
{
    struct sockaddr_un to = { .sun_family = AF_UNIX };
    const char        *path = getenv("NOTIFY_SOCKET");
    size_t             size = path ? strlen(path) : 0;
    int                fd;

    if (size < 2 || size >= sizeof to.sun_path || (*path != '/' && *path != '@') || (fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)) < 0)
        return;
    memcpy(to.sun_path, path, size);
    if (*path == '@')
        to.sun_path[0] = '\0';
    if (sendto(fd, state, strlen(state), MSG_NOSIGNAL | MSG_DONTWAIT, (struct sockaddr *)&to,
               (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size)) < 0)
        log_warn("cloud.notify", "error=%s", error_name(-errno));
    close(fd);
}

void cloud_stop_takes_longer(void) { tell_manager("EXTEND_TIMEOUT_USEC=90000000"); }

/* The one before may still have requests in progress, under the id that the next one gets, and under the node's. */
WAITS static int await_predecessor(void)
{
    int rc = 0;

    while (rc == 0 && before && getppid() == before)
        rc = task_sleep(LOOK_MS * NS_PER_MS);
    return rc;
}

/* Others call the node by its own id: how it is, and which uploads live. The successor answers when nobody else does any more. */
WAITS static void seat_task(void *arg)
{
    struct cloud          *cloud = arg;
    struct rpc_tcp_options options = { .listen = cloud_node_address(cloud->plan, cloud->plan->node_id), .server_tls = cloud->process->rpc_server_tls };
    struct error           err = { 0 };

    if (await_predecessor() != 0 || cloud->stopping)
        return;
    cloud->process->seat = rpc_new_as(cloud->env, cloud->cluster_id, cloud->plan->node_id);
    if (!cloud->process->seat)
        return;
    cluster_nodes_init(cloud, cloud->process->seat);
    node_calls_init(cloud, cloud->process->seat);
    public_vote_serve(cloud, cloud->process->seat);
    health_requests_init(cloud, cloud->process->seat);
    segments_needed_init(cloud, cloud->process->seat);
    policy_use_init(cloud, cloud->process->seat);
    blob_floor_serve(cloud->blobs, cloud->process->seat);
    disk_service_serve(cloud->services->disks, cloud->process->seat);
    access_guard(cloud, cloud->process->seat, cloud_nbd_stream, &options);
    if (rpc_tcp_new(cloud->process->seat, cloud->cluster_id, &options, &cloud->process->seat_tcp, &err) != 0)
        log_warn("cloud.seat", "why=\"%s\"", err.text);
}

void cloud_is_ready(struct cloud *cloud)
{
    char text[64];

    heir_settle();
    cloud_relay_ready();
    snprintf(text, sizeof text, "READY=1\nMAINPID=%ld", (long)getpid());
    tell_manager(text);
    if (cloud->env->node_id != cloud->plan->node_id && env_spawn(cloud->env, "seat", seat_task, cloud) != 0)
        log_warn("cloud.seat", "why=\"no memory\"");
    if (ready_fd >= 0 && write(ready_fd, "", 1) == 1)
        close(ready_fd);
    ready_fd = -1;
}

/* --- The next process. --- */

struct program {
    char  path[ENV_PATH_MAX];
    char  text[ARGUMENTS_BYTES];
    char *argv[ARGUMENTS_MAX + 1];
};

/* This program, as it is on the disk now, with this process's arguments. What is to happen once does not happen again. */
static int program_find(struct program *p)
{
    static const char gone[] = " (deleted)";   /* An upgrade replaced the file. */
    ssize_t           size = readlink("/proc/self/exe", p->path, sizeof p->path - 1);
    int               fd = open("/proc/self/cmdline", O_RDONLY | O_CLOEXEC), count = 0;
    ssize_t           n = fd < 0 ? -1 : read(fd, p->text, sizeof p->text);

    if (fd >= 0)
        close(fd);
    if (size <= 0 || n <= 0 || n == sizeof p->text || p->text[n - 1] != '\0')
        return -E_LIMIT;
    p->path[size] = '\0';
    if ((size_t)size > sizeof gone && !strcmp(p->path + size - (sizeof gone - 1), gone))
        p->path[(size_t)size - (sizeof gone - 1)] = '\0';
    for (char *at = p->text; at < p->text + n; at += strlen(at) + 1) {
        if (!strcmp(at, "--new-object-key"))
            continue;
        if (count == ARGUMENTS_MAX)
            return -E_LIMIT;
        p->argv[count++] = at;
    }
    p->argv[count] = NULL;
    return 0;
}

static int keep_listeners(void)
{
    char *text = heir_keep();
    int   rc = text && setenv(HEIR_VARIABLE, text, 1) == 0 ? 0 : -ENOMEM;

    free(text);
    return rc;
}

static void report_failure(int rc, const char *why)
{
    char text[2 * ERROR_TEXT_MAX];

    attention_raise(ATTENTION_RESTART, "", why);
    log_error("cloud.restart_failed", "error=%s why=\"%s\" means=\"the previous configuration stays in use\"", error_name(rc),
              log_escape(text, sizeof text, why, strlen(why)));
}

void cloud_report_fallback(void)
{
    const char *why = fallback_settle();

    if (why)
        report_failure(-EINVAL, why);
}

bool cloud_start_fails(const char *why)
{
    bool again = fallback_is_possible();

    /* A listener that is not kept takes its file away, on which the process before this one may still listen. */
    if ((again || before) && !getenv(HEIR_VARIABLE))
        keep_listeners();
    if (again)
        fallback_choose(why);
    return again;
}

/* A start waits without limit for what its settings name, such as the control store. */
WAITS static void limit_task(void *arg)
{
    struct cloud *cloud = arg;
    uint32_t      limit_s = timer_override_s("reload", START_MS / 1000);
    char          why[80];

    if (task_sleep(limit_s * NS_PER_S) != 0 || cloud->ready || cloud->stopping)
        return;
    snprintf(why, sizeof why, "with the new configuration, the node was not ready within %u s", limit_s);
    cloud->process->again = cloud_start_fails(why);
    cloud->stopping = true;
    cloud_guard_stop(cloud);
    kernel_stop(cloud->env);
}

int cloud_limit_start(struct cloud *cloud)
{
    return fallback_is_possible() ? env_spawn(cloud->env, "start.limit", limit_task, cloud) : 0;
}

static bool may_overlap(const struct cloud_plan *plan)
{
    return plan->proxy && !plan->control && !plan->storage && !plan->compute && plan->node_count > 1 && plan->node_id < TWIN_FIRST / 2;
}

static int spawn_successor(const struct cloud *cloud, pid_t *ret_pid, int *ret_fd)
{
    static struct program p;
    char                  text[16];
    uint32_t              mine = cloud->env->node_id, twin = TWIN_FIRST + 2 * cloud->plan->node_id;
    int                   pipe_fd[2], rc = program_find(&p);

    if (rc == 0)
        rc = keep_listeners();
    if (rc == 0 && pipe2(pipe_fd, O_CLOEXEC | O_NONBLOCK) != 0)
        rc = -errno;
    if (rc != 0)
        return rc;
    int end = fcntl(pipe_fd[1], F_DUPFD, 3);   /* Which exec() leaves open. */
    snprintf(text, sizeof text, "%u", mine == twin ? twin + 1 : twin);
    setenv(TWIN_VARIABLE, text, 1);
    snprintf(text, sizeof text, "%d", end);
    setenv(READY_VARIABLE, text, 1);
    rc = end < 0 ? -EMFILE : -posix_spawn(ret_pid, p.path, NULL, NULL, p.argv, environ);
    close(pipe_fd[1]);
    if (end >= 0)
        close(end);
    unsetenv(TWIN_VARIABLE);
    unsetenv(READY_VARIABLE);
    unsetenv(HEIR_VARIABLE);
    if (rc != 0)
        close(pipe_fd[0]);
    *ret_fd = pipe_fd[0];
    return rc;
}

/* Until it serves (true), or ended, took too long, or is not wanted any more. */
WAITS static bool await_successor(struct cloud *cloud, pid_t pid, int fd)
{
    int64_t deadline = env_now(cloud->env) + START_MS * NS_PER_MS;
    char    byte;

    for (;;) {
        ssize_t n = read(fd, &byte, 1);

        if (n == 1)
            return true;
        if (n == 0 || cloud->stopping || env_now(cloud->env) > deadline || task_sleep(LOOK_MS * NS_PER_MS) != 0)
            break;
    }
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
    return false;
}

/* A process that has ended cannot go on when the next one refuses its configuration file, so the program is asked first.
 * Its complaint goes to the log. A check that does not end refuses nothing. */
WAITS static bool next_refuses_config(struct cloud *cloud, struct error *err)
{
    static struct program p;
    int64_t               deadline = env_now(cloud->env) + CHECK_MS * NS_PER_MS;
    int                   count = 0, status = 0;
    pid_t                 pid, ended;

    if (program_find(&p) != 0 || access(p.path, X_OK) != 0)
        return error_set(err, -ENOENT, "the program file cannot be run") != 0;
    if (!p.argv[1] || strcmp(p.argv[1], "node") != 0)   /* Its options stay, but the files that they name may have changed. */
        return fallback_check_files(cloud->plan, cloud->process->tls, err) != 0;
    while (p.argv[count])
        count++;
    if (count == ARGUMENTS_MAX)
        return false;
    p.argv[count] = "--check";
    p.argv[count + 1] = NULL;
    setenv(RELOAD_VARIABLE, cloud->process->tls ? "https" : "http", 1);
    int rc = posix_spawn(&pid, p.path, NULL, NULL, p.argv, environ);
    unsetenv(RELOAD_VARIABLE);
    if (rc != 0)
        return error_set(err, -rc, "the program file cannot be run: %s", error_text(-rc)) != 0;
    while ((ended = waitpid(pid, &status, WNOHANG)) == 0)
        if (env_now(cloud->env) > deadline || task_sleep(LOOK_MS * NS_PER_MS) != 0) {
            kill(pid, SIGKILL);
            waitpid(pid, NULL, WNOHANG);   /* It may hang in a file system. */
            return false;
        }
    return ended == pid && status != 0;
}

bool cloud_succeeded(struct cloud *cloud)
{
    struct error err = { .text = "the next process did not come up" };
    pid_t        pid = 0;
    int          fd = -1, rc = await_predecessor();

    if (rc != 0 || cloud->stopping)
        return false;
    if (!may_overlap(cloud->plan) || disaster_is_importing(cloud)) {
        rc = next_refuses_config(cloud, &err) ? -E_SYNTAX : 0;
        if (cloud->stopping)
            return false;
        if (rc == 0)
            rc = keep_listeners();
        if (rc == 0)
            cloud->process->again = true;
    } else if ((rc = spawn_successor(cloud, &pid, &fd)) == 0) {
        disk_service_has_successor(cloud->services->disks, true);
        rc = await_successor(cloud, pid, fd) ? 0 : -E_UNAVAILABLE;
        disk_service_has_successor(cloud->services->disks, rc == 0);
        close(fd);
    }
    if (!cloud->process->again)
        heir_drop();
    if (rc != 0)
        report_failure(rc, err.text);
    else
        log_info("cloud.restart", "node=%u next=%ld", cloud->plan->node_id, (long)(pid ? pid : getpid()));
    return rc == 0;
}

int cloud_become_next(void)
{
    static struct program p;
    int                   rc = program_find(&p);

    if (rc == 0) {
        fallback_hand_on();
        execv(p.path, p.argv);
        rc = -errno;
    }
    fprintf(stderr, "ringstack: cannot restart: %s\n", error_text(rc));
    return 1;
}

int cloud_spawn_next(void)
{
    static struct program p;
    pid_t                 pid;
    char                  text[32];
    int                   rc = program_find(&p);

    fallback_hand_on();
    if (rc == 0)
        rc = -posix_spawn(&pid, p.path, NULL, NULL, p.argv, environ);
    if (rc) {
        fprintf(stderr, "ringstack: cannot restart: %s\n", error_text(rc));
        return 1;
    }
    snprintf(text, sizeof text, "MAINPID=%ld", (long)pid);
    tell_manager(text);
    log_info("cloud.restart", "next=%ld", (long)pid);
    log_flush();
    return 0;
}

/* --- Ending. --- */

WAITS void cloud_drain(struct cloud *cloud)
{
    uint32_t notice_ms = cloud->process->again || cloud->process->succeeded ? 0 : (uint32_t)cloud->plan->drain_notice_s * 1000;
    uint32_t quiet_ms = cloud->process->again || cloud->process->succeeded || notice_ms ? CLOUD_QUIET_MS : 0;

    if (notice_ms > 0)
        task_sleep(notice_ms * NS_PER_MS);   /* /readyz says 503: balancers go elsewhere before they would be refused. */
    web_ports_drain(cloud, quiet_ms);
    for (unsigned rank = RANKS; rank-- > 0;)   /* The dashboard before the services that it leads to. */
        if (cloud->process->http[rank] && rank != RANK_METRICS)
            http_server_drain(cloud->process->http[rank], quiet_ms);
}
