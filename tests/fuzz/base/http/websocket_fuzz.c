/* tests/fuzz/base/http/websocket_fuzz.c - frames of a client: whatever the pieces in which they come, they mean the same. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/http/websocket.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A sum over everything that was told; 'rc' is the end. */
static uint64_t sum_of(const uint8_t *data, size_t size, size_t piece, int *ret_rc)
{
    struct websocket_parser parser = { 0 };
    uint64_t                sum = 7;

    *ret_rc = 0;
    for (size_t at = 0; at < size;) {
        size_t       part = size - at < piece ? size - at : piece, used;
        uint8_t     *copy = malloc(part);
        struct slice out;

        memcpy(copy, data + at, part);
        int event = websocket_parse(&parser, copy, part, &used, &out);
        assert(event < 0 || (used > 0 && used <= part));
        assert(parser.control_size <= WEBSOCKET_CONTROL_MAX);
        for (size_t i = 0; i < out.size; i++)
            sum = sum * 31 + out.data[i];
        if (event > WEBSOCKET_DATA)
            for (size_t i = 0; i < parser.control_size; i++)
                sum = sum * 37 + parser.control[i] + (uint64_t)event;
        free(copy);
        if (event < 0) {
            *ret_rc = event;
            return sum;
        }
        at += used;
    }
    return sum;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int      whole_rc, piece_rc;
    uint64_t whole = sum_of(data, size, size + 1, &whole_rc), pieces = sum_of(data, size, 3, &piece_rc);

    assert(whole == pieces && whole_rc == piece_rc);
    return 0;
}
