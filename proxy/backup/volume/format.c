/* proxy/backup/volume/format.c - see format.h. */
#include "proxy/backup/volume/format.h"

#include <openssl/evp.h>
#include <stdlib.h>

#include "base/hex.h"
#include "base/text.h"

enum { FORMAT_VERSION = 1, ENCRYPTED_VERSION = 2, SEALED_VERSION = 3, FOOTER_HASHED = 48, FOOTER_HASH_BYTES = 16, SHA256_BYTES = 32, SHA256_HEX = 64 };
#define FORMAT_NAME "ringstack-backup"
static const uint8_t magic[8] = { 'R', 'S', 'B', 'A', 'C', 'K', 'U', 'P' };

/* --- The index of a part:  entries, then
 *     0 magic   8 version   12 part   16 entries   20 0   24 offset of the first entry   32 id   48 hash
 * The hash is of everything from the first entry up to here. --- */

/* False: no memory. */
static bool hash_tail(const uint8_t *tail, size_t size, uint8_t ret[SHA256_BYTES])
{
    return EVP_Digest(tail, size, ret, NULL, EVP_sha256(), NULL) == 1;
}

size_t part_index_encode(const struct part_index *index, uint8_t *out)
{
    uint8_t *at = out, digest[SHA256_BYTES] = { 0 };

    for (uint32_t i = 0; i < index->count; i++, at += BACKUP_ENTRY_BYTES) {
        const struct chunk_entry *e = &index->entry[i];
        put_u16le(at, e->chunk);
        put_u16le(at + 2, e->backup);
        put_u32le(at + 4, e->offset);
        put_u32le(at + 8, e->size);
        memcpy(at + 12, e->hash, BACKUP_HASH_BYTES);
        if (index->sealed) {
            put_u16le(at + 28, e->stored);
            put_u16le(at + 30, e->live);
        }
    }
    memset(at, 0, BACKUP_FOOTER_BYTES);
    memcpy(at, magic, sizeof magic);
    put_u32le(at + 8, index->sealed ? SEALED_VERSION : FORMAT_VERSION);
    put_u32le(at + 12, index->number);
    put_u32le(at + 16, index->count);
    put_u64le(at + 24, index->at);
    memcpy(at + 32, index->id, UUID_BYTES);
    hash_tail(out, (size_t)(at - out) + FOOTER_HASHED, digest);   /* Without memory it is one that nobody accepts. */
    memcpy(at + FOOTER_HASHED, digest, FOOTER_HASH_BYTES);
    return (size_t)(at - out) + BACKUP_FOOTER_BYTES;
}

static bool entry_decode(const uint8_t *at, uint32_t chain, bool sealed, struct chunk_entry *ret)
{
    uint32_t seal = sealed ? BACKUP_SEAL_BYTES : 0;

    *ret = (struct chunk_entry) { .chunk = get_u16le(at), .backup = get_u16le(at + 2), .offset = get_u32le(at + 4),
                                  .size = get_u32le(at + 8), .stored = sealed ? get_u16le(at + 28) : BACKUP_ALL_BLOCKS,
                                  .live = sealed ? get_u16le(at + 30) : BACKUP_ALL_BLOCKS };
    memcpy(ret->hash, at + 12, sealed ? BACKUP_SEALED_HASH_BYTES : BACKUP_HASH_BYTES);
    return ret->chunk < BACKUP_PART_CHUNKS && ret->backup < chain && ret->live && !(ret->live & ~ret->stored) && ret->size > seal &&
           ret->size <= entry_plain_bytes(ret) + seal && ret->offset <= BACKUP_PART + BACKUP_PART_CHUNKS * seal - ret->size;
}

int part_index_decode(struct slice tail, uint64_t size, uint32_t chain, struct part_index *ret, struct error *err)
{
    const uint8_t *footer = tail.size < BACKUP_FOOTER_BYTES ? NULL : tail.data + tail.size - BACKUP_FOOTER_BYTES, *first;
    uint8_t        digest[SHA256_BYTES];
    uint32_t       count;
    int            last = -1;
    uint16_t       taken = 0;   /* Blocks of chunk 'last'. */

    if (!footer || memcmp(footer, magic, sizeof magic) != 0)
        return error_set(err, -E_CORRUPT, "it is no part of a backup");
    ret->sealed = get_u32le(footer + 8) == SEALED_VERSION;
    if (get_u32le(footer + 8) != FORMAT_VERSION && !ret->sealed)
        return error_set(err, -E_TOO_NEW, "the backup has format %u", get_u32le(footer + 8));
    count = get_u32le(footer + 16);
    if (count > BACKUP_ENTRIES_MAX || count * (size_t)BACKUP_ENTRY_BYTES > tail.size - BACKUP_FOOTER_BYTES)
        return error_set(err, -E_CORRUPT, "the index of a part is cut off");
    first = footer - count * (size_t)BACKUP_ENTRY_BYTES;
    if (!hash_tail(first, (size_t)(footer - first) + FOOTER_HASHED, digest))
        return error_set(err, -ENOMEM, "no memory");
    if (memcmp(digest, footer + FOOTER_HASHED, FOOTER_HASH_BYTES) != 0)
        return error_set(err, -E_CORRUPT, "the index of a part has another checksum");
    ret->number = get_u32le(footer + 12);
    ret->at = get_u64le(footer + 24);
    ret->count = count;
    memcpy(ret->id, footer + 32, UUID_BYTES);
    if (ret->at != size - (uint64_t)(footer - first) - BACKUP_FOOTER_BYTES)
        return error_set(err, -E_CORRUPT, "a part has another length");
    for (uint32_t i = 0; i < count; last = ret->entry[i++].chunk) {
        struct chunk_entry *e = &ret->entry[i];
        bool                good = entry_decode(first + i * (size_t)BACKUP_ENTRY_BYTES, chain, ret->sealed, e);

        if (e->chunk != last)
            taken = 0;
        if (!good || e->chunk < last || (e->live & taken))
            return error_set(err, -E_CORRUPT, "the index of a part names what can't be");
        taken |= e->live;
    }
    return 0;
}

/* --- The manifest, written. --- */

static void put_member(struct text *t, const char *name, struct slice value)
{
    text_lit(t, ", \"");
    text_add(t, slice_str(name));
    text_lit(t, "\": ");
    text_json(t, value);
}

static void put_number(struct text *t, const char *name, uint64_t value)
{
    text_lit(t, ", \"");
    text_add(t, slice_str(name));
    text_lit(t, "\": ");
    text_number(t, value);
}

/* "4*0 12*- 1*2" */
static void put_parts(struct text *t, const struct manifest *m)
{
    text_lit(t, ",\n \"parts\": \"");
    for (uint32_t i = 0, n; i < m->part_count; i += n) {
        for (n = 1; i + n < m->part_count && m->part[i + n] == m->part[i]; n++)
            ;
        if (i)
            text_lit(t, " ");
        text_number(t, n);
        text_lit(t, "*");
        if (m->part[i] == BACKUP_PART_NONE)
            text_lit(t, "-");
        else
            text_number(t, m->part[i]);
    }
    text_lit(t, "\"");
}

static void put_use(struct text *t, const struct backup_link *link)
{
    char   needs[2 * sizeof link->needs];
    size_t size = sizeof link->needs;

    while (size && link->needs[size - 1] == 0)
        size--;
    put_number(t, "stored", link->stored);
    put_number(t, "live", link->live);
    put_member(t, "needs", slice_of(needs, hex_put(needs, link->needs, size)));
}

static void put_chain(struct text *t, const struct manifest *m)
{
    char id[UUID_TEXT_MAX];

    text_lit(t, ",\n \"chain\": [");
    for (uint32_t i = 0; i < m->chain_count; i++) {
        if (m->chain[i].prefix.size == 0 && m->sealed) {
            text_add(t, i ? SLICE(", null") : SLICE("null"));
            continue;
        }
        uuid_text(m->chain[i].id, id);
        text_add(t, i ? SLICE(",\n  {\"id\": ") : SLICE("\n  {\"id\": "));
        text_json(t, slice_str(id));
        if (m->chain[i].container.size)
            put_member(t, "container", m->chain[i].container);
        put_member(t, "prefix", m->chain[i].prefix);
        if (m->sealed)
            put_use(t, &m->chain[i]);
        text_lit(t, "}");
    }
    text_lit(t, "]");
}

int manifest_encode(const struct manifest *m, struct arena *arena, struct slice *ret_text, struct error *err)
{
    struct text t = { .limit = BACKUP_MANIFEST_MAX - SHA256_HEX - 1 };
    uint8_t     digest[SHA256_BYTES];
    char        sum[SHA256_HEX + 1];
    int         rc = 0;

    if (m->chain_count > BACKUP_CHAIN_MAX)
        return error_set(err, -E_LIMIT, "a backup needs up to %d others", BACKUP_CHAIN_MAX - 1);
    if (m->about.size > BACKUP_ABOUT_MAX)
        return error_set(err, -E_LIMIT, "a backup keeps up to %d bytes about its volume", BACKUP_ABOUT_MAX);
    text_lit(&t, "{\"format\": \"" FORMAT_NAME "\"");
    if (m->sealed) {
        put_number(&t, "version", SEALED_VERSION);
        put_number(&t, "self", m->self);
        text_add(&t, m->encrypted ? SLICE(", \"encrypted\": true") : SLICE(""));
        text_add(&t, m->has_document ? SLICE(", \"document\": true") : SLICE(""));
    } else {
        put_number(&t, "version", m->encrypted ? ENCRYPTED_VERSION : FORMAT_VERSION);
    }
    put_number(&t, "size", m->size);
    text_lit(&t, ", \"time\": \"");
    text_iso_time(&t, m->time_us);
    text_lit(&t, "\"");
    put_number(&t, "chunk_bytes", BACKUP_CHUNK);
    put_number(&t, "part_chunks", BACKUP_PART_CHUNKS);
    put_number(&t, "objects", m->objects);
    put_number(&t, "stored_bytes", m->stored_bytes);
    put_chain(&t, m);
    put_parts(&t, m);
    text_lit(&t, ",\n \"volume\": ");
    text_add(&t, m->about.size ? m->about : SLICE("{}"));
    text_lit(&t, "}\n");
    if (!t.failed && !hash_tail((uint8_t *)t.data, t.size, digest))
        rc = -ENOMEM;
    t.limit = BACKUP_MANIFEST_MAX;
    if (rc == 0 && !t.failed) {
        hex_put(sum, digest, sizeof digest);
        sum[SHA256_HEX] = '\n';
        text_add(&t, slice_of(sum, sizeof sum));
    }
    if (rc == 0)
        rc = t.failed ? -E_LIMIT : 0;
    if (rc == 0) {
        *ret_text = arena_dup(arena, text_slice(&t));
        rc = ret_text->data ? 0 : -ENOMEM;
    }
    text_done(&t);
    return rc ? error_set(err, rc, "the manifest can't be written: %s", error_text(rc)) : 0;
}

/* --- And read. --- */

static bool read_number(const json_t *object, const char *name, uint64_t most, uint64_t *ret)
{
    const json_t *value = json_object_get(object, name);

    if (!json_is_integer(value) || json_integer_value(value) < 0 || (uint64_t)json_integer_value(value) > most)
        return false;
    *ret = (uint64_t)json_integer_value(value);
    return true;
}

static bool number_until(struct slice *text, char end, uint64_t *ret)
{
    const uint8_t *at = text->size ? memchr(text->data, end, text->size) : NULL;
    size_t         n = at ? (size_t)(at - text->data) : text->size;

    if ((end == '*' && !at) || !slice_u64(slice_of(text->data, n), ret))
        return false;
    *text = slice_from(*text, at ? n + 1 : n);
    return true;
}

static bool read_parts(struct slice text, struct manifest *m)
{
    uint32_t done = 0;

    while (text.size) {
        uint64_t n, backup = BACKUP_PART_NONE;
        if (!number_until(&text, '*', &n) || n == 0 || n > m->part_count - done)
            return false;
        if (text.size && text.data[0] == '-')
            text = slice_from(text, text.size > 1 && text.data[1] == ' ' ? 2 : 1);
        else if (!number_until(&text, ' ', &backup) || backup >= m->chain_count || m->chain[backup].prefix.size == 0)
            return false;
        while (n--)
            m->part[done++] = (uint16_t)backup;
    }
    return done == m->part_count;
}

static bool read_use(const json_t *object, struct backup_link *link)
{
    bool         bad = false;
    struct slice needs = json_text(object, "needs", &bad);

    return !bad && needs.size <= 2 * sizeof link->needs && hex_decode(link->needs, needs.size / 2, needs) &&
           read_number(object, "stored", INT64_MAX, &link->stored) && read_number(object, "live", INT64_MAX, &link->live);
}

static bool read_chain(const json_t *chain, struct arena *arena, struct manifest *m)
{
    const json_t *one;
    size_t        i;
    bool          bad = false;

    json_array_foreach (chain, i, one) {
        struct backup_link *link = &m->chain[i];
        if (m->sealed && json_is_null(one) && i != m->self)
            continue;
        if (m->sealed && !read_use(one, link))
            return false;
        link->container = arena_dup(arena, json_text(one, "container", &bad));
        link->prefix = arena_dup(arena, json_text(one, "prefix", &bad));
        if (!uuid_parse(json_text(one, "id", &bad), link->id) || link->prefix.size == 0 || bad)
            return false;
    }
    return true;
}

static int read_all(const json_t *root, struct arena *arena, struct manifest *m)
{
    const json_t *chain = json_object_get(root, "chain"), *about = json_object_get(root, "volume");
    bool          bad = false;
    uint64_t      chunk, chunks, objects, self = json_array_size(chain) - 1;
    char         *text;

    if (!read_number(root, "size", BACKUP_PARTS_MAX * BACKUP_PART, &m->size) || m->size == 0 ||
        !read_number(root, "objects", BACKUP_PARTS_MAX, &objects) || !read_number(root, "stored_bytes", INT64_MAX, &m->stored_bytes) ||
        !read_number(root, "chunk_bytes", BACKUP_CHUNK, &chunk) || chunk != BACKUP_CHUNK ||
        !read_number(root, "part_chunks", BACKUP_PART_CHUNKS, &chunks) || chunks != BACKUP_PART_CHUNKS ||
        !time_parse(json_text(root, "time", &bad), &m->time_us) || !json_is_object(about) || json_array_size(chain) == 0 ||
        json_array_size(chain) > BACKUP_CHAIN_MAX)
        return -E_CORRUPT;
    if (m->sealed && !read_number(root, "self", self, &self))
        return -E_CORRUPT;
    m->self = (uint32_t)self;
    m->has_document = m->sealed && json_is_true(json_object_get(root, "document"));
    m->objects = (uint32_t)objects;
    m->chain_count = (uint32_t)json_array_size(chain);
    m->part_count = backup_parts(m->size);
    m->chain = arena_array(arena, struct backup_link, m->chain_count);
    m->part = arena_array(arena, uint16_t, m->part_count);
    text = json_dumps(about, JSON_COMPACT);
    m->about = arena_dup(arena, slice_str(text));
    free(text);
    if (!m->chain || !m->part || !m->about.data)
        return -ENOMEM;
    return read_chain(chain, arena, m) && read_parts(json_text(root, "parts", &bad), m) && !bad ? 0 : -E_CORRUPT;
}

/* The last line is the hash of what is before it. */
static int check_sum(struct slice text, struct slice *ret_json)
{
    uint8_t digest[SHA256_BYTES];
    char    sum[SHA256_HEX];

    if (text.size <= SHA256_HEX + 1)
        return -E_CORRUPT;
    *ret_json = slice_of(text.data, text.size - SHA256_HEX - 1);
    if (!hash_tail(ret_json->data, ret_json->size, digest))
        return -ENOMEM;
    hex_put(sum, digest, sizeof digest);
    return memcmp(sum, text.data + ret_json->size, SHA256_HEX) == 0 ? 0 : -E_CORRUPT;
}

int manifest_decode(struct slice text, struct arena *arena, struct manifest *ret, struct error *err)
{
    struct slice json;
    json_t      *root = NULL;
    uint64_t     version = 0;
    bool         bad = false;
    int          rc = check_sum(text, &json);

    *ret = (struct manifest) { 0 };
    if (rc)
        return error_set(err, rc, "the backup's manifest is damaged");
    rc = json_parse(json, BACKUP_MANIFEST_MAX, &root, err);
    if (rc)
        return rc == -ENOMEM ? rc : -E_CORRUPT;
    if (!slice_equal(json_text(root, "format", &bad), SLICE(FORMAT_NAME)) || !read_number(root, "version", INT32_MAX, &version))
        rc = error_set(err, -E_CORRUPT, "it is no manifest of a backup");
    else if (version < FORMAT_VERSION || version > SEALED_VERSION)
        rc = error_set(err, -E_TOO_NEW, "the backup has format %llu", (unsigned long long)version);
    ret->sealed = version == SEALED_VERSION;
    if (rc == 0 && (rc = read_all(root, arena, ret)) != 0)
        rc = error_set(err, rc, "the backup's manifest can't be read: %s", error_text(rc));
    ret->encrypted = ret->sealed ? json_is_true(json_object_get(root, "encrypted")) : version == ENCRYPTED_VERSION;
    json_decref(root);
    return rc;
}
