/* tests/fuzz/compute/ssh_key_fuzz.c - public keys and certificates that users bring. */
#include <assert.h>
#include <stdlib.h>

#include "compute/server/api/ssh_key.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char     fingerprint[SSH_FINGERPRINT_MAX];
    uint8_t *copy = malloc(size + (size == 0));   /* So that a byte too far is found. */

    assert(copy);
    if (size)
        memcpy(copy, data, size);
    if (ssh_key_check(slice_of(copy, size), fingerprint) == 0)
        assert(strlen(fingerprint) == 47);
    if (ssh_certificate_check(slice_of(copy, size), fingerprint) == 0)
        assert(strlen(fingerprint) == 59);
    free(copy);
    return 0;
}
