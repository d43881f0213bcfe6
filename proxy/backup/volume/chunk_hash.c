/* proxy/backup/volume/chunk_hash.c - see chunk_hash.h. The names are those of FIPS 180-4. */
#include "proxy/backup/volume/chunk_hash.h"

#include <assert.h>
#include <openssl/evp.h>
#include <stdatomic.h>

#include "base/bytes.h"
#include "proxy/backup/volume/format.h"

#ifdef __x86_64__
#include <cpuid.h>
#include <immintrin.h>

enum {
    LANES = 16,
    LANES_MIN = 4, /* OpenSSL is quicker for fewer chunks. */
    STATE_WORDS = 8,
    BLOCK_WORDS = 16,
    ROUNDS = 64
};
_Static_assert(BACKUP_CHUNK % (BLOCK_WORDS * 4) == 0, "the padding is a block of its own");

static const uint32_t initial_state[STATE_WORDS] = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a,
                                                    0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19};
static const uint32_t round_constant[ROUNDS] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2};

typedef uint32_t lanes __attribute__((vector_size(LANES * sizeof(uint32_t))));

#define ROTR(x, n) ((lanes)_mm512_ror_epi32((__m512i)(x), n))
#define USES_AVX512 __attribute__((target("avx512f")))

USES_AVX512 static void compress(lanes state[STATE_WORDS], lanes w[BLOCK_WORDS])
{
    lanes a = state[0], b = state[1], c = state[2], d = state[3], e = state[4], f = state[5], g = state[6],
          h = state[7];

#pragma GCC unroll 64
    for (int t = 0; t < ROUNDS; t++) {
        if (t >= BLOCK_WORDS) {
            lanes x = w[(t - 15) % BLOCK_WORDS], y = w[(t - 2) % BLOCK_WORDS];

            w[t % BLOCK_WORDS] += (ROTR(x, 7) ^ ROTR(x, 18) ^ x >> 3) + w[(t - 7) % BLOCK_WORDS] +
                                  (ROTR(y, 17) ^ ROTR(y, 19) ^ y >> 10);
        }
        lanes t1 = h + (ROTR(e, 6) ^ ROTR(e, 11) ^ ROTR(e, 25)) + (g ^ (e & (f ^ g))) + round_constant[t] +
                   w[t % BLOCK_WORDS];
        lanes t2 = (ROTR(a, 2) ^ ROTR(a, 13) ^ ROTR(a, 22)) + ((a & b) | (c & (a | b)));
        h = g;
        g = f;
        f = e;
        e = d + t1;
        d = c;
        c = b;
        b = a;
        a = t1 + t2;
    }
    const lanes sum[STATE_WORDS] = {a, b, c, d, e, f, g, h};
    for (int i = 0; i < STATE_WORDS; i++)
        state[i] += sum[i];
}

/* Spare lanes repeat a chunk. */
USES_AVX512 static void hash_side_by_side(struct chunk_hash *chunk, uint32_t count)
{
    const lanes zero = {0};
    const uint8_t *data[LANES];
    lanes state[STATE_WORDS], w[BLOCK_WORDS];

    assert(count > 0 && count <= LANES);
    for (uint32_t lane = 0; lane < LANES; lane++)
        data[lane] = chunk[lane % count].data;
    for (size_t i = 0; i < STATE_WORDS; i++)
        state[i] = zero + initial_state[i];
    for (size_t at = 0; at < BACKUP_CHUNK; at += BLOCK_WORDS * sizeof(uint32_t)) {
        uint32_t word[BLOCK_WORDS][LANES];

        for (size_t lane = 0; lane < LANES; lane++)
#pragma GCC unroll 16
            for (size_t t = 0; t < BLOCK_WORDS; t++)
                word[t][lane] = get_u32be(data[lane] + at + t * sizeof(uint32_t));
        memcpy(w, word, sizeof w);
        compress(state, w);
    }
    memset(w, 0, sizeof w);
    w[0] = zero + (UINT32_C(1) << 31);
    w[BLOCK_WORDS - 1] = zero + (uint32_t)BACKUP_CHUNK * 8;
    compress(state, w);
    for (uint32_t lane = 0; lane < count; lane++)
        for (size_t i = 0; i < STATE_WORDS; i++)
            put_u32be(chunk[lane].digest + i * sizeof(uint32_t), state[i][lane]);
}

uint32_t chunk_hash_in_lanes(struct chunk_hash *chunk, uint32_t count)
{
    uint32_t done = 0;

    while (count - done >= LANES_MIN && __builtin_cpu_supports("avx512f")) {
        uint32_t now = count - done < LANES ? count - done : LANES;

        hash_side_by_side(chunk + done, now);
        done += now;
    }
    return done;
}

/* The answer is kept, because CPUID is slow in a virtual machine. */
static bool has_sha_instructions(void)
{
    static _Atomic int known = -1;
    unsigned eax, ebx, ecx, edx;

    if (known < 0)
        known = __get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx) && (ebx & bit_SHA);
    return known;
}
#else
uint32_t chunk_hash_in_lanes(struct chunk_hash *chunk, uint32_t count)
{
    (void)chunk, (void)count;
    return 0;
}

static bool has_sha_instructions(void)
{
    return false;
}
#endif

int chunk_hash_all(struct chunk_hash *chunk, uint32_t count)
{
    for (uint32_t i = has_sha_instructions() ? 0 : chunk_hash_in_lanes(chunk, count); i < count; i++)
        if (EVP_Digest(chunk[i].data, BACKUP_CHUNK, chunk[i].digest, NULL, EVP_sha256(), NULL) != 1)
            return -ENOMEM;
    return 0;
}
