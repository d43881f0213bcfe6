/* admin/health/health_checks.h - the checks behind the health verdict. They do no I/O. */
#ifndef ADMIN_HEALTH_HEALTH_CHECKS_H
#define ADMIN_HEALTH_HEALTH_CHECKS_H

#include <stdbool.h>
#include <stdint.h>

#include "admin/health/disk_maintenance.h"
#include "admin/health/health.h"
#include "proxy/object/event_queue.h"

/* What was last learned by calls. All zeros: nothing is known to be wrong. */
struct health_facts {
    int control_code;         /* Of the last read of the control store. */
    bool backup_known;        /* The next member has been read. */
    int64_t backup_s;         /* Time of the last backup, since 1970; 0: none. */
    uint64_t etcd_bytes;      /* Size of the managed etcd's database. */
    uint32_t etcd_silent;     /* A running node whose member of it does not answer; 0: none. */
    json_t *control_backups;  /* Of control_backups_status(); NULL: unknown. */
    json_t *restore;          /* Of restore_status(); NULL: unknown. */
    json_t *repair, *rebuild; /* The answers of healing_status() and rebuild_status(); NULL: unknown. */
    json_t *classes;          /* Of class_call_status(); NULL: unknown. */
    json_t *hosts;            /* Of host_call_status(); NULL: unknown. */
    json_t *unreachable;      /* Of health_reach_gather(); NULL: unknown. */
    json_t *addresses;        /* Of neutron_address_conflicts(); NULL: unknown. */
    json_t *shares;           /* Of manila_troubles(); NULL: unknown. */
    json_t *orphans;          /* Of orphans_found(); NULL: unknown. */
    json_t *policy_keys;      /* Of policy_keys_found(); NULL: unknown. */
    json_t *space;            /* Of space_report(); NULL: unknown. */
    json_t *schedules;        /* Of recovery_troubles(); NULL: unknown. */
    json_t *protection;       /* Of protection_troubles(); NULL: unknown. */
    json_t *volume_backups;   /* Of cinder_backup_troubles(); NULL: unknown. */
    struct told_faults *told; /* Of health_requests_gather(); NULL: unknown. */
    struct disk_totals disks;
    uint32_t bin_evictions; /* Of recycle_bin_count_evictions(). */

    /* These two are on the heap, for their size. */
    struct event_report *webhooks;
    uint32_t webhook_count;
    struct event_report *replication; /* Named after their targets. */
    uint32_t replication_count;
    json_t *uncompared; /* Of replication_overdue(); NULL: unknown. */
};

/* Two steps of gathering, which are beside their checks. */
WAITS void data_directory_measure(struct cloud *cloud); /* This node's, for its status. */
json_t *health_reach_gather(struct cloud *cloud,
                            const struct told_faults *told); /* On a proxy that is ready. */

void health_judge(struct cloud *cloud, const struct health_facts *facts, struct health_report *report);

#endif
