/* proxy/block/disk/nodes.c - nodes of the disks' maps in memory, and heads of compressed segments.
 *
 * They never change, and clones and snapshots share them: they are known by where they are stored, for all disks of a loop. */
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/private.h"

COUNTER(disk_nodes_read, "Nodes of disk maps, and heads of compressed segments, that were read.");

enum { BUCKETS = 16384 };

struct nodes {
    struct node *bucket[BUCKETS];
    struct node *newest, *oldest;    /* Of all that nobody uses now. */
    size_t       bytes, bytes_max;
};

struct nodes *nodes_new(size_t bytes_max)
{
    struct nodes *nodes = calloc(1, sizeof *nodes);

    if (nodes)
        nodes->bytes_max = bytes_max;
    return nodes;
}

static struct node **place_of(struct nodes *nodes, const uint8_t blob[BLOB_ID_BYTES], uint32_t offset)
{
    uint64_t      mix = (get_u64be(blob) + offset) * UINT64_C(0x9E3779B97F4A7C15) ^ get_u64le(blob + 8);
    struct node **at = &nodes->bucket[(mix * UINT64_C(0xC2B2AE3D27D4EB4F)) >> 32 & (BUCKETS - 1)];

    while (*at && ((*at)->offset != offset || memcmp((*at)->blob, blob, BLOB_ID_BYTES)))
        at = &(*at)->hash_next;
    return at;
}

/* --- Those that nobody uses, by age. --- */

static void age_add(struct nodes *nodes, struct node *n)
{
    n->newer = NULL;
    n->older = nodes->newest;
    *(n->older ? &n->older->newer : &nodes->oldest) = n;
    nodes->newest = n;
}

static void age_remove(struct nodes *nodes, struct node *n)
{
    *(n->newer ? &n->newer->older : &nodes->newest) = n->older;
    *(n->older ? &n->older->newer : &nodes->oldest) = n->newer;
}

static void forget(struct nodes *nodes, struct node *n)
{
    *place_of(nodes, n->blob, n->offset) = n->hash_next;
    nodes->bytes -= sizeof *n + n->size;
    if (n->base && --n->base->refs == 0)
        forget(nodes, n->base);
    free(n);
}

static void shrink(struct nodes *nodes, size_t limit)
{
    while (nodes->bytes > limit && nodes->oldest) {
        struct node *n = nodes->oldest;

        age_remove(nodes, n);
        forget(nodes, n);
    }
}

size_t nodes_bytes(const struct nodes *nodes)
{
    return nodes->bytes;
}

void nodes_resize(struct nodes *nodes, size_t bytes_max)
{
    nodes->bytes_max = bytes_max;
    shrink(nodes, bytes_max);
}

struct nodes *nodes_free(struct nodes *nodes)
{
    if (nodes)
        shrink(nodes, 0);
    free(nodes);
    return NULL;
}

void nodes_put(struct nodes *nodes, struct node *n)
{
    if (!n || --n->refs > 0)
        return;
    if (n->state) {
        forget(nodes, n);   /* It could not be read: the next one tries anew. */
        return;
    }
    age_add(nodes, n);
    shrink(nodes, nodes->bytes_max);
}

static struct node *node_new(struct nodes *nodes, const uint8_t blob[BLOB_ID_BYTES], uint32_t offset, uint32_t size)
{
    struct node **at = place_of(nodes, blob, offset), *n = malloc(sizeof *n + size);

    if (!n)
        return NULL;
    *n = (struct node) { .offset = offset, .size = size, .refs = 1, .state = 1 };
    memcpy(n->blob, blob, BLOB_ID_BYTES);
    n->hash_next = *at;
    *at = n;
    nodes->bytes += sizeof *n + size;
    return n;
}

void nodes_offer(struct nodes *nodes, const uint8_t blob[BLOB_ID_BYTES], uint32_t offset, struct slice data, uint64_t number,
                bool leaf)
{
    struct node *n = *place_of(nodes, blob, offset) ? NULL : node_new(nodes, blob, offset, (uint32_t)data.size);

    if (!n)
        return;
    memcpy(n->data, data.data, data.size);
    n->state = node_decode(slice_of(n->data, n->size), number, leaf, &n->view);
    nodes_put(nodes, n);
}

/* --- What is to be there. --- */

struct wanted {
    struct disk           *disk;
    const struct blob_ref *blob;
    uint32_t               offset, size, sum;
    uint64_t               number;   /* Of the node; of a frames' head: blocks. */
    bool                   leaf, frames;
};

static int check(struct node *n, const struct wanted *w)
{
    struct slice data = slice_of(n->data, n->size);

    if (w->frames)
        return frames_decode(data, (uint32_t)w->number);
    return node_sum(data) == w->sum ? node_decode(data, w->number, w->leaf, &n->view) : -E_CORRUPT;
}

WAITS static int load(struct node *n, const struct wanted *w, struct error *err)
{
    struct buf_part part;
    struct buf     *buf;
    int             rc = bytes_fetch(w->disk, w->blob, n->offset, n->size, &part);

    counter_inc(disk_nodes_read);
    if (rc == 0) {
        memcpy(n->data, part.buf->data + part.offset, n->size);
        buf_unref(part.buf);
        if (check(n, w) == 0)
            return 0;
    }
    rc = bytes_read(w->disk, w->blob, n->offset, n->size, &buf, err);
    if (rc)
        return rc;
    memcpy(n->data, buf->data, n->size);
    buf_unref(buf);
    rc = check(n, w);
    return rc ? error_set(err, rc, "%s is damaged on every device", w->frames ? "the head of a segment" : "a node of the disk's map") : 0;
}

WAITS static int get(struct disk_service *s, const struct wanted *w, struct node **ret_node, struct error *err)
{
    struct node *n = *place_of(s->nodes, w->blob->id, w->offset);
    bool         loads = !n;
    int          rc = 0;

    if (n) {
        if (n->refs++ == 0)
            age_remove(s->nodes, n);
        while (n->state > 0 && rc == 0)
            rc = waitq_wait(&n->q, TASK_FOREVER);
        loads = rc == 0 && n->state == -ECANCELED;   /* Its loader was another disk's, and gave up for reasons of its own. */
        if (rc == 0 && !loads)
            rc = n->state;
        if (rc)
            error_set(err, rc, "the map of the disk can't be read: %s", error_text(rc));
    } else {
        n = node_new(s->nodes, w->blob->id, w->offset, w->size);
        if (!n)
            return error_set(err, -ENOMEM, "no memory for the map of a disk");
    }
    if (loads) {
        n->state = 1;
        rc = load(n, w, err);
        n->state = rc == -E_FENCED || rc == -E_GONE || (rc && (task_cancelled() || w->disk->inspected)) ? -ECANCELED : rc;
        waitq_wake_all(&n->q);
    }
    if (rc) {
        nodes_put(s->nodes, n);
        return rc;
    }
    *ret_node = n;
    return 0;
}

WAITS static int get_stored(struct disk *disk, uint64_t ref, uint32_t sum, uint64_t number, bool leaf, struct node **ret_node,
                            struct error *err)
{
    struct disk_service *s = disk->service;
    struct blob_ref      blob;
    struct wanted        w = { .disk = disk, .blob = &blob, .offset = node_ref_offset(ref), .size = node_ref_size(ref), .sum = sum, .number = number,
                               .leaf = leaf };
    int                  rc = table_blob(&disk->table, &s->o.directory, node_ref_segment(ref), &blob);

    if (rc)
        return error_set(err, rc, "the map of the disk names segment %llu, which is not known",
                         (unsigned long long)node_ref_segment(ref));
    return get(s, &w, ret_node, err);
}

WAITS static int attach_base(struct disk *disk, struct node *patch, uint64_t number, bool leaf, struct error *err)
{
    struct node *base;
    int          rc = get_stored(disk, patch->view.base_ref, patch->view.base_sum, number, leaf, &base, err);

    if (rc)
        return rc;
    if (base->view.base_ref)
        rc = error_set(err, -E_CORRUPT, "the base of a patch in the disk's map is a patch");
    if (rc || patch->base) {   /* Another reader may have been faster. */
        nodes_put(disk->service->nodes, base);
        return rc;
    }
    patch->base = base;
    patch->view.runs = base->view.runs;
    patch->view.sums = base->view.sums;
    patch->view.run_count = base->view.run_count;
    patch->view.spot_count = base->view.spot_count;
    return 0;
}

WAITS int nodes_get(struct disk *disk, uint64_t ref, uint32_t sum, uint64_t number, bool leaf, struct node **ret_node,
                   struct error *err)
{
    struct node *n;
    int          rc = get_stored(disk, ref, sum, number, leaf, &n, err);

    if (rc)
        return rc;
    if ((n->view.base_ref != PLACE_HOLE) != node_ref_is_patch(ref))   /* The cleaner goes by the reference. */
        rc = error_set(err, -E_CORRUPT, "a node of the disk's map is not of the kind that its reference says");
    else if (n->view.base_ref && !n->base)
        rc = attach_base(disk, n, number, leaf, err);
    if (rc)
        nodes_put(disk->service->nodes, n);
    else
        *ret_node = n;
    return rc;
}

WAITS int nodes_get_frames(struct disk *disk, const struct blob_ref *blob, uint32_t blocks, struct node **ret_node, struct error *err)
{
    struct wanted w = { .disk = disk, .blob = blob, .size = frames_head_size(blocks), .number = blocks, .frames = true };

    return get(disk->service, &w, ret_node, err);
}
