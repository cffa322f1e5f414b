#include "controlplane/api/services/gate.hpp"

#include <fmt/format.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <vector>

#include "config/process/log.hpp"
#include "sluice/base/text.hpp"

namespace sluice::controlplane {

namespace {

using google::protobuf::FieldDescriptor;

constexpr int kMostLoggedItems = 5;  // of a list
constexpr std::size_t kMostLoggedBytes = 300;

// Users sometimes give a pass, a token or a key where a name belongs. An id without its dashes
// looks like a key, so the first digits stay.
std::string without_credentials(std::string_view text) {
  constexpr std::size_t kShortestKeyDigits = 32;
  constexpr std::size_t kShownDigits = 4;
  constexpr std::string_view kDigits = "0123456789abcdefABCDEF";
  std::string clean;
  bool begins_word = true;  // a part of a name may be a long number
  while (!text.empty()) {
    const bool has_mark = text.starts_with("sluice-pass1.") || text.starts_with("sluice1.");
    const std::size_t digits =
        begins_word ? std::min(text.find_first_not_of(kDigits), text.size()) : 0;
    std::size_t taken = 1;
    if (has_mark) {
      clean += "***";
      taken = std::min(text.find_first_of(" '"), text.size());
    } else if (digits >= kShortestKeyDigits) {
      clean.append(text.substr(0, kShownDigits)).append("***");
      taken = digits;
    } else {
      clean += text.front();
    }
    begins_word = clean.back() == ' ' || clean.back() == '\'';
    text.remove_prefix(taken);
  }
  return clean;
}

std::string logged_fields(const google::protobuf::Message& message);

// `index`: in a list; -1 for a single value.
std::string logged_value(const google::protobuf::Message& message, const FieldDescriptor& field,
                         int index) {
  const auto& values = *message.GetReflection();
  if (field.cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
    return "{" +
           logged_fields(index < 0 ? values.GetMessage(message, &field)
                                   : values.GetRepeatedMessage(message, &field, index)) +
           "}";
  }
  std::string text;
  if (field.cpp_type() != FieldDescriptor::CPPTYPE_STRING) {
    google::protobuf::TextFormat::PrintFieldValueToString(message, &field, index, &text);
    return text;
  }
  text = index < 0 ? values.GetString(message, &field)
                   : values.GetRepeatedString(message, &field, index);
  if (field.type() != FieldDescriptor::TYPE_BYTES) text = without_credentials(text);
  if (text.size() > kMostLoggedBytes) text = text.substr(0, kMostLoggedBytes) + "...";
  return field.type() == FieldDescriptor::TYPE_BYTES ? hex_of(text) : text;
}

void add_logged(const google::protobuf::Message& message, const FieldDescriptor& field,
                std::string& to) {
  const auto& values = *message.GetReflection();
  const int items = field.is_repeated() ? values.FieldSize(message, &field) : 0;
  if (field.is_repeated() ? items == 0 : !values.HasField(message, &field)) return;
  to += fmt::format("{}{}=", to.empty() ? "" : " ", field.name());
  if (!field.is_repeated()) to += logged_value(message, field, -1);
  for (int i = 0; i < std::min(items, kMostLoggedItems); ++i)
    to += (i == 0 ? "" : ",") + logged_value(message, field, i);
  if (items > kMostLoggedItems) to += fmt::format(",+{}", items - kMostLoggedItems);
}

std::string logged_fields(const google::protobuf::Message& message) {
  std::vector<const FieldDescriptor*> fields;
  message.GetReflection()->ListFields(message, &fields);
  std::string text;
  for (const auto* field : fields)
    add_logged(message, *field, text);
  return text;
}

std::string_view result_word(grpc::StatusCode code) {
  // In the order of gRPC's numbers, which never change.
  constexpr std::array<std::string_view, 17> kWords = {
      "ok",          "cancelled", "failed",      "invalid", "timeout", "not_found",
      "exists",      "refused",   "exhausted",   "failed",  "aborted", "invalid",
      "unsupported", "failed",    "unavailable", "damaged", "refused"};
  const auto index = static_cast<std::size_t>(code);
  return index < kWords.size() ? kWords[index] : "failed";
}

void log_call(const Call& call, const Caller& caller, const std::string& subject,
              std::string_view result) {
  const auto number = [](std::optional<std::uint32_t> user) {
    return user ? std::to_string(*user) : std::string("none");
  };
  log_at_any_level(
      fmt::format("event=command user={} login={} by={} pid={} call={}.{} subject={} result={}",
                  number(caller.user), number(caller.login), quoted_value(caller.name()),
                  caller.pid, call.service.substr(call.service.rfind('.') + 1), call.method,
                  quoted_value(subject), result));
}

}  // namespace

std::string subject_of(const Call& call, const google::protobuf::Message& request,
                       const google::protobuf::Message* reply) {
  constexpr std::string_view kOfReply = "reply.";
  std::string text;
  for (std::string_view rest = call.subject; !rest.empty();) {
    std::string_view name = rest.substr(0, rest.find(' '));
    rest.remove_prefix(std::min(rest.size(), name.size() + 1));
    const auto* from = name.starts_with(kOfReply) ? reply : &request;
    if (name.starts_with(kOfReply)) name.remove_prefix(kOfReply.size());
    if (from == nullptr) continue;
    if (const auto* field = from->GetDescriptor()->FindFieldByName(std::string(name)))
      add_logged(*from, *field, text);
  }
  return text;
}

bool Gate::shows_secrets_to(const Caller& caller) const {
  return socket_ == Socket::kFull && (caller.is_root() || !secrets_need_root_());
}

grpc::Status Gate::pass(const Call& call, const grpc::ServerContext& context,
                        const google::protobuf::Message& request,
                        const google::protobuf::Message* reply,
                        const std::function<grpc::Status()>& answer) const {
  grpc::Status status;
  if (socket_ == Socket::kReadOnly && call.effect != Effect::kObserves) {
    status = {grpc::StatusCode::PERMISSION_DENIED,
              "this socket is read-only: it changes nothing, and shows no keys, tokens or "
              "payloads; use the one that api.socket names"};
  }
  if (call.effect == Effect::kObserves || call.effect == Effect::kReads)
    return status.ok() ? answer() : status;
  const Caller caller = caller_of(context);
  if (status.ok() && call.effect == Effect::kSecret && !shows_secrets_to(caller)) {
    status = {grpc::StatusCode::PERMISSION_DENIED,
              "only root may handle secrets and payloads, because api.secrets-need-root is set; "
              "run the command with sudo"};
  }
  if (status.ok()) {
    if (reply == nullptr) log_call(call, caller, subject_of(call, request, nullptr), "begun");
    status = answer();
  }
  const std::string subject = subject_of(call, request, reply);
  log_call(call, caller, subject, result_word(status.error_code()));
  if (status.ok() || !subject.contains("***")) return status;
  return {status.error_code(), without_credentials(status.error_message()), status.error_details()};
}

}  // namespace sluice::controlplane
