// Changes of the configuration and its revisions as people may see them: old and new value of each
// key, without secrets, and whether the change needs a restart. Any thread; no state.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "config/change/document_tree.hpp"
#include "config/change/history.hpp"
#include "config/schema/keys.hpp"

namespace sluice::config {

struct ShownChange {
  std::string key;
  std::string before;  // "1500 (default)"; secrets as ***
  std::string after;
  std::string restart;  // the process to restart; empty: takes effect at once
};

// A misspelt key may have a secret as its value. Only who can read the file may see that.
enum class UnknownKeys : std::uint8_t { kShown, kMasked };

std::vector<ShownChange> shown_changes(const Node& before, const Node& after,
                                       UnknownKeys unknown = UnknownKeys::kShown,
                                       const KeyInfo& root = all_keys());

struct ShownRevision {
  Revision revision;     // without its text
  bool in_file = false;  // it is the newest one with the text of the file
  bool unconfirmed = false;
};
std::vector<ShownRevision> shown_revisions(const History& history);  // the newest first

enum class ComparedWith : std::uint8_t { kFile, kRevisionBefore };
// The changes that lead to this revision. kNotFound: it, or the one before it, is not kept.
Result<std::vector<ShownChange>> changes_to(const History& history, std::uint32_t revision,
                                            ComparedWith with, UnknownKeys unknown);
// Returns the two texts that changes_to() compares. They contain secrets.
struct ComparedTexts {
  std::string before;
  std::string after;
};
Result<ComparedTexts> texts_to(const History& history, std::uint32_t revision, ComparedWith with);

}  // namespace sluice::config
