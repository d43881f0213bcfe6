/* proxy/backup/target/usage.h - the requests and bytes of each target in the last month, and what verification may download.
 *
 * Each proxy counts its own traffic, and adds that to one record now and then. Any loop, unless a comment says otherwise. */
#ifndef PROXY_BACKUP_TARGET_USAGE_H
#define PROXY_BACKUP_TARGET_USAGE_H

#include "proxy/backup/target/target.h"

enum { TARGET_MONTH_DAYS = 30 };

/* Of the last TARGET_MONTH_DAYS. Other proxies' last minutes may be missing. */
struct target_usage {
    uint64_t requests, sent_bytes, received_bytes, verified_bytes;
    uint64_t best_bytes_per_s; /* In either direction; 0: not known. */
    uint64_t stored_bytes, stored_objects;
    int64_t listed_us; /* The time of those two; 0: they are not known. */
};
struct target_usage target_usage_of(struct targets *targets, const char *name);

/* Has a request of this process to any target had no answer since the last call? */
bool targets_take_unanswered(struct targets *targets);

/* Lists the backups at the target if the stored bytes are out of date. On the control loop of one proxy. */
WAITS int target_measure_stored(struct targets *targets, const char *name, struct error *err);

/* For the rest, a name of no target stands for backups in the cluster. */
uint32_t target_verify_days(const struct targets *targets, const char *name);
uint64_t target_verify_budget(struct targets *targets,
                              const char *name); /* Bytes a month, or VERIFY_UNLIMITED. */
/* What is left of the budget. 'urgent': damage is known or suspected. */
uint64_t target_verify_allowance(struct targets *targets, const char *name, bool urgent);
/* May an automatic verification begin a step that downloads 'bytes'? */
bool target_may_verify(struct targets *targets, const char *name, uint64_t bytes, bool urgent);
/* Has the operator set the budget? Only the default one gives way to a large step. */
bool target_budget_is_set(const struct targets *targets, const char *name);
/* The budget that steps of 'bytes' need, if the one that is set is smaller; otherwise 0. */
uint32_t target_budget_wanted_mib(const struct targets *targets, const char *name, uint64_t bytes);

#endif
