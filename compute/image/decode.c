/* compute/image/decode.c - see decode.h. */
#include "compute/image/decode.h"

#include <openssl/evp.h>
#include <stdlib.h>
#define ZLIB_CONST
#include <zlib.h>

#include "base/bytes.h"
#include "base/hex.h"
#include "base/text.h"
#include "compute/image/bytes.h"
#include "compute/image/vmdk_split.h"

enum { INPUT_BYTES = 256 * 1024, GZIP_ONLY = 16 + MAX_WBITS };

struct decoder {
    struct http_request *rq;
    struct image_sink *sink;
    struct error *err;
    uint64_t room;                /* Bytes that the image may still get. */
    EVP_MD_CTX *digest, *digests; /* Of a part, and of the digests of several. */
    bool gzip, sparse;
    uint64_t zeros, data, later; /* Bytes of a sparse file to come: in this run, and after it. */
    z_stream stream;
    int status; /* Of the last inflate(). */
    size_t size;
    uint8_t input[INPUT_BYTES];
};

const EVP_MD *image_digest_named(struct slice name)
{
    if (slice_is_nocase(name, "SHA1"))
        return EVP_sha1();
    if (slice_is_nocase(name, "SHA256") || slice_is_nocase(name, "SHA2-256")) /* As OpenSSL 3 prints it. */
        return EVP_sha256();
    return slice_is_nocase(name, "SHA512") || slice_is_nocase(name, "SHA2-512") ? EVP_sha512() : NULL;
}

struct slice image_gunzip_start(struct arena *arena, struct slice start, size_t size)
{
    uint8_t *out = arena_alloc(arena, size);
    z_stream stream = {
        .next_in = start.data, .avail_in = (uInt)start.size, .next_out = out, .avail_out = (uInt)size};

    if (!out || inflateInit2(&stream, GZIP_ONLY) != Z_OK)
        return SLICE_NONE;
    while (inflate(&stream, Z_NO_FLUSH) == Z_STREAM_END)
        inflateReset(&stream);
    inflateEnd(&stream);
    return slice_of(out, size - stream.avail_out);
}

/* A gzip file may have several members, and zeros after the last. */
static void inflate_some(void *arg)
{
    struct decoder *d = arg;

    if (d->status == Z_STREAM_END) {
        for (; d->stream.avail_in && *d->stream.next_in == 0; d->stream.avail_in--)
            d->stream.next_in++;
        if (d->stream.avail_in == 0)
            return;
        inflateReset(&d->stream);
    }
    d->status = inflate(&d->stream, Z_NO_FLUSH);
}

static int take_room(struct decoder *d, uint64_t size)
{
    if (size > d->room)
        return error_set(d->err, -EILSEQ, "the file is larger than an image may be");
    d->room -= size;
    return 0;
}

WAITS static int write_inflated(struct decoder *d)
{
    int rc;

    d->stream.next_in = d->input;
    d->stream.avail_in = (uInt)d->size;
    do {
        size_t capacity;

        rc = image_sink_room(d->sink, &d->stream.next_out, &capacity, d->err);
        if (rc)
            return rc;
        d->stream.avail_out = (uInt)capacity;
        rc = env_work(d->rq->env, WORK_CPU, inflate_some, d);
        if (rc || d->status == Z_MEM_ERROR)
            return rc ? rc : -ENOMEM;
        if (d->status != Z_OK && d->status != Z_STREAM_END && d->status != Z_BUF_ERROR)
            return error_set(d->err, -EILSEQ, "the gzip data is damaged");
        image_sink_filled(d->sink, capacity - d->stream.avail_out);
        rc = take_room(d, capacity - d->stream.avail_out);
    } while (rc == 0 && (d->stream.avail_in || d->stream.avail_out == 0));
    return rc;
}

/* A failure shows as a digest that differs. */
static void hash_input(void *arg)
{
    struct decoder *d = arg;

    EVP_DigestUpdate(d->digest, d->input, d->size);
}

WAITS static int read_exactly(struct decoder *d, uint8_t *out, size_t size)
{
    for (size_t got = 0; size; out += got, size -= got) {
        int rc = http_body_read(d->rq, out, size, &got);

        if (rc || got == 0)
            return rc ? rc : error_set(d->err, -EILSEQ, "the upload is truncated");
    }
    return 0;
}

WAITS static int write_plain(struct decoder *d, struct slice bytes)
{
    int rc = take_room(d, bytes.size);

    return rc ? rc : image_sink_write(d->sink, bytes, d->err);
}

WAITS static int begin_sparse(struct decoder *d, bool hashed)
{
    int rc = read_exactly(d, d->input, sizeof(uint64_t));

    if (rc)
        return rc;
    d->later = get_u64be(d->input);
    if (hashed && d->later > DECODE_SPARSE_HASHED_MAX)
        return error_set(d->err, -EILSEQ, "the file is too large for a sparse upload with a digest");
    return 0;
}

WAITS static int begin_run(struct decoder *d)
{
    int rc = read_exactly(d, d->input, 2 * sizeof(uint64_t));

    if (rc)
        return rc;
    d->zeros = get_u64be(d->input);
    d->data = get_u64be(d->input + sizeof(uint64_t));
    if (d->zeros > d->later || d->data > d->later - d->zeros || d->zeros + d->data == 0)
        return error_set(d->err, -EILSEQ, "a run of the sparse upload is empty, or ends after the file");
    d->later -= d->zeros + d->data;
    return 0;
}

/* Takes what it copies off '*left'. */
WAITS static int copy_from_run(struct decoder *d, uint64_t *left, bool hashed)
{
    bool zeros = d->zeros > 0;
    uint64_t *run = zeros ? &d->zeros : &d->data, size = *run < *left ? *run : *left;
    int rc = 0;

    if (size > INPUT_BYTES && (hashed || !zeros))
        size = INPUT_BYTES;
    *run -= size;
    *left -= size;
    if (zeros && !hashed)
        return image_sink_skip(d->sink, size, d->err);
    d->size = (size_t)size;
    if (zeros)
        memset(d->input, 0, d->size);
    else
        rc = read_exactly(d, d->input, d->size);
    if (rc == 0 && hashed)
        rc = env_work(d->rq->env, WORK_CPU, hash_input, d);
    return rc ? rc : image_sink_write(d->sink, slice_of(d->input, d->size), d->err);
}

static bool has_runs(const struct decoder *d)
{
    return d->zeros || d->data || d->later;
}

WAITS static int copy_sparse(struct decoder *d, uint64_t left, bool hashed)
{
    int rc = 0;

    while (rc == 0 && left && has_runs(d))
        rc = d->zeros || d->data ? copy_from_run(d, &left, hashed) : begin_run(d);
    return rc;
}

/* Up to 'left' bytes of the file. */
WAITS static int copy(struct decoder *d, uint64_t left, bool hashed)
{
    if (d->sparse)
        return copy_sparse(d, left, hashed);
    for (; left; left -= d->size) {
        int rc = http_body_read(d->rq, d->input, left < INPUT_BYTES ? (size_t)left : INPUT_BYTES, &d->size);

        if (rc || d->size == 0)
            return rc;
        if (hashed)
            rc = env_work(d->rq->env, WORK_CPU, hash_input, d);
        if (rc == 0)
            rc = d->gzip ? write_inflated(d) : write_plain(d, slice_of(d->input, d->size));
        if (rc)
            return rc;
    }
    return 0;
}

/* Of 'count' parts. An upload that ends early gives a digest that differs. */
WAITS static int copy_hashed(struct decoder *d, const EVP_MD *kind, uint64_t size, uint64_t count,
                             uint8_t ret_digest[EVP_MAX_MD_SIZE])
{
    unsigned length = 0;
    int rc = EVP_DigestInit_ex(d->digests, kind, NULL) ? 0 : -ENOMEM;

    for (uint64_t i = 0; rc == 0 && i < count; i++) {
        rc = EVP_DigestInit_ex(d->digest, kind, NULL) ? copy(d, size, true) : -ENOMEM;
        if (rc == 0 && !(EVP_DigestFinal_ex(d->digest, ret_digest, &length) &&
                         EVP_DigestUpdate(d->digests, ret_digest, length)))
            rc = -ENOMEM;
        if (d->sparse ? !has_runs(d) : d->size == 0)
            break;
    }
    if (rc == 0 && count > 1 && !EVP_DigestFinal_ex(d->digests, ret_digest, NULL))
        return -ENOMEM;
    return rc;
}

WAITS static int copy_part(struct decoder *d, struct slice word)
{
    uint8_t expected[EVP_MAX_MD_SIZE], actual[EVP_MAX_MD_SIZE];
    uint64_t size = 0, count = 1;
    struct slice sizes = slice_cut(&word, ':');
    bool has_size = slice_u64(slice_cut(&sizes, '*'), &size) &&
                    (sizes.size == 0 || (slice_u64(sizes, &count) && count && size));
    const EVP_MD *kind = image_digest_named(slice_cut(&word, ':'));

    if (!has_size || !kind || !hex_decode(expected, (size_t)EVP_MD_get_size(kind), word))
        return error_set(d->err, -EILSEQ, "the property " DECODE_PROPERTY " has an invalid digest");
    int rc = copy_hashed(d, kind, size, count, actual);
    if (rc == 0 && memcmp(actual, expected, word.size / 2) != 0)
        return error_set(d->err, -EILSEQ, "the file does not match the manifest; copy or export it again");
    return rc;
}

WAITS static int check_end(struct decoder *d)
{
    int rc = http_body_read(d->rq, d->input, 1, &d->size);

    if (rc == 0 && (d->size || has_runs(d)))
        return error_set(d->err, -EILSEQ, "the file is longer than its size or its digests cover");
    if (rc == 0 && d->gzip && d->status != Z_STREAM_END)
        return error_set(d->err, -EILSEQ, "the gzip data is truncated");
    return rc;
}

WAITS static int copy_all(struct decoder *d, struct slice parts)
{
    int rc = d->sparse ? begin_sparse(d, parts.size > 0) : 0;

    if (rc == 0 && d->sparse) {
        image_sink_expect(d->sink, d->later);
        rc = take_room(d, d->later);
    }
    if (rc == 0 && parts.size == 0)
        rc = copy(d, UINT64_MAX, false);
    while (rc == 0 && parts.size)
        rc = copy_part(d, slice_cut(&parts, ' '));
    return rc ? rc : check_end(d);
}

/* Takes what it reads off '*left'. A plain body is one endless run of data. */
WAITS static int read_from_run(struct decoder *d, uint8_t *out, uint64_t *left)
{
    bool zeros = d->zeros > 0;
    uint64_t endless = UINT64_MAX, *run = zeros ? &d->zeros : &d->data;

    if (!d->sparse)
        run = &endless;
    uint64_t size = *run < *left ? *run : *left;
    if (!zeros && size > INPUT_BYTES)
        size = INPUT_BYTES;
    *run -= size;
    *left -= size;
    if (zeros && out)
        memset(out, 0, (size_t)size);
    return zeros ? 0 : read_exactly(d, out ? out : d->input, (size_t)size);
}

WAITS static int read_extents(void *ctx, uint8_t *out, uint64_t size)
{
    struct decoder *d = ctx;
    int rc = 0;

    for (uint64_t left = size; rc == 0 && left;) {
        if (!d->sparse || d->zeros || d->data)
            rc = read_from_run(d, out ? out + (size - left) : NULL, &left);
        else
            rc = begin_run(d);
    }
    return rc;
}

WAITS static int write_grain(void *ctx, uint64_t offset, struct slice bytes)
{
    struct decoder *d = ctx;
    int rc = image_sink_seek(d->sink, offset, d->err);

    return rc ? rc : image_sink_write(d->sink, bytes, d->err);
}

WAITS static int copy_extents(struct decoder *d, struct slice sizes)
{
    uint64_t sectors;

    if (!slice_u64(slice_cut(&sizes, ' '), &sectors) || sectors > d->room / VMDK_SECTOR)
        return error_set(d->err, -EILSEQ, "the size of the split disk is invalid");
    image_sink_expect(d->sink, sectors * VMDK_SECTOR);
    int rc = d->sparse ? begin_sparse(d, false) : 0;
    if (rc == 0)
        rc = vmdk_split_read(&(struct vmdk_stream){read_extents, write_grain, d}, sectors, sizes, d->err);
    if (rc == 0)
        rc = check_end(d);
    return rc ? rc : image_sink_seek(d->sink, sectors * VMDK_SECTOR, d->err);
}

int image_decode(struct http_request *rq, const char *decoding, uint64_t size_max, struct image_sink *sink,
                 struct error *err)
{
    struct slice parts = slice_str(decoding), encoding = slice_cut(&parts, ' ');
    bool sparse = slice_is(http_header(rq, "Content-Type"), DECODE_SPARSE_TYPE);
    bool extents = slice_is(encoding, DECODE_EXTENTS);

    if (sparse && slice_is(encoding, "gzip"))
        return error_set(err, -EILSEQ, "a gzipped file takes no sparse upload");
    if (!slice_is(encoding, "gzip") && !slice_is(encoding, "identity") && !extents)
        return error_set(err, -EILSEQ,
                         "the property " DECODE_PROPERTY
                         " must begin with gzip, identity or " DECODE_EXTENTS);
    struct decoder *d = calloc(1, sizeof *d);
    if (!d)
        return -ENOMEM;
    d->rq = rq;
    d->sink = sink;
    d->err = err;
    d->room = size_max;
    d->gzip = slice_is(encoding, "gzip");
    d->sparse = sparse;
    d->digest = EVP_MD_CTX_new();
    d->digests = EVP_MD_CTX_new();
    int rc = d->digest && d->digests && inflateInit2(&d->stream, GZIP_ONLY) == Z_OK ? 0 : -ENOMEM;
    if (rc == 0)
        rc = extents ? copy_extents(d, parts) : copy_all(d, parts);
    inflateEnd(&d->stream);
    EVP_MD_CTX_free(d->digest);
    EVP_MD_CTX_free(d->digests);
    free(d);
    return rc;
}
