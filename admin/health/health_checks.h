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
    json_t *failures;         /* Of health_requests_gather(); NULL: unknown. */
    json_t *stalled_jobs;     /* Of health_take_jobs(); NULL: unknown. */
    json_t *hosts;            /* Of host_call_status(); NULL: unknown. */
    json_t *unreachable;      /* Of health_reach_gather(); NULL: unknown. */
    json_t *addresses;        /* Of neutron_address_conflicts(); NULL: unknown. */
    json_t *orphans;          /* Of orphans_found(); NULL: unknown. */
    json_t *policy_keys;      /* Of policy_keys_found(); NULL: unknown. */
    json_t *space;            /* Of space_report(); NULL: unknown. */
    json_t *schedules;        /* Of recovery_troubles(); NULL: unknown. */
    json_t *protection;       /* Of protection_troubles(); NULL: unknown. */
    json_t *volume_backups;   /* Of cinder_backup_troubles(); NULL: unknown. */
    struct told_faults *told; /* Of health_requests_gather(), on the heap; NULL: unknown. */
    struct disk_totals disks;
    uint32_t bin_evictions; /* Of recycle_bin_count_evictions(). */

    /* These two are on the heap, for their size. */
    struct event_report *webhooks;
    uint32_t webhook_count;
    struct event_report *replication; /* Named after their targets. */
    uint32_t replication_count;
    json_t *uncompared; /* Of replication_overdue(); NULL: unknown. */
};

enum health_check {
    CHECK_STARTING,
    CHECK_CONTROL_STORE_DOWN,
    CHECK_DATA_DIRECTORY_FULL,
    CHECK_PUBLIC_ADDRESS_DOWN,
    CHECK_PROBE_FAILING,
    CHECK_REQUESTS_FAILING,
    CHECK_DATA_UNAVAILABLE,
    CHECK_DATA_ENDANGERED,
    CHECK_DATA_DEGRADED,
    CHECK_NODE_DOWN,
    CHECK_DRIVE_DOWN,
    CHECK_DRIVE_ERRORS,
    CHECK_DRIVE_FAILING,
    CHECK_DRIVE_WORN,
    CHECK_LARGE_PACKETS_DROPPED,
    CHECK_ACTION_NEEDED,
    CHECK_DRIVE_FULL,
    CHECK_DRIVE_NEARLY_FULL,
    CHECK_DRIVES_FILLING,
    CHECK_BIN_EVICTED,
    CHECK_OUTAGE_CAPACITY,
    CHECK_GC_BACKLOG_GROWING,
    CHECK_DISPERSION,
    CHECK_SINGLE_COPY,
    CHECK_CLASS_TOO_SMALL,
    CHECK_REPAIR_PAUSED,
    CHECK_REPAIR_STALLED,
    CHECK_JOB_STALLED,
    CHECK_REBUILD_HELD_BACK,
    CHECK_MAINTENANCE,
    CHECK_SINGLE_CONTROL_NODE,
    CHECK_SINGLE_PROXY,
    CHECK_CLOCK_SKEW,
    CHECK_CLOCK_LEAP,
    CHECK_MIXED_VERSIONS,
    CHECK_CERTIFICATE_EXPIRY,
    CHECK_ACME_FAILING,
    CHECK_ETCD_MEMBER_DOWN,
    CHECK_ETCD_QUOTA,
    CHECK_SCRUB_OVERDUE,
    CHECK_BACKUP_OVERDUE,
    CHECK_RECOVERY_KEY_MISSING,
    CHECK_CONTROL_BACKUP_FAILING,
    CHECK_RESTORE_REPORT,
    CHECK_RINGS_BEHIND,
    CHECK_SCHEDULE_FAILED,
    CHECK_SCHEDULE_LATE,
    CHECK_UNPROTECTED,
    CHECK_BACKUP_DAMAGED,
    CHECK_BACKUP_UNVERIFIED,
    CHECK_BACKUP_UNLOCKED,
    CHECK_TARGET_NOT_OWNED,
    CHECK_TARGET_UNSAFE,
    CHECK_BACKUPS_UNKNOWN,
    CHECK_RESTORE_BLOCKED,
    CHECK_BACKUPS_ERASED,
    CHECK_BACKUPS_BEHIND,
    CHECK_ALERTS_FAILING,
    CHECK_POLICY_FILE,
    CHECK_POLICY_KEYS,
    CHECK_DIRECTORY_DOWN,
    CHECK_DIRECTORY_SHRANK,
    CHECK_ORPHANED_RESOURCES,
    CHECK_WEBHOOK_BEHIND,
    CHECK_WEBHOOK_FULL,
    CHECK_REPLICATION_BEHIND,
    CHECK_REPLICAS_UNCOMPARED,
    CHECK_SERVERS_STRANDED,
    CHECK_SERVERS_CRASHED,
    CHECK_SERVERS_UNREACHABLE,
    CHECK_HYPERVISOR_DOWN,
    CHECK_PCI_UNUSABLE,
    CHECK_LINK_DOWN,
    CHECK_ADDRESS_CONFLICT,
    CHECK_FAILOVER_CAPACITY,
    HEALTH_CHECK_COUNT
};
/* An interface: scripts and alert rules select by them. */
extern const char *const health_check_names[HEALTH_CHECK_COUNT];
extern const char *const health_level_names[HEALTH_ERROR + 1];

enum { SUBJECT_ID_MAX = 384 /* A project's ID and the longest name of a container fit. */ };

/* What a finding is about. Alerts tell one problem from another by the check, the kind and the ID, so the ID must stay
 * the same while the problem lasts. docs/reference/health-checks.md lists the kinds. */
struct health_subject {
    const char *kind; /* One word. */
    char id[SUBJECT_ID_MAX];
    uint32_t node; /* Where the subject is; 0: on no one node. */
};

#define SUBJECT_CLUSTER ((struct health_subject){.kind = "cluster"})
PRINTF_LIKE(2, 3) struct health_subject subject_named(const char *kind, const char *id_format, ...);
struct health_subject subject_on(uint32_t node, struct health_subject subject);
struct health_subject subject_node(uint32_t node);
struct health_subject subject_drive(uint32_t drive, uint32_t node);

struct health_verdict {
    enum health_level level;
    enum health_level by_check[HEALTH_CHECK_COUNT];
    json_t *findings[HEALTH_ERROR + 1]; /* Arrays, by level, that the caller provides; NULL: not wanted. */
    json_t *near;                       /* Likewise, for health_note_near(). */
};

/* How checks in other files report. */
typedef void (*health_finding_fn)(const void *arg, enum health_check check, enum health_level level,
                                  struct health_subject subject, const char *fix, const char *cause);

void health_judge(struct cloud *cloud, const struct health_facts *facts, struct health_verdict *verdict);

#endif
