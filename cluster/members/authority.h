/* cluster/members/authority.h - a node's files and connections while the CA is replaced. docs/formats/secrets.md
 *
 * 'ca' is the new CA's certificate. Each step can be repeated, and returns 0 only if it found its work done.
 * -EAGAIN: it has just done some, or has to wait, and the error's text says which. */
#ifndef CLUSTER_MEMBERS_AUTHORITY_H
#define CLUSTER_MEMBERS_AUTHORITY_H

#include "base/env.h"

struct cloud;
struct cloud_plan;

/* An external etcd may trust the CA, and cannot be told of a new one. */
bool authority_is_replaceable(const struct cloud_plan *plan);

/* Makes a CA, and keeps its key behind the one that signs. '*ret_ca' is to free(). */
int authority_make(struct cloud *cloud, char **ret_ca, struct error *err);
/* This node's key of that CA, to free(). NULL: it has none. */
char *authority_key(const struct cloud *cloud, const char *ca);

/* Adds the CA to those that the node trusts. */
int authority_trust(struct cloud *cloud, const char *ca, struct error *err);
/* On a node that issues certificates: keeps the CA's key, which is 'offered' unless the node has it. With 'signs', that
 * becomes its only key. -ENOKEY: it has to be offered. */
int authority_keep_key(struct cloud *cloud, const char *ca, const char *offered, bool signs,
                       struct error *err);
/* Gets each certificate of the node from that CA. */
WAITS int authority_renew(struct cloud *cloud, const char *ca, struct error *err);
/* Shows the other members, through the control store, which key that CA has certified for this node. */
WAITS int authority_publish(struct cloud *cloud, const char *ca, struct error *err);
/* Ends the trust in all other CAs. */
int authority_trust_only(struct cloud *cloud, const char *ca, struct error *err);
/* After that, and once all members have published: ends the connections of peers with no key that the CA has certified. */
WAITS int authority_end_connections(struct cloud *cloud, const char *ca, struct error *err);
/* Makes the node's etcd member trust what the node does. -ERESTART: that needs 'may_restart'. */
WAITS int authority_tell_etcd(struct cloud *cloud, bool may_restart, struct error *err);

#endif
