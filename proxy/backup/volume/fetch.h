/* proxy/backup/volume/fetch.h - from entries of an index to verified bytes of the disk. Only for this folder. */
#ifndef PROXY_BACKUP_VOLUME_FETCH_H
#define PROXY_BACKUP_VOLUME_FETCH_H

#include "proxy/backup/volume/private.h"
#include "proxy/backup/target/transfer.h"

struct fetch {
    const struct backups *b;
    const struct backup_place *place;
    const struct manifest *manifest;
    const struct disk_key *key; /* Not NULL: chunks hold the disk's ciphertext, which is to be decrypted. */
    struct backup_sink sink;    /* Without 'write', the bytes are only checked. */
};

/* Starts the steps that read these chunks of the part. They borrow 'fetch' and 'entry' until transfer_finish(). */
WAITS int fetch_start(const struct fetch *fetch, struct transfer *transfer, uint32_t part,
                      const struct chunk_entry *entry, uint32_t count, struct error *err);

#endif
