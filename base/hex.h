/* base/hex.h - bytes as hexadecimal text. Pure; any thread. */
#ifndef BASE_HEX_H
#define BASE_HEX_H

#include "base/slice.h"

#define HEX_LOWER "0123456789abcdef"
#define HEX_UPPER "0123456789ABCDEF"

/* Writes 2 * size lower-case digits and returns their count. hex_encode() adds a NUL; hex_put() does not. */
size_t hex_encode(char *out, const void *data, size_t size);
size_t hex_put(char *out, const void *data, size_t size);
/* False, with 'out' undefined, unless 'text' is exactly 2 * size digits: of either case, or lower case. */
bool hex_decode(uint8_t *out, size_t size, struct slice text);
bool hex_decode_lower(uint8_t *out, size_t size, struct slice text);

/* The value of a digit of either case, or -1. */
static inline int hex_digit(uint8_t c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

#endif
