/* base/http/failure.h - which answers count as failures of the service (base/failures.h).
 *
 * Those with a status of 500 or above, but for 501 and 505, and those that the handler cut short. Not when the
 * client's connection failed first, or its tenant had too many requests waiting.
 * A request that one service makes of another in this process has no connection, and is not counted. */
#ifndef BASE_HTTP_FAILURE_H
#define BASE_HTTP_FAILURE_H

struct http_request;

/* Should the answer be a failure, this negative code is why. */
void http_failure_cause(struct http_request *rq, int code);
/* The body reports this status, for the request or a part of it, whatever the head says. */
void http_failure_in_body(struct http_request *rq, int status);
/* Whatever its status, the answer is the client's own doing. */
void http_failure_excuse(struct http_request *rq);

#endif
