/* base/base64.h - base64 with padding, and base64url without (RFC 4648). Pure; any thread. */
#ifndef BASE_BASE64_H
#define BASE_BASE64_H

#include "base/error.h"
#include "base/slice.h"

/* The encoders write at most this many bytes, including a NUL, and return the length without it. */
#define BASE64_SIZE(size) (((size) + 2) / 3 * 4 + 1)
size_t base64_encode(char *out, const void *data, size_t size);
size_t base64url_encode(char *out, const void *data, size_t size);

/* Strict, so that a value has one encoding: white space, wrong padding and stray bits are -E_SYNTAX.
 * -E_LIMIT: more than 'capacity' bytes. */
int base64_decode(uint8_t *out, size_t capacity, struct slice text, size_t *ret_size);
int base64url_decode(uint8_t *out, size_t capacity, struct slice text, size_t *ret_size);
/* The same for either alphabet, padded or not. */
int base64_decode_any(uint8_t *out, size_t capacity, struct slice text, size_t *ret_size);

#endif
