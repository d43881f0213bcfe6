/* compute/network/extension.c - what clients may rely on: each extension of Neutron's API that works here. Clients and tests go by this list,
 * so that a line comes with the last piece of what it promises. */
#include "compute/network/private.h"

static const struct extension {
    const char *alias, *name, *description, *updated;
} extensions[] = {
    { "address-group", "Address group", "Lists of prefixes that rules may name.", "2020-07-15T10:00:00-00:00" },
    { "address-scope", "Address scope", "Subnet pools of one scope do not overlap.", "2015-07-26T10:00:00-00:00" },
    { "agent", "agent", "Hosts as agents.", "2013-02-03T10:00:00-00:00" },
    { "allowed-address-pairs", "Allowed Address Pairs", "Ports may send from further addresses.", "2012-07-23T10:00:00-00:00" },
    { "auto-allocated-topology", "Auto Allocated Topology Services", "A project gets a network that simply works.", "2016-01-01T00:00:00-00:00" },
    { "availability_zone", "Availability Zone", "Zones of agents.", "2015-01-01T10:00:00-00:00" },
    { "binding", "Port Binding", "Admins see and say on which host a port is.", "2014-02-03T10:00:00-00:00" },
    { "default-subnetpools", "Default Subnetpools", "Subnets may come from a pool that an admin chose for all.", "2016-02-18T18:00:00-00:00" },
    { "dhcp_agent_scheduler", "DHCP Agent Scheduler", "Which hosts serve DHCP in a network.", "2013-02-07T10:00:00-00:00" },
    { "dns-integration", "DNS Integration", "Ports have names, which their networks' DNS servers know.", "2015-08-15T18:00:00-00:00" },
    { "empty-string-filtering", "Empty String Filtering Extension", "An empty value of a filter finds what is empty.", "2018-05-01T10:00:00-00:00" },
    { "expose-port-forwarding-in-fip", "Expose Port Forwarding in FIP", "Floating IPs show their port forwardings.", "2018-10-08T10:00:00-00:00" },
    { "ext-gw-mode", "Neutron L3 Configurable external gateway mode", "Routers with and without SNAT.", "2013-03-28T10:00:00-00:00" },
    { "external-net", "Neutron external network", "Adds external network attribute to network resource.", "2013-01-14T10:00:00-00:00" },
    { "extra_dhcp_opt", "Neutron Extra DHCP options", "DHCP options of single ports.", "2013-03-17T12:00:00-00:00" },
    { "extraroute", "Neutron Extra Route", "Routes of routers.", "2013-02-01T10:00:00-00:00" },
    { "extraroute-atomic", "Atomically add/remove extra routes", "Routes come and go one by one.", "2019-07-10T00:00:00+00:00" },
    { "filter-validation", "Filter parameters validation", "Unknown filters of lists are errors.", "2018-03-21T10:00:00-00:00" },
    { "fip-port-details", "Floating IP Port Details Extension", "Floating IPs show the port that they lead to.", "2018-04-09T10:00:00-00:00" },
    { "floating-ip-port-forwarding", "Floating IP Port Forwarding", "Single ports of a floating IP lead to ports inside.", "2017-12-20T10:00:00-00:00" },
    { "floating-ip-port-forwarding-detail", "Floating IP Port Forwarding Detail", "Their ids are shown with the floating IP.", "2021-08-27T10:00:00-00:00" },
    { "floatingip-pools", "Floating IP Pools Extension", "Subnets that floating IPs come from.", "2018-03-21T10:00:00-00:00" },
    { "fwaas_v2", "Firewall as a Service v2", "Ordered firewall rules on router interfaces.", "2016-08-16T10:00:00-00:00" },
    { "group-policy", "Group Policy Abstraction", "Groups of ports that provide and consume contracts.", "2014-03-03T12:00:00-00:00" },
    { "group-policy-mapping", "Group Policy Mapping", "The ports, subnets, networks and routers behind group policy.", "2014-03-03T12:00:00-00:00" },
    { "ip-substring-filtering", "IP address substring filtering", "Ports are found by a part of an address.", "2017-11-28T09:00:00-00:00" },
    { "l3-ha", "HA Router extension", "Routers fail over to another host within seconds.", "2014-04-26T00:00:00-00:00" },
    { "l3_agent_scheduler", "L3 Agent Scheduler", "Which host carries a router.", "2013-02-07T10:00:00-00:00" },
    { "metering", "Neutron Metering", "Routers count what they send and get.", "2013-06-12T10:00:00-00:00" },
    { "net-mtu", "Network MTU", "Networks say their MTU.", "2015-03-25T10:00:00-00:00" },
    { "net-mtu-writable", "Network MTU (writable)", "A network's MTU may be set.", "2017-07-12T00:00:00-00:00" },
    { "network-ip-availability", "Network IP Availability", "How many addresses networks have, and how many are taken.", "2015-09-24T00:00:00-00:00" },
    { "network_availability_zone", "Network Availability Zone", "Zones of networks.", "2015-01-01T10:00:00-00:00" },
    { "pagination", "Pagination support", "Pages of lists, forwards and backwards.", "2016-06-12T00:00:00-00:00" },
    { "port-mac-address-regenerate", "Neutron Port MAC address regenerate", "A port whose MAC is set to null gets another one.", "2018-05-03T10:00:00-00:00" },
    { "port-security", "Port Security", "Ports without filters.", "2012-07-23T10:00:00-00:00" },
    { "port-security-groups-filtering", "Port filtering on security groups", "Ports are found by a security group.", "2018-01-09T09:00:00-00:00" },
    { "project-id", "project_id field enabled", "project_id beside tenant_id.", "2016-09-09T09:09:09-09:09" },
    { "provider", "Provider Network", "Admins say how a network is carried.", "2012-09-07T10:00:00-00:00" },
    { "qos", "Quality of Service", "Bandwidth limits and DSCP marking.", "2015-06-08T10:00:00-00:00" },
    { "qos-bw-limit-direction", "Direction for QoS bandwidth limit rule", "Limits of what a port gets.", "2017-04-10T10:00:00-00:00" },
    { "qos-default", "QoS default policy", "What new networks of a project get.", "2017-04-10T10:00:00-00:00" },
    { "qos-port-network-policy", "QoS Port Network Policy", "Ports show the policy of their network.", "2020-11-17T00:00:00-00:00" },
    { "qos-rule-type-details", "Details of QoS rule types", "What rules may say.", "2017-06-22T10:00:00-00:00" },
    { "qos-rules-alias", "Ability to modify rules without mention of QoS policy ID", "Rules by their own ids.", "2018-10-07T10:00:00-00:00" },
    { "quota-check-limit", "Quota engine limit check", "Limits may be refused that are below what is used.", "2021-09-08T16:00:00-00:00" },
    { "quota_details", "Quota details management support", "Quotas with what is used of them.", "2017-02-10T10:00:00-00:00" },
    { "quotas", "Quota management support", "Limits of projects.", "2012-07-29T10:00:00-00:00" },
    { "rbac-address-group", "Add address_group type to RBAC", "Address groups for other projects.", "2021-02-15T10:00:00-00:00" },
    { "rbac-address-scope", "Add address_scope type to RBAC", "Address scopes for other projects.", "2020-02-13T11:22:00-00:00" },
    { "rbac-policies", "RBAC Policies", "Networks for some other projects.", "2015-06-17T12:15:12-00:00" },
    { "rbac-security-groups", "Add security_group type to network RBAC", "Security groups for other projects.", "2018-12-20T10:00:00-00:00" },
    { "rbac-subnetpool", "Add subnetpool type to RBAC", "Subnet pools for other projects.", "2020-02-20T10:00:00-00:00" },
    { "revision-if-match", "If-Match constraints based on revision_number", "Changes on the condition that nobody else changed it.", "2016-12-11T00:00:00-00:00" },
    { "router", "Neutron L3 Router", "Routers and floating IPs.", "2012-07-20T10:00:00-00:00" },
    { "router_availability_zone", "Router Availability Zone", "Zones of routers.", "2015-01-01T10:00:00-00:00" },
    { "security-group", "security-group", "Which connections a port has.", "2012-10-05T10:00:00-00:00" },
    { "security-groups-normalized-cidr", "Normalized CIDR field for security group rules", "Rules show their prefix in its one form.", "2020-10-10T00:00:00+00:00" },
    { "security-groups-remote-address-group", "Remote address group id field for security group rules", "Rules may name an address group.", "2020-08-13T00:00:00+00:00" },
    { "service-type", "Neutron Service Type Management", "Who provides services.", "2013-01-20T00:00:00-00:00" },
    { "sort-key-validation", "Sort keys validation", "Unknown sort keys are errors.", "2018-07-10T10:00:00-00:00" },
    { "sorting", "Sorting support", "Lists may be sorted.", "2016-06-12T00:00:00-00:00" },
    { "standard-attr-description", "standard-attr-description", "Everything has a description.", "2016-02-10T10:00:00-00:00" },
    { "standard-attr-revisions", "Resource revision numbers", "Everything has a revision number.", "2016-04-11T10:00:00-00:00" },
    { "standard-attr-tag", "Tag support for resources with standard attribute", "Tags, and lists by them.", "2017-01-01T00:00:00-00:00" },
    { "standard-attr-timestamp", "Resource timestamps", "Everything says when it was made and changed.", "2016-09-12T10:00:00-00:00" },
    { "stateful-security-group", "Stateful security group", "Groups without connection tracking.", "2019-11-26T09:00:00-00:00" },
    { "subnet-external-network", "Subnet belongs to an external network", "Subnets show router:external.", "2024-02-05T10:00:00-00:00" },
    { "subnet-service-types", "Subnet service types", "Subnets for some kinds of ports only.", "2016-03-15T18:00:00-00:00" },
    { "subnet_allocation", "Subnet Allocation", "Subnets from pools of prefixes.", "2015-03-30T10:00:00-00:00" },
    { "subnetpool-prefix-ops", "Subnet Pool Prefix Operations", "Prefixes come to a pool and go.", "2019-02-08T10:00:00-00:00" },
    { "tag-ports-during-bulk-creation", "Tag Ports During Bulk Creation", "New ports may have tags.", "2019-12-29T19:00:00-00:00" },
    { "vpn-endpoint-groups", "VPN Endpoint Groups", "Several subnets on each side of a site connection.", "2015-08-04T10:00:00-00:00" },
    { "vpnaas", "VPN service", "Site-to-site IPsec tunnels from routers.", "2013-05-29T10:00:00-00:00" },
};

static json_t *show(const struct extension *e)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:[]}", "alias", e->alias, "name", e->name, "description", e->description, "updated", e->updated, "links");
}

int neutron_extension_list(struct rest_call *call)
{
    json_t *array = json_array();

    for (uint32_t i = 0; i < REST_COUNT(extensions); i++)
        json_array_append_new(array, show(&extensions[i]));
    return rest_answer_one(call, "extensions", array);
}

int neutron_extension_show(struct rest_call *call)
{
    for (uint32_t i = 0; i < REST_COUNT(extensions); i++)
        if (strcmp(extensions[i].alias, call->param[0]) == 0)
            return rest_answer_one(call, "extension", show(&extensions[i]));
    return rest_fail_as(call, 404, "HTTPNotFound", "Extension with alias %.100s does not exist", call->param[0]);
}
