/* proxy/aws/reply.c - answers of AWS services: JSON 1.1, and the XML of the query protocol. */
#include <stdio.h>

#include "base/http/failure.h"
#include "proxy/aws/account.h"
#include "proxy/aws/call.h"
#include "proxy/aws/xml.h"

/* Without a service: what the request's headers promise. */
static bool speaks_json(const struct aws_call *c)
{
    return c->service ? c->service->target != NULL : http_header(c->rq, "X-Amz-Target").data != NULL;
}

static void begin(struct aws_call *c, int status)
{
    http_reply_begin(c->rq, status);
    http_reply_header(c->rq, "x-amzn-RequestId", slice_str(c->rq->trace));
}

int aws_reply_json(struct aws_call *c, struct slice json)
{
    begin(c, 200);
    http_reply_body(c->rq, "application/x-amz-json-1.1", json);
    return 0;
}

static void element(struct text *xml, const char *open, const struct aws_call *c, const char *end)
{
    text_add(xml, slice_str(open));
    text_add(xml, slice_str(c->op->name));
    text_add(xml, slice_str(end));
}

void aws_result_begin(const struct aws_call *c, struct text *xml)
{
    element(xml, "<", c, "Response xmlns=\"");
    text_add(xml, slice_str(c->service->xmlns));
    element(xml, "\"><", c, "Result>");
}

int aws_result_reply(struct aws_call *c, struct text *xml)
{
    bool failed;

    element(xml, "</", c, "Result>");
    xml_open(xml, "ResponseMetadata");
    xml_leaf(xml, "RequestId", slice_str(c->rq->trace));
    xml_close(xml, "ResponseMetadata");
    element(xml, "</", c, "Response>");
    if (!xml->failed && c->who && account_wants_number(c->rq)) {
        struct text numbered = { .limit = xml->limit };
        account_show_number(text_slice(xml), c->who->project_id, &numbered);
        text_done(xml);
        *xml = numbered;
    }
    failed = xml->failed;
    if (!failed) {
        begin(c, 200);
        http_reply_body(c->rq, "text/xml", text_slice(xml));
    }
    text_done(xml);
    return failed ? -ENOMEM : 0;
}

/* --- Errors. --- */

int aws_error(struct aws_call *c, int status, const char *code, const char *format, ...)
{
    va_list args;

    c->status = status;
    c->code = code;
    c->err.code = AWS_FAILED;
    va_start(args, format);
    vsnprintf(c->err.text, sizeof c->err.text, format, args);
    va_end(args);
    return AWS_FAILED;
}

/* What is wrong with a signature, in the words of the query protocol and of JSON. AWS: "Common errors" of IAM and KMS. */
int aws_signature_error(struct aws_call *c, int s3_code)
{
    static const struct {
        int         s3_code, status;
        const char *query, *json;
    } table[] = {
        { S3_MISSING_SECURITY_HEADER, 403, "MissingAuthenticationToken", "MissingAuthenticationTokenException" },
        { S3_INVALID_ACCESS_KEY_ID, 403, "InvalidClientTokenId", "UnrecognizedClientException" },
        { S3_INVALID_TOKEN, 403, "InvalidClientTokenId", "UnrecognizedClientException" },
        { S3_EXPIRED_TOKEN, 403, "ExpiredToken", "ExpiredTokenException" },
        { S3_SIGNATURE_DOES_NOT_MATCH, 403, "SignatureDoesNotMatch", "InvalidSignatureException" },
        { S3_REQUEST_TIME_TOO_SKEWED, 403, "SignatureDoesNotMatch", "InvalidSignatureException" },
        { 0, 400, "IncompleteSignature", "IncompleteSignatureException" },
    };
    size_t i = 0;

    while (table[i].s3_code && table[i].s3_code != s3_code)
        i++;
    if (s3_code == S3_MISSING_SECURITY_HEADER)
        error_set(&c->err, s3_code, "The request is not signed.");
    c->status = speaks_json(c) ? 400 : table[i].status;
    c->code = speaks_json(c) ? table[i].json : table[i].query;
    return AWS_FAILED;
}

static void own_fault(struct aws_call *c, int code)
{
    http_failure_cause(c->rq, code);
    c->status = error_http(code) == 503 || code == -ETIMEDOUT ? 503 : 500;
    c->code = speaks_json(c) ? (c->status == 503 ? "DependencyTimeoutException" : "KMSInternalException")
                             : (c->status == 503 ? "ServiceUnavailable" : "InternalFailure");
    error_set(&c->err, code, "%s", c->status == 503 ? "The service is not available now; try again."
                                                     : "An internal error occurred; try again.");
}

void aws_reply_error(struct aws_call *c, int code)
{
    struct text t = { .limit = AWS_REPLY_MAX };

    if (code < 0)
        own_fault(c, code);
    begin(c, c->status);
    if (c->status == 503)
        http_reply_header(c->rq, "Retry-After", SLICE("1"));
    if (speaks_json(c)) {
        text_lit(&t, "{\"__type\":");
        text_json(&t, slice_str(c->code));
        text_lit(&t, ",\"message\":");
        text_json(&t, slice_str(c->err.text));
        text_lit(&t, "}");
    } else {
        text_lit(&t, "<ErrorResponse xmlns=\"");
        text_add(&t, slice_str(c->service ? c->service->xmlns : "http://webservices.amazon.com/"));
        text_lit(&t, "\"><Error>");
        xml_leaf(&t, "Type", c->status < 500 ? SLICE("Sender") : SLICE("Receiver"));
        xml_leaf(&t, "Code", slice_str(c->code));
        xml_leaf(&t, "Message", slice_str(c->err.text));
        text_lit(&t, "</Error>");
        xml_leaf(&t, "RequestId", slice_str(c->rq->trace));
        text_lit(&t, "</ErrorResponse>");
    }
    http_reply_body(c->rq, speaks_json(c) ? "application/x-amz-json-1.1" : "text/xml", t.failed ? SLICE_NONE : text_slice(&t));
    text_done(&t);
}
