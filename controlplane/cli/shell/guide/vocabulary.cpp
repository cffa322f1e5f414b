#include "controlplane/cli/shell/guide/vocabulary.hpp"

#include "controlplane/cli/shell/text.hpp"

namespace sluice::cli {
namespace {

constexpr Renaming kAliases[] = {{"members", "replicas"}, {"all-members", "all-replicas"},
                                 {"seal", "encryption"},  {"cannot-seal", "cannot-encrypt"},
                                 {"ending", "expiring"},  {"lasts", "expires-in"},
                                 {"want", "subscribe"}};

// Each phrase contains a space, so that it matches no name. Bonds keep their members.
constexpr Renaming kOldPhrases[] = {
    {"no member can", "no replica can"},
    {"no member is reachable", "no replica is reachable"},
    {"no member of the sender", "no replica of the sender"},
    {"members are chosen", "replicas are chosen"},
    {"choose members", "choose replicas"},
    {"available member", "available replica"},
    {"more members than", "more replicas than"},
    {"to one member", "to one replica"},
    {"names and members", "names and replicas"},
    {"next members", "next replicas"},
    {"members of each", "replicas of each"},
    {"seal (encrypt)", "encrypt"},
    {"sealed calls", "encrypted calls"},
    {"has no member;", "has no replica;"},
    {"cannot seal", "cannot encrypt"},
    {" ends at ", " expires at ", "the validity of pass"},
    {"the validity of pass", "pass"},
};

}  // namespace

std::string_view alias_of(std::string_view name) noexcept {
  for (const Renaming& alias : kAliases)
    if (alias.old == name) return alias.current;
  return {};
}

std::span<const Renaming> old_phrases() noexcept {
  return kOldPhrases;
}

std::string reworded(std::string_view text) {
  std::string result = printable(text);
  for (const auto& [old, current, context] : kOldPhrases) {
    const auto at = result.find(old);
    if (at != std::string::npos && result.contains(context))
      result.replace(at, old.size(), current);
  }
  return result;
}

}  // namespace sluice::cli
