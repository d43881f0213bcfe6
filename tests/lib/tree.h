/* tests/lib/tree.h - cleaning up after a test. */
#ifndef TESTS_LIB_TREE_H
#define TESTS_LIB_TREE_H

void test_remove_tree(const char *dir);

#endif
