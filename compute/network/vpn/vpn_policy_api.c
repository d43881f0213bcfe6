/* /vpn/ikepolicies, /vpn/ipsecpolicies and /vpn/endpoint-groups: the parts that connections are made of. */
#include "base/record.h"
#include "compute/network/crud.h"
#include "compute/network/vpn/vpn.h"

enum { LIFETIME_MIN_S = 60, LIFETIME_S = 3600, LIFETIME_MAX_S = 10 * 365 * 86400 };

void vpn_fill_nested(struct rest_call *call, const char *name, const struct rest_object *object, void *record)
{
    const json_t *body = call->body;

    call->body = json_object_get(body, name);
    rest_fill(call, object, record);
    call->body = body;
}

int vpn_read_list(struct rest_call *call, const char *name, char ***list, size_t *count)
{
    const json_t *value = json_object_get(call->body, name);
    bool single = value && !json_is_array(value) && !json_is_null(value);
    size_t size = single ? 1 : json_array_size(value);

    if (!value)
        return 0;
    if (size > VPN_ENDPOINTS_MAX)
        return rest_fail(call, 400, "Invalid input for %s: it has more than %d entries.", name,
                         VPN_ENDPOINTS_MAX);
    char **texts = arena_array(call->arena, char *, size + 1);
    if (!texts)
        return rest_no_memory(call);
    for (size_t i = 0; i < size; i++) {
        const char *text = json_string_value(single ? value : json_array_get(value, i));
        if (!text || strlen(text) > REST_TEXT_MAX)
            return rest_fail(call, 400, "Invalid input for %s: it is not a list of short strings.", name);
        texts[i] = rest_str(call, text);
    }
    crud_unique(texts, &size);
    *list = texts;
    *count = size;
    return call->status;
}

static bool is_used(const struct rest_call *call, const char *field, const char *id)
{
    return mirror_count_by(call->mirror, VPN_CONNECTION, field, id) > 0;
}

/* --- Policies. --- */

static const struct rest_field lifetime_fields[] = {
    {.name = "units", REST_TEXT, 0, .words = "seconds"},
    {.name = "value", REST_NUMBER, 0, LIFETIME_MIN_S, LIFETIME_MAX_S, .at = "lifetime_s"},
};
static const struct rest_object lifetime = {REST_TABLE(lifetime_fields)};

static int policy_check_unused(struct rest_call *call, const void *record)
{
    const Rs__VpnPolicy *policy = record;
    bool ike = policy->ike_version[0];

    if (!is_used(call, ike ? "ikepolicy_id" : "ipsecpolicy_id", policy->id))
        return 0;
    return rest_fail_as(call, 409, ike ? "IKEPolicyInUse" : "IPsecPolicyInUse",
                        "%sPolicy %s is in use by a site connection and cannot be updated or deleted.",
                        ike ? "IKE" : "IPsec", policy->id);
}

static const char *unsupported_field(const Rs__VpnPolicy *policy)
{
    char proposal[VPN_PROPOSAL_MAX];

    if (strcmp(policy->phase1_negotiation_mode, "aggressive") == 0)
        return "phase1_negotiation_mode";
    if (strcmp(policy->encapsulation_mode, "transport") == 0)
        return "encapsulation_mode";
    if (rest_is_word("ah ah-esp", slice_str(policy->transform_protocol)))
        return "transform_protocol";
    return vpn_proposal(policy, proposal);
}

static int policy_check(struct rest_call *call, void *record, const void *old)
{
    Rs__VpnPolicy *policy = record;
    const char *field = unsupported_field(policy);

    if (old && policy_check_unused(call, policy))
        return call->status;
    if (field && policy->ike_version[0])
        return rest_fail_as(call, 400, "IkeValidationFailure", "IKE%s does not support %s '%s'.",
                            policy->ike_version, field, record_text(&policy->base, field));
    if (field)
        return rest_fail_as(call, 400, "IpsecValidationFailure", "IPsec does not support %s '%s'.", field,
                            record_text(&policy->base, field));
    vpn_fill_nested(call, "lifetime", &lifetime, policy);
    return 0;
}

static void policy_decorate(struct rest_call *call, const void *record, json_t *object)
{
    json_int_t seconds = ((const Rs__VpnPolicy *)record)->lifetime_s;

    (void)call;
    json_object_set_new(object, "lifetime", json_pack("{s:s, s:I}", "units", "seconds", "value", seconds));
}

static void policy_defaults(Rs__VpnPolicy *policy)
{
    policy->auth_algorithm = "sha1";
    policy->encryption_algorithm = "aes-128";
    policy->pfs = "group5";
    policy->lifetime_s = LIFETIME_S;
}

static void ike_defaults(void *record)
{
    Rs__VpnPolicy *policy = record;

    policy_defaults(policy);
    policy->ike_version = "v1";
    policy->phase1_negotiation_mode = "main";
}

static void ipsec_defaults(void *record)
{
    Rs__VpnPolicy *policy = record;

    policy_defaults(policy);
    policy->transform_protocol = "esp";
    policy->encapsulation_mode = "tunnel";
}

// clang-format off
#define ALGORITHMS(flags)                                                                                    \
    {.name = "auth_algorithm", REST_TEXT, flags},                                                            \
    {.name = "encryption_algorithm", REST_TEXT, flags},                                                      \
    {.name = "pfs", REST_TEXT, flags}
#define LIFETIME {.name = "lifetime", REST_OBJECT, REST_NULL, .object = &lifetime}
// clang-format on

static const struct rest_field ike_fields[] = {
    VPN_FIELDS,
    ALGORITHMS(REST_FILTER),
    {.name = "ike_version", REST_TEXT, REST_FILTER},
    {.name = "phase1_negotiation_mode", REST_TEXT, REST_FILTER},
};
static const struct crud ike = {.kind = VPN_IKE_POLICY,
                                .path = "vpn/ikepolicies",
                                .collection = "ikepolicies",
                                .member = "ikepolicy",
                                .noun = "IKEPolicy",
                                .gate = VPN_GATE,
                                REST_TABLE(ike_fields),
                                .defaults = ike_defaults,
                                .check = policy_check,
                                .remove = policy_check_unused,
                                .decorate = policy_decorate};
CRUD_BODIES(ike, 0, ALGORITHMS(0), LIFETIME, {.name = "ike_version", REST_TEXT, 0, .words = "v1 v2"},
            {.name = "phase1_negotiation_mode", REST_TEXT, 0, .words = "main aggressive"});
CRUD_HANDLERS(ike)

static const struct rest_field ipsec_fields[] = {
    VPN_FIELDS,
    ALGORITHMS(REST_FILTER),
    {.name = "transform_protocol", REST_TEXT, REST_FILTER},
    {.name = "encapsulation_mode", REST_TEXT, REST_FILTER},
};
static const struct crud ipsec = {.kind = VPN_IPSEC_POLICY,
                                  .path = "vpn/ipsecpolicies",
                                  .collection = "ipsecpolicies",
                                  .member = "ipsecpolicy",
                                  .noun = "IPsecPolicy",
                                  .gate = VPN_GATE,
                                  REST_TABLE(ipsec_fields),
                                  .defaults = ipsec_defaults,
                                  .check = policy_check,
                                  .remove = policy_check_unused,
                                  .decorate = policy_decorate};
CRUD_BODIES(ipsec, 0, ALGORITHMS(0), LIFETIME,
            {.name = "transform_protocol", REST_TEXT, 0, .words = "esp ah ah-esp"},
            {.name = "encapsulation_mode", REST_TEXT, 0, .words = "tunnel transport"});
CRUD_HANDLERS(ipsec)

/* --- Endpoint groups. --- */

static int check_endpoint(struct rest_call *call, const char *type, const char *endpoint)
{
    bool cidr = strcmp(type, "cidr") == 0;
    struct prefix prefix;

    if (cidr ? !prefix_parse(endpoint, &prefix, NULL) : strlen(endpoint) != UUID_TEXT_MAX - 1)
        return rest_fail_as(call, 400, "InvalidEndpointInEndpointGroup",
                            "Endpoint '%s' is invalid for group type '%s': Invalid %s", endpoint, type,
                            cidr ? "CIDR" : "UUID");
    if (cidr)
        return 0;
    const struct mirror_record *subnet = mirror_get(call->mirror, SUBNET, endpoint);
    /* An endpoint keeps its subnet from being deleted, so seeing an external subnet is not enough. */
    if (!subnet ||
        !(neutron_owns(call, subnet) ||
          neutron_granted(call->mirror, SUBNET_OF(subnet)->network_id, ACCESS_SHARED, call->project)))
        return rest_fail_as(call, 400, "NonExistingSubnetInEndpointGroup",
                            "Subnet %s in endpoint group does not exist", endpoint);
    rest_pass(call, SUBNET_OF(subnet)->network_id);
    return 0;
}

static int group_check(struct rest_call *call, void *record, const void *old)
{
    Rs__VpnEndpointGroup *group = record;

    if (old || vpn_read_list(call, "endpoints", &group->endpoints, &group->n_endpoints))
        return call->status;
    if (!rest_is_word("subnet cidr", slice_str(group->type)))
        return rest_fail(call, 400, "Endpoint groups of type '%s' are not supported: use 'subnet' or 'cidr'.",
                         group->type);
    if (group->n_endpoints == 0)
        return rest_fail_as(call, 400, "MissingEndpointForEndpointGroup",
                            "No endpoints specified for endpoint group '%s'", group->name);
    for (size_t i = 0; i < group->n_endpoints; i++)
        if (check_endpoint(call, group->type, group->endpoints[i]))
            return call->status;
    return 0;
}

static int group_remove(struct rest_call *call, const void *record)
{
    const char *id = ((const Rs__VpnEndpointGroup *)record)->id;

    if (is_used(call, "local_ep_group_id", id) || is_used(call, "peer_ep_group_id", id))
        return rest_fail_as(call, 400, "EndpointGroupInUse",
                            "Endpoint group %s is in use and cannot be deleted", id);
    return 0;
}

static const struct rest_field group_fields[] = {
    VPN_FIELDS,
    {.name = "type", REST_TEXT, REST_FILTER},
    {.name = "endpoints", REST_TEXTS, REST_FILTER},
};
static const struct crud groups = {.kind = VPN_ENDPOINTS,
                                   .path = "vpn/endpoint-groups",
                                   .collection = "endpoint_groups",
                                   .member = "endpoint_group",
                                   .noun = "VPN endpoint group",
                                   .gate = VPN_GATE,
                                   REST_TABLE(group_fields),
                                   .check = group_check,
                                   .remove = group_remove};
CRUD_BODIES(groups, 2, {.name = "type", REST_TEXT, REST_REQUIRED},
            {.name = "endpoints", REST_ANY, REST_REQUIRED});
CRUD_HANDLERS(groups)

static const struct rest_route routes[] = {
    CRUD_ROUTES(ike, "/vpn/ikepolicies", "ikepolicy"),
    CRUD_ROUTES(ipsec, "/vpn/ipsecpolicies", "ipsecpolicy"),
    CRUD_ROUTES(groups, "/vpn/endpoint-groups", "endpoint_group"),
};
const struct rest_routes vpn_policy_routes = {routes, REST_COUNT(routes)};
