/* proxy/block/disk/scan/scan_index.c - finds the leaves that can name a segment of small writes, by the segment's index.
 *
 * A location belongs to the same block of the disk in every view. An index may lack the records of the segment's last
 * batches, so it counts only if it accounts for every block. */
#include "base/counter.h"
#include "base/mutant.h"
#include "proxy/block/disk/scan/scan.h"

COUNTER(disk_segments_traced, "Segments whose index told the cleaner's scans which leaves to read.");

enum { KEPT_INDEXES_PART = 128 /* One scan keeps indexes up to this fraction of the disk's data. */ };

/* One try at one drive is enough, since the map tells the same. -E_GONE: the segment's bundle lacks the index. */
WAITS static int fetch_index(struct disk *disk, uint64_t number, struct passage *ret_index,
                             struct buf_part *ret_part)
{
    struct blob_ref blob;
    struct buf_part tail;
    int rc = table_blob(&disk->table, &disk->service->o.directory, number, &blob);

    if (rc == 0)
        rc = bytes_fetch(disk, &blob, blob.size - INDEX_TAIL_BYTES, INDEX_TAIL_BYTES, &tail);
    if (rc)
        return rc;
    *ret_index = (struct passage){
        .segment = number, .policy = blob.policy, .k = blob.k, .blocks = (uint16_t)(blob.size / BLOCK_BYTES)};
    memcpy(ret_index->blob, blob.id, BLOB_ID_BYTES);
    index_from_tail(tail.buf->data + tail.offset, ret_index);
    buf_unref(tail.buf);
    if (ret_index->size == 0 || ret_index->size > BUF_SIZE_MAX ||
        (uint64_t)ret_index->offset + ret_index->size > blob.size)
        return -E_CORRUPT;
    return passage_fetch(disk, ret_index, ret_part);
}

bool scan_reach_records(struct scan_reach *reach, uint64_t number, uint32_t blocks, struct slice records)
{
    uint8_t found[SEGMENT_BLOCKS / 8] = {0};
    struct bytes_reader reader;
    struct record r;
    int rc;

    bytes_reader_init(&reader, records);
    while ((rc = record_next(&reader, &r)) == 1) {
        if (r.kind != RECORD_AT || place_segment(r.place) != number)
            continue;
        if (place_block(r.place) + r.count > blocks)
            return false;
        for (uint32_t i = 0; i < r.count; i++) {
            uint64_t leaf = (r.first + i) / NODE_SPOTS + named_mutant("disk-scan-trace-off");

            bit_set(found, place_block(r.place) + i);
            if (leaf >= reach->leaf_count || bit_get(reach->leaves, (uint32_t)leaf))
                continue;
            bit_set(reach->leaves, (uint32_t)leaf);
            reach->traced_leaves++;
        }
    }
    return rc == 0 && bits_below(found, blocks) == blocks;
}

bool scan_trace_segment(struct scan *scan, struct scan_group *g, uint32_t slot)
{
    uint64_t number = bundle_key_group(&g->key) * GROUP_SEGMENTS + slot;
    struct scan_segment *s = &g->segment[slot];
    struct index_view view;
    struct passage index;
    struct buf_part part;

    if (s->leaf != SEGMENT_INDEXED || fetch_index(scan->disk, number, &index, &part) != 0)
        return false;
    uint32_t blocks = s->packed ? s->packed : index.offset / BLOCK_BYTES;
    bool traced = blocks <= SEGMENT_BLOCKS &&
                  index_decode(slice_of(part.buf->data + part.offset, index.size), &view) == 0 &&
                  scan_reach_records(&scan->reach, number, blocks, view.records);
    buf_unref(part.buf);
    if (traced)
        s->index_blocks = (uint16_t)(s->blocks - index.offset / BLOCK_BYTES);
    counter_add(disk_segments_traced, traced);
    return traced;
}

void scan_keep_indexes(struct scan *scan)
{
    uint64_t room = scan->disk->head.view.stored_blocks / KEPT_INDEXES_PART;

    if (space_room(scan->disk).share < SHARE_WHOLE)
        return;
    for (uint32_t i = 0; i < scan->count * GROUP_SEGMENTS; i++) {
        struct scan_segment *s = &scan->group[i / GROUP_SEGMENTS]->segment[i % GROUP_SEGMENTS];

        if (!s->needed || s->index_blocks > room)
            continue;
        room -= s->index_blocks;
        for (uint32_t block = s->blocks - s->index_blocks; block < s->blocks; block++) {
            scan->own_blocks += !bit_get(s->needed, block);
            bit_set(s->needed, block);
        }
    }
}
