/* proxy/s3/access.c - the one place of this dialect that says who may do what. guard.h has what it shares with Swift.
 *
 * A request is judged in this order, as AWS does:
 *
 *   key or link has ended for this bucket -----------> no
 *   bucket policy denies ----------------------------> no (but the owner always gets at the policy itself)
 *   bucket policy allows ----------------------------> yes
 *   requester acts as the owner of the bucket -------> yes, but objects of other projects go by their own ACL
 *   requester owns the object -----------------------> yes, what an ACL could give
 *   ACL of bucket or object, as the action says -----> yes
 *   otherwise ---------------------------------------> no
 *
 * A principal of IAM needs more: AWS's evaluation logic. A denial by any policy, of the bucket or of his own, is final. In the
 * bucket's account his own policies allow it, or the bucket's policy names him; in another account both sides must allow. What
 * his own side does not allow is a denial below, so that the order above holds for him too (both_say()).
 *
 * Roles: admin and member of the owning project act as the owner, reader may Get and List. The public access block
 * takes away what policies and ACLs give to everybody; BucketOwnerEnforced takes away all ACLs. Whether an action on
 * an object is allowed may depend on the object (its owner, ACL, tags), which is only known once it was read: then
 * s3_bucket_open() leaves c->ask_object, and s3_object_allowed() decides. */
#include "identity/bucket_key.h"
#include "proxy/aws/account.h"
#include "proxy/s3/access.h"
#include "proxy/aws/compiled.h"
#include "proxy/aws/subject.h"
#include "proxy/object/links.h"
#include "proxy/s3/log_call.h"
#include "proxy/s3/multipart.h"

#include "base/counter.h"
#include "base/hex.h"

COUNTER(s3_denied, "Requests of the S3 dialect that were not allowed.");

/* --- Who owns what. --- */

struct slice s3_account_of(struct s3_call *c)
{
    char *text = c->who ? arena_printf(c->arena, "AUTH_%s", c->who->project_id) : NULL;
    return slice_str(text);
}

static bool in_project(const struct s3_call *c, struct slice project)
{
    return c->who && c->who->project_id[0] && slice_equal(slice_str(c->who->project_id), project);
}

/* Whoever IAM's policies did not stop before may do what he asks for. */
static bool writes(const struct s3_call *c)
{
    return by_policies(c->who) || identity_may(c->s3->identity, c->who, "object_store:write");
}

/* Get..., List...: what a reader may do. */
static bool only_reads(enum s3_action action)
{
    const char *name = s3_action_name(action);
    return name[0] == 'G' || name[0] == 'L';
}

static bool acts_for(const struct s3_call *c, struct slice project, enum s3_action action)
{
    return in_project(c, project) && (writes(c) || (only_reads(action) && identity_may(c->s3->identity, c->who, "object_store:read")));
}

/* --- What the bucket's configuration says. --- */

enum s3_ownership s3_bucket_ownership(const struct container *container)
{
    struct slice doc = container_document(container, S3_DOC_OWNERSHIP);

    if (guard_acls_disabled(container->config))
        return OWNERSHIP_BUCKET_OWNER_ENFORCED;
    if (doc.size && memmem(doc.data, doc.size, "BucketOwnerPreferred", 20))
        return OWNERSHIP_BUCKET_OWNER_PREFERRED;
    return OWNERSHIP_OBJECT_WRITER;
}

/* --- ACLs. --- */

struct acl_headers s3_acl_headers(const struct s3_call *c)
{
    return (struct acl_headers) {
        .canned = s3_header(c, "x-amz-acl"), .read = s3_header(c, "x-amz-grant-read"),
        .write = s3_header(c, "x-amz-grant-write"), .read_acp = s3_header(c, "x-amz-grant-read-acp"),
        .write_acp = s3_header(c, "x-amz-grant-write-acp"), .full_control = s3_header(c, "x-amz-grant-full-control"),
    };
}

/* ACLs are granted to accounts; and, as Ceph's gateway has it, to single users of IAM. */
static int name_by_id(void *ctx, struct slice id, struct arena *arena, struct slice *ret_name)
{
    struct s3_call         *c = ctx;
    struct identity_project project;
    const char             *user_id = id.size < IDENTITY_ID_MAX ? arena_str(arena, id) : NULL;
    const Rs__IamEntity    *user = user_id ? iam_get(c->s3->identity, user_id) : NULL;
    int                     rc = identity_project(c->s3->identity, id, &project);

    if (user && iam_kind_of(user) == IAM_USER)
        project.name = user->name;
    else if (rc)
        return rc;
    *ret_name = arena_dup(arena, slice_str(project.name));
    return ret_name->data ? 0 : -ENOMEM;
}

static int person_by_email(void *ctx, struct slice email, struct arena *arena, struct acl_person *ret_person)
{
    struct s3_call         *c = ctx;
    struct identity_project project;
    int                     rc = identity_project_of_email(c->s3->identity, email, &project);

    if (rc)
        return -ENOENT;
    ret_person->id = arena_dup(arena, slice_str(project.id));
    ret_person->name = arena_dup(arena, slice_str(project.name));
    return ret_person->id.data && ret_person->name.data ? 0 : -ENOMEM;
}

struct acl_names s3_acl_names(struct s3_call *c)
{
    return (struct acl_names) { .by_id = name_by_id, .by_email = person_by_email, .ctx = c };
}

struct acl_person s3_person(struct s3_call *c, struct slice project_id)
{
    struct acl_person person = { .id = project_id };

    if (name_by_id(c, project_id, c->arena, &person.name))
        person.name = SLICE_NONE;
    return person;
}

Rs__Acl *s3_bucket_acl(struct s3_call *c, const struct container *container)
{
    struct slice       doc = container_document(container, S3_DOC_ACL);
    ProtobufCAllocator allocator = arena_allocator_of(c->arena);
    struct acl_person  owner;
    Rs__Acl           *acl = NULL;

    if (doc.size)
        return rs__acl__unpack(&allocator, doc.size, doc.data);
    owner = s3_person(c, s3_project_of(container));
    return s3_acl_canned(c->arena, SLICE_NONE, true, &owner, &owner, &acl, &c->err) ? NULL : acl;
}

Rs__Acl *s3_object_acl(struct s3_call *c, const struct container *container, const Rs__ObjectMeta *meta)
{
    struct acl_person owner, bucket_owner;
    Rs__Acl          *acl = NULL;

    if (meta->acl && s3_bucket_ownership(container) != OWNERSHIP_BUCKET_OWNER_ENFORCED)
        return meta->acl;
    bucket_owner = s3_person(c, s3_project_of(container));
    owner = meta->owner.len && s3_bucket_ownership(container) != OWNERSHIP_BUCKET_OWNER_ENFORCED
                ? s3_person(c, s3_pb(meta->owner)) : bucket_owner;
    return s3_acl_canned(c->arena, SLICE_NONE, false, &owner, &bucket_owner, &acl, &c->err) ? NULL : acl;
}

static bool acl_allows(struct s3_call *c, const struct container *container, const Rs__Acl *acl, uint32_t permission)
{
    bool ignore = guard_public_block(container->config).ignore_acls;

    c->by_acl = s3_acl_allows(acl, c->who ? slice_str(c->who->project_id) : SLICE_NONE, permission, ignore) ||
                (by_policies(c->who) && s3_acl_allows(acl, slice_str(c->who->user_id), permission, ignore));
    return c->by_acl;
}

static bool bucket_acl_allows(struct s3_call *c, const struct container *container, uint32_t permission)
{
    const Rs__Acl *acl;

    /* Without a document it is private, and who asks is not the owner. */
    if (!permission || !container_document(container, S3_DOC_ACL).size ||
        s3_bucket_ownership(container) == OWNERSHIP_BUCKET_OWNER_ENFORCED)
        return false;
    if (!only_reads_needed(permission) && c->who && !writes(c))
        return false;   /* Nobody does more than his role lets him do at home. */
    acl = s3_bucket_acl(c, container);
    return acl && acl_allows(c, container, acl, permission);
}

/* --- Judging. --- */

struct s3_need s3_need(const struct s3_call *c)
{
    return (struct s3_need) { .action = c->version.given ? c->op->with_version : c->op->action, .bucket = c->bucket,
                              .key = c->key };
}

/* One question to all policies that have a say in it. */
struct question {
    struct s3_asking        asking;
    const struct container *container;   /* NULL: there is no bucket yet. */
    const Rs__ObjectMeta   *meta;        /* Of the object when it is known. */
    struct arena            arena;
    bool                    tags;        /* A policy looks at the object's. */
};

static struct guard_question guard_question_of(const struct question *q)
{
    return (struct guard_question) { .asker = s3_asker(q->asking.c), .container = q->container, .action = q->asking.need.action,
                                     .bucket = q->asking.need.bucket, .key = q->asking.need.key, .meta = q->meta,
                                     .add_keys = s3_add_policy_keys, .ctx = &q->asking };
}

static struct guard_answer bucket_says(struct question *q)
{
    struct guard_question question = guard_question_of(q);
    struct guard_answer   answer = guard_policy(&question, &q->arena);

    q->tags |= answer.object_tags;
    return answer;
}

/* What the policies of a principal of IAM say. */
static struct rights own_say(struct question *q)
{
    struct guard_question  question = guard_question_of(q);
    struct asker           asker = question.asker;
    struct policy_request *request = guard_request(&question, false, &q->arena);
    struct rights          rights = { .verdict = POLICY_DENY };

    if (request)
        rights = rights_of(&asker, request, &q->arena);
    /* The bucket's tags are read only for who asks for them. */
    if (request && rights.bucket_tags && q->container && container_document(q->container, S3_DOC_TAGGING).size) {
        request = guard_request(&question, true, &q->arena);
        rights = request ? rights_of(&asker, request, &q->arena) : (struct rights) { .verdict = POLICY_DENY };
    }
    q->tags |= rights.object_tags;
    return rights;
}

/* AWS: "Policy evaluation logic". POLICY_NONE: his side allows it, and what the bucket's owner may and ACLs decide. */
static enum policy_verdict both_say(struct question *q)
{
    struct guard_answer answer = bucket_says(q);
    enum policy_grant   grant = answer.grant;
    enum policy_verdict theirs = answer.verdict;
    struct rights       own = own_say(q);
    bool                home = !q->container || in_project(q->asking.c, s3_project_of(q->container));

    if (theirs == POLICY_DENY || own.verdict == POLICY_DENY)
        return POLICY_DENY;
    if (home && theirs == POLICY_ALLOW && (grant == GRANT_SELF || (grant == GRANT_ROLE && !own.limited)))
        return POLICY_ALLOW;
    return own.verdict == POLICY_ALLOW ? theirs : POLICY_DENY;
}

static enum policy_verdict policies_say(struct s3_call *c, const struct container *container, const struct s3_need *need,
                                        const Rs__ObjectMeta *meta, bool *ret_tags)
{
    struct question     q = { .asking = { c, *need }, .container = container, .meta = meta };
    enum policy_verdict verdict;

    *ret_tags = false;
    if (!by_policies(c->who) && !guard_has_policy(container))
        return POLICY_NONE;
    if (container)
        q.asking.need.bucket = container->name;
    arena_init(&q.arena, S3_POLICY_ARENA_BYTES);
    verdict = by_policies(c->who) ? both_say(&q) : bucket_says(&q).verdict;
    arena_done(&q.arena);
    *ret_tags = q.tags;
    return verdict;
}

static bool about_policy(enum s3_action action)
{
    return action == S3_DO_GET_BUCKET_POLICY || action == S3_DO_PUT_BUCKET_POLICY ||
           action == S3_DO_DELETE_BUCKET_POLICY;
}

static int denied(struct s3_call *c)
{
    counter_inc(s3_denied);
    return s3_error(c, S3_ACCESS_DENIED);
}

/* s3_object_allowed() is asked for these once the object was read, and for no others: their decision may wait for its tags. */
static bool asks_object(enum s3_action action)
{
    switch (action) {
    case S3_DO_GET_OBJECT: case S3_DO_GET_OBJECT_VERSION:
    case S3_DO_GET_OBJECT_ACL: case S3_DO_GET_OBJECT_VERSION_ACL:
    case S3_DO_GET_OBJECT_ATTRIBUTES: case S3_DO_GET_OBJECT_VERSION_ATTRIBUTES:
    case S3_DO_GET_OBJECT_TAGGING: case S3_DO_GET_OBJECT_VERSION_TAGGING:
    case S3_DO_GET_OBJECT_RETENTION: case S3_DO_GET_OBJECT_LEGAL_HOLD:
    case S3_DO_PUT_OBJECT_ACL: case S3_DO_PUT_OBJECT_VERSION_ACL:
    case S3_DO_PUT_OBJECT_TAGGING: case S3_DO_PUT_OBJECT_VERSION_TAGGING:
    case S3_DO_DELETE_OBJECT_TAGGING: case S3_DO_DELETE_OBJECT_VERSION_TAGGING:
    case S3_DO_PUT_OBJECT_RETENTION: case S3_DO_PUT_OBJECT_LEGAL_HOLD:
        return true;
    default:
        return false;
    }
}

static bool is_signed_before(const struct s3_call *c, struct slice document)
{
    uint64_t time_s;

    return document.size && slice_u64(document, &time_s) && c->signed_s < (int64_t)time_s;
}

/* Why the request's key, link or form no longer opens this bucket. NULL: it may. */
static const char *explain_end(const struct s3_call *c, const struct container *container, const struct s3_need *need)
{
    if (!c->who)
        return NULL;
    if (by_policies(c->who) && bucket_key_is_outdated(c->s3->identity, c->who, container->name, slice_of(container->shard.id, SHARD_ID_BYTES)))
        return "This key is for an earlier bucket of this name.";
    if ((!c->query_auth && !c->post) || !slice_equal(need->bucket, c->bucket))
        return NULL;
    struct slice revoked = container_document(container, LINKS_REVOKED_DOCUMENT);
    if (c->v2)   /* It has no date. */
        return revoked.size ? "The links to this bucket were revoked. Sign new ones with Signature Version 4." : NULL;
    if (is_signed_before(c, revoked))
        return "The links to this bucket were revoked after this one was signed.";
    /* A bucket knows only of a recent predecessor. Beyond that, a slow clock cannot explain the date. */
    if (is_signed_before(c, container_document(container, LINKS_AFTER_DOCUMENT)) ||
        c->signed_s + S3_SKEW_MAX_S < (int64_t)(container->config->created_us / 1000000))
        return "This link was signed before the bucket was created.";
    return NULL;
}

/* Without knowing the object. */
static int judge(struct s3_call *c, const struct container *container, const struct s3_need *need)
{
    bool                of_object = false, tags;
    uint32_t            permission = s3_action_permission(need->action, &of_object);
    const char         *ended = explain_end(c, container, need);

    if (ended) {
        counter_inc(s3_denied);
        return s3_errorf(c, S3_ACCESS_DENIED, "%s", ended);
    }
    enum policy_verdict verdict = policies_say(c, container, need, NULL, &tags);
    c->owner = acts_for(c, s3_project_of(container), need->action);
    c->ask_tags = tags && asks_object(need->action);
    c->ask_object = c->ask_tags;
    if (c->owner && about_policy(need->action) && !by_policies(c->who) && writes(c))
        return 0;
    if ((need->action == S3_DO_GET_OBJECT || need->action == S3_DO_GET_OBJECT_VERSION) &&
        guard_withholds_backup(c->s3->identity, c->who, container, need->key))
        return denied(c);
    if (verdict == POLICY_DENY && !c->ask_tags)
        return denied(c);
    if (c->ask_tags || verdict == POLICY_ALLOW)
        return 0;
    if (of_object) {
        c->ask_object = true;
        return 0;
    }
    return c->owner || bucket_acl_allows(c, container, permission) ? 0 : denied(c);
}

int s3_object_allowed(struct s3_call *c, const struct container *container, const struct s3_need *need,
                      const Rs__ObjectMeta *meta)
{
    bool         of_object = false, tags, enforced;
    uint32_t     permission;
    struct slice owner = s3_pb(meta->owner);

    if (!c->ask_object)
        return 0;
    if (c->ask_tags) {
        enum policy_verdict verdict = policies_say(c, container, need, meta, &tags);
        if (verdict != POLICY_NONE)
            return verdict == POLICY_ALLOW ? 0 : denied(c);
    }
    permission = s3_action_permission(need->action, &of_object);
    enforced = s3_bucket_ownership(container) == OWNERSHIP_BUCKET_OWNER_ENFORCED;
    if (c->owner && (enforced || !of_object || owner.size == 0 || in_project(c, owner)))
        return 0;
    if (!of_object)
        return bucket_acl_allows(c, container, permission) ? 0 : denied(c);
    if (enforced)
        return denied(c);
    if (owner.size && acts_for(c, owner, need->action))
        return 0;
    if (meta->acl && (!c->who || writes(c) || only_reads_needed(permission)) &&
        acl_allows(c, container, meta->acl, permission))
        return 0;
    return denied(c);
}

bool s3_may(struct s3_call *c, const struct container *container, const struct s3_need *need,
            const Rs__ObjectMeta *meta)
{
    struct s3_call asking = *c;   /* The call's own flags stay. */

    if (judge(&asking, container, need))
        return false;
    if (!asking.ask_object)
        return true;
    /* What waits for tags that nobody will look at is refused. */
    return meta ? s3_object_allowed(&asking, container, need, meta) == 0 : asking.owner && !asking.ask_tags;
}

bool s3_policy_forbids(struct s3_call *c, const struct container *container, const struct s3_need *need,
                       const Rs__ObjectMeta *meta)
{
    struct question q = { .asking = { c, *need }, .container = container, .meta = meta };

    if (container)
        q.asking.need.bucket = container->name;
    arena_init(&q.arena, S3_POLICY_ARENA_BYTES);
    bool forbids = bucket_says(&q).verdict == POLICY_DENY || (by_policies(c->who) && own_say(&q).verdict == POLICY_DENY);
    arena_done(&q.arena);
    return forbids;
}

bool s3_policy_denies(struct s3_call *c, const struct container *container, const struct s3_need *need,
                      const Rs__ObjectMeta *meta)
{
    bool tags;

    return policies_say(c, container, need, meta, &tags) == POLICY_DENY;
}

int s3_object_missing(struct s3_call *c, const struct container *container, const struct s3_need *need)
{
    struct s3_need list = { .action = S3_DO_LIST_BUCKET, .bucket = need->bucket, .prefix = need->key };

    if ((!c->owner || by_policies(c->who)) && !s3_may(c, container, &list, NULL))
        return denied(c);
    return s3_error(c, c->version.given ? S3_NO_SUCH_VERSION : S3_NO_SUCH_KEY);
}

bool s3_account_allowed(struct s3_call *c, enum s3_action action)
{
    struct s3_need need = { .action = action, .bucket = c->bucket };
    bool           tags;

    if (!by_policies(c->who))
        return identity_may(c->s3->identity, c->who, only_reads(action) ? "object_store:read" : "object_store:write");
    return policies_say(c, NULL, &need, NULL, &tags) == POLICY_NONE;
}

/* --- Opening. --- */

/* "DOMAIN:BUCKET" in path style names a bucket of another domain (by name or id), ":BUCKET" one of Default; as Ceph's
 * gateway has it with tenants. *name becomes the bucket's. False: there is no such domain. */
static bool domain_of_name(struct s3_call *c, struct slice *name, struct slice *ret_domain)
{
    const uint8_t *colon = memchr(name->data, ':', name->size);
    struct slice   text = slice_of(name->data, colon ? (size_t)(colon - name->data) : 0);
    const char    *id = "default";

    *ret_domain = c->who && c->who->project_domain_id[0] ? slice_str(c->who->project_domain_id) : SLICE("default");
    if (!colon)
        return true;
    if (text.size) {
        const char *given = arena_str(c->arena, text);
        id = given ? identity_domain_id(c->s3->identity, given) : NULL;
    }
    *name = slice_from(*name, text.size + 1);
    *ret_domain = arena_dup(c->arena, slice_str(id));
    return id && ret_domain->data && name->size;
}

/* The requester's own account is looked at first, then the names of the domain. */
WAITS static int find(struct s3_call *c, struct slice name, bool fresh, struct container **ret_container)
{
    struct slice own = s3_account_of(c), account, domain;
    int          rc = -ENOENT;

    if (name.size == 0 || name.size > CONTAINER_NAME_MAX)
        return -ENOENT;
    struct slice whole = name;
    if (!domain_of_name(c, &name, &domain))   /* A container that Swift made may have a colon of its own. */
        return own.size ? container_open(c->os, own, whole, fresh, s3_deadline(c), ret_container, &c->err) : -ENOENT;
    if (own.size && (!c->who->project_domain_id[0] || slice_equal(domain, slice_str(c->who->project_domain_id))))
        rc = container_open(c->os, own, name, fresh, s3_deadline(c), ret_container, &c->err);
    if (rc != -ENOENT)
        return rc;
    rc = bucket_account(c->os, domain, name, fresh, s3_deadline(c), c->arena, &account, &c->err);
    if (rc || slice_equal(account, own))
        return rc ? rc : -ENOENT;
    return container_open(c->os, account, name, fresh, s3_deadline(c), ret_container, &c->err);
}

static int check_expected_owner(struct s3_call *c, const struct container *container, struct slice name)
{
    struct slice expected = s3_header(c, slice_equal(name, c->bucket) ? "x-amz-expected-bucket-owner"
                                                                      : "x-amz-source-expected-bucket-owner");

    return !expected.data || account_is(expected, s3_project_of(container)) ? 0 : denied(c);
}

int s3_bucket_find(struct s3_call *c, struct slice name, bool fresh, struct container **ret_container)
{
    struct container *container = NULL;
    bool              own = slice_equal(name, c->bucket);
    int               rc = find(c, name, fresh, &container);

    c->sought |= own;
    if (rc == 0 && own) {
        s3_log_bucket(c, container);
        subject_charge_bucket(object_service_env(c->os), container->account, container->name);
        subject_set_payer(c->rq, container->account);
    }
    if (rc == -ENOENT)
        return s3_error(c, S3_NO_SUCH_BUCKET);
    if (rc)
        return rc;
    rc = guard_account_is_closed(c->s3->identity, container->account) ? denied(c) : check_expected_owner(c, container, name);
    if (rc)
        container_unref(container);
    else
        *ret_container = container;
    return rc;
}

/* Was the configuration changed through another proxy? No call on the rows follows a refusal, so nothing else would notice. */
WAITS static bool is_outdated(struct s3_call *c, const struct container *container)
{
    struct container *now = NULL;
    int               rc = container_open(c->os, container->account, container->name, true, s3_deadline(c), &now, NULL);
    bool              changed = rc == -ENOENT || (rc == 0 && ballot_compare(now->shard.config, container->shard.config) != 0);

    container_unref(now);
    return changed;
}

/* A policy can demand headers of encryption, which a part and a completion do not repeat. Their upload speaks for them. */
WAITS static int judge_with_upload(struct s3_call *c, struct container *container, const struct s3_need *need)
{
    struct s3_need    continued = *need;
    struct upload_row row;
    uint8_t           id[UPLOAD_ID_BYTES];

    if (need->action != S3_DO_PUT_OBJECT || !hex_decode_lower(id, sizeof id, s3_query(c, "uploadId")) ||
        !c->op->query || strcmp(c->op->query, "uploadId") != 0 || s3_may(c, container, need, NULL))
        return judge(c, container, need);
    int rc = upload_read(c->os, container, need->key, id, s3_deadline(c), c->arena, &row, &c->err);
    if (rc && rc != -ENOENT && rc != -E_STALE)
        return rc;
    continued.upload = rc ? NULL : row.upload->meta->encryption;
    return judge(c, container, &continued);
}

int s3_bucket_open(struct s3_call *c, const struct s3_need *need, bool fresh, struct container **ret_container)
{
    struct container *container = NULL;
    int               rc = s3_bucket_find(c, need->bucket, fresh, &container);

    if (rc)
        return rc;
    rc = judge_with_upload(c, container, need);
    if (rc && !fresh && is_outdated(c, container)) {
        container_unref(container);
        return s3_bucket_open(c, need, true, ret_container);
    }
    if (rc)
        container_unref(container);
    else
        *ret_container = container;
    return rc;
}

int s3_bucket_again(struct s3_call *c, const struct s3_need *need, struct container **container)
{
    struct container *fresh;
    int               rc;

    container_forget(c->os, *container);
    rc = s3_bucket_open(c, need, true, &fresh);
    if (rc)
        return rc;
    container_unref(*container);
    *container = fresh;
    return 0;
}

/* Calls on a bucket's settings read no object row, which is what tells a proxy that its cached configuration is old. */
static bool is_about_settings(const struct s3_operation *op)
{
    return op->level == S3_BUCKET && op->action != S3_DO_LIST_BUCKET && op->action != S3_DO_LIST_BUCKET_VERSIONS &&
           op->action != S3_DO_LIST_BUCKET_MULTIPART_UPLOADS;
}

int s3_with_bucket(struct s3_call *c, s3_bucket_fn fn, void *arg)
{
    struct s3_need    need = s3_need(c);
    struct container *container;
    int               rc = s3_bucket_open(c, &need, is_about_settings(c->op) || (c->op->level == S3_BUCKET && c->rq->head), &container);

    if (rc)
        return rc;
    if (is_about_settings(c->op))
        subject_set_account(c->rq, container->account);
    for (int attempt = 0; attempt < S3_STALE_ATTEMPTS_MAX; attempt++) {
        rc = fn(c, container, arg);
        if (rc != -E_STALE)
            break;
        rc = s3_bucket_again(c, &need, &container);
        if (rc)
            break;
        rc = -E_STALE;
    }
    container_unref(container);
    return rc;
}
