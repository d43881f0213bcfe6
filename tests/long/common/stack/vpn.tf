resource "openstack_vpnaas_ike_policy_v2" "office" {
  name                 = "office"
  ike_version          = "v2"
  encryption_algorithm = "aes-256"
  auth_algorithm       = "sha256"
  pfs                  = "group14"
  lifetime {
    units = "seconds"
    value = 7200
  }
}

resource "openstack_vpnaas_ipsec_policy_v2" "office" {
  name = "office"
}

resource "openstack_vpnaas_service_v2" "edge" {
  name           = "edge-${local.revision}"
  router_id      = openstack_networking_router_interface_v2.app.router_id
  admin_state_up = true
}

resource "openstack_vpnaas_endpoint_group_v2" "app" {
  name      = "app-${local.revision}"
  type      = "subnet"
  endpoints = [openstack_networking_subnet_v2.app.id]
}

resource "openstack_vpnaas_endpoint_group_v2" "office" {
  type      = "cidr"
  endpoints = ["10.71.0.0/24", "10.70.0.0/24"]
}

resource "openstack_vpnaas_site_connection_v2" "office" {
  name              = "office"
  vpnservice_id     = openstack_vpnaas_service_v2.edge.id
  ikepolicy_id      = openstack_vpnaas_ike_policy_v2.office.id
  ipsecpolicy_id    = openstack_vpnaas_ipsec_policy_v2.office.id
  local_ep_group_id = openstack_vpnaas_endpoint_group_v2.app.id
  peer_ep_group_id  = openstack_vpnaas_endpoint_group_v2.office.id
  peer_address      = "192.0.2.1"
  peer_id           = "office.example"
  psk               = "key-${local.revision}"
  initiator         = "response-only"
  admin_state_up    = true
  dpd {
    action   = "restart"
    interval = 10
    timeout  = var.changed ? 40 : 30
  }
}
