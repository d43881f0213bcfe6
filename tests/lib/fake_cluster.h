/* Compute hosts with leases and a network that can be cut, over fake_world.h. While time passes, it asserts that
 * a host that counts as fenced has a closed gate. */
#ifndef TESTS_LIB_FAKE_CLUSTER_H
#define TESTS_LIB_FAKE_CLUSTER_H

#include "tests/lib/fake_world.h"
#include "tools/sim/net_sim.h"

/* Nodes 1 to HOSTS_MAX are compute hosts. The last one has the control store, and takes the requests. */
enum { HOSTS_MAX = 4, STORE };

struct node {
    struct process *process;
    struct rpc *rpc;
    struct drive *drive;
    struct lease *lease;
    int64_t gate;
    bool waits;    /* Its start gets no further than its lease. */
    bool crashing; /* Its stop neither extends the lease nor counts as one in order. */
    char name[16];
};
extern struct node nodes[STORE + 1];
extern struct net_sim net;
extern uint32_t hosts;

struct nova *nova(void);
bool is_open(uint32_t n);
bool is_fenced(uint32_t n);
void pass(int seconds);
void pass_connected(int seconds);
void start_node(uint32_t n);
void stop_node(uint32_t n);
void crash_node(uint32_t n);
void start_slowly(uint32_t n);
void cut(uint32_t a, uint32_t b);
void isolate(uint32_t n);
void heal(void);
void open_cloud(uint32_t count, uint64_t seed);
void close_cloud(void **state);
void edit_host(const char *name, void (*edit)(Rs__NovaHost *host));

/* A case that takes no argument, between open_cloud(3, 1) and close_cloud(). */
void run_in_cloud(void **test);
#define CLOUD_CASE(test) ((struct CMUnitTest){#test, run_in_cloud, NULL, NULL, (void *)(test)})

#endif
