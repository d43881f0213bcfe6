/* base/http/websocket.h - a request that becomes a stream of bytes both ways (RFC 6455): consoles in a browser.
 *
 * Messages are only an envelope here: what they hold is one stream. Both ends are said to be alive by pings. */
#ifndef PROXY_HTTP_WEBSOCKET_H
#define PROXY_HTTP_WEBSOCKET_H

#include "base/http/http.h"

enum {
    WEBSOCKET_CONTROL_MAX = 125,       /* Bytes of a ping or close. */
    WEBSOCKET_PIECE_BYTES = 16 * 1024, /* Read and sent at a time. */
    WEBSOCKET_PING_MS = 30000,         /* Without a byte from the client; after another such time it is given up. */
    WEBSOCKET_SEND_MS = 60000
};

/* --- Frames of a client: no I/O. --- */
enum websocket_event { WEBSOCKET_MORE, WEBSOCKET_DATA, WEBSOCKET_PING, WEBSOCKET_PONG, WEBSOCKET_CLOSE };
struct websocket_parser {
    uint8_t  head[14], head_size;
    uint8_t  opcode, mask[4], mask_at;
    bool     in_frame, in_message;     /* In a message: the next data frame must continue it. */
    uint64_t left;                     /* Bytes of the frame's payload that still come. */
    uint8_t  control[WEBSOCKET_CONTROL_MAX], control_size;   /* Payload of the last ping or close. */
};
/* Takes from 'bytes' until something has happened: DATA gives a part of it, unmasked in place. -E_SYNTAX: no frames of a client. */
int websocket_parse(struct websocket_parser *parser, uint8_t *bytes, size_t size, size_t *ret_used, struct slice *ret_data);

/* --- The connection. --- */
bool websocket_asked(const struct http_request *rq);
/* Takes the request's connection over, answers, and passes bytes between it and 'other' until one of them ends; the request is over
 * then. 'other' stays the caller's. -E_SYNTAX: it asks for something else, and was not answered yet. */
WAITS int websocket_relay(struct http_request *rq, struct conn *other);

#endif
