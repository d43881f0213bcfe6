/* tests/compute/server/api/ssh_key_test.c - public keys of ssh-keygen, with the fingerprints that it tells, and what only looks like one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "compute/server/api/ssh_key.h"
#include "tests/lib/test.h"

static const struct { const char *key, *fingerprint; } known[] = {
    { "ssh-rsa AAAAB3NzaC1yc2EAAAADAQABAAAAgQCQ1Sn877GRb3IpRjdFarAJmow071MXSxHHB+35ksDLqTL4NnebKaaxr9xMzKzbYRRkdzPleYbslxG8PTpa"
      "RMu1W7oOJBhkjzpG3GTw9FUSzq5GugeDJQuN82JXc6fYrBTX83gPozWOZOTn2gsQGiHRSDR7/WWB9WCeBSN2KFiFSw== me@here",
      "03:00:4e:65:c7:a5:c5:ba:95:dd:2a:c1:a8:9b:81:24" },
    { "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBGxzxBWMVSMG/8mhPBP9thJkuA97uND99cWkL9aNu2g5i3Jk"
      "IB9VnHzAyCe3huIoHxAjtpradrPeH4t+uew5kxs= x",
      "62:94:a1:ec:59:1a:99:27:9d:7d:bd:6a:a3:48:cf:bd" },
    { "ecdsa-sha2-nistp384 AAAAE2VjZHNhLXNoYTItbmlzdHAzODQAAAAIbmlzdHAzODQAAABhBGFaogFq2hkJV7vp5XcUwHPYdMS7TLTQttsX/oIshV26RKNl"
      "ARnM9+YVxysohJy75B68vPa9Z2yM3ZhOQMtxBx+/CRNMkj0Q2/E7OUzGYhwwoXxCppLRUA2r2AFngA5V3g== ",
      "ff:4e:9e:4c:b3:b9:1b:a5:aa:52:92:3b:e4:91:e7:d8" },
    { "ecdsa-sha2-nistp521 AAAAE2VjZHNhLXNoYTItbmlzdHA1MjEAAAAIbmlzdHA1MjEAAACFBACnNLWbD2t6/o79rFbmN16mV39mOggSwd5x+iNLEE8A08YT"
      "UALP4VQxCCGCKXgrCdG41HVWV8Uwnr2daVO816nX1QBUCi690U4sl6QwDcr/jGGNCyQL5FR969Rahw9bX+4HBdi127ZCI6bXgXuDFuNgYSPbj2bXkuP9FQnK"
      "ztqgn41Wuw== x",
      "63:6d:a2:4e:70:3c:52:62:b6:a5:20:b0:0c:c9:15:1a" },
    { "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIENH10Z118T/ACp1FwGHUPYJHmLnDkA6KpGJnrG8Tbfs two words",
      "aa:49:89:c5:3c:f5:15:8a:d9:46:ce:29:e5:7e:9b:a5" },
};
enum { KNOWN = sizeof known / sizeof known[0] };

static void key__has_the_fingerprint_that_ssh_tells(void **state)
{
    char fingerprint[SSH_FINGERPRINT_MAX], text[2048];

    (void)state;
    for (int i = 0; i < KNOWN; i++) {
        assert_int_equal(ssh_key_check(slice_str(known[i].key), fingerprint), 0);
        assert_string_equal(fingerprint, known[i].fingerprint);
        snprintf(text, sizeof text, "  %s \n", known[i].key);
        assert_int_equal(ssh_key_check(slice_str(text), fingerprint), 0);
    }
}

/* Any letter of the base 64 changed in the length fields or names, and any cut, makes it none. */
static void key__that_is_damaged_is_none(void **state)
{
    char fingerprint[SSH_FINGERPRINT_MAX], text[2048];

    (void)state;
    for (int i = 0; i < KNOWN; i++) {
        size_t size = strcspn(known[i].key, " ") + 1, end = size + strcspn(known[i].key + size, " ");
        for (size_t cut = 0; cut < end; cut++)
            assert_int_equal(ssh_key_check(slice_of(known[i].key, cut), fingerprint), -E_SYNTAX);
        snprintf(text, sizeof text, "%s", known[i].key);
        for (size_t at = size; at < size + 12; at++) {
            char was = text[at];
            text[at] = was == 'A' ? 'B' : 'A';
            assert_int_equal(ssh_key_check(slice_str(text), fingerprint), text[at] == was ? 0 : -E_SYNTAX);
            text[at] = was;
        }
        snprintf(text, sizeof text, "ssh-dss %s", known[i].key + size);
        assert_int_equal(ssh_key_check(slice_str(text), fingerprint), -E_SYNTAX);
    }
    assert_int_equal(ssh_key_check(SLICE(""), fingerprint), -E_SYNTAX);
    assert_int_equal(ssh_key_check(SLICE("ssh-rsa JUNK nova@ubuntu"), fingerprint), -E_SYNTAX);
}

/* A point that is not on its curve. */
static void key__of_no_point_is_none(void **state)
{
    char  fingerprint[SSH_FINGERPRINT_MAX], text[2048];
    char *at;

    (void)state;
    snprintf(text, sizeof text, "%s", known[2].key);
    at = text + strcspn(text, " ") + 100;
    *at = *at == 'A' ? 'B' : 'A';
    assert_int_equal(ssh_key_check(slice_str(text), fingerprint), -E_SYNTAX);
}

static void pair__is_one_that_ssh_keygen_reads(void **state)
{
    struct ssh_pair *pair = calloc(1, sizeof *pair);
    char             fingerprint[SSH_FINGERPRINT_MAX], path[] = "/tmp/ssh_key_test.XXXXXX", command[80], line[1024] = "";
    int              fd = mkstemp(path);

    (void)state;
    assert_non_null(pair);
    assert_int_equal(ssh_key_make(pair), 0);
    assert_int_equal(ssh_key_check(slice_str(pair->public_key), fingerprint), 0);
    assert_string_equal(fingerprint, pair->fingerprint);
    FILE *file = fdopen(fd, "w");
    assert_true(fputs(pair->private_key, file) >= 0);
    fclose(file);
    snprintf(command, sizeof command, "ssh-keygen -y -P '' -f %s", path);
    FILE *out = popen(command, "r");
    assert_non_null(out);
    assert_non_null(fgets(line, sizeof line, out));
    assert_int_equal(pclose(out), 0);
    line[strcspn(line, "\n")] = '\0';
    assert_memory_equal(pair->public_key, line, strlen(line));
    remove(path);
    free(pair);
}

static void certificate__is_one_with_its_key(void **state)
{
    struct ssh_pair *pair = calloc(1, sizeof *pair);
    char             fingerprint[SSH_FINGERPRINT_MAX];

    (void)state;
    assert_non_null(pair);
    assert_int_equal(ssh_certificate_make("0123456789abcdef", 1800000000, pair), 0);
    assert_int_equal(ssh_certificate_check(slice_str(pair->public_key), fingerprint), 0);
    assert_string_equal(fingerprint, pair->fingerprint);
    assert_int_equal(strlen(fingerprint), 59);
    assert_true(strlen(pair->private_key) > 1000);
    assert_int_equal(ssh_certificate_check(slice_str(known[0].key), fingerprint), -E_SYNTAX);
    free(pair);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(key__has_the_fingerprint_that_ssh_tells), cmocka_unit_test(key__that_is_damaged_is_none),
        cmocka_unit_test(key__of_no_point_is_none), cmocka_unit_test(pair__is_one_that_ssh_keygen_reads),
        cmocka_unit_test(certificate__is_one_with_its_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
