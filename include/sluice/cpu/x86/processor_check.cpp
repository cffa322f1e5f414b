// Linked into the router's programs, and compiled for any x86-64: ends them with a remedy on a
// processor that lacks the instructions of x86-64-v3, before they use one.
#ifndef _Bool
#define _Bool bool  // NOLINT: glibc's header uses it, and clang has it only in C
#endif
#include <sys/platform/x86.h>
#include <unistd.h>

namespace {

// Runs before the initialisers without a priority.
[[gnu::constructor(101)]] void check_processor() {
  if (CPU_FEATURE_ACTIVE(AVX2) && CPU_FEATURE_ACTIVE(BMI1) && CPU_FEATURE_ACTIVE(BMI2) &&
      CPU_FEATURE_ACTIVE(FMA) && CPU_FEATURE_ACTIVE(F16C) && CPU_FEATURE_ACTIVE(LZCNT) &&
      CPU_FEATURE_ACTIVE(MOVBE)) {
    return;
  }
  constexpr char kText[] =
      "sluice: this processor lacks AVX2 or another part of x86-64-v3; in a virtual machine, "
      "choose a CPU model such as 'host'; otherwise run the router on another machine\n";
  (void)!::write(STDERR_FILENO, kText, sizeof kText - 1);
  ::_exit(1);
}

}  // namespace
