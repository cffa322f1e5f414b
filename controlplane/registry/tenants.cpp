#include "controlplane/registry/tenants.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "sluice/agent/job_protocol.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {
namespace {

// Removes the text up to the first separator, and returns it.
std::string_view take_until(std::string_view& text, char separator) {
  const std::size_t end = text.find(separator);
  const std::string_view first = text.substr(0, end);
  text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
  return first;
}

bool pattern_covers(std::string_view pattern, std::string_view name) {
  while (!pattern.empty() && !name.empty()) {
    const std::string_view wanted = take_until(pattern, '/');
    const std::string_view part = take_until(name, '/');
    if (wanted == "**") return true;
    if (wanted == "*" ? part == "**" : wanted != part) return false;
  }
  return pattern.empty() && name.empty();
}

// Whether the patterns cover every name of an address, except those behind `not`. In the canonical
// text of an expression, `not` stands directly before a name.
bool cover_address(std::span<const std::string> patterns, std::string_view address) {
  if (!address.contains(' ')) return covers(patterns, address);
  while (!address.empty()) {
    std::string_view word = take_until(address, ' ');
    if (word.starts_with('(')) word.remove_prefix(word.find_first_not_of('('));
    if (word == "not") take_until(address, ' ');
    if (word == "not" || word == "and" || word == "or") continue;
    if (!covers(patterns, word.substr(0, word.find(')')))) return false;
  }
  return true;
}

}  // namespace

bool has_jobs(const Tenants& tenants, std::uint16_t tenant) {
  const auto known = tenants.find(tenant);
  return known != tenants.end() && known->second.jobs;
}

bool reserves(const Tenants& tenants, std::uint16_t tenant, std::string_view name) {
  return jobs::is_reserved(name) && has_jobs(tenants, tenant);
}

bool hides(const Tenants& tenants, std::uint16_t tenant, std::string_view name,
           std::string_view pattern) {
  return reserves(tenants, tenant, name) && !jobs::is_reserved(pattern);
}

bool covers(std::span<const std::string> patterns, std::string_view name) {
  return std::ranges::any_of(
      patterns, [name](const std::string& pattern) { return pattern_covers(pattern, name); });
}

std::vector<std::uint16_t> serving_tenants(const Tenants& tenants, std::uint16_t sender,
                                           std::string_view address) {
  std::vector<std::uint16_t> serving{sender};
  const auto known = tenants.find(sender);
  if (known == tenants.end() || reserves(tenants, sender, address)) return serving;
  const TenantInfo& tenant = known->second;
  for (const auto other : tenant.allow) {
    if (reserves(tenants, other, address)) continue;
    const auto only = tenant.allow_only.find(other);
    if (only != tenant.allow_only.end() && !cover_address(only->second, address)) continue;
    if (std::ranges::find(serving, other) == serving.end()) serving.push_back(other);
  }
  return serving;
}

bool calls_only_sealed(const Tenants& tenants, const TenantInfo& tenant) {
  return tenant.seal == Seal::kRequired &&
         std::ranges::all_of(tenant.allow, [&](std::uint16_t number) {
           const auto other = tenants.find(number);
           return other == tenants.end() || other->second.seal == Seal::kRequired;
         });
}

SealTerms seal_terms_of(const Tenants& tenants) {
  const auto text_of = [](const Tenants::value_type& one) {
    const auto& [number, tenant] = one;
    return fmt::format("{}{} {} {} {} {} {}", tenant.jobs ? "jobs " : "", number,
                       std::to_underlying(tenant.seal), tenant.seal_readable,
                       tenant.token_key.size(), tenant.token_key, tenant.previous_token_key);
  };
  SealTerms terms;
  for (const auto& one : tenants)
    if (one.second.seal != Seal::kOff) terms.emplace(one.first, id_of_name(text_of(one)));
  if (terms.empty()) return terms;
  const auto add = [&terms](std::uint16_t number, const std::string& text) {
    if (const auto own = terms.find(number); own != terms.end())
      own->second = id_of_name(to_string(own->second) + text);
  };
  for (const auto& caller : tenants) {
    for (const std::uint16_t number : caller.second.allow) {
      const auto called = tenants.find(number);
      if (called == tenants.end()) continue;
      add(number, "from " + text_of(caller));
      add(caller.first, "to " + text_of(*called));
      const auto& limits = caller.second.allow_only;
      if (const auto only = limits.find(number); only != limits.end())
        add(caller.first, fmt::format("only {}", fmt::join(only->second, " ")));
    }
  }
  return terms;
}

}  // namespace sluice::controlplane
