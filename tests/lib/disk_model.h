/* tests/lib/disk_model.h - a virtual disk, and a plain array with which its reads are compared. */
#ifndef TESTS_LIB_DISK_MODEL_H
#define TESTS_LIB_DISK_MODEL_H

#include "base/rng.h"
#include "tests/lib/disk_cluster.h"

enum { MIB = 1024 * 1024, COMPRESSED = 0x100 /* With the policy. */ };

/* What the disk must hold. */
struct model {
    struct disk_cluster *f;
    struct disk_id id;
    struct disk *disk;
    uint8_t *bytes;
    uint64_t size;
    bool compressible;
    struct rng rng;
};

void model_open(struct model *m);
void model_start(struct model *m, struct disk_cluster *f, uint64_t size, uint16_t policy);
void model_end(struct model *m);
void model_write(struct model *m, uint64_t offset, uint32_t size);
void model_zero(struct model *m, uint64_t offset, uint64_t size);
void model_check(struct model *m, uint64_t offset, uint32_t size);
void model_check_extents(struct model *m, uint64_t offset, uint64_t size);
void model_check_all(struct model *m);

#endif
