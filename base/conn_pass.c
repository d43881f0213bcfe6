/* base/conn_pass.c - see conn_pass.h. */
#include "base/conn_pass.h"

#include <assert.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/conn_private.h"

union rights {
    struct cmsghdr head;
    char bytes[CMSG_SPACE(sizeof(int))];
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

int conn_pass(int channel, const struct conn *conn, const void *note, size_t size)
{
    struct iovec iov = {(void *)(uintptr_t)note, size};
    union rights rights;
    struct msghdr message = message_of(&iov, &rights);

    assert(!conn->ssl);
    rights.head.cmsg_len = CMSG_LEN(sizeof(int));
    rights.head.cmsg_level = SOL_SOCKET;
    rights.head.cmsg_type = SCM_RIGHTS;
    memcpy(rights.bytes + CMSG_LEN(0), &conn->pfd.fd, sizeof(int));
    return sendmsg(channel, &message, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
}

int conn_take(struct conn *channel, void *ret_note, size_t size, struct conn **ret_conn)
{
    struct iovec iov = {ret_note, size};
    union rights rights;
    struct msghdr message = message_of(&iov, &rights);
    ssize_t got;
    int fd;

    while ((got = recvmsg(channel->pfd.fd, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC)) < 0 &&
           errno == EAGAIN) {
        channel->pfd.readable = false;
        int rc = poller_wait_readable(&channel->pfd, TASK_FOREVER);
        if (rc)
            return rc;
    }
    if (got <= 0)
        return -E_CLOSED;
    if (rights.head.cmsg_type != SCM_RIGHTS || rights.head.cmsg_len != CMSG_LEN(sizeof fd))
        return -EBADMSG;
    memcpy(&fd, rights.bytes + CMSG_LEN(0), sizeof fd);
    if ((size_t)got == size)
        return conn_of_socket(channel->kernel, fd, &(struct sockaddr_storage){0}, ret_conn) ? -EBADMSG : 0;
    close(fd);
    return -EBADMSG;
}

bool conn_hung_up(const struct conn *conn)
{
    return poll(&(struct pollfd){.fd = conn->pfd.fd, .events = POLLRDHUP}, 1, 0) > 0;
}
