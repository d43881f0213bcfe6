/* identity/directory_reclaim.c - deletes the shadow records of entries that left a directory for good. */
#include "identity/external.h"

enum { AT_ONCE = 16 }; /* Of each kind, after one reading: every removal sweeps the model. */

#define KEPT_US (INT64_C(1000000) * 86400 * DIRECTORY_KEPT_DAYS)

bool directory_user_left(const Rs__IdentityUser *user)
{
    return user->directory_dn[0] && user->directory_disabled && !user->valid_until_us &&
           strcmp(user->name, user->id) == 0;
}

bool directory_group_left(const Rs__IdentityGroup *group)
{
    return group->from_directory && !group->directory_dn[0] && strcmp(group->name, group->id) == 0;
}

static bool find_user(struct identity *identity, const char *domain, char ret_id[IDENTITY_ID_MAX])
{
    int64_t left_before_us = env_wall(identity->env) / NS_PER_US - KEPT_US;

    for (const struct mirror_record *r = identity->model.first[MODEL_USER]; r; r = r->after) {
        const Rs__IdentityUser *user = MIRROR_MESSAGE(r, Rs__IdentityUser);

        if (directory_user_left(user) && user->tokens_after_us < left_before_us &&
            strcmp(user->domain_id, domain) == 0) {
            text_copy(ret_id, IDENTITY_ID_MAX, user->id);
            return true;
        }
    }
    return false;
}

/* The IDs of all who have a role; NULL: no memory. */
static json_t *grantees(struct identity *identity)
{
    json_t *ids = json_object();

    for (const struct mirror_record *r = identity->model.first[MODEL_GRANT]; r; r = r->after) {
        if (json_object_set_new(ids, strrchr(r->key, '/') + 1, json_true()) != 0) {
            json_decref(ids);
            return NULL;
        }
    }
    return ids;
}

/* A group without a role loses nothing: if it returns, it gets the same ID. */
static bool find_group(struct identity *identity, const char *domain, char ret_id[IDENTITY_ID_MAX])
{
    json_t *with_roles = NULL;

    ret_id[0] = '\0';
    for (const struct mirror_record *r = identity->model.first[MODEL_GROUP]; r && !ret_id[0]; r = r->after) {
        const Rs__IdentityGroup *group = MIRROR_MESSAGE(r, Rs__IdentityGroup);

        if (!directory_group_left(group) || strcmp(group->domain_id, domain) != 0)
            continue;
        if (!with_roles && !(with_roles = grantees(identity)))
            return false;
        if (!json_object_get(with_roles, group->id))
            text_copy(ret_id, IDENTITY_ID_MAX, group->id);
    }
    json_decref(with_roles);
    return ret_id[0];
}

void directory_reclaim(struct identity *identity, const char *domain)
{
    char id[IDENTITY_ID_MAX];
    int rc = 0;

    for (int i = 0; i < AT_ONCE && rc == 0 && find_user(identity, domain, id); i++)
        rc = remove_user(identity, id);
    for (int i = 0; i < AT_ONCE && rc == 0 && find_group(identity, domain, id); i++)
        rc = remove_group(identity, id);
}
