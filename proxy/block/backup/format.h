/* proxy/block/backup/format.h - bytes of backups (docs/formats/backup.md). Pure.
 *
 * A disk is cut into *parts* of 256 MiB and those into *chunks* of 64 KiB. A part that a backup found changed is one object: the
 * chunks that are new, then an index of all chunks that the part has by now, each with the backup whose object holds it. So the
 * newest index of a part is all that it takes to read it, whatever the length of the chain. The manifest says whose index that is. */
#ifndef PROXY_BLOCK_BACKUP_FORMAT_H
#define PROXY_BLOCK_BACKUP_FORMAT_H

#include "base/arena.h"
#include "base/bytes.h"
#include "base/json.h"
#include "base/uuid.h"

enum {
    BACKUP_CHUNK = 64 * 1024,
    BACKUP_PART_CHUNKS = 4096,
    BACKUP_HASH_BYTES = 20,              /* The first ones of a SHA-256. */
    BACKUP_CHAIN_MAX = 1000,             /* Backups that one needs, itself included. */
    BACKUP_ENTRY_BYTES = 32,
    BACKUP_FOOTER_BYTES = 64,
    BACKUP_PARTS_MAX = 262144,           /* 64 TiB. */
    BACKUP_PART_NONE = UINT16_MAX,       /* Nothing but zeros, in all backups. */
    BACKUP_ABOUT_MAX = 512 * 1024,
    BACKUP_MANIFEST_MAX = 8 * 1024 * 1024
};
#define BACKUP_PART ((uint64_t)BACKUP_CHUNK * BACKUP_PART_CHUNKS)

/* --- The index of a part. A chunk that is not in it is zeros. --- */
struct chunk_entry {
    uint16_t chunk;                      /* In the part. */
    uint16_t backup;                     /* Which one of the chain has its bytes, ... */
    uint32_t offset, size;               /* ... where in that one's object. Less than BACKUP_CHUNK: compressed by zstd. */
    uint8_t  hash[BACKUP_HASH_BYTES];    /* Of its plain bytes; behind the end of the disk they are zeros. */
};
struct part_index {
    uint32_t           number;           /* Of the part. */
    uint8_t            id[UUID_BYTES];   /* Of the backup that the object belongs to. */
    uint64_t           at;               /* Offset in the object, which is what its chunks take. */
    uint32_t           count;
    struct chunk_entry entry[BACKUP_PART_CHUNKS];   /* By chunk. */
};
enum { BACKUP_TAIL_MAX = BACKUP_PART_CHUNKS * BACKUP_ENTRY_BYTES + BACKUP_FOOTER_BYTES };
/* The end of the object; 'out' has BACKUP_TAIL_MAX bytes. Returns how many it used. */
size_t part_index_encode(const struct part_index *index, uint8_t *out);
/* 'tail': the last BACKUP_TAIL_MAX bytes of an object of 'size', or all of it. 'chain': how many backups there are to name. -E_CORRUPT,
 * -E_TOO_NEW. */
int    part_index_decode(struct slice tail, uint64_t size, uint32_t chain, struct part_index *ret_index, struct error *err);

/* --- The manifest: JSON and its checksum. --- */
struct backup_link {
    uint8_t      id[UUID_BYTES];
    struct slice container;              /* Empty: that of the manifest. */
    struct slice prefix;                 /* Of its objects' names. */
};
struct manifest {
    uint64_t            size;            /* Of the disk, bytes. */
    bool                encrypted;       /* Chunks hold the disk's ciphertext. */
    uint64_t            time_us;         /* Of its bytes, since 1970. */
    struct backup_link *chain;           /* The full backup first, this one last. */
    uint32_t            chain_count;
    uint16_t           *part;            /* Whose object has its index: a place in the chain, or BACKUP_PART_NONE. */
    uint32_t            part_count;
    uint32_t            objects;         /* Of this backup, without the manifest. */
    uint64_t            stored_bytes;    /* In them. */
    struct slice        about;           /* JSON of an object: what the maker wants to find again. */
};
static inline uint32_t backup_parts(uint64_t size) { return (uint32_t)((size + BACKUP_PART - 1) / BACKUP_PART); }
/* In the arena. -ENOMEM, -E_LIMIT. */
int manifest_encode(const struct manifest *manifest, struct arena *arena, struct slice *ret_text, struct error *err);
/* Into the arena. -E_CORRUPT, -E_TOO_NEW, -ENOMEM. */
int manifest_decode(struct slice text, struct arena *arena, struct manifest *ret_manifest, struct error *err);

#endif
