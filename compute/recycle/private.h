/* What the files of this folder share. */
#ifndef COMPUTE_RECYCLE_PRIVATE_H
#define COMPUTE_RECYCLE_PRIVATE_H

#include "compute/backup/private.h"
#include "compute/recycle/recycle_bin.h"
#include "proto/bin.pb-c.h"
#include "proxy/block/api/bin.h"
#include "storage/device/policy.h"

struct recycle_bin {
    /* First, for bin_of(). Its records are the volume service's. Its context is the recovery service, for
     * restore_map_ports(). */
    struct rest rest;
    struct recycle_bin_options options;
    struct nova *nova;
    struct mirror *mirror;
    struct agent *eraser; /* The proxy that has its lock also expires and evicts. */
    struct task_group tasks;
    /* By policy: the bytes that recent evictions free, and that the drives may not show yet. */
    uint64_t evicted_bytes[POLICIES_MAX];
    int64_t evicted_at;
    json_t *sizes; /* Of disks and projects, while a policy lacks room. */
};

static inline struct recycle_bin *bin_of(const struct rest_call *call)
{
    return (struct recycle_bin *)call->rest;
}

/* A server's entry is written before the server's record goes, and counts only afterwards. */
static inline bool bin_entry_is_pending(const struct recycle_bin *bin, const Rs__BinEntry *entry)
{
    return mirror_get(&bin->nova->rest.mirror, SERVER, entry->id) != NULL;
}

/* What is left of an entry that was erased early. */
static inline bool bin_entry_is_notice(const Rs__BinEntry *entry)
{
    return entry->evicted_at && entry->n_disks == 0;
}

enum erasure_reason { ERASURE_BY_ADMIN, ERASURE_AT_EXPIRY, ERASURE_FOR_SPACE };
/* upkeep.c. The only way to the erasure of an entry, or of a notice. Borrows 'record' only until it waits.
 * -E_CONDITION: the entry has changed, or is pending. */
WAITS int bin_begin_erasure(struct recycle_bin *bin, const struct mirror_record *record,
                            enum erasure_reason reason);

/* evict.c */
void bin_hold_writers(struct recycle_bin *bin);
WAITS void bin_evict_entries(struct recycle_bin *bin);

/* restore.c. 'entry' is a copy to change. 'notes' gets a sentence for each difference. Fails the call. */
WAITS int bin_restore(struct rest_call *call, Rs__BinEntry *entry, const char *project, json_t *notes);
Rs__BinPort *bin_find_port(const Rs__BinEntry *entry, const char *id); /* NULL: the entry lacks that port. */

#endif
