/* base/hex.c - see hex.h. */
#include "base/hex.h"

size_t hex_put(char *out, const void *data, size_t size)
{
    const uint8_t *bytes = data;

    for (size_t i = 0; i < size; i++) {
        out[2 * i] = HEX_LOWER[bytes[i] >> 4];
        out[2 * i + 1] = HEX_LOWER[bytes[i] & 15];
    }
    return 2 * size;
}

size_t hex_encode(char *out, const void *data, size_t size)
{
    out[2 * size] = '\0';
    return hex_put(out, data, size);
}

bool hex_decode(uint8_t *out, size_t size, struct slice text)
{
    if (text.size != 2 * size)
        return false;
    for (size_t i = 0; i < size; i++) {
        int high = hex_digit(text.data[2 * i]), low = hex_digit(text.data[2 * i + 1]);
        if (high < 0 || low < 0)
            return false;
        out[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

bool hex_decode_lower(uint8_t *out, size_t size, struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] >= 'A' && text.data[i] <= 'F')
            return false;
    return hex_decode(out, size, text);
}
