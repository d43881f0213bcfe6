/* base/thread_memo.h - each thread's last results of costly pure functions.
 *
 * A key must be a hash of the function's whole input. A result then belongs to no node, and never becomes stale. */
#ifndef BASE_THREAD_MEMO_H
#define BASE_THREAD_MEMO_H

#include <stdbool.h>
#include <stddef.h>
#include <xxhash.h>

enum { THREAD_MEMO_BYTES_MAX = 256 };

bool thread_memo_get(XXH128_hash_t key, void *ret_result, size_t size);
/* Replaces the oldest result. */
void thread_memo_put(XXH128_hash_t key, const void *result, size_t size);

#endif
