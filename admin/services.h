/* admin/services.h - the services of a process, and the state of the admin calls and jobs that use them.
 *
 * Whoever assembles the process fills in the services. Each is NULL on a node that does not run it. All is the control loop's. */
#ifndef ADMIN_SERVICES_H
#define ADMIN_SERVICES_H

#include "cluster/cloud_private.h"
#include "compute/image/glance.h"
#include "compute/network/neutron.h"
#include "compute/server/nova.h"
#include "compute/share/manila.h"
#include "identity/identity.h"
#include "proxy/block/api/cinder.h"
#include "proxy/block/nbd/nbd.h"
#include "proxy/kms/kms.h"
#include "proxy/object/object.h"
#include "proxy/s3/s3.h"
#include "proxy/s3/webhook.h"

_Static_assert((int)CLOUD_HOSTS_MAX == (int)S3_HOSTS_MAX, "the plan has room for the hosts of S3");
_Static_assert((int)CLOUD_WEBHOOKS_MAX == (int)EVENT_TARGETS_MAX, "the plan has room for the webhooks");

struct services {
    struct identity *identity;
    struct object_service *objects;
    struct event_queues *events; /* Also on storage nodes. */
    struct disk_service *disks;
    struct nbd_server *nbd;
    struct crypt_keys *object_keys; /* Master keys of encrypted objects. */
    struct kms *kms;
    struct targets *targets;
    struct s3 *s3;
    struct aws *aws;
    struct cinder *cinder;
    struct glance *glance;
    struct neutron *neutron;
    struct nova *nova;
    struct recovery *recovery;
    struct recycle_bin *recycle_bin;
    struct placement *placement;
    struct manila *manila;
    struct octavia *octavia;
    struct barbican *barbican;

    const struct admin_call *calls; /* The table of admin calls. */
    struct http_server *operator_;  /* operator.h */
    struct http_server *join;       /* cluster_join.h */
    struct tls *join_tls;
    struct periodic policy_removals; /* growth.h */
    bool restarting;                 /* SIGUSR2 came. */
    /* Writes the secrets of the last reset of admin to the credential files of this proxy. */
    WAITS int (*write_credentials)(struct cloud *cloud, struct error *err);
    /* Reads the shared secrets and the CAs of this proxy again, and writes the files that carry them. */
    WAITS int (*reload_secrets)(struct cloud *cloud, struct error *err);
    /* Runs a POST of another node, so that the activity log learns what it changes. */
    WAITS int (*run_passed_on)(struct cloud *cloud, const struct admin_call *call, const json_t *request,
                               json_t **ret_answer, struct error *err);
    bool replacing_secrets; /* A step of secrets_node.c runs, or a new CA is made. */

    /* Each is private to the file of its name, and NULL until that has started it. */
    struct health *health;
    struct probes *probes;
    struct drive_reports *drive_reports;
    struct drive_monitor *drive_monitor;
    struct path_monitor *path_monitor;
    struct traffic *traffic;
    struct bucket_metrics *bucket_metrics;
    struct disk_maintenance *disk_maintenance;
    struct control_backups *control_backups;
    struct protection *protection;
    struct backups_service *backups; /* backups_api.c */
    struct disaster_hold *hold;      /* disaster_import.c */
    struct orphans *orphans;
    struct removal_jobs *removals; /* removal_job.c */
    struct acme *acme;
    json_t *acme_problem; /* For health. May be NULL. */
    struct policy_scan *policy_keys;
    struct alerts *alerts;
    json_t *alert_errors; /* By channel, for health. May be NULL. */
    struct project_alerts *project_alerts;
    struct activity *activity; /* Data loops use it too. */
    struct history *history;
    struct metering *metering; /* Data loops use it too. */
    struct bucket_migrations *bucket_migrations;
};

extern const struct cloud_upcalls services_upcalls;

#endif
