#include "dataplane/rules/program/restrict.hpp"

#include <fcntl.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <string>
#include <vector>

#include "sluice/cpu/system_calls.hpp"

namespace sluice::rules {
namespace {

constexpr rlim_t kMemoryBytes = rlim_t{2} << 30;
constexpr rlim_t kCpuSeconds = 60;

constexpr long kAllowed[] = {
    SYS_read,           SYS_write,          SYS_pread64,     SYS_lseek,     SYS_fstat,
    SYS_newfstatat,     SYS_close,          SYS_mmap,        SYS_munmap,    SYS_mremap,
    SYS_mprotect,       SYS_madvise,        SYS_brk,         SYS_futex,     SYS_exit,
    SYS_exit_group,     SYS_clock_gettime,  SYS_getrandom,   SYS_setitimer, SYS_rt_sigaction,
    SYS_rt_sigprocmask, SYS_rt_sigreturn,   SYS_sched_yield, SYS_gettid,    SYS_getpid,
    SYS_tgkill,         SYS_restart_syscall};

std::unexpected<Error> refused(const char* what) {
  return fail(ErrorCode::kPermissionDenied, std::string(what) + ": " + std::strerror(errno));
}

// Makes the kernel end this process first when memory runs out, not the dataplane that started it.
void offer_to_oom_killer() {
  const int file = ::open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
  if (file < 0) return;
  [[maybe_unused]] const auto written = ::write(file, "1000", 4);
  ::close(file);
}

Status limit_resources() {
  // Keeps limits that are already lower.
  const auto limit = [](auto resource, rlim_t soft, rlim_t hard) {
    rlimit wanted{};
    if (::getrlimit(resource, &wanted) != 0) return false;
    wanted.rlim_cur = std::min(wanted.rlim_cur, soft);
    wanted.rlim_max = std::min(wanted.rlim_max, hard);
    return ::setrlimit(resource, &wanted) == 0;
  };
  if (!limit(RLIMIT_AS, kMemoryBytes, kMemoryBytes)) return refused("memory limit");
  // The soft limit raises SIGXCPU, which the program reports; the hard limit ends it.
  if (!limit(RLIMIT_CPU, kCpuSeconds, kCpuSeconds + 1)) return refused("CPU limit");
  if (!limit(RLIMIT_CORE, 0, 0)) return refused("core limit");
  return {};
}

Status drop_capabilities() {
  for (int capability = 0; ::prctl(PR_CAPBSET_READ, capability, 0, 0, 0) >= 0; ++capability)
    ::prctl(PR_CAPBSET_DROP, capability, 0, 0,
            0);  // fails without CAP_SETPCAP; then exec is barred
  ::prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
  __user_cap_header_struct header{.version = _LINUX_CAPABILITY_VERSION_3, .pid = 0};
  const std::array<__user_cap_data_struct, 2> none{};
  // A service manager may forbid this call. The filter below allows no call that needs a
  // capability.
  if (::syscall(SYS_capset, &header, none.data()) != 0 && errno != EPERM) {
    return refused("capabilities");
  }
  return {};
}

Status filter_system_calls() {
  constexpr auto statement = [](std::uint16_t code, std::uint32_t value, std::uint8_t yes = 0,
                                std::uint8_t no = 0) {
    return sock_filter{.code = code, .jt = yes, .jf = no, .k = value};
  };
  std::vector<sock_filter> filter{
      statement(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, arch)),
      statement(BPF_JMP | BPF_JEQ | BPF_K, cpu::kSeccompArchitecture, 1, 0),
      statement(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
      statement(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr))};
  for (const long call : kAllowed) {
    filter.push_back(statement(BPF_JMP | BPF_JEQ | BPF_K, static_cast<std::uint32_t>(call), 0, 1));
    filter.push_back(statement(BPF_RET | BPF_K, SECCOMP_RET_ALLOW));
  }
  filter.push_back(statement(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM));
  const sock_fprog program{.len = static_cast<unsigned short>(filter.size()),
                           .filter = filter.data()};
  if (::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program, 0, 0) != 0) return refused("seccomp");
  return {};
}

}  // namespace

Status restrict_process() {
  offer_to_oom_killer();
  if (::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) return refused("no new privileges");
  if (auto ok = limit_resources(); !ok) return ok;
  if (auto ok = drop_capabilities(); !ok) return ok;
  return filter_system_calls();
}

}  // namespace sluice::rules
