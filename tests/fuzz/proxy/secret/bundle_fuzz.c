/* Any bytes, as PKCS#12 and as the PEM parts of a container, are refused or give a bundle that converts to itself. */
#include <stdlib.h>

#include "proxy/secret/bundle.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct slice pem_of(const struct bundle *bundle)
{
    char *pem;
    long size = BIO_get_mem_data(bundle->pem, &pem);

    return slice_of(pem, (size_t)size);
}

static void convert(struct bundle bundle)
{
    bundle_convert(&bundle);
    if (!bundle.problem) {
        struct bundle again = {.part = {pem_of(&bundle), pem_of(&bundle)}};
        bundle_convert(&again);
        if (!again.problem && !slice_equal(pem_of(&again), pem_of(&bundle)))
            abort();
        BIO_free(again.pem);
    }
    BIO_free(bundle.pem);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size);

    if (size && data[0] == '-')
        convert((struct bundle){.part = {input, input, SLICE("secret")}});
    else
        convert((struct bundle){.pkcs12 = input});
    return 0;
}
