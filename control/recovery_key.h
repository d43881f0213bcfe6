/* control/recovery_key.h - the key that opens backups (docs/formats/recovery-key.md).
 *
 * The operator keeps the key. The cluster keeps only the sealer, with which it can write what the key opens
 * but not read it. Without the sealer nobody can write something that the key opens. Any thread, unless WAITS. */
#ifndef CONTROL_RECOVERY_KEY_H
#define CONTROL_RECOVERY_KEY_H

#include "control/store.h"

/* Where the sealer is. Only control nodes and proxies may read it, and no drive has a copy. */
#define RECOVERY_SEALER_KEY "recovery-key"
#define RECOVERY_TEXT_PREFIX "RSK1"

enum {
    RECOVERY_SECRET_BYTES = 20,
    RECOVERY_TEXT_MAX = 53, /* With the NUL. */
    RECOVERY_ID_MAX = 17,   /* 16 hex digits and a NUL. */
    RECOVERY_FILE_MAX = 64 * 1024,
    RECOVERY_SEAL_BYTES = 64 /* What sealing adds. */
};

struct recovery_sealer {
    uint8_t public_key[32], auth_key[32];
    uint64_t created_us; /* 0 in a key that was parsed. */
};

/* Wipe it with recovery_key_wipe(). */
struct recovery_key {
    uint8_t secret[RECOVERY_SECRET_BYTES], private_key[32];
    struct recovery_sealer sealer;
};

/* -EIO: OpenSSL failed. */
int recovery_key_new(uint64_t now_us, struct recovery_key *ret);
void recovery_key_text(const struct recovery_key *key, char ret[RECOVERY_TEXT_MAX]);
/* Finds the key in text as people type and save it. -E_SYNTAX: there is none, or several. */
int recovery_key_parse(struct slice text, struct recovery_key *ret, struct error *err);
void recovery_key_wipe(struct recovery_key *key);

/* The public name of a key. */
void recovery_sealer_id(const struct recovery_sealer *sealer, char ret[RECOVERY_ID_MAX]);
/* -ENOENT: the cluster has no recovery key. Also -E_CORRUPT, -E_TOO_NEW and what the store says. */
WAITS int recovery_sealer_load(struct control *control, struct recovery_sealer *ret);
/* -E_CONDITION: there is one, and 'replace' is false. */
WAITS int recovery_sealer_store(struct control *control, const struct recovery_sealer *sealer, bool replace);

/* Writes plain.size + RECOVERY_SEAL_BYTES bytes. 'context' says what they are for, and is needed to open them.
 * A call costs a key exchange: seal a data key rather than each block. -EIO, -ENOMEM. */
int recovery_seal(const struct recovery_sealer *sealer, struct slice context, struct slice plain,
                  uint8_t *out);
/* Writes sealed.size - RECOVERY_SEAL_BYTES bytes. -E_FORBIDDEN: sealed for another key, which 'err' names;
 * -E_CORRUPT: changed, or of another context; -E_TOO_NEW. */
int recovery_open(const struct recovery_key *key, struct slice context, struct slice sealed, uint8_t *out,
                  struct error *err);
/* The name of the key that opens it. False: these are no sealed bytes. */
bool recovery_sealed_id(struct slice sealed, char ret[RECOVERY_ID_MAX]);

#endif
