#include "controlplane/cluster/replication/router_file.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "config/os/private_file.hpp"
#include "config/os/read_file.hpp"
#include "config/process/log.hpp"
#include "sluice/base/parse_number.hpp"
#include "sluice/base/text.hpp"

namespace sluice::replication {
namespace {

// Each further line has a router's expiry in seconds since 1970, or 0 if it is up, and its name.
constexpr std::string_view kRouterFileMark = "sluice cluster routers 1";
constexpr std::size_t kMaxRouterFileBytes = std::size_t{16} << 20;

std::optional<RouterExpiries> parse_routers(std::string_view text, std::uint64_t now_ns,
                                            std::uint64_t epoch_s) {
  if (cut(text, '\n') != kRouterFileMark) return std::nullopt;
  RouterExpiries routers;
  while (!text.empty()) {
    std::string_view name = cut(text, '\n');
    const auto number = parse_number<std::uint64_t>(cut(name, ' '));
    if (!number || name.empty()) return std::nullopt;
    const std::uint64_t expiry_s = *number == 0 ? UINT64_MAX : *number;
    if (expiry_s <= epoch_s) continue;
    const std::uint64_t left_s = std::min(expiry_s - epoch_s, kKeepFailedNs / kNsPerSecond);
    routers.emplace(name, now_ns + (left_s * kNsPerSecond));
  }
  return routers;
}

}  // namespace

RouterFile::RouterFile(std::string state_dir, std::uint64_t now_ns, std::uint64_t epoch_ns)
    : state_dir_(std::move(state_dir)),
      start_ns_(now_ns),
      start_epoch_s_(epoch_ns / kNsPerSecond) {}

RouterExpiries RouterFile::load() const {
  const std::string text = config::read_bytes(path(), kMaxRouterFileBytes).value_or("");
  return parse_routers(text, start_ns_, start_epoch_s_).value_or(RouterExpiries{});
}

void RouterFile::save(const RouterExpiries& routers) {
  std::string text = fmt::format("{}\n", kRouterFileMark);
  for (const auto& [name, expiry_ns] : routers) {
    const std::uint64_t expiry_s = start_epoch_s_ + ((expiry_ns - start_ns_) / kNsPerSecond);
    text += fmt::format("{} {}\n", expiry_ns == UINT64_MAX ? 0 : expiry_s, name);
  }
  if (std::exchange(saved_, text) == text && !has_failed_) return;
  writes_.post("routers", [this, text = std::move(text)] {
    const Status written = config::replace_private_file(path(), text);
    if (!has_failed_.exchange(!written) && !written)
      spdlog::warn("event=cluster_state_not_saved error={}",
                   quoted_value(written.error().message()));
  });
}

}  // namespace sluice::replication
