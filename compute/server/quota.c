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

/* 'project' may be "PROJECT/USER": then what this user has there. */
int64_t nova_used(struct rest_call *call, const char *project, const char *quota)
{
    const char                 *slash = strchr(project, '/'), *user = slash ? slash + 1 : NULL;
    const struct mirror_record *r = NULL;
    int64_t                     sum = 0;

    if (user)
        project = rest_str(call, arena_str(call->arena, slice_of(project, (size_t)(slash - project))));
    if (strcmp(quota, "server_groups") == 0) {
        while ((r = mirror_owned(call->mirror, SERVER_GROUP, project, r)) != NULL)
            sum += user == NULL || strcmp(SERVER_GROUP_OF(r)->user_id, user) == 0;
        return sum;
    }
    if (strcmp(quota, "instances") != 0 && strcmp(quota, "cores") != 0 && strcmp(quota, "ram") != 0 && strcmp(quota, "disk") != 0)
        return 0;   /* Limits of one request, of one thing, or of a user (key_pairs). */
    while ((r = mirror_owned(call->mirror, SERVER, project, r)) != NULL) {
        const Rs__NovaServer *s = SERVER_OF(r);
        if (strcmp(s->vm_state, "soft-delete") == 0 || s->flavor == NULL || (user && strcmp(s->user_id, user) != 0))
            continue;
        int64_t now = amount(s, s->flavor, quota), other = amount(s, s->new_flavor ? s->new_flavor : s->old_flavor, quota);
        sum += now > other ? now : other;   /* During a resize the larger one counts. */
    }
    return sum;
}

const struct rest_need *nova_claim(struct rest_call *call, const char *project, const char *user, const struct rest_need *needs, uint32_t count)
{
    const char             *own = rest_str(call, arena_printf(call->arena, "%s/%s", project, user));
    const struct rest_need *failed = rest_claim(call, project, needs, count);

    return failed || mirror_get(call->mirror, REST_QUOTAS, own) == NULL ? failed : rest_claim(call, own, needs, count);
}

struct rest *nova_rest(struct nova *nova) { return &nova->rest; }
