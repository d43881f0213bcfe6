/* compute/image/private.h - what the files of the image service share; nobody else includes it.
 *
 * Records below "glance/":
 *   image/ID       with its members
 *   trash/DISK     disks that are no image's any more
 *   task/ID        what became of an import
 *   metadef/NAME   what properties mean */
#ifndef COMPUTE_IMAGE_PRIVATE_H
#define COMPUTE_IMAGE_PRIVATE_H

#include <stdatomic.h>

#include "compute/image/bytes.h"
#include "compute/image/glance.h"
#include "compute/image/locate.h"
#include "control/agent.h"
#include "proto/image.pb-c.h"
#include "proxy/block/api/part_guard.h"
#include "proxy/block/api/images.h"
#include "proxy/rest/rest.h"
#include "storage/device/policy.h"

enum glance_kind { IMAGE = REST_KINDS, TRASH, TASK, METADEF, GLANCE_KINDS };

enum {
    GLANCE_VALUE_MAX = 65535,            /* Bytes of a property, as in Glance's database. */
    GLANCE_PROPERTIES_BYTES_MAX = 256 * 1024,
    GLANCE_TAGS_MAX = 128, GLANCE_MEMBERS_MAX = 128,   /* Glance's defaults. */
    GLANCE_CALL_MS = 60 * 1000,          /* One call about a disk. */
    GLANCE_UPLOADS_MAX = 40,             /* At a time, of up to SINK_BYTES each; */
    GLANCE_UPLOADS_WAITING = 256         /* so many more wait for them. */
};

struct glance {
    struct glance_options options;
    struct rest           rest;
    struct agent         *trash, *views, *sums, *imports;
    struct nbd_server    *nbd;           /* For qemu-img alone; NULL: there is no socket. */
    char                  socket[128];
    struct conversion    *conversions;
    atomic_bool           stopping;
    struct cinder_images  volumes;       /* What volumes ask. */
    struct part_guard     part_guard;
    struct credit         checks;
    struct upload_slot   *uploads;       /* Those that run or wait. */
    struct waitq          upload_ended;
    char                  life[40];      /* "NODE/RANDOM": this process, this time. */
};
static inline struct glance *glance_of(const struct rest_call *call) { return call->ctx; }
#define IMAGE_OF(record) MIRROR_MESSAGE(record, Rs__GlanceImage)

/* --- Images (image.c). --- */
bool glance_is_member(const Rs__GlanceImage *image, const char *project, const char *status);   /* 'status' NULL: any. */
bool glance_sees(const struct rest_call *call, const Rs__GlanceImage *image);   /* Also in a call of another service. */
/* The image, if the caller may see it. NULL: call->status is 404. */
const struct mirror_record *glance_find(struct rest_call *call, const char *id);
/* The same with a copy to change, if it is the caller's own. NULL: call->status is 404 or 403. */
Rs__GlanceImage *glance_copy(struct rest_call *call, const char *id, const struct mirror_record **ret_record);

/* Changes an image outside of a request's transaction, as it is at that moment; 'edit' is called again when somebody else was faster. It
 * returns 0, or what ends the attempt. -ENOENT: the image is gone. */
typedef int (*glance_edit)(void *ctx, struct txn *txn, Rs__GlanceImage *image);
WAITS int glance_change(struct glance *glance, const char *id, glance_edit edit, void *ctx, struct arena *arena);

/* --- What clients see and set (fields.c). --- */
extern const struct rest_object glance_image_body;
json_t *glance_image_json(struct rest_call *call, const Rs__GlanceImage *image);
/* Is a client allowed to set this member? Fails with 403. */
int glance_check_name(struct rest_call *call, const char *name);
/* Sets a member of the table, or a property; 'value' is checked here. */
int glance_set(struct rest_call *call, Rs__GlanceImage *image, const char *name, json_t *value);
bool glance_is_base(const char *name);   /* A member that every image has. */

/* --- Stores and disks (store.c). --- */
const struct policy *glance_store_default(const struct glance *glance);
const struct policy *glance_store(const struct glance *glance, struct slice name);   /* NULL: there is none. */
const struct policy *glance_store_open(const struct glance *glance, struct slice name);   /* Nor one that is being removed. */
const char          *glance_store_of(const struct glance *glance, const Rs__GlanceCopy *copy);   /* As clients see it. */
Rs__GlanceCopy *glance_copy_new(struct arena *arena, const char *store, const char *disk);   /* NULL: no memory. */
/* The disk is given up in this transaction; an agent deletes it, unless somebody still writes to it ('writer'): then he says when. */
void glance_trash(struct txn *txn, struct env *env, const Rs__GlanceCopy *copy, const char *writer);
/* The same in a transaction of its own: for whoever finds that the image is gone. */
WAITS int glance_trash_now(struct glance *glance, const Rs__GlanceCopy *copy, struct arena *arena);
void glance_trash_all(struct txn *txn, struct env *env, const Rs__GlanceImage *image);
WAITS int  glance_agents_start(struct glance *glance, struct error *err);
WAITS void glance_agents_stop(struct glance *glance);
/* Uploads that an earlier life of this process has left half done. */
WAITS int glance_recover(struct glance *glance);

/* --- Whether bytes can give a volume (examine.c). 'formats' has their disk_format and container_format. --- */
WAITS int glance_locate(struct glance *glance, const struct disk_id *disk, uint64_t size, const Rs__GlanceImage *formats,
                        struct image_disk *ret, struct error *err);
/* The same, and qemu-img checks the file's structure. */
WAITS int glance_examine(struct glance *glance, const struct disk_id *disk, uint64_t size, const Rs__GlanceImage *formats,
                         struct image_disk *ret, struct error *err);
/* Which parts of the located disk are empty. After a failure, fewer are known to be. */
struct survey;
WAITS void glance_survey(struct glance *glance, const struct disk_id *disk, const struct image_disk *located, struct survey *survey);
bool glance_unusable(int rc);   /* The error is the bytes' fault. */
int  glance_note_disk(struct arena *arena, Rs__GlanceImage *image, const struct image_disk *disk);   /* Its size and firmware. */

/* --- The disk in an image (view.c). --- */
WAITS int glance_check_structure(struct glance *glance, const struct disk_id *disk, const struct image_disk *located, struct error *err);
/* With the snapshot of the same id; NULL: it is not made yet, or will not be. 'store': rather there. */
const char *glance_view(const Rs__GlanceImage *image, const char *store);
bool glance_view_comes(const Rs__GlanceImage *image);
WAITS int  glance_views_start(struct glance *glance, struct error *err);
WAITS void glance_views_stop(struct glance *glance);
/* Volumes and images (volume.c). */
void glance_volumes_init(struct glance *glance);

/* --- What a project may have (quota.c). --- */
static inline int64_t glance_mib(int64_t bytes) { return (bytes + (1 << 20) - 1) >> 20; }   /* Limits of room are in MiB. */
enum glance_quota { GLANCE_ROOM, GLANCE_STAGING, GLANCE_IMAGES, GLANCE_UPLOADING, GLANCE_QUOTAS };
/* Is there room for 'more' (MiB, or images)? With 0: is it within its limit? */
bool glance_room(const struct glance *glance, const char *project, enum glance_quota quota, int64_t more);
int  glance_claim(struct rest_call *call, const char *project, enum glance_quota quota, int64_t more);   /* The same; fails with 413. */

/* --- Errors (fault.c). --- */
const char *glance_fault(struct rest_call *call, const char **ret_type);

/* --- Handlers. --- */
#define HANDLER(name) WAITS int name(struct rest_call *call)
HANDLER(glance_image_create);        /* image_api.c */
HANDLER(glance_image_show);
HANDLER(glance_image_delete);
HANDLER(glance_image_deactivate);
HANDLER(glance_image_reactivate);
HANDLER(glance_tag_add);
HANDLER(glance_tag_delete);
HANDLER(glance_image_list);          /* list.c */
HANDLER(glance_image_patch);         /* patch.c */
HANDLER(glance_upload);              /* data_api.c */
HANDLER(glance_upload_encoded);
HANDLER(glance_stage);
HANDLER(glance_download);
HANDLER(glance_member_list);         /* member_api.c */
HANDLER(glance_member_add);
HANDLER(glance_member_show);
HANDLER(glance_member_update);
HANDLER(glance_member_delete);
HANDLER(glance_schema_show);         /* schema.c */
HANDLER(glance_schema_metadef);
HANDLER(glance_info_usage);          /* quota.c */
HANDLER(glance_info_stores);         /* service.c */
WAITS int glance_discover(struct rest_call *call, bool top);

extern const struct rest_alias glance_aliases[];   /* aliases.c */

#endif
