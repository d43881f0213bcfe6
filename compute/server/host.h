/* compute/server/host.h - hosts as admins see them: their service "nova-compute", their hypervisor, what is used of them. */
#ifndef COMPUTE_SERVER_HOST_H
#define COMPUTE_SERVER_HOST_H

#include "compute/server/private.h"

/* The scheduler is a service, too, though no host's: it runs in one process of the cloud. */
#define SCHEDULER_HOST "ringstack"
#define SCHEDULER_ID "6e6f7661-0000-4000-8000-736368656475"
#define INTERNAL_ZONE "internal"
#define DEFAULT_ZONE "nova"
#define AUTO_RESTART_GATE "auto-restart"   /* While this record exists, the servers of fenced hosts are evacuated. */

/* A host by its id: a UUID since 2.53, before that a number, which is the revision that created its record. NULL: there is none. */
const struct mirror_record *host_by_id(const struct rest_call *call, const char *id);
const Rs__NovaHost *host_find(const struct mirror *mirror, const char *name);   /* In capability.c. */
json_t *host_id_json(const struct rest_call *call, const struct mirror_record *record);
/* NULL: it has none, or last ran a release that does not keep it. */
const struct mirror_record *host_lease(const struct mirror *mirror, const char *host);
bool    host_fences_itself(const struct mirror *mirror, const char *host);
bool    host_is_fenced(const struct mirror *mirror, const char *host);
bool    host_is_draining(const struct mirror *mirror, const char *host);
bool host_is_leaving(const Rs__NovaHost *host);   /* Its machine is about to stop. Its next start ends that. */
bool    schedule_alive(const struct mirror *mirror, const Rs__NovaHost *host, int64_t now_us);
bool    host_is_up(const struct rest_call *call, const Rs__NovaHost *host);

struct host_use {
    int64_t vcpus, memory_mb, disk_gb;   /* Taken by servers, and by what moves. */
    int64_t running, busy;               /* Servers that run; that something is done to. */
};
void    host_use(const struct rest_call *call, const Rs__NovaHost *host, struct host_use *ret);
/* The next server of the host; NULL: the first. */
const struct mirror_record *host_server(const struct mirror *mirror, const char *host, const struct mirror_record *after);

/* The caller's change of a host's record, which its agent changes, too: 'edit' gets a copy. */
Rs__NovaHost *host_change(struct rest_call *call, const struct mirror_record *record);

/* aggregate.c: the host is in none any more. */
void aggregate_forget_host(struct rest_call *call, const char *host);

#endif
