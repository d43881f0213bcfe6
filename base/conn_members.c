/* base/conn_members.c - see conn_members.h. */
#include "base/conn_members.h"

#include <assert.h>
#include <pthread.h>
#include <sys/socket.h>

#include "base/conn_private.h"

enum { LOOK_MS = 10 };

/* A connection leaves the list before its certificate is freed and its socket is closed. */
static struct {
    pthread_mutex_t lock; /* Also of each connection's 'listed'. */
    LIST_HEAD(, conn) all;
    uint64_t last_number;
} members = {.lock = PTHREAD_MUTEX_INITIALIZER};

void conn_members_add(struct conn *conn)
{
    assert(!conn->listed.number);
    pthread_mutex_lock(&members.lock);
    conn->listed.number = ++members.last_number;
    LIST_INSERT_HEAD(&members.all, conn, listed.link);
    pthread_mutex_unlock(&members.lock);
}

void conn_members_note_handshake(struct conn *conn)
{
    pthread_mutex_lock(&members.lock);
    conn->listed.peer = conn_peer_certificate(conn);
    conn->listed.established = true;
    pthread_mutex_unlock(&members.lock);
}

void conn_members_note_rpc(struct conn *conn)
{
    pthread_mutex_lock(&members.lock);
    conn->listed.is_rpc = true;
    pthread_mutex_unlock(&members.lock);
}

void conn_members_remove(struct conn *conn)
{
    if (!conn->listed.number)
        return;
    pthread_mutex_lock(&members.lock);
    LIST_REMOVE(conn, listed.link);
    pthread_mutex_unlock(&members.lock);
}

uint32_t conn_members_sift(conn_members_keeps keeps, const void *ctx)
{
    uint32_t ended = 0;

    pthread_mutex_lock(&members.lock);
    for (const struct conn *conn = LIST_FIRST(&members.all); conn; conn = LIST_NEXT(conn, listed.link))
        if (conn->listed.peer && !keeps(ctx, conn->listed.peer, conn->listed.is_rpc))
            ended += shutdown(conn->pfd.fd, SHUT_RDWR) == 0;
    pthread_mutex_unlock(&members.lock);
    return ended;
}

/* The number of the latest connection up to 'last' that is in its handshake; 0: there is none. */
static uint64_t latest_handshake(uint64_t last)
{
    pthread_mutex_lock(&members.lock);
    const struct conn *conn = LIST_FIRST(&members.all);
    while (conn && (conn->listed.established || conn->listed.number > last))
        conn = LIST_NEXT(conn, listed.link);
    uint64_t number = conn ? conn->listed.number : 0;
    pthread_mutex_unlock(&members.lock);
    return number;
}

int conn_members_await_handshakes(struct env *env, int64_t deadline)
{
    int rc = 0;

    for (uint64_t last = UINT64_MAX; rc == 0 && (last = latest_handshake(last)) != 0;)
        rc = env_now(env) < deadline ? task_sleep(LOOK_MS * NS_PER_MS) : -ETIMEDOUT;
    return rc;
}
