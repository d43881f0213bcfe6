/* ring/wire.c - the envelope and the numbers of ring and builder files. */
#define XXH_INLINE_ALL
#include "ring/wire.h"

#include <endian.h>
#include <stdlib.h>
#include <xxhash.h>

enum { VERSION_AT = 8, SIZE_AT = 16, SUM_AT = 24, SUM_BYTES = 16 };

void wire_put_u8(struct text *out, uint8_t value)
{
    text_add(out, slice_of(&value, 1));
}

void wire_put_u16(struct text *out, uint16_t value)
{
    value = htole16(value);
    text_add(out, slice_of(&value, sizeof(value)));
}

void wire_put_u32(struct text *out, uint32_t value)
{
    value = htole32(value);
    text_add(out, slice_of(&value, sizeof(value)));
}

void wire_put_u64(struct text *out, uint64_t value)
{
    value = htole64(value);
    text_add(out, slice_of(&value, sizeof(value)));
}

void wire_put_f64(struct text *out, double value)
{
    uint64_t bits;
    memcpy(&bits, &value, sizeof(bits));
    wire_put_u64(out, bits);
}

/* Length byte, then bytes. */
static void wire_put_text(struct text *out, const char *text)
{
    size_t size = strlen(text);

    if (size > UINT8_MAX) {
        out->failed = true;
        return;
    }
    wire_put_u8(out, (uint8_t)size);
    text_add(out, slice_of(text, size));
}

void wire_put_device(struct text *out, const struct ring_device *device)
{
    wire_put_u16(out, device->id);
    wire_put_u16(out, device->port);
    wire_put_u32(out, device->region);
    wire_put_u32(out, device->zone);
    wire_put_u32(out, device->node);
    wire_put_f64(out, device->weight);
    wire_put_text(out, device->host);
    wire_put_text(out, device->name);
}

void wire_put_slots(struct text *out, const uint16_t *slots, uint32_t partitions,
                    unsigned replicas, uint32_t full)
{
    for (unsigned r = 0; r < replicas; r++) {
        uint32_t row = r + 1 < replicas ? partitions : full;

        for (uint32_t p = 0; p < row; p++)
            wire_put_u16(out, slots[(size_t)p * replicas + r]);
    }
}

void wire_begin(struct text *out, const char magic[static WIRE_MAGIC_BYTES], uint32_t version)
{
    static const uint8_t blank[WIRE_HEADER_BYTES - SIZE_AT];

    *out = (struct text) { .limit = SIZE_MAX / 2 };
    text_add(out, slice_of(magic, WIRE_MAGIC_BYTES));
    wire_put_u32(out, version);
    wire_put_u32(out, 0);
    text_add(out, slice_of(blank, sizeof(blank)));
}

static XXH128_canonical_t checksum(const uint8_t *data, size_t size)
{
    XXH3_state_t       state;
    XXH128_canonical_t sum;

    XXH3_128bits_reset(&state);
    XXH3_128bits_update(&state, data, SUM_AT);
    XXH3_128bits_update(&state, data + WIRE_HEADER_BYTES, size - WIRE_HEADER_BYTES);
    XXH128_canonicalFromHash(&sum, XXH3_128bits_digest(&state));
    return sum;
}

int wire_finish(struct text *out, uint8_t **ret_data, size_t *ret_size, struct error *err)
{
    uint64_t           size = htole64(out->size);
    XXH128_canonical_t sum;

    if (out->failed) {
        free(out->data);
        *out = (struct text) { 0 };
        return error_set(err, -ENOMEM, "no memory for the file's bytes");
    }
    memcpy(out->data + SIZE_AT, &size, sizeof(size));
    sum = checksum((uint8_t *)out->data, out->size);
    _Static_assert(sizeof(sum) == SUM_BYTES, "XXH3-128 is 16 bytes");
    memcpy(out->data + SUM_AT, &sum, sizeof(sum));
    *ret_data = (uint8_t *)out->data;
    *ret_size = out->size;
    *out = (struct text) { 0 };
    return 0;
}

double wire_f64(struct bytes_reader *in)
{
    uint64_t bits = bytes_u64le(in);
    double   value;
    memcpy(&value, &bits, sizeof(value));
    return value;
}

/* Copies at most 'max' bytes and a NUL into 'text' (max + 1 bytes); refuses NULs inside. */
static void wire_text(struct bytes_reader *in, char *text, size_t max)
{
    size_t         size = bytes_u8(in);
    const uint8_t *at = bytes_take(in, size).data;

    text[0] = '\0';
    if (!at)
        return;
    if (size > max || memchr(at, 0, size)) {
        in->failed = true;
        return;
    }
    memcpy(text, at, size);
    text[size] = '\0';
}

void wire_device(struct bytes_reader *in, struct ring_device *ret_device, char *host, char *name)
{
    ret_device->id = bytes_u16le(in);
    ret_device->port = bytes_u16le(in);
    ret_device->region = bytes_u32le(in);
    ret_device->zone = bytes_u32le(in);
    ret_device->node = bytes_u32le(in);
    ret_device->weight = wire_f64(in);
    wire_text(in, host, RING_HOST_MAX);
    wire_text(in, name, RING_NAME_MAX);
    ret_device->host = host;
    ret_device->name = name;
}

void wire_slots(struct bytes_reader *in, uint16_t *ret_slots, uint32_t partitions, unsigned replicas,
                uint32_t full)
{
    for (unsigned r = 0; r < replicas; r++) {
        uint32_t       row = r + 1 < replicas ? partitions : full;
        const uint8_t *from = bytes_take(in, (size_t)row * 2).data;
        if (!from)
            return;
        for (uint32_t p = 0; p < row; p++) {
            uint16_t value;
            memcpy(&value, from + (size_t)p * 2, 2);
            ret_slots[(size_t)p * replicas + r] = le16toh(value);
        }
        for (uint32_t p = row; p < partitions; p++)
            ret_slots[(size_t)p * replicas + r] = RING_NONE;
    }
}

int wire_open(struct slice file, const char magic[static WIRE_MAGIC_BYTES], uint32_t version_max,
              const char *what, struct bytes_reader *ret_in, struct error *err)
{
    XXH128_canonical_t sum;
    uint64_t           size;
    uint32_t           version;

    if (file.size < WIRE_HEADER_BYTES || memcmp(file.data, magic, WIRE_MAGIC_BYTES) != 0)
        return error_set(err, -E_CORRUPT, "this is not a %s", what);
    memcpy(&size, file.data + SIZE_AT, sizeof(size));
    if (le64toh(size) != file.size)
        return error_set(err, -E_CORRUPT, "the %s has %zu bytes and says it has %llu; restore it from a copy",
                         what, file.size, (unsigned long long)le64toh(size));
    sum = checksum(file.data, file.size);
    if (memcmp(&sum, file.data + SUM_AT, sizeof(sum)) != 0)
        return error_set(err, -E_CORRUPT, "the checksum of the %s does not match; restore it from a copy",
                         what);
    memcpy(&version, file.data + VERSION_AT, sizeof(version));
    version = le32toh(version);
    if (version == 0 || version > version_max)
        return error_set(err, -E_TOO_NEW, "the %s has format %u and this program reads up to %u; upgrade it",
                         what, version, version_max);
    bytes_reader_init(ret_in, slice_from(file, WIRE_HEADER_BYTES));
    return 0;
}

uint32_t wire_version(struct slice file)
{
    return get_u32le(file.data + VERSION_AT);
}
