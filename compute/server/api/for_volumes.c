/* Answers the volume service's questions about servers (proxy/block/api/servers.h). */
#include <stdio.h>

#include "compute/server/life/lease.h"
#include "proxy/block/api/servers.h"

static void add_zones(void *ctx, json_t *zones)
{
    const struct nova *nova = ctx;

    for (const struct mirror_record *r = nova->rest.mirror.first[AGGREGATE]; r; r = r->after) {
        const Rs__NovaAggregate *aggregate = AGGREGATE_OF(r);
        const char *zone = rest_pair(aggregate->metadata, aggregate->n_metadata, "availability_zone");

        if (zone && zone[0])
            json_object_set_new(zones, zone, json_null());
    }
}

/* A guest that is just starting may have read the old size. */
static bool is_to_be_told(const struct nova *nova, const Rs__NovaServer *s)
{
    return s->host[0] && !life_host_is_dead(nova, s->host) && (life_guest_is_on(s) || life_job_boots(s));
}

static bool has_failed(const struct nova *nova, const Rs__NovaServer *s, const char *request_id)
{
    char id[MIRROR_KEY_MAX];

    snprintf(id, sizeof id, "%s/%s", s->id, request_id);
    const struct mirror_record *action = mirror_get(&nova->rest.mirror, ACTION, id);
    return action && ACTION_OF(action)->message[0];
}

static struct cinder_growth growth(void *ctx, const char *volume_id, int64_t gib, const char *request_id)
{
    const struct nova *nova = ctx;
    struct cinder_growth found = {.known_gib = gib};

    MIRROR_EACH_BY(r, &nova->rest.mirror, SERVER, "disks.volume_id", volume_id) {
        const Rs__NovaServer *s = SERVER_OF(r);

        if (!is_to_be_told(nova, s))
            continue;
        found.failed |= has_failed(nova, s, request_id);
        for (size_t i = 0; i < s->n_disks; i++)
            if (strcmp(s->disks[i]->volume_id, volume_id) == 0 && s->disks[i]->size < found.known_gib)
                found.known_gib = s->disks[i]->size;
    }
    return found;
}

static bool is_detaching(void *ctx, const char *server_id, const char *attachment_id)
{
    const struct nova *nova = ctx;
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, server_id);

    for (size_t i = 0; record && i < SERVER_OF(record)->n_disks; i++) {
        const Rs__NovaDisk *disk = SERVER_OF(record)->disks[i];

        if (strcmp(disk->attachment_id, attachment_id) == 0)
            return disk->state == RS__NOVA_PART_STATE__NOVA_LEAVING;
    }
    return false;
}

static void on_server(void *ctx, const char *key)
{
    struct nova *nova = ctx;
    const struct mirror_record *record = key ? mirror_find(&nova->rest.mirror, SERVER, key) : NULL;

    for (size_t i = 0; record && i < SERVER_OF(record)->n_disks; i++)
        cinder_review_volume(nova->options.cinder, SERVER_OF(record)->disks[i]->volume_id);
}

void nova_for_volumes_start(struct nova *nova)
{
    static const struct cinder_servers servers = {
        .add_zones = add_zones, .growth = growth, .is_detaching = is_detaching};

    if (nova->options.cinder == NULL)
        return;
    nova->for_volumes = (struct mirror_listener){.changed = on_server, .ctx = nova};
    mirror_listen(&nova->rest.mirror, &nova->for_volumes);
    cinder_set_servers(nova->options.cinder, &servers, nova);
}

void nova_for_volumes_stop(struct nova *nova)
{
    if (nova->for_volumes.ctx == NULL)
        return;
    cinder_set_servers(nova->options.cinder, NULL, NULL);
    mirror_unlisten(&nova->rest.mirror, &nova->for_volumes);
}
