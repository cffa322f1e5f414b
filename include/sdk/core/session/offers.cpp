// The capabilities that a session offers.
#include <algorithm>
#include <utility>

#include "sdk/core/session/session.hpp"
#include "sluice/base/names.hpp"

namespace sluice::agentlib {

Result<std::uint64_t> Session::serve(const std::string& capability, std::uint64_t now_ns) {
  constexpr std::size_t kMost = 32;
  if (auto ok = check_capability_name(capability); !ok) return std::unexpected(ok.error());
  if (!offers(capability)) {
    if (capabilities_.size() == kMost) {
      return fail(ErrorCode::kInvalidArgument, "an agent can offer at most 32 capabilities");
    }
    capabilities_.push_back({std::make_shared<const std::string>(capability),
                             load<Big64>(id_of_name(capability).bytes.data()).get()});
    const std::size_t bytes = registration(0, true).size() + signed_bytes();
    if (bytes > datagram_bytes_) {
      capabilities_.pop_back();
      return fail(ErrorCode::kInvalidArgument,
                  "the names of this agent's capabilities are " +
                      std::to_string(bytes - datagram_bytes_) +
                      " bytes too long for one datagram; use shorter ones, or several agents");
    }
    ++changes_;
  }
  if (confirmed_ != changes_) failover_.renew(now_ns);
  return changes_;
}

Status Session::begin_trial(const std::string& capability, std::uint64_t now_ns) {
  const auto change = serve(capability, now_ns);
  if (!change) return std::unexpected(change.error());
  trial_ = Trial{capability, *change, std::nullopt};
  return {};
}

Status Session::end_trial(std::uint64_t now_ns) {
  const std::optional<Trial> trial = std::exchange(trial_, std::nullopt);
  if (!trial || (!trial->refusal && confirmed_ >= trial->change)) return {};
  withdraw(trial->capability, now_ns);
  return std::unexpected(trial->refusal.value_or(error_.value_or(unconfirmed())));
}

Error Session::unconfirmed() {
  return {ErrorCode::kTimeout, "no router has confirmed the capability", ErrorSource::kRemote,
          true};
}

bool Session::offers(const std::string& capability) const noexcept {
  return std::ranges::any_of(capabilities_,
                             [&](const Capability& one) { return *one.name == capability; });
}

void Session::withdraw(const std::string& capability, std::uint64_t now_ns) {
  const auto removed =
      std::erase_if(capabilities_, [&](const Capability& one) { return *one.name == capability; });
  if (removed != 0) note_change(now_ns);
}

void Session::leave(std::uint64_t now_ns) {
  selectors_.withdraw_all();
  if (std::exchange(is_leaving_, true) || capabilities_.empty()) return;
  note_change(now_ns);
}

std::shared_ptr<const std::string> Session::capability_of(std::uint64_t id_begin) const noexcept {
  for (const auto* capabilities : {&capabilities_, &remembered_}) {
    for (const Capability& one : *capabilities)
      if (one.id_begin >> 8 == id_begin >> 8) return one.name;
  }
  return nullptr;
}

}  // namespace sluice::agentlib
