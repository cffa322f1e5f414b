// Linked into the router's programs, and compiled for any arm64: ends them with a remedy on a
// processor that lacks the CRC32 instructions, before they use one.
#include <sys/auxv.h>
#include <unistd.h>

#ifdef __aarch64__  // Lint also reads this file on other processors.
namespace {

// Runs before the initialisers without a priority.
[[gnu::constructor(101)]] void check_processor() {
  if ((::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0) return;
  constexpr char kText[] =
      "sluice: this processor lacks the CRC32 instructions of Armv8; in a virtual machine, "
      "choose a CPU model such as 'host'; otherwise run the router on another machine\n";
  (void)!::write(STDERR_FILENO, kText, sizeof kText - 1);
  ::_exit(1);
}

}  // namespace
#endif
