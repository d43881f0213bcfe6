/* The root directory and the rights of a share's Ganesha; see process.h.
 *
 * Ganesha opens files by their handles, which works on any mount of the same file system. So no file system of the
 * host is mounted here. Its programs come through an overlay, which gives no handles. */
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "compute/share/host/process.h"

#define ROOT "root"
#define GANESHA "/usr/bin/ganesha.nfsd"
#define KEPT_CAPABILITIES                                                                                    \
    (1U << CAP_DAC_READ_SEARCH | 1U << CAP_DAC_OVERRIDE | 1U << CAP_CHOWN | 1U << CAP_FOWNER |               \
     1U << CAP_FSETID | 1U << CAP_SETUID | 1U << CAP_SETGID | 1U << CAP_MKNOD)

enum {
    CAPABILITIES = 64,
    DATA_BYTES_MAX = 1 << 30,
    FILES_MAX = 65536,
    OPTIONS_MAX = 128,
    SEALED = MS_NOSUID | MS_NODEV
};

static void make_directory(const char *path)
{
    if (mkdir(path, 0755) != 0 && errno != EEXIST)
        share_must(-1, path);
}

static void mount_at(const char *path, const char *source, const char *type, unsigned long flags,
                     const char *options)
{
    make_directory(path);
    if (mount(source, path, type, flags, options) != 0)
        share_fail("cannot mount %s: %s", type ? type : source, error_text(errno));
}

static void write_file(const char *path, const char *text)
{
    int file = share_must(open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644), path);

    share_must(write(file, text, strlen(text)), path);
    close(file);
}

/* Blocks that read as zeros need no initialising. A damaged file system takes no more writes.
 * NFS clients take an answered create or rename for durable. Ganesha syncs neither these nor its notes of clients. */
static void mount_share(const struct share_run *run)
{
    char options[OPTIONS_MAX];

    snprintf(options, sizeof options, "errors=remount-ro,discard,noinit_itable,resuid=%d,resgid=%d",
             SHARE_RESERVE_ID, SHARE_RESERVE_ID);
    make_directory(ROOT JAIL_MOUNT);
    if (mount(run->device, ROOT JAIL_MOUNT, "ext4", SEALED | MS_NOEXEC | MS_DIRSYNC, options) != 0)
        share_fail("its file system cannot be mounted: %s",
                   errno == EINVAL ? "the superblock is damaged" : error_text(errno));
}

int jail_remount(const char *option)
{
    return mount(NULL, JAIL_MOUNT, NULL, MS_REMOUNT | SEALED | MS_NOEXEC, option);
}

/* Ganesha makes device files for its clients. So devices work only on this mount, where it can make none. */
static void make_devices(void)
{
    mount_at(ROOT "/dev", "none", "tmpfs", MS_NOSUID, "size=4k,mode=755");
    share_must(mknod(ROOT "/dev/null", S_IFCHR | 0666, makedev(1, 3)) |
                   mknod(ROOT "/dev/urandom", S_IFCHR | 0444, makedev(1, 9)),
               "cannot make devices");
    mount_at(ROOT "/dev", "none", "tmpfs", MS_REMOUNT | MS_RDONLY | MS_NOSUID, NULL);
}

void jail_enter(const struct share_run *run)
{
    umask(022);
    mount_at(ROOT, "none", "tmpfs", SEALED, "size=1m,mode=755");
    mount_share(run);
    make_directory(ROOT "/run");
    make_directory(ROOT "/tmp"); /* Ganesha tries a lock there. If that fails, it supports no locks. */
    make_devices();
    make_directory(ROOT "/etc");
    mount_at(ROOT "/usr", "none", "overlay", SEALED | MS_RDONLY, "lowerdir=/usr:" ROOT "/run");
    mount_at(ROOT "/proc", "none", "proc", SEALED | MS_NOEXEC | MS_RDONLY, "subset=pid");
    share_must(symlink("usr/lib", ROOT "/lib") | symlink("usr/lib64", ROOT "/lib64") |
                   symlink("../proc/self/mounts", ROOT "/etc/mtab"),
               "cannot make links");
    write_file(ROOT "/etc/netconfig", "tcp tpi_cots_ord v inet tcp - -\ntcp6 tpi_cots_ord v inet6 tcp - -\n"
                                      "udp tpi_clts v inet udp - -\nudp6 tpi_clts v inet6 udp - -\n");
    share_must(setns(SHARE_FD_NETWORK, CLONE_NEWNET), "cannot enter its network");
    close(SHARE_FD_NETWORK);
    /* Clients reclaim their locks only from a server with the same name. */
    share_must(sethostname(run->id, strlen(run->id)), "cannot set its name");
    share_must(chdir(ROOT) | syscall(SYS_pivot_root, ".", ".") | umount2(".", MNT_DETACH) | chdir("/"),
               "cannot change its root");
}

static void set_limit(int resource, rlim_t most)
{
    struct rlimit limit;

    getrlimit(resource, &limit);
    limit.rlim_cur = limit.rlim_max = most < limit.rlim_max ? most : limit.rlim_max;
    share_must(setrlimit(resource, &limit), "cannot set a limit");
}

void jail_exec_ganesha(int log)
{
    static const char *const arguments[] = {
        GANESHA, "-F", "-L", "STDERR", "-f", ("/etc/" SHARE_CONFIG_FILE), "-p", "/run/ganesha.pid", NULL};
    static const char *const environment[] = {"LC_ALL=C", "MALLOC_ARENA_MAX=2", NULL};
    sigset_t none;

    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    /* The keeper's is on the host's /dev, and any descriptor of a file system serves to open its handles. */
    share_must(dup2(open("/dev/null", O_RDONLY), STDIN_FILENO), "no standard input");
    share_must(dup2(log, STDOUT_FILENO) | dup2(log, STDERR_FILENO) | close_range(STDERR_FILENO + 1, ~0U, 0),
               "no log");
    set_limit(RLIMIT_DATA, DATA_BYTES_MAX);
    set_limit(RLIMIT_NOFILE, FILES_MAX);
    set_limit(RLIMIT_CORE, 0);
    /* It drops this group while it works for a client. So it can note its clients on a share that they have filled. */
    share_must(setgroups(1, &(gid_t){SHARE_RESERVE_ID}), "cannot join the reserve's group");
    for (int i = 0; i < CAPABILITIES; i++)
        if (!((uint64_t)KEPT_CAPABILITIES >> i & 1))
            prctl(PR_CAPBSET_DROP, i, 0, 0, 0); /* Numbers that the kernel does not know are refused. */
    share_must(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "cannot give up privileges");
    execve(GANESHA, (char *const *)arguments, (char *const *)environment);
    share_fail("cannot run " GANESHA ": %s", error_text(errno));
}
