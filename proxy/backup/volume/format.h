/* proxy/backup/volume/format.h - bytes of backups (docs/formats/backup.md). Pure.
 *
 * A disk is cut into *parts* of 256 MiB and those into *chunks* of 64 KiB. A part that a backup found changed is one object: the
 * chunks that are new, then an index of all chunks that the part has by now, each with the backup whose object holds it. So the
 * newest index of a part is all that it takes to read it, whatever the length of the chain. The manifest says whose index that is.
 *
 * In a sealed backup an entry may hold only some *blocks* of 4 KiB, so that a chunk can have several entries. */
#ifndef PROXY_BACKUP_VOLUME_FORMAT_H
#define PROXY_BACKUP_VOLUME_FORMAT_H

#include "base/arena.h"
#include "base/bytes.h"
#include "base/json.h"
#include "base/uuid.h"

enum {
    BACKUP_CHUNK = 64 * 1024,
    BACKUP_PART_CHUNKS = 4096,
    BACKUP_BLOCK = 4096,
    BACKUP_CHUNK_BLOCKS = BACKUP_CHUNK / BACKUP_BLOCK,
    BACKUP_ALL_BLOCKS = UINT16_MAX,      /* Of a chunk, as bits. */
    BACKUP_ENTRIES_MAX = BACKUP_PART_CHUNKS * BACKUP_CHUNK_BLOCKS,
    BACKUP_HASH_BYTES = 20,              /* The first ones of a SHA-256. */
    BACKUP_SEALED_HASH_BYTES = 16,
    BACKUP_SEAL_BYTES = 28,              /* What sealing adds: a nonce and a tag. */
    BACKUP_NEEDS_BITS = 2048,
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
    uint16_t stored, live;               /* The blocks that it holds, and those of them that are still current. */
};
static inline uint32_t block_count(uint16_t blocks) { return (uint32_t)__builtin_popcount(blocks); }
static inline uint32_t entry_plain_bytes(const struct chunk_entry *e) { return block_count(e->stored) * BACKUP_BLOCK; }
struct part_index {
    uint32_t           number;           /* Of the part. */
    uint8_t            id[UUID_BYTES];   /* Of the backup that the object belongs to. */
    uint64_t           at;               /* Offset in the object, which is what its chunks take. */
    uint32_t           count;
    bool               sealed;
    struct chunk_entry entry[BACKUP_ENTRIES_MAX];   /* By chunk. */
};
enum { BACKUP_TAIL_MAX = BACKUP_PART_CHUNKS * BACKUP_ENTRY_BYTES + BACKUP_FOOTER_BYTES };
static inline size_t part_index_bytes(uint32_t count) { return count * (size_t)BACKUP_ENTRY_BYTES + BACKUP_FOOTER_BYTES; }
/* The end of the object; 'out' has part_index_bytes(). Returns how many it used. */
size_t part_index_encode(const struct part_index *index, uint8_t *out);
/* 'tail': the last BACKUP_TAIL_MAX bytes of an object of 'size', or all of it. 'chain': how many backups there are to name. -E_CORRUPT,
 * -E_TOO_NEW. */
int    part_index_decode(struct slice tail, uint64_t size, uint32_t chain, struct part_index *ret_index, struct error *err);

/* --- The manifest: JSON and its checksum. --- */
struct backup_link {
    uint8_t      id[UUID_BYTES];
    struct slice container;              /* Empty: that of the manifest. */
    struct slice prefix;                 /* Of its objects' names. Empty, in a sealed chain: this place is free. */
    /* In a sealed chain: */
    uint64_t     stored, live;           /* Bytes of its objects, and about how many of them the manifest's backup needs. */
    uint8_t      needs[BACKUP_NEEDS_BITS / 8];   /* The parts whose objects that backup needs, by number modulo BACKUP_NEEDS_BITS. */
};
static inline bool needs_part(const uint8_t *needs, uint64_t part) { return needs[part % BACKUP_NEEDS_BITS / 8] >> part % 8 & 1; }
static inline void link_need(struct backup_link *link, uint32_t part) { link->needs[part % BACKUP_NEEDS_BITS / 8] |= (uint8_t)(1u << part % 8); }
struct manifest {
    uint64_t            size;            /* Of the disk, bytes. */
    bool                encrypted;       /* The disk is. Unless the backup is sealed, chunks hold its ciphertext. */
    bool                sealed, has_document;
    uint64_t            time_us;         /* Of its bytes, since 1970. */
    struct backup_link *chain;           /* The full backup first, this one last. A sealed chain has no order. */
    uint32_t            chain_count;
    uint32_t            self;            /* This one's place in it. */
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
