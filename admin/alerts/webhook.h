/* admin/alerts/webhook.h - the HTTP requests of alerts. A URL may hold a token, so no error repeats one. */
#ifndef ADMIN_ALERTS_WEBHOOK_H
#define ADMIN_ALERTS_WEBHOOK_H

#include "admin/alerts/destinations.h"
#include "admin/alerts/message.h"

WAITS int webhook_send(struct env *env, const struct destination *destination, const struct alert *alert,
                       int64_t deadline, struct error *err);
/* Posts a JSON document as it is. Any status of 200 to 299 is the receipt. */
WAITS int webhook_send_json(struct env *env, const struct destination *destination, const char *json,
                            struct error *err);
WAITS int webhook_fetch_heartbeat(struct env *env, const struct destination *destination, struct error *err);
/* An access token for the mail server, by OAuth 2.0 client credentials. The token is in the arena. */
WAITS int webhook_fetch_token(struct env *env, const struct destination *destination, struct arena *arena,
                              const char **ret_token, struct error *err);

#endif
