/* The recycle bin of deleted servers and volumes: its API and its upkeep. All on the control loop of a proxy. */
#ifndef COMPUTE_RECYCLE_RECYCLE_BIN_H
#define COMPUTE_RECYCLE_RECYCLE_BIN_H

#include "compute/backup/recovery.h"

struct recycle_bin;
struct recycle_bin_options {
    struct recovery *recovery;
    bool (*all_upgraded)(void *ctx); /* Does every node put what it deletes into the bin? */
    void *ctx;
};

WAITS int recycle_bin_start(const struct recycle_bin_options *options, struct recycle_bin **ret_bin,
                            struct error *err);
WAITS struct recycle_bin *recycle_bin_stop(struct recycle_bin *bin); /* Accepts NULL; returns NULL. */
bool recycle_bin_claims(const struct http_request *rq);
WAITS void recycle_bin_handle(struct recycle_bin *bin, struct http_request *rq);

extern const struct rest_api recycle_bin_api;
/* For the options of the server service, which deletes servers before the bin has started. */
extern const struct life_bin recycle_bin_steps;

#endif
