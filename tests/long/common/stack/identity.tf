resource "openstack_identity_project_v3" "team" {
  name        = "team"
  description = local.revision
  tags        = ["stack", local.revision]
}

resource "openstack_identity_user_v3" "alice" {
  name                                  = "alice"
  description                           = local.revision
  default_project_id                    = openstack_identity_project_v3.team.id
  password                              = "password-${local.revision}"
  ignore_change_password_upon_first_use = true
  extra                                 = { email = "alice@example.org" }
}

resource "openstack_identity_group_v3" "auditors" {
  name        = "auditors"
  description = local.revision
}

resource "openstack_identity_role_v3" "auditor" {
  name = "auditor"
}

resource "openstack_identity_role_assignment_v3" "user" {
  user_id    = openstack_identity_user_v3.alice.id
  project_id = openstack_identity_project_v3.team.id
  role_id    = openstack_identity_role_v3.auditor.id
}

resource "openstack_identity_role_assignment_v3" "group" {
  group_id   = openstack_identity_group_v3.auditors.id
  project_id = openstack_identity_project_v3.team.id
  role_id    = openstack_identity_role_v3.auditor.id
}

resource "openstack_identity_application_credential_v3" "ci" {
  name        = "ci"
  description = "For the build system"
  roles       = ["reader"]
  expires_at  = "2099-02-13T12:12:12Z"
}

resource "openstack_identity_service_v3" "dns" {
  name        = "designate"
  type        = "dns"
  description = local.revision
}

resource "openstack_identity_endpoint_v3" "dns" {
  name            = "dns"
  service_id      = openstack_identity_service_v3.dns.id
  endpoint_region = "RegionOne"
  url             = "http://127.0.0.1:9001/${local.revision}"
}
