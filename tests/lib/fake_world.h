/* tests/lib/fake_world.h - one or two processes that make servers so (compute/server/life), on virtual time, over the ledger of fake_host.h. */
#ifndef TESTS_LIB_FAKE_WORLD_H
#define TESTS_LIB_FAKE_WORLD_H

#include "compute/server/life/life.h"
#include "tools/sim/env_sim.h"
#include "tests/lib/fake_host.h"

#define SERVER_ID(n) "00000000-0000-4000-8000-00000000000" #n
#define IMAGE_ID "11111111-0000-4000-8000-000000000000"
#define ROOT_ID "22222222-0000-4000-8000-000000000000"
#define VOLUME_ID "33333333-0000-4000-8000-000000000000"

struct process {
    struct env_sim  env;
    struct control *control;             /* Its own, or that of the first one. */
    bool            owns;
    struct nova     nova;
    char            host[32], directory[64];
};
struct world {
    struct sim        sim;
    struct task_group group;
    struct drive     *disk[2];
    struct process   *process, *second;  /* host1, host2. */
    bool              spares_first;      /* fake.kill_at kills only the second; else both. */
    bool              killed;
};
extern struct world       world;
extern Rs__NovaFlavorCopy flavor;        /* Of new servers. */

void            prepare(void);           /* A new world: host1, the volume VOLUME_ID, port1. */
void            close_world(void);
struct process *start(const char *host, struct control *control);
void            restart_if_killed(void);
void            spawn(struct env *env, void (*fn)(void *arg), void *arg);

struct request {
    const char *id;
    Rs__NovaJob job;
    void      (*edit)(Rs__NovaServer *s);
    bool        made, done;
};

/* Runs create(), ask() or the like in the first process, until its transaction is committed. */
void request(void (*fn)(void *arg), struct request r);
void create(void *request);              /* Without an edit: with an image's disk, two volumes and two ports. */
void ask(void *request);
/* Until nobody has anything to do about it; through a restart, if it was killed on the way. */
void settle(const char *id);

/* Edits. */
void other_image_of_volume(Rs__NovaServer *s);   /* It boots from its volume from now on. */
void moves(Rs__NovaServer *s);                   /* To whichever host the scheduler likes. */
void leaves(Rs__NovaServer *s);                  /* VOLUME_ID does, ... */
void comes(Rs__NovaServer *s);                   /* ... and comes again. */

const Rs__NovaServer *server(const char *id);    /* NULL: it is gone. */
int64_t               used_by(const char *host); /* MiB of memory, by Placement. */
void                  assert_state(const char *id, const char *vm_state, int power);
/* What was there before the server is there still, and nothing else. */
void                  assert_nothing_left(void);

#endif
