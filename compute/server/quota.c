/* compute/server/quota.c - what projects may have of servers, and what they have. */
#include "compute/server/server.h"

const struct rest_quota nova_quotas[NOVA_QUOTAS] = {
    { "instances", 10 }, { "cores", 20 }, { "ram", 51200 }, { "metadata_items", 128 }, { "injected_files", 5 },
    { "injected_file_content_bytes", 10240 }, { "injected_file_path_bytes", 255 }, { "key_pairs", 100 }, { "server_groups", 10 },
    { "server_group_members", 10 },
    /* Old clients read and set them. What networks may have is their service's matter. */
    { "floating_ips", -1 }, { "fixed_ips", -1 }, { "security_groups", -1 }, { "security_group_rules", -1 },
};

static int64_t amount(const Rs__NovaServer *s, const Rs__NovaFlavorCopy *f, const char *quota)
{
    return f == NULL ? 0 : strcmp(quota, "cores") == 0 ? f->vcpus : strcmp(quota, "ram") == 0 ? f->ram : strcmp(quota, "disk") == 0 ? server_disk(s, f) : 1;
}

static void count_server(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    static const char *const quotas[] = { "instances", "cores", "ram", "disk" };
    const Rs__NovaServer    *s = (const Rs__NovaServer *)record;

    if (strcmp(s->vm_state, "soft-delete") == 0 || s->flavor == NULL)
        return;
    for (uint32_t i = 0; i < REST_COUNT(quotas); i++) {
        int64_t now = amount(s, s->flavor, quotas[i]), other = amount(s, s->new_flavor ? s->new_flavor : s->old_flavor, quotas[i]);
        int64_t larger = now > other ? now : other;   /* During a resize the larger one counts. */
        mirror_add(adder, larger, "%s %s", quotas[i], s->project_id);
        mirror_add(adder, larger, "%s %s/%s", quotas[i], s->project_id, s->user_id);
    }
}

static void count_group(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    mirror_add(adder, 1, "%s", record_text(record, "project_id"));
    mirror_add(adder, 1, "%s/%s", record_text(record, "project_id"), record_text(record, "user_id"));
}

/* 'project' may be "PROJECT/USER": then what this user has there. 0 for limits of one request, of one thing, or of a user (key_pairs). */
int64_t nova_used(struct rest_call *call, const char *project, const char *quota)
{
    static const struct mirror_counter servers = { SERVER, count_server }, groups = { SERVER_GROUP, count_group };

    if (strcmp(quota, "server_groups") == 0)
        return mirror_sum(call->mirror, &groups, "%s", project);
    return mirror_sum(call->mirror, &servers, "%s %s", quota, project);
}

const struct rest_need *nova_claim(struct rest_call *call, const char *project, const char *user, const struct rest_need *needs, uint32_t count)
{
    const char             *own = rest_str(call, arena_printf(call->arena, "%s/%s", project, user));
    const struct rest_need *failed = rest_claim(call, project, needs, count);

    return failed || mirror_get(call->mirror, REST_QUOTAS, own) == NULL ? failed : rest_claim(call, own, needs, count);
}

struct rest *nova_rest(struct nova *nova) { return &nova->rest; }
