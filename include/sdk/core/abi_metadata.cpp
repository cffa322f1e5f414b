// The C interface for a call's metadata and user (sluice/agent_metadata.h).
#include <cstring>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "sdk/core/abi.hpp"
#include "sdk/core/abi_testing.hpp"
#include "sdk/core/engine/common/call_context.hpp"
#include "sluice/agent_metadata.h"

namespace sluice::agentlib {

static_assert(SLUICE_METADATA_BYTES == Baggage::kMaxBytes + 1);

#pragma GCC visibility push(default)
extern "C" {

int sluice_metadata_set(char metadata[SLUICE_METADATA_BYTES], const char* key, const char* value,
                        sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (metadata == nullptr || key == nullptr || value == nullptr)
      return tell(error, SLUICE_INVALID, "the metadata, the key or the value is missing");
    auto all = Baggage::parse({metadata, ::strnlen(metadata, SLUICE_METADATA_BYTES)});
    if (!all) return tell(error, all.error());
    if (auto ok = all->set(key, value); !ok) return tell(error, ok.error());
    std::memcpy(metadata, all->text().c_str(), all->text().size() + 1);
    return 0;
  });
}

const char* sluice_metadata(const sluice_message* message) {
  return message == nullptr ? "" : metadata_of(message_of(message)).text().c_str();
}

const char* sluice_metadata_key(const sluice_message* message, size_t index) {
  if (message == nullptr) return nullptr;
  const auto& entries = metadata_of(message_of(message)).entries();
  return index < entries.size() ? entries[index].key.c_str() : nullptr;
}

const char* sluice_metadata_value(const sluice_message* message, const char* key) {
  if (message == nullptr || key == nullptr) return nullptr;
  const std::string* value = metadata_of(message_of(message)).find(key);
  return value != nullptr ? value->c_str() : nullptr;
}

const sluice_user* sluice_user_of(const sluice_message* message) {
  return message == nullptr ? nullptr : user_of(message_of(message));
}

int sluice_test_set_metadata(sluice_message* message, const char* metadata, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_made_by_hand(message) || metadata == nullptr) {
      return tell(error, SLUICE_INVALID,
                  "this function needs a request from sluice_test_message(), and metadata");
    }
    auto entries = Baggage::parse(metadata);
    if (!entries) return tell(error, entries.error());
    ContextPtr& context = message_of(message).context;
    context = std::make_shared<const CallContext>(
        CallContext{*std::move(entries), context ? context->user : nullptr});
    return 0;
  });
}

int sluice_test_set_user(sluice_message* message, const char* for_user, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_made_by_hand(message) || for_user == nullptr) {
      return tell(error, SLUICE_INVALID,
                  "this function needs a request from sluice_test_message(), and a user");
    }
    auto user = User::parse(for_user);
    if (!user) return tell(error, user.error());
    Message& request = message_of(message);
    request.context =
        std::make_shared<const CallContext>(CallContext{metadata_of(request), *std::move(user)});
    return 0;
  });
}

}  // extern "C"
#pragma GCC visibility pop

}  // namespace sluice::agentlib
