/* admin/api/target_calls.h - the admin calls that register, change, try and remove targets. */
#ifndef ADMIN_API_TARGET_CALLS_H
#define ADMIN_API_TARGET_CALLS_H

#include "admin/api/calls.h"

struct arena;
struct target_settings;

/* Sets the members that the request has, but for the projects. Borrows its strings. */
int target_settings_take(const json_t *request, struct arena *arena, struct target_settings *settings,
                         struct error *err);

WAITS int target_call_list(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                           struct error *err);
WAITS int target_call_add(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS int target_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* The same, but a target with backups keeps its endpoint, and takes only credentials that were tried. */
WAITS int target_call_set_by_api(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                 struct error *err);
WAITS int target_call_check(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err);
WAITS int target_call_remove(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err);

#endif
