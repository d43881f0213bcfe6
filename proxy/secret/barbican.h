/* The key manager: the secrets and containers of OpenStack's Barbican v1 API. Payloads are encrypted under data keys
 * that the key service wraps. docs/api/key-manager.md says what clients see. */
#ifndef PROXY_SECRET_BARBICAN_H
#define PROXY_SECRET_BARBICAN_H

#include "proxy/rest/rest.h"

#define BARBICAN_PATH "/key-manager" /* It shares the port of the load balancer service. */

struct barbican;
struct kms;

WAITS int barbican_start(struct env *env, struct control *control, struct identity *identity, struct kms *kms,
                         struct barbican **ret_barbican, struct error *err);
WAITS struct barbican *barbican_stop(
    struct barbican *barbican); /* After the last request. Accepts NULL; returns NULL. */
bool barbican_claims(const struct http_request *rq);
WAITS void barbican_handle(struct barbican *barbican, struct http_request *rq);
struct rest *barbican_rest(struct barbican *barbican);
extern const struct rest_api barbican_api;

/* For a request to another service: the certificate, chain and unencrypted key that 'ref' names, as PEM in the call's
 * arena. 'ref' is the URL or ID of a PKCS#12 secret or of a certificate container; the URL is never fetched. Returns 0,
 * or the status with which the call has failed. */
WAITS int barbican_certificate(struct barbican *barbican, struct rest_call *call, const char *ref,
                               struct slice *ret_pem);
/* Likewise for a secret in PEM: its certificates, or else its revocation lists. Nothing else of it is returned. */
WAITS int barbican_trust(struct barbican *barbican, struct rest_call *call, const char *ref, bool revocations,
                         struct slice *ret_pem);

#endif
