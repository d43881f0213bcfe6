/* proxy/block/api/metadata_api.c - metadata of volumes and snapshots, whole and by name.
 *
 * Since 3.15 a volume's metadata has an ETag, and whoever changes it may say which one he has seen (If-Match). */
#include <openssl/evp.h>
#include <stdlib.h>

#include "base/hex.h"
#include "proxy/block/api/private.h"

/* Either of the two, by the route. */
struct owner {
    const struct mirror_record *record;
    Rs__CinderVolume           *volume;
    Rs__CinderSnapshot         *snapshot;
    struct rest_pairs           pairs;
};

static int open_owner(struct rest_call *call, struct owner *o)
{
    *o = (struct owner) { 0 };
    if (!slice_starts(slice_str(call->route->path), SLICE("/snapshots"))) {
        o->volume = cinder_volume_copy(call, &o->record);
        if (o->volume)
            o->pairs = PAIRS(o->volume, metadata);
    } else {
        o->snapshot = cinder_snapshot_copy(call, &o->record);
        if (o->snapshot)
            o->pairs = PAIRS(o->snapshot, metadata);
    }
    return o->volume || o->snapshot ? 0 : call->status;
}

static int put_owner(struct rest_call *call, struct owner *o, struct rest_pairs pairs)
{
    if (o->snapshot) {
        SET_PAIRS(o->snapshot, metadata, pairs);
        return rest_put(call, o->record, &o->snapshot->base);
    }
    if (rest_is_word("maintenance uploading", slice_str(o->volume->status)))
        return rest_fail(call, 400, "Invalid volume: Updating volume metadata is not allowed for volumes in %s status.", o->volume->status);
    SET_PAIRS(o->volume, metadata, pairs);
    return cinder_volume_put(call, o->record, o->volume);
}

/* --- ETags. --- */

static const char *etag_of(struct rest_call *call, struct rest_pairs pairs)
{
    json_t  *object = rest_pairs_json(pairs.pair, pairs.count);
    char    *text = json_dumps(object, JSON_COMPACT | JSON_SORT_KEYS);
    uint8_t  digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    char     hex[33] = "";

    if (text && EVP_Digest(text, strlen(text), digest, &size, EVP_md5(), NULL) == 1)
        hex_encode(hex, digest, 16);
    free(text);
    json_decref(object);
    return rest_str(call, hex);
}

static int check_etag(struct rest_call *call, const struct owner *o)
{
    struct slice wanted = http_header(call->rq, "If-Match"), have = slice_str(etag_of(call, o->pairs));

    if (o->snapshot || call->version < 15 || wanted.size == 0 || slice_equal(wanted, SLICE("*")) ||
        memmem(wanted.data, wanted.size, have.data, have.size))
        return 0;
    return rest_fail(call, 412, "The metadata was changed meanwhile.");
}

/* --- Handlers. --- */

static int answer(struct rest_call *call, const struct owner *o, struct rest_pairs pairs)
{
    if (o->volume && call->version >= 15)
        call->etag = etag_of(call, pairs);
    return rest_answer_one(call, "metadata", rest_pairs_json(pairs.pair, pairs.count));
}

int cinder_metadata_get(struct rest_call *call)
{
    struct owner o;
    return open_owner(call, &o) ? call->status : answer(call, &o, o.pairs);
}

static int merge(struct rest_call *call, struct owner *o, struct rest_pairs old)
{
    struct rest_pairs pairs;

    if (rest_pairs_merge(call, old, call->body, &pairs) || put_owner(call, o, pairs))
        return call->status;
    return answer(call, o, pairs);
}

int cinder_metadata_add(struct rest_call *call)
{
    struct owner o;
    return open_owner(call, &o) ? call->status : merge(call, &o, o.pairs);
}

int cinder_metadata_replace(struct rest_call *call)
{
    struct owner o;
    return open_owner(call, &o) || check_etag(call, &o) ? call->status : merge(call, &o, (struct rest_pairs) { 0 });
}

static int missing(struct rest_call *call, const struct owner *o)
{
    return rest_fail(call, 404, "%s %s has no metadata with key %s.", o->volume ? "Volume" : "Snapshot", call->param[0], call->param[1]);
}

int cinder_metadata_item_get(struct rest_call *call)
{
    struct owner o;

    if (open_owner(call, &o))
        return call->status;
    const char *value = rest_pair(o.pairs.pair, o.pairs.count, call->param[1]);
    return value ? rest_answer_one(call, "meta", json_pack("{s:s}", call->param[1], value)) : missing(call, &o);
}

int cinder_metadata_item_put(struct rest_call *call)
{
    struct owner      o;
    struct rest_pairs pairs;

    if (open_owner(call, &o) || check_etag(call, &o))
        return call->status;
    if (json_object_get(call->body, call->param[1]) == NULL)
        return rest_fail(call, 400, "Request body and URI mismatch");
    if (json_object_size(call->body) > 1)
        return rest_fail(call, 400, "Request body contains too many items");
    if (rest_pairs_merge(call, o.pairs, call->body, &pairs) || put_owner(call, &o, pairs))
        return call->status;
    return rest_answer_one(call, "meta", json_deep_copy(call->body));
}

int cinder_metadata_item_delete(struct rest_call *call)
{
    struct owner      o;
    struct rest_pairs pairs;

    if (open_owner(call, &o))
        return call->status;
    int rc = rest_pairs_drop(call, o.pairs, call->param[1], &pairs);
    return rc == -ENOENT ? missing(call, &o) : rc ? rc : put_owner(call, &o, pairs);
}
