/* tests/fuzz/identity/policy_file_fuzz.c - an operator's rules: anything may stand there; what is understood can be asked. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "identity/policy.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct identity_context    who = { .user_id = "u", .role_count = 1, .roles = { "member" } };
    const struct policy_target target = { .user_id = "u", .project_id = "p" };
    struct policy_set         *set;
    struct error               err;
    const char                *text;
    uint8_t                   *copy = malloc(size ? size : 1);   /* Ends where the file ends. */

    if (copy == NULL)
        return 0;
    if (size)
        memcpy(copy, data, size);
    int rc = policy_set_new(slice_of(copy, size), NULL, &set, &err);
    free(copy);
    if (rc) {
        assert(rc == -E_SYNTAX || rc == -E_LIMIT || rc == -ENOMEM);
        return 0;
    }
    for (uint32_t i = 0; policy_rule_at(set, i, &text); i++)
        policy_allows(set, policy_rule_at(set, i, &text), POLICY_NOBODY, &who, &target);
    policy_set_free(set);
    return 0;
}
