/* base/schedule/conn_uploads.h - applies base/schedule/link_uploads.h to the sockets of nearby clients. Any loop. */
#ifndef BASE_SCHEDULE_CONN_UPLOADS_H
#define BASE_SCHEDULE_CONN_UPLOADS_H

#include "base/conn.h"
#include "base/schedule/link_uploads.h"

/* Begins as zeros. */
struct conn_upload {
    int64_t reported_at;
    uint32_t out_of_order;            /* Packets, as of then. */
    struct link_upload_totals totals; /* As of then. */
    bool limited;                     /* The last read was subject to its project's limit. */
};

/* After a read: waits until the task's project may read on. 'queued': the link has a lasting queue.
 * The caller's next wait reports a cancellation. */
WAITS void conn_upload_await_share(struct conn_upload *upload, struct conn *conn, size_t bytes_read,
                                   bool queued);

#endif
