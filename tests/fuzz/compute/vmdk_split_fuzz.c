/* tests/fuzz/compute/vmdk_split_fuzz.c - a line of sizes, and then the files of a split disk's extents. */
#include <assert.h>

#include "base/text.h"
#include "compute/image/vmdk_split.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ZEROS_MAX = 4 * 1024 * 1024 }; /* They follow the input, so that a short one reaches the grains. */

struct pipe {
    struct slice input;
    uint64_t zeros, capacity;
};

static int read_input(void *ctx, uint8_t *out, uint64_t size)
{
    struct pipe *p = ctx;
    size_t given = size < p->input.size ? (size_t)size : p->input.size;

    p->zeros += size - given;
    if (p->zeros > ZEROS_MAX)
        return -EIO;
    if (out)
        memset(slice_put(out, slice_of(p->input.data, given)), 0, (size_t)size - given);
    p->input = slice_from(p->input, given);
    return 0;
}

static int check_output(void *ctx, uint64_t offset, struct slice bytes)
{
    const struct pipe *p = ctx;

    assert(offset % VMDK_SECTOR == 0 && bytes.size % VMDK_SECTOR == 0);
    assert((offset + bytes.size) / VMDK_SECTOR <= p->capacity);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pipe p = {.input = slice_of(data, size)};
    struct slice sizes = slice_cut(&p.input, '\n');
    struct error err = {0};

    if (!slice_u64(slice_cut(&sizes, ' '), &p.capacity))
        return 0;
    int rc = vmdk_split_read(&(struct vmdk_stream){read_input, check_output, &p}, p.capacity, sizes, &err);
    assert(rc == 0 || rc == -EIO || (rc == -EILSEQ && err.text[0]));
    return 0;
}
