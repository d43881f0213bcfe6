/* compute/server/hypervisor/migrate_progress.h - whether a live migration is getting anywhere. */
#ifndef HYPERVISOR_MIGRATE_PROGRESS_H
#define HYPERVISOR_MIGRATE_PROGRESS_H

#include "compute/server/hypervisor/hypervisor.h"

/* QEMU slows a busy guest down by a tenth after every second pass over its memory, so this many passes reach the limit. */
enum { MIGRATE_PASSES_MAX = 20 };

/* Bytes count as progress until the memory has gone over so often that the guest must be changing it faster. */
static inline bool migration_has_advanced(const struct guest_progress *before,
                                          const struct guest_progress *now)
{
    return now->done > before->done && now->done / MIGRATE_PASSES_MAX < now->total;
}

#endif
