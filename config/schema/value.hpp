// Reads single values from a document, checks them against the rule of their key, and formats them.
// There is one overload of read() and write() for each C++ type that a key may have. Any thread; no
// state; nothing throws.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.hpp"
#include "config/schema/node.hpp"

namespace sluice::config {

// A kind of text: the function that checks it, and a description of what is allowed.
struct Syntax {
  bool (*ok)(std::string_view text);
  std::string_view allowed;
};

extern const Syntax kAnyText;
extern const Syntax kPlainName;  // of routers, tenants, peers
extern const Syntax kPortName;
extern const Syntax kInterfaceName;  // of Linux
extern const Syntax kDeviceArgs;
extern const Syntax kAbsolutePath;
extern const Syntax kLogFile;
extern const Syntax kAnyPath;
extern const Syntax kUnixGroup;
extern const Syntax kJoinTarget;
extern const Syntax kLabel;
extern const Syntax kZone;
extern const Syntax kAgentName;
extern const Syntax kCapabilityName;
extern const Syntax kCapabilityAddress;  // an expression, which is checked later
extern const Syntax kCapabilityPattern;
extern const Syntax kAgentPattern;
extern const Syntax kRulePattern;
extern const Syntax kRuleSender;
extern const Syntax kRuleDestination;

// The properties of a key besides its name and C++ member.
struct Rule {
  std::string_view help;
  Change change = Change::kBoot;
  std::uint64_t min = 0;  // of numbers
  std::uint64_t max = std::numeric_limits<std::uint32_t>::max();
  std::string_view unit;
  std::string_view word;           // written for an optional value that is not set
  const Syntax* syntax = nullptr;  // of text
  std::size_t max_items = 4096;    // of lists
  bool required = false;           // also means that a list must not be empty
  bool secret = false;             // read as hex digits, shown as ***
  bool omit_empty = false;         // not shown when empty; for keys that exclude each other
  bool network = false;            // a prefix is that of a route, so it may be 0.0.0.0/0
  std::string_view fallback;       // describes a default that depends on other values
  std::string_view details;        // continues `help` in the manual and the man page
  // A unit that reads the key only when it starts, although the control plane applies it at once.
  std::string_view also_restart;
};

// The key that is being read, and the report for its errors.
struct Place {
  const Path& path;
  Report& report;

  void wrong(Mark mark, std::string message) const { report.add(mark, path, std::move(message)); }
};

void read(const Place&, const Node&, const Rule&, bool& out);
void read(const Place&, const Node&, const Rule&, std::uint16_t& out);
void read(const Place&, const Node&, const Rule&, std::uint32_t& out);
void read(const Place&, const Node&, const Rule&, std::optional<std::uint32_t>& out);
void read(const Place&, const Node&, const Rule&, double& out);
void read(const Place&, const Node&, const Rule&, std::string& out);
void read(const Place&, const Node&, const Rule&, IdlePolicy& out);
void read(const Place&, const Node&, const Rule&, HugePages& out);
void read(const Place&, const Node&, const Rule&, Seal& out);
void read(const Place&, const Node&, const Rule&, PortRole& out);
void read(const Place&, const Node&, const Rule&, BondMode& out);
void read(const Place&, const Node&, const Rule&, LacpRate& out);
void read(const Place&, const Node&, const Rule&, Fec& out);
void read(const Place&, const Node&, const Rule&, Pause& out);
void read(const Place&, const Node&, const Rule&, Offload& out);
void read(const Place&, const Node&, const Rule&, StoreSync& out);
void read(const Place&, const Node&, const Rule&, ClusterProfile& out);
void read(const Place&, const Node&, const Rule&, CapabilityPolicy& out);
void read(const Place&, const Node&, const Rule&, CapabilityPlace& out);
void read(const Place&, const Node&, const Rule&, LogLevel& out);
void read(const Place&, const Node&, const Rule&, RuleAction& out);
void read(const Place&, const Node&, const Rule&, Allowed& out);
void read(const Place&, const Node&, const Rule&, Id& out);
void read(const Place&, const Node&, const Rule&, IpAddress& out);
void read(const Place&, const Node&, const Rule&, Prefix& out);
void read(const Place&, const Node&, const Rule&, MacAddress& out);
void read(const Place&, const Node&, const Rule&, Endpoint& out);
void read(const Place&, const Node&, const Rule&, std::optional<Endpoint>& out);

template <class T>
void read(const Place& place, const Node& node, const Rule& rule, std::vector<T>& out);

// A value formatted for output: the final text, and whether it is quoted.
struct Value {
  enum class Kind : std::uint8_t { kBare, kText, kList, kMap };

  Kind kind = Kind::kBare;  // kBare: numbers and booleans
  std::string text;
  std::string key;
  std::vector<Value> children;
  std::string origin = {};  // of an item that is not from the configuration: "command"
};

Value write(const Rule&, bool value);
Value write(const Rule&, std::uint16_t value);
Value write(const Rule&, std::uint32_t value);
Value write(const Rule&, const std::optional<std::uint32_t>& value);
Value write(const Rule&, double value);
Value write(const Rule&, const std::string& value);
Value write(const Rule&, IdlePolicy value);
Value write(const Rule&, HugePages value);
Value write(const Rule&, Seal value);
Value write(const Rule&, PortRole value);
Value write(const Rule&, BondMode value);
Value write(const Rule&, LacpRate value);
Value write(const Rule&, Fec value);
Value write(const Rule&, Pause value);
Value write(const Rule&, Offload value);
Value write(const Rule&, StoreSync value);
Value write(const Rule&, ClusterProfile value);
Value write(const Rule&, CapabilityPolicy value);
Value write(const Rule&, CapabilityPlace value);
Value write(const Rule&, LogLevel value);
Value write(const Rule&, RuleAction value);
Value write(const Rule&, const Allowed& value);
Value write(const Rule&, const Id& value);
Value write(const Rule&, const IpAddress& value);
Value write(const Rule&, const Prefix& value);
Value write(const Rule&, const MacAddress& value);
Value write(const Rule&, const Endpoint& value);
Value write(const Rule&, const std::optional<Endpoint>& value);

template <class T>
Value write(const Rule& rule, const std::vector<T>& values) {
  Value list{.kind = Value::Kind::kList};
  for (const T& value : values)
    list.children.push_back(write(rule, value));
  return list;
}

// Describes the values that a key of this type and rule accepts: "a whole number from 4 to 64".
std::string allowed(const Rule&, bool);
std::string allowed(const Rule&, std::uint16_t);
std::string allowed(const Rule&, std::uint32_t);
std::string allowed(const Rule&, const std::optional<std::uint32_t>&);
std::string allowed(const Rule&, double);
std::string allowed(const Rule&, const std::string&);
std::string allowed(const Rule&, IdlePolicy);
std::string allowed(const Rule&, HugePages);
std::string allowed(const Rule&, Seal);
std::string allowed(const Rule&, PortRole);
std::string allowed(const Rule&, BondMode);
std::string allowed(const Rule&, LacpRate);
std::string allowed(const Rule&, Fec);
std::string allowed(const Rule&, Pause);
std::string allowed(const Rule&, Offload);
std::string allowed(const Rule&, StoreSync);
std::string allowed(const Rule&, ClusterProfile);
std::string allowed(const Rule&, CapabilityPolicy);
std::string allowed(const Rule&, CapabilityPlace);
std::string allowed(const Rule&, LogLevel);
std::string allowed(const Rule&, RuleAction);
std::string allowed(const Rule&, const Allowed&);
std::string allowed(const Rule&, const Id&);
std::string allowed(const Rule&, const IpAddress&);
std::string allowed(const Rule&, const Prefix&);
std::string allowed(const Rule&, const MacAddress&);
std::string allowed(const Rule&, const Endpoint&);
std::string allowed(const Rule&, const std::optional<Endpoint>&);

template <class T>
std::string allowed(const Rule& rule, const std::vector<T>&) {
  return "a list, each item " + allowed(rule, T{});
}

template <class T>
void read(const Place& place, const Node& node, const Rule& rule, std::vector<T>& out) {
  out.clear();
  if (!node.is_list() && !node.is_null()) {
    place.wrong(node.mark,
                "must be " + allowed(rule, out) + ", but is " + std::string(to_string(node.kind)));
    return;
  }
  if (rule.required && node.children.empty()) {
    place.wrong(node.mark, "is empty; at least one entry is required: " + allowed(rule, out));
  }
  if (node.children.size() > rule.max_items) {
    place.wrong(node.mark, "has " + std::to_string(node.children.size()) + " items; at most " +
                               std::to_string(rule.max_items) + " are allowed");
    return;
  }
  const std::size_t before = place.report.count();
  for (std::size_t i = 0; i < node.children.size(); ++i) {
    const Path item = place.path.at(i);
    read(Place{item, place.report}, node.children[i], rule, out.emplace_back());
  }
  // Other keys are checked against the whole list, so an incomplete one would cause misleading
  // errors.
  if (place.report.count() != before) out.clear();
}

// Converts hex digits to bytes; nullopt unless there are 32 to 128 digits, two for each byte.
std::optional<std::string> decode_key(std::string_view hex);
inline constexpr std::string_view kKeyAllowed = "an even number of hex digits, from 32 to 128";
inline constexpr std::string_view kHidden = "***";

}  // namespace sluice::config
