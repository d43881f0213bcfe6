/* admin/projects/user_keys.c - see user_keys.h. */
#include "admin/projects/user_keys.h"

#include <stdio.h>

#include "admin/projects/bucket_pages.h"
#include "admin/proxy_call.h"
#include "admin/services.h"
#include "identity/maker.h"
#include "proxy/aws/bucket_access.h"
#include "proxy/swift/made_keys.h"

enum { PAGE_MS = 5000, STEP_MS = 20000, PAGE_ARENA_MAX = 64 * 1024 * 1024 };

struct search {
    struct cloud *cloud;
    struct arena arena;
    const char *user;    /* NULL: every maker who is gone. */
    const char *project; /* NULL: all. */
    bool hands_over;
    json_t *keys;
    struct error *err;
};

static bool is_wanted(const struct search *s, struct slice maker)
{
    if (!maker.size)
        return false;
    return s->user ? slice_is(maker_user(maker), s->user)
                   : !maker_is_present(s->cloud->services->identity, maker);
}

static void set_text(json_t *object, const char *name, struct slice text)
{
    json_t *value = text.size ? json_stringn((const char *)text.data, text.size) : NULL;

    json_object_set_new(object, name, value ? value : json_null());
}

static json_t *add_key(struct search *s, const char *kind, struct slice project_id, struct slice bucket,
                       struct slice maker)
{
    struct identity *identity = s->cloud->services->identity;
    struct identity_project project = {.name = ""};
    bool suspended = !s->hands_over && !maker_is_present(identity, maker);
    json_t *key = json_pack("{s:s, s:b, s:b, s:n, s:n}", "kind", kind, "stops_with_maker", true, "suspended",
                            suspended, "name", "access_key");

    (void)identity_project(identity, project_id, &project);
    set_text(key, "project_id", project_id);
    set_text(key, "project", slice_str(project.name));
    set_text(key, "bucket", bucket);
    set_text(key, "maker_id", maker_user(maker));
    set_text(key, "maker", slice_str(maker_name(identity, maker_user(maker))));
    return json_array_append_new(s->keys, key) == 0 ? key : NULL;
}

/* --- Access keys --- */

WAITS static int visit_access_key(struct search *s, const struct iam_key *key)
{
    struct identity *identity = s->cloud->services->identity;
    const char *cause = NULL;

    if (key->handed_over || !is_wanted(s, slice_str(key->maker)) ||
        (s->project && strcmp(s->project, key->account) != 0) ||
        (!key->bucket && (s->hands_over || !s->user)))
        return 0;
    int rc = s->hands_over ? iam_key_hand_over(identity, &s->arena, key) : 0;
    struct iam_key now = *key;
    now.lost_maker &= !s->hands_over;
    if (rc == 0)
        rc = bucket_key_suspension(s->cloud->services->objects, &now, &cause, s->err);
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    json_t *shown = add_key(s, key->bucket ? "bucket_key" : "iam_key", slice_str(key->account),
                            slice_str(key->bucket), slice_str(key->maker));
    if (!shown)
        return -ENOMEM;
    set_text(shown, "name", slice_str(maker_name(identity, slice_str(key->user_id))));
    set_text(shown, "access_key", slice_str(key->access));
    if (json_is_null(json_object_get(shown, "maker")))
        set_text(shown, "maker", slice_str(key->maker_name));
    json_object_set_new(shown, "stops_with_maker", json_boolean(key->bucket));
    json_object_set_new(shown, "suspended", json_boolean(cause));
    return 0;
}

WAITS static int visit_access_keys(struct search *s)
{
    struct iam_key *keys;
    uint32_t count = 0;
    int rc = iam_keys_made(s->cloud->services->identity, &s->arena, s->user, &keys, &count);

    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = visit_access_key(s, &keys[i]);
    return rc;
}

/* --- Keys of accounts and containers --- */

static const char *name_kind(struct slice name)
{
    if (made_key_is_link_key(name))
        return "share_links";
    return slice_starts(name, SLICE("temp-url-key")) ? "temp_url_key" : "sync_key";
}

/* Lists the wanted keys among the items. The changes would remove their makers. */
static int visit_items(struct search *s, struct slice account, struct slice bucket,
                       Rs__MetaItem *const *items, size_t count, const struct meta_change **ret_changes,
                       uint32_t *ret_count)
{
    struct meta_change *changes = NULL;

    (void)slice_cut(&account, '_');
    for (size_t i = 0; i < count; i++) {
        struct slice name = made_key_name(items[i]), maker = pb_slice(items[i]->value);

        if (!name.size || !is_wanted(s, maker))
            continue;
        if (!changes)
            *ret_changes = changes = arena_array(&s->arena, struct meta_change, count);
        if (!changes || !add_key(s, name_kind(name), account, bucket, maker))
            return -ENOMEM;
        changes[(*ret_count)++] = (struct meta_change){.name = pb_slice(items[i]->name)};
    }
    return 0;
}

WAITS static int visit_bucket(void *search, struct slice account, struct slice name)
{
    struct search *s = search;
    struct object_service *objects = s->cloud->services->objects;
    struct config_changes changes = {0};
    struct container *bucket;
    int rc = container_open(objects, account, name, true, cloud_deadline(s->cloud, STEP_MS), &bucket, s->err);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    const Rs__ContainerConfig *config = bucket->config;
    rc = visit_items(s, account, name, config->meta, config->n_meta, &changes.meta, &changes.meta_count);
    if (rc == 0)
        rc = visit_items(s, account, name, config->documents, config->n_documents, &changes.documents,
                         &changes.document_count);
    if (rc == 0 && s->hands_over && (changes.meta_count || changes.document_count))
        rc = container_update(objects, bucket, &changes, cloud_deadline(s->cloud, STEP_MS), s->err);
    container_unref(bucket);
    return rc;
}

WAITS static int visit_account(void *search, struct slice account)
{
    struct search *s = search;
    struct object_service *objects = s->cloud->services->objects;
    struct config_changes changes = {0};
    Rs__AccountConfig *config;
    int rc =
        account_settings(objects, account, cloud_deadline(s->cloud, STEP_MS), &s->arena, &config, s->err);

    if (rc == 0)
        rc = visit_items(s, account, SLICE_NONE, config->meta, config->n_meta, &changes.meta,
                         &changes.meta_count);
    if (rc || !s->hands_over || !changes.meta_count)
        return rc;
    return account_update(objects, account, &changes, cloud_deadline(s->cloud, STEP_MS), &s->arena, s->err);
}

/* --- Pages --- */

/* A deleted user has only an ID: 32 hex digits, or that of an IAM user or role. */
static bool looks_like_id(const char *text)
{
    return (strlen(text) == 32 && strspn(text, "0123456789abcdef") == 32) ||
           (strlen(text) == IAM_ID_BYTES - 1 && (!strncmp(text, "AIDA", 4) || !strncmp(text, "AROA", 4)));
}

static int read_search(struct search *s, const json_t *request)
{
    struct identity *identity = s->cloud->services->identity;
    const char *user = json_string_value(json_object_get(request, "user"));
    struct identity_project project;

    s->project = json_string_value(json_object_get(request, "project"));
    if (s->project && identity_project(identity, slice_str(s->project), &project) != 0)
        return error_set(s->err, -ENOENT, "no project has this ID");
    if (!user)
        return 0;
    const char *id = maker_name(identity, slice_str(user)) ? user : maker_id_of_name(identity, user);
    if (!id && !looks_like_id(user))
        return error_set(
            s->err, -ENOENT,
            "there is no such user; name a deleted one by the ID that 'ringstack user keys' shows");
    s->user = arena_str(&s->arena, slice_str(id ? id : user));
    return s->user ? 0 : -ENOMEM;
}

WAITS static int answer_page(struct search *s, const json_t *request, json_t **ret_answer)
{
    struct slice marker = slice_str(json_string_value(json_object_get(request, "marker")));
    int rc = proxy_call_check(s->cloud, s->err);

    if (rc)
        return rc;
    arena_init(&s->arena, PAGE_ARENA_MAX);
    s->keys = json_array();
    rc = read_search(s, request);
    struct bucket_page page = {s->cloud,
                               &s->arena,
                               s->project,
                               cloud_deadline(s->cloud, PAGE_MS),
                               .account = visit_account,
                               .bucket = visit_bucket,
                               .arg = s,
                               .err = s->err};
    if (rc == 0 && !marker.size)
        rc = visit_access_keys(s);
    if (rc == 0)
        rc = bucket_page_visit(&page, marker);
    if (rc == 0 && !(*ret_answer = json_pack("{s:O, s:s?}", "keys", s->keys, "marker", page.marker)))
        rc = -ENOMEM;
    json_decref(s->keys);
    arena_done(&s->arena);
    return rc;
}

int user_keys_list(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return answer_page(&(struct search){.cloud = cloud, .err = err}, request, ret_answer);
}

int user_keys_hand_over(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return answer_page(&(struct search){.cloud = cloud, .hands_over = true, .err = err}, request, ret_answer);
}
