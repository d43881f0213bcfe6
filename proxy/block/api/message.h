/* proxy/block/api/message.h - what users are told of failures that came after the answer. */
#ifndef PROXY_BLOCK_API_MESSAGE_H
#define PROXY_BLOCK_API_MESSAGE_H

#include "proto/cinder_use.pb-c.h"
#include "proxy/block/api/private.h"

enum { CINDER_MESSAGE_DAYS = 30, CINDER_MESSAGES_MAX = 500 };   /* How long they stay, unless their project has more. */

enum message_action { MESSAGE_SCHEDULE, MESSAGE_EXTEND, MESSAGE_CREATE, MESSAGE_SNAPSHOT_CREATE, MESSAGE_SNAPSHOT_DELETE, MESSAGE_BACKUP_CREATE,
                      MESSAGE_BACKUP_DELETE, MESSAGE_BACKUP_RESTORE, MESSAGE_UPLOAD, MESSAGE_RETYPE, MESSAGE_BACKUP_VERIFY, MESSAGE_REIMAGE,
                      MESSAGE_REVERT, MESSAGE_DELETE };
enum message_detail { DETAIL_UNKNOWN, DETAIL_NO_BACKEND, DETAIL_EXTEND, DETAIL_CREATE, DETAIL_SNAPSHOT_CREATE, DETAIL_SNAPSHOT_DELETE,
                      DETAIL_BACKUP_CREATE, DETAIL_BACKUP_DELETE, DETAIL_BACKUP_RESTORE, DETAIL_UPLOAD, DETAIL_BACKUP_DAMAGED, DETAIL_OPEN };
struct cinder_message {
    const char         *project, *request;   /* The request's id, as its answer had it. */
    const char         *resource, *id;       /* "VOLUME", "VOLUME_SNAPSHOT", "VOLUME_BACKUP". */
    enum message_action action;
    enum message_detail detail;
};
/* Into the transaction that changes the resource's status. */
void cinder_message_add(struct txn *txn, const struct cinder_message *message);

extern const struct rest_routes cinder_message_routes;

#endif
