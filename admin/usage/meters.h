/* admin/usage/meters.h - what is counted. A meter is a kind, as in "cpu", or a kind and a variant, as in "volume:ec-4-2". */
#ifndef ADMIN_USAGE_METERS_H
#define ADMIN_USAGE_METERS_H

enum { METER_MAX = 128 }; /* Bytes of a meter's name. */

struct meter_kind {
    const char *name, *unit;
    enum { METER_ALONE, METER_BY_POLICY, METER_BY_TARGET, METER_BY_DEVICE } variant;
};

extern const struct meter_kind meter_kinds[]; /* In the order of reports. The last has no name. */

const struct meter_kind *meter_kind_of(const char *meter); /* NULL: there is no such kind. */
/* The meter of the devices of a resource class: CUSTOM_PCI_TESLA_T4 gives "device:tesla-t4". */
const char *meter_of_device(const char *resource_class, char out[METER_MAX]);

#endif
