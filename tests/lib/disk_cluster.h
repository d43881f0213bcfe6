/* tests/lib/disk_cluster.h - virtual disks on a row_cluster. */
#ifndef TESTS_LIB_DISK_CLUSTER_H
#define TESTS_LIB_DISK_CLUSTER_H

#include "proxy/block/disk/private.h"
#include "tests/lib/row_cluster.h"

struct disk_cluster {
    struct row_cluster  *rows;
    struct ring         *wide;       /* 6 replicas, for ec-4-2. */
    struct ring         *later;      /* What the rows' ring has become; NULL: it is as it was. */
    struct blob_client  *blobs;
    struct disk_service *service;
    struct policy        policies[2];   /* replicated-3, ec-4-2 */
    struct disk_limits   limits;     /* Of services made from now on. */
    int64_t              soon;       /* A deadline of a minute. */
};

static inline struct disk_id id_of(uint8_t n)
{
    struct disk_id id;

    memset(id.bytes, n, sizeof id.bytes);
    return id;
}

/* Runs the test as a task on 6 devices. */
void disk_cluster_run(void (*test)(struct disk_cluster *f));

/* Another process's service, on the same devices. */
WAITS struct disk_service *disk_cluster_service(struct disk_cluster *f);
/* As if the process had been killed: nothing in memory is finished. The next service takes its place. */
WAITS void disk_cluster_kill(struct disk_cluster *f);

#endif
