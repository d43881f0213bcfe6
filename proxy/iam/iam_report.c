/* proxy/iam/iam_report.c - the credential report: a line of CSV for each IAM user of the account.
 *
 * Nothing is stored. The report is made when it is fetched, so it is always complete and current. */
#include <stdlib.h>
#include <time.h>

#include "base/base64.h"
#include "identity/key_use.h"
#include "proxy/iam/iam.h"

#define KEY_COLUMNS(n)                                                                                       \
    ",access_key_" n "_active,access_key_" n "_last_rotated,access_key_" n "_last_used_date,access_key_" n   \
    "_last_used_region,access_key_" n "_last_used_service"
#define USER_COLUMNS                                                                                         \
    "user,arn,user_creation_time,password_enabled,password_last_used,password_last_changed,"                 \
    "password_next_rotation,mfa_active"
#define CERTIFICATE_COLUMNS ",cert_1_active,cert_1_last_rotated,cert_2_active,cert_2_last_rotated"

enum { REPORT_BYTES_MAX = 8 * 1024 * 1024 }; /* Above the lines of all users that an account can have. */

/* A name may begin as a formula does. The apostrophe keeps it text in a spreadsheet. */
static void add_text(struct text *csv, const char *text)
{
    bool quoted = strpbrk(text, ",\"");

    if (quoted)
        text_lit(csv, "\"");
    if (text[0] && strchr("=+-@", text[0]))
        text_lit(csv, "'");
    for (; *text; text++)
        text_add(csv, *text == '"' ? SLICE("\"\"") : slice_of(text, 1));
    if (quoted)
        text_lit(csv, "\"");
}

static void add_time(struct text *csv, int64_t unix_s)
{
    char text[sizeof ",2026-01-31T12:00:00+00:00"];
    struct tm parts;

    if (unix_s && gmtime_r(&(time_t){unix_s}, &parts) &&
        strftime(text, sizeof text, ",%Y-%m-%dT%H:%M:%S+00:00", &parts))
        text_add(csv, slice_str(text));
    else
        text_lit(csv, ",N/A");
}

static int by_age(const void *a, const void *b)
{
    const struct iam_key *x = a, *y = b;

    return x->created_s == y->created_s ? strcmp(x->access, y->access) : x->created_s < y->created_s ? -1 : 1;
}

static int add_user(struct identity *identity, const Rs__IamEntity *user, const json_t *uses,
                    struct arena *arena, struct text *csv)
{
    const char *arn = iam_arn(arena, user);
    struct iam_key *keys;
    uint32_t count;
    int rc = arn ? iam_keys(identity, arena, user->id, user->account, &keys, &count) : -ENOMEM;

    if (rc)
        return rc;
    qsort(keys, count, sizeof *keys, by_age);
    add_text(csv, user->name);
    text_lit(csv, ",");
    add_text(csv, arn);
    add_time(csv, user->created_s);
    text_lit(csv, ",false,N/A,N/A,N/A,false");
    for (uint32_t i = 0; i < IAM_KEYS_MAX; i++) {
        const struct iam_key *key = i < count ? &keys[i] : NULL;

        text_add(csv, slice_str(key && key->active && !key->lost_maker ? ",true" : ",false"));
        add_time(csv, key ? key->created_s : 0);
        add_time(csv, key ? key_use_of(uses, key->access) : 0);
        text_lit(csv, ",N/A,N/A");
    }
    text_lit(csv, ",false,N/A,false,N/A\n");
    return 0;
}

WAITS static int make_report(struct aws_call *c, struct text *csv)
{
    const Rs__IamEntity **users;
    size_t count = 0;
    json_t *uses = NULL;
    struct arena arena;
    int rc = key_uses_read(c->aws->identity, c->who->project_id, NULL, &uses);

    if (rc == 0)
        rc = iam_sorted(c, IAM_USER, &users, &count);
    text_lit(csv, USER_COLUMNS KEY_COLUMNS("1") KEY_COLUMNS("2") CERTIFICATE_COLUMNS "\n");
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        arena_reset(&arena);
        rc = add_user(c->aws->identity, users[i], uses, &arena, csv);
    }
    arena_done(&arena);
    json_decref(uses);
    return rc == 0 && csv->failed ? -ENOMEM : rc;
}

int iam_generate_report(struct aws_call *c)
{
    struct text xml = {.limit = AWS_REPLY_MAX};
    int rc = iam_may(c, "*", NULL);

    if (rc)
        return rc;
    aws_result_begin(c, &xml);
    xml_leaf(&xml, "State", SLICE("COMPLETE"));
    return aws_result_reply(c, &xml);
}

int iam_get_report(struct aws_call *c)
{
    struct text csv = {.limit = REPORT_BYTES_MAX}, xml = {.limit = 2 * REPORT_BYTES_MAX};
    int rc = iam_may(c, "*", NULL);

    if (rc == 0)
        rc = make_report(c, &csv);
    if (rc) {
        text_done(&csv);
        return rc;
    }
    aws_result_begin(c, &xml);
    xml_open(&xml, "Content");
    char *encoded = text_extend(&xml, BASE64_SIZE(csv.size));
    if (encoded) {
        base64_encode(encoded, csv.data, csv.size);
        xml.size--; /* Without the NUL. */
    }
    text_done(&csv);
    xml_close(&xml, "Content");
    xml_leaf(&xml, "ReportFormat", SLICE("text/csv"));
    xml_leaf_time(&xml, "GeneratedTime", (uint64_t)(env_wall(c->rq->env) / NS_PER_US));
    return aws_result_reply(c, &xml);
}
