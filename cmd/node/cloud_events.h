/* Bucket notifications in a node: the operator's webhooks, their queues, and who delivers. */
#ifndef CMD_NODE_CLOUD_EVENTS_H
#define CMD_NODE_CLOUD_EVENTS_H

#include "base/config.h"
#include "base/task.h"

struct cloud;
struct cloud_plan;

/* "NAME=URL [token-file=FILE] [ca=FILE] [backlog=N] [projects=ID,...]". No error repeats the URL. */
int cloud_add_webhook(struct cloud_plan *plan, const char *text, struct error *err);
/* Every [webhook NAME] section. */
int cloud_read_webhooks(struct cloud_plan *plan, struct config *config, struct error *err);

/* Once there are rows. */
int cloud_events_open(struct cloud *cloud, struct error *err);
/* Once there is the S3 service. */
int cloud_events_deliver(struct cloud *cloud, struct error *err);
WAITS void cloud_events_stop(struct cloud *cloud);
void cloud_events_free(struct cloud *cloud);

#endif
