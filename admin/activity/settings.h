/* admin/activity/settings.h - how long the activity log is kept, and where it is forwarded. On the control loop. */
#ifndef ADMIN_ACTIVITY_SETTINGS_H
#define ADMIN_ACTIVITY_SETTINGS_H

#include "admin/call.h"
#include "proto/protection.pb-c.h"

enum { ACTIVITY_DAYS_DEFAULT = 365, ACTIVITY_DAYS_MAX = 3650, ACTIVITY_DAY_S = 86400 };

WAITS int activity_keep_days(struct cloud *cloud, int64_t *ret_days);
/* On a proxy. The record has "syslog", "syslog_cert", "webhook" and "ca" if they are set, and is the caller's. */
WAITS int activity_receivers(struct cloud *cloud, json_t **ret_record, struct error *err);
/* The plan whose target gets the log: that of the whole cloud, since the log is about all projects. NULL: there is none.
 * Borrowed until the next wait. */
const Rs__ProtectionPlan *activity_plan(struct cloud *cloud);

struct activity;

void activity_note_full(struct activity *a, bool full); /* Tells health, and hastens the expiry. */

#endif
