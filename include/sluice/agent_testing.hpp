// Tests a C++17 handler without an agent or a router. The handler runs in the calling thread,
// through the same code as in an Agent.
//
//   const sluice::TestReply reply = sluice::test_handle(translate, sluice::test_message("Hello"));
//   assert(reply.text == "Bonjour" && !reply.error);
#pragma once

#include <sluice/agent.h>
#include <sluice/agent_message.hpp>
#include <sluice/agent_metadata.hpp>

#include <cstddef>
#include <initializer_list>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace sluice {
inline namespace agent_5 {

// Holds what the requester would have received.
struct TestReply {
  std::string text;  // This is the concatenation of all parts.
  std::vector<std::string> parts;
  std::optional<std::string> error;  // This is the text of the requester's error.
  int code = 0;                      // This is the code of a HandlerError, or 0.
};

// Builds a request for test_handle(), and collects the reply to it.
class TestMessage : public Message {
 public:
  explicit TestMessage(std::string_view data) {
    sluice_error error;
    const sluice_test_reply* reply = nullptr;
    if (sluice_test_message(data.data(), data.size(), &fields_, &reply, &error)) throw Error(error);
    reply_.reset(reply, sluice_test_free);
    Message::operator=(Message(fields_));
  }

  // Makes it a streamed request, which needs a handler that takes a Reader.
  void add_part(std::string_view data) {
    sluice_error error;
    if (sluice_test_add_part(fields_, data.data(), data.size(), &error) != 0) throw Error(error);
  }
  // Makes it an encrypted request from the agent with this full name.
  void set_caller(const std::string& name, unsigned tenant = 1, const std::string& user = {}) {
    sluice_error error;
    const char* who = user.empty() ? nullptr : user.c_str();
    if (sluice_test_set_caller(fields_, name.c_str(), tenant, who, &error) != 0) throw Error(error);
  }
  void set_metadata(const MetadataOption& metadata) {
    sluice_error error;
    if (sluice_test_set_metadata(fields_, metadata.c_str(), &error) != 0) throw Error(error);
  }
  // Gives it a delegated user, as SERVICE/NAME. For a signed-in user, use set_caller().
  void set_user(const std::string& for_user) {
    sluice_error error;
    if (sluice_test_set_user(fields_, agent_detail::c_string_of(for_user), &error) != 0)
      throw Error(error);
  }
  void set_traceparent(const std::string& traceparent) {
    sluice_error error;
    if (sluice_test_set_traceparent(fields_, traceparent.c_str(), &error) != 0) throw Error(error);
  }
  void set_tracestate(const std::string& tracestate) {
    sluice_error error;
    if (sluice_test_set_tracestate(fields_, tracestate.c_str(), &error) != 0) throw Error(error);
  }
  // Makes it an attempt of a job. The result can save a checkpoint before the handler runs, and
  // load it afterwards.
  JobAttempt set_job(unsigned attempt = 1, const std::string& id = {}) {
    sluice_error error;
    if (sluice_test_set_job(fields_, id.empty() ? nullptr : id.c_str(), attempt, &error) != 0)
      throw Error(error);
    sluice_job_attempt made;
    sluice_job_of(fields_, &made);
    return JobAttempt({std::make_shared<TestMessage>(*this), fields_}, made);
  }
  // Use this to set `capability`, `from`, `type`, `priority` and `deadline_ns`.
  sluice_message& fields() noexcept { return *fields_; }

  TestReply reply() const {
    TestReply all{std::string(reply_->text, reply_->size), {}, {}, reply_->code};
    for (std::size_t i = 0; i < reply_->count; ++i) {
      const sluice_message& part = *reply_->parts[i];
      all.parts.emplace_back(static_cast<const char*>(part.data), part.size);
    }
    if (reply_->error != nullptr) all.error = reply_->error;
    return all;
  }

 private:
  sluice_message* fields_ = nullptr;
  std::shared_ptr<const sluice_test_reply> reply_;
};

inline TestMessage test_message(std::string_view data) {
  return TestMessage(data);
}

// Builds a streamed request, for a handler that takes a Reader.
inline TestMessage test_message(std::initializer_list<std::string_view> parts) {
  TestMessage message(parts.size() == 0 ? std::string_view() : *parts.begin());
  for (std::size_t i = 1; i < parts.size(); ++i)
    message.add_part(parts.begin()[i]);
  return message;
}

// Takes any handler that Agent::serve() takes. A message can be handled once.
template <class Handler>
TestReply test_handle(Handler handler, TestMessage&& message) {
  const AnyHandler any(std::move(handler), nullptr);
  const TestMessage request(std::move(message));
  if (!any.reads() && (request.get()->flags & SLUICE_PART) != 0) {
    throw std::invalid_argument("a streamed message needs a handler that takes a Reader");
  }
  any.handle(nullptr, request);
  return request.reply();
}

}  // namespace agent_5
}  // namespace sluice
