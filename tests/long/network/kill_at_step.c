/* Loaded into a node (LD_PRELOAD), this kills it just before its Nth change to the host: a netlink or nftables command,
 * a mount, a file that is replaced or removed, a process that is started or signalled, a command to a daemon.
 *
 * N is a 64-bit number in the file that RINGSTACK_KILL_AT names, and counts down. 0: never. */
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&(name)))dlsym(RTLD_NEXT, #name))

static int64_t *left;
static pid_t node;

__attribute__((constructor)) static void open_counter(void)
{
    const char *path = getenv("RINGSTACK_KILL_AT");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;

    left = mmap(NULL, sizeof *left, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (left == MAP_FAILED)
        abort();
    close(fd);
    node = getpid();
}

static void step(void)
{
    if (getpid() == node && __atomic_load_n(left, __ATOMIC_SEQ_CST) > 0 &&
        __atomic_sub_fetch(left, 1, __ATOMIC_SEQ_CST) == 0)
        raise(SIGKILL);
}

static int domain_of(int fd)
{
    int domain = 0;

    getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &(socklen_t){sizeof domain});
    return domain;
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): the C library's names are reserved. */

/* Netlink commands ask for an acknowledgement, and queries do not. */
ssize_t sendto(int fd, const void *data, size_t size, int flags, __CONST_SOCKADDR_ARG to, socklen_t to_size)
{
    if (domain_of(fd) == AF_NETLINK && (((const struct nlmsghdr *)data)->nlmsg_flags & NLM_F_ACK))
        step();
    return REAL(sendto)(fd, data, size, flags, to, to_size);
}

/* libnftables sends its transactions this way. */
ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    if (domain_of(fd) == AF_NETLINK)
        step();
    return REAL(sendmsg)(fd, message, flags);
}

/* strongSwan's commands that change something. */
ssize_t send(int fd, const void *data, size_t size, int flags)
{
    if (domain_of(fd) == AF_UNIX && (memmem(data, size, "load-", 5) || memmem(data, size, "initiate", 8) ||
                                     memmem(data, size, "terminate", 9)))
        step();
    return REAL(send)(fd, data, size, flags);
}

int mount(const char *source, const char *target, const char *type, unsigned long flags, const void *data)
{
    step();
    return REAL(mount)(source, target, type, flags, data);
}

int umount2(const char *target, int flags)
{
    step();
    return REAL(umount2)(target, flags);
}

int rename(const char *from, const char *to)
{
    step();
    return REAL(rename)(from, to);
}

int renameat(int from_directory, const char *from, int to_directory, const char *to)
{
    step();
    return REAL(renameat)(from_directory, from, to_directory, to);
}

int unlink(const char *path)
{
    if (access(path, F_OK) == 0)
        step();
    return REAL(unlink)(path);
}

int unlinkat(int directory, const char *path, int flags)
{
    step();
    return REAL(unlinkat)(directory, path, flags);
}

pid_t fork(void)
{
    step();
    pid_t pid = REAL(fork)();
    if (pid > 0)
        step();
    return pid;
}

int kill(pid_t pid, int number)
{
    if (number)
        step();
    return REAL(kill)(pid, number);
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
