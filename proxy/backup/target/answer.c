/* proxy/backup/target/answer.c - what a target's answer means. Its text is an outsider's. */
#include "base/mutant.h"
#include "base/words.h"
#include "proxy/aws/xml.h"
#include "proxy/backup/target/private.h"

enum { CODE_MAX = 64, MESSAGE_MAX = 120, ERROR_BODY_MAX = 64 * 1024 };

/* AWS's SDKs retry these whatever the status. */
static const char *const transient_codes[] = {"InternalError",           "OperationAborted",
                                              "PriorRequestNotComplete", "RequestTimeout",
                                              "RequestTimeoutException", NULL};
static const char *const throttling_codes[] = {"BandwidthLimitExceeded",
                                               "RequestLimitExceeded",
                                               "RequestThrottled",
                                               "SlowDown",
                                               "Throttling",
                                               "ThrottlingException",
                                               "TooManyRequestsException",
                                               NULL};

int target_answer_parse_head(struct slice head, struct arena *arena, struct target_answer *answer)
{
    uint32_t lines = 1;

    for (size_t i = 0; i < head.size; i++)
        lines += head.data[i] == '\n';
    struct target_header *headers = arena_array(arena, struct target_header, lines);
    if (!headers)
        return -ENOMEM;
    answer->headers = headers;
    answer->header_count = 0;
    while (head.size) {
        struct slice value = slice_cut(&head, '\n');
        char *name = arena_str(arena, slice_trim(slice_cut(&value, ':')));
        const char *text = arena_str(arena, slice_trim(value));

        if (!name || !text)
            return -ENOMEM;
        text_lower(name);
        if (name[0])
            headers[answer->header_count++] = (struct target_header){name, text};
    }
    return 0;
}

const char *target_answer_header(const struct target_answer *answer, const char *name)
{
    for (uint32_t i = 0; i < answer->header_count; i++)
        if (strcmp(answer->headers[i].name, name) == 0)
            return answer->headers[i].value;
    return "";
}

/* Safe for logs and terminals. */
static const char *printable(struct slice text, size_t size_max, struct arena *arena)
{
    char *out = arena_str(arena, slice_of(text.data, text.size < size_max ? text.size : size_max));

    for (char *c = out; c && *c; c++)
        if (*c < ' ' || *c > '~' || *c == '"')
            *c = '?';
    return out ? out : "";
}

bool target_answer_throttles(const struct target_answer *answer)
{
    return answer->status == 429 || answer->status == 503 ||
           slice_is_one_of(slice_str(answer->code), throttling_codes);
}

int64_t target_answer_retry_after(const struct target_answer *answer, int64_t now_s)
{
    struct slice text = slice_str(target_answer_header(answer, "retry-after"));
    uint64_t seconds = 0;
    int64_t until_s, theirs_s;

    if (!slice_u64(text, &seconds) && http_date_parse(text, &until_s)) {
        if (http_date_parse(slice_str(target_answer_header(answer, "date")), &theirs_s))
            now_s = theirs_s;
        seconds = until_s > now_s ? (uint64_t)(until_s - now_s) : 0;
    }
    return seconds < TARGET_RETRY_AFTER_MAX_S ? (int64_t)seconds : TARGET_RETRY_AFTER_MAX_S;
}

const char *target_archive_class(struct slice class, struct arena *arena)
{
    if (class.size == 0 || slice_is(class, "STANDARD"))
        return NULL;
    const char *name = printable(class, CODE_MAX, arena);
    return strcasecmp(name, "GLACIER") == 0 || strcasestr(name, "ARCHIVE") ? name : NULL;
}

bool target_answer_shows_archive(const struct target_answer *answer, struct arena *arena)
{
    return target_answer_header(answer, "x-amz-archive-status")[0] ||
           target_archive_class(slice_str(target_answer_header(answer, "x-amz-storage-class")), arena);
}

static int result_of(const struct target_answer *answer)
{
    int status = answer->status;

    if (slice_is_one_of(slice_str(answer->code), transient_codes) || target_answer_throttles(answer))
        return -E_UNAVAILABLE;
    switch (status) {
    case 401:
    case 403:
        return -E_FORBIDDEN;
    case 404:
        return -ENOENT;
    case 304:
    case 412:
        return -E_CONDITION;
    case 409:
        return -E_CONFLICT;
    case 408:
        return -E_UNAVAILABLE;
    case 501:
        return -E_SYNTAX;
    default:
        return status < 300 || status >= 500 ? -E_UNAVAILABLE : -E_SYNTAX;
    }
}

/* The root element of the document without which the call has not succeeded; NULL: it needs none. */
static const char *result_root(const struct target_call *call)
{
    bool completes = strcmp(call->method, "POST") == 0 && call->query_count == 1 &&
                     slice_is(call->query[0].name, "uploadId");

    return completes ? "CompleteMultipartUploadResult" : NULL;
}

static bool has_result(const struct target_call *call, const struct target_answer *answer,
                       struct arena *arena)
{
    struct xml_node *root;

    return !result_root(call) ||
           (answer->body.size <= ERROR_BODY_MAX &&
            xml_parse(arena, slice_trim(answer->body), result_root(call), &root, NULL) == 0);
}

int target_answer_judge(const char *name, const struct target_call *call, struct arena *arena,
                        struct target_answer *answer, struct error *err)
{
    bool success = answer->status / 100 == 2;
    struct xml_node *root = NULL;

    /* A copy or a completion can fail after its 200 was sent. The body of a GET is the object's. */
    if (success && strcmp(call->method, "GET") == 0)
        return 0;
    if (answer->body.size == 0 || answer->body.size > ERROR_BODY_MAX ||
        xml_parse(arena, slice_trim(answer->body), "Error", &root, NULL) != 0)
        root = NULL;
    if (success && !root && !has_result(call, answer, arena) && !named_mutant("completion-trusted"))
        return error_set(err, -E_UNAVAILABLE, "target '%s' answered %s with %d, but without a result", name,
                         call->method, answer->status);
    if (success && !root)
        return 0;
    answer->code = root ? printable(xml_word(root, "Code"), CODE_MAX, arena) : "";
    const char *message = root ? printable(xml_word(root, "Message"), MESSAGE_MAX, arena) : "";
    const char *region = target_answer_header(answer, "x-amz-bucket-region");
    if (answer->status == 301 && region[0])
        return error_set(err, -E_SYNTAX,
                         "target '%s' has the bucket in region %s; use that region and its endpoint", name,
                         printable(slice_str(region), CODE_MAX, arena));
    if (strcmp(answer->code, TARGET_ARCHIVED_CODE) == 0)
        return error_set(err, -E_FORBIDDEN,
                         "target '%s' has moved the object to an archive storage class (" TARGET_ARCHIVED_CODE
                         "); have the provider bring it back",
                         name);
    return error_set(err, result_of(answer), "target '%s' answered %s with %d%s%s%s%s", name, call->method,
                     answer->status, answer->code[0] ? " " : "", answer->code, message[0] ? ": " : "",
                     message);
}
