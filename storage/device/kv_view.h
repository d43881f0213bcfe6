/* Several scans of one snapshot of an index, in one hop to a worker. */
#ifndef STORAGE_KV_VIEW_H
#define STORAGE_KV_VIEW_H

#include "storage/device/kv.h"

struct kv_view {
    /* As kv_scan(), but it never waits, and a visit may scan the view again. */
    int (*scan)(struct kv_view *view, struct slice from, struct slice to, bool reverse, kv_visit visit,
                void *arg);
};

/* May run on a worker thread: touches only 'arg'. */
typedef int (*kv_viewer)(struct kv_view *view, void *arg);

/* Returns the viewer's result. */
WAITS int kv_view(struct kv *kv, kv_viewer viewer, void *arg);

#endif
