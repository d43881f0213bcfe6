/* See row_loose.h. */
#include "storage/row/row_loose.h"

static struct row_loose_hint *find_hint(struct row_loose *loose, const uint8_t *shard, bool listed)
{
    for (struct row_loose_hint *h = loose->hint; h < loose->hint + ROW_LOOSE_HINTS; h++)
        if (h->rows && h->listed == listed && memcmp(h->shard, shard, SHARD_ID_BYTES) == 0)
            return h;
    return NULL;
}

/* In place of the smallest. */
static struct row_loose_hint *start_hint(struct row_loose *loose, const uint8_t *shard, bool listed)
{
    struct row_loose_hint *smallest = loose->hint;

    for (struct row_loose_hint *h = loose->hint; h < loose->hint + ROW_LOOSE_HINTS && smallest->rows; h++)
        if (h->rows < smallest->rows)
            smallest = h;
    *smallest = (struct row_loose_hint){.listed = listed};
    memcpy(smallest->shard, shard, SHARD_ID_BYTES);
    return smallest;
}

static void widen_hint(struct row_loose_hint *h, struct slice name)
{
    name.size = name.size < ROW_LOOSE_PREFIX ? name.size : ROW_LOOSE_PREFIX;
    if (h->first_size == 0 || slice_compare(name, slice_of(h->first, h->first_size)) < 0) {
        memcpy(h->first, name.data, name.size);
        h->first_size = (uint8_t)name.size;
    }
    if (slice_compare(name, slice_of(h->last, h->last_size)) > 0) {
        memcpy(h->last, name.data, name.size);
        h->last_size = (uint8_t)name.size;
    }
}

void row_loose_add(struct row_loose *loose, const uint8_t *shard, struct slice name, uint64_t shard_rows,
                   int64_t now)
{
    struct row_loose_hint *h = find_hint(loose, shard, false);

    if (!h)
        h = start_hint(loose, shard, false);
    widen_hint(h, name);
    h->rows++;
    h->worth = ROW_LOOSE_MIN + shard_rows / ROW_LOOSE_SPARSEST;
    h->changed_at = now;
}

void row_loose_remove(struct row_loose *loose, const uint8_t *shard)
{
    struct row_loose_hint *h = find_hint(loose, shard, false);

    if (h)
        h->rows--;
}

void row_loose_put_back(struct row_loose *loose, const struct row_loose_hint *hint, struct slice first,
                        struct slice last)
{
    struct row_loose_hint *h = find_hint(loose, hint->shard, true);

    if (!h)
        h = start_hint(loose, hint->shard, true);
    widen_hint(h, first);
    widen_hint(h, last);
    h->rows += hint->rows;
    h->onward |= hint->onward;
    h->failures = hint->failures;
    h->retry_at = hint->retry_at;
}

void row_loose_met(struct row_loose *loose, const uint8_t *shard, struct slice first, struct slice last,
                   uint64_t rows, bool onward)
{
    if (rows < ROW_LOOSE_MIN)
        return;
    struct row_loose_hint hint = {.rows = rows, .onward = onward};
    memcpy(hint.shard, shard, SHARD_ID_BYTES);
    row_loose_put_back(loose, &hint, first, last);
}

static bool is_due(const struct row_loose_hint *h, int64_t now, int64_t quiet_since)
{
    if (h->rows == 0 || h->rows < h->worth || (h->failures && now < h->retry_at))
        return false;
    return h->listed || h->changed_at <= quiet_since || h->rows >= ROW_LOOSE_IMPATIENT;
}

bool row_loose_take(struct row_loose *loose, int64_t now, int64_t quiet_since,
                    struct row_loose_hint *ret_hint)
{
    struct row_loose_hint *largest = NULL;

    for (struct row_loose_hint *h = loose->hint; h < loose->hint + ROW_LOOSE_HINTS; h++)
        if (is_due(h, now, quiet_since) && (!largest || h->rows > largest->rows))
            largest = h;
    if (!largest)
        return false;
    *ret_hint = *largest;
    largest->rows = 0;
    return true;
}
