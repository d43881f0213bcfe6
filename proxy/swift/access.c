/* proxy/swift/access.c - the one place of this dialect that says who may do what.
 *
 * The policy's object_store:write gives all of the account AUTH_<project id> of the token, object_store:read its reading, and
 * object_store:reseller all accounts. SERVICE_<project id> also needs an X-Service-Token with object_store:service. Others go by
 * the container's and the account's lists. A bucket policy's Deny overrides all that, and its Allow adds reading, listing and writing
 * of objects (guard.h).
 * Who may not learns nothing about existence: 401 without a valid token, else 403. */
#include "base/schedule/flow.h"
#include "proxy/aws/subject.h"
#include "proxy/object/guard.h"
#include "proxy/swift/account_acl.h"
#include "proxy/swift/etag.h"
#include "proxy/swift/guard.h"
#include "proxy/swift/sync.h"
#include "proxy/swift/tempurl.h"

enum { ACCOUNT_ACL_ARENA_MAX = 1024 * 1024 };

static const struct slice reseller_prefix = { (const uint8_t *)"AUTH_", 5 };

static bool has_service_token(struct call *c)
{
    struct slice            token = http_header(c->rq, "X-Service-Token");
    struct identity_context service;

    return token.size && identity_check_request(c->swift->identity, c->rq, token, &service) == 0 &&
           identity_may(c->swift->identity, &service, "object_store:service");
}

/* Fills the call's flags from the token; the context is not kept, since it is borrowed until the next wait. */
static const struct identity_context *look(struct call *c, struct slice account)
{
    bool                           present;
    struct slice                   prefix = slice_starts(account, SLICE("SERVICE_")) && has_service_token(c) ? SLICE("SERVICE_") : reseller_prefix;
    const struct identity_context *who = identity_of_request(c->swift->identity, c->rq, &present);

    c->known = who != NULL;
    c->owner = c->reseller = false;
    if (!who)
        return NULL;
    if (!c->rq->user.data) {
        c->rq->user = arena_dup(&c->rq->arena, slice_str(who->user_id));   /* The log needs them when the call's arena is gone. */
        c->rq->project = arena_dup(&c->rq->arena, slice_str(who->project_id));
    }
    if (who->project_id[0]) {
        bool own = slice_starts(account, prefix) && slice_equal(slice_from(account, prefix.size), slice_str(who->project_id));
        c->reseller = identity_may(c->swift->identity, who, "object_store:reseller");
        c->owner = c->reseller || (own && identity_may(c->swift->identity, who, "object_store:write"));
    }
    return who;
}

static bool reads_own(const struct call *c, const struct identity_context *who, struct slice account)
{
    return who && who->project_id[0] && identity_may(c->swift->identity, who, "object_store:read") && slice_starts(account, reseller_prefix) &&
           slice_equal(slice_from(account, reseller_prefix.size), slice_str(who->project_id));
}

bool account_project(struct call *c, struct slice account, struct identity_project *ret_project)
{
    struct slice prefix = slice_starts(account, SLICE("SERVICE_")) ? SLICE("SERVICE_") : reseller_prefix;

    return slice_starts(account, prefix) && identity_project(c->swift->identity, slice_from(account, prefix.size), ret_project) == 0;
}

static bool in_default_domain(struct call *c, struct slice account)
{
    struct identity_project project;

    return account_project(c, account, &project) && strcmp(project.domain_id, "default") == 0;
}

static struct acl_who grantee(const struct identity_context *who, struct slice account, bool by_name, struct slice roles[IDENTITY_ROLES_MAX])
{
    struct acl_who w = { 0 };

    w.user_id = slice_str(who->user_id);
    w.user_name = slice_str(who->user_name);
    w.project_id = slice_str(who->project_id);
    w.project_name = slice_str(who->project_name);
    /* Names say nothing outside of the Default domain: another domain may have the same. */
    if (!by_name || strcmp(who->user_domain_id, "default") != 0)
        w.user_name = SLICE_NONE;
    if (!by_name || strcmp(who->project_domain_id, "default") != 0)
        w.project_name = SLICE_NONE;
    w.roles = roles;
    /* A role counts on the account's own project only: everybody is a member of some project. */
    if (slice_starts(account, reseller_prefix) && slice_equal(slice_from(account, reseller_prefix.size), w.project_id))
        w.role_count = who->role_count <= IDENTITY_ROLES_MAX ? who->role_count : IDENTITY_ROLES_MAX;
    for (uint32_t i = 0; i < w.role_count; i++)
        roles[i] = slice_str(who->roles[i]);
    return w;
}

static bool listed(const struct identity_context *who, struct slice account, struct slice acl, bool by_name, bool public)
{
    struct slice roles[IDENTITY_ROLES_MAX];

    if (!who || acl.size == 0)
        return false;
    struct acl_who w = grantee(who, account, by_name, roles);
    w.not_public = !public;
    return acl_user(acl, &w);
}

/* The last resort of a valid token: the account's ACL. Its "admin" level makes the caller an owner. */
WAITS static int access_by_account_acl(struct call *c, struct slice account, enum account_level needed, bool public)
{
    struct slice       roles[IDENTITY_ROLES_MAX];
    Rs__AccountConfig *config;
    struct arena       arena;

    if (!c->known)
        return 401;
    arena_init(&arena, ACCOUNT_ACL_ARENA_MAX);
    int                            rc = account_settings(c->os, account, call_deadline(c), &arena, &config, &c->err);
    const struct identity_context *who = rc == 0 ? look(c, account) : NULL;
    enum account_level             level = ACCOUNT_NO_ACCESS;
    if (who) {
        struct acl_who w = grantee(who, account, in_default_domain(c, account), roles);
        w.not_public = !public;
        level = account_acl_level(pb_slice(config->acl), &w);
        c->owner = c->owner || level == ACCOUNT_ADMIN;
    }
    arena_done(&arena);
    if (rc)
        return rc;
    return level >= needed ? 0 : 403;
}

/* Only a reseller admin gets into the account of a disabled or deleted project, and only by his token. */
static int check_open(struct call *c, struct slice account)
{
    bool signed_by_key = c->temp || c->synced_us;

    if (!guard_account_is_closed(c->swift->identity, account))
        return 0;
    if (look(c, account) && c->reseller && !signed_by_key)
        return 0;
    return c->known && !signed_by_key ? 403 : 401;
}

bool access_has_token(struct call *c)
{
    return look(c, c->account) != NULL;
}

int access_account(struct call *c, bool write)
{
    const struct identity_context *who = look(c, c->account);

    if (c->owner || (!write && reads_own(c, who, c->account)))
        return 0;
    int rc = check_open(c, c->account);
    return rc ? rc : access_by_account_acl(c, c->account, write ? ACCOUNT_ADMIN : ACCOUNT_READ_ONLY, true);
}

int access_find_owner(struct call *c)
{
    int rc = c->owner || !c->known ? 0 : access_by_account_acl(c, c->account, ACCOUNT_ADMIN, false);

    return rc < 0 ? rc : 0;
}

int access_settings(struct call *c, const struct container *container, const struct config_changes *changes)
{
    bool privileged = changes->read_acl || changes->write_acl;

    for (uint32_t i = 0; i < changes->meta_count; i++)
        privileged = privileged || slice_starts(changes->meta[i].name, SLICE("temp-url-key"));
    if (c->owner || !privileged)
        return swift_policy_settings(c, container, changes);
    c->why = "Only an owner of the account may change ACLs and temporary URL keys.";
    return 403;
}

static enum access_kind kind_of(enum s3_action action)
{
    switch (action) {
    case S3_DO_GET_OBJECT: case S3_DO_GET_OBJECT_VERSION:
        return ACCESS_OBJECT_READ;
    case S3_DO_PUT_OBJECT: case S3_DO_DELETE_OBJECT: case S3_DO_DELETE_OBJECT_VERSION:
        return ACCESS_OBJECT_WRITE;
    case S3_DO_LIST_BUCKET: case S3_DO_LIST_BUCKET_VERSIONS:
        return ACCESS_LISTING;
    default:
        return ACCESS_CONTAINER_WRITE;
    }
}

/* As in Swift, a container's ACLs do not reach versions by ID: who may overwrite or delete an object cannot destroy its history, and
 * what was public once is not public for ever. */
static struct slice container_acl(const struct container *container, const struct access_need *need)
{
    enum access_kind kind = kind_of(need->action);

    if (!container || kind == ACCESS_CONTAINER_WRITE || guard_acls_disabled(container->config))
        return SLICE_NONE;
    if (need->version.given && container->config->versioning != VERSIONING_OFF)
        return SLICE_NONE;
    return pb_slice(kind == ACCESS_OBJECT_WRITE ? container->config->write_acl : container->config->read_acl);
}

WAITS static int access_by_acls(struct call *c, const struct container *container, struct slice account, const struct access_need *need)
{
    const struct identity_context *who = look(c, account);
    enum access_kind               kind = kind_of(need->action);
    bool                           reads = kind == ACCESS_OBJECT_READ || kind == ACCESS_LISTING;

    if (c->synced_us && !c->internal)
        return sync_allows(c, container, kind) ? 0 : 401;
    if (c->temp && !c->internal)
        return tempurl_allows(c, container, account, kind) ? 0 : 401;
    if (c->owner || c->internal || (reads && reads_own(c, who, account)))
        return 0;
    struct slice acl = container_acl(container, need);
    bool         public = !container || guard_public_acls_count(container->config);
    if (acl.size) {
        if (reads && public && acl_referrer(acl, http_header(c->rq, "Referer")) && (kind == ACCESS_OBJECT_READ || acl_listings(acl)))
            return 0;
        if (listed(who, account, acl, in_default_domain(c, account), public))
            return 0;
    }
    return access_by_account_acl(c, account, reads ? ACCOUNT_READ_ONLY : ACCOUNT_READ_WRITE, public);
}

int access_denied_by_policy(struct call *c, enum s3_action action)
{
    if (c->by_acls)
        return c->by_acls;   /* A stranger does not learn that there is a policy, or a container. */
    if (!c->known && !c->temp)
        return 401;
    c->why = arena_printf(c->arena, "The bucket policy denies s3:%s%s.", s3_action_name(action),
                          c->temp ? " to somebody who may hold the key that signed this request" : "");
    return 403;
}

/* An Allow does not widen what a temporary URL was signed for, nor reach settings that S3 does not have. */
static bool policy_admits(const struct call *c, const struct access_need *need, enum policy_verdict verdict)
{
    return verdict == POLICY_ALLOW && !c->temp && !c->synced_us && kind_of(need->action) != ACCESS_CONTAINER_WRITE;
}

int access_container(struct call *c, const struct container *container, struct slice account, const struct access_need *need)
{
    bool reads_object = kind_of(need->action) == ACCESS_OBJECT_READ;
    int  rc = check_open(c, account.size ? account : c->account);

    c->by_acls = rc;
    if (rc)
        return rc;
    rc = access_by_acls(c, container, account.size ? account : c->account, need);
    c->by_acls = rc;
    if (rc < 0 || !guard_has_policy(container) || need->action == S3_DO_NOTHING)
        return rc;
    if (reads_object && !need->key.size)
        return 0;
    struct guard_answer answer = swift_policy(c, container, need, NULL);
    if (reads_object && answer.object_tags)
        return 0;
    if (answer.verdict == POLICY_DENY)
        return access_denied_by_policy(c, need->action);
    return policy_admits(c, need, answer.verdict) ? 0 : rc;
}

static bool withholds_backup(struct call *c, const struct container *container, struct slice key)
{
    bool present;

    /* The key comes first, which spares other objects a second check of the token. */
    return !c->temp && !c->internal && !c->synced_us && guard_is_backup_key(key) &&
           guard_withholds_backup(c->swift->identity, identity_of_request(c->swift->identity, c->rq, &present), container, key);
}

int access_object(struct call *c, const struct container *container, const struct access_need *need, const Rs__ObjectMeta *meta)
{
    enum policy_verdict verdict = swift_policy(c, container, need, meta).verdict;

    if (verdict == POLICY_DENY)
        return access_denied_by_policy(c, need->action);
    if (c->by_acls && !policy_admits(c, need, verdict))
        return c->by_acls;
    if (withholds_backup(c, container, need->key)) {
        c->why = "This object is part of a volume's backup, which the role reader cannot read.";
        return 403;
    }
    if (verdict == POLICY_ALLOW || !meta || !swift_object_is_closed(c, container, meta))
        return 0;
    if (!c->known && !c->temp)
        return 401;
    c->why = "Another project owns this object, and its ACL does not let you read it.";
    return 403;
}

int access_container_itself(struct call *c, struct slice name, enum s3_action action, struct container **ret_container)
{
    struct access_need need = { .action = action };
    struct container  *container = NULL;
    int                rc = access_container(c, NULL, SLICE_NONE, &need);

    if (rc)
        return rc;
    rc = container_open(c->os, c->account, name, true, call_deadline(c), &container, &c->err);
    if (rc == 0)
        rc = access_container(c, container, SLICE_NONE, &need);
    if (rc == 0 && action == S3_DO_DELETE_BUCKET && !c->reseller && guard_has_imposed_quota(container->config)) {
        c->why = GUARD_QUOTA_KEEPS_BUCKET;
        rc = 403;
    }
    if (rc && rc != -ENOENT) {
        container_unref(container);
        return rc;
    }
    *ret_container = container;
    return 0;
}

int call_container(struct call *c, struct slice account, struct slice name, const struct access_need *need, bool fresh,
                   struct container **ret_container)
{
    struct container *container = NULL;
    int rc = container_open(c->os, account, name, fresh, call_deadline(c), &container, &c->err);

    if (rc && rc != -ENOENT)
        return rc;
    int denied = access_container(c, container, account, need);
    if (denied || rc) {
        /* No call on the rows follows a refusal, so nothing else would notice that access was granted through another proxy. */
        bool again = container && denied > 0 && !fresh;
        container_unref(container);
        if (!again)
            return denied ? denied : rc;
        c->why = NULL;
        return call_container(c, account, name, need, true, ret_container);
    }
    if (!task_flow().subject || slice_equal(name, c->container))   /* Segments count for the container of their manifest. */
        subject_charge_bucket(object_service_env(c->os), container->account, container->name);
    if (slice_equal(name, c->container) && slice_equal(account, c->account)) {
        struct slice quoted = etag_setting(container);
        subject_set_payer(c->rq, account);
        c->container_quotes = !quoted.size ? QUOTES_UNSET : header_true(quoted) ? QUOTES_ON : QUOTES_OFF;
    }
    *ret_container = container;
    return 0;
}
