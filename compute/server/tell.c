/* compute/server/tell.c - what only the hypervisor of a server's host knows or can do: its console, its numbers, the password in its guest.
 *
 * Clients ask any proxy; one that has not the server asks the process of its host (METHOD_SERVER_ASK), which does the same as if it had been asked itself. */
#include <stdio.h>

#include "base/utf8.h"
#include "compute/server/freeze.h"
#include "compute/server/hypervisor/hypervisor.h"
#include "compute/server/plain_text.h"
#include "compute/server/server.h"
#include "storage/device/device.h"

enum { TELL_S = 60, PIECE_BYTES = 1024 * 1024 };

/* --- What it writes on its serial console. --- */

/* Text that JSON can hold: no escape sequences, no control bytes but line ends and tabs, nothing that is no UTF-8. */
static const char *clean(struct arena *arena, struct slice text)
{
    char *out = arena_alloc(arena, text.size + 1);

    if (out == NULL)
        return NULL;
    size_t size = plain_text(text, out);
    out[size] = '\0';
    utf8_repair(out);
    return out;
}

/* --- Numbers. --- */

static json_t *nic_json(const struct guest_stats *g, uint32_t i)
{
    return json_pack("{s:s, s:I, s:I, s:I, s:I, s:n, s:I, s:I, s:I, s:I, s:n}", "mac_address", g->nic[i].mac, "rx_octets", (json_int_t)g->nic[i].rx_bytes,
                     "rx_errors", (json_int_t)g->nic[i].rx_errors, "rx_drop", (json_int_t)g->nic[i].rx_drop, "rx_packets", (json_int_t)g->nic[i].rx_packets,
                     "rx_rate", "tx_octets", (json_int_t)g->nic[i].tx_bytes, "tx_errors", (json_int_t)g->nic[i].tx_errors, "tx_drop",
                     (json_int_t)g->nic[i].tx_drop, "tx_packets", (json_int_t)g->nic[i].tx_packets, "tx_rate");
}

/* Since 2.48 all hypervisors say it in the same words. */
static json_t *diagnostics_json(const Rs__NovaServer *s, const struct guest_stats *g)
{
    static const char *const states[8] = { "pending", "running", "pending", "paused", "shutdown", "pending", "crashed", "suspended" };
    json_t *nics = json_array(), *disks = json_array(), *cpus = json_array();
    int64_t vcpus = s->flavor ? s->flavor->vcpus : 1;

    for (uint32_t i = 0; i < g->nics; i++)
        json_array_append_new(nics, nic_json(g, i));
    for (uint32_t i = 0; i < g->disks; i++)
        json_array_append_new(disks, json_pack("{s:I, s:I, s:I, s:I, s:I}", "read_bytes", (json_int_t)g->disk[i].read_bytes, "read_requests",
                                               (json_int_t)g->disk[i].reads, "write_bytes", (json_int_t)g->disk[i].write_bytes, "write_requests",
                                               (json_int_t)g->disk[i].writes, "errors_count", (json_int_t)g->disk[i].errors));
    for (int64_t i = 0; i < vcpus; i++)   /* Only their sum is known. */
        json_array_append_new(cpus, json_pack("{s:I, s:I, s:n}", "id", (json_int_t)i, "time", (json_int_t)(g->cpu_ns / (uint64_t)vcpus), "utilisation"));
    return json_pack("{s:s, s:s, s:s, s:s, s:I, s:b, s:I, s:I, s:I, s:{s:I, s:I}, s:o, s:o, s:o}", "state", states[s->power_state & 7], "driver", "libvirt",
                     "hypervisor", "qemu", "hypervisor_os", "linux", "uptime", (json_int_t)g->uptime_s, "config_drive", s->config_drive, "num_cpus",
                     (json_int_t)vcpus, "num_nics", (json_int_t)g->nics, "num_disks", (json_int_t)g->disks, "memory_details", "maximum",
                     (json_int_t)(s->flavor ? s->flavor->ram : 0), "used", (json_int_t)(g->memory_kib / 1024), "nic_details", nics, "disk_details", disks,
                     "cpu_details", cpus);
}

static json_t *old_diagnostics_json(const Rs__NovaServer *s, const struct guest_stats *g)
{
    json_t *object = json_pack("{s:I, s:I, s:I}", "cpu0_time", (json_int_t)g->cpu_ns, "memory", (json_int_t)(s->flavor ? s->flavor->ram * 1024 : 0), "memory-rss",
                               (json_int_t)g->memory_kib);
    char name[64];

    for (uint32_t i = 0; i < g->disks; i++) {
        const struct { const char *what; uint64_t value; } rows[] = { { "read", g->disk[i].read_bytes }, { "read_req", g->disk[i].reads }, { "write", g->disk[i].write_bytes },
                                                                      { "write_req", g->disk[i].writes }, { "errors", g->disk[i].errors } };
        for (int k = 0; k < 5; k++) {
            snprintf(name, sizeof name, "%s_%s", g->disk[i].device, rows[k].what);
            json_object_set_new(object, name, json_integer((json_int_t)rows[k].value));
        }
    }
    for (uint32_t i = 0; i < g->nics; i++) {
        const struct { const char *what; uint64_t value; } rows[] = { { "rx", g->nic[i].rx_bytes }, { "tx", g->nic[i].tx_bytes } };
        for (int k = 0; k < 2; k++) {
            snprintf(name, sizeof name, "%s_%s", g->nic[i].mac, rows[k].what);
            json_object_set_new(object, name, json_integer((json_int_t)rows[k].value));
        }
    }
    return object;
}

/* --- Here, or there. --- */

/* Whoever asks is counted, for the hypervisor stays until he has his answer. */
WAITS static int tell(struct nova *nova, const Rs__NovaServer *s, const Rs__NovaAsk *q, struct arena *arena, json_t **ret, struct error *err)
{
    struct guest_stats *stats;
    const char         *shown;
    struct slice        text;
    int                 rc;

    switch (q->what) {
    case RS__NOVA_ASK__WHAT__CONSOLE:
        rc = guest_console(nova->hypervisor, s->id, q->lines, arena, &text, err);
        if (rc == 0)
            *ret = (shown = clean(arena, text)) ? json_string(shown) : NULL;
        break;
    case RS__NOVA_ASK__WHAT__NUMBERS:
        stats = arena_new(arena, struct guest_stats);
        rc = stats ? guest_get_stats(nova->hypervisor, s->id, stats, err) : -ENOMEM;
        if (rc == 0)
            *ret = q->version >= 48 ? diagnostics_json(s, stats) : old_diagnostics_json(s, stats);
        break;
    case RS__NOVA_ASK__WHAT__PASSWORD:
        rc = guest_set_password(nova->hypervisor, s->id, server_admin_user(s), q->password, err);
        *ret = json_null();
        break;
    case RS__NOVA_ASK__WHAT__FREEZE:
        rc = freezer_freeze(nova, s->id, err);
        *ret = json_null();
        break;
    case RS__NOVA_ASK__WHAT__THAW:
        rc = 0;
        *ret = freezer_thaw(nova, s->id) ? json_true() : json_false();
        break;
    default:
        return error_set(err, -E_TOO_NEW, "this version does not know that question");
    }
    return rc ? rc : *ret ? 0 : -ENOMEM;
}

WAITS static int tell_here(struct nova *nova, const Rs__NovaServer *s, const Rs__NovaAsk *q, struct arena *arena, json_t **ret, struct error *err)
{
    if (nova->hypervisor == NULL || nova->silent || nova->host.name == NULL || strcmp(nova->host.name, s->host) != 0)
        return error_set(err, -E_UNAVAILABLE, "host %s has the server, and does not answer", s->host);
    nova->telling++;
    int rc = tell(nova, s, q, arena, ret, err);
    if (--nova->telling == 0)
        waitq_wake_all(&nova->told);
    return rc;
}

/* From another node. */
WAITS static int handle(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct nova                *nova = ctx;
    const Rs__NovaAsk          *q = (const Rs__NovaAsk *)request->message->head;
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, q->server_id);
    const Rs__NovaServer       *s = record ? record_copy(&reply->arena, record->message) : NULL;
    json_t                     *answer = NULL;

    if (s == NULL)
        return record ? -ENOMEM : error_set(err, -ENOENT, "there is no such server here");
    int    rc = tell_here(nova, s, q, &reply->arena, &answer, err);
    char  *text = rc == 0 ? json_dumps(answer, JSON_ENCODE_ANY | JSON_COMPACT) : NULL;
    size_t size = text ? strlen(text) : 0;
    if (rc == 0 && text == NULL)
        rc = -ENOMEM;
    for (size_t at = 0; at < size && rc == 0; at += PIECE_BYTES)
        rc = rpc_message_add_bytes(reply, slice_of(text + at, size - at < PIECE_BYTES ? size - at : PIECE_BYTES));
    free(text);
    json_decref(answer);
    return rc;
}

static int read_answer(const struct rpc_message *reply, struct arena *arena, json_t **ret)
{
    char  *text = reply ? arena_alloc(arena, reply->payload_bytes) : NULL;
    size_t size = 0;

    if (text == NULL)
        return reply ? -ENOMEM : -E_SYNTAX;
    for (uint32_t i = 0; i < reply->parts_count; size += reply->parts[i++].size)
        memcpy(text + size, reply->parts[i].buf->data + reply->parts[i].offset, reply->parts[i].size);
    *ret = json_loadb(text, size, JSON_DECODE_ANY, NULL);
    return *ret ? 0 : -E_SYNTAX;
}

WAITS static int ask_host(struct nova *nova, const Rs__NovaHost *host, const Rs__NovaAsk *q, struct arena *arena, json_t **ret, struct error *err)
{
    struct rpc_message *message = rpc_message_new(), *reply = NULL;

    if (message == NULL || (message->head = record_copy(&message->arena, &q->base)) == NULL) {
        rpc_message_unref(message);
        return -ENOMEM;
    }
    int rc = rpc_call(nova->options.rpc, host->node, METHOD_SERVER_ASK, 0, message, env_now(nova->options.env) + TELL_S * NS_PER_S, &reply, err);
    if (rc == 0)
        rc = read_answer(reply, arena, ret);
    rpc_message_unref(message);
    rpc_message_unref(reply);
    return rc;
}

int nova_tell(struct nova *nova, const Rs__NovaServer *s, Rs__NovaAsk *q, struct arena *arena, json_t **ret, struct error *err)
{
    const struct mirror_record *host = mirror_get(&nova->rest.mirror, SERVER_HOST, s->host);

    q->server_id = s->id;
    if (host && SERVER_HOST_OF(host)->node && SERVER_HOST_OF(host)->node != nova->options.env->node_id && nova->options.rpc)
        return ask_host(nova, SERVER_HOST_OF(host), q, arena, ret, err);
    return tell_here(nova, s, q, arena, ret, err);
}

/* --- Beginning and end. --- */

static void answer_by(struct nova *nova, rpc_handler handler)
{
    if (nova->options.rpc)
        rpc_register(nova->options.rpc, METHOD_SERVER_ASK, "server-ask", &rs__nova_ask__descriptor, NULL, handler, nova);
}

void nova_tell_start(struct nova *nova)
{
    nova->silent = false;
    answer_by(nova, handle);
}

void nova_tell_stop(struct nova *nova)
{
    nova->silent = true;
    answer_by(nova, NULL);
    while (nova->telling > 0 && waitq_wait(&nova->told, TASK_FOREVER) == 0)
        ;
    freezer_stop(nova);
}
