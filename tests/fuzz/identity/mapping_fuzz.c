/* tests/fuzz/identity/mapping_fuzz.c - a mapping's rules and, behind a line end, a provider's claims. */
#include <assert.h>

#include "base/json.h"
#include "identity/mapping.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_of(data, size), first = slice_cut(&rest, '\n');
    json_t *rules = NULL, *claims = NULL, *result = NULL;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (json_parse(first, size, &rules, NULL) == 0 && json_parse(rest, size, &claims, NULL) == 0 &&
        mapping_check(rules, &arena, NULL) == 0 && mapping_apply(rules, claims, &arena, &result, NULL) == 0)
        assert(json_array_size(json_object_get(result, "groups")) <= MAPPING_VALUES_MAX);
    json_decref(result);
    json_decref(claims);
    json_decref(rules);
    arena_done(&arena);
    return 0;
}
