/* The share service: versions, quotas, limits and zones, and its start and end. */
#include <stddef.h>
#include <stdlib.h>

#include "compute/server/private.h"
#include "compute/share/private.h"
#include "proxy/block/api/private.h"
#include "proxy/block/api/servers.h"

_Static_assert(offsetof(struct manila, rest) == 0, "manila_of() relies on it");

/* --- For handlers. --- */

int share_delegate(struct rest_call *call, rest_handler handler, json_t *body)
{
    const json_t *own = call->body;

    if (body == NULL)
        return rest_no_memory(call);
    call->body = body;
    int rc = handler(call);
    call->body = own;
    json_decref(body);
    json_decref(call->answer);
    call->answer = NULL;
    return rc;
}

void *share_pending(struct rest_call *call, int kind)
{
    const ProtobufCMessage *record = rest_pending(call, kind, &(uint32_t){0});
    void *copy = record ? record_copy(call->arena, record) : NULL;

    if (copy == NULL)
        rest_no_memory(call);
    return copy;
}

static bool is_set(const json_t *value)
{
    if (json_is_string(value))
        return json_string_length(value) > 0 &&
               !rest_is_word("false False", slice_str(json_string_value(value)));
    if (json_is_object(value))
        return json_object_size(value) > 0;
    return value && !json_is_null(value) && !json_is_false(value);
}

int share_refuse(struct rest_call *call, const char *members)
{
    json_t *body = (json_t *)call->body;

    for (void *at = json_object_iter(body); at; at = json_object_iter_next(body, at))
        if (rest_is_word(members, slice_str(json_object_iter_key(at))) && is_set(json_object_iter_value(at)))
            return rest_fail(call, 400, "%s is not supported.", json_object_iter_key(at));
    return 0;
}

/* A proxy of release 0.5 would take a share for a volume, and a share type for a volume type. */
int share_check_upgraded(struct rest_call *call)
{
    const struct cinder_options *options = &cinder_of(call)->options;

    if (options->all_upgraded && !options->all_upgraded(options->ctx))
        return rest_fail(call, 503, "Shares and their types can be made once every node runs release 0.6.");
    return 0;
}

int share_refuse_filters(struct rest_call *call, const char *names)
{
    for (const struct http_query *q = call->rq->query; q < call->rq->query + call->rq->query_count; q++)
        if (q->value.size && rest_is_word(names, q->name))
            return rest_fail(call, 400, "The filter %.*s is not supported.", (int)q->name.size,
                             (const char *)q->name.data);
    return 0;
}

/* --- Quotas. --- */

static const struct rest_quota quotas[] = {{"shares", 50},
                                           {"snapshots", 50},
                                           {"gigabytes", 1000},
                                           {"snapshot_gigabytes", 1000},
                                           {"share_networks", 10}};

static void count_share(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__CinderVolume *v = (const Rs__CinderVolume *)record;

    if (v->share == NULL)
        return;
    mirror_add(adder, 1, "shares %s", v->project_id);
    mirror_add(adder, v->new_size > v->size ? v->new_size : v->size, "gigabytes %s", v->project_id);
}

static void count_snapshot(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__CinderSnapshot *s = (const Rs__CinderSnapshot *)record;

    if (!s->of_share)
        return;
    mirror_add(adder, 1, "snapshots %s", s->project_id);
    mirror_add(adder, s->size, "snapshot_gigabytes %s", s->project_id);
}

static int64_t used(struct rest_call *call, const char *project, const char *quota)
{
    static const struct mirror_counter shares = {VOLUME, count_share}, snapshots = {SNAPSHOT, count_snapshot};

    if (share_text_is(quota, "share_networks"))
        return mirror_count(call->mirror, SHARE_NETWORK, project);
    return mirror_sum(call->mirror, &shares, "%s %s", quota, project) +
           mirror_sum(call->mirror, &snapshots, "%s %s", quota, project);
}

static int check_quota_scope(struct rest_call *call)
{
    if (http_query(call->rq, "user_id").size || http_query(call->rq, "share_type").size)
        return rest_fail(call, 400, "Quotas by user_id or share_type are not supported.");
    if (call->admin || share_text_is(call->param[0], call->project))
        return 0;
    return rest_fail(call, 403, "Policy doesn't allow %s to be performed.", call->route->name);
}

static int get_quota(struct rest_call *call)
{
    if (check_quota_scope(call))
        return call->status;
    return rest_quota_sheet(call, "quota_set", call->param[0], call->param[0], cinder_wants_detail(call));
}

static int put_quota(struct rest_call *call)
{
    return check_quota_scope(call) ? call->status : rest_quota_put(call);
}

static int delete_quota(struct rest_call *call)
{
    return check_quota_scope(call) ? call->status : rest_quota_delete(call);
}

static int get_limits(struct rest_call *call)
{
    static const char *const names[] = {"Shares", "ShareSnapshots", "ShareGigabytes", "SnapshotGigabytes",
                                        "ShareNetworks"};
    json_t *absolute = json_object();

    _Static_assert(REST_COUNT(names) == REST_COUNT(quotas), "each quota has a name");
    for (uint32_t i = 0; i < REST_COUNT(quotas); i++) {
        json_object_set_new(absolute, rest_str(call, arena_printf(call->arena, "maxTotal%s", names[i])),
                            json_integer(rest_limit(call, call->project, quotas[i].name)));
        json_object_set_new(absolute, rest_str(call, arena_printf(call->arena, "total%sUsed", names[i])),
                            json_integer(used(call, call->project, quotas[i].name)));
    }
    return rest_answer_one(call, "limits", json_pack("{s:[], s:o}", "rate", "absolute", absolute));
}

/* --- What there is. --- */

static int list_zones(struct rest_call *call)
{
    const struct cinder *cinder = cinder_of(call);
    json_t *names = json_pack("{s:n}", CINDER_ZONE), *zones = json_array();

    if (cinder->servers)
        cinder->servers->add_zones(cinder->servers_ctx, names);
    for (void *at = json_object_iter(names); at; at = json_object_iter_next(names, at))
        json_array_append_new(zones, json_pack("{s:s, s:s, s:n, s:n}", "id", json_object_iter_key(at), "name",
                                               json_object_iter_key(at), "created_at", "updated_at"));
    json_decref(names);
    return rest_answer_one(call, "availability_zones", zones);
}

/* Clients show a failed share's reason from here. */
static int list_messages(struct rest_call *call)
{
    struct slice wanted = http_query(call->rq, "resource_id");

    if (share_refuse_filters(call, "created_since created_before message_level resource_type request_id "
                                   "action_id detail_id limit offset"))
        return call->status;
    json_t *messages = json_array();
    for (const struct mirror_record *r = NULL; (r = mirror_owned(call->mirror, VOLUME, call->project, r));) {
        const Rs__CinderVolume *v = VOLUME_OF(r);

        if (!v->share || !v->share->fault[0] || (wanted.size && !slice_equal(wanted, slice_str(v->id))))
            continue;
        json_array_append_new(
            messages,
            json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:o, s:n}", "id", v->id, "project_id",
                      v->project_id, "resource_type", "SHARE", "resource_id", v->id, "action_id", "001",
                      "detail_id", "001", "message_level", "ERROR", "user_message", v->share->fault,
                      "request_id", v->request_id, "created_at", rest_time(v->updated_at), "expires_at"));
    }
    return rest_answer_one(call, "messages", messages);
}

/* Clients look for these before they show or delete something else. */
static int list_none(struct rest_call *call)
{
    const char *name = call->route->name;

    return rest_answer_one(call,
                           rest_str(call, arena_printf(call->arena, "%.*ss", (int)strcspn(name, ":"), name)),
                           json_array());
}

static int not_offered(struct rest_call *call)
{
    return rest_fail(call, 400, "%s is not supported.", call->route->path + 1);
}

static int discover(struct rest_call *call, bool top)
{
    call->code = top ? 300 : 200;
    return rest_answer_one(call, "versions", json_pack("[o]", rest_version(call, "2015-08-27T11:33:21Z")));
}

static const struct rest_object any_object = {.open = true};
#define NOT_OFFERED(name, path)                                                                              \
    {                                                                                                        \
        name ":create", "POST", path, POLICY_MEMBER, not_offered, .status = 200                              \
    }
#define NONE(name, path)                                                                                     \
    {name ":index", "GET", path, POLICY_READER, list_none, .status = 200},                                   \
    {                                                                                                        \
        name ":index", "GET", path "/detail", POLICY_READER, list_none, .status = 200                        \
    }
static const struct rest_route routes[] = {
    {"quota_set:show", "GET", "/quota-sets/{project}", POLICY_READER, get_quota, .status = 200},
    {"quota_set:show", "GET", "/quota-sets/{project}/detail", POLICY_READER, get_quota, .status = 200},
    {"quota_set:show", "GET", "/quota-sets/{project}/defaults", POLICY_READER, rest_quota_defaults,
     .status = 200},
    {"quota_set:update", "PUT", "/quota-sets/{project}", POLICY_ADMIN, put_quota, 200, "quota_set",
     &any_object, 0, 0},
    {"quota_set:delete", "DELETE", "/quota-sets/{project}", POLICY_ADMIN, delete_quota, .status = 202},
    {"quota_class_set:show", "GET", "/quota-class-sets/{class}", POLICY_READER, rest_quota_class_get,
     .status = 200},
    {"quota_class_set:update", "PUT", "/quota-class-sets/{class}", POLICY_ADMIN, rest_quota_class_put, 200,
     "quota_class_set", &any_object, 0, 0},
    {"share:get_limits", "GET", "/limits", POLICY_READER, get_limits, .status = 200},
    {"availability_zone:index", "GET", "/availability-zones", POLICY_READER, list_zones, .status = 200},
    {"share:get_all", "GET", "/messages", POLICY_READER, list_messages, .status = 200},
    NONE("security_service", "/security-services"),
    NONE("share_replica", "/share-replicas"),
    NOT_OFFERED("security_service", "/security-services"),
    NOT_OFFERED("share_group", "/share-groups"),
    NOT_OFFERED("share_group_type", "/share-group-types"),
    NOT_OFFERED("share_replica", "/share-replicas"),
    NOT_OFFERED("share_manage", "/shares/manage"),
    NOT_OFFERED("share_manage", "/snapshots/manage"),
};
static const struct rest_routes *const more_routes[] = {&share_routes,          &share_access_routes,
                                                        &share_snapshot_routes, &share_type_routes,
                                                        &share_network_routes,  NULL};

static bool is_not_of_share(const struct mirror_record *record)
{
    return !cinder_is_of_share(record);
}

const struct rest_api manila_api = {
    .name = "manila",
    .type = "shared-file-system",
    .other_types = "share sharev2",
    .root = "/share",
    .quota_keys = ".share-",
    .path = "/v2",
    .old_header = "X-OpenStack-Manila-API-Version",
    .major = 2,
    .newest = 72, /* Debian 12's client asks for this one without looking. */
    .project_in_path = true,
    .like_filters = 36,
    .counted_lists = 42,
    .routes = routes,
    .route_count = REST_COUNT(routes),
    .more_routes = more_routes,
    .quotas = quotas,
    .quota_count = REST_COUNT(quotas),
    .used = used,
    .discover = discover,
    .hides = is_not_of_share,
};

/* --- Start and end. --- */

WAITS static void ensure_type(void *ctx)
{
    struct manila *manila = ctx;

    wait_group_add(&manila->callers, 1);
    (void)share_type_ensure_default(manila); /* Without that type, the restore says what is missing. */
    wait_group_done(&manila->callers);
}

int manila_start(struct nova *nova, struct manila **ret_manila, struct error *err)
{
    struct manila *manila = calloc(1, sizeof *manila);

    if (manila == NULL)
        return error_set(err, -ENOMEM, "no memory");
    manila->nova = nova;
    manila->cinder = nova->options.cinder;
    manila->neutron = nova->options.neutron;
    manila->hooks = (struct cinder_shares){
        .rest = &manila->rest, .freeze = share_freeze, .ensure_type = ensure_type, .ctx = manila};
    rest_borrow(&manila->rest, &manila_api, cinder_rest(manila->cinder));
    cinder_set_shares(manila->cinder, &manila->hooks);
    *ret_manila = manila;
    int rc = share_servers_start(manila);
    if (rc == 0)
        rc = share_placer_start(manila);
    return rc ? error_set(err, rc, "the agents of shares cannot start: %s", error_text(rc)) : 0;
}

struct manila *manila_stop(struct manila *manila)
{
    if (manila == NULL)
        return NULL;
    if (manila->placer) {
        mirror_unlisten(neutron_mirror(manila->neutron), &manila->networks);
        mirror_unlisten(&nova_rest(manila->nova)->mirror, &manila->hosts);
    }
    agent_stop(manila->placer);
    agent_stop(manila->servers);
    cinder_set_shares(manila->cinder, NULL);
    wait_group_wait_shielded(&manila->callers);
    free(manila);
    return NULL;
}

void manila_handle(struct manila *manila, struct http_request *rq)
{
    (void)share_type_ensure_default(manila); /* Without that type, the request says what is missing. */
    rest_handle(&manila->rest, rq);
}

struct rest *manila_rest(struct manila *manila)
{
    return &manila->rest;
}
