resource "openstack_networking_qos_policy_v2" "limited" {
  name        = "limited"
  description = local.revision
  tags        = [local.revision]
}

resource "openstack_networking_qos_bandwidth_limit_rule_v2" "out" {
  qos_policy_id  = openstack_networking_qos_policy_v2.limited.id
  max_kbps       = var.changed ? 6000 : 3000
  max_burst_kbps = 300
}

resource "openstack_networking_qos_dscp_marking_rule_v2" "mark" {
  qos_policy_id = openstack_networking_qos_policy_v2.limited.id
  dscp_mark     = var.changed ? 46 : 26
}
