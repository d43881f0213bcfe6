/* What a proxy and its file reader say to each other. The reader is this same program in a process of its own
 * (compute/backup/files/file_reader.c), so structs cross as they are. It has libguestfs parse a guest's file systems, and the proxy
 * trusts nothing that it sends.
 *
 * The reader's arguments are the sizes of the disks. Its first message is a reply with the file systems. */
#ifndef COMPUTE_BACKUP_FILES_FILE_READER_H
#define COMPUTE_BACKUP_FILES_FILE_READER_H

#include <stdint.h>

#define FILE_READER_COMMAND "file-reader"

enum {
    FILE_READER_CALLS_FD = 3,  /* The proxy asks, with a file_request. */
    FILE_READER_BLOCKS_FD = 4, /* The reader asks, with a block_request. */

    FILE_DISKS_MAX = 32,
    FILE_SYSTEMS_MAX = 256,
    FILE_SYSTEM_NAME_MAX = 320, /* These three count the NUL. */
    FILE_PATH_MAX = 4096,
    FILE_NAME_MAX = 1024,
    FILE_PAGE_MAX = 1000,             /* Entries of one reply. */
    FILE_DIRECTORY_MAX = 1000 * 1000, /* Entries of one directory. */
    FILE_PIECE_BYTES = 1024 * 1024,   /* Of a file or a disk, in one reply. */
    FILE_REPLY_MAX = 8 * 1024 * 1024
};

enum file_operation {
    FILE_LIST, /* JSON: {"files": [...], "more": BOOL} */
    FILE_SIZE, /* A uint64_t, of a regular file. */
    FILE_READ  /* Up to FILE_PIECE_BYTES. */
};

struct file_request {
    uint32_t operation;
    uint32_t limit; /* FILE_LIST: so many entries behind 'marker'. */
    uint64_t offset;
    char filesystem[FILE_SYSTEM_NAME_MAX], path[FILE_PATH_MAX], marker[FILE_NAME_MAX];
};

struct block_request {
    uint32_t disk, size;
    uint64_t offset;
};

/* Answers both kinds of request, and is followed by 'size' bytes: the result, or the text of an error. */
struct file_reply {
    uint32_t error; /* An errno. ENOSYS: libguestfs is not installed. ENODEV: no such file system. */
    uint32_t size;
};

#endif
