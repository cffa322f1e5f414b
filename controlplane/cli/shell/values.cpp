#include "controlplane/cli/shell/values.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>

#include "controlplane/cli/shell/text.hpp"
#include "sluice/agent/host_name.hpp"
#include "sluice/base/edit_distance.hpp"
#include "sluice/base/expression.hpp"
#include "sluice/base/names.hpp"
#include "sluice/link/dead_letter.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::cli {
namespace {

constexpr std::string_view kOrigins[] = {"static", "registered", "peer", "standby"};
constexpr std::string_view kKeySteps[] = {"list", "add", "use", "remove"};
constexpr std::string_view kShells[] = {"bash"};
constexpr std::string_view kPolicies[] = {"turn", "hash", "least", "range"};
constexpr std::string_view kPreferences[] = {"any", "local", "zone"};
constexpr std::string_view kSeals[] = {"off", "offered", "required"};
constexpr std::string_view kJobStates[] = {"waiting", "running", "done", "failed", "cancelled"};

// The labels of the reasons for which messages are kept.
constexpr auto kDeadReasons = [] {
  constexpr auto kCount = [] {
    std::size_t count = 0;
    for (std::size_t i = 0; i < kDropReasons; ++i)
      count += link::is_dead_letter(static_cast<DropReason>(i)) ? 1 : 0;
    return count;
  }();
  std::array<std::string_view, kCount> labels;
  for (std::size_t i = 0, next = 0; i < kDropReasons; ++i)
    if (link::is_dead_letter(static_cast<DropReason>(i))) labels[next++] = kDropReasonInfo[i].label;
  return labels;
}();

std::unexpected<Error> wrong(std::string_view text, std::string_view expected) {
  return fail(ErrorCode::kInvalidArgument, fmt::format("'{}' is not {}", text, expected));
}

Status in_range(std::string_view text, std::uint64_t least, std::uint64_t most,
                std::string_view what) {
  const auto number = parse_count(text);
  if (number && *number >= least && *number <= most) return {};
  if (most == UINT64_MAX) return wrong(text, fmt::format("{}, at least {}", what, least));
  return wrong(text, fmt::format("{} ({} to {})", what, least, most));
}

Status one_of(std::string_view text, std::span<const std::string_view> allowed) {
  if (std::ranges::find(allowed, text) != allowed.end()) return {};
  return wrong(text, fmt::format("one of {}", fmt::join(allowed, ", ")));
}

Status check_target(std::string_view text) {
  if (parse_id(text) || check_agent_name(text) || check_capability_name(text)) return {};
  return wrong(text, "the name of an agent or capability, nor an id");
}

Status check_address(std::string_view text) {
  if (auto parsed = Expression::parse(text); !parsed) return std::unexpected(parsed.error());
  return {};
}

Status check_destination(std::string_view text) {
  if (text.starts_with('@')) text.remove_prefix(1);
  const bool one_name = text.find_first_of(" *()") == std::string_view::npos;
  return one_name ? check_target(text) : check_address(text);
}

Status check_endpoint(std::string_view text, std::uint16_t default_port) {
  if (parse_endpoint(text, default_port)) return {};
  if (text.contains('%')) {
    return wrong(text,
                 "an address that messages can use: a link-local address is valid on one link "
                 "only, and a message cannot name the link; use another address");
  }
  return wrong(text, default_port == 0 ? "an address with a UDP port, such as 10.0.0.1:7600"
                                       : "an address such as 10.0.0.1 or [fd00::1]:7600");
}

Status without_value(const auto& result) {
  if (!result) return std::unexpected(result.error());
  return {};
}

Status check_word(std::string_view text, std::string_view what) {
  const bool ok = !text.empty() && text.size() <= 64 &&
                  std::ranges::none_of(text, [](char c) { return c <= ' ' || c == 0x7f; });
  return ok ? Status{} : wrong(text, what);
}

}  // namespace

Result<agent::Token> parse_token(std::string_view text) {
  agent::Token token;
  const bool digits = std::ranges::all_of(text, [](unsigned char c) { return std::isxdigit(c); });
  if (text.size() != 2 * token.size() || !digits) {
    return fail(ErrorCode::kInvalidArgument,
                "a token consists of 64 hexadecimal digits; 'sluice agent token AGENT' prints it");
  }
  for (std::size_t i = 0; i < token.size(); ++i) {
    std::from_chars(text.data() + 2 * i, text.data() + 2 * i + 2, token[i], 16);
  }
  return token;
}

Result<std::uint8_t> lifetime_code(std::chrono::nanoseconds lifetime) {
  if (lifetime.count() == 0) return 0;
  for (std::uint8_t code = 1; code <= 31; ++code) {
    if (lifetime_ns(code) >= static_cast<std::uint64_t>(lifetime.count())) return code;
  }
  return fail(ErrorCode::kInvalidArgument,
              "the longest message lifetime is 2^30 ms, about 12 days");
}

std::span<const std::string_view> choices(Kind kind) noexcept {
  if (kind == Kind::kOrigin) return kOrigins;
  if (kind == Kind::kKeyStep) return kKeySteps;
  if (kind == Kind::kDeadReason) return kDeadReasons;
  if (kind == Kind::kShell) return kShells;
  if (kind == Kind::kPolicy) return kPolicies;
  if (kind == Kind::kPreference) return kPreferences;
  if (kind == Kind::kSeal) return kSeals;
  if (kind == Kind::kJobState) return kJobStates;
  return {};
}

std::string_view without_at_sign(Kind kind, std::string_view text) noexcept {
  const bool is_optional = kind == Kind::kCapability || kind == Kind::kAddress ||
                           kind == Kind::kTarget || kind == Kind::kPattern;
  if (is_optional && text.size() > 1 && text.starts_with('@')) text.remove_prefix(1);
  return text;
}

Status check_value(Kind kind, std::string_view text) {
  // An empty value, for example of `--token "$(ssh ...)"` when ssh failed, must not count as an
  // option that was not given.
  const bool any = kind == Kind::kAnyText || kind == Kind::kConfigValue;
  if (!any && text.empty()) {
    return fail(ErrorCode::kInvalidArgument, "must not be empty");
  }
  const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7f; };
  if (!any && std::ranges::any_of(text, is_control)) {
    return fail(ErrorCode::kInvalidArgument, "must not contain control characters");
  }
  switch (kind) {
    case Kind::kAgent:
      return without_value(parse_agent(text));
    case Kind::kAgentName:
      return check_agent_name(text);
    case Kind::kId:
      return parse_id(text) ? Status{} : wrong(text, "an id (UUID)");
    case Kind::kTarget:
      return check_target(text);
    case Kind::kCapability:
      return check_capability_name(text);
    case Kind::kAddress:
      return check_address(text);
    case Kind::kDestination:
      return check_destination(text);
    case Kind::kPort:
    case Kind::kPeer:
      return check_word(text, "a name");
    case Kind::kTenant:
      // A text that does not begin with a digit is a tenant's name, which only the router can check
      // (tenant_names.cpp).
      if (!std::isdigit(static_cast<unsigned char>(text[0]))) return check_word(text, "a tenant");
      return in_range(text, 0, 65535, "a tenant");
    case Kind::kEndpoint:
      return check_endpoint(text, kDefaultMessagePort);
    case Kind::kAnyRouter:
      if (text.starts_with('/') && text.find_first_of(" ,") == text.npos) return {};
      if (agent::parse_host_name(text, kDefaultMessagePort)) return {};
      [[fallthrough]];
    case Kind::kRouter:
      return check_endpoint(text, kDefaultMessagePort);
    case Kind::kCount:
      return in_range(text, 1, UINT64_MAX, "a count");
    case Kind::kRate:
    case Kind::kNumber:
      return without_value(parse_count(text));
    case Kind::kSize:
      return in_range(text, 0, 65423, "a payload size in bytes");
    case Kind::kBytes:
      return without_value(parse_bytes(text));
    case Kind::kDuration:
      return without_value(parse_duration(text));
    case Kind::kClass:
      return in_range(text, 0, kTrafficClasses - 1, "a class");
    case Kind::kToken:
      return without_value(parse_token(text));
    case Kind::kOrigin:
    case Kind::kKeyStep:
    case Kind::kDeadReason:
    case Kind::kShell:
    case Kind::kPolicy:
    case Kind::kPreference:
    case Kind::kSeal:
    case Kind::kJobState:
      return one_of(text, choices(kind));
    case Kind::kText:
    case Kind::kAnyText:
    case Kind::kCallee:
    case Kind::kPattern:
    case Kind::kTenantName:
    case Kind::kNode:
    case Kind::kService:
    case Kind::kFile:
    case Kind::kConfigKey:
    case Kind::kConfigValue:
    case Kind::kCommand:
      break;
  }
  return {};
}

std::vector<std::string_view> nearest(std::string_view text,
                                      std::span<const std::string_view> known) {
  constexpr std::size_t kMost = 3;
  std::vector<std::pair<unsigned, std::string_view>> near;
  for (const auto word : known) {
    const bool begins = text.size() >= 2 && word.starts_with(text);
    const unsigned limit =
        std::max(1u, static_cast<unsigned>(std::min(text.size(), word.size()) / 3));
    const unsigned distance = begins ? 0 : edit_distance(text, word, limit);
    if (distance <= limit) near.emplace_back(distance, word);
  }
  std::ranges::stable_sort(near, {}, &std::pair<unsigned, std::string_view>::first);
  std::vector<std::string_view> words;
  for (const auto& [distance, word] : near) {
    if (words.size() < kMost) words.push_back(word);
  }
  return words;
}

std::string did_you_mean(std::string_view text, std::span<const std::string_view> known) {
  const auto words = nearest(text, known);
  if (words.empty()) return {};
  return fmt::format(". Did you mean '{}'?", fmt::join(words, "' or '"));
}

}  // namespace sluice::cli
