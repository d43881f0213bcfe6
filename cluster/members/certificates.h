/* cluster/members/certificates.h - the certificates of a cluster's nodes: issued by nodes with the CA's key, and renewed by
 * their holders at half of their lifetime. A node keeps its key. */
#ifndef CLUSTER_MEMBERS_CERTIFICATES_H
#define CLUSTER_MEMBERS_CERTIFICATES_H

#include "cluster/cluster_ca.h"
#include "proto/cluster.pb-c.h"

/* Has a name of base/http/plain.h: docs/formats/members.md. */
#define PLAIN_HTTP_KEY "cluster/plain-http"
/* In a proxy's data directory: the key and the chain from ACME. */
#define ACME_FILE "acme.pem"

enum {
    PUBLIC_NAMES_MAX = 5120
}; /* Bytes of NodeCertify.public_name: an address, then names, with spaces between. */

struct cloud;
struct cloud_plan;

/* --- certificates_issue.c --- */

/* A file of DATA/tls as a text, to free(). */
int certificates_read(const char *data_dir, const char *name, char **ret, struct error *err);
bool certificates_can_issue(const struct cloud_plan *plan);
struct validity {
    int64_t issued_s, expires_s;
};
/* Of a certificate issued now. While the time is in doubt, it covers both answers. */
struct validity certificates_validity(const struct cloud *cloud);
/* For the node of the record, with its serial number; names it if the record says so. To free(). */
int certificates_sign(const struct cloud_plan *plan, const Rs__ClusterNode *record, struct validity validity,
                      const char *request, char **ret_cert, struct error *err);
void certificates_serve(struct cloud *cloud);

/* --- certificates_renew.c --- */

/* First of all at a start: holds the configured roles against this node's certificate. */
int certificates_load(struct cloud *cloud, struct error *err);
int certificates_follow(struct cloud *cloud);
/* Gets this node a certificate with other roles, which its record then has too. The texts may be NULL. */
WAITS int certificates_change(struct cloud *cloud, uint32_t roles, const char *token,
                              const char *compute_name, struct error *err);
/* The same for the address in this node's configuration. */
WAITS int certificates_move(struct cloud *cloud, struct error *err);
/* False: this node runs a member of etcd, which the others would refuse since the certificate lacks its address. */
bool certificates_fit_etcd(const struct cloud *cloud);
/* For a proxy without a certificate in its configuration: puts one of the cluster's CA into the plan. Unless it is
 * 'needed', its file may appear later. */
WAITS int certificates_public(struct cloud *cloud, bool needed, struct error *err);
/* Gets that certificate anew, although it is not due. */
WAITS int certificates_renew_public(struct cloud *cloud, struct error *err);
/* Is a client of this host shown a certificate of the cloud's own CA? An s3-host may have another one, by ACME or at a
 * reverse proxy, so the answer for it is no. */
bool certificates_needs_ca(const struct cloud *cloud, const char *host);

#endif
