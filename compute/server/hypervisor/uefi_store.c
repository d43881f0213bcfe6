/* compute/server/hypervisor/uefi_store.c - see uefi_store.h. */
#include "compute/server/hypervisor/uefi_store.h"

#include <assert.h>

#include "base/bytes.h"

enum {
    VOLUME_HEADER_SIZE_AT = 48,
    STORE_HEADER_BYTES = 28,
    NAME_LETTERS_MAX = 32,

    /* A variable's header. */
    START_MARK = 0x55aa,
    STATE_AT = 2,
    ATTRIBUTES_AT = 4,
    NAME_SIZE_AT = 36,
    DATA_SIZE_AT = 40,
    VENDOR_AT = 44,
    HEADER_BYTES = 60,
    ADDED = 0x3f,
    DELETED = 0x3c,
    PERSISTENT = 7 /* Non-volatile, with access at boot and at run time. */
};

#define STORE_GUID SLICE("\x78\x2c\xf3\xaa\x7b\x94\x9a\x43\xa1\x80\x2e\x14\x4e\xc3\x77\x92")

size_t uefi_put_text(uint8_t *out, const char *text)
{
    size_t count = strlen(text) + 1;

    for (size_t i = 0; i < count; i++)
        put_u16le(out + 2 * i, (uint8_t)text[i]);
    return 2 * count;
}

static size_t padded_size(size_t name_size, size_t data_size)
{
    return (HEADER_BYTES + name_size + data_size + 3) / 4 * 4;
}

static size_t variable_size(const uint8_t *header)
{
    return padded_size(get_u32le(header + NAME_SIZE_AT), get_u32le(header + DATA_SIZE_AT));
}

static size_t free_bytes(const struct uefi_store *store)
{
    assert(store->free <= store->end);
    return (size_t)(store->end - store->free);
}

bool uefi_store_open(struct uefi_store *store, uint8_t *file, size_t size)
{
    if (size < VOLUME_HEADER_SIZE_AT + sizeof(uint16_t))
        return false;
    size_t at = get_u16le(file + VOLUME_HEADER_SIZE_AT);
    if (at + STORE_HEADER_BYTES > size || !slice_equal(slice_of(file + at, UEFI_GUID_BYTES), STORE_GUID))
        return false;
    size_t store_size = get_u32le(file + at + UEFI_GUID_BYTES);
    if (store_size < STORE_HEADER_BYTES || store_size > size - at)
        return false;
    store->first = store->free = file + at + STORE_HEADER_BYTES;
    store->end = file + at + store_size;
    while (free_bytes(store) >= HEADER_BYTES && get_u16le(store->free) == START_MARK) {
        if (variable_size(store->free) > free_bytes(store))
            return false;
        store->free += variable_size(store->free);
    }
    return true;
}

static uint8_t *find_variable(const struct uefi_store *store, struct slice vendor, const char *name)
{
    uint8_t buffer[2 * NAME_LETTERS_MAX];

    assert(strlen(name) < NAME_LETTERS_MAX);
    struct slice wanted = slice_of(buffer, uefi_put_text(buffer, name));
    for (uint8_t *at = store->first; at < store->free; at += variable_size(at))
        if (at[STATE_AT] == ADDED && slice_equal(slice_of(at + VENDOR_AT, UEFI_GUID_BYTES), vendor) &&
            slice_equal(slice_of(at + HEADER_BYTES, get_u32le(at + NAME_SIZE_AT)), wanted))
            return at;
    return NULL;
}

struct slice uefi_store_get(const struct uefi_store *store, struct slice vendor, const char *name)
{
    const uint8_t *at = find_variable(store, vendor, name);

    if (!at)
        return SLICE("");
    return slice_of(at + HEADER_BYTES + get_u32le(at + NAME_SIZE_AT), get_u32le(at + DATA_SIZE_AT));
}

bool uefi_store_set(struct uefi_store *store, struct slice vendor, const char *name, struct slice head,
                    struct slice tail)
{
    uint8_t *old = find_variable(store, vendor, name), *out = store->free;
    size_t name_size = 2 * (strlen(name) + 1);

    if (padded_size(name_size, head.size + tail.size) > free_bytes(store))
        return false;
    if (old) {
        memcpy(out, old, HEADER_BYTES);
        old[STATE_AT] = DELETED;
    } else {
        memset(out, 0, HEADER_BYTES);
        put_u16le(out, START_MARK);
        out[STATE_AT] = ADDED;
        put_u32le(out + ATTRIBUTES_AT, PERSISTENT);
        put_u32le(out + NAME_SIZE_AT, (uint32_t)name_size);
        slice_put(out + VENDOR_AT, vendor);
    }
    put_u32le(out + DATA_SIZE_AT, (uint32_t)(head.size + tail.size));
    uefi_put_text(out + HEADER_BYTES, name);
    slice_put(out + HEADER_BYTES + name_size, head);
    slice_put(out + HEADER_BYTES + name_size + head.size, tail);
    store->free += variable_size(out);
    return true;
}
