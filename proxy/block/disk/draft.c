/* proxy/block/disk/draft.c - segments in memory: where small writes gather until they are worth a blob.
 *
 * A block gets its final place at once: what is sent to the journals, what reads find and what is stored later is one copy. */
#include <assert.h>
#include <stdlib.h>

#include "proxy/block/disk/private.h"

static struct draft *draft_new(struct disk *disk)
{
    struct draft *draft = calloc(1, sizeof *draft);

    if (!draft || segment_begin(disk, &draft->number)) {
        free(draft);
        return NULL;
    }
    *(disk->draft_last ? &disk->draft_last->next : &disk->draft_first) = draft;
    disk->draft_last = draft;
    return draft;
}

void draft_seal(struct disk *disk)
{
    struct draft *draft = disk->draft_last;

    if (!draft || draft->sealed)
        return;
    draft->sealed = true;
    if (disk->batch_last && disk->batch_last->draft == draft)
        disk->batch_last->closed = true;
    waitq_wake_all(&disk->pack_q);
}

uint64_t draft_border(struct disk *disk)
{
    draft_seal(disk);
    return disk->draft_last ? disk->draft_last->number : disk->next_segment ? disk->next_segment - 1 : 0;
}

struct draft *draft_room(struct disk *disk, uint32_t blocks, uint32_t record_bytes)
{
    struct draft *draft = disk->draft_last;
    uint32_t      blocks_max = disk->service->o.limits.draft_blocks;

    assert(blocks <= blocks_max && record_bytes <= DRAFT_RECORD_BYTES);
    if (draft && (draft->blocks + blocks > blocks_max || draft->record_bytes + record_bytes > DRAFT_RECORD_BYTES))
        draft_seal(disk);
    return !draft || draft->sealed ? draft_new(disk) : draft;
}

void draft_count(struct disk *disk, struct draft *draft)
{
    uint32_t bytes = 0;

    for (uint32_t i = 0; i < DRAFT_CHUNKS; i++)
        bytes += (uint32_t)((draft->chunk[i] ? draft->chunk[i]->capacity : 0) + (draft->packed[i] ? draft->packed[i]->capacity : 0));
    disk->draft_bytes = disk->draft_bytes - draft->bytes + bytes;
    draft->bytes = bytes;
    disk->service->measure_due = true;
}

int draft_grow(struct disk *disk, struct draft *draft, uint32_t blocks)
{
    if (blocks * BLOCK_BYTES <= draft->bytes)
        return 0;
    int rc = chunks_grow(draft->chunk, blocks);
    draft_count(disk, draft);
    return rc;
}

uint8_t *draft_block(const struct draft *draft, uint32_t block)
{
    return draft->chunk[block / DRAFT_CHUNK_BLOCKS]->data + block % DRAFT_CHUNK_BLOCKS * BLOCK_BYTES;
}

struct buf_part draft_part(const struct draft *draft, uint32_t block, uint32_t blocks)
{
    uint32_t in_chunk = block % DRAFT_CHUNK_BLOCKS, room = DRAFT_CHUNK_BLOCKS - in_chunk;

    return (struct buf_part) { draft->chunk[block / DRAFT_CHUNK_BLOCKS], in_chunk * BLOCK_BYTES,
                               (blocks < room ? blocks : room) * BLOCK_BYTES };
}

struct draft *draft_find(const struct disk *disk, uint64_t segment)
{
    struct draft *draft = disk->draft_first;

    while (draft && draft->number != segment)
        draft = draft->next;
    return draft;
}

void draft_free(struct disk *disk, struct draft *draft)
{
    struct draft **at = &disk->draft_first, *last = NULL;

    while (*at != draft) {
        last = *at;
        at = &last->next;
    }
    *at = draft->next;
    if (disk->draft_last == draft)
        disk->draft_last = last;
    chunks_free(draft->chunk);
    chunks_free(draft->packed);
    draft_count(disk, draft);
    free(draft);
}
