// The types of the command table (commands.cpp), in which each row is a command with its typed
// arguments and options. The parser, the help, the completion and the manual page all use this
// table, so they always agree. Plain constants; any thread.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "sluice/base/result.hpp"

namespace sluice::cli {

struct Context;

// The kind of a value decides how it is checked (values.cpp) and completed (complete.cpp).
enum class Kind : std::uint8_t {
  kText,         // not empty, no control characters (true for all kinds but kAnyText)
  kAnyText,      // any text, even empty
  kAgent,        // name or id of an agent
  kAgentName,    // name of an agent
  kId,           // 128-bit id
  kTarget,       // agent, capability or id of either
  kCapability,   // name
  kAddress,      // name, pattern or expression
  kService,      // a name in `service list`
  kDestination,  // a target or an address
  kCallee,       // the same, which the library checks
  kPattern,      // a capability, a pattern or the start of a name, which the router checks
  kPolicy,       // turn, hash, least, range
  kPreference,   // any, local, zone
  kSeal,         // off, offered, required
  kJobState,     // waiting, running, done, failed, cancelled
  kPort,         // name of a port
  kPeer,         // name of a peer
  kNode,         // name of a member of the cluster
  kTenant,       // 0 to 65535
  kTenantName,   // of a tenant that need not exist
  kEndpoint,     // address, UDP port optional
  kRouter,       // address with UDP port
  kAnyRouter,    // the same, or the path of a port for programs on the router's host
  kFile,
  kCount,        // at least 1; suffix k, M or G
  kRate,         // per second; suffix k, M or G; 0: as fast as possible
  kSize,         // bytes of payload
  kBytes,        // of memory or disk; suffix K, M, G or T (powers of 1024)
  kDuration,     // "2", "2s", "500ms", "1.5m"
  kClass,        // 0 to 7
  kOrigin,       // static, registered, peer
  kToken,        // 64 hexadecimal digits
  kNumber,       // any 64-bit number
  kKeyStep,      // list, add, use, remove
  kDeadReason,   // why a kept message was not delivered
  kShell,        // "bash"
  kCommand,      // a noun, or a verb of the noun before it
  kConfigKey,    // of the configuration: "ports.agents.mtu"
  kConfigValue,  // of the key before it; any text, even empty
};

struct Parameter {
  std::string_view name;  // "AGENT"
  Kind kind = Kind::kText;
  std::string_view help;
  bool optional = false;
  bool repeated = false;       // takes all further words; only for the last parameter
  bool takes_options = false;  // options after the previous parameter are values of this one
};

enum class Form : std::uint8_t {
  kFlag,              // takes no value
  kValue,             // takes a value
  kRequired,          // takes a value; the option is mandatory
  kRepeated,          // may be given several times
  kRepeatedRequired,  // may be given several times; at least once
  kOptionalValue,     // the value may be omitted; the default is `fallback`
};

struct Option {
  std::string_view name;   // without the dashes
  std::string_view value;  // "SECONDS"; empty for a flag
  Form form = Form::kFlag;
  Kind kind = Kind::kText;
  std::string_view help;
  std::string_view fallback = {};  // default value; empty: none
  char letter = 0;                 // the short form, such as 'w' for -w; 0: none
};

// Returns the exit status of the process, or an error. Local invalid arguments end with status 2,
// other errors with 1.
using Outcome = Result<int>;
using Handler = Outcome (*)(Context&);

struct Command {
  std::string_view noun;
  std::string_view verb;  // empty: the noun alone is the command
  std::string_view help;
  std::span<const Parameter> parameters;
  std::span<const Option> options;
  Handler run = nullptr;
  bool hidden = false;
};

// A noun's line in the top-level help.
struct Topic {
  std::string_view group;
  std::string_view noun;
  std::string_view summary;
};

// The rows of a group are adjacent.
std::span<const Topic> topics() noexcept;
// The table, in the order of the help.
std::span<const Command> commands() noexcept;
// Every command accepts these options, before or after its name; an option of the command itself
// has precedence.
std::span<const Option> global_options() noexcept;

}  // namespace sluice::cli
