/* /share-networks: names for the network and subnet on which shares get their addresses. */
#include "compute/share/private.h"
#include "proxy/block/api/private.h"

#define NETWORK_RECORD_OF(record) MIRROR_MESSAGE(record, Rs__ShareNetwork)

enum { VERSION_SUBNETS = 51, VERSION_STATUS = 63, VERSION_ALLOCATIONS = 70 };

static const struct rest_field fields[] = {
    {.name = "id", REST_TEXT, REST_BRIEF | REST_SORT},
    {.name = "name", REST_TEXT, REST_NULL | REST_BRIEF | REST_FILTER | REST_SORT},
    {.name = "description", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "project_id", REST_TEXT, REST_FILTER},
    {.name = "neutron_net_id", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "neutron_subnet_id", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "created_at", REST_TIME, REST_SORT},
    {.name = "updated_at", REST_TIME, REST_SORT},
    {.name = "network_type", REST_TEXT},
    {.name = "segmentation_id", REST_NUMBER},
    {.name = "cidr", REST_TEXT},
    {.name = "ip_version", REST_NUMBER},
    {.name = "gateway", REST_TEXT, 0, .since = 18},
    {.name = "mtu", REST_NUMBER, 0, .since = 20},
};

/* A share network has one subnet, for all availability zones, which has the share network's ID. */
static json_t *subnet_json(struct rest_call *call, const Rs__ShareNetwork *network)
{
    json_t *object = rest_show(call, fields, REST_COUNT(fields), &network->base, false);

    json_object_update_new(object,
                           json_pack("{s:n, s:s, s:O}", "availability_zone", "share_network_id", network->id,
                                     "share_network_name", json_object_get(object, "name")));
    json_object_del(object, "name");
    json_object_del(object, "description");
    json_object_del(object, "project_id");
    return object;
}

static json_t *network_json(struct rest_call *call, const Rs__ShareNetwork *network, bool brief)
{
    json_t *object = rest_show(call, fields, REST_COUNT(fields), &network->base, brief);

    if (!brief && call->version >= VERSION_SUBNETS)
        json_object_set_new(object, "share_network_subnets", json_pack("[o]", subnet_json(call, network)));
    if (!brief && call->version >= VERSION_STATUS)
        json_object_update_new(
            object, json_pack("{s:s, s:b}", "status", "active", "security_service_update_support", false));
    if (!brief && call->version >= VERSION_ALLOCATIONS)
        json_object_set_new(object, "network_allocation_update_support", json_false());
    return object;
}

static int answer_network(struct rest_call *call, const Rs__ShareNetwork *network)
{
    return rest_answer_one(call, "share_network", network_json(call, network, false));
}

static json_t *show_listed(struct rest_call *call, const ProtobufCMessage *record)
{
    return network_json(call, (const Rs__ShareNetwork *)record, !cinder_wants_detail(call));
}

static int list(struct rest_call *call)
{
    const struct rest_list networks = {.kind = SHARE_NETWORK,
                                       .collection = "share_networks",
                                       .path = call->route->path + 1,
                                       .fields = fields,
                                       .field_count = REST_COUNT(fields),
                                       .show = show_listed};

    if (share_refuse_filters(
            call,
            "created_since created_before security_service_id network_type segmentation_id cidr ip_version"))
        return call->status;
    return rest_list(call, &networks);
}

static int show(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SHARE_NETWORK, call->param[0], "Share network");

    return record ? answer_network(call, NETWORK_RECORD_OF(record)) : call->status;
}

static int show_subnets(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SHARE_NETWORK, call->param[0], "Share network");

    if (record == NULL)
        return call->status;
    return rest_answer_one(call, "share_network_subnets",
                           json_pack("[o]", subnet_json(call, NETWORK_RECORD_OF(record))));
}

static int show_subnet(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SHARE_NETWORK, call->param[0], "Share network");

    if (record == NULL)
        return call->status;
    if (!share_text_is(call->param[0], call->param[1]))
        return rest_fail(call, 404, "Share network subnet %.64s could not be found.", call->param[1]);
    return rest_answer_one(call, "share_network_subnet", subnet_json(call, NETWORK_RECORD_OF(record)));
}

static int refuse_subnets(struct rest_call *call)
{
    if (rest_find(call, SHARE_NETWORK, call->param[0], "Share network") == NULL)
        return call->status;
    return rest_fail(
        call, 400,
        "Adding and deleting subnets is not supported. A share network has one, for all availability zones.");
}

static int refuse_action(struct rest_call *call)
{
    if (rest_find(call, SHARE_NETWORK, call->param[0], "Share network") == NULL)
        return call->status;
    return rest_fail(call, 400,
                     "Security services and the other actions of share networks are not supported.");
}

static int fill(struct rest_call *call, Rs__ShareNetwork *network)
{
    if (share_refuse(call, "availability_zone nova_net_id"))
        return call->status;
    rest_fill(call, call->route->body, &network->base);
    if (network->neutron_subnet_id[0] && !network->neutron_net_id[0])
        return rest_fail(call, 400, "Give neutron_net_id with neutron_subnet_id.");
    return network->neutron_net_id[0]
               ? share_network_check(call, network->neutron_net_id, network->neutron_subnet_id)
               : 0;
}

static int create(struct rest_call *call)
{
    Rs__ShareNetwork network = RS__SHARE_NETWORK__INIT;

    if (fill(call, &network) || rest_claim(call, call->project, &(struct rest_need){"share_networks", 1}, 1))
        return call->status;
    network.id = rest_new_id(call);
    network.project_id = rest_str(call, call->project);
    network.created_at = rest_now_us(call);
    txn_set(call->txn, SHARE_NETWORK, network.id, &network.base);
    return answer_network(call, &network);
}

static void count_user(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__ShareSettings *share = ((const Rs__CinderVolume *)record)->share;

    if (share)
        mirror_add(adder, 1, "%s", share->share_network_id);
}

static bool is_in_use(struct rest_call *call, const char *id)
{
    static const struct mirror_counter users = {VOLUME, count_user};

    rest_gate(call, id);
    return mirror_sum(call->mirror, &users, "%s", id) > 0;
}

static int update(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SHARE_NETWORK, call->param[0], "Share network");
    Rs__ShareNetwork *network = record ? rest_copy(call, record) : NULL;

    if (network == NULL || fill(call, network))
        return call->status;
    const Rs__ShareNetwork *old = NETWORK_RECORD_OF(record);
    if ((!share_text_is(old->neutron_net_id, network->neutron_net_id) ||
         !share_text_is(old->neutron_subnet_id, network->neutron_subnet_id)) &&
        is_in_use(call, network->id))
        return rest_fail(call, 403,
                         "Share network %s has shares, so only its name and description can change.",
                         network->id);
    rest_put(call, record, &network->base);
    return answer_network(call, network);
}

static int delete (struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SHARE_NETWORK, call->param[0], "Share network");

    if (record == NULL)
        return call->status;
    if (is_in_use(call, call->param[0]))
        return rest_fail(call, 409, "Share network %s still has shares.", call->param[0]);
    txn_replace(call->txn, record, NULL);
    return 0;
}

static const struct rest_field body_fields[] = {
    SHARE_TEXT("name"),           SHARE_TEXT("description"),
    SHARE_TEXT("neutron_net_id"), SHARE_TEXT("neutron_subnet_id"),
    SHARE_OTHER("nova_net_id"),   SHARE_OTHER("availability_zone")};
static const struct rest_object body = {REST_TABLE(body_fields)};

static const struct rest_route routes[] = {
    {"share_network:index", "GET", "/share-networks", POLICY_READER, list, .status = 200},
    {"share_network:detail", "GET", "/share-networks/detail", POLICY_READER, list, .status = 200},
    {"share_network:create", "POST", "/share-networks", POLICY_MEMBER, create, 200, "share_network", &body, 0,
     0},
    {"share_network:show", "GET", "/share-networks/{id}", POLICY_READER, show, .status = 200},
    {"share_network:update", "PUT", "/share-networks/{id}", POLICY_MEMBER, update, 200, "share_network",
     &body, 0, 0},
    {"share_network:delete", "DELETE", "/share-networks/{id}", POLICY_MEMBER, delete, .status = 202},
    {"share_network:update", "POST", "/share-networks/{id}/action", POLICY_MEMBER, refuse_action,
     .status = 202},
    {"share_network_subnet:index", "GET", "/share-networks/{id}/subnets", POLICY_READER, show_subnets,
     .since = VERSION_SUBNETS},
    {"share_network_subnet:show", "GET", "/share-networks/{id}/subnets/{subnet}", POLICY_READER, show_subnet,
     .since = VERSION_SUBNETS},
    {"share_network_subnet:create", "POST", "/share-networks/{id}/subnets", POLICY_MEMBER, refuse_subnets,
     .since = VERSION_SUBNETS},
    {"share_network_subnet:delete", "DELETE", "/share-networks/{id}/subnets/{subnet}", POLICY_MEMBER,
     refuse_subnets, .since = VERSION_SUBNETS},
};
const struct rest_routes share_network_routes = {routes, REST_COUNT(routes)};
