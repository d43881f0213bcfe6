/* cmd/cluster_leave.c - `ringstack cluster leave`: this machine gives its data to the others, then its membership ends.
 *
 * The steward moves the data, whether somebody waits here or not: who ends the command and runs it again goes on where it was. */
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/env.h"
#include "cmd/client.h"
#include "cmd/cluster_form.h"

#define DEFAULT_CONFIG "/etc/ringstack/node.conf"
enum { LOOK_MS = 1000, EMPTY_LOOKS = 3, SAY_LOOKS = 30 };

struct leaving {
    struct client client;
    json_int_t  node;
    json_int_t  held;     /* Places that the rings give its drives, now or soon. */
    bool        keeps;    /* Some drive has a share that nobody took away. */
    bool        draft;    /* An operator's changes wait to be applied. */
};

/* What of the rings that can change is on this machine. */
static int look(struct leaving *l)
{
    json_t       *answer;
    const json_t *ring, *device;
    size_t        i, j;
    int           rc = client_call(&l->client, "GET", "/rings", NULL, &answer);

    if (rc)
        return rc;
    l->held = 0;
    l->keeps = l->draft = false;
    json_array_foreach (json_object_get(answer, "rings"), i, ring) {
        l->draft |= flag_of(ring, "draft");
        json_array_foreach (json_object_get(ring, "devices"), j, device) {
            const json_t *wanted = json_object_get(device, "wanted_weight");
            if (number_of(device, "node") != l->node)
                continue;
            l->held += number_of(device, "partitions") + number_of(device, "joining");
            l->keeps |= json_number_value(wanted ? wanted : json_object_get(device, "weight")) > 0;
        }
    }
    json_decref(answer);
    return 0;
}

static int empty_drives(struct leaving *l)
{
    struct client *c = &l->client, undo = *c;

    if (l->draft)
        return error_set(&c->err, -E_CONFLICT, "ring changes are staged; run 'ringstack ring apply' or 'discard' first");
    int rc = client_call(c, "POST", "/rings/change", json_pack("{s:s, s:I}", "action", "remove", "node", l->node), NULL);
    if (rc)
        return rc;
    rc = client_call(c, "POST", "/rings/apply", NULL, NULL);
    if (rc)   /* As when too few drives would be left. */
        client_call(&undo, "POST", "/rings/discard", NULL, NULL);
    else
        puts("draining this node's drives; the drain continues if you interrupt this command");
    return rc;
}

/* Until nothing is left here that may be nowhere else, and the membership has ended. */
static int leave(struct leaving *l, bool now, bool force)
{
    const struct error *err = &l->client.err;
    char                said[ERROR_TEXT_MAX] = "";
    int                 empty = 0;

    for (int looks = 0;; looks++) {
        int rc = cluster_call_removal(&l->client, "/cluster/remove", json_pack("{s:o*}", "force", flag_if_set(force)));
        if (now || (rc != -EBUSY && rc != -EAGAIN))
            return rc;
        int failed = look(l);
        if (failed == 0 && l->keeps)
            failed = empty_drives(l);
        if (failed)
            return failed;
        /* Rings that can't change; what was looked at first may have settled in between. */
        empty = rc == -EBUSY && l->held == 0 && !l->keeps ? empty + 1 : 0;
        if (empty == EMPTY_LOOKS)
            return rc;
        if (rc == -EAGAIN && strcmp(said, err->text))
            puts(err->text);
        else if (rc == -EBUSY && looks % SAY_LOOKS == 0)
            printf("%lld partition replicas are left to move; 'ringstack ring status' shows the time left\n", (long long)l->held);
        snprintf(said, sizeof said, "%s", err->text);
        fflush(stdout);
        poll(NULL, 0, LOOK_MS);
    }
}

int cluster_run_leave(int argc, char **argv)
{
    const char        *config = DEFAULT_CONFIG;
    bool               now = false, force = false;
    struct cli_option  options[] = {
        { "config", CLI_STRING, "FILE", "node configuration, which is renamed to FILE.left (default: " DEFAULT_CONFIG ")", &config, 0, 0 },
        { "now", CLI_BOOL, NULL, "do not drain; fail if the node still holds data", &now, 0, 0 },
        { "force", CLI_BOOL, NULL, "leave although that strands servers, leaves no proxy, or an erasure fails", &force, 0, 0 },
        CLI_END
    };
    struct leaving     l = { .client = { { "ringstack cluster leave", "Drain and erase this node's drives, then remove it from the cluster.", NULL, 0, 0, options },
                                         .data_help = "data directory of this machine (default: " CLIENT_INSTALLED ")", .data = CLIENT_INSTALLED } };
    char               left[ENV_PATH_MAX];
    json_t            *answer = NULL;

    int status = client_parse(&l.client, argc, argv);
    if (status >= 0)
        return status;
    int rc = 0;
    if (access(config, W_OK) != 0 || snprintf(left, sizeof left, "%s.left", config) >= (int)sizeof left)
        rc = error_set(&l.client.err, -errno, "%.150s: %s; give this node's configuration with --config", config, strerror(errno));
    if (rc == 0)
        rc = client_call(&l.client, "GET", "/cluster/status", NULL, &answer);
    l.node = number_of(answer, "node");
    json_decref(answer);
    if (rc == 0)
        rc = leave(&l, now, force);
    if (rc == 0 && rename(config, left) != 0)
        rc = error_set(&l.client.err, -errno, "the node has left the cluster, but %.150s cannot be renamed: %s", config, strerror(errno));
    if (rc)
        return client_failed(&l.client);
    puts("this node has left the cluster; stop it:  systemctl disable --now ringstack");
    return 0;
}
