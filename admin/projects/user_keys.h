/* admin/projects/user_keys.h - the keys and links that a user has made, and their handover to the projects.
 *
 * Both calls read the configuration of every bucket, a page at a time. They take "user" (ID, NAME or
 * DOMAIN/NAME), "project" (ID) and the "marker" of the previous page. docs/api/cluster.md has the answer. */
#ifndef ADMIN_PROJECTS_USER_KEYS_H
#define ADMIN_PROJECTS_USER_KEYS_H

#include "admin/call.h"

/* Without "user": the keys that have lost their maker. */
WAITS int user_keys_list(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* Answers with the keys that it has handed over. */
WAITS int user_keys_hand_over(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);

#endif
