/* tools/sim/meter.h - counts what reaches the simulated drives, without the product's counters.
 *
 * A process has one run at a time, and so one meter. The drives' indexes are not files here, and are not counted. */
#ifndef SIM_METER_H
#define SIM_METER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

/* Other files are not counted: idle drives are probed there. */
enum meter_file { METER_OTHER, METER_DATA, METER_DISK_JOURNAL, METER_ROW_JOURNAL };

struct meter {
    int64_t reads, read_bytes, writes, written_bytes;
    /* Appends to the journals of virtual disks, and the blobs of those disks, before copies or parity.
     * A chunk that is written again, as by repair, counts once. */
    int64_t disk_bytes;
    int64_t guest_bytes; /* In whole blocks. */
};

void meter_reset(void);
struct meter meter_get(void);
enum meter_file meter_classify_file(const char *path);
void meter_count_read(enum meter_file file, uint64_t size);
void meter_count_write(enum meter_file file, const struct iovec *iov, int count, uint64_t offset);
void meter_count_guest_write(uint64_t offset, uint64_t size);
void meter_count_guest_discard(uint64_t offset, uint64_t size); /* Its unaligned ends are writes. */

#endif
