/* Background work that takes chosen tombstones and delete markers out of the way of listings. */
#ifndef STORAGE_GC_SHELVE_H
#define STORAGE_GC_SHELVE_H

#include "storage/gc/gc_private.h"

/* Follows one of the drive's hints. False: none was due. */
WAITS bool gc_shelve(struct gc *gc);

#endif
