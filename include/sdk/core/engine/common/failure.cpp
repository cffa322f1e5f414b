#include "sdk/core/engine/common/failure.hpp"

namespace sluice::agentlib {

Failure failure_of(const Error& error) {
  const bool by_router = error.source() == ErrorSource::kRemote;
  const auto reason = [&] {
    switch (error.code()) {
      case ErrorCode::kInvalidArgument:
      case ErrorCode::kNotFound:
        return SLUICE_INVALID;
      case ErrorCode::kPermissionDenied:
      case ErrorCode::kAlreadyExists:
        return SLUICE_DENIED;
      case ErrorCode::kUnavailable:
      case ErrorCode::kTimeout:
        return SLUICE_UNREACHABLE;
      case ErrorCode::kExhausted:
        return by_router ? SLUICE_DENIED : SLUICE_TOO_LARGE;
      default:
        return SLUICE_SYSTEM;
    }
  };
  return {.reason = reason(), .retryable = error.retryable(), .text = error.message()};
}

std::string shortened(std::string_view text, std::size_t most_bytes) {
  constexpr std::string_view kSign = "...";
  if (text.size() <= most_bytes) return std::string(text);
  return std::string(text.substr(0, whole_characters(text, most_bytes - kSign.size())))
      .append(kSign);
}

}  // namespace sluice::agentlib
