/* A VMDK whose descriptor names the files with its data: flat or sparse extents, one or many. */
#include <inttypes.h>
#include <xxhash.h>

#include "compute/image/decode.h"
#include "compute/image/vmdk_split.h"
#include "compute/import/bundle.h"
#include "compute/import/dictionary.h"
#include "proxy/rest/rest.h"

enum {
    DESCRIPTOR_MAX = VM_DESCRIPTION_MAX,
    /* One request holds the starts of so many of a machine's extents. The upload checks every sparse one. */
    READ_SECTORS_MAX = BUNDLE_TABLE_SIZES_MAX,
    READ_HEADERS_MAX = 8192
};

/* A line 'ACCESS SECTORS TYPE "FILE" OFFSET'. */
struct extent {
    uint64_t sectors, offset;
    struct slice type;
    const char *name;
};

struct vmdk {
    struct bundle *bundle;
    struct bundle_disk *disk;
    struct dictionary descriptor;
    size_t sparse_count;
    struct error
        missing; /* The start of an extent. The other extents are still asked for, to save requests. */
};

static struct slice next_word(struct slice *rest)
{
    struct slice text = slice_trim(*rest);
    size_t size = 0;

    while (size < text.size && text.data[size] > ' ')
        size++;
    *rest = slice_from(text, size);
    return slice_of(text.data, size);
}

static bool parse_extent(const struct vmdk *v, struct slice line, struct extent *ret)
{
    *ret = (struct extent){0};
    if (!slice_u64(next_word(&line), &ret->sectors))
        return false;
    ret->type = next_word(&line);
    slice_cut(&line, '"');
    ret->name = dictionary_decode(&v->descriptor, slice_cut(&line, '"'));
    line = slice_trim(slice_cut(&line, '#'));
    if (line.size && !slice_u64(next_word(&line), &ret->offset))
        return false;
    return ret->sectors <= (VM_BYTES_MAX - v->disk->found_size) / VMDK_SECTOR &&
           ret->offset <= VM_BYTES_MAX / VMDK_SECTOR;
}

static const char *without_dot(const char *path)
{
    return strncmp(path, "./", 2) == 0 ? path + 2 : path;
}

/* Only beside the descriptor: on ESXi, the disks of one machine on two datastores have the same names. */
static struct bundle_file *find_extent(struct vmdk *v, const char *name)
{
    struct bundle *b = v->bundle;
    const char *own = without_dot(v->disk->name), *slash = strrchr(own, '/');
    const char *path = vm_text(&b->vm, "%.*s%s", slash ? (int)(slash + 1 - own) : 0, own, name);
    struct bundle_file *found = NULL;
    size_t count = bundle_find(b, BY_PATH, path, &found) ?: bundle_find(b, BY_PATH_IN_ANY_CASE, path, &found);

    if (count == 1 && !found->taken)
        return found;
    v->disk->problem = vm_text(&b->vm, "its extent %s %s", path,
                               count ? "fits several files or disks" : "is not among the files");
    return NULL;
}

static struct bundle_file *range_of(struct vmdk *v, struct bundle_file *file, uint64_t sector, uint64_t count)
{
    struct bundle_file *range = arena_new(v->bundle->vm.arena, struct bundle_file);

    if (!range) {
        vm_fail(&v->bundle->vm, "There is no memory for the description.");
        return file;
    }
    *range = *file;
    range->bytes.offset += sector * VMDK_SECTOR;
    range->bytes.size = count * VMDK_SECTOR;
    v->disk->upload_size += range->bytes.size;
    v->disk->rearranged |= range->bytes.size != file->bytes.size;
    return range;
}

/* False: the start is not read. */
WAITS static bool read_start(struct vmdk *v, const struct bundle_file *file, uint8_t *out, size_t size)
{
    struct error err = {0};
    int rc = image_file_read(&file->bytes, 0, out, size, &err);

    if (rc)
        *(rc == -EAGAIN ? &v->missing : &v->bundle->vm.failure) = err;
    else
        v->disk->head_hash = XXH64(out, size, v->disk->head_hash);
    return rc == 0;
}

WAITS static void add_flat(struct vmdk *v, const struct extent *e, struct bundle_file *file)
{
    struct bundle_disk *d = v->disk;
    uint8_t start[VMDK_SECTOR];

    if (e->offset + e->sectors > file->bytes.size / VMDK_SECTOR) {
        d->problem = vm_text(&v->bundle->vm, "its extent %s is shorter than the descriptor says", file->name);
        return;
    }
    if (v->bundle->extent_count <= READ_SECTORS_MAX && e->sectors)
        read_start(v, file, start, sizeof start);
    d->parts[d->part_count++] = range_of(v, file, e->offset, e->sectors);
}

WAITS static void add_sparse(struct vmdk *v, const struct extent *e, struct bundle_file *file)
{
    struct bundle_disk *d = v->disk;
    uint64_t sectors = file->bytes.size / VMDK_SECTOR;
    uint8_t start[VMDK_SECTOR];
    size_t size = v->bundle->extent_count <= READ_SECTORS_MAX ? VMDK_SECTOR : VMDK_HEADER_BYTES;
    struct vmdk_extent header = {0};
    bool read = sectors && v->bundle->extent_count <= READ_HEADERS_MAX && read_start(v, file, start, size);

    if (sectors == 0 || (read && (!vmdk_extent_parse(slice_of(start, size), sectors, &header) ||
                                  header.capacity != e->sectors))) {
        d->problem = vm_text(&v->bundle->vm,
                             "its extent %s is damaged, or of an unusual kind; make one file of the disk "
                             "with qemu-img convert",
                             file->name);
        return;
    }
    if (!d->table_sizes)
        d->table_sizes = arena_array(v->bundle->vm.arena, uint64_t, BUNDLE_TABLE_SIZES_MAX);
    if (!d->table_sizes)
        vm_fail(&v->bundle->vm, "There is no memory for the description.");
    else if (d->part_count < BUNDLE_TABLE_SIZES_MAX)
        d->table_sizes[d->part_count] = header.metadata * VMDK_SECTOR;
    d->parts[d->part_count++] = range_of(v, file, 0, sectors);
    d->rearranged = true;
    v->sparse_count++;
}

WAITS static void add_extent(struct vmdk *v, struct slice line)
{
    struct bundle_disk *d = v->disk;
    struct vm *vm = &v->bundle->vm;
    struct extent e;

    if (!parse_extent(v, line, &e)) {
        d->problem = vm_text(vm, "the descriptor %s has an invalid extent", d->name);
        return;
    }
    bool sparse = slice_is_nocase(e.type, "SPARSE");
    if (!sparse && !slice_is_nocase(e.type, "FLAT") && !slice_is_nocase(e.type, "VMFS"))
        d->problem = vm_text(vm, "extents of the type %.*s are not supported; clone the disk in VMware",
                             SLICE_ARG(e.type));
    else if (strpbrk(without_dot(e.name), "/\\"))
        d->problem = vm_text(vm,
                             "its extent %s is outside the descriptor's folder; clone the disk in VMware, or "
                             "choose the file with its data",
                             e.name);
    else if (v->sparse_count != (sparse ? d->part_count : 0))
        d->problem = "it has both flat and sparse extents; make one file of it with qemu-img convert";
    struct bundle_file *file = d->problem ? NULL : find_extent(v, without_dot(e.name));
    if (!file)
        return;
    file->taken = true;
    v->bundle->extent_count++;
    d->found_size += e.sectors * VMDK_SECTOR;
    if (sparse)
        add_sparse(v, &e, file);
    else
        add_flat(v, &e, file);
}

/* For vmdk_split_read(). */
static void describe_sparse(struct vmdk *v)
{
    struct bundle_disk *d = v->disk;
    struct text decoding = {.limit = DECODE_PROPERTY_MAX};

    text_lit(&decoding, DECODE_EXTENTS " ");
    text_number(&decoding, d->found_size / VMDK_SECTOR);
    for (size_t first = 0, end = 0; first < d->part_count; first = end) {
        while (end < d->part_count && d->parts[end]->bytes.size == d->parts[first]->bytes.size)
            end++;
        text_lit(&decoding, " ");
        text_number(&decoding, d->parts[first]->bytes.size / VMDK_SECTOR);
        if (end - first == 1)
            continue;
        text_lit(&decoding, "*");
        text_number(&decoding, end - first);
    }
    bundle_set_decoding(v->bundle, d, &decoding);
}

WAITS static void add_extents(struct vmdk *v)
{
    struct bundle_disk *d = v->disk;
    struct vm *vm = &v->bundle->vm;

    d->part_count = d->upload_size = 0;
    d->head_hash = XXH64(v->descriptor.text.data, v->descriptor.text.size, 0);
    for (struct slice rest = v->descriptor.text; rest.size && !d->problem && !vm->failure.code;) {
        struct slice whole = slice_trim(slice_cut(&rest, '\n')), line = whole, access = next_word(&line);

        if (slice_is_nocase(access, "RW") || slice_is_nocase(access, "RDONLY") ||
            slice_is_nocase(access, "NOACCESS"))
            add_extent(v, line);
        else if (whole.size && whole.data[0] != '#' && !memchr(whole.data, '=', whole.size))
            d->problem = vm_text(vm, "the descriptor %s has a line that is no setting or extent", d->name);
    }
    if (!d->problem && d->found_size == 0)
        d->problem = vm_text(vm, "the descriptor %s names no extent", d->name);
    if (v->missing.code && !vm->failure.code)
        vm->failure = v->missing;
    d->format = "raw";
    d->decoding = "identity";
    if (v->sparse_count && !d->problem)
        describe_sparse(v);
}

/* NULL: the disk's own files hold all its data, readably. */
static const char *find_obstacle(struct vmdk *v)
{
    const char *parent = dictionary_take(&v->descriptor, "parentfilenamehint");
    const char *parent_id = dictionary_take(&v->descriptor, "parentcid");

    if (parent[0] || (parent_id[0] && strcasecmp(parent_id, "ffffffff") != 0))
        return vm_text(&v->bundle->vm,
                       "%s is a snapshot or linked clone of %s; delete the snapshots in VMware, or merge "
                       "the chain with qemu-img convert",
                       v->disk->name, parent[0] ? parent : "another disk");
    if (dictionary_take(&v->descriptor, "encryption.keysafe")[0])
        return "it is encrypted; remove the encryption in VMware first";
    return NULL;
}

bool bundle_read_vmdk(struct bundle *b, struct bundle_disk *d, struct slice head)
{
    struct vmdk v = {.bundle = b, .disk = d};
    bool embedded = slice_starts(head, SLICE("KDMV")) && head.size > VMDK_SECTOR;

    if (d->disk->raw || d->part_count > 1)
        return false;
    dictionary_init(&v.descriptor, &b->vm, embedded ? slice_from(head, VMDK_SECTOR) : head);
    bool is_descriptor = !embedded && d->upload_size <= DESCRIPTOR_MAX &&
                         (json_object_get(v.descriptor.values, "createtype") ||
                          json_object_get(v.descriptor.values, "encryption.keysafe"));
    if (is_descriptor) {
        dictionary_done(&v.descriptor);
        dictionary_init(&v.descriptor, &b->vm, bundle_read_start(b, d->parts[0], DESCRIPTOR_MAX));
    }
    if (embedded || is_descriptor)
        d->problem = find_obstacle(&v);
    if (is_descriptor && !d->problem)
        add_extents(&v);
    dictionary_done(&v.descriptor);
    return is_descriptor || d->problem;
}
