/* base/http/http.h - the HTTP/1.1 edge: one server, one request pipeline.
 *
 * parse -> request id -> route -> handler (authenticates and authorises through
 * identity/, see the service) -> respond -> access log, counters. A request is
 * one task; its memory is one arena; bodies stream both ways. Keep-alive and
 * pipelining (one request at a time a connection), chunked both ways,
 * Expect: 100-continue (sent when the handler first reads the body), TLS.
 *
 * All sizes from outside have limits here; past them the documented 4xx is
 * answered: 400 malformed, 408 slow, 411, 413 body, 414 line, 431 headers,
 * 501 coding, 503 overload (with Retry-After). Smuggling is refused: both
 * Content-Length and Transfer-Encoding, repeated or odd lengths, bare CR or LF,
 * obsolete folding, control bytes. RFC 9110, RFC 9112. */
#ifndef PROXY_HTTP_HTTP_H
#define PROXY_HTTP_HTTP_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/conn.h"
#include "base/http/turn.h"

enum {
    HTTP_LINE_MAX = 16 * 1024,          /* Request line: a listing marker may be long. */
    HTTP_HEADER_BYTES_MAX = 64 * 1024,  /* All header lines. */
    HTTP_HEADERS_MAX = 256,
    HTTP_CHUNK_LINE_MAX = 256,
    HTTP_HEADER_TIMEOUT_MS = 30000,     /* First byte to end of headers. */
    HTTP_IDLE_TIMEOUT_MS = 75000,       /* Between requests. */
    HTTP_BODY_TIMEOUT_MS = 60000,       /* Without any byte of the body. */
    HTTP_SEND_TIMEOUT_MS = 60000,       /* Without the client taking any byte. */
    HTTP_CONNECTIONS_MAX = 8192,        /* Per server; more are answered 503 and closed. */
    HTTP_REQUESTS_MAX = 2048,           /* Being handled; more are answered 503. */
    HTTP_TURNS = 64,                    /* Of them, worked on at a time, where a service takes turns. */
    HTTP_QUERY_MAX = 256,               /* Parameters. */
    HTTP_TRAILER_BYTES_MAX = 16 * 1024,
    HTTP_DRAIN_BYTES_MAX = 64 * 1024,   /* Unread body that is read away to keep a connection. */
    HTTP_LINGER_MS = 1000,              /* Gap after which a closing connection stops listening. */
    HTTP_REPLY_HEAD_MAX = 64 * 1024,
    HTTP_GATHER_BYTES = 16 * 1024,      /* Small writes of a stream are sent together. */
    HTTP_SEND_PIECE_BYTES = 256 * 1024, /* Sent bytes are counted in steps of at least this. */
    HTTP_RETRY_AFTER_S = 1,             /* Of our own 503. */
    HTTP_TRANS_ID_EXTRA_MAX = 28        /* X-Trans-Id-Extra; as much as fits into TASK_TRACE_MAX. */
};

struct http_server;
struct http_request;

struct http_header {
    struct slice name, value;   /* name as sent; compare with http_header(). */
};

struct http_query {
    struct slice name, value;   /* Percent-decoded, '+' is a blank. */
};

struct http_request {
    struct env        *env;
    struct arena       arena;
    struct conn       *conn;
    struct slice       method;         /* "GET"; upper case as sent. */
    struct slice       target;         /* As sent, for signatures and logs; raw bytes over 0x7f are let through. */
    struct slice       raw_path;       /* Before '?', as sent. */
    struct slice       path;           /* Percent-decoded; may contain any byte but NUL ("/v1/a/c/o"). */
    struct slice       raw_query;      /* After '?', as sent; empty if none. */
    struct http_query *query;
    uint32_t           query_count;
    struct http_header *headers;
    uint32_t           header_count;
    struct slice       host;
    uint64_t           content_length; /* Valid if has_length. */
    bool               has_length, chunked, expect_continue;
    bool               mounted;        /* Under another site's path: 'host' is that site's, and names no bucket. */
    bool               head;           /* HEAD: reply bodies are counted, not sent. */
    char               trace[TASK_TRACE_MAX];   /* "tx" + 21 hex + "-" + 10 hex, as Swift's. */
    int64_t            started;        /* env_now() when the headers were complete. */
    struct http_server *server;
    void              *state;          /* http.c's. */
    /* For the access log and counters; set by handlers. */
    const char        *service;        /* "swift", "keystone". */
    const char        *action;         /* "object.put". */
    struct slice       user, project;  /* Ids; never secrets. */
    const char        *reply_lines;    /* Whole headers ("Name: value\r\n") of every answer, in place of a handler's of that name; NULL: none. */
    /* Runs before http_reply_body() or http_reply_empty() reports a success; may be NULL. */
    WAITS void       (*before_success)(void *gate_ctx, struct http_request *rq);
};

/* --- Reading. --- */
/* First header of that name (case-insensitive); data NULL when there is none. */
struct slice http_header(const struct http_request *rq, const char *name);
/* Next header whose name starts with 'prefix' (case-insensitive) at or after *at; false at the end. */
bool http_header_prefix(const struct http_request *rq, const char *prefix, uint32_t *at, struct http_header *ret);
/* data NULL when absent; "" (data not NULL) when present without a value. */
struct slice http_query(const struct http_request *rq, const char *name);
/* Bytes of the body that were not read yet; UINT64_MAX when chunked and not at its end. */
uint64_t http_body_left(const struct http_request *rq);
/* Next bytes of the body into 'data'; *ret_size 0: the end. Sends "100 Continue" before the first read when
 * asked for. -E_SYNTAX (bad chunk), -ETIMEDOUT, -E_CLOSED (client gone: fewer bytes than announced). */
WAITS int http_body_read(struct http_request *rq, void *data, size_t capacity, size_t *ret_size);
/* The whole body, up to 'limit' bytes, in the arena. -E_LIMIT. */
WAITS int http_body_all(struct http_request *rq, size_t limit, struct slice *ret_body);

/* --- Taking turns (turn.h). A handler calls this once it knows whose request it is, before any work: 'tenant' is the project's id. -E_OVERLOAD: answer
 * 503 with Retry-After. Handlers that never call it are not held up, and hold up nobody. --- */
WAITS int http_admit(struct http_request *rq, struct slice tenant);

/* --- Replying. A handler calls http_reply_begin() once, adds headers, then either sends one
 * body, or streams. Names that are no tokens and values with control bytes are refused (-E_SYNTAX), so are
 * the headers that the server makes itself (-EINVAL): Content-Length, Transfer-Encoding, Connection, Date, and the
 * request ids. A handler that returns without a reply has replied 500. --- */
void http_reply_begin(struct http_request *rq, int status);
int  http_reply_header(struct http_request *rq, const char *name, struct slice value);
void http_reply_number(struct http_request *rq, const char *name, uint64_t n);
/* No other request is taken from this connection: client and server may disagree about where the body ended. */
void http_reply_last(struct http_request *rq);
int  http_reply_headerf(struct http_request *rq, const char *name, const char *format, ...) PRINTF_LIKE(3, 4);
/* Sends status, headers and this body with Content-Length; ends the reply. */
WAITS int http_reply_body(struct http_request *rq, const char *content_type, struct slice body);
WAITS int http_reply_empty(struct http_request *rq);   /* Content-Length: 0, or none for 204 and 304. */
/* Streams: 'size' known in advance (UINT64_MAX: chunked, or close for HTTP/1.0). */
WAITS int http_reply_stream(struct http_request *rq, uint64_t size);
WAITS int http_reply_write(struct http_request *rq, struct slice bytes);          /* Gathers small writes. */
enum { HTTP_REPLY_PARTS_MAX = 16 };
/* As http_reply_write() for each part. */
WAITS int http_reply_write_parts(struct http_request *rq, const struct slice *parts, uint32_t count);
WAITS int http_reply_flush(struct http_request *rq);   /* Sends what was gathered so far. */
WAITS int http_reply_end(struct http_request *rq);
/* After a failure in mid-stream: the connection is closed so that the client sees a short body. */
void http_reply_abort(struct http_request *rq);
/* HEAD and tests: announces a length without sending bytes. */
WAITS int http_reply_length_only(struct http_request *rq, uint64_t size);
bool http_reply_begun(const struct http_request *rq);
int  http_reply_status(const struct http_request *rq);

/* What became of a request, for logs that a service keeps itself. */
struct http_outcome {
    const char *version;       /* "HTTP/1.1" */
    uint64_t    sent;          /* Bytes of the reply's body that were written, without the frames of chunks. */
    int64_t     total_ns;      /* From the end of the request's head to now. */
    int64_t     turn_ns;       /* From the end of its body to the first byte of the reply; -1: there was no such time. */
};
struct http_outcome http_outcome(const struct http_request *rq);

/* --- Server. --- */
typedef WAITS void (*http_handler)(void *ctx, struct http_request *rq);
/* Runs before the handler. False: it has answered instead. */
typedef WAITS bool (*http_gate)(void *ctx, struct http_request *rq);

/* Zero means the constant above; tests shorten them. */
struct http_limits {
    uint32_t header_timeout_ms, idle_timeout_ms, body_timeout_ms, send_timeout_ms, linger_ms;
    uint32_t connections_max, requests_max, turns;
};

struct http_server_options {
    const char *name;                  /* "object", "identity": for logs and metrics. */
    struct tls *tls;                   /* NULL: plain. */
    bool        swift_trans_id;        /* X-Trans-Id beside X-Openstack-Request-Id on every answer. */
    bool        access_log;
    const struct http_proxies *proxies;   /* Whose X-Forwarded- headers count (forwarded.h); NULL: nobody's. Borrowed, */
    const char *public_url;            /* like this: the origin of links; NULL: the request's. */
    http_gate   gate;                  /* May be NULL. */
    void       *gate_ctx;
    struct http_limits limits;
    struct turn_rate (*rate)(void *ctx /* the handler's */, struct slice tenant);   /* Of those who are admitted; NULL: no limits. */
};
/* Handlers run for every request of a listener; routing by table is http_route() below. */
struct http_server *http_server_new(struct env *env, const struct http_server_options *options,
                                    http_handler handler, void *ctx);
int  http_server_listen(struct http_server *server, const char *address, struct error *err);   /* Spawns the accept task. */
/* The same on a socket that listens already; owns 'fd', also on failure. */
int  http_server_adopt(struct http_server *server, int fd, struct error *err);
/* Also listens on an address that the machine need not have yet, in place of the last such one. NULL: on none. */
WAITS int http_server_listen_floating(struct http_server *server, const char *address, struct error *err);
/* Spreads the connections that 'server' accepts over loops (base/loops.h): adds a front, made with the same options for
 * another loop. Before it listens. It then serves none itself. Its limits, draining and stopping
 * cover its fronts, which are freed after it was stopped. */
void http_server_add_front(struct http_server *server, struct http_server *front);
/* Runs a handler that needs the control loop there, with the request and its connection. */
WAITS void http_serve_on_control(struct http_request *rq, http_handler handler, void *ctx);
uint16_t http_server_port(const struct http_server *server);
/* Lets the handler of 'server' answer a request that came to another server of this process, which is stopped before it. */
WAITS void http_server_serve(struct http_server *server, struct http_request *rq);
/* As http_server_serve(), and the request also takes its turn at 'server', and counts in that server's rate limits,
 * metrics and access log. 'server' belongs to the request's present loop, and is stopped after the request's own. */
WAITS void http_server_pass(struct http_server *server, struct http_request *rq);
/* No new connections, and clients are told to close theirs. Whatever comes on one of them within 'quiet_ms' of its last answer is
 * answered still: its client could not know. Waits for no client; http_server_stop() does. */
WAITS void http_server_drain(struct http_server *server, uint32_t quiet_ms);
WAITS void http_server_stop(struct http_server *server, int64_t deadline);   /* Drains, and waits for requests in flight. */
struct http_server *http_server_free(struct http_server *server);   /* After http_server_stop(); accepts NULL. */
uint32_t http_server_connections(const struct http_server *server);
uint32_t http_server_requests(const struct http_server *server);   /* Being handled now. */

/* --- Routing for REST services: a table is the API as data. --- */
enum { HTTP_PARAMS_MAX = 8 };
struct http_params {
    uint32_t     count;
    struct slice value[HTTP_PARAMS_MAX];   /* In order of the pattern's {...}; percent-decoded. */
};
enum { HTTP_SEGMENTS_MAX = 32 };
struct http_path {
    uint32_t     count;
    struct slice value[HTTP_SEGMENTS_MAX];   /* Percent-decoded. */
};
int  http_path_split(struct http_request *rq, struct http_path *ret);   /* -E_LIMIT, -E_SYNTAX, -ENOMEM. */
bool http_path_match(const char *pattern, const struct http_path *path, struct http_params *ret);

typedef WAITS void (*http_route_fn)(void *ctx, struct http_request *rq, const struct http_params *params);
struct http_route {
    const char   *method;    /* "GET"; HEAD falls back to GET. */
    const char   *pattern;   /* "/v3/users/{user_id}"; a segment is literal or {name}. */
    http_route_fn handler;
    const char   *action;    /* Policy action and metric: "identity:get_user". */
};
/* Runs the matching route; otherwise answers 404, or 405 with Allow, through 'fail'. */
WAITS void http_route(const struct http_route *routes, size_t count, void *ctx, struct http_request *rq,
                      void (*fail)(void *ctx, struct http_request *rq, int status, const char *why));

/* --- Helpers shared by dialects. --- */
struct slice http_trim(struct slice text);                              /* Without blanks and tabs around. */
void         http_date(int64_t unix_s, char out[32]);                   /* IMF-fixdate. */
bool         http_date_parse(struct slice text, int64_t *ret_unix_s);   /* The three forms of RFC 9110. */
/* "bytes=..." against a size. 0 and *ret_count 0: no or ignorable range; -ERANGE: none satisfiable (416). */
struct http_range {
    uint64_t first, size;   /* Bytes. */
};
enum { HTTP_RANGES_MAX = 50 };
int http_ranges(struct slice header, uint64_t size, struct http_range ranges[HTTP_RANGES_MAX], uint32_t *ret_count);
/* Percent-encodes all but unreserved bytes and those in 'keep'. */
struct slice http_quote(struct arena *arena, struct slice text, const char *keep);
int          http_unquote(struct arena *arena, struct slice text, bool plus_is_blank, struct slice *ret_text);   /* -E_SYNTAX */
/* "name=value&..." (application/x-www-form-urlencoded) in the arena, at most 'max' fields. -E_LIMIT, -E_SYNTAX, -ENOMEM. */
int          http_form_parse(struct arena *arena, struct slice text, uint32_t max, struct http_query **ret_fields,
                             uint32_t *ret_count);
/* What logs may have of a request's target: signatures and tokens of presigned URLs are "XXXX", as whoever reads the log could
 * repeat such a request until it expires. data NULL: no memory. */
struct slice http_target_for_logs(struct arena *arena, struct slice target);
const char  *http_status_text(int status);
bool         http_valid_utf8(struct slice text);
bool http_host_valid(struct slice host);
bool http_is_token(struct slice text);
bool http_is_value(struct slice text);   /* No control bytes but tabs. */

/* A request that turns out to be large, such as a download or a server-side copy.
 * Before the first of 'bytes' is read. A large read may queue for minutes, and must not keep the seat of a small
 * request meanwhile (turn.h). */
WAITS void http_begin_transfer(struct http_request *rq, uint64_t bytes);

#endif
