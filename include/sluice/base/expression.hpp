// Addresses made of capabilities: a name ("translate/de-en"), a pattern ("translate/*"), or an
// expression ("translate/de-en and gpu and not beta"). Agents and routers compute the same
// canonical text and the same id. Links libcrypto. Plain values; any thread.
//
//   - and, or, not, and brackets; `not` binds strongest, `or` weakest
//   - in a pattern, `*` stands for one part of a name, and `**` at its end for one part or more
//   - an agent that offers none of the names must not fit, so `not` alone is no address
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sluice/base/names.hpp"
#include "sluice/base/result.hpp"

namespace sluice {

inline constexpr std::size_t kMaxExpressionBytes = 255;  // of the canonical text
inline constexpr std::size_t kMaxExpressionNames = 16;

// Checks a pattern: like the name of a capability, with wildcards. At least one part must be fixed,
// because the pattern would otherwise match nearly all agents.
inline Status check_capability_pattern(std::string_view pattern) {
  std::string name;  // with a letter for each wildcard
  bool has_fixed_part = false;
  for (std::size_t begin = 0; begin <= pattern.size();) {
    const std::size_t end = std::min(pattern.find('/', begin), pattern.size());
    const std::string_view part = pattern.substr(begin, end - begin);
    const bool is_rest = part == "**";
    if (is_rest && end != pattern.size()) {
      return fail(ErrorCode::kInvalidArgument,
                  "'**' in '" + std::string(pattern) + "' may only be the last part");
    }
    if (!is_rest && part != "*" && part.find('*') != std::string_view::npos) {
      return fail(ErrorCode::kInvalidArgument,
                  "'*' in '" + std::string(pattern) + "' must replace a whole part of the name");
    }
    has_fixed_part = has_fixed_part || (!is_rest && part != "*");
    name += (name.empty() && begin == 0 ? "" : "/");
    name += is_rest || part == "*" ? std::string_view("x") : part;
    begin = end + 1;
  }
  if (!has_fixed_part) {
    return fail(ErrorCode::kInvalidArgument, "'" + std::string(pattern) +
                                                 "' matches nearly every agent; specify at least "
                                                 "one part of the name without a wildcard");
  }
  return check_capability_name(name);
}

// Checks a question for the names of capabilities: those that fit `pattern`, behind the name
// `after` unless that is empty. A list may have all names, so its pattern needs no fixed part.
inline Status check_list_query(std::string_view pattern, std::string_view after) {
  if (auto ok = after.empty() ? Status() : check_capability_name(after); !ok) return ok;
  if (pattern == "*" || pattern == "**") return {};
  if (!pattern.starts_with("*/") || pattern.find_first_not_of("*/") != std::string_view::npos)
    return check_capability_pattern(pattern);
  return check_capability_pattern("x" + std::string(pattern.substr(1)));
}

inline bool is_pattern(std::string_view name) noexcept {
  return name.find('*') != std::string_view::npos;
}

class Expression {
 public:
  // Errors: kInvalidArgument, with a text for users.
  static Result<Expression> parse(std::string_view text);

  const std::string& text() const noexcept { return text_; }  // canonical
  Id id() const noexcept { return id_of_name(text_); }
  // The names and patterns in the expression, each once.
  const std::vector<std::string>& names() const noexcept { return names_; }
  bool is_name() const noexcept { return nodes_.size() == 1 && !is_pattern(text_); }

  // Whether the expression holds for an agent; `has(i)` returns whether the agent offers
  // names()[i].
  template <class Has>
  bool holds(const Has& has) const {
    return holds(0, has);
  }
  // Returns a set of names such that every agent for which the expression holds offers at least one
  // of them. Of the possible sets, returns the one with the smallest sum of `cost(i)`.
  template <class Cost>
  std::vector<std::uint8_t> needed(const Cost& cost) const {
    std::vector<std::uint8_t> chosen;
    need(0, cost, chosen);
    return chosen;
  }

 private:
  enum class Kind : std::uint8_t { kName, kNotName, kAnd, kOr };
  // Used while parsing. `text` of kName and kNotName is the name.
  struct Tree {
    Kind kind = Kind::kName;
    std::string text;
    std::vector<Tree> operands;
  };
  // The nodes of a tree lie in order, each in front of its operands.
  struct Node {
    Kind kind;
    std::uint8_t name;   // position in names_
    std::uint16_t next;  // position behind the last operand
  };
  class Parser;

  static std::string written(const Tree& tree);
  static Status normalise(Tree& tree);
  void flatten(const Tree& tree);

  template <class Has>
  bool holds(std::size_t at, const Has& has) const {
    const Node& node = nodes_[at];
    if (node.kind == Kind::kName) return has(node.name);
    if (node.kind == Kind::kNotName) return !has(node.name);
    const bool all = node.kind == Kind::kAnd;
    for (std::size_t operand = at + 1; operand < node.next; operand = nodes_[operand].next)
      if (holds(operand, has) != all) return !all;
    return all;
  }

  // Appends the needed names of one node and returns their cost. Returns kNone and appends nothing
  // if the node also holds for agents without any of the names.
  static constexpr std::uint64_t kNone = UINT64_MAX;
  template <class Cost>
  std::uint64_t need(std::size_t at, const Cost& cost, std::vector<std::uint8_t>& chosen) const {
    const Node& node = nodes_[at];
    if (node.kind == Kind::kNotName) return kNone;
    if (node.kind == Kind::kName) {
      chosen.push_back(node.name);
      return cost(node.name);
    }
    const std::size_t before = chosen.size();
    std::uint64_t best = node.kind == Kind::kAnd ? kNone : 0;
    for (std::size_t operand = at + 1; operand < node.next; operand = nodes_[operand].next) {
      std::vector<std::uint8_t> names;
      const std::uint64_t sum = need(operand, cost, names);
      if (node.kind == Kind::kOr) {
        best = sum == kNone || best == kNone ? kNone : best + sum;
      } else if (sum >= best) {
        continue;
      } else {
        best = sum;
        chosen.resize(before);
      }
      chosen.insert(chosen.end(), names.begin(), names.end());
    }
    if (best == kNone) chosen.resize(before);
    return best;
  }

  std::string text_;
  std::vector<std::string> names_;
  std::vector<Node> nodes_;
};

// ---- parsing -----------------------------------------------------------------------------------

class Expression::Parser {
 public:
  explicit Parser(std::string_view text) : text_(text) { advance(); }

  Result<Tree> parse() {
    auto tree = sequence(Kind::kOr, false);
    if (!tree) return tree;
    if (!word_.empty()) return wrong("expected 'and' or 'or' before '" + std::string(word_) + "'");
    return tree;
  }

 private:
  static constexpr int kMaxDepth = 16;

  static std::unexpected<Error> wrong(std::string why) {
    return fail(ErrorCode::kInvalidArgument, "expression: " + std::move(why));
  }

  // Reads the next word into word_: a bracket, an operator or a name. Empty at the end.
  void advance() {
    const auto is_space = [](char c) { return c == ' ' || c == '\t'; };
    while (at_ < text_.size() && is_space(text_[at_]))
      ++at_;
    const std::size_t begin = at_;
    const auto is_bracket = [](char c) { return c == '(' || c == ')'; };
    if (at_ < text_.size() && is_bracket(text_[at_])) {
      ++at_;
    } else {
      while (at_ < text_.size() && !is_space(text_[at_]) && !is_bracket(text_[at_]))
        ++at_;
    }
    word_ = text_.substr(begin, at_ - begin);
  }

  // Operands joined by `or`, each of which are operands joined by `and`. `negated`: by De Morgan's
  // laws, `not` moves to the names, and `and` and `or` change places.
  Result<Tree> sequence(Kind kind, bool negated) {
    const bool is_or = kind == Kind::kOr;
    Tree tree{.kind = is_or != negated ? Kind::kOr : Kind::kAnd, .text = {}, .operands = {}};
    for (;;) {
      auto operand = is_or ? sequence(Kind::kAnd, negated) : single(negated);
      if (!operand) return operand;
      tree.operands.push_back(std::move(*operand));
      if (word_ != (is_or ? "or" : "and")) return tree;
      advance();
    }
  }

  Result<Tree> single(bool negated) {
    for (; word_ == "not"; advance())
      negated = !negated;
    if (word_.empty()) return wrong("a name is missing at the end");
    if (word_ == "(") {
      if (++depth_ > kMaxDepth) return wrong("too many brackets");
      advance();
      auto inner = sequence(Kind::kOr, negated);
      if (!inner) return inner;
      if (word_ != ")") return wrong("a closing bracket is missing");
      advance();
      --depth_;
      return inner;
    }
    if (word_ == ")" || word_ == "and" || word_ == "or")
      return wrong("a name is missing before '" + std::string(word_) + "'");
    const auto ok =
        is_pattern(word_) ? check_capability_pattern(word_) : check_capability_name(word_);
    if (!ok) return std::unexpected(ok.error());
    Tree name{
        .kind = negated ? Kind::kNotName : Kind::kName, .text = std::string(word_), .operands = {}};
    advance();
    return name;
  }

  std::string_view text_;
  std::size_t at_ = 0;
  std::string_view word_;
  int depth_ = 0;
};

// Returns the canonical text of a normalised tree.
inline std::string Expression::written(const Tree& tree) {
  if (tree.kind == Kind::kName) return tree.text;
  std::string text;
  if (tree.kind == Kind::kNotName) return text.append("not ").append(tree.text);
  for (const Tree& operand : tree.operands) {
    const bool brackets = tree.kind == Kind::kAnd && operand.kind == Kind::kOr;
    if (!text.empty()) text += tree.kind == Kind::kAnd ? " and " : " or ";
    if (brackets) text += '(';
    text += written(operand);
    if (brackets) text += ')';
  }
  return text;
}

// Merges operands of the same kind into their parent, sorts them, and removes duplicates.
inline Status Expression::normalise(Tree& tree) {
  if (tree.operands.empty()) return {};
  std::vector<std::pair<std::string, Tree>> operands;
  for (Tree& operand : tree.operands) {
    if (auto ok = normalise(operand); !ok) return ok;
    if (operand.kind == tree.kind) {
      for (Tree& inner : operand.operands)
        operands.emplace_back(written(inner), std::move(inner));
    } else {
      operands.emplace_back(written(operand), std::move(operand));
    }
  }
  const auto text_of = [](const auto& operand) -> const std::string& { return operand.first; };
  std::ranges::sort(operands, {}, text_of);
  const auto twice = std::ranges::unique(operands, {}, text_of);
  operands.erase(twice.begin(), twice.end());
  tree.operands.clear();
  for (auto& [text, operand] : operands) {
    const bool contradicts = tree.kind == Kind::kAnd && operand.kind == Kind::kNotName &&
                             std::ranges::any_of(operands, [&](const auto& other) {
                               return other.first == operand.text;
                             });
    if (contradicts) {
      return fail(ErrorCode::kInvalidArgument, "expression: no agent can match, because '" +
                                                   operand.text +
                                                   "' is both required and excluded");
    }
  }
  for (auto& [text, operand] : operands)
    tree.operands.push_back(std::move(operand));
  if (tree.operands.size() == 1) {
    Tree only = std::move(tree.operands.front());
    tree = std::move(only);
  }
  return {};
}

inline void Expression::flatten(const Tree& tree) {
  const std::size_t at = nodes_.size();
  nodes_.push_back({tree.kind, 0, 0});
  if (tree.operands.empty()) {
    const auto known = std::ranges::find(names_, tree.text);
    nodes_[at].name = static_cast<std::uint8_t>(known - names_.begin());
    if (known == names_.end()) names_.push_back(tree.text);
  }
  for (const Tree& operand : tree.operands)
    flatten(operand);
  nodes_[at].next = static_cast<std::uint16_t>(nodes_.size());
}

inline Result<Expression> Expression::parse(std::string_view text) {
  constexpr std::size_t kMaxText = 4 * kMaxExpressionBytes;
  const auto refuse = [](std::string why) {
    return fail(ErrorCode::kInvalidArgument, "expression: " + std::move(why));
  };
  if (text.size() > kMaxText) return refuse("longer than " + std::to_string(kMaxText) + " bytes");
  Tree tree{.kind = Kind::kName, .text = std::string(text), .operands = {}};
  // A single word is a name, even "and".
  if (!check_capability_name(text)) {
    auto parsed = Parser(text).parse();
    if (!parsed) return std::unexpected(parsed.error());
    tree = std::move(*parsed);
    if (auto ok = normalise(tree); !ok) return std::unexpected(ok.error());
  }
  Expression expression;
  expression.text_ = written(tree);
  expression.flatten(tree);
  if (expression.text_.size() > kMaxExpressionBytes) {
    return refuse("its canonical text has " + std::to_string(expression.text_.size()) +
                  " bytes; at most " + std::to_string(kMaxExpressionBytes) + " are allowed");
  }
  if (expression.names_.size() > kMaxExpressionNames) {
    return refuse("it has " + std::to_string(expression.names_.size()) + " names; at most " +
                  std::to_string(kMaxExpressionNames) + " are allowed");
  }
  if (expression.needed([](std::uint8_t) { return 1u; }).empty()) {
    return refuse(
        "'" + expression.text_ +
        "' also matches agents that offer none of its names; add a name without 'not' to each "
        "side of 'or'");
  }
  return expression;
}

}  // namespace sluice
