/* One request about an import. A failure stays in the call, and later requests to other services are then not made. */
#ifndef COMPUTE_IMPORT_PRIVATE_H
#define COMPUTE_IMPORT_PRIVATE_H

#include <inttypes.h>

#include "compute/import/bundle.h"
#include "compute/server/machine.h"

#define IMPORT_MARK "machine_import" /* In the server's metadata. */

enum import_service { IMPORT_NOVA, IMPORT_GLANCE, IMPORT_NEUTRON, IMPORT_CINDER };

struct import_nic {
    const char *network_id, *network_name; /* NULL: the interface is left out, or not mapped. */
    const char *mac;                       /* "": a new one. */
};

struct machine_import {
    struct rest_call *call;
    struct nova *nova;
    struct bundle bundle;
    struct vm *vm;
    json_t *kept; /* Owns the JSON values below, and the other services' answers. */
    json_t *answer, *problems;

    const char *name;
    const char *tag;         /* Of the images and ports. It follows from the project and the name. */
    const char *fingerprint; /* The value of IMPORT_MARK. It follows from the files and the options. */
    const json_t *images;    /* Those with the tag. */
    const char *disk_ids[VM_DISKS_MAX];  /* Stand for the files in the fingerprint, in every release. */
    const char *image_ids[VM_DISKS_MAX]; /* NULL: the disk has no file. */
    struct import_nic nics[VM_NICS_MAX];
    const char *nic_model;
    const char *scsi_model; /* "": virtio-scsi, or no disk needs one. */
    const char *flavor_id;  /* NULL: one named 'flavor_name' is to be made. */
    const char *flavor_name;
    json_t *properties; /* Of the boot disk; "": unset. */
};

/* --- lookup.c --- */

json_t *import_keep(struct machine_import *m,
                    json_t *value); /* Takes the value, and lends it until the request ends. */
/* Asks with the caller's roles. Takes 'body'; lends the answer. NULL: there is none, or the call has failed. */
WAITS const json_t *import_ask(struct machine_import *m, enum import_service service, const char *method,
                               const char *path, json_t *body);
const char *import_derive_id(struct machine_import *m,
                             json_t *inputs); /* Takes the inputs. Equal ones give the same UUID. */
WAITS void import_open(struct machine_import *m, const char *name); /* Sets 'name', 'tag' and 'images'. */
const json_t *import_image(const struct machine_import *m, size_t disk);
/* A server of the name, and the one of this fingerprint if there is one. Borrowed until the next wait. */
const Rs__NovaServer *import_server(const struct machine_import *m, bool *ret_imported);
WAITS const json_t *import_port(struct machine_import *m,
                                const struct import_nic *nic); /* The port that has the MAC address. */
uint64_t import_found_size(const struct machine_import *m,
                           size_t disk); /* Of the disk in its file; 0: not known yet. */
int64_t import_volume_gib(const struct machine_import *m, size_t disk);

/* --- hardware.c --- */

/* The part of a fingerprint that releases choose differently. */
struct import_hardware {
    const char *firmware, *scsi_model, *buses[VM_DISKS_MAX];
    struct slice variables;
};
struct import_hardware import_hardware_of_0_4(const struct machine_import *m); /* Before any choice. */

const char *import_choose_firmware(struct machine_import *m); /* Returns it as the request would name it. */
void import_choose_buses(struct machine_import *m);           /* After the firmware. */
json_t *import_properties(struct machine_import *m);
/* Why the server would be refused, or get no host now; NULL: no reason. 'flavor' may be NULL. */
const char *import_check_server(struct machine_import *m, const Rs__NovaFlavor *flavor);

/* --- plan.c --- */

WAITS void import_plan(struct machine_import *m); /* Changes nothing in the cloud. */

/* --- create.c --- */

WAITS void import_create_server(struct machine_import *m,
                                json_t *body); /* Takes the body of POST /servers. */

/* --- step.c --- */

WAITS void import_step(struct machine_import *m);
WAITS void import_cancel(struct machine_import *m);

#endif
