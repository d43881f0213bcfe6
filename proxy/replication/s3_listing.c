/* Compares a page of versions with the destination's listing, which spares a request for each; see look.h. */
#include <stdio.h>
#include <xxhash.h>

#include "base/counter.h"
#include "base/hex.h"
#include "proxy/replication/look.h"
#include "proxy/backup/target/versions.h"

COUNTER(replication_listed, "Versions whose copies a comparison found in their destination's listing.");

struct matching {
    const struct version_page *page;
    const Rs__ReplicationRule *destination;
    bool *confirmed;
    uint32_t first; /* Earlier items have earlier names than the listing's last. */
};

static bool is_settled(const Rs__ReplicaState *state)
{
    return state && !state->owed && !state->unconfirmed && (state->same_id || state->remote_version.len);
}

static bool has_id(const Rs__ObjectMeta *meta, const Rs__ReplicaState *state, const char *listed)
{
    uint8_t id[VERSION_BYTES];
    char text[VERSION_TEXT_MAX + 1];

    if (!state->same_id)
        return slice_is(pb_slice(state->remote_version), listed) && strcmp(listed, "null") != 0;
    replica_id(meta, id);
    hex_encode(text, id, sizeof id);
    return strcmp(text, listed) == 0;
}

static bool has_etag(const Rs__ObjectMeta *meta, uint64_t listed)
{
    char hex[33], quoted[64];
    struct slice etag;

    object_etag(meta, hex, &etag);
    snprintf(quoted, sizeof quoted, "\"%.*s\"", SLICE_ARG(etag));
    return listed == XXH3_64bits(quoted, strlen(quoted)) || listed == XXH3_64bits(etag.data, etag.size);
}

static bool is_copy_of(const struct version_item *item, const Rs__ReplicaState *state,
                       const struct target_version *copy)
{
    const Rs__ObjectMeta *meta = item->meta;

    if (!is_settled(state) || !has_id(meta, state, copy->id))
        return false;
    if (meta->delete_marker || copy->is_marker)
        return meta->delete_marker && copy->is_marker;
    if (copy->size != object_size_of(meta, item->stored))
        return false;
    /* A listing shows no checksum. */
    return state->other_etag ? meta->checksum.len == 0 : has_etag(meta, copy->etag);
}

static void match_version(void *ctx, struct slice key, const struct target_version *copy)
{
    struct matching *m = ctx;
    const struct version_item *items = m->page->items;

    while (m->first < m->page->count && slice_compare(items[m->first].name, key) < 0)
        m->first++;
    for (uint32_t i = m->first; i < m->page->count && slice_equal(items[i].name, key); i++) {
        if (m->confirmed[i] || !is_copy_of(&items[i], replica_state(items[i].meta, m->destination), copy))
            continue;
        m->confirmed[i] = true;
        counter_inc(replication_listed);
    }
}

void s3_confirm_by_listing(struct look *look, const Rs__ReplicationRule *destination, struct slice after,
                           const struct version_page *page, bool *ret_confirmed)
{
    struct matching matching = {page, destination, ret_confirmed, 0};
    struct target_version_range range = {destination->bucket, after, SLICE_NONE, match_version, &matching};

    for (uint32_t i = 0; i < page->count; i++) {
        ret_confirmed[i] = false;
        if (is_settled(replica_state(page->items[i].meta, destination)))
            range.last = page->items[i].name;
    }
    if (range.last.size && look_connect(look) == 0)
        (void)target_list_versions(*look->client, &range, &(struct error){0});
    look->blame = BLAME_HERE;
}
