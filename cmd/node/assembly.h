/* cmd/node/assembly.h - what the files that start, stop and wire a process share. */
#ifndef CMD_NODE_ASSEMBLY_H
#define CMD_NODE_ASSEMBLY_H

#include "cluster/member_text.h"
#include "admin/services.h"
#include "compute/network/agent/agent.h"

/* What only a process on a real machine has. The control loop's. */
struct process {
    struct http_server *http[RANKS]; /* NULL: this process has no such server. */
    struct http_server *admin_api;   /* Reached through the dashboard's port. */
    struct http_server *project_api;
    struct web_ports *web_ports;
    struct tls *tls;
    struct tls *nbd_tls;                         /* With certificates of clients; NULL: none are asked for. */
    struct tls *rpc_server_tls, *rpc_client_tls; /* Between nodes; NULL: plain TCP. */
    struct blob_cache *object_cache;
    char *admin_password, *demo_password; /* Of a fresh cloud; NULL once users exist. */
    uint64_t admin_reset;                 /* The admin_reset_revision() that the credential files have. */
    bool admin_remembered, writes_credentials;

    struct network_agent *network_agent; /* NULL: this host makes no networks. */
    struct share_host *shares;           /* Likewise. */
    char own_host[TOKEN_ADDRESS_MAX];    /* For cloud_own_host(). */
    char tunnel_ip[IP_TEXT_MAX];         /* "": this is the only host. */
    struct error no_compute;             /* Why servers cannot run here. */
    bool compute_stopping;
    bool leaving; /* The machine stops, and a task in 'leave' prepares for that. */
    struct task_group leave;
    atomic_bool force_stop; /* A second signal came: guests are not waited for. */

    /* cloud_restart.c */
    struct rpc *seat; /* Of a proxy's successor: answers who calls the node. */
    struct rpc_tcp *seat_tcp;
    bool succeeded; /* The next process serves. */
    bool again;     /* This process becomes the next when it has ended in order. */
    int status;     /* Of its exit. */
};

/* What a command adds to the start. Each may be NULL. */
struct cloud_hooks {
    /* Once the control store is open, before drives and policies are used. It may set the exit status. */
    int (*complete_plan)(struct cloud *cloud, struct error *err);
    void (*announce)(const struct cloud *cloud); /* Prints lines of the banner. */
};

/* Runs until SIGTERM or SIGINT; the exit status. Members that join are added to the plan. */
int cloud_run(struct cloud_plan *plan, const struct cloud_hooks *command_hooks);

/* cloud.c: a server on the port of a rank. */
int cloud_listen(struct cloud *cloud, unsigned rank, http_handler handler, void *ctx, struct error *err);

/* cloud_objects.c: the object service of each loop, and the port of Swift and S3. */
WAITS int cloud_objects_start(struct cloud *cloud, struct error *err);
WAITS int cloud_objects_listen(struct cloud *cloud, struct error *err);
WAITS void cloud_objects_stop(struct cloud *cloud, int64_t deadline);
void cloud_objects_free(struct cloud *cloud);
struct http_server *cloud_objects_server(const struct cloud_loop *loop);
bool cloud_objects_host_is_website(const struct cloud_loop *loop, const struct http_request *rq);
/* Does the request's host name a website, a bucket, or an account or container of Swift? */
bool cloud_objects_host_has_bucket(const struct cloud_loop *loop, const struct http_request *rq);
/* cloud.c: cloud_listen() in two steps. */
struct http_server *cloud_server_new(struct cloud *cloud, struct env *env,
                                     const struct http_server_options *options, http_handler handler,
                                     void *ctx, unsigned rank);
int cloud_server_listen(struct cloud *cloud, unsigned rank, struct error *err);

/* cloud_gate.c: started before the services read their records. */
WAITS int cloud_gate_start(struct cloud *cloud, struct error *err);
http_gate cloud_gate_of(const struct cloud *cloud, unsigned rank); /* Its context is the cloud. */
/* For http_request.before_success: a change of users or keys is acknowledged when every proxy must know it. */
WAITS void cloud_outlast_leases(void *ctx, struct http_request *rq);

/* cloud_public_address.c: after the services listen, and stopped before they drain. */
WAITS int cloud_public_address_start(struct cloud *cloud, struct error *err);
WAITS void cloud_public_address_stop(struct cloud *cloud);
const char *cloud_public_host(const struct cloud *cloud); /* That address, or else this node's. */

/* cloud_volumes.c: Cinder, over the disks. */
WAITS int cloud_volumes_start(struct cloud *cloud, struct error *err);

/* cloud_images.c: Glance. */
WAITS int cloud_images_start(struct cloud *cloud, struct error *err);

/* cloud_networks.c: Neutron. */
WAITS int cloud_networks_start(struct cloud *cloud, struct error *err);

/* cloud_servers.c: Nova, after volumes, images and networks. */
WAITS int cloud_servers_start(struct cloud *cloud, struct error *err);

/* cloud_placement.c */
WAITS int cloud_balancers_start(struct cloud *cloud, struct error *err);
WAITS int cloud_placement_start(struct cloud *cloud, struct error *err);

/* cloud_dashboard.c: the web pages, and their way to the other services. */
WAITS int cloud_dashboard_start(struct cloud *cloud, struct error *err);
WAITS void cloud_console_page(void *ctx, struct http_request *rq);
bool cloud_dashboard_has_path(struct slice path);         /* Any loop. */
void cloud_dashboard_announce(const struct cloud *cloud); /* Where it is, or that it was not built. */

/* cloud_secrets.c. Each is made by whoever needs it first. Its text changes in place when it is replaced. */
WAITS int cloud_nbd_secret(struct cloud *cloud, const char **ret, struct error *err);
WAITS int cloud_metadata_secret(struct cloud *cloud, const char **ret, struct error *err);
WAITS int cloud_secrets_reload(struct cloud *cloud, struct error *err);
/* cloud_consoles.c: by cloud_servers_start(). */
WAITS int cloud_consoles_start(struct cloud *cloud, struct error *err);

/* cloud_compute.c: guests and their networks on this machine; after NBD, and gone before it. */
WAITS int cloud_compute_start(struct cloud *cloud, struct error *err);
WAITS void cloud_compute_stop(struct cloud *cloud);
bool cloud_compute_leaves(
    struct cloud *cloud); /* Is the machine stopping, with servers that could run elsewhere? */
WAITS void cloud_compute_leave(struct cloud *cloud);    /* Until they have moved, or cannot. */
void cloud_compute_announce(const struct cloud *cloud); /* How servers run here, or why they cannot. */

/* cloud_shares.c: by cloud_compute_start(). 'directory' NULL: no memory. */
int cloud_shares_start(struct cloud *cloud, const char *directory, struct error *err);

/* cloud_hung.c: from now on the process exits if its stop waits for a drive that hangs. */
void cloud_guard_stop(struct cloud *cloud);

/* cloud_cache.c. After the blob clients are made. */
int cloud_object_cache_start(struct cloud *cloud, struct error *err);

/* cloud_restart.c */
/* For `node --check` before a reload: "https" or "http", as the running process serves. */
#define RELOAD_VARIABLE "RINGSTACK_RELOAD"
/* The id under which this process calls others; at its start. */
uint32_t cloud_rpc_id(const struct cloud_plan *plan);
/* Tells who waits for it: the process before, the service manager. */
void cloud_is_ready(struct cloud *cloud);
/* Is the start to be repeated with the previous configuration, by cloud_become_next()? Before listeners are closed. */
bool cloud_start_fails(const char *why);
/* Repeats the start in that way if it takes too long. */
int cloud_limit_start(struct cloud *cloud);
/* Once the start has succeeded: tells the log and health if it was such a repetition. */
void cloud_report_fallback(void);
void cloud_stop_takes_longer(void);              /* Asks the service manager for more time. */
WAITS bool cloud_succeeded(struct cloud *cloud); /* May this process end, since there is a next one? */
int cloud_become_next(void);                     /* Returns only when it fails: an exit status. */
int cloud_spawn_next(void);                      /* The same as a new process, where exec() would block. */
/* Takes no new connections; waits as long as the notice lasts. */
WAITS void cloud_drain(struct cloud *cloud);

/* cloud_nbd.c */
WAITS int cloud_nbd_start(struct cloud *cloud, struct error *err);
bool cloud_nbd_credentials(const struct cloud *cloud);        /* Do clients over TCP need them? */
bool cloud_nbd_credentials_chosen(const struct cloud *cloud); /* Wherever the server listens? */
/* For rpc_tcp_options.stream: the disks of a guest on a compute host that is no proxy. The tag is its server's id. */
void cloud_nbd_stream(void *cloud, struct conn *conn, uint32_t node, const struct rpc_credential *credential,
                      const uint8_t tag[16]);
/* The server whose guest made this connection to nbd.sock. -EACCES: it is no guest. */
WAITS int cloud_nbd_guest(struct cloud *cloud, const struct conn *conn, char ret_server[UUID_TEXT_MAX],
                          struct error *err);

/* cloud_hypervisor.c: a compute host that is no proxy. */
WAITS int cloud_hypervisor_start(struct cloud *cloud, struct error *err);
WAITS void cloud_hypervisor_stop(struct cloud *cloud);
void cloud_hypervisor_reconnect(void *cloud, const char *server_id);

/* cloud_credentials.c: passwords of a fresh cloud, kept in openrc, openrc-demo and clouds.yaml, mode 0600. The first
 * sets admin_password and demo_password unless users were made before; the second marks that they were. */
WAITS int cloud_credentials_prepare(struct cloud *cloud, struct error *err);
/* With stored members: before all of that. */
WAITS int cloud_credentials_turn(struct cloud *cloud, struct error *err);
WAITS int cloud_credentials_made(struct cloud *cloud, struct error *err);
/* Brings the URLs in these files up to date, and logs a failure. */
WAITS void cloud_credentials_readdress(struct cloud *cloud);
WAITS void cloud_credentials_follow_own_host(struct cloud *cloud);
const char *cloud_own_host(const struct cloud *cloud); /* Never 0.0.0.0, and never the public address. */
void cloud_name_public_host(struct cloud *cloud);      /* In the catalog. */
/* s3.env: the admin's access key. */
WAITS int cloud_credentials_s3(struct cloud *cloud, struct error *err);
/* Keeps the files of any proxy up to date with `cluster reset-admin`. */
int cloud_credentials_follow(struct cloud *cloud);

#endif
