resource "openstack_keymanager_secret_v1" "note" {
  name                 = "note"
  payload              = "text"
  payload_content_type = "text/plain"
  secret_type          = "passphrase"
  metadata             = { revision = local.revision }
}

resource "openstack_lb_loadbalancer_v2" "web" {
  name          = "web-${local.revision}"
  description   = local.revision
  vip_subnet_id = openstack_networking_router_interface_v2.app.subnet_id
  vip_address   = "10.40.0.6"
}

resource "openstack_networking_floatingip_v2" "balancer" {
  pool    = data.openstack_networking_network_v2.public.name
  port_id = openstack_lb_loadbalancer_v2.web.vip_port_id
}

resource "openstack_lb_listener_v2" "http" {
  name                = "http"
  loadbalancer_id     = openstack_lb_loadbalancer_v2.web.id
  protocol            = "HTTP"
  protocol_port       = 80
  connection_limit    = var.changed ? 200 : 100
  timeout_client_data = var.changed ? 20000 : 10000
  allowed_cidrs       = var.changed ? ["192.0.2.0/24", "10.0.0.0/8"] : ["10.0.0.0/8"]
  insert_headers      = { X-Forwarded-For = "true" }
}

resource "openstack_lb_pool_v2" "http" {
  name        = "http-${local.revision}"
  listener_id = openstack_lb_listener_v2.http.id
  protocol    = "HTTP"
  lb_method   = var.changed ? "LEAST_CONNECTIONS" : "ROUND_ROBIN"
  persistence {
    type        = "APP_COOKIE"
    cookie_name = "session"
  }
}

resource "openstack_lb_member_v2" "web" {
  pool_id       = openstack_lb_pool_v2.http.id
  subnet_id     = openstack_networking_subnet_v2.app.id
  address       = "10.40.0.7"
  protocol_port = 8080
  weight        = var.changed ? 5 : 1
}

resource "openstack_lb_monitor_v2" "http" {
  pool_id        = openstack_lb_pool_v2.http.id
  type           = "HTTP"
  url_path       = "/${local.revision}"
  expected_codes = "200-204"
  delay          = var.changed ? 20 : 10
  timeout        = 5
  max_retries    = 2
}

resource "openstack_lb_l7policy_v2" "moved" {
  listener_id  = openstack_lb_listener_v2.http.id
  action       = "REDIRECT_TO_URL"
  redirect_url = "https://${local.revision}.example.org/"
  position     = 1
}

resource "openstack_lb_l7rule_v2" "moved" {
  l7policy_id  = openstack_lb_l7policy_v2.moved.id
  type         = "HEADER"
  compare_type = "EQUAL_TO"
  key          = "X-Revision"
  value        = local.revision
}

resource "openstack_lb_listener_v2" "dns" {
  loadbalancer_id = openstack_lb_loadbalancer_v2.web.id
  protocol        = "UDP"
  protocol_port   = 53
}

resource "openstack_lb_pool_v2" "dns" {
  listener_id = openstack_lb_listener_v2.dns.id
  protocol    = "UDP"
  lb_method   = "LEAST_CONNECTIONS"
}

resource "openstack_lb_members_v2" "dns" {
  pool_id = openstack_lb_pool_v2.dns.id
  member {
    address       = "10.40.0.7"
    protocol_port = 53
  }
  member {
    address       = var.changed ? "10.40.0.9" : "10.40.0.8"
    protocol_port = 53
    weight        = 2
  }
}

resource "openstack_lb_monitor_v2" "dns" {
  pool_id     = openstack_lb_pool_v2.dns.id
  type        = "UDP-CONNECT"
  delay       = 10
  timeout     = 5
  max_retries = 2
}
