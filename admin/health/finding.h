/* admin/health/finding.h - what a check has found, and the report of all checks. Pure. */
#ifndef ADMIN_HEALTH_FINDING_H
#define ADMIN_HEALTH_FINDING_H

#include <jansson.h>

#include "base/error.h"
#include "base/slice.h"

enum health_level { HEALTH_OK, HEALTH_WARN, HEALTH_ERROR }; /* Also exit statuses and metric values. */

/* The names are an interface: scripts and alert rules select by them. docs/reference/health-checks.md explains the checks,
 * and gives the ID that goes with each kind of subject. */
/* clang-format off */
#define HEALTH_CHECKS(X) \
    X(CHECK_STARTING, "starting") \
    X(CHECK_CONTROL_STORE_DOWN, "control_store_down") \
    X(CHECK_DATA_DIRECTORY_FULL, "data_directory_full") \
    X(CHECK_PUBLIC_ADDRESS_DOWN, "public_address_down") \
    X(CHECK_PROBE_FAILING, "probe_failing") \
    X(CHECK_REQUESTS_FAILING, "requests_failing") \
    X(CHECK_DATA_UNAVAILABLE, "data_unavailable") \
    X(CHECK_DATA_ENDANGERED, "data_endangered") \
    X(CHECK_DATA_DEGRADED, "data_degraded") \
    X(CHECK_ROOM_OUT, "room_out") \
    X(CHECK_NODE_DOWN, "node_down") \
    X(CHECK_DRIVE_DOWN, "drive_down") \
    X(CHECK_DRIVE_ERRORS, "drive_errors") \
    X(CHECK_DRIVE_FAILING, "drive_failing") \
    X(CHECK_DRIVE_WORN, "drive_worn") \
    X(CHECK_DRIVE_UNWATCHED, "drive_unwatched") \
    X(CHECK_LARGE_PACKETS_DROPPED, "large_packets_dropped") \
    X(CHECK_ACTION_NEEDED, "action_needed") \
    X(CHECK_DRIVE_FULL, "drive_full") \
    X(CHECK_DRIVE_NEARLY_FULL, "drive_nearly_full") \
    X(CHECK_DRIVES_FILLING, "drives_filling") \
    X(CHECK_BIN_EVICTED, "bin_evicted") \
    X(CHECK_OUTAGE_CAPACITY, "outage_capacity") \
    X(CHECK_GC_BACKLOG_GROWING, "gc_backlog_growing") \
    X(CHECK_DISPERSION, "dispersion") \
    X(CHECK_SINGLE_COPY, "single_copy") \
    X(CHECK_ZONE_NEEDED, "zone_needed") \
    X(CHECK_ZONE_CAPACITY, "zone_capacity") \
    X(CHECK_CLASS_TOO_SMALL, "class_too_small") \
    X(CHECK_REPAIR_PAUSED, "repair_paused") \
    X(CHECK_REPAIR_STALLED, "repair_stalled") \
    X(CHECK_JOB_STALLED, "job_stalled") \
    X(CHECK_REBUILD_HELD_BACK, "rebuild_held_back") \
    X(CHECK_MAINTENANCE, "maintenance") \
    X(CHECK_SINGLE_CONTROL_NODE, "single_control_node") \
    X(CHECK_SINGLE_PROXY, "single_proxy") \
    X(CHECK_CLOCK_SKEW, "clock_skew") \
    X(CHECK_CLOCK_LEAP, "clock_leap") \
    X(CHECK_MIXED_VERSIONS, "mixed_versions") \
    X(CHECK_CERTIFICATE_EXPIRY, "certificate_expiry") \
    X(CHECK_ACME_FAILING, "acme_failing") \
    X(CHECK_ETCD_MEMBER_DOWN, "etcd_member_down") \
    X(CHECK_ETCD_QUOTA, "etcd_quota") \
    X(CHECK_SCRUB_OVERDUE, "scrub_overdue") \
    X(CHECK_BACKUP_OVERDUE, "backup_overdue") \
    X(CHECK_RECOVERY_KEY_MISSING, "recovery_key_missing") \
    X(CHECK_CONTROL_BACKUP_FAILING, "control_backup_failing") \
    X(CHECK_RESTORE_REPORT, "restore_report") \
    X(CHECK_RINGS_BEHIND, "rings_behind") \
    X(CHECK_SCHEDULE_FAILED, "schedule_failed") \
    X(CHECK_SCHEDULE_LATE, "schedule_late") \
    X(CHECK_UNPROTECTED, "unprotected") \
    X(CHECK_BACKUP_DAMAGED, "backup_damaged") \
    X(CHECK_BACKUP_UNVERIFIED, "backup_unverified") \
    X(CHECK_BACKUP_UNLOCKED, "backup_unlocked") \
    X(CHECK_TARGET_NOT_OWNED, "target_not_owned") \
    X(CHECK_TARGET_UNSAFE, "target_unsafe") \
    X(CHECK_BACKUPS_UNKNOWN, "backups_unknown") \
    X(CHECK_RESTORE_BLOCKED, "restore_blocked") \
    X(CHECK_BACKUPS_ERASED, "backups_erased") \
    X(CHECK_BACKUPS_BEHIND, "backups_behind") \
    X(CHECK_ALERTS_FAILING, "alerts_failing") \
    X(CHECK_POLICY_FILE, "policy_file") \
    X(CHECK_POLICY_KEYS, "policy_keys") \
    X(CHECK_DIRECTORY_DOWN, "directory_down") \
    X(CHECK_DIRECTORY_SHRANK, "directory_shrank") \
    X(CHECK_ORPHANED_RESOURCES, "orphaned_resources") \
    X(CHECK_WEBHOOK_BEHIND, "webhook_behind") \
    X(CHECK_WEBHOOK_FULL, "webhook_full") \
    X(CHECK_REPLICATION_BEHIND, "replication_behind") \
    X(CHECK_REPLICAS_UNCOMPARED, "replicas_uncompared") \
    X(CHECK_SERVERS_STRANDED, "servers_stranded") \
    X(CHECK_SERVERS_CRASHED, "servers_crashed") \
    X(CHECK_SERVERS_UNREACHABLE, "servers_unreachable") \
    X(CHECK_SHARES_UNSERVED, "shares_unserved") \
    X(CHECK_HYPERVISOR_DOWN, "hypervisor_down") \
    X(CHECK_PCI_UNUSABLE, "pci_unusable") \
    X(CHECK_LINK_DOWN, "link_down") \
    X(CHECK_ADDRESS_CONFLICT, "address_conflict") \
    X(CHECK_FAILOVER_CAPACITY, "failover_capacity")

#define CLUSTER_KINDS(X) \
    X(KIND_CLUSTER, "cluster") X(KIND_NODE, "node") X(KIND_DRIVE, "drive") X(KIND_ADDRESS, "address") \
    X(KIND_CERTIFICATE, "certificate") X(KIND_DESTINATION, "destination") X(KIND_DEVICE, "device") X(KIND_DIRECTORY, "directory") \
    X(KIND_ERASURE, "erasure") X(KIND_FAULT, "fault") X(KIND_FILE, "file") X(KIND_HOST, "host") \
    X(KIND_LINK, "link") X(KIND_PATH, "path") X(KIND_POLICY, "policy") X(KIND_PROBE, "probe") \
    X(KIND_RING, "ring") X(KIND_SERVICE, "service") X(KIND_TARGET, "target") X(KIND_TUNNEL, "tunnel") \
    X(KIND_WEBHOOK, "webhook") X(KIND_ZONE, "zone")
/* Tenants' resources, of which a cluster has any number. */
#define TENANT_KINDS(X) \
    X(KIND_BACKUP, "backup") X(KIND_BUCKET, "bucket") X(KIND_DISK, "disk") X(KIND_IAM, "iam") \
    X(KIND_IMAGE, "image") X(KIND_JOB, "job") X(KIND_PROJECT, "project") X(KIND_ROUTER, "router") \
    X(KIND_SCHEDULE, "schedule") X(KIND_SERVER, "server") X(KIND_SHARE, "share") X(KIND_VOLUME, "volume")

#define HEALTH_ENUMERATOR(id, name) id,
enum health_check { HEALTH_CHECKS(HEALTH_ENUMERATOR) HEALTH_CHECK_COUNT };
/* KIND_NONE: a project's alerts name only an ID. */
enum subject_kind { KIND_NONE, CLUSTER_KINDS(HEALTH_ENUMERATOR) TENANT_KINDS(HEALTH_ENUMERATOR) SUBJECT_KINDS };
/* clang-format on */

extern const char *const health_level_names[HEALTH_ERROR + 1];
extern const char *const health_check_names[HEALTH_CHECK_COUNT];
extern const char *const subject_kind_names[SUBJECT_KINDS];
/* For a name that this release lacks, these return HEALTH_CHECK_COUNT and KIND_NONE. */
enum health_check health_check_parse(const char *name);
enum subject_kind subject_kind_parse(const char *name);

enum {
    SUBJECT_ID_MAX = 384, /* A project's ID and the longest name of a container fit. */
    SUBJECT_TEXT_MAX = SUBJECT_ID_MAX + 16,
    FINDING_TEXT_MAX = 1024 /* Of a cause, and of a fix. */
};

/* What a finding is about. Alerts tell one problem from another by the check, the kind and the ID, so the ID must stay
 * the same while the problem lasts. */
struct health_subject {
    enum subject_kind kind;
    char id[SUBJECT_ID_MAX]; /* One printable line. */
    uint32_t node;           /* Where the subject is; 0: on no one node. */
};

#define SUBJECT_CLUSTER ((struct health_subject){.kind = KIND_CLUSTER})
PRINTF_LIKE(2, 3) struct health_subject subject_named(enum subject_kind kind, const char *id_format, ...);
struct health_subject subject_on(uint32_t node, struct health_subject subject);
struct health_subject subject_node(uint32_t node);
struct health_subject subject_drive(uint32_t drive, uint32_t node);
bool subject_equal(const struct health_subject *a, const struct health_subject *b); /* Wherever they are. */
const char *subject_format(const struct health_subject *subject, char text[SUBJECT_TEXT_MAX]); /* "drive 3" */

struct health_finding {
    enum health_check check;
    enum health_level level;
    struct health_subject subject;
    const char *fix, *cause; /* NULL for a problem that has ended, or is only near. */
    /* Routine work causes this finding, so alerts wait so long for its end; 0: the usual delay. */
    uint32_t grace_s;
    /* A static text. A list fills in the check's name; only a project's alerts have other names. */
    const char *name;
    struct health_finding *next;
};

/* A list starts as zeros, and owns its findings. 'failed' is sticky: memory ran out, and a finding is missing. */
struct finding_list {
    struct health_finding *first, *last, *last_error;
    size_t count;
    bool failed;
};

/* Both add a copy whose cause and fix are one printable line each. Inserting keeps the errors before the warnings. */
void finding_list_append(struct finding_list *list, const struct health_finding *finding);
void finding_list_insert(struct finding_list *list, const struct health_finding *finding);
/* Frees 'finding', and returns the one after it. */
struct health_finding *finding_list_remove(struct finding_list *list, struct health_finding *finding);
bool finding_list_has(const struct finding_list *list, enum health_check check);
json_t *finding_list_encode(const struct finding_list *list);
void finding_list_done(struct finding_list *list);

/* Could a cloud of two rooms lose either now? In part: all but the data of the policies that the findings name. */
enum room_loss { ROOM_LOSS_NOT_TOLERATED, ROOM_LOSS_TOLERATED, ROOM_LOSS_TOLERATED_IN_PART };

/* A report starts as zeros. */
struct health_report {
    enum health_level level, by_check[HEALTH_CHECK_COUNT];
    bool levels_only; /* The caller wants no lists. */
    enum room_loss room_loss;
    struct finding_list findings; /* The errors first. */
    struct finding_list near;     /* Subjects that pass so narrowly that an open alert must not clear yet. */
};

/* The report for a reader: {"status", "checks"}. Of tenants' resources, a check lists the first few of each kind and node,
 * and "unlisted" counts the rest by check. NULL: no memory. */
json_t *health_report_encode(const struct health_report *report);
void health_report_done(struct health_report *report);

#endif
