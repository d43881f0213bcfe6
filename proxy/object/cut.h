/* proxy/object/cut.h - a container as it was at one moment (storage/row/row_cut.h). Every node must know cuts.
 *
 * -ESTALE: the cut has ended, and a new one may be tried. -E_CONFLICT: somebody else has begun a cut. */
#ifndef PROXY_OBJECT_CUT_H
#define PROXY_OBJECT_CUT_H

#include "proxy/object/object.h"

/* 'view' is the caller's own copy of a container. Its configuration, which is in the arena then, its objects and its
 * listings of versions become those of the cut. 'pause_ms' lies between arming the cut and taking it.
 * container_cut_end() must follow, also after a failure. */
WAITS int container_cut_begin(struct object_service *service, struct container *view, int64_t pause_ms,
                              struct arena *arena);
/* Due well within ROW_CUT_LEASE_S. Ends a cut that holds much while a drive of the container's data is full. */
WAITS int container_cut_renew(struct object_service *service, const struct container *view);
/* 0: all that was read from the view so far is of the cut. */
WAITS int container_cut_check(struct object_service *service, const struct container *view);
/* May be repeated. Garbage collection does what this leaves undone. */
WAITS void container_cut_end(struct object_service *service, const struct container *view);

#endif
