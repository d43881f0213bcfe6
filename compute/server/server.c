/* compute/server/server.c - one server in the hands of a request: found, judged, changed; see server.h. */
#include "compute/server/server.h"
#include "compute/server/image_wait.h"
#include "proxy/block/api/lazy_restore.h"
#include "proxy/rest/over_quota.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

const struct mirror_record *server_find(struct rest_call *call)
{
    return rest_find(call, SERVER, call->param[0], "Instance");
}

/* --- Beginning something. --- */

enum { ACTIONS_MAX = 500 /* Of one server. */, ACTIONS_AT_ONCE = 8 };

/* There may be several too many, since compute hosts add actions and may not delete any. */
void server_trim_actions(struct txn *txn, const char *server)
{
    const struct mirror_record *r = NULL, *dropped = NULL;
    int64_t                     excess = 1 - ACTIONS_MAX;

    while ((r = mirror_owned(txn->mirror, ACTION, server, r)) != NULL)
        excess++;
    for (int64_t i = 0; i < excess && i < ACTIONS_AT_ONCE; i++) {
        const struct mirror_record *oldest = NULL;

        while ((r = mirror_owned(txn->mirror, ACTION, server, r)) != NULL)
            if ((!dropped || r->create_revision > dropped->create_revision) && (!oldest || r->create_revision < oldest->create_revision))
                oldest = r;
        if (oldest == NULL)
            return;
        txn_drop(txn, CONTROL_DELETE, "%s", oldest->key);
        dropped = oldest;
    }
}

void server_action(struct rest_call *call, const Rs__NovaServer *server, const char *action, bool done)
{
    Rs__NovaAction a = RS__NOVA_ACTION__INIT;
    Rs__NovaEvent  event = RS__NOVA_EVENT__INIT, *events[] = { &event };

    a.server_id = server->id;
    a.request_id = call->rq->trace;
    a.project_id = (char *)(uintptr_t)call->project;
    a.user_id = call->who.user_id;
    a.action = rest_str(call, action);
    a.started_at = a.updated_at = rest_now_us(call);
    if (done) {
        event.event = rest_str(call, arena_printf(call->arena, "api_%s", action));
        event.started_at = event.finished_at = a.started_at;
        event.result = "Success";
        a.events = events;
        a.n_events = 1;
    }
    server_trim_actions(call->txn, server->id);
    txn_put(call->txn, &a.base, "action/%s/%s", server->id, call->rq->trace);
}

/* A restore in place holds the server by a task state without a job. */
static const char *quicker_way(const Rs__NovaServer *s, enum server_act act)
{
    if ((act != ACT_START && act != ACT_HARD_REBOOT) || s->job != RS__NOVA_JOB__NOVA_NOTHING || strcmp(s->task_state, "restoring") != 0)
        return "";
    return ". It can start when its restore in place has ended. A new server from a backup runs at once, while its data comes back: "
           "'ringstack backup restore ID', without --in-place";
}

int server_begin(struct rest_call *call, enum server_act act, struct server_edit *ret)
{
    const struct server_rule *rule = &server_rules[act];
    char                      why[SERVER_WHY_MAX];

    *ret = (struct server_edit) { .record = server_find(call) };
    ret->server = ret->record ? rest_copy(call, ret->record) : NULL;
    if (ret->server == NULL)
        return call->status;
    if (!server_lets(ret->server, act, call->admin, why))
        return rest_fail(call, 409, "%s%s", why, quicker_way(ret->server, act));
    const Rs__NovaDisk *root = server_root(ret->server);
    bool                snapshots = root && (rule->job == RS__NOVA_JOB__NOVA_SNAPSHOT || (act == ACT_SHELVE && !root->volume_id[0]));
    int                 lazy = snapshots ? cinder_lazy_check(nova_of(call)->options.cinder, root->disk_id, NULL) : 0;
    if (lazy == -E_CORRUPT || (lazy && act == ACT_SHELVE))
        return cinder_lazy_refuse(nova_of(call)->options.cinder, call, 409, root->disk_id);
    if (rule->job != RS__NOVA_JOB__NOVA_NOTHING) {
        bool fills_image = ret->server->job == RS__NOVA_JOB__NOVA_SNAPSHOT || ret->server->job == RS__NOVA_JOB__NOVA_DELETE;
        if (!fills_image || rule->job != RS__NOVA_JOB__NOVA_DELETE)   /* A deletion gives the unfinished image up. */
            ret->server->job_image = "";
        ret->server->job = rule->job;
        ret->server->task_state = rest_str(call, rule->task);
        ret->server->hard = act == ACT_HARD_REBOOT;
        ret->server->step = lazy ? IMAGE_AWAITS_ROOT : 0;
        ret->server->n_tried_hosts = 0;
        ret->server->request_id = call->rq->trace;
    }
    if (rule->action)
        server_action(call, ret->server, rule->action, rule->flags & ACT_AT_ONCE);
    return 0;
}

int server_put(struct rest_call *call, struct server_edit *edit)
{
    return rest_put(call, edit->record, &edit->server->base);
}

/* --- Names. --- */

char *server_host_name(struct rest_call *call, const char *name, const char *id)
{
    char   out[64];
    size_t size = 0;

    for (; *name && size < sizeof out - 1; name++) {
        unsigned char c = (unsigned char)*name;
        if (c == ' ' || c == '_' || c == '.')
            c = '-';
        if (c < 0x80 && (isalnum(c) || (c == '-' && size)))
            out[size++] = (char)tolower(c);
    }
    while (size && out[size - 1] == '-')
        size--;
    out[size] = '\0';
    return rest_str(call, size ? out : arena_printf(call->arena, "server-%s", id));
}

const char *server_admin_user(const Rs__NovaServer *server)
{
    const char *user = rest_pair(server->image_properties, server->n_image_properties, "os_admin_user");
    const char *os = rest_pair(server->image_properties, server->n_image_properties, "os_type");

    if (user && user[0])
        return user;
    return os && strcasecmp(os, "windows") == 0 ? "Administrator" : "root";
}

/* --- Disks. --- */

Rs__NovaDisk *server_root(const Rs__NovaServer *server)
{
    for (size_t i = 0; i < server->n_disks; i++)
        if (server->disks[i]->boot_index == 0)
            return server->disks[i];
    return NULL;
}

bool server_is_volume_backed(const Rs__NovaServer *server)
{
    const Rs__NovaDisk *root = server_root(server);
    return root && root->volume_id[0];
}

/* --- Quotas. --- */

int64_t server_disk(const Rs__NovaServer *server, const Rs__NovaFlavorCopy *flavor)
{
    return (server->image_id[0] ? flavor->disk : 0) + flavor->ephemeral + (flavor->swap + 1023) / 1024;
}

/* Keystone's unified limits hold beside this service's own quotas. */
static int64_t unified(struct rest_call *call, const char *project, const char *quota)
{
    static const struct { const char *quota, *limit; } names[] = {
        { "instances", "servers" }, { "cores", "class:VCPU" }, { "ram", "class:MEMORY_MB" }, { "disk", "class:DISK_GB" },
    };

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strcmp(names[i].quota, quota) == 0)
            return identity_limit(call->rest->identity, "nova", project, names[i].limit);
    return -1;
}

int64_t server_free(struct rest_call *call, const char *project, const char *quota)
{
    int64_t own = rest_limit(call, project, quota), other = unified(call, project, quota), limit = own < 0 || (other >= 0 && other < own) ? other : own;
    return limit < 0 ? INT64_MAX : limit - rest_used(call, project, quota);
}

static int check_unified(struct rest_call *call, const char *project, const struct rest_need *needs, int count)
{
    for (int i = 0; i < count; i++) {
        int64_t limit = unified(call, project, needs[i].quota), used = rest_used(call, project, needs[i].quota);
        if (limit < 0 || needs[i].more <= 0 || used + needs[i].more <= limit)
            continue;
        rest_over_quota(call, needs[i].quota, used, limit, needs[i].more);
        return rest_fail(call, 403, "Quota exceeded for %s: Requested %lld, but already used %lld of %lld %s", needs[i].quota, (long long)needs[i].more,
                         (long long)used, (long long)limit, needs[i].quota);
    }
    return 0;
}

int server_claim(struct rest_call *call, const char *project, int64_t instances, int64_t cores, int64_t ram, int64_t disk)
{
    const struct rest_need  needs[] = { { "instances", instances }, { "cores", cores }, { "ram", ram }, { "disk", disk } };
    const struct rest_need *failed = nova_claim(call, project, call->who.user_id, needs, 3);

    if (failed == NULL)
        return check_unified(call, project, needs, 4);
    return rest_fail(call, 403, "Quota exceeded for %s: Requested %lld, but already used %lld of %lld %s", failed->quota, (long long)failed->more,
                     (long long)rest_used(call, project, failed->quota), (long long)rest_limit(call, project, failed->quota), failed->quota);
}
