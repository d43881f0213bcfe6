/* tests/base/http/client_test.c - URLs and answers of the client, without a network; tests/api/identity/sts_test.py uses it on one. */
#include "base/http/client.h"

#include <stdlib.h>

#include "tests/lib/test.h"

static void url__is_host_port_and_target(void **state)
{
    static const struct { const char *url, *host, *address, *authority, *target; } good[] = {
        { "http://a.b", "a.b", "a.b:80", "a.b", "/" },
        { "HTTPS://a/x?y=/:", "a", "a:443", "a", "/x?y=/:" },
        { "http://localhost:81/x", "localhost", "localhost:81", "localhost:81", "/x" },
        { "http://[::1]/", "::1", "[::1]:80", "[::1]", "/" },
        { "https://[::1]:5/", "::1", "[::1]:5", "[::1]:5", "/" },
        { "http://A_b.c.:80/x/../%2e//y?z=%41", "A_b.c.", "A_b.c.:80", "A_b.c.:80", "/x/../%2e//y?z=%41" },
        /* The host is the one that libcurl connects to, however it is spelled. */
        { "http://0x7f.1/", "127.0.0.1", "127.0.0.1:80", "0x7f.1", "/" },
        { "http://%6cocalhost/", "localhost", "localhost:80", "%6cocalhost", "/" },
    };
    static const char *const bad[] = { "", "ftp://a/", "http://", "http:///x", "http://:80/", "http://a?x", "http://a#x", "http://a/#x",
                                       "http://u@a/", "http://a/ b", "http://a/\r\nX: y", "http://[::1", "http://[]/", "http://a\\b/", "http://\xc3\xa4/",
                                       "http://a:65536/", "http://a:8o/", "http://a:1:2/", "http://[::1]x/", "http://[a.b]/", "http:/a/",
                                       "http://localhost:80@a/", "http://a%2fb/", "http://a%00b/" };
    struct http_url u;
    char            long_one[HTTP_URL_MAX + 2] = "http://";

    (void)state;
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        assert_int_equal(http_url_parse(good[i].url, &u), 0);
        assert_string_equal(u.host, good[i].host);
        assert_string_equal(u.address, good[i].address);
        assert_string_equal(u.authority, good[i].authority);
        assert_string_equal(u.target, good[i].target);
        assert_int_equal(u.tls, (good[i].url[4] | 32) == 's');
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        if (http_url_parse(bad[i], &u) != -EINVAL)
            fail_msg("taken: %s", bad[i]);
    memset(long_one + 7, 'a', 255);
    assert_int_equal(http_url_parse(long_one, &u), 0);
    long_one[7 + 255] = 'a';
    assert_int_equal(http_url_parse(long_one, &u), -EINVAL);
    long_one[8] = '/';
    memset(long_one + 9, 'a', HTTP_URL_MAX - 9);
    assert_int_equal(http_url_parse(long_one, &u), 0);
    long_one[HTTP_URL_MAX] = 'a';
    assert_int_equal(http_url_parse(long_one, &u), -EINVAL);
}

/* All of 'text' in pieces of 'step' bytes, then the end. The body, or the failure. */
static int answer(const char *text, size_t step, size_t limit, int *ret_status, char body[64])
{
    struct http_answer a;
    struct arena       arena;
    size_t             size = strlen(text);
    int                rc = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    http_answer_begin(&a, &arena, limit);
    for (size_t at = 0; rc == 0 && !a.done && at <= size; at += step)
        rc = http_answer_add(&a, slice_of(text + at, size - at < step ? size - at : step));
    if (rc == 0 && !a.done)
        rc = http_answer_add(&a, SLICE_NONE);
    *ret_status = a.status;
    if (rc == 0) {
        assert_true(a.done && a.size < 64);
        memcpy(body, a.size ? a.body : (const uint8_t *)"", a.size);
        body[a.size] = '\0';
    }
    arena_done(&arena);
    return rc;
}

static void answer__in_each_framing(void **state)
{
    static const char *const texts[] = {
        "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhe\r\n3\r\nllo\r\n0\r\n\r\n",
        "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello",
        "HTTP/1.0 200 OK\r\n\r\nhello",
    };
    char body[64];
    int  status;

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        for (size_t step = 1; step < 100; step += 9) {
            assert_int_equal(answer(texts[i], step, 5, &status, body), 0);
            assert_string_equal(body, "hello");
            assert_int_equal(status, 200);
            assert_int_equal(answer(texts[i], step, 4, &status, body), -E_LIMIT);
        }
    assert_int_equal(answer("HTTP/1.1 404 No\r\nContent-Length: 0\r\n\r\n", 99, 4, &status, body), 0);
    assert_int_equal(status, 404);
    assert_int_equal(answer("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhello", 99, 99, &status, body), -E_SYNTAX);   /* Cut. */
    assert_int_equal(answer("220 smtp ready\r\n", 99, 99, &status, body), -E_SYNTAX);
    assert_int_equal(answer("", 99, 99, &status, body), -E_SYNTAX);
}

static void answer__to_head_with_captured_headers(void **state)
{
    struct slice text = SLICE("HTTP/1.1 200 OK\r\nEmpty:\r\netag: abc\r\nETags: no\r\nLong: 1234\r\nContent-Length: 5\r\n\r\n");

    (void)state;
    for (size_t cut = 1; cut < text.size; cut++) {
        char                etag[4] = "", too_long[4] = "";
        struct http_capture capture[] = { { "ETag", etag, sizeof etag }, { "Long", too_long, sizeof too_long }, { 0 } };
        struct http_answer  a;

        http_answer_begin(&a, NULL, 0);
        a.head = true;
        a.capture = capture;
        assert_int_equal(http_answer_add(&a, slice_of(text.data, cut)), 0);
        assert_int_equal(http_answer_add(&a, slice_from(text, cut)), 0);
        assert_true(a.done && a.keep);
        assert_string_equal(etag, "abc");
        assert_string_equal(too_long, "");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(url__is_host_port_and_target), cmocka_unit_test(answer__in_each_framing),
                                        cmocka_unit_test(answer__to_head_with_captured_headers) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
