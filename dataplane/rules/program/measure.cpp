#include "dataplane/rules/program/measure.hpp"

#include <algorithm>
#include <limits>
#include <random>
#include <string_view>

#include "sluice/cpu/cycles.hpp"

namespace sluice::rules {
namespace {

constexpr std::size_t kMessages = 256;
constexpr std::size_t kBurst = 32;
constexpr unsigned kRounds = 7;

constexpr std::string_view kWords[] = {
    "jsonrpc", "method",  "params",   "result", "id",      "tool",   "call",      "name",  "text",
    "content", "message", "document", "order",  "status",  "error",  "arguments", "user",  "agent",
    "model",   "request", "session",  "token",  "summary", "search", "query",     "value", "2.0"};

// Returns the letters, digits and spaces of a pattern, which a nearly matching text would contain.
std::string letters_of(const link::RuleLine& rule) {
  std::string letters;
  for (const char c : rule.pattern) {
    const bool keep = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                      c == ' ' || c == '-' || c == '=' || c == ':' || c == '"';
    if (keep) letters += c;
  }
  return letters;
}

class Texts {
 public:
  explicit Texts(const TenantInput& input) : input_(input) {}

  std::vector<std::string> make() {
    std::vector<std::string> texts;
    for (std::size_t i = 0; i < kMessages; ++i) {
      std::string text = "{";
      while (text.size() < input_.head_bytes) {
        text.append("\"").append(word()).append("\":");
        if (i % 4 == 0) {
          text.append(piece()).append(",");
        } else {
          text.append("\"").append(word()).append("\",");
        }
      }
      text.resize(input_.head_bytes);
      texts.push_back(std::move(text));
    }
    return texts;
  }

 private:
  std::size_t below(std::size_t end) { return random_() % end; }
  std::string_view word() { return kWords[below(std::size(kWords))]; }
  // Returns the first part of a pattern's letters, so that most pieces do not match.
  std::string piece() {
    const std::string letters = letters_of(*input_.rules[below(input_.rules.size())]);
    return letters.substr(0, letters.size() * 3 / 4);
  }

  const TenantInput& input_;
  std::mt19937 random_{4711};  // the same text every time
};

int ignore_match(unsigned, unsigned long long, unsigned long long, unsigned, void*) {
  return 0;
}

// Returns the cycles per message of the fastest round, because other work on the machine can only
// add to the time.
std::uint32_t time_scans(const hs_database_t& database, const std::vector<std::string>& texts,
                         std::size_t messages_per_text, const TimeLimit& limit) {
  hs_scratch_t* scratch = nullptr;
  if (::hs_alloc_scratch(&database, &scratch) != HS_SUCCESS) {
    return std::numeric_limits<std::uint32_t>::max();
  }
  std::uint64_t best = std::numeric_limits<std::uint64_t>::max();
  for (unsigned round = 0; round < kRounds && (round == 0 || !limit.is_over()); ++round) {
    const std::uint64_t begin = cpu::cycles();
    for (const std::string& text : texts) {
      ::hs_scan(&database, text.data(), static_cast<unsigned>(text.size()), 0, scratch,
                ignore_match, nullptr);
    }
    best = std::min<std::uint64_t>(best, cpu::cycles() - begin);
  }
  ::hs_free_scratch(scratch);
  const std::uint64_t cycles = best / (texts.size() * messages_per_text);
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(cycles, UINT32_MAX));
}

}  // namespace

Cost measure(const TenantInput& input, const hs_database_t& single, const hs_database_t* joined) {
  const TimeLimit limit(0.5);
  const std::vector<std::string> texts = Texts(input).make();
  Cost cost{.single = time_scans(single, texts, 1, limit), .joined = 0};
  if (joined == nullptr) return cost;
  std::vector<std::string> bursts;
  for (std::size_t i = 0; i < texts.size(); ++i) {
    if (i % kBurst == 0) bursts.emplace_back();
    bursts.back().append(texts[i]).append("\n");
  }
  cost.joined = time_scans(*joined, bursts, kBurst, limit);
  return cost;
}

}  // namespace sluice::rules
