/* proxy/backup/bucket/tree.c - see tree.h. Nodes begin at names that their hash picks, so a change leaves the others. */
#include "proxy/backup/bucket/tree.h"

#include <xxhash.h>

#include "proxy/backup/bucket/segments.h"
#include "proxy/kms/deleted.h"
#include "proxy/object/replication.h"

/* No message begins with this byte, so it tells an indexed snapshot from a flat one, as release 0.4 wrote them. */
#define INDEXED_MARK "\x0f"

enum {
    NODE_CHILDREN = 32,      /* On average. */
    NODE_BYTES = 1024 * 1024 /* A node ends when it has more. */
};

/* --- Snapshots and pages. --- */

static Rs__BucketNode *flat_root(const Rs__BucketSnapshot *snapshot, struct arena *arena)
{
    Rs__BucketNode *root = record_new(arena, &rs__bucket_node__descriptor);

    if (!root || !(root->children = arena_array(arena, Rs__BucketChild *, snapshot->n_pages + 1)))
        return NULL;
    for (size_t i = 0; i < snapshot->n_pages; i++) {
        Rs__BucketChild *child = record_new(arena, &rs__bucket_child__descriptor);

        if (child == NULL)
            return NULL;
        child->id = snapshot->pages[i];
        child->pages = 1;
        root->children[root->n_children++] = child;
    }
    return root;
}

int tree_read_snapshot(struct series *s, ProtobufCBinaryData id, struct arena *arena,
                       Rs__BucketSnapshot **ret, struct error *err)
{
    struct slice plain = SLICE_NONE;

    if (id.len != BUCKET_ID_BYTES)
        return error_set(err, -E_CORRUPT, "the ID of an object is damaged");
    int rc = series_get(s, id.data, arena, &plain, err);
    if (rc)
        return rc;
    bool indexed = slice_starts(plain, SLICE(INDEXED_MARK));
    *ret = RECORD_UNPACK(arena, rs__bucket_snapshot, slice_from(plain, indexed));
    if (*ret && !indexed)
        (*ret)->root = flat_root(*ret, arena);
    return *ret && (*ret)->root ? 0 : error_set(err, -ENOMEM, "out of memory");
}

struct slice tree_pack_snapshot(struct arena *arena, const Rs__BucketSnapshot *snapshot)
{
    struct slice mark = SLICE(INDEXED_MARK);
    size_t size = mark.size + rs__bucket_snapshot__get_packed_size(snapshot);
    uint8_t *bytes = arena_alloc(arena, size);

    if (bytes)
        rs__bucket_snapshot__pack(snapshot, slice_put(bytes, mark));
    return slice_of(bytes, size);
}

static int describe_names(const Rs__BucketPage *page, struct arena *arena, Rs__BucketChild *child)
{
    const Rs__BucketVersion *first = page->versions[0], *last = page->versions[page->n_versions - 1];
    Rs__ObjectMeta *meta = rs__object_meta__unpack(NULL, last->meta.len, last->meta.data);
    uint8_t key[VERSION_BYTES];

    if (meta == NULL)
        return -ENOMEM;
    replica_id(meta, key);
    rs__object_meta__free_unpacked(meta, NULL);
    child->first = pb_data(arena_dup(arena, pb_slice(first->name)));
    child->last = pb_data(arena_dup(arena, pb_slice(last->name)));
    child->last_key = pb_data(arena_dup(arena, slice_of(key, sizeof key)));
    child->continues = first->older;
    return child->first.data && child->last.data && child->last_key.data ? 0 : -ENOMEM;
}

static int add_data(const Rs__BucketVersion *version, struct arena *arena, Rs__BucketChild *child)
{
    Rs__BucketData data = series_data_of(version);

    if (data.id.len == 0 || (data.is_pack && series_page_has_data(child, data.id)))
        return 0;
    child->objects += series_data_objects(&data);
    child->data[child->n_data] = record_copy(arena, &data.base);
    return child->data[child->n_data++] ? 0 : -ENOMEM;
}

static size_t count_segments(const Rs__BucketVersion *version)
{
    size_t count = 0;

    for (size_t i = 0; version->large && i < version->large->n_homes; i++)
        count += version->large->homes[i]->n_versions;
    return count;
}

int tree_describe_page(const Rs__BucketPage *page, struct arena *arena, Rs__BucketChild *child)
{
    size_t room = page->n_versions + 1;

    for (size_t i = 0; i < page->n_versions; i++)
        room += count_segments(page->versions[i]);
    child->pages = child->objects = 1;
    child->versions = page->n_versions;
    child->data = arena_array(arena, Rs__BucketData *, room);
    int rc = child->data ? 0 : -ENOMEM;
    for (size_t i = 0; rc == 0 && i < page->n_versions; i++) {
        const Rs__BucketLargeObject *large = page->versions[i]->large;

        child->bytes += page->versions[i]->size;
        rc = add_data(page->versions[i], arena, child);
        for (size_t home = 0; large && home < large->n_homes; home++)
            for (size_t n = 0; rc == 0 && n < large->homes[home]->n_versions; n++)
                rc = add_data(large->homes[home]->versions[n], arena, child);
    }
    return rc == 0 && page->n_versions ? describe_names(page, arena, child) : rc;
}

/* Returns false without memory. */
static bool summarize_version(const Rs__BucketVersion *version, bool is_segment, Rs__BucketSummary *sum)
{
    Rs__ObjectMeta *meta = rs__object_meta__unpack(NULL, version->meta.len, version->meta.data);

    if (meta == NULL)
        return false;
    if (meta->encryption && meta->encryption->kind == ENCRYPTION_KMS)
        sum->key_bits |= bucket_name_bits(kms_id_of_blob(pb_slice(meta->encryption->kms_blob)));
    sum->manifests += !is_segment && (version->large || manifest_kind(meta) != MANIFEST_NONE);
    rs__object_meta__free_unpacked(meta, NULL);
    return true;
}

Rs__BucketSummary *tree_summarize_page(const Rs__BucketPage *page, struct arena *arena)
{
    Rs__BucketSummary *sum = record_new(arena, &rs__bucket_summary__descriptor);
    bool good = sum != NULL;

    for (size_t i = 0; good && i < page->n_versions; i++) {
        const Rs__BucketLargeObject *large = page->versions[i]->large;

        good = summarize_version(page->versions[i], false, sum);
        if (large == NULL)
            continue;
        sum->watched |= large->watched;
        sum->lacking += large->lacks.len > 0;
        for (size_t home = 0; home < large->n_homes; home++)
            for (size_t n = 0; good && n < large->homes[home]->n_versions; n++)
                good = summarize_version(large->homes[home]->versions[n], true, sum);
    }
    return good ? sum : NULL;
}

void tree_add_summary(Rs__BucketSummary *sum, const Rs__BucketSummary *part)
{
    sum->key_bits |= part->key_bits;
    sum->watched |= part->watched;
    sum->manifests += part->manifests;
    sum->lacking += part->lacking;
}

/* --- Reading. --- */

int tree_open(struct tree_cursor *c, struct series *s, ProtobufCBinaryData id, struct error *err)
{
    Rs__BucketSnapshot *snapshot = NULL;

    *c = (struct tree_cursor){.series = s};
    for (int i = 0; i < TREE_LEVELS; i++)
        arena_init(&c->frame[i].arena, SERIES_ARENA);
    int rc = tree_read_snapshot(s, id, &c->frame[0].arena, &snapshot, err);
    if (rc)
        return rc;
    c->frame[c->depth++].node = snapshot->root;
    c->indexed = snapshot->root->n_children > snapshot->n_pages;
    return 0;
}

void tree_close(struct tree_cursor *c)
{
    for (int i = 0; i < TREE_LEVELS; i++)
        arena_done(&c->frame[i].arena);
    *c = (struct tree_cursor){0};
}

Rs__BucketChild *tree_peek(struct tree_cursor *c)
{
    for (; c->depth; c->depth--) {
        const struct tree_frame *frame = &c->frame[c->depth - 1];

        if (frame->at < frame->node->n_children)
            return frame->node->children[frame->at];
    }
    return NULL;
}

struct slice tree_next_name(const struct tree_cursor *c)
{
    for (uint32_t depth = c->depth; depth; depth--) {
        const struct tree_frame *frame = &c->frame[depth - 1];
        size_t at = frame->at + (depth == c->depth);

        if (at < frame->node->n_children)
            return pb_slice(frame->node->children[at]->first);
    }
    return SLICE_NONE;
}

void tree_skip(struct tree_cursor *c)
{
    const Rs__BucketChild *child = tree_peek(c);

    assert(child);
    c->page += child->pages;
    c->frame[c->depth - 1].at++;
}

int tree_descend(struct tree_cursor *c, struct error *err)
{
    const Rs__BucketChild *child = tree_peek(c);

    assert(child && child->height);
    if (c->depth == TREE_LEVELS)
        return error_set(err, -E_LIMIT, "the index of the backup is too deep");
    struct tree_frame *frame = &c->frame[c->depth];
    arena_reset(&frame->arena);
    frame->at = 0;
    int rc = series_get_record(c->series, child->id, &rs__bucket_node__descriptor, &frame->arena,
                               &frame->node, err);
    if (rc == 0)
        c->frame[c->depth++ - 1].at++;
    return rc;
}

WAITS static int resolve_child(struct tree_cursor *c, Rs__BucketChild *child, struct error *err)
{
    const Rs__BucketPage *page = NULL;
    struct arena arena;

    if (child->last.len)
        return 0;
    arena_init(&arena, SERIES_ARENA);
    int rc = series_get_record(c->series, child->id, &rs__bucket_page__descriptor, &arena, &page, err);
    if (rc == 0)
        rc = page->n_versions ? describe_names(page, &c->frame[0].arena, child) : -E_CORRUPT;
    arena_done(&arena);
    return rc;
}

int tree_resolve(struct tree_cursor *c, struct error *err)
{
    return resolve_child(c, tree_peek(c), err);
}

/* A binary search, in which the next page stands in for a lost one. */
WAITS static int seek_flat(struct tree_cursor *c, struct slice name, struct error *err)
{
    struct tree_frame *root = &c->frame[0];

    for (size_t end = root->node->n_children; root->at + 1 < end;) {
        size_t middle = root->at + (end - root->at) / 2, at = middle;
        Rs__BucketChild *child;
        int rc;

        do {
            child = root->node->children[at];
            rc = resolve_child(c, child, err);
        } while (rc == -E_CORRUPT && ++at < end);
        if (rc && rc != -E_CORRUPT)
            return rc;
        int order = child->first.len ? slice_compare(pb_slice(child->first), name) : 1;
        if (order < 0 || (order == 0 && !child->continues))
            c->page = root->at = at;
        else
            end = middle;
    }
    return 0;
}

int tree_seek(struct tree_cursor *c, uint64_t page, struct slice name, struct error *err)
{
    int rc = 0;

    for (const Rs__BucketChild *child; rc == 0 && (child = tree_peek(c)) != NULL;) {
        if (c->page + child->pages <= page || (c->indexed && slice_compare(pb_slice(child->last), name) < 0))
            tree_skip(c);
        else if (child->height)
            rc = tree_descend(c, err);
        else
            return c->indexed || name.size == 0 ? 0 : seek_flat(c, name, err);
    }
    return rc;
}

/* --- Building. --- */

/* Packed nodes that follow each other are one node with all their children. */
static void pack_child(struct text *node, const Rs__BucketChild *child)
{
    Rs__BucketNode one = RS__BUCKET_NODE__INIT;

    one.n_children = 1;
    one.children = (Rs__BucketChild **)&child;
    node->limit = SERIES_PLAIN_MAX;
    char *bytes = text_extend(node, rs__bucket_node__get_packed_size(&one));
    if (bytes)
        rs__bucket_node__pack(&one, (uint8_t *)bytes);
}

static Rs__BucketChild describe_node(const Rs__BucketNode *node, Rs__BucketSummary *summary)
{
    const Rs__BucketChild *first = node->children[0], *last = node->children[node->n_children - 1];
    Rs__BucketChild sum = RS__BUCKET_CHILD__INIT;

    sum.height = first->height + 1;
    sum.first = first->first;
    sum.continues = first->continues;
    sum.last = last->last;
    sum.last_key = last->last_key;
    sum.objects = 1;
    sum.summary = summary;
    for (size_t i = 0; i < node->n_children; i++) {
        if (node->children[i]->summary)
            tree_add_summary(summary, node->children[i]->summary);
        else
            sum.summary = NULL;
        sum.pages += node->children[i]->pages;
        sum.versions += node->children[i]->versions;
        sum.bytes += node->children[i]->bytes;
        sum.objects += node->children[i]->objects;
    }
    return sum;
}

WAITS static int close_node(struct tree_builder *b, uint32_t level, struct error *err)
{
    struct text *open = &b->level[level];
    uint8_t id[BUCKET_ID_BYTES];
    struct arena arena;

    if (open->size == 0 || open->failed)
        return open->failed ? -ENOMEM : 0;
    arena_init(&arena, SERIES_ARENA);
    const Rs__BucketNode *node = RECORD_UNPACK(&arena, rs__bucket_node, text_slice(open));
    int rc = node ? b->store(b->ctx, text_slice(open), id, err) : -ENOMEM;
    if (rc == 0) {
        Rs__BucketSummary summary = RS__BUCKET_SUMMARY__INIT;
        Rs__BucketChild child = describe_node(node, &summary);

        child.id = pb_data(slice_of(id, sizeof id));
        child.size = (uint32_t)open->size;
        pack_child(&b->level[level + 1], &child);
        open->size = 0;
    }
    arena_done(&arena);
    return rc;
}

int tree_append(struct tree_builder *b, const Rs__BucketChild *child, struct error *err)
{
    ProtobufCBinaryData key = child->continues ? child->last_key : child->first;
    uint64_t hash = XXH3_64bits_withSeed(key.data, key.len, NODE_CHILDREN);
    bool picked = true;

    if (child->height >= TREE_LEVELS)
        return error_set(err, -E_LIMIT, "the index of the backup is too deep");
    for (uint32_t level = 0; level + 1 < TREE_LEVELS; level++, hash /= NODE_CHILDREN) {
        picked &= hash % NODE_CHILDREN == 0;
        if (level >= child->height && !picked && b->level[level].size <= NODE_BYTES)
            break;
        int rc = close_node(b, level, err);
        if (rc)
            return rc;
    }
    pack_child(&b->level[child->height], child);
    return 0;
}

int tree_finish(struct tree_builder *b, struct error *err)
{
    uint32_t top = TREE_LEVELS - 1;
    int rc = 0;

    while (top && b->level[top].size == 0)
        top--;
    for (uint32_t level = 0; rc == 0 && level < top; level++)
        rc = close_node(b, level, err);
    return rc;
}

Rs__BucketNode *tree_root(const struct tree_builder *b, const struct tree_cursor *rest, struct arena *arena)
{
    struct text all = {.limit = SERIES_PLAIN_MAX};

    for (uint32_t level = TREE_LEVELS; level--;) {
        text_add(&all, text_slice(&b->level[level]));
        all.failed |= b->level[level].failed;
    }
    for (uint32_t depth = rest ? rest->depth : 0; depth--;)
        for (size_t i = rest->frame[depth].at; i < rest->frame[depth].node->n_children; i++)
            pack_child(&all, rest->frame[depth].node->children[i]);
    Rs__BucketNode *root = all.failed ? NULL : RECORD_UNPACK(arena, rs__bucket_node, text_slice(&all));
    text_done(&all);
    return root;
}

void tree_builder_done(struct tree_builder *b)
{
    for (int i = 0; i < TREE_LEVELS; i++)
        text_done(&b->level[i]);
}
