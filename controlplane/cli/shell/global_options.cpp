#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

namespace {

constexpr Option kGlobal[] = {
    {"socket", "PATH", Form::kValue, Kind::kFile,
     "the control plane's socket; default: api.socket in the configuration, or "
     "/run/sluice/api.sock"},
    {"config", "FILE", Form::kValue, Kind::kFile,
     "configuration file that provides the path of the socket and other defaults; default: the "
     "environment variable SLUICE_CONFIG, or /etc/sluice/sluice.yaml"},
    {"json", "", Form::kFlag, Kind::kText, "print JSON instead of text"},
    {"timeout", "SECONDS", Form::kValue, Kind::kDuration, "how long to wait for an answer", "10"},
    {"no-color", "", Form::kFlag, Kind::kText, "print without colours"},
};

}  // namespace

std::span<const Option> global_options() noexcept {
  return kGlobal;
}

}  // namespace sluice::cli
