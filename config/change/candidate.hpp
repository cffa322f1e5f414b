// A candidate: the changed text of a configuration that is not in effect yet. It is stored in the
// directory with the revisions of the configuration file (history.hpp), and protected by the lock
// of that directory. Any thread; no state.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/change/document_tree.hpp"
#include "config/change/history.hpp"

namespace sluice::config {

inline constexpr std::string_view kSharedCandidate = "candidate";

struct Candidate {
  std::string base;  // the text of the file when the candidate was begun
  std::string stem;  // changes of single keys start from it: `base`, or the text from an editor
  std::string text;
  std::vector<std::string> by;  // everybody who has changed it
  std::uint64_t changed_ns = 0;
};

// Reads the candidate. `name`: the candidate's file name in the directory of the history.
// kNotFound: there is no candidate.
Result<Candidate> read_candidate(const History& history, std::string_view name = kSharedCandidate);
Status write_candidate(const History& history, const Candidate& candidate,
                       std::string_view name = kSharedCandidate);
void drop_candidate(const History& history, std::string_view name = kSharedCandidate);
// Returns a new candidate with the text of the file.
Candidate begin_candidate(std::string file_text);

// Applies the changes of a candidate to a file that has changed since the candidate was created.
// Conflicts are keys that both have changed, to different values; with `overwrite`, the candidate's
// values win.
struct Merged {
  Candidate candidate;
  std::vector<KeyChange> conflicts;  // with the value of the file as `before`
};
Result<Merged> merge(const Candidate& candidate, const std::string& file_text, bool overwrite);

// Parses a document. An empty text gives an empty map.
Result<Node> document_of(std::string_view text, const std::string& file);

}  // namespace sluice::config
