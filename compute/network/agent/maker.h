/* compute/network/agent/maker.h - makes a host as want.h says: compares with what is there, and changes the difference.
 *
 * A namespace is read again when what is wanted there changes, or when the kernel reports a change (monitor.h); what it found at its start is taken over.
 * maker_run() and maker_end() are jobs of a worker, one at a time; everything else is touched between them. */
#ifndef COMPUTE_NETWORK_AGENT_MAKER_H
#define COMPUTE_NETWORK_AGENT_MAKER_H

#include <sys/types.h>

#include <stdatomic.h>

#include "compute/network/agent/monitor.h"
#include "compute/network/agent/ruleset.h"
#include "compute/network/agent/want.h"

#define MADE_UNKNOWN UINT64_MAX        /* What an earlier process left. */

struct meter {                         /* A label's counter of a router. */
    char     name[40];                 /* "i-LABEL", "o-LABEL" */
    uint64_t packets, bytes;           /* All that it grew by; */
    uint64_t seen_packets, seen_bytes; /* and what it was last. */
};
struct made {                          /* One namespace. */
    struct made *next;
    char         name[WANT_NAME_MAX];
    enum want_type type;
    char         id[64];
    bool         wanted, drawn;        /* drawn: it is as 'links' says. */
    bool         partial;              /* But for links that lead out of this host. */
    bool         auditing;             /* The same is wanted as in the last round, which succeeded: any change now is a repair. */
    bool         rewire;               /* Its veths lead elsewhere, and must be created again. */
    bool         new_link;             /* A link was replaced under its dnsmasq. */
    bool         flows_due;            /* Its rules have changed since its connections were last judged. */
    bool         limited;              /* A link of it may have a limit. */
    uint64_t     links, rules, files;  /* Hashes of what it has. */
    struct ruleset ruleset;
    struct monitor *monitor;           /* NULL: nothing of ours is there. */
    pid_t        server;               /* Its dnsmasq; 0: none. */
    struct server_watch { pid_t pid; uint64_t reads; int64_t asked_ms; uint32_t misses; } watch;   /* Of server.c. */
    struct dns_relay *relay;           /* NULL: none listens there. */
    struct ip    relay_address;
    int          metadata;             /* A socket that listens there; -1: none, or handed on. */
    struct meter *meters;              /* Of a router (meter.c). */
    uint32_t     meter_count;
    void        *listener;             /* The agent's. */
};
struct maker {
    atomic_uint  gate_commits;         /* Transactions of gate.c that the main ruleset has not counted yet. */
    const char  *netns, *directory;    /* As in network_agent_options. */
    bool         keep;
    bool         main, main_made;      /* The main namespace is wanted though no link is; it is there. */
    bool         begun;                /* A round has run. */
    struct made *made;
    struct ruleset  tunnels;           /* The table of tunnels.h in the machine's namespace, */
    struct monitor *tunnels_monitor;   /* and who tells of changes there; NULL while there is no table. */
    struct error odd;                  /* The last link that leads out, and could not be made. */
};

struct maker_job {
    struct maker *maker;
    struct want  *want;                /* 'rc' of its namespaces tells where it failed. */
    uint64_t      claimed;             /* Ports with a later revision are claimed before they get their addresses. */
    struct error  err;                 /* The first failure. */
    int           rc;
};
void maker_run(void *job);
/* Adds up the counters of the namespace where the thread is (meter.c). */
void meter_read(struct made *made);
struct made *made_free(struct made *made);   /* Returns NULL. */
/* With 'keep' nothing but memory goes. */
void maker_end(void *job);
#endif
