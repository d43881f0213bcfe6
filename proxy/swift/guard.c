/* What a Swift request is to a bucket policy: its principal, its action and its condition keys. */
#include "proxy/swift/guard.h"

#include <stdio.h>

#include "base/hex.h"
#include "proxy/object/guard.h"
#include "proxy/swift/made_keys.h"
#include "proxy/swift/tempurl.h"

struct asking {
    const struct call *c;
    const struct access_need *need;
};

/* Only what takes effect is a key: an x-amz-* header, which this API ignores, must not satisfy a condition. */
static void add_keys(struct policy_keys *keys, const void *ctx)
{
    const struct call *c = ((const struct asking *)ctx)->c;
    const struct access_need *need = ((const struct asking *)ctx)->need;

    if (c->temp) {
        policy_key_add(keys, SLICE("s3:authType"),
                       c->temp->form ? SLICE("POST") : SLICE("REST-QUERY-STRING"));
        /* The signature does not say when it was made, so it passes no limit on its age. */
        policy_key_number(keys, "s3:signatureAge", env_wall(c->rq->env) / NS_PER_MS);
    } else if (c->known) {
        policy_key_add(keys, SLICE("s3:authType"), SLICE("REST-HEADER"));
    }
    policy_key_add(keys, SLICE("s3:prefix"), need->prefix);
    policy_key_add(keys, SLICE("s3:delimiter"), need->delimiter);
    policy_key_add(keys, SLICE("s3:max-keys"), need->limit);
    policy_key_add(keys, SLICE("s3:x-amz-acl"), need->canned_acl);
    if (need->version.null_version) {
        policy_key_add(keys, SLICE("s3:VersionId"), SLICE("null"));
    } else if (need->version.given) {
        char hex[2 * VERSION_BYTES + 1];
        struct slice id = slice_of(hex, hex_encode(hex, need->version.id, VERSION_BYTES));
        policy_key_named(keys, "s3:VersionId", SLICE(""), arena_dup(keys->arena, id));
    }
}

/* Borrowed until the next wait. The signer of a temporary URL, form or sync request is unknown: it acts for the
 * container's project. */
static const struct identity_context *principal(const struct call *c, const struct container *container,
                                                struct identity_context *signer)
{
    bool present;

    if (c->temp || c->synced_us) {
        *signer = (struct identity_context){.user_id = "?", .user_name = "?"}; /* Only a wildcard fits. */
        snprintf(signer->project_id, sizeof signer->project_id, "%.*s", SLICE_ARG(s3_project_of(container)));
        return signer;
    }
    const struct identity_context *who = identity_of_request(c->swift->identity, c->rq, &present);
    return who && who->project_id[0] ? who : NULL;
}

static enum policy_signer signer_of(const struct call *c)
{
    if (!c->temp && !c->synced_us)
        return SIGNER_KNOWN;
    return c->keys_shared ? SIGNER_OF_ANY_PROJECT : SIGNER_OF_PROJECT;
}

/* A reseller admin must be able to inspect and clean up any project's account, and cannot change its policies. */
static bool is_exempt(const struct call *c, const struct identity_context *who,
                      const struct container *container)
{
    return !c->temp && !c->synced_us && c->reseller && who &&
           !slice_equal(slice_str(who->project_id), s3_project_of(container));
}

struct guard_answer swift_policy(const struct call *c, const struct container *container,
                                 const struct access_need *need, const Rs__ObjectMeta *meta)
{
    struct identity_context signer;
    struct arena arena;

    if (!guard_has_policy(container))
        return (struct guard_answer){.verdict = POLICY_NONE};
    const struct identity_context *who = principal(c, container, &signer);
    if (is_exempt(c, who, container))
        return (struct guard_answer){.verdict = POLICY_NONE};
    struct guard_question question = {
        .asker = {.identity = c->swift->identity, .compiled = c->swift->compiled, .rq = c->rq, .who = who},
        .signer = signer_of(c),
        .container = container,
        .action = need->action,
        .bucket = container->name,
        .key = need->key,
        .meta = meta,
        .add_keys = add_keys,
        .ctx = &(struct asking){c, need}};
    arena_init(&arena, S3_POLICY_ARENA_BYTES);
    struct guard_answer answer = guard_policy(&question, &arena);
    arena_done(&arena);
    return answer;
}

bool swift_object_is_closed(const struct call *c, const struct container *container,
                            const Rs__ObjectMeta *meta)
{
    struct identity_context signer;

    if (!meta->owner.len || c->internal)
        return false;
    const struct identity_context *who = principal(c, container, &signer);
    return !is_exempt(c, who, container) &&
           guard_object_is_closed(container, meta, who ? slice_str(who->project_id) : SLICE_NONE);
}

static enum s3_action action_of_metadata(struct slice name)
{
    if (slice_starts(name, SLICE("temp-url-key")))
        return S3_DO_PUT_BUCKET_ACL;
    if (slice_starts(name, SLICE("access-control-")))
        return S3_DO_PUT_BUCKET_CORS;
    if (slice_starts(name, SLICE("web-")))
        return S3_DO_PUT_BUCKET_WEBSITE;
    return S3_DO_PUT_BUCKET_TAGGING;
}

static struct slice canned_acl_of(const struct config_changes *changes)
{
    if (changes->write_acl && guard_list_is_public(*changes->write_acl))
        return SLICE("public-read-write");
    if (changes->read_acl && guard_list_is_public(*changes->read_acl))
        return SLICE("public-read");
    return SLICE_NONE;
}

static bool has_header(const struct call *c, const char *prefix)
{
    struct http_header header;
    uint32_t at = 0;

    return http_header_prefix(c->rq, prefix, &at, &header);
}

int swift_policy_settings(struct call *c, const struct container *container,
                          const struct config_changes *changes)
{
    bool needed[S3_ACTION_COUNT] = {false};

    needed[S3_DO_PUT_BUCKET_ACL] = changes->read_acl || changes->write_acl ||
                                   has_header(c, LINK_KEY_HEADER) || has_header(c, REVOKE_LINKS_HEADER);
    needed[S3_DO_PUT_BUCKET_VERSIONING] =
        has_header(c, "X-Versions-") || has_header(c, "X-History-Location") ||
        has_header(c, "X-Remove-Versions-Location") || has_header(c, "X-Remove-History-Location");
    needed[S3_DO_PUT_REPLICATION_CONFIGURATION] =
        has_header(c, "X-Container-Sync-") || has_header(c, "X-Remove-Container-Sync-");
    needed[S3_DO_PUT_BUCKET_TAGGING] = has_header(c, "X-Container-Rfc-Compliant-Etags") ||
                                       has_header(c, "X-Remove-Container-Rfc-Compliant-Etags");
    for (uint32_t i = 0; i < changes->meta_count; i++)
        needed[action_of_metadata(changes->meta[i].name)] = true;
    for (int action = 0; action < S3_ACTION_COUNT; action++) {
        struct access_need need = {.action = (enum s3_action)action, .canned_acl = canned_acl_of(changes)};
        if (needed[action] && swift_policy(c, container, &need, NULL).verdict == POLICY_DENY)
            return access_denied_by_policy(c, need.action);
    }
    return 0;
}
