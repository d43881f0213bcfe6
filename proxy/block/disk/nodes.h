/* proxy/block/disk/nodes.h - a cache of the nodes of maps, for all disks of a loop. */
#ifndef PROXY_BLOCK_DISK_NODES_H
#define PROXY_BLOCK_DISK_NODES_H

#include "proxy/block/disk/disk.h"
#include "proxy/block/disk/format.h"

struct node {
    struct node *hash_next, *newer, *older;
    uint8_t blob[BLOB_ID_BYTES];
    uint32_t offset, size;
    uint32_t refs;
    int state; /* 1: being read; 0: there; or why not. */
    struct node_view view;
    struct node *base; /* Of a patch that nodes_get() has returned: a reference. */
    struct waitq q;
    uint8_t data[];
};
struct nodes *nodes_new(size_t bytes_max);
struct nodes *nodes_free(struct nodes *nodes);
size_t nodes_bytes(const struct nodes *nodes);
void nodes_resize(struct nodes *nodes, size_t bytes_max);
WAITS int nodes_get(struct disk *disk, uint64_t ref, uint32_t sum, uint64_t number, bool leaf,
                    struct node **ret_node, struct error *err);
/* The head of a segment with so many compressed blocks. */
WAITS int nodes_get_frames(struct disk *disk, const struct blob_ref *blob, uint32_t blocks,
                           struct node **ret_node, struct error *err);
void nodes_put(struct nodes *nodes, struct node *node); /* Accepts NULL. */
void nodes_offer(struct nodes *nodes, const uint8_t blob[BLOB_ID_BYTES], uint32_t offset, struct slice data,
                 uint64_t number, bool leaf);

#endif
