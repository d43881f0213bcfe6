/* cluster/members/cluster_revive.c - the control store of a cluster that keeps it in an etcd of its own, anew from a dump: on one node, which the others join. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/config.h"
#include "cluster/members/cluster_etcd.h"
#include "cluster/members/cluster_revive.h"
#include "cluster/member_text.h"

struct revived {
    struct etcd_seat    seat;
    struct control_etcd etcd;
};

/* What `cluster init` and `join` wrote. Strings are the configuration's. */
static int read_node(struct config *config, const char *data, struct revived *ret, struct error *err)
{
    struct config_section *self = config_find(config, "self", ""), *tls = config_find(config, "tls", ""), *etcd = config_find(config, "etcd", ""), *node;
    const char            *own = NULL, *address = NULL;
    char                   name[16];
    uint64_t               id = 0;
    int                    rc = self && tls && etcd ? 0 : error_set(err, -E_SYNTAX, "this is not the configuration of a node that runs the cluster's own etcd");

    if (rc == 0)
        rc = config_u64(self, "node", 0, 1, UINT32_MAX, &id, err);
    if (rc == 0)
        rc = config_path(self, "data", "", &own, err);
    snprintf(name, sizeof name, "%u", (uint32_t)id);
    node = config_find(config, "node", name);
    if (rc == 0)
        rc = node ? config_string(node, "address", NULL, &address, err) : error_set(err, -E_SYNTAX, "there is no [node %s]", name);
    if (rc == 0)
        rc = config_string(etcd, "root", NULL, &ret->etcd.root, err);
    if (rc == 0)
        rc = config_path(tls, "ca", NULL, &ret->etcd.ca_file, err);
    if (rc == 0)
        rc = config_path(tls, "cert", NULL, &ret->etcd.cert_file, err);
    if (rc == 0)
        rc = config_path(tls, "key", NULL, &ret->etcd.key_file, err);
    struct stat a, b;
    if (rc == 0 && (!address || !member_address_good(address) || stat(own, &a) != 0 || stat(data, &b) != 0 || a.st_ino != b.st_ino || a.st_dev != b.st_dev))
        rc = error_set(err, -E_SYNTAX, "the configuration is not that of the node with the data directory %.150s", data);
    ret->seat = (struct etcd_seat) { .data = data, .address = address, .node = (uint32_t)id };
    return rc;
}

WAITS static int fill(struct env *env, struct revived *r, const struct dump_source *source, struct error *err)
{
    char            url[CONTROL_ETCD_URL_MAX], peer[CONTROL_ETCD_URL_MAX], initial[CONTROL_ETCD_URL_MAX + 32];
    struct control *control;
    pid_t           pid;

    cluster_etcd_url(r->seat.address, ETCD_CLIENT_PORT, url);
    cluster_etcd_url(r->seat.address, ETCD_PEER_PORT, peer);
    snprintf(initial, sizeof initial, "node%u=%s", r->seat.node, peer);
    int rc = etcd_seat_start(env, &r->seat, initial, true, &pid, err);
    if (rc)
        return rc;
    r->etcd.members = url;
    rc = control_open_etcd(env, &r->etcd, &control, err);
    if (rc == 0) {
        rc = dump_restore(control, source, err);
        control_close(control);
    }
    etcd_seat_stop(env, pid);
    return rc;
}

int cluster_revive_check(const char *config_file, const char *data, struct error *err)
{
    struct config *config = NULL;
    struct revived r = { 0 };
    bool           own = false;
    int            rc = config_load(config_file, &config, err);

    if (rc == 0)
        rc = read_node(config, data, &r, err);
    if (rc == 0)
        rc = config_bool(config_find(config, "etcd", ""), "own", false, &own, err);
    if (rc == 0 && !own)
        rc = error_set(err, -E_CONFLICT, "%.150s names an external etcd; give --etcd", config_file);
    config_free(config);
    return rc;
}

int cluster_revive(struct env *env, const char *config_file, const char *data, const struct dump_source *source, struct error *err)
{
    struct config *config = NULL;
    struct revived r = { 0 };
    char           kept[ENV_PATH_MAX + 16];
    int            rc = config_load(config_file, &config, err);

    if (rc == 0)
        rc = read_node(config, data, &r, err);
    if (rc == 0)
        rc = fill(env, &r, source, err);
    snprintf(kept, sizeof kept, "%.1000s/etcd-members", data);
    if (rc == 0)
        unlink(kept);   /* The others are no members any more. */
    config_free(config);
    return rc;
}
