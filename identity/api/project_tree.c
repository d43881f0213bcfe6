/* identity/api/project_tree.c - what is above and beneath a project, and its tags. */
#include "identity/resource.h"

/* --- The tree. --- */

static const Rs__IdentityProject *parent(struct identity *identity, const Rs__IdentityProject *project)
{
    return project->parent_id[0] ? model_project(&identity->model, project->parent_id) : NULL;
}

int project_depth(struct identity *identity, const Rs__IdentityProject *project)
{
    int depth = 0;

    while (depth < PROJECT_DEPTH_MAX && (project = parent(identity, project)) != NULL)
        depth++;
    return depth;
}

bool project_may_switch(struct identity *identity, const Rs__IdentityProject *project)
{
    const Rs__IdentityProject *above = parent(identity, project);

    if (project->enabled)
        return above == NULL || above->enabled;
    for (const struct mirror_record *o = identity->model.first[MODEL_PROJECT]; o; o = o->after) {
        const Rs__IdentityProject *other = MIRROR_MESSAGE(o, Rs__IdentityProject);
        if (other->enabled && strcmp(other->parent_id, project->id) == 0)
            return false;
    }
    return true;
}

bool project_wants_tree(const struct http_request *rq)
{
    return api_flag(rq, "parents_as_list") || api_flag(rq, "subtree_as_list") || api_flag(rq, "parents_as_ids") ||
           api_flag(rq, "subtree_as_ids");
}

/* Projects beneath 'top', each with those beneath it: {"ID": {"ID": null}}; null: none. Every project is looked at three times,
 * however many there are beneath. */
static json_t *subtree_ids(struct identity *identity, const char *top)
{
    const struct mirror_record *first = identity->model.first[MODEL_PROJECT];
    json_t                     *nodes = json_object(), *root = json_object();

    for (const struct mirror_record *o = first; o; o = o->after) {
        const Rs__IdentityProject *project = MIRROR_MESSAGE(o, Rs__IdentityProject);
        if (project_below(identity, project, top))
            json_object_set_new(nodes, project->id, json_object());
    }
    for (int leaves = 0; leaves < 2; leaves++) {   /* Those with nothing beneath them are known at the end. */
        for (const struct mirror_record *o = first; o; o = o->after) {
            const Rs__IdentityProject *project = MIRROR_MESSAGE(o, Rs__IdentityProject);
            json_t *node = json_object_get(nodes, project->id);
            json_t *above = strcmp(project->parent_id, top) == 0 ? root : json_object_get(nodes, project->parent_id);
            if (node && above && !leaves)
                json_object_set(above, project->id, node);
            else if (node && above && json_object_size(node) == 0)
                json_object_set_new(above, project->id, json_null());
        }
    }
    json_decref(nodes);
    if (json_object_size(root))
        return root;
    json_decref(root);
    return json_null();
}

/* As lists have only those on which the caller has a role; admins see all. */
static void add_project(struct identity *identity, const struct identity_context *who, const Rs__IdentityProject *project,
                        json_t *array)
{
    if (!api_list_full(array) &&
        (api_is_admin(identity, who) || roles_any(identity, GRANT_PROJECT, project->id, who->user_id)))
        json_array_append_new(array, json_pack("{s:o}", "project", project_json(identity, project)));
}

static json_t *parents_ids(struct identity *identity, const Rs__IdentityProject *project)
{
    const Rs__IdentityProject *above[PROJECT_DEPTH_MAX];
    int                        count = 0;

    while (count < PROJECT_DEPTH_MAX && (project = parent(identity, project)) != NULL)
        above[count++] = project;
    json_t *ids = count ? json_pack("{s:n}", above[count - 1]->domain_id) : json_null();
    while (count > 0)
        ids = json_pack("{s:o}", above[--count]->id, ids);
    return ids;
}

void project_tree_get(struct identity *identity, struct http_request *rq, const struct http_params *params)
{
    struct identity_context who;
    const char             *id = api_param(rq, params, 0);

    if (!api_authenticated(identity, rq, &who))
        return;
    const Rs__IdentityProject *project = model_project(&identity->model, id);
    bool                       own = project && roles_any(identity, GRANT_PROJECT, id, who.user_id);
    if (!api_permitted(identity, rq, &who, own ? who.user_id : NULL))
        return;
    if (project == NULL) {
        resource_missing(identity, rq, "project", id);
        return;
    }
    json_t *object = project_json(identity, project);
    if (api_flag(rq, "parents_as_ids"))
        json_object_set_new(object, "parents", parents_ids(identity, project));
    if (api_flag(rq, "subtree_as_ids"))
        json_object_set_new(object, "subtree", subtree_ids(identity, id));
    if (api_flag(rq, "parents_as_list")) {
        json_t                    *array = json_array();
        const Rs__IdentityProject *above = project;
        for (int depth = 0; depth < PROJECT_DEPTH_MAX && (above = parent(identity, above)) != NULL; depth++)
            add_project(identity, &who, above, array);
        json_object_set_new(object, "parents", array);
    }
    if (api_flag(rq, "subtree_as_list")) {
        json_t *array = json_array();
        for (const struct mirror_record *o = identity->model.first[MODEL_PROJECT]; o; o = o->after) {
            if (project_below(identity, MIRROR_MESSAGE(o, Rs__IdentityProject), id))
                add_project(identity, &who, MIRROR_MESSAGE(o, Rs__IdentityProject), array);
        }
        json_object_set_new(object, "subtree", array);
    }
    api_reply_one(identity, rq, 200, "project", object);
}

/* --- Tags. --- */

static bool has_tag(const Rs__IdentityProject *project, struct slice tag)
{
    for (size_t i = 0; i < project->n_tags; i++) {
        if (slice_equal(slice_str(project->tags[i]), tag))
            return true;
    }
    return false;
}

/* How many of the tags "a,b,c" it has; '*ret_asked': how many there are. */
static uint32_t count_tags(const Rs__IdentityProject *project, struct slice list, uint32_t *ret_asked)
{
    uint32_t found = 0;

    *ret_asked = 0;
    while (list.size) {
        found += has_tag(project, slice_cut(&list, ','));
        *ret_asked += 1;
    }
    return found;
}

bool project_tags_match(const struct http_request *rq, const Rs__IdentityProject *project)
{
    struct slice all = http_query(rq, "tags"), any = http_query(rq, "tags-any");
    struct slice not_all = http_query(rq, "not-tags"), not_any = http_query(rq, "not-tags-any");
    uint32_t     asked;

    return (all.size == 0 || count_tags(project, all, &asked) == asked) && (any.size == 0 || count_tags(project, any, &asked)) &&
           (not_all.size == 0 || count_tags(project, not_all, &asked) < asked) &&
           (not_any.size == 0 || count_tags(project, not_any, &asked) == 0);
}

static bool valid_tag(struct slice tag)
{
    return api_valid_name(tag) && tag.size <= TAG_MAX && !memchr(tag.data, '/', tag.size) && !memchr(tag.data, ',', tag.size);
}

/* A list of the body, each tag once. -E_SYNTAX: one is none, or there are too many. */
static int parse_tags(struct arena *arena, const json_t *list, Rs__IdentityProject *ret)
{
    char        **tags = arena_array(arena, char *, TAGS_MAX);
    const json_t *tag;
    size_t        i;

    if (!json_is_array(list))
        return -E_SYNTAX;
    if (tags == NULL)
        return -ENOMEM;
    ret->tags = tags;
    ret->n_tags = 0;
    json_array_foreach (list, i, tag) {
        struct slice text = json_is_string(tag) ? slice_of(json_string_value(tag), json_string_length(tag)) : SLICE_NONE;
        if (!valid_tag(text))
            return -E_SYNTAX;
        if (has_tag(ret, text))
            continue;
        if (ret->n_tags == TAGS_MAX)
            return -E_SYNTAX;
        tags[ret->n_tags] = arena_str(arena, text);
        if (tags[ret->n_tags] == NULL)
            return -ENOMEM;
        ret->n_tags++;
    }
    return 0;
}

WAITS static void reply_tags(struct identity *identity, struct http_request *rq, int rc, const char *id)
{
    if (rc == -E_SYNTAX)
        reply_error(identity, rq, 400, "Tags are up to %d texts of 1 to %d bytes without '/' and ','.", TAGS_MAX, TAG_MAX);
    else if (rc == -ENOENT)
        resource_missing(identity, rq, "project", id);
    else
        reply_code(identity, rq, rc, "project");
}

bool project_tags_read(struct change *c)
{
    const json_t *list = json_object_get(c->body, "tags");
    int           rc = list ? parse_tags(&c->rq->arena, list, RECORD(c, Rs__IdentityProject)) : 0;

    if (rc)
        reply_tags(c->identity, c->rq, rc, c->id);
    return rc == 0;
}

/* The project of the path; whoever has a role there counts as its owner. NULL: answered. */
WAITS static const Rs__IdentityProject *of_path(struct identity *identity, struct http_request *rq,
                                                const struct http_params *params)
{
    struct identity_context who;
    const char             *id = api_param(rq, params, 0);

    if (!api_authenticated(identity, rq, &who))
        return NULL;
    const Rs__IdentityProject *project = model_project(&identity->model, id);
    bool                       own = project && roles_any(identity, GRANT_PROJECT, id, who.user_id);
    if (!api_permitted(identity, rq, &who, own ? who.user_id : NULL))
        return NULL;
    if (project == NULL)
        resource_missing(identity, rq, "project", id);
    return project;
}

WAITS static void answer_tags(struct identity *identity, struct http_request *rq, const char *id)
{
    const Rs__IdentityProject *project = model_project(&identity->model, id);

    if (project)
        api_reply_list(identity, rq, "tags", json_texts(project->tags, project->n_tags), 0);
    else
        resource_missing(identity, rq, "project", id);
}

HANDLER(project_tags)
{
    const Rs__IdentityProject *project = of_path(ctx, rq, params);

    if (project)
        answer_tags(ctx, rq, project->id);
}

HANDLER(project_tag_get)
{
    const Rs__IdentityProject *project = of_path(ctx, rq, params);

    if (project == NULL)
        return;
    if (params->count > 1 && has_tag(project, params->value[1]))
        reply_none(rq);
    else
        reply_error(ctx, rq, 404, "Could not find project tag.");
}

struct tags {
    struct arena *arena;
    const json_t *list;       /* Instead of what is there; */
    struct slice  add, drop;  /* or one. */
};

static int edit_tags(void *arg, struct txn *txn, ProtobufCMessage *record)
{
    const struct tags   *tags = arg;
    Rs__IdentityProject *project = (Rs__IdentityProject *)record;
    size_t               count = 0;

    (void)txn;
    if (tags->list)
        return parse_tags(tags->arena, tags->list, project);
    char **list = arena_array(tags->arena, char *, project->n_tags + 1);
    if (list == NULL)
        return -ENOMEM;
    if (tags->drop.size && !has_tag(project, tags->drop))
        return -ESRCH;
    for (size_t i = 0; i < project->n_tags; i++) {
        if (!slice_equal(slice_str(project->tags[i]), tags->drop))
            list[count++] = project->tags[i];
    }
    if (tags->add.size && !has_tag(project, tags->add)) {
        if (count == TAGS_MAX || !valid_tag(tags->add))
            return -E_SYNTAX;
        list[count++] = arena_str(tags->arena, tags->add);
        if (list[count - 1] == NULL)
            return -ENOMEM;
    }
    project->tags = list;
    project->n_tags = count;
    return 0;
}

/* Changes the tags of the path's project. False: answered. */
WAITS static bool change_tags(struct identity *identity, struct http_request *rq, const struct http_params *params,
                              struct tags *tags)
{
    const char *id = api_param(rq, params, 0);

    tags->arena = &rq->arena;
    int rc = api_edit(identity, &rq->arena, MODEL_PROJECT, id, edit_tags, tags);
    if (rc == -ESRCH)
        reply_error(identity, rq, 404, "Could not find project tag.");
    else if (rc)
        reply_tags(identity, rq, rc, id);
    return rc == 0;
}

HANDLER(project_tags_put)
{
    json_t *root;

    if (of_path(ctx, rq, params) == NULL)
        return;
    const json_t *body = api_body(ctx, rq, NULL, &root);
    if (body == NULL)
        return;
    const json_t *list = json_object_get(body, "tags");
    struct tags   tags = { .list = list };
    if (list == NULL)
        reply_error(ctx, rq, 400, "'tags' is a required property");
    else if (change_tags(ctx, rq, params, &tags))
        answer_tags(ctx, rq, api_param(rq, params, 0));
    json_decref(root);
}

HANDLER(project_tags_delete)
{
    json_t     *none = json_array();
    struct tags tags = { .list = none };

    if (of_path(ctx, rq, params) && change_tags(ctx, rq, params, &tags))
        reply_none(rq);
    json_decref(none);
}

HANDLER(project_tag_put)
{
    struct tags tags = { .add = params->count > 1 ? params->value[1] : SLICE_NONE };

    if (of_path(ctx, rq, params) == NULL || !change_tags(ctx, rq, params, &tags))
        return;
    http_reply_begin(rq, 201);
    reply_vary(rq);
    http_reply_empty(rq);
}

HANDLER(project_tag_delete)
{
    struct tags tags = { .drop = params->count > 1 ? params->value[1] : SLICE_NONE };

    if (of_path(ctx, rq, params) && change_tags(ctx, rq, params, &tags))
        reply_none(rq);
}
