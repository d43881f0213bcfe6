/* proxy/s3/logging.c - see logging.h. Whether a target lets logs in is in logging_allow.c. */
#include "proxy/s3/logging.h"

#include <stdio.h>
#include <time.h>

#include "proxy/s3/call.h"

/* Blanks count: it is a part of keys. */
static ProtobufCBinaryData text_of(const struct xml_node *node, const char *name)
{
    const struct xml_node *child = xml_child(node, name);
    return pb_data(child ? child->text : SLICE_NONE);
}

/* --- Reading. --- */

static int read_keys(const struct xml_node *format, Rs__LogSettings *settings, struct error *err)
{
    const struct xml_node *partitioned = xml_child(format, "PartitionedPrefix");
    struct slice           source = xml_word(partitioned, "PartitionDateSource");

    if (!format)
        return 0;
    if (!xml_fits(format, "SimplePrefix? PartitionedPrefix?") || !xml_child(format, "SimplePrefix") == !partitioned)
        return s3_fail(err, S3_MALFORMED_XML);
    settings->keys = LOGGING_KEYS_SIMPLE;
    if (!partitioned)
        return 0;
    if (!xml_fits(partitioned, "PartitionDateSource?") ||
        (source.size && !slice_is(source, "EventTime") && !slice_is(source, "DeliveryTime")))
        return s3_fail(err, S3_MALFORMED_XML);
    settings->keys = slice_is(source, "DeliveryTime") ? LOGGING_KEYS_BY_DELIVERY : LOGGING_KEYS_BY_EVENT;
    return 0;
}

static int read_filter(const struct xml_node *filter, Rs__LogSettings *settings, struct error *err)
{
    const struct xml_node *keys = xml_child(filter, "S3Key");

    if (!filter)
        return 0;
    if (!xml_fits(filter, "S3Key") || !xml_fits(keys, "FilterRule+"))
        return s3_fail(err, S3_MALFORMED_XML);
    for (const struct xml_node *rule = xml_child(keys, "FilterRule"); rule; rule = xml_again(rule)) {
        struct slice         name = xml_word(rule, "Name");
        ProtobufCBinaryData *to = slice_is(name, "prefix") ? &settings->only_prefix
                                : slice_is(name, "suffix") ? &settings->only_suffix : NULL;

        if (!xml_fits(rule, "Name Value"))
            return s3_fail(err, S3_MALFORMED_XML);
        if (slice_is(name, "regex"))
            return error_set(err, S3_NOT_IMPLEMENTED, "Filters by regular expressions are not implemented.");
        if (!to || to->len)   /* Unknown, or twice. */
            return s3_fail(err, S3_MALFORMED_XML);
        *to = text_of(rule, "Value");
        if (to->len > OBJECT_NAME_MAX)
            return error_set(err, S3_INVALID_ARGUMENT, "A filter's value is longer than any key.");
    }
    return 0;
}

static int read_extension(const struct xml_node *enabled, Rs__LogSettings *settings, struct error *err)
{
    static const char *const names[] = { "LoggingType", "ObjectRollTime", "RecordsBatchSize", "Filter" };
    struct slice             type = xml_word(enabled, "LoggingType");
    uint64_t                 roll_s = 0, batch = 0;

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        settings->extended |= xml_child(enabled, names[i]) != NULL;
    if ((xml_child(enabled, "LoggingType") && !slice_is(type, "Standard") && !slice_is(type, "Journal")) ||
        (xml_child(enabled, "ObjectRollTime") && !xml_number(xml_word(enabled, "ObjectRollTime"), UINT64_MAX, &roll_s)) ||
        (xml_child(enabled, "RecordsBatchSize") && !xml_number(xml_word(enabled, "RecordsBatchSize"), UINT64_MAX, &batch)))
        return s3_fail(err, S3_MALFORMED_XML);
    if (roll_s > LOGGING_ROLL_S_MAX)
        return error_set(err, S3_INVALID_ARGUMENT, "ObjectRollTime is at most %d seconds.", LOGGING_ROLL_S_MAX);
    if (batch)
        return error_set(err, S3_NOT_IMPLEMENTED, "RecordsBatchSize other than 0 is not implemented.");
    settings->journal = slice_is(type, "Journal");
    settings->roll_s = (uint32_t)roll_s;
    return read_filter(xml_child(enabled, "Filter"), settings, err);
}

int logging_parse(struct arena *arena, struct slice document, const struct acl_names *names,
                  Rs__LogSettings **ret_settings, struct error *err)
{
    const struct xml_node *enabled, *grants;
    struct xml_node       *root;
    Rs__LogSettings       *settings = arena_new(arena, Rs__LogSettings);
    int                    rc = settings ? xml_parse(arena, document, "BucketLoggingStatus", &root, err) : -ENOMEM;

    if (rc)
        return rc;
    enabled = xml_child(root, "LoggingEnabled");
    if (!enabled && xml_fits(root, "")) {
        *ret_settings = NULL;
        return 0;
    }
    if (!xml_fits(root, "LoggingEnabled") ||
        !xml_fits(enabled, "TargetBucket TargetPrefix? TargetGrants? TargetObjectKeyFormat? LoggingType? ObjectRollTime? "
                           "RecordsBatchSize? Filter?"))
        return s3_fail(err, S3_MALFORMED_XML);
    rs__log_settings__init(settings);
    settings->named = pb_data(xml_word(enabled, "TargetBucket"));
    settings->prefix = text_of(enabled, "TargetPrefix");
    if (settings->named.len == 0)
        return s3_fail(err, S3_MALFORMED_XML);
    grants = xml_child(enabled, "TargetGrants");
    if (grants && !xml_fits(grants, "Grant*"))
        return s3_fail(err, S3_MALFORMED_XML);
    if (grants && grants->child)
        rc = s3_acl_from_grants(arena, grants, names, &settings->grants, err);
    if (rc == S3_MALFORMED_ACL)
        rc = s3_fail(err, S3_MALFORMED_XML);
    if (rc == 0)
        rc = read_keys(xml_child(enabled, "TargetObjectKeyFormat"), settings, err);
    if (rc == 0)
        rc = read_extension(enabled, settings, err);
    if (rc == 0)
        *ret_settings = settings;
    return rc;
}

/* --- Writing. --- */

static void write_keys(struct text *t, uint32_t keys)
{
    xml_open(t, "TargetObjectKeyFormat");
    if (keys == LOGGING_KEYS_BY_EVENT || keys == LOGGING_KEYS_BY_DELIVERY) {
        xml_open(t, "PartitionedPrefix");
        xml_leaf(t, "PartitionDateSource", keys == LOGGING_KEYS_BY_EVENT ? SLICE("EventTime") : SLICE("DeliveryTime"));
        xml_close(t, "PartitionedPrefix");
    } else {
        xml_leaf(t, "SimplePrefix", SLICE_NONE);
    }
    xml_close(t, "TargetObjectKeyFormat");
}

static void write_rule(struct text *t, const char *name, ProtobufCBinaryData value)
{
    if (value.len == 0)
        return;
    xml_open(t, "FilterRule");
    xml_leaf(t, "Name", slice_str(name));
    xml_leaf(t, "Value", s3_pb(value));
    xml_close(t, "FilterRule");
}

static void write_extension(struct text *t, const Rs__LogSettings *s, uint32_t roll_s)
{
    xml_leaf(t, "LoggingType", s->journal ? SLICE("Journal") : SLICE("Standard"));
    xml_leaf_number(t, "ObjectRollTime", s->roll_s ? s->roll_s : roll_s);
    xml_leaf_number(t, "RecordsBatchSize", 0);
    if (s->only_prefix.len || s->only_suffix.len) {
        xml_open(t, "Filter");
        xml_open(t, "S3Key");
        write_rule(t, "prefix", s->only_prefix);
        write_rule(t, "suffix", s->only_suffix);
        xml_close(t, "S3Key");
        xml_close(t, "Filter");
    }
}

void logging_write(struct text *t, const Rs__LogSettings *s, uint32_t roll_s)
{
    xml_begin(t, "BucketLoggingStatus");
    if (s) {
        xml_open(t, "LoggingEnabled");
        xml_leaf(t, "TargetBucket", s3_pb(s->named));
        if (s->grants) {
            xml_open(t, "TargetGrants");
            s3_acl_write_grants(t, s->grants);
            xml_close(t, "TargetGrants");
        }
        if (s->keys != LOGGING_KEYS_UNSAID || s->extended)
            write_keys(t, s->keys);
        xml_leaf(t, "TargetPrefix", s3_pb(s->prefix));
        if (s->extended)
            write_extension(t, s, roll_s);
        xml_close(t, "LoggingEnabled");
    }
    xml_close(t, "BucketLoggingStatus");
}

bool logging_same(const Rs__LogSettings *a, const Rs__LogSettings *b)
{
    struct text text[2] = { { .limit = DOCUMENT_BYTES_MAX }, { .limit = DOCUMENT_BYTES_MAX } };
    bool        same;

    if (!a || !b)
        return a == b;
    logging_write(&text[0], a, 0);
    logging_write(&text[1], b, 0);
    same = !text[0].failed && !text[1].failed && slice_equal(text_slice(&text[0]), text_slice(&text[1])) &&
           slice_equal(s3_pb(a->account), s3_pb(b->account)) && slice_equal(s3_pb(a->bucket), s3_pb(b->bucket));
    text_done(&text[0]);
    text_done(&text[1]);
    return same;
}

bool logging_lists(const Rs__LogSettings *s, struct slice key)
{
    struct slice prefix = s3_pb(s->only_prefix), suffix = s3_pb(s->only_suffix);

    return slice_starts(key, prefix) && key.size >= suffix.size &&
           slice_equal(slice_from(key, key.size - suffix.size), suffix);
}

/* --- Names of log objects. --- */

static bool partitioned(const Rs__LogSettings *s)
{
    return s->keys == LOGGING_KEYS_BY_EVENT || s->keys == LOGGING_KEYS_BY_DELIVERY;
}

/* 52 bits of time and 28 random ones, in digits that sort as the number does. */
static void unique_of(uint64_t now_us, uint32_t random, char out[LOGGING_UNIQUE_BYTES + 1])
{
    static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUV";
    uint64_t          half[2] = { now_us >> 12 & 0xffffffffff, (now_us & 0xfff) << 28 | (random & 0xfffffff) };

    for (int i = 0; i < LOGGING_UNIQUE_BYTES; i++)
        out[i] = digits[half[i / 8] >> (35 - i % 8 * 5) & 31];
    out[LOGGING_UNIQUE_BYTES] = 0;
}

struct slice logging_key(struct arena *arena, const Rs__LogSettings *s, const struct log_source *source, struct slice region,
                         uint64_t event_us, uint64_t now_us, uint32_t random)
{
    bool      by_event = s->keys == LOGGING_KEYS_BY_EVENT;
    time_t    at = (time_t)((by_event ? event_us : now_us) / 1000000);
    char      day[16], time[16] = "00-00-00", unique[LOGGING_UNIQUE_BYTES + 1];
    struct tm tm;

    gmtime_r(&at, &tm);
    strftime(day, sizeof day, "%Y-%m-%d", &tm);
    if (!by_event)
        strftime(time, sizeof time, "%H-%M-%S", &tm);
    unique_of(now_us, random, unique);
    if (!partitioned(s))
        return slice_str(arena_printf(arena, "%.*s%s-%s-%s", SLICE_ARG(s3_pb(s->prefix)), day, time, unique));
    return slice_str(arena_printf(arena, "%.*s%.*s/%.*s/%.*s/%.4s/%.2s/%.2s/%s-%s-%s", SLICE_ARG(s3_pb(s->prefix)),
                                  SLICE_ARG(source->project), SLICE_ARG(region), SLICE_ARG(source->bucket), day, day + 5,
                                  day + 8, day, time, unique));
}

struct slice logging_target(struct arena *arena, const Rs__LogSettings *s, const struct log_source *source,
                            uint64_t event_us)
{
    Rs__LogSettings target = RS__LOG_SETTINGS__INIT;

    target.account = s->account;
    target.bucket = s->bucket;
    target.prefix = s->prefix;
    target.grants = s->grants;
    target.keys = partitioned(s) ? s->keys : LOGGING_KEYS_SIMPLE;
    target.journal = s->journal;
    if (partitioned(s)) {   /* Fields that are free here: a key names one source, and by event one day. */
        target.only_prefix = pb_data(source->project);
        target.only_suffix = pb_data(source->bucket);
    }
    if (s->keys == LOGGING_KEYS_BY_EVENT)
        target.modified_us = event_us / 1000000 / 86400;
    return record_pack(arena, &target.base);
}
