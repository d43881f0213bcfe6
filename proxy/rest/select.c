/* proxy/rest/select.c - lists as Neutron and Octavia have them. Those of Nova and Cinder are in list.c.
 *
 * Every field is a filter; several values of one (?id=A&id=B) are alternatives. ?sort_key and ?sort_dir may be repeated, too. A page ends
 * with links to the next and the previous one, which is the same request with another ?marker and perhaps ?page_reverse=True. */
#include <stdlib.h>

#include "base/text.h"
#include "proxy/rest/scan.h"

enum { FILTERS_MAX = 32 };

struct filter {
    const struct rest_field *field;
    uint32_t                 first, count;   /* Its values are in select.value. */
};
struct select {
    struct rest_call        *call;
    const struct rest_list  *list;
    const struct mirror_kind *kind;          /* NULL: the list has each(). */
    struct slice             value[HTTP_QUERY_MAX];
    uint32_t                 values;
    struct filter            filter[FILTERS_MAX];
    uint32_t                 filters;
    uint32_t                 limit;
    bool                     limited, reverse;   /* A limit was asked for; the page before the marker. */
    int64_t                  since;              /* Changed at this time or later. */
    const ProtobufCMessage  *marker;
    const struct mirror_record *marker_record;   /* NULL when the list has each(). */
    struct rest_scan         scan;
    struct rest_found        found;
};

/* --- Tags. --- */

static bool has_tag(char *const *tags, size_t count, struct slice tag)
{
    for (size_t i = 0; i < count; i++)
        if (slice_equal(slice_str(tags[i]), tag))
            return true;
    return false;
}

/* Of "a,b": are all there, is any? */
static void look_for_tags(char *const *tags, size_t count, struct slice wanted, bool *ret_all, bool *ret_any)
{
    *ret_all = true;
    *ret_any = false;
    while (wanted.size) {
        bool found = has_tag(tags, count, slice_cut(&wanted, ','));
        *ret_all &= found;
        *ret_any |= found;
    }
}

static const struct { const char *name; bool all, not; } tag_filters[] = {
    { "tags", true, false }, { "tags-any", false, false }, { "not-tags", true, true }, { "not-tags-any", false, true },
};

bool rest_tags_fit(const struct rest_call *call, char *const *tags, size_t count)
{
    for (uint32_t i = 0; i < call->rq->query_count; i++) {
        for (size_t k = 0; k < sizeof tag_filters / sizeof tag_filters[0]; k++) {
            bool all, any;
            if (!slice_equal(call->rq->query[i].name, slice_str(tag_filters[k].name)) || call->rq->query[i].value.size == 0)
                continue;
            look_for_tags(tags, count, call->rq->query[i].value, &all, &any);
            if ((tag_filters[k].all ? all : any) == tag_filters[k].not)
                return false;
        }
    }
    return true;
}

/* --- Reading the query. --- */

const struct rest_field *rest_find_field(const struct rest_list *list, struct slice name)
{
    for (uint32_t i = 0; i < list->field_count; i++)
        if (slice_equal(slice_str(list->fields[i].name), name))
            return &list->fields[i];
    return NULL;
}

static const char *cut(struct rest_call *call, struct slice text)
{
    return rest_str(call, arena_str(call->arena, slice_of(text.data, text.size < 100 ? text.size : 100)));
}

static int add_filter(struct select *s, struct slice name)
{
    struct rest_call        *call = s->call;
    const struct rest_field *field = rest_find_field(s->list, name);

    for (uint32_t i = 0; i < s->filters; i++)
        if (slice_equal(slice_str(s->filter[i].field->name), name))
            return 0;   /* Its values were taken with the first. */
    if (field == NULL || !rest_filters_by(call, field))
        return rest_fail(call, 400, "%s is invalid attribute for filtering", cut(call, name));
    if (s->filters == FILTERS_MAX)
        return rest_fail(call, 400, "There are more than %d filters.", FILTERS_MAX);
    struct filter *f = &s->filter[s->filters++];
    *f = (struct filter) { .field = field, .first = s->values };
    for (uint32_t i = 0; i < call->rq->query_count; i++)
        if (slice_equal(call->rq->query[i].name, name))
            s->value[s->values++] = call->rq->query[i].value;
    f->count = s->values - f->first;
    return 0;
}

static bool add_sort(struct select *s, const char *name, bool down)
{
    const ProtobufCFieldDescriptor *d = protobuf_c_message_descriptor_get_field_by_name(s->kind ? s->kind->type : s->list->type, name);

    if (d == NULL || d->label == PROTOBUF_C_LABEL_REPEATED || s->scan.sorts == REST_SORTS_MAX)
        return false;
    rest_scan_sort(&s->scan, d, down);
    return true;
}

struct slice rest_nth_query(const struct http_request *rq, const char *name, uint32_t n)
{
    for (uint32_t i = 0; i < rq->query_count; i++)
        if (slice_equal(rq->query[i].name, slice_str(name)) && n-- == 0)
            return rq->query[i].value;
    return SLICE_NONE;
}

static int add_key(struct select *s, struct slice key, struct slice way)
{
    const struct rest_field *f = rest_find_field(s->list, key);
    bool                     down = slice_equal(way, SLICE("desc"));

    if (way.size && !down && !slice_equal(way, SLICE("asc")))
        return rest_fail(s->call, 400, "%s is invalid value for sort_dirs, valid value is 'asc' and 'desc'", cut(s->call, way));
    if (f == NULL || !(f->flags & REST_SORT) || s->scan.sorts == REST_SORTS_MAX - 1 || !add_sort(s, f->at ? f->at : f->name, down))
        return rest_fail(s->call, 400, "%s is invalid attribute for sort_keys", cut(s->call, key));
    return 0;
}

/* Ids come last, so that pages have one order. */
static int read_sort(struct select *s)
{
    struct slice key;

    for (uint32_t n = 0; (key = rest_nth_query(s->call->rq, "sort_key", n)).data; n++)
        if (add_key(s, key, rest_nth_query(s->call->rq, "sort_dir", n)))
            return s->call->status;
    for (struct slice keys = s->list->order ? http_query(s->call->rq, "sort") : SLICE_NONE; keys.size;) {
        struct slice way = slice_cut(&keys, ',');
        key = slice_cut(&way, ':');
        if (add_key(s, key, way))
            return s->call->status;
    }
    if (s->scan.sorts == 0 && s->list->order)
        add_sort(s, s->list->order, false);
    add_sort(s, "id", false);
    return 0;
}

static int find_marker(void *select, const ProtobufCMessage *message)
{
    struct select *s = select;

    if (slice_equal(slice_str(record_text(message, "id")), http_query(s->call->rq, "marker")))
        s->marker = message;
    return s->marker != NULL;
}

static int read_page(struct select *s)
{
    struct rest_call *call = s->call;
    struct slice      limit = http_query(call->rq, "limit"), marker = http_query(call->rq, "marker");
    uint64_t          n = 0;

    if (limit.size && !slice_u64(limit, &n))
        return rest_fail(call, 400, "Invalid input for operation: limit must be an integer 0 or greater and not '%s'.", cut(call, limit));
    s->limited = n > 0;
    s->limit = n > 0 && n < REST_PAGE_MAX ? (uint32_t)n : REST_PAGE_MAX;
    rest_bool_parse(http_query(call->rq, "page_reverse"), &s->reverse);
    if (marker.size && s->kind == NULL) {
        s->list->each(call, find_marker, s);
        return s->marker ? 0 : rest_fail(call, 404, "Marker %s could not be found.", cut(call, marker));
    }
    if (marker.size) {
        const struct mirror_record *record = rest_find(call, s->list->kind, rest_str(call, arena_str(call->arena, marker)), "Marker");
        if (record == NULL)
            return call->status;
        s->marker = record->message;
        s->marker_record = record;
    }
    return 0;
}

static int read_query(struct select *s)
{
    static const char own[] = "limit marker page_reverse sort_key sort_dir fields tags tags-any not-tags not-tags-any changed_since";
    struct rest_call *call = s->call;
    struct slice      since = http_query(call->rq, "changed_since");
    uint64_t          us = 0;

    if (since.data && !time_parse(since, &us))
        return rest_fail(call, 400, "Invalid input for operation: The input %s must be in the following format: YYYY-MM-DDTHH:MM:SS[Z|+00:00].",
                         cut(call, since));
    s->since = (int64_t)us;
    for (uint32_t i = 0; i < call->rq->query_count; i++) {
        struct slice name = call->rq->query[i].name;
        if (!rest_is_word(own, name) && !rest_is_word(s->list->ignored, name) && add_filter(s, name))
            return call->status;
    }
    return read_sort(s) ? call->status : read_page(s);
}

/* --- Choosing. --- */

static bool has_text(const ProtobufCMessage *record, const char *name, struct slice value)
{
    size_t count;
    char **texts = rest_texts(record, name, &count);
    return has_tag(texts, count, value);
}

static bool fits_value(const struct select *s, const struct rest_field *f, const ProtobufCMessage *record, struct slice value)
{
    ProtobufCType type = PROTOBUF_C_TYPE_BYTES;
    const char   *name = f->at ? f->at : f->name;
    const void   *at = record_field(record, name, &type);
    uint64_t      n;
    bool          yes;

    if (f->kind == REST_ANY || at == NULL)
        return s->list->fits && s->list->fits(s->call, record, f, value);
    if (f->kind == REST_TEXTS)
        return has_text(record, name, value);
    switch (type) {
    case PROTOBUF_C_TYPE_STRING: return slice_equal(slice_str(*(const char *const *)at), value);
    case PROTOBUF_C_TYPE_BOOL: return rest_bool_parse(value, &yes) && (*(const protobuf_c_boolean *)at != 0) == yes;
    case PROTOBUF_C_TYPE_INT64: return slice_u64(value, &n) && *(const int64_t *)at == (int64_t)n;
    default: return false;
    }
}

static bool fits(const struct select *s, const ProtobufCMessage *record)
{
    for (uint32_t i = 0; i < s->filters; i++) {
        const struct filter *f = &s->filter[i];
        bool                 any = false;
        for (uint32_t k = 0; k < f->count && !any; k++)
            any = fits_value(s, f->field, record, s->value[f->first + k]);
        if (!any)
            return false;
    }
    const int64_t *changed = s->since ? record_field(record, "updated_at", NULL) : NULL;
    if (changed && *changed < s->since)
        return false;
    size_t count;
    char **tags = rest_texts(record, "tags", &count);
    return rest_tags_fit(s->call, tags, count) && (s->list->listed == NULL || s->list->listed(s->call, record));
}

static bool on_page(const struct select *s, const ProtobufCMessage *m)
{
    if (s->marker && (s->reverse ? rest_scan_compare(&s->scan, m, s->marker) >= 0 : rest_scan_compare(&s->scan, m, s->marker) <= 0))
        return false;
    return fits(s, m);
}

static int take(void *select, const ProtobufCMessage *m)
{
    struct select *s = select;

    return on_page(s, m) ? rest_found_add(s->call, &s->found, m) : 0;
}

static bool consider(void *select, const struct mirror_record *record)
{
    const struct select *s = select;

    return rest_sees(s->call, record) && on_page(s, record->message);
}

static int collect(struct select *s)
{
    struct rest_call *call = s->call;

    if (s->kind == NULL)
        return s->list->each(call, take, s);
    s->scan.query.descending ^= s->reverse;
    rest_scan_start(&s->scan, call, s->list->kind);
    for (const struct filter *f = s->filter; f < s->filter + s->filters; f++) {
        const char *name = f->field->at ? f->field->at : f->field->name;
        if (f->field->kind == REST_ANY || !rest_scan_is_text(&s->scan, name))
            continue;
        for (uint32_t k = 0; k < f->count; k++)
            rest_scan_add(&s->scan, name, s->value[f->first + k]);
        rest_scan_offer(&s->scan);
    }
    if (s->list->narrow)
        s->list->narrow(call, &s->scan);
    if (!call->admin && call->rest->api->scope)
        call->rest->api->scope(call, &s->scan);
    return rest_scan_run(&s->scan, s->marker_record, (size_t)s->limit + 1, consider, s, &s->found);   /* One more shows that there is a next page. */
}

/* --- The answer. --- */

/* This request with another marker; NULL: none. */
static json_t *link_to(struct select *s, const char *rel, const ProtobufCMessage *marker, bool reverse)
{
    struct rest_call *call = s->call;
    const char       *url = arena_printf(call->arena, "%s?", rest_url(call, "%s", s->list->path));

    for (uint32_t i = 0; url && i < call->rq->query_count; i++) {
        const struct http_query *q = &call->rq->query[i];
        if (slice_equal(q->name, SLICE("marker")) || slice_equal(q->name, SLICE("page_reverse")))
            continue;
        struct slice name = http_quote(call->arena, q->name, ""), value = http_quote(call->arena, q->value, "");
        url = arena_printf(call->arena, "%s%.*s=%.*s&", url, SLICE_ARG(name), SLICE_ARG(value));
    }
    if (url)
        url = arena_printf(call->arena, "%s%s%s%s%s", url, reverse ? "page_reverse=True" : "", reverse && marker ? "&" : "",
                           marker ? "marker=" : "", marker ? record_text(marker, "id") : "");
    return json_pack("{s:s, s:s}", "rel", rel, "href", rest_str(call, url));
}

/* A page that is not full is the last one in its direction. */
static json_t *links_of(struct select *s, size_t first, size_t count)
{
    json_t *links = json_array();
    bool    full = count == s->limit;

    if (count && (full || s->reverse))
        json_array_append_new(links, link_to(s, "next", s->found.message[first + count - 1], false));
    if (full || !s->reverse)
        json_array_append_new(links, link_to(s, "previous", count ? s->found.message[first] : NULL, true));
    return links;
}

int rest_select(struct rest_call *call, const struct rest_list *list)
{
    struct select *s = arena_new(call->arena, struct select);

    if (s == NULL)
        return -ENOMEM;
    s->call = call;
    s->list = list;
    s->kind = list->each ? NULL : &call->mirror->kinds[list->kind];
    if (read_query(s) || collect(s)) {
        free(s->found.message);
        return call->status;
    }
    rest_found_sort(&s->found, &s->scan);
    size_t  count = s->found.count < s->limit ? s->found.count : s->limit, first = s->reverse ? s->found.count - count : 0;
    json_t *array = json_array(), *answer = json_object();
    for (size_t i = first; i < first + count; i++)
        json_array_append_new(array, list->show(call, s->found.message[i]));
    json_object_set_new(answer, list->collection, array);
    if (s->limited || count < s->found.count)
        json_object_set_new(answer, rest_str(call, arena_printf(call->arena, "%s_links", list->collection)), links_of(s, first, count));
    free(s->found.message);
    return rest_answer(call, answer);
}
