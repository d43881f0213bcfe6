/* Chooses among covers by the size of their index groups, and walks the chosen one. */
#include "proxy/rest/scan.h"

#include <stdlib.h>

enum { SMALL_ENOUGH = 8 }; /* Records. A better cover is not worth another index. */

struct rest_cover_part {
    struct rest_cover_part *next;
    const char *field, *value;
};

void rest_scan_sort(struct rest_scan *scan, const ProtobufCFieldDescriptor *field, bool descending)
{
    scan->sort[scan->sorts++] = (struct rest_sort){(ptrdiff_t)field->offset, field->type, descending};
    bool id = field->type == PROTOBUF_C_TYPE_STRING && strcmp(field->name, "id") == 0;
    bool age = field->type == PROTOBUF_C_TYPE_INT64 && strcmp(field->name, "created_at") == 0;

    if (scan->sorting == SCAN_UNSORTED && (id || age)) {
        scan->query.order = id ? INDEX_BY_ID : INDEX_BY_AGE;
        scan->query.descending = descending;
        scan->sorting = id ? SCAN_INDEX_ORDER : SCAN_BY_AGE_SO_FAR;
    } else if (scan->sorting == SCAN_BY_AGE_SO_FAR && id && descending == scan->query.descending) {
        scan->sorting = SCAN_INDEX_ORDER;
    } else if (scan->sorting == SCAN_UNSORTED || (scan->sorting == SCAN_BY_AGE_SO_FAR && !age)) {
        scan->sorting = SCAN_OTHER_ORDER;
    }
}

void rest_scan_start(struct rest_scan *scan, struct rest_call *call, int kind)
{
    scan->call = call;
    scan->query.kind = kind;
    scan->best = (struct rest_cover){.cost = index_count(call->mirror, &scan->query)};
    scan->offered = (struct rest_cover){0};
}

bool rest_scan_add(struct rest_scan *scan, const char *field, struct slice value)
{
    struct rest_cover *cover = &scan->offered;
    struct index_query query = scan->query;
    struct rest_cover_part *part = NULL;

    if (cover->cost < scan->best.cost && scan->best.cost > SMALL_ENOUGH)
        part = arena_new(scan->call->arena, struct rest_cover_part);
    query.field = field;
    query.value = part ? arena_str(scan->call->arena, value) : NULL;
    if (!query.value) {
        cover->cost = UINT64_MAX;
        return false;
    }
    *part = (struct rest_cover_part){cover->parts, field, query.value};
    cover->parts = part;
    cover->cost += 1 + index_count(scan->call->mirror, &query);
    return cover->cost < scan->best.cost;
}

void rest_scan_offer(struct rest_scan *scan)
{
    if (scan->offered.parts && scan->offered.cost < scan->best.cost)
        scan->best = scan->offered;
    scan->offered = (struct rest_cover){0};
}

bool rest_scan_is_text(const struct rest_scan *scan, const char *field)
{
    const ProtobufCFieldDescriptor *d = protobuf_c_message_descriptor_get_field_by_name(
        scan->call->mirror->kinds[scan->query.kind].type, field);

    return d && d->type == PROTOBUF_C_TYPE_STRING;
}

void rest_scan_narrow(struct rest_scan *scan, const char *field, struct slice value)
{
    if (!rest_scan_is_text(scan, field))
        return;
    rest_scan_add(scan, field, value);
    rest_scan_offer(scan);
}

int rest_found_add(struct rest_call *call, struct rest_found *found, const ProtobufCMessage *message)
{
    if (found->count == found->capacity) {
        size_t capacity = found->capacity ? found->capacity * 2 : 256;
        void *more = reallocarray(found->message, capacity, sizeof(ProtobufCMessage *));
        if (!more)
            return rest_no_memory(call);
        found->message = more;
        found->capacity = capacity;
    }
    found->message[found->count++] = message;
    return 0;
}

static int compare_field(const struct rest_sort *s, const ProtobufCMessage *a, const ProtobufCMessage *b)
{
    const void *x = (const uint8_t *)a + s->offset, *y = (const uint8_t *)b + s->offset;

    switch (s->type) {
    case PROTOBUF_C_TYPE_STRING:
        return strcmp(*(const char *const *)x, *(const char *const *)y);
    case PROTOBUF_C_TYPE_INT64:
        return (*(const int64_t *)x > *(const int64_t *)y) - (*(const int64_t *)x < *(const int64_t *)y);
    case PROTOBUF_C_TYPE_BOOL:
        return !!*(const protobuf_c_boolean *)x - !!*(const protobuf_c_boolean *)y;
    default:
        return 0;
    }
}

int rest_scan_compare(const struct rest_scan *scan, const ProtobufCMessage *a, const ProtobufCMessage *b)
{
    for (uint32_t i = 0; i < scan->sorts; i++) {
        int order = compare_field(&scan->sort[i], a, b);
        if (order)
            return scan->sort[i].down ? -order : order;
    }
    return 0;
}

static int by_sort(const void *a, const void *b, void *scan)
{
    return rest_scan_compare(scan, *(const ProtobufCMessage *const *)a, *(const ProtobufCMessage *const *)b);
}

void rest_found_sort(struct rest_found *found, struct rest_scan *scan)
{
    size_t kept = 1;

    if (found->count == 0)
        return;
    qsort_r(found->message, found->count, sizeof(ProtobufCMessage *), by_sort, scan);
    for (size_t i = 1; i < found->count; i++)
        if (found->message[i] != found->message[kept - 1])
            found->message[kept++] = found->message[i];
    found->count = kept;
}

int rest_scan_run(struct rest_scan *scan, const struct mirror_record *marker, size_t wanted,
                  bool (*fits)(void *arg, const struct mirror_record *record), void *arg,
                  struct rest_found *found)
{
    static const struct rest_cover_part everything = {0};
    struct index_query query = scan->query;
    bool whole = scan->sorting != SCAN_INDEX_ORDER || wanted == SIZE_MAX;

    for (const struct rest_cover_part *p = scan->best.parts ? scan->best.parts : &everything; p;
         p = p->next) {
        const struct mirror_record *record = whole ? NULL : marker;
        size_t before = found->count;
        query.field = p->field;
        query.value = p->value;
        while ((whole || found->count - before < wanted) &&
               (record = index_next(scan->call->mirror, &query, record)))
            if (fits(arg, record) && rest_found_add(scan->call, found, record->message))
                return scan->call->status;
    }
    return 0;
}
