/* base/daemon.c - see daemon.h. Between fork() and execve() only calls are made that are safe when other threads held locks. */
#include "base/daemon.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <linux/landlock.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { NOT_STARTED = 127, LOOK_MS = 2, CAPABILITIES = 64, PATH_BYTES = 1024 };

/* --- In the child. --- */

static void allow(int set, const char *path, uint64_t access)
{
    struct landlock_path_beneath_attr one = { .allowed_access = access, .parent_fd = open(path, O_PATH | O_CLOEXEC) };

    if (one.parent_fd >= 0)
        syscall(SYS_landlock_add_rule, set, LANDLOCK_RULE_PATH_BENEATH, &one, 0);
}

/* A kernel without Landlock leaves it the files of this process's user. */
static void close_files(const char *directory, const char *device)
{
    static const char *const readable[] = { "/usr", "/lib", "/lib64", "/etc", "/proc" };
    struct landlock_ruleset_attr rules = { .handled_access_fs = (LANDLOCK_ACCESS_FS_MAKE_SYM << 1) - 1 };
    int set = (int)syscall(SYS_landlock_create_ruleset, &rules, sizeof rules.handled_access_fs, 0);

    if (set < 0)
        return;
    for (size_t i = 0; i < sizeof readable / sizeof readable[0]; i++)
        allow(set, readable[i], LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_READ_DIR | LANDLOCK_ACCESS_FS_EXECUTE);
    allow(set, "/etc/resolv.conf", LANDLOCK_ACCESS_FS_READ_FILE);   /* Often a link into /run. */
    allow(set, "/dev/urandom", LANDLOCK_ACCESS_FS_READ_FILE);
    allow(set, "/dev/null", LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_WRITE_FILE);
    if (device)
        allow(set, device, LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_WRITE_FILE);
    allow(set, directory, rules.handled_access_fs);
    if (syscall(SYS_landlock_restrict_self, set, 0) != 0)
        _exit(NOT_STARTED);
}

/* Without its capabilities root cannot enter another user's directory, such as the home of whoever ran sudo. */
static bool needs_override(const char *directory)
{
    char        path[PATH_BYTES];
    struct stat st;
    size_t      size = strnlen(directory, sizeof path - 1);

    memcpy(path, directory, size);
    for (char *end = path + size; end; end = strrchr(path, '/')) {
        *end = '\0';
        if (stat(path, &st) == 0 && st.st_uid != geteuid())
            return true;
    }
    return false;
}

static void become(const struct daemon *daemon, int log, pid_t parent)
{
    const char *env[DAEMON_VARIABLES_MAX + 3] = { "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C" };
    sigset_t    none;
    int         null = open("/dev/null", O_RDWR);

    for (int i = 0; daemon->environment && i < DAEMON_VARIABLES_MAX && daemon->environment[i]; i++)
        env[2 + i] = daemon->environment[i];
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    signal(SIGPIPE, SIG_DFL);
    if (!daemon->outlive)
        prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (daemon->timer_slack_us)
        prctl(PR_SET_TIMERSLACK, daemon->timer_slack_us * 1000UL);
    if (getppid() != parent || setsid() < 0 || null < 0 || dup2(null, 0) < 0 || dup2(log, 1) < 0 || dup2(log, 2) < 0 || close_range(3, ~0U, 0) != 0)
        _exit(NOT_STARTED);
    uint64_t kept = daemon->capabilities | (needs_override(daemon->directory) ? 1 << CAP_DAC_OVERRIDE : 0);
    for (int i = 0; i < CAPABILITIES; i++)
        if ((kept >> i & 1) == 0)
            prctl(PR_CAPBSET_DROP, i, 0, 0, 0);   /* Numbers that the kernel does not know are refused. */
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        _exit(NOT_STARTED);
    close_files(daemon->directory, daemon->device);
    execve(daemon->argv[0], (char *const *)(uintptr_t)daemon->argv, (char *const *)(uintptr_t)env);
    _exit(NOT_STARTED);
}

/* --- On the worker. --- */

int64_t daemon_now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void last_line(const char *path, char out[DAEMON_LINE_MAX])
{
    char    text[4096];
    int     fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : read(fd, text, sizeof text - 1);

    if (fd >= 0)
        close(fd);
    while (size > 0 && text[size - 1] == '\n')
        size--;
    text[size > 0 ? size : 0] = '\0';
    const char *line = strrchr(text, '\n');
    snprintf(out, DAEMON_LINE_MAX, "%.*s", DAEMON_LINE_MAX - 1, line ? line + 1 : text);
}

/* 0: it runs; else how it ended. */
static int wait_ready(const struct daemon *daemon, pid_t pid, const char *ready)
{
    int64_t     until = daemon_now_ms() + DAEMON_READY_MS;
    struct stat st;

    for (;;) {
        if (waitpid(pid, NULL, WNOHANG) == pid)
            return -E_CLOSED;
        if (daemon->ready == NULL || (stat(ready, &st) == 0 && st.st_size > 0))
            return 0;
        if (daemon_now_ms() > until) {
            daemon_stop(pid);
            return -ETIMEDOUT;
        }
        poll(NULL, 0, LOOK_MS);
    }
}

int daemon_start(const struct daemon *daemon, pid_t *ret_pid, struct error *err)
{
    char  log[PATH_BYTES], ready[PATH_BYTES], line[DAEMON_LINE_MAX];
    pid_t self = getpid();

    if ((size_t)snprintf(log, sizeof log, "%s/log", daemon->directory) >= sizeof log ||
        (size_t)snprintf(ready, sizeof ready, "%s/%s", daemon->directory, daemon->ready ? daemon->ready : "") >= sizeof ready)
        return error_set(err, -ENAMETOOLONG, "the directory's name is too long");
    if (daemon->ready)
        unlink(ready);
    daemon_keep_log(log);
    int fd = open(log, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return error_set(err, -errno, "cannot write %s: %s", log, error_text(errno));
    pid_t pid = fork();
    if (pid == 0)
        become(daemon, fd, self);
    int rc = pid < 0 ? -errno : 0;
    close(fd);
    if (rc == 0)
        rc = wait_ready(daemon, pid, ready);
    if (rc) {
        last_line(log, line);
        return error_set(err, rc, "%s did not start: %s", daemon->argv[0], line[0] ? line : error_text(rc));
    }
    *ret_pid = pid;
    return 0;
}

void daemon_stop(pid_t pid)
{
    int signals[] = { SIGTERM, SIGKILL };

    for (int i = 0; i < 2; i++) {
        int64_t until = daemon_now_ms() + DAEMON_STOP_MS;
        kill(pid, signals[i]);
        /* One that an earlier process started is not our child: it is only looked at. */
        while (waitpid(pid, NULL, WNOHANG) == 0 || kill(pid, 0) == 0) {
            if (daemon_now_ms() > until)
                break;
            poll(NULL, 0, LOOK_MS);
        }
        if (kill(pid, 0) != 0)
            return;
    }
}

bool daemon_runs(pid_t pid, const char *argument)
{
    char path[64], text[4096];

    if (pid <= 1 || waitpid(pid, NULL, WNOHANG) == pid)
        return false;
    snprintf(path, sizeof path, "/proc/%d/cmdline", (int)pid);
    int     fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : read(fd, text, sizeof text - 1);
    if (fd >= 0)
        close(fd);
    text[size > 0 ? size : 0] = '\0';
    for (char *a = text; a < text + size; a += strlen(a) + 1)
        if (strcmp(a, argument) == 0)
            return true;
    return false;
}

uint64_t daemon_activity(pid_t pid)
{
    char               path[64], text[1024];
    unsigned long long minor_faults, major_faults, user_ticks, system_ticks;

    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    int     fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : read(fd, text, sizeof text - 1);
    if (fd >= 0)
        close(fd);
    text[size > 0 ? size : 0] = '\0';
    const char *name_end = strrchr(text, ')');
    if (!name_end || sscanf(name_end + 1, " %*c %*d %*d %*d %*d %*d %*u %llu %*u %llu %*u %llu %llu", &minor_faults, &major_faults, &user_ticks, &system_ticks) != 4)
        return 0;
    return minor_faults + major_faults + user_ticks + system_ticks;
}

void daemon_note_miss(struct daemon_silence *silence, uint64_t activity)
{
    silence->misses++;
    silence->idle_misses = activity && activity == silence->activity ? silence->idle_misses + 1 : 0;
    silence->activity = activity;
}
