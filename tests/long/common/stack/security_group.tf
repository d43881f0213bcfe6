resource "openstack_networking_secgroup_v2" "web" {
  name                 = "web"
  description          = local.revision
  delete_default_rules = true
  tags                 = [local.revision]
}

# A rule that comes back in another spelling would be replaced on every run.
resource "openstack_networking_secgroup_rule_v2" "web" {
  for_each = {
    ssh       = { protocol = "tcp", min = 22, max = 22, prefix = "10.3.4.5/24" }
    all_tcp   = { protocol = "tcp", min = 1, max = 65535, prefix = "10.9.0.0/16" }
    any_udp   = { protocol = "udp", prefix = "0.0.0.0/0" }
    ping      = { protocol = "icmp", min = 8, prefix = "0.0.0.0/0" }
    vrrp      = { protocol = "vrrp" }
    by_number = { protocol = "47" }
    https6    = { protocol = "tcp", min = 443, max = 443, prefix = "2001:db8::1/64", ethertype = "IPv6" }
    icmp6     = { protocol = "ipv6-icmp", prefix = "::/0", ethertype = "IPv6" }
    out       = { direction = "egress" }
  }
  security_group_id = openstack_networking_secgroup_v2.web.id
  description       = each.key
  direction         = lookup(each.value, "direction", "ingress")
  ethertype         = lookup(each.value, "ethertype", "IPv4")
  protocol          = lookup(each.value, "protocol", null)
  port_range_min    = lookup(each.value, "min", null)
  port_range_max    = lookup(each.value, "max", null)
  remote_ip_prefix  = lookup(each.value, "prefix", null)
}

resource "openstack_networking_secgroup_rule_v2" "peers" {
  security_group_id = openstack_networking_secgroup_v2.web.id
  remote_group_id   = openstack_networking_secgroup_v2.web.id
  direction         = "ingress"
  ethertype         = "IPv4"
}

# Through Nova's proxy API.
resource "openstack_compute_secgroup_v2" "legacy" {
  name        = "legacy"
  description = local.revision
  rule {
    ip_protocol = "tcp"
    from_port   = 80
    to_port     = var.changed ? 81 : 80
    cidr        = "0.0.0.0/0"
  }
  rule {
    ip_protocol = "icmp"
    from_port   = -1
    to_port     = -1
    self        = true
  }
}
