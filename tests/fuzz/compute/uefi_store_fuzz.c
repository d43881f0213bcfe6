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
        bool is_new = !memmem(file, size, "N\0e\0w", 5);

        secure_boot_find_missing(&store);
        if (is_new && uefi_store_set(&store, UEFI_GLOBAL_GUID, "New", SLICE("a"), SLICE("b")))
            assert(slice_is(uefi_store_get(&store, UEFI_GLOBAL_GUID, "New"), "ab"));
        uefi_store_set(&store, UEFI_GLOBAL_GUID, "KEK", uefi_store_get(&store, UEFI_GLOBAL_GUID, "KEK"),
                       SLICE("b"));
        boot_entries_add(&store);
        assert(store.free <= file + size);
    }
    free(file);
    return 0;
}
