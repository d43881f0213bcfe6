/* ring/wire.h - the envelope and the numbers of ring and builder files.
 *
 * Every version of both formats begins with the same 40 bytes, so that damage
 * is told from a newer format:
 *
 *    0  8  magic
 *    8  4  format version
 *   12  4  reserved, 0
 *   16  8  size of the file in bytes
 *   24 16  XXH3-128 (canonical) of the bytes before and after this field
 *
 * Numbers are little-endian. Internal to ring/. */
#ifndef RING_WIRE_H
#define RING_WIRE_H

#include "base/bytes.h"
#include "base/text.h"
#include "ring/ring.h"

enum { WIRE_HEADER_BYTES = 40, WIRE_MAGIC_BYTES = 8 };

void wire_put_u8(struct text *out, uint8_t value);
void wire_put_u16(struct text *out, uint16_t value);
void wire_put_u32(struct text *out, uint32_t value);
void wire_put_u64(struct text *out, uint64_t value);
void wire_put_f64(struct text *out, double value);
void wire_put_device(struct text *out, const struct ring_device *device);
/* Slot after slot of one replica, then the next: see ring_spec for the layout. */
void wire_put_slots(struct text *out, const uint16_t *slots, uint32_t partitions,
                    unsigned replicas, uint32_t full);

void wire_begin(struct text *out, const char magic[static WIRE_MAGIC_BYTES], uint32_t version);
/* Fills size and checksum; the bytes become the caller's, to free(). */
int wire_finish(struct text *out, uint8_t **ret_data, size_t *ret_size, struct error *err);

double   wire_f64(struct bytes_reader *in);
/* Strings go to 'host' and 'name', of RING_HOST_MAX + 1 and RING_NAME_MAX + 1 bytes. */
void wire_device(struct bytes_reader *in, struct ring_device *ret_device, char *host, char *name);
void wire_slots(struct bytes_reader *in, uint16_t *ret_slots, uint32_t partitions, unsigned replicas,
                uint32_t full);

/* Checks the envelope. Fails with -E_CORRUPT or -E_TOO_NEW. */
int wire_open(struct slice file, const char magic[static WIRE_MAGIC_BYTES], uint32_t version_max,
              const char *what, struct bytes_reader *ret_in, struct error *err);
uint32_t wire_version(struct slice file);   /* Of one that wire_open() has accepted. */

#endif
