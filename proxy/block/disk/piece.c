/* proxy/block/disk/piece.c - blocks out of segments, each compared with its checksum.
 *
 * One device is asked for just these bytes. What does not come soon, or is not right, is read again by all means. */
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/gather.h"

COUNTER(disk_blocks_corrupt, "Times that blocks of virtual disks had another checksum than their map says, on every device.");

enum { FEW = 4 };                    /* Need no memory of their own. */

int piece_at(struct disk *disk, uint64_t place, uint32_t blocks, const uint32_t *sums, struct piece *ret, struct error *err)
{
    const struct segment  segment = table_segment(&disk->table, place_segment(place));
    struct piece          p = { .packed = segment.packed, .block = place_block(place), .blocks = blocks, .sums = sums };
    int                   rc = table_blob(&disk->table, &disk->service->o.directory, place_segment(place), &p.blob);

    if (rc)
        return error_set(err, rc, "the map of the disk names segment %llu, which is not known", (unsigned long long)place_segment(place));
    if (p.block + blocks > segment_data(&segment))
        return error_set(err, -E_CORRUPT, "the map of the disk names a block behind the end of a segment");
    *ret = p;
    return 0;
}

void piece_cut(struct piece *p, uint32_t blocks)
{
    uint32_t room = p->packed ? WINDOW_BLOCKS - p->block % FRAME_BLOCKS : blob_fetch_room(&p->blob, p->block * BLOCK_BYTES) / BLOCK_BYTES;

    p->blocks = blocks < room ? blocks : room;
}

bool piece_good(const struct piece *p, const struct buf_part *part)
{
    for (uint32_t i = 0; i < p->blocks; i++)
        if (block_sum(part->buf->data + part->offset + (size_t)i * BLOCK_BYTES) != p->sums[i])
            return false;
    return true;
}

int blocks_corrupt(struct error *err)
{
    counter_inc(disk_blocks_corrupt);
    return error_set(err, -E_CORRUPT, "a block of the disk is damaged on every device");
}

WAITS static int fetch_again(struct disk *disk, struct piece *p, struct error *err)
{
    struct buf_part part = { .size = p->blocks * BLOCK_BYTES };
    int             rc = bytes_read(disk, &p->blob, p->block * BLOCK_BYTES, part.size, &part.buf, err);

    if (rc)
        return rc;
    if (!piece_good(p, &part)) {
        buf_unref(part.buf);
        return blocks_corrupt(err);
    }
    p->part = part;
    return 0;
}

/* Does the piece follow the one before it on the same device? Holes of the disk may lie between them. */
static bool continues(const struct piece *pieces, uint32_t i)
{
    const struct piece *p = &pieces[i], *before = i ? p - 1 : NULL;

    return before && !before->packed && before->block + before->blocks == p->block && memcmp(before->blob.id, p->blob.id, BLOB_ID_BYTES) == 0 &&
           blob_fetch_room(&p->blob, before->block * BLOCK_BYTES) >= (before->blocks + p->blocks) * BLOCK_BYTES;
}

/* Those that are not packed. '*ret_packed': how many are. */
WAITS static int fetch_plain(struct disk *disk, struct piece *pieces, uint32_t count, uint32_t *ret_packed, struct error *err)
{
    struct blob_fetch few[FEW], *fetch = count <= FEW ? few : malloc(count * sizeof *fetch);
    uint32_t          fetches = 0;
    int               rc = 0;

    if (!fetch)
        return error_set(err, -ENOMEM, "no memory for a read");
    *ret_packed = 0;
    for (uint32_t i = 0; i < count; i++)
        if (pieces[i].packed)
            ++*ret_packed;
        else if (continues(pieces, i))
            fetch[fetches - 1].size += pieces[i].blocks * BLOCK_BYTES;
        else
            fetch[fetches++] = (struct blob_fetch) { .blob = pieces[i].blob, .offset = pieces[i].block * BLOCK_BYTES,
                                                     .size = pieces[i].blocks * BLOCK_BYTES };
    if (fetches)
        gather_fetch(disk, fetch, fetches, env_now(disk->service->env) + CALL_MS * NS_PER_MS);
    for (uint32_t i = 0, next = 0, at = 0; i < count; i++) {
        struct piece *p = &pieces[i];

        p->part = (struct buf_part) { 0 };
        if (p->packed)
            continue;
        if (!continues(pieces, i)) {
            next++;
            at = 0;
        }
        const struct blob_fetch *f = &fetch[next - 1];
        struct buf_part          part = { f->part.buf, f->part.offset + at, p->blocks * BLOCK_BYTES };
        at += part.size;
        if (f->code == 0 && piece_good(p, &part)) {
            p->part = part;
            buf_ref(part.buf);
        } else if (rc == 0) {
            rc = fetch_again(disk, p, err);
        }
    }
    for (uint32_t i = 0; i < fetches; i++)
        if (fetch[i].code == 0)
            buf_unref(fetch[i].part.buf);
    if (fetch != few)
        free(fetch);
    return rc;
}

WAITS int pieces_fetch(struct disk *disk, struct piece *pieces, uint32_t count, struct error *err)
{
    uint32_t packed = 0;
    int      rc = fetch_plain(disk, pieces, count, &packed, err);

    if (rc == 0 && packed)
        rc = pieces_unpack(disk, pieces, count, err);
    for (uint32_t i = 0; i < count && rc; i++)
        pieces[i].part.buf = buf_unref(pieces[i].part.buf);
    return rc;
}
