/* The records of the recycle bin, and the way of volumes into it and out of it. compute/recycle has the rest.
 *
 * The records are the volume service's, so that one transaction exchanges a volume and its entry. Each 'mirror' here
 * is that service's. */
#ifndef PROXY_BLOCK_API_BIN_H
#define PROXY_BLOCK_API_BIN_H

#include "proxy/block/api/cinder.h"

enum { BIN_ENTRY = REST_KINDS, BIN_SNAPSHOT, BIN_SETTINGS, BIN_KINDS };

#define BIN_ENTRY_OF(record) MIRROR_MESSAGE(record, Rs__BinEntry)
#define BIN_SETTINGS_KEY "bin-settings/cloud"
#define BIN_KEEP_US (INT64_C(3) * 24 * 3600 * 1000 * 1000)

/* Of one project. They protect the control store. */
enum { BIN_ENTRIES_MAX = 10000, BIN_RECORD_MIB_MAX = 64 };

struct Rs__BinEntry;

bool bin_is_enabled(const struct mirror *mirror);
/* As the control store has it now, because a stale "off" would destroy data. */
WAITS int bin_read_enabled(struct mirror *mirror, bool *ret_enabled);
void bin_put_enabled(struct txn *txn, bool enabled);
/* Starts the entry's three days. */
void bin_put_entry(struct txn *txn, struct Rs__BinEntry *entry);
/* A project whose bin is at its limits creates nothing. Refusing deletions would stop cleanup tools, and dropping
 * entries would let a member empty the bin. Fails with 413. */
int bin_check_limits(const struct mirror *mirror, struct rest_call *call, const char *project);

struct bin_volumes {
    const char *const *ids;
    size_t count;
    const char *from_project, *to_project;
    json_t *notes; /* An array that gets a sentence for each difference. */
    bool only_check;
};
/* Restores all or none. -E_LIMIT: quota. -E_CONFLICT: an entry is gone or is being erased. */
WAITS int bin_restore_volumes(struct cinder *cinder, const struct bin_volumes *volumes, struct error *err);
/* cinder_volume_drop() past the bin, for a volume that a failed operation made and that no user has had. */
WAITS int cinder_volume_discard(struct cinder *cinder, const char *id, struct error *err);

#endif
