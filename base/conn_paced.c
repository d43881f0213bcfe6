/* base/conn_paced.c - see conn_paced.h. */
#include "base/conn_paced.h"

#include <assert.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "base/budget.h"
#include "base/schedule/conn_bulk.h"
#include "base/conn_private.h"

/* Each large send is a trip to a worker thread, so a plain socket is offered more than one step. */
enum { OFFER_BYTES_MAX = 2 * 1024 * 1024 };

enum { BYTES_PER_TIMEOUT = 1024 * 1024, LOOKS_PER_TIMEOUT = 8 };

/* A socket has room again only when much of its queue has gone, so a long wait looks at the queue itself. */
int conn_wait_writable(struct conn *conn, int64_t deadline)
{
    int64_t interval = conn->patience / LOOKS_PER_TIMEOUT;
    int queued = 0;

    if (conn->patience == 0 || deadline != TASK_FOREVER || conn->pfd.writable)
        return poller_wait_writable(&conn->pfd, deadline);
    for (int idle = 0; idle < LOOKS_PER_TIMEOUT * (budget_exhausted() ? 1 : 1 + conn->extensions);) {
        int before = queued;
        int rc = poller_wait_writable(&conn->pfd, env_now(&conn->kernel->env) + interval);

        if (rc != -ETIMEDOUT)
            return rc;
        bool moved = ioctl(conn->pfd.fd, SIOCOUTQ, &queued) == 0 && queued < before;
        idle = moved ? 0 : idle + 1;
    }
    return -ETIMEDOUT;
}

int conn_write_patiently(struct conn *conn, const struct iovec *iov, int count, int64_t timeout_ns)
{
    assert(timeout_ns > 0);
    conn->patience = timeout_ns;
    int rc = conn_write(conn, iov, count, TASK_FOREVER);
    conn->patience = 0;
    return rc;
}

int iov_truncate(struct iovec *iov, int count, size_t size)
{
    for (int i = 0; i < count; i++) {
        if (iov[i].iov_len >= size) {
            iov[i].iov_len = size;
            return i + 1;
        }
        size -= iov[i].iov_len;
    }
    return count;
}

int conn_write_paced(struct conn *conn, const struct iovec *iov, int count, size_t step_bytes,
                     int64_t timeout_ns, uint64_t *io_sent)
{
    size_t total = iov_total(iov, count), most = conn->ssl ? step_bytes : OFFER_BYTES_MAX;

    assert(timeout_ns > 0 && step_bytes > 0 && step_bytes <= OFFER_BYTES_MAX);
    for (size_t done = 0; done < total;) {
        struct iovec offer[ENV_IOV_MAX];
        size_t allowed = total - done < most ? total - done : most;

        if (conn_await_step(conn, &allowed) != 0)
            return -ECANCELED;
        int parts = iov_truncate(offer, iov_after(iov, count, done, offer), allowed);
        int64_t timeouts = 1 + (int64_t)(*io_sent / BYTES_PER_TIMEOUT);
        size_t sent;

        conn->patience = timeout_ns;
        conn->extensions = (int)(timeouts < CONN_TIMEOUTS_MAX ? timeouts : CONN_TIMEOUTS_MAX) - 1;
        int rc = conn_write_at_least(conn, offer, parts, step_bytes, TASK_FOREVER, &sent);
        conn->patience = 0;
        conn->extensions = 0;
        conn_finish_step(conn, rc == 0 ? sent : 0);
        if (rc)
            return rc;
        done += sent;
        *io_sent += sent;
    }
    return 0;
}
