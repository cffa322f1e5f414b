// What a seccomp filter must know about the architecture. The C library's SYS_ constants give the
// numbers of the calls; a filter may name only calls that both architectures have.
#pragma once

#include <linux/audit.h>

#include <cstdint>

namespace sluice::cpu {

#ifdef __x86_64__
inline constexpr std::uint32_t kSeccompArchitecture = AUDIT_ARCH_X86_64;
#else
inline constexpr std::uint32_t kSeccompArchitecture = AUDIT_ARCH_AARCH64;
#endif

}  // namespace sluice::cpu
