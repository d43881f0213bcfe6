/* tests/fuzz/proxy/block/backup_format_fuzz.c - manifests and indexes of backups, with the right checksum: whoever can write into the
 * container can write that, too. */
#include <assert.h>
#include <openssl/evp.h>
#include <stdlib.h>

#include "proxy/backup/volume/format.h"
#include "proxy/backup/volume/seal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void manifest(const uint8_t *data, size_t size)
{
    struct manifest m;
    struct arena    arena;
    uint8_t        *text = malloc(size + 65), digest[32];

    assert(text);
    memcpy(text, data, size);
    EVP_Digest(text, size, digest, NULL, EVP_sha256(), NULL);
    for (int i = 0; i < 64; i++)
        text[size + (size_t)i] = (uint8_t)"0123456789abcdef"[i % 2 ? digest[i / 2] & 15 : digest[i / 2] >> 4];
    text[size + 64] = '\n';
    arena_init(&arena, 64 * 1024 * 1024);
    if (manifest_decode(slice_of(text, size + 65), &arena, &m, NULL) == 0) {
        assert(m.chain_count > 0 && m.part_count == backup_parts(m.size) && m.self < m.chain_count && m.chain[m.self].prefix.size);
        for (uint32_t i = 0; i < m.part_count; i++)
            assert(m.part[i] == BACKUP_PART_NONE || m.part[i] < m.chain_count);
    }
    arena_done(&arena);
    free(text);
}

static void part(const uint8_t *data, size_t size)
{
    static struct part_index index;
    uint8_t                 *tail = malloc(size + 1), digest[32];
    uint32_t                 count = size >= BACKUP_FOOTER_BYTES ? get_u32le(data + size - BACKUP_FOOTER_BYTES + 16) : 0;
    size_t                   hashed = count * (size_t)BACKUP_ENTRY_BYTES + BACKUP_FOOTER_BYTES;

    assert(tail);
    memcpy(tail, data, size);
    if (size >= hashed && size >= BACKUP_FOOTER_BYTES) {
        EVP_Digest(tail + size - hashed, hashed - 16, digest, NULL, EVP_sha256(), NULL);
        memcpy(tail + size - 16, digest, 16);
    }
    if (part_index_decode(slice_of(tail, size), size, 3, &index, NULL) == 0)
        for (uint32_t i = 0; i < index.count; i++)
            assert(index.entry[i].backup < 3 && index.entry[i].size <= BACKUP_CHUNK + (index.sealed ? BACKUP_SEAL_BYTES : 0) &&
                   index.entry[i].live && (i == 0 || index.entry[i].chunk + index.sealed > index.entry[i - 1].chunk));
    free(tail);
}

/* Nothing opens without the key. */
static void sealed(struct slice object)
{
    struct gcm  *gcm = seal_key((const uint8_t[GCM_KEY_BYTES]) { 0 }, SLICE("prefix"));
    struct slice key;
    uint8_t     *plain = NULL;
    size_t       size;

    if (seal_head_decode(object, &key, NULL) == 0) {
        struct slice head = slice_of(object.data, SEAL_HEAD_BYTES + key.size);
        assert(head.size <= object.size && head.size <= SEAL_HEAD_MAX);
        assert(seal_unpack(gcm, SEAL_MANIFEST, head, slice_from(object, head.size), BACKUP_MANIFEST_MAX, &plain, &size) != 0);
    }
    gcm_free(gcm);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0 && data[0] == '{')
        manifest(data, size);
    else if (slice_starts(slice_of(data, size), SLICE("RSSEALED")))
        sealed(slice_of(data, size));
    else
        part(data, size);
    return 0;
}
