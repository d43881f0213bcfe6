/* proxy/backup/target/objects.c - objects in a target's bucket for backups: see client.h. */
#include <inttypes.h>
#include <stdio.h>

#include "proxy/aws/xml.h"
#include "proxy/backup/target/private.h"

/* A call whose answer has nothing but its outcome. */
WAITS static int simple_call(struct target_client *client, const struct target_call *call, struct error *err)
{
    struct target_answer answer;
    struct arena arena;

    arena_init(&arena, 2 * TARGET_BODY_DEFAULT);
    int rc = target_call(client, call, &arena, &answer, err);
    bool was_gone = rc == -ENOENT && strcmp(call->method, "DELETE") == 0;
    arena_done(&arena);
    return was_gone ? 0 : rc;
}

int target_put(struct target_client *client, const char *key, struct slice body, struct error *err)
{
    const struct target_call call = {
        .method = "PUT", .key = slice_str(key), .body = body.data ? body : SLICE("")};

    return simple_call(client, &call, err);
}

int target_delete(struct target_client *client, const char *key, struct error *err)
{
    return simple_call(client, &(struct target_call){.method = "DELETE", .key = slice_str(key)}, err);
}

int target_head(struct target_client *client, const char *key, struct arena *arena,
                struct target_answer *ret_answer, uint64_t *ret_size, struct error *err)
{
    const struct target_call call = {.method = "HEAD", .key = slice_str(key)};
    struct slice byte;
    int rc = target_call(client, &call, arena, ret_answer, err);

    if (rc == -ENOENT && (rc = target_get_range(client, key, 0, 1, arena, &byte, err)) == 0) {
        /* Another task or proxy may have written the object between the two requests. */
        rc = target_call(client, &call, arena, ret_answer, err);
        if (rc == -ENOENT)
            return error_set(err, -E_UNAVAILABLE, "target '%s' both has and lacks '%s'",
                             target_client_record(client)->name, key);
    }
    if (rc == 0 &&
        (target_client_link(client)->lists_archives || target_answer_shows_archive(ret_answer, arena)))
        rc = target_get_range(client, key, 0, 1, arena, &byte, err);
    if (rc == 0 && !slice_u64(slice_str(target_answer_header(ret_answer, "content-length")), ret_size))
        return error_set(err, -E_SYNTAX, "target '%s' does not give the size of '%s'",
                         target_client_record(client)->name, key);
    return rc;
}

int target_confirm(struct target_client *client, const char *key, uint64_t size, struct error *err)
{
    struct target_answer answer;
    struct arena arena;
    uint64_t found = 0;

    arena_init(&arena, 2 * TARGET_BODY_DEFAULT);
    int rc = target_head(client, key, &arena, &answer, &found, err);
    arena_done(&arena);
    if (rc == -ENOENT || (rc == 0 && found != size))
        return error_set(err, -E_UNAVAILABLE, "target '%s' acknowledged '%s', but does not have all of it",
                         target_client_record(client)->name, key);
    return rc;
}

int target_get(struct target_client *client, const char *key, size_t size_max, struct arena *arena,
               struct slice *ret_body, struct error *err)
{
    const struct target_call call = {.method = "GET", .key = slice_str(key), .body_max = size_max};
    struct target_answer answer;
    int rc = target_call(client, &call, arena, &answer, err);

    if (rc == 0)
        *ret_body = answer.body;
    return rc;
}

int target_get_range(struct target_client *client, const char *key, int64_t offset, size_t size,
                     struct arena *arena, struct slice *ret_body, struct error *err)
{
    char range[64];
    const struct target_header header = {"Range", range};
    const struct target_call call = {
        .method = "GET", .key = slice_str(key), .headers = &header, .header_count = 1, .body_max = size};
    struct target_answer answer;

    *ret_body = SLICE("");
    if (size == 0)
        return 0;
    if (offset < 0)
        snprintf(range, sizeof range, "bytes=-%zu", size);
    else
        snprintf(range, sizeof range, "bytes=%" PRId64 "-%" PRIu64, offset, (uint64_t)offset + size - 1);
    int rc = target_call(client, &call, arena, &answer, err);
    if (answer.status == 416)
        return 0;
    if (rc == 0 && answer.status != 206 && offset > 0)
        return error_set(err, -E_SYNTAX, "target '%s' ignores the Range header",
                         target_client_record(client)->name);
    if (rc == 0)
        *ret_body = answer.body;
    return rc;
}

static int parse_entry(const struct xml_node *node, bool encoded, const char *prefix, struct arena *arena,
                       struct target_entry *entry)
{
    entry->is_prefix = xml_is(node, "CommonPrefixes");
    const struct xml_node *name = xml_child(node, entry->is_prefix ? "Prefix" : "Key");
    struct slice key = name ? name->text : SLICE_NONE;

    if (!name || (encoded && http_unquote(arena, name->text, true, &key) != 0) ||
        !slice_starts(key, slice_str(prefix)))
        return -E_SYNTAX;
    if (!entry->is_prefix && !(slice_u64(xml_word(node, "Size"), &entry->size) &&
                               time_parse(xml_word(node, "LastModified"), &entry->modified_us)))
        return -E_SYNTAX;
    entry->archive_class = target_archive_class(xml_word(node, "StorageClass"), arena);
    entry->key = arena_str(arena, slice_from(key, strlen(prefix)));
    return entry->key ? 0 : -ENOMEM;
}

int target_page_parse(struct slice xml, const char *prefix, struct arena *arena, struct target_page *ret_page)
{
    struct target_page page = {0};
    struct xml_node *root;
    bool truncated;

    if (xml_parse(arena, xml, "ListBucketResult", &root, NULL) != 0 ||
        !xml_bool(xml_word(root, "IsTruncated"), &truncated))
        return -E_SYNTAX;
    page.token = truncated ? xml_word(root, "NextContinuationToken") : SLICE_NONE;
    if (truncated && page.token.size == 0)
        return -E_SYNTAX;
    page.entries = arena_array(arena, struct target_entry,
                               xml_count(root, "Contents") + xml_count(root, "CommonPrefixes") + 1);
    if (!page.entries)
        return -ENOMEM;
    bool encoded = slice_is(xml_word(root, "EncodingType"), "url");
    for (const struct xml_node *node = root->child; node; node = node->next) {
        if (!xml_is(node, "Contents") && !xml_is(node, "CommonPrefixes"))
            continue;
        int rc = parse_entry(node, encoded, prefix, arena, &page.entries[page.count++]);
        if (rc)
            return rc;
    }
    *ret_page = page;
    return 0;
}

int target_list_page(struct target_client *client, const char *prefix, bool delimited, struct slice token,
                     int64_t deadline, struct arena *arena, struct target_page *ret_page, struct error *err)
{
    const char *root = arena_str(arena, slice_str(target_client_record(client)->prefix));
    const char *whole = root ? arena_printf(arena, "%s%s", root, prefix) : NULL;
    struct http_query query[5] = {{SLICE("list-type"), SLICE("2")},
                                  {SLICE("encoding-type"), SLICE("url")},
                                  {SLICE("prefix"), slice_str(whole)}};
    struct target_call call = {.method = "GET", .query = query, .query_count = 3, .deadline = deadline};
    struct target_answer answer;

    if (!whole)
        return error_set(err, -ENOMEM, "no memory");
    if (delimited)
        query[call.query_count++] = (struct http_query){SLICE("delimiter"), SLICE("/")};
    if (token.size)
        query[call.query_count++] = (struct http_query){SLICE("continuation-token"), token};
    int rc = target_call(client, &call, arena, &answer, err);
    if (rc)
        return rc == -ENOENT ? -E_UNAVAILABLE : rc;
    rc = target_page_parse(answer.body, root, arena, ret_page);
    if (rc == 0 && token.size && slice_equal(token, ret_page->token))
        rc = -E_SYNTAX;
    if (rc)
        return error_set(err, rc, "target '%s' did not answer with an S3 listing",
                         target_client_record(client)->name);
    return 0;
}

int target_list(struct target_client *client, const char *prefix, bool delimited,
                WAITS int (*visit)(void *ctx, const struct target_entry *entry, struct error *err), void *ctx,
                struct error *err)
{
    struct target_page page = {0};
    struct arena arenas[2]; /* A page's token lives until the next page is there. */
    uint32_t pages = 0;
    int rc;

    if (target_client_as_of(client) && target_folder_of(slice_str(prefix)) >= 0)
        return target_list_past(client, prefix, delimited, visit, ctx, err);
    arena_init(&arenas[0], XML_ARENA_BYTES);
    arena_init(&arenas[1], XML_ARENA_BYTES);
    do {
        struct arena *arena = &arenas[pages % 2];

        arena_reset(arena);
        rc = target_list_page(client, prefix, delimited, page.token, 0, arena, &page, err);
        for (uint32_t i = 0; rc == 0 && i < page.count; i++) {
            if (page.entries[i].archive_class)
                target_client_link(client)->lists_archives = true;
            rc = visit(ctx, &page.entries[i], err);
        }
        if (rc == 0 && ++pages == LIST_PAGES_MAX)
            rc = error_set(err, -E_LIMIT, "the listing has more than %d pages", LIST_PAGES_MAX);
    } while (rc == 0 && page.token.size);
    arena_done(&arenas[0]);
    arena_done(&arenas[1]);
    return rc;
}

WAITS static int probe_bucket(struct target_client *client, int64_t deadline, struct arena *arena,
                              struct error *err)
{
    const Rs__Target *target = target_client_record(client);
    const struct http_query query[] = {{SLICE("list-type"), SLICE("2")},
                                       {SLICE("encoding-type"), SLICE("url")},
                                       {SLICE("max-keys"), SLICE("1")},
                                       {SLICE("prefix"), arena_dup(arena, slice_str(target->prefix))}};
    const struct target_call steps[] = {
        {.method = "GET", .query = query, .query_count = 4, .deadline = deadline},
        {.method = "PUT", .key = SLICE(TARGET_PROBE_KEY), .body = SLICE("ringstack\n"), .deadline = deadline},
        {.method = "GET", .key = SLICE(TARGET_PROBE_KEY), .deadline = deadline},
        {.method = "DELETE", .key = SLICE(TARGET_PROBE_KEY), .deadline = deadline},
    };
    struct target_answer answer;
    struct target_page page;

    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        int rc = target_call(client, &steps[i], arena, &answer, err);
        if (rc)
            return rc;
        /* A web server that says 200 to everything would seem to take backups. */
        if (i == 0 && target_page_parse(answer.body, "", arena, &page) != 0)
            return error_set(err, -E_SYNTAX, "target '%s' did not answer with an S3 listing",
                             target_client_record(client)->name);
    }
    return 0;
}

/* Keys for replication need not be allowed to list buckets, and Swift wants a token: such refusals pass. */
WAITS static int probe_endpoint(struct target_client *client, int64_t deadline, struct arena *arena,
                                struct error *err)
{
    const struct target_call call = {.method = "GET", .bucket = "", .deadline = deadline};
    struct target_answer answer;
    int rc = target_call(client, &call, arena, &answer, err);

    if (target_client_record(client)->realm[0] && answer.status / 100 == 4)
        return 0;
    return strcmp(answer.code, "AccessDenied") == 0 ? 0 : rc;
}

int target_probe(struct target_client *client, int64_t deadline, struct error *err)
{
    struct arena arena;

    arena_init(&arena, XML_ARENA_BYTES);
    int rc = target_client_record(client)->bucket[0] ? probe_bucket(client, deadline, &arena, err)
                                                     : probe_endpoint(client, deadline, &arena, err);
    arena_done(&arena);
    return rc;
}
