/* cmd/node/cluster_ca.h - the cluster's own certificate authority: who shows a certificate of it is a member.
 *
 * Keys are P-256. The authority's key stays on nodes with the control role (DATA/tls/ca-key.pem, mode 0600); a node's own key never
 * leaves it. All of it is quick and reads small files: for commands, and for rare calls of a server. */
#ifndef CMD_CLUSTER_CA_H
#define CMD_CLUSTER_CA_H

#include "base/conn.h"
#include "base/error.h"

enum {
    CA_DAYS = 3650,
    CA_PEM_MAX = 16 * 1024,          /* Bytes of any PEM text here. */
    CA_FINGERPRINT_BYTES = 32,       /* SHA-256 of the certificate. */
    CA_NAME_MAX = 64
};

/* Both in PEM, to free(). */
int ca_make(const char *name, char **ret_key, char **ret_cert, struct error *err);
/* A node's key, and its request for a certificate. */
int ca_request(const char *name, char **ret_key, char **ret_request, struct error *err);
/* The certificate for a request, of a node that is reached at this address ("10.0.0.1", "::1" or a name). What else the request wants
 * counts for nothing. -E_SYNTAX: no request, or one whose maker has not its key. */
int ca_sign(const char *ca_key, const char *ca_cert, const char *request, const char *name, const char *address, char **ret_cert,
            struct error *err);
/* A list that calls back the certificates with these serial numbers, in PEM, to free(); signed by the key of 'cert'. */
int ca_list(const char *key, const char *cert, const char (*serials)[TLS_SERIAL_MAX], uint32_t count, char **ret_list, struct error *err);
int ca_serial(const char *cert, char ret[TLS_SERIAL_MAX], struct error *err);   /* -E_SYNTAX */
int ca_fingerprint(const char *cert, unsigned char ret[CA_FINGERPRINT_BYTES], struct error *err);   /* -E_SYNTAX */
/* When the first certificate of a PEM file expires, in seconds since 1970; 0: it cannot be read. */
int64_t ca_file_expiry(const char *path);

#endif
