/* base/schedule/conn_uploads.c - see base/schedule/conn_uploads.h. */
#include "base/schedule/conn_uploads.h"

#include "base/conn_private.h"
#include "base/conn_tcp.h"
#include "base/schedule/flow.h"
#include "base/schedule/link_uploads.h"

static struct link_uploads uploads;
static pthread_mutex_t uploads_lock = PTHREAD_MUTEX_INITIALIZER; /* A leaf. */

/* A receiver sees a lost packet as later ones that arrive out of order. */
static void send_report(struct conn_upload *upload, struct conn *conn, int64_t now, bool queued)
{
    struct tcp_arrivals arrivals = conn_read_arrivals(conn);
    struct link_upload_report report = {.previous_at = upload->reported_at,
                                        .congested = queued || arrivals.out_of_order != upload->out_of_order,
                                        .free_bytes = arrivals.free_bytes};

    upload->reported_at = now;
    upload->out_of_order = arrivals.out_of_order;
    pthread_mutex_lock(&uploads_lock);
    link_uploads_note_report(&uploads, now, task_flow().project, &report);
    upload->totals = link_uploads_totals(&uploads, task_flow().project);
    pthread_mutex_unlock(&uploads_lock);
}

WAITS void conn_upload_await_share(struct conn_upload *upload, struct conn *conn, size_t bytes_read,
                                   bool queued)
{
    uint32_t project = task_flow().project;
    int64_t now = env_now(&conn->kernel->env);

    if (now - upload->reported_at >= LINK_UPLOAD_SAMPLE_MS * NS_PER_MS)
        send_report(upload, conn, now, queued);
    pthread_mutex_lock(&uploads_lock);
    link_uploads_note_read(&uploads, now, project, bytes_read);
    for (int64_t until; (until = link_uploads_paused_until(&uploads, project)) > now;) {
        pthread_mutex_unlock(&uploads_lock);
        if (upload->reported_at < now)
            send_report(upload, conn, now, queued);
        if (task_sleep_until(until) != 0)
            return;
        now = env_now(&conn->kernel->env);
        bytes_read = LINK_UPLOAD_STEP_BYTES; /* The next read finds a full buffer. */
        pthread_mutex_lock(&uploads_lock);
    }
    int64_t next = link_uploads_charge(&uploads, now, project, bytes_read);
    pthread_mutex_unlock(&uploads_lock);
    upload->limited = next != 0;
    if (next > now)
        (void)task_sleep_until(next);
}
