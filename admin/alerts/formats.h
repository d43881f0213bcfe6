/* admin/alerts/formats.h - the requests that chat and paging services take. Pure. docs/operations/alerts.md
 *
 * A stored webhook that has neither a chosen nor a recognized format is from release 0.4, and keeps getting that release's JSON. */
#ifndef ADMIN_ALERTS_FORMATS_H
#define ADMIN_ALERTS_FORMATS_H

#include "admin/alerts/destinations.h"
#include "admin/alerts/message.h"

enum { FORMAT_HEADERS_MAX = 3, FORMAT_REQUESTS_MAX = 512 /* A pager gets up to two for each check. */ };

struct format_request {
    const char *method, *url, *body;
    const char *headers[FORMAT_HEADERS_MAX];
    uint32_t header_count;
    struct format_request *next;
};

/* Stores in the webhook which format the shape of its URL gives. For a URL that is being set. */
void format_recognize(struct alert_webhook *webhook);
const char *format_name(const struct alert_webhook *webhook); /* "json" for a plain webhook. */
/* Is the URL from release 0.4? Its shape then only suggests a service, and a script may be behind it. */
bool format_is_guessed(const struct alert_webhook *webhook);
bool format_has_incidents(const struct alert_webhook *webhook);
/* -EINVAL: the format is unknown, or the URL lacks a parameter that the format needs. */
int format_check(const struct alert_webhook *webhook, struct error *err);
/* The requests are in the arena, and there may be none. Several requests can be repeated without harm. */
int format_write_requests(const struct alert_webhook *webhook, const struct alert *alert, uint64_t random,
                          struct arena *arena, struct format_request **ret_first, struct error *err);
/* Overwrites what may be a secret of the URL in a server's answer. */
void format_hide_secrets(const char *url, char *answer);

#endif
