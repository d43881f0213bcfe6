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
/* What a hypervisor needs to reach the volume: {"driver_volume_type": "nbd", "data": {...}}. 'mode': "ro" or anything else.
 * The export's name is that of 'grant', and is left out unless credential_allowed(). */
json_t *connection_json(struct rest_call *call, const Rs__CinderVolume *volume, const char *grant, const char *mode);

/* --- NBD names (credential.c). --- */
bool credential_allowed(const struct cinder *cinder, const struct identity_context *who, const Rs__CinderVolume *volume);
bool credential_own_names(const struct cinder *cinder);   /* Does every proxy know the names of grants? */
/* The caller's name for 'grant', which is the ID of an attachment or a connection. NULL gives the volume's shared name. */
const char *credential_name(struct rest_call *call, const Rs__CinderVolume *volume, const char *grant);

/* --- Connections (connection.c). These change a copy of the volume, which the caller puts. --- */
/* Its ID. A client that asks again before os-attach gets the same. NULL: the call failed. */
const char *connection_add(struct rest_call *call, Rs__CinderVolume *volume, const json_t *connector);
/* Gives the new attachment the waiting connection of its host, or else the newest one. */
void connection_bind(Rs__CinderVolume *volume, const Rs__CinderAttachment *attachment);
void connection_end_all(Rs__CinderVolume *volume);
void connection_end_client(struct rest_call *call, Rs__CinderVolume *volume, const json_t *connector);   /* An empty one: all. */
/* After the attachment has left the volume's list. The last one takes all connections along. */
void connection_end_attachment(Rs__CinderVolume *volume, const Rs__CinderAttachment *attachment);

extern const struct rest_routes cinder_attachment_routes, cinder_attach_routes, cinder_transfer_routes;

#endif
