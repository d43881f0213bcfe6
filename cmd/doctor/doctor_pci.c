/* cmd/doctor/doctor_pci.c - checks the IOMMU, and the drivers of the PCI devices that are meant for servers. */
#include <string.h>

#include "cmd/client.h"
#include "cmd/doctor/doctor.h"
#include "compute/server/hypervisor/vfio.h"

/* Only the node knows of a reset that has failed. */
static void check_device(struct doctor *doctor, const json_t *device)
{
    const char *address = string_of(device, "address"), *trouble = string_of(device, "trouble");
    struct vfio_group group;
    struct error err;

    if (vfio_inspect(address, &group, &err))
        trouble = err.text;
    if (trouble[0])
        doctor_report(doctor, DOCTOR_WARNING,
                      "remove the cause; 'ringstack pci list' shows the groups and drivers",
                      "no server can have %s: %s", address, trouble);
    else
        doctor_report(doctor, DOCTOR_OK, NULL, "the IOMMU group of %s is bound to " VFIO_DRIVER, address);
}

void doctor_check_pci(struct doctor *doctor)
{
    json_t *devices, *answer = NULL;
    struct error err = {0};
    bool iommu = false;

    if (vfio_list(&devices, &err)) {
        doctor_report(doctor, DOCTOR_WARNING, "check /sys/bus/pci/devices", "%s", err.text);
        return;
    }
    client_ask_local(doctor->data, "GET", "/pci", NULL, &answer, &err);
    const json_t *offers = json_object_get(answer, "offers");
    for (size_t i = 0; i < json_array_size(offers); i++)
        check_device(doctor, json_array_get(offers, i));
    for (size_t i = 0; i < json_array_size(devices); i++) {
        const json_t *device = json_array_get(devices, i);

        iommu |= string_of(device, "iommu_group")[0] != '\0';
        /* Without a node or an offer, the driver tells what the operator has in mind. */
        if (json_array_size(offers) == 0 && strcmp(string_of(device, "driver"), VFIO_DRIVER) == 0)
            check_device(doctor, device);
    }
    if (!iommu && json_array_size(offers) == 0)
        doctor_report(doctor, DOCTOR_OK, NULL, "the IOMMU is off; only servers with PCI devices need it");
    json_decref(answer);
    json_decref(devices);
}
