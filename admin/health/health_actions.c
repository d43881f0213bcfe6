/* admin/health/health_actions.c - the check of what base/attention.h has; see told_faults.h. */
#include <stdio.h>

#include "admin/health/health_judging.h"
#include "admin/health/told_faults.h"
#include "admin/services.h"
#include "base/attention.h"
#include "base/record.h"

enum { NAMED_MAX = 10 /* For each node. */, MINUTE_S = 60, HOUR_S = 3600 };

#define RELOAD "'systemctl reload ringstack'"
#define RELEASES "'ringstack cluster status'"

static const struct action {
    const char *name;
    const char *before, *after; /* The cause: "node 2", 'before', the subject, 'after', and the detail. */
    const char *fix;
    uint32_t hold_s; /* A shorter fault is none: routine work causes it too. */
    uint32_t keep_s; /* After the last raise; 0: until it is cleared, or the process ends. */
} actions[ATTENTION_KINDS] = {
    [ATTENTION_TLS_FILES] = {"tls_files", "cannot load the new certificate ", ", and serves the previous one",
                             "put a matching certificate and key in place; the next connection loads them",
                             MINUTE_S, 0},
    [ATTENTION_TLS_NAME] =
        {"tls_name", "serves a certificate that its clients refuse", "",
         "replace tls-cert with one that covers it, or correct public-url; behind a reverse "
         "proxy that has its own certificate, set trusted-proxy",
         0, 0},
    [ATTENTION_PLAIN_HTTP] =
        {"plain_http", "takes passwords, tokens and data over plain HTTP", "",
         "move the clients that 'ringstack cluster plain-http' lists to HTTPS, then run "
         "'ringstack cluster plain-http end'; behind a reverse proxy, give 'keep' instead",
         0, 0},
    [ATTENTION_ACCEPT] = {"accept", "cannot accept connections", "",
                          "raise LimitNOFILE of the service and restart it, or free memory there", 10,
                          ATTENTION_GAP_S},
    [ATTENTION_DATA_FILE] = {"data_file", "cannot write ", " in its data directory",
                             "repair that file system or the file's permissions, then run " RELOAD " there",
                             0, 0},
    [ATTENTION_SOCKET_PATH] =
        {"socket_path", "lacks a unix socket, since the path of its data directory is too long", "",
         "stop the node, move the data directory to a shorter path, and start it from there", 0, 0},
    [ATTENTION_RESTART] =
        {"restart", "could not reload, and still runs its previous configuration", "",
         "remove the cause, which is before cloud.restart_failed in its log, then run " RELOAD " there", 0,
         0},
    [ATTENTION_FORBIDDEN_CALLS] =
        {"forbidden_calls", "keeps refusing calls of machine ", " that its roles do not allow",
         "run " RELOAD " on that machine; if the calls go on, treat it as broken into, and remove it",
         MINUTE_S, ATTENTION_GAP_S},
    [ATTENTION_OLD_RELEASE] =
        {"old_release", "refuses node ", "",
         "do not leave the refused node running; stop it, and upgrade as the cause says", 0, MINUTE_S / 2},
    [ATTENTION_REFUSED_RECORD] = {"refused_record", "cannot use the control store's record ", "",
                                  "compare the releases in " RELEASES
                                  ", and upgrade that node; else run " RELOAD " there",
                                  MINUTE_S, 0},
    [ATTENTION_DAMAGED_RECORD] =
        {"damaged_record", "has met damage in the control store's record ", "",
         "its log names the record: delete and create a credential anew, or else restore a backup "
         "with 'ringstack cluster restore'",
         0, DAY_S},
    [ATTENTION_STORE_WRITES] =
        {"store_writes", "could not write the control store, which refuses changes now", "",
         "repair the disk of its data directory, then run 'systemctl restart ringstack' there", 0, 0},
    [ATTENTION_REVOKED_MEMBERS] = {"revoked_members", "cannot tell its etcd member which nodes were removed",
                                   "", "repair the disk of its data directory, then run " RELOAD " there", 0,
                                   0},
    [ATTENTION_ADMIN_PASSWORD] = {"admin_password",
                                  "could not reset the password of admin, so openrc may not work", "",
                                  "run 'ringstack cluster reset-admin' there", 0, 0},
    [ATTENTION_REBALANCE] = {"rebalance", "cannot advance the rebalance of ring ", "",
                             "remove the cause; 'ringstack ring status' shows the progress", 5 * MINUTE_S,
                             ATTENTION_GAP_S},
    [ATTENTION_DRIVE_RECORDS] =
        {"drive_records", "has found inconsistent metadata on its drive at ", "",
         "keep the log, run 'ringstack scrub start', and replace the drive if this returns", 0, DAY_S},
    [ATTENTION_TABLE_MEMORY] = {"table_memory", "has too little memory for the tables of its open volumes",
                                "", "raise 'memory' in its node.conf, then run " RELOAD " there",
                                5 * MINUTE_S, 0},
    [ATTENTION_KVM] = {"kvm", "has lost the use of /dev/kvm", "",
                       "run 'udevadm trigger --name-match=kvm' there, then " RELOAD, 0, 0},
    [ATTENTION_SCOPE] = {"scope", "runs a guest or libvirtd without a cgroup of its own", "",
                         "run 'systemctl start dbus' there, then " RELOAD, 0, 0},
    [ATTENTION_FENCING] = {"fencing", "cannot ", "", "remove the cause, or reboot that machine", MINUTE_S, 0},
    [ATTENTION_CRASH_LOOP] = {"crash_loop", "has crashed again and again", "",
                              "find the cause in 'journalctl -u ringstack' there, and keep that log", 0,
                              HOUR_S},
    [ATTENTION_NETWORKS] = {"networks", "cannot set up the networks of its guests", "",
                            "remove the cause; 'ringstack doctor' there checks packages and kernel modules",
                            5 * MINUTE_S, 0},
    [ATTENTION_TAP] = {"tap", "has a guest without a network, since its link ", " was deleted",
                       "find the port whose ID begins like the link's name, and run 'openstack server reboot "
                       "--hard' for its "
                       "server",
                       0, 10 * MINUTE_S},
    [ATTENTION_FALSE_CLAIM] =
        {"false_claim", "has had a port claimed by another machine on the physical network", "",
         "look for a copy of this cloud on that network, such as a restored one, and disconnect it", 0,
         HOUR_S},
    [ATTENTION_ACTIVITY_FULL] = {"activity_full", "has no room to keep more changes in its ", "",
                                 "look for a flood with 'ringstack activity'; free space in the data "
                                 "directory, or lower --keep-days of "
                                 "'ringstack activity-log set'",
                                 0, 0},
    [ATTENTION_ACTIVITY_UNSENT] =
        {"activity_unsent", "cannot send the activity log to the ", "",
         "bring the receiver back, or correct it with 'ringstack activity-log set' or 'ringstack target set'",
         MINUTE_S, 0},
    [ATTENTION_ACTIVITY_UNLOCKED] =
        {"activity_unlocked", "cannot extend the Object Lock of the activity log", "",
         "give the target's key s3:GetObjectRetention and s3:PutObjectRetention, then "
         "run 'ringstack protect now'",
         0, 0},
    [ATTENTION_SMART] = {"smart", "no longer gets SMART data from the disk ", "",
                         "run 'smartctl -a' on that disk, and check its cable", 0, 25 * MINUTE_S},
    [ATTENTION_RESERVE] = {"reserve", "keeps too little memory from its servers", "",
                           "raise 'reserved-memory' or lower 'memory' in node.conf, and restart the node", 0,
                           0},
    [ATTENTION_ERASURE] = {"erasure", "could not erase the removed drive ", "",
                           "repeat its removal on that node, or wipe the disk", 0, HOUR_S},
    [ATTENTION_SECRETS] = {"secrets", "sees an unfinished replacement of secrets", "",
                           "run 'ringstack cluster replace-secrets' on a control node, and do what it says",
                           0, 0},
    [ATTENTION_FROZEN_GUEST] = {"frozen_guest", "could not thaw the file systems of server ",
                                " after a snapshot",
                                "run 'fsfreeze --unfreeze' in the guest, or 'openstack server reboot --hard'",
                                0, HOUR_S},
};

/* A fault that nobody clears must go on happening to count as lasting. */
static bool is_due(const struct action *action, const struct attention *entry, int64_t now_s)
{
    if (entry->last_s == 0)
        return false;
    if (action->keep_s == 0)
        return now_s - entry->raised_s >= action->hold_s;
    return entry->last_s - entry->first_s >= action->hold_s && now_s - entry->last_s < action->keep_s;
}

static int tell_action(const struct action *action, const struct attention *entry, struct arena *arena,
                       Rs__ProxyFailuresReply *reply)
{
    Rs__NeededAction *told = record_new(arena, &rs__needed_action__descriptor);

    if (!told)
        return -ENOMEM;
    told->id = arena_printf(arena, "%s%s%s", action->name, entry->subject[0] ? "/" : "", entry->subject);
    told->cause = arena_printf(arena, "%s%s%s%s%s", action->before, entry->subject, action->after,
                               entry->detail[0] ? ": " : "", entry->detail);
    told->fix = (char *)(uintptr_t)action->fix;
    reply->actions[reply->n_actions++] = told;
    return told->id && told->cause ? 0 : -ENOMEM;
}

int health_tell_actions(uint32_t roles, int64_t now_s, struct arena *arena, Rs__ProxyFailuresReply *reply)
{
    struct attention entries[ATTENTION_SUBJECTS_MAX];
    int rc = 0;

    /* A mere compute host must not learn the names of records. */
    if (!(roles & (NODE_CONTROL | NODE_PROXY | NODE_STORAGE)))
        return 0;
    reply->actions = arena_array(arena, Rs__NeededAction *, NAMED_MAX);
    if (!reply->actions)
        return -ENOMEM;
    for (int kind = 0; kind < ATTENTION_KINDS; kind++) {
        assert(actions[kind].name);
        attention_list(kind, entries);
        for (int i = 0; rc == 0 && i < ATTENTION_SUBJECTS_MAX && reply->n_actions < NAMED_MAX; i++)
            if (is_due(&actions[kind], &entries[i], now_s))
                rc = tell_action(&actions[kind], &entries[i], arena, reply);
    }
    return rc;
}

void health_take_actions(struct told_faults *told, uint32_t node, const Rs__ProxyFailuresReply *reply)
{
    for (size_t i = 0; i < reply->n_actions && i < NAMED_MAX && told->action_count < TOLD_ACTIONS_MAX; i++) {
        struct told_action *action = &told->actions[told->action_count++];

        action->node = node;
        snprintf(action->id, sizeof action->id, "%s", reply->actions[i]->id);
        snprintf(action->cause, sizeof action->cause, "%s", reply->actions[i]->cause);
        snprintf(action->fix, sizeof action->fix, "%s", reply->actions[i]->fix);
    }
}

void health_check_actions(const struct judging *j)
{
    const struct told_faults *told = j->facts->told;

    for (uint32_t i = 0; told && i < told->action_count; i++) {
        const struct told_action *action = &told->actions[i];

        found(j, CHECK_ACTION_NEEDED, HEALTH_WARN,
              subject_on(action->node, subject_named(KIND_FAULT, "%u/%s", action->node, action->id)),
              action->fix, "node %u %s", action->node, action->cause);
    }
}
