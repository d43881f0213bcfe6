/* base/poller.c - hands the events of the epoll set to waiting tasks. */
#include "base/poller.h"

#include <assert.h>
#include <errno.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { EVENTS_AT_ONCE = 256 };

static const uint32_t always_watched = EPOLLIN | EPOLLRDHUP | EPOLLET;

/* A change reports what is ready already, so no edge is lost. */
static int watch_room(struct poller_fd *pfd, bool wanted)
{
    struct epoll_event event = { .events = always_watched | (wanted ? EPOLLOUT : 0), .data.ptr = pfd };

    if (pfd->watches_room == wanted)
        return 0;
    if (epoll_ctl(pfd->epoll_fd, EPOLL_CTL_MOD, pfd->fd, &event) != 0)
        return -errno;
    pfd->watches_room = wanted;
    return 0;
}

bool poller_poll(struct poller *poller, int timeout_ms)
{
    struct epoll_event event[EVENTS_AT_ONCE];
    int                count;
    bool               any = false;

    /* Only flags are set and tasks made runnable here; no socket is closed
     * before this is through, so the pointers hold. */
    do {
        count = epoll_wait(poller->epoll_fd, event, EVENTS_AT_ONCE, any ? 0 : timeout_ms);
        assert(count >= 0 || errno == EINTR);
        any = any || count > 0;
        for (int i = 0; i < count; i++) {
            struct poller_fd *pfd = event[i].data.ptr;
            uint32_t          e = event[i].events;
            if (e & (EPOLLRDHUP | EPOLLHUP | EPOLLERR))
                pfd->hung_up = true;
            if (e & (EPOLLIN | EPOLLRDHUP | EPOLLHUP | EPOLLERR)) {
                pfd->readable = true;
                waitq_wake_all(&pfd->readers);
            }
            if (e & (EPOLLOUT | EPOLLHUP | EPOLLERR)) {
                if (!pfd->writers.first)
                    (void)watch_room(pfd, false);
                pfd->writable = true;
                waitq_wake_all(&pfd->writers);
            }
        }
    } while (count == EVENTS_AT_ONCE);
    return any;
}

int poller_init(struct poller *poller)
{
    poller->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    return poller->epoll_fd < 0 ? -errno : 0;
}

void poller_done(struct poller *poller)
{
    if (poller->epoll_fd >= 0)
        close(poller->epoll_fd);
    poller->epoll_fd = -1;
}

int poller_add(struct poller *poller, struct poller_fd *pfd, int fd)
{
    struct epoll_event event = { .events = always_watched, .data.ptr = pfd };

    *pfd = (struct poller_fd) { .fd = fd, .epoll_fd = poller->epoll_fd, .readable = true, .writable = true };
    return epoll_ctl(poller->epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0 ? 0 : -errno;
}

void poller_remove(struct poller *poller, struct poller_fd *pfd)
{
    assert(!pfd->readers.first && !pfd->writers.first);
    epoll_ctl(poller->epoll_fd, EPOLL_CTL_DEL, pfd->fd, NULL);
}

void poller_close(struct poller *poller, struct poller_fd *pfd)
{
    /* Not left to close(): a child process may hold the socket open. */
    poller_remove(poller, pfd);
    close(pfd->fd);
    pfd->fd = -1;
}

void poller_wake_closed(struct poller_fd *pfd)
{
    pfd->closed = true;
    waitq_wake_all(&pfd->readers);
    waitq_wake_all(&pfd->writers);
}

WAITS static int poller_wait(struct poller_fd *pfd, const bool *flag, struct waitq *q, int64_t deadline)
{
    if (!pfd->closed && !*flag) {
        int rc = waitq_wait(q, deadline);
        if (rc != 0)
            return rc;
    }
    return pfd->closed ? -E_CLOSED : 0;
}

int poller_wait_readable(struct poller_fd *pfd, int64_t deadline)
{
    return poller_wait(pfd, &pfd->readable, &pfd->readers, deadline);
}

int poller_wait_writable(struct poller_fd *pfd, int64_t deadline)
{
    int rc = pfd->closed || pfd->writable ? 0 : watch_room(pfd, true);

    return rc ? rc : poller_wait(pfd, &pfd->writable, &pfd->writers, deadline);
}
