/* proxy/kms/code.h - the errors of the key management service: name, HTTP status, usual sentence.
 *
 * Functions of this folder return 0, a negative code (base/error.h), or a positive KMS_* of this table; 'struct error *err'
 * has a better sentence than the table's, when there is one. AWS: KMS API reference, "Common errors" and each operation's. */
#ifndef PROXY_KMS_CODE_H
#define PROXY_KMS_CODE_H

#include "base/error.h"

/* X(NAME, name, HTTP status, sentence) */
#define KMS_CODES(X)                                                                                               \
    X(ACCESS_DENIED, "AccessDeniedException", 400, "You may not do this with this key, or it does not exist.")     \
    X(ALREADY_EXISTS, "AlreadyExistsException", 400, "An alias of this name exists.")                              \
    X(DISABLED, "DisabledException", 409, "The key is disabled.")                                                  \
    X(DRY_RUN, "DryRunOperationException", 412, "The request would have succeeded, but DryRun is set.")            \
    X(INCORRECT_KEY, "IncorrectKeyException", 400, "The ciphertext was made by another key.")                      \
    X(INVALID_ALIAS_NAME, "InvalidAliasNameException", 400, "The alias name is not valid.")                        \
    X(INVALID_ARN, "InvalidArnException", 400, "The ARN is not valid here.")                                       \
    X(INVALID_CIPHERTEXT, "InvalidCiphertextException", 400,                                                       \
      "The ciphertext is damaged, or the encryption context differs.")                                             \
    X(INVALID_GRANT_TOKEN, "InvalidGrantTokenException", 400, "The grant token is not valid.")                     \
    X(INVALID_MARKER, "InvalidMarkerException", 400, "The marker is not one that a listing gave.")                 \
    X(INVALID_STATE, "KMSInvalidStateException", 409, "The state of the key does not allow this.")                 \
    X(LIMIT_EXCEEDED, "LimitExceededException", 400, "A quota is reached.")                                        \
    X(MALFORMED_POLICY, "MalformedPolicyDocumentException", 400, "The policy is not valid.")                       \
    X(NOT_FOUND, "NotFoundException", 400, "The key does not exist.")                                              \
    X(SERIALIZATION, "SerializationException", 400, "The request is not valid JSON.")                              \
    X(TAG, "TagException", 400, "A tag is not valid.")                                                             \
    X(UNSUPPORTED, "UnsupportedOperationException", 501, "This is not implemented.")                               \
    X(VALIDATION, "ValidationException", 400, "The request is not valid.")

enum kms_code {
    KMS_NONE_ = 0,
#define X(name, code, status, text) KMS_##name,
    KMS_CODES(X)
#undef X
    KMS_CODE_END_
};

const char *kms_code_name(int code);     /* Of a positive code. Never NULL. */
int         kms_code_status(int code);
/* Fills '*err' with the table's sentence and returns 'code'; error_set() does it with another. */
int         kms_fail(struct error *err, int code);

#endif
