/* admin/alerts/changes.h - changes the settings of alerts as the admin calls ask, and checks the result. Pure.
 *
 * A request names the members that change. An empty value removes one, and "off" removes all. The settings borrow from the
 * request afterwards. -EINVAL: the settings cannot work, or would be unsafe. */
#ifndef ADMIN_ALERTS_CHANGES_H
#define ADMIN_ALERTS_CHANGES_H

#include "admin/alerts/destinations.h"

int destinations_set(struct alert_settings *settings, const json_t *request, struct error *err);
int destinations_add(struct alert_settings *settings, const json_t *request, struct error *err);
int destinations_remove(struct alert_settings *settings, const json_t *request, struct error *err);
int destinations_set_for_project(struct alert_settings *settings, const json_t *request, struct error *err);

#endif
