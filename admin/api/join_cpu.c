/* See join_cpu.h. */
#include "admin/api/join_cpu.h"

#include "admin/cloud_host.h"
#include "admin/services.h"
#include "base/json.h"
#include "compute/server/hypervisor/cpu_info.h"
#include "compute/server/server.h"

static const char *model_or_default(const char *model)
{
    return model && model[0] ? model : "host-model";
}

/* Takes 'host_cpu'. */
static json_t *compare(const json_t *cpu, const char *model, const char *host, json_t *host_cpu,
                       const char *host_model)
{
    bool leave = cpu_info_can_migrate(cpu, model, host_cpu, host_model);
    bool arrive = cpu_info_can_migrate(host_cpu, host_model, cpu, model);
    json_t *unlike = NULL;

    if (json_object_get(host_cpu, "model") && !(leave && arrive))
        unlike =
            json_pack("{s:s, s:s, s:b, s:b, s:b}", "host", host, "model", json_text_of(host_cpu, "model"),
                      "can_leave", leave, "can_arrive", arrive, "same_vendor",
                      strcmp(json_text_of(cpu, "vendor"), json_text_of(host_cpu, "vendor")) == 0);
    json_decref(host_cpu);
    return unlike;
}

json_t *join_find_unlike_cpu(struct cloud *cloud, const json_t *compute, const char *inherited_model)
{
    const struct cloud_plan *plan = cloud->plan;
    const json_t *cpu = json_object_get(compute, "cpu");
    const char *given = json_string_value(json_object_get(compute, "cpu_model"));
    const char *model = model_or_default(given ? given : inherited_model);
    json_t *unlike = NULL;

    if (!json_is_object(cpu))
        return NULL;
    /* While the cluster waits for its first machines, no host has registered. */
    if (plan->compute && !(plan->virt_type && strcmp(plan->virt_type, "qemu") == 0))
        unlike =
            compare(cpu, model, cloud_host_name(cloud), cpu_info_read(), model_or_default(plan->cpu_model));
    if (!cloud->services->nova)
        return unlike;
    for (const struct mirror_record *r = cloud->services->nova->rest.mirror.first[SERVER_HOST]; r;
         r = r->after) {
        const Rs__NovaHost *host = SERVER_HOST_OF(r);

        if (!unlike && strcmp(host->virt_type, "kvm") == 0)
            unlike = compare(cpu, model, host->name, json_loads(host->cpu_info, 0, NULL),
                             model_or_default(host->cpu_model));
    }
    return unlike;
}
