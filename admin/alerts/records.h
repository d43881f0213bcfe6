/* admin/alerts/records.h - the records of alerts in the control store (docs/formats/alerts.md). */
#ifndef ADMIN_ALERTS_RECORDS_H
#define ADMIN_ALERTS_RECORDS_H

#include "admin/alerts/destinations.h"
#include "admin/call.h"
#include "admin/json_file.h"
#include "base/arena.h"
#include "cluster/control_keys.h"

/* A key that is missing gives an empty object, and the revision 0. */
WAITS int alert_record_read(struct cloud *cloud, const char *key, json_t **ret_record, uint64_t *ret_revision,
                            struct error *err);
/* -E_CONDITION: the key no longer has that revision. An empty record is deleted. */
WAITS int alert_record_write(struct cloud *cloud, const char *key, const json_t *record, uint64_t revision);

/* Replace the member 'name' of a record by 'sealed_name', and back. A missing member is no failure. */
int alert_member_seal(struct cloud *cloud, json_t *object, const char *name, const char *sealed_name,
                      struct slice context, struct arena *arena, struct error *err);
WAITS int alert_member_open(struct cloud *cloud, json_t *object, const char *name, const char *sealed_name,
                            struct slice context, struct arena *arena, struct error *err);

/* The operator's settings, whose secrets are sealed in the store and open in memory. */
WAITS int alert_settings_read(struct cloud *cloud, struct alert_settings **ret_settings,
                              uint64_t *ret_revision, struct error *err);
WAITS int alert_settings_write(struct cloud *cloud, const struct alert_settings *settings, uint64_t revision,
                               struct error *err);
/* Before the operator's or a project's settings are stored. A rehearsal begins without destinations, and gets none. */
WAITS int alert_settings_admit(struct cloud *cloud, const struct alert_settings *settings, struct error *err);

#endif
