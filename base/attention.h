/* base/attention.h - faults of this process that need a person, and that no other state shows to health.
 *
 * The code that logs such a fault also raises it here, and clears it if it can tell that the fault is over.
 * admin/health/health_actions.c has the words and the lifetime of each kind. Any thread. */
#ifndef BASE_ATTENTION_H
#define BASE_ATTENTION_H

#include <stdint.h>

#include "base/error.h"

enum attention_kind {
    ATTENTION_TLS_FILES,
    ATTENTION_TLS_NAME,
    ATTENTION_PLAIN_HTTP,
    ATTENTION_ACCEPT,
    ATTENTION_DATA_FILE,
    ATTENTION_SOCKET_PATH,
    ATTENTION_RESTART,
    ATTENTION_FORBIDDEN_CALLS,
    ATTENTION_OLD_RELEASE,
    ATTENTION_REFUSED_RECORD,
    ATTENTION_DAMAGED_RECORD,
    ATTENTION_STORE_WRITES,
    ATTENTION_REVOKED_MEMBERS,
    ATTENTION_ADMIN_PASSWORD,
    ATTENTION_REBALANCE,
    ATTENTION_DRIVE_RECORDS,
    ATTENTION_TABLE_MEMORY,
    ATTENTION_KVM,
    ATTENTION_SCOPE,
    ATTENTION_FENCING,
    ATTENTION_CRASH_LOOP,
    ATTENTION_NETWORKS,
    ATTENTION_TAP,
    ATTENTION_FALSE_CLAIM,
    ATTENTION_FROZEN_GUEST,
    ATTENTION_SMART,
    ATTENTION_RESERVE,
    ATTENTION_ERASURE,
    ATTENTION_SECRETS,
    ATTENTION_ACTIVITY_FULL,
    ATTENTION_ACTIVITY_UNSENT,
    ATTENTION_ACTIVITY_UNLOCKED,
    ATTENTION_KINDS
};

enum {
    ATTENTION_SUBJECTS_MAX = 4, /* Of a kind. A further one replaces the one that was raised longest ago. */
    ATTENTION_SUBJECT_MAX = 128,
    ATTENTION_GAP_S = 120 /* After so long without a raise, the next one begins a new series. */
};

struct attention {
    char subject[ATTENTION_SUBJECT_MAX], detail[ERROR_TEXT_MAX];
    int64_t raised_s;        /* The first raise since the fault was last cleared. */
    int64_t first_s, last_s; /* Raises of the series, by attention_now_s(); 0: the entry is free. */
};

/* 'subject' tells faults of one kind apart, and may be "". Neither text has a secret. */
void attention_raise(enum attention_kind kind, const char *subject, const char *detail);
void attention_clear(enum attention_kind kind, const char *subject);
/* Clears the fault if 'code' is 0, and else raises it, unless the code is -ECANCELED. */
void attention_note(enum attention_kind kind, const char *subject, int code, const char *detail);
/* The same for a write to the data directory. One that finds no room is left to the check of that. */
void attention_note_write(const char *file, int code);
void attention_list(enum attention_kind kind, struct attention ret[ATTENTION_SUBJECTS_MAX]);
int64_t attention_now_s(void);

#endif
