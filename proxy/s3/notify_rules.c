/* The NotificationConfiguration document; see notify.h. */
#include <strings.h>
#include <xxhash.h>

#include "proxy/aws/xml.h"
#include "proxy/s3/notify.h"
#include "proxy/s3/webhook.h"

enum { ARN_FIELDS = 6, ARN_MAX = 256, SHOWN_MAX = 100 };

/* For "%.*s": the start of a client's text, so that the sentence after it is not cut off. */
#define SHOWN(text)                                                                                          \
    (int)((text).size < SHOWN_MAX ? (text).size : SHOWN_MAX), (text).size ? (const char *)(text).data : ""

/* "s3:ObjectCreated:Put" or "s3:ObjectCreated:*". 0: none that we raise. */
static uint32_t types_of(struct slice name)
{
    uint32_t types = 0;

    if (!slice_starts(name, SLICE("s3:")))
        return 0;
    name = slice_from(name, 3);
    bool family = name.size > 2 && memcmp(name.data + name.size - 2, ":*", 2) == 0;
    for (int type = 0; type < EVENT_TYPES; type++) {
        struct slice known = slice_str(event_type_names[type]);
        if (family ? slice_starts(known, slice_of(name.data, name.size - 1)) : slice_equal(known, name))
            types |= UINT32_C(1) << type;
    }
    return types;
}

/* Events of AWS and MinIO for features that we lack. */
static bool is_foreign_event(struct slice name)
{
    static const char *const prefixes[] = {"s3:ObjectRestore:",
                                           "s3:Replication:",
                                           "s3:ReducedRedundancyLostObject",
                                           "s3:IntelligentTiering",
                                           "s3:ObjectAnnotation:",
                                           "s3:ObjectTransition:",
                                           "s3:Scanner:",
                                           "s3:BucketCreated",
                                           "s3:BucketRemoved",
                                           "s3:ObjectCreated:Put",
                                           "s3:ObjectCreated:Del",
                                           "s3:ObjectAccessed:",
                                           "s3:ObjectRemoved:NoOP",
                                           "s3:ObjectRemoved:DeleteAllVersions"};

    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        if (slice_starts(name, slice_str(prefixes[i])))
            return true;
    return false;
}

static int parse_events(const struct xml_node *node, Rs__EventRule *rule, struct text *shown,
                        struct error *err)
{
    for (const struct xml_node *event = xml_child(node, "Event"); event; event = xml_again(event)) {
        struct slice name = slice_trim(event->text);
        uint32_t types = types_of(name);
        if (!types)
            return error_set(err, is_foreign_event(name) ? S3_NOT_IMPLEMENTED : S3_INVALID_ARGUMENT,
                             "The event %.*s is not supported for notifications.", SHOWN(name));
        rule->types |= types;
        xml_leaf(shown, "Event", name);
    }
    return 0;
}

/* arn:aws:sqs:REGION:ACCOUNT:NAME, the same with sns, or arn:minio:sqs:REGION:NAME:webhook. */
static int parse_target(struct arena *arena, struct slice arn, const char *service, Rs__EventRule *rule,
                        struct error *err)
{
    struct slice field[ARN_FIELDS] = {0}, rest = arn;

    for (int i = 0; i < ARN_FIELDS && rest.size; i++)
        field[i] = i + 1 < ARN_FIELDS ? slice_cut(&rest, ':') : rest;
    rule->minio = slice_equal(field[1], SLICE("minio"));
    struct slice name = field[rule->minio ? 4 : 5];
    if (arn.size > ARN_MAX || !slice_equal(field[0], SLICE("arn")) ||
        !slice_equal(field[2], slice_str(service)) || !webhook_name_valid(name) || field[5].size == 0)
        return error_set(err, S3_INVALID_ARGUMENT,
                         "A destination is the ARN of a webhook that the operator has configured: "
                         "arn:aws:%s:::NAME or arn:minio:sqs::NAME:webhook.",
                         service);
    if (rule->minio && !slice_equal(field[5], SLICE("webhook")))
        return error_set(err, S3_NOT_IMPLEMENTED, "Targets of type %.*s are not implemented, only webhook.",
                         SHOWN(field[5]));
    rule->target = arena_str(arena, name);
    return rule->target ? 0 : -ENOMEM;
}

/* AWS takes the value as URL-encoded, MinIO as it is. */
static int parse_filter_rule(struct arena *arena, const struct xml_node *node, Rs__EventRule *rule,
                             struct text *shown, struct error *err)
{
    if (!xml_fits(node, "Name Value"))
        return s3_fail(err, S3_MALFORMED_XML);
    struct slice name = xml_word(node, "Name"), given = xml_child(node, "Value")->text, value = given;
    bool is_prefix = name.size == 6 && strncasecmp((const char *)name.data, "prefix", 6) == 0;
    if (!is_prefix && (name.size != 6 || strncasecmp((const char *)name.data, "suffix", 6) != 0))
        return error_set(err, S3_INVALID_ARGUMENT, "The filter rule %.*s is neither prefix nor suffix.",
                         SHOWN(name));
    ProtobufCBinaryData *to = is_prefix ? &rule->prefix : &rule->suffix;
    if (to->data)
        return error_set(err, S3_INVALID_ARGUMENT, "Cannot specify more than one %.*s rule in a filter.",
                         SHOWN(name));
    if (given.size > OBJECT_NAME_MAX || (given.size && memchr(given.data, '*', given.size)) ||
        (!rule->minio && http_unquote(arena, given, true, &value)))
        return error_set(err, S3_INVALID_ARGUMENT,
                         "The value of a filter rule has at most %d bytes and no wildcard%s.",
                         OBJECT_NAME_MAX, rule->minio ? "" : ", and is URL-encoded");
    *to = pb_data(value.size ? value : SLICE(""));
    xml_open(shown, "FilterRule");
    xml_leaf(shown, "Name", name);
    xml_leaf(shown, "Value", given);
    xml_close(shown, "FilterRule");
    return 0;
}

static int parse_filter(struct arena *arena, const struct xml_node *filter, Rs__EventRule *rule,
                        struct text *shown, struct error *err)
{
    const struct xml_node *key = xml_child(filter, "S3Key"), *node = xml_child(key, "FilterRule");

    if ((filter && !xml_fits(filter, "S3Key?")) || (key && !xml_fits(key, "FilterRule*")))
        return s3_fail(err, S3_MALFORMED_XML);
    if (!node)
        return 0;
    text_lit(shown, "<Filter><S3Key>");
    for (; node; node = xml_again(node)) {
        int rc = parse_filter_rule(arena, node, rule, shown, err);
        if (rc)
            return rc;
    }
    text_lit(shown, "</S3Key></Filter>");
    return 0;
}

/* Also writes the rule's elements but its id. */
static int parse_settings(struct arena *arena, const struct xml_node *node, Rs__EventRule *rule,
                          struct text *shown, struct error *err)
{
    bool topic = xml_is(node, "TopicConfiguration");
    const char *destination = topic ? "Topic" : "Queue";

    if (!xml_fits(node, topic ? "Id? Topic Event+ Filter?" : "Id? Queue Event+ Filter?"))
        return s3_fail(err, S3_MALFORMED_XML);
    int rc = parse_target(arena, xml_word(node, destination), topic ? "sns" : "sqs", rule, err);
    if (rc)
        return rc;
    xml_leaf(shown, destination, xml_word(node, destination));
    rc = parse_events(node, rule, shown, err);
    if (rc)
        return rc;
    rc = parse_filter(arena, xml_child(node, "Filter"), rule, shown, err);
    return rc == 0 && shown->failed ? s3_fail(err, S3_MAX_MESSAGE_LENGTH_EXCEEDED) : rc;
}

static int finish_rule(struct arena *arena, const struct xml_node *node, struct slice settings,
                       Rs__EventRule *rule, struct error *err)
{
    const char *element = xml_is(node, "TopicConfiguration") ? "TopicConfiguration" : "QueueConfiguration";
    struct text shown = {.limit = (size_t)2 * DOCUMENT_BYTES_MAX};
    struct slice id = xml_word(node, "Id");

    if (id.size > NOTIFY_ID_MAX)
        return error_set(err, S3_INVALID_ARGUMENT, "An Id has at most %d bytes.", NOTIFY_ID_MAX);
    if (id.size == 0)
        id = slice_str(
            arena_printf(arena, "%016llx", (unsigned long long)XXH3_64bits(settings.data, settings.size)));
    rule->id = pb_data(id);
    xml_open(&shown, element);
    xml_leaf(&shown, "Id", id);
    text_add(&shown, settings);
    xml_close(&shown, element);
    rule->element = pb_data(shown.failed ? SLICE_NONE : arena_dup(arena, text_slice(&shown)));
    text_done(&shown);
    return id.data && rule->element.data ? 0 : -ENOMEM;
}

static int parse_rule(struct arena *arena, const struct xml_node *node, Rs__EventRule **ret_rule,
                      struct error *err)
{
    struct text settings = {.limit = DOCUMENT_BYTES_MAX};
    Rs__EventRule *rule = record_new(arena, &rs__event_rule__descriptor);

    if (!rule)
        return -ENOMEM;
    int rc = parse_settings(arena, node, rule, &settings, err);
    if (rc == 0)
        rc = finish_rule(arena, node, text_slice(&settings), rule, err);
    text_done(&settings);
    if (rc == 0)
        *ret_rule = rule;
    return rc;
}

/* Could one event match both? Unlike in AWS, it may if they have different targets. */
static bool overlap(const Rs__EventRule *a, const Rs__EventRule *b)
{
    struct slice prefixes[] = {pb_slice(a->prefix), pb_slice(b->prefix)};
    struct slice suffixes[] = {pb_slice(a->suffix), pb_slice(b->suffix)};

    return (a->types & b->types) && strcmp(a->target, b->target) == 0 &&
           (slice_starts(prefixes[0], prefixes[1]) || slice_starts(prefixes[1], prefixes[0])) &&
           (event_name_ends(suffixes[0], suffixes[1]) || event_name_ends(suffixes[1], suffixes[0]));
}

static int check_against(const Rs__EventRules *rules, const Rs__EventRule *rule, struct error *err)
{
    for (size_t i = 0; i < rules->n_rules; i++) {
        if (overlap(rules->rules[i], rule))
            return error_set(err, S3_INVALID_ARGUMENT,
                             "Configuration is ambiguously defined: two rules for the target %s overlap in "
                             "their events, prefixes and suffixes.",
                             rule->target);
        if (slice_equal(pb_slice(rules->rules[i]->id), pb_slice(rule->id)))
            return error_set(err, S3_INVALID_ARGUMENT, "Two rules have the Id %.*s.",
                             SHOWN(pb_slice(rule->id)));
    }
    return 0;
}

int notify_parse(struct arena *arena, struct slice document, Rs__EventRules **ret_rules, struct error *err)
{
    Rs__EventRules *rules = record_new(arena, &rs__event_rules__descriptor);
    Rs__EventRule **list = arena_array(arena, Rs__EventRule *, NOTIFY_RULES_MAX);
    struct xml_node *root;

    if (!rules || !list)
        return -ENOMEM;
    rules->rules = list;
    int rc = xml_parse(arena, document, "NotificationConfiguration", &root, err);
    if (rc)
        return rc;
    for (const struct xml_node *node = root->child; node; node = node->next) {
        if (xml_is(node, "CloudFunctionConfiguration") || xml_is(node, "LambdaFunctionConfiguration") ||
            xml_is(node, "EventBridgeConfiguration"))
            return error_set(err, S3_NOT_IMPLEMENTED,
                             "%s is not implemented: name a webhook as a queue or topic.",
                             xml_is(node, "EventBridgeConfiguration") ? "EventBridgeConfiguration"
                                                                      : "LambdaFunctionConfiguration");
        if (!xml_is(node, "QueueConfiguration") && !xml_is(node, "TopicConfiguration"))
            return s3_fail(err, S3_MALFORMED_XML);
        if (rules->n_rules == NOTIFY_RULES_MAX)
            return error_set(err, S3_INVALID_ARGUMENT, "A bucket has at most %d notification rules.",
                             NOTIFY_RULES_MAX);
        rc = parse_rule(arena, node, &list[rules->n_rules], err);
        if (rc == 0)
            rc = check_against(rules, list[rules->n_rules], err);
        if (rc)
            return rc;
        rules->n_rules++;
    }
    *ret_rules = rules;
    return 0;
}

void notify_write(struct text *xml, const Rs__EventRules *rules)
{
    xml_begin(xml, "NotificationConfiguration");
    for (size_t i = 0; i < rules->n_rules; i++)
        text_add(xml, pb_slice(rules->rules[i]->element));
    xml_close(xml, "NotificationConfiguration");
}
