/* admin/alerts/outbox.h - mail for recipients that the server has deferred while it took others, as greylisting does.
 * To repeat the whole message would send it to the others twice. The outbox is in memory. */
#ifndef ADMIN_ALERTS_OUTBOX_H
#define ADMIN_ALERTS_OUTBOX_H

#include "admin/alerts/deliver.h"

enum { OUTBOX_MAX = 64, OUTBOX_RETRY_S = 60, OUTBOX_KEEP_S = 6 * 3600 };

struct outbox {
    json_t *letters; /* In the order of their next attempts; NULL at first. */
    int64_t retry_s;
};

/* As channel->send(). Deferred recipients get the alert by outbox_retry(). */
WAITS int outbox_send(struct outbox *outbox, const struct alert_channel *channel, struct env *env,
                      const json_t *settings, const json_t *alert, struct error *err);

bool outbox_due(const struct outbox *outbox, struct env *env);

/* Tries the letters again if that is due, by the mail server of 'settings'. An error: a recipient was given up.
 * Only one task at a time may retry. */
WAITS int outbox_retry(struct outbox *outbox, const struct alert_channel *channel, struct env *env,
                       const json_t *settings, struct error *err);

void outbox_done(struct outbox *outbox);

#endif
