// A call's context is its metadata and the user on whose behalf it is made. This file reads the
// context of a received message, and encodes and verifies the block in which a context travels.
// Contexts and users never change once they are shared, so any thread may read them.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "sdk/core/engine/common/message.hpp"
#include "sluice/agent_metadata.h"
#include "sluice/base/baggage.hpp"
#include "sluice/base/result.hpp"

namespace sluice::agentlib {

// Implements the C API's sluice_user.
class User : public sluice_user {
 public:
  User(std::string_view its_service, std::string_view its_name, bool is_delegated);
  User(const User&) = delete;
  User& operator=(const User&) = delete;

  // Returns a delegated user for SERVICE/NAME, or null for an empty text. Errors: kInvalidArgument.
  static Result<std::shared_ptr<const User>> parse(std::string_view text);

  // Returns SERVICE/NAME.
  const std::string& text() const noexcept { return text_; }

 private:
  // The C strings of sluice_user point into these three.
  std::string service_;
  std::string text_;
  std::string header_;
};

struct CallContext {
  Baggage metadata = {};
  std::shared_ptr<const User> user = nullptr;
};
using ContextPtr = std::shared_ptr<const CallContext>;

// Parses encoded metadata and SERVICE/NAME. Returns null if both are empty. Errors:
// kInvalidArgument, with a text for users.
Result<ContextPtr> parse_context(std::string_view metadata, std::string_view user);

// Returns the metadata of a received message, which may be empty.
const Baggage& metadata_of(const Message& message) noexcept;
// Returns the verified user, who is either the signed-in caller or delegated, or null.
const User* user_of(const Message& message) noexcept;
// Returns both as the calls of the message's handler inherit them, or null if it has neither.
ContextPtr context_of(const Message& message);

// Returns the block for these values, which is empty if both are.
std::string write_context_block(const Baggage& metadata, std::string_view user);
// Returns whether the sender belongs to this agent's tenant, and its pass covers SERVICE/NAME.
bool may_name_user(const PeerIdentity& sender, std::string_view user);
// Returns what a receiver may believe of a block from this caller, which is null in plaintext.
// `others` have sent fragments of the same message under other passes. The user is omitted unless
// all passes cover it. The result is null for a malformed block, and for a caller of another
// tenant.
ContextPtr read_context_block(Bytes block, const PeerIdentity* caller,
                              std::span<const std::shared_ptr<const PeerIdentity>> others = {});

}  // namespace sluice::agentlib
