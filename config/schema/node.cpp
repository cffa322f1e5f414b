#include "config/schema/node.hpp"

#include <fmt/format.h>
#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/exceptions.h>
#include <yaml-cpp/mark.h>
#include <yaml-cpp/parser.h>

#include <algorithm>
#include <map>
#include <optional>
#include <sstream>
#include <utility>

#include "config/schema/yaml_hints.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::config {
namespace {

// Thrown through yaml-cpp to make it stop reading; caught in parse_yaml.
struct Refused {
  Mark mark;
  std::string message;
};

// yaml-cpp reports this tag for a scalar in quotes, and "?" for a plain one.
constexpr std::string_view kQuotedTag = "!";

Mark place(const YAML::Mark& mark) noexcept {
  if (mark.is_null()) return {};
  return {static_cast<std::uint32_t>(mark.line + 1), static_cast<std::uint32_t>(mark.column + 1)};
}

class Builder final : public YAML::EventHandler {
 public:
  Builder(std::string_view text, Report& report)
      : text_(text.substr(text.starts_with("\xef\xbb\xbf") ? 3 : 0)), report_(report) {}

  Node take() noexcept { return std::move(root_); }
  bool needs_expanding() const noexcept { return !anchors_.empty() || has_merge_; }

  // Text that begins with & loses its first word to an anchor.
  void warn_of_unused_anchors() {
    for (const Anchor& anchor : anchors_) {
      if (anchor.is_used) continue;
      report_.warn(
          anchor.mark, std::string(),
          fmt::format(
              "no alias uses the anchor {}; if it is a part of the value, put the value in quotes",
              cited("&" + anchor.name)));
    }
  }

  void OnDocumentStart(const YAML::Mark& mark) override {
    if (documents_++ > 0) throw Refused{place(mark), "only one YAML document is allowed"};
  }
  void OnDocumentEnd() override {}
  // yaml-cpp numbers the anchors from 1 in the order of these calls.
  void OnAnchor(const YAML::Mark& mark, const std::string& name) override {
    anchors_.push_back({name, place(mark)});
  }
  void OnAlias(const YAML::Mark& mark, YAML::anchor_t anchor) override {
    if (awaits_key()) throw Refused{place(mark), "an alias cannot be a key"};
    Anchor& used = anchors_.at(anchor - 1);
    used.is_used = true;
    add(Node{.kind = Node::Kind::kScalar,
             .mark = place(mark),
             .text = "*" + used.name,
             .alias = number(anchor)});
  }
  void OnNull(const YAML::Mark& mark, YAML::anchor_t anchor) override {
    if (awaits_key()) throw Refused{place(mark), "a key is missing before ':'"};
    add(Node{.kind = Node::Kind::kNull, .mark = place(mark), .anchor = number(anchor)});
  }
  void OnScalar(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                const std::string& written) override {
    no_tags(mark, tag);
    std::string value = written;
    if (value.ends_with('\n') && is_block(mark)) value.erase(value.find_last_not_of('\n') + 1);
    // Escapes and block scalars can contain control characters. A NUL would also truncate the text
    // for C functions.
    if (std::any_of(value.begin(), value.end(),
                    [](char c) { return (c & ~0x1f) == 0 || c == 0x7f; })) {
      throw Refused{place(mark), "line breaks and control characters are not allowed in a value"};
    }
    if (awaits_key() && anchor != YAML::NullAnchor) {
      throw Refused{place(mark),
                    "a key cannot have an anchor; to name the map, begin its keys on "
                    "the next line"};
    }
    if (awaits_key() && value == kMergeKey && tag == kQuotedTag)
      report_.add(place(mark), value, "unknown key; a merge key must not be quoted");
    if (awaits_key()) return key(place(mark), value);
    add(Node{.kind = Node::Kind::kScalar,
             .mark = place(mark),
             .text = std::move(value),
             .quoted = tag == kQuotedTag,
             .anchor = number(anchor)});
  }
  void OnSequenceStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                       YAML::EmitterStyle::value) override {
    open(mark, tag, Node::Kind::kList, anchor);
  }
  void OnSequenceEnd() override { open_.pop_back(); }
  void OnMapStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                  YAML::EmitterStyle::value) override {
    open(mark, tag, Node::Kind::kMap, anchor);
  }
  void OnMapEnd() override { open_.pop_back(); }

 private:
  struct Level {
    Node* node;                 // stays valid: its parent gets no further children meanwhile
    std::optional<Node> keyed;  // in a map: the key has been read, the value has not
    bool duplicate = false;
  };

  struct Anchor {
    std::string name;
    Mark mark;
    bool is_used = false;
  };

  static std::uint32_t number(YAML::anchor_t anchor) { return static_cast<std::uint32_t>(anchor); }

  bool awaits_key() const noexcept {
    return !open_.empty() && open_.back().node->is_map() && !open_.back().keyed;
  }

  // Whether a scalar is written on the lines behind '|' or '>'.
  bool is_block(const YAML::Mark& mark) const noexcept {
    constexpr std::string_view kBlanks = " \t\r\n";
    auto at = static_cast<std::size_t>(mark.pos);
    if (at < text_.size() && text_[at] == '&')
      at = text_.find_first_not_of(kBlanks, text_.find_first_of(kBlanks, at));
    return at < text_.size() && (text_[at] == '|' || text_[at] == '>');
  }

  static void no_tags(const YAML::Mark& mark, const std::string& tag) {
    if (tag.empty() || tag == "?" || tag == kQuotedTag) return;
    throw Refused{place(mark), "tags (!...) are not supported; quote the text"};
  }

  void key(Mark mark, const std::string& name) {
    Level& level = open_.back();
    auto& siblings = level.node->children;
    if (siblings.size() >= kMaxKeysOfMap) {
      throw Refused{mark, fmt::format("more than {} keys in one map", kMaxKeysOfMap)};
    }
    const auto first = std::find_if(siblings.begin(), siblings.end(),
                                    [&](const Node& node) { return node.key == name; });
    level.duplicate = first != siblings.end();
    if (level.duplicate) {
      report_.add(
          mark, name,
          fmt::format("is given twice in the same map; first on line {}", first->key_mark.line));
    }
    has_merge_ = has_merge_ || name == kMergeKey;
    level.keyed = Node{.key = name, .key_mark = mark};
  }

  Node* add(Node node) {
    if (++nodes_ > kMaxNodes) {
      throw Refused{node.mark, fmt::format("more than {} values; move the agents to an agents-file",
                                           kMaxNodes)};
    }
    if (open_.empty()) {
      root_ = std::move(node);
      return &root_;
    }
    Level& level = open_.back();
    if (level.keyed) {
      node.key = std::move(level.keyed->key);
      node.key_mark = level.keyed->key_mark;
      level.keyed.reset();
      node.duplicate = level.duplicate;
    }
    level.node->children.push_back(std::move(node));
    return &level.node->children.back();
  }

  void open(const YAML::Mark& mark, const std::string& tag, Node::Kind kind,
            YAML::anchor_t anchor) {
    no_tags(mark, tag);
    if (open_.size() >= kMaxNesting) {
      throw Refused{place(mark), fmt::format("nested deeper than {} levels", kMaxNesting)};
    }
    if (awaits_key()) throw Refused{place(mark), "a list or map cannot be a key"};
    Node* node = add(Node{.kind = kind, .mark = place(mark), .anchor = number(anchor)});
    open_.push_back(Level{node, std::nullopt});
  }

  std::string_view text_;
  Report& report_;
  Node root_;
  std::vector<Level> open_;
  std::vector<Anchor> anchors_;
  bool has_merge_ = false;
  std::size_t nodes_ = 0;
  int documents_ = 0;
};

// Replaces aliases by copies of what they stand for, and merge keys by the keys of their maps. An
// error in a copied map or list has the position of the original.
class Expander {
 public:
  Node expand(const Node& written, std::size_t depth) {
    if (written.anchor != 0) anchors_[written.anchor] = &written;
    bytes_ += written.key.size() + written.text.size();
    if (++nodes_ > kMaxNodes || bytes_ > kMaxFileBytes) {
      refuse(written, fmt::format("with its aliases the file has more than {} values or {} MiB",
                                  kMaxNodes, kMaxFileBytes >> 20));
    }
    Node node = written.alias != 0 ? copy_for(written, depth) : with_children(written, depth);
    node.mark = written.mark;
    node.key = written.key;
    node.key_mark = written.key_mark;
    node.duplicate = written.duplicate;
    return node;
  }

 private:
  // Names the alias with which the copying has begun.
  [[noreturn]] void refuse(const Node& at, std::string message) const {
    throw Refused{aliases_.empty() ? at.mark : aliases_.front()->mark, std::move(message)};
  }

  Node copy_for(const Node& alias, std::size_t depth) {
    if (std::ranges::find(aliases_, &alias) != aliases_.end())
      refuse(alias, "an alias cannot be a part of the value that it stands for");
    if (aliases_.size() >= kMaxKeysOfMap)
      refuse(alias, fmt::format("aliases are nested more than {} deep", kMaxKeysOfMap));
    aliases_.push_back(&alias);
    Node node = expand(*anchors_.at(alias.alias), depth);
    aliases_.pop_back();
    return node;
  }

  Node with_children(const Node& written, std::size_t depth) {
    Node node{.kind = written.kind, .text = written.text, .quoted = written.quoted};
    if ((node.is_map() || node.is_list()) && depth >= kMaxNesting)
      refuse(written, fmt::format("nested deeper than {} levels", kMaxNesting));
    for (const Node& child : written.children) {
      if (!node.is_map() || child.key != kMergeKey) {
        node.children.push_back(expand(child, depth + 1));
        continue;
      }
      Node merged = expand(child, child.is_list() && depth > 0 ? depth - 1 : depth);
      if (!merged.is_list()) merge(merged, written, node);
      for (std::size_t i = 0; merged.is_list() && i < merged.children.size(); ++i)
        merge(merged.children[i], written, node);
    }
    return node;
  }

  // The map's own keys come first, then those of the earlier merged maps.
  void merge(Node& from, const Node& written, Node& to) const {
    if (!from.is_map()) refuse(from, "a merge key (<<) needs a map, or a list of maps");
    for (Node& entry : from.children) {
      if (written.find(entry.key) == nullptr && to.find(entry.key) == nullptr)
        to.children.push_back(std::move(entry));
    }
    if (to.children.size() > kMaxKeysOfMap)
      refuse(from, fmt::format("more than {} keys in one map", kMaxKeysOfMap));
  }

  std::map<std::uint32_t, const Node*> anchors_;
  std::vector<const Node*> aliases_;  // that are being replaced, the outermost first
  std::size_t nodes_ = 0;
  std::size_t bytes_ = 0;
};

// Returns the position of the first byte that is not valid UTF-8 (RFC 3629) or is a control
// character that YAML does not allow.
std::optional<Mark> bad_byte(std::string_view text) noexcept {
  Mark mark{1, 1};
  while (!text.empty()) {
    const char lead = text[0];
    const std::size_t length = first_utf8(text);
    const bool is_blank = lead == '\n' || lead == '\r' || lead == '\t';
    if (length == 0 || (length == 1 && is_control(text) && !is_blank)) return mark;
    text.remove_prefix(length);
    ++mark.column;
    if (lead == '\n') mark = {mark.line + 1, 1};
  }
  return std::nullopt;
}

std::optional<Node> parse_document(std::string_view text, Report& report, bool expands) {
  if (text.size() > kMaxFileBytes) {
    report.add({}, std::string(),
               fmt::format("is larger than {} MiB; move the agents to an agents-file",
                           kMaxFileBytes >> 20));
    return std::nullopt;
  }
  if (const auto mark = bad_byte(text)) {
    report.add(*mark, std::string(),
               "contains a byte that is not valid UTF-8; save the file as UTF-8");
    return std::nullopt;
  }
  Builder builder(text, report);
  try {
    std::istringstream stream{std::string(text)};
    YAML::Parser parser(stream);
    while (parser.HandleNextDocument(builder)) {
    }
    if (!expands || !builder.needs_expanding()) return builder.take();
    builder.warn_of_unused_anchors();
    return Expander().expand(builder.take(), 0);
  } catch (const Refused& refused) {
    report.add(refused.mark, std::string(), refused.message);
  } catch (const YAML::Exception& error) {
    const Mark mark = place(error.mark);
    const auto hint = error.msg.starts_with(YAML::ErrorMsg::UNKNOWN_ANCHOR)
                          ? "an anchor must be defined before its aliases, and text that begins "
                            "with * needs quotes"
                          : syntax_hint(text, mark);
    const std::string what = without_controls(error.msg);
    report.add(mark, std::string(),
               "not valid YAML: " + (hint.empty() ? what : what + "; " + hint));
  } catch (const std::exception& error) {
    report.add({}, std::string(), std::string("cannot be read: ") + error.what());
  }
  return std::nullopt;
}

}  // namespace

const Node* Node::find(std::string_view name) const noexcept {
  for (const Node& child : children) {
    if (child.key == name) return &child;
  }
  return nullptr;
}

std::string_view to_string(Node::Kind kind) noexcept {
  switch (kind) {
    case Node::Kind::kNull:
      return "nothing";
    case Node::Kind::kScalar:
      return "a single value";
    case Node::Kind::kList:
      return "a list";
    case Node::Kind::kMap:
      return "a map";
  }
  return "nothing";
}

std::optional<Node> parse_yaml(std::string_view text, Report& report) {
  return parse_document(text, report, true);
}

std::optional<Node> parse_yaml_as_written(std::string_view text, Report& report) {
  return parse_document(text, report, false);
}

}  // namespace sluice::config
