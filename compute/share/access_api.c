/* The access rules of shares. They are in the share's record, and serve.c takes them to its host. */
#include "base/ip.h"
#include "compute/share/private.h"
#include "proxy/block/api/private.h"

enum {
    VERSION_QUEUED_STATES = 28,
    VERSION_METADATA = 45,
    IPV6_BITS = 128,
    PREFIX_BITS_MAX = 99 /* Ganesha reads two digits. */
};

static const char *state_of(const struct rest_call *call, const Rs__ShareRule *rule)
{
    if (rule->state == RULE_STATE(ACTIVE))
        return "active";
    if (call->version < VERSION_QUEUED_STATES)
        return "new";
    return rule->state == RULE_STATE(DENYING) ? "queued_to_deny" : "queued_to_apply";
}

static const struct rest_field fields[] = {
    {.name = "id", REST_TEXT},
    {.name = "access_to", REST_TEXT},
    {.name = "access_key", REST_TEXT, 0, .since = 21},
    {.name = "created_at", REST_TIME, 0, .since = 33},
    {.name = "updated_at", REST_TIME, 0, .since = 33},
    {.name = "metadata", REST_PAIRS, 0, .since = VERSION_METADATA},
};

/* 'share_id' is NULL in lists. */
static json_t *rule_json(struct rest_call *call, const Rs__ShareRule *rule, const char *share_id)
{
    json_t *object = rest_show(call, fields, REST_COUNT(fields), &rule->base, false);

    json_object_update_new(object, json_pack("{s:s, s:s, s:s, s:s*}", "access_type", "ip", "access_level",
                                             rule->read_only ? "ro" : "rw", "state", state_of(call, rule),
                                             "share_id", share_id));
    return object;
}

static Rs__ShareRule *rule_of(const Rs__CinderVolume *share, const char *id)
{
    for (size_t i = 0; share->share && i < share->share->n_rules; i++)
        if (share_text_is(share->share->rules[i]->id, id))
            return share->share->rules[i];
    return NULL;
}

/* --- Actions of a share. --- */

static int read_clients(struct rest_call *call, const Rs__ShareSettings *share, char *access_to)
{
    struct prefix wanted, other;
    bool is_clean = true;

    if (!share_text_is(rest_text(call, "access_type"), "ip"))
        return rest_fail(call, 400, "access_type %s is not supported. Use ip.",
                         rest_text(call, "access_type"));
    if (!prefix_or_ip_parse(access_to, &wanted) ||
        (strchr(access_to, '/') && !prefix_parse(access_to, &other, &is_clean)))
        return rest_fail(call, 400, "access_to must be an IP address, or a network such as 10.0.0.0/24.");
    if (!is_clean)
        return rest_fail(call, 400, "%s has host bits. Give the address alone, or the network %s.", access_to,
                         prefix_text(wanted, (char[PREFIX_TEXT_MAX]){0}));
    if (wanted.bits > PREFIX_BITS_MAX && wanted.bits != IPV6_BITS)
        return rest_fail(
            call, 400,
            "A prefix of %d bits is not supported. Give single addresses, or a prefix of up to %d bits.",
            wanted.bits, PREFIX_BITS_MAX);
    for (size_t i = 0; i < share->n_rules; i++)
        if (share->rules[i]->state != RULE_STATE(DENYING) &&
            prefix_or_ip_parse(share->rules[i]->access_to, &other) && other.bits == wanted.bits &&
            ip_equal(other.first, wanted.first))
            return rest_fail(call, 400, "Share access ip:%s exists.", access_to);
    return 0;
}

static int allow(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume *v = cinder_volume_copy(call, &record);
    Rs__ShareRule rule = RS__SHARE_RULE__INIT;
    struct rest_pairs metadata;

    if (v == NULL)
        return call->status;
    Rs__ShareSettings *share = v->share;
    if (share->blank ||
        share_text_is(v->status, "deleting")) /* Nothing is written to a disk that may be formatted. */
        return rest_fail(call, 400,
                         "Invalid share: the status of share %s is %s. Wait until it is available.", v->id,
                         share_status(v));
    if (share->n_rules >= SHARE_RULES_MAX)
        return rest_fail(call, 413, "A share has up to %d access rules.", SHARE_RULES_MAX);
    rule.access_to = rest_text(call, "access_to");
    if (read_clients(call, share, rule.access_to) ||
        rest_pairs_merge(call, (struct rest_pairs){0}, json_object_get(call->body, "metadata"), &metadata))
        return call->status;
    SET_PAIRS(&rule, metadata, metadata);
    rule.id = rest_new_id(call);
    rule.read_only = share_text_is(rest_text(call, "access_level"), "ro");
    rule.created_at = rest_now_us(call);
    Rs__ShareRule **rules = arena_array(call->arena, Rs__ShareRule *, share->n_rules + 1);
    if (rules == NULL)
        return rest_no_memory(call);
    for (size_t i = 0; i < share->n_rules; i++)
        rules[i] = share->rules[i];
    rules[share->n_rules++] = &rule;
    share->rules = rules;
    rest_put(call, record, &v->base);
    return rest_answer_one(call, "access", rule_json(call, &rule, v->id));
}

static int deny(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume *v = cinder_volume_copy(call, &record);
    Rs__ShareRule *rule = v ? rule_of(v, rest_text(call, "access_id")) : NULL;

    if (rule == NULL)
        return v ? rest_fail(call, 404, "Access rule %s could not be found.", rest_text(call, "access_id"))
                 : call->status;
    rule->state = RULE_STATE(DENYING);
    rule->updated_at = rest_now_us(call);
    return rest_put(call, record, &v->base);
}

static bool has_metadata(const Rs__ShareRule *rule, const struct http_query *pairs, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        bool found = false;
        for (size_t k = 0; k < rule->n_metadata; k++)
            found |= slice_equal(slice_str(rule->metadata[k]->name), pairs[i].name) &&
                     slice_equal(slice_str(rule->metadata[k]->value), pairs[i].value);
        if (!found)
            return false;
    }
    return true;
}

static int answer_rules(struct rest_call *call, const Rs__ShareSettings *share)
{
    struct slice filter = http_query(call->rq, "metadata");
    struct http_query pairs[REST_PAIRS_MAX];
    uint32_t count = 0;

    if (filter.size && !rest_dict_parse(call->arena, filter, pairs, REST_PAIRS_MAX, &count))
        return rest_fail(call, 400, "The filter metadata must be like {'name': 'value'}.");
    json_t *rules = json_array();
    for (size_t i = 0; i < share->n_rules; i++)
        if (has_metadata(share->rules[i], pairs, count))
            json_array_append_new(rules, rule_json(call, share->rules[i], NULL));
    return rest_answer_one(call, "access_list", rules);
}

static int list_by_action(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, VOLUME, call->param[0], "Share");

    return record ? answer_rules(call, VOLUME_OF(record)->share) : call->status;
}

/* --- /share-access-rules. --- */

static int list(struct rest_call *call)
{
    const char *id = rest_str(call, arena_str(call->arena, http_query(call->rq, "share_id")));
    const struct mirror_record *record = rest_find(call, VOLUME, id, "Share");

    if (record == NULL)
        return id[0] ? call->status = 400 : rest_fail(call, 400, "Give share_id.");
    return answer_rules(call, VOLUME_OF(record)->share);
}

struct found_rule {
    const struct mirror_record *record;
    Rs__CinderVolume *share; /* A copy, ... */
    Rs__ShareRule *rule;     /* ... and the rule in it. */
};

static int find_rule(struct rest_call *call, struct found_rule *ret)
{
    const char *field = call->admin ? NULL : "project_id";

    MIRROR_EACH_BY(r, call->mirror, VOLUME, field, call->admin ? NULL : call->project) {
        if (rule_of(VOLUME_OF(r), call->param[0]) == NULL)
            continue;
        ret->record = r;
        ret->share = rest_copy(call, r);
        ret->rule = ret->share ? rule_of(ret->share, call->param[0]) : NULL;
        return call->status;
    }
    return rest_fail(call, 404, "Access rule %.64s could not be found.", call->param[0]);
}

static int show(struct rest_call *call)
{
    struct found_rule found = {0};

    if (find_rule(call, &found) || found.rule == NULL)
        return call->status;
    return rest_answer_one(call, "access", rule_json(call, found.rule, found.share->id));
}

static int put_metadata(struct rest_call *call)
{
    struct found_rule found = {0};
    struct rest_pairs metadata;

    if (find_rule(call, &found) || found.rule == NULL ||
        rest_pairs_merge(call, PAIRS(found.rule, metadata), call->body, &metadata))
        return call->status;
    SET_PAIRS(found.rule, metadata, metadata);
    rest_put(call, found.record, &found.share->base);
    return rest_answer_one(call, "metadata", rest_pairs_json(metadata.pair, metadata.count));
}

static int delete_metadata(struct rest_call *call)
{
    struct found_rule found = {0};
    struct rest_pairs metadata;

    if (find_rule(call, &found) || found.rule == NULL)
        return call->status;
    if (rest_pairs_drop(call, PAIRS(found.rule, metadata), call->param[1], &metadata))
        return call->status ? call->status : rest_fail(call, 404, "The rule has no metadata of that name.");
    SET_PAIRS(found.rule, metadata, metadata);
    return rest_put(call, found.record, &found.share->base);
}

static const struct rest_field allow_fields[] = {
    {.name = "access_type", REST_TEXT, REST_REQUIRED},
    {.name = "access_to", REST_TEXT, REST_REQUIRED},
    {.name = "access_level", REST_TEXT, REST_NULL, .words = "rw ro"},
    {.name = "metadata", REST_PAIRS, REST_NULL},
};
static const struct rest_field deny_fields[] = {{.name = "access_id", REST_TEXT, REST_REQUIRED}};
static const struct rest_object allow_body = {REST_TABLE(allow_fields)},
                                deny_body = {REST_TABLE(deny_fields)}, pairs_body = {.pairs = true},
                                any_body = {.any = true};

static const struct rest_route routes[] = {
    SHARE_ACTION("share:allow_access", POLICY_MEMBER, allow, 200, "allow_access", &allow_body),
    SHARE_ACTION("share:deny_access", POLICY_MEMBER, deny, 202, "deny_access", &deny_body),
    SHARE_ACTION("share:access_get_all", POLICY_READER, list_by_action, 200, "access_list", &any_body),
    {"share_access_rule:index", "GET", "/share-access-rules", POLICY_READER, list, .since = VERSION_METADATA},
    {"share_access_rule:get", "GET", "/share-access-rules/{id}", POLICY_READER, show,
     .since = VERSION_METADATA},
    {"share_access_metadata:update", "PUT", "/share-access-rules/{id}/metadata", POLICY_MEMBER, put_metadata,
     200, "metadata", &pairs_body, VERSION_METADATA, 0},
    {"share_access_metadata:delete", "DELETE", "/share-access-rules/{id}/metadata/{key}", POLICY_MEMBER,
     delete_metadata, .since = VERSION_METADATA},
};
const struct rest_routes share_access_routes = {routes, REST_COUNT(routes)};
