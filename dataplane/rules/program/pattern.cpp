#include "dataplane/rules/program/pattern.hpp"

#include <hs/hs.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <memory>
#include <utility>
#include <vector>

namespace sluice::rules {
namespace {

constexpr std::size_t kNowhere = std::string_view::npos;

// One escape, one class in brackets, one count in braces, or one byte of a pattern.
struct Token {
  std::string_view text;
  std::size_t at = 0;
  unsigned depth = 0;  // groups around it
};

bool is_beyond_ascii(char c) {
  return static_cast<unsigned char>(c) >= 0x80;
}

bool is_word_byte(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
}

std::size_t length_through(std::string_view rest, std::string_view last, std::size_t from) {
  const std::size_t at = rest.find(last, from);
  return at == kNowhere ? rest.size() : at + last.size();
}

std::size_t length_of_escape(std::string_view rest) {
  if (rest.starts_with("\\Q")) return length_through(rest, "\\E", 2);
  if (rest.starts_with("\\x{") || rest.starts_with("\\p{") || rest.starts_with("\\P{"))
    return length_through(rest, "}", 3);
  if (!rest.starts_with("\\x")) return std::min<std::size_t>(2, rest.size());
  return std::min({rest.find_first_not_of("0123456789abcdefABCDEF", 2), rest.size(), 4UZ});
}

std::size_t length_of_class(std::string_view rest) {
  std::size_t at = rest.starts_with("[^") ? 2 : 1;
  if (rest.substr(at).starts_with(']')) ++at;
  while (at < rest.size() && rest[at] != ']') {
    const auto here = rest.substr(at);
    const bool is_named = here.starts_with("[:") && here.contains(":]");
    at += here[0] == '\\' ? length_of_escape(here) : is_named ? length_through(here, ":]", 2) : 1;
  }
  return std::min(at + 1, rest.size());
}

std::size_t length_of_token(std::string_view rest) {
  if (rest[0] == '\\') return length_of_escape(rest);
  if (rest[0] == '[') return length_of_class(rest);
  if (rest.starts_with("(?#")) return length_through(rest, ")", 3);
  const std::size_t end = rest[0] == '{' ? rest.find_first_not_of("0123456789,", 1) : kNowhere;
  return end != kNowhere && end > 1 && rest[end] == '}' ? end + 1 : 1;
}

std::vector<Token> tokens_of(std::string_view pattern) {
  std::vector<Token> tokens;
  unsigned depth = 0;
  for (std::size_t at = 0; at < pattern.size(); at += tokens.back().text.size()) {
    const auto text = pattern.substr(at, length_of_token(pattern.substr(at)));
    if (text == ")" && depth > 0) --depth;
    tokens.push_back({text, at, depth});
    if (text == "(") ++depth;
  }
  return tokens;
}

// The escapes of a pattern, also those in classes, that say whether it is about bytes or text.
struct Escapes {
  std::size_t high_byte = kNowhere;  // the first of \x80 to \xff
  bool names_characters = false;     // \x{100} or higher, or \p
};

Escapes escapes_of(std::string_view pattern) {
  Escapes found;
  for (std::size_t at = pattern.find('\\'); at != kNowhere;) {
    const auto escape = pattern.substr(at, length_of_escape(pattern.substr(at)));
    if (escape.starts_with("\\p") || escape.starts_with("\\P")) found.names_characters = true;
    if (escape.starts_with("\\x")) {
      const bool has_braces = escape.starts_with("\\x{");
      const auto digits = escape.substr(has_braces ? 3 : 2);
      unsigned value = 0;
      std::from_chars(digits.data(), digits.data() + digits.size(), value, 16);
      if (value > 0xff) found.names_characters = true;
      if (value >= 0x80 && !has_braces) found.high_byte = std::min(found.high_byte, at);
    }
    at = pattern.find('\\', at + escape.size());
  }
  return found;
}

constexpr std::string_view kBytesVerb = "(*BYTES)";

// The length of the verb that asks for text or bytes; 0 if the pattern begins with none.
std::size_t length_of_verb(std::string_view pattern) {
  constexpr std::string_view kVerbs[] = {"(*UTF8)", "(*UCP)", kBytesVerb};
  for (const std::string_view verb : kVerbs)
    if (pattern.starts_with(verb)) return verb.size();
  return 0;
}

bool is_text(std::string_view pattern) {
  if (pattern.starts_with(kBytesVerb)) return false;
  return length_of_verb(pattern) != 0 || std::ranges::any_of(pattern, is_beyond_ascii) ||
         escapes_of(pattern).names_characters;
}

bool is_ascii_word(std::string_view token) {
  return token == "\\d" || token == "\\w" || (token.size() == 1 && is_word_byte(token[0]));
}

// The token before position `i`, behind a count that repeats it at least once.
std::string_view token_before(const std::vector<Token>& tokens, std::size_t i) {
  if (i == 0) return {};
  const std::string_view last = tokens[i - 1].text;
  const bool repeats = last == "+" || (last.size() > 2 && last[0] == '{' && last[1] > '0');
  return repeats && i > 1 ? tokens[i - 2].text : last;
}

// Whether a match ends after the token at this position.
bool is_last(const std::vector<Token>& tokens, std::size_t i) {
  while (++i < tokens.size()) {
    if (tokens[i].text == ")" || tokens[i].text == "$") continue;
    if (tokens[i].text != "|") return false;
    const unsigned depth = tokens[i].depth;
    while (i + 1 < tokens.size() && tokens[i + 1].depth >= depth)
      ++i;
  }
  return true;
}

std::string place_of(std::string_view pattern, std::size_t at) {
  const auto characters =
      std::ranges::count_if(pattern.substr(0, at), [](char c) { return (c & 0xc0) != 0x80; });
  return "at character " + std::to_string(characters + 1) + ": ";
}

std::unexpected<Error> wrong(const std::string& what) {
  return fail(ErrorCode::kInvalidArgument, what);
}

std::unexpected<Error> doubtful(const std::string& what) {
  return wrong(std::string(link::kDoubtful) + what);
}

// Whether a group such as (?i-m:...) at `at` switches off the multi-line mode.
bool leaves_multiline(std::string_view pattern, std::size_t at) {
  bool off = false;
  for (std::size_t i = at + 2; i < pattern.size(); ++i) {
    const char c = pattern[i];
    if (c == '-') off = true;
    if (off && c == 'm') return true;
    if (c != '-' && (c < 'a' || c > 'z')) return false;
  }
  return false;
}

Status check_constructs(std::string_view pattern) {
  for (const auto& [text, at, depth] : tokens_of(pattern)) {
    const auto rest = pattern.substr(at);
    const char* what = nullptr;
    if (text == "\\A") what = "\\A is not supported; use ^";
    if (text == "\\z" || text == "\\Z") what = "\\z and \\Z are not supported; use $";
    if (text == "(" && rest.starts_with("(*") && at >= length_of_verb(pattern))
      what = "the only verbs are (*UTF8), (*UCP) and (*BYTES), one of them at the beginning";
    if (text == "(" && rest.starts_with("(?") && leaves_multiline(pattern, at))
      what = "the option m cannot be switched off";
    if (what != nullptr) return wrong(place_of(pattern, at) + what);
  }
  return {};
}

Result<hs_expr_info_t> info_of(const Regex& expression) {
  hs_expr_info_t* info = nullptr;
  hs_compile_error_t* error = nullptr;
  const hs_error_t result = ::hs_expression_info(
      expression.text.c_str(), expression.flags | HS_FLAG_SINGLEMATCH, &info, &error);
  const std::unique_ptr<hs_expr_info_t, decltype(&std::free)> free_info(info, &std::free);
  if (result == HS_SUCCESS) return *info;
  const std::string why = error != nullptr ? error->message : "cannot be read";
  ::hs_free_compile_error(error);
  return wrong(why);
}

// Hyperscan's \b knows only the letters of ASCII, also in text.
Status check_text(std::string_view pattern) {
  if (const std::size_t at = escapes_of(pattern).high_byte; at != kNowhere) {
    return doubtful(place_of(pattern, at) +
                    "in a pattern with non-ASCII characters, this is a character, not a byte; "
                    "write it as \\x{..}, or write all characters as bytes");
  }
  const auto tokens = tokens_of(pattern);
  for (std::size_t i = 0; i < tokens.size(); ++i) {
    if (tokens[i].text != "\\b" && tokens[i].text != "\\B") continue;
    if (is_ascii_word(token_before(tokens, i))) continue;
    if (i + 1 < tokens.size() && is_ascii_word(tokens[i + 1].text)) continue;
    return doubtful(place_of(pattern, tokens[i].at) +
                    "\\b and \\B recognise only ASCII letters; write (?:^|[^...]) before a word "
                    "and (?:[^...]|$) after it, with the letters of its language in the brackets");
  }
  return {};
}

// Makes the assertions at the end of a match hold. A \b stays after a character that certainly is
// no letter or digit.
Regex without_ends(const link::RuleLine& rule) {
  Regex expression = expression_of(rule);
  if (rule.literal) return expression;
  const std::string pattern = std::move(expression.text);
  const auto tokens = tokens_of(pattern);
  expression.text.clear();
  for (std::size_t i = 0; i < tokens.size(); ++i) {
    const std::string_view before = token_before(tokens, i);
    const bool may_be_word = is_ascii_word(before) || before == ")" || before.starts_with('[');
    if (tokens[i].text == "$") {
      expression.text += "\\n?";
    } else if (tokens[i].text != "\\b" || !may_be_word || !is_last(tokens, i)) {
      expression.text += tokens[i].text;
    }
  }
  return expression;
}

}  // namespace

Regex expression_of(const link::RuleLine& rule) {
  if (!rule.literal) {
    const unsigned text = is_text(rule.pattern) ? HS_FLAG_UTF8 : 0;
    const unsigned properties = rule.pattern.starts_with("(*UCP)") ? HS_FLAG_UCP : 0;
    return {rule.pattern.substr(length_of_verb(rule.pattern)), text | properties};
  }
  static constexpr char kHex[] = "0123456789abcdef";
  Regex expression;
  for (const char c : rule.pattern) {
    const auto byte = static_cast<unsigned char>(c);
    if (is_word_byte(c)) {
      expression.text += c;
    } else {
      expression.text.append({'\\', 'x', kHex[byte >> 4], kHex[byte & 15]});
    }
  }
  return expression;
}

std::optional<link::RuleLine> as_bytes(const link::RuleLine& rule) {
  if (rule.literal || length_of_verb(rule.pattern) != 0 || !is_text(rule.pattern))
    return std::nullopt;
  link::RuleLine other = rule;
  other.pattern.insert(0, kBytesVerb);
  return other;
}

std::optional<Regex> expression_at_end(const link::RuleLine& rule) {
  Regex expression = without_ends(rule);
  if (expression.text == expression_of(rule).text) return std::nullopt;
  // A pattern such as ^abc$ cannot end there, and Hyperscan refuses what never matches.
  hs_expr_ext_t place{};
  place.flags = HS_EXT_FLAG_MIN_OFFSET | HS_EXT_FLAG_MAX_OFFSET;
  place.min_offset = place.max_offset = rule.bytes;
  const char* const text = expression.text.c_str();
  const hs_expr_ext_t* const extension = &place;
  const unsigned flags = expression.flags | HS_FLAG_SINGLEMATCH;
  hs_database_t* database = nullptr;
  hs_compile_error_t* error = nullptr;
  const hs_error_t result = ::hs_compile_ext_multi(&text, &flags, nullptr, &extension, 1,
                                                   HS_MODE_BLOCK, nullptr, &database, &error);
  ::hs_free_database(database);
  ::hs_free_compile_error(error);
  if (result != HS_SUCCESS) return std::nullopt;
  return expression;
}

bool reports_in_order(const Regex& expression) {
  const auto info = info_of(expression);
  return info && info->unordered_matches == 0;
}

bool has_literal(const link::RuleLine& rule) {
  if (rule.literal) return true;
  std::size_t run = 0;
  bool is_found = false;  // in this alternative
  for (const auto& [text, at, depth] : tokens_of(rule.pattern)) {
    if (text == "|" && depth == 0 && !std::exchange(is_found, false)) return false;
    const bool is_escaped = text.size() > 1 && text[0] == '\\' &&
                            (text[1] == 'x' || text[1] == 'Q' || !is_word_byte(text[1]));
    const bool is_plain = text.size() == 1 && !std::string_view("^$.|?*+()").contains(text);
    run = is_escaped || is_plain ? run + (text.starts_with("\\Q") ? text.size() - 2 : 1) : 0;
    is_found = is_found || run >= link::kMinMatchBytes;
  }
  return is_found;
}

Status check_pattern(const link::RuleLine& rule) {
  if (!rule.literal) {
    if (auto ok = check_constructs(rule.pattern); !ok) return ok;
  }
  const auto info = info_of(expression_of(rule));
  if (!info) return std::unexpected(info.error());
  if (info->min_width < link::kMinMatchBytes) {
    return wrong("can match " + std::to_string(info->min_width) +
                 " bytes; a match must have at least " + std::to_string(link::kMinMatchBytes));
  }
  return {};
}

Status check_meaning(const link::RuleLine& rule, std::uint32_t head_bytes) {
  if (rule.literal) return {};
  if (is_text(rule.pattern)) {
    if (auto ok = check_text(rule.pattern); !ok) return ok;
  }
  const auto info = info_of(without_ends(rule));
  if (!info) return {};
  if (info->min_width > rule.bytes) {
    return doubtful("it never matches, because a match has at least " +
                    std::to_string(info->min_width) + " bytes, and `bytes` is " +
                    std::to_string(rule.bytes));
  }
  if (rule.bytes < head_bytes && (info->matches_at_eod != 0 || info->unordered_matches != 0)) {
    return doubtful(
        "its last \\b or \\B would see beyond `bytes`, because another rule of the tenant looks "
        "further; set `bytes: " +
        std::to_string(head_bytes) + "`");
  }
  return {};
}

}  // namespace sluice::rules
