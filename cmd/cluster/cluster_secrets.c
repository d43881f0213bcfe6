/* cmd/cluster/cluster_secrets.c - `ringstack cluster replace-secrets`. The node does one round for each call. */
#include <stdio.h>
#include <string.h>

#include "base/daemon.h"
#include "cmd/client.h"
#include "cmd/cluster/cluster_wait.h"
#include "cmd/cluster_form.h"

enum {
    PAUSE_MS = 150,
    LONG_PAUSE_MS = 2000,
    TELL_AFTER_MS = 5000,
    TIMEOUT_S = 900,
    TIMEOUT_MAX_S = 7 * 24 * 3600
};

static const char *const stages[][2] = {
    {"add", "Giving the new secrets to every node"},
    {"use", "Starting to use them"},
    {"overlap", "Checking that every node accepts both the old and the new secrets"},
    {"sign", "Making the new CA the one that signs"},
    {"renew", "Renewing the certificates"},
    {"drop", "Ending the old secrets"},
};

static bool is_at(const json_t *answer, const char *stage)
{
    return strcmp(string_of(answer, "stage"), stage) == 0;
}

static void print_stage(const json_t *answer)
{
    for (size_t i = 0; i < sizeof stages / sizeof stages[0]; i++)
        if (is_at(answer, stages[i][0]))
            printf("%s\n", stages[i][1]);
}

static void print_waiting(FILE *out, const json_t *answer)
{
    const json_t *waiting = json_object_get(answer, "waiting");

    for (size_t i = 0; i < json_array_size(waiting); i++) {
        fprintf(out, "  waiting for node %" JSON_INTEGER_FORMAT ": ",
                number_of(json_array_get(waiting, i), "node"));
        print_plain(out, string_of(json_array_get(waiting, i), "why"));
        fputc('\n', out);
    }
}

static void print_overlap(const json_t *answer)
{
    puts("The old and the new secrets are both valid. Before you finish:");
    if (flag_of(answer, "replaces_ca"))
        puts("  - Give clients tls/ca.pem, openrc or s3.env again. They now have both CAs.");
    puts("  - Let clients log in again, and renew their temporary S3 credentials. Older ones will end.\n"
         "  - Reconnect outside NBD clients with the name that their attachment shows now.\n"
         "  - Give outside metadata proxies the new metadata.secret.\n"
         "Then run: ringstack cluster replace-secrets --finish");
}

static void print_done(const json_t *answer)
{
    bool ca = flag_of(answer, "replaces_ca");

    printf("Replaced:\n%s"
           "  - the keys of tokens, and the key that seals stored credentials\n"
           "  - the secrets of NBD names, of the metadata service and of router claims\n"
           "  - the master key, for what is encrypted from now on\n"
           "Join tokens were deleted. OAuth 1 consumers have to be created again.\n"
           "Not replaced:\n%s"
           "  - the recovery key: ringstack cluster recovery-key create --replace\n"
           "  - the keys of data that is encrypted already, and KMS keys\n"
           "  - users' passwords and keys, and the credentials of outside services\n"
           "  - each node's own private keys\n"
           "%sAfter a theft, go on with \"After a theft\" in the manual.\n",
           ca ? "  - the CA, and the certificates of the nodes, etcd and the APIs\n" : "",
           ca ? "" : "  - the CA, since this is a dev cloud or has an external etcd\n",
           ca ? "Give clients tls/ca.pem again, so that they stop trusting the old CA.\n"
                "Save a control node's tls directory again. Nodes refuse the older copy.\n"
              : "");
}

static void print_state(const json_t *answer)
{
    char age[32];

    duration_text(age, number_of(answer, "seconds"));
    if (is_at(answer, "none")) {
        puts("No replacement is recorded.");
    } else if (is_at(answer, "done")) {
        printf("The last replacement ended %s ago.\n", age);
        print_done(answer);
    } else if (is_at(answer, "overlap")) {
        print_overlap(answer);
    } else {
        printf("A replacement has been at this step for %s. It goes on only while the command runs.\n", age);
        print_stage(answer);
    }
}

static bool has_arrived(const json_t *answer, bool finish)
{
    if (is_at(answer, "overlap"))
        return !finish && json_array_size(json_object_get(answer, "waiting")) == 0;
    return is_at(answer, "done") || is_at(answer, "none");
}

/* The control store pauses when its members restart. */
static bool is_passing(int rc)
{
    return rc == -E_UNAVAILABLE || rc == -E_UNSURE || rc == -E_CONDITION || rc == -ETIMEDOUT ||
           rc == -E_CLOSED || rc == -E_OVERLOAD || rc == -EAGAIN;
}

struct progress {
    json_t *last;     /* The last answer. */
    int64_t since_ms; /* When that began to be the answer. */
    bool told;
};

/* Most waits last one round, and are not worth a line. Takes 'answer'. */
static void report(const struct client *c, struct progress *p, json_t *answer)
{
    bool moved = !is_at(p->last, string_of(answer, "stage"));

    if (moved || !json_equal(json_object_get(p->last, "waiting"), json_object_get(answer, "waiting"))) {
        p->since_ms = daemon_now_ms();
        p->told = false;
    }
    if (moved && !c->json)
        print_stage(answer);
    if (!p->told && daemon_now_ms() - p->since_ms >= TELL_AFTER_MS) {
        print_waiting(c->json ? stderr : stdout, answer);
        p->told = true;
    }
    fflush(stdout);
    json_decref(p->last);
    p->last = answer;
}

static int drive(struct client *c, bool finish, uint64_t timeout_s, struct progress *p)
{
    int64_t deadline_ms = wait_deadline(timeout_s);

    for (int failed = 0;;) {
        json_t *answer = NULL;
        int rc = client_call(c, "POST", "/cluster/secrets",
                             json_pack("{s:b, s:b}", "begin", !p->last, "finish", finish), &answer);

        /* -E_CONDITION: another command has moved the stage. */
        if (rc && rc != -E_CONDITION && (!p->last || !is_passing(rc)))
            return rc;
        if (rc && rc != failed)
            fprintf(stderr, "  trying again: %s\n", c->err.text);
        failed = rc;
        if (rc == 0)
            report(c, p, answer);
        if (rc == 0 && has_arrived(answer, finish))
            return 0;
        if (!wait_goes_on(deadline_ms)) {
            print_waiting(stderr, answer);
            return error_set(&c->err, -ETIMEDOUT, "the replacement is unfinished; run the command again");
        }
        wait_pause(p->told || rc ? LONG_PAUSE_MS : PAUSE_MS);
    }
}

int cluster_run_replace_secrets(int argc, char **argv)
{
    bool finish = false, show = false;
    uint64_t timeout_s = TIMEOUT_S;
    const struct cli_option options[] = {
        {"finish", CLI_BOOL, NULL, "end the old secrets, once clients have the new ones", &finish, 0, 0},
        {"status", CLI_BOOL, NULL, "only show how far the replacement is", &show, 0, 0},
        {"timeout", CLI_SECONDS, "TIME", "stop waiting for nodes after this time (default: 15 minutes)",
         &timeout_s, 1, TIMEOUT_MAX_S},
        CLI_END};
    struct client c = {{"ringstack cluster replace-secrets",
                        "Replace the CA and the other secrets of the running cloud, or resume that. The old "
                        "ones stay valid until --finish. Run it on a control node.",
                        NULL, 0, 0, options},
                       .has_json = true};
    struct progress progress = {0};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (show && finish)
        return cli_usage(&c.command, "--status cannot be combined with --finish");
    if (show)
        return client_run(&c, "GET", "/cluster/secrets", NULL, print_state);
    client_pin_node(&c);
    int rc = drive(&c, finish, timeout_s, &progress);
    if (rc == 0)
        (c.json ? print_json : print_state)(progress.last);
    json_decref(progress.last);
    return rc ? client_failed(&c) : 0;
}
