/* cmd/doctor/doctor_firmware.c - checks the certificates that new servers with Secure Boot get. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "cmd/doctor/doctor.h"
#include "compute/server/hypervisor/secure_boot.h"

void doctor_check_firmware(struct doctor *doctor)
{
    struct uefi_template *template = NULL;
    char path[PATH_MAX];
    struct error err;

    /* Only the node's own template shows what its settings have added. */
    snprintf(path, sizeof path, "%s/servers/" SECURE_BOOT_HOST_TEMPLATE, doctor->data);
    if (uefi_template_load(path, &template, &err) &&
        (uefi_template_load(SECURE_BOOT_OVMF_TEMPLATE, &template, &err) ||
         secure_boot_enrol(&template->store, NULL, &err))) {
        doctor_report(doctor, DOCTOR_WARNING, "sudo apt-get install --reinstall ovmf", "%s", err.text);
        free(template);
        return;
    }
    const char *missing = secure_boot_find_missing(&template->store);
    if (missing)
        doctor_report(
            doctor, DOCTOR_WARNING,
            "install python3-virt-firmware (Debian 13), or set secure-boot-certificates to a folder "
            "with Microsoft's certificates of 2023; then restart the node",
            "Secure Boot lacks the certificate '%s', so an updated Windows or Linux may not boot", missing);
    free(template);
}
