/* Schedules, recovery points and restores of servers and volumes. It shares the port of the server service.
 * docs/api/backups.md says what clients see. All on the control loop. */
#ifndef COMPUTE_BACKUP_RECOVERY_H
#define COMPUTE_BACKUP_RECOVERY_H

#include "proxy/rest/rest.h"

struct nova;
struct recovery;
struct targets;

/* Borrows both, and the services that 'nova' has. */
WAITS int recovery_start(struct nova *nova, const struct targets *targets, struct recovery **ret_recovery,
                         struct error *err);
/* After the last request. Accepts NULL; returns NULL. */
WAITS struct recovery *recovery_stop(struct recovery *recovery);
bool recovery_claims(const struct http_request *rq);
WAITS void recovery_handle(struct recovery *recovery, struct http_request *rq);
struct rest *recovery_rest(struct recovery *recovery);
extern const struct rest_api recovery_api;

/* Grows with each change of a record that schedules, points and their sources are judged by. */
uint64_t recovery_generation(const struct recovery *recovery);

/* For health: [{"late", "subject_kind", "subject_id", "cause"}], of failed and late schedules. Accepts NULL. */
json_t *recovery_troubles(const struct recovery *recovery);

#endif
