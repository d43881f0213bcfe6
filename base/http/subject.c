/* base/http/subject.c - see subject.h. */
#include "base/http/subject.h"

#include "base/http/private.h"

static void keep(struct http_request *rq, const char **member, const char *text)
{
    if (text)
        *member = arena_str(&rq->arena, slice_str(text));
}

void http_subject_set(struct http_request *rq, struct http_subject subject)
{
    if (!rq->state)
        return;
    struct http_subject *kept = &http_connection_of(rq)->reply.subject;
    keep(rq, &kept->id, subject.id);
    keep(rq, &kept->name, subject.name);
    keep(rq, &kept->project, subject.project);
    keep(rq, &kept->caller, subject.caller);
    keep(rq, &kept->payer, subject.payer);
}

struct http_subject http_subject_of(const struct http_request *rq)
{
    return http_connection_of(rq)->reply.subject;
}
