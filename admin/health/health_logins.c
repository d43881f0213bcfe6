/* admin/health/health_logins.c - the checks of the directories of company logins. */
#include <stdio.h>

#include "admin/health/health_judging.h"
#include "admin/services.h"
#include "base/json.h"
#include "identity/logins.h"

static void check_readable(const struct judging *j, const json_t *directory)
{
    const char *why = json_text_of(directory, "error");
    bool locked_out = json_is_true(json_object_get(directory, "locked_out"));

    if (!locked_out && !why[0])
        return;
    found(j, CHECK_DIRECTORY_DOWN, locked_out ? HEALTH_ERROR : HEALTH_WARN,
          subject_named(KIND_DIRECTORY, "%s", json_text_of(directory, "name")),
          "bring it back, or correct its settings with 'ringstack login ldap'",
          "the directory of domain %s cannot be read%s%s%s", json_text_of(directory, "name"),
          locked_out ? ", so its users are locked out" : "", why[0] ? ": " : "", why);
}

static void check_complete(const struct judging *j, const json_t *directory)
{
    const json_t *missing = json_object_get(directory, "missing");
    const char *domain = json_text_of(directory, "name");
    long long users = json_number_of(missing, "users"), locked_out = json_number_of(missing, "locked_out");
    bool lapsed = json_is_true(json_object_get(missing, "memberships_lapsed"));
    char cause[CAUSE_MAX], fix[CAUSE_MAX];

    if (users)
        snprintf(cause, sizeof cause,
                 "the directory of domain %s no longer lists %lld user%s, of whom %lld are locked out so far",
                 domain, users, users == 1 ? "" : "s", locked_out);
    else if (lapsed)
        snprintf(cause, sizeof cause,
                 "the directory of domain %s lost groups or many members, whose roles have ended", domain);
    else if (json_is_true(json_object_get(missing, "memberships")))
        snprintf(cause, sizeof cause,
                 "the directory of domain %s lost groups or many members, which end with the grace period",
                 domain);
    else
        return;
    snprintf(fix, sizeof fix,
             "repair the directory, or if the change is meant, run 'ringstack login confirm %s'", domain);
    found(j, CHECK_DIRECTORY_SHRANK, locked_out || lapsed ? HEALTH_ERROR : HEALTH_WARN,
          subject_named(KIND_DIRECTORY, "%s", domain), fix, "%s", cause);
}

static void check_iam_groups(const struct judging *j, const json_t *directory)
{
    const char *group = json_text_of(directory, "unmatched_iam_group");

    if (!group[0])
        return;
    found(j, CHECK_POLICY_KEYS, HEALTH_WARN,
          subject_named(KIND_DIRECTORY, "%s", json_text_of(directory, "name")),
          "rename the IAM group as its entry was renamed, or delete it",
          "the IAM group %s of project %s is named after no group or user of its login", group,
          json_text_of(directory, "s3_project"));
}

void health_check_logins(const struct judging *j)
{
    struct identity *identity = j->cloud->services->identity;
    json_t *logins = identity ? logins_describe(identity) : NULL;
    const json_t *directories = json_object_get(logins, "directories");

    for (size_t i = 0; i < json_array_size(directories); i++) {
        check_readable(j, json_array_get(directories, i));
        check_complete(j, json_array_get(directories, i));
        check_iam_groups(j, json_array_get(directories, i));
    }
    json_decref(logins);
}
