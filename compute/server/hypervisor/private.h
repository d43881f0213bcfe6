/* compute/server/hypervisor/private.h - what the files of the hypervisor share; nobody else includes it.
 *
 *   guest.c, device.c, ...: calls  ->  call.c: a job on a worker, with the connection  ->  virt_helper.c, in its process  ->  our libvirtd
 *   link.c: what libvirt tells by itself, back on the loop thread */
#ifndef COMPUTE_SERVER_HYPERVISOR_PRIVATE_H
#define COMPUTE_SERVER_HYPERVISOR_PRIVATE_H

#include <libvirt/libvirt.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/periodic.h"
#include "base/text.h"
#include "base/uuid.h"
#include "base/watchdog.h"
#include "compute/server/hypervisor/address_width.h"
#include "compute/server/hypervisor/stand_in.h"
#include "compute/server/hypervisor/virt.h"

enum {
    HYPERVISOR_CALLS = 6,              /* Workers that may wait for libvirt at a time: disks need the others, and guests need disks. */
    HYPERVISOR_LONG_CALLS = 4,         /* The same for what takes a while: starting, saving, moving. */
    HYPERVISOR_WAITING_MAX = 1024,     /* Calls that wait for one of those. */
    HYPERVISOR_XML_MAX = 256 * 1024,
    HYPERVISOR_NAME_MAX = 64,          /* Of an export, a tap, a device. */
    HYPERVISOR_RUN_MAX = 40,           /* A short path, since names of sockets have room for 107 bytes. */
    GUEST_PORTS_OWN = 6,               /* For each guest's controllers, and what else it always has. */
    GUEST_DEVICE_MAX = 16,
    GUEST_TB_CACHE_MIB = 32            /* Of translated code; QEMU would take up to 1 GiB a guest. */
};

/* Where the daemon and its QEMUs see things: the same on every host, so that a guest finds them when it moves. daemon.c mounts them. */
#define GUEST_RUN "/run/libvirt/guests/"
#define GUEST_LOG "/var/log/libvirt/guests/"
#define GUEST_NVRAM "/var/lib/libvirt/qemu/nvram/"
#define GUEST_DRIVES "/var/lib/libvirt/drives/"
#define GUEST_NBD "/run/libvirt/nbd"
#define GUEST_OVMF "/usr/share/OVMF/OVMF_"   /* The 4M builds, which both Debian 12 and 13 have. */
#define GUEST_DISK_BRIDGE "ua-disk-bridge"
#define GUEST_SCSI "<controller type='scsi' index='0' model='virtio-scsi'/>"

/* A guest that a call is changing; lives in its task. */
struct guest_busy {
    struct guest_busy *next;
    char               id[UUID_TEXT_MAX];
    uint32_t           reboots;        /* Seen meanwhile. */
};
/* A guest that something happened to; a task looks after it (link.c). */
struct guest_watch {
    struct guest_watch *next;
    struct hypervisor  *h;
    char                id[UUID_TEXT_MAX];
    bool                again;
    uint32_t            failures;   /* State queries that have failed since the last event. */
};

enum { LINK_EVENTS_MAX = 256, LINK_IDLE_MAX = HYPERVISOR_CALLS + HYPERVISOR_LONG_CALLS };
enum { LINK_RETRIES_MAX = 120 };   /* Retries of a state query or a listing. Their pauses add up to about ten minutes. */
/* A connection that one call has to itself. */
struct link {
    struct virt_link *connection;
    uint64_t          generation;
};

struct supervision {
    struct periodic job;
    struct watchdog watchdog;
    char            address[HYPERVISOR_RUN_MAX + 32];
    pid_t           answered;          /* The last daemon that did. */
    uint32_t        client_misses;     /* The last result of virt_watch(). */
    int64_t         failed_at;         /* Of the last call, if it reached no daemon; else 0. */
};

/* The last request to unplug a device. */
struct unplug_request {
    char    id[UUID_TEXT_MAX], alias[HYPERVISOR_NAME_MAX];
    int64_t again_at;                  /* By env_now(). 0: the slot is free. */
};

enum { RELAY_KEY_BYTES = 32, UNPLUG_REQUESTS_MAX = 256 /* Beyond it, the oldest is forgotten. */ };

struct hypervisor {
    struct hypervisor_options options; /* Its texts are owned. */
    char        directory[ENV_PATH_MAX];     /* Absolute. */
    char        nbd[ENV_PATH_MAX];           /* The socket of disks, absolute; "": none. */
    char        run[HYPERVISOR_RUN_MAX];     /* "/run/rs-1f2e3d4c" */
    char        uuid[UUID_TEXT_MAX];         /* Of the host, as libvirt knows it. */
    char        uri[128];
    uint32_t    version;                     /* Of QEMU. */
    const char *virt_type;                   /* Of guests that start here: "kvm", "qemu". */
    char        accelerator[256];            /* As in hypervisor_info. */
    bool        uefi, tpm;                   /* Likewise. */
    struct address_width  address_width;     /* Likewise. */
    struct uefi_template *secure_template;   /* Likewise; NULL without OVMF. */
    bool        own_users;                   /* Each guest runs as a user of its own (users.c). */

    /* On the loop thread. */
    struct credit       calls, long_calls;
    struct task_group   tasks;
    struct waitq        events;              /* Woken by each. */
    uint64_t            event_count;
    struct guest_busy  *busy;
    struct guest_watch *watches;
    struct unplug_request unplugs[UNPLUG_REQUESTS_MAX];
    bool                listening, trimming, looking;
    uint32_t            list_failures;       /* Listings that have failed since link_look_around(). */
    struct supervision  supervision;

    struct listener    *relay;               /* For guests from other hosts (relay.c); NULL: none can come. */
    uint32_t            visits, watchers;    /* Connections from other hosts; those of them to consoles. */
    uint8_t             relay_key[RELAY_KEY_BYTES];
    char                migrate_uri[160];

    /* Between workers. */
    pthread_mutex_t lock;                    /* Held while the connection is made, and its daemon started. */
    struct virt     virt;
    struct virt_link *connection;            /* For events alone. NULL: none yet, or lost. */
    _Atomic uint64_t generation;             /* Of that connection, */
    _Atomic pid_t   helper;                  /* and the process that has it. */
    struct virt_link *idle[LINK_IDLE_MAX];   /* For calls, of the same generation. */
    uint32_t        idle_count;
    atomic_bool     connected, ending;
    atomic_bool     news_lost;               /* A call has found the connection lost: look at all guests. */
};

WAITS int accelerator_await(const struct hypervisor *h);                   /* accelerator.c: for a /dev/kvm that comes late. */
int  accelerator_choose(struct hypervisor *h, struct error *err);          /* accelerator.c, on workers. */
void guest_firmware_remove(const struct hypervisor *h, const char *id);   /* firmware.c, on workers. */
int  guest_firmware_prepare(struct hypervisor *h, struct error *err);   /* Once: secure_boot.h. */
int  guest_firmware_seed(const struct hypervisor *h, const struct guest *guest, struct error *err);   /* Before a start: boot_entries.h. */

/* --- setup.c, on workers. --- */
enum { DAEMON_PLACES = 10, GUEST_USER = 64055 /* libvirt-qemu, on each Debian. */ };
/* What is mounted for the daemon: 'ours' is in the directory; NULL: that in /run. */
extern const struct daemon_place { const char *ours, *theirs; } daemon_places[DAEMON_PLACES];
int  daemon_make_directories(char *path, mode_t mode);
int  daemon_prepare(struct hypervisor *h, struct error *err);   /* The directory, and the host's identity. */
int  daemon_configure(const struct hypervisor *h, struct error *err);
int  daemon_lend_disks(struct hypervisor *h, struct error *err);
int  daemon_open_disks(const struct hypervisor *h, struct error *err);   /* To the group of guests. */
int  daemon_lend_file(const struct hypervisor *h, const char *file, const char *name, struct error *err);   /* As GUEST_DRIVES "NAME". */

/* The group that all guests are in, and who runs them: "libvirt-qemu", or "root" where nobody else may use KVM. */
void daemon_guests_user(const struct hypervisor *h, gid_t *ret_group, const char **ret_user);
bool daemon_is_outdated(const struct hypervisor *h);            /* It runs, and was configured by an older release. */

/* --- users.c, on workers. --- */

bool  guest_users_possible(const struct hypervisor *h);
uid_t guest_user(const char *id);                               /* The same on every host. */
uid_t guest_running_user(const struct hypervisor *h, const char *id);   /* GUEST_USER if an older release started it. */
pid_t guest_process(const struct hypervisor *h, const char *id);        /* From its PID file; 0: it has none. */
pid_t guest_any_process(const struct hypervisor *h);            /* 0: no guest runs. */
/* Before a guest starts, wakes or arrives. -EADDRINUSE: another one here has its user id. */
int   guest_enrol(const struct hypervisor *h, const char *id, struct error *err);
void  guests_seal(const struct hypervisor *h);                  /* After that, and before it runs: closes its sockets to all guests. */

/* --- scope.c, on workers. Idempotent. A failure is logged, and the process runs on where it is. --- */
void scope_daemon(const struct hypervisor *h);
void scope_guest(const struct hypervisor *h, struct virt_domain *domain);

/* --- daemon.c, on workers. --- */
int  libvirtd_start(struct hypervisor *h, struct error *err);   /* Returns when it takes connections; 0 when it runs. */
bool daemon_is_elsewhere(const struct hypervisor *h);           /* Its network namespace is no longer the one of the options. */
void libvirtd_stop(struct hypervisor *h);                       /* Guests run on. */
void libvirtd_renew_disks(const struct hypervisor *h);          /* When their server began anew. */
int   libvirtd_renew_files(const struct hypervisor *h, struct error *err);   /* Its own /etc/passwd, group and hosts. */
pid_t daemon_pid(const char *run);                              /* 0: it does not run. */
void daemon_end(pid_t pid);                                     /* In order, or by force. */

/* --- left.c, on workers. --- */
bool daemon_has_guests(const struct hypervisor *h);             /* Defined ones; without asking the daemon. */
bool daemon_has_running(const struct hypervisor *h);            /* As far as it is known without it. */
void daemon_clean(const char *run);                             /* After the last guest: sockets and what else is in /run. */
void daemon_sweep(void);                                        /* The same for clouds that were killed, and whose directories are gone. */
void daemon_trim_logs(const struct hypervisor *h);

/* --- link.c --- */
enum link_how { LINK_LOOK, LINK_START };   /* LINK_LOOK: -ENOENT when there is no guest, so that no daemon needs to be started. */
/* On workers. */
int  link_open(struct hypervisor *h, enum link_how how, struct link *ret_link, struct error *err);
bool link_release(struct hypervisor *h, struct link link);   /* False: it was lost, and the next call connects anew. */
void link_close(struct hypervisor *h);
int  link_error(struct error *err, const char *what);   /* The code for libvirt's last error, which 'err' gets. */
/* On the loop thread. */
void link_look_around(struct hypervisor *h);            /* Are all guests as they should be? */
void link_listen(struct hypervisor *h);                 /* Sees to it that events are heard while there is a connection. */
WAITS void link_end(struct hypervisor *h);
void guest_busy_begin(struct hypervisor *h, struct guest_busy *busy, const char *id);
void guest_busy_end(struct hypervisor *h, struct guest_busy *busy);
/* Until the next event, or a second: whoever waits for something looks again then. 'seen' is event_count from before the look. */
WAITS int link_wait(struct hypervisor *h, uint64_t seen, int64_t deadline);

/* --- supervise.c, on the loop thread. --- */
int  supervision_start(struct hypervisor *h);
void supervision_note_call(struct hypervisor *h, bool reached);   /* Of a call that needed the daemon. */

/* --- call.c --- */
/* What runs on a worker. 'domain' is NULL when there is none of that id. */
typedef int (*guest_fn)(struct hypervisor *h, struct virt_link *connection, struct virt_domain *domain, void *arg, struct error *err);
enum call_flags { CALL_LONG = 1, CALL_START = 2 /* Starts the daemon for it. */ };
/* Without CALL_START and without any guest 'fn' is called with neither connection nor domain. */
WAITS int guest_call(struct hypervisor *h, const char *id, int flags, guest_fn fn, void *arg, struct error *err);
enum guest_state guest_state_of(struct virt_domain *domain, int *ret_reason);   /* NULL: GUEST_NONE. On workers. */
/* guest_call() fails after any failed query. This fails at once: for functions that go on to change a guest that is off. */
int guest_read_state(struct virt_domain *domain, enum guest_state *ret, struct error *err);
/* Ends the guest's QEMU. A QEMU that has ended by itself meanwhile, in whatever way, is no error. On workers. */
int guest_destroy(struct virt_domain *domain, struct error *err);
/* Removes all that libvirt keeps of the guest. A guest that libvirt no longer knows is no error. On workers. */
int guest_undefine(const struct hypervisor *h, struct virt_domain *domain, struct error *err);
bool guest_still_moves(struct virt_domain *domain);   /* Also if that is not known. On workers. */

/* --- domain.c, write.c: XML. Everything is escaped. --- */
int  guest_write(const struct hypervisor *h, const struct guest *guest, struct text *ret, struct error *err);
/* Writes the template; '%' stands for the next argument, a text, and '#' for a uint64_t. */
void xml_put(struct text *t, const char *template, ...);
struct guest_view;
int  guest_write_disks(const struct guest *guest, struct guest_view *view, struct text *ret, struct error *err);
int  guest_write_disk(const struct guest_disk *disk, const struct guest_view *view, const char *device, const char *file, struct text *ret, struct error *err);
void guest_write_nic(const struct guest_nic *nic, struct text *ret);
/* The name that a disk gets: its own, or the next that is free on its bus. */
void guest_device(const struct guest_disk *disk, const struct guest_view *taken, char ret[GUEST_DEVICE_MAX]);
int  guest_write_end(struct text *text, struct error *err);   /* Now it can be given to libvirt, as a string. */
/* How libvirt calls a device of ours; 'key': an export's name, a file, or a MAC. */
void guest_alias(const char *key, char ret[HYPERVISOR_NAME_MAX]);

/* --- guest.c --- */
/* Names for the guest's files that are the same on each host: GUEST_DRIVES "ID.N", N counts disks that are files. On workers. */
int guest_place_files(struct hypervisor *h, const struct guest *guest, struct error *err);
/* guest_stop() for a host that stops: the guest is to start again with the host, and saved memory stays. */
WAITS int guest_halt(struct hypervisor *h, const char *id, uint32_t grace_ms, struct error *err);

/* --- read.c --- */
struct guest_view {
    uint32_t disk_count, nic_count;
    bool     scsi;                                           /* Has a controller for it. */
    char     scsi_model[16];                                 /* Of that controller; "": virtio-scsi. */
    bool     pcie;
    bool     io_thread;                                      /* Has one. A guest without one also keeps its disks' write cache. */
    uint32_t disk_bus;                                       /* Index of the PCI bridge for virtio disks; 0: it has none. */
    struct { char alias[HYPERVISOR_NAME_MAX], device[GUEST_DEVICE_MAX]; } disk[GUEST_DISKS_MAX];
    struct { char alias[HYPERVISOR_NAME_MAX], mac[18], tap[16]; } nic[GUEST_NICS_MAX];
};
int guest_read(struct slice xml, struct guest_view *ret, struct error *err);
int guest_look(struct virt_domain *domain, struct guest_view *ret, struct error *err);   /* As it runs now. */
bool text_is(const char *text, const char *word);
const char *text_or(const char *text, const char *other);

#endif
