/* base/http/failure.c - see failure.h. */
#include "base/http/failure.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/failures.h"
#include "base/http/private.h"

void http_failure_cause(struct http_request *rq, int code)
{
    if (!rq->state)
        return;
    struct http_reply *reply = &http_connection_of(rq)->reply;

    /* A later part's missing object is not why an earlier one failed. */
    if (code < 0 && (!reply->failed || code == -ECANCELED))
        reply->cause = code;
}

static bool is_failure(int status)
{
    return status >= 500 && status != 501 && status != 505;
}

void http_failure_in_body(struct http_request *rq, int status)
{
    if (!rq->state)
        return;
    struct http_reply *reply = &http_connection_of(rq)->reply;

    if (is_failure(status) && !reply->failed)
        reply->failed = status;
}

void http_failure_excuse(struct http_request *rq)
{
    if (rq->state)
        http_connection_of(rq)->reply.excused = true;
}

void http_failure_note(struct http_connection *c)
{
    const struct http_reply *reply = &c->reply;
    bool refused = is_failure(reply->status);
    char how[32], slow[32] = "", cause[FAILURES_CAUSE_MAX];

    if (!(refused || reply->failed || reply->aborted) || reply->excused || c->body.rc ||
        reply->cause == -ECANCELED)
        return;
    if (refused)
        snprintf(how, sizeof how, "got %d", reply->status);
    else if (reply->failed)
        snprintf(how, sizeof how, "got %d in its body", reply->failed);
    else
        snprintf(how, sizeof how, "was cut short");
    /* The same code stands for a refusal and for a deadline that passed. The time tells them apart. */
    int64_t now = env_now(c->server->env), seconds = (now - c->rq.started) / NS_PER_S;
    if (c->rq.started && seconds > 0)
        snprintf(slow, sizeof slow, " after %" PRId64 " s", seconds);
    snprintf(cause, sizeof cause, "%s %s%s%s%s (request %s)", c->rq.action ? c->rq.action : "a request", how,
             slow, reply->cause ? ": " : "", reply->cause ? error_text(reply->cause) : "", c->rq.trace);
    failures_note(now, c->logged_as->name, cause);
}
