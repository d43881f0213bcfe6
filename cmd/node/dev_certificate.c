/* cmd/node/dev_certificate.c - the CA and the certificate of a `ringstack dev` that listens beyond loopback. */
#include <ifaddrs.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/members/certificates.h"
#include "cluster/ring_file.h"
#include "cmd/node/cloud_https.h"

enum { NAME_BYTES = 256 };

struct names {
    char text[CA_MORE_NAMES_MAX][NAME_BYTES];
    const char *list[CA_MORE_NAMES_MAX + 1];
    uint32_t count;
};

static void add_name(struct names *names, const char *name)
{
    if (names->count == CA_MORE_NAMES_MAX)
        return;
    snprintf(names->text[names->count], sizeof names->text[0], "%s", name);
    names->list[names->count] = names->text[names->count];
    names->count++;
}

/* By which clients may know this machine. */
static void gather_names(const struct cloud_plan *plan, struct names *names)
{
    char name[NAME_BYTES] = "";
    struct ifaddrs *all;

    add_name(names, "localhost");
    if (gethostname(name, sizeof name - 1) == 0)
        add_name(names, name);
    for (uint32_t i = 0; i < plan->s3_host_count; i++) {
        add_name(names, plan->s3_hosts[i]);
        snprintf(name, sizeof name, "*.%s", plan->s3_hosts[i]);
        add_name(names, name);
    }
    if (getifaddrs(&all) != 0)
        return;
    for (const struct ifaddrs *one = all; one; one = one->ifa_next)
        if (one->ifa_addr && getnameinfo(one->ifa_addr, sizeof(struct sockaddr_in6), name, sizeof name, NULL,
                                         0, NI_NUMERICHOST) == 0)
            add_name(names, name);
    freeifaddrs(all);
}

static int write_pem(const struct cloud_plan *plan, const char *name, const char *text, struct error *err)
{
    char path[ENV_PATH_MAX];

    snprintf(path, sizeof path, "%.900s/tls/%s", plan->data, name);
    return ring_file_write_secret(path, slice_str(text), err);
}

/* The certificate is written last: a CA that has one is complete. */
static int load_authority(const struct cloud *cloud, char **ret_key, char **ret_cert, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;

    if (access(cloud->certificates->public_ca, F_OK) == 0) {
        int rc = certificates_read(plan->data, "ca-key.pem", ret_key, err);
        return rc ? rc : certificates_read(plan->data, "ca.pem", ret_cert, err);
    }
    int rc = ca_make("ringstack dev", cloud_wall_s(cloud), ret_key, ret_cert, err);
    if (rc == 0)
        rc = write_pem(plan, "ca-key.pem", *ret_key, err);
    return rc ? rc : write_pem(plan, "ca.pem", *ret_cert, err);
}

/* Credential files name the CA, and are read from other directories. So the paths are absolute. */
static int name_files(struct cloud *cloud, struct error *err)
{
    struct cloud_plan *plan = cloud->growing;
    char data[PATH_MAX];

    const char *folder = realpath(plan->data, data) ? arena_printf(&cloud->arena, "%s/tls", data) : NULL;
    if (!folder || (mkdir(folder, 0700) != 0 && errno != EEXIST))
        return error_set(err, -errno, "cannot create %.150s/tls: %s", plan->data, strerror(errno));
    cloud->certificates->public_ca = arena_printf(&cloud->arena, "%s/ca.pem", folder);
    plan->tls_cert = arena_printf(&cloud->arena, "%s/public.pem", folder);
    plan->tls_key = plan->tls_cert; /* One file has both, so that they change together. */
    return cloud->certificates->public_ca && plan->tls_cert ? 0 : error_set(err, -ENOMEM, "no memory");
}

int dev_certificate_issue(struct cloud *cloud, struct error *err)
{
    char *ca_key = NULL, *ca = NULL, *key = NULL, *request = NULL, *cert = NULL, serial[TLS_SERIAL_MAX];
    char both[2 * CA_PEM_MAX];
    struct names names = {0};
    struct ca_subject subject = {.address = cloud_own_host(cloud),
                                 .more_names = names.list,
                                 .usage = CA_SERVER,
                                 .issued_s = cloud_wall_s(cloud),
                                 .expires_s = cloud_wall_s(cloud) + CA_LIFETIME_S,
                                 .serial = serial};
    int rc = cloud->plan->tls_cert ? 0 : name_files(cloud, err);

    gather_names(cloud->plan, &names);
    if (rc == 0)
        rc = load_authority(cloud, &ca_key, &ca, err);
    if (rc == 0)
        rc = ca_new_serial(serial, err);
    if (rc == 0)
        rc = ca_request("dev", &key, &request, err);
    if (rc == 0)
        rc = ca_sign(ca_key, ca, request, &subject, &cert, err);
    if (rc == 0) {
        snprintf(both, sizeof both, "%s%s", cert, key);
        rc = write_pem(cloud->plan, "public.pem", both, err);
    }
    free(ca_key);
    free(ca);
    free(key);
    free(request);
    free(cert);
    return rc;
}
