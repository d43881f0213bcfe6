/* base/timer_override.h - lets a test shorten a timer that the test cannot wait for. */
#ifndef BASE_TIMER_OVERRIDE_H
#define BASE_TIMER_OVERRIDE_H

#include <stdint.h>

/* The seconds that $RINGSTACK_TIMERS gives the timer 'name', as in RINGSTACK_TIMERS=stalled=2,unpack-idle=6.
 * Returns 'usual_s' unless the variable has a smaller number for that name. */
uint32_t timer_override_s(const char *name, uint32_t usual_s);

#endif
