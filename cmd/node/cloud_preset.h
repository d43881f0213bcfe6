/* The S3 access key and buckets that the environment presets for `ringstack dev`, as in a container. */
#ifndef CMD_NODE_CLOUD_PRESET_H
#define CMD_NODE_CLOUD_PRESET_H

#include "base/error.h"

struct cloud;
struct cloud_plan;

/* Reads and checks RINGSTACK_S3_ACCESS_KEY, RINGSTACK_S3_SECRET_KEY and RINGSTACK_S3_BUCKETS, each also from the
 * file that NAME_FILE names. No error repeats a key. */
int cloud_preset_read(struct cloud_plan *plan, struct error *err);
/* Creates each bucket in the project admin, once: one that was deleted stays so. */
WAITS int cloud_preset_buckets(struct cloud *cloud, struct error *err);

#endif
