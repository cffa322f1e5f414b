// The C interface for handlers: replies, failures and their texts, and the end of a message.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sdk/core/abi.hpp"
#include "sdk/core/abi_testing.hpp"
#include "sluice/agent.h"

namespace sluice::agentlib {
namespace {

constexpr std::string_view kCutSign = "...";

// Of the last error of this thread that did not fit. It has no destructor, because errors also
// occur while a program ends.
thread_local std::array<char, SLUICE_MAX_ERROR_BYTES + 1> whole_text;

constexpr const char* kOversizedReply =
    "a reply can be at most 16 MiB long; stream a longer reply in chunks";
constexpr const char* kOversizedCheckpoint = "a checkpoint can be at most 1 MiB long";

// Returns whether an attempt of a job fails because its own output is too large. A handler can
// continue without a checkpoint, so that counts only if the handler passes on the error's text.
bool fails_as_oversized(const Message& request, Bytes error_text) {
  if (!request.job) return false;
  const std::string_view text(reinterpret_cast<const char*>(error_text.data()), error_text.size());
  return request.has_oversized_reply ||
         (request.has_oversized_checkpoint && text.contains(kOversizedCheckpoint));
}

thread_local bool thread_is_exiting = false;

// This thread's latest error that has failed replicas.
struct KeptMembers {
  ~KeptMembers() { thread_is_exiting = true; }

  sluice_error error{};
  MemberFailures members;
  std::vector<sluice_member_error> views;
};

// Returns null once the thread has destroyed the object.
KeptMembers* kept_members() noexcept {
  if (thread_is_exiting) return nullptr;
  thread_local KeptMembers kept;
  return &kept;
}

// Returns whether the text was cut.
bool copy_text(std::string_view text, char* to, std::size_t most_bytes) noexcept {
  const bool is_cut = text.size() > most_bytes;
  if (is_cut) text = text.substr(0, whole_characters(text, most_bytes - kCutSign.size()));
  to = std::ranges::copy(text, to).out;
  if (is_cut) to = std::ranges::copy(kCutSign, to).out;
  *to = '\0';
  return is_cut;
}

int answer(sluice_agent* agent, const sluice_message* request, Bytes bytes, std::uint32_t flags,
           std::uint16_t code, sluice_error* error) {
  if (!is_made_by_hand(request) && !is_usable(agent, error)) return kFailed;
  // A message in parts may be refused although no reply is requested: its sender is then informed
  // that it was not read.
  const std::uint32_t answers = (flags & SLUICE_REFUSE) != 0
                                    ? std::uint32_t{SLUICE_ANSWER_WANTED | SLUICE_PART}
                                    : std::uint32_t{SLUICE_ANSWER_WANTED};
  if (request == nullptr || (request->flags & answers) == 0) {
    return tell(error, SLUICE_INVALID, "this message is not a request");
  }
  Message& message = message_of(request);
  if ((flags & SLUICE_REFUSE) != 0) {
    if (code == 0 && fails_as_oversized(message, bytes)) code = 413;
  } else if (message.job) {
    message.has_oversized_reply = bytes.size() > SLUICE_MAX_MESSAGE_BYTES;
  }
  if (bytes.size() > SLUICE_MAX_MESSAGE_BYTES)
    return tell(error, SLUICE_TOO_LARGE, kOversizedReply);
  // The last reply ends the handler, even if nobody waits for it any more.
  const bool is_last = (flags & (SLUICE_PART | SLUICE_LAST | SLUICE_REFUSE)) != SLUICE_PART;
  if (is_last) message.is_handled.store(true, std::memory_order_relaxed);  // It orders nothing.
  switch (is_made_by_hand(request)
              ? record_reply(message, bytes, flags, code)
              : agent->core->reply(message.id, agent->core->reply_payload(message, bytes), flags,
                                   code)) {
    case ReplyOutcome::kTaken:
      if (is_last)
        message.is_answered.store(true, std::memory_order_relaxed);  // see is_open_request()
      return 0;
    case ReplyOutcome::kFull:
      return tell(error, SLUICE_WOULD_BLOCK, "the requester has not read the previous chunks yet");
    case ReplyOutcome::kNobodyWaits:
      break;
  }
  return tell(error, SLUICE_CANCELLED, "the requester is no longer waiting for this reply");
}

}  // namespace

int reject_oversized_checkpoint(const sluice_message* request, sluice_error* error) {
  message_of(request).has_oversized_checkpoint = true;
  return tell(error, SLUICE_TOO_LARGE, kOversizedCheckpoint);
}

void tell_text(sluice_error& to, std::string_view text) noexcept {
  if (copy_text(text, to.text, sizeof to.text - 1))
    copy_text(text, whole_text.data(), whole_text.size() - 1);
}

void keep_members(const sluice_error& error, const MemberFailures& members) noexcept {
  if (KeptMembers* kept = kept_members()) {
    kept->error = error;
    kept->members = members;
  }
}

#pragma GCC visibility push(default)
extern "C" {

const sluice_member_error* sluice_error_members(const sluice_error* error, size_t* count) {
  if (count == nullptr) return nullptr;
  *count = 0;
  KeptMembers* kept = kept_members();
  if (error == nullptr || kept == nullptr || !kept->members ||
      std::memcmp(error, &kept->error, sizeof *error) != 0)
    return nullptr;
  return guarded<const sluice_member_error*>(nullptr, nullptr, [&] {
    kept->views.resize(kept->members->size());
    for (const MemberFailure& member : *kept->members) {
      sluice_member_error& view = kept->views[(*count)++];
      view = {.id = {}, .reason = member.reason, .spare = 0, .text = member.text.c_str()};
      std::ranges::copy(member.id.bytes, view.id);
    }
    return kept->views.data();
  });
}

const char* sluice_error_text(const sluice_error* error) {
  if (error == nullptr) return "";
  std::string_view text(error->text, ::strnlen(error->text, sizeof error->text));
  constexpr std::size_t kLongestCharacter = 4;
  if (text.size() + kLongestCharacter < sizeof error->text || !text.ends_with(kCutSign))
    return error->text;
  text.remove_suffix(kCutSign.size());
  return std::string_view(whole_text.data()).starts_with(text) ? whole_text.data() : error->text;
}

int sluice_reply(sluice_agent* agent, const sluice_message* request, const void* data, size_t size,
                 uint32_t flags, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (data == nullptr && size != 0) return tell(error, SLUICE_INVALID, "the data is missing");
    return answer(agent, request, bytes_of(data, size), flags, 0, error);
  });
}

int sluice_fail(sluice_agent* agent, const sluice_message* request, int32_t code, const char* text,
                size_t size, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (text == nullptr && size != 0) return tell(error, SLUICE_INVALID, "the text is missing");
    if (code < 0 || code > SLUICE_MAX_CODE) {
      return tell(error, SLUICE_INVALID, "a handler's error code must be a number from 0 to 32767");
    }
    const std::string sent = shortened({text, size}, SLUICE_MAX_ERROR_BYTES);
    return answer(agent, request, bytes_of(sent.data(), sent.size()), SLUICE_REFUSE,
                  static_cast<std::uint16_t>(code), error);
  });
}

int sluice_requeue(sluice_agent* agent, const sluice_message* request) {
  return guarded(nullptr, 0, [&] {
    if (request == nullptr || is_made_by_hand(request) || !is_usable(agent, nullptr) ||
        !is_open_request(message_of(request)) || !agent->core->requeue(request->id))
      return 0;
    message_of(request).is_answered.store(true, std::memory_order_relaxed);
    message_of(request).is_handled.store(true, std::memory_order_relaxed);
    return 1;
  });
}

int sluice_is_cancelled(const sluice_message* request) {
  if (request == nullptr || !is_open_request(message_of(request))) return 0;
  const auto owner = message_of(request).owner.lock();
  if (owner && owner->is_awaited(request->id)) return 0;
  return is_open_request(message_of(request)) ? 1 : 0;  // another thread may just have answered
}

void sluice_done(const sluice_message* message, uint32_t flags) {
  if (message == nullptr) return;
  // A handler may pass an open request to another thread, which goes on working for it.
  if ((message->flags & SLUICE_ANSWER_WANTED) == 0 || sluice_is_cancelled(message) != 0)
    message_of(message).is_handled.store(true, std::memory_order_relaxed);
  const bool is_unanswered =
      message->id != 0 && !message_of(message).is_answered.load(std::memory_order_relaxed);
  if (message_of(message).place == 0 && !is_unanswered) return;
  if (const auto owner = message_of(message).owner.lock()) {
    owner->done(message_of(message), (flags & SLUICE_REFUSE) != 0,
                static_cast<std::uint16_t>(flags >> 16));
  }
}

void sluice_free(sluice_message* message) {
  if (message == nullptr) return;
  const MessagePtr mine(&message_of(message));
  if (message->id == 0) return sluice_done(message, 0);
  if (mine->is_answered.load(std::memory_order_relaxed)) return;  // see is_open_request()
  if (mine->has_oversized_reply && !is_made_by_hand(message)) {
    sluice_agent agent{std::static_pointer_cast<Core>(mine->owner.lock()), {}};
    if (agent.core)
      sluice_fail(&agent, message, 0, kOversizedReply, std::strlen(kOversizedReply), nullptr);
    return;
  }
  const bool wants_answer = (message->flags & SLUICE_ANSWER_WANTED) != 0;
  if (const auto owner = mine->owner.lock()) owner->freed(message->id, wants_answer);
}

}  // extern "C"
#pragma GCC visibility pop

}  // namespace sluice::agentlib
