/* compute/server/hypervisor/hypervisor.h - guests on this host, by libvirt and QEMU. Nothing here knows of records or APIs.
 *
 * A libvirt daemon of its own (own sockets, state and mount namespace), started with the first guest; it and this process may end and come
 * back under running guests. Disks are exports of the NBD server on this host. Calls of libvirt block, so they run on workers. All calls are
 * idempotent: what is so already is 0. Guests are called by the server's UUID. */
#ifndef COMPUTE_SERVER_HYPERVISOR_HYPERVISOR_H
#define COMPUTE_SERVER_HYPERVISOR_HYPERVISOR_H

#include <stdatomic.h>
#include <sys/types.h>

#include "base/arena.h"
#include "base/env.h"
#include "base/error.h"
#include "base/uuid.h"

enum { GUEST_DISKS_MAX = 32, GUEST_NICS_MAX = 16, GUEST_CONSOLE_MAX = 1024 * 1024 /* Bytes of a log that are kept. */ };

struct conn;
struct hypervisor;
struct tls;
enum guest_state { GUEST_NONE = 0, GUEST_RUNNING = 1, GUEST_PAUSED = 3, GUEST_OFF = 4, GUEST_CRASHED = 6, GUEST_SAVED = 7 };   /* Nova's power_state. */
struct hypervisor_options {
    struct env *env;
    const char *directory;             /* State, logs, sockets; mode 0700. */
    const char *netns;                 /* Path of the namespace of taps; NULL: the process's own. */
    const char *virt_type;             /* "kvm", "qemu"; "auto" or NULL: KVM if kvm_probe() passes. */
    const char *cpu_model;             /* "host-model", "host-passthrough", or one of libvirt's; "" or NULL: the default. */
    const char *secure_boot_certificates;   /* A folder, read only at the start; may be NULL. */
    const char *nbd_socket;            /* Of this host's NBD server. */
    const char *migrate_ip;            /* Where other hosts reach this one; NULL: no migration. */
    uint16_t    migrate_port;          /* 0: any. */
    struct tls *server_tls, *client_tls;   /* Between members of the cluster; NULL: plain TCP. Borrowed. */
    bool        keep;                  /* At the end guests run on; else they are shut down. */
    const char *uri;                   /* Of a libvirt that is there, instead of an own one; for tests: "test:///default". */
    /* A guest is off (GUEST_OFF, GUEST_CRASHED) and no call is changing it: it switched itself off, died, or was found so after a restart. It may
     * also come after a call that switched it off: compare it with what should be. On the loop thread; must not wait. */
    void      (*changed)(void *ctx, const char *id, enum guest_state state);
    /* The server of disks is to end its connections to an export: QEMU learns a disk's size only when it connects. Must not wait. May be NULL. */
    void      (*reconnect)(void *ctx, const char *export_name);
    /* May the other member look at this guest's console, or else bring the guest here? Must not wait. NULL: whoever knows the key may. */
    bool      (*admits)(void *ctx, const struct conn *peer, const char *id, bool console);
    /* For hypervisor_stop(); each may be NULL. A guest's shutdown time-out; progress reports; and the flag that ends all waiting for guests. */
    uint32_t  (*shutdown_ms)(void *ctx, const char *id);
    void      (*awaiting)(void *ctx, const char *id, uint32_t seconds_left);
    const atomic_bool *force_stop;
    void       *ctx;
};
/* -ENOENT: a program is missing; -E_FORBIDDEN: not root. Starts no daemon unless guests are left from before. */
WAITS int  hypervisor_start(const struct hypervisor_options *options, struct hypervisor **ret_hypervisor, struct error *err);
WAITS void guests_shut_down(struct hypervisor *h);                /* All, each within its time-out. hypervisor_stop() does it unless 'keep'. */
WAITS struct hypervisor *hypervisor_stop(struct hypervisor *h);   /* Accepts NULL; returns NULL. */

struct hypervisor_info {
    uint32_t vcpus;
    uint64_t memory_mib;
    char     type[16], cpu[8192];      /* "QEMU"; JSON as in Nova's cpu_info. */
    uint32_t version;                  /* 7002022 */
    bool     kvm, uefi, tpm, secure_boot_2023;
    char     accelerator[256];         /* For operators: "KVM", or why not. */
};
int hypervisor_info(struct hypervisor *h, struct hypervisor_info *ret);   /* Needs no daemon. */
const char *hypervisor_trouble(const struct hypervisor *h);               /* Why calls hang or fail; a constant. "": they do not. */

struct guest_io_rate { uint64_t total, read, write; };   /* Per second; 0: no limit. */
struct guest_io_limits { struct guest_io_rate bytes, iops; };
struct guest_topology { uint64_t sockets, cores, threads; };
struct guest_disk {
    const char *export_name;           /* Of the NBD server; NULL: 'file' instead (config drive, read-only). */
    const char *file;
    const char *serial;                /* What /dev/disk/by-id shows: the volume's id. */
    const char *bus;                   /* "virtio" (also ""), "scsi", "sata", "ide", "usb" */
    const char *device;                /* "vda"; "" : the next one. Where it was attached is written back by guest_disk_device(). */
    bool        cdrom, read_only;
    int         boot;                  /* 1 is tried first; 0: never. */
    struct guest_io_limits limits;
};
struct guest_nic {
    const char *tap;                   /* Made by the network agent. */
    const char *mac;
    const char *model;                 /* "virtio" (also "") */
    uint32_t    mtu;
    uint32_t    queues;                /* More than one need a multi-queue tap. */
};
struct guest {
    const char *id, *name;
    uint32_t    vcpus;
    uint64_t    memory_mib;
    const char *machine, *firmware, *cpu;   /* "" or NULL: "q35", "bios", the default. */
    const struct guest_disk *disks;
    uint32_t    disk_count;
    const char *scsi_model;            /* As hw_scsi_model; NULL: "virtio-scsi". */
    const struct guest_nic *nics;
    uint32_t    nic_count;
    char      **pci;                   /* Addresses of the host's PCI functions that it drives (vfio.h). */
    size_t      pci_count;
    bool        agent;                 /* A channel for QEMU's guest agent. */
    bool        rng;
    bool        panic;                 /* A device by which its kernel reports a panic, which ends the guest. */
    const char *vnc_keymap;
    bool        legacy;                /* Machine version 0: a PCIe port for each disk, QEMU's default timers. */
    bool        secure_boot, boot_menu, boot_entries, windows, hpet, hide_hypervisor;
    bool        conventional_pci;      /* It has, or may get, devices that fit no PCIe port. */
    struct guest_topology topology;    /* Zeros: a socket for each vCPU. */
    const char *address_mode;          /* NULL, "passthrough", or "emulate" with ... */
    uint64_t    address_bits;          /* ... so many bits of a physical address. */
    const char *tpm_version, *tpm_model, *watchdog;   /* NULL: none; "tpm-tis"; none. */
    const char *video, *input_bus;     /* NULL: "vga"; a USB tablet alone. */
    uint64_t    video_mib, serial_ports, rng_bytes, rng_period_ms;   /* 0: the default. */
};
/* Defined anew by this, and running. */
WAITS int guest_start(struct hypervisor *h, const struct guest *guest, struct error *err);
/* By ACPI, then after 'grace_ms' by the plug; 0: by the plug at once. */
WAITS int guest_stop(struct hypervisor *h, const char *id, uint32_t grace_ms, struct error *err);
WAITS int guest_reboot(struct hypervisor *h, const char *id, struct error *err);   /* By ACPI; -ETIMEDOUT: it does not listen. */
WAITS int guest_pause(struct hypervisor *h, const char *id, bool pause, struct error *err);
WAITS int guest_save(struct hypervisor *h, const char *id, struct error *err);     /* Its memory to a file; guest_wake() brings it back. */
WAITS int guest_wake(struct hypervisor *h, const char *id, struct error *err);
WAITS int guest_forget(struct hypervisor *h, const char *id, struct error *err);   /* Stopped, undefined, its logs removed. */
WAITS int guest_attach_disk(struct hypervisor *h, const char *id, const struct guest_disk *disk, char ret_device[16], struct error *err);
WAITS int guest_detach_disk(struct hypervisor *h, const char *id, const char *export_name, struct error *err);   /* Waits for the guest; -ETIMEDOUT: it holds on. */
WAITS int guest_attach_nic(struct hypervisor *h, const char *id, const struct guest_nic *nic, struct error *err);
WAITS int guest_detach_nic(struct hypervisor *h, const char *id, const char *mac, struct error *err);
WAITS int guest_refresh_disk(struct hypervisor *h, const char *id, const char *export_name, uint64_t size, struct error *err);   /* A volume grew. */
WAITS int guest_nmi(struct hypervisor *h, const char *id, struct error *err);
WAITS int guest_freeze(struct hypervisor *h, const char *id, bool freeze, struct error *err);   /* File systems, by the agent in the guest; -ENOSYS: it has none. */
WAITS int guest_set_password(struct hypervisor *h, const char *id, const char *user, const char *password, struct error *err);
WAITS int guest_get_state(struct hypervisor *h, const char *id, enum guest_state *ret, struct error *err);
/* Did libvirtd see it shut itself down or crash? Not if this host stopped it, or has lost power since. */
WAITS int guest_ended_itself(struct hypervisor *h, const char *id, bool *ret, struct error *err);
/* Whose QEMU is this process? -ENOENT: nobody's. */
WAITS int guest_of_process(struct hypervisor *h, pid_t pid, uid_t user, char ret_id[UUID_TEXT_MAX]);
/* Ids of all guests that are defined here. */
WAITS int guest_list(struct hypervisor *h, struct arena *arena, const char ***ret_ids, uint32_t *ret_count, struct error *err);
/* The last 'lines' lines (0: all that is kept) of the serial console, in the arena. */
WAITS int guest_console(struct hypervisor *h, const char *id, uint32_t lines, struct arena *arena, struct slice *ret, struct error *err);
/* Unix sockets of its screen (RFB, no security: only this process can reach it) and of its serial port, which takes one client at a time. -ENOENT:
 * it is off. Read the serial port without a pause: what is not taken at once is lost, for the log of the console too. */
WAITS int guest_vnc(struct hypervisor *h, const char *id, char *path, size_t capacity, struct error *err);
WAITS int guest_serial(struct hypervisor *h, const char *id, char *path, size_t capacity, struct error *err);
/* The same of a guest on another host, whose hypervisor_migrate_uri() is 'uri'; a process without a hypervisor may ask, too. 'tls': to other members of the
 * cluster; may be NULL. '*ret' is the caller's, and NULL after a failure: the guest is off, or its host does not answer. */
WAITS int guest_reach(struct env *env, struct tls *tls, const char *uri, const char *id, bool serial, struct conn **ret, struct error *err);
struct guest_stats {
    uint64_t cpu_ns, memory_kib, uptime_s;
    uint32_t nics, disks;
    struct { char mac[18]; uint64_t rx_bytes, rx_packets, rx_drop, rx_errors, tx_bytes, tx_packets, tx_drop, tx_errors; } nic[GUEST_NICS_MAX];
    struct { char device[16]; uint64_t read_bytes, reads, write_bytes, writes, errors; } disk[GUEST_DISKS_MAX];
};
WAITS int guest_get_stats(struct hypervisor *h, const char *id, struct guest_stats *ret, struct error *err);

/* A guest's UEFI variables and TPM state, which are files on its host until guest_forget(). Each is compressed and checksummed; empty: it has none. */
enum { GUEST_FIRMWARE_FILES = 4 };
struct guest_firmware { struct slice file[GUEST_FIRMWARE_FILES]; };
WAITS int guest_firmware_stamp(struct hypervisor *h, const char *id, uint64_t *ret);   /* Changes with the files; 0: there are none. */
WAITS int guest_firmware_read(struct hypervisor *h, const char *id, struct arena *arena, struct guest_firmware *ret, struct error *err);
/* While it is off. Without 'replace', only files that are missing. */
WAITS int guest_firmware_write(struct hypervisor *h, const char *id, const struct guest_firmware *state, bool replace, struct error *err);

/* Live migration. The target has the guest's taps, by the same names, and what guest_expect() makes; its NBD server takes a disk over with the
 * first request after the switch. The guest stays defined here, and off, until guest_forget().
 *
 * It arrives paused. When the target's last answer is lost, libvirt lets it go on here although it is there, too: so the caller decides for
 * one place, durably, before it may run at the target. */
const char *hypervisor_migrate_uri(const struct hypervisor *h);   /* For the source; a secret of the cluster. NULL: no guest can come. */
WAITS int guest_expect(struct hypervisor *h, const struct guest *guest, struct error *err);   /* On the target. */
/* On the source. -ETIMEDOUT: it made no progress (migrate_progress.h) for 'patience' ns; after any failure it runs on here. */
WAITS int guest_migrate(struct hypervisor *h, const char *id, const char *target_uri, int64_t patience, struct error *err);
/* While it goes, on the source: how much of its memory is over, in bytes. -ENOENT: it does not move. */
struct guest_progress { uint64_t total, done, left; };
WAITS int guest_get_progress(struct hypervisor *h, const char *id, struct guest_progress *ret, struct error *err);
/* Of a guest that does not run here: is it known to have ended by a migration that succeeded? */
WAITS int guest_has_left(struct hypervisor *h, const char *id, bool *ret, struct error *err);
enum guest_haste { GUEST_STAY, GUEST_GO };   /* It stays here: guest_migrate() fails. It stops at once, until the rest is over. */
WAITS int guest_hurry(struct hypervisor *h, const char *id, enum guest_haste haste, struct error *err);

#endif
