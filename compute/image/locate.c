/* compute/image/locate.c - see locate.h. */
#include "compute/image/locate.h"

#include <stdlib.h>

#include "base/bytes.h"

enum {
    SECTOR = 512,
    VHD_FIXED = 2,
    VHD_TYPE_AT = 60,
    VHD_SIZE_AT = 48,
    QCOW2_DIRTY_AT = 79,
    TAR_NAME_BYTES = 100
};

int image_file_read(const struct image_file *file, uint64_t offset, uint8_t *out, size_t size,
                    struct error *err)
{
    if (offset > file->size || size > file->size - offset)
        return error_set(err, -E_SYNTAX, "the file is truncated");
    return size ? file->read(file->ctx, file->offset + offset, out, size, err) : 0;
}

static bool has_at(struct slice head, size_t offset, struct slice mark)
{
    return head.size >= offset + mark.size && memcmp(head.data + offset, mark.data, mark.size) == 0;
}

const char *image_format_by_mark(struct slice head)
{
    if (has_at(head, 0, SLICE("QFI\xfb")))
        return "qcow2";
    if (has_at(head, 0, SLICE("KDMV")) || has_at(head, 0, SLICE("# Disk DescriptorFile")))
        return "vmdk";
    if (has_at(head, 0, SLICE("vhdxfile")))
        return "vhdx";
    if (has_at(head, 0, SLICE("conectix")))
        return "vhd";
    return has_at(head, 64, SLICE("\x7f\x10\xda\xbe")) ? "vdi" : NULL;
}

bool image_is_tar(struct slice head)
{
    return has_at(head, 257, SLICE("ustar"));
}

const char *image_foreign_format(struct slice head)
{
    const struct {
        struct slice mark;
        const char *name;
    } formats[] = {
        {SLICE("\x1f\x8b\x08"), "gzip"},
        {SLICE("\3757zXZ"), "xz"},
        {SLICE("\x28\xb5\x2f\xfd"), "zstd"},
        {SLICE("\x50\x2a\x4d\x18"), "zstd"}, /* Of pzstd. */
        {SLICE("BZh"), "bzip2"},
        {SLICE("PK\3\4"), "zip"},
        {SLICE("PK\7\x08"), "zip"}, /* The first of several parts. */
        {SLICE("\x04\x22\x4d\x18"), "lz4"},
        {SLICE("\x02\x21\x4c\x18"), "lz4"},
        {SLICE("\x5d\0\0"), "lzma"},
        {SLICE("LZIP"), "lzip"},
        {SLICE("\x89LZO"), "lzop"},
        {SLICE("\x1f\x9d\x90"), "compress"},
        {SLICE("7z\xbc\xaf"), "7z"},
        {SLICE("Rar!\x1a\x07"), "rar"},
        {SLICE("VMA\0"), "Proxmox VMA"},
        {SLICE("QED\0"), "QED"},
        {SLICE("WithoutFreeSpace"), "Parallels"},
        {SLICE("WithouFreSpacExt"), "Parallels"},
        {SLICE("COWD"), "ESXi snapshot"},
        {SLICE("\xbe\xba\xfe\xca\0\0\0\0"), "ESXi snapshot"},
    };

    for (size_t i = 0; i < sizeof formats / sizeof formats[0]; i++)
        if (slice_starts(head, formats[i].mark))
            return formats[i].name;
    return image_is_tar(head) ? "tar" : NULL;
}

bool image_is_compressed(struct slice head)
{
    return slice_is_one_of(slice_str(image_foreign_format(head) ?: ""),
                           (const char *const[]){"gzip", "xz", "zstd", "bzip2", "zip", NULL});
}

/* A fixed VHD is the disk, followed by a footer. */
WAITS static int inspect_fixed_vhd(const struct image_file *file, struct image_disk *disk, struct error *err)
{
    uint8_t footer[SECTOR] = {0};
    int rc = file->size > SECTOR ? image_file_read(file, file->size - SECTOR, footer, SECTOR, err) : 0;

    if (rc)
        return rc;
    if (memcmp(footer, "conectix", 8) != 0 || get_u32be(footer + VHD_TYPE_AT) != VHD_FIXED)
        return error_set(err, -E_SYNTAX, "this is no vhd image, or the file is truncated");
    disk->length = get_u64be(footer + VHD_SIZE_AT);
    if (disk->length > file->size - SECTOR)
        return error_set(err, -E_SYNTAX, "the file is truncated");
    disk->inside = (struct image_inside){.size = disk->length};
    return 0;
}

/* QEMU's check passes a VDI file that is cut off, and the missing blocks would read as zeros. */
static int check_vdi_length(struct slice header, uint64_t size, struct error *err)
{
    enum { DATA_OFFSET_AT = 344, BLOCK_SIZE_AT = 376, STORED_BLOCKS_AT = 388 };
    uint64_t blocks = get_u32le(header.data + STORED_BLOCKS_AT);
    uint64_t end = get_u32le(header.data + DATA_OFFSET_AT) + blocks * get_u32le(header.data + BLOCK_SIZE_AT);

    return blocks && size < end ? error_set(err, -E_SYNTAX, "the file is truncated") : 0;
}

WAITS static int inspect(const struct image_file *file, struct slice head, const char *format,
                         struct image_disk *disk, struct error *err)
{
    disk->offset = file->offset;
    disk->length = file->size;
    disk->foreign = image_foreign_format(head);
    disk->dirty = strcmp(format, "qcow2") == 0 && head.size > QCOW2_DIRTY_AT &&
                  get_u32be(head.data + 4) == 3 && head.data[QCOW2_DIRTY_AT] & 1;
    if (strcmp(format, "vhdx") == 0)
        return vhdx_inspect(file, &disk->inside, err);
    if (strcmp(format, "vhd") == 0 && !image_format_by_mark(head))
        return inspect_fixed_vhd(file, disk, err);
    int rc = image_inspect(head, file->size, format, &disk->inside, err);
    if (rc == 0 && strcmp(format, "vdi") == 0)
        return check_vdi_length(head, file->size, err);
    return rc;
}

WAITS static int read_head(const struct image_file *file, uint8_t *buffer, struct slice *ret_head,
                           struct error *err)
{
    *ret_head = slice_of(buffer, file->size < INSPECT_BYTES ? file->size : INSPECT_BYTES);
    return image_file_read(file, 0, buffer, ret_head->size, err);
}

WAITS static int locate_in_ova(const struct image_file *archive, uint8_t *buffer, const char *disk_format,
                               struct image_disk *disk, struct error *err)
{
    struct image_file file;
    struct slice head;
    int rc = ova_find_disk(archive, &file, &disk->uefi, err);

    if (rc == 0)
        rc = read_head(&file, buffer, &head, err);
    if (rc)
        return rc;
    if (image_is_compressed(head))
        return error_set(err, -ENOTSUP, "the OVA's disk is compressed; use 'ringstack import'");
    const char *format = image_format_by_mark(head);
    return inspect(&file, head, format ? format : disk_format, disk, err);
}

/* What is not what it was declared as would give volumes that hold the file instead of its disk. */
static int check_declared(struct slice head, const char *disk_format, const char *container_format,
                          struct error *err)
{
    const char *marked = image_format_by_mark(head);
    bool packed = strcmp(container_format, "compressed") == 0 || strcmp(container_format, "ova") == 0;
    bool opaque =
        slice_is_one_of(slice_str(disk_format), (const char *const[]){"raw", "aki", "ari", "ami", NULL});

    if (marked && strcmp(marked, disk_format) != 0)
        return error_set(err, -E_SYNTAX, "the file is a %s image, not %s; set disk_format to %s", marked,
                         disk_format, marked);
    if (image_is_tar(head) && (!opaque || memmem(head.data, TAR_NAME_BYTES, ".ovf", 5)))
        return error_set(err, -E_SYNTAX,
                         "the file is a tar archive; for an OVA, set container_format to ova");
    if (image_is_compressed(head) && (packed || !opaque))
        return error_set(err, -ENOTSUP, "the file is compressed with %s; decompress it first",
                         image_foreign_format(head));
    if (image_foreign_format(head) && !opaque)
        return error_set(err, -E_SYNTAX, "the file's format is %s, not %s; unpack or convert it first",
                         image_foreign_format(head), disk_format);
    return 0;
}

int image_locate(const struct image_file *file, const char *disk_format, const char *container_format,
                 struct image_disk *ret_disk, struct error *err)
{
    uint8_t *buffer = malloc(INSPECT_BYTES);
    struct image_disk disk = {0};
    struct slice head;

    if (!buffer)
        return error_set(err, -ENOMEM, "no memory");
    int rc = read_head(file, buffer, &head, err);
    if (rc == 0 && image_is_tar(head) && strcmp(container_format, "ova") == 0)
        rc = locate_in_ova(file, buffer, disk_format, &disk, err);
    else if (rc == 0 && (rc = check_declared(head, disk_format, container_format, err)) == 0)
        rc = inspect(file, head, disk_format, &disk, err);
    free(buffer);
    if (rc == 0)
        *ret_disk = disk;
    return rc;
}
