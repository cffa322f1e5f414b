#include "sdk/core/engine/common/call_context.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "sdk/core/engine/common/peer_identity.hpp"
#include "sluice/agent/users.hpp"
#include "sluice/base/base64.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint32_t kMetadataField = 1;
constexpr std::uint32_t kUserField = 2;

// HTTP removes spaces at the end of a value, which would turn one user into another.
std::string as_header_value(const std::string& user) {
  const bool is_plain = !user.ends_with(' ') &&
                        std::ranges::all_of(user, [](char c) { return c >= ' ' && c <= '~'; });
  return is_plain ? user : "=?base64?" + to_base64(user) + "?=";
}

}  // namespace

User::User(std::string_view its_service, std::string_view its_name, bool is_delegated)
    : sluice_user{},
      service_(its_service),
      text_((service_ + '/').append(its_name)),
      header_(as_header_value(text_)) {
  name = &text_[service_.size() + 1];
  service = service_.c_str();
  for_user = text_.c_str();
  header = header_.c_str();
  delegated = is_delegated ? 1 : 0;
}

Result<std::shared_ptr<const User>> User::parse(std::string_view text) {
  if (text.empty()) return nullptr;
  const auto parts = agent::parse_user(text);
  if (!parts) return std::unexpected(agent::check_user(text).error());
  return std::make_shared<const User>(parts->service, parts->name, true);
}

Result<ContextPtr> parse_context(std::string_view metadata, std::string_view user) {
  auto entries = Baggage::parse(metadata);
  if (!entries) return std::unexpected(entries.error());
  auto named = User::parse(user);
  if (!named) return std::unexpected(named.error());
  if (entries->empty() && !*named) return nullptr;
  return std::make_shared<const CallContext>(CallContext{*std::move(entries), *std::move(named)});
}

const Baggage& metadata_of(const Message& message) noexcept {
  static const Baggage kNone;
  return message.context ? message.context->metadata : kNone;
}

const User* user_of(const Message& message) noexcept {
  if (message.context && message.context->user) return message.context->user.get();
  return message.caller ? message.caller->signed_in_user().get() : nullptr;
}

ContextPtr context_of(const Message& message) {
  if (!message.caller || !message.caller->signed_in_user() ||
      (message.context && message.context->user))
    return message.context;
  return std::make_shared<const CallContext>(
      CallContext{metadata_of(message), message.caller->signed_in_user()});
}

std::string write_context_block(const Baggage& metadata, std::string_view user) {
  return ProtobufWriter().bytes(kMetadataField, metadata.text()).bytes(kUserField, user).take();
}

bool may_name_user(const PeerIdentity& sender, std::string_view user) {
  return sender.is_of_own_tenant() && agent::may_act_for(sender.claims(), user);
}

ContextPtr read_context_block(Bytes block, const PeerIdentity* caller,
                              std::span<const std::shared_ptr<const PeerIdentity>> others) {
  if (caller == nullptr || !caller->is_of_own_tenant()) return nullptr;
  std::string_view metadata;
  std::string_view user;
  ProtobufReader reader({reinterpret_cast<const char*>(block.data()), block.size()});
  while (const auto field = reader.next()) {
    if (field->number == kMetadataField) metadata = field->bytes;
    if (field->number == kUserField) user = field->bytes;
  }
  if (reader.is_damaged()) return nullptr;
  const auto covers_user = [&](const auto& sender) { return may_name_user(*sender, user); };
  if (!covers_user(caller) || !std::ranges::all_of(others, covers_user)) user = {};
  return parse_context(metadata, user).value_or(nullptr);
}

}  // namespace sluice::agentlib
