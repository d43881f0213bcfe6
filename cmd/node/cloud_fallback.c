/* cmd/node/cloud_fallback.c - see cloud_fallback.h. */
#include "cmd/node/cloud_fallback.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "admin/cloud_actions.h"
#include "base/conn.h"
#include "base/log.h"
#include "cluster/ring_file.h"
#include "identity/policy.h"

#define PREVIOUS_VARIABLE                                                                                    \
    "RINGSTACK_PREVIOUS" /* A descriptor with the text of the configuration that worked. */
#define FAILURE_VARIABLE "RINGSTACK_FAILURE" /* Why the file's did not. */

/* Texts of configurations, on the heap. 'previous' is empty unless the start can still return to it. */
static struct slice in_use, previous;
static char failure[ERROR_TEXT_MAX];

static int read_text(const char *path, struct slice *ret, struct error *err)
{
    uint8_t *data = NULL;
    size_t size = 0;
    int rc = ring_file_read(path, &data, &size, err);

    *ret = slice_of(data, size);
    return rc;
}

static void drop_text(struct slice *text)
{
    free((void *)text->data);
    *text = (struct slice){0};
}

/* --- The files that the settings name. --- */

static int check_policy(const char *path, struct error *err)
{
    struct policy_set *set = NULL;
    struct slice text;
    int rc = read_text(path, &text, err);

    if (rc == 0)
        rc = policy_set_new(text, cloud_declare_actions, &set, err);
    policy_set_free(set);
    drop_text(&text);
    return rc;
}

static int check_tls(__typeof__(tls_new_server) *open, const char *cert, const char *key, const char *ca,
                     struct error *err)
{
    struct tls *tls = NULL;
    int rc = open(&(struct tls_options){.cert_file = cert, .key_file = key, .ca_file = ca}, &tls, err);

    tls_free(tls);
    return rc;
}

int fallback_check_files(const struct cloud_plan *plan, bool https, struct error *err)
{
    const struct control_etcd *etcd = &plan->etcd;
    int rc = 0;

    if (plan->rpc_ca)
        rc = check_tls(tls_new_server, plan->rpc_cert, plan->rpc_key, plan->rpc_ca, err);
    if (rc == 0 && etcd->members && !plan->etcd_own && etcd->ca_file)
        rc = check_tls(tls_new_client, etcd->cert_file, etcd->key_file, etcd->ca_file, err);
    if (rc || !plan->proxy)
        return rc;
    if (plan->https_port && !plan->tls_cert && !https)
        return error_set(err, -E_SYNTAX, "https-port requires HTTPS; set tls-cert and tls-key");
    if (plan->tls_cert)
        rc = check_tls(tls_new_server, plan->tls_cert, plan->tls_key, plan->nbd_ca, err);
    return rc == 0 && plan->policy_file ? check_policy(plan->policy_file, err) : rc;
}

/* --- The previous configuration. --- */

static void take_over(void)
{
    const char *number = getenv(PREVIOUS_VARIABLE), *why = getenv(FAILURE_VARIABLE);
    char path[32];

    if (number) {
        int fd = (int)strtol(number, NULL, 10);

        snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
        if (read_text(path, &previous, &(struct error){0}) == 0 && why)
            snprintf(failure, sizeof failure, "%s", why);
        close(fd);
    }
    unsetenv(PREVIOUS_VARIABLE);
    unsetenv(FAILURE_VARIABLE);
}

static void use_previous(void)
{
    drop_text(&in_use);
    in_use = previous;
    previous = (struct slice){0};
}

int fallback_load_config(const char *file, struct config **ret, struct error *err)
{
    take_over();
    if (failure[0])
        use_previous();
    else if (read_text(file, &in_use, &(struct error){0}) != 0)
        return config_load(file, ret, err); /* It reads a pipe too, and has the words for a missing file. */
    if (previous.size && slice_equal(previous, in_use))
        drop_text(&previous);
    return config_parse(in_use, file, ret, err);
}

bool fallback_is_possible(void)
{
    return previous.size > 0;
}

void fallback_choose(const char *why)
{
    assert(fallback_is_possible() && why[0]);
    use_previous();
    setenv(FAILURE_VARIABLE, why, 1);
}

void fallback_hand_on(void)
{
    char number[16];

    if (!in_use.size)
        return;
    int fd = memfd_create("node.conf", 0);
    snprintf(number, sizeof number, "%d", fd);
    if (fd < 0 || write(fd, in_use.data, in_use.size) != (ssize_t)in_use.size ||
        setenv(PREVIOUS_VARIABLE, number, 1) != 0) {
        log_warn("cloud.no_fallback", "error=%s", error_name(-errno));
        if (fd >= 0)
            close(fd);
    }
}

const char *fallback_settle(void)
{
    drop_text(&previous);
    return failure[0] ? failure : NULL;
}
