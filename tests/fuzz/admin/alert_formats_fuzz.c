/* tests/fuzz/admin/alert_formats_fuzz.c - a webhook's URL on the first line, and then a cause, which is also the answer. */
#include <assert.h>
#include <stdlib.h>

#include "admin/alerts/formats.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* URLs and names reach the formats from JSON. */
static bool is_utf8(const char *text)
{
    json_t *string = json_string(text);
    bool valid = string != NULL;

    json_decref(string);
    return valid;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_of(data, size), line = slice_cut(&rest, '\n');
    struct format_request *request = NULL;
    struct error err = {0};
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    char *url = strndup(line.size ? (const char *)line.data : "", line.size);
    char *words = strndup(rest.size ? (const char *)rest.data : "", rest.size);
    const struct health_finding problem = {
        .name = words, .level = HEALTH_ERROR, .cause = words, .fix = words};
    struct alert alert = {.project = words, .project_id = words};
    struct alert_webhook webhook = {.url = url};

    finding_list_append(&alert.news.problems, &problem);
    finding_list_append(&alert.news.cleared, &problem);
    if (size % 2)
        format_recognize(&webhook);
    if (is_utf8(url) && is_utf8(words)) {
        int rc = format_write_requests(&webhook, &alert, 1, &arena, &request, &err);

        assert(rc == 0 || rc == -EINVAL);
    }
    for (; request; request = request->next)
        for (uint32_t i = 0; i < request->header_count; i++)
            assert(!strpbrk(request->headers[i], "\r\n"));
    format_hide_secrets(url, words);
    news_done(&alert.news);
    free(words);
    free(url);
    arena_done(&arena);
    return 0;
}
