/* storage/blob/blob_survey.c - what is stored of many blobs at once, for who looks for fragments that are missing elsewhere
 * (storage/repair/mend.h); and dropping one fragment of a blob. */
#include <stdlib.h>
#include <string.h>

#include "storage/blob/blob_store_private.h"

/* --- One fragment after the other, in the order of the index. --- */

struct survey {
    struct blob_held *held;
    uint32_t          count, limit;
};

static bool survey_chunk(void *arg, struct slice key, struct slice value)
{
    struct survey    *s = arg;
    struct blob_held *h = s->count ? &s->held[s->count - 1] : NULL;
    struct chunk_id   id;
    struct place      place;

    if (index_key_decode(key, &id) || place_decode(value, &place) || id.fragment >= POLICY_FRAGMENTS_MAX)
        return true;
    if (!h || memcmp(h->blob, id.blob, 16) != 0 || h->fragment != id.fragment) {
        if (s->count == s->limit)
            return false;
        h = &s->held[s->count++];
        *h = (struct blob_held) { .fragment = id.fragment, .kind = place.kind };
        memcpy(h->blob, id.blob, 16);
    }
    h->chunks++;
    h->end = id.segment + 1;
    h->bytes += place.bytes;
    return true;
}

WAITS int blob_store_survey(struct blob_store *store, const uint8_t from[16], uint32_t limit, struct blob_held *ret_held,
                            uint32_t *ret_count, bool *ret_more)
{
    struct survey s = { .held = ret_held, .limit = limit };
    uint8_t       key[17] = { 'b' };
    int           rc = store_in_service(store);

    if (limit <= POLICY_FRAGMENTS_MAX)
        return -E_LIMIT;   /* Else one blob might not fit. */
    memcpy(key + 1, from, 16);
    if (rc == 0)
        rc = store_check(store, kv_scan(store->device->kv, slice_of(key, sizeof key), SLICE("c"), false, survey_chunk, &s),
                         "reading the index", NULL, 0);
    if (rc)
        return rc;
    *ret_more = s.count == limit;
    if (*ret_more)   /* Of the last blob there may be more: it comes next time. */
        for (const uint8_t *last = ret_held[limit - 1].blob; memcmp(ret_held[s.count - 1].blob, last, 16) == 0;)
            s.count--;
    *ret_count = s.count;
    return 0;
}

/* --- One chunk after the other. --- */

struct listing {
    struct chunk_id *id;
    uint32_t         count, limit;
};

static bool list_chunk(void *arg, struct slice key, struct slice value)
{
    struct listing *l = arg;

    (void)value;
    if (l->count == l->limit)
        return false;
    l->count += index_key_decode(key, &l->id[l->count]) == 0;
    return true;
}

WAITS int blob_store_list(struct blob_store *store, const struct chunk_id *after, uint32_t limit, struct chunk_id *ret_ids,
                          uint32_t *ret_count)
{
    struct listing l = { .id = ret_ids, .limit = limit };
    uint8_t        key[INDEX_KEY_BYTES + 1] = { 0 };   /* With a zero behind it: the first key after. */
    int            rc = store_in_service(store);

    index_key(after, key);
    if (rc == 0)
        rc = store_check(store, kv_scan(store->device->kv, slice_of(key, sizeof key), SLICE("c"), false, list_chunk, &l),
                         "reading the index", NULL, 0);
    if (rc == 0)
        *ret_count = l.count;
    return rc;
}

/* --- Of given blobs: which fragments are whole. --- */

struct holds {
    const uint8_t (*blob)[16];
    const uint32_t *end;
    uint32_t       *mask;
    uint32_t        at;          /* Of the blob at hand. */
    uint32_t        fragment, chunks, last;
};

static void holds_settle(struct holds *h)
{
    if (h->chunks && h->chunks == h->last && h->last >= h->end[h->at])
        h->mask[h->at] |= UINT32_C(1) << h->fragment;
    h->chunks = 0;
}

static bool holds_chunk(void *arg, struct slice key, struct slice value)
{
    struct holds   *h = arg;
    struct chunk_id id;

    (void)value;
    if (index_key_decode(key, &id) || id.fragment >= POLICY_FRAGMENTS_MAX)
        return true;
    if (memcmp(h->blob[h->at], id.blob, 16) != 0) {
        holds_settle(h);
        while (memcmp(h->blob[h->at], id.blob, 16) != 0)   /* Blobs of which nothing is here were passed over. */
            h->at++;
    }
    if (id.fragment != h->fragment)
        holds_settle(h);
    h->fragment = id.fragment;
    h->chunks++;
    h->last = id.segment + 1;
    return true;
}

WAITS int blob_store_holds(struct blob_store *store, const uint8_t (*blob)[16], const uint32_t *end, uint32_t count,
                           uint32_t *ret_mask)
{
    struct holds  h = { .blob = blob, .end = end, .mask = ret_mask };
    uint8_t     (*key)[17] = malloc(count * sizeof *key + 1);
    struct slice *prefix = calloc(count + 1, sizeof *prefix);
    int           rc = key && prefix ? store_in_service(store) : -ENOMEM;

    memset(ret_mask, 0, count * sizeof *ret_mask);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        key[i][0] = 'b';
        memcpy(key[i] + 1, blob[i], 16);
        prefix[i] = slice_of(key[i], sizeof key[i]);
    }
    if (rc == 0)
        rc = store_check(store, kv_scan_each(store->device->kv, prefix, count, holds_chunk, &h), "reading the index", NULL, 0);
    if (rc == 0 && count)
        holds_settle(&h);
    free(prefix);
    free(key);
    return rc;
}
