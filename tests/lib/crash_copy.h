/* tests/lib/crash_copy.h - what a kill would leave of a directory that is in use. */
#ifndef TESTS_LIB_CRASH_COPY_H
#define TESTS_LIB_CRASH_COPY_H

/* Replaces 'to' with the files of 'from' as they were at one moment. Fails the test if there is no such moment. */
void test_crash_copy(const char *from, const char *to);

#endif
