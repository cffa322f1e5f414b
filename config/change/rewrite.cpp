#include "config/change/rewrite.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "config/change/document_tree.hpp"
#include "config/change/source_text.hpp"
#include "config/change/yaml_text.hpp"

namespace sluice::config {
namespace {

constexpr std::size_t kNone = ~std::size_t{0};

// Keeps the longest ascending sequence of positions, so that as few items as possible move.
void keep_longest_ascent(std::vector<std::size_t>& items) {
  std::vector<std::size_t> ends;  // by length: the index at which the best sequence ends
  std::vector<std::size_t> previous(items.size(), kNone);
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (items[i] == kNone) continue;
    const auto end =
        std::ranges::lower_bound(ends, items[i], {}, [&](std::size_t at) { return items[at]; });
    if (end != ends.begin()) previous[i] = *(end - 1);
    (end == ends.end() ? ends.emplace_back() : *end) = i;
  }
  std::vector<std::size_t> kept(items.size(), kNone);
  for (std::size_t i = ends.empty() ? kNone : ends.back(); i != kNone; i = previous[i])
    kept[i] = items[i];
  items = std::move(kept);
}

// Returns for each wanted item the position of the old item that it replaces, or kNone. The
// positions are in ascending order.
std::vector<std::size_t> old_items(const Node& old, const Node& wanted) {
  const auto names = names_of_items(old);
  std::unordered_map<std::string_view, std::size_t> by_name;
  for (std::size_t i = 0; i < names.size(); ++i)
    by_name.emplace(names[i], i);
  std::vector<std::size_t> items;
  for (const std::string& name : names_of_items(wanted)) {
    const auto found = by_name.find(name);
    items.push_back(found != by_name.end() ? found->second : kNone);
  }
  keep_longest_ascent(items);
  std::vector<bool> taken(names.size());
  for (const std::size_t item : items)
    if (item != kNone) taken[item] = true;
  // An item with another name at the same place was renamed.
  if (items.size() != names.size()) return items;
  const auto renamed = [&](std::size_t i) { return items[i] == kNone && !taken[i]; };
  auto candidate = items;
  for (std::size_t i = 0; i < items.size(); ++i)
    if (renamed(i)) candidate[i] = i;
  const bool ordered = std::ranges::adjacent_find(candidate, [](std::size_t a, std::size_t b) {
                         return a != kNone && b != kNone && a >= b;
                       }) == candidate.end();
  return ordered ? candidate : items;
}

// Collects the changes of a text from one parse, and applies them from its end to its beginning, so
// that all positions stay valid. `end` is always the first line after a value and its comments.
class Rewriter {
 public:
  Rewriter(const SourceText& source, const Node& document)
      : source_(source), document_(document), style_(style_of(source, document)) {}

  // Returns the changed text, or nullopt if this class does not support the form of the text.
  std::optional<std::string> run(const Node& wanted) {
    if (document_.is_null() && wanted.is_map()) {
      add_sections(wanted);
    } else {
      change(document_, wanted, source_.end_line());
    }
    if (!known_) return std::nullopt;
    return applied();
  }

 private:
  struct Edit {
    std::size_t at = 0;
    std::size_t removed = 0;  // bytes
    std::string added;
  };

  // Returns the text with all changes. If a removal and an addition affect the same place, the
  // removal is applied first, so that it does not remove the added text.
  std::string applied() {
    std::ranges::stable_sort(edits_, [](const Edit& a, const Edit& b) {
      return a.at != b.at ? a.at < b.at : a.removed == 0 && b.removed != 0;
    });
    std::string text(source_.text());
    for (auto edit = edits_.rbegin(); edit != edits_.rend(); ++edit)
      text.replace(std::min(edit->at, text.size()), edit->removed, edit->added);
    return text;
  }

  void change(const Node& old, const Node& wanted, std::size_t end) {
    if (same_value(old, wanted)) return;
    const bool flow = source_.is_flow(old);
    if (!flow && (old.is_map() || old.is_list())) {
      if (old.kind != wanted.kind) return give_up();
      return old.is_map() ? change_map(old, wanted, end) : change_list(old, wanted, end);
    }
    if (needs_lines(wanted) && (!flow || old.children.empty()) && old.key_mark.line != 0)
      return put_below_key(old, wanted);
    if (old.is_null()) return put_after_key(old, one_line(wanted, Form::kBlock));
    const std::size_t begin = source_.offset(old.mark);
    edits_.push_back(
        {begin, source_.end_of_value(old, false) - begin, in_brackets(old, wanted, Form::kBlock)});
  }

  void give_up() { known_ = false; }

  // ---- maps ------------------------------------------------------------------------------------

  void change_map(const Node& old, const Node& wanted, std::size_t end) {
    std::size_t last = 0;  // line of an entry that stays
    for (std::size_t i = 0; i < old.children.size(); ++i) {
      const Node& child = old.children[i];
      const bool is_last = i + 1 == old.children.size();
      const std::size_t next = is_last ? end : old.children[i + 1].key_mark.line;
      if (const Node* const value = wanted.find(child.key)) {
        change(child, *value, next);
        last = last_line(child.key_mark.line, next);
      } else if (&old != &document_ || !is_nothing(child)) {
        remove_entry(old, i, next);
      }
    }
    Node added{.kind = Node::Kind::kMap};
    for (const Node& child : wanted.children)
      if (old.find(child.key) == nullptr) added.children.push_back(child);
    if (&old == &document_) return add_sections(added);
    if (added.children.empty()) return last == 0 ? put_after_key(old, "{}") : void();
    const std::size_t indent = old.children[0].key_mark.column - 1;
    add_lines(last == 0 ? old.children[0].key_mark.line : last + 1,
              block_lines(added, indent, style_));
  }

  void remove_entry(const Node& map, std::size_t index, std::size_t end) {
    const Node& entry = map.children[index];
    const std::size_t line = entry.key_mark.line;
    const std::size_t key = source_.offset(entry.key_mark);
    if (source_.start(line) + source_.indentation(line) == key)
      return remove_lines(line, end, entry.key_mark.column - 1);
    // The first key of an item follows the dash. It cannot be removed alone, unless the next key
    // can take its place.
    if (index + 1 == map.children.size()) return give_up();
    edits_.push_back({key, source_.offset(map.children[index + 1].key_mark) - key, {}});
  }

  void add_sections(const Node& sections) {
    if (sections.children.empty()) return;
    const std::size_t indent =
        document_.children.empty() ? 0 : document_.children[0].key_mark.column - 1;
    const std::size_t end = source_.end_line();
    bool separated = false;  // by blank lines
    for (std::size_t line = 1; line < end && !separated; ++line)
      separated = source_.line(line).empty();
    bool after_blank = source_.line(end - 1).empty();
    std::string lines;
    for (const Node& section : sections.children) {
      if (is_nothing(section)) continue;
      if (separated && !after_blank) lines += style_.line_break;
      lines += block_lines({.kind = Node::Kind::kMap, .children = {section}}, indent, style_);
      after_blank = false;
    }
    if (!lines.empty()) add_lines(end, std::move(lines));
  }

  // ---- lists -----------------------------------------------------------------------------------

  // Returns the number of the line that has the dash of an item; 0: not found.
  std::size_t dash_line(const Node& item) const {
    for (std::size_t line = item.mark.line; line > 0; --line) {
      const auto text = source_.line(line);
      if (text == "-" || text.starts_with("- ")) return line;
      const bool skip = line == item.mark.line || text.empty() || text.starts_with('#');
      if (!skip) break;
    }
    return 0;
  }

  void change_list(const Node& old, const Node& wanted, std::size_t end) {
    std::vector<std::size_t> lines;
    for (const Node& item : old.children)
      lines.push_back(dash_line(item));
    if (std::ranges::find(lines, std::size_t{0}) != lines.end()) return give_up();
    lines.push_back(end);
    const std::size_t indent = source_.indentation(lines[0]);
    const auto items = old_items(old, wanted);
    std::set<std::size_t> removed;
    for (std::size_t i = 0; i < old.children.size(); ++i)
      removed.insert(removed.end(), i);
    for (const std::size_t item : items)
      removed.erase(item);
    std::size_t place = first_comment_line(lines[0]);  // of the next new item
    for (std::size_t i = 0; i < items.size(); ++i) {
      const Node& item = wanted.children[i];
      if (items[i] != kNone) {
        const std::size_t next = lines[items[i] + 1];
        change(old.children[items[i]], item, next);
        place = last_inner_line(lines[items[i]], next, indent) + 1;
        continue;
      }
      const auto moved = std::ranges::find_if(
          removed, [&](std::size_t at) { return same_value(old.children[at], item); });
      if (moved == removed.end()) {
        add_lines(place, lines_of_item(old, item, indent));
      } else {
        move_lines(first_comment_line(lines[*moved]), lines[*moved + 1], indent, place);
        removed.erase(moved);
      }
    }
    for (const std::size_t i : removed)
      remove_lines(lines[i], lines[i + 1], indent);
    if (items.empty()) put_after_key(old, "[]");
  }

  // Writes the new item in the style of the first one.
  std::string lines_of_item(const Node& list, const Node& item, std::size_t indent) const {
    if (source_.is_flow(list.children[0])) {
      return std::string(indent, ' ') + "- " + one_line(item, Form::kFlow) + style_.line_break;
    }
    return block_lines({.kind = Node::Kind::kList, .children = {item}}, indent, style_);
  }

  // ---- values in brackets ----------------------------------------------------------------------

  // Returns the new text of a single value, or of a value in brackets. Unchanged parts keep their
  // text, and also the spaces and comments around them.
  std::string in_brackets(const Node& old, const Node& wanted, Form form) const {
    const std::size_t begin = source_.offset(old.mark);
    const std::size_t end = source_.end_of_value(old, form != Form::kBlock);
    if (same_value(old, wanted)) return std::string(source_.text().substr(begin, end - begin));
    const bool has_items = old.kind == wanted.kind && !old.children.empty() &&
                           !wanted.children.empty() &&
                           std::ranges::none_of(old.children, &Node::is_null);
    if (has_items) return items_in_brackets(old, wanted, begin, end);
    Node value = wanted;
    // Keeps existing quotes, even if they are not needed.
    if (old.is_scalar() && old.quoted && needs_no_quotes(old.text, form)) value.quoted = true;
    const std::size_t behind_anchor = source_.begin_of_value(old);
    const bool json = source_.at(behind_anchor) == '{' && is_json(document_);
    return std::string(source_.text().substr(begin, behind_anchor - begin)) +
           one_line(value, json ? Form::kJson : form);
  }

  bool is_json(const Node& map) const {
    return !map.children.empty() && source_.at(map.children[0].key_mark) == '"';
  }

  std::string items_in_brackets(const Node& old, const Node& wanted, std::size_t begin,
                                std::size_t end) const {
    const bool map = old.is_map();
    const Form form = is_json(map ? old : document_) ? Form::kJson : Form::kFlow;
    const auto text = [&](std::size_t from, std::size_t to) {
      return std::string(source_.text().substr(from, to - from));
    };
    const auto begin_of = [&](std::size_t i) {
      return source_.offset(map ? old.children[i].key_mark : old.children[i].mark);
    };
    const auto end_of = [&](std::size_t i) { return source_.end_of_value(old.children[i], true); };
    std::string usual = old.children.size() > 1 ? text(end_of(0), begin_of(1)) : ", ";
    if (usual.contains('#')) usual = ", ";
    std::string out = text(begin, begin_of(0));
    std::size_t before = kNone;
    bool first = true;
    for (const auto& [item, value] : pairs_of(old, wanted)) {
      const bool next = item != kNone && item != 0 && before == item - 1;
      if (!first) out += next ? text(end_of(before), begin_of(item)) : usual;
      first = false;
      before = item;
      if (item == kNone) {
        const Node single{.kind = old.kind, .children = {*value}};
        const std::string whole = one_line(single, form);
        out += whole.substr(1, whole.size() - 2);
      } else {
        const Node& child = old.children[item];
        if (map) out += text(begin_of(item), source_.offset(child.mark));
        out += in_brackets(child, *value, form);
      }
    }
    return out + text(end_of(old.children.size() - 1), end);
  }

  // Pairs each wanted child with the position of the old child that it replaces, or kNone.
  static std::vector<std::pair<std::size_t, const Node*>> pairs_of(const Node& old,
                                                                   const Node& wanted) {
    std::vector<std::pair<std::size_t, const Node*>> pairs;
    if (old.is_list()) {
      const auto items = old_items(old, wanted);
      for (std::size_t i = 0; i < items.size(); ++i)
        pairs.emplace_back(items[i], &wanted.children[i]);
      return pairs;
    }
    for (std::size_t i = 0; i < old.children.size(); ++i)
      if (const Node* const value = wanted.find(old.children[i].key)) pairs.emplace_back(i, value);
    for (const Node& child : wanted.children)
      if (old.find(child.key) == nullptr) pairs.emplace_back(kNone, &child);
    return pairs;
  }

  // ---- lines -----------------------------------------------------------------------------------

  void put_after_key(const Node& old, const std::string& text) {
    const std::size_t colon = old.key_mark.line == 0 ? kNone : source_.end_of_key(old);
    if (source_.at(colon) != ':') return give_up();
    edits_.push_back({old.anchor != 0 ? source_.end_of_anchor(old) : colon + 1, 0, " " + text});
  }

  // Replaces a value that has no content, such as [], by lines below its key.
  void put_below_key(const Node& old, const Node& wanted) {
    const std::size_t colon = old.key_mark.line == 0 ? kNone : source_.end_of_key(old);
    if (source_.at(colon) != ':') return give_up();
    const std::size_t from = old.anchor != 0 ? source_.end_of_anchor(old) : colon + 1;
    if (!old.is_null()) edits_.push_back({from, source_.end_of_value(old, false) - from, {}});
    const std::size_t step = wanted.is_list() ? style_.list_step : style_.step;
    add_lines(old.key_mark.line + 1, block_lines(wanted, old.key_mark.column - 1 + step, style_));
  }

  bool is_apart(std::size_t line) const {
    const auto text = source_.line(line);
    return text.empty() || text.starts_with('#');
  }

  // Returns the last line of a value that begins in line `first`, without blank lines and comments
  // after it.
  std::size_t last_line(std::size_t first, std::size_t end) const {
    std::size_t line = end - 1;
    while (line > first && is_apart(line))
      --line;
    return line;
  }

  // Like last_line(), but includes the comments that are indented more than the value.
  std::size_t last_inner_line(std::size_t first, std::size_t end, std::size_t indent) const {
    std::size_t last = last_line(first, end);
    while (last + 1 < end && !source_.line(last + 1).empty() &&
           source_.indentation(last + 1) > indent)
      ++last;
    return last;
  }

  // Returns where the comment directly above a line begins; that line if there is none.
  std::size_t first_comment_line(std::size_t line) const {
    while (line > 1 && source_.line(line - 1).starts_with('#') &&
           source_.indentation(line - 1) == source_.indentation(line))
      --line;
    return line;
  }

  // Moves a value with its comments in front of the line `place`.
  void move_lines(std::size_t first, std::size_t end, std::size_t indent, std::size_t place) {
    const std::size_t from = source_.start(first);
    const std::size_t to = source_.start(last_inner_line(first, end, indent) + 1);
    std::string lines(source_.text().substr(from, to - from));
    if (!lines.ends_with('\n')) lines += style_.line_break;
    add_lines(place, std::move(lines));
    remove_lines(first, end, indent);
  }

  // Adds lines before this one. A missing line break at the end of the file stays missing.
  void add_lines(std::size_t line, std::string lines) {
    const std::size_t at = source_.start(line);
    if (at > 0 && at == source_.text().size() && source_.at(at - 1) != '\n') {
      lines.erase(lines.size() - style_.line_break.size());
      lines.insert(0, style_.line_break);
    }
    edits_.push_back({at, 0, std::move(lines)});
  }

  // Removes a value and its comments, which are those that are indented more. If there was a blank
  // line both before and after the value, only one of them remains.
  void remove_lines(std::size_t first, std::size_t end, std::size_t indent) {
    std::size_t last = last_inner_line(first, end, indent);
    const bool after_blank = first == 1 || source_.line(first - 1).empty();
    const bool at_end = last + 1 >= source_.end_line();
    if (after_blank && !at_end && source_.line(last + 1).empty()) ++last;
    if (after_blank && at_end && first > 1) --first;
    std::size_t from = source_.start(first);
    const std::size_t to = source_.start(last + 1);
    const bool no_break = to == source_.text().size() && to > 0 && source_.at(to - 1) != '\n';
    if (no_break && from >= style_.line_break.size()) from -= style_.line_break.size();
    edits_.push_back({from, to - from, {}});
  }

  const SourceText& source_;
  const Node& document_;
  const Style style_;
  std::vector<Edit> edits_;
  bool known_ = true;
};

std::optional<Node> read_valid(std::string_view text, bool as_written) {
  Report report{std::string()};
  auto document = as_written ? parse_yaml_as_written(text, report) : parse_yaml(text, report);
  if (report.count() != 0) return std::nullopt;
  return document;
}

std::unexpected<Error> cannot_rewrite(std::string_view why) {
  return fail(ErrorCode::kUnsupported, std::string(why), ErrorSource::kConfig);
}

bool has_shared(const Node& written) {
  return written.alias != 0 || written.key == kMergeKey ||
         std::ranges::any_of(written.children, has_shared);
}

// Returns `wanted` as it must be written: with the aliases and merge keys of `written`, whose
// meaning is `old`, where these give what is wanted. `keeps_all`: also where they do not.
Node to_write(const Node& written, const Node& old, const Node& wanted, bool keeps_all) {
  if (same_value(old, wanted) || (keeps_all && written.alias != 0)) return written;
  Node result = wanted;
  result.anchor = written.anchor;
  if (written.kind != wanted.kind) return result;
  if (wanted.is_list()) {
    const auto items = old_items(old, wanted);
    for (std::size_t i = 0; i < items.size(); ++i) {
      if (items[i] == kNone) continue;
      result.children[i] = to_write(written.children[items[i]], old.children[items[i]],
                                    wanted.children[i], keeps_all);
    }
  } else if (wanted.is_map()) {
    result.children.clear();
    if (const Node* const merged = written.find(kMergeKey)) result.children.push_back(*merged);
    for (const Node& child : wanted.children) {
      const Node* const own = written.find(child.key);
      const Node* const had = old.find(child.key);
      if (own != nullptr && had != nullptr) {
        result.children.push_back(to_write(*own, *had, child, keeps_all));
      } else if (had == nullptr || !(keeps_all || same_value(*had, child))) {
        result.children.push_back(child);
      }
    }
  }
  return result;
}

// Returns the first alias whose anchor does not stand above it; null if there is none.
const Node* orphan_in(const Node& written, std::set<std::uint32_t>& anchors) {
  anchors.insert(written.anchor);
  if (!anchors.contains(written.alias)) return &written;
  for (const Node& child : written.children)
    if (const Node* const orphan = orphan_in(child, anchors)) return orphan;
  return nullptr;
}

Result<SharedChange> change_text(std::string_view text, const Node& wanted, bool keeps_aliases) {
  const auto written = read_valid(text, true);
  const bool is_shared = written && has_shared(*written);
  const auto expanded = is_shared ? read_valid(text, false) : std::nullopt;
  if (!written || (is_shared && !expanded)) return cannot_rewrite("it is not valid YAML");
  const Node goal = expanded ? to_write(*written, *expanded, wanted, keeps_aliases) : wanted;
  std::set<std::uint32_t> anchors{0};
  if (const Node* const orphan = is_shared ? orphan_in(goal, anchors) : nullptr) {
    return cannot_rewrite(fmt::format("the alias {} on line {} would lose its anchor",
                                      cited(orphan->text), orphan->mark.line));
  }
  const SourceText source(text);
  auto changed = same_document(*written, goal) ? std::optional<std::string>(text)
                                               : Rewriter(source, *written).run(goal);
  auto result = changed ? read_valid(*changed, true) : std::nullopt;
  if (result && !same_document(*result, goal)) result.reset();
  if (result && changed && is_shared) result = read_valid(*changed, false);
  if (!result || !changed)
    return cannot_rewrite("its YAML is written in a way that this command cannot edit safely");
  SharedChange done{.text = std::move(*changed), .document = std::move(*result), .followers = {}};
  if (!is_shared) return done;
  for (KeyChange& other : changes_between(wanted, done.document))
    done.followers.push_back(std::move(other.path));
  return done;
}

}  // namespace

Result<std::string> rewrite(std::string_view text, const Node& wanted) {
  auto changed = change_text(text, wanted, true);
  if (!changed || !changed->followers.empty()) changed = change_text(text, wanted, false);
  if (!changed) return std::unexpected(changed.error());
  if (changed->followers.empty()) return std::move(changed->text);
  return cannot_rewrite("through an alias or a merge key (<<), this would also change " +
                        text_of_paths(changed->followers));
}

bool shares_values(std::string_view text) {
  if (!text.contains('*') && !text.contains(kMergeKey)) return false;
  const auto written = read_valid(text, true);
  return written && has_shared(*written);
}

Result<SharedChange> rewrite_shared(std::string_view text, const Node& wanted) {
  auto changed = change_text(text, wanted, false);
  if (!changed || changed->text != text || changed->followers.empty()) return changed;
  return cannot_rewrite(text_of_paths(changed->followers) +
                        " comes from a merge key (<<), so it can be set but not deleted");
}

std::string text_of_paths(const std::vector<KeyPath>& paths) {
  constexpr std::size_t kNamed = 5;
  std::string text;
  for (std::size_t i = 0; i < std::min(paths.size(), kNamed); ++i)
    text += (i == 0 ? "" : ", ") + text_of_path(paths[i]);
  return paths.size() > kNamed ? fmt::format("{} and {} more", text, paths.size() - kNamed) : text;
}

}  // namespace sluice::config
