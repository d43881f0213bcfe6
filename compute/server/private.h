/* compute/server/private.h - what the files of the server service share; nobody else includes it.
 *
 * Records below "nova/" are in proto/server.proto and proto/placement.proto; each kind's prefix is in kinds.c. */
#ifndef COMPUTE_SERVER_PRIVATE_H
#define COMPUTE_SERVER_PRIVATE_H

#include "compute/server/nova.h"
#include "compute/placement/placement.h"
#include "control/agent.h"
#include "proto/server.pb-c.h"

enum nova_kind { SERVER = REST_KINDS, FLAVOR, ACTION, SERVER_HOST, PROVIDER, CONSUMER, CONSOLE, KEYPAIR, SERVER_GROUP,
                 GONE /* Servers that were deleted. */, AGGREGATE, MIGRATION, HOST_LEASE, NOVA_KINDS };
extern const struct mirror_kind nova_kinds[NOVA_KINDS];

#define SERVER_OF(record) MIRROR_MESSAGE(record, Rs__NovaServer)
#define FLAVOR_OF(record) MIRROR_MESSAGE(record, Rs__NovaFlavor)
#define ACTION_OF(record) MIRROR_MESSAGE(record, Rs__NovaAction)
#define KEYPAIR_OF(record) MIRROR_MESSAGE(record, Rs__NovaKeypair)
#define SERVER_GROUP_OF(record) MIRROR_MESSAGE(record, Rs__NovaGroup)
#define SERVER_HOST_OF(record) MIRROR_MESSAGE(record, Rs__NovaHost)
#define AGGREGATE_OF(record) MIRROR_MESSAGE(record, Rs__NovaAggregate)
#define MIGRATION_OF(record) MIRROR_MESSAGE(record, Rs__NovaMigration)
#define LEASE_OF(record) MIRROR_MESSAGE(record, Rs__NovaLease)

/* migration.c: the record of a server's move, for who begins one and who carries it out. Each is a step of a transaction that changes the
 * server, too; 'server' is as it will be. The first gives it a migration ('type': "migration", "resize", "live-migration", "evacuation") and sets
 * server->migration_id; the second writes what became of it, in Nova's words, and where it goes. Without a migration it does nothing. */
int  nova_migration_begin(struct txn *txn, struct env *env, Rs__NovaServer *server, const char *type, const char *user_id, int64_t now_us);
void nova_migration_note(struct txn *txn, const Rs__NovaServer *server, const char *status, int64_t now_us);
void nova_migration_cut_short(struct txn *txn, const Rs__NovaServer *server, const char *status, int64_t now_us);   /* Unless it has ended. */

/* view.c: "links" of a thing; the one without a version; and a time as most of Nova has it, "2026-01-31T12:00:00Z". */
json_t     *nova_links_json(struct rest_call *call, const char *collection, const char *id);
const char *nova_bookmark(struct rest_call *call, const char *collection, const char *id);
json_t     *nova_host_id(const char *project, const char *host);   /* "hostId" */

/* page.c: ?limit and ?marker, for lists that are not made by rest_list(); of microversions before 'since' they are ignored. Fails with 400. */
struct page {
    size_t      limit;
    const char *marker;                  /* "": from the beginning. */
};
int  page_read(struct rest_call *call, uint16_t since, struct page *ret);
/* "NAME_links", when the page is full: then there may be more after 'last'. */
void page_link(struct rest_call *call, const struct page *page, json_t *answer, const char *name, const char *path, size_t count, const char *last);

/* gone.c: into the transaction with which a server's record goes. What usage, lists of deleted servers and their actions need of it stays as a
 * record of the kind GONE, for GONE_DAYS and of the last GONE_MAX servers. -ENOMEM. */
enum { GONE_DAYS = 30, GONE_MAX = 10000 };
int nova_bury(struct txn *txn, const struct mirror_record *server, int64_t now_us);

/* Resources with tables of their own; what others need of them. */
extern const struct rest_routes nova_flavor_routes, nova_keypair_routes, nova_group_routes, nova_quota_routes, nova_hypervisor_routes, nova_service_routes,
    nova_aggregate_routes, nova_usage_routes, nova_migration_routes;
/* A flavor that the caller may use; NULL: call->status is 404. */
const struct mirror_record *nova_flavor_find(struct rest_call *call, const char *id);
int nova_spec_check(struct rest_call *call, const char *name, const char *value);   /* One that is wrong fails with 400. */
WAITS int nova_flavors_first(struct nova *nova);   /* Makes those of a new cloud. */

/* quota.c */
enum { NOVA_QUOTAS = 14 };
extern const struct rest_quota nova_quotas[NOVA_QUOTAS];
int64_t nova_used(struct rest_call *call, const char *project, const char *quota);
/* rest_claim() for a project, and for the user in it when an admin gave him limits of his own. */
const struct rest_need *nova_claim(struct rest_call *call, const char *project, const char *user, const struct rest_need *needs, uint32_t count);

/* tell.c: what only the hypervisor of the server's host knows or can do, asked of that host; '*ret' is the caller's. -ENOENT: the guest is not there;
 * -ENOSYS: it has no agent; -E_UNAVAILABLE, ...: the host does not answer. */
WAITS int  nova_tell(struct nova *nova, const Rs__NovaServer *server, Rs__NovaAsk *question, struct arena *arena, json_t **ret, struct error *err);
void       nova_tell_start(struct nova *nova);
WAITS void nova_tell_stop(struct nova *nova);   /* Before the hypervisor ends. */

/* life/delegate.c */
void       nova_delegate_start(struct nova *nova);
WAITS void nova_delegate_stop(struct nova *nova);

/* delegate_call.c */
WAITS int nova_delegate_call(struct nova *nova, const Rs__NovaStep *step, int64_t ms, struct rpc_message **ret_reply, struct error *err);
/* For a guest on another host that asks this host's router for metadata. In the arena; NULL: none. */
WAITS const Rs__NovaServer *nova_delegate_metadata(struct nova *nova, const char *server_id, const char *port_id, struct arena *arena);

struct hypervisor;
struct nova {
    struct nova_options      options;
    struct rest              rest;
    struct nova_host_options host;           /* Of this process; its name is NULL without nova_host_start(). */
    struct hypervisor       *hypervisor;     /* Likewise NULL. */
    struct life             *life;           /* What makes servers so (life/). */
    struct freezer          *freezer;        /* Guests of this host that may be frozen (freeze.c). */
    struct waitq             told;           /* Woken when 'telling' is 0 (tell.c). */
    uint32_t                 telling;
    bool                     silent;
    struct mirror            volumes;        /* With 'proxy_for': their sizes (life/grow.c). */
    struct mirror_listener for_volumes;   /* api/for_volumes.c */
    struct delegated        *delegated;      /* Steps that run for other hosts (life/delegate.c). */
    struct wait_group        delegating;
};
static inline struct nova *nova_of(const struct rest_call *call) { return call->ctx; }
int nova_query_time(struct rest_call *call, const char *name, int64_t *ret);

/* api/for_volumes.c: between these two, the volume service can ask about zones and guests. */
void nova_for_volumes_start(struct nova *nova);
void nova_for_volumes_stop(struct nova *nova);

#endif
