/* cluster/ring_report.h - what each storage policy of a live cluster survives and can hold, as this process sees it. */
#ifndef CLUSTER_RING_REPORT_H
#define CLUSTER_RING_REPORT_H

#include <jansson.h>

#include "base/error.h"
#include "ring/outage.h"
#include "ring/tolerance.h"

struct cloud;
struct policy;
struct text;

/* The state and size of every drive. Borrows 'cloud'. */
struct ring_drives cloud_ring_drives(const struct cloud *cloud);

/* Does a drive take data of both rings? */
bool ring_shares_drive(const struct ring *a, const struct ring *b);

/* Brings cloud->detector->room up to date for this node's drives. */
WAITS void cloud_ask_own_drives(struct cloud *cloud);
/* All drives with their fill as it concerns a ring with this rule, by id, to free(). NULL without memory. */
WAITS struct outage_drive *cloud_survey_drives(struct cloud *cloud, const struct class_rule *rule);
/* As outage_check_space(), with the drives as they are now. */
WAITS int cloud_check_space(struct cloud *cloud, const struct ring *ring, const struct class_rule *rule,
                            struct builder *trial, struct error *err);

/* Over all the rings that the policy's data needs, which must be loaded. 'drives' NULL: with all drives up. */
struct ring_tolerance policy_tolerance(const struct cloud *cloud, const struct policy *policy,
                                       const struct ring_drives *drives);

/* Would some of its data be unavailable without this zone, with all other drives up? */
bool policy_needs_zone(const struct cloud *cloud, const struct policy *policy, uint32_t region,
                       uint32_t zone);
/* All partitions of those rings. */
uint32_t policy_partitions(const struct cloud *cloud, const struct policy *policy);
/* Partitions of those rings with more replicas in one failure domain than necessary. */
uint32_t policy_undispersed(const struct cloud *cloud, const struct policy *policy);

/* As the cluster's status gives them. 'drives' is of cloud_ring_drives(). */
json_t *ring_report_tolerance(struct ring_tolerance tolerance);
json_t *ring_report_capacity(const struct ring *ring, const struct policy *policy,
                             const struct ring_drives *drives);

/* The member "policies" of the cluster's status. */
json_t *ring_report_policies(const struct cloud *cloud);
void ring_report_metrics(const struct cloud *cloud, struct text *text);

#endif
