/* Bucket notifications as S3 clients see them: the configuration document and the event message. Pure. */
#ifndef PROXY_S3_NOTIFY_H
#define PROXY_S3_NOTIFY_H

#include "base/text.h"
#include "proxy/object/event.h"

enum { NOTIFY_RULES_MAX = 100, NOTIFY_ID_MAX = 255, NOTIFY_MESSAGE_MAX = 64 * 1024 };

/* A NotificationConfiguration, in the arena. Whether its targets exist is left to the caller. 0, S3_*, -ENOMEM. */
int notify_parse(struct arena *arena, struct slice document, Rs__EventRules **ret_rules, struct error *err);
void notify_write(struct text *xml, const Rs__EventRules *rules);

/* The JSON that a target receives. */
void notify_message(struct text *json, const Rs__Event *event, const char *region);

#endif
