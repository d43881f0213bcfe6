/* Whatever strongSwan answers is refused, or becomes a message that survives encoding and decoding. */
#include <stdlib.h>

#include "compute/network/agent/vici.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct text text = {.limit = 2 * size + 16};
    json_t *message = vici_decode(slice_of(data, size));

    if (!message)
        return 0;
    vici_encode(message, &text);
    json_t *again = vici_decode(text_slice(&text));
    if (text.failed || !json_equal(message, again))
        abort();
    json_decref(again);
    json_decref(message);
    text_done(&text);
    return 0;
}
