/* proxy/backup/target/check.c - which settings make a target. */
#include <openssl/err.h>
#include <openssl/pem.h>

#include "base/http/client.h"
#include "identity/aws_signature.h"
#include "proxy/backup/target/target.h"
#include "proxy/backup/target/verification.h"

#define LOWER_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"
#define LETTERS_DIGITS LOWER_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

enum {
    WORD_MAX = 255,
    CA_MAX = 64 * 1024,
    RATE_MIN = 16 * 1024 /* Below it, servers time out between the pieces of a request. */
};

static bool is_made_of(const char *text, const char *alphabet, size_t size_max)
{
    return strlen(text) <= size_max && text[strspn(text, alphabet)] == '\0';
}

/* Printable ASCII without blanks. */
static bool is_token(const char *text, size_t size_max)
{
    for (const char *c = text; *c; c++)
        if (*c <= ' ' || *c > '~')
            return false;
    return text[0] && strlen(text) <= size_max;
}

static bool is_endpoint(const char *endpoint)
{
    struct http_url url;

    return is_made_of(endpoint, LETTERS_DIGITS "-._~:/[]", HTTP_URL_MAX) &&
           http_url_parse(endpoint, &url) == 0 && endpoint[strlen(endpoint) - 1] != '/';
}

static bool is_prefix(const char *prefix)
{
    if (!prefix[0])
        return true;
    return is_made_of(prefix, LETTERS_DIGITS "-._/", WORD_MAX) && prefix[0] != '/' &&
           prefix[strlen(prefix) - 1] == '/' && !strstr(prefix, "//") && !strstr(prefix, "./");
}

static bool has_certificate(const char *pem)
{
    BIO *in = BIO_new_mem_buf(pem, -1);
    X509 *certificate = in ? PEM_read_bio_X509(in, NULL, NULL, "") : NULL;
    bool found = certificate != NULL;

    X509_free(certificate);
    BIO_free(in);
    ERR_clear_error();
    return found;
}

static int check_swift(const Rs__Target *t, struct error *err)
{
    if (!is_made_of(t->realm, LETTERS_DIGITS "-_", TARGET_NAME_MAX))
        return error_set(err, -E_SYNTAX, "a realm's name has up to %d letters, digits, '-' and '_'",
                         TARGET_NAME_MAX);
    if (t->access_key[0] || t->region[0] || t->bucket[0] || t->prefix[0])
        return error_set(err, -E_SYNTAX,
                         "a target with a realm takes no access key, region, bucket or prefix");
    return 0;
}

static int check_s3(const Rs__Target *t, struct error *err)
{
    if (!is_token(t->access_key, WORD_MAX) || strpbrk(t->access_key, ",/"))
        return error_set(err, -E_SYNTAX, "the access key is missing, too long, or has a blank, ',' or '/'");
    if (!t->region[0] || !is_made_of(t->region, LETTERS_DIGITS "-_.", TARGET_NAME_MAX))
        return error_set(err, -E_SYNTAX, "the region must be a name such as us-east-1");
    if (!is_made_of(t->bucket, LETTERS_DIGITS "-._", WORD_MAX) || t->bucket[0] == '.')
        return error_set(err, -E_SYNTAX, "the bucket must be a bare name, without s3:// or a path");
    if (!is_prefix(t->prefix))
        return error_set(err, -E_SYNTAX,
                         "the prefix must be a relative path of letters, digits, '-', '.' and '_'");
    if (t->prefix[0] && !t->bucket[0])
        return error_set(err, -E_SYNTAX, "a prefix needs a bucket");
    return 0;
}

int target_check(const struct target_settings *settings, struct error *err)
{
    const Rs__Target *t = &settings->record;

    if (!t->name[0] || t->name[0] == '-' || !is_made_of(t->name, LOWER_DIGITS "-", TARGET_NAME_MAX))
        return error_set(err, -E_SYNTAX, "a target's name has up to %d lower-case letters, digits and '-'",
                         TARGET_NAME_MAX);
    if (!is_endpoint(t->endpoint))
        return error_set(
            err, -E_SYNTAX,
            "the endpoint must be a URL such as https://s3.example.org:9000, without a user or query");
    if (!settings->secret || !settings->secret[0] || strlen(settings->secret) > AWS_SECRET_MAX ||
        strpbrk(settings->secret, "\r\n"))
        return error_set(err, -E_SYNTAX, "the secret key must be one line of 1 to %d bytes", AWS_SECRET_MAX);
    if (t->ca[0] && strncasecmp(t->endpoint, "https:", 6) != 0)
        return error_set(err, -E_SYNTAX, "a certificate authority needs an https endpoint");
    if (t->ca[0] && (strlen(t->ca) > CA_MAX || !has_certificate(t->ca) || strstr(t->ca, "PRIVATE KEY")))
        return error_set(err, -E_SYNTAX,
                         "the certificate authority must be up to %d KiB of PEM certificates, "
                         "without a private key",
                         CA_MAX / 1024);
    if (t->bytes_per_s && t->bytes_per_s < RATE_MIN)
        return error_set(err, -E_SYNTAX, "the bandwidth limit must be at least %dK a second",
                         RATE_MIN / 1024);
    if (t->verify_days > VERIFY_DAYS_MAX)
        return error_set(err, -E_SYNTAX, "the verification period is at most %d days", VERIFY_DAYS_MAX);
    if (t->verify_budget < -1)
        return error_set(err, -E_SYNTAX,
                         "the verification budget is a number of bytes, 0 for the default, or -1 for none");
    if (t->verify_budget && !t->bucket[0])
        return error_set(err, -E_SYNTAX, "a verification budget needs a bucket for backups");
    if (t->n_projects > TARGET_PROJECTS_MAX)
        return error_set(err, -E_LIMIT, "a target names at most %d projects; allow all", TARGET_PROJECTS_MAX);
    return t->realm[0] ? check_swift(t, err) : check_s3(t, err);
}
