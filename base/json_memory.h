/* A cache of small blocks in front of malloc(), for jansson. */
#ifndef BASE_JSON_MEMORY_H
#define BASE_JSON_MEMORY_H

/* On the thread that builds the answers. Other threads go straight to malloc(). The blocks are malloc()'s own, so
 * they may be passed to free(), or to another thread. */
void json_memory_use_cache(void);

#endif
