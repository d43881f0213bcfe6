/* Goal: nothing that a target or an operator hands to a restore crashes it: names, encrypted backups, keys. */
#include <assert.h>
#include <stdlib.h>

#include "control/sealed_dump.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct text plain = {.limit = SEALED_DUMP_BYTES_MAX};
    struct slice input = slice_of(data, size);
    char *name = strndup(size ? (const char *)data : "", size);
    struct sealed_dump about;
    struct recovery_key key;

    assert(name);
    if (sealed_dump_parse_name(name, &about))
        assert(!strchr(name, '/'));
    free(name);
    recovery_key_parse(input, &key, NULL);
    int rc = recovery_key_parse(SLICE("RSK1-CHJPC-SV8D5-N6PV3-DDSQQ-0WBJE-DT7AX-KQT43-33S2C"), &key, NULL);
    assert(rc == 0);
    if (sealed_dump_open(&key, input, &plain, NULL) == 0)
        assert(plain.size < size);
    text_done(&plain);
    return 0;
}
