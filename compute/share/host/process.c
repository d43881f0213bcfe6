/* A share's supervisor; see process.h. Arguments: directory, share, incarnation, GiB, "blank" or "used", placement. */
#include "compute/share/host/process.h"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/bytes.h"
#include "compute/share/host/device.h"
#include "compute/share/host/share_host.h"
#include "proxy/block/nbd/nbd.h"
#include "proxy/block/nbd/wire.h"

enum {
    ARGUMENTS = 7,
    UNMOUNT_MS = 10 * 1000, /* Then the device is taken from under the file system, as in a power cut. */
    KILL_MS = 500, /* For Ganesha's threads to see the signal. Those that wait for the disk end later. */
    SOCKET_BYTES = 8 << 20
};

void share_fail(const char *format, ...)
{
    char why[ERROR_TEXT_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(why, sizeof why, format, args);
    va_end(args);
    dprintf(STDERR_FILENO, SHARE_LOG_MARK "%s\n", why);
    _exit(1);
}

int share_must(long result, const char *what)
{
    if (result < 0)
        share_fail("%s: %s", what, error_text(errno));
    return (int)result;
}

int share_listen(const char *name)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int listener = share_must(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), "no socket");

    snprintf(address.sun_path, sizeof address.sun_path, "%s", name);
    unlink(name);
    share_must(bind(listener, (const struct sockaddr *)&address, sizeof address), "cannot make a socket");
    share_must(listen(listener, SOMAXCONN), "cannot listen");
    return listener;
}

/* --- The connection. --- */

bool link_read(int socket, void *data, size_t size)
{
    for (ssize_t got; size; data = (uint8_t *)data + got, size -= (size_t)got)
        if ((got = recv(socket, data, size, MSG_WAITALL)) <= 0)
            return false;
    return true;
}

bool link_write(int socket, const void *head, size_t head_size, const void *data, size_t size)
{
    struct iovec parts[] = {{(void *)head, head_size}, {(void *)data, size}};
    struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};

    while (parts[0].iov_len +
           parts[1].iov_len) { /* A stop of the process, as by a debugger, cuts a send short. */
        ssize_t sent = sendmsg(socket, &message, MSG_NOSIGNAL);

        if (sent < 0)
            return false;
        for (struct iovec *part = parts; part < parts + 2; part++) {
            size_t taken = (size_t)sent < part->iov_len ? (size_t)sent : part->iov_len;
            *part = (struct iovec){taken ? (uint8_t *)part->iov_base + taken : part->iov_base,
                                   part->iov_len - taken};
            sent -= (ssize_t)taken;
        }
    }
    return true;
}

static _Noreturn void lose_disk(void)
{
    share_fail("the connection to its disk has ended");
}

/* Returns the reply's type, and takes the export's size and flags from it. */
static uint32_t read_option_reply(struct nbd_link *link)
{
    uint8_t head[NBD_OPTION_REPLY_BYTES], body[ERROR_TEXT_MAX] = {0};

    if (!link_read(link->socket, head, sizeof head) || get_u32be(head + 16) >= sizeof body ||
        !link_read(link->socket, body, get_u32be(head + 16)))
        lose_disk();
    uint32_t type = get_u32be(head + 12);
    if (type & NBD_REP_ERROR)
        share_fail("its disk is refused: %s", (const char *)body);
    if (type == NBD_REP_INFO && get_u16be(body) == NBD_INFO_EXPORT) {
        link->size = get_u64be(body + 2);
        link->flags = get_u16be(body + 10);
    }
    return type;
}

static struct nbd_link shake_hands(const struct share_run *run)
{
    struct nbd_link link = {.socket = SHARE_FD_DISK};
    uint8_t greeting[NBD_GREETING_BYTES], request[128];
    char name[64];
    struct bytes_writer w;

    snprintf(name, sizeof name, "%s%c%llu", run->id, NBD_CREDENTIAL_MARK, (unsigned long long)run->placement);
    share_must(fcntl(link.socket, F_SETFL, 0), "cannot use the connection");
    setsockopt(link.socket, SOL_SOCKET, SO_SNDBUFFORCE, &(int){SOCKET_BYTES}, sizeof(int));
    bytes_writer_init(&w, request, sizeof request);
    bytes_put_u32be(&w, NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES);
    bytes_put_u64be(&w, NBD_OPTION_MAGIC);
    bytes_put_u32be(&w, NBD_OPT_GO);
    bytes_put_u32be(&w, (uint32_t)(sizeof(uint32_t) + strlen(name) + sizeof(uint16_t)));
    bytes_put_u32be(&w, (uint32_t)strlen(name));
    bytes_put(&w, name, strlen(name));
    bytes_put_u16be(&w, 0);
    if (!link_read(link.socket, greeting, sizeof greeting) ||
        !link_write(link.socket, request, w.size, NULL, 0))
        lose_disk();
    while (read_option_reply(&link) != NBD_REP_ACK)
        continue;
    return link;
}

/* --- The keeper. --- */

/* It is process 1 of its namespace, so Ganesha sees no other process, and ends with it. 'fuse' is -1 for a kernel's device. */
static pid_t start_keeper(struct share_run *run, int fuse, int mounted, char device[DEVICE_PATH_MAX])
{
    pid_t pid = share_must(
        syscall(SYS_clone, CLONE_NEWPID | CLONE_NEWNS | CLONE_NEWIPC | CLONE_NEWUTS | SIGCHLD, 0, 0, 0, 0),
        "cannot make namespaces");

    if (pid)
        return pid;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    prctl(PR_SET_NAME, "share-keeper");
    prctl(PR_SET_IO_FLUSHER, 0, 0, 0, 0);
    close(SHARE_FD_LIFE);
    share_must(dup2(share_must(open("/dev/null", O_RDWR | O_CLOEXEC), "no /dev/null"), SHARE_FD_DISK),
               "no standard input");
    share_must(mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL), "cannot separate its mounts");
    if (fuse >= 0)
        fuse_device_attach(fuse, mounted, device);
    run->device = device;
    keeper_run(run);
}

static bool has_ended(int keeper, int wait_ms)
{
    return poll(&(struct pollfd){.fd = keeper, .events = POLLIN}, 1, wait_ms) > 0;
}

/* Returns when the keeper is gone, or will never answer a client again. */
static void supervise(pid_t pid, const sigset_t *signals)
{
    enum { KEEPER, SIGNALS, DISK, WATCHED };
    struct pollfd watched[WATCHED] = {
        [KEEPER] = {share_must(syscall(SYS_pidfd_open, pid, 0), "cannot watch the keeper"), POLLIN, 0},
        [SIGNALS] = {share_must(signalfd(-1, signals, SFD_CLOEXEC), "cannot watch signals"), POLLIN, 0},
        [DISK] = {SHARE_FD_DISK, POLLRDHUP, 0}};

    while (poll(watched, WATCHED, -1) <= 0)
        continue;
    if (watched[DISK].revents)
        dprintf(STDERR_FILENO, SHARE_LOG_MARK "the connection to its disk has ended\n");
    kill(pid, SIGTERM); /* Also without a disk: only the keeper can end a freeze. */
    if (has_ended(watched[KEEPER].fd, watched[DISK].revents ? KILL_MS : UNMOUNT_MS))
        return;
    kill(pid, SIGKILL);
    has_ended(watched[KEEPER].fd, KILL_MS);
}

/* The node's successor would not reap this process. So its parent exits, once the node can find it by its socket. */
static void detach(void)
{
    int listening[2];

    share_must(pipe2(listening, O_CLOEXEC), "no pipe");
    if (share_must(fork(), "no process")) {
        close(listening[1]);
        _exit(read(listening[0], &(char){0}, 1) != 1);
    }
    int life = share_listen(SHARE_LIFE_SOCKET);
    share_must(dup3(life, SHARE_FD_LIFE, O_CLOEXEC), "no socket");
    close(life);
    share_must(write(listening[1], "", 1), "cannot tell the node");
    close(listening[0]);
    close(listening[1]);
}

int share_server_main(int argc, char **argv)
{
    struct share_run run = {0};
    char device[DEVICE_PATH_MAX] = "";
    int mounted[2] = {-1, -1}, fuse = -1;
    uint32_t index = 0;
    sigset_t signals;

    if (argc != ARGUMENTS || !slice_u64(slice_str(argv[4]), &run.gib) ||
        !slice_u64(slice_str(argv[6]), &run.placement))
        return 2;
    run.id = argv[2];
    run.incarnation = argv[3];
    run.blank = strcmp(argv[5], "blank") == 0;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    share_must(chdir(argv[1]), "no directory");
    umask(077);
    unlink(SHARE_CONTROL_SOCKET);
    detach();
    prctl(PR_SET_NAME, SHARE_SERVER_COMMAND);
    prctl(PR_SET_IO_FLUSHER, 1, 0, 0,
          0); /* Its allocations must not wait for the writeback that it carries. */
    share_must(pipe2(mounted, O_CLOEXEC), "no pipe");

    kernel_device_drop_old(run.id);
    struct nbd_link link = shake_hands(&run);
    if (!kernel_device_open(&link, run.id, device, &index))
        fuse = share_must(open("/dev/fuse", O_RDWR | O_CLOEXEC),
                          "the kernel has neither an NBD client nor FUSE");
    sigprocmask(SIG_BLOCK, &signals, NULL);
    pid_t keeper = start_keeper(&run, fuse, mounted[1], device);
    close(mounted[1]);
    if (fuse >= 0 && read(mounted[0], &(char){0}, 1) == 1)
        fuse_device_serve(fuse, &link);
    supervise(keeper, &signals);
    if (fuse < 0)
        kernel_device_drop(index);
    _exit(0);
}
