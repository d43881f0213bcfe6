/* proxy/swift/tempurl.h - temporary URLs: a signature in the query stands in for a token, for one method and object and until a time. */
#ifndef PROXY_SWIFT_TEMPURL_H
#define PROXY_SWIFT_TEMPURL_H

#include "proxy/swift/call.h"

struct tempurl {
    bool         read, write;      /* What its method needs. */
    bool         form;
    bool         by_account;       /* Signed by a key of the account: parts of a large object may be in other containers. */
    struct slice filename;         /* Of the download; empty: the object's name. */
    bool         inlined;          /* To be shown, not saved. */
    int64_t      expires_s;
};

/* Does the request say that it is one? */
bool tempurl_asked(const struct http_request *rq);
/* 0 and c->temp; 401: expired, or not signed by a key of the account or container. */
WAITS int tempurl_check(struct call *c);
/* The same for a form, whose signed text is given: c->temp then allows uploads to the container. */
WAITS int tempurl_check_form(struct call *c, const char *text, struct slice signature);
/* May it read or write this? */
bool tempurl_allows(const struct call *c, const struct container *container, struct slice account, enum access_kind kind);
/* The headers that say how a browser takes the object. 'stored': its own Content-Disposition. */
void tempurl_headers(struct call *c, struct slice object, struct slice stored);
/* Is this metadata of an account or container shown? Keys are for owners only, and their makers for nobody. */
bool tempurl_shows(const struct call *c, const Rs__MetaItem *item);

#endif
