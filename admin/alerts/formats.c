/* admin/alerts/formats.c - see formats.h. docs/decisions/0015-alert-formats.md says why these are our own. */
#include "admin/alerts/formats.h"

#include <assert.h>
#include <ctype.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/http/http.h"
#include "base/json.h"

enum { SHAPES_MAX = 2, NEEDS_MAX = 2, PATH_BYTES_MAX = 2048, SECRET_BYTES_MIN = 8 };
enum { PLAIN_TEXT_MAX = 256 * 1024, MIXED_BODY_MAX = 28000 /* What Teams takes, and ntfy for a template. */ };

static const struct message_style plain_style = {MARKUP_UNKNOWN, PLAIN_TEXT_MAX, .titled = true};

/* Whether the members of the plain JSON go along with those of a service, which must ignore them. */
enum mixing {
    MIX_NEVER,      /* A URL from release 0.4 gets only the plain JSON. */
    MIX_OLD,        /* For a URL from release 0.4. */
    MIX_RECOGNIZED, /* For a newer URL, behind which may be a script. An old one gets only the plain JSON. */
    MIX_BOTH
};

struct url_parts {
    struct slice host, path, query;
    struct slice base; /* All before the query. */
};

/* The requests for one alert. */
struct writer {
    const struct format *format;
    const char *url;
    struct url_parts parts;
    const struct alert *alert;
    json_t *text;
    char title[MESSAGE_TITLE_MAX];
    uint64_t random;
    struct arena *arena;
    struct format_request *first, **last;
    uint32_t count;
    bool old;   /* The URL is from release 0.4. */
    bool mixed; /* Each body also has the members of the plain JSON. */
    bool failed;
};

struct format {
    const char *name;
    void (*write)(struct writer *w);
    struct message_style style;
    const char *shapes[SHAPES_MAX]; /* Patterns for the end of the path. */
    const char *needs[NEEDS_MAX];   /* Parameters of the query. */
    bool common_shape; /* Other servers have such paths too, so the first parameter must be there. */
    enum mixing mixing;
    /* For a pager. 'incident' is an alert with one check's problems of one status; NULL closes the incident. */
    void (*write_incident)(struct writer *w, const char *key, const struct alert *incident);
};

/* --- URLs. --- */

static struct url_parts split_url(const char *url)
{
    const char *slashes = strstr(url, "//"), *host = slashes ? slashes + 2 : url;
    const char *path = host + strcspn(host, "/?#"), *end = path + strcspn(path, "?#");

    return (struct url_parts){.host = slice_of(host, (size_t)(path - host)),
                              .path = slice_of(path, (size_t)(end - path)),
                              .query = *end == '?' ? slice_of(end + 1, strcspn(end + 1, "#")) : SLICE(""),
                              .base = slice_of(url, (size_t)(end - url))};
}

/* Still percent-encoded. */
static struct slice find_parameter(struct slice query, const char *name)
{
    while (query.size) {
        struct slice value = slice_cut(&query, '&');

        if (slice_is(slice_cut(&value, '='), name))
            return value;
    }
    return SLICE("");
}

/* "" if the value is missing, or could not stand in a header. */
static const char *read_parameter(struct arena *arena, struct slice query, const char *name)
{
    struct slice value;

    if (http_unquote(arena, find_parameter(query, name), false, &value) != 0)
        return "";
    for (size_t i = 0; i < value.size; i++)
        if (value.data[i] <= ' ' || value.data[i] > '~')
            return "";
    const char *text = arena_str(arena, value);
    return text ? text : "";
}

/* ntfy then fills a template from the members of a JSON body. */
static bool has_template(struct slice query)
{
    static const char *const names[] = {"tpl", "template", "x-template"};
    static const char *const off[] = {"no", "0", "false", NULL};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct slice value = find_parameter(query, names[i]);

        if (value.size)
            return !slice_is_one_of(value, off);
    }
    return false;
}

/* A reverse proxy may put a prefix before a service's path. */
static bool has_shape(struct slice path, const char *shape)
{
    char text[PATH_BYTES_MAX];

    snprintf(text, sizeof text, "%.*s", SLICE_ARG(path));
    for (const char *at = strchr(text, '/'); at && shape; at = strchr(at + 1, '/'))
        if (fnmatch(shape, at, FNM_PATHNAME) == 0)
            return true;
    return false;
}

/* --- Requests. --- */

static const char *needed(const struct writer *w, uint32_t index)
{
    return read_parameter(w->arena, w->parts.query, w->format->needs[index]);
}

static struct format_request *add_request(struct writer *w, const char *url, const char *type,
                                          const char *body)
{
    struct format_request *request = arena_alloc(w->arena, sizeof *request);

    if (!request || !url || !body || w->count++ == FORMAT_REQUESTS_MAX) {
        w->failed = true;
        return NULL;
    }
    *request = (struct format_request){"POST", url, body, {type}, 1, NULL};
    *w->last = request;
    w->last = &request->next;
    return request;
}

/* Halves the lists until the body fits, and says so in the body. */
static void fit_lists(json_t *body)
{
    static const char *const lists[] = {"problems", "resolved", "recovered"};

    for (bool shrunk = true; shrunk && json_dumpb(body, NULL, 0, JSON_COMPACT) > MIXED_BODY_MAX;) {
        shrunk = false;
        for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
            json_t *list = json_object_get(body, lists[i]);

            for (size_t keep = (json_array_size(list) + 1) / 2; json_array_size(list) > keep; shrunk = true)
                json_array_remove(list, json_array_size(list) - 1);
        }
        if (shrunk)
            json_object_set_new(body, "truncated", json_true());
    }
}

/* Takes 'own', the members of the service, and returns them with those of the plain JSON. */
static json_t *mix_members(const struct writer *w, json_t *own)
{
    json_t *body = alert_encode(w->alert);
    bool whole_text = w->old && !w->alert->test;

    if (json_object_set_new(body, "text",
                            whole_text ? message_write_text(w->alert, &plain_style) : json_incref(w->text)) !=
            0 ||
        json_object_update(body, own) != 0) {
        json_decref(body);
        body = NULL;
    }
    json_decref(own);
    if (body && !w->old && w->format->style.bytes_max < PLAIN_TEXT_MAX)
        fit_lists(body);
    return body;
}

/* Takes 'body'. */
static struct format_request *add_json(struct writer *w, const char *url, json_t *body)
{
    if (w->mixed)
        body = mix_members(w, body);
    char *text = json_dumps(body, JSON_COMPACT);
    const char *copy = text ? arena_str(w->arena, slice_str(text)) : NULL;

    free(text);
    json_decref(body);
    return add_request(w, url, "Content-Type: application/json", copy);
}

static void add_header(struct writer *w, struct format_request *request, const char *start, const char *value)
{
    const char *line = arena_printf(w->arena, "%s%s", start, value);

    w->failed |= !line;
    if (request && line && request->header_count < FORMAT_HEADERS_MAX)
        request->headers[request->header_count++] = line;
}

/* A message about a warning or a recovery is not urgent, even while the cluster has an error. */
static bool has_error(const struct alert *alert)
{
    return alert->news.problems.last_error != NULL;
}

/* --- Chat and push services. --- */

static void write_text(struct writer *w)
{
    add_json(w, w->url, json_pack("{s:O}", "text", w->text));
}

static void write_plain(struct writer *w)
{
    w->mixed = true;
    write_text(w);
}

static void write_slack(struct writer *w)
{
    add_json(w, w->url,
             json_pack("{s:O, s:b, s:b, s:b}", "text", w->text, "mrkdwn", false, "unfurl_links", false,
                       "unfurl_media", false));
}

static void write_discord(struct writer *w)
{
    add_json(w, w->url, json_pack("{s:O, s:{s:[]}}", "content", w->text, "allowed_mentions", "parse"));
}

/* A TextBlock is Markdown, and a TextRun is not. */
static void write_teams(struct writer *w)
{
    json_t *blocks = json_pack("[{s:s, s:s, s:s, s:b}]", "type", "TextBlock", "text", w->title, "weight",
                               "Bolder", "wrap", true);

    for (struct slice rest = json_slice(w->text); rest.size;) {
        struct slice line = slice_cut(&rest, '\n');

        json_array_append_new(blocks, json_pack("{s:s, s:[{s:s, s:s%}]}", "type", "RichTextBlock", "inlines",
                                                "type", "TextRun", "text", line.data, line.size));
    }
    json_t *card = json_pack("{s:s, s:s, s:s, s:{s:s}, s:o}", "$schema",
                             "http://adaptivecards.io/schemas/adaptive-card.json", "type", "AdaptiveCard",
                             "version", "1.2", "msteams", "width", "Full", "body", blocks);
    add_json(w, w->url,
             json_pack("{s:s, s:[{s:s, s:n, s:o}]}", "type", "message", "attachments", "contentType",
                       "application/vnd.microsoft.card.adaptive", "contentUrl", "content", card));
}

static void write_gotify(struct writer *w)
{
    add_json(w, w->url,
             json_pack("{s:s, s:O, s:i, s:{s:{s:s}}}", "title", w->title, "message", w->text, "priority",
                       has_error(w->alert) ? 8 : 5, "extras", "client::display", "contentType",
                       "text/plain"));
}

/* A header would override what the URL's own parameters say. */
static void write_ntfy(struct writer *w)
{
    struct slice query = w->parts.query;

    if (has_template(query)) {
        write_plain(w);
        return;
    }
    struct format_request *request = add_request(w, w->url, "Content-Type: text/plain; charset=utf-8",
                                                 arena_str(w->arena, json_slice(w->text)));

    if (!find_parameter(query, "title").size && !find_parameter(query, "t").size)
        add_header(w, request, "Title: ", w->title);
    if (!find_parameter(query, "priority").size && !find_parameter(query, "prio").size &&
        !find_parameter(query, "p").size)
        add_header(w, request, "Priority: ", has_error(w->alert) ? "high" : "default");
}

static void write_telegram(struct writer *w)
{
    add_json(w, w->url,
             json_pack("{s:s, s:O, s:{s:b}}", "chat_id", needed(w, 0), "text", w->text,
                       "link_preview_options", "is_disabled", true));
}

/* Matrix drops a message whose ID it has seen, so a retry that has other news needs another ID. A cause may hold a figure
 * that changes between two tries. */
static uint64_t choose_transaction(const struct writer *w)
{
    const struct finding_list *lists[] = {&w->alert->news.problems, &w->alert->news.resolved};
    uint64_t id = w->alert->delivery_id;
    char subject[SUBJECT_TEXT_MAX];

    if (id == 0)
        return w->random;
    for (size_t l = 0; l < sizeof lists / sizeof *lists; l++) {
        for (const struct health_finding *f = lists[l]->first; f; f = f->next) {
            const char *texts[] = {f->name, health_level_names[f->level],
                                   subject_format(&f->subject, subject)};

            for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
                id = XXH3_64bits_withSeed(texts[i], strlen(texts[i]), id + l);
        }
    }
    return id;
}

static void write_matrix(struct writer *w)
{
    const char *url =
        arena_printf(w->arena, "%.*s/%016" PRIx64, SLICE_ARG(w->parts.base), choose_transaction(w));
    struct format_request *request =
        add_json(w, url, json_pack("{s:s, s:O, s:{}}", "msgtype", "m.text", "body", w->text, "m.mentions"));

    add_header(w, request, "Authorization: Bearer ", needed(w, 0));
    if (request)
        request->method = "PUT";
}

static void write_pushover(struct writer *w)
{
    add_json(w, w->url,
             json_pack("{s:s, s:s, s:s, s:O, s:i}", "token", needed(w, 0), "user", needed(w, 1), "title",
                       w->title, "message", w->text, "priority", has_error(w->alert) ? 1 : 0));
}

/* --- Pagers. A check has one incident for its warnings and one for its errors, so that a warning which somebody has
 * acknowledged does not swallow the error that follows it. --- */

static json_t *write_summary(const struct alert *incident, const char *title)
{
    static const struct message_style style = {MARKUP_MENTIONS, .bytes_max = MESSAGE_BYTES_MIN};
    json_t *text = incident->news.problems.count ? message_write_text(incident, &style) : json_string(title);
    struct slice rest = json_slice(text), line = slice_cut(&rest, '\n');
    json_t *summary = text ? json_stringn((const char *)line.data, line.size) : NULL;

    json_decref(text);
    return summary;
}

static void write_pagerduty(struct writer *w, const char *key, const struct alert *incident)
{
    json_t *event = json_pack("{s:s, s:s, s:s}", "routing_key", needed(w, 0), "dedup_key", key,
                              "event_action", incident ? "trigger" : "resolve");

    if (incident)
        w->failed |= json_object_set_new(
                         event, "payload",
                         json_pack("{s:o, s:s+, s:s, s:{s:o}}", "summary", write_summary(incident, w->title),
                                   "source", "ringstack-", incident->cluster, "severity",
                                   has_error(incident) ? "critical" : "warning", "custom_details", "text",
                                   message_write_text(incident, &w->format->style))) != 0;
    add_json(w, arena_str(w->arena, w->parts.base), event);
}

static void write_opsgenie(struct writer *w, const char *key, const struct alert *incident)
{
    struct format_request *request;
    char title[MESSAGE_TITLE_MAX];

    if (incident) {
        request =
            add_json(w, arena_str(w->arena, w->parts.base),
                     json_pack("{s:s, s:s, s:o, s:s, s:s}", "message", message_write_title(incident, title),
                               "alias", key, "description", message_write_text(incident, &w->format->style),
                               "priority", has_error(incident) ? "P1" : "P3", "source", "Ringstack"));
    } else {
        struct slice alias = http_quote(w->arena, slice_str(key), NULL);
        const char *url = arena_printf(w->arena, "%.*s/%.*s/close?identifierType=alias",
                                       SLICE_ARG(w->parts.base), SLICE_ARG(alias));

        request = add_json(w, url, json_pack("{s:s}", "source", "Ringstack"));
    }
    add_header(w, request, "Authorization: GenieKey ", needed(w, 0));
}

static const char *write_key(struct writer *w, const char *check, const char *detail)
{
    const char *key = arena_printf(w->arena, "ringstack-%s-%.64s-%.64s", w->alert->cluster, check, detail);

    w->failed |= !key;
    return key ? key : "";
}

/* A project's problems never clear, so each of its subjects has an incident. */
static const char *name_incident(const struct writer *w, const struct health_finding *problem)
{
    return w->alert->project ? problem->subject.id : health_level_names[problem->level];
}

static bool share_incident(const struct writer *w, const struct health_finding *a,
                           const struct health_finding *b)
{
    return strcmp(a->name, b->name) == 0 && strcmp(name_incident(w, a), name_incident(w, b)) == 0;
}

/* Writes the incident that 'problem' is the first of, if there is one. */
static void open_incident(struct writer *w, const struct health_finding *problem)
{
    struct alert incident = *w->alert;

    for (const struct health_finding *f = w->alert->news.problems.first; f != problem; f = f->next)
        if (share_incident(w, f, problem))
            return;
    incident.news = (struct news){0};
    for (const struct health_finding *f = problem; f; f = f->next)
        if (share_incident(w, f, problem))
            finding_list_append(&incident.news.problems, f);
    w->failed |= incident.news.problems.failed;
    w->format->write_incident(w, write_key(w, problem->name, name_incident(w, problem)), &incident);
    news_done(&incident.news);
}

static void write_incidents(struct writer *w)
{
    const struct alert *alert = w->alert;

    if (alert->test) {
        const char *key = write_key(w, "test", alert->project_id ? alert->project_id : "");

        w->format->write_incident(w, key, alert);
        w->format->write_incident(w, key, NULL);
    }
    for (const struct health_finding *f = alert->news.problems.first; f; f = f->next)
        open_incident(w, f);
    for (const struct health_finding *f = alert->news.cleared.first; f; f = f->next) {
        w->format->write_incident(w, write_key(w, f->name, "ERROR"), NULL);
        w->format->write_incident(w, write_key(w, f->name, "WARN"), NULL);
    }
    for (enum health_check check = 0; check < HEALTH_CHECK_COUNT; check++)
        if (alert->errors_ended[check])
            w->format->write_incident(w, write_key(w, health_check_names[check], "ERROR"), NULL);
}

/* --- The table. Where a service takes more than a person reads in a chat, the size is 4,000. --- */

#define ANY_8 "????????"
#define LOWER "[a-z0-9]"
#define LOWER_13 LOWER LOWER LOWER LOWER LOWER LOWER LOWER LOWER LOWER LOWER LOWER LOWER LOWER

/* clang-format off */
static const struct format formats[] = {
    {"json", write_plain, .style = {MARKUP_UNKNOWN, PLAIN_TEXT_MAX, .titled = true}},
    {"slack", write_slack, .style = {MARKUP_SLACK, 4000, .titled = true}, {"/services/T*/B*/?*"}, .mixing = MIX_OLD},
    {"discord", write_discord, .style = {MARKUP_CODE, 2000, .titled = true}, {"/api/webhooks/[0-9]*/?*", "/api/v[0-9]*/webhooks/[0-9]*/?*"}, .mixing = MIX_OLD},
    {"discord-slack", write_text, .style = {MARKUP_CODE, 2000, .titled = true}, {"/api/webhooks/[0-9]*/?*/slack", "/api/v[0-9]*/webhooks/[0-9]*/?*/slack"}, .mixing = MIX_OLD},
    {"teams", write_teams, .style = {MARKUP_MENTIONS, 12000, .line_bytes = 70}, {"/workflows/?*/triggers/?*/paths/invoke"}, .mixing = MIX_BOTH},
    {"mattermost", write_text, .style = {MARKUP_CODE, 4000, .titled = true}, {"/hooks/" LOWER_13 LOWER_13}, .mixing = MIX_RECOGNIZED},
    {"rocketchat", write_text, .style = {MARKUP_CODE, 4000, .titled = true}, {"/hooks/" ANY_8 ANY_8 "?*/" ANY_8 ANY_8 ANY_8 ANY_8 "*"}, .mixing = MIX_RECOGNIZED},
    {"googlechat", write_text, .style = {MARKUP_CODE, 4000, .titled = true}, {"/v1/spaces/?*/messages"}},
    {"telegram", write_telegram, .style = {MARKUP_MENTIONS, 4000, .titled = true}, {"/bot?*/sendMessage"}, {"chat_id"}, .mixing = MIX_OLD},
    {"matrix", write_matrix, .style = {MARKUP_MENTIONS, 4000, .titled = true}, {"/_matrix/client/?*/rooms/?*/send/m.room.message"}, {"access_token"}},
    {"gotify", write_gotify, .style = {MARKUP_MENTIONS, .bytes_max = 4000}, {"/message"}, {"token"}, .common_shape = true, .mixing = MIX_BOTH},
    {"ntfy", write_ntfy, .style = {MARKUP_MENTIONS, .bytes_max = 4000}, {"/ntfy/?*"}},
    {"pushover", write_pushover, .style = {MARKUP_MENTIONS, .bytes_max = 1024}, {"/1/messages.json"}, {"token", "user"}},
    {"pagerduty", write_incidents, .style = {MARKUP_MENTIONS, .bytes_max = 15000}, {"/v2/enqueue"}, {"routing_key"}, .write_incident = write_pagerduty},
    {"opsgenie", write_incidents, .style = {MARKUP_MENTIONS, .bytes_max = 15000}, {"/v2/alerts"}, {"apiKey"}, true, .write_incident = write_opsgenie},
    {0}};

/* Services whose paths alone do not tell them. */
static const struct {
    const char *host, *path, *format;
} hosts[] = {
    {"ntfy.*", "/?*", "ntfy"},
    {"api.*opsgenie.com", "/v2/alerts", "opsgenie"},
    {"*.webhook.office.com", "/webhookb2/*", "teams"},
};
/* clang-format on */

static const struct format *find_named(const char *name)
{
    for (const struct format *format = formats; format->name; format++)
        if (strcmp(format->name, name) == 0)
            return format;
    return NULL;
}

static bool has_shape_of(const struct format *format, struct slice path)
{
    return has_shape(path, format->shapes[0]) || has_shape(path, format->shapes[1]);
}

static const struct format *recognize(const char *url)
{
    struct url_parts parts = split_url(url);
    char host[PATH_BYTES_MAX], path[PATH_BYTES_MAX];

    for (const struct format *f = formats; f->name; f++)
        if (has_shape_of(f, parts.path) &&
            (!f->common_shape || find_parameter(parts.query, f->needs[0]).size))
            return f;
    snprintf(host, sizeof host, "%.*s", SLICE_ARG(parts.host));
    snprintf(path, sizeof path, "%.*s", SLICE_ARG(parts.path));
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        if (fnmatch(hosts[i].host, host, 0) == 0 && fnmatch(hosts[i].path, path, 0) == 0)
            return find_named(hosts[i].format);
    return formats;
}

/* A record that release 0.4 has changed may have the recognized format of an earlier URL. The checksum is stored in the open,
 * so it is too short to confirm a guess at a secret. */
static uint32_t checksum_url(const char *url)
{
    return XXH3_64bits(url, strlen(url)) & UINT16_MAX;
}

void format_recognize(struct alert_webhook *webhook)
{
    webhook->recognized = webhook->url ? recognize(webhook->url)->name : NULL;
    webhook->url_sum = webhook->url ? checksum_url(webhook->url) : 0;
}

/* NULL: the URL is from release 0.4. */
static const char *stored_name(const struct alert_webhook *webhook)
{
    if (webhook->format || webhook->url_sum != checksum_url(webhook->url))
        return webhook->format;
    return webhook->recognized;
}

/* The plain JSON may have worked at such a URL, so only a format that keeps its members will do. */
static const struct format *choose_for_old(const char *url)
{
    const struct format *format = recognize(url);
    struct url_parts parts = split_url(url);

    if (format->write == write_ntfy && has_template(parts.query))
        return format;
    if (!has_shape_of(format, parts.path) ||
        (format->needs[0] && !find_parameter(parts.query, format->needs[0]).size))
        return formats;
    return format->mixing == MIX_OLD || format->mixing == MIX_BOTH ? format : formats;
}

static bool is_mixed(const struct writer *w, const struct alert_webhook *webhook)
{
    if (webhook->format || !has_shape_of(w->format, w->parts.path))
        return false;
    return w->format->mixing == MIX_BOTH || w->format->mixing == (w->old ? MIX_OLD : MIX_RECOGNIZED);
}

/* NULL: the webhook names a format that this release lacks. */
static const struct format *find_format(const struct alert_webhook *webhook)
{
    const char *name = stored_name(webhook);

    return name ? find_named(name) : choose_for_old(webhook->url);
}

const char *format_name(const struct alert_webhook *webhook)
{
    const struct format *format = find_format(webhook);

    return format ? format->name : stored_name(webhook);
}

bool format_is_guessed(const struct alert_webhook *webhook)
{
    return !stored_name(webhook);
}

bool format_has_incidents(const struct alert_webhook *webhook)
{
    const struct format *format = webhook->url ? find_format(webhook) : NULL;

    return format && format->write_incident;
}

static int refuse_unknown(struct error *err)
{
    char names[ERROR_TEXT_MAX] = "";

    for (const struct format *format = formats; format->name; format++)
        snprintf(names + strlen(names), sizeof names - strlen(names), " %s", format->name);
    return error_set(err, -EINVAL, "the format must be one of:%.200s", names);
}

int format_check(const struct alert_webhook *webhook, struct error *err)
{
    const struct format *format = find_format(webhook);
    struct slice query = split_url(webhook->url).query;
    struct arena arena;
    int rc = 0;

    if (!format)
        return refuse_unknown(err);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (uint32_t i = 0; rc == 0 && i < NEEDS_MAX && format->needs[i]; i++)
        if (!read_parameter(&arena, query, format->needs[i])[0])
            rc = error_set(err, -EINVAL, "a URL for %s needs the parameter %s, as in ?%s=VALUE", format->name,
                           format->needs[i], format->needs[i]);
    arena_done(&arena);
    return rc;
}

int format_write_requests(const struct alert_webhook *webhook, const struct alert *alert, uint64_t random,
                          struct arena *arena, struct format_request **ret_first, struct error *err)
{
    const char *url = webhook->url;
    struct writer w = {find_format(webhook), url, split_url(url), alert, .random = random, .arena = arena};
    int rc = format_check(webhook, err);

    if (rc)
        return rc;
    assert(w.format);
    w.last = &w.first;
    w.old = !stored_name(webhook);
    w.mixed = is_mixed(&w, webhook);
    message_write_title(alert, w.title);
    w.text = message_write_text(alert, &w.format->style);
    if (w.text)
        w.format->write(&w);
    w.failed |= !w.text;
    json_decref(w.text);
    if (w.failed)
        return error_set(err, -ENOMEM, "no memory for the message");
    *ret_first = w.first;
    return 0;
}

/* --- Secrets. --- */

/* A short secret counts only as a whole word. */
static void hide(char *answer, struct slice secret)
{
    for (char *at = answer;
         secret.size > 1 && (at = memmem(at, strlen(at), secret.data, secret.size)) != NULL; at++) {
        bool whole = (at == answer || !isalnum((uint8_t)at[-1])) && !isalnum((uint8_t)at[secret.size]);

        if (whole || secret.size >= SECRET_BYTES_MIN)
            memset(at, '*', secret.size);
    }
}

/* Words such as "webhooks" stay, since the answer may need them. */
static bool may_be_secret(struct slice segment, bool last)
{
    for (size_t i = 0; i < segment.size; i++)
        if (!islower(segment.data[i]))
            return segment.size >= SECRET_BYTES_MIN || last;
    return segment.size > SECRET_BYTES_MIN;
}

void format_hide_secrets(const char *url, char *answer)
{
    struct url_parts parts = split_url(url);
    struct arena arena;

    hide(answer, parts.path);
    for (size_t at = 0; at < parts.path.size;) {
        const char *start = (const char *)parts.path.data + at;
        struct slice segment = slice_of(start, strcspn(start, "/?#"));

        at += segment.size + 1;
        if (!may_be_secret(segment, at >= parts.path.size))
            continue;
        hide(answer, segment);
        slice_cut(&segment, ':'); /* Telegram's token follows "botID:". */
        hide(answer, segment);
    }
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (struct slice rest = parts.query; rest.data && rest.size;) {
        struct slice value = slice_cut(&rest, '&'), name = slice_cut(&value, '='), decoded;

        hide(answer, value.size ? value : name);
        if (http_unquote(&arena, value, false, &decoded) == 0)
            hide(answer, decoded);
    }
    arena_done(&arena);
}
