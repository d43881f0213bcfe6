/* identity/iam.c - the records of AWS IAM in the control store; see iam.h. */
#include "identity/iam.h"

#include <xxhash.h>

#include "identity/resource.h"

enum { ID_LETTERS = 17 };

static const struct {
    const char *prefix;     /* Of ids. */
    const char *names;      /* What holds names: "name/NAMES/ACCOUNT/NAME". */
    const char *arn;
    uint32_t    quota;
} kinds[IAM_KINDS] = {
    [IAM_USER] = { "AIDA", "iam-user", "user", 5000 },
    [IAM_GROUP] = { "AGPA", "iam-group", "group", 300 },
    [IAM_ROLE] = { "AROA", "iam-role", "role", 1000 },
    [IAM_POLICY] = { "ANPA", "iam-policy", "policy", 1500 },
    [IAM_PROVIDER] = { "AOPA", "iam-provider", "oidc-provider", 100 },
};

enum iam_kind iam_kind_of(const Rs__IamEntity *entity)
{
    for (int kind = 0; kind < IAM_KINDS; kind++) {
        if (strncmp(entity->id, kinds[kind].prefix, 4) == 0)
            return kind;
    }
    return IAM_KINDS;
}

uint32_t iam_quota(enum iam_kind kind)
{
    return kinds[kind].quota;
}

/* --- Looking up. --- */

static const struct mirror_record *find_object(struct identity *identity, const char *id)
{
    char key[MIRROR_KEY_MAX];

    return id[0] && mirror_key(key, "iam/%s", id) == 0 ? mirror_find(&identity->model, MODEL_IAM, key) : NULL;
}

const Rs__IamEntity *iam_get(struct identity *identity, const char *id)
{
    const struct mirror_record *object = find_object(identity, id);
    const Rs__IamEntity       *builtin = NULL;

    if (object)
        return MIRROR_MESSAGE(object, Rs__IamEntity);
    for (uint32_t i = 0; (builtin = iam_builtin(i)) != NULL && strcmp(builtin->id, id) != 0;)
        i++;
    return builtin;
}

const Rs__IamEntity *iam_next(struct identity *identity, enum iam_kind kind, const char *account,
                              const Rs__IamEntity *entity)
{
    const struct mirror_record *o = entity ? find_object(identity, entity->id) : NULL;

    while ((o = mirror_owned(&identity->model, MODEL_IAM, account, o)) != NULL) {
        if (iam_kind_of(MIRROR_MESSAGE(o, Rs__IamEntity)) == kind)
            return MIRROR_MESSAGE(o, Rs__IamEntity);
    }
    return NULL;
}

uint32_t iam_count(struct identity *identity, enum iam_kind kind, const char *account)
{
    uint32_t count = 0;

    for (const Rs__IamEntity *e = NULL; (e = iam_next(identity, kind, account, e)) != NULL;)
        count++;
    return count;
}

static bool is_bare(struct identity *identity, const char *account)
{
    const Rs__IdentityProject *project = model_project(&identity->model, account);
    return project && strcmp(project->iam_arns, IAM_ARNS_BARE) == 0;
}

const char *iam_arn_account(struct identity *identity, const char *account)
{
    return is_bare(identity, account) ? "" : account;
}

static void lower_name(struct slice name, char out[IDENTITY_NAME_MAX + 1])
{
    for (size_t i = 0; i < name.size; i++)
        out[i] = (char)(name.data[i] >= 'A' && name.data[i] <= 'Z' ? name.data[i] | 32 : name.data[i]);
    out[name.size] = '\0';
}

/* By what stands for the account in ARNs. */
static const Rs__IamEntity *find_in(struct identity *identity, enum iam_kind kind, const char *space, struct slice name)
{
    char                 lower[IDENTITY_NAME_MAX + 1];
    const Rs__IamEntity *builtin;

    for (uint32_t i = 0; kind == IAM_POLICY && strcmp(space, "aws") == 0 && (builtin = iam_builtin(i)) != NULL; i++) {
        if (slice_equal(name, slice_str(builtin->name)))
            return builtin;
    }
    if (name.size == 0 || name.size > IDENTITY_NAME_MAX || memchr(name.data, '\0', name.size))
        return NULL;
    lower_name(name, lower);
    const char *id = model_id_of_name(&identity->model, kinds[kind].names, space, lower);
    return id ? iam_get(identity, id) : NULL;
}

const Rs__IamEntity *iam_find(struct identity *identity, enum iam_kind kind, const char *account, struct slice name)
{
    const Rs__IamEntity *entity = find_in(identity, kind, iam_arn_account(identity, account), name);
    return entity && strcmp(entity->account, account) == 0 ? entity : NULL;
}

void iam_each(struct identity *identity, void (*visit)(void *arg, const Rs__IamEntity *entity), void *arg)
{
    for (const struct mirror_record *r = identity->model.first[MODEL_IAM]; r; r = r->after)
        visit(arg, MIRROR_MESSAGE(r, Rs__IamEntity));
}

uint64_t iam_stamp(struct identity *identity)
{
    uint64_t stamp = 0;

    for (const struct mirror_record *r = identity->model.first[MODEL_IAM]; r; r = r->after)
        stamp += XXH3_64bits(&r->mod_revision, sizeof r->mod_revision);
    return stamp;
}

char *iam_arn(struct arena *arena, const Rs__IamEntity *entity)
{
    return arena_printf(arena, "arn:aws:iam::%s:%s%s%s", entity->bare ? "" : entity->account,
                        kinds[iam_kind_of(entity)].arn, entity->path, entity->name);
}

/* "user/path/name" of an entity. */
static bool ends_arn(const Rs__IamEntity *entity, struct slice rest)
{
    struct slice path = slice_str(entity->path), name = slice_str(entity->name);

    return rest.size == path.size + name.size && slice_starts(rest, path) && slice_equal(slice_from(rest, path.size), name);
}

const Rs__IamEntity *iam_of_arn(struct identity *identity, struct slice arn)
{
    char           account[IDENTITY_ID_MAX];
    const uint8_t *colon;

    if (!slice_starts(arn, SLICE("arn:aws:iam::")))
        return NULL;
    arn = slice_from(arn, sizeof "arn:aws:iam::" - 1);
    colon = arn.size ? memchr(arn.data, ':', arn.size) : NULL;
    if (colon == NULL || (size_t)(colon - arn.data) >= sizeof account)
        return NULL;
    memcpy(account, arn.data, (size_t)(colon - arn.data));
    account[colon - arn.data] = '\0';
    arn = slice_from(arn, (size_t)(colon - arn.data) + 1);
    for (int kind = 0; kind < IAM_KINDS; kind++) {
        struct slice noun = slice_str(kinds[kind].arn), name;
        if (!slice_starts(arn, noun) || arn.size == noun.size || arn.data[noun.size] != '/')
            continue;
        arn = slice_from(arn, noun.size);
        name = slice_from(arn, 1);
        for (size_t i = arn.size; kind != IAM_PROVIDER && i > 0; i--) {   /* A provider's name has slashes of its own. */
            if (arn.data[i - 1] == '/') {
                name = slice_from(arn, i);
                break;
            }
        }
        const Rs__IamEntity *entity = find_in(identity, kind, account, name);
        return entity && ends_arn(entity, arn) ? entity : NULL;
    }
    return NULL;
}

/* --- Writing. --- */

static void new_id(struct identity *identity, enum iam_kind kind, char ret_id[IAM_ID_BYTES])
{
    memcpy(ret_id, kinds[kind].prefix, 4);
    iam_letters(identity, ret_id + 4, ID_LETTERS);
}

static const char *name_key(struct arena *arena, const Rs__IamEntity *entity, char lower[IDENTITY_NAME_MAX + 1])
{
    lower_name(slice_str(entity->name), lower);
    return arena_printf(arena, "name/%s/%s/%s", kinds[iam_kind_of(entity)].names, entity->bare ? "" : entity->account,
                        lower);
}

static void put_name(struct txn *w, const Rs__IamEntity *entity)
{
    char lower[IDENTITY_NAME_MAX + 1];

    lower_name(slice_str(entity->name), lower);
    api_put_name(w, entity->id, kinds[iam_kind_of(entity)].names, entity->bare ? "" : entity->account, lower);
}

/* Policies may say arn:aws:iam:::user/ID of a user of Keystone or of all of a project: nobody else takes that name. */
static bool is_others_id(struct identity *identity, const Rs__IamEntity *entity)
{
    return entity->bare && iam_kind_of(entity) == IAM_USER && strcmp(entity->name, entity->account) != 0 &&
           (model_project(&identity->model, entity->name) || model_user(&identity->model, entity->name));
}

/* Is there room for the entity in place of what it was? 'old' NULL: it is new. Whatever does not grow has. */
static bool has_room(struct identity *identity, const Rs__IamEntity *entity, const struct mirror_record *old)
{
    size_t size = rs__iam_entity__get_packed_size(entity), before = old ? old->size : 0, sum = size;

    for (const struct mirror_record *o = NULL; (o = mirror_owned(&identity->model, MODEL_IAM, entity->account, o)) != NULL;)
        sum += o->size;
    return size <= before || sum - before <= IAM_ACCOUNT_BYTES_MAX;
}

int iam_create(struct identity *identity, struct arena *arena, enum iam_kind kind, Rs__IamEntity *entity)
{
    struct txn *w = arena_new(arena, struct txn);
    char             *id = arena_alloc(arena, IAM_ID_BYTES);

    if (w == NULL || id == NULL)
        return -ENOMEM;
    if (strlen(entity->name) > IDENTITY_NAME_MAX || iam_count(identity, kind, entity->account) >= kinds[kind].quota)
        return -E_LIMIT;
    if (model_project(&identity->model, entity->account) == NULL)
        return -ENOENT;
    new_id(identity, kind, id);
    entity->id = id;
    entity->bare = is_bare(identity, entity->account);
    entity->created_s = entity->changed_s = env_wall(identity->env) / NS_PER_S;
    if (find_in(identity, kind, entity->bare ? "" : entity->account, slice_str(entity->name)) || is_others_id(identity, entity))
        return -EEXIST;
    if (!has_room(identity, entity, NULL))
        return -EDQUOT;
    txn_begin(w, &identity->model, arena);
    txn_require(w, CONTROL_IF_MISSING, 0, "iam/%s", id);
    txn_require(w, CONTROL_IF_EXISTS, 0, "project/%s", entity->account);
    txn_put(w, &entity->base, "iam/%s", id);
    put_name(w, entity);
    int rc = txn_commit(w);
    return rc == -E_CONDITION ? -EEXIST : rc;
}

/* One attempt; -E_CONDITION: it was changed meanwhile. */
WAITS static int edit_once(struct identity *identity, struct arena *arena, const char *id, const char *with,
                           iam_edit_fn edit, void *arg)
{
    const struct mirror_record *object = find_object(identity, id), *other = with ? find_object(identity, with) : NULL;
    struct txn          *w = arena_new(arena, struct txn);
    Rs__IamEntity             *entity;
    char                       old[IDENTITY_NAME_MAX + 1], new[IDENTITY_NAME_MAX + 1];

    if (object == NULL || (with && other == NULL))
        return -ENOENT;
    entity = (Rs__IamEntity *)record_copy(arena, object->message);
    const char *old_key = entity ? name_key(arena, entity, old) : NULL;
    if (w == NULL || old_key == NULL)
        return -ENOMEM;
    txn_begin(w, &identity->model, arena);
    txn_require(w, CONTROL_IF_MOD_REVISION, object->mod_revision, "iam/%s", id);
    if (other) {
        txn_require(w, CONTROL_IF_MOD_REVISION, other->mod_revision, "iam/%s", with);
        txn_put(w, other->message, "iam/%s", with);
    }
    int rc = edit(arg, arena, entity);
    if (rc)
        return rc;
    lower_name(slice_str(entity->name), new);
    if (is_others_id(identity, entity))
        return -EEXIST;
    if (!has_room(identity, entity, object))
        return -EDQUOT;
    if (strcmp(old, new) != 0) {
        if (find_in(identity, iam_kind_of(entity), entity->bare ? "" : entity->account, slice_str(entity->name)))
            return -EEXIST;
        txn_drop(w, CONTROL_DELETE, "%s", old_key);
        put_name(w, entity);
    }
    txn_put(w, &entity->base, "iam/%s", id);
    return txn_commit(w);
}

int iam_edit(struct identity *identity, struct arena *arena, const char *id, const char *with, iam_edit_fn edit, void *arg)
{
    int rc = txn_retry(edit_once(identity, arena, id, with, edit, arg));

    return rc == -E_CONDITION ? -E_CONFLICT : rc;
}

void iam_drop(struct txn *w, const struct mirror_record *object)
{
    const Rs__IamEntity *entity = MIRROR_MESSAGE(object, Rs__IamEntity);
    char                 lower[IDENTITY_NAME_MAX + 1];
    const char          *key = name_key(w->arena, entity, lower);

    txn_require(w, CONTROL_IF_MOD_REVISION, object->mod_revision, "%s", object->key);
    txn_drop(w, CONTROL_DELETE, "%s", object->key);
    if (key)
        txn_drop(w, CONTROL_DELETE, "%s", key);
    else
        w->rc = -ENOMEM;
}

WAITS static int delete_once(struct identity *identity, struct arena *arena, const char *id,
                             int (*check)(void *arg, const Rs__IamEntity *entity), void *arg)
{
    const struct mirror_record *object = find_object(identity, id);
    struct txn                  w;

    if (object == NULL)
        return -ENOENT;
    int rc = check ? check(arg, MIRROR_MESSAGE(object, Rs__IamEntity)) : 0;
    if (rc)
        return rc;
    txn_begin(&w, &identity->model, arena);
    iam_drop(&w, object);
    return txn_commit(&w);
}

int iam_delete(struct identity *identity, struct arena *arena, const char *id,
               int (*check)(void *arg, const Rs__IamEntity *entity), void *arg)
{
    int rc = txn_retry(delete_once(identity, arena, id, check, arg));

    return rc == -E_CONDITION ? -E_CONFLICT : rc;
}
