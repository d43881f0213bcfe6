/* The process that reads files in a recovery point for a proxy (compute/backup/files/file_reader.h). Everything blocks.
 *
 *   file_reader.c           The supervisor, and the confinement of its worker
 *   file_reader_disks.c     The worker's NBD servers, which ask the proxy for blocks
 *   file_reader_guestfs.c   The worker's calls of libguestfs */
#ifndef COMPUTE_BACKUP_FILES_FILE_READER_PROCESS_H
#define COMPUTE_BACKUP_FILES_FILE_READER_PROCESS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/stream.h"
#include "compute/backup/files/file_reader.h"

int file_reader_main(int argc, char **argv);

/* False: the other side has ended. */
bool file_reader_reply(int error, const void *body, size_t size);
bool file_reader_refuse(int error, const char *text);

/* Serves a disk at a new unix socket, on a thread of its own. False: errno says why not. */
bool file_reader_export(uint32_t disk, uint64_t size, const char *path);

bool file_reader_load(void); /* False: libguestfs is not installed. */
/* Boots the virtual machine with the disks, and answers the proxy until that ends. */
void file_reader_serve(const char *directory, const uint64_t *sizes, uint32_t count);

#endif
