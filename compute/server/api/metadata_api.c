/* compute/server/api/metadata_api.c - metadata and tags of servers. */
#include "base/text.h"
#include "compute/server/api/create.h"

#define PAIRS(s) ((struct rest_pairs) { (s)->metadata, (s)->n_metadata })

/* --- Metadata. --- */

static int answer(struct rest_call *call, const Rs__NovaServer *s)
{
    return rest_answer_one(call, "metadata", rest_pairs_json(s->metadata, s->n_metadata));
}

static int list(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    return record ? answer(call, SERVER_OF(record)) : call->status;
}

static int show(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    const char *value = record ? rest_pair(SERVER_OF(record)->metadata, SERVER_OF(record)->n_metadata, call->param[1]) : NULL;

    if (record && value == NULL)
        return rest_fail(call, 404, "Metadata item was not found");
    return record ? rest_answer_one(call, "meta", json_pack("{s:s}", call->param[1], value)) : call->status;
}

static int change(struct rest_call *call, const json_t *metadata, bool keep, struct server_edit *edit)
{
    if (server_begin(call, ACT_METADATA, edit) ||
        server_metadata(call, metadata, keep ? PAIRS(edit->server) : (struct rest_pairs) { 0 }, edit->server))
        return call->status;
    return server_put(call, edit);
}

static int add(struct rest_call *call)
{
    struct server_edit edit;
    return change(call, call->body, true, &edit) ? call->status : answer(call, edit.server);
}

static int replace(struct rest_call *call)
{
    struct server_edit edit;
    return change(call, call->body, false, &edit) ? call->status : answer(call, edit.server);
}

static int put_one(struct rest_call *call)
{
    struct server_edit edit;

    if (json_object_size(call->body) != 1)
        return rest_fail(call, 400, "Request body contains too many items");
    if (json_object_get(call->body, call->param[1]) == NULL)
        return rest_fail(call, 400, "Request body and URI mismatch");
    return change(call, call->body, true, &edit) ? call->status : rest_answer_one(call, "meta", json_deep_copy(call->body));
}

static int delete_one(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    struct server_edit          edit;
    struct rest_pairs           pairs;

    if (record == NULL)
        return call->status;
    if (rest_pair(SERVER_OF(record)->metadata, SERVER_OF(record)->n_metadata, call->param[1]) == NULL)
        return rest_fail(call, 404, "Metadata item was not found");
    if (server_begin(call, ACT_METADATA, &edit) || rest_pairs_drop(call, PAIRS(edit.server), call->param[1], &pairs))
        return call->status;
    edit.server->metadata = pairs.pair;
    edit.server->n_metadata = pairs.count;
    return server_put(call, &edit);
}

/* --- Tags. --- */

static int tag_list(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    return record ? rest_answer_one(call, "tags", json_texts(SERVER_OF(record)->tags, SERVER_OF(record)->n_tags)) : call->status;
}

static int no_tag(struct rest_call *call)
{
    return rest_fail(call, 404, "Server %s has no tag '%.100s'", call->param[0], call->param[1]);
}

static int tag_check(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);

    if (record == NULL)
        return call->status;
    return texts_find(SERVER_OF(record)->tags, SERVER_OF(record)->n_tags, call->param[1]) < SERVER_OF(record)->n_tags ? 0 : no_tag(call);
}

static int tag_replace(struct rest_call *call)
{
    struct server_edit edit;

    if (server_begin(call, ACT_TAGS, &edit) || server_tags(call, call->body, edit.server))
        return call->status;
    server_put(call, &edit);
    return rest_answer_one(call, "tags", json_texts(edit.server->tags, edit.server->n_tags));
}

static int tag_add(struct rest_call *call)
{
    struct server_edit edit;

    if (server_begin(call, ACT_TAGS, &edit) || server_tag_check(call, call->param[1]))
        return call->status;
    Rs__NovaServer *s = edit.server;
    if (texts_find(s->tags, s->n_tags, call->param[1]) < s->n_tags) {
        call->code = 204;
        return 0;
    }
    if (s->n_tags >= SERVER_TAGS_MAX)
        return rest_fail(call, 400, "The number of tags exceeded the per-server limit %d", SERVER_TAGS_MAX);
    if (texts_add(call->arena, &s->tags, &s->n_tags, rest_str(call, call->param[1])))
        return -ENOMEM;
    rest_header(call, "Location", rest_url(call, "servers/%s/tags/%s", s->id, call->param[1]));
    return server_put(call, &edit);
}

static int tag_delete(struct rest_call *call)
{
    struct server_edit edit;

    if (server_begin(call, ACT_TAGS, &edit))
        return call->status;
    size_t at = texts_find(edit.server->tags, edit.server->n_tags, call->param[1]);
    if (at == edit.server->n_tags)
        return no_tag(call);
    memmove(edit.server->tags + at, edit.server->tags + at + 1, (--edit.server->n_tags - at) * sizeof(char *));
    return server_put(call, &edit);
}

static int tag_delete_all(struct rest_call *call)
{
    struct server_edit edit;

    if (server_begin(call, ACT_TAGS, &edit))
        return call->status;
    edit.server->n_tags = 0;
    return server_put(call, &edit);
}

/* --- Routes. --- */

static const struct rest_object pairs = { .pairs = true };

#define META "/servers/{id}/metadata"
#define TAGS "/servers/{id}/tags"
static const struct rest_route routes[] = {
    { "os_compute_api:server-metadata:index", "GET", META, POLICY_READER, list, .status = 200 },
    { "os_compute_api:server-metadata:create", "POST", META, POLICY_MEMBER, add, 200, "metadata", &pairs, 0, 0 },
    { "os_compute_api:server-metadata:update_all", "PUT", META, POLICY_MEMBER, replace, 200, "metadata", &pairs, 0, 0 },
    { "os_compute_api:server-metadata:show", "GET", META "/{key}", POLICY_READER, show, .status = 200 },
    { "os_compute_api:server-metadata:update", "PUT", META "/{key}", POLICY_MEMBER, put_one, 200, "meta", &pairs, 0, 0 },
    { "os_compute_api:server-metadata:delete", "DELETE", META "/{key}", POLICY_MEMBER, delete_one, .status = 204 },
    { "os_compute_api:os-server-tags:index", "GET", TAGS, POLICY_READER, tag_list, .since = 26 },
    { "os_compute_api:os-server-tags:update_all", "PUT", TAGS, POLICY_MEMBER, tag_replace, 200, "tags", NULL, 26, 0 },
    { "os_compute_api:os-server-tags:delete_all", "DELETE", TAGS, POLICY_MEMBER, tag_delete_all, .status = 204, .since = 26 },
    { "os_compute_api:os-server-tags:show", "GET", TAGS "/{tag}", POLICY_READER, tag_check, .status = 204, .since = 26 },
    { "os_compute_api:os-server-tags:update", "PUT", TAGS "/{tag}", POLICY_MEMBER, tag_add, .status = 201, .since = 26 },
    { "os_compute_api:os-server-tags:delete", "DELETE", TAGS "/{tag}", POLICY_MEMBER, tag_delete, .status = 204, .since = 26 },
};
const struct rest_routes nova_metadata_routes = { routes, REST_COUNT(routes) };
