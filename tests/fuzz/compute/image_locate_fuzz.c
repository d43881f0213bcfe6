/* tests/fuzz/compute/image_locate_fuzz.c - whole images, taken for each format and for an OVA. */
#include <assert.h>

#include "compute/image/locate.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* An input stands for a longer file that repeats it, since a VHDX has its tables megabytes in. */
static int read_repeated(void *ctx, uint64_t offset, uint8_t *out, size_t size, struct error *err)
{
    const struct slice *input = ctx;

    (void)err;
    for (size_t i = 0; i < size; i++)
        out[i] = input->data[(offset + i) % input->size];
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const formats[] = {"raw", "vmdk", "vhd", "vhdx"};
    struct slice input = slice_of(data, size);

    for (size_t i = 0; size && i < 2 * sizeof formats / sizeof formats[0]; i++) {
        const struct image_file file = {read_repeated, &input, 0, i % 2 ? size : 4 << 20};
        struct image_disk disk = {0};
        struct error err = {0};
        int rc = image_locate(&file, formats[i / 2], i % 2 ? "ova" : "bare", &disk, &err);

        assert(rc == 0 || (rc < 0 && err.text[0]));
        assert(disk.offset <= file.size && disk.length <= file.size - disk.offset);
    }
    return 0;
}
