/* base/schedule/link_users.h - which flows use a node's network link now. All loops share one record, without a lock. */
#ifndef BASE_SCHEDULE_LINK_USERS_H
#define BASE_SCHEDULE_LINK_USERS_H

#include <stdbool.h>

#include "base/schedule/flow.h"

enum {
    LINK_SHARED_MS = 3000, /* A link counts as shared for so long after the last sign of that. */
    LINK_USER_GROUPS = 32  /* Projects are told apart in so many groups, by their keys. */
};

/* Begins as zeros. */
struct link_users {
    _Atomic int64_t shared_until, replied_at;
    _Atomic int64_t bulk_until; /* Until then, 'bulk_user' counts as present. */
    _Atomic uint64_t bulk_user; /* Class and project of the latest bulk frame. */
    /* How many connections send for each flow: the second, the count of the second before, and the count. */
    _Atomic uint64_t senders[FLOW_CLASSES][LINK_USER_GROUPS];
};

/* The flows for which one connection has sent in this second. Begins as zeros. */
struct link_sender {
    uint32_t second;
    uint32_t groups[FLOW_CLASSES]; /* A bit for each. */
};

/* Notes a frame or a write with so many bytes of payload, in either direction. */
void link_users_note(struct link_users *users, int64_t now, struct flow flow, uint64_t bytes);
/* Notes the reply to a client's small HTTP request. */
void link_users_note_reply(struct link_users *users, int64_t now);
/* Do clients' small requests use the link, or bulk frames of more than one class or project? */
bool link_users_is_shared(const struct link_users *users, int64_t now);
/* Notes that 'sender' sends for 'flow', and returns the sender's weight for base/schedule/link_pacer.h. A flow's weight is
 * divided among its connections. */
double link_users_weigh(struct link_users *users, struct link_sender *sender, int64_t now, struct flow flow);

#endif
