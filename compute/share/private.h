/* What the files of the share service have in common. */
#ifndef COMPUTE_SHARE_PRIVATE_H
#define COMPUTE_SHARE_PRIVATE_H

#include "compute/share/manila.h"
#include "proxy/block/api/shares.h"
#include "proto/share.pb-c.h"

#define SERVER_RECORD_OF(record) MIRROR_MESSAGE(record, Rs__ShareServer)
#define RULE_STATE(name) RS__SHARE_RULE_STATE__SHARE_RULE_##name

enum {
    SHARE_GIB_MAX = 32000, /* Beyond it, ext4 would need more than 2^32 inodes. */
    SHARE_RULES_MAX = 1000
};

struct manila {
    struct rest rest; /* Its context is the volume service. */
    struct nova *nova;
    struct cinder *cinder;
    struct neutron *neutron;
    struct cinder_shares hooks;
    struct agent *servers, *placer;
    struct wait_group callers; /* Of disks.c, whom the stop awaits. */
    struct mirror_listener networks, hosts;
};

static inline struct manila *manila_of(const struct rest_call *call)
{
    return (struct manila *)call->rest;
}

static inline bool share_text_is(const char *text, const char *word)
{
    return strcmp(text, word) == 0;
}

/* --- The API. --- */

extern const struct rest_routes share_routes, share_access_routes, share_snapshot_routes, share_type_routes,
    share_network_routes;

#define SHARE_TEXT(member)                                                                                   \
    {                                                                                                        \
        .name = (member), REST_TEXT, REST_NULL                                                               \
    }
#define SHARE_OTHER(member)                                                                                  \
    {                                                                                                        \
        .name = (member), REST_ANY, REST_NULL                                                                \
    }
/* Before microversion 2.7, the names of actions begin with "os-". */
#define SHARE_ACTION(name, rule, handler, status, member, body)                                              \
    {name, "POST", "/shares/{id}/action", rule, handler, status, member, body, 0, 0},                        \
    {                                                                                                        \
        name, "POST", "/shares/{id}/action", rule, handler, status, "os-" member, body, 0, 6                 \
    }

/* Runs a handler of the volume service with this body, which it takes, and drops that handler's answer. */
WAITS int share_delegate(struct rest_call *call, rest_handler handler, json_t *body);
/* What that handler has put into the transaction, to change or to show. NULL: the call has failed. */
void *share_pending(struct rest_call *call, int kind);
/* Fails with 400 if the body sets one of these members, which blanks part. */
int share_refuse(struct rest_call *call, const char *members);
int share_refuse_filters(struct rest_call *call, const char *names); /* Likewise, if the query has one. */
int share_check_upgraded(struct rest_call *call); /* Fails with 503 during an upgrade from release 0.5. */

/* type_api.c */
WAITS int share_type_ensure_default(struct manila *manila);
int share_type_check(struct rest_call *call,
                     const char *type_id); /* Fails with 400 for a spec that cannot be met. */
/* An extra spec such as snapshot_support. What a type does not turn off, it has. */
bool share_type_has(const struct mirror *mirror, const char *type_id, const char *capability);

/* view.c */
struct Rs__CinderVolume;
struct Rs__NeutronPort;
const char *share_status(const struct Rs__CinderVolume *share);
json_t *share_json(struct rest_call *call, const struct Rs__CinderVolume *share, bool brief);
json_t *share_locations(struct rest_call *call, const struct Rs__CinderVolume *share);
int share_list(struct rest_call *call);

/* --- Serving. --- */

/* port.c: the share's port in the network service. */
/* May the caller put a share on the network, and on that subnet unless it is ""? Fails with 400 or 403. */
int share_network_check(struct rest_call *call, const char *network_id, const char *subnet_id);
/* In a call of the network service. NULL: the call has failed. */
struct Rs__NeutronPort *share_port_make(struct rest_call *call, const struct Rs__CinderVolume *share);
/* These two are borrowed until the next wait. */
const char *share_port_id(const struct manila *manila, const char *id); /* NULL: it has none. */
const char *share_host(const struct manila *manila, const char *id);    /* "": it has none. */

/* serve.c: keeps each share's ShareServer as its volume says, and the volume as the host reports. */
int share_servers_start(struct manila *manila);
void share_servers_look(struct manila *manila, const char *id); /* At that share again; NULL: at all. */
void share_server_drop(struct rest_call *call,
                       const struct mirror_record *record); /* With its port and report. */
/* NULL unless the host has acted on the record as it is. */
const Rs__ShareReport *share_report(const struct mirror *networks, const Rs__ShareServer *server);
/* Makes a transaction depend on a record of another mirror. 'record' NULL: on its absence. */
void share_require(struct txn *txn, struct mirror *other, const char *key,
                   const struct mirror_record *record);
/* placer.c: gives each ShareServer a host. */
int share_placer_start(struct manila *manila);
const char *share_outage(const struct manila *manila,
                         const char *id); /* Why it has no live host; NULL: it has. */
/* disks.c: for struct cinder_shares. */
WAITS int share_freeze(void *manila, const char *id, bool thaw, struct error *err);

#endif
