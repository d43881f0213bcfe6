/* base/base64.c - see base64.h. */
#include "base/base64.h"

#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
static const char standard[] = ALPHANUMERIC "+/", url_safe[] = ALPHANUMERIC "-_";

/* For each character: its value in the low six bits, and the alphabets that have it. */
enum { IN_STANDARD = 0x40, IN_URL_SAFE = 0x80 };
static uint8_t digits[256];

__attribute__((constructor)) static void init_digits(void)
{
    for (int i = 0; i < 64; i++) {
        digits[(uint8_t)standard[i]] |= IN_STANDARD | i;
        digits[(uint8_t)url_safe[i]] |= IN_URL_SAFE | i;
    }
}

static size_t encode(char *out, const uint8_t *in, size_t size, const char *alphabet, bool pad)
{
    size_t n = 0;

    for (size_t i = 0; i < size; i += 3) {
        size_t left = size - i;
        uint32_t group = in[i] << 16 | (left > 1 ? in[i + 1] << 8 : 0) | (left > 2 ? in[i + 2] : 0);
        out[n++] = alphabet[group >> 18];
        out[n++] = alphabet[group >> 12 & 63];
        if (left > 1)
            out[n++] = alphabet[group >> 6 & 63];
        if (left > 2)
            out[n++] = alphabet[group & 63];
    }
    while (pad && n % 4)
        out[n++] = '=';
    out[n] = '\0';
    return n;
}

size_t base64_encode(char *out, const void *data, size_t size)
{
    return encode(out, data, size, standard, true);
}

size_t base64url_encode(char *out, const void *data, size_t size)
{
    return encode(out, data, size, url_safe, false);
}

static int decode(uint8_t *out, size_t capacity, struct slice text, int alphabets, size_t padding_max,
                  size_t *ret_size)
{
    uint32_t pending = 0, bits = 0;
    size_t n = 0;

    for (size_t i = 0; i < padding_max && text.size && text.data[text.size - 1] == '='; i++)
        text.size--;
    if (text.size % 4 == 1)
        return -E_SYNTAX;
    if (text.size * 3 / 4 > capacity)
        return -E_LIMIT;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t digit = digits[text.data[i]];
        if (!(digit & alphabets))
            return -E_SYNTAX;
        pending = pending << 6 | (digit & 63);
        bits += 6;
        if (bits >= 8) {
            bits -= 8;
            out[n++] = (uint8_t)(pending >> bits);
        }
    }
    if (pending & ((1U << bits) - 1))
        return -E_SYNTAX;
    *ret_size = n;
    return 0;
}

int base64_decode(uint8_t *out, size_t capacity, struct slice text, size_t *ret_size)
{
    return text.size % 4 ? -E_SYNTAX : decode(out, capacity, text, IN_STANDARD, 2, ret_size);
}

int base64url_decode(uint8_t *out, size_t capacity, struct slice text, size_t *ret_size)
{
    return decode(out, capacity, text, IN_URL_SAFE, 0, ret_size);
}

int base64_decode_any(uint8_t *out, size_t capacity, struct slice text, size_t *ret_size)
{
    return decode(out, capacity, text, IN_STANDARD | IN_URL_SAFE, SIZE_MAX, ret_size);
}
