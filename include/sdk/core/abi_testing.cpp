// The C interface for tests of handlers: a requester without a network.
#include "sdk/core/abi_testing.hpp"

#include <algorithm>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "sdk/core/abi.hpp"
#include "sluice/base/random.hpp"

namespace sluice::agentlib {
namespace {

// Lives until sluice_test_free(). Its request has only a weak pointer, so either may go first.
class TestRequester final : public sluice_test_reply, public RequestOwner {
 public:
  static std::shared_ptr<TestRequester> create() {
    auto requester = std::make_shared<TestRequester>();
    requester->text = "";
    requester->error = "the other agent did not answer";  // as when a request is freed too early
    requester->self_ = requester;
    return requester;
  }
  // Returns nullptr after the end of the call.
  static std::shared_ptr<TestRequester> of(const Message& request) noexcept {
    return std::static_pointer_cast<TestRequester>(request.owner.lock());
  }
  void destroy() const noexcept { const auto last = std::move(self_); }

  void add(MessagePtr part) {
    const std::lock_guard guard(mutex_);
    unread_.push_back(std::move(part));
    unread_.back()->part = ++added_;
  }

  ReadOutcome read(MessagePtr& part) {
    const std::lock_guard guard(mutex_);
    if (unread_.empty()) return ReadOutcome::kEnd;
    part = std::move(unread_.front());
    unread_.pop_front();
    part->flags = SLUICE_PART;
    if (unread_.empty()) part->flags |= SLUICE_LAST;
    return ReadOutcome::kPart;
  }

  ReplyOutcome take(Bytes data, std::uint32_t flags, std::uint16_t its_code) {
    const std::lock_guard guard(mutex_);
    if (has_ended_) return ReplyOutcome::kNobodyWaits;
    has_ended_ = (flags & (SLUICE_PART | SLUICE_LAST | SLUICE_REFUSE)) != SLUICE_PART;
    const std::string_view chunk(reinterpret_cast<const char*>(data.data()), data.size());
    if ((flags & SLUICE_REFUSE) != 0) {
      code = its_code;
      error = refusal_.assign(chunk).c_str();
      return ReplyOutcome::kTaken;
    }
    if (!has_ended_ || !chunk.empty()) keep(chunk);
    if (has_ended_) error = nullptr;
    return ReplyOutcome::kTaken;
  }

  std::optional<std::string> checkpoint() {
    const std::lock_guard guard(mutex_);
    return checkpoint_;
  }
  void save(std::string_view bytes) {
    const std::lock_guard guard(mutex_);
    checkpoint_ = bytes;
  }

  void freed(std::uint64_t, bool) noexcept override {}
  void done(Message&, bool, std::uint16_t /*code*/) noexcept override {}
  bool is_awaited(std::uint64_t) noexcept override { return true; }

 private:
  void keep(std::string_view chunk) {
    auto& [part, bytes] = chunks_.emplace_back();
    bytes = chunk;
    part.data = bytes.c_str();
    part.size = chunk.size();
    part.part = static_cast<std::uint32_t>(count);
    pointers_.push_back(&part);
    parts = pointers_.data();
    count = pointers_.size();
    text = joined_.append(chunk).c_str();
    size = joined_.size();
  }

  mutable std::shared_ptr<TestRequester> self_;
  std::mutex mutex_;
  std::deque<MessagePtr> unread_;  // the request's further parts
  std::uint32_t added_ = 0;
  std::deque<std::pair<Message, std::string>> chunks_;  // of the reply; they never move
  std::vector<const sluice_message*> pointers_;
  std::string joined_;
  std::string refusal_;
  std::optional<std::string> checkpoint_;
  bool has_ended_ = false;
};

// Returns nullptr after an error.
MessagePtr copy_as_message(const void* data, std::size_t size, sluice_error* error) {
  if (data == nullptr && size != 0) {
    return tell(error, SLUICE_INVALID, "the data is missing"), nullptr;
  }
  if (size > SLUICE_MAX_MESSAGE_BYTES) {
    return tell(error, SLUICE_TOO_LARGE, "a message or a chunk can be at most 16 MiB long"),
           nullptr;
  }
  MessagePtr message = Message::create(size);
  if (!message) return tell_system(error, "out of memory"), nullptr;
  std::ranges::copy(bytes_of(data, size), message->bytes());
  message->id = kMadeByHand;
  return message;
}

}  // namespace

ReplyOutcome record_reply(const Message& request, Bytes data, std::uint32_t flags,
                          std::uint16_t code) {
  const auto requester = TestRequester::of(request);
  return requester ? requester->take(data, flags, code) : ReplyOutcome::kNobodyWaits;
}

ReadOutcome read_added_part(const Message& request, MessagePtr& part) {
  const auto requester = TestRequester::of(request);
  return requester ? requester->read(part) : ReadOutcome::kCancelled;
}

int load_test_checkpoint(const Message& request, sluice_message*& checkpoint, sluice_error* error) {
  const auto requester = TestRequester::of(request);
  if (!requester) return tell(error, SLUICE_CANCELLED, "this attempt has ended");
  const auto saved = requester->checkpoint();
  if (!saved) return 0;
  checkpoint = copy_as_message(saved->data(), saved->size(), error).release();
  return checkpoint != nullptr ? 0 : kFailed;
}

int save_test_checkpoint(const Message& request, std::string_view bytes, sluice_error* error) {
  const auto requester = TestRequester::of(request);
  if (!requester) return tell(error, SLUICE_CANCELLED, "this attempt has ended");
  requester->save(bytes);
  return 0;
}

#pragma GCC visibility push(default)
extern "C" {

int sluice_test_message(const void* data, size_t size, sluice_message** message,
                        const sluice_test_reply** reply, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (message == nullptr || reply == nullptr) {
      return tell(error, SLUICE_INVALID, "the pointer for the message or the reply is null");
    }
    *message = nullptr;
    *reply = nullptr;
    MessagePtr request = copy_as_message(data, size, error);
    if (!request) return kFailed;
    const auto requester = TestRequester::create();
    request->flags = SLUICE_ANSWER_WANTED;
    request->priority = SLUICE_NORMAL_PRIORITY;
    request->owner = requester;
    *message = request.release();
    *reply = requester.get();
    return 0;
  });
}

int sluice_test_add_part(sluice_message* message, const void* data, size_t size,
                         sluice_error* error) {
  return guarded(error, kFailed, [&] {
    const auto requester =
        is_made_by_hand(message) ? TestRequester::of(static_cast<Message&>(*message)) : nullptr;
    if (!requester) {
      return tell(error, SLUICE_INVALID,
                  "the message is not an unanswered request from sluice_test_message()");
    }
    MessagePtr part = copy_as_message(data, size, error);
    if (!part) return kFailed;
    part->caller = message_of(message).caller;
    requester->add(std::move(part));
    message->flags |= SLUICE_PART;
    return 0;
  });
}

int sluice_test_set_caller(sluice_message* message, const char* name, uint32_t tenant,
                           const char* user, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_made_by_hand(message) || name == nullptr || tenant == 0 || tenant > UINT16_MAX) {
      return tell(error, SLUICE_INVALID,
                  "this function needs a request from sluice_test_message(), a name, and a tenant "
                  "from 1 to 65535");
    }
    if (auto ok = check_agent_name(name); !ok) return tell(error, ok.error());
    const std::string_view whole = name;
    agent::PassClaims claims;
    claims.tenant = static_cast<std::uint16_t>(tenant);
    claims.service = whole.substr(0, whole.rfind('/'));
    Message& request = message_of(message);
    request.caller = std::make_shared<const PeerIdentity>(
        name, user == nullptr ? "" : user,
        std::make_shared<const agent::PassClaims>(std::move(claims)), false, 0,
        PeerRelation{.is_of_own_tenant = true});
    store(request.from, id_of_name(name));
    return 0;
  });
}

int sluice_test_set_traceparent(sluice_message* message, const char* traceparent,
                                sluice_error* error) {
  return guarded(error, kFailed, [&] {
    const auto context = parse_traceparent(traceparent == nullptr ? "" : traceparent);
    if (!is_made_by_hand(message) || !context) {
      return tell(error, SLUICE_INVALID,
                  "this function needs a request from sluice_test_message(), and a traceparent "
                  "such as 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01");
    }
    message_of(message).trace = context;
    return 0;
  });
}

int sluice_test_set_tracestate(sluice_message* message, const char* tracestate,
                               sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (is_made_by_hand(message) && tracestate != nullptr) {
      if (std::optional<TraceContext>& context = message_of(message).trace) {
        context->state = TraceState(tracestate);
        return 0;
      }
    }
    return tell(error, SLUICE_INVALID,
                "this function needs a tracestate, and a test request that has a traceparent");
  });
}

int sluice_test_set_job(sluice_message* message, const char* id, uint32_t attempt,
                        sluice_error* error) {
  return guarded(error, kFailed, [&] {
    const auto job = id == nullptr ? Id{random_bytes<sizeof(Id)>()} : parse_id(id);
    if (!is_made_by_hand(message) || !job || attempt == 0) {
      return tell(error, SLUICE_INVALID,
                  "this function needs a request from sluice_test_message(), a UUID or NULL, and "
                  "an attempt from 1");
    }
    message_of(message).job =
        std::make_unique<JobOption>(JobOption{.attempt = Big32(attempt), .id = *job});
    return 0;
  });
}

void sluice_test_free(const sluice_test_reply* reply) {
  if (reply != nullptr) static_cast<const TestRequester*>(reply)->destroy();
}

}  // extern "C"
#pragma GCC visibility pop

}  // namespace sluice::agentlib
