/* compute/network/agent/ruleset.h - keeps our nftables tables in the calling thread's namespace as wanted.
 *
 * The kernel numbers every transaction. While that generation advances only by our own, the tables are as
 * we loaded them; otherwise they are read back. For workers. */
#ifndef COMPUTE_NETWORK_AGENT_RULESET_H
#define COMPUTE_NETWORK_AGENT_RULESET_H

#include <jansson.h>
#include <stdatomic.h>

#include "base/error.h"
#include "base/text.h"

struct ruleset {
    struct text loaded;     /* Empty: unknown. */
    uint32_t generation;    /* What the kernel's is unless somebody else changed a table. */
    uint64_t listing;       /* Hash of how the kernel lists 'loaded'; 0: unknown. */
    atomic_uint *uncounted; /* Our other transactions in the namespace. May be NULL. */
};

/* 'rules' replace whole tables, each introduced by a line "delete table ...". 'space' is for the log. */
int ruleset_load(struct ruleset *ruleset, const char *space, struct slice rules, struct error *err);
/* Restores what was loaded, if the kernel has something else. */
int ruleset_verify(struct ruleset *ruleset, const char *space, bool *ret_repaired, struct error *err);

/* A context with buffered output, or NULL. Other threads wait until it is closed. */
struct nft_ctx *ruleset_open(unsigned output_flags);
void ruleset_close(struct nft_ctx *nft);

int ruleset_run(struct slice commands, struct error *err); /* One transaction. */
/* The same, and adds it to a ruleset's 'uncounted'. */
int ruleset_run_counted(struct slice commands, atomic_uint *uncounted, struct error *err);
json_t *ruleset_list(const char *command); /* The array that `nft -j` prints; NULL: it failed. */

#endif
