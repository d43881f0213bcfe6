/* base/version.h - the version of this program. */
#ifndef BASE_VERSION_H
#define BASE_VERSION_H

#ifndef RINGSTACK_VERSION
#define RINGSTACK_VERSION "0.6.0"
#endif

#endif
