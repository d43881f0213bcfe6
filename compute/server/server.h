/* compute/server/server.h - what requests for servers share (server_*.c, disk.c, nic.c, ..._api.c).
 *
 * A handler only changes records: server_begin() judges by the table of state.h, and gives a copy with the job that the agents (life/) will do;
 * the handler adds its arguments, and server_put() puts it into the call's transaction. */
#ifndef COMPUTE_SERVER_SERVER_H
#define COMPUTE_SERVER_SERVER_H

#include "compute/server/private.h"
#include "compute/server/state.h"

enum {
    SERVERS_AT_ONCE = 1000,          /* That one request makes. */
    SERVER_DISKS_MAX = 26,           /* "/dev/vda" to "/dev/vdz". */
    SERVER_NICS_MAX = 16,
    SERVER_SHUTDOWN_S_MAX = 3600,    /* Of the image property "os_shutdown_timeout". */
    SERVER_TAGS_MAX = 50,
    SERVER_GROUPS_MAX = 32,          /* Security groups that it is made with. */
    SERVER_FILES_MAX = 16,
    SERVER_USER_DATA_MAX = 65535,
    SERVER_NAME_MAX = 255,
    SERVER_TAG_MAX = 60
};

#define HANDLER(name) WAITS int name(struct rest_call *call)

/* --- One server (server.c). --- */
struct server_edit {
    const struct mirror_record *record;
    Rs__NovaServer             *server;      /* A copy to change. */
};
/* The server of the path. NULL: the call failed with 404 in Nova's words. */
const struct mirror_record *server_find(struct rest_call *call);
/* Judges, sets the job and writes down the action. Fails with 404 or 409. */
int  server_begin(struct rest_call *call, enum server_act act, struct server_edit *ret);
int  server_put(struct rest_call *call, struct server_edit *edit);
/* "action/SERVER/REQUEST", begun now; with 'done' also ended. */
void server_action(struct rest_call *call, const Rs__NovaServer *server, const char *action, bool done);
void server_trim_actions(struct txn *txn, const char *server);   /* Drops the oldest, to make room for one more. */
const char *server_admin_user(const Rs__NovaServer *server);   /* Whose password changePassword sets. */
/* The disk that it boots from; NULL: there is none. */
Rs__NovaDisk *server_root(const Rs__NovaServer *server);
bool          server_is_volume_backed(const Rs__NovaServer *server);
/* A name as a host name: RFC 1123, at most 63 characters; "server-ID" when nothing is left of it. */
char *server_host_name(struct rest_call *call, const char *name, const char *id);
/* Fails with 403 in Nova's words, when the project may not have so many. */
int   server_claim(struct rest_call *call, const char *project, int64_t instances, int64_t cores, int64_t ram, int64_t disk);
/* How much more of one it may have; INT64_MAX: as one likes. */
int64_t server_free(struct rest_call *call, const char *project, const char *quota);
int64_t server_disk(const Rs__NovaServer *server, const Rs__NovaFlavorCopy *flavor);   /* GiB of its own with that flavor: volumes have other quotas. */

/* --- How it looks (view.c). --- */
enum server_view { SERVER_BRIEF, SERVER_CHANGED, SERVER_FULL, SERVER_LISTED };   /* In lists; after a change; alone; in detailed lists. */
json_t *server_json(struct rest_call *call, const Rs__NovaServer *server, enum server_view view);
json_t *server_addresses_json(struct rest_call *call, const Rs__NovaServer *server, const char *network, bool full);   /* NULL: all. */
bool    server_shows_volume(const struct rest_call *call, const Rs__NovaDisk *disk);   /* False also for one that the build has yet to make. */

/* --- What a body says of it: each fails with Nova's status and words. --- */
/* The images that servers are made of, with what clients may see. */
int server_image(struct rest_call *call, const char *id, struct cinder_image *ret);
/* Does it fit: memory, disk (unless it is a volume's: 'size' GiB)? */
int server_check_image(struct rest_call *call, const struct cinder_image *image, const Rs__NovaFlavorCopy *flavor, const Rs__NovaDisk *root);
/* disk.c: the disks of a new server, from image, flavor and block_device_mapping. */
int server_disks(struct rest_call *call, Rs__NovaServer *server, const struct cinder_image *image);
/* After a rebuild has given it this image's properties; 'old_bus' is the "hw_disk_bus" before, or NULL. */
int server_rebuild_disks(struct rest_call *call, Rs__NovaServer *server, const struct cinder_image *image, const char *old_bus);
/* Last in a handler: commits the call's transaction together with the reservation of existing volumes among the disks from 'first' on. */
WAITS int server_reserve_volumes(struct rest_call *call, const Rs__NovaServer *server, size_t first);
/* source.c: can the server's machine, or the one that rescues it, be built, and by its host if it has one? */
struct machine;
int server_check_machine(struct rest_call *call, const Rs__NovaServer *server, bool rescue, struct machine *ret);
/* nic.c: its interfaces, from "networks" and "security_groups". */
int server_groups(struct rest_call *call, Rs__NovaServer *server);
int server_nics(struct rest_call *call, Rs__NovaServer *server);
/* Before everything else: "networks": "auto" makes a network for a project that has none. */
WAITS int server_auto_network(struct rest_call *call);
/* flavor_of.c: the flavor that the caller may use, as the server gets it. NULL: the call failed with 400. */
Rs__NovaFlavorCopy *server_flavor(struct rest_call *call, const json_t *reference);

HANDLER(server_list);                    /* list.c */
HANDLER(server_detail);

extern const struct rest_routes nova_server_routes, nova_action_routes, nova_metadata_routes, nova_image_routes, nova_attach_routes, nova_instance_action_routes,
    nova_console_routes, nova_security_routes, nova_old_network_routes, nova_old_volume_routes;

#endif
