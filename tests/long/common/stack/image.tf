resource "openstack_images_image_v2" "guest" {
  name             = "guest-${local.revision}"
  local_file_path  = var.guest_image
  container_format = "bare"
  disk_format      = "raw"
  visibility       = "shared"
  min_ram_mb       = 64
  tags             = ["stack", local.revision]
  properties       = { os_distro = "debian", revision = local.revision }
  lifecycle {
    ignore_changes = [properties["stores"]] # Glance adds it, and this version of the provider does not know it.
  }
}

resource "openstack_images_image_access_v2" "team" {
  image_id  = openstack_images_image_v2.guest.id
  member_id = openstack_identity_project_v3.team.id
  status    = var.changed ? "accepted" : "pending"
}

data "openstack_images_image_v2" "by_tag" {
  tag         = "stack"
  owner       = openstack_images_image_v2.guest.owner
  most_recent = true
}
