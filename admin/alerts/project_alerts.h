/* admin/alerts/project_alerts.h - tells a project of its failed backups and crashed servers. docs/operations/alerts.md
 *
 * The proxy that records a failure also sends it, so no proxies have to agree on a sender. */
#ifndef ADMIN_ALERTS_PROJECT_ALERTS_H
#define ADMIN_ALERTS_PROJECT_ALERTS_H

#include "admin/call.h"
#include "identity/identity.h"

/* Both do nothing on a node without the proxy role. */
int project_alerts_start(struct cloud *cloud);
WAITS void project_alerts_stop(struct cloud *cloud);

/* Queues an alert for an entry of the activity log, if the entry is worth one. */
void project_alerts_take_entry(struct cloud *cloud, const json_t *entry);

enum { PROJECT_ALERTS_DAILY_TESTS = 20, PROJECT_ALERTS_MAX = 4096 /* Projects that are known at once. */ };

struct test_count {
    char project[IDENTITY_ID_MAX]; /* "": unused, as are all after this one. */
    uint32_t count;                /* Of the tests until 'day_ends_s'. */
    int64_t day_ends_s, next_s;
};

/* Counts a test, or refuses it: the button must not become a way to flood somebody's mailbox. */
int project_alerts_take_test(struct test_count counts[PROJECT_ALERTS_MAX], const char *project,
                             int64_t seconds, struct error *err);

/* Calls of the project that the member 'project' names. */
WAITS int project_alerts_show(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);
WAITS int project_alerts_set(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err);
WAITS int project_alerts_test(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);

#endif
