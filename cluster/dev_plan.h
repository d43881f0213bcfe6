/* cluster/dev_plan.h - the policies and drives of `ringstack dev`, kept in its control store.
 *
 * Stored data names a policy by its place in the list, and the first policies decide where accounts are, so
 * the list only grows. docs/formats/dev-plan.md has the record. */
#ifndef CLUSTER_DEV_PLAN_H
#define CLUSTER_DEV_PLAN_H

#include "control/store.h"

enum { DEV_DRIVES_MAX = 64 };

struct dev_drive {
    uint16_t id;      /* Of the first drive in this place; replacements have others. */
    const char *path; /* Absolute, or relative to the data directory. */
};

struct dev_plan {
    const char *policies; /* As cloud_set_policies() takes them. NULL: the cloud is new. */
    const char *standard; /* The default policy. */
    struct dev_drive drives[DEV_DRIVES_MAX];
    uint32_t drive_count;
    uint32_t next_id; /* No drive ever had this id, or a higher one. */
    bool ambiguous; /* 0.1 or 0.2 ran it with lists that contradict each other; 'policies' is their union. */
};

/* Reads the record. Without one, the plan is inferred from the rings. Texts are in the arena. */
WAITS int dev_plan_load(struct control *control, struct arena *arena, struct dev_plan *ret_plan,
                        struct error *err);
/* Writes the record, unless it is unchanged. */
WAITS int dev_plan_store(struct control *control, struct arena *arena, const struct dev_plan *plan,
                         struct error *err);

/* The id of the first drive in the place that drive 'id' has or had. */
WAITS int dev_plan_first_id(struct control *control, struct arena *arena, uint32_t id, uint32_t *ret_first,
                            struct error *err);
/* 'path' NULL: a directory in the data directory. */
int dev_plan_add_drive(struct dev_plan *plan, struct arena *arena, const char *path, struct error *err);
/* NULL: no memory. */
const char *dev_drive_path(const struct dev_drive *drive, const char *data, struct arena *arena);

#endif
