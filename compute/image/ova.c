/* compute/image/ova.c - the disk of an OVA: a tar archive with an OVF descriptor (DMTF DSP0243).
 *
 * Nothing is extracted. Names in the descriptor are only compared with those of the archive's members. */
#include <archive.h>
#include <archive_entry.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/element.h"
#include "base/hex.h"
#include "compute/image/locate.h"

enum {
    NAME_BYTES = 512,
    DESCRIPTOR_MAX = 4 * 1024 * 1024,
    READ_BYTES = 16 * 1024,
    PARSED_BYTES_MAX = 16 * DESCRIPTOR_MAX, /* More than any descriptor of that size needs. */
    HEADER_BYTES = 2048
};

struct ova {
    const struct image_file *file;
    struct error *err;
    int read_rc;
    uint64_t position;
    uint8_t buffer[HEADER_BYTES];

    struct member {
        char name[NAME_BYTES];
        uint64_t offset, size;
        bool sparse;
    } members[OVA_MEMBERS_MAX];
    uint32_t member_count;

    /* Of the descriptor. */
    struct reference {
        char id[NAME_BYTES], href[NAME_BYTES];
        bool chunked;
    } references[OVA_MEMBERS_MAX];
    uint32_t reference_count, disk_count;
    char disk_id[NAME_BYTES];
    bool has_parent, uefi;
};

/* --- The archive. --- */

WAITS static la_ssize_t on_read(struct archive *archive, void *ctx, const void **ret_data)
{
    struct ova *ova = ctx;
    uint64_t left = ova->file->size - ova->position;
    size_t size = left < HEADER_BYTES ? (size_t)left : HEADER_BYTES;

    (void)archive;
    if (ova->read_rc == 0)
        ova->read_rc = image_file_read(ova->file, ova->position, ova->buffer, size, ova->err);
    if (ova->read_rc)
        return -1;
    ova->position += size;
    *ret_data = ova->buffer;
    return (la_ssize_t)size;
}

static la_int64_t on_skip(struct archive *archive, void *ctx, la_int64_t wanted)
{
    struct ova *ova = ctx;
    uint64_t left = ova->file->size - ova->position;
    uint64_t size = (uint64_t)wanted < left ? (uint64_t)wanted : left;

    (void)archive;
    ova->position += size;
    return (la_int64_t)size;
}

WAITS static int list_members(struct ova *ova, struct archive *archive)
{
    struct archive_entry *entry;
    int status = archive_read_support_format_tar(archive);

    if (status == ARCHIVE_OK)
        status = archive_read_open2(archive, ova, NULL, on_read, on_skip, NULL);
    for (uint32_t seen = 0; status == ARCHIVE_OK || status == ARCHIVE_WARN; seen++) {
        status = archive_read_next_header(archive, &entry);
        if (status != ARCHIVE_OK && status != ARCHIVE_WARN)
            break;
        if (seen == OVA_MEMBERS_MAX)
            return error_set(ova->err, -ENOTSUP, "the OVA has more than %d files", OVA_MEMBERS_MAX);
        if (archive_entry_filetype(entry) != AE_IFREG || !archive_entry_pathname(entry))
            continue;
        struct member *member = &ova->members[ova->member_count++];
        snprintf(member->name, sizeof member->name, "%s", basename(archive_entry_pathname(entry)));
        member->offset = (uint64_t)archive_filter_bytes(archive, 0);
        member->size = (uint64_t)archive_entry_size(entry);
        member->sparse = archive_entry_sparse_count(entry) > 0;
    }
    if (ova->read_rc)
        return ova->read_rc;
    return status == ARCHIVE_EOF ? 0 : error_set(ova->err, -E_SYNTAX, "the OVA is truncated or damaged");
}

static int file_of(const struct ova *ova, const struct member *member, struct image_file *ret)
{
    if (member->sparse)
        return error_set(ova->err, -ENOTSUP, "the OVA was made with tar --sparse; make it again without");
    if (member->offset > ova->file->size || member->size > ova->file->size - member->offset)
        return error_set(ova->err, -E_SYNTAX, "the OVA is truncated or damaged");
    *ret = *ova->file;
    ret->offset += member->offset;
    ret->size = member->size;
    return 0;
}

int ova_list(const struct image_file *file,
             void (*each)(void *ctx, const char *name, const struct image_file *member), void *ctx,
             struct error *err)
{
    struct ova *ova = calloc(1, sizeof *ova);
    struct archive *archive = ova ? archive_read_new() : NULL;
    struct image_file member;

    if (!archive) {
        free(ova);
        return error_set(err, -ENOMEM, "no memory");
    }
    ova->file = file;
    ova->err = err;
    int rc = list_members(ova, archive);
    for (uint32_t i = 0; rc == 0 && i < ova->member_count; i++) {
        rc = file_of(ova, &ova->members[i], &member);
        if (rc == 0)
            each(ctx, ova->members[i].name, &member);
    }
    archive_read_free(archive);
    free(ova);
    return rc;
}

/* --- The descriptor. --- */

static void read_element(struct ova *ova, const struct element *e)
{
    const char *name = e->name;

    if (strcmp(name, "File") == 0 && ova->reference_count < OVA_MEMBERS_MAX) {
        struct reference *reference = &ova->references[ova->reference_count++];

        snprintf(reference->id, sizeof reference->id, "%s", element_attribute(e, "id"));
        snprintf(reference->href, sizeof reference->href, "%s", basename(element_attribute(e, "href")));
        reference->chunked = element_attribute(e, "chunkSize")[0] != '\0';
    } else if (strcmp(name, "Disk") == 0 && element_attribute(e, "fileRef")[0]) {
        ova->disk_count++;
        snprintf(ova->disk_id, sizeof ova->disk_id, "%s", element_attribute(e, "fileRef"));
        ova->has_parent |= element_attribute(e, "parentRef")[0] != '\0';
    } else if (strcmp(name, "Config") == 0 && strcmp(element_attribute(e, "key"), "firmware") == 0) {
        ova->uefi = strcasecmp(element_attribute(e, "value"), "efi") == 0; /* VMware's. */
    } else if (strcmp(name, "Firmware") == 0) {
        ova->uefi = strncasecmp(element_attribute(e, "type"), "efi", 3) == 0; /* VirtualBox's. */
    }
}

static const struct member *find_descriptor(const struct ova *ova)
{
    for (const struct member *m = ova->members; m < ova->members + ova->member_count; m++) {
        size_t size = strlen(m->name);

        /* macOS's tar adds a file "._NAME" for each. */
        if (size >= 4 && strcasecmp(m->name + size - 4, ".ovf") == 0 && strncmp(m->name, "._", 2) != 0)
            return m;
    }
    return NULL;
}

WAITS static int read_descriptor(struct ova *ova, struct arena *arena)
{
    const struct member *member = find_descriptor(ova);
    struct image_file file = {0};

    if (!member || member->size == 0 || member->size > DESCRIPTOR_MAX)
        return error_set(ova->err, -E_SYNTAX, "the archive has no .ovf descriptor of up to %d MiB",
                         DESCRIPTOR_MAX >> 20);
    int rc = file_of(ova, member, &file);
    if (rc)
        return rc;
    uint8_t *text = arena_alloc(arena, file.size);
    if (!text)
        return -ENOMEM;
    for (uint64_t at = 0; rc == 0 && at < file.size; at += READ_BYTES)
        rc = image_file_read(&file, at, text + at, file.size - at < READ_BYTES ? file.size - at : READ_BYTES,
                             ova->err);
    if (rc)
        return rc;

    struct element *root = NULL;
    struct error why = {0};
    rc = element_parse(arena, slice_of(text, file.size), &root, &why);
    if (rc)
        return error_set(ova->err, rc, "the OVA's descriptor %s", why.text);
    for (const struct element *e = root; e; e = element_following(e))
        read_element(ova, e);
    return 0;
}

bool ova_names_member(const char *href, const char *name)
{
    if (strcmp(href, name) == 0)
        return true;
    for (; *href && *name; name++) {
        uint8_t byte = (uint8_t)*href;

        href += *href == '%' && href[1] && hex_decode(&byte, 1, slice_of(href + 1, 2)) ? 3 : 1;
        if (byte != (uint8_t)*name)
            return false;
    }
    return !*href && !*name;
}

static int find_disk(const struct ova *ova, struct image_file *ret)
{
    const struct reference *reference = ova->references, *end = reference + ova->reference_count;

    if (ova->disk_count == 0)
        return error_set(ova->err, -E_SYNTAX, "the OVA has no disk");
    if (ova->disk_count > 1)
        return error_set(ova->err, -ENOTSUP,
                         "the OVA has %u disks and an image holds one; use 'ringstack import'",
                         ova->disk_count);
    if (ova->has_parent)
        return error_set(ova->err, -E_FORBIDDEN,
                         "the OVA's disk needs a parent; export it without snapshots");
    while (reference < end && strcmp(reference->id, ova->disk_id) != 0)
        reference++;
    if (reference < end && reference->chunked)
        return error_set(ova->err, -ENOTSUP, "the OVA's disk is split into chunks; use 'ringstack import'");
    for (const struct member *m = ova->members; reference < end && m < ova->members + ova->member_count; m++)
        if (ova_names_member(reference->href, m->name))
            return file_of(ova, m, ret);
    return error_set(ova->err, -E_SYNTAX, "the OVA lacks the disk that its descriptor names");
}

int ova_find_disk(const struct image_file *file, struct image_file *ret_disk_file, bool *ret_uefi,
                  struct error *err)
{
    struct ova *ova = calloc(1, sizeof *ova);
    struct archive *archive = archive_read_new();
    struct arena arena;
    int rc = -ENOMEM;

    arena_init(&arena, PARSED_BYTES_MAX);
    if (ova && archive) {
        ova->file = file;
        ova->err = err;
        rc = list_members(ova, archive);
        if (rc == 0)
            rc = read_descriptor(ova, &arena);
        if (rc == 0)
            rc = find_disk(ova, ret_disk_file);
        *ret_uefi = ova->uefi;
    }
    arena_done(&arena);
    archive_read_free(archive);
    free(ova);
    return rc;
}
