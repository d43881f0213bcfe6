/* proxy/rest/list.c - lists of records: filters, order, pages, and the link to the next one; as Nova and Cinder have them.
 *
 * ?limit, ?marker (an id: what comes after it), ?offset, ?sort=key:asc,key2 (or sort_key and sort_dir), ?all_tenants and ?with_count
 * are the list's; every other parameter is a filter by a field of the table. */
#include <stdlib.h>

#include "base/text.h"
#include "proxy/rest/scan.h"

enum { FILTERS_MAX = 32 };

enum how { EQUAL, LIKE, BETWEEN };
struct filter {
    const struct rest_field *field;
    enum how                 how;
    struct slice             text;
    bool                     yes;
    int64_t                  number;
    const struct http_query *pairs;       /* Names and values that must all be there. */
    uint32_t                 pair_count;
    int64_t                  from, to;    /* Times in [from, to]. */
    int64_t                  not;         /* And not this one. */
};
struct page {
    struct rest_call       *call;
    const struct rest_list *list;
    struct filter           filter[FILTERS_MAX];
    uint32_t                filters;
    uint32_t                limit, offset;
    bool                    all, none, count;   /* Of all projects; nothing fits; the total is asked for. */
    const struct mirror_record *marker;
    struct rest_scan        scan;
    struct rest_found       found;
    size_t                  total;
};

/* --- {'name': 'value'}: a dictionary as Python writes it, or JSON. --- */

static void skip_blanks(struct slice *text)
{
    while (text->size && (text->data[0] == ' ' || text->data[0] == '\t'))
        *text = slice_from(*text, 1);
}

static bool take(struct slice *text, char c)
{
    skip_blanks(text);
    if (text->size == 0 || text->data[0] != (uint8_t)c)
        return false;
    *text = slice_from(*text, 1);
    return true;
}

static bool take_string(struct arena *arena, struct slice *text, struct slice *ret)
{
    skip_blanks(text);
    if (text->size > 1 && text->data[0] == 'u')
        *text = slice_from(*text, 1);
    uint8_t  quote = text->size ? text->data[0] : 0, *out = arena_alloc(arena, text->size + 1);
    size_t   at = 1, size = 0;
    if (out == NULL || (quote != '\'' && quote != '"'))
        return false;
    for (; at < text->size && text->data[at] != quote; at++) {
        if (text->data[at] == '\\' && ++at == text->size)
            return false;
        out[size++] = text->data[at];
    }
    if (at >= text->size)
        return false;
    *text = slice_from(*text, at + 1);
    *ret = slice_of(out, size);
    return true;
}

bool rest_dict_parse(struct arena *arena, struct slice text, struct http_query *ret, uint32_t max, uint32_t *ret_count)
{
    *ret_count = 0;
    if (!take(&text, '{'))
        return false;
    while (!take(&text, '}')) {
        struct http_query *pair = &ret[*ret_count];
        if (*ret_count == max || (*ret_count > 0 && !take(&text, ',')) || !take_string(arena, &text, &pair->name) || !take(&text, ':') ||
            !take_string(arena, &text, &pair->value))
            return false;
        (*ret_count)++;
    }
    skip_blanks(&text);
    return text.size == 0;
}

/* --- Reading the query. --- */

static int read_number(struct rest_call *call, const char *name, uint32_t max, uint32_t *ret)
{
    struct slice text = http_query(call->rq, name);
    uint64_t     n;

    if (text.data == NULL)
        return 0;
    if (text.size > 1 && text.data[0] == '-' && slice_u64(slice_from(text, 1), &n))
        return rest_fail(call, 400, "%s param must be positive", name);
    if (!slice_u64(text, &n))
        return rest_fail(call, 400, "%s param must be an integer", name);
    *ret = n < max ? (uint32_t)n : max;
    return 0;
}

bool rest_filters_by(const struct rest_call *call, const struct rest_field *f)
{
    return (f->flags & (REST_FILTER | (call->admin ? REST_FILTER_ADMIN : 0u))) && call->version >= (f->filtered ? f->filtered : f->since);
}

static bool add_sort(struct page *p, const char *name, bool down)
{
    const ProtobufCFieldDescriptor *d =
        protobuf_c_message_descriptor_get_field_by_name(p->call->mirror->kinds[p->list->kind].type, name);

    if (d == NULL || d->label == PROTOBUF_C_LABEL_REPEATED || p->scan.sorts == REST_SORTS_MAX)
        return false;
    rest_scan_sort(&p->scan, d, down);
    return true;
}

static int read_sort_key(struct page *p, struct slice key, struct slice way)
{
    const struct rest_field *f = rest_find_field(p->list, slice_trim(key));
    bool                     up = slice_equal(slice_trim(way), SLICE("asc"));

    if (!up && way.size && !slice_equal(slice_trim(way), SLICE("desc")))
        return rest_fail(p->call, 400, "Invalid input received: Unknown sort direction, must be one of: asc, desc");
    if (f == NULL || !(f->flags & REST_SORT) || p->call->version < f->since || !add_sort(p, f->at ? f->at : f->name, !up))
        return rest_fail(p->call, 400, "Invalid input received: Sort key supplied is invalid: %.*s",
                         (int)(key.size < 100 ? key.size : 100), key.size ? (const char *)key.data : "");
    return 0;
}

/* The newest first, unless the client says otherwise; and ids last, so that pages have one order. */
static int read_sort(struct page *p)
{
    struct slice sort = http_query(p->call->rq, "sort"), key = http_query(p->call->rq, "sort_key"),
                 way = http_query(p->call->rq, "sort_dir");

    if (sort.data && (key.data || way.data))
        return rest_fail(p->call, 400, "The 'sort_key' and 'sort_dir' parameters are deprecated and cannot be used with the 'sort' parameter.");
    while (sort.size && p->scan.sorts < REST_SORTS_MAX - 2) {
        struct slice one = slice_cut(&sort, ','), name = slice_cut(&one, ':');
        if (read_sort_key(p, name, one))
            return p->call->status;
    }
    if (key.data == NULL && way.data && read_sort_key(p, SLICE("created_at"), way))
        return p->call->status;
    for (uint32_t i = 0; key.data && i < p->call->rq->query_count && p->scan.sorts < REST_SORTS_MAX - 2; i++)
        if (slice_equal(p->call->rq->query[i].name, SLICE("sort_key")) && read_sort_key(p, p->call->rq->query[i].value, rest_nth_query(p->call->rq, "sort_dir", p->scan.sorts)))
            return p->call->status;
    if (p->scan.sorts == 0 && p->list->order && read_sort_key(p, slice_str(p->list->order), SLICE("asc")))
        return p->call->status;
    bool down = p->scan.sorts == 0 || p->scan.sort[0].down;
    add_sort(p, "created_at", down);
    add_sort(p, "id", down);
    return 0;
}

/* "gt:2026-01-31T12:00:00,lte:..." */
static int read_times(struct page *p, struct filter *filter, struct slice text)
{
    filter->how = BETWEEN;
    filter->from = INT64_MIN;
    filter->to = INT64_MAX;
    filter->not = INT64_MIN;
    while (text.size) {
        struct slice one = slice_cut(&text, ','), how = slice_cut(&one, ':');
        uint64_t     us;
        if (!time_parse(one, &us))
            return rest_fail(p->call, 400, "Invalid %s value", filter->field->name);
        int64_t at = (int64_t)us;
        if (slice_equal(how, SLICE("gt")))
            filter->from = at + 1;
        else if (slice_equal(how, SLICE("gte")))
            filter->from = at;
        else if (slice_equal(how, SLICE("lt")))
            filter->to = at - 1;
        else if (slice_equal(how, SLICE("lte")))
            filter->to = at;
        else if (slice_equal(how, SLICE("eq")))
            filter->from = filter->to = at;
        else if (slice_equal(how, SLICE("neq")))
            filter->not = at;
        else
            return rest_fail(p->call, 400, "Invalid %.*s operator", (int)(how.size < 20 ? how.size : 20), (const char *)how.data);
    }
    return 0;
}

/* A value that cannot be the field's fits no record. */
static int read_value(struct page *p, struct filter *filter, struct slice text)
{
    uint64_t n;

    filter->text = text;
    switch (filter->field->kind) {
    case REST_BOOL: p->none |= !rest_bool_parse(text, &filter->yes); return 0;
    case REST_NUMBER: p->none |= !slice_u64(text, &n); filter->number = p->none ? 0 : (int64_t)n; return 0;
    case REST_TIME: return read_times(p, filter, text);
    case REST_PAIRS: {
        struct http_query *pairs = arena_array(p->call->arena, struct http_query, REST_PAIRS_MAX);
        p->none |= pairs == NULL || !rest_dict_parse(p->call->arena, text, pairs, REST_PAIRS_MAX, &filter->pair_count);
        filter->pairs = pairs;
        return 0;
    }
    default: return 0;
    }
}

static int read_filter(struct page *p, const struct http_query *q)
{
    static const char        own[] = "limit marker offset sort sort_key sort_dir all_tenants with_count";
    const struct rest_api   *api = p->call->rest->api;
    struct slice             name = q->name;
    bool                     like = name.size > 1 && name.data[name.size - 1] == '~';

    if (rest_is_word(own, name) || rest_is_word(p->list->ignored, name) || (p->list->all && slice_equal(name, slice_str(p->list->all))))
        return 0;
    name.size -= like;
    const struct rest_field *f = rest_find_field(p->list, name);
    bool allowed = f && rest_filters_by(p->call, f) &&
                   (!like || (f->kind == REST_TEXT && api->like_filters && p->call->version >= api->like_filters));
    if (!allowed) {
        if (api->strict_filters && p->call->version >= api->strict_filters && (api->nova_lists || !p->call->admin))
            return rest_fail(p->call, 400, "Invalid filters %.*s are found in query options.", (int)(q->name.size < 100 ? q->name.size : 100),
                             q->name.size ? (const char *)q->name.data : "");
        p->none |= p->call->admin && !api->nova_lists;   /* There is no record with such a field. */
        return 0;
    }
    if (p->filters == FILTERS_MAX)
        return rest_fail(p->call, 400, "There are more than %d filters.", FILTERS_MAX);
    struct filter *filter = &p->filter[p->filters++];
    *filter = (struct filter) { .field = f, .how = like ? LIKE : EQUAL };
    return read_value(p, filter, q->value);
}

static int read_query(struct page *p)
{
    struct rest_call           *call = p->call;
    struct slice                marker = http_query(call->rq, "marker"), all = http_query(call->rq, "all_tenants"),
                                count = http_query(call->rq, "with_count");
    const struct mirror_record *record;

    p->limit = REST_PAGE_MAX;
    if (read_number(call, "limit", REST_PAGE_MAX, &p->limit) || read_number(call, "offset", INT32_MAX, &p->offset) || read_sort(p))
        return call->status;
    if (p->limit == 0 && call->rest->api->nova_lists)
        p->limit = REST_PAGE_MAX;
    p->all = all.data && call->admin;
    rest_bool_parse(all, &p->all);
    p->all = (p->all || (p->list->all && http_query(call->rq, p->list->all).data)) && call->admin;
    if (count.data && call->rest->api->counted_lists && call->version >= call->rest->api->counted_lists)
        rest_bool_parse(count, &p->count);
    for (uint32_t i = 0; i < call->rq->query_count; i++)
        if (read_filter(p, &call->rq->query[i]))
            return call->status;
    if (marker.size) {
        const char *id = rest_str(call, arena_str(call->arena, marker));
        bool        gone = p->list->also && !strchr(id, '/') && mirror_get(call->mirror, p->list->also, id);
        record = rest_find(call, gone ? p->list->also : p->list->kind, id, "Marker");
        if (record == NULL)
            return call->status = call->rest->api->nova_lists ? 400 : call->status;
        p->marker = record;
    }
    return 0;
}

/* --- Choosing. --- */

static bool pairs_fit(const struct filter *f, Rs__RestPair *const *pairs, size_t count)
{
    for (uint32_t i = 0; i < f->pair_count; i++) {
        bool found = false;
        for (size_t k = 0; k < count && !found; k++)
            found = slice_equal(slice_str(pairs[k]->name), f->pairs[i].name) && slice_equal(slice_str(pairs[k]->value), f->pairs[i].value);
        if (!found)
            return false;
    }
    return true;
}

static bool fits(const struct filter *f, const ProtobufCMessage *record)
{
    const char   *name = f->field->at ? f->field->at : f->field->name;
    ProtobufCType type = PROTOBUF_C_TYPE_BYTES;
    const void   *at = record_field(record, name, &type);

    if (at == NULL)
        return false;
    if (f->field->kind == REST_PAIRS) {
        const ProtobufCFieldDescriptor *d = protobuf_c_message_descriptor_get_field_by_name(record->descriptor, name);
        return pairs_fit(f, *(Rs__RestPair *const *const *)at, *(const size_t *)(const void *)((const uint8_t *)record + d->quantifier_offset));
    }
    switch (type) {
    case PROTOBUF_C_TYPE_BOOL: return (*(const protobuf_c_boolean *)at != 0) == f->yes;
    case PROTOBUF_C_TYPE_INT64: {
        int64_t n = *(const int64_t *)at;
        return f->how == BETWEEN ? n >= f->from && n <= f->to && n != f->not : n == f->number;
    }
    case PROTOBUF_C_TYPE_STRING: {
        struct slice text = slice_str(*(const char *const *)at);
        return f->how == LIKE ? f->text.size == 0 || memmem(text.data, text.size, f->text.data, f->text.size) : slice_equal(text, f->text);
    }
    default: return false;
    }
}

static const char *owner_field(const struct page *p, int kind)
{
    return p->all ? NULL : p->call->mirror->kinds[kind].owner;
}

static bool consider(void *page, const struct mirror_record *record)
{
    struct page *p = page;
    const char  *owner = owner_field(p, record->kind);

    if ((owner && strcmp(record_text(record->message, owner), p->call->project) != 0) || rest_hides(p->call, record))
        return false;
    for (uint32_t i = 0; i < p->filters; i++)
        if (!fits(&p->filter[i], record->message))
            return false;
    if (p->list->listed && !p->list->listed(p->call, record->message))
        return false;
    p->total++;
    return p->marker == NULL || rest_scan_compare(&p->scan, record->message, p->marker->message) > 0;
}

static int collect_kind(struct page *p, int kind)
{
    const char *owner = owner_field(p, kind);

    rest_scan_start(&p->scan, p->call, kind);
    if (owner)
        rest_scan_narrow(&p->scan, owner, slice_str(p->call->project));
    for (const struct filter *f = p->filter; f < p->filter + p->filters; f++)
        if (f->how == EQUAL && (f->field->kind == REST_TEXT || f->field->kind == REST_UUID))
            rest_scan_narrow(&p->scan, f->field->at ? f->field->at : f->field->name, f->text);
    if (p->list->narrow)
        p->list->narrow(p->call, &p->scan);
    return rest_scan_run(&p->scan, p->marker, p->count ? SIZE_MAX : p->offset + (size_t)p->limit, consider, p, &p->found);
}

static int collect(struct page *p)
{
    if (p->none)
        return 0;
    int rc = collect_kind(p, p->list->kind);
    if (rc == 0 && p->list->also)
        rc = collect_kind(p, p->list->also);
    rest_found_sort(&p->found, &p->scan);
    return rc;
}

/* --- The answer. --- */

const char *rest_next_page(struct rest_call *call, const char *path, const char *last)
{
    const char  *url = arena_printf(call->arena, "%s?", rest_url(call, "%s", path));
    struct slice marker = http_quote(call->arena, slice_str(last), "");

    for (uint32_t i = 0; url && i < call->rq->query_count; i++) {
        const struct http_query *q = &call->rq->query[i];
        if (slice_equal(q->name, SLICE("marker")) || slice_equal(q->name, SLICE("offset")))
            continue;
        struct slice name = http_quote(call->arena, q->name, ""), value = http_quote(call->arena, q->value, "");
        url = arena_printf(call->arena, "%s%.*s=%.*s&", url, SLICE_ARG(name), SLICE_ARG(value));
    }
    return rest_str(call, url ? arena_printf(call->arena, "%smarker=%.*s", url, SLICE_ARG(marker)) : NULL);
}

int rest_list(struct rest_call *call, const struct rest_list *list)
{
    struct page *p = arena_new(call->arena, struct page);

    if (p == NULL)
        return -ENOMEM;
    p->call = call;
    p->list = list;
    if (read_query(p) || collect(p)) {
        free(p->found.message);
        return call->status;
    }
    json_t *array = json_array(), *answer = json_object();
    size_t  end = p->offset + (size_t)p->limit;
    for (size_t i = p->offset; i < p->found.count && i < end; i++)
        json_array_append_new(array, list->show(call, p->found.message[i]));
    json_object_set_new(answer, list->collection, array);
    if (p->count)
        json_object_set_new(answer, "count", json_integer((json_int_t)p->total));
    if (json_array_size(array) && json_array_size(array) == p->limit) {
        const char *links = rest_str(call, arena_printf(call->arena, "%s_links", list->collection));
        json_object_set_new(answer, links, json_pack("[{s:s, s:s}]", "rel", "next", "href", rest_next_page(call, list->path, record_text(p->found.message[end - 1], "id"))));
    }
    free(p->found.message);
    return rest_answer(call, answer);
}
