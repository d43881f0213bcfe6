/* tests/fuzz/compute/vmdk_join_fuzz.c - a line of sizes, and then the metadata of a split disk's extents. */
#include <assert.h>

#include "compute/image/vmdk_join.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { OUTPUT_BYTES_MAX = 4 * 1024 * 1024 };

struct pipe {
    struct slice input;
    uint64_t written;
};

static int read_input(void *ctx, uint8_t *out, size_t size)
{
    struct pipe *p = ctx;

    if (size > p->input.size)
        return -EIO;
    memcpy(out, p->input.data, size);
    p->input = slice_from(p->input, size);
    return 0;
}

static int count_output(void *ctx, struct slice bytes)
{
    struct pipe *p = ctx;

    p->written += bytes.size;
    return p->written > OUTPUT_BYTES_MAX ? -EIO : 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pipe p = {.input = slice_of(data, size)};
    struct slice sizes = slice_cut(&p.input, '\n');
    struct error err = {0};
    uint64_t grain_bytes = 0;
    int rc = vmdk_join(&(struct vmdk_stream){read_input, count_output, &p}, sizes, &grain_bytes, &err);

    assert(rc == 0 || rc == -EIO || (rc == -EILSEQ && err.text[0]));
    assert(rc || p.written % ((uint64_t)VMDK_GRAIN_SECTORS * VMDK_SECTOR) == 0);
    assert(rc || (p.written + grain_bytes) / VMDK_SECTOR <= UINT32_MAX);
    return 0;
}
