/* storage/blob/blob_resume.h - what long transfers need to move a fragment in steps and runs, and to resume one. */
#ifndef STORAGE_BLOB_RESUME_H
#define STORAGE_BLOB_RESUME_H

#include "storage/blob/blob.h"

struct blob_owner;
struct blob_store;
struct chunk_id;

/* As blob_store_owner(), for a caller that is about to read the fragment that ends with the chunk 'last'.
 * If the fragment is one run, a single seek serves both. */
WAITS int blob_store_owner_read_ahead(struct blob_store *store, const struct chunk_id *last,
                                      struct arena *arena, struct blob_owner *ret_owner);

/* How many chunks of an unfinished fragment have arrived, from the first on. They are kept for another BLOB_IDLE_MS. */
uint32_t blob_store_keep_unfinished(struct blob_store *store, const uint8_t blob[BLOB_ID_BYTES],
                                    uint8_t fragment);

/* At least so many bytes will be written, so the devices can keep each fragment together. Before anything is written. */
void blob_writer_expect(struct blob_writer *writer, uint64_t bytes);
/* After blob_writer_mend(): the devices have the segments before this one, and the writer's bytes begin here. */
WAITS int blob_writer_resume(struct blob_writer *writer, uint32_t segment);
/* Waits until the devices have answered for all that was written. That must be whole segments, and more must follow. */
WAITS int blob_writer_drain(struct blob_writer *writer);
/* After blob_writer_mend(): a bit for each fragment whose device the writer has given up. */
uint32_t blob_writer_lost(const struct blob_writer *writer);

/* The reader waits so much longer before it asks another device. On a full link, a hedge only adds to the queue. */
void blob_reader_delay_hedges(struct blob_reader *reader, int64_t delay_ns);
/* Devices read ahead for a caller that takes at most so long from one segment to the next. */
enum { BLOB_STEADY_MS = 4000 };
/* Further readers will take the rest of the blob at that pace. */
void blob_reader_read_on(struct blob_reader *reader);

#endif
