/* proxy/block/disk/move.c - blocks that are given another place: what defragmenting, flattening and migration do.
 *
 * They are copied into a new segment first. Whether a block is still where it was copied from is decided when the batch with its
 * new place is the next to be committed: then nothing else is on its way, and what changed since is in the map's changes. So no
 * write ever waits for a move. The caller holds the checkpoint lock, or what changed could be elsewhere. */
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/gather.h"
#include "storage/device/mutant.h"

COUNTER(disk_blocks_moved, "Blocks that were copied into other segments.");
COUNTER(disk_blocks_not_moved, "Of these, blocks that were written meanwhile.");

enum { FETCH_PIECES = 64, BATCH_MOVES = 2000 /* Their records fit a batch. */, SEARCH_LEAVES = 256 /* Then checkpoints get their turn. */ };
enum { GATHER_MS = 20 * 1000 };   /* Well within the time of a migration's step. */

struct moving {
    struct disk         *disk;
    struct segment_about about;
    struct move         *moves;
    uint32_t             count;
    struct buf          *chunk[DRAFT_CHUNKS];
};

static int by_place(const void *a, const void *b)
{
    const struct move *x = a, *y = b;

    return (x->place > y->place) - (x->place < y->place);
}

static int by_block(const void *a, const void *b)
{
    const struct move *x = a, *y = b;

    return (x->block > y->block) - (x->block < y->block);
}

/* --- Copying. --- */

static uint8_t *block_at(const struct moving *m, uint32_t i)
{
    return m->chunk[i / DRAFT_CHUNK_BLOCKS]->data + i % DRAFT_CHUNK_BLOCKS * BLOCK_BYTES;
}

/* Some of the moves, from 'from' on, in pieces that lie together. */
WAITS static int fetch_some(struct moving *m, uint32_t from, uint32_t *ret_done, struct error *err)
{
    struct piece piece[FETCH_PIECES];
    uint32_t     sums[WINDOW_BLOCKS], at = from, pieces = 0, done = 0;
    int          rc = 0;

    while (at < m->count && pieces < FETCH_PIECES && done < WINDOW_BLOCKS) {
        const struct move *first = &m->moves[at];
        struct piece      *p = &piece[pieces++];
        uint32_t           n = 1;

        while (at + n < m->count && done + n < WINDOW_BLOCKS && first[n].place == first->place + n && place_block(first[n].place) != 0)
            n++;
        rc = piece_at(m->disk, first->place, n, sums + done, p, err);
        if (rc)
            return rc;
        piece_cut(p, n);
        for (uint32_t i = 0; i < p->blocks; i++)
            sums[done++] = first[i].sum;
        at += p->blocks;
    }
    rc = pieces_fetch(m->disk, piece, pieces, err);
    if (rc)
        return rc;
    at = from;
    for (uint32_t i = 0; i < pieces; i++) {
        for (uint32_t n = 0; n < piece[i].part.size; n += BLOCK_BYTES)
            memcpy(block_at(m, m->moves[at++].to), piece[i].part.buf->data + piece[i].part.offset + n, BLOCK_BYTES);
        buf_unref(piece[i].part.buf);
    }
    *ret_done = at - from;
    return 0;
}

static void put_records(struct text *to, const struct moving *m, const struct move *moves, uint32_t count)
{
    uint8_t sums[NODE_SPOTS * sizeof(uint32_t)];

    for (uint32_t i = 0, n; i < count; i += n) {
        put_u32le(sums, moves[i].sum);
        for (n = 1; i + n < count && n < NODE_SPOTS && moves[i + n].block == moves[i].block + n && moves[i + n].to == moves[i].to + n; n++)
            put_u32le(sums + n * sizeof(uint32_t), moves[i + n].sum);
        record_put_at(to, moves[i].block, n, place_make(m->about.number, moves[i].to), sums);
    }
}

/* The segment, with an index of its own, which tells a scan whose blocks it holds. */
WAITS static int store(struct moving *m, struct error *err)
{
    struct passage  index;
    struct text     text = { .limit = UINT32_MAX };
    struct buf     *packed[DRAFT_CHUNKS] = { 0 };
    struct buf_part parts[DRAFT_CHUNKS];
    uint32_t        bytes = m->count * BLOCK_BYTES;
    int             rc;

    chunk_parts(m->chunk, bytes, parts);
    rc = m->disk->head.compress ? segment_compress(m->disk, parts, m->count, packed, &bytes) : -E_LIMIT;
    if (rc == 0) {
        chunks_free(m->chunk);
        memcpy(m->chunk, packed, sizeof packed);
        m->about.packed = (uint16_t)m->count;
    } else if (rc != -E_LIMIT) {
        return error_set(err, rc, "no memory to move blocks");
    }
    index_begin(&text, NULL, 0);
    put_records(&text, m, m->moves, m->count);
    rc = text.failed ? -ENOMEM : segment_close(m->disk, m->about.number, m->chunk, bytes, text_slice(&text), &index);
    text_done(&text);
    if (rc)
        return error_set(err, rc, "no memory to move blocks");
    m->about.blocks = index.blocks;
    m->about.k = index.k;
    m->about.indexed = true;
    m->about.once = true;
    return segment_store_chunks(m->disk, &m->about, m->chunk, err);
}

/* --- Taking effect. --- */

struct filling {
    struct moving *moving;
    uint32_t       first, count;
};

static bool unchanged(const struct disk *disk, const struct move *move)
{
    uint64_t place = PLACE_UNKNOWN;
    uint32_t sum;

    if (mutant(MUTANT_DISK_MOVE_BLIND))
        return true;
    delta_fill(&disk->map.now, move->block / NODE_SPOTS, move->block % NODE_SPOTS, 1, &place, &sum);
    delta_fill(&disk->map.frozen, move->block / NODE_SPOTS, move->block % NODE_SPOTS, 1, &place, &sum);
    return place == PLACE_UNKNOWN || place == move->place;
}

static void fill(struct disk *disk, struct batch *batch, void *ctx)
{
    const struct filling *f = ctx;
    struct moving        *m = f->moving;
    uint32_t              from = f->first;

    record_put_segment(&batch->records, &m->about);
    for (uint32_t i = f->first; i <= f->first + f->count; i++)
        if (i == f->first + f->count || !unchanged(disk, &m->moves[i])) {
            put_records(&batch->records, m, m->moves + from, i - from);
            counter_add(disk_blocks_moved, i - from);
            counter_add(disk_blocks_not_moved, i < f->first + f->count);
            from = i + 1;
        }
}

WAITS static int commit(struct moving *m, struct error *err)
{
    int rc = 0;

    for (uint32_t at = 0; at < m->count && rc == 0; at += BATCH_MOVES) {
        struct filling f = { m, at, m->count - at < BATCH_MOVES ? m->count - at : BATCH_MOVES };
        struct batch  *b;

        rc = disk_room(m->disk, ROOM_DRAFTS, err);
        if (rc)
            break;
        b = batch_special(m->disk, BATCH_RECORD_BYTES, fill, &f);
        rc = b ? batch_wait(m->disk, b, err) : error_set(err, -ENOMEM, "no memory to move blocks");
    }
    return rc;
}

WAITS static int blocks_move(struct disk *disk, struct move *moves, uint32_t count, struct error *err)
{
    struct moving m = { .disk = disk, .moves = moves, .count = count };
    int           rc = credit_take(&disk->service->moving, count * BLOCK_BYTES, TASK_FOREVER);

    if (rc)
        return error_set(err, rc, "%s", error_text(rc));
    rc = segment_begin(disk, &m.about.number);
    qsort(moves, count, sizeof *moves, by_block);
    for (uint32_t i = 0; i < count; i++)
        moves[i].to = i;
    qsort(moves, count, sizeof *moves, by_place);
    if (rc == 0)
        rc = chunks_grow(m.chunk, count);
    if (rc)
        error_set(err, rc, "no memory to move blocks");
    for (uint32_t at = 0, done; at < count && rc == 0; at += rc == 0 ? done : 0)
        rc = fetch_some(&m, at, &done, err);
    qsort(moves, count, sizeof *moves, by_block);
    if (rc == 0)
        rc = store(&m, err);
    chunks_free(m.chunk);
    credit_give(&disk->service->moving, count * BLOCK_BYTES);
    if (rc)
        return rc;
    disk->moving_segment = m.about.number;
    disk->usage.changed += count;
    rc = commit(&m, err);
    if (disk->space.abandoned == 0)
        disk->moving_segment = 0;
    return rc;
}

int moves_add(struct moves *m, uint64_t block, uint64_t place, uint32_t sum)
{
    if (m->count == m->capacity) {
        uint32_t     n = m->capacity ? m->capacity * 2 : MOVES_MAX;
        struct move *more = realloc(m->move, n * sizeof *more);

        if (!more)
            return -ENOMEM;
        m->move = more;
        m->capacity = n;
    }
    m->move[m->count++] = (struct move) { .block = block, .place = place, .sum = sum };
    return 0;
}

WAITS int moves_make(struct disk *disk, struct moves *m, struct error *err)
{
    uint32_t kept = 0;
    int      rc = 0;

    if (m->count == 0)
        return 0;
    qsort(m->move, m->count, sizeof *m->move, by_block);
    for (uint32_t i = 0; i < m->count; i++)   /* A segment's index tells of each time that a block was written. */
        if (kept == 0 || m->move[kept - 1].block != m->move[i].block)
            m->move[kept++] = m->move[i];
    m->count = kept;
    for (uint32_t at = 0; at < m->count && rc == 0; at += MOVES_MAX)
        rc = blocks_move(disk, m->move + at, m->count - at < MOVES_MAX ? m->count - at : MOVES_MAX, err);
    return rc;
}

/* --- Rewriting a whole disk. --- */

/* A draft becomes outdated when its policy is removed during the pass. It is then stored in the policy's successor. */
static bool is_unstored(const struct disk *disk, uint64_t segment)
{
    return table_segment(&disk->table, segment).state == SEGMENT_NONE && draft_find(disk, segment);
}

/* An inner node is rewritten with any of its leaves. */
WAITS static int touch_if_unwanted(struct disk *disk, uint64_t number, bool leaf, segment_test unwanted, struct error *err)
{
    uint64_t refs[2];
    int      rc = map_ref(disk, number, leaf, &refs[0], err);

    if (rc == 0)
        rc = map_base_ref(disk, number, leaf, &refs[1], err);
    for (uint32_t i = 0; i < 2 && rc == 0; i++)
        if (place_stored(refs[i]) && unwanted(disk, node_ref_segment(refs[i])))
            rc = delta_touch(&disk->map.now, leaf ? number : number * NODE_SPOTS);
    return rc;
}

WAITS int leaf_touch_if_unwanted(struct disk *disk, uint64_t leaf, segment_test unwanted, struct error *err)
{
    int rc = touch_if_unwanted(disk, leaf, true, unwanted, err);

    return rc || leaf % NODE_SPOTS ? rc : touch_if_unwanted(disk, leaf / NODE_SPOTS, false, unwanted, err);
}

WAITS static int find_unwanted(struct disk *disk, uint64_t leaf, struct moves *m, struct error *err)
{
    segment_test unwanted = m->unwanted;
    uint64_t places[WINDOW_BLOCKS];
    uint32_t sums[WINDOW_BLOCKS];
    int      rc = leaf_touch_if_unwanted(disk, leaf, unwanted, err);

    for (uint32_t at = 0; at < NODE_SPOTS && rc == 0; at += WINDOW_BLOCKS) {
        rc = map_look(disk, leaf * NODE_SPOTS + at, WINDOW_BLOCKS, places, sums, err);
        for (uint32_t i = 0; i < WINDOW_BLOCKS && rc == 0; i++)
            if (place_stored(places[i]) && unwanted(disk, place_segment(places[i])) && !is_unstored(disk, place_segment(places[i])))
                rc = moves_add(m, leaf * NODE_SPOTS + at + i, places[i], sums[i]);
    }
    return rc;
}

WAITS static int search_and_move(struct disk *disk, leaf_search find, struct moves *m, uint64_t *io_leaf, uint64_t leaves, struct error *err)
{
    int rc = disk->space.abandoned ? space_refuse(err) : disk_room(disk, ROOM_CHANGES, err);

    if (rc == 0)
        rc = credit_take(&disk->checkpoint_lock, 1, TASK_FOREVER);
    if (rc)
        return rc;
    uint32_t phase = reader_enter(disk);   /* The cleaner keeps what is found until it is copied. */
    for (uint32_t looked = 0; *io_leaf < leaves && m->count + NODE_SPOTS <= MOVES_MAX && looked < SEARCH_LEAVES && rc == 0; ++*io_leaf, looked++) {
        uint64_t hole = map_hole(&disk->map, *io_leaf * NODE_SPOTS);

        if (hole)
            *io_leaf += hole / NODE_SPOTS - 1;
        else
            rc = find(disk, *io_leaf, m, err);
    }
    if (rc == 0)
        rc = moves_make(disk, m, err);
    reader_leave(disk, phase);
    free(m->move);
    credit_give(&disk->checkpoint_lock, 1);
    return rc;
}

WAITS int moves_from_leaves(struct disk *disk, leaf_search find, uint64_t *io_leaf, uint64_t leaves, struct error *err)
{
    return search_and_move(disk, find, &(struct moves) { 0 }, io_leaf, leaves, err);
}

WAITS int moves_rewrite(struct disk *disk, segment_test unwanted, uint64_t *io_leaf, uint64_t leaves, struct error *err)
{
    struct gather_filter filter = { .wanted = unwanted, .until = env_now(disk->service->env) + GATHER_MS * NS_PER_MS };
    struct disk_gather  *gather = disk->move_gather;

    disk->move_gather = NULL;
    if (!gather_has(gather, *io_leaf * NODE_SPOTS)) {
        gather_unref(disk, gather);
        gather = gather_at(disk, &filter, *io_leaf * NODE_SPOTS);
    }
    int rc = search_and_move(disk, find_unwanted, &(struct moves) { .unwanted = unwanted }, io_leaf, leaves, err);
    if (rc || *io_leaf >= leaves || disk->move_gather) {
        gather_unref(disk, gather);
        return rc;
    }
    disk->move_gather = gather;
    disk->move_gather_until = env_now(disk->service->env) + CALL_MS * NS_PER_MS;
    return 0;
}
