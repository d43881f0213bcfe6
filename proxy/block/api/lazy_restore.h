/* proxy/block/api/lazy_restore.h - restores whose disks are in use while they are filled (../disk/lazy.h).
 *
 * Each has a record, which keeps its backup from deletion. All calls run on the loop thread, and can be repeated. */
#ifndef PROXY_BLOCK_API_LAZY_RESTORE_H
#define PROXY_BLOCK_API_LAZY_RESTORE_H

#include "proxy/block/api/cinder.h"

#define CINDER_LAZY_PREFIX "cinder/lazy/" /* The disk's ID follows. */

/* 0: the disk needs no backup. -EAGAIN: it is being filled. -E_CORRUPT: it lacks blocks that are damaged in its backup. */
int cinder_lazy_check(const struct cinder *cinder, const char *disk_id, struct error *why);
/* Fails the call with that status while the disk needs its backup. */
struct rest_call;
int cinder_lazy_refuse(const struct cinder *cinder, struct rest_call *call, int status, const char *disk_id);
/* Gives the disk a record, if it is lazy. */
WAITS int cinder_lazy_adopt(struct cinder *cinder, const char *disk_id, struct error *err);

#endif
