/* control/etcd_members.c - who belongs to an etcd cluster, for those who run its members themselves (store.h). */
#include <stdio.h>
#include <string.h>

#include "control/etcd.h"

static struct etcd *etcd_of(struct control *control) { return (struct etcd *)control; }

bool control_etcd_know(struct control *control, const char *url)
{
    struct etcd        *e = etcd_of(control);
    struct etcd_member *m = &e->member[e->members];

    for (uint32_t i = 0; i < e->members; i++)
        if (!strcmp(e->member[i].text, url))
            return true;
    if (e->members == CONTROL_ETCD_MEMBERS_MAX || strlen(url) >= sizeof m->text)
        return false;
    memcpy(m->text, url, strlen(url) + 1);
    if (http_url_parse(m->text, &m->url) != 0 || (m->url.tls && !e->tls))
        return false;
    e->members++;
    return true;
}

/* "" when there is none, or it is longer than anything that control_etcd_add() was given. */
static void read_text(const json_t *value, char *out, size_t size)
{
    const char *text = json_string_value(value);

    snprintf(out, size, "%s", text && strlen(text) < size ? text : "");
}

int control_etcd_members(struct control *control, struct control_etcd_member ret[CONTROL_ETCD_MEMBERS_MAX], uint32_t *ret_count)
{
    struct text   text = { .limit = 16 };
    json_t       *answer;
    const json_t *one;
    size_t        i;
    uint32_t      count = 0;

    text_lit(&text, "{}");
    int rc = etcd_call(etcd_of(control), "/v3/cluster/member/list", &text, &answer, NULL);
    text_done(&text);
    if (rc)
        return rc;
    json_array_foreach (json_object_get(answer, "members"), i, one) {
        if (count == CONTROL_ETCD_MEMBERS_MAX)
            break;
        struct control_etcd_member *m = &ret[count++];
        m->id = etcd_number(one, "ID");
        m->learner = json_is_true(json_object_get(one, "isLearner"));
        read_text(json_object_get(one, "name"), m->name, sizeof m->name);
        read_text(json_array_get(json_object_get(one, "peerURLs"), 0), m->peer, sizeof m->peer);
    }
    json_decref(answer);
    *ret_count = count;
    return 0;
}

/* A change may have been made though its answer says otherwise, as when it was sent twice: what counts is who is there afterwards. */
WAITS static int find(struct control *control, const char *peer, uint64_t id, bool *ret_there, bool *ret_learner)
{
    struct control_etcd_member members[CONTROL_ETCD_MEMBERS_MAX];
    uint32_t                   count;
    int                        rc = control_etcd_members(control, members, &count);

    if (rc)
        return rc;
    *ret_there = *ret_learner = false;
    for (uint32_t i = 0; i < count; i++) {
        if (peer ? strcmp(members[i].peer, peer) : members[i].id != id)
            continue;
        *ret_there = true;
        *ret_learner = members[i].learner;
    }
    return 0;
}

enum standing { ABSENT, PRESENT, VOTING };

WAITS static bool stands(struct control *control, const char *peer, uint64_t id, enum standing wanted)
{
    bool there, learner;

    if (find(control, peer, id, &there, &learner) != 0)
        return false;
    return wanted == ABSENT ? !there : there && (wanted == PRESENT || !learner);
}

/* What etcd refuses now it may do soon: when all members have been connected for 5 s, when a learner has all changes.
 * A second copy of a change is refused, so it can be repeated until the list shows it. */
WAITS static int change(struct control *control, const char *path, const char *body, const char *peer, uint64_t id, enum standing wanted)
{
    int64_t     began = env_now(control->env);
    struct text text = { .limit = HTTP_URL_MAX };
    json_t     *answer = NULL;
    bool        lost = false, repeated;
    int         rc;

    text_add(&text, slice_str(body));
    do {
        rc = etcd_call(etcd_of(control), path, &text, &answer, &repeated);
        lost |= repeated;
        if (rc && (lost || rc != -E_UNAVAILABLE) && stands(control, peer, id, wanted))
            rc = 0;
    } while ((rc == -E_CONFLICT || rc == -E_UNAVAILABLE) &&
             env_now(control->env) < began + (lost ? CONTROL_SETTLE_MS : CONTROL_CALL_MS) * NS_PER_MS && task_sleep(ETCD_RETRY_MS * NS_PER_MS) == 0);
    text_done(&text);
    json_decref(answer);
    return rc == -E_UNAVAILABLE && lost ? -E_UNSURE : rc;
}

int control_etcd_add(struct control *control, const char *peer)
{
    char body[CONTROL_ETCD_URL_MAX + 64];

    snprintf(body, sizeof body, "{\"peerURLs\":[\"%s\"],\"isLearner\":true}", peer);
    return stands(control, peer, 0, PRESENT) ? 0 : change(control, "/v3/cluster/member/add", body, peer, 0, PRESENT);
}

int control_etcd_promote(struct control *control, uint64_t id)
{
    char body[64];

    snprintf(body, sizeof body, "{\"ID\":\"%llu\"}", (unsigned long long)id);
    return change(control, "/v3/cluster/member/promote", body, NULL, id, VOTING);
}

int control_etcd_move(struct control *control, uint64_t id, const char *peer)
{
    char body[CONTROL_ETCD_URL_MAX + 64];

    snprintf(body, sizeof body, "{\"ID\":\"%llu\",\"peerURLs\":[\"%s\"]}", (unsigned long long)id, peer);
    return change(control, "/v3/cluster/member/update", body, peer, 0, PRESENT);
}

int control_etcd_remove(struct control *control, uint64_t id)
{
    char body[64];

    snprintf(body, sizeof body, "{\"ID\":\"%llu\"}", (unsigned long long)id);
    return change(control, "/v3/cluster/member/remove", body, NULL, id, ABSENT);
}
