/* admin/projects/project_records.h - what a project owns in the OpenStack services: counting, stopping and
 * deleting it. Changes go through each service's own handlers, as an admin's requests would.
 *
 * Needs the proxy role. On the control loop. */
#ifndef ADMIN_PROJECTS_PROJECT_RECORDS_H
#define ADMIN_PROJECTS_PROJECT_RECORDS_H

#include <jansson.h>

#include "base/env.h"

struct cloud;

enum { PROJECT_NAMES_SHOWN = 10, PROJECT_OBSTACLES_MAX = 50 };

/* One round of deleting, which ends at its deadline. */
struct project_round {
    struct cloud *cloud;
    const char *project;
    int64_t deadline;
    uint64_t removed;
    bool unfinished;    /* Another round can get further: something is being deleted, or time ran out. */
    json_t *obstacles;  /* Sentences that say what stays, and why. */
    struct error fault; /* The last failure of the cloud. A refusal, a lock or a wait is none. */
};

void project_obstacle(struct project_round *round, const char *format, ...) PRINTF_LIKE(2, 3);
bool project_round_over(struct project_round *round);

/* Appends {"kind", "count", "names"} for each kind that it has. Returns the sum. */
uint64_t project_records_list(struct cloud *cloud, const char *project, json_t *owned);
/* Adds the ID of each owner that is no project as a key of 'owners'. */
void project_records_orphaned(struct cloud *cloud, json_t *owners);
/* Takes its load balancers, VPN connections and floating IPs out of service, and deletes none of them. */
WAITS void project_records_stop(struct project_round *round);
/* All but its secrets. Returns how many records are left. */
WAITS uint64_t project_records_delete(struct project_round *round);
/* Its secrets and quotas. */
WAITS void project_records_delete_last(struct project_round *round);

#endif
