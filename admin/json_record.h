/* admin/json_record.h - a JSON document under a key of the control store. */
#ifndef ADMIN_JSON_RECORD_H
#define ADMIN_JSON_RECORD_H

#include <jansson.h>

#include "control/store.h"

/* '*ret_json' is the caller's. It is NULL for a record that is missing or damaged, which is no failure. The revision of
 * a missing record is 0. 'ret_revision' may be NULL. */
WAITS int json_record_get(struct control *control, struct slice key, json_t **ret_json,
                          uint64_t *ret_revision);
/* The strict form: a missing record gives an empty object, and a damaged one fails as in json_parse(). */
WAITS int json_record_parse(struct control *control, struct slice key, size_t limit, json_t **ret_json,
                            uint64_t *ret_revision, struct error *err);
/* -E_CONDITION: 'only_if', which may be NULL, does not hold. */
WAITS int json_record_put(struct control *control, struct slice key, const json_t *json,
                          const struct control_compare *only_if);

#endif
