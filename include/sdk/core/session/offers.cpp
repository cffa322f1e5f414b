// The capabilities that a session offers.
#include <algorithm>
#include <string_view>
#include <unordered_set>
#include <utility>

#include "sdk/core/session/session.hpp"
#include "sluice/agent/capability_list.hpp"
#include "sluice/base/names.hpp"

namespace sluice::agentlib {

Result<std::uint64_t> Session::serve(const std::string& capability, std::uint64_t now_ns) {
  return serve_all({&capability, 1}, now_ns);
}

Result<std::uint64_t> Session::serve_all(std::span<const std::string> capabilities,
                                         std::uint64_t now_ns) {
  std::unordered_set<std::string_view> names;
  std::size_t bytes = 0;
  for (const Capability& one : capabilities_) {
    names.insert(*one.name);
    bytes += one.name->size();
  }
  std::vector<Capability> added;
  for (const std::string& name : capabilities) {
    if (!names.insert(name).second) continue;
    bytes += name.size();
    if (auto ok = check_capability_name(name); !ok) return std::unexpected(ok.error());
    if (auto ok = agent::check_capability_limits(names.size(), bytes); !ok)
      return std::unexpected(ok.error());
    added.push_back({std::make_shared<const std::string>(name),
                     load<Big64>(id_of_name(name).bytes.data()).get()});
  }
  if (!added.empty()) {
    capabilities_.insert(capabilities_.end(), added.begin(), added.end());
    ++changes_;
    encode_capabilities();
  }
  if (confirmed_ != changes_) selection_.renew(now_ns);
  return changes_;
}

// The names stay in the registration whenever possible, because every router understands that.
void Session::encode_capabilities() {
  constexpr std::size_t kMaxRequestBytes = 1984;  // The dataplane drops longer requests.
  long_list_.reset();
  if (is_leaving_ || capabilities_.empty()) return;
  if (capabilities_.size() <= agent::kMaxInlineCapabilities &&
      registration(0, true).size() + signed_bytes() <= std::min(datagram_bytes_, kMaxRequestBytes))
    return;
  std::vector<std::string_view> names;
  names.reserve(capabilities_.size());
  for (const Capability& one : capabilities_)
    names.emplace_back(*one.name);
  long_list_ = std::make_unique<LongList>(agent::encode_list(std::move(names)));
}

std::optional<Session::Request> Session::next_list_part(const Time& now) {
  constexpr std::size_t kMaxPartBytes = 1232;  // This fits into an MTU of 1280.
  if (!long_list_) return std::nullopt;
  const std::size_t bytes = std::min(datagram_bytes_, kMaxPartBytes);
  const auto part = long_list_->next(bytes - std::min(bytes, signed_bytes()));
  if (!part) return std::nullopt;
  return Request{part->router,
                 signed_request(MessageType::kRegister, part->body, ++sequence_, now)};
}

// Returns true if the reply only requests the list. Rewords the refusal of an older router.
bool Session::take_list_reply(std::size_t router, RegisterReply& reply, std::uint64_t now_ns) {
  if (!long_list_) return !reply.wanted_list.empty();
  if (reply.wanted_list.empty()) {
    if (reply.status == std::to_underlying(agent::Refusal::kBadRequest) &&
        !reply.knows_long_lists) {
      reply.text =
          "its release allows an agent at most 32 capabilities, whose names must fit into one "
          "datagram; upgrade the router to release 0.6.0 or later";
    }
    long_list_->finish(router);
    return false;
  }
  responses_.answered(router);
  tickets_.forget(router);
  // Without progress, Failover repeats the registration later, and finally tries another router.
  if (long_list_->request(router, reply.wanted_list, reply.wanted_offset))
    selection_.come_back(router, 0, now_ns);
  return true;
}

Status Session::begin_trial(const std::vector<std::string>& capabilities, std::uint64_t now_ns) {
  const auto change = serve_all(capabilities, now_ns);
  if (!change) return std::unexpected(change.error());
  trial_ = Trial{capabilities, *change, std::nullopt};
  return {};
}

Status Session::end_trial(std::uint64_t now_ns) {
  const std::optional<Trial> trial = std::exchange(trial_, std::nullopt);
  if (!trial || (!trial->refusal && confirmed_ >= trial->change)) return {};
  withdraw_all(trial->capabilities, now_ns);
  return std::unexpected(trial->refusal.value_or(error().value_or(unconfirmed())));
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
  withdraw_all({&capability, 1}, now_ns);
}

void Session::withdraw_all(std::span<const std::string> capabilities, std::uint64_t now_ns) {
  const std::unordered_set<std::string_view> names(capabilities.begin(), capabilities.end());
  const auto is_named = [&](const Capability& one) { return names.contains(*one.name); };
  if (std::erase_if(capabilities_, is_named) == 0) return;
  encode_capabilities();
  note_change(now_ns);
}

void Session::leave(std::uint64_t now_ns) {
  selectors_.withdraw_all();
  if (std::exchange(is_leaving_, true) || capabilities_.empty()) return;
  encode_capabilities();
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
