/* Early replies to slow operations; see keepalive.h. */
#include "proxy/s3/keepalive.h"

#include <assert.h>

#include "base/counter.h"

COUNTER(s3_kept_alive, "Slow S3 copies and completions whose reply began before their outcome was known.");

#define DECLARATION SLICE("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n")

enum { FIRST_MS = 2000, EVERY_MS = 1000 };

struct s3_keepalive {
    s3_head_fn head;
    void *ctx;
    struct event stop;
    struct wait_group running;
    bool begun;
};

WAITS static int send_sign_of_life(struct s3_call *c)
{
    struct s3_keepalive *k = c->keepalive;
    struct slice bytes = SLICE(" ");

    if (!k->begun) {
        if (!k->head(c, k->ctx))
            return 0;
        k->begun = true;
        counter_inc(s3_kept_alive);
        http_reply_header(c->rq, "Content-Type", SLICE("application/xml"));
        http_reply_header(c->rq, "X-Accel-Buffering",
                          SLICE("no")); /* Else nginx would hold the spaces back. */
        (void)http_reply_stream(c->rq, UINT64_MAX);
        bytes = DECLARATION;
    }
    int rc = http_reply_write(c->rq, bytes);
    return rc ? rc : http_reply_flush(c->rq);
}

WAITS static void keep_alive(void *arg)
{
    struct s3_call *c = arg;
    struct s3_keepalive *k = c->keepalive;

    for (int64_t ms = FIRST_MS; event_wait(&k->stop, env_now(c->rq->env) + ms * NS_PER_MS) == -ETIMEDOUT;
         ms = EVERY_MS)
        if (k->stop.set || send_sign_of_life(c) != 0)
            break;
    wait_group_done(&k->running);
}

/* Without memory or a task, the operation just replies when it is done. */
void s3_keepalive_start(struct s3_call *c, s3_head_fn head, void *ctx)
{
    if (!c->keepalive)
        c->keepalive = arena_new(c->arena, struct s3_keepalive);
    struct s3_keepalive *k = c->keepalive;
    if (!k || k->running.count)
        return;
    *k = (struct s3_keepalive){.head = head, .ctx = ctx, .begun = k->begun};
    wait_group_add(&k->running, 1);
    if (env_spawn(c->rq->env, "s3.keepalive", keep_alive, c) != 0)
        wait_group_done(&k->running);
}

bool s3_keepalive_stop(struct s3_call *c)
{
    struct s3_keepalive *k = c->keepalive;

    if (!k)
        return false;
    event_set(&k->stop);
    wait_group_wait_shielded(&k->running);
    return k->begun;
}

int s3_keepalive_finish(struct s3_call *c, struct text *xml)
{
    assert(c->keepalive->begun && c->keepalive->running.count == 0);
    if (xml->failed || !slice_starts(text_slice(xml), DECLARATION) ||
        http_reply_write(c->rq, slice_from(text_slice(xml), DECLARATION.size)) != 0 ||
        http_reply_end(c->rq) != 0)
        http_reply_abort(c->rq);
    text_done(xml);
    return 0;
}
