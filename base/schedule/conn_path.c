/* base/schedule/conn_path.c - see base/schedule/conn_path.h. */
#include "base/schedule/conn_path.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/conn_private.h"

enum {
    BUCKETS = 256,
    DISTANCES = 4096,
    QUEUE_MS = 25, /* What a full link may add to a round trip. */
    PROBE_WAIT_MS =
        10 /* For another member's probe. A client that stops reading must not stop the whole path. */
};

static _Thread_local struct conn_path *paths[BUCKETS];
static _Atomic uint64_t distances[DISTANCES]; /* A cache: an address's hash, and its least round trip. */

static struct in6_addr address_of(const struct conn *conn)
{
    if (conn->peer.ss_family == AF_INET6)
        return ((const struct sockaddr_in6 *)&conn->peer)->sin6_addr;
    return (struct in6_addr){
        .s6_addr32 = {0, 0, htonl(0xffff), ((const struct sockaddr_in *)&conn->peer)->sin_addr.s_addr}};
}

uint32_t conn_path_distance_ms(const struct conn *conn, int64_t measured, bool link_full)
{
    struct in6_addr address = address_of(conn);
    uint32_t hash = (uint32_t)XXH3_64bits(&address, sizeof address), ms = (uint32_t)(measured / NS_PER_MS);
    uint64_t known = distances[hash % DISTANCES];

    if (ms >= CONN_NEAR_MS + QUEUE_MS)
        return ms;
    if (known >> 32 == hash && (uint32_t)known <= ms)
        ms = (uint32_t)known;
    else
        distances[hash % DISTANCES] = (uint64_t)hash << 32 | ms;
    return link_full && ms >= CONN_NEAR_MS ? CONN_NEAR_MS - 1 : ms;
}

static struct conn_path **find_place(const struct in6_addr *address)
{
    struct conn_path **place = &paths[XXH3_64bits(address, sizeof *address) % BUCKETS];

    while (*place && memcmp(&(*place)->address, address, sizeof *address) != 0)
        place = &(*place)->next;
    return place;
}

struct conn_path *conn_path_join(const struct conn *conn)
{
    struct in6_addr address = address_of(conn);
    struct conn_path **place = find_place(&address);

    if (!*place) {
        *place = calloc(1, sizeof **place);
        if (!*place)
            return NULL;
        (*place)->address = address;
        (*place)->turn.available = 1;
    }
    (*place)->members++;
    return *place;
}

void conn_path_leave(struct conn_path *path, const struct conn *conn)
{
    struct conn_path **place = find_place(&path->address);

    assert(*place == path && path->members > 0); /* Also: this is the path's loop. */
    if (path->probed == conn)
        path->probed = NULL;
    if (--path->members > 0)
        return;
    assert(path->turn.available == 1);
    *place = path->next;
    free(path);
}

static bool awaits_probe(const struct conn_path *path, const struct conn *conn, int64_t now,
                         const struct tcp_progress *probed)
{
    bool alone = path->probed == conn && path->turn.waiting.count == 0;

    if (probed->acked + probed->segment_bytes >= path->probe_end)
        return false;
    return alone || now - path->pacing.pacer.probe_at < probed->round_trip_min + PROBE_WAIT_MS * NS_PER_MS;
}

void conn_path_merge_progress(struct conn_path *path, const struct conn *conn, int64_t now,
                              struct tcp_progress *io_progress)
{
    bool probing = path->pacing.pacer.probe_end && path->probed &&
                   (path->probed == conn || conn_read_progress(path->probed, io_progress));

    io_progress->acked = probing && awaits_probe(path, conn, now, io_progress) ? 0 : path->written;
    io_progress->segment_bytes = 0;
    /* A member with a backlog waits in its write, where it does not hold the turn. */
    io_progress->unsent = io_progress->unsent > 0;
}

void conn_path_note_write(struct conn_path *path, const struct conn *conn, int64_t now, size_t bytes,
                          const struct tcp_progress *progress)
{
    path->written += bytes;
    if (path->pacing.pacer.probe_end)
        return;
    path->probed = conn;
    path->probe_end = progress->sent;
    link_pacer_begin_probe(&path->pacing.pacer, now,
                           &(struct tcp_progress){.sent = path->written, .acked = path->written - bytes});
}
