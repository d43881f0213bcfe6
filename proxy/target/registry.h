/* proxy/target/registry.h - the records of targets in memory. Only for target.c and state.c. */
#ifndef PROXY_TARGET_REGISTRY_H
#define PROXY_TARGET_REGISTRY_H

#include "control/txn.h"
#include "proxy/target/private.h"

enum { RECORD, CLAIM, STATE, RESTORE, KINDS };

struct targets {
    struct mirror mirror;
    struct crypt_keys *keys;
    uint64_t cluster;
    struct {
        char name[TARGET_NAME_MAX + 1];
        struct target_link link;
    } slots[TARGETS_MAX];
};

#endif
