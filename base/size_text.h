/* base/size_text.h - a number of bytes, as people read it. */
#ifndef BASE_SIZE_TEXT_H
#define BASE_SIZE_TEXT_H

enum { SIZE_TEXT_MAX = 16 };
const char *size_text(char out[SIZE_TEXT_MAX], long long bytes); /* "12.3 GiB" */

#endif
