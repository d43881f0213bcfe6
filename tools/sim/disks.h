/* tools/sim/disks.h - virtual disks by the real engine, judged sector by sector (disk_model.h).
 *
 * disks_node.c: the engine in a simulated node. disks.c: openings and what they write. disks_jobs.c: snapshots, clones and all else that
 * is done to disks as a whole; a job that did not come to its end is taken up again, by anybody, as a volume service does. */
#ifndef SIM_DISKS_H
#define SIM_DISKS_H

#include "proxy/block/disk/disk.h"
#include "tools/sim/disk_model.h"
#include "tools/sim/scenario.h"

/* --- The engine in a node. --- */
WAITS void disks_start(struct life *life);   /* Does nothing unless the cluster has disks. */
WAITS void disks_stop(struct life *life);

/* --- The workload. --- */
WAITS int  disks_prepare(struct run *run, struct life *life);
WAITS void disks_step(struct run *run, struct life *life, uint32_t client);
WAITS void disks_handover_step(struct run *run, struct life *life, uint32_t client);   /* Disks move often. */
WAITS void disks_together_step(struct run *run, struct life *life, uint32_t client);   /* Each write follows one to another disk. */
WAITS int  disks_verify(struct run *run, struct life *life, uint32_t disk);
WAITS int  disks_excess(struct run *run, struct life *life);      /* Closes all disks; blocks that are stored beyond the bound at rest. */
WAITS int  disks_leftovers(struct run *run, struct life *life);   /* Once there are none: deletes all disks; rows and blobs that stay. */
void       disks_free(struct run *run);

/* --- Between its files. --- */
enum { DISKS_MAX = 12, STILLS_MAX = 64, JOBS_MAX = 96, REGIONS_MAX = 4, MANAGE_MS = 20 * 1000 };

/* One disk_open() for writing that came back with a disk of its own. */
struct opening {
    struct opening *next;            /* All of the run. */
    struct writer   writer;          /* First of what the model borrows. */
    struct content *content;
    struct disk    *disk;            /* NULL: closed. */
    uint32_t        node, life;      /* Its number: a disk goes with its process. */
    uint64_t        epoch;
    bool            bad;             /* It refused something. */
    uint32_t        number;          /* Of its disk. */
    uint32_t        begin, end;      /* Of disk_open(). */
    uint32_t        valid;           /* It was the writer some time after this. */
    uint32_t        users;           /* disk_open()ed once, closed after the last. */
};

/* A try to take the disk over; who had it before may not know yet. */
struct attempt {
    struct opening *opening;         /* What came of it. */
    uint32_t        begin, end;      /* MODEL_NEVER: it may still take effect. */
};

enum there { NOT_THERE, BEING_MADE, THERE, GOING };

struct sim_disk {
    struct disk_id  id;
    enum there      there;
    struct content *content;
    uint16_t        policy;
    uint64_t        size_min, size_max;   /* It is between these. */
    uint32_t        home;            /* The node that works with it. */
    uint32_t        jobs;            /* That need it as it is. */
    uint32_t        opens;           /* Under way. */
    bool            clone;
    bool            alone;           /* A job wants everybody to close it. */
    struct opening *open[CLUSTER_NODES_MAX + 1];   /* By node. */
    struct attempt *attempts;
    uint32_t        attempt_count;
};

struct sim_still {
    struct disk_id  id;
    uint32_t        disk;
    enum there      there;
    uint32_t        users;           /* Jobs and readers. */
    struct still   *still;
    struct moment  *moment;
    uint64_t        size_min, size_max;
};

enum job_kind { JOB_CREATE, JOB_CLONE, JOB_SNAPSHOT, JOB_FORGET /* A snapshot. */, JOB_DELETE, JOB_REVERT, JOB_RESIZE, JOB_FLATTEN, JOB_MIGRATE };
struct job {
    enum job_kind kind;
    bool          done, running;
    uint32_t      count;             /* Of a snapshot of several disks. */
    uint32_t      disk[3], still[3];
    uint64_t      size;
};

/* What of a disk's range is modelled: sectors [first, first + count), behind each other in the model. */
struct region {
    uint64_t first;
    uint32_t count;
};

struct reading {
    struct reading *next;
    struct moment   moment;
    struct still   *still;
};

struct disks {
    uint32_t         now, values, ids;
    struct region    region[REGIONS_MAX];
    uint32_t         regions, sectors;
    uint64_t         size;           /* Of new disks. */
    struct sim_disk  disk[DISKS_MAX];
    uint32_t         disk_count;
    struct sim_still still[STILLS_MAX];
    uint32_t         still_count;
    struct job       job[JOBS_MAX];
    uint32_t         job_count;
    struct moment   *moments[STILLS_MAX];
    uint32_t         moment_count;
    bool             within_bound;   /* Of space, at the end. */
    struct error     refusal;        /* Of the last opening or job; empty if that worked. */
    struct opening  *openings;
    struct content **contents;       /* To be freed. */
    uint32_t         content_count;
    struct reading  *readings;       /* Of disks opened for reading only. */
};

static inline struct disks *disks_of(struct run *run) { return run->workload; }
static inline uint32_t      tick(struct disks *w) { return ++w->now; }
void            disks_begin(struct run *run);   /* What is modelled. */
struct content *disks_content(struct disks *w, struct still *base);
struct disk_id  disks_id(struct disks *w);
int64_t         disks_deadline(struct life *life);

/* The opening that this life has, or a new one; with a reference. */
WAITS int  opening_get(struct run *run, struct life *life, uint32_t disk, struct opening **ret_opening);
WAITS void opening_put(struct opening *opening);
WAITS void opening_leave(struct life *life, struct sim_disk *disk);   /* This life's. */
/* Reads all that is modelled, through any opening. 'still' NULL: the opening's content. 0, or why it can't be read. */
WAITS int  disks_read_all(struct run *run, struct life *life, uint32_t disk, struct disk *open, struct opening *opening, struct still *still);

/* One that was not ended, or a new one. */
WAITS void jobs_step(struct run *run, struct life *life);
WAITS void jobs_snapshot(struct run *run, struct life *life);   /* Of some disks, now. */
void       job_create(struct run *run);   /* Of one more disk. */
WAITS int  jobs_finish(struct run *run, struct life *life);   /* All. */
struct job *job_delete(struct disks *w, uint32_t disk);       /* NULL: it can't be now. */
/* All nodes close the disks that somebody wants for himself, or all disks. */
WAITS void disks_leave(struct run *run, bool all);

/* Opens a disk, or a snapshot of it, to read only, and compares it. */
WAITS int  disks_look(struct run *run, struct life *life, uint32_t disk, struct sim_still *snapshot);

#endif
