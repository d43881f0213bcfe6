/* Quoted ETags, which an account or a container asks for with X-<Type>-Rfc-Compliant-Etags. */
#ifndef PROXY_SWIFT_ETAG_H
#define PROXY_SWIFT_ETAG_H

#include "proxy/swift/call.h"

/* Add what the request's headers change. */
int etag_account_changes(struct call *c, struct config_changes *changes);
int etag_container_changes(struct call *c, struct config_changes *changes);
/* "True", "False", or empty if the container follows its account. */
struct slice etag_setting(const struct container *container);

/* Sets c->account_quotes. A change through another proxy takes effect within ETAG_CACHE_MS. */
WAITS int etag_read_account(struct call *c);
void etag_forget_account(struct call *c);
/* The Etag header of an object. `quoted`: whatever the settings say. */
void reply_etag(struct call *c, struct slice tag, bool quoted);

#endif
