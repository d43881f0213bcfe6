/* admin/activity/fields.h - a record as named texts, without its secrets. Pure.
 *
 * 'fields' is an object from a path such as "limits.cores" to a text. A secret has its hash there as a number, so that a
 * change of it can be told. The hash must not be stored. */
#ifndef ADMIN_ACTIVITY_FIELDS_H
#define ADMIN_ACTIVITY_FIELDS_H

#include <jansson.h>

#include "base/record.h"

/* 'zeros': also the fields that are 0 or false. */
void fields_of_message(json_t *fields, const ProtobufCMessage *message, bool zeros);
void fields_of_json(json_t *fields, json_t *json);
void fields_add_text(json_t *fields, const char *path, struct slice text);

#endif
