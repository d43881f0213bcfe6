/* base/thread_memo.c - see thread_memo.h. */
#include "base/thread_memo.h"

#include <assert.h>
#include <string.h>

enum { RESULTS_MAX = 4 };

static _Thread_local struct {
    XXH128_hash_t key;
    size_t size;
    unsigned char bytes[THREAD_MEMO_BYTES_MAX];
} results[RESULTS_MAX];
static _Thread_local size_t oldest;

bool thread_memo_get(XXH128_hash_t key, void *ret_result, size_t size)
{
    for (size_t i = 0; i < RESULTS_MAX; i++) {
        if (results[i].size == size && XXH128_isEqual(results[i].key, key)) {
            memcpy(ret_result, results[i].bytes, size);
            return true;
        }
    }
    return false;
}

void thread_memo_put(XXH128_hash_t key, const void *result, size_t size)
{
    assert(size > 0 && size <= THREAD_MEMO_BYTES_MAX);
    results[oldest].key = key;
    results[oldest].size = size;
    memcpy(results[oldest].bytes, result, size);
    oldest = (oldest + 1) % RESULTS_MAX;
}
