/* compute/server/api/ssh_key.h - public keys as OpenSSH writes them, and new pairs.
 *
 * "ssh-ed25519 AAAA... comment": the middle is base64 of the key in SSH's wire format (RFC 4253, 6.6; RFC 5656, 3.1; RFC 8709, 4; OpenSSH's
 * PROTOCOL.u2f for keys on tokens). Pure, but for ssh_key_make(), which takes a processor for about 0.1 s; any thread. */
#ifndef COMPUTE_SERVER_SSH_KEY_H
#define COMPUTE_SERVER_SSH_KEY_H

#include "base/error.h"
#include "base/slice.h"

enum {
    SSH_KEY_TEXT_MAX = 16384,     /* Bytes of a public key's text, or of a certificate's. */
    SSH_KEY_PRIVATE_MAX = 8192,   /* Of a new private key's text. */
    SSH_KEY_BITS = 2048,          /* Of a new RSA key. */
    SSH_KEY_BITS_MIN = 1024,
    SSH_FINGERPRINT_MAX = 60      /* "43:51:...", with its NUL: 16 bytes (MD5) of a key, 20 (SHA-1) of a certificate. */
};

/* Is it one? -E_SYNTAX. */
int ssh_key_check(struct slice text, char ret_fingerprint[SSH_FINGERPRINT_MAX]);
/* The same for an X.509 certificate in PEM, which Windows guests take instead. */
int ssh_certificate_check(struct slice text, char ret_fingerprint[SSH_FINGERPRINT_MAX]);

struct ssh_pair {
    char private_key[SSH_KEY_PRIVATE_MAX];   /* PKCS #1 in PEM; of a certificate: PKCS #12 without a password, in base64. Wipe it after use. */
    char public_key[SSH_KEY_TEXT_MAX];
    char fingerprint[SSH_FINGERPRINT_MAX];
};
/* A new RSA key. -ENOMEM. */
int ssh_key_make(struct ssh_pair *ret);
/* With a certificate from now ('now_s', Unix time) on that the key signed itself, by which 'user' logs in. -ENOMEM. */
int ssh_certificate_make(const char *user, int64_t now_s, struct ssh_pair *ret);

#endif
