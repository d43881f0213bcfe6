/* admin/alerts/destinations.h - the settings of alerts, and the destinations that they name. Pure.
 *
 * A text that is not set is NULL. docs/formats/alerts.md has the record. */
#ifndef ADMIN_ALERTS_DESTINATIONS_H
#define ADMIN_ALERTS_DESTINATIONS_H

#include "admin/health/finding.h"

enum {
    DESTINATIONS_BASIC = 3, /* "mail", "webhook" and "heartbeat" */
    DESTINATIONS_LISTED_MAX = 32,
    DESTINATIONS_MAX = DESTINATIONS_BASIC + DESTINATIONS_LISTED_MAX,
    DESTINATION_NAME_MAX = 32,
    MAIL_RECIPIENTS_MAX = 32
};

struct recipients {
    const char *address[MAIL_RECIPIENTS_MAX];
    uint32_t count;
};

struct mail_server {
    const char *smtp, *from, *user, *password, *oauth_url, *oauth_client_id, *oauth_scope;
    bool plain;
};

struct alert_webhook {
    const char *url;
    const char *sealed_url; /* In place of a URL that cannot be decrypted. */
    const char *format;     /* That somebody has chosen. */
    const char *recognized; /* The format that the shape of a URL gave when the URL was set, */
    uint32_t url_sum;       /* and that URL's checksum. */
};

/* All that a delivery needs: either recipients and their server, or a webhook, or a heartbeat's URL. */
struct destination {
    char name[DESTINATION_NAME_MAX + 1];
    struct recipients mail;
    struct mail_server server;
    struct alert_webhook webhook;
    const char *heartbeat, *ca;
    enum health_level severity; /* The least that is sent. HEALTH_OK: none was chosen. */
    const char *tenant_origins; /* Only in a project's webhook, which then gets the guard for tenants. */
};

extern const char *const severity_names[HEALTH_ERROR + 1];

/* The operator's settings or a project's. Settings that are shared do not change. */
struct alert_settings {
    uint32_t references;
    json_t *record;           /* Lends the texts. After a change, the request lends some too. */
    struct destination basic; /* What "mail", "webhook" and "heartbeat" are made of. */
    const char *project_webhooks;
    int64_t delay_s; /* -1: none was chosen. */
    uint32_t listed_count;
    struct destination listed[DESTINATIONS_LISTED_MAX]; /* These lack the mail server and 'ca'. */
};

/* Takes 'record', whose secrets are open. NULL: no memory. */
struct alert_settings *alert_settings_decode(json_t *record);
struct alert_settings *alert_settings_ref(struct alert_settings *settings);
void alert_settings_unref(struct alert_settings *settings); /* Accepts NULL. */
json_t *alert_settings_encode(const struct alert_settings *settings);
/* Without the password, and without the paths of URLs, which hold tokens. */
json_t *alert_settings_show(const struct alert_settings *settings);

/* The destinations are those from the index 0 up to the first for which this returns false. They borrow from the settings. */
bool destination_at(const struct alert_settings *settings, uint32_t index,
                    struct destination *ret_destination);
bool destination_find(const struct alert_settings *settings, const char *name,
                      struct destination *ret_destination);
bool destination_equal(const struct destination *a, const struct destination *b);
/* Is this "mail", "webhook" or "heartbeat", which 'ringstack alerts set' makes? */
bool destination_is_basic(const char *name);
json_t *recipients_encode(const struct recipients *recipients); /* NULL if there are none. */

/* Changes the members that 'json', a record or a request, names. An empty value removes one. -EINVAL: a value does not fit. */
int destination_read(struct destination *destination, const json_t *json, struct error *err);
int alert_settings_read_basic(struct alert_settings *settings, const json_t *json, struct error *err);

#endif
