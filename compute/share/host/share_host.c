/* The node's side of this host's shares: a task for each starts, changes and stops its processes, and reports. */
#include "compute/share/host/share_host.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/conn_pass.h"
#include "base/counter.h"
#include "base/daemon.h"
#include "base/log.h"
#include "base/spawn.h"
#include "compute/network/private.h"
#include "compute/share/host/process.h"
#include "proto/share.pb-c.h"
#include "storage/device/device.h"

COUNTER(share_starts, "Times that this host has started the processes of a share.");

enum {
    TRIES_BEFORE_FAULT = 3,
    RETRY_FIRST_MS = 500,
    RETRY_LAST_MS = 30 * 1000,
    PORT_S = 30,
    APPLY_S = 600, /* Formatting, a journal's replay or a growth, while the disk may be slow. */
    STOP_S = 15,
    LOOK_MS = 20,
    STARTS_AT_ONCE = 4,
    SHARES_MAX = 10000,
    CONFIG_BYTES_MAX = 256 * 1024,
    ADDRESS_MAX = 64
};

struct share {
    struct share *next;
    struct share_host *host;
    char id[UUID_TEXT_MAX], directory[PATH_MAX];
    int directory_fd;
    struct event news;
    struct task_group watcher;
    struct conn *life, *frozen; /* NULL: no process runs; it is not frozen. */
    pid_t pid;                  /* Of the supervisor. */
    bool has_ended;             /* 'life' has. */
    uint32_t callers;           /* Freezes that wait for the keeper. */
    int64_t applied;            /* The generation that the processes serve; 0: none yet. */
    uint32_t failures;          /* In a row. */
    int64_t retry_at;
    struct error fault;
};

struct share_host {
    struct share_host_options options;
    struct mirror *mirror;
    struct mirror_listener listener;
    struct task_group tasks;
    struct credit starts;
    struct wait_group freezes;
    struct share *shares;
};

static int64_t deadline_in(const struct share *s, int64_t seconds)
{
    return env_now(s->host->options.env) + seconds * NS_PER_S;
}

/* NULL: it is not this host's. */
static const Rs__ShareServer *server_of(const struct share_host *host, const char *id)
{
    const struct mirror_record *record = mirror_get(host->mirror, SHARE_SERVER, id);
    const Rs__ShareServer *server = record ? MIRROR_MESSAGE(record, Rs__ShareServer) : NULL;

    return server && strcmp(server->host, host->options.name) == 0 ? server : NULL;
}

static bool is_wanted(const struct share *s)
{
    const Rs__ShareServer *server = server_of(s->host, s->id);

    return server && !server->stopped && !server->leaving;
}

/* --- Its processes. --- */

/* Through the directory's descriptor, since its path may be too long for a socket's address. */
WAITS static int connect_to(const struct share *s, const char *socket, struct conn **ret_conn)
{
    char address[ADDRESS_MAX];

    snprintf(address, sizeof address, "unix:/proc/self/fd/%d/%s", s->directory_fd, socket);
    return conn_connect(s->host->options.env, address, deadline_in(s, STOP_S), ret_conn, NULL);
}

WAITS static void watch_life(void *arg)
{
    struct share *s = arg;

    if (conn_wait_readable(s->life, TASK_FOREVER) == -ECANCELED)
        return;
    s->has_ended = true;
    event_set(&s->news);
}

/* Also those that an earlier node process has started. */
WAITS static void find_processes(struct share *s)
{
    uid_t uid;

    if (connect_to(s, SHARE_LIFE_SOCKET, &s->life) != 0)
        return;
    s->has_ended = false;
    if (!conn_peer_process(s->life, &s->pid, &uid) ||
        task_spawn(task_sched(), &s->watcher, "share.life", watch_life, s))
        s->life = conn_free(s->life);
}

WAITS static void forget_processes(struct share *s)
{
    task_group_close(&s->watcher);
    task_group_init(&s->watcher, task_sched());
    s->life = conn_free(s->life);
    s->frozen = conn_free(s->frozen);
    s->applied = 0;
}

/* False: they still run. */
WAITS static bool stop_processes(struct share *s)
{
    if (s->life == NULL)
        return true;
    if (!conn_peer_closed(s->life))
        kill(s->pid, SIGTERM);
    for (int64_t deadline = deadline_in(s, STOP_S); !conn_peer_closed(s->life);)
        if (env_now(s->host->options.env) > deadline || task_sleep(LOOK_MS * NS_PER_MS))
            return false;
    forget_processes(s);
    return true;
}

struct job {
    struct share *share;
    const Rs__ShareServer *server;
    char space[NETWORK_SPACE_PATH_MAX];
    int disk, rc;
};

static void write_config(void *arg)
{
    struct job *job = arg;
    struct text config = {.limit = CONFIG_BYTES_MAX};

    ganesha_configure(job->server, &config);
    job->rc =
        config.failed ? -ENOMEM : daemon_write(job->share->directory, SHARE_CONFIG_FILE, text_slice(&config));
    text_done(&config);
}

static void launch(void *arg)
{
    struct job *job = arg;
    struct share *s = job->share;
    char gib[32], placement[32], path[PATH_MAX + 8];
    const char *argv[] = {"ringstack",
                          SHARE_SERVER_COMMAND,
                          s->directory,
                          s->id,
                          job->server->port_id,
                          gib,
                          job->server->blank ? "blank" : "used",
                          placement,
                          NULL};

    snprintf(gib, sizeof gib, "%lld", (long long)job->server->size);
    snprintf(placement, sizeof placement, "%llu", (unsigned long long)job->server->placement);
    snprintf(path, sizeof path, "%s/log", s->directory);
    daemon_keep_log(path);
    int log = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0600);
    int space = open(job->space, O_RDONLY | O_CLOEXEC);
    const int files[SHARE_FDS] = {job->disk, log, log, SPAWN_NULL, space};
    job->rc = log < 0 || space < 0
                  ? -errno
                  : spawn_self_and_wait(&(struct spawn){(char *const *)argv, files, SHARE_FDS});
    close(log);
    close(space);
}

WAITS static int run_job(struct job *job, void (*run)(void *job))
{
    return env_work(job->share->host->options.env, WORK_IO, run, job) ?: job->rc;
}

WAITS static int start_processes(struct job *job, struct error *err)
{
    struct share *s = job->share;
    const struct share_host_options *o = &s->host->options;
    struct network_tap tap;
    struct conn *conn = NULL;
    int ends[2];
    int rc = network_agent_tap(o->network, job->server->port_id, deadline_in(s, PORT_S), &tap, err);

    if (rc)
        return rc;
    rc = network_agent_share_space(o->network, s->id, job->space);
    if (rc)
        return error_set(err, rc, "its network cannot be set up: %s", error_text(rc));
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0)
        return error_set(err, -errno, "no socket: %s", error_text(errno));
    job->disk = ends[1];
    rc = conn_adopt(o->env, ends[0], &conn);
    if (rc == 0)
        rc = run_job(job, launch);
    close(ends[1]);
    if (rc) {
        conn_free(conn);
        return error_set(err, rc, "its processes do not start: %s", error_text(rc));
    }
    counter_inc(share_starts);
    find_processes(s);
    o->serve_disk(o->ctx, conn, s->id);
    return s->life ? 0 : -E_CLOSED;
}

/* Waits in steps, since the share may be wanted elsewhere meanwhile. -E_CLOSED: the processes have ended. */
WAITS static int read_answer(const struct share *s, struct conn *conn, int64_t deadline,
                             struct share_answer *ret)
{
    for (size_t size = 0, got = 0; size < sizeof *ret; size += got) {
        int rc = conn_read(conn, (char *)ret + size, sizeof *ret - size, deadline_in(s, 1), &got);

        if (rc == -ETIMEDOUT && is_wanted(s) && env_now(s->host->options.env) < deadline)
            got = 0;
        else if (rc || got == 0)
            return rc == -ETIMEDOUT || rc == -ECANCELED ? rc : -E_CLOSED;
    }
    ret->why[sizeof ret->why - 1] = '\0';
    return 0;
}

WAITS static int ask_keeper(const struct share *s, struct conn *conn, struct slice request, int64_t seconds,
                            struct share_answer *ret)
{
    int64_t deadline = deadline_in(s, seconds);
    int rc = conn_write(conn, &(struct iovec){(void *)request.data, request.size}, 1, deadline);

    return rc ? -E_CLOSED : read_answer(s, conn, deadline, ret);
}

WAITS static int apply(struct share *s, const Rs__ShareServer *server, struct error *err)
{
    uint8_t request[1 + sizeof(uint32_t) + sizeof(uint64_t)] = {SHARE_APPLY};
    int64_t deadline = deadline_in(s, APPLY_S);
    struct share_answer answer;
    struct conn *conn = NULL;

    while (connect_to(s, SHARE_CONTROL_SOCKET, &conn) != 0) { /* The supervisor is still opening the disk. */
        if (s->has_ended || !is_wanted(s) || env_now(s->host->options.env) > deadline)
            return s->has_ended ? -E_CLOSED : error_set(err, -ETIMEDOUT, "its disk does not open");
        if (task_sleep(LOOK_MS * NS_PER_MS))
            return -ECANCELED;
    }
    put_u32be(request + 1, (uint32_t)server->size);
    put_u64be(request + 1 + sizeof(uint32_t), server->placement);
    int rc = ask_keeper(s, conn, slice_of(request, sizeof request), APPLY_S, &answer);
    conn_free(conn);
    if (rc)
        return rc == -E_CLOSED ? rc : error_set(err, rc, "its file system does not answer");
    s->applied = server->generation;
    return answer.result == SHARE_DONE ? 0 : error_set(err, -EIO, "%s", answer.why);
}

static void read_complaint(void *arg)
{
    struct share *s = arg;
    char line[DAEMON_LINE_MAX];

    daemon_complaint(s->directory, SHARE_LOG_MARK, line);
    const char *mark = strstr(line, SHARE_LOG_MARK);
    error_set(&s->fault, -E_CLOSED, "%s", mark ? mark + strlen(SHARE_LOG_MARK) : "its processes were killed");
}

/* -E_CLOSED stands for whatever the log says. */
WAITS static void note_failure(struct share *s, int rc, const struct error *err)
{
    int64_t pause_ms = s->failures < 8 ? (int64_t)RETRY_FIRST_MS << s->failures : RETRY_LAST_MS;

    s->fault = *err;
    if (rc == -E_CLOSED) {
        stop_processes(s);
        s->fault = (struct error){0};
        env_work(s->host->options.env, WORK_IO, read_complaint, s);
    }
    log_warn("share.stopped", "share=%s why=\"%s\"", s->id, s->fault.text);
    s->retry_at =
        env_now(s->host->options.env) + (pause_ms < RETRY_LAST_MS ? pause_ms : RETRY_LAST_MS) * NS_PER_MS;
    s->failures++;
}

WAITS static void serve(struct share *s, struct arena *arena)
{
    struct job job = {.share = s, .server = record_copy(arena, &server_of(s->host, s->id)->base)};
    struct error err = {0};
    bool is_start = s->life == NULL;

    if (job.server == NULL || (is_start && credit_take(&s->host->starts, 1, TASK_FOREVER)))
        return;
    int rc = run_job(&job, write_config);
    if (rc) {
        error_set(&err, rc, "its configuration cannot be written: %s", error_text(rc));
        stop_processes(s); /* They would go on by rules that have been deleted. */
    }
    if (rc == 0 && is_start)
        rc = start_processes(&job, &err);
    if (is_start)
        credit_give(&s->host->starts, 1);
    if (rc == 0)
        rc = apply(s, job.server, &err);
    if (rc == 0) {
        s->failures = 0;
        s->fault = (struct error){0};
    } else if (rc != -ECANCELED && is_wanted(s)) {
        note_failure(s, rc, &err);
    }
}

/* --- Reports. --- */

/* A start that fails once or twice, as while a proxy restarts, is not worth a user's alarm. */
WAITS static int report(struct share *s, struct arena *arena)
{
    const Rs__ShareServer *server = server_of(s->host, s->id);
    const struct mirror_record *old = mirror_get(s->host->mirror, SHARE_REPORT, s->id);
    Rs__ShareReport report = RS__SHARE_REPORT__INIT;
    struct txn txn;

    if (server == NULL || (s->life && !is_wanted(s)))
        return 0;
    report.generation = server->generation;
    report.serving = s->life && s->applied;
    report.has_rules = report.serving && s->applied == server->generation;
    if (is_wanted(s) && s->failures >= TRIES_BEFORE_FAULT)
        report.fault = s->fault.text;
    if (is_wanted(s) && !report.fault[0] && (s->failures || !report.has_rules))
        return 0;
    if (old && slice_equal(record_pack(arena, &report.base), record_pack(arena, old->message)))
        return 0;
    txn_begin(&txn, s->host->mirror, arena);
    txn_require_same(&txn, mirror_get(s->host->mirror, SHARE_SERVER, s->id));
    txn_set(&txn, SHARE_REPORT, s->id, &report.base);
    return txn_commit(&txn);
}

/* --- A share's task. --- */

static void open_directory(void *arg)
{
    struct share *s = arg;

    mkdir(s->host->options.directory, 0700);
    mkdir(s->directory, 0700);
    s->directory_fd = open(s->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static void remove_directory(void *arg)
{
    const struct share *s = arg;

    unlinkat(s->directory_fd, "root", AT_REMOVEDIR);
    daemon_remove(s->directory);
}

/* Returns when to look again at the latest. */
WAITS static int64_t take_step(struct share *s, struct arena *arena)
{
    struct env *env = s->host->options.env;

    if (s->life && s->has_ended)
        note_failure(s, -E_CLOSED, &(struct error){0});
    if (!is_wanted(s)) {
        s->failures = 0;
        s->retry_at = 0;
        stop_processes(s);
    } else if ((s->applied != server_of(s->host, s->id)->generation || s->failures) &&
               (env_now(env) >= s->retry_at ||
                (s->applied && s->applied != server_of(s->host, s->id)->generation))) {
        serve(s, arena);
    }
    if (report(s, arena) || (s->life && !is_wanted(s)))
        return env_now(env) + RETRY_FIRST_MS * NS_PER_MS;
    return s->failures ? s->retry_at : TASK_FOREVER;
}

static void share_free(struct share *s)
{
    struct share **at = &s->host->shares;

    while (*at != s)
        at = &(*at)->next;
    *at = s->next;
    if (s->directory_fd >= 0)
        close(s->directory_fd);
    free(s);
}

static void look_at(struct share_host *host, const char *id);

WAITS static void run_share(void *arg)
{
    struct share *s = arg;
    struct share_host *host = s->host;
    char id[UUID_TEXT_MAX];
    struct arena arena;

    env_work(host->options.env, WORK_IO, open_directory, s);
    find_processes(s);
    while (!task_cancelled()) {
        event_clear(&s->news);
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        int64_t deadline = take_step(s, &arena);
        arena_done(&arena);
        if (s->life == NULL && s->callers == 0 && server_of(host, s->id) == NULL)
            break;
        event_wait(&s->news, deadline);
    }
    if (task_cancelled())
        return;
    env_work(host->options.env, WORK_IO, remove_directory, s);
    memcpy(id, s->id, sizeof id);
    share_free(s);
    look_at(host, id); /* It may have come back meanwhile. */
}

static struct share *find_share(const struct share_host *host, const char *id)
{
    struct share *s = host->shares;

    while (s && strcmp(s->id, id) != 0)
        s = s->next;
    return s;
}

static void add_share(struct share_host *host, const char *id)
{
    struct share *s = uuid_parse(slice_str(id), NULL) && !find_share(host, id) ? calloc(1, sizeof *s) : NULL;

    if (s == NULL)
        return;
    *s = (struct share){.next = host->shares, .host = host, .directory_fd = -1};
    snprintf(s->id, sizeof s->id, "%.36s", id);
    snprintf(s->directory, sizeof s->directory, "%.3900s/%.36s", host->options.directory, id);
    task_group_init(&s->watcher, host->options.env->sched);
    host->shares = s;
    if (task_spawn(host->options.env->sched, &host->tasks, "share", run_share, s))
        share_free(s);
}

static void look_at(struct share_host *host, const char *id)
{
    struct share *s = find_share(host, id);

    if (s)
        event_set(&s->news);
    else if (server_of(host, id))
        add_share(host, id);
}

static void changed(void *ctx, const char *key)
{
    struct share_host *host = ctx;

    if (key == NULL) {
        for (struct share *s = host->shares; s; s = s->next)
            event_set(&s->news);
        MIRROR_EACH_BY(r, host->mirror, SHARE_SERVER, "host", host->options.name)
            add_share(host, record_text(r->message, "id"));
    } else if (slice_starts(slice_str(key), slice_str(neutron_kinds[SHARE_SERVER].prefix)) ||
               slice_starts(slice_str(key), slice_str(neutron_kinds[SHARE_REPORT].prefix))) {
        look_at(host, strchr(key, '/') + 1);
    }
}

/* --- Freezing. --- */

WAITS static int freeze(struct share_host *host, const Rs__ShareFreeze *request, struct error *err)
{
    struct share *s = find_share(host, request->id);
    struct share_answer answer = {0};
    struct conn *conn = s ? s->frozen : NULL;

    if (s == NULL)
        return error_set(err, -EAGAIN, "the share is not on this host");
    if (s->life == NULL || (request->thaw && conn == NULL))
        return error_set(err, -ENOENT,
                         request->thaw ? "the share was not frozen" : "the share is not mounted");
    s->frozen = NULL;
    if (!request->thaw)
        conn = conn_free(conn); /* Of a proxy that has died. */
    s->callers++;
    int rc = conn ? 0 : connect_to(s, SHARE_CONTROL_SOCKET, &conn);
    if (rc == 0)
        rc = ask_keeper(s, conn, slice_of(&(char){request->thaw ? SHARE_THAW : SHARE_FREEZE}, 1),
                        SHARE_FREEZE_WAIT_S, &answer);
    s->callers--;
    event_set(&s->news);
    if (rc == 0 && answer.result == SHARE_DONE && !request->thaw && s->frozen == NULL) {
        s->frozen = conn;
        return 0;
    }
    conn_free(conn);
    if (rc)
        return error_set(err, -E_UNAVAILABLE,
                         request->thaw ? "the share was thawed early" : "the share does not answer");
    return answer.result == SHARE_DONE ? 0 : error_set(err, -EIO, "%s", answer.why);
}

WAITS static int answer_freeze(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                               struct error *err)
{
    struct share_host *host = ctx;

    (void)reply;
    if (host == NULL || request->message->head == NULL)
        return -E_UNAVAILABLE;
    wait_group_add(&host->freezes, 1);
    int rc = freeze(host, (const Rs__ShareFreeze *)request->message->head, err);
    wait_group_done(&host->freezes);
    return rc;
}

static void answer_by(struct rpc *rpc, struct share_host *host)
{
    rpc_register(rpc, METHOD_SHARE_FREEZE, "share-freeze", &rs__share_freeze__descriptor, NULL, answer_freeze,
                 host);
}

/* --- Start and end. --- */

int share_host_start(const struct share_host_options *options, struct share_host **ret_host,
                     struct error *err)
{
    struct share_host *host = calloc(1, sizeof *host);

    if (host == NULL)
        return error_set(err, -ENOMEM, "no memory");
    host->options = *options;
    host->mirror = neutron_mirror(options->neutron);
    host->listener = (struct mirror_listener){.changed = changed, .ctx = host};
    task_group_init(&host->tasks, options->env->sched);
    credit_init(&host->starts, STARTS_AT_ONCE, SHARES_MAX);
    DIR *directory = opendir(options->directory);
    for (const struct dirent *entry;
         directory && (entry = readdir(directory));) /* NOLINT(concurrency-mt-unsafe) */
        add_share(host, entry->d_name);
    if (directory)
        closedir(directory);
    changed(host, NULL);
    mirror_listen(host->mirror, &host->listener);
    answer_by(options->rpc, host);
    *ret_host = host;
    return 0;
}

struct share_host *share_host_stop(struct share_host *host, bool keep)
{
    if (host == NULL)
        return NULL;
    answer_by(host->options.rpc, NULL);
    mirror_unlisten(host->mirror, &host->listener);
    task_group_close(&host->tasks);
    wait_group_wait_shielded(&host->freezes);
    for (const struct share *s = host->shares; s && !keep; s = s->next) /* All at once. */
        if (s->life && !conn_peer_closed(s->life))
            kill(s->pid, SIGTERM);
    for (struct share *s = host->shares, *next; s; s = next) {
        next = s->next;
        if (!keep)
            stop_processes(s);
        forget_processes(s);
        share_free(s);
    }
    free(host);
    return NULL;
}

uint32_t share_host_count(const struct share_host *host)
{
    return host ? mirror_count_by(host->mirror, SHARE_SERVER, "host", host->options.name) : 0;
}
