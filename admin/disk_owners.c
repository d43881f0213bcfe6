/* admin/disk_owners.c - see disk_owners.h. */
#include "admin/disk_owners.h"

#include "admin/services.h"
#include "base/schedule/flow_usage.h"
#include "control/mirror.h"
#include "proto/cinder.pb-c.h"
#include "proto/server.pb-c.h"
#include "proxy/rest/rest.h"

static const struct mirror_record *find_first_record(const struct rest *rest, const char *prefix)
{
    return rest->mirror.first[mirror_kind_of(&rest->mirror, prefix)];
}

void disk_owners_each(const struct cloud *cloud, void (*fn)(void *arg, const struct disk_owner *owner),
                      void *arg)
{
    const struct services *services = cloud->services;
    const struct mirror_record *r =
        services->cinder ? find_first_record(cinder_rest(services->cinder), "volume/") : NULL;

    for (; r; r = r->after) {
        const Rs__CinderVolume *volume = MIRROR_MESSAGE(r, Rs__CinderVolume);
        fn(arg,
           &(struct disk_owner){volume->id, volume->project_id, volume->name, NULL, volume->share != NULL});
    }
    for (r = services->nova ? find_first_record(nova_rest(services->nova), "server/") : NULL; r;
         r = r->after) {
        const Rs__NovaServer *server = MIRROR_MESSAGE(r, Rs__NovaServer);
        struct disk_owner owner = {server->rescue_disk, server->project_id, server->name, server->id, false};

        if (owner.disk_id[0])
            fn(arg, &owner);
        for (size_t i = 0; i < server->n_disks; i++) {
            owner.disk_id = server->disks[i]->disk_id;
            if (!server->disks[i]->volume_id[0])
                fn(arg, &owner);
        }
    }
}

struct search {
    struct env *env;
    const char *disk_id;
};

static void charge_if_sought(void *arg, const struct disk_owner *owner)
{
    const struct search *search = arg;

    if (strcmp(owner->disk_id, search->disk_id) == 0)
        task_charge_volume(search->env, owner->project_id, owner->disk_id);
}

void disk_owners_charge_task(const struct cloud *cloud, const char *disk_id)
{
    disk_owners_each(cloud, charge_if_sought, &(struct search){cloud->env, disk_id});
}
