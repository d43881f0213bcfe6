/* The ReplicationConfiguration document; see replication.h. */
#include <xxhash.h>

#include "proxy/aws/xml.h"
#include "proxy/s3/docs.h"
#include "proxy/s3/replication.h"

enum { ARN_FIELDS = 6, ARN_MAX = 2048, BUCKET_MAX = 255 };

struct parsing {
    struct arena *arena;
    const char *role_target; /* "": there is no role. */
    struct error *err;
};

static int malformed(struct parsing *p, const char *element)
{
    return error_set(p->err, S3_MALFORMED_XML, "The element %s does not fit the schema.", element);
}

static bool is_plain(struct slice text, size_t size_max)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || text.data[i] > '~')
            return false;
    return text.size > 0 && text.size <= size_max;
}

static int read_status(struct parsing *p, const struct xml_node *node, const char *element, bool *ret_enabled)
{
    struct slice status = xml_word(node, "Status");

    *ret_enabled = slice_is(status, "Enabled");
    return *ret_enabled || slice_is(status, "Disabled") ? 0 : malformed(p, element);
}

/* A child that has only a Status; false if it is missing. */
static int read_switch(struct parsing *p, const struct xml_node *parent, const char *element,
                       bool *ret_enabled)
{
    const struct xml_node *node = xml_child(parent, element);

    *ret_enabled = false;
    if (!node)
        return 0;
    return xml_fits(node, "Status") ? read_status(p, node, element, ret_enabled) : malformed(p, element);
}

static int refuse_if_enabled(struct parsing *p, const struct xml_node *parent, const char *element,
                             const char *why)
{
    const struct xml_node *node = xml_child(parent, element);
    bool enabled = false;
    int rc = node ? read_status(p, node, element, &enabled) : 0;

    return enabled ? error_set(p->err, S3_NOT_IMPLEMENTED, "%s is not implemented: %s.", element, why) : rc;
}

static int read_word(struct parsing *p, const struct xml_node *parent, const char *element, char **ret_text)
{
    struct slice word = xml_word(parent, element);

    if (word.size == 0)
        return 0;
    if (!is_plain(word, ARN_MAX))
        return error_set(p->err, S3_INVALID_ARGUMENT, "%s is too long, or has a character that it may not.",
                         element);
    *ret_text = arena_str(p->arena, word);
    return *ret_text ? 0 : -ENOMEM;
}

static bool split_arn(struct slice arn, struct slice field[ARN_FIELDS])
{
    if (!is_plain(arn, ARN_MAX))
        return false;
    for (int i = 0; i + 1 < ARN_FIELDS; i++)
        field[i] = slice_cut(&arn, ':');
    field[ARN_FIELDS - 1] = arn;
    return slice_is(field[0], "arn") && arn.size;
}

/* arn:aws:iam::ACCOUNT:role/TARGET */
static int parse_role(struct parsing *p, struct slice arn)
{
    struct slice field[ARN_FIELDS];

    p->role_target = "";
    if (arn.size == 0)
        return 0;
    if (!split_arn(arn, field) || !slice_is(field[2], "iam") ||
        !slice_is(slice_cut(&field[5], '/'), "role") || !is_plain(field[5], TARGET_NAME_MAX))
        return error_set(p->err, S3_INVALID_ARGUMENT,
                         "Role names a target that the operator has registered: arn:aws:iam:::role/TARGET.");
    p->role_target = arena_str(p->arena, field[5]);
    return p->role_target ? 0 : -ENOMEM;
}

/* arn:aws:s3:[TARGET]::BUCKET or arn:minio:replication::TARGET:BUCKET */
static int parse_bucket(struct parsing *p, struct slice arn, Rs__ReplicationRule *rule)
{
    struct slice field[ARN_FIELDS] = {0};
    bool valid = split_arn(arn, field), minio = slice_is(field[1], "minio");
    struct slice target = field[minio ? 4 : 3], bucket = field[5];

    if (target.size == 0)
        target = slice_str(p->role_target);
    if (!valid || !slice_is(field[2], minio ? "replication" : "s3") || (!minio && field[4].size) ||
        !is_plain(target, TARGET_NAME_MAX) || bucket.size > BUCKET_MAX || !s3_bucket_name_valid(bucket))
        return error_set(
            p->err, S3_INVALID_ARGUMENT,
            "Destination Bucket is arn:aws:s3:::BUCKET, with the Role arn:aws:iam:::role/TARGET, "
            "or arn:aws:s3:TARGET::BUCKET.");
    rule->target = arena_str(p->arena, target);
    rule->bucket = arena_str(p->arena, bucket);
    return rule->target && rule->bucket ? 0 : -ENOMEM;
}

static int parse_destination(struct parsing *p, const struct xml_node *node, Rs__ReplicationRule *rule)
{
    const struct xml_node *encryption = xml_child(node, "EncryptionConfiguration");

    if (!xml_fits(node, "Bucket Account? StorageClass? AccessControlTranslation? EncryptionConfiguration? "
                        "ReplicationTime? Metrics?") ||
        (encryption && !xml_fits(encryption, "ReplicaKmsKeyID?")))
        return malformed(p, "Destination");
    if (xml_child(node, "AccessControlTranslation"))
        return error_set(
            p->err, S3_NOT_IMPLEMENTED,
            "AccessControlTranslation is not implemented: replicas belong to the target's account.");
    int rc = refuse_if_enabled(p, node, "ReplicationTime", "no time is guaranteed");
    if (rc == 0)
        rc = refuse_if_enabled(p, node, "Metrics", "the operator has metrics for each target");
    if (rc == 0)
        rc = parse_bucket(p, xml_word(node, "Bucket"), rule);
    if (rc == 0)
        rc = read_word(p, node, "Account", &rule->account);
    if (rc == 0)
        rc = read_word(p, node, "StorageClass", &rule->storage_class);
    return rc ? rc : read_word(p, encryption, "ReplicaKmsKeyID", &rule->kms_key);
}

static int parse_tags(struct parsing *p, const struct xml_node *parent, Rs__ReplicationRule *rule)
{
    rule->tags = arena_array(p->arena, Rs__MetaItem *, TAGS_OBJECT_MAX);
    if (!rule->tags)
        return -ENOMEM;
    for (const struct xml_node *node = xml_child(parent, "Tag"); node; node = xml_again(node)) {
        if (!node->child) /* As MinIO's client writes no tag. */
            continue;
        if (!xml_fits(node, "Key Value"))
            return malformed(p, "Tag");
        Rs__MetaItem *tag = record_new(p->arena, &rs__meta_item__descriptor);
        if (!tag)
            return -ENOMEM;
        tag->name = pb_data(xml_child(node, "Key")->text);
        tag->value = pb_data(xml_child(node, "Value")->text);
        if (tag->name.len == 0 || rule->n_tags == TAGS_OBJECT_MAX)
            return error_set(p->err, S3_INVALID_ARGUMENT, "A Filter has at most %d tags, each with a Key.",
                             TAGS_OBJECT_MAX);
        for (size_t i = 0; i < rule->n_tags; i++)
            if (slice_equal(pb_slice(rule->tags[i]->name), pb_slice(tag->name)))
                return error_set(p->err, S3_INVALID_REQUEST, "Duplicate Tag Keys are not allowed.");
        rule->tags[rule->n_tags++] = tag;
    }
    return 0;
}

static bool has_content(const struct xml_node *node)
{
    return node && (node->child || slice_trim(node->text).size);
}

static int parse_filter(struct parsing *p, const struct xml_node *node, Rs__ReplicationRule *rule)
{
    const struct xml_node *filter = xml_child(node, "Filter"), *all = xml_child(filter, "And");
    const struct xml_node *holder = filter ? filter : node;
    int choices =
        has_content(all) + has_content(xml_child(filter, "Prefix")) + has_content(xml_child(filter, "Tag"));

    if (filter && (xml_child(node, "Prefix") || !xml_fits(filter, "Prefix? Tag? And?") || choices > 1 ||
                   (all && !xml_fits(all, "Prefix? Tag*"))))
        return malformed(p, "Filter");
    if (has_content(all))
        holder = all;
    const struct xml_node *prefix = xml_child(holder, "Prefix");
    if (prefix && (prefix->child || prefix->text.size > OBJECT_NAME_MAX))
        return malformed(p, "Prefix");
    if (prefix)
        rule->prefix = pb_data(prefix->text);
    return parse_tags(p, holder, rule);
}

static int parse_switches(struct parsing *p, const struct xml_node *node, Rs__ReplicationRule *rule)
{
    const struct xml_node *criteria = xml_child(node, "SourceSelectionCriteria");
    bool enabled, markers = false, existing = false, changes = false, kms = false;
    int rc = read_status(p, node, "Status", &enabled);

    if (criteria && !xml_fits(criteria, "SseKmsEncryptedObjects? ReplicaModifications?"))
        return malformed(p, "SourceSelectionCriteria");
    if (rc == 0)
        rc = read_switch(p, node, "DeleteMarkerReplication", &markers);
    if (rc == 0)
        rc = read_switch(p, node, "ExistingObjectReplication", &existing);
    if (rc == 0)
        rc = read_switch(p, criteria, "ReplicaModifications", &changes);
    if (rc == 0)
        rc = read_switch(p, criteria, "SseKmsEncryptedObjects", &kms);
    if (rc == 0)
        rc = refuse_if_enabled(p, node, "DeleteReplication", "deleting a version never deletes its replica");
    if (rc)
        return rc;
    if (kms != (rule->kms_key[0] != 0))
        return error_set(p->err, S3_INVALID_REQUEST,
                         "ReplicaKmsKeyID and an enabled SseKmsEncryptedObjects need each other.");
    if (markers && rule->n_tags)
        return error_set(p->err, S3_INVALID_REQUEST,
                         "DeleteMarkerReplication is not supported if any Tag filter is specified.");
    rule->enabled = enabled;
    /* The first schema, without a Filter, replicates delete markers. */
    rule->delete_markers =
        markers || (!xml_child(node, "Filter") && !xml_child(node, "DeleteMarkerReplication"));
    rule->existing = existing;
    rule->replica_changes = changes;
    return 0;
}

static int parse_rule(struct parsing *p, const struct xml_node *node, Rs__ReplicationRule *rule)
{
    uint64_t priority = 0;

    if (!xml_fits(node,
                  "ID? Priority? Prefix? Filter? Status SourceSelectionCriteria? ExistingObjectReplication? "
                  "Destination DeleteMarkerReplication? DeleteReplication?"))
        return malformed(p, "Rule");
    if (xml_child(node, "Priority") && !xml_number(xml_word(node, "Priority"), INT32_MAX, &priority))
        return malformed(p, "Priority");
    if (xml_child(node, "Filter") && !xml_child(node, "DeleteMarkerReplication"))
        return error_set(p->err, S3_INVALID_REQUEST, "A rule with a Filter needs DeleteMarkerReplication.");
    rule->priority = (uint32_t)priority;
    rule->id = pb_data(xml_word(node, "ID"));
    if (rule->id.len > REPLICATION_ID_MAX)
        return error_set(p->err, S3_INVALID_ARGUMENT, "An ID has at most %d bytes.", REPLICATION_ID_MAX);
    int rc = parse_filter(p, node, rule);
    if (rc == 0)
        rc = parse_destination(p, xml_child(node, "Destination"), rule);
    return rc ? rc : parse_switches(p, node, rule);
}

static int check_against(struct parsing *p, const Rs__ReplicationRules *rules,
                         const Rs__ReplicationRule *rule)
{
    for (size_t i = 0; i < rules->n_rules; i++) {
        const Rs__ReplicationRule *other = rules->rules[i];
        bool overlap = slice_starts(pb_slice(rule->prefix), pb_slice(other->prefix)) ||
                       slice_starts(pb_slice(other->prefix), pb_slice(rule->prefix));
        if (rule->id.len && slice_equal(pb_slice(other->id), pb_slice(rule->id)))
            return error_set(p->err, S3_INVALID_ARGUMENT, "Rule ID must be unique.");
        if (overlap && other->priority == rule->priority && strcmp(other->target, rule->target) == 0 &&
            strcmp(other->bucket, rule->bucket) == 0)
            return error_set(
                p->err, S3_INVALID_REQUEST,
                "Rules with one destination and overlapping prefixes each need another Priority.");
    }
    return 0;
}

/* Its depth is bounded by the parser. */
static void show(struct text *shown, const struct xml_node *node) /* NOLINT(misc-no-recursion) */
{
    for (; node; node = node->next) {
        text_lit(shown, "<");
        text_add(shown, node->name);
        text_lit(shown, ">");
        xml_escape(shown, node->text);
        show(shown, node->child);
        text_lit(shown, "</");
        text_add(shown, node->name);
        text_lit(shown, ">");
    }
}

static int show_rule(struct parsing *p, const struct xml_node *node, Rs__ReplicationRule *rule,
                     struct text *shown)
{
    xml_open(shown, "Rule");
    show(shown, node->child);
    if (!xml_child(node, "ID") && !shown->failed) {
        unsigned long long hash = XXH3_64bits(shown->data, shown->size);
        rule->id = pb_data(slice_str(arena_printf(p->arena, "%016llx", hash)));
        xml_leaf(shown, "ID", pb_slice(rule->id));
    }
    xml_close(shown, "Rule");
    return shown->failed ? s3_fail(p->err, S3_MAX_MESSAGE_LENGTH_EXCEEDED) : 0;
}

static int check_destinations(struct parsing *p, const Rs__ReplicationRules *rules)
{
    const Rs__ReplicationRule *first[REPLICATION_DESTINATIONS_MAX];
    uint32_t count = replication_destinations(rules, NULL, first);

    for (size_t i = 0; i < rules->n_rules; i++) {
        const Rs__ReplicationRule *rule = rules->rules[i];
        bool counted = !rule->enabled;
        for (uint32_t k = 0; k < count && !counted; k++)
            counted =
                strcmp(first[k]->target, rule->target) == 0 && strcmp(first[k]->bucket, rule->bucket) == 0;
        if (!counted)
            return error_set(p->err, S3_INVALID_REQUEST, "A bucket has at most %d destinations.",
                             REPLICATION_DESTINATIONS_MAX);
    }
    return 0;
}

int replication_parse(struct arena *arena, struct slice document, Rs__ReplicationRules **ret_rules,
                      const char **ret_role_target, struct text *shown, struct error *err)
{
    struct parsing p = {.arena = arena, .err = err};
    Rs__ReplicationRules *rules = record_new(arena, &rs__replication_rules__descriptor);
    Rs__ReplicationRule **list = arena_array(arena, Rs__ReplicationRule *, REPLICATION_RULES_MAX);
    struct xml_node *root;

    if (!rules || !list)
        return -ENOMEM;
    rules->rules = list;
    int rc = xml_parse(arena, document, "ReplicationConfiguration", &root, err);
    if (rc)
        return rc;
    if (!xml_fits(root, "Role? Rule+"))
        return malformed(&p, "ReplicationConfiguration");
    if (xml_count(root, "Rule") > REPLICATION_RULES_MAX)
        return error_set(err, S3_INVALID_ARGUMENT, "A bucket has at most %d rules.", REPLICATION_RULES_MAX);
    rc = parse_role(&p, xml_word(root, "Role"));
    xml_begin(shown, "ReplicationConfiguration");
    xml_leaf(shown, "Role", xml_word(root, "Role"));
    for (const struct xml_node *node = xml_child(root, "Rule"); rc == 0 && node; node = xml_again(node)) {
        Rs__ReplicationRule *rule = record_new(arena, &rs__replication_rule__descriptor);
        rc = rule ? parse_rule(&p, node, rule) : -ENOMEM;
        if (rc == 0)
            rc = check_against(&p, rules, rule);
        if (rc == 0)
            rc = show_rule(&p, node, rule, shown);
        list[rules->n_rules++] = rule;
    }
    xml_close(shown, "ReplicationConfiguration");
    if (rc == 0)
        rc = shown->failed ? s3_fail(err, S3_MAX_MESSAGE_LENGTH_EXCEEDED) : check_destinations(&p, rules);
    *ret_rules = rules;
    *ret_role_target = p.role_target;
    return rc;
}
