/* See brought_back.h. */
#include "proxy/object/brought_back.h"

#include <assert.h>

#include "base/hex.h"

/* "TIME VERSION ETAG", with the version percent-encoded. */
bool migrated_from_parse(struct slice text, struct migrated_from *ret_origin)
{
    size_t size = 0;

    slice_cut(&text, ' ');
    struct slice encoded = slice_cut(&text, ' ');
    for (size_t i = 0; i < encoded.size; i++) {
        uint8_t byte = encoded.data[i];

        if (byte == '%') {
            if (encoded.size - i < 3 || !hex_decode(&byte, 1, slice_of(encoded.data + i + 1, 2)))
                return false;
            i += 2;
        }
        if (byte == 0 || size == MIGRATED_VERSION_MAX)
            return false;
        ret_origin->version[size++] = (char)byte;
    }
    ret_origin->version[size] = '\0';
    ret_origin->etag = text;
    return size > 0 && text.size > 0;
}

bool migrated_from_read(const Rs__ObjectMeta *meta, struct migrated_from *ret_origin)
{
    for (size_t i = 0; i < meta->n_meta; i++)
        if (slice_is(pb_slice(meta->meta[i]->name), "migrated-from"))
            return migrated_from_parse(pb_slice(meta->meta[i]->value), ret_origin);
    return false;
}

bool may_be_brought_back(const Rs__ObjectMeta *meta)
{
    struct migrated_from origin;

    return !meta->delete_marker && (meta_is_replica(meta) || migrated_from_read(meta, &origin));
}

Rs__ReplicaState *brought_back_presume(Rs__ObjectMeta *meta, const Rs__ReplicationRule *rule,
                                       struct arena *arena)
{
    struct migrated_from origin;

    assert(!replica_state(meta, rule));
    Rs__ReplicaState *state = replica_state_make(meta, rule, arena);
    if (!state)
        return NULL;
    state->unconfirmed = true;
    state->same_id = meta_is_replica(meta) || !migrated_from_read(meta, &origin);
    if (state->same_id)
        return state;
    state->remote_version = pb_data(arena_dup(arena, slice_str(origin.version)));
    return state->remote_version.data ? state : NULL;
}

uint32_t brought_back_unsent(const Rs__ObjectMeta *meta, const Rs__ReplicationRule *rule)
{
    const Rs__ObjectReplication *times = meta->replication;

    if (!times || replica_state(meta, rule) || !may_be_brought_back(meta))
        return 0;
    return (times->tags_us ? REPLICA_TAGS : 0) | (times->retention_us ? REPLICA_RETENTION : 0) |
           (times->hold_us ? REPLICA_HOLD : 0);
}
