/* A VMDK whose descriptor names the files with its data: flat or sparse extents, one or many. */
#include <inttypes.h>
#include <xxhash.h>

#include "compute/image/decode.h"
#include "compute/image/vmdk_join.h"
#include "compute/import/bundle.h"
#include "compute/import/dictionary.h"
#include "proxy/rest/rest.h"

enum { DESCRIPTOR_MAX = 64 * 1024 };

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
    struct bundle_file *grains[BUNDLE_FILES_MAX]; /* Of each sparse extent. They are uploaded last. */
    size_t sparse_count;
    const char *file_sizes; /* For vmdk_join(). */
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
    size_t count = 0;

    for (int any_case = 0; any_case < 2 && count == 0; any_case++) {
        for (struct bundle_file *f = b->files; f < b->files + b->file_count; f++) {
            if ((any_case ? strcasecmp : strcmp)(without_dot(f->name), path) != 0)
                continue;
            found = f;
            count++;
        }
    }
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

WAITS static void add_file(struct vmdk *v, const struct extent *e, struct bundle_file *file, bool sparse)
{
    struct bundle_disk *d = v->disk;
    struct vm *vm = &v->bundle->vm;
    struct slice head = bundle_read_start(v->bundle, file, VMDK_SECTOR);
    uint64_t sectors = file->bytes.size / VMDK_SECTOR;
    struct vmdk_extent header;

    file->taken = true;
    d->head_hash = XXH64(head.data, head.size, d->head_hash);
    if (!sparse && e->offset + e->sectors > sectors) {
        d->problem = vm_text(vm, "its extent %s is shorter than the descriptor says", file->name);
    } else if (!sparse) {
        d->parts[d->part_count++] = range_of(v, file, e->offset, e->sectors);
    } else if (!vmdk_extent_parse(head, sectors, &header) || header.capacity != e->sectors ||
               d->found_size / VMDK_SECTOR % VMDK_GRAIN_SECTORS ||
               d->found_size / VMDK_SECTOR + e->sectors > VMDK_JOIN_SECTORS_MAX) {
        d->problem = vm_text(vm,
                             "its extent %s is damaged, or of an unusual kind; make one file of the disk "
                             "with qemu-img convert",
                             file->name);
    } else {
        d->parts[d->part_count++] = range_of(v, file, 0, header.metadata);
        v->grains[v->sparse_count++] = range_of(v, file, header.metadata, sectors - header.metadata);
        v->file_sizes = vm_text(vm, "%s %" PRIu64, v->file_sizes, sectors);
    }
    d->found_size += e->sectors * VMDK_SECTOR;
}

WAITS static void add_extent(struct vmdk *v, struct slice line)
{
    struct bundle_disk *d = v->disk;
    struct vm *vm = &v->bundle->vm;
    struct extent e;

    if (!parse_extent(v, line, &e) || d->part_count == BUNDLE_FILES_MAX) {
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
    if (file)
        add_file(v, &e, file, sparse);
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
    for (size_t i = 0; i < v->sparse_count; i++)
        d->parts[d->part_count++] = v->grains[i];
    d->format = "raw";
    d->decoding = "identity";
    if (v->sparse_count == 0)
        return;
    d->format = "vmdk";
    d->decoding = vm_text(vm, DECODE_EXTENTS " %" PRIu64 "%s", d->found_size / VMDK_SECTOR, v->file_sizes);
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
    struct vmdk v = {.bundle = b, .disk = d, .file_sizes = ""};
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
