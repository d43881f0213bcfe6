/* proxy/swift/call.h - inside of the dialect; only for proxy/swift.
 *
 * A method function returns 0 (it replied), a positive HTTP status to be sent
 * with Swift's usual body (or call->why), or a negative code, which
 * call_fail_status() maps to one. */
#ifndef PROXY_SWIFT_CALL_H
#define PROXY_SWIFT_CALL_H

#include "base/text.h"
#include "proxy/aws/action.h"
#include "proxy/object/symlink.h"
#include "proxy/swift/acl.h"
#include "proxy/swift/swift.h"
#include "storage/blob/blob_lifetime.h"

enum {
    SWIFT_TIMEOUT_MS = 20000,          /* For one step on the rows. */
    STALE_ATTEMPTS_MAX = 100,
    HEADER_VALUE_MAX = 8192,
    MANIFEST_BYTES_MAX = 8 * 1024 * 1024, MANIFEST_SEGMENTS_MAX = 1000, MANIFEST_INLINE_SEGMENTS_MAX = 10000,
    LIST_STEP = 1000                   /* Entries read at once; a page is streamed in such steps. */
};

enum quotes { QUOTES_UNSET, QUOTES_OFF, QUOTES_ON };

struct cors;
struct tempurl;
struct call {
    struct swift          *swift;
    struct object_service *os;
    struct http_request   *rq;
    struct arena          *arena;
    struct slice           account, container, object;   /* Decoded; empty when not in the path. */
    bool                   owner;      /* May do all in this account: admin or member of it, or reseller. */
    bool                   reseller;
    bool                   known;      /* A valid token came along. */
    int                    by_acls;    /* What roles and ACLs said in the last access_container(): 0, 401 or 403. */
    const struct tempurl  *temp;       /* A temporary URL that holds (tempurl.h); NULL: none. */
    bool                   keys_shared; /* Of a signed request: the account's ACL shows its keys to other projects. */
    const struct cors     *cors;       /* The request's Origin is allowed (cors.h); NULL: none, or not allowed. */
    struct version_ref     version;    /* ?version-id */
    bool                   internal;   /* Works on an archive for a request that is already authorised (archive.h). */
    uint64_t               synced_us;  /* Its X-Timestamp, if container sync has signed the request (sync.h); else 0. */
    struct slice           location;   /* Content-Location: where a symlink led. */
    struct slice           version_id; /* X-Object-Version-Id of a reply without an object: what was deleted, or a delete marker. */
    bool                   marker;     /* The version asked for is a delete marker. */
    enum quotes            container_quotes;   /* Of ETags (etag.h), by the path's container ... */
    bool                   account_quotes;     /* ... or else by its account. */
    bool                   text_xml;   /* The client prefers text/xml to application/xml. */
    bool                   web;        /* A directory marker counts as missing (web.h). */
    int                    as_status;  /* Of an object that is sent as the page of an error; 0: its own. */
    const char            *why;        /* Body of an error answer; NULL: Swift's usual one. */
    struct error           err;
};

static inline int64_t call_deadline(struct call *c)
{
    return env_now(c->rq->env) + SWIFT_TIMEOUT_MS * NS_PER_MS;
}
static inline int64_t call_body_deadline(struct call *c)
{
    return env_now(c->rq->env) + BLOB_TRANSFER_MAX_S * NS_PER_S;
}

/* --- Replies (reply.c). --- */
int  call_status_of(struct call *c, int rc);   /* A negative code's HTTP status; may set c->why. */
const char *status_title(int status);
const char *status_reason(int status);
WAITS void call_reply_status(struct call *c, int status);      /* The whole answer, with the usual body. */
/* The same, after headers were begun: body of the status only. */
WAITS void call_reply_rest(struct call *c, int status);
void reply_time(struct http_request *rq, const char *name, uint64_t us);            /* "1234567890.12345" */
void reply_date(struct http_request *rq, const char *name, uint64_t us);            /* Rounded up to a second. */
/* "X-Object-Meta-" + Name-In-Title-Case. */
void reply_meta(struct http_request *rq, const char *prefix, Rs__MetaItem **items, size_t count);
/* The same for accounts and containers, whose keys of temporary URLs only owners see. */
void reply_settings(struct call *c, const char *prefix, Rs__MetaItem **items, size_t count);
void reply_header_title(struct http_request *rq, struct slice lower_name, struct slice value);

/* --- Access (access.c). 0, 401, 403 or a negative code. --- */
bool account_project(struct call *c, struct slice account, struct identity_project *ret_project);   /* False: it has none. */
bool access_has_token(struct call *c);   /* A valid one. */
WAITS int access_account(struct call *c, bool write);
enum access_kind { ACCESS_OBJECT_READ, ACCESS_OBJECT_WRITE, ACCESS_LISTING, ACCESS_CONTAINER_WRITE };
/* What is to be done, in the terms of bucket policies. Roles and ACLs know only its access_kind. */
struct access_need {
    enum s3_action     action;
    struct slice       key;                        /* Of an object. Empty in a read: access_object() will name it. */
    struct version_ref version;
    struct slice       prefix, delimiter, limit;   /* Of a listing; data NULL: not given. */
    struct slice       canned_acl;                 /* What a new ACL amounts to. */
};
/* 'container' NULL: it does not exist. 'account': NULL for the call's. */
WAITS int access_container(struct call *c, const struct container *container, struct slice account, const struct access_need *need);
/* Must follow it in every read, with no other access_container() between: the object's tags and owner may decide. 'meta' NULL: the
 * object is missing. */
int access_object(struct call *c, const struct container *container, const struct access_need *need, const Rs__ObjectMeta *meta);
/* To create, change or delete the container of that name in the call's account, by its present configuration. '*ret_container' is
 * NULL if it does not exist. */
WAITS int access_container_itself(struct call *c, struct slice name, enum s3_action action, struct container **ret_container);
/* Sets c->owner for an admin by account ACL whom a container's ACL has let in first. */
WAITS int access_find_owner(struct call *c);
/* ACLs and temporary URL keys are for owners to change, not for those with a read-write account ACL. */
int  access_settings(struct call *c, const struct container *container, const struct config_changes *changes);
/* Opens and authorises: 0, an HTTP status or a negative code. 'fresh' after -E_STALE: drops the old one. */
WAITS int call_container(struct call *c, struct slice account, struct slice name, const struct access_need *need, bool fresh,
                         struct container **ret_container);

/* --- Keys of the key management service (key.c): what S3 asks for by default binds here as well. 0, a status, or a negative
 * code. --- */
/* Gives an object its key, if it is encrypted by one; in 'arena'. */
WAITS int key_open(struct call *c, const struct container *container, struct object *object, struct arena *arena);
/* Encrypts what is written as the container wants it, or else as 'like' is (may be NULL). */
WAITS int key_put(struct call *c, const struct container *container, struct slice name, const Rs__Encryption *like, bool exact,
                  struct object_put *put);

/* 0, or a status with c->why if the request asks for a feature that is not implemented (unsupported.c). */
int check_supported(struct call *c);
/* Puts the account and container that the host name stands for in front of the path (remap.c). */
int remap_path(struct call *c);

/* --- Headers (meta.c). Positive status on refusal, with c->why. --- */
int  check_headers(struct call *c);                             /* Lengths of all. */
/* X-<type>-Meta-* and X-Remove-<type>-Meta-* as changes. */
int  meta_changes(struct call *c, const char *type, struct meta_change **ret_changes, uint32_t *ret_count);
int  container_changes(struct call *c, struct config_changes *ret_changes);
/* User metadata and kept headers of an object request into 'meta'; absent ones are left out. */
int  object_headers(struct call *c, Rs__ObjectMeta *meta);
int  object_meta_check(struct call *c, const Rs__ObjectMeta *meta);   /* Count and total size. */
int  manifest_header_check(struct call *c);                     /* X-Object-Manifest */
/* Applies an archived file's extended attribute: user.mime_type or user.meta.NAME. Others are skipped. */
int  object_xattr(struct call *c, Rs__ObjectMeta *meta, const char *xattr, struct slice value);
int  object_expiry(struct call *c, bool *ret_given, uint64_t *ret_expires_s);   /* X-Delete-At, X-Delete-After. */
/* A copy of one item of X-Container-Meta-*; 'name' in lower case. */
struct slice container_setting(const struct container *container, const char *name, struct arena *arena);
bool header_true(struct slice value);                           /* "true", "1", "yes", "on", "t", "y" */
struct slice strip_quotes(struct slice tag);
struct slice mime_guess(struct slice name);

/* --- Methods. --- */
WAITS int account_get_call(struct call *c);
WAITS int account_post_call(struct call *c);
WAITS int container_get_call(struct call *c);
WAITS int container_put_call(struct call *c);
WAITS int container_post_call(struct call *c);
WAITS int container_delete_call(struct call *c);
WAITS int swift_delete_container(struct call *c, struct slice name);   /* Authorises and deletes, in the call's account. */
WAITS int object_get_call(struct call *c);
WAITS int object_put_call(struct call *c);
WAITS int object_post_call(struct call *c);
WAITS int object_delete_call(struct call *c);
WAITS int object_delete_one(struct call *c);   /* The same, whatever ?multipart-manifest says. */
/* Authorises and deletes in the call's account, with either kind of versioning. Sets c->version_id to the version deleted or the
 * marker made, if there is one to name; a marker is made also for an object that is missing (-ENOENT). */
WAITS int swift_delete_object(struct call *c, struct slice container, struct slice object, const struct object_deletion *deletion);
WAITS int object_copy_call(struct call *c);
WAITS int info_call(struct call *c);

#endif
