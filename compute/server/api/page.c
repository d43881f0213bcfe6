/* compute/server/api/page.c - pages of lists that are not made by rest_list(). */
#include "base/text.h"
#include "compute/server/private.h"

int page_read(struct rest_call *call, uint16_t since, struct page *ret)
{
    struct slice limit = http_query(call->rq, "limit"), marker = http_query(call->rq, "marker");
    uint64_t     n = 0;

    *ret = (struct page) { SIZE_MAX, "" };
    if (call->version < since)
        return 0;
    if (limit.data && !slice_u64(limit, &n))
        return rest_fail(call, 400, "Invalid input for query parameters limit. It must be a number.");
    ret->limit = n > 0 && n < REST_PAGE_MAX ? n : REST_PAGE_MAX;
    if (marker.size)
        ret->marker = rest_str(call, arena_str(call->arena, marker));
    return 0;
}

void page_link(struct rest_call *call, const struct page *page, json_t *answer, const char *name, const char *path, size_t count, const char *last)
{
    const char *links = rest_str(call, arena_printf(call->arena, "%s_links", name));

    if (count == page->limit)
        json_object_set_new(answer, links, json_pack("[{s:s, s:s}]", "rel", "next", "href", rest_next_page(call, path, last)));
}
