/* storage/device/kv_rocks_unreadable.c - finds the key whose damaged value ended a scan.
 *
 * RocksDB does not name it. But an iterator fails only if that key is within its bounds, so it can be searched for
 * byte by byte. */
#include "storage/device/kv_rocks_private.h"

rocksdb_iterator_t *rocks_iterate(struct rocks *r, rocksdb_readoptions_t *options, struct slice from,
                                  struct slice to, bool reverse)
{
    /* Without a bound, the step past the last key of a range walks over every deleted key behind it. */
    rocksdb_readoptions_set_iterate_lower_bound(options, from.size ? (const char *)from.data : NULL,
                                                from.size);
    rocksdb_readoptions_set_iterate_upper_bound(options, to.size ? (const char *)to.data : NULL, to.size);
    rocksdb_iterator_t *it = rocksdb_create_iterator(r->db, options);

    if (reverse)
        rocksdb_iter_seek_to_last(it);
    else
        rocksdb_iter_seek_to_first(it);
    return it;
}

struct search {
    struct rocks *rocks;
    rocksdb_readoptions_t *options;
    struct slice from, to;
    bool reverse;
    bool failed; /* A probe met something else than the damaged value. */
};

/* The key comes first in any range that has it, so a readable value means that it is damaged only now and then. */
static bool has_it(struct search *s, struct slice from, struct slice to)
{
    char *error = NULL;

    if (to.size && slice_compare(from, to) >= 0)
        return false;
    rocksdb_iterator_t *it = rocks_iterate(s->rocks, s->options, from, to, s->reverse);
    bool readable = rocksdb_iter_valid(it);
    rocksdb_iter_get_error(it, &error);
    rocksdb_iter_destroy(it);
    bool damaged = rocks_is_value_damage(error);
    s->failed = s->failed || readable || (error && !damaged);
    rocksdb_free(error);
    return damaged;
}

static bool is_at_least(struct search *s, struct slice key)
{
    return s->reverse ? has_it(s, key, s->to) : !has_it(s, s->from, key);
}

struct slice rocks_find_unreadable(struct rocks *r, rocksdb_readoptions_t *options, struct slice from,
                                   struct slice to, bool reverse, uint8_t key[KV_KEY_MAX + 1])
{
    struct search s = {.rocks = r, .options = options, .from = from, .to = to, .reverse = reverse};

    if (!has_it(&s, from, to))
        return SLICE_NONE;
    for (size_t size = 0; size <= KV_KEY_MAX && !s.failed; size++) {
        key[size] = 0;
        if (!is_at_least(&s, slice_of(key, size + 1)))
            return s.failed ? SLICE_NONE : slice_of(key, size);
        for (uint8_t bit = 0x80; bit; bit >>= 1) {
            key[size] |= bit;
            if (!is_at_least(&s, slice_of(key, size + 1)))
                key[size] &= (uint8_t)~bit;
        }
    }
    return SLICE_NONE;
}
