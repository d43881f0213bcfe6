/* A client of VICI, the control protocol of strongSwan's daemon. Messages are JSON objects whose members are
 * strings, arrays of strings and objects. Every value travels with its length, so no text becomes syntax.
 *
 * For workers: the calls block, each for at most VICI_WAIT_S at a time. */
#ifndef COMPUTE_NETWORK_AGENT_VICI_H
#define COMPUTE_NETWORK_AGENT_VICI_H

#include <jansson.h>

#include "base/error.h"
#include "base/text.h"

#define VICI_SOCKET "vici"

enum { VICI_WAIT_S = 5, VICI_PACKET_MAX = 512 * 1024, VICI_DEPTH_MAX = 8, VICI_EVENTS_MAX = 16384 };

int vici_connect(const char *directory, int *ret_fd);
/* Takes the reference to 'request'. 'ret_reply' may be NULL. -EINVAL: the daemon refused the command, and 'err'
 * says why. After any other error the connection is useless. */
int vici_call(int fd, const char *command, json_t *request, json_t **ret_reply, struct error *err);
/* For a command that answers with a stream of events: an array of those. Once per connection. */
int vici_list(int fd, const char *command, const char *event, json_t **ret_events, struct error *err);

/* The codec. Strings need not be UTF-8. */
void vici_encode(const json_t *message, struct text *out); /* Sets out->failed for what does not fit. */
json_t *vici_decode(struct slice bytes);                   /* NULL: malformed, or no memory. */

#endif
