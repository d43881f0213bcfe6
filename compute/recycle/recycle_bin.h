/* The recycle bin of deleted servers and volumes: its API and its upkeep. All on the control loop of a proxy. */
#ifndef COMPUTE_RECYCLE_RECYCLE_BIN_H
#define COMPUTE_RECYCLE_RECYCLE_BIN_H

#include "compute/backup/recovery.h"

struct recycle_bin;
struct recycle_bin_options {
    struct recovery *recovery;
    bool (*all_upgraded)(void *ctx); /* Does every node run release 0.6? */
    /* The bytes of a project's objects and images. */
    WAITS int (*measure_project)(void *ctx, const char *project, int64_t deadline, uint64_t *ret_bytes);
    void *ctx;
};

WAITS int recycle_bin_start(const struct recycle_bin_options *options, struct recycle_bin **ret_bin,
                            struct error *err);
WAITS struct recycle_bin *recycle_bin_stop(struct recycle_bin *bin); /* Accepts NULL; returns NULL. */
bool recycle_bin_claims(const struct http_request *rq);
WAITS void recycle_bin_handle(struct recycle_bin *bin, struct http_request *rq);
/* For health: the entries that were erased early within the last day. Accepts NULL. */
uint32_t recycle_bin_count_evictions(const struct recycle_bin *bin);

extern const struct rest_api recycle_bin_api;
/* For the options of the server service, which deletes servers before the bin has started. */
extern const struct life_bin recycle_bin_steps;

#endif
