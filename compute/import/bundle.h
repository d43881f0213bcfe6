/* The files of a machine: which one describes it, and where the bytes of each disk are. The bytes are anybody's. */
#ifndef COMPUTE_IMPORT_BUNDLE_H
#define COMPUTE_IMPORT_BUNDLE_H

#include <jansson.h>

#include "compute/image/locate.h"
#include "compute/import/vm.h"

enum { BUNDLE_FILES_MAX = 40000 }; /* The largest volume has 32,768 pieces of 2 GiB. */

/* A split disk of up to so many extents has 'table_sizes' for each. */
enum { BUNDLE_TABLE_SIZES_MAX = 256 };

/* A file of the client's, or a member of an OVA. */
struct bundle_file {
    const char *name;
    struct image_file bytes;
    size_t index; /* Of the client's file that holds the bytes. */
    bool taken;
};

struct bundle_disk {
    struct vm_disk *disk;
    const char *name;           /* Of its file, first chunk or descriptor; NULL: none was found. */
    struct bundle_file **parts; /* Joined, they are the disk's file. */
    size_t part_count;
    uint64_t *table_sizes; /* The bytes before each sparse extent's grains. NULL: it has none. */
    uint64_t upload_size;
    uint64_t found_size;            /* Of the disk in the file; 0: only the upload will tell. */
    uint64_t head_hash;             /* Of the file's first bytes. */
    const char *format;             /* As Glance calls it. */
    const char *decoding;           /* For compute/image/decode.h. */
    const char *problem;            /* NULL: none. */
    const struct bundle_disk *twin; /* An earlier disk from the same file and upload; NULL: none. */
    bool left_out;
    bool rearranged; /* The parts are not stored as whole files, so no digest fits them. */
};

struct bundle {
    struct vm vm;
    struct bundle_file *files; /* With room for OVA_MEMBERS_MAX more. */
    size_t file_count;
    size_t extent_count;     /* Of all VMDKs so far. */
    json_t *names, *digests; /* Indexes of the files and of the manifest, while they are read. */
    struct slice description, manifest;
    struct bundle_disk disks[VM_DISKS_MAX]; /* As the machine's. */
    struct slice variables; /* The server's first UEFI variables, as OVMF's file. Empty: it gets new ones. */
    const char *variables_name, *variables_problem; /* Of the machine's file; NULL: none. */
    bool takes_variables;       /* The description has UEFI, and a slot for such a file. */
    bool described_secure_boot; /* Before the variables have decided. */
};

/* The caller has set the arena and the client's files. 'chosen' maps slots to file names or "none", and may be NULL.
 * Returns the code of the machine's failure, which may be that of a file's read(). */
WAITS int bundle_read(struct bundle *bundle, const json_t *chosen);

/* --- Between bundle.c and the readers of files. --- */

enum bundle_key { BY_PATH, BY_PATH_IN_ANY_CASE, BY_NAME /* The last part of the path. */ };
/* Returns 0, 1 with the file, or 2 for several. A leading "./" does not count. */
size_t bundle_find(struct bundle *bundle, enum bundle_key by, const char *text,
                   struct bundle_file **ret_file);
/* Empty after a failure. */
WAITS struct slice bundle_read_start(struct bundle *bundle, const struct bundle_file *file, size_t limit);
/* Sets the disk's 'decoding', or its problem if the text is too long. Frees the text. */
void bundle_set_decoding(struct bundle *bundle, struct bundle_disk *disk, struct text *decoding);
/* 'head' begins the disk's only part. True: the extents that it names are now the parts, or the disk has a problem. */
WAITS bool bundle_read_vmdk(struct bundle *bundle, struct bundle_disk *disk, struct slice head);
/* Sets 'variables', and by them whether Secure Boot is on. False: the file has none that can be read. */
WAITS bool bundle_read_variables(struct bundle *bundle, const struct bundle_file *file);

#endif
