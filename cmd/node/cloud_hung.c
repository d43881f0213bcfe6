/* cmd/node/cloud_hung.c - ends or reloads the process while one of its drives hangs.
 *
 * A thread inside a system call on such a drive cannot be cancelled. The kernel then keeps the process's
 * descriptors until the call returns, and exec() waits for it too. So the process releases its ports and
 * locks by hand and exits without closing its drives; the next start replays their journals. The lock of
 * the hung drive is kept, so that no successor opens it while a write of this process may still land. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/schedule/io_queue.h"
#include "base/log.h"
#include "cmd/node/assembly.h"
#include "cluster/members/cluster_etcd.h"

enum { POLL_MS = 20, GRACE_MS = 1000 /* For the orderly stop, even when the drive is known to hang. */ };

/* Closes each descriptor whose target starts with 'prefix', except those meant for a successor. */
static void close_matching(const char *prefix, bool keep_inheritable)
{
    DIR *dir = opendir("/proc/self/fd");
    char target[PATH_MAX];

    if (!dir)
        return;
    for (const struct dirent *entry = readdir(dir); entry; entry = readdir(dir)) {
        int fd = (int)strtol(entry->d_name, NULL, 10);
        ssize_t size = readlinkat(dirfd(dir), entry->d_name, target, sizeof target - 1);

        if (fd <= STDERR_FILENO || size < 0)
            continue;
        target[size] = '\0';
        bool inheritable = !(fcntl(fd, F_GETFD) & FD_CLOEXEC);
        if (strncmp(target, prefix, strlen(prefix)) == 0 && !(inheritable && keep_inheritable))
            close(fd);
    }
    closedir(dir);
}

static void release_lock(const char *directory, const char *name)
{
    char path[ENV_PATH_MAX + 32], resolved[PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", directory, name);
    if (realpath(path, resolved))
        close_matching(resolved, false);
}

static void release_locks(const struct cloud *cloud, int64_t stalled_before)
{
    const struct cloud_plan *plan = cloud->plan;

    release_lock(plan->data, "lock");
    release_lock(plan->data, "control/index/LOCK");
    for (uint32_t i = 0; i < plan->device_count; i++) {
        const char *path = plan->devices[i].path;
        const struct io_queue *queue =
            cloud->drives->device[i] ? io_queue_find(cloud->drives->device[i]->env, path) : NULL;

        if (queue && io_queue_oldest(queue, true) >= stalled_before)
            release_lock(path, "index/LOCK");
    }
}

WAITS static void abandon(struct cloud *cloud, const char *drive)
{
    log_error("cloud.stop_hung", "path=\"%s\" why=\"the drive does not answer; the next start replays\"",
              drive);
    cluster_etcd_stop(cloud);
    log_flush();
    /* No waits from here on: the event loops must not run without their sockets. */
    task_exclusive();
    close_matching("socket:", cloud->process->again);
    release_locks(cloud, env_now(cloud->env) - GRACE_MS * NS_PER_MS);
    int status = cloud->process->again ? cloud_spawn_next() : cloud->process->status;
    close_matching("socket:", false);
    close(STDOUT_FILENO);
    close(STDERR_FILENO);
    _exit(status);
}

WAITS static void guard_task(void *arg)
{
    struct cloud *cloud = arg;
    int64_t began = env_now(cloud->env);

    while (cloud->env->group.count > 0 && task_sleep(POLL_MS * NS_PER_MS) == 0) {
        int64_t now = env_now(cloud->env);
        const char *drive = NULL;

        task_exclusive();
        for (uint32_t i = 0; i < cloud->loop_count && !drive; i++)
            drive = io_queues_stalled(cloud->loop[i].env, now - DEVICE_HANG_MS * NS_PER_MS);
        if (drive && now - began >= GRACE_MS * NS_PER_MS)
            abandon(cloud, drive);
    }
}

void cloud_guard_stop(struct cloud *cloud)
{
    static struct task_group group; /* Not the node's, which the stop cancels. */

    if (group.sched || cloud->env->queue_count == 0)
        return;
    task_group_init(&group, cloud->env->sched);
    if (task_spawn(cloud->env->sched, &group, "stop.guard", guard_task, cloud) != 0)
        log_warn("cloud.stop_unguarded", "why=\"no memory\"");
}
