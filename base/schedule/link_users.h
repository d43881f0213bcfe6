/* base/schedule/link_users.h - which flows use a node's network link now. All loops share one record, without a lock. */
#ifndef BASE_SCHEDULE_LINK_USERS_H
#define BASE_SCHEDULE_LINK_USERS_H

#include <stdbool.h>

#include "base/schedule/flow.h"

enum { LINK_SHARED_MS = 3000 }; /* A link counts as shared for so long after the last sign of that. */

/* Begins as zeros. */
struct link_users {
    _Atomic int64_t shared_until, replied_at;
    _Atomic int64_t bulk_until; /* Until then, 'bulk_user' counts as present. */
    _Atomic uint64_t bulk_user; /* Class and project of the latest bulk frame. */
};

/* Notes a frame or a write with so many bytes of payload, in either direction. */
void link_users_note(struct link_users *users, int64_t now, struct flow flow, uint64_t bytes);
/* Notes the reply to a client's small HTTP request. */
void link_users_note_reply(struct link_users *users, int64_t now);
/* Do clients' small requests use the link, or bulk frames of more than one class or project? */
bool link_users_is_shared(const struct link_users *users, int64_t now);

#endif
