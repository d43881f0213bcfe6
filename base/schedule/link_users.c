/* base/schedule/link_users.c - see base/schedule/link_users.h. */
#include "base/schedule/link_users.h"

#include "base/env.h"

enum {
    REFRESH_MS = 100,
    BULK_PRESENT_MS = 500,
    LOOKUP_BYTES_MAX =
        2048, /* A large transfer begins with interactive look-ups, which must not slow it down. */
    CHORE_BYTES_MAX = 64 * 1024 /* The same for the rows that jobs exchange all the time. */
};

/* Writes seldom, because all loops read the cache line. */
static void extend_time(_Atomic int64_t *until, int64_t to)
{
    if (*until < to - REFRESH_MS * NS_PER_MS)
        *until = to;
}

void link_users_note(struct link_users *users, int64_t now, struct flow flow, uint64_t bytes)
{
    uint64_t user = (uint64_t)flow.flow_class << 32 | flow.project;

    if (flow.flow_class == FLOW_INTERACTIVE) {
        if (bytes > LOOKUP_BYTES_MAX && flow.project != 0)
            extend_time(&users->shared_until, now + LINK_SHARED_MS * NS_PER_MS);
        return;
    }
    if (bytes <= CHORE_BYTES_MAX)
        return;
    if (users->bulk_user != user) {
        users->bulk_user = user;
        if (now < users->bulk_until)
            extend_time(&users->shared_until, now + LINK_SHARED_MS * NS_PER_MS);
    }
    extend_time(&users->bulk_until, now + BULK_PRESENT_MS * NS_PER_MS);
}

/* Replies at one moment do not count, since a client prepares a large transfer with a few small requests. */
void link_users_note_reply(struct link_users *users, int64_t now)
{
    int64_t since = now - users->replied_at;

    if (since < REFRESH_MS * NS_PER_MS)
        return;
    users->replied_at = now;
    if (since < LINK_SHARED_MS * NS_PER_MS)
        extend_time(&users->shared_until, now + LINK_SHARED_MS * NS_PER_MS);
}

bool link_users_is_shared(const struct link_users *users, int64_t now)
{
    return now < users->shared_until;
}
