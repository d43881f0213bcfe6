/* admin/alerts/deliver.h - sends an alert by mail or to a webhook, and calls the heartbeat URL. */
#ifndef ADMIN_ALERTS_DELIVER_H
#define ADMIN_ALERTS_DELIVER_H

#include <jansson.h>

#include "base/env.h"

enum { ALERT_MAIL, ALERT_WEBHOOK, ALERT_CHANNELS };
enum { ALERT_PARTLY_SENT = 1 }; /* Some recipients have the message, and 'err' names one that has not. */

/* An alert without problems, to which the caller adds 'node' or 'project'. NULL: no memory. */
json_t *alert_new(struct env *env, uint64_t cluster_id, const char *status, bool test);

struct alert_channel {
    const char *name; /* Also the member of the settings that turns it on. */
    /* 'alert' has cluster, node, status, time, test, problems, cleared and recovered; a project's has project in place of node.
     * Settings with "tenant_origins" are a project's, and get the guard for tenants. May return
     * ALERT_PARTLY_SENT. Mail adds to 'deferred' the recipients that the server will only take later.
     * -E_FORBIDDEN: the only recipient is refused for good. */
    WAITS int (*send)(struct env *env, const json_t *settings, const json_t *alert, json_t *deferred,
                      struct error *err);
};
extern const struct alert_channel alert_channels[ALERT_CHANNELS];

/* A test, which is never repeated: a deferred recipient counts as a refused one. */
WAITS int alert_send_test(const struct alert_channel *channel, struct env *env, const json_t *settings,
                          const json_t *alert, struct error *err);
WAITS int alert_heartbeat(struct env *env, const json_t *settings, struct error *err);
/* -EINVAL: the settings cannot work, or would be unsafe. */
int alert_check_settings(const json_t *settings, struct error *err);
int alert_check_destinations(const json_t *settings, struct error *err); /* Only "mail" and "webhook". */

#endif
