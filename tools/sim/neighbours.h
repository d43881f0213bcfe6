/* tools/sim/neighbours.h - small requests, bulk transfers and background jobs on the same drives and links.
 *
 * neighbours_load.c makes the requests, and neighbours.c times and judges them. */
#ifndef SIM_NEIGHBOURS_H
#define SIM_NEIGHBOURS_H

#include "tools/sim/scenario.h"

enum {
    NEIGHBOURS_STREAMS = 16,
    NEIGHBOURS_KEYS = 1 + NEIGHBOURS_STREAMS /* The small object, and those that jobs work on. */
};

void neighbours_run(struct run *run);

/* --- Between its files. --- */

enum { MIB = 1024 * 1024, SAMPLES_MAX = 1024, LOST_FRAGMENTS_MAX = 4 * NEIGHBOURS_STREAMS };
enum { PROJECT_DATABASE = 1, PROJECT_BULK, PROJECT_MODEST };
enum small_kind { SMALL_WRITE, SMALL_READ, SMALL_GET, SMALL_KINDS };

struct samples {
    uint32_t count;
    int64_t ns[SAMPLES_MAX];
};

struct neighbours {
    struct run *run;
    struct life *proxy; /* Of all clients. The run's weak node is another one. */
    struct disk *database, *source, *target;
    uint64_t object_bytes;
    uint32_t next_key, next_block;
    uint32_t lost_count; /* Of the weak node. */
    struct lost_fragment {
        uint8_t blob[BLOB_ID_BYTES];
        uint32_t index, chunks;
        uint64_t bytes;
    } lost[LOST_FRAGMENTS_MAX];
    struct samples samples[SMALL_KINDS];
};

/* Tasks of one project that make requests, each one at a time. */
struct load {
    struct neighbours *world;
    WAITS int (*request)(struct load *load, uint32_t number);
    struct life *life; /* NULL: the proxy. */
    uint32_t project, streams;
    uint32_t requests; /* Of all streams together; 0: until it is stopped. */
    enum small_kind kind;

    uint32_t begun, running;
    uint64_t bytes; /* Of the requests that have ended. */
    bool stopping, done;
};

void load_start(struct neighbours *world, struct load *load);
void load_await(struct load *load);
void load_stop(struct load *load); /* Waits for the requests that have begun. */

/* Requests. */
WAITS int load_open_volumes(struct load *load, uint32_t number);
WAITS int load_close_volumes(struct load *load, uint32_t number);
WAITS int load_time_small(struct load *load, uint32_t number); /* After a pause; adds to the samples. */
WAITS int load_upload(struct load *load, uint32_t number);
WAITS int load_download(struct load *load, uint32_t number);
WAITS int load_fill_source(struct load *load, uint32_t number); /* A MiB, like the next. */
WAITS int load_copy(struct load *load, uint32_t number);
WAITS int load_scrub(struct load *load, uint32_t number);
/* The drive of the load's node loses the large objects. Ends when repair has noticed. */
WAITS int load_lose_objects(struct load *load, uint32_t number);
WAITS int load_await_rebuild(struct load *load, uint32_t number);

#endif
