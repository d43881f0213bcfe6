/* base/uring.c - see uring.h. */
#include "base/uring.h"

#include <assert.h>
#include <liburing.h>
#include <stdlib.h>

enum { URING_ENTRIES = 256, URING_CQ_ENTRIES = 2 * URING_IN_FLIGHT_MAX };

static int ring_setup(struct io_uring *ring)
{
    /* From the cheapest way of completing to the oldest. */
    static const uint32_t flags[] = { IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN | IORING_SETUP_TASKRUN_FLAG,
                                      IORING_SETUP_COOP_TASKRUN | IORING_SETUP_TASKRUN_FLAG, 0 };
    int rc = -EINVAL;

    for (size_t i = 0; rc == -EINVAL && i < sizeof flags / sizeof flags[0]; i++) {
        struct io_uring_params params = { .flags = flags[i] | IORING_SETUP_CQSIZE | IORING_SETUP_CLAMP, .cq_entries = URING_CQ_ENTRIES };
        rc = io_uring_queue_init_params(URING_ENTRIES, ring, &params);
    }
    return rc;
}

int uring_init(struct uring *uring, int event_fd, uint32_t kernel_threads)
{
    const uint32_t   needed = IORING_FEAT_NODROP | IORING_FEAT_SUBMIT_STABLE;
    struct io_uring *ring = calloc(1, sizeof *ring);
    int              rc = ring ? ring_setup(ring) : -ENOMEM;

    uring->fd = -1;
    if (rc != 0) {
        free(ring);
        return rc;
    }
    *uring = (struct uring) { ring->ring_fd, ring };
    bool usable = (ring->features & needed) == needed && ring->cq.ring_entries >= URING_IN_FLIGHT_MAX;
    /* Polling the ring itself would not do: completions that wait for this thread are no event of it. */
    rc = usable ? io_uring_register_eventfd(ring, event_fd) : -ENOSYS;
    if (rc != 0) {
        uring_done(uring);
        return rc;
    }
    uring_set_threads(uring, kernel_threads);
    return 0;
}

void uring_set_threads(struct uring *uring, uint32_t kernel_threads)
{
    uint32_t workers[2] = { kernel_threads, 0 };   /* For files; 0 leaves the others as they are. */

    /* Where the kernel does not know this, its own choice is good enough. */
    io_uring_register_iowq_max_workers(uring->ring, workers);
}

void uring_done(struct uring *uring)
{
    if (uring->fd < 0)
        return;
    io_uring_queue_exit(uring->ring);
    free(uring->ring);
    *uring = (struct uring) { .fd = -1 };
}

bool uring_submit(struct uring *uring)
{
    if (io_uring_sq_ready(uring->ring) == 0)
        return true;
    int n = io_uring_submit_and_get_events(uring->ring);
    /* Busy, or out of memory for a moment: they stay queued. Anything else is a
     * misuse of the ring. */
    assert(n >= 0 || n == -EAGAIN || n == -EBUSY || n == -EINTR || n == -ENOMEM);
    return io_uring_sq_ready(uring->ring) == 0;
}

int uring_queue(struct uring *uring, struct uring_op *op, bool write, bool sync, int fd, const struct iovec *iov,
                int count, uint64_t offset)
{
    if (io_uring_sq_space_left(uring->ring) == 0)
        uring_submit(uring);
    struct io_uring_sqe *sqe = io_uring_get_sqe(uring->ring);
    if (!sqe)
        return -EAGAIN;
    if (count == 1)
        io_uring_prep_rw(write ? IORING_OP_WRITE : IORING_OP_READ, sqe, fd, iov->iov_base, (unsigned)iov->iov_len, offset);
    else
        io_uring_prep_rw(write ? IORING_OP_WRITEV : IORING_OP_READV, sqe, fd, iov, (unsigned)count, offset);
    sqe->rw_flags = sync ? RWF_DSYNC : 0;
    if (op->may_hang)
        io_uring_sqe_set_flags(sqe, IOSQE_ASYNC);
    io_uring_sqe_set_data(sqe, op);
    return 0;
}

bool uring_reap(struct uring *uring)
{
    struct io_uring_cqe *cqe;
    bool                 any = false;

    /* Completions may wait for this thread to come into the kernel. */
    if (IO_URING_READ_ONCE(*uring->ring->sq.kflags) & (IORING_SQ_TASKRUN | IORING_SQ_CQ_OVERFLOW))
        io_uring_get_events(uring->ring);
    while (io_uring_cq_ready(uring->ring) && io_uring_peek_cqe(uring->ring, &cqe) == 0) {
        struct uring_op *op = io_uring_cqe_get_data(cqe);
        op->result = cqe->res;
        io_uring_cqe_seen(uring->ring, cqe);
        any = true;
        op->done(op);
    }
    return any;
}
