/* compute/image/decode.h - an upload that is checked against a manifest, and decompressed, as it arrives.
 *
 * The image's DECODE_PROPERTY is "gzip" or "identity". A word "SIZE:ALGORITHM:HEX" may follow for each consecutive
 * part of the body as it is sent. "SIZE*COUNT:ALGORITHM:HEX" stands for several parts, and has the digest of their
 * digests. The property may also be DECODE_EXTENTS, and the capacity and sizes of vmdk_split.h.
 *
 * A body of DECODE_SPARSE_TYPE leaves out the zeros of a file that is not gzipped. The file's size comes first. Each run
 * then has a count of zeros, a count of data bytes, and those bytes. Numbers have 64 bits, big-endian. */
#ifndef COMPUTE_IMAGE_DECODE_H
#define COMPUTE_IMAGE_DECODE_H

#include <openssl/types.h>

#include "base/http/http.h"

#define DECODE_PROPERTY "import_decoding"
#define DECODE_EXTENTS "vmdk-split"
#define DECODE_SPARSE_TYPE "application/vnd.ringstack.sparse"
#define DECODE_TAG_PREFIX "machine-import-"  /* Of the images that last only as long as an import. */
#define DECODE_FILE_MAX (UINT64_C(64) << 40) /* Bytes of such an image: those of the largest volume. */
enum { DECODE_PROPERTY_MAX = 65535 };

/* A digest covers the zeros too, and the client sees no progress while they are hashed. */
#define DECODE_SPARSE_HASHED_MAX (UINT64_C(64) << 30)

struct image_sink;

/* Writes the whole body to the sink. -EILSEQ, with a sentence for the owner: the body is not what 'decoding' says,
 * or gives more than 'size_max' bytes. */
WAITS int image_decode(struct http_request *rq, const char *decoding, uint64_t size_max,
                       struct image_sink *sink, struct error *err);
const EVP_MD *image_digest_named(struct slice name); /* As a manifest calls it. NULL: unknown. */
/* Up to 'size' bytes from the start of a gzip file. */
struct slice image_gunzip_start(struct arena *arena, struct slice start, size_t size);

#endif
