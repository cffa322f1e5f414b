// SLUICE_UNSEEN_BY_TSAN hides a function's memory accesses from the thread sanitizer. It is for
// reads whose order or atomicity the sanitizer cannot see; say at each function why they are safe.
#pragma once

#if defined(SLUICE_THREAD_SANITIZER)
#define SLUICE_UNSEEN_BY_TSAN __attribute__((noinline, no_sanitize("thread")))
#else
#define SLUICE_UNSEEN_BY_TSAN
#endif
