/* The answer to a request that does many things: counts, a status and a list of errors, as text, JSON or XML.
 *
 * While the work takes long, the head of the reply and then blanks are sent, so that the connection stays alive. The
 * outcome is therefore in the body, and the HTTP status is the same whatever happens. */
#ifndef PROXY_SWIFT_SUMMARY_H
#define PROXY_SWIFT_SUMMARY_H

#include "proxy/swift/listing.h"

enum { HEARTBEAT_INTERVAL_S = 10 };

struct summary {
    struct call *c;
    const char *root; /* The XML element. */
    int http_status;
    enum list_format format;
    struct text errors;
    uint64_t error_count;
    int64_t beat_due;
    bool started; /* The head of the reply was sent. */
};

struct summary_field {
    const char *name;
    const char *text; /* NULL: `number`. */
    uint64_t number;
};

/* Takes the format from the request. After a failure (400, 406) the summary is usable, as plain text. */
int summary_open(struct summary *summary, struct call *c, const char *root, int http_status);
void summary_done(struct summary *summary);
/* `path` is not percent-encoded. `why` NULL: the status and its reason phrase. */
void summary_error(struct summary *summary, struct slice path, int status, const char *why);
/* Sends a heartbeat if one is due, or `now`. */
WAITS int summary_beat(struct summary *summary, bool now);
/* Ends the reply: the fields, then "Response Body" and "Response Status" unless `status` is 0, then the errors. */
WAITS int summary_reply(struct summary *summary, const struct summary_field *fields, size_t count, int status,
                        const char *body);

#endif
