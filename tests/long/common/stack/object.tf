resource "openstack_objectstorage_container_v1" "site" {
  name           = "site"
  container_read = var.changed ? ".r:*,.rlistings" : ".r:*"
  metadata       = { revision = local.revision }
  force_destroy  = true
}

resource "openstack_objectstorage_object_v1" "index" {
  container_name = openstack_objectstorage_container_v1.site.name
  name           = "pages/index.html"
  content_type   = "text/html"
  content        = "<p>${local.revision}</p>"
  metadata       = { revision = local.revision }
}
