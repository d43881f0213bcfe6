/* admin/alerts/message.h - an alert, and its text in the size and markup that a destination takes. Pure. */
#ifndef ADMIN_ALERTS_MESSAGE_H
#define ADMIN_ALERTS_MESSAGE_H

#include "admin/alerts/news.h"
#include "base/env.h"
#include "base/text.h"

/* One message. The letters of an outbox share it, so it counts its references. */
struct alert {
    uint32_t references;
    char cluster[17]; /* The ID, in hex. */
    enum health_level status;
    int64_t time_s;
    bool test;
    uint32_t node;              /* The sender. 0 in a project's alert, since tenants learn of no node. */
    char *project, *project_id; /* On the heap. NULL in the operator's alert. */
    uint64_t delivery_id;       /* Stays the same while a message is tried again. 0 in a test. */
    struct news news;
    bool errors_ended[HEALTH_CHECK_COUNT]; /* For a pager: the check has only warnings left. */
};

/* An alert without news, to which the caller adds the node or the project. NULL: no memory. */
struct alert *alert_new(struct env *env, uint64_t cluster_id, enum health_level status, bool test);
void alert_unref(struct alert *alert); /* Accepts NULL. */
/* Gives the alert the delivery ID '*pending', which is chosen if it is 0. The caller zeroes it once the message has gone out. */
void alert_identify(struct env *env, struct alert *alert, uint64_t *pending);
/* The plain JSON of a webhook, without "text" (docs/reference/alert-formats.md). */
json_t *alert_encode(const struct alert *alert);

enum { MESSAGE_TITLE_MAX = 130 /* With its NUL. */, MESSAGE_BYTES_MIN = 1000, MESSAGE_TEST_MAX = 16000 };

/* Each markup but the first breaks mentions such as @here, links and tags, with a zero-width space. */
enum message_markup {
    MARKUP_NONE,     /* For mail. */
    MARKUP_MENTIONS, /* Plain text, which the service may search for mentions or pass on to a chat. */
    MARKUP_SLACK,    /* &, < and > are entities. */
    MARKUP_CODE,     /* Markdown, whose dialects agree only on code blocks. */
    MARKUP_UNKNOWN   /* For a program or for any chat: only a < that may begin Slack's link is an entity. */
};

struct message_style {
    enum message_markup markup;
    uint32_t bytes_max;  /* Services count characters, of which a text never has more than bytes. */
    bool titled;         /* The first line is the title. */
    uint32_t line_bytes; /* What the service adds for each line. */
};

/* Only letters, digits and simple punctuation, so that the title is safe in a header and in any markup. */
const char *message_write_title(const struct alert *alert, char title[MESSAGE_TITLE_MAX]);
/* A JSON string, which is the caller's. What does not fit is counted, and a test is filled up. NULL: no memory. */
json_t *message_write_text(const struct alert *alert, const struct message_style *style);

#endif
