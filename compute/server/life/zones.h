/* The failure zones of compute hosts, and the two rooms among them (ring/rooms.h). */
#ifndef COMPUTE_SERVER_LIFE_ZONES_H
#define COMPUTE_SERVER_LIFE_ZONES_H

#include "compute/server/life/life.h"
#include "ring/rooms.h"

/* These three give 0 for a zone that is not known. */

static inline uint32_t zone_of_node(const struct nova *nova, uint32_t node)
{
    return nova && nova->options.zone_of ? nova->options.zone_of(nova->options.ctx, node) : 0;
}

static inline uint32_t zone_of_host(const struct nova *nova, const char *name)
{
    const struct mirror_record *host = nova ? mirror_get(&nova->rest.mirror, SERVER_HOST, name) : NULL;

    return host ? zone_of_node(nova, SERVER_HOST_OF(host)->node) : 0;
}

/* Also 0 in a cloud without two rooms. */
static inline uint32_t room_of_host(const struct nova *nova, const char *name)
{
    return rooms_exist(nova->options.rooms) ? (uint16_t)zone_of_host(nova, name) : 0;
}

static inline bool host_room_is_out(const struct nova *nova, const char *name)
{
    uint32_t room = room_of_host(nova, name);

    return room && room == rooms_out(nova->options.rooms, env_now(nova->options.env));
}

#endif
