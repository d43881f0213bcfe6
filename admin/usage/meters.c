/* admin/usage/meters.c - see meters.h. */
#include "admin/usage/meters.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

const struct meter_kind meter_kinds[] = {
    {"cpu", "vCPU-hours", METER_ALONE},
    {"memory", "GiB-hours", METER_ALONE},
    {"device", "device-hours", METER_BY_DEVICE},
    {"server-disk", "GiB-hours", METER_ALONE},
    {"volume", "GiB-hours", METER_BY_POLICY},
    {"share", "GiB-hours", METER_BY_POLICY},
    {"snapshot", "GiB-hours", METER_ALONE},
    {"image", "GiB-hours", METER_ALONE},
    {"object", "GiB-hours", METER_BY_POLICY},
    {"backup", "GiB-hours", METER_BY_POLICY},
    {"target-backup", "GiB-hours", METER_BY_TARGET},
    {"floating-ip", "address-hours", METER_ALONE},
    {"requests", "requests", METER_ALONE},
    {"sent", "GiB", METER_ALONE},
    {0},
};

const struct meter_kind *meter_kind_of(const char *meter)
{
    size_t size = strcspn(meter, ":");

    for (const struct meter_kind *kind = meter_kinds; kind->name; kind++)
        if (strlen(kind->name) == size && strncmp(kind->name, meter, size) == 0)
            return kind;
    return NULL;
}

const char *meter_of_device(const char *resource_class, char out[METER_MAX])
{
    snprintf(out, METER_MAX, "device:%s", resource_class + strlen("CUSTOM_PCI_"));
    for (char *c = out; *c; c++)
        *c = (char)(*c == '_' ? '-' : tolower((unsigned char)*c));
    return out;
}
