/* tests/lib/control_face.h - runs a test in a task, with a fresh control store of one kind. */
#ifndef TESTS_LIB_CONTROL_FACE_H
#define TESTS_LIB_CONTROL_FACE_H

#include "control/internal.h"

enum control_face_kind { CONTROL_FACE_EMBEDDED, CONTROL_FACE_REMOTE, CONTROL_FACE_ETCD };

struct control_face {
    struct env *env;
    struct control *control;
    struct arena arena;
};

struct control_face_run {
    void (*test)(struct control_face *face);
    enum control_face_kind kind;
};
void control_face_run(void **state);

#define CONTROL_FACE_TEST(test, kind)                                                                        \
    {                                                                                                        \
#test " " #kind, control_face_run, NULL, NULL, &(struct control_face_run)                            \
        {                                                                                                    \
            test, kind                                                                                       \
        }                                                                                                    \
    }
#define CONTROL_FACE_TESTS(test)                                                                             \
    CONTROL_FACE_TEST(test, CONTROL_FACE_EMBEDDED), CONTROL_FACE_TEST(test, CONTROL_FACE_REMOTE),            \
        CONTROL_FACE_TEST(test, CONTROL_FACE_ETCD)

/* The store as a process sees it that dies: it passes so many transactions on, and then fails every call. */
struct mortal {
    struct control base, *store;
    int txns_left;
    bool last_arrives; /* The transaction during which it dies takes effect. */
    bool dead;
    void (*between)(struct mortal *mortal); /* Runs before each transaction. */
    void *ctx;
};
struct mortal mortal_of(struct control_face *f, int txns, bool last_arrives);

#endif
