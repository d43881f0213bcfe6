/* base/array.h - arrays in an arena that grow by being copied, as the repeated fields of records do. */
#ifndef BASE_ARRAY_H
#define BASE_ARRAY_H

#include "base/arena.h"

/* A copy of 'count' items of 'size' bytes, followed by 'item'. NULL: the arena is full. */
void *array_with(struct arena *arena, const void *items, size_t count, const void *item, size_t size);

/* Points the variable 'items' at such a copy, and raises the variable 'count'. The old array is not written to.
 * Gives 0, or -ENOMEM with nothing changed. */
#define ARRAY_APPEND(arena, items, count, item)                                                              \
    ({                                                                                                       \
        __typeof__(*(items)) item_ = (item);                                                                 \
        void *longer_ = array_with(arena, items, count, &item_, sizeof item_);                               \
        if (longer_) {                                                                                       \
            (items) = longer_;                                                                               \
            (count)++;                                                                                       \
        }                                                                                                    \
        longer_ ? 0 : -ENOMEM;                                                                               \
    })

#endif
