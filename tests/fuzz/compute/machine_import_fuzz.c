/* tests/fuzz/compute/machine_import_fuzz.c - an OVA or a description, then a manifest, a disk and two more files, parted by form feeds. */
#include <assert.h>

#include "compute/import/bundle.h"
#include "proxy/rest/rest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int read_slice(void *ctx, uint64_t offset, uint8_t *out, size_t size, struct error *err)
{
    const struct slice *input = ctx;

    (void)err;
    assert(offset + size <= input->size);
    memcpy(out, input->data + offset, size);
    return 0;
}

static bool is_printable(const char *text)
{
    return text[0] && http_valid_utf8(slice_str(text)) && !strpbrk(text, "\033\r\n");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const names[] = {"machine", "web.mf", "disk1", "file2", "file3"};
    struct slice rest = slice_of(data, size), files[REST_COUNT(names)];
    struct arena arena;
    static struct bundle_file all[REST_COUNT(names) + OVA_MEMBERS_MAX];
    struct bundle b = {.vm.arena = &arena, .files = all, .file_count = REST_COUNT(names)};

    arena_init(&arena, REST_MANY_ARENA_MAX);
    for (size_t i = 0; i < REST_COUNT(names); i++) {
        files[i] = slice_cut(&rest, '\f');
        b.files[i] = (struct bundle_file){names[i], {read_slice, &files[i], 0, files[i].size}, i, false};
    }
    int rc = bundle_read(&b, NULL);
    assert(rc ? is_printable(b.vm.failure.text) : b.vm.disk_count && b.vm.vcpus && b.vm.memory_mib);
    for (size_t i = 0; rc == 0 && i < b.vm.note_count; i++)
        assert(is_printable(b.vm.notes[i]));
    for (const struct bundle_disk *d = b.disks; rc == 0 && d < b.disks + b.vm.disk_count; d++) {
        assert(d->disk->size <= VM_BYTES_MAX && d->found_size <= VM_BYTES_MAX && d->upload_size <= 2 * size);
        assert(d->problem || !d->disk->path[0] || (d->part_count && d->format && d->decoding));
    }
    arena_done(&arena);
    return 0;
}
