/* The UEFI variables of a libvirt or Proxmox VE machine: OVMF's file, raw or as qcow2, made into a server's. */
#include "base/bytes.h"
#include "compute/import/bundle.h"
#include "compute/server/hypervisor/boot_entries.h"

enum {
    /* The firmware volume of OVMF's 4 MiB build. The 2 MiB build's differs only in its sizes. */
    VOLUME_BYTES = 528 * 1024,
    STORE_END = 256 * 1024,
    BLOCK_BYTES = 4096,
    LENGTH_AT = 32,
    HEADER_SIZE_AT = 48,
    CHECKSUM_AT = 50,
    BLOCKS_AT = 56,
    HEADER_BYTES = 72,
    STORE_SIZE_AT = HEADER_BYTES + UEFI_GUID_BYTES,
    ERASED = 0xff,
    ENTRIES_BYTES = 4096, /* Room for boot_entries_add(). */

    QCOW2_HEADER_BYTES = 512,
    QCOW2_VERSION_AT = 4,
    QCOW2_CLUSTER_BITS_AT = 20,
    QCOW2_L1_AT = 40,
    QCOW2_FEATURES_AT = 72,
    QCOW2_EXTENDED_L2 = 1 << 4,
    QCOW2_CLUSTER_BITS_MIN = 12, /* One L2 table then covers the store. */
    QCOW2_CLUSTER_BITS_MAX = 21,
    QCOW2_ZEROS = 1
};
#define QCOW2_OFFSET_MASK UINT64_C(0x00fffffffffffe00)
#define QCOW2_COMPRESSED (UINT64_C(1) << 62)
#define SECURE_BOOT_ENABLE_GUID SLICE("\xc7\x0b\xa3\xf0\x08\xaf\x56\x45\x99\xc4\x00\x10\x09\xc9\x3a\x44")

WAITS static bool read_at(struct vm *vm, const struct image_file *file, uint64_t offset, uint8_t *out,
                          size_t size)
{
    return !vm->failure.code && offset + size <= file->size &&
           image_file_read(file, offset, out, size, &vm->failure) == 0;
}

/* The plan needs the variables before anything is uploaded, so qemu-img cannot read them. */
WAITS static bool read_qcow2(struct vm *vm, const struct image_file *file, struct slice head,
                             uint8_t out[STORE_END])
{
    uint8_t table[(STORE_END >> QCOW2_CLUSTER_BITS_MIN) * sizeof(uint64_t)];
    struct image_inside inside;

    if (image_inspect(head, file->size, "qcow2", &inside, NULL))
        return false;
    uint32_t bits = get_u32be(head.data + QCOW2_CLUSTER_BITS_AT);
    if (bits < QCOW2_CLUSTER_BITS_MIN || bits > QCOW2_CLUSTER_BITS_MAX ||
        (get_u32be(head.data + QCOW2_VERSION_AT) > 2 &&
         get_u64be(head.data + QCOW2_FEATURES_AT) & QCOW2_EXTENDED_L2))
        return false;
    if (!read_at(vm, file, get_u64be(head.data + QCOW2_L1_AT) & QCOW2_OFFSET_MASK, table, sizeof(uint64_t)) ||
        !read_at(vm, file, get_u64be(table) & QCOW2_OFFSET_MASK, table, sizeof table))
        return false;
    size_t step = 1U << bits < STORE_END ? 1U << bits : STORE_END;
    for (size_t i = 0; i < STORE_END / step; i++) {
        uint64_t entry = get_u64be(table + i * sizeof(uint64_t)), offset = entry & QCOW2_OFFSET_MASK;

        if (entry & QCOW2_COMPRESSED)
            return false;
        if (offset && !(entry & QCOW2_ZEROS) && !read_at(vm, file, offset, out + i * step, step))
            return false;
    }
    return true;
}

/* The firmware formats the erased journal behind the store. */
static bool make_volume(uint8_t volume[VOLUME_BYTES], size_t known_bytes, struct uefi_store *ret_store)
{
    uint16_t sum = 0;

    if (get_u16le(volume + HEADER_SIZE_AT) != HEADER_BYTES ||
        !uefi_store_open(ret_store, volume, known_bytes))
        return false;
    memset(ret_store->free, ERASED, (size_t)(volume + VOLUME_BYTES - ret_store->free));
    put_u64le(volume + LENGTH_AT, VOLUME_BYTES);
    put_u32le(volume + BLOCKS_AT, VOLUME_BYTES / BLOCK_BYTES);
    put_u32le(volume + STORE_SIZE_AT, STORE_END - HEADER_BYTES);
    put_u16le(volume + CHECKSUM_AT, 0);
    for (size_t at = 0; at < HEADER_BYTES; at += sizeof sum)
        sum = (uint16_t)(sum - get_u16le(volume + at));
    put_u16le(volume + CHECKSUM_AT, sum);
    return uefi_store_open(ret_store, volume, VOLUME_BYTES);
}

/* An entry that names the disk's old controller leads nowhere, so the usual loaders follow the machine's own. */
static void add_usual_loaders(struct uefi_store *store)
{
    struct slice own = uefi_store_get(store, UEFI_GLOBAL_GUID, "BootOrder");

    if ((size_t)(store->end - store->free) >= own.size + ENTRIES_BYTES && boot_entries_add(store))
        uefi_store_set(store, UEFI_GLOBAL_GUID, "BootOrder", own,
                       uefi_store_get(store, UEFI_GLOBAL_GUID, "BootOrder"));
}

bool bundle_read_variables(struct bundle *b, const struct bundle_file *file)
{
    struct slice head = bundle_read_start(b, file, QCOW2_HEADER_BYTES);
    bool qcow2 = slice_starts(head, SLICE("QFI\xfb"));
    size_t size = qcow2 || file->bytes.size > STORE_END ? STORE_END : (size_t)file->bytes.size;
    uint8_t *volume = arena_array(b->vm.arena, uint8_t, VOLUME_BYTES);
    struct uefi_store store;

    if (!volume) {
        vm_fail(&b->vm, "There is no memory for the UEFI variables.");
        return false;
    }
    bool read = qcow2 ? read_qcow2(&b->vm, &file->bytes, head, volume)
                      : read_at(&b->vm, &file->bytes, 0, volume, size);
    if (!read || !make_volume(volume, size, &store))
        return false;
    add_usual_loaders(&store);
    b->variables = slice_of(volume, VOLUME_BYTES);
    b->vm.secure_boot_doubt = NULL;
    b->vm.secure_boot =
        uefi_store_get(&store, UEFI_GLOBAL_GUID, "PK").size &&
        !slice_equal(uefi_store_get(&store, SECURE_BOOT_ENABLE_GUID, "SecureBootEnable"), SLICE("\0"));
    return true;
}
