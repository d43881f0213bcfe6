/* strongSwan's daemon in a router's namespace: one per router that has tunnels. For workers.
 *
 * What is loaded is always read back from the daemon. A tunnel's name there has a digest of its settings, so an
 * agent that starts anew keeps the tunnels that are right and replaces the others. Keys reach the daemon through
 * its socket and are never in a file. */
#ifndef COMPUTE_NETWORK_AGENT_CHARON_H
#define COMPUTE_NETWORK_AGENT_CHARON_H

#include <limits.h>

#include "compute/network/agent/vpn.h"

enum { TUNNEL_NAME_MAX = UUID_TEXT_MAX + 17, TUNNEL_REASON_MAX = 256 };

struct tunnel_state { /* Lasts as long as the tunnel's name. */
    bool up, was_up;
    const char *why_down; /* A constant; NULL: nothing is known yet. */
    int64_t next_try;
    int64_t waiting_since; /* For the peer's answer; 0: it does not wait. */
    uint64_t waiting_sa;
};

struct tunnel {
    struct tunnel *next;
    char id[UUID_TEXT_MAX], name[TUNNEL_NAME_MAX];
    int64_t revision;
    json_t *config; /* As VICI's load-conn takes it. NULL: the tunnel is not to run. */
    json_t *key;    /* As load-shared takes it. */
    struct vpn_side local, peer;
    bool initiates, reconnects;
    int64_t patience; /* Nanoseconds that the peer has to answer a request. */
    struct tunnel_state state;
    char error[TUNNEL_REASON_MAX]; /* Empty: none. */
};

struct charon_state { /* Lasts as long as the router has tunnels here. */
    pid_t pid;
    int64_t next_start;
    off_t log_read;
    struct error failure;
};

struct charon {
    struct charon *next;
    char router_id[UUID_TEXT_MAX], space[WANT_NAME_MAX];
    bool ready; /* Its namespace has the addresses and the filter rules. */
    struct tunnel *tunnels;
    struct charon_state state;
};

/* Starts the daemon if need be, loads and unloads tunnels, (re)connects them and notes their state. */
void charon_sync(struct charon *charon, const char *directory, bool outlive, int64_t now);
/* Stops the daemons below 'directory' that are not in the list, whoever started them. */
void charon_sweep(const struct charon *wanted, const char *directory);

/* --- charon_process.c, for charon.c. The thread is in the router's namespace. --- */
/* Connects to the router's daemon, which it starts if need be. */
int charon_open(struct charon *charon, const char *directory, bool outlive, int64_t now, int *ret_fd);
void charon_kill(struct charon *charon, const char *directory);
/* Takes the reasons of failed negotiations from the log, and keeps that small. */
void charon_read_log(struct charon *charon, const char *directory);

#endif
