/* A target of bucket notifications as the operator configured it, and one POST to it.
 *
 * Its URL and token may be secrets, so no message here has either. */
#ifndef PROXY_S3_WEBHOOK_H
#define PROXY_S3_WEBHOOK_H

#include "base/http/client.h"
#include "proxy/object/event_queue.h"

enum {
    WEBHOOK_TOKEN_MAX = 4096,
    WEBHOOK_PROJECTS_MAX = 4096, /* Bytes of the list. */
    WEBHOOK_BACKLOG_MAX = 10 * 1000 * 1000,
    WEBHOOK_TIMEOUT_MS = 10000
};

/* All but the name and URL may be NULL or 0. */
struct webhook_settings {
    const char *name, *url, *token_file, *ca_file;
    const char *projects; /* Ids of those that may use it, between blanks or commas. NULL: all. */
    uint64_t backlog;
};

struct webhook {
    char name[EVENT_TARGET_NAME_MAX + 1];
    uint64_t backlog;
    char projects[WEBHOOK_PROJECTS_MAX + 1];
    char url_text[HTTP_URL_MAX + 1], headers[WEBHOOK_TOKEN_MAX + 128];
    struct http_url url;
    struct tls *tls;
};

/* Copies the settings and reads the files. -E_SYNTAX, -EIO, -ENOMEM. */
int webhook_new(const struct webhook_settings *settings, struct webhook **ret_webhook, struct error *err);
struct webhook *webhook_free(struct webhook *webhook);
bool webhook_name_valid(struct slice name);
bool webhook_serves(const struct webhook *webhook, struct slice project);

enum webhook_result { WEBHOOK_ACCEPTED, WEBHOOK_FAILED, WEBHOOK_UNREACHABLE };
/* '*conn' is the caller's connection from the last call, or NULL. 'why' is filled unless it was accepted. */
WAITS enum webhook_result webhook_post(const struct webhook *webhook, struct env *env, struct conn **conn,
                                       struct slice json, char why[EVENT_FAILURE_MAX]);

#endif
