/* See bundle.h. A path in a description is only ever compared with the names of the files that the user gave. */
#include "compute/import/bundle.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <xxhash.h>

#include "base/hex.h"
#include "base/words.h"
#include "compute/image/decode.h"
#include "proxy/rest/rest.h"

enum {
    SECTOR = 512,
    HEAD_BYTES = 11 * 1024 /* With a VMDK's descriptor. */,
    MANIFEST_MAX = 1024 * 1024,
    SINGLE_DIGESTS_MAX = 256, /* More parts share their digests, to fit the property of an image. */
    KEY_MAX = REST_PATH_MAX + 2,
    NAMED_FILES_MAX = 20
};

static const char *last_part(const char *path)
{
    const char *name = path + strlen(path);

    while (name > path && name[-1] != '/' && name[-1] != '\\')
        name--;
    return name;
}

static bool ends_with(const char *name, const char *end)
{
    return strlen(name) >= strlen(end) && strcasecmp(name + strlen(name) - strlen(end), end) == 0;
}

/* Without the ending that a copy or a conversion changes. */
static struct slice stem_of(const char *name)
{
    static const char *const endings[] = {".gz", ".raw", ".img", ".qcow2", ".vmdk", ".vdi", ".vhdx", ".vhd"};
    struct slice stem = slice_str(name);

    for (size_t i = 0; i < REST_COUNT(endings); i++) {
        size_t size = strlen(endings[i]);

        if (stem.size > size && slice_is_nocase(slice_from(stem, stem.size - size), endings[i]))
            stem.size -= size;
    }
    return stem;
}

struct slice bundle_read_start(struct bundle *b, const struct bundle_file *file, size_t limit)
{
    size_t size = file->bytes.size < limit ? (size_t)file->bytes.size : limit;
    uint8_t *bytes = arena_alloc(b->vm.arena, size + 1);

    if (!bytes)
        vm_fail(&b->vm, "There is no memory for the description.");
    if (!bytes || b->vm.failure.code || image_file_read(&file->bytes, 0, bytes, size, &b->vm.failure))
        return SLICE_NONE;
    return slice_of(bytes, size);
}

void bundle_set_decoding(struct bundle *b, struct bundle_disk *d, struct text *decoding)
{
    d->decoding = arena_str(b->vm.arena, text_slice(decoding));
    if (!d->decoding)
        vm_fail(&b->vm, "There is no memory for the description.");
    if (decoding->failed)
        d->problem = "it has too many pieces of different sizes; make one file of it with qemu-img convert";
    text_done(decoding);
}

/* --- Finding a file among thousands. --- */

static const char *make_key(enum bundle_key by, const char *text, char key[KEY_MAX])
{
    if (by == BY_NAME)
        text = last_part(text);
    else if (text[0] == '.' && text[1] == '/')
        text += 2;
    snprintf(key, KEY_MAX, "%d%s", (int)by, text);
    return by == BY_PATH_IN_ANY_CASE ? text_lower(key) : key;
}

/* A key leads to the place of its file, or to null for several. */
static void index_files(struct bundle *b)
{
    char key[KEY_MAX];

    for (size_t i = 0; i < b->file_count; i++) {
        for (enum bundle_key by = BY_PATH; by <= BY_NAME; by++) {
            bool known = json_object_get(b->names, make_key(by, b->files[i].name, key));

            if (json_object_set_new_nocheck(b->names, key, known ? json_null() : json_integer((json_int_t)i)))
                vm_fail(&b->vm, "There is no memory for the files.");
        }
    }
}

size_t bundle_find(struct bundle *b, enum bundle_key by, const char *text, struct bundle_file **ret_file)
{
    char key[KEY_MAX];
    const json_t *place = json_object_get(b->names, make_key(by, text, key));

    if (!json_is_integer(place))
        return place ? 2 : 0;
    *ret_file = &b->files[json_integer_value(place)];
    return 1;
}

/* --- The manifest. --- */

#define BAD_LINE                                                                                             \
    "/" /* The key that marks a manifest which was read only up to a bad line. No name has a slash. */

/* The first line for a name counts. */
static void index_line(struct bundle *b, struct slice name, const char *kind, const char *hex)
{
    if (!json_object_getn(b->digests, (const char *)name.data, name.size) &&
        json_object_setn_new_nocheck(
            b->digests, (const char *)name.data, name.size,
            json_pack("[o, o]", json_string_nocheck(kind), json_string_nocheck(hex))))
        vm_fail(&b->vm, "There is no memory for the manifest.");
}

/* In place. */
static struct slice unescape(char *href)
{
    size_t size = 0;

    for (const char *c = href; *c; size++) {
        uint8_t byte = (uint8_t)*c;

        c += *c == '%' && c[1] && hex_decode(&byte, 1, slice_of(c + 1, 2)) ? 3 : 1;
        href[size] = (char)byte;
    }
    return slice_of(href, size);
}

/* Of lines "SHA256(NAME)= HEX". Some writers escape a name as a URL. */
static void index_manifest(struct bundle *b)
{
    struct slice rest = b->manifest;
    char line[1024];

    if (slice_starts(rest, SLICE("\xef\xbb\xbf")))
        rest = slice_from(rest, 3);
    while (rest.size) {
        struct slice text = slice_trim(slice_cut(&rest, '\n'));

        if (text.size == 0)
            continue;
        snprintf(line, sizeof line, "%.*s", SLICE_ARG(text));
        char *open = strchr(line, '('), *close = open ? strrchr(open, ')') : NULL;
        if (!close) {
            index_line(b, SLICE(BAD_LINE), "", "");
            return;
        }
        *open = *close = '\0';
        char *name = open + 1 + (last_part(open + 1) - (open + 1));
        const char *hex = close + 1 + strspn(close + 1, " \t=");
        index_line(b, slice_str(name), line, hex);
        index_line(b, unescape(name), line, hex);
    }
}

/* NULL: the manifest has none for the file. */
static const EVP_MD *find_digest(struct bundle *b, const char *name, const char **ret_hex)
{
    const json_t *line = json_object_get(b->digests, last_part(name));
    uint8_t digest[EVP_MAX_MD_SIZE];

    if (!line && json_object_get(b->digests, BAD_LINE))
        vm_fail(&b->vm, "The manifest has a line that is not 'SHA256(FILE)= DIGEST'.");
    if (!line)
        return NULL;
    const EVP_MD *kind = image_digest_named(slice_trim(json_slice(json_array_get(line, 0))));
    *ret_hex = json_string_value(json_array_get(line, 1));
    if (kind && hex_decode(digest, (size_t)EVP_MD_get_size(kind), slice_str(*ret_hex)))
        return kind;
    vm_fail(&b->vm, "The manifest's line for %.100s has no SHA1, SHA256 or SHA512 digest.", name);
    return NULL;
}

/* The one file from 'first' on with this ending, or NULL. macOS's tar adds a file "._NAME" for each. */
static struct bundle_file *find_ending(struct bundle *b, size_t first, const char *ending)
{
    struct bundle_file *found = NULL;

    for (struct bundle_file *f = b->files + first; f < b->files + b->file_count; f++) {
        if (!ends_with(f->name, ending) || strncmp(last_part(f->name), "._", 2) == 0)
            continue;
        if (found)
            vm_fail(&b->vm, "There are several %s files. Import one machine at a time.", ending);
        found = f;
    }
    return found;
}

WAITS static void read_manifest(struct bundle *b, size_t first, const struct bundle_file *description)
{
    struct bundle_file *file = find_ending(b, first, ".mf");
    uint8_t digest[EVP_MAX_MD_SIZE];
    char actual[2 * EVP_MAX_MD_SIZE + 1] = "";
    const char *expected = "";
    unsigned size = 0;

    if (!file)
        return;
    if (file->bytes.size > MANIFEST_MAX)
        vm_fail(&b->vm, "The manifest is larger than %d MiB.", MANIFEST_MAX >> 20);
    file->taken = true;
    b->manifest = bundle_read_start(b, file, MANIFEST_MAX);
    index_manifest(b);
    const EVP_MD *kind = find_digest(b, description->name, &expected);
    if (!kind)
        vm_note(&b->vm, "A checksum of %s: no manifest lists the file.", description->name);
    if (kind && EVP_Digest(b->description.data, b->description.size, digest, &size, kind, NULL))
        hex_encode(actual, digest, size);
    if (strcasecmp(actual, expected) != 0)
        vm_fail(&b->vm,
                "%.100s does not match the manifest. If you edited it, remove its line from the .mf file.",
                description->name);
}

/* --- The description. --- */

struct archive_of {
    struct bundle *bundle;
    size_t index;
};

static void add_member(void *ctx, const char *name, const struct image_file *bytes)
{
    const struct archive_of *of = ctx;
    struct bundle *b = of->bundle;

    b->files[b->file_count++] = (struct bundle_file){vm_text(&b->vm, "%s", name), *bytes, of->index, false};
}

WAITS static void read_description(struct bundle *b)
{
    static const char *const endings[] = {".ova", ".ovf", ".vmx", ".vmtx", ".xml", ".conf"};
    struct bundle_file *file = NULL;
    size_t first = 0;

    for (size_t i = 0; !file && i < REST_COUNT(endings); i++)
        file = find_ending(b, 0, endings[i]);
    file = file ? file : b->files;
    file->taken = true;
    struct slice head = bundle_read_start(b, file, SECTOR);
    if (image_is_compressed(head))
        vm_fail(&b->vm, "%.100s is compressed as a whole. Decompress it first.", file->name);
    if (image_is_tar(head) && !b->vm.failure.code) {
        first = b->file_count;
        ova_list(&file->bytes, add_member, &(struct archive_of){b, file->index}, &b->vm.failure);
        file = find_ending(b, first, ".ovf");
    }
    if (!file || file->bytes.size > VM_DESCRIPTION_MAX || ends_with(file->name, ".vmdk")) {
        vm_fail(&b->vm,
                "The files have no description of up to %d MiB: an .ovf, a .vmx, a libvirt .xml or a Proxmox "
                "VE .conf.",
                VM_DESCRIPTION_MAX >> 20);
        return;
    }
    if (file->bytes.size == 0)
        vm_fail(&b->vm, "%.100s is empty.", file->name);
    file->taken = true;
    b->description = bundle_read_start(b, file, VM_DESCRIPTION_MAX);
    read_manifest(b, first, file);
    if (b->vm.failure.code || vm_read(&b->vm, b->description) || b->vm.name[0])
        return;
    b->vm.name = vm_text(&b->vm, "%.*s", (int)strcspn(last_part(file->name), "."), last_part(file->name));
}

/* --- The disks. --- */

enum likeness { UNLIKE, OTHER_CASE, SAME_STEM, SAME_NAME, SAME_PATH };

static enum likeness likeness_of(const char *path, const char *name)
{
    if (same_text(path, name))
        return SAME_PATH;
    if (ova_names_member(last_part(path), last_part(name)))
        return SAME_NAME;
    struct slice stem = stem_of(last_part(path)), folder = slice_of(name, (size_t)(last_part(name) - name));

    /* On btrfs, Proxmox VE keeps NAME.raw as NAME/disk.raw. */
    for (struct slice rest = folder; rest.size;)
        folder = slice_cut(&rest, '/');
    if (ends_with(name, "/disk.raw") && slice_equal(stem, folder))
        return SAME_NAME;
    if (slice_equal(stem, stem_of(last_part(name))))
        return SAME_STEM;
    return strcasecmp(last_part(path), last_part(name)) == 0 ? OTHER_CASE : UNLIKE;
}

/* An OVF may attach a file twice, and each disk gets a copy. In other formats, both would be one shared disk. */
static bool names_one_file(const struct vm *vm, const char *a, const char *b)
{
    return same_text(vm->format, "ovf") && same_text(a, b);
}

/* Such as the old copy of a disk that was moved, or the base of an overlay. */
static bool may_be_rival(const struct vm *vm, const char *path, const char *name)
{
    for (size_t i = 0; i < vm->rival_count; i++) {
        enum likeness rival = likeness_of(vm->rivals[i], name);

        if (names_one_file(vm, vm->rivals[i], path))
            continue;
        /* Only an absolute path says more than the name. */
        if (rival >= likeness_of(path, name) || (rival == SAME_NAME && path[0] != '/'))
            return true;
    }
    return false;
}

static bool take_part(struct bundle *b, struct bundle_disk *d, const char *path, struct bundle_file *file,
                      bool several)
{
    if (several || file->taken) {
        d->problem =
            vm_text(&b->vm, "the name %s fits several files or disks; choose the file of each", path);
        return false;
    }
    file->taken = true;
    d->parts[d->part_count++] = file;
    d->upload_size += file->bytes.size;
    return true;
}

/* False: no file is like the path. A choice between two is the user's. */
static bool add_part(struct bundle *b, struct bundle_disk *d, const char *path)
{
    struct bundle_file *found = NULL;
    enum likeness best =
        same_text(b->vm.format, "vmx") ? OTHER_CASE : SAME_STEM; /* It may be from Windows. */
    bool several = false;

    for (struct bundle_file *f = b->files; f < b->files + b->file_count; f++) {
        enum likeness likeness = likeness_of(path, f->name);

        if (likeness < best)
            continue;
        several = found && likeness == best;
        found = f;
        best = likeness;
    }
    return found && take_part(b, d, path, found, several);
}

/* The later chunks are named like the first one's file. */
static void add_chunks(struct bundle *b, struct bundle_disk *d, const char *path)
{
    static const char first[] = ".000000000";

    if (!add_part(b, d, vm_text(&b->vm, "%s%s", path, first)))
        return;
    const char *name = d->parts[0]->name, *number = name + strlen(name);
    while (number > name && strncmp(number, first, strlen(first)) != 0)
        number--;
    for (bool more = strstr(name, first); more;) {
        const char *next = vm_text(&b->vm, "%.*s.%09zu%s", (int)(number - name), name, d->part_count,
                                   number + strlen(first));
        struct bundle_file *file = NULL;
        size_t count = bundle_find(b, BY_PATH, next, &file) ?: bundle_find(b, BY_NAME, next, &file);

        more = count && take_part(b, d, next, file, count > 1);
    }
}

static void find_parts(struct bundle *b, struct bundle_disk *d, const char *chosen)
{
    const char *path = chosen[0] ? chosen : d->disk->path;

    if (d->disk->chunked && !chosen[0])
        add_chunks(b, d, path);
    if (d->part_count && d->upload_size < d->disk->file_size)
        d->problem = vm_text(&b->vm, "a chunk of %s is missing or truncated", path);
    if (!d->part_count && !add_part(b, d, path) && !d->problem)
        d->problem = vm_text(&b->vm, "%s is not among the files", path);
    if (d->part_count && !chosen[0] && may_be_rival(&b->vm, path, d->parts[0]->name) && !d->disk->chunked)
        d->problem = vm_text(
            &b->vm, "%s could also be a backing file, or a disk that is not imported; choose the disk's file",
            d->parts[0]->name);
    if (!d->part_count)
        return;
    d->name = d->parts[0]->name;
    if (same_text(b->vm.format, "vmx") && last_part(path) != path && !same_text(path, d->name))
        vm_warn(&b->vm, "The folder of disk %s: %s is taken for %s. Check that it is the same disk.",
                d->disk->slot, d->name, path);
}

/* Refuses now what the image service would refuse after the upload. Returns whether the file is gzipped. */
static bool inspect_disk(struct bundle *b, struct bundle_disk *d, struct slice head)
{
    const char *name = last_part(d->parts[0]->name);
    bool gzipped = slice_starts(head, SLICE("\x1f\x8b\x08"));
    struct image_inside inside = {0};
    struct error err = {0};

    d->head_hash = XXH64(head.data, head.size, 0);
    if (gzipped)
        head = image_gunzip_start(b->vm.arena, head, HEAD_BYTES);
    const char *marked = image_format_by_mark(head), *ending = name + stem_of(name).size;
    bool fixed_vhd = (d->disk->vhd && !strcasestr(ending, ".raw")) || strcasestr(ending, ".vhd");
    bool as_declared = likeness_of(d->disk->path, d->parts[0]->name) >= SAME_NAME || d->part_count > 1;

    d->format = fixed_vhd ? "vhd" : "raw";
    if (marked)
        d->format = marked;
    else if (!gzipped && !fixed_vhd)
        inside.size = d->upload_size;
    if (head.size == 0)
        d->problem = "the file is empty or damaged";
    else if (image_is_compressed(head))
        d->problem = "only gzip is decompressed; decompress the file first";
    else if (image_foreign_format(head) && (gzipped || !strcasestr(ending, ".raw")))
        d->problem =
            "the file is an archive, or of a format that is not supported; unpack or convert it to a "
            ".qcow2 or .raw file";
    else if ((marked || gzipped) && d->disk->raw && as_declared)
        d->problem =
            "the disk is declared raw, but begins like another format; correct the description, or give "
            "a converted file another name with that format's ending";
    else if (!marked && !d->disk->raw &&
             (strcasestr(ending, ".qcow2") || strcasestr(ending, ".vdi") ||
              (strcasestr(ending, ".vmdk") && !strstr(name, "-flat."))))
        d->problem =
            "the file is not of the format that its name says; if it is raw, give it the ending .raw";
    else if (!marked && d->disk->marked && as_declared && !fixed_vhd && !strstr(name, "-flat.") &&
             !strcasestr(ending, ".raw"))
        d->problem = "the file is damaged, or its declared format is not supported; convert it to a .qcow2 "
                     "or .raw file";
    else if (marked && !same_text(marked, "vhdx") &&
             image_inspect(head, d->upload_size, marked, &inside, &err))
        d->problem = vm_text(&b->vm, "%s; make one plain file of it with qemu-img convert", err.text);
    else if (inside.size > VM_BYTES_MAX)
        d->problem = "its header has an impossible size";
    else
        d->found_size = inside.size;
    return gzipped;
}

static bool add_digest(struct bundle *b, struct text *decoding, const char *name, uint64_t size)
{
    const char *hex = "";
    const EVP_MD *kind = find_digest(b, name, &hex);

    if (kind)
        text_add(decoding,
                 slice_str(vm_text(&b->vm, " %" PRIu64 ":%s:%s", size, EVP_MD_get0_name(kind), hex)));
    return kind != NULL;
}

/* Adds one word for the part 'first' and the like ones after it. Returns their number; 0: it is not listed. */
static size_t add_digests(struct bundle *b, const struct bundle_disk *d, size_t first, struct text *decoding)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    char all[2 * EVP_MAX_MD_SIZE + 1];
    const char *hex = "";
    const struct bundle_file *part = d->parts[first];
    const EVP_MD *kind = find_digest(b, part->name, &hex);
    struct text digests = {.limit = (size_t)BUNDLE_FILES_MAX * EVP_MAX_MD_SIZE};
    size_t count = 0;
    unsigned size = 0;

    while (kind && d->part_count > SINGLE_DIGESTS_MAX && first + count < d->part_count && part->bytes.size &&
           d->parts[first + count]->bytes.size == part->bytes.size &&
           find_digest(b, d->parts[first + count]->name, &hex) == kind) {
        hex_decode(digest, strlen(hex) / 2, slice_str(hex));
        text_add(&digests, slice_of(digest, strlen(hex) / 2));
        count++;
    }
    if (count > 1 && (digests.failed || !EVP_Digest(digests.data, digests.size, digest, &size, kind, NULL)))
        vm_fail(&b->vm, "There is no memory for the manifest.");
    text_done(&digests);
    if (count <= 1)
        return add_digest(b, decoding, part->name, part->bytes.size);
    all[0] = '\0';
    hex_encode(all, digest, size);
    text_add(decoding, slice_str(vm_text(&b->vm, " %" PRIu64 "*%zu:%s:%s", part->bytes.size, count,
                                         EVP_MD_get0_name(kind), all)));
    return count;
}

WAITS static void read_disk(struct bundle *b, struct bundle_disk *d, const char *chosen)
{
    struct text decoding = {.limit = DECODE_PROPERTY_MAX};
    size_t listed = 0;

    d->parts = arena_array(b->vm.arena, struct bundle_file *, b->file_count);
    if (!d->parts) {
        vm_fail(&b->vm, "There is no memory for the description.");
        return;
    }
    find_parts(b, d, chosen);
    if (d->problem || !d->part_count)
        return;
    struct slice head = bundle_read_start(b, d->parts[0], HEAD_BYTES);
    bool has_extents = bundle_read_vmdk(b, d, head);
    if (d->problem)
        return;
    if (!has_extents)
        d->decoding = inspect_disk(b, d, head) ? "gzip" : "identity";
    text_add(&decoding, slice_str(d->decoding));
    for (size_t count = 1; count && !d->rearranged && listed < d->part_count; listed += count)
        count = add_digests(b, d, listed, &decoding);
    if (!listed && !has_extents && d->part_count > 1 &&
        add_digest(b, &decoding, d->disk->path, d->upload_size))
        listed = d->part_count;
    if (listed && listed < d->part_count)
        d->problem = "the manifest lists only some of its chunks";
    if (!listed && d->upload_size < d->disk->file_size &&
        likeness_of(d->disk->path, d->parts[0]->name) >= SAME_NAME)
        d->problem = "the file is shorter than the descriptor says";
    if (has_extents && b->manifest.size)
        vm_note(&b->vm, "A checksum of the descriptor %s%s.", d->name, listed ? "" : " and its extents");
    else if (!listed && same_text(b->vm.format, "ovf"))
        vm_note(&b->vm, "A checksum of %s: no manifest lists the file.", d->parts[0]->name);
    bundle_set_decoding(b, d, &decoding);
}

/* False: no earlier disk has the file. */
static bool read_twin(struct bundle *b, struct bundle_disk *d, const json_t *chosen)
{
    struct vm_disk *disk = d->disk;
    const char *file = json_text_of(chosen, disk->slot);

    for (const struct bundle_disk *first = b->disks; first < d; first++) {
        const char *other = json_text_of(chosen, first->disk->slot);

        if (!first->part_count ||
            !names_one_file(&b->vm, file[0] ? file : disk->path, other[0] ? other : first->disk->path))
            continue;
        *d = *first;
        d->disk = disk;
        d->twin = first;
        vm_note(&b->vm, "That disks %s and %s have one file: each gets a volume of its own.",
                first->disk->slot, disk->slot);
        return true;
    }
    return false;
}

/* After the disks: on another storage, one of them may have the name of the variables' file. */
WAITS static void find_variables(struct bundle *b, const char *chosen)
{
    const char *path = chosen[0] ? chosen : b->vm.variables_path;
    struct bundle_file *file = NULL;
    struct bundle_disk found = {.parts = &file};

    if (!path[0] || same_text(chosen, "none"))
        return;
    if (!add_part(b, &found, path)) {
        if (chosen[0])
            b->variables_problem = found.problem ? found.problem : "the file is not among the files";
        return;
    }
    b->variables_name = file->name;
    if (!bundle_read_variables(b, file))
        b->variables_problem = vm_text(
            &b->vm,
            "%s is no raw or plain qcow2 file of OVMF's variables; convert it to a raw file, or leave it out",
            file->name);
}

static void note_other_files(struct bundle *b)
{
    size_t count = 0;

    for (const struct bundle_file *f = b->files; f < b->files + b->file_count; f++)
        if (!f->taken && strncmp(f->name, "._", 2) != 0 && ++count <= NAMED_FILES_MAX)
            vm_note(&b->vm, "The file %s%s.", f->name,
                    ends_with(f->name, ".cert") ? ": the signature is not checked" : "");
    if (count > NAMED_FILES_MAX)
        vm_note(&b->vm, "Further files: %zu.", count - NAMED_FILES_MAX);
}

int bundle_read(struct bundle *b, const json_t *chosen)
{
    struct vm *vm = &b->vm;

    b->names = json_object();
    b->digests = json_object();
    read_description(b);
    if (!vm->failure.code)
        index_files(b);
    for (size_t i = 0; i < vm->disk_count; i++)
        if (same_text(json_text_of(chosen, vm->disks[i].slot), "none"))
            vm_add_rival(vm, vm->disks[i].path);
    for (size_t i = 0; i < vm->disk_count && !vm->failure.code; i++) {
        struct bundle_disk *d = &b->disks[i];
        const char *file = json_text_of(chosen, vm->disks[i].slot);

        *d = (struct bundle_disk){.disk = &vm->disks[i], .left_out = same_text(file, "none")};
        if (d->left_out && i == 0)
            d->problem = "the boot disk cannot be left out";
        else if (d->left_out)
            vm_note(vm, "Disk %s: it is left out.", d->disk->slot);
        else if ((file[0] || d->disk->path[0]) && !read_twin(b, d, chosen))
            read_disk(b, d, file);
    }
    b->described_secure_boot = vm->secure_boot;
    b->takes_variables = vm->uefi && vm->variables_slot;
    if (b->takes_variables && !vm->failure.code)
        find_variables(b, json_text_of(chosen, vm->variables_slot));
    note_other_files(b);
    json_decref(b->names);
    json_decref(b->digests);
    return vm->failure.code;
}
