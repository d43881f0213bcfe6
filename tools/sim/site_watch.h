/* tools/sim/site_watch.h - judges servers and routers by what the simulated machines do, never by the records. */
#ifndef SIM_SITE_WATCH_H
#define SIM_SITE_WATCH_H

#include "tools/sim/site.h"

enum { SITE_LEASE_S = 20 }; /* As the manual promises it. */

/* What a machine's kernel has of a router. */
struct site_copy {
    uint64_t began; /* Its place in the order of all copies; 0: there is none. */
    uint64_t revision;
    bool replaced;
    int64_t deaf_until; /* No claim could reach it, until shortly before that time. */
};

struct site_watch {
    struct site *site;
    uint64_t copies;
    bool ended;
    struct {
        int64_t away_since; /* From the control store; short returns do not count. */
        int64_t away_at, present_at;
        int64_t outage_at; /* It was last in an absence that is longer than an election. */
        int64_t idle_at;   /* Its node was last unable to stop its routers. */
        struct site_copy copy[SITE_ROUTERS];
    } host[SITE_NODES_MAX + 1];
};

/* From now until 'ended', fails the run when an address has two owners, and marks the guests that are forfeit. */
void site_watch_start(struct site_watch *watch, struct site *site);
/* The same check of routers at once, for a moment at which one may have gained an owner. */
void site_watch_routers(struct site_watch *watch);
const char *site_server_obstacle(const struct site *site, uint32_t server); /* NULL: it is reachable. */
/* Fails the run unless each server is reachable, or health names it and says why not. Also if a router waits
 * for a node that was stopped in order. */
void site_check_servers(struct site *site);
bool site_health_names_a_server(const struct site *site);

#endif
