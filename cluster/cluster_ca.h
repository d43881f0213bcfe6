/* cluster/cluster_ca.h - the cluster's own certificate authority: its certificates name a member and its roles.
 *
 * Keys are P-256. The authority's key stays on nodes with the control role (DATA/tls/ca-key.pem, mode 0600); a node's own key never
 * leaves it. All of it is quick and reads small files: for commands, and for rare calls of a server. */
#ifndef CLUSTER_CLUSTER_CA_H
#define CLUSTER_CLUSTER_CA_H

#include "base/conn.h"
#include "base/error.h"
#include "base/rpc.h"

enum {
    CA_DAYS = 3650,
    CA_LIFETIME_S = 730 * 24 * 3600, /* Of what it issues. */
    CA_PEM_MAX = 16 * 1024,          /* Bytes of any PEM text here, */
    CA_LIST_MAX = 64 * 1024 * 1024,  /* but a revocation list: it has room for ten certificates of each node id. */
    CA_FINGERPRINT_BYTES = 32,       /* SHA-256 of the certificates of a text. */
    CA_NAME_MAX = 64,
    CA_MORE_NAMES_MAX = 32
};

/* Both in PEM, to free(). */
int ca_make(const char *name, int64_t now_s, char **ret_key, char **ret_cert, struct error *err);
/* A node's key, and its request for a certificate. */
int ca_request(const char *name, char **ret_key, char **ret_request, struct error *err);
/* A request for a key that is there. */
int ca_request_again(const char *name, const char *key, char **ret_request, struct error *err);

enum ca_usage {
    CA_CLIENT_AND_SERVER,   /* etcd accepts it. */
    CA_MEMBER,              /* Neither a TLS client's nor a server's: only other nodes accept it. */
    CA_SERVER
};

struct ca_subject {
    const char   *address, *other_address;   /* "10.0.0.1", "::1" or a name; the second may be NULL. */
    const char   *shared_address;            /* A third, or NULL. */
    const char *const *more_names;           /* Up to a NULL; may be NULL. Those that are not good are left out. */
    uint32_t      node, roles;               /* Node 0: it names neither. */
    enum ca_usage usage;
    int64_t       issued_s, expires_s;       /* Since 1970. */
    const char   *serial;                    /* Of ca_new_serial(). */
};
/* May it stand in a certificate? */
bool ca_name_good(const char *name);
int ca_new_serial(char ret[TLS_SERIAL_MAX], struct error *err);
/* The certificate for a request. What else the request wants counts for nothing. -E_SYNTAX: no request, or one whose maker has not its key. */
int ca_sign(const char *ca_key, const char *ca_cert, const char *request, const struct ca_subject *subject, char **ret_cert, struct error *err);

/* Is the first key of the text that of one of the certificates? ca_sign() signs as that one. */
bool ca_key_fits(const char *key, const char *certs);
/* Has one of the CAs signed the first certificate of 'cert'? */
bool ca_has_signed(const char *cas, const char *cert);
bool ca_has_signed_x509(const char *cas, struct x509_st *cert_or_null);

struct ca_holder {
    uint32_t      node;   /* 0: the certificate names none. */
    unsigned char key[CA_FINGERPRINT_BYTES];   /* SHA-256 of the public key. */
};
/* False: the certificate is malformed. */
bool ca_holder_of_x509(struct x509_st *cert, struct ca_holder *ret);
/* False: also if none of the CAs has signed it. */
bool ca_holder_of(const char *cas, const char *cert, struct ca_holder *ret);

/* The subject's organisational units are "node:ID" and "role:NAME". False: they are malformed. */
bool ca_credential(struct x509_st *cert, int64_t now_s, struct rpc_credential *ret);

struct ca_facts {
    struct rpc_credential credential;   /* Never 'expired': the caller knows the time. */
    int64_t               issued_s, expires_s;
    bool                  covers;   /* The address that was asked about. */
};
/* Of the first certificate in a PEM file. 'address' may be NULL. False: it cannot be read. */
bool ca_file_facts(const char *path, const char *address, struct ca_facts *ret);

/* False only if both files can be read, and the CA has not signed the first certificate of the other. */
bool ca_file_may_have_signed(const char *ca_path, const char *path);

/* A list that calls back the certificates with these serial numbers, in PEM, to free(); signed by the key of 'cert'. */
int ca_list(const char *key, const char *cert, const char (*serials)[TLS_SERIAL_MAX], uint32_t count, char **ret_list, struct error *err);
int ca_fingerprint(const char *cert, unsigned char ret[CA_FINGERPRINT_BYTES], struct error *err);   /* -E_SYNTAX */
/* When the first certificate of a PEM file expires, in seconds since 1970; 0: it cannot be read. */
int64_t ca_file_expiry(const char *path);

#endif
