/* proxy/block/api/attachment.h - who uses a volume: shared by both APIs for it (attachment_api.c, attach_action.c).
 *
 * A volume's record lists its attachments, and both change in one transaction. While nothing else goes on, the volume's status follows:
 *
 *   available --- reserved (for a server that will come) ---> attaching (it knows how to connect) ---> in-use
 *       ^------------------------------- the last attachment goes ---------------------------------------'   */
#ifndef PROXY_BLOCK_API_ATTACHMENT_H
#define PROXY_BLOCK_API_ATTACHMENT_H

#include "proto/cinder_use.pb-c.h"
#include "proxy/block/api/private.h"

enum { ATTACHMENTS_MAX = 64, CONNECTOR_BYTES_MAX = 16 * 1024 };   /* Of a volume; of a connector as JSON. */

#define ATTACHMENT_OF(record) MIRROR_MESSAGE(record, Rs__CinderAttachment)

struct attaching {                       /* A volume and one of its attachments, to be changed together. */
    const struct mirror_record *record;  /* Of the attachment; NULL: it is new. */
    const struct mirror_record *volume_record;
    Rs__CinderAttachment       *attachment;
    Rs__CinderVolume           *volume;
};
/* The volume's i-th attachment; NULL: it has not so many. */
const Rs__CinderAttachment *attachment_of(const struct mirror *mirror, const Rs__CinderVolume *volume, size_t i);
/* The status that follows from the volume's attachments, with 'changed', if not NULL, instead of the one of the same id. */
char *attachment_volume_status(const struct mirror *mirror, const Rs__CinderVolume *volume, const Rs__CinderAttachment *changed);
/* A new one. Fails with 400 past ATTACHMENTS_MAX. */
int attachment_add(struct rest_call *call, struct attaching *a, const char *instance, const char *mode);
/* May a client change how it is attached? Not while a server of this cloud has it: fails with 409. 'only': this one; NULL: any of the volume's. */
int attachment_check(struct rest_call *call, const Rs__CinderVolume *volume, const Rs__CinderAttachment *only);
/* Both into the transaction. With 'settle' the volume gets the status that follows from its attachments. */
int attachment_put(struct rest_call *call, struct attaching *a, bool settle);
int attachment_drop(struct rest_call *call, struct attaching *a);
/* What a hypervisor needs to reach the volume: {"driver_volume_type": "nbd", "data": {...}}. 'mode': "ro" or anything else. */
json_t *connection_json(struct rest_call *call, const Rs__CinderVolume *volume, const char *mode);
const char *connection_name(struct rest_call *call, const Rs__CinderVolume *volume);   /* Of its export: credential.c. */

extern const struct rest_routes cinder_attachment_routes, cinder_attach_routes, cinder_transfer_routes;

#endif
