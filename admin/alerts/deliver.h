/* admin/alerts/deliver.h - sends an alert (message.h) to a destination (destinations.h). */
#ifndef ADMIN_ALERTS_DELIVER_H
#define ADMIN_ALERTS_DELIVER_H

#include "admin/alerts/mail.h"

/* A test, which is never repeated: a deferred recipient counts as a refused one. Also for the heartbeat. */
WAITS int alert_send_test(struct env *env, const struct destination *destination, const struct alert *alert,
                          int64_t deadline, struct error *err);

enum { OUTBOX_LETTERS_MAX = 16 /* For one address. */, OUTBOX_RETRY_S = 60, OUTBOX_KEEP_S = 6 * 3600 };

/* Mail for recipients that the server has deferred while it took others, as greylisting does. To repeat the whole message
 * would send it to the others twice. An outbox starts as zeros, is only in memory, and is used by one task at a time. */
struct outbox {
    struct letter *letters; /* The oldest first. */
};

void outbox_clear(struct outbox *outbox);

/* Sends now, and returns as mail_send() does. A recipient that is deferred, now or with an earlier letter, gets the alert by outbox_retry(). */
WAITS int outbox_send(struct outbox *outbox, struct env *env, const struct destination *destination,
                      struct alert *alert, struct error *err);

/* Drops the letters for addresses that 'destination' no longer has, and tries the others. An error: letters were given up. */
WAITS int outbox_retry(struct outbox *outbox, struct env *env, const struct destination *destination,
                       struct error *err);

#endif
