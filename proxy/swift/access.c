/* proxy/swift/access.c - the one place of this dialect that says who may do what.
 *
 * The policy's object_store:write gives all of the account AUTH_<project id> of the token, object_store:read its reading, and
 * object_store:reseller all accounts. SERVICE_<project id> also needs an X-Service-Token with object_store:service. Others go by
 * the container's and the account's lists.
 * Who may not learns nothing about existence: 401 without a valid token, else 403. */
#include "proxy/swift/account_acl.h"
#include "proxy/swift/etag.h"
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

static bool listed(const struct identity_context *who, struct slice account, struct slice acl, bool by_name)
{
    struct slice roles[IDENTITY_ROLES_MAX];

    if (!who || acl.size == 0)
        return false;
    struct acl_who w = grantee(who, account, by_name, roles);
    return acl_user(acl, &w);
}

/* The last resort of a valid token: the account's ACL. Its "admin" level makes the caller an owner. */
WAITS static int access_by_account_acl(struct call *c, struct slice account, enum account_level needed)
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
        level = account_acl_level(pb_slice(config->acl), &w);
        c->owner = c->owner || level == ACCOUNT_ADMIN;
    }
    arena_done(&arena);
    if (rc)
        return rc;
    return level >= needed ? 0 : 403;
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
    return access_by_account_acl(c, c->account, write ? ACCOUNT_ADMIN : ACCOUNT_READ_ONLY);
}

int access_find_owner(struct call *c)
{
    int rc = c->owner || !c->known ? 0 : access_by_account_acl(c, c->account, ACCOUNT_ADMIN);

    return rc < 0 ? rc : 0;
}

int access_settings(struct call *c, const struct config_changes *changes)
{
    bool privileged = changes->read_acl || changes->write_acl;

    for (uint32_t i = 0; i < changes->meta_count; i++)
        privileged = privileged || slice_starts(changes->meta[i].name, SLICE("temp-url-key"));
    if (c->owner || !privileged)
        return 0;
    c->why = "Only an owner of the account may change ACLs and temporary URL keys.";
    return 403;
}

int access_container(struct call *c, const struct container *container, struct slice account, enum access_kind kind)
{
    const struct identity_context *who = look(c, account.size ? account : c->account);
    struct slice                   acl = SLICE_NONE;

    /* A bucket policy may deny what roles and lists here allow, and only the S3 dialect judges it: refused, when in doubt. */
    if (container && !c->reseller && container_document(container, SLICE("policy")).size) {
        c->why = c->known ? "The container has a bucket policy: use the S3 API." : NULL;
        return c->known ? 403 : 401;
    }
    if (c->temp && !c->internal)
        return tempurl_allows(c, container, account, kind) ? 0 : 401;
    if (c->owner || c->internal)
        return 0;
    if ((kind == ACCESS_OBJECT_READ || kind == ACCESS_LISTING) && reads_own(c, who, account.size ? account : c->account))
        return 0;
    if (container && kind == ACCESS_OBJECT_WRITE)
        acl = slice_of(container->config->write_acl.data, container->config->write_acl.len);
    else if (container && kind != ACCESS_CONTAINER_WRITE)
        acl = slice_of(container->config->read_acl.data, container->config->read_acl.len);
    if (acl.size) {
        if (kind != ACCESS_OBJECT_WRITE && acl_referrer(acl, http_header(c->rq, "Referer")) &&
            (kind == ACCESS_OBJECT_READ || acl_listings(acl)))
            return 0;
        if (listed(who, account.size ? account : c->account, acl, in_default_domain(c, account.size ? account : c->account)))
            return 0;
    }
    return access_by_account_acl(c, account.size ? account : c->account,
                                 kind == ACCESS_OBJECT_READ || kind == ACCESS_LISTING ? ACCOUNT_READ_ONLY : ACCOUNT_READ_WRITE);
}

int call_container(struct call *c, struct slice account, struct slice name, enum access_kind kind, bool fresh,
                   struct container **ret_container)
{
    struct container *container = NULL;
    int rc = container_open(c->os, account, name, fresh, call_deadline(c), &container, &c->err);

    if (rc && rc != -ENOENT)
        return rc;
    int denied = access_container(c, container, account, kind);
    if (denied || rc) {
        /* No call on the rows follows a refusal, so nothing else would notice that access was granted through another proxy. */
        bool again = container && denied > 0 && !fresh;
        container_unref(container);
        if (!again)
            return denied ? denied : rc;
        c->why = NULL;
        return call_container(c, account, name, kind, true, ret_container);
    }
    if (slice_equal(name, c->container) && slice_equal(account, c->account)) {
        struct slice quoted = etag_setting(container);
        c->container_quotes = !quoted.size ? QUOTES_UNSET : header_true(quoted) ? QUOTES_ON : QUOTES_OFF;
    }
    *ret_container = container;
    return 0;
}
