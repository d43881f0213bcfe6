/* tests/fuzz/proxy/block/disk_format_fuzz.c - what devices give back of a virtual disk. The first byte says as what the rest is read. Where a checksum would
 * keep the fuzzer out it is made right. */
#include <assert.h>
#include <stdlib.h>

#include "proxy/block/disk/frames.h"
#include "proxy/block/disk/table.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void records(struct slice in)
{
    struct bytes_reader reader;
    struct record       r;

    bytes_reader_init(&reader, in);
    while (record_next(&reader, &r) == 1)
        if (r.kind == RECORD_AT) {
            assert(r.count > 0 && place_block(r.place) + r.count <= SEGMENT_BLOCKS && place_stored(r.place));
            assert(r.sums >= in.data && r.sums + r.count * sizeof(uint32_t) <= in.data + in.size);
        }
}

static void batch(struct slice in, bool framed)
{
    struct batch_about about;
    struct slice       blocks;
    struct text        text = { .limit = UINT32_MAX };
    uint8_t            head[BATCH_HEADER_BYTES];

    if (framed) {
        batch_header(head, &(struct batch_about) { .place = 1 << 20, .records = in });
        text_add(&text, slice_of(head, sizeof head));
        text_add(&text, in);
        in = text_slice(&text);
    }
    if (batch_decode(in, &about, &blocks) == 0)
        records(about.records);
    text_done(&text);
}

static void node(struct slice in, bool leaf)
{
    static uint64_t  places[NODE_SPOTS];
    static uint32_t  sums[NODE_SPOTS];
    struct node_view view;

    if (in.size < 16 || node_decode(in, get_u64le(in.data + 8), leaf, &view))
        return;
    for (uint32_t first = 0; first < NODE_SPOTS; first += 191) {
        for (uint32_t i = first; i < NODE_SPOTS; i++)
            places[i] = PLACE_UNKNOWN;
        node_fill(&view, first, NODE_SPOTS - first, places + first, sums + first);
        for (uint32_t i = first; i < NODE_SPOTS; i++)
            assert(places[i] != PLACE_UNKNOWN || view.run_count > 0);
    }
}

static void indexes(struct slice in)
{
    struct index_view index;
    struct slice      copy;
    struct roots_view view;
    struct passage    p;

    if (index_decode(in, &index) == 0) {
        for (size_t at = 0; at < index.earlier.size; at += PASSAGE_BYTES)
            if (passage_decode(slice_of(index.earlier.data + at, PASSAGE_BYTES), &p) == 0)
                assert((uint64_t)p.offset + p.size <= (uint64_t)p.blocks * BLOCK_BYTES);
        records(index.records);
        if (index_copy_find(index.copies, 0, &copy))
            records(copy);
    }
    if (roots_decode(in, &view) == 0)
        assert(view.roots.size % ROOT_BYTES == 0 && view.pages.size % PASSAGE_BYTES == 0 &&
               view.pages.data + view.pages.size <= in.data + in.size);
}

static void table(struct slice in)
{
    struct table t = { 0 }, again = { 0 };
    struct text  page = { .limit = UINT32_MAX };

    if (table_decode(&t, in) == 0 && t.count > 0) {
        struct table_plan plan = table_plan(&t, UINT64_MAX, TABLE_PAGE_BYTES, 1);

        plan.small = in.size % 2 == 0;
        table_encode(&t, &plan, &page);
        assert(table_decode(&again, text_slice(&page)) == 0 && again.count == plan.next_group);
    }
    table_clear(&t);
    table_clear(&again);
    text_done(&page);
}

static void frames(struct slice in)
{
    uint32_t blocks = in.size ? 1 + in.data[0] % 64 : 1, end[64 / FRAME_BLOCKS], from = frames_head_size(blocks), to;
    uint8_t  head[FRAMES_HEAD_BYTES + sizeof end];
    uint8_t *out = malloc(FRAME_BYTES);

    frames_decode(in, blocks);
    for (uint32_t i = 0; i < frames_of(blocks); i++)
        end[i] = from += in.size > 2 * i + 2 ? get_u16le(in.data + 2 * i + 1) : 1;
    frames_head(head, blocks, end);
    if (frames_decode(slice_of(head, frames_head_size(blocks)), blocks) == 0) {
        frames_range(slice_of(head, frames_head_size(blocks)), blocks - 1, 1, &from, &to);
        assert(from < to && to - from <= FRAME_BYTES);
    }
    for (uint32_t wanted = BLOCK_BYTES; wanted <= FRAME_BYTES; wanted *= 2)
        frame_unpack(in, FRAME_BYTES, wanted, out);
    free(out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t     *copy = malloc(size + 1);   /* Ends where the bytes end. */
    struct slice in = slice_of(copy, size ? size - 1 : 0);

    if (size)
        memcpy(copy, data + 1, size - 1);
    switch (size ? data[0] % 8 : 0) {
    case 0: records(in); break;
    case 1: batch(in, false); break;
    case 2: batch(in, true); break;
    case 3: node(in, false); break;
    case 4: node(in, true); break;
    case 5: indexes(in); break;
    case 6: table(in); break;
    case 7: if (in.size && in.size != FRAME_BYTES) frames(in); break;
    }
    free(copy);
    return 0;
}
