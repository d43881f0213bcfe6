/* admin/health/smartctl.c - see smartctl.h. The rooms of base/child.h and base/daemon.h do not fit: smartctl needs the
 * node's rights on the disk, and may be impossible to kill. */
#include "admin/health/smartctl.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { POLL_MS = 50 };

struct run {
    const char **argv; /* The first is left for the program. */
    pid_t pid;
    int output, rc;
};

bool smartctl_find(char ret_path[PATH_MAX])
{
    for (const char *at = getenv("PATH"); at && *at; at += *at == ':') {
        int size = (int)strcspn(at, ":");

        if (*at == '/' && snprintf(ret_path, PATH_MAX, "%.*s/smartctl", size, at) < PATH_MAX &&
            access(ret_path, X_OK) == 0)
            return true;
        at += size;
    }
    snprintf(ret_path, PATH_MAX, "/usr/sbin/smartctl");
    return access(ret_path, X_OK) == 0;
}

static int spawn(const char *program, struct run *run, int output)
{
    char *const environment[] = {"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, all;

    run->argv[0] = program;
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes,
                             POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawn_file_actions_init(&files);
    bool prepared = posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO) == 0 &&
                    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDWR, 0) == 0 &&
                    posix_spawn_file_actions_adddup2(&files, STDIN_FILENO, STDERR_FILENO) == 0 &&
                    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1) == 0;
    int rc = prepared ? -posix_spawn(&run->pid, program, &files, &attributes,
                                     (char *const *)(uintptr_t)run->argv, environment)
                      : -ENOMEM;
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attributes);
    return rc;
}

static void start_run(void *arg)
{
    struct run *run = arg;
    char program[PATH_MAX];
    int ends[2];

    if (!smartctl_find(program)) {
        run->rc = -ENOENT;
        return;
    }
    if (pipe2(ends, O_CLOEXEC) != 0) {
        run->rc = -errno;
        return;
    }
    run->output = ends[0];
    run->rc = fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0 ? spawn(program, run, ends[1]) : -errno;
    close(ends[1]);
    if (run->rc)
        close(ends[0]);
}

/* Reads until smartctl has ended. Its exit status repeats what the output says. */
WAITS static int collect_output(struct env *env, const struct run *run, int64_t deadline, char *output,
                                size_t *size)
{
    for (;;) {
        bool ended = waitpid(run->pid, NULL, WNOHANG) != 0;

        for (ssize_t n; (n = read(run->output, output + *size, SMART_OUTPUT_MAX - *size)) > 0;)
            *size += (size_t)n;
        if (ended)
            return 0;
        if (*size == SMART_OUTPUT_MAX)
            return -E_LIMIT;
        if (env_now(env) >= deadline)
            return -ETIMEDOUT;
        int rc = task_sleep(POLL_MS * NS_PER_MS);
        if (rc)
            return rc;
    }
}

/* Reaps the stuck runs that have ended. Returns a free slot, or NULL if no run may begin on this disk. */
static struct stuck_run *reserve_slot(struct smartctl *smartctl, const struct smart_address *disk)
{
    struct stuck_run *spare = NULL;

    for (struct stuck_run *run = smartctl->stuck; run < smartctl->stuck + SMARTCTL_STUCK_MAX; run++) {
        if (run->pid && waitpid(run->pid, NULL, WNOHANG) != 0)
            run->pid = 0;
        if (!run->pid)
            spare = run;
        else if (strcmp(run->disk.device, disk->device) == 0 && strcmp(run->disk.type, disk->type) == 0)
            return NULL;
    }
    return spare;
}

/* '*ret_output' is the caller's. */
WAITS static int run_smartctl(struct smartctl *smartctl, const struct smart_address *disk, const char **argv,
                              char **ret_output, size_t *ret_size)
{
    struct stuck_run *slot = reserve_slot(smartctl, disk);
    int64_t deadline = env_now(smartctl->env) + smartctl->timeout_s * NS_PER_S;
    struct run run = {.argv = argv};

    if (!slot)
        return -EBUSY;
    int rc = env_work(smartctl->env, WORK_IO, start_run, &run);
    if (rc || run.rc)
        return rc ? rc : run.rc;
    *ret_output = malloc(SMART_OUTPUT_MAX);
    rc = *ret_output ? collect_output(smartctl->env, &run, deadline, *ret_output, ret_size) : -ENOMEM;
    close(run.output);
    if (rc) {
        kill(-run.pid, SIGKILL);
        *slot = (struct stuck_run){run.pid, *disk};
    }
    return rc;
}

int smartctl_read(struct smartctl *smartctl, const struct smart_address *disk, struct smart_reading *ret)
{
    const char *argv[] = {NULL, "--json",   "--all",      "-l", "ssd", "-n", SMART_IF_ASLEEP,
                          "-d", disk->type, disk->device, NULL};
    char *output = NULL;
    size_t size = 0;
    int rc = run_smartctl(smartctl, disk, argv, &output, &size);

    if (rc == 0)
        *ret = smart_parse(slice_of(output, size));
    free(output);
    return rc;
}

int smartctl_scan(struct smartctl *smartctl, json_t **ret_disks)
{
    const char *argv[] = {NULL, "--json", "--scan", NULL};
    char *output = NULL;
    size_t size = 0;
    int rc = run_smartctl(smartctl, &(struct smart_address){0}, argv, &output, &size);
    json_t *all = rc ? NULL : json_loadb(output, size, 0, NULL);

    *ret_disks = json_incref(json_object_get(all, "devices"));
    json_decref(all);
    free(output);
    return rc;
}
