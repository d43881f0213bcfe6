/* control/etcd_space.c - the size of an etcd member's database, and giving its free pages back (store.h). */
#include <stdio.h>
#include <string.h>

#include "control/etcd.h"
#include "control/store.h"

enum { DEFRAGMENT_MS = 5 * 60 * 1000 /* It rewrites a database of up to 8 GiB. */ };

WAITS static int call_member(struct control *control, const char *url, const char *path, const char *body,
                             int64_t ms, json_t **ret_answer)
{
    struct etcd *e = (struct etcd *)control;

    for (uint32_t i = 0; i < e->members; i++)
        if (strcmp(e->member[i].text, url) == 0)
            return etcd_call_member(e, i, path, slice_str(body), env_now(control->env) + ms * NS_PER_MS,
                                    ret_answer);
    return -ENOENT;
}

int control_etcd_space(struct control *control, const char *url, struct control_etcd_space *ret)
{
    json_t *answer;
    int rc = call_member(control, url, "/v3/maintenance/status", "{}", ETCD_TRY_MS, &answer);

    if (rc)
        return rc;
    *ret = (struct control_etcd_space){.member = etcd_number(json_object_get(answer, "header"), "member_id"),
                                       .leader = etcd_number(answer, "leader"),
                                       .file_bytes = etcd_number(answer, "dbSize"),
                                       .used_bytes = etcd_number(answer, "dbSizeInUse")};
    const json_t *errors = json_object_get(answer, "errors");
    for (size_t i = 0; i < json_array_size(errors); i++) {
        const char *text = json_string_value(json_array_get(errors, i));

        ret->alarm = ret->alarm || (text && strstr(text, "NOSPACE"));
    }
    json_decref(answer);
    return 0;
}

int control_etcd_compact(struct control *control, const char *url, uint64_t *revision)
{
    uint64_t before = *revision;
    json_t *answer = NULL;
    char body[64];
    int rc = call_member(control, url, "/v3/maintenance/status", "{}", ETCD_TRY_MS, &answer);

    if (rc)
        return rc;
    *revision = etcd_number(json_object_get(answer, "header"), "revision");
    json_decref(answer);
    if (before == 0)
        return 0;
    answer = NULL;
    snprintf(body, sizeof body, "{\"revision\":\"%llu\"}", (unsigned long long)before);
    rc = call_member(control, url, "/v3/kv/compaction", body, CONTROL_CALL_MS, &answer);
    json_decref(answer);
    return rc == -E_COMPACTED ? 0 : rc; /* Another node was quicker. */
}

int control_etcd_defragment(struct control *control, const char *url)
{
    json_t *answer = NULL;
    int rc = call_member(control, url, "/v3/maintenance/defragment", "{}", DEFRAGMENT_MS, &answer);

    json_decref(answer);
    return rc;
}

int control_etcd_hand_over(struct control *control, const char *url, uint64_t member)
{
    json_t *answer = NULL;
    char body[64];

    snprintf(body, sizeof body, "{\"targetID\":\"%llu\"}", (unsigned long long)member);
    int rc = call_member(control, url, "/v3/maintenance/transfer-leadership", body, ETCD_TRY_MS, &answer);
    json_decref(answer);
    return rc;
}

int control_etcd_disarm(struct control *control, const char *url, uint64_t member)
{
    json_t *answer = NULL;
    char body[128];

    snprintf(body, sizeof body, "{\"action\":\"DEACTIVATE\",\"alarm\":\"NOSPACE\",\"memberID\":\"%llu\"}",
             (unsigned long long)member);
    int rc = call_member(control, url, "/v3/maintenance/alarm", body, CONTROL_CALL_MS, &answer);
    json_decref(answer);
    return rc;
}
