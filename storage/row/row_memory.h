/* storage/row/row_memory.h - for the owner of the memory that row caches share. On their loop. */
#ifndef STORAGE_ROW_MEMORY_H
#define STORAGE_ROW_MEMORY_H

struct row_memory;

/* Evicts rows until the rest fits the limit. */
void row_memory_trim(struct row_memory *memory);

#endif
