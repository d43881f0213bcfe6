/* cluster/detector.h - the failure detector's state: what this process knows of the other nodes and their drives.
 *
 * The control loop changes it (cluster_nodes.c). Data loops read only the atomic members. */
#ifndef CLUSTER_DETECTOR_H
#define CLUSTER_DETECTOR_H

#include "base/periodic.h"
#include "cluster/cloud.h"
#include "cluster/cluster.h"
#include "cluster/suspicion.h"

/* What a drive's node last told. */
struct drive_room {
    uint64_t free_bytes, total_bytes, blob_bytes;
    uint64_t index_bytes; /* 0: its node does not tell. */
    uint64_t gc_backlog;  /* This and the next are as in struct device. */
    uint32_t gc_growing;
    uint64_t file_system;                   /* Also of this node's drives: file_system.h. */
    char detected_class[DRIVE_CLASS_BYTES]; /* Also of this node's drives: drive_detect.h. */
};

struct node_watch {
    struct cloud *cloud;
    uint32_t place;
    struct periodic job;
};

struct detector {
    bool watching;                       /* The other nodes are being asked. */
    int64_t started_ms;                  /* Of this process, by the wall clock. */
    struct node_certificate certificate; /* This node's that expires first. */
    struct suspicion suspicion;
    uint64_t data_free, data_total; /* As in node_view, of this node. */

    /* By place in the plan. */
    struct node_view view[CLOUD_NODES_MAX];
    struct node_watch watch[CLOUD_NODES_MAX];
    struct drive_room room[CLOUD_DEVICES_MAX];
    char out[CLOUD_DEVICES_MAX]
            [ERROR_TEXT_MAX]; /* Why a drive is not in service; "": it is, or nobody said. */

    /* By drive ID. */
    _Atomic bool up[UINT16_MAX + 1];                                          /* In service. */
    _Atomic bool full[UINT16_MAX + 1];                                        /* It takes no new data. */
    _Atomic uint64_t free_bytes[UINT16_MAX + 1], total_bytes[UINT16_MAX + 1]; /* 0: it has not told. */
};

#endif
