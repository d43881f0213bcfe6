/* proxy/block/nbd/detour.h - other proxies that serve a node's guests while it reloads.
 *
 * The node writes this record to a file, and its successor removes it. Relays of earlier releases read it too. */
#ifndef PROXY_BLOCK_NBD_DETOUR_H
#define PROXY_BLOCK_NBD_DETOUR_H

#include "base/conn.h"

#define NBD_DETOUR_FILE "nbd.detour"
#define NBD_DETOUR_MAGIC "rsdetou1"
enum { NBD_DETOUR_MS = 60 * 1000, NBD_DETOUR_PROXIES = 8 };

struct nbd_detour { /* In the machine's byte order. */
    char magic[8];
    int64_t began_ms; /* daemon_now_ms() */
    uint64_t cluster;
    uint32_t node, count;
    struct {
        uint32_t node;
        char address[64];
    } proxies[NBD_DETOUR_PROXIES];
    char cert[512], key[512], ca[512]; /* The node's files. */
};

bool nbd_detour_valid(const struct nbd_detour *d, int64_t now_ms);
bool nbd_detour_read(const char *directory, int64_t now_ms, struct nbd_detour *ret); /* False: none holds. */
typedef bool (*nbd_names_node)(struct env *env, const struct conn *conn,
                               uint32_t node); /* By its certificate. */
/* To the NBD server of one of the proxies, for the guest of 'server'. */
WAITS int nbd_detour_connect(struct env *env, const struct nbd_detour *detour, uint32_t attempt,
                             const uint8_t server[16], nbd_names_node names_node, struct conn **ret_conn);

#endif
