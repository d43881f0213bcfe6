/* proxy/backup/target/traffic.h - sums of requests to a target, and their place in the stored record. Pure. */
#ifndef PROXY_BACKUP_TARGET_TRAFFIC_H
#define PROXY_BACKUP_TARGET_TRAFFIC_H

#include "proto/target_usage.pb-c.h"
#include "proxy/backup/target/usage.h"

#define TRAFFIC_DAY_US (INT64_C(86400) * 1000000)

/* Transfers that are large enough to show the link's rate. */
struct target_rate_sample {
    int64_t from_us, to_us;
    uint64_t sent_bytes, received_bytes;
};

struct target_traffic {
    uint64_t requests, sent_bytes, received_bytes, verified_bytes;
    int64_t last_us;
    struct target_rate_sample sample;
    uint64_t best_bytes_per_s; /* Of earlier samples too. */
};

struct target_traffic target_traffic_of_request(struct target_rate_sample request, bool verifies);
void target_traffic_add(struct target_traffic *sum, const struct target_traffic *more);

/* Traffic that is not in the record yet, the oldest first. Each sum is of one day. */
struct target_unsaved {
    struct target_traffic sums[TARGET_MONTH_DAYS];
    uint32_t count;
    bool saving; /* The first sum is being stored, and takes no more. */
};
void target_unsaved_add(struct target_unsaved *unsaved, const struct target_traffic *traffic);

/* A record with room for its days. It must not be moved. */
struct target_ledger {
    Rs__TargetUsage record;
    Rs__TargetDay days[TARGET_MONTH_DAYS + 2], *pointers[TARGET_MONTH_DAYS + 2];
};
/* 'stored' with 'traffic' added, and without the days outside the last month. */
void target_ledger_make(struct target_ledger *ret, const Rs__TargetUsage *stored,
                        const struct target_traffic *traffic, int64_t now_us);
struct target_usage target_ledger_sum(const struct target_ledger *ledger);

#endif
