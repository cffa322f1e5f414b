#include "dataplane/gateway/agents/expired_passes.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "sluice/base/json_writer.hpp"

namespace sluice::gateway {

void ExpiredPasses::note_rejected(const agent::PassClaims& pass) {
  constexpr std::size_t kMaxServices = 100;
  const std::uint64_t now_ns = clock_.now_ns();
  std::erase_if(services_, [&](const auto& one) { return one.second.forget_ns <= now_ns; });
  if (services_.size() == kMaxServices) services_.erase(services_.begin());
  Rejection& rejection = services_[{pass.tenant, pass.service}];
  rejection.forget_ns = now_ns + 300 * kNsPerSecond;
  if (now_ns < rejection.next_line_ns || !lines_.allow(now_ns)) return;
  rejection.next_line_ns = now_ns + 60 * kNsPerSecond;
  spdlog::warn(
      "event=pass_expired pass={} service={} tenant={} expired={} remedy=\"sluice pass renew "
      "FILE\"",
      agent::pass_id_text(pass.id), json_text(pass.service), pass.tenant,
      json_text(agent::pass_date_text(pass.expires_s)));
}

std::size_t ExpiredPasses::services() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      services_, [&](const auto& one) { return one.second.forget_ns > clock_.now_ns(); }));
}

}  // namespace sluice::gateway
