/* The call by which a compute host without the proxy role has a proxy do a step (life/delegate.c). */
#include "base/record.h"
#include "compute/server/private.h"
#include "storage/device/device.h"

enum { METADATA_MS = 10000 };

int nova_delegate_call(struct nova *nova, const Rs__NovaStep *step, int64_t ms,
                       struct rpc_message **ret_reply, struct error *err)
{
    uint32_t proxy = nova->options.proxy_for(nova->options.ctx, step->server_id);

    if (proxy == 0)
        return error_set(err, -EAGAIN, "no proxy is up");
    struct rpc_message *message = rpc_message_new();
    int rc = message && (message->head = record_copy(&message->arena, &step->base)) ? 0 : -ENOMEM;
    if (rc == 0)
        rc = rpc_call(nova->options.rpc, proxy, METHOD_HOST_STEP, 0, message,
                      env_now(nova->options.env) + ms * NS_PER_MS, ret_reply, err);
    rpc_message_unref(message);
    /* A proxy that went away is no fault of the server, and uses up none of its tries. */
    return rc == -E_CLOSED || (rc == -ECANCELED && !task_cancelled()) ||
                   (rc && nova->options.proxy_for(nova->options.ctx, step->server_id) != proxy)
               ? -EAGAIN
               : rc;
}

const Rs__NovaServer *nova_delegate_metadata(struct nova *nova, const char *server_id, const char *port_id,
                                             struct arena *arena)
{
    Rs__NovaStep step = RS__NOVA_STEP__INIT;
    struct rpc_message *reply = NULL;

    step.what = RS__NOVA_STEP__WHAT__METADATA;
    step.server_id = (char *)server_id;
    step.id = (char *)port_id;
    int rc = nova_delegate_call(nova, &step, METADATA_MS, &reply, NULL);
    const Rs__NovaServer *s =
        rc == 0 && reply && reply->head ? ((const Rs__NovaStepReply *)reply->head)->server : NULL;
    s = s ? record_copy(arena, &s->base) : NULL;
    rpc_message_unref(reply);
    return s;
}
