/* A command's session: a body of unknown size, and the environment's proxy, which a guarded session ignores. */
#include "base/http/exchange.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/env_kernel.h"
#include "tests/lib/test.h"

enum { WAIT_S = 60 };

/* One request to a server on the loopback, which records it. */
struct trial {
    struct http_session_options options;
    int listener, rc;
    char url[64], received[1024], token[16];
};

static void *serve(void *arg)
{
    static const char answer[] = "HTTP/1.1 204 No Content\r\nx-token:  abc \r\n\r\n";
    struct trial *t = arg;
    int fd = accept(t->listener, NULL, NULL);

    for (size_t size = 0; fd >= 0 && !strstr(t->received, "\r\n0\r\n\r\n");) {
        ssize_t count = read(fd, t->received + size, sizeof t->received - 1 - size);

        if (count <= 0)
            break;
        size += (size_t)count;
    }
    if (fd >= 0) {
        send(fd, answer, sizeof answer - 1, MSG_NOSIGNAL);
        close(fd);
    }
    return NULL;
}

static int lend_body(void *ctx, uint64_t offset, struct slice *ret_bytes, struct error *err)
{
    (void)ctx, (void)err;
    *ret_bytes = slice_of(&"abcdef"[offset], offset < 6 ? 3 : 0);
    return 0;
}

WAITS static void put_body(struct env *env, void *arg)
{
    struct trial *t = arg;
    struct http_session *session = http_session_new(env, &t->options);
    struct http_exchange x = {.method = "PUT",
                              .url = t->url,
                              .size = HTTP_SIZE_UNKNOWN,
                              .source = lend_body,
                              .sends_at_once = true,
                              .stall = WAIT_S * NS_PER_S,
                              .deadline = INT64_MAX};

    t->rc = session ? http_exchange(session, &x, NULL) : -ENOMEM;
    struct slice token = http_exchange_header(&x, "X-Token");
    if (token.data)
        snprintf(t->token, sizeof t->token, "%.*s", SLICE_ARG(token));
    http_session_free(session);
}

/* The server is also the environment's proxy. A request to a proxy has the whole URL as its target. */
static void run_trial(struct trial *t)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    pthread_t server;

    t->listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(t->listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(t->listener, 1), 0);
    assert_int_equal(getsockname(t->listener, (struct sockaddr *)&address, &size), 0);
    snprintf(t->url, sizeof t->url, "http://127.0.0.1:%u/", ntohs(address.sin_port));
    setenv("http_proxy", t->url, true);
    unsetenv("no_proxy");
    unsetenv("NO_PROXY");
    assert_int_equal(pthread_create(&server, NULL, serve, t), 0);
    assert_int_equal(kernel_main(NULL, put_body, t), 0);
    shutdown(t->listener, SHUT_RDWR);
    pthread_join(server, NULL);
    close(t->listener);
    assert_int_equal(t->rc, 0);
}

static void a_body_of_unknown_size__is_sent_in_chunks_past_the_proxy(void **state)
{
    struct trial t = {.options.allowed = http_operator_guard};

    (void)state;
    run_trial(&t);
    assert_true(slice_starts(slice_str(t.received), SLICE("PUT / HTTP/1.1\r\n")));
    assert_non_null(strstr(t.received, "\r\n\r\n3\r\nabc\r\n3\r\ndef\r\n0\r\n\r\n"));
    assert_string_equal(t.token, "abc");
}

static void a_command__uses_the_proxy(void **state)
{
    struct trial t = {.options.of_command = true};

    (void)state;
    run_trial(&t);
    assert_true(slice_starts(slice_str(t.received), SLICE("PUT http://127.0.0.1:")));
}

/* The name has a label of 64 bytes, so its look-up fails without a query. */
WAITS static void ask_unknown_name_twice(struct env *env, void *arg)
{
    const struct http_session_options options = {.allowed = http_operator_guard};
    struct http_session *session = http_session_new(env, &options);
    int *codes = arg;

    for (int i = 0; session && i < 2; i++) {
        struct http_exchange x = {
            .method = "GET",
            .url = "http://0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef.invalid/",
            .stall = WAIT_S * NS_PER_S,
            .deadline = INT64_MAX};

        codes[i] = http_exchange(session, &x, NULL);
    }
    http_session_free(session);
}

static void an_unknown_name__is_unavailable_each_time(void **state)
{
    int codes[2] = {0};

    (void)state;
    assert_int_equal(kernel_main(NULL, ask_unknown_name_twice, codes), 0);
    assert_int_equal(codes[0], -E_UNAVAILABLE);
    assert_int_equal(codes[1], -E_UNAVAILABLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_body_of_unknown_size__is_sent_in_chunks_past_the_proxy),
        cmocka_unit_test(a_command__uses_the_proxy),
        cmocka_unit_test(an_unknown_name__is_unavailable_each_time),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
