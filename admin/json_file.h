/* admin/json_file.h - a small JSON object in a file that only its owner can read, and that is replaced whole and durably. */
#ifndef ADMIN_JSON_FILE_H
#define ADMIN_JSON_FILE_H

#include <jansson.h>

#include "base/env.h"

#define ALERT_COPY_FILE "alerts.json" /* A proxy's copy of the alert settings. */

/* '*ret_object' is the caller's. A file that is missing or damaged gives an empty object. */
WAITS int json_file_load(struct env *env, const char *directory, const char *name, json_t **ret_object);
WAITS int json_file_save(struct env *env, const char *directory, const char *name, const json_t *object);

#endif
