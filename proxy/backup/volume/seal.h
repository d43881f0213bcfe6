/* proxy/backup/volume/seal.h - the encryption of sealed backups (docs/formats/backup.md). Pure; any thread. */
#ifndef PROXY_BACKUP_VOLUME_SEAL_H
#define PROXY_BACKUP_VOLUME_SEAL_H

#include "base/gcm.h"

/* Authenticated with the bytes, so that one kind cannot pass for another. */
enum seal_kind { SEAL_CHUNK = 'c', SEAL_INDEX = 'i', SEAL_MANIFEST = 'm', SEAL_DOCUMENT = 'd' };

enum { SEAL_HEAD_BYTES = 16, SEAL_WRAPPED_MAX = 512, SEAL_HEAD_MAX = SEAL_HEAD_BYTES + SEAL_WRAPPED_MAX };

/* The key of the backup at 'prefix', from that of its series. NULL: no memory. */
struct gcm *seal_key(const uint8_t series_key[GCM_KEY_BYTES], struct slice prefix);

/* These add and remove BACKUP_SEAL_BYTES. -ENOMEM; -E_CORRUPT. */
int seal_chunk(struct gcm *gcm, const uint8_t *nonce, struct slice plain, uint8_t *out);
int unseal_chunk(struct gcm *gcm, struct slice sealed, uint8_t *out);

/* Compresses and seals into 'out', which has seal_pack_bound() bytes. 'head' is only authenticated. */
size_t seal_pack_bound(size_t plain_size);
int seal_pack(struct gcm *gcm, const uint8_t *nonce, enum seal_kind kind, struct slice head,
              struct slice plain, uint8_t *out, size_t *ret_size);
/* The reverse. The caller frees '*ret_plain'. -ENOMEM; -E_CORRUPT, also for more than 'size_max' bytes. */
int seal_unpack(struct gcm *gcm, enum seal_kind kind, struct slice head, struct slice sealed, size_t size_max,
                uint8_t **ret_plain, size_t *ret_size);

/* The unencrypted start of a manifest or document. Returns its size. */
size_t seal_head_encode(struct slice wrapped_key, uint8_t out[SEAL_HEAD_MAX]);
/* Its size is SEAL_HEAD_BYTES and that of the key. -E_CORRUPT, -E_TOO_NEW. */
int seal_head_decode(struct slice object, struct slice *ret_wrapped_key, struct error *err);

#endif
