/* tests/identity/jwt_test.c - tokens of OpenID providers. Keys and signatures were made once by Python's cryptography package. */
#include "base/base64.h"
#include "identity/jwt.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json.h"
#include "identity/token.h"
#include "tests/lib/arena_case.h"
#include "tests/lib/test.h"

/* Claims: {"iss": "https://idp.example/x", "aud": ["a", "b"], "sub": "ann", "exp": 4000000000} */
static const char rsa_token[] =
    "eyJhbGciOiAiUlMyNTYiLCAia2lkIjogInIiLCAidHlwIjogIkpXVCJ9.eyJpc3MiOiAiaHR0cHM6Ly9pZHAuZXhhbXBsZS94IiwgImF1ZCI6IFsiYSI"
    "sICJiIl0sICJzdWIiOiAiYW5uIiwgImV4cCI6IDQwMDAwMDAwMDB9.kVShP-Y96c8diRq-Wr4ihxsYrXraqusJ1hijEwf0-pfhpqgyuy1BcjxXerOSEV"
    "Nny4bGitCdLuH-L738OURsWNh9KVUS6JQ0JY38AtMcxCneb_TaNUvFV5CJfI2lxvX96n9BQf4AN3CsQWtqK3kyMdzA8tbxwMjPmlEs60IDEt-m5SU4N_"
    "8qx4_vfgqxZ8Kiffzr1NUFxsQnXi8i8jI0C8vWyQDzvJaGOGgvQaLU2PvHG4Cvy8xmV9Pob0pMm-Ey5scZSUKEqbLJAjx9aWDfUS4jUPtJGkY9ggQcTE"
    "TmS28oILiCNt06f_L_oDXg1-oovjgdhc0nvUcy97-xUJX4kQ";
static const char ec_token[] =
    "eyJhbGciOiAiRVMyNTYiLCAia2lkIjogImUiLCAidHlwIjogIkpXVCJ9.eyJpc3MiOiAiaHR0cHM6Ly9pZHAuZXhhbXBsZS94IiwgImF1ZCI6IFsiYSI"
    "sICJiIl0sICJzdWIiOiAiYW5uIiwgImV4cCI6IDQwMDAwMDAwMDB9.HBzBMikGUNavFfWjodn6va5kPGySg5NWzNrXv_KjxR3OrbXqbTy9s4axplrnjS"
    "p44EqXQqHLdqeYnG33DU-GxA";
/* Two keys with the id "r", of which the second made the token, and the one of the other token. */
static const char key_set[] =
    "{\"keys\": [{\"kid\": \"r\", \"use\": \"sig\", \"x5c\": [\"MIICmTCCAYGgAwIBAgIBATANBgkqhkiG9w0BAQsFADAPMQ0wCwYDVQQDD"
    "AR0ZXN0MCAXDTIwMDEwMTAwMDAwMFoYDzIxMjAwMTAxMDAwMDAwWjAPMQ0wCwYDVQQDDAR0ZXN0MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCA"
    "QEAwTfw+sxdpMZNk/THjPB3SRoHSuLJPHsk2nuEAmnznqvyhIifShYunhorjPZzC0rtf/4p1XAMf+dTCy5QS0bBo/mggtmW64lEI6g0mNIbTRLlNAsE7"
    "8mfpOI73KHIyHxXlA1+W0mbPJvAIA/yP25DlbWGVPcbMYhmR4cHLuc68jaO7JCh8vUma0FHb8RlLC6epDz+WbdxJuu6m2CPZEeMiSY88uYw05VHuXS3E"
    "017G8ElDsmRqZC/uSPFQgjDKqrwbp5HvOYMkOMJWCurohHD0RElxQL/DY+eJAh6lWHBxxexlcClGgsR/NcezCaECHvH4uP+Orts3bMx8y0sVqMWEQIDA"
    "QABMA0GCSqGSIb3DQEBCwUAA4IBAQBMHrykGHuI7+4QaoubBl3QVNz9J99InTSmXYdFqP01WgxapCAUU9xEy6n4NINCqujDvfcaAlZ0GointA8r4VGFZ"
    "7eE3QAnkfkdK0E9OE1KoR4ZSyioFsk7z2qJdO4saxk69Gs99VINgu7a3iEFvRXyi118t5wyE3fWWKItiEyeR/06GmUofUDpl/Te3UA2neeToPFvmAC/W"
    "GcCg6UdqgdxenKRCrlBb5vltD1uQZS6KCsoiii6NR2xol1VsSJryMsl16QYy3TFZNw+oiOX1IJ0VWSbvQPGvR8do1FZlz0xSWmR1bffTZKeya0hLeSVB"
    "EL9wpqqav7InjqqnIP2GmyW\"], \"kty\": \"RSA\", \"n\": \"wTfw-sxdpMZNk_THjPB3SRoHSuLJPHsk2nuEAmnznqvyhIifShYunhorjPZzC"
    "0rtf_4p1XAMf-dTCy5QS0bBo_mggtmW64lEI6g0mNIbTRLlNAsE78mfpOI73KHIyHxXlA1-W0mbPJvAIA_yP25DlbWGVPcbMYhmR4cHLuc68jaO7JCh8"
    "vUma0FHb8RlLC6epDz-WbdxJuu6m2CPZEeMiSY88uYw05VHuXS3E017G8ElDsmRqZC_uSPFQgjDKqrwbp5HvOYMkOMJWCurohHD0RElxQL_DY-eJAh6l"
    "WHBxxexlcClGgsR_NcezCaECHvH4uP-Orts3bMx8y0sVqMWEQ\", \"e\": \"AQAB\"}, {\"kid\": \"r\", \"use\": \"sig\", \"x5c\": ["
    "\"MIICmTCCAYGgAwIBAgIBATANBgkqhkiG9w0BAQsFADAPMQ0wCwYDVQQDDAR0ZXN0MCAXDTIwMDEwMTAwMDAwMFoYDzIxMjAwMTAxMDAwMDAwWjAPMQ"
    "0wCwYDVQQDDAR0ZXN0MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAt13Dmd78a0DFEAracb7iqwOMBSAr5IVQNiAi866ViOKU3lvT3ewGFD"
    "wK673pSkJrKqxygYxorcjjHZCD+55o9+XSwIca1MbExh7KWoDk7zFHpYz1apgum5qu3KlkOt9EEPwdMDZ9tSqRotroFXhr1lkTOmikuTzoMtWa0To20S"
    "YRW138E2i0x0ARki8pqCVqS8MOEaWy7khV5mExk2Y+VbWnWc5qT9/tsCVkDbAl7yviD+ISd/VhNa+2J+HYD5GDvEOgeTs+wfizoN0echuoeCH8V2vXLL"
    "xN7dhZuYn1HxLc4d1WxwmI5IN9+Y2F0hrXOqgv1jYngtcEnIEzX35b5wIDAQABMA0GCSqGSIb3DQEBCwUAA4IBAQBjHna2gaN4+0c5Si61BCSmbKprEw"
    "jJP6DSmEwaS/2+KH9MHb0FZEF0HHUF3jCVKJMvonA65xT+EtGuEd7dZ6JZRX428kWH5PBGTFbvaDOwPZwtwZy4DeBn4uF4xdOBFVEOj4H7sKBhpJ3rMk"
    "kLJ1Jv1EHCFNuKYDUxP3srjrLRqJDlcHllryNo0/pL98vrFfpe7x81BE09JOcbZ9ifKxmF12qeQUrP7SLqt7VT1SVus2iMbNUA5CogZijnND4T5p6IBu"
    "diKqXVa6of6xwq8rPw4D9gNFC1Vvpd7HaRH/HQmWiaVo9hlvx+vLCHNNMmSlE7na5huaaozQN2Sbye/m+B\"], \"kty\": \"RSA\", \"n\": \"t1"
    "3Dmd78a0DFEAracb7iqwOMBSAr5IVQNiAi866ViOKU3lvT3ewGFDwK673pSkJrKqxygYxorcjjHZCD-55o9-XSwIca1MbExh7KWoDk7zFHpYz1apgum5"
    "qu3KlkOt9EEPwdMDZ9tSqRotroFXhr1lkTOmikuTzoMtWa0To20SYRW138E2i0x0ARki8pqCVqS8MOEaWy7khV5mExk2Y-VbWnWc5qT9_tsCVkDbAl7y"
    "viD-ISd_VhNa-2J-HYD5GDvEOgeTs-wfizoN0echuoeCH8V2vXLLxN7dhZuYn1HxLc4d1WxwmI5IN9-Y2F0hrXOqgv1jYngtcEnIEzX35b5w\", \"e\""
    ": \"AQAB\"}, {\"kid\": \"e\", \"use\": \"sig\", \"x5c\": [\"MIIBDDCBs6ADAgECAgEBMAoGCCqGSM49BAMCMA8xDTALBgNVBAMMBHR"
    "lc3QwIBcNMjAwMTAxMDAwMDAwWhgPMjEyMDAxMDEwMDAwMDBaMA8xDTALBgNVBAMMBHRlc3QwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQHHmjpBnT"
    "QfiEtK6fhCA98i7Mj0N6DoYR5qsSt8rsB5QCDaig32KJFx0eUCQzSHlJD4ZKnN2JNBDgftXDyVeK0MAoGCCqGSM49BAMCA0gAMEUCIHA1hqsVT55IE3l"
    "tSZMQ6tq5WjaSxd6X3BQWFOKBE6+AAiEAu3sfDn50/jCLMbU9JmTcEAJ2wlgV8ES2NuhPG9FoOSc=\"], \"kty\": \"EC\", \"crv\": \"P-256\""
    ", \"x\": \"Bx5o6QZ00H4hLSun4QgPfIuzI9Deg6GEearErfK7AeU\", \"y\": \"AINqKDfYokXHR5QJDNIeUkPhkqc3Yk0EOB-1cPJV4rQ\"}]}";
static const char rsa_thumbprint[] = "cc09c5c6ae968c27778ae29e3523052c3f670d80";

static int verify(const char *token, const char *set, const char *thumbprint)
{
    char       *list[] = { (char *)(uintptr_t)thumbprint };
    json_t     *keys = json_loads(set, 0, NULL);
    struct jwt  jwt;
    int         rc = jwt_parse(&arena, slice_str(token), &jwt);

    assert_non_null(keys);
    if (rc == 0)
        rc = jwt_verify(&jwt, keys, list, thumbprint != NULL);
    jwt_done(&jwt);
    json_decref(keys);
    return rc;
}

static void signature__by_a_published_key(void **state)
{
    (void)state;
    assert_int_equal(verify(rsa_token, key_set, NULL), 0);
    assert_int_equal(verify(ec_token, key_set, NULL), 0);
    assert_int_equal(verify(rsa_token, "{\"keys\":[]}", NULL), -ENOENT);
    assert_int_equal(verify(rsa_token, "[]", NULL), -ENOENT);
    assert_int_equal(verify(rsa_token, "{\"keys\":[{\"kty\":\"RSA\",\"kid\":\"r\",\"n\":\"AQ\"},{\"kty\":7},3]}", NULL), -ENOENT);
}

/* Each byte of the token counts, whichever it is. */
static void signature__of_something_else(void **state)
{
    const char *tokens[] = { rsa_token, ec_token };

    (void)state;
    for (int t = 0; t < 2; t++)
        for (size_t i = 0; i < strlen(tokens[t]); i += 7) {
            char *copy = arena_str(&arena, slice_str(tokens[t]));
            copy[i] = copy[i] == 'A' ? 'B' : 'A';
            assert_int_not_equal(verify(copy, key_set, NULL), 0);
        }
}

static void thumbprint__chooses_the_certificate(void **state)
{
    char *upper = arena_str(&arena, slice_str(rsa_thumbprint));

    (void)state;
    assert_int_equal(verify(rsa_token, key_set, rsa_thumbprint), 0);
    for (char *p = upper; *p; p++)
        *p = (char)(*p >= 'a' ? *p - 32 : *p);
    assert_int_equal(verify(rsa_token, key_set, upper), 0);
    assert_int_equal(verify(ec_token, key_set, rsa_thumbprint), -ENOENT);
    upper[0] = upper[0] == '0' ? '1' : '0';
    assert_int_equal(verify(rsa_token, key_set, upper), -ENOENT);
}

/* The second key of the set made the token. */
static void signature__by_one_of_few_keys(void **state)
{
    json_t *set = json_loads(key_set, 0, NULL), *keys = json_object_get(set, "keys");

    (void)state;
    for (int count = 2; count <= JWT_TRIES_MAX + 1; count++) {
        char *text = json_dumps(set, 0);
        assert_int_equal(verify(rsa_token, text, NULL), count <= JWT_TRIES_MAX ? 0 : -E_UNAUTHORIZED);
        assert_int_equal(verify(ec_token, text, NULL), 0);   /* Its key has a name of its own. */
        free(text);
        assert_int_equal(json_array_insert(keys, 0, json_array_get(keys, 0)), 0);
    }
    json_decref(set);
}

static void token__is_three_parts_of_json(void **state)
{
    static const char *const bad[] = { "", ".", "..", "a.b.c", "e30.e30", "e30.e30.", "W10.e30.AA", "e30.e30.AA.AA", "e30.e30.A*", "e30.e30.AA=" };
    struct jwt               jwt;

    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_equal(jwt_parse(&arena, slice_str(bad[i]), &jwt), -E_SYNTAX);
        jwt_done(&jwt);
    }
    assert_int_equal(jwt_parse(&arena, SLICE("e30.e30.AA"), &jwt), 0);
    assert_string_equal(jwt_text(&jwt, "sub"), "");
    jwt_done(&jwt);
    assert_int_equal(verify("e30.e30.AA", key_set, NULL), -E_UNAUTHORIZED);                 /* No algorithm. */
    assert_int_equal(verify("eyJhbGciOiJub25lIn0.e30.AA", key_set, NULL), -E_UNAUTHORIZED); /* "none" */
    char *long_one = arena_alloc(&arena, JWT_BYTES_MAX + 2);
    memset(long_one, 'A', JWT_BYTES_MAX + 1);
    memcpy(long_one, "e30.e30.", 8);
    assert_int_equal(jwt_parse(&arena, slice_of(long_one, JWT_BYTES_MAX + 1), &jwt), -E_SYNTAX);
    jwt_done(&jwt);
    assert_int_equal(jwt_parse(&arena, slice_of(long_one, JWT_BYTES_MAX), &jwt), 0);
    jwt_done(&jwt);
}

/* jansson would take 2048, on a task's small stack. */
static void token__nests_within_a_limit(void **state)
{
    char       json[4 * JSON_DEPTH_MAX], text[8 * JSON_DEPTH_MAX];
    struct jwt jwt;

    (void)state;
    for (int lists = JSON_DEPTH_MAX - 1; lists <= JSON_DEPTH_MAX; lists++) {
        int size = snprintf(json, sizeof json, "{\"a\":%.*s%.*s}", lists, "[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[", lists,
                            "]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]");
        base64url_encode(text, (const uint8_t *)json, (size_t)size);
        assert_int_equal(jwt_parse(&arena, slice_str(arena_printf(&arena, "e30.%s.AA", text)), &jwt),
                         lists < JSON_DEPTH_MAX ? 0 : -E_SYNTAX);
        jwt_done(&jwt);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ARENA_CASE(signature__by_a_published_key, ARENA_LIMIT_DEFAULT),
        ARENA_CASE(signature__of_something_else, ARENA_LIMIT_DEFAULT),
        ARENA_CASE(signature__by_one_of_few_keys, ARENA_LIMIT_DEFAULT),
        ARENA_CASE(thumbprint__chooses_the_certificate, ARENA_LIMIT_DEFAULT),
        ARENA_CASE(token__is_three_parts_of_json, ARENA_LIMIT_DEFAULT),
        ARENA_CASE(token__nests_within_a_limit, ARENA_LIMIT_DEFAULT),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
