# A stack that uses every service, one file for each. tests/long/common/opentofu_test.py applies all *.tf files of this folder.
# Credentials come from the OS_* environment variables.
terraform {
  required_providers {
    openstack = { source = "registry.terraform.io/hashicorp/openstack" }
  }
}

provider "openstack" {
  use_octavia = true
}

variable "guest_image" {
  description = "Path of a bootable raw disk image"
  type        = string
}

variable "changed" {
  description = "Selects the second value of each setting that must change in place"
  type        = bool
  default     = false
}

locals {
  revision = var.changed ? "second" : "first"
}
