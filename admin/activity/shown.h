/* admin/activity/shown.h - the texts and bytes of stored records that the activity log may show. Pure.
 *
 * What is not listed is hidden, so a new field cannot leak by being forgotten. */
#ifndef ADMIN_ACTIVITY_SHOWN_H
#define ADMIN_ACTIVITY_SHOWN_H

#include <protobuf-c/protobuf-c.h>

#include "base/slice.h"

bool shown_field(const ProtobufCMessageDescriptor *type, const ProtobufCFieldDescriptor *field);
bool shown_member(const char *name); /* Of a JSON record, at any depth. */

#endif
