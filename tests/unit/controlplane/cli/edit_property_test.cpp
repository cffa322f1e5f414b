// Properties of set, add, delete and show for every key of the schema, with right and wrong values.
// A failure names its seed.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <random>

#include "config/change/candidate.hpp"
#include "config/change/key_edits.hpp"
#include "config/change/named_key.hpp"
#include "config/change/rewrite.hpp"
#include "config/change/shown_changes.hpp"
#include "config/change/yaml_text.hpp"
#include "edited_file.hpp"
#include "tests/support/each_key.hpp"
#include "tests/support/rounds.hpp"

namespace sluice::cli::edit_property_test {
namespace {

using config::KeyInfo;
using config::Node;
using Words = std::vector<std::string>;

// Each list of the schema needs an item here.
const std::string kEveryList = R"(dataplane: {workers: [1]}
ports:
  - name: x
    device: net_null0
    addresses: [10.9.0.2/24]
    neighbors: [{hosts: 10.9.0.8/32, mac: '02:00:00:00:00:01'}]
routes: [{to: 10.50.0.0/16, via: [10.9.0.3]}]
tenants:
  - {id: 1, name: x, allow: [{tenant: 2, capabilities: [a]}]}
  - {id: 2, name: y, allow: [1]}
capabilities: [{address: x}]
agents: [{name: a/b/c/1, tenant: 1, endpoint: '10.9.0.4:1'}]
peers: [{name: x, address: 10.9.0.5, agents: [{name: a/b/c/2, tenant: 1}]}]
rules:
  - {name: x, tenant: 1, literal: xyz, action: count}
  - {name: y, tenant: 1, literal: uvw, action: count}
)";

struct Target {
  std::string name;
  const KeyInfo* info = nullptr;
  bool is_item = false;
};

// Collects all sections, lists and values, and of each list the existing items and a new one.
void collect(const KeyInfo& parent, const config::KeyPath& path, const Node& document,
             std::vector<Target>& targets) {
  for (const KeyInfo& key : parent.keys) {
    config::KeyPath own = path;
    own.emplace_back(key.name);
    const std::string name = config::text_of_path(own);
    targets.push_back({name, &key});
    if (key.kind == KeyInfo::Kind::kSection) collect(key, own, document, targets);
    if (!key.has_items()) continue;
    const Node* const list = config::find_value(document, own);
    ASSERT_NE(list, nullptr) << name;
    const KeyInfo* const naming = key.find("name");
    targets.push_back({name + "." + test::sample(naming ? *naming : key.keys[0]), &key, true});
    for (const std::string& item : config::names_of_items(*list)) {
      own.push_back(item);
      targets.push_back({config::text_of_path(own), &key, true});
      collect(key, own, document, targets);
      own.pop_back();
    }
  }
}

class RandomValues {
 public:
  explicit RandomValues(std::uint32_t seed) : random_(seed) {}

  std::size_t below(std::size_t end) { return random_() % end; }

  Words right(const Target& target, bool in_yaml) {
    const KeyInfo& key = *target.info;
    if (!key.has_keys() && !target.is_item) return {test::sample(key)};
    Words words;
    std::string yaml;
    for (const KeyInfo& own : key.keys) {
      const bool is_name = target.is_item && (own.name == "name" || &own == key.keys.data());
      const bool is_needed =
          own.required || own.name == "name" || own.name == "device" || key.name == "allow";
      if (is_name || (!is_needed && below(4) != 0)) continue;
      const std::string value = right({"", &own}, true)[0];
      words.push_back(fmt::format("{}={}", own.name, value));
      yaml += fmt::format(fmt::runtime(own.has_keys()                       ? "{}: {}, "
                                       : own.kind == KeyInfo::Kind::kValues ? "{}: [\"{}\"], "
                                                                            : "{}: \"{}\", "),
                          own.name, value);
    }
    if (!in_yaml && target.is_item) return words;
    return {key.has_items() && !target.is_item ? "[{" + yaml + "}]" : "{" + yaml + "}"};
  }

  Words wrong(const Target& target) {
    static const Words kOdd = {"",
                               "-1",
                               "99999999999999999999",
                               "1 km",
                               "{",
                               "}",
                               "[",
                               "[]",
                               "{}",
                               "[[1]]",
                               "[{}]",
                               "{a: b}",
                               "{tenant: }",
                               "null",
                               "*a",
                               "&a b",
                               "a=b",
                               "=",
                               "'",
                               "\"\"",
                               "a,,b",
                               "\t",
                               "\xff",
                               "x#2",
                               "::",
                               "0x10",
                               "1-99999",
                               "? a",
                               "{<<: {a: 1}}",
                               "{capabilities: [a]}",
                               std::string(2000, 'a')};
    Words words;
    for (std::size_t count = below(3); count > 0; --count) {
      const auto& keys = target.info->keys;
      std::string word = kOdd[below(kOdd.size())];
      if (!keys.empty() && below(2) == 0)
        word =
            fmt::format("{}{}={}", keys[below(keys.size())].name, below(4) == 0 ? ".a" : "", word);
      words.push_back(std::move(word));
    }
    return words;
  }

 private:
  std::minstd_rand random_;
};

Status perform(std::string_view verb, Node& document, const config::KeyEdit& edit) {
  if (verb == "set") return config::set_key(document, edit);
  if (verb == "delete") return config::delete_key(document, edit);
  const auto added = config::add_to_key(document, edit);
  return added ? Status() : std::unexpected(added.error());
}

// Expects that the schema has every key, and that each value is valid by itself.
void expect_valid_keys(const KeyInfo& key, const Node& value) {
  if (!key.has_keys()) {
    EXPECT_TRUE(key.meaning(value)) << key.name << ": " << one_line(value, config::Form::kFlow);
    return;
  }
  for (const Node& child : value.children) {
    const KeyInfo* const inner = value.is_list() ? &key : key.find(child.key);
    ASSERT_NE(inner, nullptr) << child.key;
    expect_valid_keys(*inner, child);
  }
}

class EveryKey : public EditedFile {
 protected:
  EveryKey() { collect(config::all_keys(), {}, base_, targets_); }

  // Repeats a change with only the keys and values that its diff prints.
  void expect_replay(const Node& changed) const {
    Node replayed = base_;
    for (const config::ShownChange& row : config::shown_changes(base_, changed)) {
      if (row.after.contains("***")) return;
      const bool is_deleted = row.after == "-" || row.after.ends_with("(default)");
      const auto ok = is_deleted ? config::delete_key(replayed, {row.key})
                                 : config::set_key(replayed, {row.key, {&row.after, 1}});
      ASSERT_TRUE(ok) << row.key << " " << row.after << ": " << ok.error().message();
      if (row.after.contains('\\')) return;  // A shell passes the text itself, not its escapes.
    }
    config::order_items_like(replayed, changed);  // A renamed item is deleted and added.
    for (const config::ShownChange& row : config::shown_changes(changed, replayed))
      EXPECT_TRUE(row.after == "[]" || row.before == "[]") << row.key << " " << row.after;
  }

  // Returns whether the edit was accepted. A deletion or a wrong value may leave a candidate that
  // cannot be committed, such as one with a nameless item, and its diff need not be repeatable.
  bool check_edit(std::string_view verb, const std::string& key, const Words& words,
                  bool is_right = false) const {
    SCOPED_TRACE(fmt::format("{} {} {}", verb, key, fmt::join(words, " ")));
    Node changed = base_;
    if (const auto ok = perform(verb, changed, {key, words, true}); !ok) {
      EXPECT_FALSE(ok.error().message().empty());
      return false;
    }
    const auto text = config::rewrite(kEveryList, changed);
    if (!text) {
      EXPECT_TRUE(fmt::format("{}", fmt::join(words, " ")).contains('\xff')) << "YAML is UTF-8";
      return false;
    }
    if (verb != "delete") expect_valid_keys(config::all_keys(), changed);
    if (is_right || config::parse(*text, "f")) expect_replay(changed);
    if (!config::find_key(key, changed, false) && verb != "delete") return true;  // It was renamed.
    Node again = changed;
    const auto repeated = perform(verb, again, {key, words, true});
    EXPECT_TRUE(repeated) << repeated.error().message();
    EXPECT_TRUE(config::same_document(again, changed));
    return true;
  }

  const Node base_ = config::document_of(kEveryList, "f").value();
  std::vector<Target> targets_;
};

TEST_F(EveryKey, AnEditIsRejectedOrValidAndRepeatable) {
  EXPECT_GT(targets_.size(), 200U);
  for (std::uint32_t seed = 1; seed <= test::rounds(2U); ++seed) {
    SCOPED_TRACE(seed);
    RandomValues values(seed);
    for (const Target& target : targets_) {
      EXPECT_TRUE(check_edit("set", target.name, values.right(target, true), true)) << target.name;
      check_edit("add", target.name, values.right(target, false), true);
      check_edit("delete", target.name, {});
      check_edit("delete", target.name, values.right(target, true));
      for (const char* verb : {"set", "add", "delete"}) {
        check_edit(verb, target.name, values.wrong(target));
        if (target.info->keys.empty()) {
          EXPECT_FALSE(check_edit(verb, target.name + ".more", values.right(target, true)));
        }
      }
    }
  }
}

TEST_F(EveryKey, EachCommandEndsWithAResultOrAMessage) {
  write(kEveryList);
  router_.state().config.set_text(config::show_yaml(config::parse(kEveryList, "f").value()));
  RandomValues values(1);
  for (const Target& target : targets_) {
    const Ran shown = router_.run({"config", "show", target.name});
    EXPECT_TRUE(shown.status == kDone || (target.is_item && shown.err.contains("there is no")))
        << target.name << ": " << shown.err;
    const std::string verb = Words{"set", "add", "delete"}[values.below(3)];
    Words words = values.below(2) == 0 ? values.wrong(target) : values.right(target, verb != "add");
    words.insert(words.begin(), {verb, target.name, "--"});
    const Ran ran = run(words);
    EXPECT_FALSE((ran.status == kDone ? ran.out : ran.err).empty())
        << testing::PrintToString(words);
    EXPECT_EQ(config::read_candidate(config::History(file())).has_value(), ran.status == kDone);
    config::drop_candidate(config::History(file()));
  }
}

}  // namespace
}  // namespace sluice::cli::edit_property_test
