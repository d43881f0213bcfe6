/* Connecting to a directory's server has one deadline, and a stop ends it. */
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "identity/directory_private.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

enum { SHORT_MS = 300, LONG_MS = 60000 };

static void dial__a_server_that_never_accepts_is_given_up(void **state)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    atomic_bool stop = false;
    int listener = socket(AF_INET, SOCK_STREAM, 0);

    (void)state;
    assert_int_equal(bind(listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &size), 0);
    assert_int_equal(listen(listener, 0), 0);
    int port = ntohs(address.sin_port);
    /* This connection fills the backlog, so the kernel drops the next ones' handshakes. */
    int first = link_dial("localhost", port, &stop, link_now_ms() + LONG_MS);
    assert_compare(first, >=, 0);

    int64_t began_ms = link_now_ms();
    assert_int_equal(link_dial("localhost", port, &stop, began_ms + SHORT_MS), -1);
    assert_in_range(link_now_ms() - began_ms, SHORT_MS, LONG_MS / 2);
    stop = true;
    assert_int_equal(link_dial("localhost", port, &stop, link_now_ms() + LONG_MS), -1);
    assert_in_range(link_now_ms() - began_ms, SHORT_MS, LONG_MS / 2);
    close(first);
    close(listener);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(dial__a_server_that_never_accepts_is_given_up)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
