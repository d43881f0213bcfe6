/* proxy/block/api/group.h - groups of volumes, which are snapshotted and cloned at one moment; shared by group_*.c. */
#ifndef PROXY_BLOCK_API_GROUP_H
#define PROXY_BLOCK_API_GROUP_H

#include "proto/cinder_group.pb-c.h"
#include "proxy/block/api/private.h"

enum { GROUP_VOLUMES_MAX = 1000 };

#define GROUP_OF(record) MIRROR_MESSAGE(record, Rs__CinderGroup)
#define GROUP_TYPE_OF(record) MIRROR_MESSAGE(record, Rs__CinderGroupType)
#define GROUP_SNAPSHOT_OF(record) MIRROR_MESSAGE(record, Rs__CinderGroupSnapshot)

/* By id or name, if the caller may use it. NULL: call->status is 404. */
const struct mirror_record *group_type_find(struct rest_call *call, const char *name);
/* The next volume of a group, the next snapshot of a group's snapshot; NULL: the first. */
const struct mirror_record *group_volume(const struct mirror *mirror, const char *group_id, const struct mirror_record *after);
const struct mirror_record *group_snapshot_part(const struct mirror *mirror, const char *id, const struct mirror_record *after);
/* What volumes need more that are made of these records (volumes or snapshots): volumes, or snapshots, and GiB, of each type, too. */
int group_claim(struct rest_call *call, const char *quota, const struct mirror_record *const *records, uint32_t count);

extern const struct rest_routes cinder_group_routes, cinder_group_type_routes, cinder_group_snapshot_routes;

#endif
