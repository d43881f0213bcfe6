/* tools/sim/disk_model.h - what a virtual disk may show: for each sector the writes that a read may legally return.
 *
 * A *content* is a disk's sectors since its creation. A clone, or a disk that was reverted, begins a new one on a *still*: what
 * another content was at one *moment*. What a still shows is not known when it is made; the first read of a sector tells, and from
 * then on it must always show the same, and must have been there at that moment, together with everything else that the moment's
 * stills showed.
 *
 * Each write has a value of its own, zeros are 0. Times are places in the order of all events of a run: no two are equal. A write
 * takes effect between its beginning and its answer, sector by sector. Without an answer it may never do so; but whoever saw it may
 * rely on it. Exact up to writes of zeros, which can't be told from each other. Pure. */
#ifndef SIM_DISK_MODEL_H
#define SIM_DISK_MODEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MODEL_NEVER UINT32_MAX

struct content;
struct still;

/* Whoever writes through one opening of a disk. */
struct writer {
    uint32_t fenced;             /* When it was surely taken over; MODEL_NEVER: it was not, as far as known. */
};

/* All that its stills show was there together, some time between these. */
struct moment {
    uint32_t from, to;
};

struct content *content_new(uint32_t sectors, struct still *base);   /* 'base' NULL: zeros. Borrowed. */
struct content *content_free(struct content *content);               /* Accepts NULL. */

/* Returns the write's number. The writer is borrowed for the content's life. */
uint32_t content_write(struct content *content, struct writer *writer, uint32_t first, uint32_t count, uint32_t value, uint32_t now);
/* It was answered. False: that was impossible, the writer had been taken over before it began. */
bool     content_written(struct content *content, uint32_t write, uint32_t now);
/* From now on nothing of the writer takes effect any more. What was not answered did already, or never will. */
void     content_fence(struct content *content, struct writer *writer, uint32_t now);
/* A read that began at 'from' and is answered at 'to' shows 'value'. False: it can't. */
bool     content_read(struct content *content, uint32_t sector, uint32_t value, uint32_t from, uint32_t to);

struct still *still_new(struct content *content, struct moment *moment);   /* Both are borrowed. */
struct still *still_free(struct still *still);                             /* Accepts NULL. */
struct content *still_content(const struct still *still);
bool          still_read(struct still *still, uint32_t sector, uint32_t value);
/* Is all that was seen still possible after what was learned since? False: '*ret_sector' is not. */
bool          still_possible(struct still *still, uint32_t *ret_sector);

/* For people: the writes of a sector. */
void content_tell(const struct content *content, uint32_t sector, char *text, size_t size);

#endif
