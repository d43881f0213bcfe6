/* Requests and checks that the tests of dead and of drained hosts share, over fake_cluster.h. */
#ifndef TESTS_LIB_FAKE_SERVERS_H
#define TESTS_LIB_FAKE_SERVERS_H

#include "tests/lib/fake_cluster.h"

void add_server(const char *id, void (*edit)(Rs__NovaServer *s));
uint32_t node_of(const char *id);       /* That has the server. */
void assert_reported(const char *part); /* In the report of the hosts, as JSON. */

/* For request(). */
void turn_on(void *arg);    /* Automatic restart. */
void make_group(void *arg); /* Its ID is its policy. */

/* For add_server() and edit_host(). */
void on_host1(Rs__NovaServer *s);
void together(Rs__NovaServer *s);
void toggle_disabled(Rs__NovaHost *host);

#endif
