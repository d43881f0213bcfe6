/* cluster/members/cluster_seed.h - the first records of a cluster: settings, the first node and its drives, a token. */
#ifndef CLUSTER_MEMBERS_CLUSTER_SEED_H
#define CLUSTER_MEMBERS_CLUSTER_SEED_H

#include "base/conn.h"
#include "cluster/members/cluster_members.h"

struct seed {
    const char        *data;                  /* An embedded store is below it; one that is there already is carried over. */
    const char        *etcd;                  /* NULL: embedded. With 'own' it is filled. */
    bool               own;                   /* This machine runs the first member of an etcd, from now on too. */
    struct control_etcd tls;                  /* Its files, or none. */
    const char        *address, *host, *roles;
    const char        *policies, *standard, *classes;   /* The first two: NULL if not given. */
    char               serial[TLS_SERIAL_MAX];   /* Of the node's certificate. */
    const char        *compute_name;
    const char        *plain_http;            /* The value of PLAIN_HTTP_KEY. */
    Rs__ClusterSettings settings;             /* Those of compute hosts; the rest is filled from here. */
    uint64_t           machines;              /* 0: not given. */
    uint32_t           region, zone, weight;
    const char *const *drives;
    const char *const *drive_classes;         /* For each drive; NULL: to be detected. */
    uint32_t           drive_count;
    bool               by_size;               /* Rather than 'weight'. */
    const struct recovery_sealer *sealer;     /* Of the recovery key. */
    /* Filled. */
    uint64_t           cluster;
    uint32_t           node;
    uint32_t           drives_missing;        /* That other machines must bring before anything is served. */
    bool               policies_conflict;     /* Of the cloud that was here: cluster/dev_plan.h. */
    const char        *root;                  /* In etcd. */
    char               root_text[32], etcd_text[CONTROL_ETCD_URL_MAX];
};
/* Before anything is written: refuses policies and drives with which a new cluster would never serve. */
int cluster_seed_check(struct seed *seed, struct error *err);
/* Outside of tasks, while no process runs on the data directory. -E_CONFLICT: there is a cluster already. */
int cluster_seed(struct seed *seed, char ret_secret[2 * TOKEN_SECRET_BYTES + 1], struct error *err);

/* cluster_carry.c: all of an embedded store that nobody uses, into one that is empty. The text becomes the caller's, also when it fails. */
struct text;
WAITS int cluster_carry_read(struct env *env, const char *path, struct text *ret_text, uint64_t *ret_cluster, struct error *err);
WAITS int cluster_carry_write(struct control *control, const struct text *text, struct error *err);

#endif
