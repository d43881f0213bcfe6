/* tests/fuzz/compute/uefi_store_fuzz.c - a file of UEFI variables: what is set can be read back. */
#include <assert.h>
#include <stdlib.h>

#include "compute/server/hypervisor/boot_entries.h"
#include "compute/server/hypervisor/secure_boot.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *file = malloc(size + 1);
    struct uefi_store store;

    slice_put(file, slice_of(data, size));
    if (uefi_store_open(&store, file, size)) {
        bool is_new = uefi_store_get(&store, UEFI_GLOBAL_GUID, "KEK").size == 0;

        secure_boot_find_missing(&store);
        if (is_new && uefi_store_set(&store, UEFI_GLOBAL_GUID, "KEK", SLICE("a"), SLICE("b")))
            assert(memmem(store.first, (size_t)(store.free - store.first), "ab", 2));
        boot_entries_add(&store);
        assert(store.free <= file + size);
    }
    free(file);
    return 0;
}
