#include "dataplane/gateway/common/refusals.hpp"

#include <algorithm>
#include <span>

#include "dataplane/gateway/common/json.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::gateway {
namespace {

// Shortens the texts until the object fits. Replicas are omitted only if their ids alone do not.
std::string members_json(std::span<const agentlib::MemberFailure> members, std::size_t max_bytes) {
  constexpr std::size_t kShortestText = 4;
  constexpr std::size_t kShortestEntry = 42 + 6 * kShortestText;  // Each byte may need an escape.
  members = members.first(std::min(members.size(), max_bytes / kShortestEntry));
  for (std::size_t text_bytes = 512;; text_bytes /= 2) {
    auto json = JsonWriter::object();
    for (const agentlib::MemberFailure& member : members)
      json.member(to_string(member.id),
                  agentlib::shortened(agent::without_passes(member.text), text_bytes));
    std::string text = json.take();
    if (text.size() <= max_bytes || text_bytes == kShortestText) return text;
  }
}

}  // namespace

unsigned status_of(const Failure& failure) noexcept {
  if (failure.refusal) return row_of(*failure.refusal).status;
  if (failure.code >= 400 && failure.code <= 599) return failure.code;
  switch (failure.reason) {
    case SLUICE_INVALID:
      return 400;
    case SLUICE_DENIED:
      return 403;
    case SLUICE_TOO_LARGE:
      return 413;
    case SLUICE_BUSY:
      return 503;
    case SLUICE_TIMEOUT:
      return 504;
    default:
      return 502;
  }
}

std::string_view name_of(sluice_reason reason) noexcept {
  constexpr std::array<std::string_view, 13> kNames = {
      "ok",           "invalid",   "unreachable", "refused",   "busy",   "system", "timeout",
      "lost contact", "restarted", "too large",   "cancelled", "denied", "closed"};
  const auto index = static_cast<std::size_t>(reason);
  return index < kNames.size() ? kNames[index] : "system";
}

std::string_view name_of(sluice_delivered delivered) noexcept {
  if (delivered == SLUICE_DELIVERED) return "yes";
  return delivered == SLUICE_NOT_DELIVERED ? "no" : "unknown";
}

std::string without_credentials(std::string_view whole) {
  constexpr std::size_t kMostBytes = 4096;
  constexpr std::string_view kBegin = "eyJ";  // of each JWT
  constexpr std::string_view kLetters =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.";
  std::string text(whole.substr(0, kMostBytes));
  for (std::size_t at = 0; (at = text.find(kBegin, at)) != std::string::npos;) {
    at += kBegin.size();
    const std::size_t size = std::min(text.find_first_not_of(kLetters, at), text.size()) - at;
    if (std::string_view(text).substr(at, size).contains(".eyJ")) {
      text.replace(at, size, "***");
    } else {
      at += size;
    }
  }
  return agent::without_passes(std::move(text));
}

std::string cited_text(std::string_view text) {
  constexpr std::size_t kMostBytes = 100;
  return std::string("'").append(first_bytes(without_credentials(text), kMostBytes)) + '\'';
}

std::string detail_of(const Failure& failure) {
  constexpr std::size_t kMostBytes =
      SLUICE_MAX_ERROR_BYTES;  // escaped, they still fit into a frame
  // Masking takes quadratic time, and a detail may repeat a name of any length.
  return agentlib::shortened(
      agent::without_passes(agentlib::shortened(failure.detail, 2 * kMostBytes)), kMostBytes);
}

std::string to_json(const Failure& failure) {
  auto json = JsonWriter::object();
  json.member("reason", name_of(failure.reason))
      .member("detail", detail_of(failure))
      .member("delivered", name_of(failure.delivered))
      .member("retryable", failure.may_retry());
  if (failure.code != 0) json.member("code", std::uint32_t{failure.code});
  if (failure.members) {
    constexpr std::size_t kMaxBytes = 65'000;  // A WebSocket frame holds 64 KiB of JSON.
    json.raw("members",
             members_json(*failure.members, kMaxBytes - json_text(detail_of(failure)).size()));
  }
  return json.take();
}

}  // namespace sluice::gateway
