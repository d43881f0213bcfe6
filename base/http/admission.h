/* base/http/admission.h - keeps one project from taking all connections or requests of a server. */
#ifndef BASE_HTTP_ADMISSION_H
#define BASE_HTTP_ADMISSION_H

#include "base/http/http.h"

/* Begins the name of a tenant that has proved nothing. No project's ID has these characters. */
enum http_stranger {
    HTTP_ANONYMOUS = '/', /* Has an allowance of its own, at the rate of the name behind the mark. */
    HTTP_UNVERIFIED = '?' /* Has no rate, so that wrong signatures use up nobody's. */
};

/* http_admit() for a request that only names this account or bucket. */
WAITS int http_admit_stranger(struct http_request *rq, enum http_stranger kind, struct slice name);
/* Changes the request's tenant, once its signature is verified. */
WAITS int http_admit_again(struct http_request *rq, struct slice tenant);
/* For a service of one loop without turns. -E_OVERLOAD: rq->project has more than its share of the requests. */
int http_check_share(struct http_request *rq);
/* Closes a connection without a request, of the project that has the most on this loop. False: none has many. */
bool http_server_make_room(struct http_server *server);

#endif
