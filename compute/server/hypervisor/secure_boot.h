/* compute/server/hypervisor/secure_boot.h - the first UEFI variables of a guest with Secure Boot: OVMF's template, which
 * has Microsoft's certificates of 2011, with those of 2023 added. The calls block. */
#ifndef COMPUTE_SERVER_HYPERVISOR_SECURE_BOOT_H
#define COMPUTE_SERVER_HYPERVISOR_SECURE_BOOT_H

#include "base/error.h"
#include "compute/server/hypervisor/uefi_store.h"

#define SECURE_BOOT_OVMF_TEMPLATE "/usr/share/OVMF/OVMF_VARS_4M.ms.fd"
#define SECURE_BOOT_HOST_TEMPLATE "secure-boot.fd" /* In the hypervisor's directory; made at each start. */

struct uefi_template {
    struct uefi_store store;
    size_t size;
    uint8_t bytes[UEFI_FILE_BYTES_MAX];
};

/* The caller frees the result. */
int uefi_template_load(const char *path, struct uefi_template **ret, struct error *err);
/* Adds the certificates of 2023 that 'folder' has, and then those of Debian's python3-virt-firmware. 'folder' may be
 * NULL. Fails if 'folder' has none of them. */
int secure_boot_enrol(struct uefi_store *store, const char *folder, struct error *err);
/* The name of a certificate of 2023 that guests need and the store lacks; NULL: none. */
const char *secure_boot_find_missing(const struct uefi_store *store);

#endif
