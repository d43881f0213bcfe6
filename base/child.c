/* base/child.c - see child.h. Between fork() and execve() only calls are made that are safe when other threads held locks. */
#include "base/child.h"

#include <fcntl.h>
#include <linux/filter.h>
#include <linux/landlock.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <pthread.h>
#include <seccomp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

enum { LOOK_MS = 100, FILES_MAX = 256, NOT_STARTED = 127, FILTER_MAX = 128 /* BPF instructions. */ };

struct job {
    const struct child *child;
    struct child_end   *end;
    int64_t             left_ns;
    int                 rc;
};

enum { SOCKET_FD = 3, NOBODY = 65534 };

bool child_user_exists(uint32_t uid)
{
    FILE *map = fopen("/proc/self/uid_map", "re");
    char  line[128], *at;
    bool  found = !map;   /* A kernel without user namespaces. */

    while (!found && fgets(line, sizeof line, map)) {
        unsigned long first = strtoul(line, &at, 10);

        strtoul(at, &at, 10);
        found = uid >= first && uid - first < strtoul(at, NULL, 10);
    }
    if (map)
        fclose(map);
    return found;
}

/* --- In the child. --- */

/* The socket's directory is closed to other users, so the child reaches it by a descriptor. */
static bool lend_socket(const char *path, uid_t user)
{
    int fd = open(path, O_PATH);

    return fd >= 0 && (user == 0 || fchownat(fd, "", user, user, AT_EMPTY_PATH) == 0) && dup2(fd, SOCKET_FD) == SOCKET_FD;
}

/* Not by libc, which would signal threads that this process does not have. */
static bool become_user(uid_t user)
{
    return syscall(SYS_setgroups, 0, NULL) == 0 && syscall(SYS_setresgid, user, user, user) == 0 && syscall(SYS_setresuid, user, user, user) == 0;
}

/* Files: programs and libraries, to read. A kernel without Landlock lets the child read what this process may: then it is the other
 * measures, and that nothing tells it to, that protect them. */
static void close_files(void)
{
    static const struct { const char *path; bool directory; } allowed[] = {
        { "/usr", true }, { "/lib", true }, { "/lib64", true }, { "/etc/ld.so.cache", false }, { "/dev/null", false }, { "/dev/urandom", false },
    };
    const uint64_t read = LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_EXECUTE;
    struct landlock_ruleset_attr rules = { .handled_access_fs = (LANDLOCK_ACCESS_FS_MAKE_SYM << 1) - 1 };
    int set = (int)syscall(SYS_landlock_create_ruleset, &rules, sizeof rules.handled_access_fs, 0);

    for (size_t i = 0; set >= 0 && i < sizeof allowed / sizeof allowed[0]; i++) {
        struct landlock_path_beneath_attr one = {
            .allowed_access = read | (allowed[i].directory ? LANDLOCK_ACCESS_FS_READ_DIR : 0), .parent_fd = open(allowed[i].path, O_PATH | O_CLOEXEC),
        };
        if (one.parent_fd >= 0)
            syscall(SYS_landlock_add_rule, set, LANDLOCK_RULE_PATH_BENEATH, &one, 0);
    }
    if (set >= 0 && syscall(SYS_landlock_restrict_self, set, 0) != 0)
        _exit(NOT_STARTED);
}

static void limit(int what, uint64_t value)
{
    struct rlimit limit = { value, value };
    if (setrlimit((__rlimit_resource_t)what, &limit) != 0)
        _exit(NOT_STARTED);
}

static void become(const struct child *child, const struct sock_fprog *filter, int output, pid_t parent, uid_t user)
{
    char *const env[] = { "PATH=/usr/bin:/bin", "LC_ALL=C", NULL };
    sigset_t    none;
    int         null = open("/dev/null", O_RDWR);

    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    signal(SIGPIPE, SIG_DFL);
    if (null < 0 || dup2(null, 0) < 0 || dup2(output, 1) < 0 || dup2(output, 2) < 0 || close_range(3, ~0U, 0) != 0 ||
        (child->socket && !lend_socket(child->socket, user)) || (user && !become_user(user)))
        _exit(NOT_STARTED);
    prctl(PR_SET_PDEATHSIG, SIGKILL);   /* A change of the user would clear it. */
    if (getppid() != parent || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        _exit(NOT_STARTED);
    limit(RLIMIT_AS, child->memory_max);
    limit(RLIMIT_CPU, child->cpu_s_max);
    limit(RLIMIT_FSIZE, 0);
    limit(RLIMIT_CORE, 0);
    limit(RLIMIT_NOFILE, FILES_MAX);
    close_files();
    if (prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, filter) != 0)
        _exit(NOT_STARTED);
    execve(child->argv[0], (char *const *)(uintptr_t)child->argv, env);
    _exit(NOT_STARTED);
}

/* --- On a worker. --- */

/* No sockets but unix ones, and none of what makes them, or looks into other processes, by another way. Compiled before fork(),
 * because libseccomp allocates; under a lock, because it has global state. */
static int compile_filter(struct sock_fprog *program)
{
    static const int denied[] = {
        SCMP_SYS(io_uring_setup), SCMP_SYS(ptrace), SCMP_SYS(process_vm_readv), SCMP_SYS(process_vm_writev), SCMP_SYS(bpf),
        SCMP_SYS(userfaultfd), SCMP_SYS(keyctl), SCMP_SYS(add_key), SCMP_SYS(mount), SCMP_SYS(unshare), SCMP_SYS(setns),
    };
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    const ssize_t          capacity = FILTER_MAX * sizeof *program->filter;
    int                    fd = memfd_create("seccomp", MFD_CLOEXEC);

    if (fd < 0)
        return -errno;
    pthread_mutex_lock(&lock);
    scmp_filter_ctx ctx = seccomp_init(SCMP_ACT_ALLOW);
    bool ok = ctx && seccomp_attr_set(ctx, SCMP_FLTATR_ACT_BADARCH, SCMP_ACT_KILL_PROCESS) == 0 &&
              seccomp_rule_add(ctx, SCMP_ACT_ERRNO(EPERM), SCMP_SYS(socket), 1, SCMP_A0(SCMP_CMP_NE, AF_UNIX, 0)) == 0;
    for (size_t i = 0; ok && i < sizeof denied / sizeof denied[0]; i++)
        ok = seccomp_rule_add(ctx, SCMP_ACT_ERRNO(EPERM), denied[i], 0) == 0;
    ssize_t size = ok && seccomp_export_bpf(ctx, fd) == 0 ? pread(fd, program->filter, (size_t)capacity, 0) : 0;
    seccomp_release(ctx);
    pthread_mutex_unlock(&lock);
    close(fd);
    program->len = (unsigned short)((size_t)size / sizeof *program->filter);
    return size > 0 && size < capacity ? 0 : -ENOTSUP;
}

/* What the child wrote; past the limit it is thrown away. False: it will write no more. */
static bool take_output(int fd, struct child_end *end, size_t *size)
{
    char    more[512];
    ssize_t n = read(fd, more, sizeof more);

    if (n > 0) {
        size_t room = CHILD_OUTPUT_MAX - 1 - *size, keep = (size_t)n < room ? (size_t)n : room;
        memcpy(end->output + *size, more, keep);
        *size += keep;
    }
    return n > 0 || (n < 0 && (errno == EAGAIN || errno == EINTR));
}

/* To its end: the child's status, as waitpid() has it. */
static int watch(struct job *job, pid_t pid, int fd)
{
    int64_t began = (int64_t)uv_hrtime();
    size_t  size = 0;
    int     status = 0;
    bool    open = true;

    for (;;) {
        struct pollfd p = { .fd = open ? fd : -1, .events = POLLIN };
        if (poll(&p, 1, open ? LOOK_MS : 1) > 0)
            open = take_output(fd, job->end, &size);
        if (waitpid(pid, &status, WNOHANG) == pid)
            break;
        bool stop = job->child->stop && atomic_load(job->child->stop);
        if (job->rc == 0 && (stop || (int64_t)uv_hrtime() - began > job->left_ns)) {
            job->rc = stop ? -ECANCELED : -ETIMEDOUT;
            kill(pid, SIGKILL);
        }
    }
    while (open) {
        struct pollfd p = { .fd = fd, .events = POLLIN };
        open = poll(&p, 1, 0) > 0 && take_output(fd, job->end, &size);
    }
    job->end->output[size] = '\0';
    return status;
}

static void run(void *arg)
{
    struct job *job = arg;
    int         fd[2];
    pid_t       self = getpid();
    uid_t       user = geteuid() != 0 ? 0 : child_user_exists(CHILD_USER) ? CHILD_USER : NOBODY;
    struct sock_filter code[FILTER_MAX];
    struct sock_fprog  filter = { .filter = code };

    job->rc = compile_filter(&filter);
    if (job->rc)
        return;
    if (pipe2(fd, O_CLOEXEC) != 0) {
        job->rc = -errno;
        return;
    }
    pid_t pid = fork();
    if (pid == 0)
        become(job->child, &filter, fd[1], self, user);
    close(fd[1]);
    if (pid < 0) {
        job->rc = -errno;
    } else {
        int status = watch(job, pid, fd[0]);
        job->end->status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
        if (job->rc == 0 && !WIFEXITED(status))
            job->rc = -E_FORBIDDEN;
    }
    close(fd[0]);
}

int child_run(struct env *env, const struct child *child, int64_t deadline, struct child_end *ret_end, struct error *err)
{
    struct job job = { .child = child, .end = ret_end, .left_ns = deadline - env_now(env) };

    *ret_end = (struct child_end) { 0 };
    int rc = env_work(env, WORK_IO, run, &job);
    if (rc)
        return rc;
    return job.rc ? error_set(err, job.rc, "%s was ended: %s", child->argv[0], error_text(job.rc)) : 0;
}
