/* What other services ask about the disks of shares: who may open one, a freeze, and which are not served. */
#include "base/text.h"
#include "compute/network/private.h"
#include "compute/server/host.h"
#include "compute/share/host/share_host.h"
#include "compute/share/private.h"
#include "proto/cinder.pb-c.h"
#include "storage/device/device.h"

enum { FREEZE_CALL_S = SHARE_FREEZE_WAIT_S + 5 };

/* The mirror may be behind, and a host that has lost the share would then take the disk from its successor. */
WAITS static int read_server(struct manila *manila, const char *id, struct arena *arena,
                             const Rs__ShareServer **ret)
{
    const struct mirror *mirror = neutron_mirror(manila->neutron);
    const char *key = arena_printf(arena, "%s%s%s", mirror->prefix, neutron_kinds[SHARE_SERVER].prefix, id);
    struct control_entry entry;
    int rc = key ? control_get(mirror->control, slice_str(key), arena, &entry) : -ENOMEM;

    if (rc)
        return rc;
    *ret = record_unpack(arena, &rs__share_server__descriptor, entry.value);
    return *ret ? 0 : -E_CORRUPT;
}

int manila_check_host(struct manila *manila, const char *id, uint32_t node, struct slice placement,
                      struct error *err)
{
    const Rs__ShareServer *server = NULL;
    uint64_t claimed = 0;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    wait_group_add(&manila->callers, 1);
    int rc = read_server(manila, id, &arena, &server);
    wait_group_done(&manila->callers);
    /* A mount from before a move away and back would write over what the other host has done. */
    bool is_current = rc == 0 && slice_u64(placement, &claimed) && claimed == server->placement;
    const Rs__NovaHost *host = is_current ? host_find(&manila->nova->rest.mirror, server->host) : NULL;
    arena_done(&arena);
    if (rc && rc != -ENOENT)
        return error_set(err, -EAGAIN, "the share's host cannot be looked up: %s", error_text(rc));
    return host && host->node == node ? 0 : error_set(err, -EACCES, "share %s is not on that host", id);
}

WAITS static int ask_host(const struct manila *manila, uint32_t node, const char *id, bool thaw,
                          struct error *err)
{
    struct rpc *rpc = manila->nova->options.rpc;
    struct rpc_message *message = rpc_message_new(), *reply = NULL;
    Rs__ShareFreeze request = RS__SHARE_FREEZE__INIT;
    int rc = -ENOMEM;

    request.id = (char *)id;
    request.thaw = thaw;
    if (message && (message->head = record_copy(&message->arena, &request.base)))
        rc = rpc_call(rpc, node, METHOD_SHARE_FREEZE, 0, message,
                      env_now(manila->rest.env) + FREEZE_CALL_S * NS_PER_S, &reply, err);
    rpc_message_unref(message);
    rpc_message_unref(reply);
    return rc;
}

int share_freeze(void *ctx, const char *id, bool thaw, struct error *err)
{
    const struct manila *manila = ctx;
    const Rs__NovaHost *host = host_find(&manila->nova->rest.mirror, share_host(manila, id));

    if (host == NULL)
        return error_set(err, -ENOENT, "the share has no host");
    return ask_host(manila, host->node, id, thaw, err);
}

json_t *manila_troubles(struct manila *manila)
{
    const struct mirror *volumes = manila->rest.borrowed;
    json_t *troubles = json_array();

    for (const struct mirror_record *r = volumes->first[mirror_kind_of(volumes, "volume/")]; r;
         r = r->after) {
        const Rs__CinderVolume *v = MIRROR_MESSAGE(r, Rs__CinderVolume);

        if (v->share == NULL || !v->share->served)
            continue;
        const char *why = v->share->fault[0] ? v->share->fault : share_outage(manila, v->id);
        if (why)
            json_array_append_new(troubles, json_pack("{s:s, s:s, s:s, s:s, s:s}", "id", v->id, "name",
                                                      v->name, "project", v->project_id, "host",
                                                      share_host(manila, v->id), "why", why));
    }
    return troubles;
}
