/* tests/fuzz/proxy/backup/target/target_answer_fuzz.c - what a target answers: headers, error documents and listings. */
#include <assert.h>

#include "proxy/aws/xml.h"
#include "proxy/backup/target/lifecycle.h"
#include "proxy/backup/target/private.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const int statuses[] = {200, 301, 403, 503};
    const struct target_call call = {.method = "POST"};
    struct slice input = slice_of(data, size);
    struct target_page page = {0};
    struct target_version_page versions = {0};
    struct arena arena;

    arena_init(&arena, XML_ARENA_BYTES);
    for (size_t i = 0; i < sizeof statuses / sizeof statuses[0]; i++) {
        struct target_answer answer = {.status = statuses[i], .code = "", .body = input};
        struct error err = {0};

        if (target_answer_parse_head(input, &arena, &answer) != 0)
            break;
        int rc = target_answer_judge("far", &call, &arena, &answer, &err);
        assert(rc < 0 || (rc == 0 && statuses[i] == 200));
        for (const char *c = err.text; *c; c++)
            assert(*c >= ' ' && *c <= '~');
    }
    if (target_page_parse(input, "a/", &arena, &page) == 0)
        for (uint32_t i = 0; i < page.count; i++)
            assert(page.entries[i].key);
    if (target_versions_parse(input, "a/", &arena, &versions) == 0)
        for (uint32_t i = 0; i < versions.count; i++)
            assert(versions.entries[i].key.size <= TARGET_KEY_MAX && versions.entries[i].version.id[0]);
    (void)target_lifecycle_expires_versions(input, "a/", &arena);
    arena_done(&arena);
    return 0;
}
