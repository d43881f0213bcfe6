data "openstack_networking_network_v2" "public" {
  name     = "public"
  external = true
}

resource "openstack_networking_network_v2" "app" {
  name           = "app" # The provider finds a server's networks by name, so it must stay.
  description    = local.revision
  admin_state_up = true
  qos_policy_id  = openstack_networking_qos_policy_v2.limited.id
  tags           = ["stack", local.revision]
}

resource "openstack_networking_subnet_v2" "app" {
  name            = "app"
  network_id      = openstack_networking_network_v2.app.id
  cidr            = "10.40.0.0/24"
  dns_nameservers = var.changed ? ["10.40.0.53", "10.40.0.5"] : ["10.40.0.53"]
  tags            = [local.revision]
  allocation_pool {
    start = "10.40.0.10"
    end   = var.changed ? "10.40.0.200" : "10.40.0.100"
  }
}

resource "openstack_networking_subnet_v2" "app6" {
  network_id        = openstack_networking_network_v2.app.id
  cidr              = "fd00:40::/64"
  ip_version        = 6
  ipv6_address_mode = "slaac"
  ipv6_ra_mode      = "slaac"
}

resource "openstack_networking_subnet_route_v2" "office" {
  subnet_id        = openstack_networking_subnet_v2.app.id
  destination_cidr = "10.50.0.0/24"
  next_hop         = "10.40.0.254"
}

resource "openstack_networking_addressscope_v2" "inside" {
  name = "inside-${local.revision}"
}

resource "openstack_networking_subnetpool_v2" "inside" {
  name              = "inside"
  prefixes          = var.changed ? ["10.60.0.0/16", "10.62.0.0/16"] : ["10.60.0.0/16"]
  default_prefixlen = 26
  address_scope_id  = openstack_networking_addressscope_v2.inside.id
}

resource "openstack_networking_network_v2" "back" {
  name                  = "back-${local.revision}"
  mtu                   = 1400
  port_security_enabled = false
}

resource "openstack_networking_subnet_v2" "back" {
  network_id    = openstack_networking_network_v2.back.id
  subnetpool_id = openstack_networking_subnetpool_v2.inside.id
  prefix_length = 27
  no_gateway    = true
  enable_dhcp   = var.changed
}

resource "openstack_networking_rbac_policy_v2" "back" {
  action        = "access_as_shared"
  object_type   = "network"
  object_id     = openstack_networking_network_v2.back.id
  target_tenant = openstack_identity_project_v3.team.id
}

resource "openstack_networking_router_v2" "edge" {
  name                = "edge" # This version of the provider clears the routes with any update.
  admin_state_up      = true
  external_network_id = data.openstack_networking_network_v2.public.id
  enable_snat         = true
}

resource "openstack_networking_router_v2" "inner" {
  name = "inner-${local.revision}"
  tags = [local.revision]
}

resource "openstack_networking_router_interface_v2" "app" {
  router_id = openstack_networking_router_v2.edge.id
  subnet_id = openstack_networking_subnet_v2.app.id
}

resource "openstack_networking_router_route_v2" "office" {
  router_id        = openstack_networking_router_interface_v2.app.router_id
  destination_cidr = "10.50.0.0/24"
  next_hop         = "10.40.0.254"
}

resource "openstack_networking_port_v2" "web" {
  name               = "web-${local.revision}"
  network_id         = openstack_networking_network_v2.app.id
  admin_state_up     = true
  security_group_ids = [openstack_networking_secgroup_v2.web.id]
  fixed_ip {
    subnet_id  = openstack_networking_subnet_v2.app.id
    ip_address = "10.40.0.7"
  }
  allowed_address_pairs {
    ip_address = var.changed ? "10.40.0.9/28" : "10.40.0.8"
  }
  extra_dhcp_option {
    name  = "domain-search"
    value = "${local.revision}.example.org"
  }
}

resource "openstack_networking_port_v2" "spare" {
  network_id         = openstack_networking_subnet_v2.back.network_id
  no_security_groups = true
  no_fixed_ip        = true
}

resource "openstack_networking_floatingip_v2" "web" {
  pool        = data.openstack_networking_network_v2.public.name
  description = local.revision
  tags        = [local.revision]
}

resource "openstack_networking_floatingip_associate_v2" "web" {
  floating_ip = openstack_networking_floatingip_v2.web.address
  port_id     = openstack_networking_port_v2.web.id
  depends_on  = [openstack_networking_router_interface_v2.app]
}

resource "openstack_networking_quota_v2" "team" {
  project_id          = openstack_identity_project_v3.team.id
  floatingip          = 10
  network             = var.changed ? 8 : 4
  port                = 100
  rbac_policy         = 10
  router              = 4
  security_group      = 10
  security_group_rule = 100
  subnet              = 8
  subnetpool          = 2
}
