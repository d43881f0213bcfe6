/* proxy/block/api/private.h - what the files of the volume service share; nobody else includes it.
 *
 * Records below "cinder/":
 *   volume/ID snapshot/ID    what projects have; the disk and its snapshot have the same ids
 *   type/ID qos/ID           what admins offer
 *   default-type/PROJECT     a project's own default
 *   service/BINARY           a service that an admin has switched off
 *   attachment/ID transfer/ID message/ID    who uses volumes (cinder_use.proto)
 *   bin/ID bin-snapshot/ID bin-settings/cloud    (bin.proto)
 *   backup/ID lazy/ID        (cinder_backup.proto)
 *   group-type/ID group/ID group-snapshot/ID    (cinder_group.proto)
 *   share-network/ID         (share.proto)
 *
 * compute/share is a second API over these records, and includes this file too. */
#ifndef PROXY_BLOCK_API_PRIVATE_H
#define PROXY_BLOCK_API_PRIVATE_H

#include "control/agent.h"
#include "control/job_lock.h"
#include "proto/cinder.pb-c.h"
#include "proxy/block/api/bin.h"
#include "proxy/block/api/part_guard.h"
#include "proxy/block/api/shares.h"
#include "proxy/rest/rest.h"
#include "storage/device/policy.h"

enum cinder_kind { VOLUME = BIN_KINDS, SNAPSHOT, TYPE, QOS, DEFAULT_TYPE, SERVICE, ATTACHMENT, TRANSFER, MESSAGE, BACKUP, GROUP_TYPE,
                   GROUP, GROUP_SNAPSHOT, LAZY_RESTORE, SHARE_NETWORK, CINDER_KINDS };

#define GIB (UINT64_C(1) << 30)
#define CINDER_ZONE "nova"
#define CINDER_HOST "ringstack@ring"         /* A pool is a storage policy: "ringstack@ring#replicated-3". */
#define CINDER_DEFAULT_TYPE "__DEFAULT__"    /* Cinder's name for it. */
#define SHARE_DEFAULT_TYPE "default"
#define SHARE_SPEC_ENCRYPTED "ringstack:encrypted"
#define CINDER_VENDOR "Ringstack"
#define CINDER_BACKEND "ringstack"
#define CINDER_PROTOCOL "nbd"
#define CINDER_CONNECT_ACTION "volume:connect"   /* To see and to use an NBD name. */
#define CINDER_SPEC_ENCRYPTED "capabilities:ringstack_encrypted"   /* Releases up to 0.5 stored it in encrypted types. It is ignored. */
#define CINDER_NO_COMPRESSION "Invalid input received: encrypted data cannot be compressed, so a type cannot have both."

enum {
    CINDER_SIZE_MAX = 65536,                 /* GiB: what a disk can have. */
    CINDER_SNAPSHOTS_MAX = 1024,             /* Likewise. */
    CINDER_JOB_MS = 60 * 1000,               /* One attempt at a disk. */
    CINDER_TRIES_MAX = 8,                    /* Then the volume is in error; about two minutes. */
    CINDER_BUSY_TRIES = 4                    /* At deleting a disk that somebody has open: about four seconds. */
};

struct cinder {
    struct cinder_options options;
    struct rest           rest;
    struct agent         *volumes, *copies, *image_copies, *snapshots, *backups, *sealed_backups, *groups, *group_snapshots;
    struct agent         *backup_saves, *backup_restores;   /* These and the next five are backup_agents.c's. */
    struct backup_duty { struct cinder *cinder; int kind; } backup_duties[4];
    struct job_locks      backup_locks;
    struct credit         backup_counts;
    struct kms           *kms;               /* These two come with cinder_backups_connect(). */
    struct targets       *targets;
    struct backup_job    *pruning;           /* Deletions of sealed backups that run now. */
    struct task_group     backup_watchers;   /* They verify backups, and compare the records with the targets. */
    struct agent         *lazy_volumes, *lazy_fills;   /* See lazy_private.h. */
    struct lazy_source   *lazy_sources;
    bool                  lazy_noting;
    struct nbd_server    *nbd;
    const struct cinder_images *images;      /* NULL: there is no image service yet. */
    const struct cinder_servers *servers;    /* NULL: the server service does not run. */
    void                 *servers_ctx;
    const struct cinder_shares *shares;      /* NULL: the share service does not run. */
    struct part_guard     part_guard;
    struct agent         *statuses;          /* status.c */
    struct mirror_listener limits;           /* Of its connections. */
};
static inline struct cinder *cinder_of(const struct rest_call *call) { return call->ctx; }

/* --- Records. --- */
#define VOLUME_OF(record) MIRROR_MESSAGE(record, Rs__CinderVolume)
#define SNAPSHOT_OF(record) MIRROR_MESSAGE(record, Rs__CinderSnapshot)
#define TYPE_OF(record) MIRROR_MESSAGE(record, Rs__CinderType)
#define PAIRS(message, field) ((struct rest_pairs) { (message)->field, (message)->n_##field })
#define SET_PAIRS(message, field, pairs) ((message)->field = (pairs).pair, (message)->n_##field = (pairs).count)
/* A copy of the caller's volume (or snapshot) to change; NULL: call->status is set. */
Rs__CinderVolume   *cinder_volume_copy(struct rest_call *call, const struct mirror_record **ret_record);
Rs__CinderSnapshot *cinder_snapshot_copy(struct rest_call *call, const struct mirror_record **ret_record);
/* Puts the copy into the transaction, changed now. */
int cinder_volume_put(struct rest_call *call, const struct mirror_record *record, Rs__CinderVolume *volume);
/* The next snapshot of a volume; NULL: the first one. */
const struct mirror_record *cinder_snapshot_of(const struct mirror *mirror, const char *volume_id, const struct mirror_record *after);

/* --- A volume's status (status.c). --- */
bool    cinder_status_is_busy(const Rs__CinderVolume *v);   /* Work holds the volume. */
bool    cinder_status_doubts_data(const char *status);
void    cinder_status_begin(Rs__CinderVolume *v, char *work);
void    cinder_status_set_use(Rs__CinderVolume *v, char *use);   /* Its attachments have changed. The status of work stays, and so does doubt about the data. */
void    cinder_status_end(const struct mirror *mirror, Rs__CinderVolume *v);
int64_t cinder_shown_size(const struct cinder *cinder, const Rs__CinderVolume *v);   /* The old one until guests know the new one. */
const char *cinder_shown_status(const struct cinder *cinder, const Rs__CinderVolume *v);   /* "detaching" while a server gives it back. */
int     cinder_status_start(struct cinder *cinder);

/* --- Availability zones (zone.c). --- */
bool cinder_zone_exists(const struct cinder *cinder, const char *name);
/* The request's zone, or else 'inherited', or the default if that is "". Fails with 400. */
int  cinder_zone_read(struct rest_call *call, const char *inherited, char **ret_zone);

/* --- Types (type.c): what a volume gets by its type. --- */
static inline bool cinder_call_is_for_shares(const struct rest_call *call) { return call->rest->borrowed != NULL; }
/* By id or name, among the types of the call's API, if the caller may use it; "" is the default. NULL: call->status is 404. */
const struct mirror_record *cinder_type_find(struct rest_call *call, const char *name);
bool cinder_type_usable(const struct rest_call *call, const Rs__CinderType *type);   /* By the caller. */
/* NULL: there is none. */
const Rs__CinderType *cinder_type_default(const struct mirror *mirror, const char *project, bool for_shares);
const struct mirror_record *cinder_type_named(const struct mirror *mirror, const char *name, bool for_shares);
bool cinder_type_encrypts(const Rs__CinderType *type);
const char *cinder_type_name(const struct mirror *mirror, const char *id);   /* "" when it is gone. */
/* The storage policy that a type asks for; NULL: no pool has what it asks for. */
const struct policy *cinder_type_place(const struct cinder *cinder, const Rs__CinderType *type, bool *ret_compress);
bool cinder_type_multiattach(const Rs__CinderType *type);   /* May its volumes have several attachments? */
/* Extra specs that this service reads itself, are they possible? Fails with 400. */
int cinder_type_check_specs(struct rest_call *call, const Rs__CinderType *type, const json_t *specs);
/* Sets all that a new volume gets from its type. */
void cinder_type_apply(struct rest_call *call, const struct mirror_record *type, Rs__CinderVolume *volume);
bool cinder_type_in_use(const struct mirror *mirror, const char *type_id);
const struct policy *cinder_policy_named(const struct cinder *cinder, const char *name);   /* NULL: there is none. */

/* --- Shares (shares.c). --- */
bool cinder_is_of_share(const struct mirror_record *record);   /* A volume, snapshot, backup or type. */
/* A job that would pull the disk from under a share's host waits until the host has let it go. */
bool cinder_share_holds_up(const Rs__CinderVolume *volume);
/* Makes 'volume' a share that admits nobody, on that network or on any. */
int  cinder_share_begin(struct rest_call *call, Rs__CinderVolume *volume, const char *network_id, bool blank);
int  cinder_share_quota_take(struct rest_call *call, const char *project, int shares, int snapshots, int64_t gigabytes);

/* --- Encryption (encryption_api.c). --- */
bool        cinder_volume_encrypted(const Rs__CinderVolume *volume);
const char *cinder_volume_policy(const Rs__CinderVolume *volume);   /* Its name; use this, not the field. */
char       *cinder_stored_policy(struct arena *arena, const char *policy, bool encrypted);   /* The field. NULL: no memory. */
/* Puts a new volume into the transaction, encrypted if its project must encrypt. Every new volume comes this way. */
void        cinder_volume_add(struct rest_call *call, Rs__CinderVolume *volume);
/* Copies a snapshot into the volume's disk, from where the last attempt ended (reimage.c). -ENOENT: the snapshot is gone. */
WAITS int   cinder_copy_work(struct cinder *cinder, const Rs__CinderVolume *volume, const struct disk_id *disk,
                             const struct disk_id *snapshot, int64_t deadline, struct error *err);
/* Fails with 400 if the volume's image metadata is of an encrypted image, and the volume is not encrypted (image_api.c). */
int         cinder_image_check_encryption(struct rest_call *call, const Rs__CinderVolume *volume);
extern const struct rest_routes cinder_encryption_routes;

/* --- Retyping (retype.c). --- */
WAITS int cinder_retype_work(struct cinder *cinder, const Rs__CinderVolume *volume, bool undo, struct error *err);   /* 'undo': moves the data back. */
void      cinder_retype_end(Rs__CinderVolume *volume, bool done);

/* --- The agents (work.c). --- */
int  cinder_work_start(struct cinder *cinder, struct error *err);
WAITS void cinder_work_stop(struct cinder *cinder);
int  cinder_groups_start(struct cinder *cinder, struct error *err);    /* group_work.c */
bool cinder_may_pass(int rc);                                          /* Trouble that is not the record's fault. */
/* Takes a volume without attachments from a writer that has died, which would otherwise hold up every job until it returns. */
WAITS void cinder_reclaim(struct cinder *cinder, const struct disk_id *disk);
bool cinder_is_source(const struct mirror *mirror, const char *id);    /* A volume is just being made from it. */
WAITS int cinder_disk_create(struct cinder *cinder, const Rs__CinderVolume *volume, int64_t deadline, struct error *err);
/* bin.c: deletes the disk, or exchanges the volume for an entry of the recycle bin and returns CINDER_RECYCLED. */
enum { CINDER_RECYCLED = 2 };
WAITS int cinder_volume_dispose(struct cinder *cinder, const Rs__CinderVolume *volume, int64_t deadline, struct error *err);

/* --- Views that others need. --- */
enum view { VIEW_BRIEF, VIEW_PLAIN, VIEW_FULL };   /* In lists; after a change; alone and in detailed lists. */
json_t *cinder_links_json(struct rest_call *call, const char *collection, const char *id);

/* --- What volumes need of their neighbours. --- */
/* Volumes with attachments (attachment.c): the member of their view. */
json_t *cinder_attachments_json(struct rest_call *call, const Rs__CinderVolume *volume);
/* All who have it attached may only read it. */
bool    cinder_attached_read_only(const struct mirror *mirror, const Rs__CinderVolume *volume);
/* Its attachments, and what offers it to another project, go. */
void    cinder_volume_detach(struct rest_call *call, Rs__CinderVolume *volume);
/* May a volume of this type come into the group? Fails with 400 (group_api.c). */
int     cinder_group_check(struct rest_call *call, const struct mirror_record *group, const char *volume_id, const char *type_id);
/* A backup that a volume can be made of, and its size in GiB. NULL: the call failed. Then what begins that (backup_api.c). */
const struct mirror_record *cinder_backup_source(struct rest_call *call, const char *id, int64_t *ret_size);
const char *cinder_backup_zone(const struct mirror_record *backup);   /* For volumes that are made of it. */
int     cinder_backup_fill(struct rest_call *call, const struct mirror_record *backup, const Rs__CinderVolume *volume);

/* --- Images (image_api.c). --- */
/* The image that the caller wants a volume from, as it is now. Fails when he may not, or the volume would be too small. */
int cinder_image_source(struct rest_call *call, const char *name, int64_t size, const char **ret_id, struct rest_pairs *ret_metadata);
WAITS int cinder_image_create(struct cinder *cinder, const Rs__CinderVolume *volume);   /* For its upload; 0 when it is there. */
extern const struct rest_routes cinder_image_routes;
WAITS int cinder_reimage_work(struct cinder *cinder, const Rs__CinderVolume *volume, int64_t deadline, struct error *err);   /* reimage.c */

/* --- Quotas (service.c). --- */
/* What a project needs more: volumes and GiB, of the type as well. Fails with 413 in Cinder's words. */
int cinder_quota_claim(struct rest_call *call, const char *project, const char *type_id, int volumes, int snapshots, int64_t gigabytes);
/* The same without the limits of the recycle bin. */
int cinder_quota_take(struct rest_call *call, const char *project, const char *type_id, int volumes, int snapshots, int64_t gigabytes);

/* --- Handlers. --- */
#define HANDLER(name) WAITS int name(struct rest_call *call)
/* volume_api.c */
HANDLER(cinder_volume_list);
HANDLER(cinder_volume_summary);
HANDLER(cinder_volume_create);
HANDLER(cinder_volume_show);
HANDLER(cinder_volume_update);
HANDLER(cinder_volume_delete);
HANDLER(cinder_volume_delete_unused);
/* volume_action.c */
HANDLER(cinder_volume_extend);
HANDLER(cinder_volume_readonly);
HANDLER(cinder_volume_bootable);
HANDLER(cinder_volume_retype);       /* retype.c */
HANDLER(cinder_volume_reset);
HANDLER(cinder_volume_reimage);      /* reimage.c */
HANDLER(cinder_volume_force_delete);
HANDLER(cinder_volume_revert);
/* snapshot_api.c */
HANDLER(cinder_snapshot_list);
HANDLER(cinder_snapshot_create);
HANDLER(cinder_snapshot_show);
HANDLER(cinder_snapshot_update);
HANDLER(cinder_snapshot_delete);
HANDLER(cinder_snapshot_reset);
HANDLER(cinder_snapshot_set_status);
HANDLER(cinder_snapshot_force_delete);
/* metadata_api.c: of volumes and snapshots */
HANDLER(cinder_metadata_get);
HANDLER(cinder_metadata_add);
HANDLER(cinder_metadata_replace);
HANDLER(cinder_metadata_item_get);
HANDLER(cinder_metadata_item_put);
HANDLER(cinder_metadata_item_delete);
/* type_api.c */
HANDLER(cinder_type_list);
HANDLER(cinder_type_create);
HANDLER(cinder_type_show);
HANDLER(cinder_type_update);
HANDLER(cinder_type_delete);
HANDLER(cinder_type_access);
HANDLER(cinder_type_access_add);
HANDLER(cinder_type_access_remove);
HANDLER(cinder_specs_list);
HANDLER(cinder_specs_add);
HANDLER(cinder_specs_get);
HANDLER(cinder_specs_put);
HANDLER(cinder_specs_delete);
HANDLER(cinder_default_type_list);
HANDLER(cinder_default_type_get);
HANDLER(cinder_default_type_put);
HANDLER(cinder_default_type_delete);
/* qos_api.c */
HANDLER(cinder_qos_list);
HANDLER(cinder_qos_create);
HANDLER(cinder_qos_show);
HANDLER(cinder_qos_update);
HANDLER(cinder_qos_delete);
HANDLER(cinder_qos_delete_keys);
HANDLER(cinder_qos_associations);
HANDLER(cinder_qos_associate);
HANDLER(cinder_qos_disassociate);
HANDLER(cinder_qos_disassociate_all);
/* cloud_api.c */
HANDLER(cinder_limits_get);
HANDLER(cinder_zone_list);
HANDLER(cinder_extension_list);
HANDLER(cinder_extension_show);
HANDLER(cinder_service_list);
HANDLER(cinder_service_enable);
HANDLER(cinder_service_disable);
HANDLER(cinder_service_freeze);
HANDLER(cinder_host_list);
HANDLER(cinder_host_show);
HANDLER(cinder_pool_list);
HANDLER(cinder_capabilities_get);
HANDLER(cinder_filters_list);
WAITS int cinder_discover(struct rest_call *call, bool top);
/* Does an admin let new volumes be made, and volumes be changed? The second fails with 400. */
bool cinder_service_takes_volumes(const struct mirror *mirror);
int  cinder_service_check_frozen(struct rest_call *call);
int  cinder_service_check_backup(struct rest_call *call);   /* Fails with 503. */

/* What lists can be filtered by, for those who ask (/resource_filters). */
struct cinder_resource {
    const char              *name;
    const struct rest_field *fields;
    uint32_t                 count;
};
extern const struct cinder_resource cinder_volume_resource, cinder_snapshot_resource, cinder_backup_resource, cinder_attachment_resource,
    cinder_message_resource, cinder_group_resource, cinder_group_snapshot_resource;

extern const struct rest_alias cinder_aliases[];   /* aliases.c */
static inline bool cinder_wants_detail(const struct rest_call *call) { return strstr(call->route->path, "/detail") != NULL; }

#endif
