/* proxy/aws/call.h - one call of an AWS service; for those who write a service.
 *
 * A service is a struct aws_service with its operations as rows, listed in services.c. An operation's function returns 0
 * when it replied, what aws_error() returns, or a negative code (base/error.h), which is told as a fault of ours. Before
 * it runs, handle.c has read the body and proved who asks; what the requester may do is for the service to say. */
#ifndef PROXY_AWS_CALL_H
#define PROXY_AWS_CALL_H

#include "base/text.h"
#include "proxy/aws/aws.h"

enum {
    AWS_BODY_MAX = 256 * 1024,           /* The longest policy of IAM, percent-encoded, takes 25 KiB; SNS has 256 KiB. */
    AWS_FIELDS_MAX = 1024,               /* Of a form: lists and tags have two or three for each item. */
    AWS_REPLY_MAX = 4 * 1024 * 1024,
    AWS_FAILED = 1                       /* aws_error() said why. */
};

struct aws_call;
typedef WAITS int (*aws_fn)(struct aws_call *c);

struct aws_operation {
    const char *name;                    /* "CreateKey" */
    aws_fn      fn;                      /* NULL: known, but not built: 501. */
    bool        anonymous;               /* Needs no signature; c->who may be NULL. */
    int         kind;                    /* For functions that serve several operations. */
};

struct aws_service {
    const char *name;                    /* As in scopes: "kms". Also of logs. */
    /* One of these: what stands before the operation's name in X-Amz-Target, or the Version of its forms. */
    const char *target, *version;
    const char *xmlns;                   /* Of answers to forms. */
    const struct aws_operation *operations;
    size_t      operation_count;         /* 0: the service is not built: 501. */
};
extern const struct aws_service kms_service;             /* proxy/kms/api.c */

struct aws_call {
    struct aws                 *aws;
    struct http_request        *rq;
    struct arena               *arena;
    const struct aws_service   *service;
    const struct aws_operation *op;
    const struct identity_context *who;  /* A copy in the arena. */
    struct slice                body;
    struct http_query          *fields;  /* Of a form. */
    uint32_t                    field_count;
    struct error                err;
    int                         status;  /* After aws_error(). */
    const char                 *code;
};

/* A field of the form; data NULL: it is not there. */
struct slice aws_field(const struct aws_call *c, const char *name);

/* --- Answers (reply.c). --- */
/* "return aws_error(c, 404, "NoSuchEntity", "There is no user %s.", name)"; 'code' is a literal. */
int aws_error(struct aws_call *c, int status, const char *code, const char *format, ...) PRINTF_LIKE(4, 5);
WAITS int aws_reply_json(struct aws_call *c, struct slice json);
/* <NameResponse><NameResult>, what the caller writes, and the end of both with the request id. The second replies and
 * frees the text; -ENOMEM when the text failed. */
void aws_result_begin(const struct aws_call *c, struct text *xml);
WAITS int aws_result_reply(struct aws_call *c, struct text *xml);
/* For handle.c: what s3_authenticate() said of a signature, and any error, as the service's protocol has them. */
int  aws_signature_error(struct aws_call *c, int s3_code);
WAITS void aws_reply_error(struct aws_call *c, int code);

#endif
