/* See kv_view.h. A backend other than RocksDB visits on the caller's task, and must not wait in a scan that a
 * visit makes. So the first visit of any scan holds the index still. */
#include "storage/device/kv_view.h"

#include "storage/device/kv_rocks_private.h"

struct held_view {
    struct kv_view view;
    struct kv *kv;
    kv_viewer viewer;
    void *arg;
    bool held; /* False: the index is empty. */
    int rc;
};

static int scan_held(struct kv_view *view, struct slice from, struct slice to, bool reverse, kv_visit visit,
                     void *arg)
{
    struct held_view *h = (struct held_view *)view;

    if (!h->held || (to.size && slice_compare(from, to) >= 0))
        return 0;
    return h->kv->backend->scan(h->kv, from, to, reverse, visit, arg);
}

static bool run_viewer(void *arg, struct slice key, struct slice value)
{
    struct held_view *h = arg;

    (void)key, (void)value;
    h->held = true;
    h->rc = h->viewer(&h->view, h->arg);
    return false;
}

WAITS int kv_view(struct kv *kv, kv_viewer viewer, void *arg)
{
    struct held_view h = {.view.scan = scan_held, .kv = kv, .viewer = viewer, .arg = arg};

    if (kv->backend->scan == kv_rocks.scan)
        return rocks_view(kv, viewer, arg);
    int rc = kv_scan(kv, SLICE_NONE, SLICE_NONE, false, run_viewer, &h);
    if (rc)
        return rc;
    return h.held ? h.rc : viewer(&h.view, arg);
}
