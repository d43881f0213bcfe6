/* proxy/block/disk/format.c - see format.h. */
#include "proxy/block/disk/format.h"

#include "base/hash.h"
#include "proxy/block/disk/patch.h"

static const uint8_t batch_magic[4] = "RSDB", node_magic[4] = "RSDN", index_magic[4] = "RSDI",
                     roots_magic[4] = "RSDC";

enum {
    FORMAT_VERSION = 1, PATCHED_ROOTS_VERSION = 2,
    AT_BYTES = 20, ZERO_BYTES = 20, SEGMENT_BYTES = 16,
    INDEX_HEADER_BYTES = 8, ROOTS_HEADER_BYTES = 16, NODE_HEADER_BYTES = 16, RUN_BYTES = 12
};

uint32_t block_sum(const uint8_t *data)
{
    return (uint32_t)XXH3_64bits(data, BLOCK_BYTES);
}

/* --- Records. --- */

static void record_begin(uint8_t *out, enum record_kind kind, uint16_t n)
{
    put_u16le(out, (uint16_t)kind);
    put_u16le(out + 2, n);
}

void record_put_at(struct text *to, uint64_t first, uint32_t count, uint64_t place, const uint8_t *sums)
{
    uint8_t head[AT_BYTES];

    record_begin(head, RECORD_AT, (uint16_t)count);
    put_u64le(head + 4, first);
    put_u64le(head + 12, place);
    text_add(to, slice_of(head, sizeof head));
    text_add(to, slice_of(sums, count * sizeof(uint32_t)));
}

void record_put_zero(struct text *to, uint64_t first, uint64_t count, uint64_t place)
{
    uint8_t out[ZERO_BYTES];

    record_begin(out, RECORD_ZERO, (uint16_t)place);
    put_u64le(out + 4, first);
    put_u64le(out + 12, count);
    text_add(to, slice_of(out, sizeof out));
}

void record_put_segment(struct text *to, const struct segment_about *segment)
{
    uint8_t out[SEGMENT_BYTES] = { 0 };

    record_begin(out, RECORD_SEGMENT, segment->blocks);
    put_u64le(out + 4, segment->number);
    out[12] = segment->k;
    out[13] = segment->indexed;
    put_u16le(out + 14, segment->packed);
    text_add(to, slice_of(out, sizeof out));
}

void group_encode(uint8_t out[GROUP_BYTES], const struct group_about *group)
{
    record_begin(out, RECORD_GROUP, group->policy);
    put_u64le(out + 4, group->number);
    put_u64le(out + 12, group->epoch);
    memcpy(out + 20, group->blob, BLOB_ID_BYTES);
    memset(out + 36, 0, 4);
    out[36] = group->k;
}

void record_put_group(struct text *to, const struct group_about *group)
{
    uint8_t out[GROUP_BYTES];

    group_encode(out, group);
    text_add(to, slice_of(out, sizeof out));
}

/* Blocks that lie within any disk, and places that don't run over. */
static bool range_good(uint64_t first, uint64_t count)
{
    return count > 0 && first <= UINT64_MAX / BLOCK_BYTES && count <= UINT64_MAX / BLOCK_BYTES - first;
}

int record_next(struct bytes_reader *from, struct record *r)
{
    uint16_t     n;
    struct slice id;

    if (bytes_left(from) == 0)
        return from->failed ? -E_CORRUPT : 0;
    r->kind = (enum record_kind)bytes_u16le(from);
    n = bytes_u16le(from);
    switch (r->kind) {
    case RECORD_AT:
        r->first = bytes_u64le(from);
        r->place = bytes_u64le(from);
        r->count = n;
        r->sums = bytes_take(from, n * sizeof(uint32_t)).data;
        if (!range_good(r->first, n) || !place_stored(r->place) || place_block(r->place) + n > SEGMENT_BLOCKS)
            return -E_CORRUPT;
        break;
    case RECORD_ZERO:
        r->first = bytes_u64le(from);
        r->count = bytes_u64le(from);
        r->place = n;
        if (!range_good(r->first, r->count) || n > PLACE_ZERO)
            return -E_CORRUPT;
        break;
    case RECORD_SEGMENT:
        r->segment.number = bytes_u64le(from);
        r->segment.blocks = n;
        r->segment.k = bytes_u8(from);
        r->segment.indexed = bytes_u8(from) != 0;
        r->segment.packed = bytes_u16le(from);
        if (r->segment.number < GROUP_SEGMENTS || n == 0 || n > SEGMENT_BLOCKS || r->segment.packed > SEGMENT_BLOCKS ||
            r->segment.k == 0)
            return -E_CORRUPT;
        break;
    case RECORD_GROUP:
        r->group.number = bytes_u64le(from);
        r->group.epoch = bytes_u64le(from);
        r->group.policy = n;
        id = bytes_take(from, BLOB_ID_BYTES);
        r->group.k = bytes_u8(from);
        bytes_take(from, 3);
        if (!id.data || r->group.number == 0 || r->group.k == 0)
            return -E_CORRUPT;
        memcpy(r->group.blob, id.data, BLOB_ID_BYTES);
        break;
    default:
        return -E_CORRUPT;
    }
    return from->failed ? -E_CORRUPT : 1;
}

void group_blob(const struct group_about *group, uint64_t segment, uint8_t k, uint8_t ret_id[BLOB_ID_BYTES])
{
    memcpy(ret_id, group->blob, BLOB_ID_BYTES);
    ret_id[BLOB_ID_BYTES - 1] ^= (uint8_t)(group->k - k);
    put_u64be(ret_id, blob_id_time(group->blob) + segment % GROUP_SEGMENTS);
}

/* --- Batches. --- */

static uint64_t batch_checksum(const uint8_t *header, struct slice records)
{
    return XXH3_64bits_withSeed(records.data, records.size, XXH3_64bits(header, BATCH_HEADER_BYTES - 8));
}

void batch_header(uint8_t out[BATCH_HEADER_BYTES], const struct batch_about *about)
{
    memcpy(out, batch_magic, 4);
    put_u16le(out + 4, FORMAT_VERSION);
    put_u16le(out + 6, (uint16_t)about->blocks);
    put_u64le(out + 8, about->place);
    put_u32le(out + 16, (uint32_t)about->records.size);
    put_u32le(out + 20, 0);
    put_u64le(out + 24, batch_checksum(out, about->records));
}

int batch_decode(struct slice in, struct batch_about *ret_about, struct slice *ret_blocks)
{
    struct batch_about a;

    if (in.size < BATCH_HEADER_BYTES || memcmp(in.data, batch_magic, 4) != 0)
        return -E_CORRUPT;
    if (get_u16le(in.data + 4) != FORMAT_VERSION)
        return -E_TOO_NEW;
    a.blocks = get_u16le(in.data + 6);
    a.place = get_u64le(in.data + 8);
    a.records = slice_of(in.data + BATCH_HEADER_BYTES, get_u32le(in.data + 16));
    if (in.size != BATCH_HEADER_BYTES + (uint64_t)a.records.size + (uint64_t)a.blocks * BLOCK_BYTES ||
        get_u64le(in.data + 24) != batch_checksum(in.data, a.records))
        return -E_CORRUPT;
    *ret_about = a;
    *ret_blocks = slice_from(in, BATCH_HEADER_BYTES + a.records.size);
    return 0;
}

/* --- Passages. --- */

void passage_encode(uint8_t out[PASSAGE_BYTES], const struct passage *p)
{
    memcpy(out, p->blob, BLOB_ID_BYTES);
    put_u64le(out + 16, p->segment);
    put_u16le(out + 24, p->policy);
    put_u16le(out + 26, p->blocks);
    out[28] = p->k;
    out[29] = p->copied;
    put_u16le(out + 30, p->packed);
    put_u32le(out + 32, p->offset);
    put_u32le(out + 36, p->size);
    put_u64le(out + 40, p->checksum);
    put_u64le(out + 48, p->seq);
}

int passage_decode(struct slice in, struct passage *ret)
{
    struct passage p;

    if (in.size != PASSAGE_BYTES)
        return -E_CORRUPT;
    memcpy(p.blob, in.data, BLOB_ID_BYTES);
    p.segment = get_u64le(in.data + 16);
    p.policy = get_u16le(in.data + 24);
    p.blocks = get_u16le(in.data + 26);
    p.k = in.data[28];
    p.copied = in.data[29] != 0;
    p.packed = get_u16le(in.data + 30);
    p.offset = get_u32le(in.data + 32);
    p.size = get_u32le(in.data + 36);
    p.checksum = get_u64le(in.data + 40);
    p.seq = get_u64le(in.data + 48);
    if (p.blocks == 0 || p.blocks > SEGMENT_BLOCKS || p.packed > SEGMENT_BLOCKS || p.k == 0 || p.size == 0 ||
        (uint64_t)p.offset + p.size > (uint64_t)p.blocks * BLOCK_BYTES)
        return -E_CORRUPT;
    *ret = p;
    return 0;
}

/* --- Indexes. --- */

enum { INDEX_VERSION_COPIES = 2 };

void index_begin(struct text *to, const struct passage *earlier, uint32_t count)
{
    uint8_t out[PASSAGE_BYTES];

    memcpy(out, index_magic, 4);
    put_u16le(out + 4, FORMAT_VERSION);
    put_u16le(out + 6, (uint16_t)count);
    text_add(to, slice_of(out, INDEX_HEADER_BYTES));
    for (uint32_t i = 0; i < count; i++) {
        passage_encode(out, &earlier[i]);
        text_add(to, slice_of(out, sizeof out));
    }
}

void index_copy_put(struct text *copies, uint64_t checksum, struct slice records)
{
    uint8_t head[INDEX_COPY_HEAD_BYTES];

    put_u64le(head, checksum);
    put_u32le(head + 8, (uint32_t)records.size);
    text_add(copies, slice_of(head, sizeof head));
    text_add(copies, records);
}

bool index_copy_find(struct slice copies, uint64_t checksum, struct slice *ret_records)
{
    struct bytes_reader r;

    bytes_reader_init(&r, copies);
    while (!r.failed && bytes_left(&r) > 0) {
        uint64_t found = bytes_u64le(&r);

        *ret_records = bytes_take(&r, bytes_u32le(&r));
        if (found == checksum)
            return !r.failed;
    }
    return false;
}

void index_put_copies(struct text *to, struct slice copies)
{
    uint8_t size[sizeof(uint32_t)];

    if (to->failed || copies.size == 0)
        return;
    put_u16le((uint8_t *)to->data + 4, INDEX_VERSION_COPIES);
    put_u32le(size, (uint32_t)copies.size);
    text_add(to, slice_of(size, sizeof size));
    text_add(to, copies);
}

int index_decode(struct slice in, struct index_view *ret_view)
{
    struct bytes_reader r;

    if (in.size < INDEX_HEADER_BYTES || memcmp(in.data, index_magic, 4) != 0)
        return -E_CORRUPT;
    bytes_reader_init(&r, slice_from(in, 4));
    uint16_t version = bytes_u16le(&r);
    if (version != FORMAT_VERSION && version != INDEX_VERSION_COPIES)
        return -E_TOO_NEW;
    ret_view->earlier = bytes_take(&r, bytes_u16le(&r) * (size_t)PASSAGE_BYTES);
    ret_view->copies = bytes_take(&r, version == INDEX_VERSION_COPIES ? bytes_u32le(&r) : 0);
    ret_view->records = bytes_take(&r, bytes_left(&r));
    return r.failed ? -E_CORRUPT : 0;
}

void index_tail(uint8_t out[INDEX_TAIL_BYTES], const struct passage *index)
{
    put_u32le(out, index->offset);
    put_u32le(out + 4, index->size);
    put_u64le(out + 8, index->checksum);
}

void index_from_tail(const uint8_t in[INDEX_TAIL_BYTES], struct passage *index)
{
    index->offset = get_u32le(in);
    index->size = get_u32le(in + 4);
    index->checksum = get_u64le(in + 8);
}

/* --- Nodes: header, runs of (first spot, index of its sum, place), then the sums. --- */

uint32_t node_encode(uint8_t *out, uint64_t number, bool leaf, const uint64_t *places, const uint32_t *sums)
{
    uint8_t *run = out + NODE_HEADER_BYTES, *sum;
    uint32_t runs = 0, spots = 0, size;

    for (uint32_t i = 0; i < NODE_SPOTS; i++) {
        if (places[i] == PLACE_HOLE)
            continue;
        if (i == 0 || !leaf || places[i - 1] == PLACE_HOLE ||
            places[i] != places[i - 1] + (places[i] != PLACE_ZERO)) {
            put_u16le(run, (uint16_t)i);
            put_u16le(run + 2, (uint16_t)spots);
            put_u64le(run + 4, places[i]);
            run += RUN_BYTES;
            runs++;
        }
        spots++;
    }
    sum = run;
    for (uint32_t i = 0; i < NODE_SPOTS; i++)
        if (places[i] != PLACE_HOLE) {
            put_u32le(sum, sums[i]);
            sum += 4;
        }
    memcpy(out, node_magic, 4);
    put_u16le(out + 4, (uint16_t)(runs | (leaf ? 0x8000 : 0)));
    put_u16le(out + 6, (uint16_t)spots);
    put_u64le(out + 8, number);
    size = (uint32_t)(sum - out);
    memset(sum, 0, -size % NODE_UNIT);
    return size + -size % NODE_UNIT;
}

int node_decode(struct slice in, uint64_t number, bool leaf, struct node_view *ret_view)
{
    struct node_view v = { 0 };
    uint32_t         spots, end = 0;

    if (in.size < NODE_HEADER_BYTES || memcmp(in.data, node_magic, 4) != 0)
        return patch_decode(in, number, leaf, ret_view);
    if (get_u64le(in.data + 8) != number)
        return -E_CORRUPT;
    v.run_count = get_u16le(in.data + 4);
    if (leaf != (v.run_count >> 15))
        return -E_CORRUPT;
    v.run_count &= 0x7fff;
    spots = get_u16le(in.data + 6);
    if (spots > NODE_SPOTS || v.run_count > spots || (spots > 0 && v.run_count == 0) ||
        in.size < NODE_HEADER_BYTES + (size_t)v.run_count * RUN_BYTES + spots * sizeof(uint32_t))
        return -E_CORRUPT;
    v.runs = in.data + NODE_HEADER_BYTES;
    v.sums = v.runs + v.run_count * RUN_BYTES;
    v.spot_count = spots;
    for (uint32_t i = 0; i < v.run_count; i++) {
        const uint8_t *run = v.runs + i * RUN_BYTES;
        uint32_t       next = i + 1 < v.run_count ? get_u16le(run + RUN_BYTES + 2) : spots, at = get_u16le(run + 2);

        if (get_u16le(run) < end || at >= next || next > spots || (i == 0 && at != 0) ||
            get_u16le(run) + (next - at) > NODE_SPOTS || get_u64le(run + 4) == PLACE_HOLE)
            return -E_CORRUPT;
        end = get_u16le(run) + (next - at);
    }
    *ret_view = v;
    return 0;
}

static void fill_hole(uint32_t from, uint32_t to, uint64_t *places)
{
    for (uint32_t i = from; i < to; i++)
        if (places[i] == PLACE_UNKNOWN)
            places[i] = PLACE_HOLE;
}

void node_fill(const struct node_view *v, uint32_t first, uint32_t count, uint64_t *places, uint32_t *sums)
{
    uint32_t low = 0, high = v->run_count, done = 0;

    patch_fill(v, first, count, places, sums);
    while (low < high) {   /* The first run that begins behind 'first'. */
        uint32_t middle = (low + high) / 2;

        if (get_u16le(v->runs + middle * RUN_BYTES) <= first)
            low = middle + 1;
        else
            high = middle;
    }
    for (uint32_t r = low ? low - 1 : 0; r < v->run_count && done < count; r++) {
        const uint8_t *run = v->runs + r * RUN_BYTES;
        uint32_t       begin = get_u16le(run), at = get_u16le(run + 2);
        uint32_t       end = begin + (r + 1 < v->run_count ? get_u16le(run + RUN_BYTES + 2) : v->spot_count) - at;
        uint64_t       place = get_u64le(run + 4);

        if (end <= first)
            continue;
        if (begin >= first + count)
            break;
        if (begin > first + done) {
            fill_hole(done, begin - first, places);
            done = begin - first;
        }
        for (; done < count && first + done < end; done++)
            if (places[done] == PLACE_UNKNOWN) {
                uint32_t i = first + done - begin;

                places[done] = place == PLACE_ZERO ? PLACE_ZERO : place + i;
                sums[done] = get_u32le(v->sums + (at + i) * sizeof(uint32_t));
            }
    }
    fill_hole(done, count, places);
}

uint32_t node_sum(struct slice node)
{
    return (uint32_t)XXH3_64bits(node.data, node.size);
}

/* --- Checkpoints. --- */

size_t roots_size(uint32_t roots, uint32_t pages)
{
    return ROOTS_HEADER_BYTES + (size_t)roots * ROOT_BYTES + (size_t)pages * PASSAGE_BYTES;
}

void roots_encode(struct text *to, const uint64_t *refs, const uint32_t *sums, uint32_t roots, const struct passage *pages,
                  uint32_t page_count)
{
    uint8_t out[PASSAGE_BYTES] = { 0 };

    memcpy(out, roots_magic, 4);
    put_u16le(out + 4, FORMAT_VERSION);
    put_u32le(out + 8, roots);
    put_u32le(out + 12, page_count);
    text_add(to, slice_of(out, ROOTS_HEADER_BYTES));
    for (uint32_t i = 0; i < roots; i++) {
        put_u64le(out, refs[i]);
        put_u32le(out + 8, sums[i]);
        text_add(to, slice_of(out, ROOT_BYTES));
    }
    for (uint32_t i = 0; i < page_count; i++) {
        passage_encode(out, &pages[i]);
        text_add(to, slice_of(out, PASSAGE_BYTES));
    }
}

void roots_mark_patched(struct text *roots)
{
    if (!roots->failed)
        put_u16le((uint8_t *)roots->data + 4, PATCHED_ROOTS_VERSION);
}

int roots_decode(struct slice in, struct roots_view *ret_view)
{
    uint32_t roots, pages;

    if (in.size < ROOTS_HEADER_BYTES || memcmp(in.data, roots_magic, 4) != 0)
        return -E_CORRUPT;
    ret_view->patched = get_u16le(in.data + 4) == PATCHED_ROOTS_VERSION;
    if (get_u16le(in.data + 4) != FORMAT_VERSION && !ret_view->patched)
        return -E_TOO_NEW;
    roots = get_u32le(in.data + 8);
    pages = get_u32le(in.data + 12);
    if (in.size != roots_size(roots, pages))
        return -E_CORRUPT;
    ret_view->roots = slice_of(in.data + ROOTS_HEADER_BYTES, (size_t)roots * ROOT_BYTES);
    ret_view->pages = slice_from(in, ROOTS_HEADER_BYTES + (size_t)roots * ROOT_BYTES);
    return 0;
}
