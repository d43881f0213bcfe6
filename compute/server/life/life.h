/* compute/server/life/life.h - what makes servers so: shared by the files of this folder, and begun by service.c. README.md has the picture.
 *
 * A server's job is a row of steps (work.c). Each step looks whether what it is for is so already, and makes it so: whoever dies in the middle is
 * followed by one that begins with the first step again. What a step makes has its id in the record before it is made, so nothing is lost.
 *
 * All on the loop thread, as tasks. */
#ifndef COMPUTE_SERVER_LIFE_LIFE_H
#define COMPUTE_SERVER_LIFE_LIFE_H

#include "compute/server/host.h"
#include "compute/server/machine.h"

enum {
    LIFE_HOSTS_MAX = 3,                  /* That try to build or start a server. */
    LIFE_TRIES_MAX = 4,                  /* At what may pass; then the job has failed. */
    LIFE_STEP_MS = 60 * 1000,            /* One thing that a step waits for. */
    LIFE_STOP_MS = 60 * 1000,            /* A guest gets so long to switch itself off; Nova's default. */
    LIFE_BUSY_MS = 10 * 1000,            /* A disk whose guest just ended is let go within it. */
    LIFE_NOTES_MAX = 4096                /* Guests that changed by themselves, and were not looked at yet. */
};

struct life_note;
struct life {
    struct agent     *scheduler, *strays;   /* One of each in the cloud. */
    struct agent     *refused;           /* On every proxy: retry.c. */
    struct agent     *work;              /* Of this host; NULL without nova_host_start(). */
    struct task_group tasks;             /* Signs of life. */
    struct life_note *notes;             /* Servers of this host whose guests are to be looked at. */
    uint32_t          note_count;
    struct mirror_listener volumes;      /* Of the volume service. */
    struct hypervisor_info info;         /* Of this host. */
    struct firmware_watch *firmware;     /* Servers of this host with UEFI variables or a TPM. */
    struct waitq      firmware_added;
    struct task_group watchers;          /* Of all hosts; they run without nova_host_start() too. */
    struct sighting  *sightings;         /* lease.h */
    struct lease     *lease;
    struct mirror_listener leases;       /* liveness.c */
    struct mirror_listener abandoned;    /* On proxies: scheduler.c. */
    int64_t           started_at;
    bool              leaving;           /* leave.c: the machine is about to stop, */
    int64_t           moved_at;          /* and a server was last seen on its way then. */
    uint32_t          shares_left;       /* At the last look. */
    bool              halting;
    struct wait_group stopping;          /* nova_host_stop() runs. */
};

/* For service.c, after the records are there and before they go. */
int        life_start(struct nova *nova, struct error *err);
WAITS void life_stop(struct nova *nova);

/* --- One attempt at a server (record.c). --- */
struct work {
    struct nova    *nova;
    struct agent   *agent;               /* Whose attempt it is. */
    const char     *key;                 /* Of the record. */
    Rs__NovaServer *s;                   /* As it was at the last look or change; in the arena. */
    struct arena   *arena;
    struct error   *err;
    uint32_t        tries;
    int64_t         started_us;
};
bool life_open(struct work *w, struct nova *nova, struct agent *agent, const char *key, uint32_t tries, struct arena *arena, struct error *err);
bool life_still(const struct work *w);   /* Does the record want this job still? */
bool life_here(const struct work *w);    /* Is it a server of this process's host? */

/* Changes the record as it is now, and w->s with it; 'edit' is called again when somebody else was faster. -E_STALE: the job is another one by now,
 * or the server is gone. */
typedef int (*life_edit)(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg);
WAITS int life_change(struct work *w, life_edit edit, const void *arg);
/* The job is over, with 'rc' and w->err. 'also' may be NULL. */
WAITS int life_end(struct work *w, int rc, life_edit also, const void *arg);
/* An event of one of the server's actions, into the transaction: of the current request, or of the last unfinished action of that name. */
struct life_event {
    const char *action;                  /* NULL: the request's. */
    const char *event;                   /* "compute_attach_volume" */
    int         rc;
    const char *why;
    int64_t     started_us;
};
void life_event_add(struct txn *txn, const Rs__NovaServer *s, const char *request, const struct life_event *event, const char *host, int64_t now_us);

/* --- Rules (rule.c): pure. --- */
struct life_rule {
    const char *event;                   /* Nova's name for it, in the server's actions. */
    const char *vm_state;                /* Of the server when it went well. NULL: as before. */
    int         power;                   /* Likewise; -1: as before. */
    int         wants_power;             /* Likewise. */
    bool        breaks;                  /* A failure leaves the server in error. */
};
const struct life_rule *life_rule(Rs__NovaJob job);
/* The record after the job. Texts are borrowed. */
void life_settle(Rs__NovaServer *s, int rc, const char *why, Rs__NovaFault *fault, int64_t now_us);
/* Whose agent has to do something about it? */
bool life_needs_host(const Rs__NovaServer *s);                  /* The scheduler's. */
bool life_wants(const Rs__NovaServer *s, const char *host);     /* That host's. */
bool life_is_start(const Rs__NovaServer *s);                    /* A start or a reboot. */
bool life_is_refused(const Rs__NovaServer *s);                  /* One that its host has given up: any proxy's. */
bool life_guest_is_on(const Rs__NovaServer *s);                 /* Running or paused, by the record. */
bool life_may_pass(int rc);

/* --- The agent of this host (work.c, host.c). --- */
WAITS int life_work(void *nova, const char *key, uint32_t tries, struct arena *arena, struct error *err);
WAITS int life_look(struct work *w);                            /* Its guest changed by itself, or this host was off. */
char     *life_cpu_model(const struct nova *nova);              /* Of guests that start here; borrowed. */
void      life_note(struct nova *nova, const char *server_id);  /* Its guest is to be looked at. */
/* delegate.c: on a compute host that is no proxy, what touches disks, volumes, images and ports is done by a proxy. The texts may be NULL. */
#define STEP(name) RS__NOVA_STEP__WHAT__##name
static inline bool life_delegates(const struct work *w) { return w->nova->options.proxy_for != NULL; }
WAITS int life_delegate(struct work *w, Rs__NovaStep__What what, const char *id, const char *text, bool coming);
/* As the store has it now, in the arena. */
WAITS int life_read_server(struct nova *nova, const char *id, struct arena *arena, const Rs__NovaServer **ret, struct error *err);

WAITS int  life_volumes_start(struct nova *nova, struct error *err);   /* grow.c; the second after this host's tasks have ended. */
void       life_volumes_stop(struct nova *nova);
/* grow.c: a listener of the volume service's records; the guest gets to know which of its volumes grew. */
void      life_volume_changed(void *nova, const char *key);
bool      life_growth_due(struct nova *nova, const Rs__NovaServer *s);   /* On this host, now. */
WAITS int life_grow(struct work *w);
/* await.c: runs a call that waits for the guest. -E_STALE: a later request has ended the wait. */
typedef WAITS int (*life_guest_call)(struct work *w, const void *arg);
WAITS int life_await_guest(struct work *w, life_guest_call call, const void *arg);
/* unbuilt.c: a server whose build has failed gives its volumes back. */
bool      life_is_unbuilt(const Rs__NovaServer *s);
bool      life_unbuilt_has_volumes(const Rs__NovaServer *s);
WAITS int life_unbuilt_release(struct work *w);

/* --- Steps: 0 when it is so. --- */
/* disk.c: all that are wanted, in the order in which they are called: made, attached in the guest, known as attached. */
WAITS int life_disks(struct work *w);
WAITS int life_disks_came(struct work *w);
WAITS int life_disks_leave(struct work *w);                     /* With the server: all. */
WAITS int life_disk_comes(struct work *w, const Rs__NovaDisk *d);
WAITS int life_disk_came(struct work *w, const Rs__NovaDisk *d);
WAITS int life_disk_leaves(struct work *w, const Rs__NovaDisk *d, bool with_server);
WAITS int life_disk_drop(struct work *w, const char *id);       /* One of the server's own. */
const struct policy *life_policy(const struct nova *nova);      /* Of servers' own disks. */
/* nic.c: ports are bound to this host; given up. */
WAITS int life_nics(struct work *w);
WAITS int life_nic_comes(struct work *w, const Rs__NovaNic *n);
WAITS int life_nic_bind(struct work *w, const Rs__NovaNic *n, const char *host, bool coming);
WAITS int life_nic_leaves(struct work *w, const Rs__NovaNic *n);
WAITS int life_nics_leave(struct work *w);
WAITS bool life_port_is_deleted(struct work *w, const char *port_id);   /* False if that is in doubt. */
WAITS int life_nics_prune(struct work *w);                      /* Interfaces whose ports were deleted are to leave. */
/* guest.c: it runs, with everything that the record has; the same if it is to run; nothing of it is left on this host. */
WAITS int life_guest_of(struct work *w, struct guest *ret);     /* Not a step: what it is, with taps and config drive made. */
WAITS int life_guest_on(struct work *w);
WAITS int life_guest_as_wanted(struct work *w);
WAITS int life_guest_off(struct work *w);                       /* By its power button, then by the plug. */
WAITS int life_guest_gone(struct work *w);
uint32_t  life_shutdown_ms(const Rs__NovaServer *s);            /* How long its guest may take to shut down. */
WAITS int life_guest_leaves(struct work *w);                    /* Gone, to start again here or elsewhere with its firmware state. */
struct guest_disk life_guest_disk(const struct machine *m, const Rs__NovaDisk *d);
WAITS int life_guest_nic(struct work *w, const struct machine *m, const char *port_id, struct guest_nic *ret);   /* Waits for its tap. */
/* firmware.c: UEFI variables and TPM state. */
WAITS int life_firmware_restore(struct work *w, const struct guest *guest);   /* Before the guest starts or arrives. */
WAITS int life_firmware_claim(struct work *w);                  /* After that: this host's files count, and are followed. */
WAITS int life_firmware_save(struct work *w);
int       life_firmware_put(struct txn *txn, const char *server_id, bool secure_boot, struct slice variables);   /* OVMF's file, for a new server. */
int       life_firmware_drop(struct txn *txn, const char *server_id);
int       life_firmware_watch(struct nova *nova, const char *server_id);
WAITS void life_firmware_follow(void *nova);                    /* A task: saves what changes. */
WAITS void life_firmware_stop(struct nova *nova);               /* After that task: saves a last time. */
/* passthrough.c: PCI devices. The first claims the server's, resets them unless its guest runs, and adds them to 'guest'. */
WAITS int life_pci_attach(struct work *w, enum guest_state state, struct guest *guest);
WAITS void life_pci_check(struct nova *nova);                   /* Records which of this host's devices are usable. */
/* scheduler.c: Placement gives the flavor's resources on that host to the server, or to its migration. */
int       life_allocate(struct txn *txn, const Rs__NovaHost *host, const Rs__NovaServer *s, const Rs__NovaFlavorCopy *flavor, bool to_migration);
/* Ends a move that nobody can confirm or revert any more. The server then holds its flavor on its host, and nothing else. */
int life_drop_move(struct txn *txn, Rs__NovaServer *s, int64_t now_us);
/* part.c: disks and interfaces come and go while there is no job. */
WAITS int life_parts(struct work *w);
bool      life_parts_due(const Rs__NovaServer *s);              /* Is there one? */
bool      life_parts_leaving(const Rs__NovaServer *s);
WAITS int life_parts_abandon(struct work *w);                   /* One that is leaving does so without its dead host. */
int       life_name_devices(Rs__NovaServer *s, struct arena *arena);   /* "/dev/vdb", for disks that have no name. */
void      life_parts_settle(const Rs__NovaServer *done, Rs__NovaServer *s);   /* What was wanted in 'done' is attached in 's'. */
void      life_uproot(Rs__NovaServer *s);                       /* It is somewhere else: volumes and ports are wanted there. */
/* delete.c: everything goes, the record last. */
WAITS int life_delete(struct work *w);
/* The steps of the recycle bin, which is a higher module. They run on a proxy. */
struct life_bin {
    /* In the transaction that accepts the deletion, since the client may delete the ports next. 'server' is as before the request. */
    int (*note_deletion)(struct rest_call *call, const Rs__NovaServer *server);
    /* Before ports and disks go. If the bin keeps the server, this sets '*ret_kept' and takes the kept disks out of w->s. */
    WAITS int (*keep_server)(struct work *w, bool *ret_kept);
    /* After the shelved image is filled. It may make a disk with the image's id. */
    WAITS int (*keep_shelved_disk)(struct work *w);
};
WAITS int life_drop_shelved_disk(struct work *w);               /* That disk. */
/* image.c: images and own disks. */
WAITS int life_image_step(struct work *w, Rs__NovaStep__What what);   /* Those that are called IMAGE_..., and ROOT_REFILL. */
WAITS int life_snapshot(struct work *w);
WAITS int life_replace_root(struct work *w);                    /* By one of the image that the job names. */
WAITS int life_rescue_disk(struct work *w);
WAITS int life_drop_rescue_disk(struct work *w);
WAITS int life_shelve_image(struct work *w);
WAITS int life_offload(struct work *w);                         /* Ends its job: the server has no host then. */
WAITS int life_drop_shelved_image(struct work *w);
/* Instead of life_end(): what they have left half done is taken back. */
WAITS int life_snapshot_failed(struct work *w, int rc);
WAITS int life_unshelve_failed(struct work *w, int rc);
/* move.c: from one host to another; each is called on the host whose turn it is. */
WAITS int life_resize(struct work *w);
WAITS int life_grow_root(struct work *w);
WAITS int life_confirm(struct work *w);
WAITS int life_revert(struct work *w);
WAITS int life_migrate(struct work *w);
WAITS int life_migrate_failed(struct work *w, int rc);
/* follow.c: guest_migrate() for this work; admins may end or hasten it. */
WAITS int life_send_guest(struct work *w, const char *uri);
bool      life_is_unwanted(const struct work *w);               /* An admin has ended its migration. */
WAITS int life_build_failed(struct work *w, int rc);            /* Another host may try, when it was this one's fault. */
bool      life_has_choice(struct work *w);                      /* Is another host left to try? */
bool      life_may_restart_elsewhere(struct work *w);           /* Is it an automatic restart, for which another host is left? */
WAITS int life_give_up_host(struct work *w, int rc);            /* The scheduler is to find that. */
/* retry.c: a start or a reboot whose guest does not start on its host. */
WAITS bool life_may_start_elsewhere(struct work *w);
int        life_retry_start(struct nova *nova);                 /* The agent that finds the next host. */

/* --- The scheduler (schedule.c): pure. --- */
struct schedule {
    const struct mirror         *mirror;
    const Rs__NovaServer        *server;
    const Rs__NovaFlavorCopy    *flavor;   /* What it is to have. */
    int64_t                      now_us;
    uint64_t                     random;   /* Among equals. */
    struct arena                *arena;
    const struct nova           *nova;     /* Tells the hosts' zones; NULL: any host that passes will do. */
};
enum { SCHEDULE_NEEDS_MAX = 16 };
uint32_t schedule_needs(const Rs__NovaServer *server, const Rs__NovaFlavorCopy *flavor, struct placement_need out[SCHEDULE_NEEDS_MAX]);
/* NULL: none is left; '*ret_why' tells operators which filter took the last ones. */
const Rs__NovaHost *schedule_choose(const struct schedule *s, const char **ret_why);
const Rs__NovaNic *life_nic_of(const Rs__NovaServer *s, const char *id);
int64_t life_deadline(const struct work *w);

#endif
