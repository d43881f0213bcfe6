/* identity/remove.c - deleting users, projects, domains, roles and credentials, with what hangs on them.
 *
 * The object and its name go in one transaction, which ends every use of it at
 * once: grants and credentials that name something missing mean nothing. They
 * are swept up afterwards, in pieces. */
#include <stdlib.h>

#include "base/text.h"
#include "identity/resource.h"
#include "identity/key_use.h"
#include "identity/retire.h"

enum { AT_ONCE = 100 };   /* Grants swept in one transaction. */

struct sweep {
    struct arena     arena;
    struct txn w;
};

static struct sweep *sweep_new(struct identity *identity)
{
    struct sweep *s = calloc(1, sizeof *s);

    if (s) {
        arena_init(&s->arena, ARENA_LIMIT_DEFAULT);
        txn_begin(&s->w, &identity->model, &s->arena);
    }
    return s;
}

static struct sweep *sweep_free(struct sweep *s)
{
    if (s)
        arena_done(&s->arena);
    free(s);
    return NULL;
}

/* Which records to delete. */
typedef bool (*concerns_fn)(const struct mirror_record *record, const char *id);

/* Deletes all records of a kind that concern it. */
WAITS static int sweep(struct identity *identity, enum model_kind kind, concerns_fn concerns, const char *id)
{
    bool more = true;
    int  rc = 0;

    while (more && rc == 0) {
        struct sweep *s = sweep_new(identity);
        if (s == NULL)
            return -ENOMEM;
        for (const struct mirror_record *o = identity->model.first[kind]; o && s->w.ops < AT_ONCE; o = o->after) {
            if (concerns(o, id))
                txn_drop(&s->w, CONTROL_DELETE, "%s", o->key);
        }
        more = s->w.ops == AT_ONCE;
        rc = s->w.ops ? txn_commit(&s->w) : 0;
        sweep_free(s);
    }
    return rc;
}

/* Of what has the project's or domain's id for its own: what its record says is not asked. */
static bool key_ends(const struct mirror_record *record, const char *id)
{
    return strcmp(strchr(record->key, '/') + 1, id) == 0;
}

/* Keys of grants are "grant/p/TARGET/WHO". */
static bool grant_to(const struct mirror_record *record, const char *who)
{
    const char *slash = strrchr(record->key, '/');

    return strcmp(slash + 1, who) == 0;
}

static bool grant_on(const struct mirror_record *record, const char *target)
{
    size_t size = strlen(target);

    return strncmp(record->key + 8, target, size) == 0 && record->key[8 + size] == '/';
}

static bool member_is(const struct mirror_record *record, const char *id)
{
    const Rs__IdentityMember *member = MIRROR_MESSAGE(record, Rs__IdentityMember);

    return strcmp(member->user_id, id) == 0 || strcmp(member->group_id, id) == 0;
}

/* The object and its name, in one transaction. */
WAITS static int drop(struct identity *identity, const char *kind, const char *id, const char *domain,
                      const char *name)
{
    struct sweep *s = sweep_new(identity);
    char          note[CONTROL_KEY_MAX];

    if (s == NULL)
        return -ENOMEM;
    if (strcmp(kind, "project") == 0)
        retire_note(&s->w, note, id);
    key_use_drop_of(&s->w, kind, domain, id);
    txn_require(&s->w, CONTROL_IF_EXISTS, 0, "%s/%s", kind, id);
    txn_require(&s->w, CONTROL_IF_EXISTS, 0, "name/%s/%s/%s", kind, domain, name);
    txn_drop(&s->w, CONTROL_DELETE, "%s/%s", kind, id);
    txn_drop(&s->w, CONTROL_DELETE, "name/%s/%s/%s", kind, domain, name);
    int rc = txn_commit(&s->w);
    sweep_free(s);
    return rc;
}

/* --- Credentials. --- */

static void drop_credential(struct sweep *s, const struct mirror_record *object)
{
    const Rs__IdentityCredential *credential = MIRROR_MESSAGE(object, Rs__IdentityCredential);

    txn_drop(&s->w, CONTROL_DELETE, "%s", object->key);
    if (!credential->access_hash[0])
        return;
    txn_drop(&s->w, CONTROL_DELETE, "name/access//%s", credential->access_hash);
    key_use_drop(&s->w, credential);
}

int remove_credential(struct identity *identity, const char *id)
{
    char                       key[MIRROR_KEY_MAX];
    const struct mirror_record *object = id[0] && mirror_key(key, "credential/%s", id) == 0
                                            ? mirror_find(&identity->model, MODEL_CREDENTIAL, key) : NULL;

    if (object == NULL)
        return -ENOENT;
    struct sweep *s = sweep_new(identity);
    if (s == NULL)
        return -ENOMEM;
    txn_require(&s->w, CONTROL_IF_MOD_REVISION, object->mod_revision, "%s", key);
    drop_credential(s, object);
    int rc = txn_commit(&s->w);
    sweep_free(s);
    return rc;
}

static bool is_orphan(struct identity *identity, const Rs__IdentityCredential *credential)
{
    return (model_user(&identity->model, credential->user_id) == NULL && iam_get(identity, credential->user_id) == NULL) ||
           (credential->project_id[0] && model_project(&identity->model, credential->project_id) == NULL);
}

enum { FEW = 14 };   /* Three deletes and one condition each. */

/* What IAM kept of projects that are gone. */
WAITS static int sweep_iam(struct identity *identity)
{
    bool more = true;
    int  rc = 0;

    while (more && rc == 0) {
        struct sweep *s = sweep_new(identity);
        if (s == NULL)
            return -ENOMEM;
        for (const struct mirror_record *o = identity->model.first[MODEL_IAM]; o && s->w.compares < FEW; o = o->after) {
            if (model_project(&identity->model, MIRROR_MESSAGE(o, Rs__IamEntity)->account) == NULL)
                iam_drop(&s->w, o);
        }
        more = s->w.compares == FEW;
        rc = s->w.ops ? txn_commit(&s->w) : 0;
        sweep_free(s);
    }
    return rc;
}

/* Empties a text field of each record in which it names a project that is gone. 'only' NULL: any such project. */
WAITS static int unname_project(struct identity *identity, enum model_kind kind, const char *field, const char *only)
{
    int rc = 0;

    for (int tries = 0, more = true; more && rc == 0;) {
        struct sweep *s = sweep_new(identity);
        if (s == NULL)
            return -ENOMEM;
        for (const struct mirror_record *o = identity->model.first[kind]; o && rc == 0 && s->w.ops < FEW; o = o->after) {
            const char *project = record_text(o->message, field);
            if (!project[0] || (only && strcmp(project, only) != 0) || model_project(&identity->model, project))
                continue;
            ProtobufCMessage *copy = record_copy(&s->arena, o->message);
            if (copy == NULL) {
                rc = -ENOMEM;
                break;
            }
            *(const char **)record_field(copy, field, NULL) = "";
            txn_replace(&s->w, o, copy);
        }
        more = s->w.ops > 0;
        if (rc == 0 && more)
            rc = txn_commit(&s->w);
        if (rc == -E_CONDITION && ++tries < TXN_TRIES_MAX)
            rc = 0;
        sweep_free(s);
    }
    return rc;
}

int remove_orphans(struct identity *identity)
{
    bool more = true;
    int  rc = sweep_iam(identity);   /* First: its users' keys are orphans then. */

    if (rc == 0)
        rc = unname_project(identity, MODEL_DIRECTORY, "s3_project", NULL);
    if (rc == 0)
        rc = unname_project(identity, MODEL_PROVIDER, "s3_project", NULL);
    while (more && rc == 0) {
        struct sweep *s = sweep_new(identity);
        if (s == NULL)
            return -ENOMEM;
        for (const struct mirror_record *o = identity->model.first[MODEL_CREDENTIAL]; o && s->w.compares < FEW; o = o->after) {
            if (!is_orphan(identity, MIRROR_MESSAGE(o, Rs__IdentityCredential)))
                continue;
            txn_require(&s->w, CONTROL_IF_MOD_REVISION, o->mod_revision, "%s", o->key);
            drop_credential(s, o);
        }
        more = s->w.compares == FEW;
        rc = s->w.ops ? txn_commit(&s->w) : 0;
        sweep_free(s);
    }
    return rc == -E_CONDITION ? 0 : rc;   /* Somebody else sweeps too, and the next look finds what is left. */
}

/* --- Users, projects, domains, roles. --- */

/* A record of the kind whose text field 'of' is 'whose'; its id is copied, since removing it waits. */
static bool one_of(struct identity *identity, enum model_kind kind, const char *of, const char *whose, char ret_id[IDENTITY_ID_MAX])
{
    for (const struct mirror_record *o = identity->model.first[kind]; o; o = o->after) {
        const char *id = record_text(o->message, "id");
        if (strcmp(record_text(o->message, of), whose) == 0 && strlen(id) < IDENTITY_ID_MAX &&
            (kind != MODEL_PROJECT || !project_has_children(identity, id))) {
            text_copy(ret_id, IDENTITY_ID_MAX, id);
            return true;
        }
    }
    return false;
}

/* What a user or project has given out. */
WAITS static int remove_given(struct identity *identity, const char *of, const char *whose)
{
    char id[IDENTITY_ID_MAX];
    int  rc = 0;

    while (rc == 0 && one_of(identity, MODEL_APPLICATION, of, whose, id))
        rc = remove_application(identity, id);
    while (rc == 0 && one_of(identity, MODEL_ACCESS_RULE, of, whose, id))
        rc = remove_access_rule(identity, id);
    while (rc == 0 && one_of(identity, MODEL_OAUTH_TOKEN, of, whose, id))
        rc = remove_plain(identity, MODEL_OAUTH_TOKEN, id);
    while (rc == 0 && (one_of(identity, MODEL_TRUST, of, whose, id) || one_of(identity, MODEL_TRUST, "trustor_user_id", whose, id) ||
                       one_of(identity, MODEL_TRUST, "trustee_user_id", whose, id)))
        rc = remove_plain(identity, MODEL_TRUST, id);
    return rc;
}

int remove_user(struct identity *identity, const char *id)
{
    const Rs__IdentityUser *user = model_user(&identity->model, id);
    if (user == NULL)
        return -ENOENT;
    int rc = drop(identity, "user", id, user->domain_id, user->name);
    if (rc == 0)
        rc = sweep(identity, MODEL_GRANT, grant_to, id);
    if (rc == 0)
        rc = sweep(identity, MODEL_MEMBER, member_is, id);
    if (rc == 0)
        rc = sweep(identity, MODEL_FAILURES, key_ends, id);
    if (rc == 0)
        rc = sweep(identity, MODEL_PASSCODES, key_ends, id);
    if (rc == 0)
        rc = remove_given(identity, "user_id", id);
    return rc ? rc : remove_orphans(identity);
}

int remove_group(struct identity *identity, const char *id)
{
    const Rs__IdentityGroup *group = model_group(&identity->model, id);
    if (group == NULL)
        return -ENOENT;
    int rc = drop(identity, "group", id, group->domain_id, group->name);
    if (rc == 0)
        rc = sweep(identity, MODEL_GRANT, grant_to, id);
    return rc ? rc : sweep(identity, MODEL_MEMBER, member_is, id);
}

static bool limit_of_project(const struct mirror_record *record, const char *id)
{
    return strcmp(MIRROR_MESSAGE(record, Rs__IdentityLimit)->project_id, id) == 0;
}

int remove_project(struct identity *identity, const char *id)
{
    const Rs__IdentityProject *project = model_project(&identity->model, id);
    if (project == NULL)
        return -ENOENT;
    if (project_has_children(identity, id))
        return -E_FORBIDDEN;
    int rc = drop(identity, "project", id, project->domain_id, project->name);
    if (rc == 0)
        rc = sweep(identity, MODEL_GRANT, grant_on, id);
    if (rc == 0)
        rc = sweep(identity, MODEL_ENDPOINT_FILTER, key_ends, id);
    if (rc == 0)
        rc = sweep(identity, MODEL_LIMIT, limit_of_project, id);
    if (rc == 0)
        rc = sweep(identity, MODEL_ENCRYPT, key_ends, id);
    if (rc == 0)
        rc = remove_given(identity, "project_id", id);
    if (rc == 0)
        rc = unname_project(identity, MODEL_USER, "default_project_id", id);
    return rc ? rc : remove_orphans(identity);
}

int remove_domain(struct identity *identity, const char *domain_id)
{
    static const struct {
        enum model_kind kind;
        int (*remove)(struct identity *identity, const char *id);
    } content[] = {
        { MODEL_USER, remove_user }, { MODEL_GROUP, remove_group }, { MODEL_PROJECT, remove_project }, { MODEL_ROLE, remove_role },
    };
    const Rs__IdentityDomain *domain = model_domain(&identity->model, domain_id);
    char                      id[IDENTITY_ID_MAX];
    int                       rc = 0;

    if (domain == NULL)
        return -ENOENT;
    if (domain->enabled || strcmp(domain_id, DOMAIN_DEFAULT) == 0)
        return -E_FORBIDDEN;
    for (size_t i = 0; i < sizeof content / sizeof content[0]; i++) {
        while (rc == 0 && one_of(identity, content[i].kind, "domain_id", domain_id, id))
            rc = content[i].remove(identity, id);
    }
    if (rc)
        return rc;
    domain = model_domain(&identity->model, domain_id);
    if (domain == NULL)
        return -ENOENT;
    rc = drop(identity, "domain", domain_id, "", domain->name);
    if (rc == 0)
        rc = sweep(identity, MODEL_DOMAIN_CONFIG, key_ends, domain_id);
    if (rc == 0)
        rc = sweep(identity, MODEL_DIRECTORY, key_ends, domain_id);
    while (rc == 0 && one_of(identity, MODEL_PROVIDER, "domain_id", domain_id, id))
        rc = remove_plain(identity, MODEL_PROVIDER, id);
    return rc ? rc : sweep(identity, MODEL_GRANT, grant_on, domain_id);
}

/* A record without a name of its own. */
int remove_plain(struct identity *identity, enum model_kind kind, const char *id)
{
    const struct mirror_record *record = id[0] ? mirror_get(&identity->model, kind, id) : NULL;
    struct sweep               *s = record ? sweep_new(identity) : NULL;

    if (s == NULL)
        return record ? -ENOMEM : -ENOENT;
    txn_replace(&s->w, record, NULL);
    int rc = txn_commit(&s->w);
    sweep_free(s);
    return rc;
}

static bool is_of_service(const struct mirror_record *record, const char *id)
{
    return strcmp(record_text(record->message, "service_id"), id) == 0;
}

int remove_service(struct identity *identity, const char *id)
{
    int rc = remove_plain(identity, MODEL_SERVICE, id);

    if (rc == 0)
        rc = sweep(identity, MODEL_ENDPOINT, is_of_service, id);
    if (rc == 0)
        rc = sweep(identity, MODEL_LIMIT, is_of_service, id);
    return rc ? rc : sweep(identity, MODEL_REGISTERED_LIMIT, is_of_service, id);
}

int remove_region(struct identity *identity, const char *id)
{
    static const struct { enum model_kind kind; const char *field; } users[] = {
        { MODEL_ENDPOINT, "region_id" }, { MODEL_REGION, "parent_region_id" }, { MODEL_REGISTERED_LIMIT, "region_id" },
    };

    for (size_t i = 0; i < sizeof users / sizeof users[0]; i++)
        for (const struct mirror_record *o = identity->model.first[users[i].kind]; o; o = o->after)
            if (strcmp(record_text(o->message, users[i].field), id) == 0)
                return -E_FORBIDDEN;
    return remove_plain(identity, MODEL_REGION, id);
}

int remove_registered_limit(struct identity *identity, const char *id)
{
    const struct mirror_record *record = mirror_get(&identity->model, MODEL_REGISTERED_LIMIT, id);

    for (const struct mirror_record *o = identity->model.first[MODEL_LIMIT]; record && o; o = o->after)
        if (limit_is_of(MIRROR_MESSAGE(o, Rs__IdentityLimit), MIRROR_MESSAGE(record, Rs__IdentityRegisteredLimit)))
            return -E_FORBIDDEN;
    return remove_plain(identity, MODEL_REGISTERED_LIMIT, id);
}

int remove_access_rule(struct identity *identity, const char *id)
{
    for (const struct mirror_record *o = identity->model.first[MODEL_APPLICATION]; o; o = o->after) {
        const Rs__IdentityApplicationCredential *application = MIRROR_MESSAGE(o, Rs__IdentityApplicationCredential);
        if (texts_have(application->rule_ids, application->n_rule_ids, id))
            return -E_FORBIDDEN;
    }
    return remove_plain(identity, MODEL_ACCESS_RULE, id);
}

static bool token_of_consumer(const struct mirror_record *record, const char *id)
{
    return strcmp(MIRROR_MESSAGE(record, Rs__IdentityOauthToken)->consumer_id, id) == 0;
}

int remove_consumer(struct identity *identity, const char *id)
{
    int rc = remove_plain(identity, MODEL_CONSUMER, id);
    return rc ? rc : sweep(identity, MODEL_OAUTH_TOKEN, token_of_consumer, id);
}

int remove_application(struct identity *identity, const char *id)
{
    const Rs__IdentityApplicationCredential *application = model_application(identity, id);
    return application ? drop(identity, "application_credential", id, application->user_id, application->name) : -ENOENT;
}

int remove_role(struct identity *identity, const char *id)
{
    const Rs__IdentityRole *role = model_role(&identity->model, id);
    return role ? drop(identity, "role", id, role->domain_id, role->name) : -ENOENT;
}

bool limit_is_of(const Rs__IdentityLimit *limit, const Rs__IdentityRegisteredLimit *registered)
{
    return strcmp(limit->service_id, registered->service_id) == 0 && strcmp(limit->region_id, registered->region_id) == 0 &&
           strcmp(limit->resource_name, registered->resource_name) == 0;
}

bool project_has_children(struct identity *identity, const char *id)
{
    for (const struct mirror_record *o = identity->model.first[MODEL_PROJECT]; o; o = o->after) {
        if (strcmp(MIRROR_MESSAGE(o, Rs__IdentityProject)->parent_id, id) == 0)
            return true;
    }
    return false;
}
