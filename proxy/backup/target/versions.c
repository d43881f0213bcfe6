/* proxy/backup/target/versions.c - see versions.h: ListObjectVersions, and the reads and listings that are made from it. */
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "proxy/aws/xml.h"
#include "proxy/backup/target/private.h"

enum { WALK_ENDED = 1, PAGE_VERSIONS_MAX = 10000 /* S3 sends up to 1,000. */ };

/* The control store comes last, since its backups lead to the others. */
const char *const target_backup_folders[] = {"bucket-backups/", "bucket-catalog/", "volume-backups/",
                                             "activity/",       "control-store/",  NULL};

int target_folder_of(struct slice key)
{
    for (int i = 0; target_backup_folders[i]; i++)
        if (slice_starts(key, slice_str(target_backup_folders[i])))
            return i;
    return -1;
}

/* --- Pages. --- */

static bool parse_key(const struct xml_node *node, bool encoded, struct arena *arena, struct slice *ret)
{
    if (node == NULL)
        return false;
    *ret = node->text;
    return !encoded || http_unquote(arena, node->text, true, ret) == 0;
}

static bool parse_version(const struct xml_node *node, struct target_version *ret)
{
    struct slice id = xml_word(node, "VersionId"), etag = xml_word(node, "ETag");

    if (id.size == 0)
        id = SLICE("null");
    if (id.size > TARGET_VERSION_ID_MAX)
        return false;
    *slice_put((uint8_t *)ret->id, id) = 0;
    ret->etag = etag.size ? XXH3_64bits(etag.data, etag.size) : 0;
    ret->is_marker = xml_is(node, "DeleteMarker");
    return xml_bool(xml_word(node, "IsLatest"), &ret->is_latest) &&
           time_parse(xml_word(node, "LastModified"), &ret->modified_us) &&
           (ret->is_marker || slice_u64(xml_word(node, "Size"), &ret->size));
}

/* Some servers list a page's delete markers apart from its versions. */
static int compare_listed(const void *left, const void *right)
{
    const struct target_listed_version *a = left, *b = right;
    int order = slice_compare(a->key, b->key);

    return order ? order : (a->position > b->position) - (a->position < b->position);
}

int target_versions_parse(struct slice xml, const char *prefix, struct arena *arena,
                          struct target_version_page *ret_page)
{
    struct target_version_page page = {0};
    struct xml_node *root;
    bool truncated;

    if (xml_parse(arena, xml, "ListVersionsResult", &root, NULL) != 0 ||
        !xml_bool(xml_word(root, "IsTruncated"), &truncated))
        return -E_SYNTAX;
    bool encoded = slice_is(xml_word(root, "EncodingType"), "url");
    uint32_t count = xml_count(root, "Version") + xml_count(root, "DeleteMarker");
    if (count > PAGE_VERSIONS_MAX ||
        (truncated && !(parse_key(xml_child(root, "NextKeyMarker"), encoded, arena, &page.next_key) &&
                        page.next_key.size)))
        return -E_SYNTAX;
    page.next_id = xml_word(root, "NextVersionIdMarker");
    page.entries = arena_array(arena, struct target_listed_version, count + 1);
    if (page.entries == NULL)
        return -ENOMEM;
    for (const struct xml_node *node = root->child; node; node = node->next) {
        struct target_listed_version *entry = &page.entries[page.count];
        struct slice key;

        if (!xml_is(node, "Version") && !xml_is(node, "DeleteMarker"))
            continue;
        if (!parse_key(xml_child(node, "Key"), encoded, arena, &key) || key.size > TARGET_KEY_MAX ||
            !slice_starts(key, slice_str(prefix)) || !parse_version(node, &entry->version))
            return -E_SYNTAX;
        entry->key = slice_from(key, strlen(prefix));
        entry->position = page.count++;
    }
    qsort(page.entries, page.count, sizeof *page.entries, compare_listed);
    *ret_page = page;
    return 0;
}

/* Replaces '*io_page' by the page that follows it. 'bucket' as in target_call. */
WAITS static int fetch_page(struct target_client *client, const char *bucket,
                            const struct target_history_walk *walk, struct arena *arena,
                            struct target_version_page *io_page, struct error *err)
{
    const char *root = bucket ? "" : arena_str(arena, slice_str(target_client_record(client)->prefix));
    const char *whole = root ? arena_printf(arena, "%s%s", root, walk->prefix) : NULL;
    struct http_query query[5] = {{SLICE("versions"), SLICE("")},
                                  {SLICE("encoding-type"), SLICE("url")},
                                  {SLICE("prefix"), slice_str(whole)}};
    struct target_call call = {.method = "GET", .bucket = bucket, .query = query, .query_count = 3};
    struct slice key = io_page->next_key, id = io_page->next_id;
    struct target_answer answer;

    if (whole == NULL)
        return error_set(err, -ENOMEM, "no memory");
    if (key.size == 0 && walk->after)
        key = slice_str(arena_printf(arena, "%s%s", root, walk->after));
    if (key.size)
        query[call.query_count++] = (struct http_query){SLICE("key-marker"), key};
    if (id.size)
        query[call.query_count++] = (struct http_query){SLICE("version-id-marker"), id};
    int rc = target_send(client, &call, arena, &answer, err);
    const char *name = target_client_record(client)->name;
    if (strcmp(answer.code, "AccessDenied") == 0)
        return error_set(err, rc,
                         "target '%s' refuses to list versions; its key needs s3:ListBucketVersions and "
                         "s3:GetObjectVersion",
                         name);
    if (rc)
        return rc == -ENOENT ? -E_UNAVAILABLE : rc;
    rc = target_versions_parse(answer.body, root, arena, io_page);
    if (rc == 0 && key.size && slice_equal(key, io_page->next_key) && slice_equal(id, io_page->next_id))
        rc = -E_SYNTAX;
    return rc ? error_set(err, rc, "target '%s' did not answer with a listing of versions", name) : 0;
}

int target_list_versions(struct target_client *client, const struct target_version_range *range,
                         struct error *err)
{
    struct target_version_page page = {.next_key = range->after};
    struct arena arena;
    int rc = 0;

    arena_init(&arena, (size_t)TARGET_RANGE_PAGES_MAX * XML_ARENA_BYTES);
    for (int pages = 0; rc == 0 && pages < TARGET_RANGE_PAGES_MAX; pages++) {
        rc = fetch_page(client, range->bucket, &(struct target_history_walk){.prefix = ""}, &arena, &page,
                        err);
        for (uint32_t i = 0; rc == 0 && i < page.count; i++)
            range->visit(range->ctx, page.entries[i].key, &page.entries[i].version);
        if (page.next_key.size == 0 || slice_compare(page.next_key, range->last) > 0)
            break;
    }
    arena_done(&arena);
    return rc;
}

/* --- Histories. --- */

void target_history_add(struct target_history *history, const struct target_version *version,
                        uint64_t time_us)
{
    if (version->is_latest)
        history->now = *version;
    if (version->modified_us > time_us) {
        if (!version->is_marker &&
            (!history->later.id[0] || version->modified_us <= history->later.modified_us))
            history->later = *version;
        return;
    }
    if (history->then.is_latest)
        return;
    if (!history->then.id[0] || version->is_latest || version->modified_us > history->then.modified_us)
        history->then = *version;
}

/* The last key stays in '*history', since the next page may have more of its versions. */
WAITS static int visit_page(const struct target_history_walk *walk, const struct target_version_page *page,
                            struct target_history *history, struct error *err)
{
    for (uint32_t i = 0; i < page->count; i++) {
        const struct target_listed_version *entry = &page->entries[i];

        if (!slice_starts(entry->key, slice_str(walk->prefix)) || memchr(entry->key.data, 0, entry->key.size))
            continue;
        if (!slice_is(entry->key, history->key)) {
            int rc = history->key[0] ? walk->visit(walk->ctx, history, err) : 0;
            if (rc)
                return rc;
            memset(history, 0, sizeof *history);
            slice_put((uint8_t *)history->key, entry->key);
        }
        target_history_add(history, &entry->version, walk->time_us);
    }
    return 0;
}

int target_walk_histories(struct target_client *client, const struct target_history_walk *walk,
                          struct error *err)
{
    struct target_history *history = calloc(1, sizeof *history);
    struct target_version_page page = {0};
    struct arena arenas[2]; /* A page's markers live until the next page is there. */
    uint32_t pages = 0;
    int rc;

    if (history == NULL)
        return error_set(err, -ENOMEM, "no memory");
    arena_init(&arenas[0], XML_ARENA_BYTES);
    arena_init(&arenas[1], XML_ARENA_BYTES);
    do {
        arena_reset(&arenas[pages % 2]);
        rc = fetch_page(client, NULL, walk, &arenas[pages % 2], &page, err);
        if (rc == 0)
            rc = visit_page(walk, &page, history, err);
        if (rc == 0 && ++pages == LIST_PAGES_MAX)
            rc = error_set(err, -E_LIMIT, "the listing has more than %d pages", LIST_PAGES_MAX);
    } while (rc == 0 && page.next_key.size);
    if (rc == 0 && history->key[0])
        rc = walk->visit(walk->ctx, history, err);
    arena_done(&arenas[0]);
    arena_done(&arenas[1]);
    free(history);
    return rc;
}

static int stop_at_version(void *ctx, const struct target_history *history, struct error *err)
{
    (void)ctx, (void)err;
    return history->now.id[0] && strcmp(history->now.id, "null") != 0 ? WALK_ENDED : 0;
}

int target_has_versions(struct target_client *client, bool *ret, struct error *err)
{
    const struct http_query query = {SLICE("versioning"), SLICE("")};
    const struct target_call call = {.method = "GET", .query = &query, .query_count = 1};
    struct target_answer answer;
    struct xml_node *root;
    struct arena arena;

    arena_init(&arena, XML_ARENA_BYTES);
    int rc = target_send(client, &call, &arena, &answer, err);
    *ret = rc == 0 && xml_parse(&arena, answer.body, "VersioningConfiguration", &root, NULL) == 0 &&
           xml_word(root, "Status").size;
    arena_done(&arena);
    if (rc != -E_FORBIDDEN)
        return answer.status == 501 ? 0 : rc;
    /* A narrow key may not read the bucket's settings. */
    rc = target_walk_histories(
        client, &(struct target_history_walk){.prefix = "control-store/", .visit = stop_at_version}, err);
    *ret = rc == WALK_ENDED;
    return *ret ? 0 : rc;
}

/* --- Reading as of a time. --- */

struct past_listing {
    size_t prefix_size;
    bool delimited;
    char folder[TARGET_KEY_MAX + 1]; /* The last common prefix. */
    target_visit *visit;
    void *ctx;
};

WAITS static int list_history(void *ctx, const struct target_history *history, struct error *err)
{
    struct past_listing *l = ctx;
    const char *slash = l->delimited ? strchr(history->key + l->prefix_size, '/') : NULL;

    if (!target_version_has_data(&history->then))
        return 0;
    if (slash == NULL)
        return l->visit(l->ctx,
                        &(struct target_entry){.key = history->key,
                                               .size = history->then.size,
                                               .modified_us = history->then.modified_us},
                        err);
    struct slice folder = slice_of(history->key, (size_t)(slash + 1 - history->key));
    if (slice_is(folder, l->folder))
        return 0;
    *slice_put((uint8_t *)l->folder, folder) = 0;
    return l->visit(l->ctx, &(struct target_entry){.key = l->folder, .is_prefix = true}, err);
}

int target_list_past(struct target_client *client, const char *prefix, bool delimited, target_visit *visit,
                     void *ctx, struct error *err)
{
    struct past_listing listing = {strlen(prefix), delimited, "", visit, ctx};
    const struct target_history_walk walk = {prefix, NULL, target_client_as_of(client), list_history,
                                             &listing};

    return target_walk_histories(client, &walk, err);
}

/* A key sorts before all others that begin with it. */
static int keep_first_history(void *ctx, const struct target_history *history, struct error *err)
{
    struct target_found_version *found = ctx;

    (void)err;
    if (strcmp(history->key, found->key) == 0 && target_version_has_data(&history->then))
        memcpy(found->id, history->then.id, sizeof found->id);
    return WALK_ENDED;
}

/* Leaves the ID empty if the key had no object. */
WAITS static int find_version(struct target_client *client, struct slice key,
                              struct target_found_version *found, struct error *err)
{
    const struct target_history_walk walk = {found->key, NULL, target_client_as_of(client),
                                             keep_first_history, found};

    if (found->id[0] && slice_is(key, found->key))
        return 0;
    if (key.size > TARGET_KEY_MAX)
        return error_set(err, -E_LIMIT, "a key at a target has at most %d bytes", TARGET_KEY_MAX);
    *slice_put((uint8_t *)found->key, key) = 0;
    found->id[0] = '\0';
    int rc = target_walk_histories(client, &walk, err);
    return rc == WALK_ENDED ? 0 : rc;
}

int target_call_past(struct target_client *client, struct target_found_version *cache,
                     const struct target_call *call, struct arena *arena, struct target_answer *ret_answer,
                     struct error *err)
{
    struct target_found_version *found =
        &cache[XXH3_64bits(call->key.data, call->key.size) % TARGET_VERSIONS_CACHED];
    struct http_query *query = arena_array(arena, struct http_query, call->query_count + 1);
    struct target_call versioned = *call;

    if (query == NULL)
        return error_set(err, -ENOMEM, "no memory");
    int rc = find_version(client, call->key, found, err);
    if (rc)
        return rc;
    if (found->id[0] == '\0') {
        *ret_answer = (struct target_answer){.status = 404, .code = "NoSuchKey"};
        return error_set(err, -ENOENT, "target '%s' has no version of '%.120s' from that time",
                         target_client_record(client)->name, found->key);
    }
    for (uint32_t i = 0; i < call->query_count; i++)
        query[i] = call->query[i];
    query[versioned.query_count++] = (struct http_query){SLICE("versionId"), slice_str(found->id)};
    versioned.query = query;
    rc = target_send(client, &versioned, arena, ret_answer, err);
    if (rc) /* The version may have expired, which only a new listing shows. */
        found->id[0] = '\0';
    return rc;
}
