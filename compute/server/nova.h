/* compute/server/nova.h - the server service: OpenStack's compute API (Nova v2.1) over records (proto/server.proto).
 *
 * Requests change records; life/ makes servers so: a scheduler, and an agent on each host with a hypervisor. README.md says what belongs where. */
#ifndef COMPUTE_SERVER_NOVA_H
#define COMPUTE_SERVER_NOVA_H

#include <stdatomic.h>
#include <sys/types.h>

#include "compute/image/glance.h"
#include "base/uuid.h"
#include "compute/network/neutron.h"
#include "proxy/block/api/cinder.h"

enum { SERVER_ALIVE_S = 20, SERVER_DEAD_S = 60 };

struct nova;
struct nova_options {
    struct env          *env;
    struct control      *control;
    struct rpc          *rpc;            /* To servers' hosts; NULL: this is the only one. */
    struct identity     *identity;
    struct neutron      *neutron;
    struct cinder       *cinder;
    struct glance       *glance;
    struct disk_service *disks;
    const struct life_bin *bin;          /* NULL: there is no recycle bin. */
    const struct policy *policies;       /* Storage policies; the default one is for servers' own disks. Borrowed. */
    uint32_t             policy_count;
    const char          *metadata_secret;   /* Shared with other metadata proxies; NULL: there are none. Borrowed. */
    uint16_t             console_port;      /* Where nova_console_handle() is found. */
    const char          *console_url;    /* Its public origin; NULL: that port on the host that the client asked. */
    bool                 tls;
    struct tls          *client_tls;     /* To other members of the cluster; NULL: plain TCP. */
    /* Answers a request for the page around a console, which is the dashboard's; NULL: 404, and WebSockets alone. */
    WAITS void         (*console_page)(void *ctx, struct http_request *rq);
    void                *console_page_ctx;
    /* Not NULL: this is a compute host and no proxy. It has no identity, volumes, images and disks, and asks the node that this names; 0: none is up. */
    uint32_t           (*proxy_for)(void *ctx, const char *server_id);
    /* The name of the compute host that calls under this id; NULL: it is none. May be NULL. */
    const char        *(*host_of)(void *ctx, uint32_t rpc_id);
    /* A number that tells the failure zones of nodes apart, with the zone's own number in its low 16 bits. May be NULL. */
    uint32_t           (*zone_of)(void *ctx, uint32_t node);
    const struct rooms  *rooms;          /* ring/rooms.h; may be NULL. */
    void                *ctx;
};
WAITS int  nova_start(const struct nova_options *options, struct nova **ret_nova, struct error *err);
WAITS struct nova *nova_stop(struct nova *nova);     /* After the last request. Accepts NULL; returns NULL. */
struct rest *nova_rest(struct nova *nova);
WAITS void nova_handle(void *nova, struct http_request *rq);   /* An http_handler. */
extern const struct rest_api nova_api;
/* For the NBD server: servers' own disks, by their ids. -ENOENT: it is none. */
WAITS int nova_find_disk(void *nova, struct slice name, struct nbd_export *ret, struct error *err);
/* May this process have the disk or volume of the export now? -EBUSY: its server is on another host. -E_UNAVAILABLE, ...: that cannot be known now.
 * Sets 'late' for one whose guest is just migrating to this host. */
WAITS int nova_disk_turn(struct nova *nova, struct nbd_export *export, struct error *err);

/* May the guest of this server have the disk, on that host? -EACCES; errors and '*ret_late' as above. */
WAITS int nova_guest_disk(struct nova *nova, const char *host, const char *server_id, struct slice disk_id, bool *ret_late, struct error *err);
/* The server's host, if that runs on this node; else NULL. Borrowed until the next wait. */
const char *nova_host_on_node(const struct nova *nova, const char *server_id, uint32_t node);
/* -ENOENT: the process is no guest of this host. Accepts NULL. */
WAITS int nova_guest_of_process(struct nova *nova, pid_t pid, uid_t user, char ret_server[UUID_TEXT_MAX]);

/* --- This host (life/host.c). --- */
struct network_agent;
enum { NOVA_RESERVED_MEMORY_AUTO = -1 };   /* A quarter of the host's memory, at most 2 GiB. */
struct nova_host_options {
    const char           *name;          /* The host's. */
    const char           *directory;
    const char           *virt_type;     /* "kvm", "qemu"; "auto" or NULL: KVM where it can run a guest kernel. */
    const char           *secure_boot_certificates;   /* A folder; may be NULL. */
    const char           *cpu_model;     /* "host-model", "host-passthrough", or one of libvirt's; "" or NULL: the default. */
    int64_t               reserved_memory_mib;   /* Not given to servers; or NOVA_RESERVED_MEMORY_AUTO. */
    const char           *nbd_socket;
    const char           *migrate_ip;    /* NULL: alone. */
    uint16_t              migrate_port;  /* 0: any. */
    struct tls           *server_tls, *client_tls;   /* Between members of the cluster; NULL: plain TCP. */
    struct network_agent *network;
    const char           *netns;         /* Path of the namespace that it makes for taps and guests; NULL: the process's. */
    uint64_t              disk_gb;       /* Of the cloud's storage, that servers' disks may have. */
    bool                  keep;          /* Guests outlive this process when it ends in order. */
    /* nova_host_stop() gives each guest its shutdown time-out. Once '*force_stop' is true, those left are powered off within a second.
     * 'awaiting' gets a line for the operator about each of them, every ten seconds, and must not wait. Both may be NULL. */
    atomic_bool          *force_stop;
    void                (*awaiting)(void *ctx, const char *line);
    bool                (*storage_ready)(void *ctx);   /* Until then, guests that were running before are not started again. May be NULL. */
    /* Is the other end a proxy, or else the compute host of that name, which may be NULL? May be NULL: every member is. */
    bool                (*peer_is)(void *ctx, const struct conn *peer, const char *host);
    void                (*reconnect)(void *ctx, const char *server_id);   /* With 'proxy_for': ends its guest's connections to disks. */
    void                 *ctx;
};
/* Borrows what 'options' point to. From now on servers may come here. -E_FORBIDDEN, -ENOENT: this machine can have none, and 'err' says why. */
WAITS int  nova_host_start(struct nova *nova, const struct nova_host_options *options, struct error *err);
WAITS void nova_host_stop(struct nova *nova);
/* How servers run here: "KVM", "emulated, which is slow: REASON". NULL: this is no compute host. */
const char *nova_host_accelerator(const struct nova *nova);
uint32_t    nova_host_servers(const struct nova *nova);   /* That are on this host, or on their way to it. */

/* --- What guests are told (guest_data/): over HTTP, and on a config drive. --- */
/* For network_agent_options.metadata. */
WAITS void nova_metadata(void *nova, const char *port_id, struct http_request *rq);
/* The metadata port of the cloud (8775), for proxies of others: X-Instance-ID with its signature. */
WAITS void nova_metadata_handle(void *nova, struct http_request *rq);
/* Writes a config drive (ISO 9660, label config-2) for the server to 'path'. */
WAITS int  nova_config_drive(struct nova *nova, const char *server_id, const char *path, struct error *err);

/* --- Consoles (console/): VNC and serial over WebSocket, by tokens that the API gives. --- */
WAITS void nova_console_handle(void *nova, struct http_request *rq);   /* Of the console port (6080). */
/* Makes a token for a server's console, good for NOVA_CONSOLE_S; its URL is in the arena. 'type': "novnc", "serial". 'host_url': where the client
 * found this service ("http://cloud:8774"). -ENOENT: no server, or it is on no host. */
enum { NOVA_CONSOLE_S = 600 };
WAITS int  nova_console_url(struct nova *nova, const char *server_id, const char *type, const struct identity_context *who, const char *host_url, struct arena *arena, const char **ret_url, struct error *err);

#endif
