/* compute/network/agent/space.c - see space.h. */
#include "compute/network/agent/space.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <sched.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PATH_BYTES = 320 };

static const char *path_of(const char *name, char out[PATH_BYTES])
{
    snprintf(out, PATH_BYTES, SPACE_DIRECTORY "/%.250s", name);
    return out;
}

/* The directory is a mount that others see changes of, as iproute2 makes it: then no process keeps a namespace alive that was dropped. */
static int prepare(void)
{
    if (mkdir(SPACE_DIRECTORY, 0755) != 0 && errno != EEXIST)
        return -errno;
    if (mount("", SPACE_DIRECTORY, "none", MS_SHARED | MS_REC, NULL) == 0)
        return 0;
    if (errno != EINVAL || mount(SPACE_DIRECTORY, SPACE_DIRECTORY, "none", MS_BIND | MS_REC, NULL) != 0 ||
        mount("", SPACE_DIRECTORY, "none", MS_SHARED | MS_REC, NULL) != 0)
        return -errno;
    return 0;
}

bool space_exists(const char *name)
{
    char        path[PATH_BYTES];
    struct stat own, there;

    /* A file that nothing is mounted on was left by a process that died here, or by a machine that was switched off. */
    return stat(path_of(name, path), &there) == 0 && stat("/proc/self/ns/net", &own) == 0 && there.st_dev == own.st_dev;
}

bool space_holds(const char *name, pid_t pid)
{
    char        path[PATH_BYTES], process[PATH_BYTES];
    struct stat named, its;

    snprintf(process, sizeof process, "/proc/%d/ns/net", (int)pid);
    return stat(path_of(name, path), &named) == 0 && stat(process, &its) == 0 && named.st_dev == its.st_dev && named.st_ino == its.st_ino;
}

static int settle(void)
{
    /* What arrives for others is for them alone; and no router but ours says what is where. */
    static const char *const settings[][2] = {
        { "net/ipv6/conf/all/accept_ra", "0" }, { "net/ipv6/conf/default/accept_ra", "0" },
        { "net/ipv4/conf/all/rp_filter", "0" }, { "net/ipv4/conf/default/rp_filter", "0" },
    };

    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        int rc = space_set(settings[i][0], settings[i][1]);
        if (rc && rc != -ENOENT)
            return rc;
    }
    return 0;
}

/* 'existing' -1: a new namespace. */
static int mount_space(const char *name, int existing)
{
    char path[PATH_BYTES];
    int  back = -1, rc;

    if ((rc = prepare()) != 0 || (rc = space_open("", &back)) != 0)
        return rc;
    int fd = open(path_of(name, path), O_RDONLY | O_CREAT | O_CLOEXEC, 0);
    if (fd < 0 || (existing < 0 ? unshare(CLONE_NEWNET) : setns(existing, CLONE_NEWNET)) != 0) {
        rc = -errno;
        if (fd >= 0)
            close(fd);
        close(back);
        return rc;
    }
    close(fd);
    rc = mount("/proc/thread-self/ns/net", path, "none", MS_BIND, NULL) == 0 ? settle() : -errno;
    space_leave(back);
    if (rc)
        space_drop(name);
    return rc;
}

int space_make(const char *name) { return space_exists(name) ? 0 : mount_space(name, -1); }

int space_name(const char *name, int fd)
{
    space_drop(name);
    return mount_space(name, fd);
}

int space_drop(const char *name)
{
    char path[PATH_BYTES];

    umount2(path_of(name, path), MNT_DETACH);
    return unlink(path) == 0 || errno == ENOENT ? 0 : -errno;
}

int space_open(const char *name, int *ret_fd)
{
    char path[PATH_BYTES];
    int  fd = open(name[0] ? path_of(name, path) : "/proc/self/ns/net", O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return -errno;
    *ret_fd = fd;
    return 0;
}

int space_enter(const char *name, int *ret_back)
{
    int fd = -1, back = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC), rc = back < 0 ? -errno : space_open(name, &fd);

    if (rc == 0) {
        rc = setns(fd, CLONE_NEWNET) == 0 ? 0 : -errno;
        close(fd);
    }
    if (rc == 0)
        *ret_back = back;
    else if (back >= 0)
        close(back);
    return rc;
}

void space_leave(int back)
{
    int rc = setns(back, CLONE_NEWNET);

    assert(rc == 0);   /* Else other jobs of this worker would be in a place that is not theirs. */
    (void)rc;
    close(back);
}

int space_each(const char *prefix, void (*each)(void *ctx, const char *name), void *ctx)
{
    DIR           *dir = opendir(SPACE_DIRECTORY);
    struct dirent *entry;

    if (dir == NULL)
        return errno == ENOENT ? 0 : -errno;
    while ((entry = readdir(dir)))
        if (strncmp(entry->d_name, prefix, strlen(prefix)) == 0)
            each(ctx, entry->d_name);
    closedir(dir);
    return 0;
}

int space_set(const char *setting, const char *value)
{
    char path[PATH_BYTES];

    snprintf(path, sizeof path, "/proc/sys/%.200s", setting);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    int rc = write(fd, value, strlen(value)) < 0 ? -errno : 0;
    close(fd);
    return rc;
}

int space_load_bridge_filter(void)
{
    char *const modprobe[] = { "/sbin/modprobe", "-q", "br_netfilter", NULL }, *const no_variables[] = { NULL };
    pid_t       pid;

    if (access("/proc/sys/net/bridge", F_OK) != 0 && posix_spawn(&pid, modprobe[0], NULL, NULL, modprobe, no_variables) == 0)
        waitpid(pid, NULL, 0);
    return access("/proc/sys/net/bridge", F_OK) == 0 ? 0 : -ENOENT;
}

/* The first line of a file; "": it cannot be read. */
static void read_line(const char *path, char out[PATH_BYTES])
{
    FILE *file = fopen(path, "re");

    if (!file || !fgets(out, PATH_BYTES, file))
        out[0] = '\0';
    out[strcspn(out, "\n")] = '\0';
    if (file)
        fclose(file);
}

bool space_is(const char *setting, const char *value)
{
    char path[PATH_BYTES], line[PATH_BYTES];

    snprintf(path, sizeof path, "/proc/sys/%.200s", setting);
    read_line(path, line);
    return strcmp(line, value) == 0;
}

/* "INODE COOKIE BOOT NAME". The kernel reuses inode numbers, but no cookie before the next boot. */
static int identify(int fd, const char *name, char out[PATH_BYTES])
{
    char        boot[PATH_BYTES];
    struct stat st;
    uint64_t    cookie = 0;
    socklen_t   size = sizeof cookie;
    int         back = -1, rc = space_enter("", &back);

    if (rc)
        return rc;
    int probe = setns(fd, CLONE_NEWNET) == 0 ? socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    space_leave(back);
    if (probe < 0)
        return -EIO;
    bool known = getsockopt(probe, SOL_SOCKET, SO_NETNS_COOKIE, &cookie, &size) == 0 && fstat(fd, &st) == 0;
    close(probe);
    if (!known)
        return -ENOTSUP;
    read_line("/proc/sys/kernel/random/boot_id", boot);
    snprintf(out, PATH_BYTES, "%ju %" PRIu64 " %.40s %.100s", (uintmax_t)st.st_ino, cookie, boot, name);
    return 0;
}

int space_remember(const char *name, const char *directory)
{
    char path[PATH_MAX], identity[PATH_BYTES];
    int  fd = -1, rc = space_open(name, &fd);

    if (rc)
        return rc;
    rc = identify(fd, name, identity);
    close(fd);
    if (rc)
        return rc;
    snprintf(path, sizeof path, "%s/namespace", directory);
    FILE *file = fopen(path, "we");
    if (!file)
        return -errno;
    fputs(identity, file);
    return fclose(file) == 0 ? 0 : -errno;
}

int space_recover(const char *name, const char *directory)
{
    char           path[PATH_MAX], wanted[PATH_BYTES], identity[PATH_BYTES];
    struct dirent *entry;
    struct stat    st;
    int            rc = -ENOENT;

    snprintf(path, sizeof path, "%s/namespace", directory);
    read_line(path, wanted);
    DIR *processes = wanted[0] ? opendir("/proc") : NULL;
    if (!processes)
        return rc;
    while (rc && (entry = readdir(processes))) {
        snprintf(path, sizeof path, "/proc/%s/ns/net", entry->d_name);
        int fd = stat(path, &st) == 0 && st.st_ino == strtoumax(wanted, NULL, 10) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
        if (fd < 0)
            continue;
        if (identify(fd, name, identity) == 0 && strcmp(identity, wanted) == 0)
            rc = space_name(name, fd);
        close(fd);
    }
    closedir(processes);
    return rc;
}
