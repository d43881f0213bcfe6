/* cmd/cluster/cluster_reset_admin.c - `ringstack cluster reset-admin`: root takes the user admin back. */
#include <stdio.h>

#include "cmd/client.h"
#include "cmd/cluster_form.h"

static void print_list(const json_t *answer, const char *member, const char *heading)
{
    const json_t *list = json_object_get(answer, member);

    if (json_array_size(list))
        printf("\n%s:\n", heading);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *entry = json_array_get(list, i);

        printf("  %-23s ", string_of(entry, "kind"));
        print_plain(stdout, string_of(entry, "id"));
        putchar(' ');
        print_plain(stdout, string_of(entry, "name"));
        putchar('\n');
    }
}

static void print_report(const json_t *answer, bool after_theft)
{
    printf("The tokens of admin have ended. The new password is OS_PASSWORD in %s\n",
           string_of(answer, "openrc"));
    print_list(answer, "repaired", "Repaired");
    print_list(answer, "revoked", "Deleted or disabled");
    print_list(answer, "remaining", "These still give access");
    if (flag_of(answer, "truncated"))
        puts("\nThere are more than these lists show.");
    if (after_theft)
        puts("\nA thief may also have added a node, or replaced the recovery key. See 'ringstack cluster "
             "status' and 'ringstack cluster recovery-key check FILE'.");
    else
        puts("\nIf the password was stolen, run the command again with --revoke --disable-other-admins.");
}

int cluster_run_reset_admin(int argc, char **argv)
{
    bool revoke = false, disable = false;
    const struct cli_option options[] = {
        {"revoke", CLI_BOOL, NULL,
         "delete admin's application credentials, S3 keys, trusts and OAuth tokens, and all join tokens",
         &revoke, 0, 0},
        {"disable-other-admins", CLI_BOOL, NULL, "disable every other user with admin rights", &disable, 0,
         0},
        CLI_END};
    struct client c = {{"ringstack cluster reset-admin",
                        "Give the user admin a new password and its rights back, and end its tokens. Run it "
                        "on a proxy node. After a theft, give both options.",
                        NULL, 0, 0, options},
                       .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    json_t *request = json_pack("{s:b, s:b}", "revoke", revoke, "disable_other_admins", disable), *answer;
    if (client_call(&c, "POST", "/cluster/reset-admin", request, &answer) != 0)
        return client_failed(&c);
    if (c.json)
        print_json(answer);
    else
        print_report(answer, revoke && disable);
    bool incomplete = flag_of(answer, "join_tokens_remain");
    json_decref(answer);
    if (!incomplete)
        return 0;
    error_set(
        &c.err, -E_FORBIDDEN,
        "a join token could not be deleted; run the command again on a proxy that has the control role");
    return client_failed(&c);
}
