/* Secrets that only the host of a router or load balancer may read, such as TLS keys.
 *
 * Every compute host reads all records of the network service, so a secret is stored under the master key, which
 * only proxies have. They add a copy under the public key of the carrier's host, and renew it when the carrier moves.
 * proto/network.proto (NeutronSealed) has the format. */
#ifndef COMPUTE_NETWORK_SEALED_H
#define COMPUTE_NETWORK_SEALED_H

#include "compute/network/private.h"

enum { SEALED_KEY_BYTES = 32, SEALED_BYTES_MAX = 200 * 1024 };

/* --- For handlers. --- */
/* Stores or replaces the secret 'id' with this call. Returns 0 or the status of the failure. */
int sealed_put(struct rest_call *call, const char *id, const char *carrier_id, struct slice plain);
void sealed_drop(struct rest_call *call, const char *id);
/* The stored secret, in the call's arena. -ENOENT, -E_CORRUPT, or why the master key could not be read. */
WAITS int sealed_get(struct rest_call *call, const char *id, struct slice *ret_plain);

/* --- For proxies: delivers secrets to hosts. --- */
int sealed_work_start(struct neutron *neutron, struct error *err);
WAITS void sealed_work_stop(struct neutron *neutron);

/* --- For hosts. --- */
struct sealed_key {
    uint8_t private_key[SEALED_KEY_BYTES], public_key[SEALED_KEY_BYTES];
};
/* Reads the host's key from its directory, or makes a new one: a lost key costs only a new delivery. Blocks. */
int sealed_key_load(const char *directory, struct sealed_key *ret_key, struct error *err);
/* The secret, in the arena. -EAGAIN: it has not been delivered to this host yet. -ENOENT, -E_CORRUPT, -ENOMEM. */
int sealed_open(const struct mirror *mirror, const struct sealed_key *key, const char *id,
                struct arena *arena, struct slice *ret_plain);

#endif
