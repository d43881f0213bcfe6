/* proxy/iam/iam_key.c - access keys. The root's are those of the Keystone user that asks. */
#include "base/http/subject.h"
#include "identity/key_name.h"
#include "identity/key_use.h"
#include "identity/maker.h"
#include "proxy/aws/bucket_access.h"
#include "proxy/iam/iam.h"

struct key_owner {
    const char *id, *name; /* name NULL: the root. */
};

static int key_owner(struct aws_call *c, struct key_owner *ret)
{
    const Rs__IamEntity *user = NULL;
    int rc = iam_target(c, IAM_USER, &user);

    if (rc)
        return rc;
    ret->id = arena_str(c->arena, slice_str(user ? user->id : c->who->user_id));
    ret->name = user ? arena_str(c->arena, slice_str(user->name)) : NULL;
    return ret->id && (ret->name || !user) ? 0 : -ENOMEM;
}

static void write_key(struct text *xml, const struct key_owner *owner, const struct iam_key *key)
{
    if (owner->name)
        xml_leaf(xml, "UserName", slice_str(owner->name));
    xml_leaf(xml, "AccessKeyId", slice_str(key->access));
    xml_leaf(xml, "Status", key->active ? SLICE("Active") : SLICE("Inactive"));
    xml_leaf_time(xml, "CreateDate", (uint64_t)key->created_s * 1000000);
}

/* Our own elements of a listed key, which AWS's clients ignore. */
static void write_origin(struct aws_call *c, struct text *xml, const struct iam_key *key,
                         const char *suspended_by)
{
    struct slice id = maker_user(slice_str(key->maker)),
                 label = key_name_of(c->aws->identity, c->arena, key->access);
    const char *name = maker_name(c->aws->identity, id);

    if (id.size) {
        xml_leaf(xml, "MakerId", id);
        xml_leaf(xml, "MakerName", slice_str(name ? name : key->maker_name));
        xml_leaf_bool(xml, "HandedOver", key->handed_over);
    }
    if (label.size)
        xml_leaf(xml, "Name", label);
    if (suspended_by)
        xml_leaf(xml, "SuspendedBy", slice_str(suspended_by));
}

/* Our extension, for keys that come from another store: the request has both parts. -E_LIMIT as iam_key_create(). */
WAITS static int import_key(struct aws_call *c, const char *user_id, const struct maker *maker,
                            struct iam_key *ret_key, const char **ret_secret)
{
    const char *access;
    int rc = iam_text(c, "AccessKeyId", IAM_NAME, IDENTITY_ACCESS_MAX, true, &access);

    if (rc == 0)
        rc = iam_text(c, "SecretAccessKey", IAM_ANY, IDENTITY_SECRET_MAX, true, ret_secret);
    if (rc)
        return rc;
    if (!identity_access_valid(slice_str(access)) || !http_is_value(slice_str(*ret_secret)))
        return aws_error(c, 400, "ValidationError",
                         "AccessKeyId cannot have a comma, nor SecretAccessKey a control character.");
    rc = iam_key_import(c->aws->identity, c->arena, user_id, c->who->project_id, maker, access,
                        slice_str(*ret_secret), ret_key);
    return rc == -E_CONDITION
               ? aws_error(c, 409, "EntityAlreadyExists", "The access key %s already exists.", access)
               : rc;
}

int iam_create_key(struct aws_call *c)
{
    struct text xml = {.limit = AWS_REPLY_MAX};
    struct key_owner owner;
    struct iam_key key;
    struct maker maker;
    char secret[IAM_SECRET_BYTES];
    const char *shown = secret;
    int rc = key_owner(c, &owner);

    if (rc)
        return rc;
    maker_of(c->aws->identity, c->who, &maker);
    if (aws_field(c, "AccessKeyId").data || aws_field(c, "SecretAccessKey").data)
        rc = import_key(c, owner.id, &maker, &key, &shown);
    else
        rc = iam_key_create(c->aws->identity, c->arena, owner.id, c->who->project_id, &maker, &key, secret);
    if (rc > 0)
        return rc;
    if (rc == -E_LIMIT)
        return aws_error(c, 409, "LimitExceeded", "Cannot exceed quota for AccessKeysPerUser: %d",
                         IAM_KEYS_MAX);
    if (rc)
        return iam_fail(c, rc, IAM_USER, owner.name ? owner.name : "");
    /* The record has only a hash of the key's ID, so the activity log could not say who made the key. */
    const char *logged = owner.name ? arena_printf(c->arena, "%s: %s", owner.name, key.access) : key.access;
    http_subject_set(c->rq, (struct http_subject){.name = logged});
    aws_result_begin(c, &xml);
    xml_open(&xml, "AccessKey");
    write_key(&xml, &owner, &key);
    xml_leaf(&xml, "SecretAccessKey", slice_str(shown));
    xml_close(&xml, "AccessKey");
    explicit_bzero(secret, sizeof secret);
    return aws_result_reply(c, &xml);
}

static int no_key(struct aws_call *c, const char *access)
{
    return aws_error(c, 404, "NoSuchEntity", "The Access Key with id %s cannot be found.", access);
}

/* Sets a key's state or its name. With neither, deletes the key. */
WAITS static int change_key(struct aws_call *c, const bool *active, const char *name)
{
    struct text xml = {.limit = AWS_REPLY_MAX};
    struct identity *identity = c->aws->identity;
    struct key_owner owner;
    const char *access, *account = c->who->project_id;
    int rc = iam_text(c, "AccessKeyId", IAM_NAME, IDENTITY_ACCESS_MAX, true, &access);

    if (rc == 0)
        rc = key_owner(c, &owner);
    if (rc)
        return rc;
    if (name)
        rc = key_name_set(identity, c->arena, owner.id, account, access, name);
    else if (active)
        rc = iam_key_activate(identity, c->arena, owner.id, account, slice_str(access), *active);
    else
        rc = iam_key_delete(identity, owner.id, account, slice_str(access));
    if (rc == -E_SYNTAX)
        return aws_error(c, 400, "ValidationError", "Name cannot have a control character.");
    if (rc == -EPERM)
        return aws_error(c, 409, "UnmodifiableEntity",
                         "The key %s is suspended, because its maker is gone. Create another key, or "
                         "have an administrator hand it to the project.",
                         access);
    if (rc == -ENOENT)
        return no_key(c, access);
    if (rc)
        return iam_fail(c, rc, IAM_USER, owner.name ? owner.name : "");
    aws_result_begin(c, &xml);
    return aws_result_reply(c, &xml);
}

/* Our extension. */
WAITS static int rename_key(struct aws_call *c)
{
    const char *name;
    int rc = iam_text(c, "Name", IAM_ANY, KEY_NAME_MAX, false, &name);

    if (rc == 0 && aws_field(c, "Status").data)
        return aws_error(c, 400, "ValidationError", "A request changes either Name or Status.");
    return rc ? rc : change_key(c, NULL, name ? name : "");
}

int iam_update_key(struct aws_call *c)
{
    struct slice status = aws_field(c, "Status");
    bool active = slice_equal(status, SLICE("Active"));

    if (aws_field(c, "Name").data)
        return rename_key(c);
    if (!active && !slice_equal(status, SLICE("Inactive")))
        return aws_error(c, 400, "ValidationError",
                         "1 validation error detected: Status must be Active or Inactive.");
    return change_key(c, &active, NULL);
}

int iam_delete_key(struct aws_call *c)
{
    return change_key(c, NULL, NULL);
}

/* --- Lists. --- */

enum { USERS_PAGE_MAX = 250 }; /* Their keys fit in a request's arena. */

struct listed_key {
    struct key_owner owner;
    struct iam_key key;
    const char *suspended_by;
};

struct key_list {
    struct iam_page page;
    struct listed_key *keys;
    size_t count;
};

/* With 'paged', the keys count for the page. */
static int add_keys(struct aws_call *c, struct key_list *list, struct key_owner owner, bool paged)
{
    struct iam_key *keys;
    uint32_t count = 0;
    int rc = owner.id ? iam_keys(c->aws->identity, c->arena, owner.id, c->who->project_id, &keys, &count)
                      : -ENOMEM;

    for (uint32_t i = 0; rc == 0 && i < count && !list->page.more; i++)
        if (!paged || iam_page_takes(&list->page, keys[i].access))
            list->keys[list->count++] = (struct listed_key){.owner = owner, .key = keys[i]};
    return rc;
}

/* The page counts users. A policy can keep its principal from the keys of single users, so only the root may ask. */
static int add_keys_of_all(struct aws_call *c, struct key_list *list)
{
    const Rs__IamEntity **users;
    size_t count = 0, room = 0;
    int rc = by_policies(c->who) ? iam_denied(c, "*") : iam_sorted(c, IAM_USER, &users, &count);

    if (rc)
        return rc;
    list->page.max = list->page.max < USERS_PAGE_MAX ? list->page.max : USERS_PAGE_MAX;
    struct iam_page trial = list->page;
    for (size_t i = 0; i < count && !trial.more; i++)
        room += iam_page_takes(&trial, users[i]->name) ? iam_key_count(c->aws->identity, users[i]->id) : 0;
    list->keys = arena_array(c->arena, struct listed_key, room + 1);
    if (!list->keys)
        return -ENOMEM;
    for (size_t i = 0; rc == 0 && i < count && !list->page.more; i++) {
        if (!iam_page_takes(&list->page, users[i]->name))
            continue;
        struct key_owner owner = {arena_str(c->arena, slice_str(users[i]->id)),
                                  arena_str(c->arena, slice_str(users[i]->name))};
        list->page.last = owner.name; /* The record's text is borrowed only until the next wait. */
        rc = owner.name ? add_keys(c, list, owner, false) : -ENOMEM;
    }
    return rc;
}

static int collect_keys(struct aws_call *c, struct key_list *list, struct key_owner *ret_owner)
{
    bool all_users = false;
    int rc = iam_flag(c, "AllUsers", &all_users);

    if (rc == 0)
        rc = all_users ? iam_may(c, "*", NULL) : key_owner(c, ret_owner);
    if (rc == 0)
        rc = iam_page_read(c, &list->page);
    if (rc)
        return rc;
    if (all_users)
        return add_keys_of_all(c, list);
    list->keys = arena_array(c->arena, struct listed_key, iam_key_count(c->aws->identity, ret_owner->id) + 1);
    return list->keys ? add_keys(c, list, *ret_owner, true) : -ENOMEM;
}

static void write_last_use(struct text *xml, const json_t *uses, const char *access)
{
    int64_t used_s = key_use_of(uses, access);

    if (used_s)
        xml_leaf_time(xml, "LastUsedDate", (uint64_t)used_s * 1000000);
}

int iam_list_keys(struct aws_call *c)
{
    struct text xml = {.limit = AWS_REPLY_MAX};
    struct key_list list = {0};
    struct key_owner owner = {0};
    json_t *uses = NULL;
    bool with_last_use = false;
    int rc = iam_flag(c, "WithLastUse", &with_last_use);

    if (rc == 0)
        rc = collect_keys(c, &list, &owner);
    for (size_t i = 0; rc == 0 && i < list.count; i++)
        rc = bucket_key_suspension(c->aws->objects, &list.keys[i].key, &list.keys[i].suspended_by, &c->err);
    if (rc == 0 && with_last_use)
        rc = key_uses_read(c->aws->identity, c->who->project_id, owner.id, &uses);
    if (rc)
        return rc;
    aws_result_begin(c, &xml);
    xml_open(&xml, "AccessKeyMetadata");
    for (size_t i = 0; i < list.count; i++) {
        struct listed_key *listed = &list.keys[i];

        listed->key.active &= !listed->suspended_by;
        xml_open(&xml, "member");
        write_key(&xml, &listed->owner, &listed->key);
        write_origin(c, &xml, &listed->key, listed->suspended_by);
        write_last_use(&xml, uses, listed->key.access);
        xml_close(&xml, "member");
    }
    xml_close(&xml, "AccessKeyMetadata");
    iam_page_end(&list.page, &xml);
    json_decref(uses);
    return aws_result_reply(c, &xml);
}

/* The keys of other Keystone users are as unknown here as in ListAccessKeys. */
static int find_owner(struct aws_call *c, const char *access, struct key_owner *ret)
{
    const char *id = key_user_of(c->aws->identity, c->who->project_id, access);
    const Rs__IamEntity *user = id ? iam_get(c->aws->identity, id) : NULL;
    int rc = iam_may(c, user ? iam_arn(c->arena, user) : "*", user);

    if (rc)
        return rc;
    if (!id || (!user && strcmp(id, c->who->user_id) != 0))
        return no_key(c, access);
    ret->id = arena_str(c->arena, slice_str(id));
    ret->name = user ? arena_str(c->arena, slice_str(user->name)) : NULL;
    return ret->id && (ret->name || !user) ? 0 : -ENOMEM;
}

int iam_get_key_use(struct aws_call *c)
{
    struct text xml = {.limit = AWS_REPLY_MAX};
    struct key_owner owner = {0};
    const char *access;
    json_t *uses;
    int rc = iam_text(c, "AccessKeyId", IAM_NAME, IDENTITY_ACCESS_MAX, true, &access);

    if (rc == 0)
        rc = find_owner(c, access, &owner);
    if (rc == 0)
        rc = key_uses_read(c->aws->identity, c->who->project_id, owner.id, &uses);
    if (rc)
        return rc;
    aws_result_begin(c, &xml);
    if (owner.name)
        xml_leaf(&xml, "UserName", slice_str(owner.name));
    xml_open(&xml, "AccessKeyLastUsed");
    write_last_use(&xml, uses, access);
    xml_leaf(&xml, "ServiceName", SLICE("N/A"));
    xml_leaf(&xml, "Region", SLICE("N/A"));
    xml_close(&xml, "AccessKeyLastUsed");
    json_decref(uses);
    return aws_result_reply(c, &xml);
}
