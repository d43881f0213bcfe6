/* base/http/subject.h - what a request is about, as its handler tells the activity log and the meters. Never a secret. */
#ifndef BASE_HTTP_SUBJECT_H
#define BASE_HTTP_SUBJECT_H

struct http_request;

/* A member is NULL if it is not known. */
struct http_subject {
    const char *id, *name;
    const char *project; /* Whose it is, if that may differ from the token's project; "": no project's. */
    const char *caller;  /* The name of the request's user, where the user's ID tells a reader nothing. */
    const char *payer;   /* The project that owns the bucket in the request's path; "": none. */
};

/* Copies the members that are not NULL. Does nothing for a request that one service makes of another. */
void http_subject_set(struct http_request *rq, struct http_subject subject);
struct http_subject http_subject_of(const struct http_request *rq);

#endif
