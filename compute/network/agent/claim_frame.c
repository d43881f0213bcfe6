/* See claim_frame.h. */
#include "compute/network/agent/claim_frame.h"

#include <assert.h>
#include <endian.h>
#include <inttypes.h>
#include <netinet/if_ether.h>
#include <netinet/in.h>
#include <openssl/hmac.h>
#include <stdio.h>

#include "base/bytes.h"
#include "control/mirror.h"

enum { DIGIT_MAX = (1 << CLAIM_DIGIT_BITS) - 1 };

static_assert(CLAIM_FRAME_BYTES - ETH_HLEN <= UINT8_MAX, "nftables has one byte for an offset");

int claim_key_derive(struct slice secret, const char *record_key, uint64_t created, struct claim_key *ret)
{
    char text[MIRROR_KEY_MAX + sizeof " 18446744073709551615"];
    int size = snprintf(text, sizeof text, "%s %" PRIu64, record_key, created);

    assert(secret.size && size > 0 && (size_t)size < sizeof text);
    if (!HMAC(EVP_sha256(), secret.data, (int)secret.size, (uint8_t *)text, (size_t)size, ret->bytes, NULL))
        return -ENOMEM;
    return 0;
}

/* GCM's key stream serves as a pseudorandom function, because an HMAC for each tag would slow every round. */
static int make_tag(struct gcm *gcm, uint32_t digit, uint64_t prefix, struct claim_tag *ret)
{
    const struct {
        uint32_t digit;
        uint64_t prefix;
    } __attribute__((packed)) nonce = {htobe32(digit), htobe64(prefix)};
    static_assert(sizeof nonce == GCM_NONCE_BYTES, "each tag has a nonce of its own");
    uint64_t value = 0;
    uint8_t sealed[sizeof value + GCM_TAG_BYTES];

    int rc = gcm_seal(gcm, (const uint8_t *)&nonce, SLICE(""), slice_of(&value, sizeof value), sealed);
    if (rc)
        return rc;
    memcpy(&value, sealed, sizeof value);
    *ret = (struct claim_tag){.at = CLAIM_TAGS_AT + digit * (uint32_t)sizeof value, .value = be64toh(value)};
    return 0;
}

int claim_tags_obeyed(const struct claim_key *key, uint64_t revision, struct claim_tag out[CLAIM_OBEYED_MAX])
{
    struct gcm *gcm = gcm_new(key->bytes);
    int count = 0, rc = 0;

    for (uint32_t digit = 0; digit < CLAIM_DIGITS; digit++) {
        uint64_t prefix = revision >> (digit * CLAIM_DIGIT_BITS);

        while (rc == 0 && (prefix & DIGIT_MAX) != DIGIT_MAX)
            rc = make_tag(gcm, digit, ++prefix, &out[count++]);
    }
    gcm_free(gcm);
    assert(count <= CLAIM_OBEYED_MAX);
    return rc ? rc : count;
}

static void put_rarp(const uint8_t mac[ETH_ALEN], uint8_t *out)
{
    struct ether_header ether = {.ether_type = htons(ETH_P_RARP)};
    struct ether_arp arp = {.ea_hdr = {.ar_hrd = htons(ARPHRD_ETHER),
                                       .ar_pro = htons(ETH_P_IP),
                                       .ar_hln = ETH_ALEN,
                                       .ar_pln = sizeof(struct in_addr),
                                       .ar_op = htons(ARPOP_RREQUEST)}};

    memset(ether.ether_dhost, 0xff, ETH_ALEN);
    memcpy(ether.ether_shost, mac, ETH_ALEN);
    memcpy(arp.arp_sha, mac, ETH_ALEN);
    memcpy(arp.arp_tha, mac, ETH_ALEN);
    memcpy(out, &ether, sizeof ether);
    memcpy(out + sizeof ether, &arp, sizeof arp);
}

int claim_frame_write(const uint8_t mac[6], const struct claim_key *key, uint64_t revision,
                      uint8_t out[CLAIM_FRAME_BYTES])
{
    int rc = 0;

    memset(out, 0, CLAIM_FRAME_BYTES);
    put_rarp(mac, out);
    if (!key)
        return ETH_ZLEN;
    put_u64be(out + CLAIM_REVISION_AT, revision);
    struct gcm *gcm = gcm_new(key->bytes);
    for (uint32_t digit = 0; rc == 0 && digit < CLAIM_DIGITS; digit++) {
        struct claim_tag tag;

        rc = make_tag(gcm, digit, revision >> (digit * CLAIM_DIGIT_BITS), &tag);
        if (rc == 0)
            put_u64be(out + tag.at, tag.value);
    }
    gcm_free(gcm);
    return rc ? rc : CLAIM_FRAME_BYTES;
}
