/* tests/fuzz/identity/jwt_fuzz.c - a token and, behind a line end, a set of keys: any bytes are read and checked without trouble. */
#include <assert.h>

#include "identity/jwt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size ? memchr(data, '\n', size) : NULL;
    struct slice   token = slice_of(data, end ? (size_t)(end - data) : size);
    char          *thumbprints[] = { (char *)(uintptr_t)"0123456789abcdef0123456789abcdef01234567" };
    json_t        *set = end ? json_loadb((const char *)end + 1, size - token.size - 1, 0, NULL) : NULL;
    struct arena   arena;
    struct jwt     jwt;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = jwt_parse(&arena, token, &jwt);
    assert(rc == 0 || rc == -E_SYNTAX);
    if (rc == 0)
        for (size_t count = 0; count < 2; count++) {
            rc = jwt_verify(&jwt, set, thumbprints, count);
            assert(rc == 0 || rc == -ENOENT || rc == -E_UNAUTHORIZED);
        }
    jwt_done(&jwt);
    json_decref(set);
    arena_done(&arena);
    return 0;
}
