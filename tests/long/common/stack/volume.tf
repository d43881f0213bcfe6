resource "openstack_blockstorage_volume_v3" "data" {
  name                 = "data-${local.revision}"
  description          = local.revision
  size                 = var.changed ? 2 : 1
  enable_online_resize = true
  metadata             = { revision = local.revision }
}

resource "openstack_blockstorage_volume_v3" "from_image" {
  size     = 1
  image_id = openstack_images_image_v2.guest.id
}

resource "openstack_blockstorage_volume_v3" "clone" {
  name          = "clone"
  size          = var.changed ? 3 : 2
  source_vol_id = openstack_blockstorage_volume_v3.from_image.id
}

resource "openstack_blockstorage_quotaset_v3" "team" {
  project_id           = openstack_identity_project_v3.team.id
  volumes              = var.changed ? 20 : 10
  snapshots            = 4
  gigabytes            = 100
  per_volume_gigabytes = 10
  backups              = 4
  backup_gigabytes     = 10
  groups               = 100
}
