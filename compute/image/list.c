/* compute/image/list.c - GET /images: who sees what, filters, order, pages.
 *
 * Parameters are filters by members or properties, but for those of the list itself. Texts may be "in:a,b", times "gt:2026-01-31T12:00:00Z". */
#include <stdlib.h>

#include "base/text.h"
#include "compute/image/private.h"
#include "proxy/rest/scan.h"

enum { FILTERS_MAX = 64, WORDS_MAX = 64 };

enum how { EQUAL, ONE_OF, LEAST, MOST, BETWEEN, PROPERTY, TAG };
struct filter {
    enum how      how;
    ptrdiff_t     offset;                /* Of the member in the record. */
    ProtobufCType type;
    struct slice  name, text;
    struct slice *words;                 /* ONE_OF */
    uint32_t      word_count;
    int64_t       number, from, to, not; /* Times are in seconds. */
};
struct page {
    struct rest_call       *call;
    struct filter           filter[FILTERS_MAX];
    uint32_t                filters;
    struct slice            visibility;  /* Empty: not asked for. */
    const char             *member_status;   /* NULL: any. */
    bool                    hidden;
    uint64_t                limit;
    const struct mirror_record *marker;
    struct rest_scan        scan;
    struct rest_found       found;
};

/* --- Order. --- */

static void add_sort(struct page *p, const char *name, bool down)
{
    const ProtobufCFieldDescriptor *d = protobuf_c_message_descriptor_get_field_by_name(&rs__glance_image__descriptor, name);
    rest_scan_sort(&p->scan, d, down);
}

static int read_sort_key(struct page *p, struct slice key, struct slice way)
{
    struct slice name = slice_trim(key), dir = slice_trim(way);

    if (!rest_is_word("name status container_format disk_format size id created_at updated_at", name))
        return rest_fail(p->call, 400, "Invalid sort key: %.*s. It must be one of the following: name, status, container_format, disk_format, "
                         "size, id, created_at, updated_at.", (int)(name.size < 50 ? name.size : 50), name.size ? (const char *)name.data : "");
    if (!rest_is_word("asc desc", dir))
        return rest_fail(p->call, 400, "Invalid sort direction: %.*s", (int)(dir.size < 50 ? dir.size : 50), dir.size ? (const char *)dir.data : "");
    if (p->scan.sorts == REST_SORTS_MAX)
        return rest_fail(p->call, 400, "There are more than %d sort keys.", REST_SORTS_MAX);
    add_sort(p, rest_str(p->call, arena_str(p->call->arena, name)), slice_is(dir, "desc"));
    return 0;
}

/* sort=name:asc,size; or sort_key and sort_dir, of which there may be several. */
static int read_sort(struct page *p)
{
    const struct http_request *rq = p->call->rq;
    struct slice               sort = http_query(rq, "sort"), keys[REST_SORTS_MAX], ways[REST_SORTS_MAX];
    uint32_t                   key_count = 0, way_count = 0;

    for (uint32_t i = 0; i < rq->query_count; i++) {
        if (slice_is(rq->query[i].name, "sort_key") && key_count < REST_SORTS_MAX)
            keys[key_count++] = rq->query[i].value;
        if (slice_is(rq->query[i].name, "sort_dir") && way_count < REST_SORTS_MAX)
            ways[way_count++] = rq->query[i].value;
    }
    if (sort.data && (key_count || way_count))
        return rest_fail(p->call, 400, "Old and new sorting syntax cannot be combined");
    if (way_count > 1 && way_count != key_count)
        return rest_fail(p->call, 400, "Number of sort dirs does not match the number of sort keys");
    if (way_count && key_count == 0)
        keys[key_count++] = SLICE("created_at");
    for (uint32_t i = 0; i < key_count; i++)
        if (read_sort_key(p, keys[i], way_count == 0 ? SLICE("desc") : ways[way_count > 1 ? i : 0]))
            return p->call->status;
    while (sort.size) {
        struct slice one = slice_cut(&sort, ','), name = slice_cut(&one, ':');
        if (read_sort_key(p, name, one.size ? one : SLICE("desc")))
            return p->call->status;
    }
    bool down = p->scan.sorts == 0 || p->scan.sort[0].down;
    add_sort(p, "created_at", down);
    add_sort(p, "id", down);   /* So that pages have one order. */
    return 0;
}

/* --- Filters. --- */

/* a,"b,c",d */
static int read_words(struct page *p, struct filter *f, struct slice text)
{
    f->words = arena_array(p->call->arena, struct slice, WORDS_MAX);
    f->how = ONE_OF;
    while (f->words && text.size) {
        bool quoted = text.data[0] == '"';
        if (f->word_count == WORDS_MAX)
            return rest_fail(p->call, 400, "'in:' takes up to %d values.", WORDS_MAX);
        if (quoted)
            text = slice_from(text, 1);
        f->words[f->word_count++] = slice_cut(&text, quoted ? '"' : ',');
        if (quoted && text.size)
            slice_cut(&text, ',');
    }
    return f->words ? 0 : -ENOMEM;
}

static int read_times(struct page *p, struct filter *f, struct slice text)
{
    struct slice how = slice_cut(&text, ':');
    uint64_t     us;

    if (!rest_is_word("gt gte lt lte eq neq", how) || !time_parse(text, &us))
        return rest_fail(p->call, 400, "A time is looked for by gt, gte, lt, lte, eq or neq, a colon, and a time.");
    int64_t at = (int64_t)(us / 1000000);
    *f = (struct filter) { .how = BETWEEN, .offset = f->offset, .type = f->type, .from = INT64_MIN, .to = INT64_MAX, .not = INT64_MIN };
    if (slice_is(how, "neq"))
        f->not = at;
    if (how.data[0] == 'g' || slice_is(how, "eq"))
        f->from = slice_is(how, "gt") ? at + 1 : at;
    if (how.data[0] == 'l' || slice_is(how, "eq"))
        f->to = slice_is(how, "lt") ? at - 1 : at;
    return 0;
}

static int read_filter(struct page *p, const struct http_query *q)
{
    static const char own[] = "limit marker sort sort_key sort_dir member_status visibility os_hidden";
    struct filter    *f = &p->filter[p->filters];
    struct slice      name = q->name, value = q->value;
    uint64_t          number;

    if (rest_is_word(own, name))
        return 0;
    if (p->filters++ == FILTERS_MAX)
        return rest_fail(p->call, 400, "There are more than %d filters.", FILTERS_MAX);
    *f = (struct filter) { .how = EQUAL, .name = name, .text = value };
    bool least = slice_is(name, "size_min"), most = slice_is(name, "size_max");
    if (slice_is(name, "tag")) {
        f->how = TAG;
        f->text = slice_trim(value);
        return 0;
    }
    if (!least && !most && !rest_is_word("id name status owner container_format disk_format min_ram min_disk size checksum protected "
                                            "created_at updated_at", name)) {
        f->how = PROPERTY;
        return 0;
    }
    const char *member = least || most ? "size" : rest_str(p->call, arena_str(p->call->arena, name));
    const ProtobufCFieldDescriptor *d = protobuf_c_message_descriptor_get_field_by_name(&rs__glance_image__descriptor, member);
    f->offset = (ptrdiff_t)d->offset;
    f->type = d->type;
    if (rest_is_word("created_at updated_at", name))
        return read_times(p, f, value);
    if (f->type == PROTOBUF_C_TYPE_BOOL && !rest_is_word("true false", value))
        return rest_fail(p->call, 400, "Invalid value for 'protected' filter. Valid values are 'true' or 'false'.");
    if (f->type == PROTOBUF_C_TYPE_INT64 && (!slice_u64(value, &number) || number > INT64_MAX))
        return rest_fail(p->call, 400, "Unable to filter by a range with a non-numeric value.");
    if (f->type == PROTOBUF_C_TYPE_INT64) {
        f->number = (int64_t)number;
        f->how = least ? LEAST : most ? MOST : EQUAL;
    }
    return f->type == PROTOBUF_C_TYPE_STRING && slice_starts(value, SLICE("in:")) ? read_words(p, f, slice_from(value, 3)) : 0;
}

static int read_query(struct page *p)
{
    struct rest_call *call = p->call;
    struct slice      limit = http_query(call->rq, "limit"), marker = http_query(call->rq, "marker"),
                      status = http_query(call->rq, "member_status"), hidden = http_query(call->rq, "os_hidden");

    p->limit = REST_PAGE_MAX;
    if (limit.data && !slice_u64(limit, &p->limit))
        return rest_fail(call, 400, "limit param must be an integer, and positive");
    p->limit = p->limit < REST_PAGE_MAX ? p->limit : REST_PAGE_MAX;
    if (status.data && !rest_is_word("pending accepted rejected all", status))
        return rest_fail(call, 400, "Invalid status: %.*s", (int)(status.size < 50 ? status.size : 50), (const char *)status.data);
    p->member_status = status.data == NULL ? "accepted" : slice_is(status, "all") ? NULL : rest_str(call, arena_str(call->arena, status));
    p->visibility = http_query(call->rq, "visibility");
    if (p->visibility.size && !rest_is_word("community public private shared all", p->visibility))
        return rest_fail(call, 400, "Invalid visibility value.");
    if (hidden.data && !rest_is_word("true false True False", hidden))
        return rest_fail(call, 400, "Invalid value for 'os_hidden' filter. Valid values are 'true' or 'false'.");
    p->hidden = hidden.size == 4;
    if (read_sort(p))
        return call->status;
    for (uint32_t i = 0; i < call->rq->query_count; i++) {
        int rc = read_filter(p, &call->rq->query[i]);
        if (rc)
            return rc;
    }
    if (marker.data) {
        const struct mirror_record *record = glance_find(call, rest_str(call, arena_str(call->arena, marker)));
        if (record == NULL)
            return rest_fail(call, 400, "Marker image could not be found.");
        p->marker = record;
    }
    return 0;
}

/* --- Choosing. --- */

/* Community images are everybody's, but in the way: they are listed when they are asked for. */
static bool listed(const struct page *p, const Rs__GlanceImage *image)
{
    const struct rest_call *call = p->call;
    struct slice            visibility = slice_str(image->visibility);
    bool                    own = image->owner[0] && strcmp(image->owner, call->project) == 0;

    if ((image->hidden != 0) != p->hidden)
        return false;
    if (p->visibility.size && !slice_is(p->visibility, "all") && !slice_equal(p->visibility, visibility))
        return false;
    if (p->visibility.size == 0 && !own && slice_is(visibility, "community"))
        return false;
    return own || call->admin || rest_is_word("public community", visibility) ||
           (slice_is(visibility, "shared") && glance_is_member(image, call->project, p->member_status));
}

static bool has_tag(const Rs__GlanceImage *image, struct slice tag)
{
    for (size_t i = 0; i < image->n_tags; i++)
        if (slice_equal(slice_str(image->tags[i]), tag))
            return true;
    return false;
}

static bool has_property(const Rs__GlanceImage *image, const struct filter *f)
{
    for (size_t i = 0; i < image->n_properties; i++)
        if (slice_equal(slice_str(image->properties[i]->name), f->name))
            return slice_equal(slice_str(image->properties[i]->value), f->text);
    return false;
}

static bool fits_text(const struct filter *f, struct slice text)
{
    if (f->how == EQUAL)
        return slice_equal(text, f->text);
    for (uint32_t i = 0; i < f->word_count; i++)
        if (slice_equal(text, f->words[i]))
            return true;
    return false;
}

static bool fits(const struct filter *f, const Rs__GlanceImage *image)
{
    const void *at = (const uint8_t *)image + f->offset;
    int64_t     n = f->type == PROTOBUF_C_TYPE_INT64 ? *(const int64_t *)at : 0;

    switch (f->how) {
    case TAG: return has_tag(image, f->text);
    case PROPERTY: return has_property(image, f);
    case LEAST: return n >= f->number;
    case MOST: return n <= f->number;
    case BETWEEN: return n / 1000000 >= f->from && n / 1000000 <= f->to && n / 1000000 != f->not;
    default: break;
    }
    if (f->type == PROTOBUF_C_TYPE_INT64)
        return n == f->number;
    if (f->type == PROTOBUF_C_TYPE_BOOL)
        return (*(const protobuf_c_boolean *)at != 0) == slice_is(f->text, "true");
    return fits_text(f, slice_str(*(const char *const *)at));
}

static bool consider(void *page, const struct mirror_record *record)
{
    const struct page     *p = page;
    const Rs__GlanceImage *image = IMAGE_OF(record);
    bool                   good = listed(p, image) && (p->marker == NULL || rest_scan_compare(&p->scan, &image->base, &IMAGE_OF(p->marker)->base) > 0);

    for (uint32_t i = 0; good && i < p->filters; i++)
        good = fits(&p->filter[i], image);
    return good;
}

static int collect(struct page *p)
{
    struct rest_call *call = p->call;
    struct rest_scan *scan = &p->scan;

    rest_scan_start(scan, call, IMAGE);
    for (const struct filter *f = p->filter; f < p->filter + p->filters; f++)
        if (f->how == EQUAL)
            rest_scan_narrow(scan, rest_str(call, arena_str(call->arena, f->name)), f->text);
    if (!call->admin) {
        rest_scan_add(scan, "owner", slice_str(call->project));
        rest_scan_add(scan, "members.project_id", slice_str(call->project));
        rest_scan_add(scan, "visibility", SLICE("public"));
        if (p->visibility.size)
            rest_scan_add(scan, "visibility", SLICE("community"));
        rest_scan_offer(scan);
    }
    int rc = rest_scan_run(scan, p->marker, (size_t)p->limit, consider, p, &p->found);
    rest_found_sort(&p->found, &p->scan);
    return rc;
}

/* --- The answer. --- */

/* This request's query with another marker, or none. */
static const char *link_to(struct rest_call *call, const char *marker)
{
    char *url = "/v2/images", separator = '?';

    for (uint32_t i = 0; i < call->rq->query_count; i++) {
        const struct http_query *q = &call->rq->query[i];
        if (slice_is(q->name, "marker"))
            continue;
        struct slice name = http_quote(call->arena, q->name, ""), value = http_quote(call->arena, q->value, "");
        url = rest_str(call, arena_printf(call->arena, "%s%c%.*s=%.*s", url, separator, SLICE_ARG(name), SLICE_ARG(value)));
        separator = '&';
    }
    return marker ? rest_str(call, arena_printf(call->arena, "%s%cmarker=%s", url, separator, marker)) : url;
}

int glance_image_list(struct rest_call *call)
{
    struct page *p = arena_new(call->arena, struct page);

    if (p == NULL)
        return -ENOMEM;
    p->call = call;
    int rc = read_query(p) ?: collect(p);
    if (rc) {
        free(p->found.message);
        return rc;
    }
    json_t *images = json_array(), *answer = json_object();
    size_t  count = p->found.count < p->limit ? p->found.count : (size_t)p->limit;
    for (size_t i = 0; i < count; i++)
        json_array_append_new(images, glance_image_json(call, (const Rs__GlanceImage *)p->found.message[i]));
    json_object_set_new(answer, "images", images);
    json_object_set_new(answer, "first", json_string(link_to(call, NULL)));
    json_object_set_new(answer, "schema", json_string("/v2/schemas/images"));
    if (count && count == p->limit)
        json_object_set_new(answer, "next", json_string(link_to(call, record_text(p->found.message[count - 1], "id"))));
    free(p->found.message);
    return rest_answer(call, answer);
}
