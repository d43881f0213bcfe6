/* proxy/backup/target/registry.h - the records of targets in memory. Only for this folder. */
#ifndef PROXY_BACKUP_TARGET_REGISTRY_H
#define PROXY_BACKUP_TARGET_REGISTRY_H

#include "control/txn.h"
#include "proxy/backup/target/private.h"

enum { RECORD, CLAIM, STATE, RESTORE, USAGE, KINDS };

struct targets {
    struct mirror mirror;
    struct crypt_keys *keys;
    uint64_t cluster;
    const struct target_settings *sole; /* Of targets_of(). */
    struct transfer_claim *claims;      /* The steps that run or wait. */
    uint64_t claimed_bytes;
    struct target_turn *turns; /* The jobs that run or wait. */
    struct {
        char name[TARGET_NAME_MAX + 1];
        struct target_link link;
    } slots[TARGETS_MAX];
};

#endif
