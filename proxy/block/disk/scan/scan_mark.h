/* proxy/block/disk/scan/scan_mark.h - marks the blocks that one view's map names; see scan.h. */
#ifndef PROXY_BLOCK_DISK_SCAN_SCAN_MARK_H
#define PROXY_BLOCK_DISK_SCAN_SCAN_MARK_H

#include "proxy/block/disk/scan/scan.h"

struct marker {
    struct scan *scan;
    struct disk *view;
    bool data;     /* False: only what it takes to open the view. */
    int64_t since; /* The loop was given to others. */
    uint64_t last_number;
    struct scan_segment *last; /* Of 'last_number', in this view; NULL: it is not the scan's. */
    uint64_t marked;           /* Blocks. */
    bool has_packed;           /* Locations in compressed segments await mark_compressed(). */
    struct seen_root **seen;   /* By root. A missing one only costs a second walk. */
    uint32_t seen_count;
    uint64_t
        shared_below; /* From this group on, a reference means different nodes in this view and the disk. */
    uint64_t inner[NODE_SPOTS], place[NODE_SPOTS], later[NODE_SPOTS];
    uint32_t inner_sum[NODE_SPOTS], sum[NODE_SPOTS];
};

struct marker *marker_new(struct scan *scan); /* NULL: no memory. */
void marker_free(struct marker *m);
WAITS int marker_add_view(void *marker, struct disk *view, struct error *err);
/* Marks only the blocks that the changes in view->map.now replace. Nobody else may use the view. */
WAITS int marker_add_replaced(struct marker *m, struct disk *view, struct error *err);
/* The scan goes on after a clone has failed, and must not rely on what that walk only began. */
void marker_forget_unfinished(struct marker *m);

#endif
