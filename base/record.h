/* base/record.h - protobuf records in the memory of a request, and their fields by name.
 *
 * What is unpacked or copied lives in the arena and is never freed by itself. Nothing waits; any thread that owns the arena. */
#ifndef BASE_RECORD_H
#define BASE_RECORD_H

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"

/* For the generated ..._unpack(). Borrows 'arena'. */
ProtobufCAllocator arena_allocator_of(struct arena *arena);

/* A field of bytes as a slice, and back. Both borrow. */
static inline struct slice pb_slice(ProtobufCBinaryData d) { return slice_of(d.data, d.len); }
static inline ProtobufCBinaryData pb_data(struct slice s)
{
    return (ProtobufCBinaryData) { .len = s.size, .data = (uint8_t *)(uintptr_t)s.data };
}

/* NULL: malformed, or no memory. */
void             *record_unpack(struct arena *arena, const ProtobufCMessageDescriptor *type, struct slice bytes);
/* The same with its type: RECORD_UNPACK(arena, rs__part, bytes). */
#define RECORD_UNPACK(arena, name, bytes) ((__typeof__(name##__unpack(NULL, 0, NULL)))record_unpack(arena, &name##__descriptor, bytes))
/* A deep copy; NULL without memory. */
void             *record_copy(struct arena *arena, const ProtobufCMessage *record);
struct slice      record_pack(struct arena *arena, const ProtobufCMessage *record);   /* data NULL without memory. */
void             *record_new(struct arena *arena, const ProtobufCMessageDescriptor *type);

/* Where a record has the field; NULL: its type has none of this name. '*ret_type' may be NULL. */
void *record_field(const ProtobufCMessage *record, const char *name, ProtobufCType *ret_type);
/* A field that is a text; "" when it is empty, is another type, or does not exist. */
const char *record_text(const ProtobufCMessage *record, const char *name);

#endif
