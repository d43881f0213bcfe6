/* cluster/drives/class_calls.h - drive classes, as operators see and change them. */
#ifndef CLUSTER_DRIVES_CLASS_CALLS_H
#define CLUSTER_DRIVES_CLASS_CALLS_H

#include <jansson.h>

#include "cluster/drive_classes.h"

/* 'classes': the drives and space of each. 'rings': the class of each, and how far it is on that. */
json_t *class_report(const struct drive_classes *classes);

/* GET /classes: that report. */
WAITS int class_call_status(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err);
/* POST /classes/set: class, devices, force. */
WAITS int class_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* POST /classes/bind: subject (a policy, or "metadata"), class (or "any"), force. */
WAITS int class_call_bind(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);

#endif
