/* admin/acme/acme.h - a certificate by ACME for the names of the public address. docs/operations/certificates.md */
#ifndef ADMIN_ACME_ACME_H
#define ADMIN_ACME_ACME_H

#include "admin/call.h"
#include "base/http/http.h"
#include "cluster/members/certificates.h"

#define ACME_CHALLENGE_PATH "/.well-known/acme-challenge/"

enum { ACME_ORDER_S_MAX = 30 * 60 }; /* Some DNS providers take many minutes to publish a record. */

/* Both do nothing but on a proxy of a cluster. Call them while identity runs. */
int acme_start(struct cloud *cloud);
WAITS void acme_stop(struct cloud *cloud);

/* For a request below ACME_CHALLENGE_PATH, on the control loop. Answers only a challenge of the running order. */
WAITS void acme_answer_challenge(void *cloud, struct http_request *rq);

/* Admin calls. 'set' and 'renew' only begin an order; 'show' says whether it is still 'awaited'. */
WAITS int acme_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS int acme_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS int acme_call_renew(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS int acme_call_off(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);

#endif
