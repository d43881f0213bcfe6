/* base/http/text.c - small things that every dialect needs: percent-encoding,
 * UTF-8, the names of statuses. Pure. */
#include <string.h>
#include <strings.h>
#include <unicode/ustring.h>

#include "base/hex.h"
#include "base/http/private.h"

static bool unreserved(uint8_t c)
{
    static const bool table[256] = {
        ['0' ... '9'] = true, ['A' ... 'Z'] = true, ['a' ... 'z'] = true, ['-'] = true, ['.'] = true, ['_'] = true, ['~'] = true,
    };

    return table[c];
}

struct slice http_quote(struct arena *arena, struct slice text, const char *keep)
{
    size_t size = 0, n = 0;

    for (size_t i = 0; i < text.size; i++)
        size += unreserved(text.data[i]) ? 1 : 3;
    uint8_t *out = arena_alloc(arena, size + 1);
    if (!out)
        return SLICE_NONE;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (unreserved(c) || (keep && c && strchr(keep, c))) {
            out[n++] = c;
        } else {
            out[n++] = '%';
            out[n++] = (uint8_t)HEX_UPPER[c >> 4];
            out[n++] = (uint8_t)HEX_UPPER[c & 15];
        }
    }
    return slice_of(out, n);
}

int http_unquote_as(struct arena *arena, struct slice text, bool plus_is_blank, enum http_stray stray, struct slice *ret_text)
{
    if (text.size == 0) {
        *ret_text = slice_of("", 0);
        return 0;
    }
    /* Most texts need no change, and are not copied. */
    if (!memchr(text.data, '%', text.size) && !(plus_is_blank && memchr(text.data, '+', text.size))) {
        *ret_text = text;
        return 0;
    }
    uint8_t *out = arena_alloc(arena, text.size + 1);
    size_t   n = 0;

    if (!out)
        return -ENOMEM;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c == '+' && plus_is_blank) {
            out[n++] = ' ';
        } else if (c != '%') {
            out[n++] = c;
        } else {
            int high = i + 2 < text.size ? hex_digit(text.data[i + 1]) : -1;
            int low = i + 2 < text.size ? hex_digit(text.data[i + 2]) : -1;
            if (high >= 0 && low >= 0) {
                c = (uint8_t)(high * 16 + low);
                i += 2;
            } else if (stray == HTTP_STRAY_REFUSED) {
                return -E_SYNTAX;
            }
            out[n++] = c;
        }
    }
    *ret_text = slice_of(out, n);
    return 0;
}

int http_unquote(struct arena *arena, struct slice text, bool plus_is_blank, struct slice *ret_text)
{
    return http_unquote_as(arena, text, plus_is_blank, HTTP_STRAY_REFUSED, ret_text);
}

/* RFC 3629: no overlong forms, no surrogates, nothing past U+10FFFF. */
bool http_valid_utf8(struct slice text)
{
    UErrorCode status = U_ZERO_ERROR;

    if (text.size > INT32_MAX)
        return false;
    u_strFromUTF8(NULL, 0, NULL, (const char *)text.data, (int32_t)text.size, &status);   /* Without room, it only reads. */
    return U_SUCCESS(status) || status == U_BUFFER_OVERFLOW_ERROR;
}

/* --- Logs. --- */

static bool is_secret(struct arena *arena, struct slice name)
{
    static const char *const names[] = { "X-Amz-Signature", "X-Amz-Security-Token", "Signature", "token", "temp_url_sig", "oauth_signature",
                                         "x-amz-server-side-encryption-customer-key", "x-amz-copy-source-server-side-encryption-customer-key",
                                         "LDAPPassword", "WebIdentityToken", "WebIdentityAccessToken" };

    if (http_unquote(arena, name, true, &name))
        return true;   /* Nobody knows what that is. */
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (name.size == strlen(names[i]) && strncasecmp((const char *)name.data, names[i], name.size) == 0)
            return true;
    return false;
}

struct slice http_target_for_logs(struct arena *arena, struct slice target)
{
    const uint8_t *mark = target.size ? memchr(target.data, '?', target.size) : NULL;
    size_t         at = mark ? (size_t)(mark - target.data) + 1 : 0, n = at;
    uint8_t       *out = mark ? arena_alloc(arena, 2 * target.size) : NULL;   /* "XXXX" at most doubles a field, which has a name and a value. */

    if (!mark || !out)
        return mark ? SLICE_NONE : target;
    memcpy(out, target.data, at);
    while (at < target.size) {
        const uint8_t *start = target.data + at, *end = memchr(start, '&', target.size - at), *equals;
        size_t         size = end ? (size_t)(end - start) : target.size - at, kept = size;

        equals = memchr(start, '=', size);
        /* A console's token is inside a path (compute/server/console). */
        if (equals && (is_secret(arena, slice_of(start, (size_t)(equals - start))) || memmem(equals, size - (size_t)(equals - start), "token%3D", 8)))
            kept = (size_t)(equals - start) + 1;
        memcpy(out + n, start, kept);
        n += kept;
        if (kept < size) {
            memcpy(out + n, "XXXX", 4);
            n += 4;
        }
        if (end)
            out[n++] = '&';
        at += size + (end != NULL);
    }
    return slice_of(out, n);
}

const char *http_status_text(int status)
{
    static const struct { int status; const char *text; } table[] = {
        { 100, "Continue" }, { 200, "OK" }, { 201, "Created" }, { 202, "Accepted" },
        { 203, "Non-Authoritative Information" }, { 204, "No Content" }, { 206, "Partial Content" },
        { 300, "Multiple Choices" }, { 301, "Moved Permanently" }, { 302, "Found" }, { 303, "See Other" },
        { 304, "Not Modified" }, { 307, "Temporary Redirect" }, { 308, "Permanent Redirect" },
        { 400, "Bad Request" }, { 401, "Unauthorized" }, { 402, "Payment Required" }, { 403, "Forbidden" },
        { 404, "Not Found" }, { 405, "Method Not Allowed" }, { 406, "Not Acceptable" }, { 408, "Request Timeout" },
        { 409, "Conflict" }, { 410, "Gone" }, { 411, "Length Required" }, { 412, "Precondition Failed" },
        { 413, "Request Entity Too Large" }, { 414, "Request-URI Too Long" }, { 415, "Unsupported Media Type" },
        { 416, "Requested Range Not Satisfiable" }, { 417, "Expectation Failed" }, { 422, "Unprocessable Entity" },
        { 423, "Locked" }, { 424, "Failed Dependency" }, { 429, "Too Many Requests" },
        { 431, "Request Header Fields Too Large" }, { 498, "Rate Limited" }, { 499, "Client Disconnect" },
        { 500, "Internal Server Error" }, { 501, "Not Implemented" }, { 502, "Bad Gateway" },
        { 503, "Service Unavailable" }, { 504, "Gateway Timeout" }, { 505, "HTTP Version Not Supported" },
        { 507, "Insufficient Storage" },
    };

    for (size_t i = 0; i < sizeof table / sizeof *table; i++)
        if (table[i].status == status)
            return table[i].text;
    return "Unknown";
}
