/* proxy/block/api/cinder.h - the volume service: OpenStack's block storage API (Cinder v3) over virtual disks.
 *
 * Requests change records; an agent makes the disks so (proxy/rest/README.md). README.md says what belongs where. */
#ifndef PROXY_BLOCK_API_CINDER_H
#define PROXY_BLOCK_API_CINDER_H

#include "identity/identity.h"
#include "proxy/block/api/images.h"
#include "proxy/block/nbd/nbd.h"
#include "proxy/object/object.h"

struct cinder;
struct cinder_options {
    struct env            *env;
    struct control        *control;
    struct identity       *identity;
    struct disk_service   *disks;
    const struct policy   *policies;       /* Storage policies, which types choose by name; borrowed. */
    uint32_t               policy_count;
    struct object_service *objects;        /* For backups. */
    const char            *nbd_host;       /* Where hypervisors find volumes; NULL: where clients find this service. */
    uint16_t               nbd_port;
    const char            *nbd_secret;     /* For credentials in the names of exports; NULL: names are ids. Borrowed. */
    bool                   nbd_was_open;   /* Under release 0.5 these settings made names ids. */
    bool                 (*all_upgraded)(void *ctx);   /* Do all nodes run release 0.6 or later? NULL: yes. */
    void                  *ctx;
};
/* Makes the default volume type when there is none, and starts the agents. */
WAITS int  cinder_start(const struct cinder_options *options, struct cinder **ret_cinder, struct error *err);
/* After the last request. Accepts NULL; returns NULL. */
WAITS struct cinder *cinder_stop(struct cinder *cinder);
WAITS void cinder_handle(void *cinder, struct http_request *rq);   /* An http_handler. */

/* For the NBD server: exports are volumes, by their ids. -ENOENT; -EBUSY: it is just being made, deleted or reverted. */
WAITS int cinder_find(void *cinder, struct slice name, struct nbd_export *ret, struct error *err);
WAITS int cinder_names(void *cinder, struct arena *arena, struct slice **ret_names, uint32_t *ret_count);
/* May a client over TCP use this export name now? 'goes_on': it is connected already. */
bool cinder_name_holds(struct cinder *cinder, struct slice name, bool goes_on, bool *ret_read_only);
/* Ends the connections whose names no longer hold. A change of a volume does that by itself, but not that of a user. */
void cinder_end_void_connections(struct cinder *cinder);

/* Where volumes get images, as soon as there is such a service; borrowed until cinder_stop(). */
void cinder_set_images(struct cinder *cinder, const struct cinder_images *images);
/* Tells it of limits that change (QoS specs), until it is NULL. */
void cinder_set_nbd(struct cinder *cinder, struct nbd_server *nbd);
void cinder_set_policy_count(struct cinder *cinder, uint32_t count);   /* Policies were appended. */
/* The id of a volume or type that has the policy, until the next wait; NULL: none has. */
const char *cinder_policy_user(const struct cinder *cinder, const struct policy *policy, const char **ret_kind);
int64_t cinder_policy_gib(const struct cinder *cinder, const struct policy *policy);   /* The sum of its volumes' sizes. */

/* A volume grew: who uses it here has to connect anew to learn it. */
void cinder_reconnect(struct cinder *cinder, const char *volume_id);

/* For who passes a client's request on to it: rest_ask(). */
struct rest *cinder_rest(struct cinder *cinder);

/* --- For servers (server.c). All are idempotent: repeated after a crash they finish what was begun. --- */
struct cinder_volume {                   /* All in the arena. */
    const char      *id, *project, *name, *status, *type_id, *image_id, *policy;   /* 'policy': the storage policy of its disk. */
    const char      *request_id;         /* Of its last job. */
    int64_t          size;               /* GiB. */
    bool             bootable, multiattach, read_only, is_share;
    bool             is_blank;           /* A share that no host has formatted yet. */
    struct rest_pairs image_metadata;
    uint32_t         attachments;
};
/* As it is now. Must not wait. -ENOENT. */
int cinder_volume_get(struct cinder *cinder, const char *id, struct arena *arena, struct cinder_volume *ret);
struct cinder_snapshot {
    const char *id, *project, *status;
    int64_t     size;                    /* GiB. */
    bool        of_share;
    struct rest_pairs image_metadata;    /* Of its volume. */
};
int cinder_snapshot_get(struct cinder *cinder, const char *id, struct arena *arena, struct cinder_snapshot *ret);   /* Likewise. */

struct cinder_volume_want {              /* "" and NULL are the same. */
    const char *id;                      /* Chosen by the caller. */
    const char *project, *user, *name, *description, *type, *zone;
    const char *image_id, *snapshot_id, *source_volid;   /* At most one; none: it is empty. */
    int64_t     size;                    /* GiB; 0: as large as the snapshot or volume. */
    const char *trace;                   /* Request id of who wants it. */
};
/* Makes it and waits until it can be attached. -EAGAIN: that takes longer than 'deadline'. -EINVAL: it cannot be made; -E_LIMIT: quota. */
WAITS int cinder_volume_make(struct cinder *cinder, const struct cinder_volume_want *want, int64_t deadline, struct error *err);
/* Its disk gets what is in want->image_id, unless it has that already, and this waits for it; its snapshots stay. For a server that has it and is off. -EAGAIN:
 * that takes longer than 'deadline'. -EINVAL: it cannot be done. */
WAITS int cinder_volume_refill(struct cinder *cinder, const struct cinder_volume_want *want, int64_t deadline, struct error *err);
/* Deletes it with its attachments, unless it is in use elsewhere or has snapshots: -EINVAL. -EAGAIN: work holds it. 0 when it is gone. */
WAITS int cinder_volume_drop(struct cinder *cinder, const char *id, struct error *err);

/* What becomes of a volume and its attachment, in this order. From the first on nobody else can have it. */
enum cinder_use { CINDER_RESERVED, CINDER_ATTACHING, CINDER_ATTACHED };
struct cinder_attach {
    const char     *volume_id, *server_id;
    const char     *id;                  /* Of the attachment, chosen by the caller. */
    const char     *host, *device;       /* "/dev/vdb"; NULL: as before. */
    enum cinder_use use;
};
/* -ENOENT: the volume is gone. -E_CONFLICT: it is not available, or another server's. */
WAITS int cinder_attach(struct cinder *cinder, const struct cinder_attach *attach, struct error *err);
/* The same for several, atomically with the transaction of another service's handler, which this commits. The handler changes nothing afterwards,
 * and returns any result but 0 as its own. */
WAITS int cinder_attach_with(struct cinder *cinder, struct rest_call *call, const struct cinder_attach *wants, uint32_t count);
WAITS int cinder_detach(struct cinder *cinder, const char *attachment_id, struct error *err);   /* 0 when it is gone. */

/* Its tables, for who lists what services do. */
extern const struct rest_api cinder_api;

#endif
