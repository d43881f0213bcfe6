/* Bucket notifications and replication in a node; see cloud_events.h. */
#include "cmd/node/cloud_events.h"

#include <stdlib.h>

#include "base/typed.h"
#include "cmd/node/assembly.h"
#include "proxy/replication/replicator.h"
#include "proxy/s3/notifier.h"
#include "proxy/backup/target/state.h"

enum { STOP_MS = 2000 }; /* A slower target gets its event again. */

/* --- Settings --- */

static int add_webhook(struct cloud_plan *plan, const struct webhook_settings *settings, struct error *err)
{
    if (plan->webhook_count == EVENT_TARGETS_MAX)
        return error_set(err, -E_LIMIT, "at most %d webhooks can be configured", EVENT_TARGETS_MAX);
    for (uint32_t i = 0; i < plan->webhook_count; i++)
        if (strcmp(plan->webhooks[i]->name, settings->name) == 0)
            return error_set(err, -E_SYNTAX, "webhook %s is configured twice", settings->name);
    int rc = webhook_new(settings, &plan->webhooks[plan->webhook_count], err);
    plan->webhook_count += rc == 0;
    return rc;
}

static bool set_option(struct webhook_settings *settings, const char *name, const char *value)
{
    if (strcmp(name, "token-file") == 0)
        settings->token_file = value;
    else if (strcmp(name, "ca") == 0)
        settings->ca_file = value;
    else if (strcmp(name, "projects") == 0)
        settings->projects = value;
    else
        return strcmp(name, "backlog") == 0 && typed_integer(value, &settings->backlog) &&
               settings->backlog > 0 && settings->backlog <= WEBHOOK_BACKLOG_MAX;
    return true;
}

static bool parse_words(char *text, struct webhook_settings *settings)
{
    char *rest = NULL;

    for (char *word = strtok_r(text, " \t", &rest); word; word = strtok_r(NULL, " \t", &rest)) {
        char *value = strchr(word, '=');
        if (!value)
            return false;
        *value++ = 0;
        if (!settings->name) {
            settings->name = word;
            settings->url = value;
        } else if (!set_option(settings, word, value)) {
            return false;
        }
    }
    return settings->name != NULL;
}

int cloud_add_webhook(struct cloud_plan *plan, const char *text, struct error *err)
{
    struct webhook_settings settings = {0};
    char *copy = strdup(text);
    int rc;

    if (!copy)
        return error_set(err, -ENOMEM, "no memory");
    if (parse_words(copy, &settings))
        rc = add_webhook(plan, &settings, err);
    else
        rc = error_set(err, -E_SYNTAX,
                       "a webhook is 'NAME=URL [token-file=FILE] [ca=FILE] [backlog=N] [projects=ID,...]', "
                       "with N from 1 to %d",
                       WEBHOOK_BACKLOG_MAX);
    free(copy);
    return rc;
}

static int read_webhook(struct cloud_plan *plan, struct config_section *section, struct error *err)
{
    struct webhook_settings settings = {.name = config_section_name(section)};

    config_section_known(section);
    if (config_string(section, "url", NULL, &settings.url, err) ||
        config_path(section, "token-file", NULL, &settings.token_file, err) ||
        config_path(section, "ca", NULL, &settings.ca_file, err) ||
        config_string(section, "projects", NULL, &settings.projects, err) ||
        config_u64(section, "backlog", EVENT_BACKLOG_DEFAULT, 1, WEBHOOK_BACKLOG_MAX, &settings.backlog, err))
        return -E_SYNTAX;
    return add_webhook(plan, &settings, err);
}

int cloud_read_webhooks(struct cloud_plan *plan, struct config *config, struct error *err)
{
    for (uint32_t i = 0; i < config_section_count(config); i++) {
        struct config_section *section = config_section_at(config, i);
        int rc = strcmp(config_section_kind(section), "webhook") == 0 ? read_webhook(plan, section, err) : 0;
        if (rc)
            return rc;
    }
    return 0;
}

/* --- Running --- */

static const struct ring *queue_ring(void *ctx)
{
    struct cloud_loop *loop = ctx;

    return cloud_loop_index_ring(loop, cloud_root_replicas(loop->cloud->plan));
}

int cloud_events_open(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    uint64_t process = env_random64(cloud->env);

    if (!plan->proxy && !plan->storage) /* Other roles may not read rows. */
        return 0;
    for (uint32_t i = 0; i < cloud->loop_count; i++) {
        struct cloud_loop *loop = &cloud->loop[i];

        loop->events = malloc(sizeof *loop->events);
        if (!loop->events)
            return error_set(err, -ENOMEM, "no memory");
        *loop->events = (struct event_queues){.env = loop->env,
                                              .rows = loop->rows,
                                              .ring = queue_ring,
                                              .ring_ctx = loop,
                                              .first = cloud->services->events,
                                              .node = plan->node_id,
                                              .process = process};
        cloud->services->events = cloud->loop[0].events;
    }
    for (uint32_t i = 0; i < plan->webhook_count; i++)
        event_queue_set_limit(cloud->services->events, plan->webhooks[i]->name, plan->webhooks[i]->backlog);
    return 0;
}

int cloud_events_deliver(struct cloud *cloud, struct error *err)
{
    struct notifier_options options = {.queues = cloud->services->events,
                                       .objects = cloud->services->objects,
                                       .webhooks = cloud->plan->webhooks,
                                       .webhook_count = cloud->plan->webhook_count,
                                       .region = cloud->services->s3->region,
                                       .discards = target_last_restore(cloud->services->targets)->rehearsal};
    struct replicator_options replication = {.queues = cloud->services->events,
                                             .objects = cloud->services->objects,
                                             .targets = cloud->services->targets,
                                             .identity = cloud->services->identity,
                                             .kms = cloud->services->kms};
    int rc = notifier_start(&options, &cloud->services->s3->notifier, err);

    return rc ? rc : replicator_start(&replication, &cloud->services->s3->replicator, err);
}

void cloud_events_stop(struct cloud *cloud)
{
    if (!cloud->services->s3)
        return;
    int64_t deadline = env_now(cloud->env) + STOP_MS * NS_PER_MS;
    notifier_stop(cloud->services->s3->notifier, deadline);
    replicator_stop(cloud->services->s3->replicator, deadline);
}

void cloud_events_free(struct cloud *cloud)
{
    if (!cloud->services->s3)
        return;
    cloud->services->s3->notifier = notifier_free(cloud->services->s3->notifier);
    cloud->services->s3->replicator = replicator_free(cloud->services->s3->replicator);
}
