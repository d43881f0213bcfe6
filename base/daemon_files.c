/* What a supervisor needs beside starting and stopping: a daemon's files, and the processes that an earlier
 * supervisor left. See daemon.h. */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/daemon.h"
#include "base/text.h"

enum { HEAD_BYTES = 8192, KILLED_AT_ONCE = 256 };

/* The beginning of a file, terminated; returns its size. */
static size_t read_head(const char *path, char out[HEAD_BYTES])
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : read(fd, out, HEAD_BYTES - 1);

    if (fd >= 0)
        close(fd);
    size = size > 0 ? size : 0;
    out[size] = '\0';
    return (size_t)size;
}

uint32_t daemon_find(const char *program, const char *argument, pid_t *ret_pids, uint32_t max)
{
    DIR *processes = opendir("/proc");
    const struct dirent *entry;
    uint32_t count = 0;

    if (!processes)
        return 0;
    while (count < max && (entry = readdir(processes))) {
        char path[PATH_MAX], arguments[HEAD_BYTES];
        uint64_t pid;
        if (!slice_u64(slice_str(entry->d_name), &pid))
            continue;
        snprintf(path, sizeof path, "/proc/%s/cmdline", entry->d_name);
        read_head(path, arguments);
        if (strcmp(arguments, program) == 0 && daemon_runs((pid_t)pid, argument))
            ret_pids[count++] = (pid_t)pid;
    }
    closedir(processes);
    return count;
}

void daemon_kill_all(const char *program, const char *argument)
{
    pid_t pids[KILLED_AT_ONCE];

    for (uint32_t left = daemon_find(program, argument, pids, KILLED_AT_ONCE); left > 0; left--)
        daemon_stop(pids[left - 1]);
}

void daemon_complaint(const char *directory, const char *mark, char out[DAEMON_LINE_MAX])
{
    char path[PATH_MAX], log[HEAD_BYTES], *rest = NULL;

    snprintf(path, sizeof path, "%s/log", directory);
    read_head(path, log);
    out[0] = '\0';
    for (char *line = strtok_r(log, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        snprintf(out, DAEMON_LINE_MAX, "%.*s", DAEMON_LINE_MAX - 1, line);
        if (strstr(line, mark))
            break;
    }
    for (char *c = out; *c; c++)
        if (*c < ' ' || *c > '~' || *c == '"')
            *c = '?';
}

/* The daemon may write in its directory, so links and pipes there are not trusted. */
enum { LOG_OPEN_FLAGS = O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC };

static int open_old_log(const char *path, off_t adding)
{
    char old[PATH_MAX], older[PATH_MAX];
    struct stat st;

    if ((size_t)snprintf(old, sizeof old, "%s.1", path) >= sizeof old ||
        (size_t)snprintf(older, sizeof older, "%s.2", path) >= sizeof older)
        return -1;
    if (lstat(old, &st) == 0 && st.st_size + adding > DAEMON_OLD_LOG_BYTES && rename(old, older) != 0)
        return -1;
    return open(old, O_WRONLY | O_CREAT | O_APPEND | LOG_OPEN_FLAGS, 0600);
}

/* A copy, since a daemon that is being replaced still writes to the log. Failing must not keep one down. */
void daemon_keep_log(const char *path)
{
    char block[HEAD_BYTES];
    struct stat st;
    int log = open(path, O_RDONLY | LOG_OPEN_FLAGS);

    if (log < 0)
        return;
    off_t end = fstat(log, &st) == 0 ? st.st_size : 0;
    off_t at = end > DAEMON_RUN_KEPT_BYTES ? end - DAEMON_RUN_KEPT_BYTES : 0;
    int old = end > 0 ? open_old_log(path, end - at) : -1;
    while (old >= 0 && at < end) {
        ssize_t size = pread(log, block, end - at < HEAD_BYTES ? (size_t)(end - at) : HEAD_BYTES, at);
        if (size <= 0 || write(old, block, (size_t)size) != size)
            break;
        at += size;
    }
    if (old >= 0)
        close(old);
    close(log);
}

int daemon_write(const char *directory, const char *name, struct slice content)
{
    char path[PATH_MAX], draft[PATH_MAX];

    if ((size_t)snprintf(draft, sizeof draft, "%s/%s.new", directory, name) >= sizeof draft ||
        (size_t)snprintf(path, sizeof path, "%s/%s", directory, name) >= sizeof path)
        return -ENAMETOOLONG;
    if (mkdir(directory, 0700) != 0 && errno != EEXIST)
        return -errno;
    int fd = open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return -errno;
    int rc = 0;
    while (rc == 0 && content.size) {
        ssize_t size = write(fd, content.data, content.size);
        if (size < 0)
            rc = -errno;
        else
            content = slice_from(content, (size_t)size);
    }
    close(fd);
    if (rc == 0 && rename(draft, path) != 0)
        rc = -errno;
    if (rc)
        unlink(draft);
    return rc;
}

void daemon_remove(const char *directory)
{
    DIR *files = opendir(directory);

    if (!files)
        return;
    for (const struct dirent *entry; (entry = readdir(files));)
        unlinkat(dirfd(files), entry->d_name, 0);
    closedir(files);
    rmdir(directory);
}
