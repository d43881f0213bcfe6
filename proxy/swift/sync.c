/* The settings of container sync, and the signatures of its requests; see sync.h. */
#include "proxy/swift/sync.h"

#include <ctype.h>
#include <openssl/crypto.h>

#include "base/array.h"
#include "identity/maker.h"
#include "proxy/swift/account_acl.h"
#include "proxy/swift/made_keys.h"

#define TO "X-Container-Sync-To"
#define KEY "X-Container-Sync-Key"

enum { SYNC_KEY_MAX = 1024 };

static int refuse(struct call *c, int status, const char *why)
{
    c->why = why;
    return status;
}

/* --- Settings --- */

/* Data NULL: unchanged. */
static struct slice asked(const struct call *c, const char *header, const char *remove)
{
    struct slice value = http_header(c->rq, header);

    return !value.data && http_header(c->rq, remove).data ? SLICE("") : value;
}

static bool is_name(struct arena *arena, struct slice quoted, size_t size_max)
{
    struct slice name;

    return http_unquote(arena, quoted, false, &name) == 0 && name.size <= size_max && http_valid_utf8(name) &&
           !memchr(name.data, '/', name.size) && !memchr(name.data, 0, name.size) && !slice_is(name, ".") &&
           !slice_is(name, "..");
}

static int check_to(struct call *c, struct slice text)
{
    struct targets *targets = replicator_targets(c->swift->replicator);
    const char *project = replication_project(c->account, c->arena);
    struct sync_to to;

    if (!project)
        return -ENOMEM;
    if (!sync_to_parse(text, &to) || !is_name(c->arena, to.account, ACCOUNT_NAME_MAX) ||
        !is_name(c->arena, to.container, CONTAINER_NAME_MAX))
        return refuse(c, 400,
                      TO " has the form //realm/cluster/account/container. Full URLs are not allowed.");
    if (target_authorize(targets, to.target, project, NULL) != 0 ||
        !slice_is_nocase(to.realm, target_find(targets, to.target)->realm))
        return refuse(c, 400,
                      TO " names no realm and cluster that the operator has registered for this project.");
    return 0;
}

static int add_document(struct call *c, struct config_changes *changes, struct slice name, struct slice value)
{
    const struct meta_change change = {name, value};

    return value.data ? ARRAY_APPEND(c->arena, changes->documents, changes->document_count, change) : 0;
}

/* Checks 'text', or the container's own if that is not given, against the container as it is. */
WAITS static int find_target(struct call *c, const struct config_changes *changes, struct slice text,
                             struct sync_change *change)
{
    struct container *container = NULL;
    struct sync_to to;
    int rc = container_open(c->os, c->account, c->container, true, call_deadline(c), &container, &c->err);

    if (rc && rc != -ENOENT)
        return rc;
    bool versioned = (container && container->config->versioning != VERSIONING_OFF) ||
                     (changes->versioning && *changes->versioning != VERSIONING_OFF);
    if (!text.data && container)
        text = container_document(container, SYNC_TO_DOCUMENT);
    bool syncs = sync_to_parse(text, &to);
    container_unref(container);
    if (!syncs)
        return 0;
    if (versioned)
        return refuse(c, 400, "A container cannot have both " TO " and object versioning.");
    memcpy(change->target, to.target, sizeof change->target);
    return 0;
}

int sync_changes(struct call *c, struct config_changes *changes, struct sync_change *change)
{
    struct slice to = asked(c, TO, "X-Remove-Container-Sync-To"),
                 key = asked(c, KEY, "X-Remove-Container-Sync-Key");

    if (!to.data && !key.data && !changes->versioning)
        return 0;
    if ((to.data || key.data) && !c->owner)
        return refuse(c, 403, "Only an owner of the account may change " TO " and " KEY ".");
    if (key.size > SYNC_KEY_MAX)
        return refuse(c, 400, KEY " is too long.");
    int rc = to.size ? check_to(c, to) : 0;
    if (rc == 0)
        rc = find_target(c, changes, to, change);
    if (rc == 0)
        rc = add_document(c, changes, SYNC_TO_DOCUMENT, to);
    if (rc == 0)
        rc = add_document(c, changes, SYNC_KEY_DOCUMENT, key);
    if (rc || !change->target[0])
        return rc;
    return replication_walk_begin(c->os, c->account, c->container, change->target, call_deadline(c),
                                  &change->walk, &c->err);
}

void sync_changed(struct call *c, const struct sync_change *change)
{
    if (change->target[0])
        replication_walk_start(c->os, c->account, c->container, change->target, &change->walk,
                               call_deadline(c));
}

void reply_sync(struct call *c, const struct container *container)
{
    if (c->owner && container_document(container, SYNC_TO_DOCUMENT).size)
        http_reply_header(c->rq, TO, container_document(container, SYNC_TO_DOCUMENT));
    if (c->owner && container_document(container, SYNC_KEY_DOCUMENT).size)
        http_reply_header(c->rq, KEY, container_document(container, SYNC_KEY_DOCUMENT));
}

static const char *upper(struct arena *arena, const char *name)
{
    char *copy = arena_str(arena, slice_str(name));

    for (char *at = copy; at && *at; at++)
        *at = (char)toupper((unsigned char)*at);
    return copy;
}

/* Anybody reads /info, so it names only what every project may use. */
json_t *sync_info(const struct call *c)
{
    struct targets *targets = replicator_targets(c->swift->replicator);
    json_t *realms = json_object();

    for (const Rs__Target *t = target_next(targets, NULL); t; t = target_next(targets, t->name)) {
        const char *realm = upper(c->arena, t->realm), *cluster = upper(c->arena, t->name);
        if (!realm || !cluster || !realm[0] || !t->all_projects)
            continue;
        if (!json_object_get(realms, realm))
            json_object_set_new(realms, realm, json_pack("{s{}}", "clusters"));
        json_object_set_new(json_object_get(json_object_get(realms, realm), "clusters"), cluster,
                            json_object());
    }
    return json_pack("{so}", "realms", realms);
}

/* --- Signatures --- */

bool sync_timestamp_parse(struct slice text, uint64_t *ret_us)
{
    struct slice fraction = slice_cut(&text, '_'), whole = slice_cut(&fraction, '.');
    uint64_t seconds, digits = 0, scale = 1000000;

    if (whole.size > 10 || !slice_u64(whole, &seconds) || fraction.size > 5 ||
        (fraction.size && !slice_u64(fraction, &digits)))
        return false;
    for (size_t i = 0; i < fraction.size; i++)
        scale /= 10;
    *ret_us = seconds * 1000000 + digits * scale;
    return *ret_us > 0;
}

WAITS static bool is_signed_by(struct call *c, const char *target, const struct sync_signed *what,
                               struct slice signature)
{
    struct target_client *client = NULL;
    char expected[SYNC_SIGNATURE_SIZE];
    bool valid = target_client_open(replicator_targets(c->swift->replicator), c->rq->env, target, &client,
                                    NULL) == 0 &&
                 sync_signature(target_client_secret(client), what, expected) == 0 &&
                 signature.size == SYNC_SIGNATURE_SIZE - 1 &&
                 CRYPTO_memcmp(signature.data, expected, signature.size) == 0;

    target_client_free(client);
    return valid;
}

/* Each cluster of the realm that the project may use has a key, so a realm can have two while they are changed. */
WAITS static bool is_signed(struct call *c, struct slice user_key)
{
    struct targets *targets = replicator_targets(c->swift->replicator);
    struct slice auth = http_header(c->rq, "X-Container-Sync-Auth"), realm = slice_cut(&auth, ' ');
    const char *project = replication_project(c->account, c->arena), *name = NULL;
    struct sync_signed what = {.method = c->rq->method,
                               .path = http_quote(c->arena, c->rq->path, "/"),
                               .timestamp = http_header(c->rq, "X-Timestamp"),
                               .user_key = user_key};

    what.nonce = slice_cut(&auth, ' ');
    if (!project || !realm.size || !user_key.size || !what.path.size)
        return false;
    for (const Rs__Target *t = target_next(targets, NULL); t; t = target_next(targets, name)) {
        bool fits = slice_is_nocase(realm, t->realm) && target_serves(t, project);
        name = arena_str(c->arena, slice_str(t->name));
        if (!name)
            return false;
        if (fits && is_signed_by(c, name, &what, auth))
            return true;
    }
    return false;
}

static bool is_plain_request(const struct call *c)
{
    static const char *const methods[] = {"HEAD", "PUT", "DELETE", NULL};
    const struct http_request *rq = c->rq;

    /* The signature covers neither parameters nor headers, so none may reach other objects. */
    return c->object.size && slice_is_one_of(rq->method, methods) && !http_header(rq, "X-Copy-From").data &&
           rq->query_count <= (rq->head && http_query(rq, "symlink").data);
}

int sync_check(struct call *c)
{
    struct container *container = NULL;
    uint64_t time_us;
    int rc = container_open(c->os, c->account, c->container, true, call_deadline(c), &container, &c->err);

    if (rc && rc != -ENOENT)
        return rc;
    bool valid = container && is_plain_request(c) &&
                 is_signed(c, container_document(container, SYNC_KEY_DOCUMENT)) &&
                 maker_is_present(c->swift->identity,
                                  made_key_maker(container->config->documents, container->config->n_documents,
                                                 SYNC_KEY_DOCUMENT));
    container_unref(container);
    if (!valid)
        return refuse(c, 401, "X-Container-Sync-Auth is not valid.");
    if (!sync_timestamp_parse(http_header(c->rq, "X-Timestamp"), &time_us) ||
        time_us / 1000000 > (uint64_t)(env_wall(c->rq->env) / NS_PER_S) + REPLICA_AHEAD_MAX_S)
        return refuse(c, 400, "X-Timestamp is malformed, or in the future.");
    Rs__AccountConfig *account;
    rc = account_settings(c->os, c->account, call_deadline(c), c->arena, &account, &c->err);
    if (rc)
        return rc;
    c->keys_shared = account_acl_has_admins(pb_slice(account->acl));
    c->synced_us = time_us;
    return 0;
}

bool sync_allows(const struct call *c, const struct container *container, enum access_kind kind)
{
    return container && slice_equal(container->account, c->account) &&
           slice_equal(container->name, c->container) &&
           container_document(container, SYNC_KEY_DOCUMENT).size &&
           kind == (c->rq->head ? ACCESS_OBJECT_READ : ACCESS_OBJECT_WRITE);
}
