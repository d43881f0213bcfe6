/* base/conn_pass.c - see conn_pass.h. */
#include "base/conn_pass.h"

#include <assert.h>
#include <poll.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "base/conn_private.h"

enum { FILES_MAX = 2 };

union rights {
    struct cmsghdr head;
    char bytes[CMSG_SPACE(FILES_MAX * sizeof(int))];
};

int conn_adopt(struct env *env, int fd, struct conn **ret_conn)
{
    return conn_of_socket(kernel_of(env), fd, &(struct sockaddr_storage){0}, ret_conn);
}

static struct msghdr message_of(struct iovec *note, union rights *rights)
{
    memset(rights, 0, sizeof *rights);
    return (struct msghdr){
        .msg_iov = note, .msg_iovlen = 1, .msg_control = rights, .msg_controllen = sizeof *rights};
}

static int send_files(int channel, const int *fds, size_t count, const void *note, size_t size)
{
    struct iovec iov = {(void *)(uintptr_t)note, size};
    union rights rights;
    struct msghdr message = message_of(&iov, &rights);

    message.msg_controllen = CMSG_SPACE(count * sizeof *fds);
    rights.head.cmsg_len = CMSG_LEN(count * sizeof *fds);
    rights.head.cmsg_level = SOL_SOCKET;
    rights.head.cmsg_type = SCM_RIGHTS;
    memcpy(rights.bytes + CMSG_LEN(0), fds, count * sizeof *fds);
    return sendmsg(channel, &message, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
}

WAITS static int receive_files(struct conn *channel, void *ret_note, size_t size, int64_t deadline,
                               int *ret_fds, size_t count)
{
    struct iovec iov = {ret_note, size};
    union rights rights;
    struct msghdr message = message_of(&iov, &rights);
    ssize_t got;
    int fds[FILES_MAX];

    for (;;) {
        int rc = poller_wait_readable(&channel->pfd, deadline);
        if (rc)
            return rc;
        got = recvmsg(channel->pfd.fd, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
        if (got >= 0 || errno != EAGAIN)
            break;
        channel->pfd.readable = false;
    }
    if (got <= 0)
        return -E_CLOSED;
    size_t came =
        rights.head.cmsg_type == SCM_RIGHTS ? (rights.head.cmsg_len - CMSG_LEN(0)) / sizeof *fds : 0;
    memcpy(fds, rights.bytes + CMSG_LEN(0), came * sizeof *fds);
    if ((size_t)got == size && came == count) {
        memcpy(ret_fds, fds, count * sizeof *fds);
        return 0;
    }
    while (came > 0)
        close(fds[--came]);
    return -EBADMSG;
}

int conn_pass(int channel, const struct conn *conn, const void *note, size_t size)
{
    assert(!conn->ssl);
    return send_files(channel, &conn->pfd.fd, 1, note, size);
}

int conn_take(struct conn *channel, void *ret_note, size_t size, struct conn **ret_conn)
{
    int fd, rc = receive_files(channel, ret_note, size, TASK_FOREVER, &fd, 1);

    if (rc)
        return rc;
    return conn_adopt(&channel->kernel->env, fd, ret_conn) ? -EBADMSG : 0;
}

int conn_lend(struct conn *channel, const struct conn *conn, int file, const void *note, size_t size)
{
    assert(!conn->ssl);
    return send_files(channel->pfd.fd, (const int[]){conn->pfd.fd, file}, FILES_MAX, note, size);
}

int conn_borrow(struct conn *channel, void *ret_note, size_t size, int64_t deadline, struct conn **ret_conn,
                int *ret_file)
{
    int fds[FILES_MAX], rc = receive_files(channel, ret_note, size, deadline, fds, FILES_MAX);

    if (rc)
        return rc;
    if (conn_adopt(&channel->kernel->env, fds[0], ret_conn)) {
        close(fds[1]);
        return -EBADMSG;
    }
    (*ret_conn)->borrowed = true;
    *ret_file = fds[1];
    return 0;
}

bool conn_hung_up(const struct conn *conn)
{
    return poll(&(struct pollfd){.fd = conn->pfd.fd, .events = POLLRDHUP}, 1, 0) > 0;
}

bool conn_has_unread(const struct conn *conn)
{
    return poll(&(struct pollfd){.fd = conn->pfd.fd, .events = POLLIN}, 1, 0) > 0;
}

/* --- Tallies. --- */

void conn_keep_tally(struct conn *conn, struct conn_tally *received, struct conn_tally *sent)
{
    assert(!conn->ssl);
    conn->received = received;
    conn->sent = sent;
}

static uint64_t end_of(const struct conn_call *call)
{
    return call->before + call->message.msg_len;
}

uint64_t conn_tally_total(const struct conn_tally *tally)
{
    uint64_t first = end_of(&tally->calls[0]), second = end_of(&tally->calls[1]);

    return first > second ? first : second;
}

/* No store in here changes the total. */
static struct mmsghdr *prepare_call(struct conn_tally *tally, const struct msghdr *message)
{
    uint64_t total = conn_tally_total(tally);
    struct conn_call *call = &tally->calls[end_of(&tally->calls[0]) == total];

    call->message.msg_len = 0;
    atomic_store_explicit(&call->before, total, memory_order_release);
    call->message.msg_hdr = *message;
    return &call->message;
}

ssize_t conn_tally_recv(struct conn_tally *tally, int fd, void *data, size_t capacity)
{
    struct iovec iov = {data, capacity};
    struct mmsghdr *call = prepare_call(tally, &(struct msghdr){.msg_iov = &iov, .msg_iovlen = 1});

    return recvmmsg(fd, call, 1, 0, NULL) < 0 ? -1 : (ssize_t)call->msg_len;
}

ssize_t conn_tally_send(struct conn_tally *tally, int fd, const struct msghdr *message)
{
    struct mmsghdr *call = prepare_call(tally, message);

    return sendmmsg(fd, call, 1, MSG_NOSIGNAL) < 0 ? -1 : (ssize_t)call->msg_len;
}
