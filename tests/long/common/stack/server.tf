resource "openstack_compute_flavor_v2" "tiny" {
  name        = "stack.tiny"
  ram         = 128
  vcpus       = 1
  disk        = 1
  is_public   = true
  extra_specs = { "stack:revision" = local.revision }
}

resource "openstack_compute_flavor_v2" "private" {
  name  = "stack.private"
  ram   = 256
  vcpus = 2
  disk  = 0
  swap  = 64
}

resource "openstack_compute_flavor_access_v2" "team" {
  flavor_id = openstack_compute_flavor_v2.private.id
  tenant_id = openstack_identity_project_v3.team.id
}

resource "openstack_compute_keypair_v2" "deploy" {
  name = "deploy"
}

resource "openstack_compute_servergroup_v2" "web" {
  name     = "web"
  policies = ["soft-anti-affinity"]
}

resource "openstack_compute_instance_v2" "web" {
  name      = "web-${local.revision}"
  image_id  = openstack_images_image_v2.guest.id
  flavor_id = openstack_compute_flavor_v2.tiny.id
  key_pair  = openstack_compute_keypair_v2.deploy.name
  user_data = "#cloud-config\n"
  metadata  = { revision = local.revision, (local.revision) = "yes" }
  tags      = ["stack", local.revision]
  network {
    port = openstack_networking_port_v2.web.id
  }
  scheduler_hints {
    group = openstack_compute_servergroup_v2.web.id
  }
}

resource "openstack_compute_volume_attach_v2" "data" {
  instance_id = openstack_compute_instance_v2.web.id
  volume_id   = openstack_blockstorage_volume_v3.data.id
}

resource "openstack_compute_instance_v2" "from_volume" {
  name            = "from-volume"
  flavor_name     = openstack_compute_flavor_v2.tiny.name
  config_drive    = true
  security_groups = var.changed ? [openstack_compute_secgroup_v2.legacy.name] : ["default"]
  block_device {
    source_type           = "image"
    uuid                  = openstack_images_image_v2.guest.id
    destination_type      = "volume"
    volume_size           = 1
    boot_index            = 0
    delete_on_termination = true
  }
  network {
    uuid = openstack_networking_subnet_v2.app.network_id
  }
}

resource "openstack_compute_quotaset_v2" "team" {
  project_id           = openstack_identity_project_v3.team.id
  key_pairs            = 10
  ram                  = 40960
  cores                = var.changed ? 64 : 32
  instances            = 20
  server_groups        = 4
  server_group_members = 8
}
