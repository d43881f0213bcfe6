/* proxy/backup/target/lifecycle.c - see lifecycle.h. */
#include "proxy/backup/target/lifecycle.h"

#include "proxy/aws/xml.h"
#include "proxy/backup/target/private.h"

/* A condition on tags or sizes leaves some backups out. Some servers write an unused condition as empty or 0. */
static bool filter_covers(const struct xml_node *filter, struct slice prefix)
{
    if (xml_child(filter, "And"))
        filter = xml_child(filter, "And");
    for (const struct xml_node *node = filter ? filter->child : NULL; node; node = node->next) {
        if (xml_is(node, "Prefix") && !slice_starts(prefix, node->text))
            return false;
        if (!xml_is(node, "Prefix") && (node->child || (node->text.size && !slice_is(node->text, "0"))))
            return false;
    }
    return true;
}

static bool rule_expires_versions(const struct xml_node *rule, struct slice prefix)
{
    const struct xml_node *expiry = xml_child(rule, "NoncurrentVersionExpiration");
    struct slice kept = xml_word(expiry, "NewerNoncurrentVersions");

    return slice_is(xml_word(rule, "Status"), "Enabled") && xml_word(expiry, "NoncurrentDays").size &&
           (kept.size == 0 || slice_is(kept, "0")) && slice_starts(prefix, xml_word(rule, "Prefix")) &&
           filter_covers(xml_child(rule, "Filter"), prefix);
}

/* Can one key have both prefixes? */
static bool overlap(struct slice a, struct slice b)
{
    size_t size = a.size < b.size ? a.size : b.size;

    return size == 0 || (a.data && b.data && memcmp(a.data, b.data, size) == 0);
}

/* Backups have no tags. */
static bool rule_reaches_backups(const struct xml_node *rule, struct slice prefix)
{
    const struct xml_node *filter = xml_child(rule, "Filter");

    if (xml_child(filter, "And"))
        filter = xml_child(filter, "And");
    struct slice theirs = xml_word(filter ? filter : rule, "Prefix");
    bool reaches = overlap(theirs, prefix);

    if (reaches && theirs.size > prefix.size) {
        reaches = false;
        for (int i = 0; target_backup_folders[i]; i++)
            reaches |= overlap(slice_from(theirs, prefix.size), slice_str(target_backup_folders[i]));
    }
    return reaches && slice_is(xml_word(rule, "Status"), "Enabled") &&
           xml_word(xml_child(filter, "Tag"), "Key").size == 0;
}

static bool rule_expires_backups(const struct xml_node *rule, struct slice prefix)
{
    const struct xml_node *expiry = xml_child(rule, "Expiration");
    struct slice days = xml_word(expiry, "Days");

    return ((days.size && !slice_is(days, "0")) || xml_word(expiry, "Date").size) &&
           rule_reaches_backups(rule, prefix);
}

static bool has_rule(struct slice xml, const char *prefix, struct arena *arena,
                     bool (*matches)(const struct xml_node *rule, struct slice prefix))
{
    struct xml_node *root;

    if (xml_parse(arena, xml, NULL, &root, NULL) != 0)
        return false;
    for (const struct xml_node *rule = xml_child(root, "Rule"); rule; rule = xml_again(rule))
        if (matches(rule, slice_str(prefix)))
            return true;
    return false;
}

bool target_lifecycle_expires_versions(struct slice xml, const char *prefix, struct arena *arena)
{
    return has_rule(xml, prefix, arena, rule_expires_versions);
}

bool target_lifecycle_expires_backups(struct slice xml, const char *prefix, struct arena *arena)
{
    return has_rule(xml, prefix, arena, rule_expires_backups);
}

const char *target_lifecycle_archive_class(struct slice xml, const char *prefix, struct arena *arena)
{
    struct xml_node *root;

    if (xml_parse(arena, xml, NULL, &root, NULL) != 0)
        return NULL;
    for (const struct xml_node *rule = xml_child(root, "Rule"); rule; rule = xml_again(rule))
        for (const struct xml_node *move = xml_child(rule, "Transition"); move; move = xml_again(move)) {
            const char *class = target_archive_class(xml_word(move, "StorageClass"), arena);

            if (class && rule_reaches_backups(rule, slice_str(prefix)))
                return class;
        }
    return NULL;
}

int target_get_setting(struct target_client *client, const char *name, int64_t deadline, struct arena *arena,
                       struct target_answer *ret_answer)
{
    const struct http_query query = {slice_str(name), SLICE("")};
    const struct target_call call = {
        .method = "GET", .query = &query, .query_count = 1, .deadline = deadline};

    return target_send(client, &call, arena, ret_answer, &(struct error){0});
}

/* A narrow key may not read the bucket's settings. The probe's deletion has then left a marker, or none. */
WAITS static bool keeps_versions(struct target_client *client, int64_t deadline, struct arena *arena)
{
    const struct target_call head = {.method = "HEAD", .key = SLICE(TARGET_PROBE_KEY), .deadline = deadline};
    struct target_answer answer;
    struct xml_node *root;

    if (target_get_setting(client, "versioning", deadline, arena, &answer) == 0 &&
        xml_parse(arena, answer.body, "VersioningConfiguration", &root, NULL) == 0)
        return slice_is(xml_word(root, "Status"), "Enabled");
    (void)target_send(client, &head, arena, &answer, &(struct error){0});
    return strcmp(target_answer_header(&answer, "x-amz-delete-marker"), "true") == 0;
}

#define UNSEEN_RULES                                                                                         \
    "the bucket's lifecycle rules cannot be read; allow the key s3:GetLifecycleConfiguration, or make "      \
    "sure that no rule expires or archives backups"

WAITS static const char *find_warning(struct target_client *client, int64_t deadline, struct arena *arena)
{
    struct target_answer answer;

    if (target_client_record(client)->bucket[0] == '\0')
        return NULL;
    int rc = target_get_setting(client, "lifecycle", deadline, arena, &answer);
    bool versioned = keeps_versions(client, deadline, arena), unseen = rc && answer.status != 404;

    if (unseen && versioned)
        return UNSEEN_RULES ", and that one expires noncurrent versions, or deleted backups free no space";
    if (unseen && answer.status != 501) /* That server has no such rules. */
        return UNSEEN_RULES;
    if (!versioned)
        return NULL;
    if (rc == 0 &&
        target_lifecycle_expires_versions(answer.body, target_client_record(client)->prefix, arena))
        return NULL;
    return "the bucket keeps deleted versions for ever, so deleted backups free no space; add a lifecycle "
           "rule that "
           "expires noncurrent versions, for example after 30 days";
}

const char *target_find_warning(struct target_client *client, int64_t deadline)
{
    struct arena arena;

    arena_init(&arena, XML_ARENA_BYTES);
    const char *warning = find_warning(client, deadline, &arena);
    arena_done(&arena);
    return warning;
}
