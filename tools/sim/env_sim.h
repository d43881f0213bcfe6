/* tools/sim/env_sim.h - one life of a simulated node: struct env on virtual time and a
 * disk model.
 *
 * The disk outlives the env: a node that is killed gets a new env on the same
 * disk. After env_sim_kill() every call fails with -ECANCELED and does nothing
 * outside; free the env when its group is empty. */
#ifndef SIM_ENV_SIM_H
#define SIM_ENV_SIM_H

#include "tools/sim/drive.h"
#include "tools/sim/hardware.h"
#include "tools/sim/sim.h"

/* What may go wrong with the disk of a node, per million operations, and how slow it is. */
struct disk_faults {
    uint32_t sync_fails_ppm;    /* A sync fails, see inode_sync_failed(). */
    uint32_t slow_ppm;          /* An operation takes up to slow_ms_max. */
    uint32_t slow_ms_max;
    int64_t  hang_since, hang_until;   /* Virtual time. No change completes meanwhile, ... */
    bool     reads_hang;               /* ... and perhaps no read either. */
    uint64_t bytes_per_s;       /* Takes the place of the hardware's speed, with one channel; 0: it does not. */
    uint32_t seek_us;           /* For each that does not begin where the last one ended. */
};

#define SIM_EPOCH_S INT64_C(1790000000)   /* True time when a run begins: some day in 2026. */

enum { SIM_DRIVES_MAX = 16 };   /* Each of srv/a, srv/b and so on is a drive with a backlog of its own. */

struct env_sim {
    struct env          env;       /* First. */
    struct sim         *sim;
    struct drive        *disk;
    struct disk_faults  faults;
    struct rng          rng;       /* env_random(). */
    int64_t             born;      /* Virtual time; the node's own monotonic clock starts anywhere. */
    int64_t             wall_ahead;   /* Wall clock minus true time, ns; may be changed at any time (a jump). */
    int64_t             drift_ppm;    /* And it runs too fast by this. */
    const struct drive_speed *speed;  /* Of each drive; NULL: no limit. */
    struct drive_backlog backlog[SIM_DRIVES_MAX];
    bool                steady;       /* Its loops never stall. */
};

/* The group is &env->env.group. */
void env_sim_init(struct env_sim *env, struct sim *sim, struct drive *disk, uint32_t node_id);
/* Before it has a task: its tasks run on that loop. */
void env_sim_use_loop(struct env_sim *env, struct sim_loop *loop);
/* The process ends now; with 'power_cut' the disk forgets what was not synced. */
void env_sim_kill(struct env_sim *env, bool power_cut);
/* Waits while the drive hangs, or until the process ends. */
WAITS void env_sim_await_drive(struct env_sim *env);
static inline struct env_sim *env_sim_of(struct env *env) { return (struct env_sim *)env; }

#endif
