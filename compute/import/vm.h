/* A virtual machine as another hypervisor describes it. Pure; the descriptions are anybody's.
 *
 * The first failure stays in the machine, so a reader goes on after it and its caller looks once. */
#ifndef COMPUTE_IMPORT_VM_H
#define COMPUTE_IMPORT_VM_H

#include "base/ip.h"
#include "base/text.h"

enum {
    VM_DISKS_MAX = 26,
    VM_NICS_MAX = 16,
    VM_NOTES_MAX = 200,
    VM_RIVALS_MAX = 512,
    VM_VCPUS_MAX = 4096,
    VM_DESCRIPTION_MAX = 2 * 1024 * 1024 /* One request holds it, the manifest and the start of each disk. */
};
#define VM_BYTES_MAX (UINT64_C(1) << 52) /* Of any size, so that sums of sizes cannot overflow. */

struct vm_disk {
    const char *slot;       /* The description's name for the disk: "scsi0", "vda", "vmdisk1". */
    const char *path;       /* "": the disk is blank. */
    const char *bus;        /* The plan makes it a value of hw_disk_bus. */
    const char *controller; /* On the bus scsi, the value of hw_scsi_model. */
    uint64_t size;          /* Bytes; 0: not told. */
    uint64_t position;      /* Orders the disks. */
    uint64_t boot;          /* The lowest boots; 0: not told. */
    bool raw, vhd;          /* These formats need not begin with a mark. */
    bool marked;            /* The declared format does. */
    bool chunked;           /* The files are PATH.000000000 and so on. */
    uint64_t file_size;     /* Of all chunks; 0: not told. */
};

struct vm_nic {
    const char *network;
    const char *model;      /* The nearest value of hw_vif_model. */
    char mac[MAC_TEXT_MAX]; /* "": not told. */
};

struct vm {
    struct arena *arena; /* The caller sets it, and zeroes the rest. */
    struct error failure;
    const char *format, *name;
    const char *tpm;                             /* Its version; "": none. */
    const char *variables_slot, *variables_path; /* Of OVMF's variables; NULL: the format has no such file. */
    const char *secure_boot_doubt; /* A warning, unless the variables or the user settle it; NULL: none. */
    uint64_t vcpus, cores, threads, memory_mib;
    bool uefi, secure_boot, windows, agent;
    struct vm_disk disks[VM_DISKS_MAX]; /* The boot disk is the first. */
    struct vm_nic nics[VM_NICS_MAX];
    char *notes[VM_NOTES_MAX];        /* What is not carried over. */
    bool may_stop_boot[VM_NOTES_MAX]; /* For each note. */
    const char
        *rivals[VM_RIVALS_MAX]; /* Paths of what is not imported, and must not be mistaken for a disk. */
    size_t disk_count, nic_count, note_count, rival_count;
};

/* Reads an OVF descriptor, a .vmx file, a libvirt domain or a Proxmox VE configuration. Returns the failure's code. */
int vm_read(struct vm *vm, struct slice description);

/* In the arena, as UTF-8 without control characters. Never NULL. */
char *vm_text(struct vm *vm, const char *format, ...) PRINTF_LIKE(2, 3);
int vm_fail(struct vm *vm, const char *format, ...) PRINTF_LIKE(2, 3);
void vm_note(struct vm *vm, const char *format, ...) PRINTF_LIKE(2, 3);
void vm_warn(struct vm *vm, const char *format, ...)
    PRINTF_LIKE(2, 3); /* A note on what may stop the boot. */
void vm_add_rival(struct vm *vm, const char *path);

static inline bool same_text(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

/* --- For the readers of each format. --- */

struct element;
void vm_read_ovf(struct vm *vm, const struct element *envelope);
void vm_read_libvirt(struct vm *vm, const struct element *domain);
void vm_read_proxmox(struct vm *vm, struct slice text);
bool vm_read_vmx(struct vm *vm, struct slice text); /* False: the text is no .vmx file. */

/* The machine tries this device, which is no disk, before its disks. */
void vm_lose_boot_device(struct vm *vm, const char *device);
/* For vm_add_disk(), from VMware's or VirtualBox's name of a SCSI controller. */
const char *vm_vmware_scsi(struct vm *vm, const char *model);

/* The number times 'unit'; 0 for "". 'what' names the number in a failure. */
uint64_t vm_number(struct vm *vm, const char *what, const char *text, uint64_t unit);
/* Bytes of "K", "MiB", "GigaBytes" and the like, with a 'kilo' of 1000 or 1024. */
uint64_t vm_unit(struct vm *vm, const char *name, uint64_t kilo);
/* Takes the bus as the description calls it, or a value of hw_scsi_model. */
void vm_add_disk(struct vm *vm, struct vm_disk disk);
void vm_add_nic(struct vm *vm, const char *network, const char *model, const char *mac);

#endif
