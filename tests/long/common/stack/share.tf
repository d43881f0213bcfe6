resource "openstack_sharedfilesystem_sharenetwork_v2" "main" {
  name              = "main"
  description       = var.changed ? "changed" : "first"
  neutron_net_id    = openstack_networking_network_v2.app.id
  neutron_subnet_id = openstack_networking_subnet_v2.app.id
}

resource "openstack_sharedfilesystem_share_v2" "files" {
  name             = var.changed ? "renamed" : "files"
  share_proto      = "NFS"
  size             = var.changed ? 2 : 1
  share_network_id = openstack_sharedfilesystem_sharenetwork_v2.main.id
  metadata         = { owner = var.changed ? "b" : "a" }
}

resource "openstack_sharedfilesystem_share_access_v2" "servers" {
  share_id     = openstack_sharedfilesystem_share_v2.files.id
  access_type  = "ip"
  access_to    = openstack_networking_subnet_v2.app.cidr
  access_level = "rw"
}
