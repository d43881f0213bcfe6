/* proxy/block/disk/index_copies.c - some indexes repeat the records of those before them, so that an open reads few.
 *
 * Each snapshot and each close makes an index, however little was written, and reading one costs seeks. Records are
 * copied at most once. The originals stay, so copies change nothing about what a view needs. */
#include "proxy/block/disk/private.h"

enum {
    COPIES_BYTES_MAX = 64 * 1024,
    CARRIERS_PER_CHECKPOINT = 8,
    PADDING_BYTES_MAX = 64 * BLOCK_BYTES /* Of a segment, with the headers and the tail of its index. */
};

static bool has_room(const struct disk *disk, size_t record_bytes)
{
    return disk->copies.size + INDEX_COPY_HEAD_BYTES + record_bytes <= COPIES_BYTES_MAX;
}

void index_copies_add(struct disk *disk, const struct passage *index, const struct index_view *view)
{
    if (disk->read_only || index->copied)
        return;
    bool wanted = view->copies.size == 0 && has_room(disk, view->records.size);
    disk->copies.limit = COPIES_BYTES_MAX + 1;
    if (wanted)
        index_copy_put(&disk->copies, index->checksum, view->records);
    if (wanted && !disk->copies.failed)
        return;
    text_done(&disk->copies);
    disk->copies = (struct text){0};
}

/* The copies of the last '*ret_count' indexes. A checkpoint has covered any others. */
static struct slice find_listed_copies(const struct disk *disk, uint32_t *ret_count)
{
    struct slice all = text_slice(&disk->copies), listed = SLICE_NONE, records;

    for (*ret_count = 0; *ret_count < disk->indexes; ++*ret_count) {
        if (!index_copy_find(all, disk->index[disk->indexes - 1 - *ret_count].checksum, &records))
            break;
        listed = slice_from(all, (size_t)(records.data - all.data) - INDEX_COPY_HEAD_BYTES);
    }
    return listed;
}

void index_begin_next(struct disk *disk, struct text *to, size_t data_bytes, size_t record_bytes)
{
    uint32_t count;
    struct slice copies = find_listed_copies(disk, &count);
    size_t bytes = data_bytes + (size_t)disk->indexes * PASSAGE_BYTES + copies.size + record_bytes;
    bool due =
        count >= disk->service->o.limits.indexes / CARRIERS_PER_CHECKPOINT || !has_room(disk, record_bytes);
    bool carries = due && bytes + PADDING_BYTES_MAX <= (size_t)SEGMENT_BLOCKS * BLOCK_BYTES;

    for (uint32_t i = disk->indexes - count; i < disk->indexes; i++)
        disk->index[i].copied = carries;
    index_begin(to, disk->index, disk->indexes);
    if (carries)
        index_put_copies(to, copies);
}
