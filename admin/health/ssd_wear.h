/* admin/health/ssd_wear.h - how much of its endurance a SATA SSD has used, by smartctl's JSON. Pure. */
#ifndef ADMIN_HEALTH_SSD_WEAR_H
#define ADMIN_HEALTH_SSD_WEAR_H

#include <jansson.h>
#include <stdint.h>

/* 'all' is the whole output, with reals for numbers. In percent, which may be over 100; 0 if the disk does not say. */
uint32_t ssd_wear_percent(const json_t *all);

#endif
