/* compute/network/kinds.c - where the records of the network service are: shared by requests and agents. */
#include "compute/network/firewall.h"
#include "proto/group_policy.pb-c.h"

const struct mirror_kind neutron_kinds[NEUTRON_KINDS] = {
    REST_OWN_KINDS,
    [NETWORK] = { "network/", &rs__neutron_network__descriptor, "project_id", NULL },
    [SUBNET] = { "subnet/", &rs__neutron_subnet__descriptor, "network_id", NULL },
    [PORT] = { "port/", &rs__neutron_port__descriptor, "network_id", NULL },
    [ROUTER] = { "router/", &rs__neutron_router__descriptor, "project_id", NULL },
    [FLOATING_IP] = { "floatingip/", &rs__neutron_floating_ip__descriptor, "project_id", NULL },
    [SECURITY_GROUP] = { "security-group/", &rs__neutron_security_group__descriptor, "project_id", NULL },
    [NETWORK_HOST] = { "host/", &rs__neutron_host__descriptor, NULL, NULL },
    [ADDRESS_GROUP] = { "address-group/", &rs__neutron_address_group__descriptor, "project_id", NULL },
    [ADDRESS_SCOPE] = { "address-scope/", &rs__neutron_address_scope__descriptor, "project_id", NULL },
    [QOS_POLICY] = { "qos-policy/", &rs__neutron_qos_policy__descriptor, "project_id", NULL },
    [METER_LABEL] = { "metering-label/", &rs__neutron_meter_label__descriptor, "project_id", NULL },
    [FIREWALL_RULE] = { "firewall-rule/", &rs__firewall_rule__descriptor, "project_id", NULL },
    [FIREWALL_POLICY] = { "firewall-policy/", &rs__firewall_policy__descriptor, "project_id", NULL },
    [FIREWALL_GROUP] = { "firewall-group/", &rs__firewall_group__descriptor, "project_id", NULL },
    [FIREWALL_REPORT] = { "firewall-report/", &rs__firewall_report__descriptor, NULL, NULL },
    [GBP_L3] = { "gbp-l3/", &rs__gbp_l3_policy__descriptor, "project_id", NULL },
    [GBP_L2] = { "gbp-l2/", &rs__gbp_l2_policy__descriptor, "project_id", NULL },
    [GBP_GROUP] = { "gbp-group/", &rs__gbp_group__descriptor, "project_id", NULL },
    [GBP_TARGET] = { "gbp-target/", &rs__gbp_target__descriptor, "project_id", NULL },
    [GBP_CLASSIFIER] = { "gbp-classifier/", &rs__gbp_classifier__descriptor, "project_id", NULL },
    [GBP_ACTION] = { "gbp-action/", &rs__gbp_action__descriptor, "project_id", NULL },
    [GBP_RULE] = { "gbp-rule/", &rs__gbp_rule__descriptor, "project_id", NULL },
    [GBP_RULE_SET] = { "gbp-rule-set/", &rs__gbp_rule_set__descriptor, "project_id", NULL },
    [RBAC] = { "rbac/", &rs__neutron_rbac__descriptor, "object_id", NULL },
    [CLAIM] = { "claim/", &rs__neutron_claim__descriptor, "owner", NULL },
    [SUBNET_POOL] = { "subnetpool/", &rs__neutron_subnet_pool__descriptor, "project_id", NULL },
};
