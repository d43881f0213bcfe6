/* proxy/iam/sts_claims.c - a token's claims as condition keys: of the trust policy, and sealed into the session. */
#include <stdlib.h>

#include "base/json.h"
#include "base/record.h"
#include "base/words.h"
#include "identity/claims.h"
#include "proxy/iam/sts.h"

/* Keys have no case, so "SUB" would add a value to "sub". */
static bool has_lower_twin(struct arena *arena, const json_t *flat, const char *name)
{
    char *lower = text_lower(arena_str(arena, slice_str(name)));

    return lower && strcmp(lower, name) != 0 && json_object_get(flat, lower);
}

static Rs__IamClaim *claim_new(struct arena *arena, const char *name, const json_t *values)
{
    Rs__IamClaim *claim = record_new(arena, &rs__iam_claim__descriptor);

    if (!claim)
        return NULL;
    claim->name = arena_str(arena, slice_str(name));
    claim->withheld = json_is_null(values);
    claim->values = arena_array(arena, char *, json_array_size(values) + 1);
    if (!claim->name || !claim->values)
        return NULL;
    for (; claim->n_values < json_array_size(values); claim->n_values++) {
        claim->values[claim->n_values] =
            arena_str(arena, json_slice(json_array_get(values, claim->n_values)));
        if (!claim->values[claim->n_values])
            return NULL;
    }
    return claim;
}

/* An authorized party stands for the audience, as at AWS, whose "oaud" is the original. "app_id" is either, as with
 * Ceph's gateway. */
static bool add_audiences(json_t *flat)
{
    json_t *audience = json_object_get(flat, "aud"), *party = json_object_get(flat, "azp"),
           *both = json_array();

    json_array_extend(both, audience);
    json_array_extend(both, party);
    if (json_object_set_new(flat, "app_id", both) != 0 ||
        (audience && json_object_set(flat, "oaud", audience) != 0))
        return false;
    return json_array_size(party) == 0 || json_object_set(flat, "aud", party) == 0;
}

int sts_claims_read(struct arena *arena, const json_t *claims, bool as_aws, Rs__IamSession *session)
{
    json_t *flat = claims_flatten(claims);
    int rc = flat && (!as_aws || add_audiences(flat)) ? 0 : -ENOMEM;

    session->n_claims = 0;
    session->claims = arena_array(arena, Rs__IamClaim *, json_object_size(flat) + 1);
    if (!session->claims)
        rc = -ENOMEM;
    for (void *at = json_object_iter(flat); at && rc == 0; at = json_object_iter_next(flat, at)) {
        if (has_lower_twin(arena, flat, json_object_iter_key(at)))
            continue;
        Rs__IamClaim *claim = claim_new(arena, json_object_iter_key(at), json_object_iter_value(at));
        if (claim)
            session->claims[session->n_claims++] = claim;
        else
            rc = -ENOMEM;
    }
    session->claims_incomplete = json_object_get(claims, CLAIMS_INCOMPLETE) != NULL;
    json_decref(flat);
    return rc;
}

static int by_size(const void *a, const void *b)
{
    const Rs__IamClaim *x = *(Rs__IamClaim *const *)a, *y = *(Rs__IamClaim *const *)b;
    size_t x_size = rs__iam_claim__get_packed_size(x), y_size = rs__iam_claim__get_packed_size(y);

    if (x_size != y_size)
        return x_size < y_size ? -1 : 1;
    return strcmp(x->name, y->name);
}

void sts_claims_fit(Rs__IamSession *session)
{
    enum { SEAL_ADDS_BYTES = 256, FIELD_BYTES = 4 };
    size_t count = session->n_claims, kept = 0;

    qsort(session->claims, count, sizeof(Rs__IamClaim *), by_size);
    session->n_claims = 0;
    size_t used = rs__iam_session__get_packed_size(session) + SEAL_ADDS_BYTES;
    for (size_t i = 0; i < count; i++) {
        Rs__IamClaim *claim = session->claims[i];

        if (used + rs__iam_claim__get_packed_size(claim) + FIELD_BYTES > STS_SESSION_WITH_CLAIMS_BYTES) {
            claim->withheld = true;
            claim->n_values = 0;
        }
        size_t size = rs__iam_claim__get_packed_size(claim) + FIELD_BYTES;
        if (used + size > IAM_SESSION_BYTES_MAX) {
            session->claims_incomplete = true;
            continue;
        }
        used += size;
        session->claims[kept++] = claim;
    }
    session->n_claims = kept;
}
