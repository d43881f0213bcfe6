/* proxy/block/api/connection.c - the connections of os-initialize_connection, which come before their attachment.
 *
 * They are in the volume's record, and each has its own NBD name (credential.c). */
#include <stdlib.h>
#include <xxhash.h>

#include "base/array.h"
#include "proxy/block/api/attachment.h"

enum { CONNECTIONS_MAX = 2 * ATTACHMENTS_MAX };

/* A host is known by its name, because the rest of its connector may change between two calls. */
static const char *client_of(struct rest_call *call, const json_t *connector)
{
    const char *host = json_string_value(json_object_get(connector, "host"));

    if (host && host[0] && strlen(host) <= REST_TEXT_MAX)
        return host;
    char *text = json_dumps(connector, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
    unsigned long long hash = text ? XXH3_64bits(text, strlen(text)) : 0;
    const char *client = text ? arena_printf(call->arena, "#%016llx", hash) : NULL;
    free(text);
    return rest_str(call, client);
}

const char *connection_add(struct rest_call *call, Rs__CinderVolume *volume, const json_t *connector)
{
    const char *client = client_of(call, connector);
    size_t count = volume->n_connections;

    for (size_t i = 0; i < count; i++)
        if (!volume->connections[i]->attachment_id[0] && strcmp(volume->connections[i]->client, client) == 0)
            return volume->connections[i]->id;
    if (count >= CONNECTIONS_MAX) {
        rest_fail(call, 400,
                  "Invalid volume: A volume has up to %d connections. End some with os-terminate_connection.",
                  CONNECTIONS_MAX);
        return NULL;
    }
    Rs__CinderConnection *connection = record_new(call->arena, &rs__cinder_connection__descriptor);
    if (!connection || ARRAY_APPEND(call->arena, volume->connections, volume->n_connections, connection)) {
        rest_no_memory(call);
        return NULL;
    }
    connection->id = rest_new_id(call);
    connection->client = rest_str(call, client);
    return connection->id;
}

void connection_bind(Rs__CinderVolume *volume, const Rs__CinderAttachment *attachment)
{
    Rs__CinderConnection *chosen = NULL;

    for (size_t i = 0; i < volume->n_connections; i++) {
        if (volume->connections[i]->attachment_id[0])
            continue;
        chosen = volume->connections[i];
        if (strcmp(chosen->client, attachment->host) == 0)
            break;
    }
    if (chosen)
        chosen->attachment_id = attachment->id;
}

void connection_end_all(Rs__CinderVolume *volume)
{
    volume->n_connections = 0;
    volume->shared_name_ended = true;
}

static void remove_connection(Rs__CinderVolume *volume, size_t at)
{
    volume->n_connections--;
    for (size_t i = at; i < volume->n_connections; i++)
        volume->connections[i] = volume->connections[i + 1];
}

void connection_end_client(struct rest_call *call, Rs__CinderVolume *volume, const json_t *connector)
{
    if (!connector || json_is_null(connector) ||
        (json_is_object(connector) && json_object_size(connector) == 0)) {
        connection_end_all(volume);
        return;
    }
    const char *client = client_of(call, connector);
    for (size_t i = volume->n_connections; i-- > 0;)
        if (strcmp(volume->connections[i]->client, client) == 0)
            remove_connection(volume, i);
    volume->shared_name_ended = true;
}

void connection_end_attachment(Rs__CinderVolume *volume, const Rs__CinderAttachment *attachment)
{
    /* Another client of a multi-attach volume may be between os-initialize_connection and os-attach. */
    bool awaited = volume->multiattach && strcmp(volume->status, "attaching") == 0 && attachment->attached_at;

    for (size_t i = volume->n_connections; i-- > 0;) {
        const Rs__CinderConnection *c = volume->connections[i];
        bool its = c->attachment_id[0] ? strcmp(c->attachment_id, attachment->id) == 0
                                       : !awaited && strcmp(c->client, attachment->host) == 0;

        if (its || (volume->n_attachments == 0 && !awaited))
            remove_connection(volume, i);
    }
    volume->shared_name_ended = true;
}
