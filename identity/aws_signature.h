/* identity/aws_signature.h - AWS Signature Versions 2 and 4, for S3, IAM, STS, KMS, Keystone's ec2tokens and
 * s3tokens, and the load generator. Callers choose what their protocol signs. Pure; any thread. */
#ifndef IDENTITY_AWS_SIGNATURE_H
#define IDENTITY_AWS_SIGNATURE_H

#include "base/http/http.h"

enum { SHA256_BYTES = 32, SHA256_HEX = 64, SHA1_BYTES = 20, AWS_SECRET_MAX = 256, AWS_SIGNATURE_MAX = 65 };

void hash_sha256(struct slice text, uint8_t ret_digest[SHA256_BYTES]);
void hmac_sha256(struct slice key, struct slice text, uint8_t ret_digest[SHA256_BYTES]);
void hmac_sha1(struct slice key, struct slice text, uint8_t ret_digest[SHA1_BYTES]);
/* Both take the same time wherever the difference is. */
bool equal_secret(const void *a, const void *b, size_t size);
bool aws_signature_equal(struct slice given, const char *expected);

/* "name=value&..." without the parameter 'skip' (may be NULL). AWS sorts after percent-encoding, Keystone's
 * clients before. data NULL: no memory. */
enum aws_query_order { AWS_SORT_ENCODED, AWS_SORT_DECODED };
struct slice aws_canonical_query(struct arena *arena, const struct http_query *query, uint32_t count,
                                 const char *skip, enum aws_query_order order);

/* The signature of S3's Version 2, in base64. */
void sigv2_sign(struct slice secret, struct slice to_sign, char ret[AWS_SIGNATURE_MAX]);

/* "ACCESS_KEY/DATE/REGION/SERVICE/aws4_request". The scope is all but the access key, which may be absent. */
struct sigv4_credential {
    struct slice access_key, date, region, service, scope;
};
bool sigv4_scope_parse(struct slice text, struct sigv4_credential *ret);
/* The key for one day, region and service. -E_LIMIT: the secret is empty or longer than AWS_SECRET_MAX. */
int sigv4_signing_key(struct slice secret, struct slice date, struct slice region, struct slice service,
                      uint8_t ret_key[SHA256_BYTES]);

/* Each part in its canonical form. */
struct sigv4_request {
    struct slice method, path, query, headers, signed_headers, payload_hash, timestamp, scope;
};
/* data NULL: no memory, here or for a part (whose data is NULL). */
struct slice sigv4_string_to_sign(struct arena *arena, const struct sigv4_request *request,
                                  struct slice *ret_canonical);
/* The signature, in hex. */
void sigv4_sign(const uint8_t key[SHA256_BYTES], struct slice to_sign, char ret[AWS_SIGNATURE_MAX]);

#endif
