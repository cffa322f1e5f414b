// The identity of an agent and the addresses of its routers, read from the file that `sluice agent
// token` or `sluice pass create` writes, or set by the program. Plain values; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/agent/auth.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/base/result.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::agentlib {

struct RouterAddress : Endpoint {
  std::string socket;  // path of a port for programs on the router's host; empty: over the network
  std::string host = {};  // its name, if it is given by one; the address is set once that is known
};

std::string to_string(const RouterAddress& router);

struct Identity {
  std::string name;
  Id id;
  std::uint16_t tenant = 0;
  std::optional<agent::Token> token;
  std::vector<RouterAddress> routers;              // best first
  std::string payload_keys;                        // file; empty: messages are not sealed
  std::uint32_t compress = 0;                      // messages of so many bytes and more; 0: none
  std::optional<agent::Pass> pass = std::nullopt;  // instead of the token
  std::string credential_file = {};  // that has the token or pass; empty: it is from elsewhere
  std::vector<std::string> warnings = {};  // about doubtful lines of its file
  std::string routers_file = {};           // that names the routers; empty: they are from elsewhere
  std::uint32_t rekey_s = 1800;            // after which a channel in use is renewed
  bool compress_encrypted = false;         // `compress` also applies to encrypted messages
  bool reroutes_eager = false;             // sets CallOptions::reroutes_eager for all calls
};

// A line of an agent's file. One with only a pass has the key "pass"; a comment has no key.
struct AgentLine {
  std::string text;  // as it is written, without its line end
  std::string key;
  std::string value;
};
// Returns all lines without checking them, for commands that need only some, or change the file.
Result<std::vector<AgentLine>> read_agent_lines(const std::string& path);
// Returns the value that counts for a key, which is its last; empty if there is none.
std::string value_of(const std::vector<AgentLine>& lines, std::string_view key);
// Returns the pass, which may also be the value of `token`; empty if there is none.
std::string pass_in(const std::vector<AgentLine>& lines);

// Sets a value by the key that it has in the file: name, tenant, token, pass, routers,
// payload-keys, compress, compress-encrypted or rekey-s. The value of token may be a pass.
Status set_identity(Identity& identity, std::string_view key, std::string_view value);
// Reads lines of "key: value". Errors and warnings name the line.
Status read_identity(Identity& identity, const std::string& path);
// Adds what follows from the pass and from the variables SLUICE_PASS, SLUICE_ROUTERS,
// SLUICE_REKEY_S and SLUICE_REROUTE_EAGER. Fails if something is still missing that an agent needs.
Status check_identity(Identity& identity);

// Users give secrets by mistake as paths and names. This returns the text of an error with stars in
// place of passes, and of the 64 hexadecimal digits of tokens and keys.
std::string without_secrets(std::string text);
// Fails if a name that would be sent to a router has a pass in it.
Status check_no_pass(std::string_view name);

}  // namespace sluice::agentlib
