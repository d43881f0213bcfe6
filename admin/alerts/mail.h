/* admin/alerts/mail.h - sends an alert by SMTP, with libcurl. */
#ifndef ADMIN_ALERTS_MAIL_H
#define ADMIN_ALERTS_MAIL_H

#include "admin/alerts/destinations.h"
#include "admin/alerts/message.h"

enum { ALERT_PARTLY_SENT = 1 }; /* Some recipients have the message, and 'err' names one that has not. */

/* Adds to 'deferred', which has room for them, the recipients that the server will only take later.
 * May return ALERT_PARTLY_SENT. -E_FORBIDDEN: the only recipient is refused for good.
 * Until the deadline, the server gets the minutes that RFC 5321 allows for each answer. */
WAITS int mail_send(struct env *env, const struct destination *destination, const struct alert *alert,
                    int64_t deadline, struct recipients *deferred, struct error *err);

#endif
