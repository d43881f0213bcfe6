/* cluster/drive_classes.h - the class of each drive, and the class that each ring is bound to.
 *
 * A drive's class is the first of: the one set online, the one given when it was added, the one recorded as
 * detected, the one that its node detects now. Builders keep the operator's weights for all drives; the
 * rebalance coordinator applies ring/class.h to each round. */
#ifndef CLUSTER_DRIVE_CLASSES_H
#define CLUSTER_DRIVE_CLASSES_H

#include "cluster/cloud.h"
#include "proto/cluster.pb-c.h"
#include "ring/class.h"

#define DRIVE_CLASSES_KEY "ring-classes"
#define DRIVE_CLASS_ANY "any"
#define MAP_POLICY_SUFFIX "-maps"    /* Of the name of a policy for the maps of volumes. */
#define CLASS_OF_METADATA "metadata" /* In place of a policy's name: all index rings. */

struct cloud;

/* A copy of the record, in 'arena'. Names that are passed in must live as long. */
struct drive_classes {
    const struct cloud *cloud;
    struct arena *arena;
    Rs__RingClasses record;
    uint64_t revision;
};

int drive_class_check(const char *name, struct error *err); /* -E_SYNTAX */

/* After a failure, '*ret' is as if there were no record. */
WAITS int drive_classes_read(const struct cloud *cloud, struct arena *arena, struct drive_classes *ret,
                             struct error *err);
/* -E_CONDITION: it has changed since it was read. */
WAITS int drive_classes_write(const struct drive_classes *classes, struct error *err);
/* Before the first ring is made: binds the metadata of a new cluster to SSDs. */
WAITS int drive_classes_init(const struct cloud *cloud, struct error *err);

/* These give "" for none. 'drive' is one of the plan. */
const char *drive_class_given(const struct drive_classes *classes, const struct cloud_device *drive);
const char *drive_class_of(const struct drive_classes *classes, const struct cloud_device *drive);
const char *drive_class_of_ring(const struct drive_classes *classes, const char *ring);
const char *drive_class_of_policy(const struct drive_classes *classes,
                                  const char *policy); /* As the operator has bound it. */

/* By its class; for a class with a name of the operator's own, by what the kernel says. */
bool drive_is_hard_disk(const struct drive_classes *classes, const struct cloud_device *drive);
/* Starts the task that keeps 'cloud->classes->hard_disk' current. */
int cloud_follow_hard_disks(struct cloud *cloud);

/* These change the copy, and fail with -ENOMEM. 'subject' is a policy's name, or CLASS_OF_METADATA. */
int drive_classes_set(struct drive_classes *classes, uint16_t drive, const char *name);
int drive_classes_bind(struct drive_classes *classes, const char *subject, const char *name);

/* Is a ring bound to a class that some drives have and others do not? */
bool drive_classes_matter(const struct drive_classes *classes);
WAITS int cloud_classes_matter(const struct cloud *cloud, bool *ret, struct error *err);

/* The rule is in the arena. Fails with -ENOMEM. */
int drive_classes_rule(const struct drive_classes *classes, const char *ring, struct class_rule *ret);
WAITS int cloud_class_rule(const struct cloud *cloud, const char *ring, struct arena *arena,
                           struct class_rule *ret, struct error *err);
/* For the coordinator. Also records the detected classes, which are needed while their nodes are down. */
WAITS int cloud_class_rule_recorded(void *cloud, const char *ring, struct arena *arena,
                                    struct class_rule *ret);

struct followed_classes {
    Rs__RingClasses *record;                /* The control loop's. NULL: there is none. */
    _Atomic bool hard_disk[UINT16_MAX + 1]; /* By drive ID. */
};

#endif
