/* cluster/cloud.h - one process of a cloud: puts the rooms together by its roles.
 *
 * `ringstack dev` makes a plan with all roles in one process, `ringstack node`
 * reads one from its configuration file; both come here.
 *
 * Rings are made once, by the control role, from the devices of the plan, and
 * kept in the control store ("ring/<name>"), where every process reads them.
 * Each device's identity is recorded there too ("device/<id>"): a drive that was
 * known and comes back empty is kept out of service, because an empty replica
 * that votes could undo acknowledged writes. */
#ifndef CLUSTER_CLOUD_H
#define CLUSTER_CLOUD_H

#include <stdbool.h>
#include <stdint.h>

#include "base/http/forwarded.h"
#include "base/env.h"
#include "control/store.h"
#include "base/ports.h"
#include "storage/device/policy.h"
#include "storage/device/storage_class.h"

enum {
    PRESENT_DRIVES_MAX = 1024, PRESENT_NODES_MAX = 256,
    NODE_ID_MAX = 65535,        /* Of stored members. Drives have RING_DEVICES_MAX ids. */
    /* Places in the plan, which also has members that left: members/roster.h. */
    CLOUD_DEVICES_MAX = 2 * PRESENT_DRIVES_MAX, CLOUD_NODES_MAX = 2 * PRESENT_NODES_MAX,
    CLOUD_PART_POWER = 10, CLOUD_PART_POWER_JOINED = 13,
    MEMBERS_ARENA = 256 * 1024 * 1024,   /* Has room for a record of every id. */
    DRIVE_CLASS_BYTES = 16,
    CLOUD_HOSTS_MAX = 8, CLOUD_WEBHOOKS_MAX = 16,
    CLOUD_DISK_CACHE_MIB_MAX = 1024 * 1024,
    CLOUD_DRAIN_S = 10,         /* What is in progress when a process ends gets so long. */
    CLOUD_QUIET_MS = 1000       /* Clients that had an answer so lately may send another request on the same connection. */
};

struct cloud_device {
    uint16_t    id;
    uint32_t    node;
    uint32_t    region, zone;
    double      weight;
    const char *host;    /* Failure domain. */
    const char *path;    /* On its node. */
    bool        left;    /* Was struck off while this process ran, or another one has its place now. */
    uint32_t    slot;    /* 1 and the id of the first drive that had this place, which this one was given; 0: it is the first. */
    uint64_t    size_bytes;   /* When it was added; 0: not recorded. */
    const char *drive_class;  /* As given then; NULL or "": none. What counts is drive_class_of(). */
    uint32_t    departure;    /* Orders those that left. */
};
/* 1 and the id of the first drive that had its place. */
uint32_t cloud_slot(const struct cloud_device *device);
struct cloud_node {
    uint32_t    id;
    const char *address;   /* "ADDR:PORT" of its RPC; NULL in a cloud of one process. */
    const struct Rs__ClusterNode *record;   /* With stored members: what the control store says. */
    uint32_t    departure; /* Orders those that left; 0: it is present. */
};

#define CLOUD_RESERVE_AUTO UINT64_MAX

enum { CLOUD_URL_MAX = 200 };

struct cloud_plan {
    uint32_t             node_id;
    uint64_t             cluster_id;      /* 0: made at random and kept in the control store (dev). */
    bool                 control, storage, proxy, compute;
    bool                 compute_if_possible;   /* A machine that can have no servers is no error. */
    uint32_t             control_node;    /* Of an embedded store. */
    struct control_etcd  etcd;            /* 'members' NULL: the control store is an embedded one. */
    bool                 etcd_own;        /* Its members are run by the nodes with the control role: cluster_etcd.h. */
    const char          *data;            /* Directory of this process: control store, credentials. */
    bool                 stored;          /* Policies and members are in the control store (cluster_members.h); here is only whom to ask, and this node. */
    const char          *join_listen;     /* "ADDR:PORT" where machines join; NULL: not at this node. */
    struct cloud_node    nodes[CLOUD_NODES_MAX];
    uint32_t             node_count;
    struct cloud_device  devices[CLOUD_DEVICES_MAX];
    uint32_t             device_count;
    struct policy        policies[POLICIES_MAX];
    uint32_t             policy_count;
    uint32_t             first_policies;  /* Those before POLICIES_ADDED; 0: all. */
    struct storage_class classes[STORAGE_CLASSES_MAX];   /* cloud_add_class() */
    uint32_t             class_count;
    const char          *listen;          /* Address of the public services. */
    uint64_t             port_base;       /* 0: the default ports. */
    uint64_t             https_port, http_port;          /* cmd/node/cloud_web_ports.h; 0: off. */
    const char          *tls_cert, *tls_key;             /* Of the public services. */
    const char          *nbd_listen;      /* Address of NBD; NULL: with 'nbd_ca' that of the others, without it this machine's. */
    const char          *nbd_ca;          /* NBD clients over TCP show a certificate of this CA. NULL: anybody. */
    enum { NBD_AS_CLUSTER, NBD_CREDENTIALS, NBD_OPEN } nbd_access;   /* Over TCP without 'nbd_ca'. */
    uint64_t             disk_cache_mib;  /* Of blocks read from virtual disks; 0: its share of the budget. */
    uint64_t             loops;           /* Event loops; 0: by the cores. */
    uint64_t             memory_mib;      /* The budget, base/budget.h; 0: by the machine. */
    const char          *rpc_ca, *rpc_cert, *rpc_key;    /* Between nodes: both sides show a certificate of this CA. NULL: plain TCP. */
    uint64_t             certificate_lifetime_s;         /* Of those that this node issues. */
    const char          *admin_password;
    const char          *policy_file;     /* An operator's rules, identity/policy.h; NULL: none. */
    const char          *password_rules;  /* "failures=6 lock=1800 history=5"; NULL: none. */
    bool                 credentials;     /* Write openrc and clouds.yaml below 'data'. */
    bool                 sudo_user;       /* They belong to the user who ran sudo. */
    bool                 log_to_file;     /* To DATA_LOG below 'data'. */
    bool                 access_log;      /* One line a request of the object service. */
    bool                 new_object_key;  /* Of encrypted objects: made at this start. Proxies only. */
    struct http_proxies  proxies;
    char                 public_base[CLOUD_URL_MAX], public_url[RANKS][CLOUD_URL_MAX];   /* For all services; by rank. */
    const char          *s3_region;       /* That AWS requests must be signed for; NULL: any. */
    const char          *swift_domains[CLOUD_HOSTS_MAX];   /* "CONTAINER.ACCOUNT.<domain>" names a container. */
    uint32_t             swift_domain_count;
    const char          *s3_hosts[CLOUD_HOSTS_MAX];   /* "BUCKET.<host>" names a bucket. */
    uint32_t             s3_host_count;
    const char          *website_hosts[CLOUD_HOSTS_MAX];   /* "BUCKET.<host>" is a bucket's website. */
    uint32_t             website_host_count;
    uint64_t             gc_grace_s;      /* For which a replaced blob stays; 0: the default. */
    uint64_t             s3_abort_days;   /* Age at which any multipart upload is aborted; 0: never. */
    uint64_t             s3_day_s;        /* Length of a day of lifecycle rules; 0: a real one. */
    const char          *image_sources;   /* "HOST:PORT ...": where images may be downloaded from besides the Internet; NULL: nowhere. */
    const char          *oidc_sources;    /* Likewise, of OpenID providers. */
    /* Of the compute role; NULL: the name that it joined with; the node's address; see compute/network/agent/agent.h. */
    const char          *host_name, *tunnel_ip, *physical_networks;
    uint64_t             migrate_port;    /* For guests that come from other hosts; 0: any. */
    const char          *netns;           /* "": that of the process. NULL: an own one. */
    const char          *virt_type;       /* "auto", "qemu", "kvm" */
    const char          *secure_boot_certificates;   /* A folder; may be NULL. */
    const char          *cpu_model;       /* NULL: the default. */
    uint64_t             reserved_memory_mib;   /* Or CLOUD_RESERVE_AUTO. */
    const char          *external_interface;    /* Of the physical network "public", or "none"; 'physical_networks' overrides it. */
    uint64_t             physical_mtu;    /* 0: as the cluster's settings say. */
    bool                 nat;             /* The machine forwards for guests. */
    bool                 private_network; /* A new cloud starts with one, and a router. */
    bool                 keep_guests;     /* When the process ends in order. */
    uint64_t             drain_s;         /* Requests in progress get so long at the end; 0: CLOUD_DRAIN_S. */
    uint64_t             drain_notice_s;  /* Before it ends, it is not ready for so long and still serves. */
    uint64_t             region;          /* Where this node is; 0: where it joined, or where its drives are. */
    uint8_t              part_power;      /* Of new rings at the least; 0: the default. For simulations. */
    uint64_t             shard_rows;      /* Rows of a container that are kept in one place; more are divided. */
    uint64_t             shard_requests;  /* Likewise, of requests a second at one replica; 0: any number. */
    uint64_t             s3_log_s;        /* Age at which a bucket's access log is written; 0: LOGS_ROLL_S. */
    struct webhook      *webhooks[CLOUD_WEBHOOKS_MAX];   /* cloud_events.h */
    uint32_t             webhook_count;
    struct http_proxies  bucket_scrapers; /* Who may read the metrics of buckets; none: this machine. */
    const char          *s3_access, *s3_secret, *s3_buckets;   /* cloud_preset.h; NULL: not given. */
};

/* cloud_public.c. "[SERVICE=]URL"; finish when the plan has its ports. */
int         cloud_add_public_url(struct cloud_plan *plan, const char *text, struct error *err);
void        cloud_finish_public_urls(struct cloud_plan *plan);
const char *cloud_public_url(const struct cloud_plan *plan, unsigned rank);   /* NULL: none was set. */
int         cloud_add_trusted_proxy(struct cloud_plan *plan, const char *text, struct error *err);

/* "CLASS=POLICY", once the policies are known. -E_SYNTAX; -E_LIMIT: more than STORAGE_CLASSES_MAX. */
int cloud_add_class(struct cloud_plan *plan, const char *text, struct error *err);

/* "replicated-3 ec-4-2" with the default one, or NULL for the first; and "CLASS=POLICY ...". -E_SYNTAX, -E_LIMIT. */
int cloud_set_policies(struct cloud_plan *plan, const char *names, const char *standard, struct error *err);
int cloud_set_classes(struct cloud_plan *plan, const char *classes, struct error *err);
/* Words at the end of the list: "OLD>NEW" begins a removal, and "-OLD" ends it. Releases that cannot follow moved data refuse them. */
enum { POLICY_MOVES_TO = '>', POLICY_REMOVED = '-' };
/* In the list of policies, a word before those that came later. Accounts and virtual disks stay on the widest index ring of the first
 * ones. */
#define POLICIES_ADDED "+"
/* Of that index ring. */
uint8_t cloud_root_replicas(const struct cloud_plan *plan);

static inline uint16_t cloud_port(const struct cloud_plan *plan, unsigned rank) { return service_port_at(plan->port_base, rank); }

#endif
