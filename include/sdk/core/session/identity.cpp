#include "sdk/core/session/identity.hpp"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <filesystem>
#include <map>

#include "sluice/agent/host_name.hpp"
#include "sluice/agent/options.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/text_file.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::agentlib {
namespace {

std::unexpected<Error> wrong(const std::string& text) {
  return fail(ErrorCode::kInvalidArgument, without_controls(text));
}

Status set_pass(Identity& identity, std::string_view value) {
  auto pass = agent::parse_pass(trimmed(value));
  if (!pass) return std::unexpected(pass.error());
  identity.pass = std::move(*pass);
  identity.token.reset();
  return {};
}

Status set_token(Identity& identity, std::string_view value) {
  if (value.starts_with("sluice-")) return set_pass(identity, value);
  agent::Token token;
  bool ok = value.size() == 2 * token.size();
  for (std::size_t i = 0; ok && i < token.size(); ++i) {
    const char* end = value.data() + 2 * i + 2;
    ok = std::from_chars(end - 2, end, token[i], 16).ptr == end;
  }
  if (!ok) return wrong("a token must consist of 64 hexadecimal digits");
  identity.token = token;
  identity.pass.reset();
  return {};
}

Status set_routers(Identity& identity, std::string_view value) {
  identity.routers.clear();
  identity.routers_file.clear();
  for (std::size_t at = 0; at <= value.size();) {
    const std::size_t end = std::min(value.find(',', at), value.size());
    const std::string_view text = trimmed(value.substr(at, end - at));
    if (text.starts_with('/')) {
      identity.routers.push_back({{}, std::string(text)});
    } else if (const auto router = parse_endpoint(text, kDefaultMessagePort)) {
      identity.routers.push_back({*router, {}});
    } else if (const auto host = agent::parse_host_name(text, kDefaultMessagePort)) {
      identity.routers.push_back({{{}, host->port}, {}, host->name});
    } else {
      return wrong(
          "'" + std::string(text) +
          "' is neither the address or host name of a router nor, on the router's host, the path "
          "of its port, such as /run/sluice/local/NAME");
    }
    at = end + 1;
  }
  return {};
}

bool path_exists(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::exists(path, ignored);
}

AgentLine agent_line(std::string_view text) {
  if (text.ends_with('\r')) text.remove_suffix(1);
  AgentLine line{.text = std::string(text), .key = {}, .value = {}};
  const std::string plain = with_plain_blanks(line.text);
  const std::string_view content = without_comment(plain);
  const std::size_t colon = content.find(':');
  if (content.starts_with(agent::kPassPrefix)) {
    line.key = "pass";
    line.value = content;
  } else if (colon == std::string_view::npos || colon == 0) {
    if (content != "---") line.value = content;  // editors that take the file for YAML add it
  } else {
    line.key = trimmed(content.substr(0, colon));
    line.value = trimmed(content.substr(colon + 1));
    const bool is_quoted = line.value.size() >= 2 && line.value.front() == line.value.back() &&
                           (line.value.front() == '"' || line.value.front() == '\'');
    if (is_quoted) line.value = line.value.substr(1, line.value.size() - 2);
    // What looks like a comment may be a part of a path.
    const std::string_view whole = trimmed(trimmed(plain).substr(colon + 1));
    const bool takes_path = line.key == "payload-keys" || line.key == "routers";
    if (takes_path && whole != line.value && path_exists(whole)) line.value = whole;
  }
  return line;
}

// Makes a relative path of payload-keys start at the agent's file. If the current directory has the
// file, it is taken from there, as it was by 0.2.0. Returns a warning, or nothing.
std::string locate_keys(std::string& keys, const std::string& agent_file) {
  if (keys.empty()) return "payload-keys names no file, so payloads are NOT encrypted";
  const auto beside = std::filesystem::path(agent_file).parent_path() / keys;
  std::error_code ignored;
  if (!path_exists(keys)) {
    keys = beside;
  } else if (path_exists(beside) && !std::filesystem::equivalent(keys, beside, ignored)) {
    return "payload-keys: " + keys + " of the current directory is used, not " + beside.string() +
           "; specify an absolute path";
  }
  return {};
}

}  // namespace

std::string to_string(const RouterAddress& router) {
  if (!router.socket.empty()) return router.socket;
  const std::string address = to_string(static_cast<const Endpoint&>(router));
  return router.host.empty() ? address : router.host + " (" + address + ")";
}

std::string without_secrets(std::string text) {
  constexpr std::string_view kDigits = "0123456789abcdefABCDEF";
  text = agent::without_passes(std::move(text));
  for (std::size_t at = 0; (at = text.find_first_of(kDigits, at)) != std::string::npos;) {
    const std::size_t end = std::min(text.find_first_not_of(kDigits, at), text.size());
    // Containers have directories with such names.
    const bool is_secret = end - at >= 2 * sizeof(agent::Token) && text[end] != '/';
    if (is_secret) text.replace(at, end - at, "***");
    if (!is_secret) at = end;
  }
  return text;
}

Status check_no_pass(std::string_view name) {
  return name.contains(agent::kPassPrefix) ? wrong(
                                                 "a pass was given in place of a name; specify the "
                                                 "agent's name, not its credential")
                                           : Status{};
}

Status set_identity(Identity& identity, std::string_view key, std::string_view value) {
  if (key == "name") {
    if (auto ok = check_agent_name(value); !ok) return ok;
    identity.name = value;
    identity.id = id_of_name(value);
    return {};
  }
  if (key == "tenant") {
    const auto [end, error] =
        std::from_chars(value.data(), value.data() + value.size(), identity.tenant);
    const bool ok = error == std::errc{} && end == value.data() + value.size();
    return ok ? Status{} : wrong("the tenant must be a number from 1 to 65535");
  }
  if (key == "token") return set_token(identity, value);
  if (key == "pass") return set_pass(identity, value);
  if (key == "routers") return set_routers(identity, value);
  if (key == "payload-keys") {
    identity.payload_keys = value;
    return {};
  }
  if (key == "compress") {
    const auto [end, error] =
        std::from_chars(value.data(), value.data() + value.size(), identity.compress);
    const bool ok = error == std::errc{} && end == value.data() + value.size();
    return ok ? Status{} : wrong("'compress' must be a number of bytes, such as 65536");
  }
  if (key == "compress-encrypted") {
    identity.compress_encrypted = value == "true";
    const bool ok = value == "true" || value == "false";
    return ok ? Status{} : wrong("'compress-encrypted' must be true or false");
  }
  if (key == "rekey-s") {
    const auto [end, error] =
        std::from_chars(value.data(), value.data() + value.size(), identity.rekey_s);
    const bool ok = error == std::errc{} && end == value.data() + value.size() &&
                    identity.rekey_s >= 1 && identity.rekey_s <= 3600;
    return ok ? Status{} : wrong("'rekey-s' must be a number of seconds from 1 to 3600");
  }
  return wrong("unknown key '" + std::string(key) +
               "'; the known keys are name, tenant, token, pass, routers, payload-keys, "
               "compress, compress-encrypted and rekey-s");
}

Result<std::vector<AgentLine>> read_agent_lines(const std::string& path) {
  const auto text = read_text(path, kMaxSecretFileBytes);
  if (!text) return std::unexpected(text.error());
  std::vector<AgentLine> lines;
  for (std::size_t at = 0; at < text->size();) {
    const std::size_t end = std::min(text->find('\n', at), text->size());
    lines.push_back(agent_line(std::string_view(*text).substr(at, end - at)));
    at = end + 1;
  }
  return lines;
}

std::string value_of(const std::vector<AgentLine>& lines, std::string_view key) {
  const auto last = std::ranges::find(lines.rbegin(), lines.rend(), key, &AgentLine::key);
  return last == lines.rend() ? std::string() : last->value;
}

std::string pass_in(const std::vector<AgentLine>& lines) {
  const auto last = std::ranges::find_if(lines.rbegin(), lines.rend(), [](const AgentLine& line) {
    return line.key == "pass" || (line.key == "token" && line.value.starts_with("sluice-"));
  });
  return last == lines.rend() ? std::string() : last->value;
}

Status read_identity(Identity& identity, const std::string& path) {
  constexpr std::size_t kMostWarnings = 5;
  const std::string remedy =
      "; create it with 'sluice agent token NAME --file' or 'sluice pass create'";
  const auto lines = read_agent_lines(path);
  if (!lines) {
    const Error& error = lines.error();
    return fail(error.code(),
                error.message() + (error.code() == ErrorCode::kNotFound ? remedy : ""));
  }
  if (lines->empty()) return fail(ErrorCode::kNotFound, path + " is empty" + remedy);
  std::map<std::string, std::size_t> given;  // by key: index of its last line
  for (std::size_t i = 0; i < lines->size(); ++i) {
    const AgentLine& line = (*lines)[i];
    if (line.key.empty() && line.value.empty()) continue;
    const std::string place = path + ":" + std::to_string(i + 1);
    const auto warn = [&](const std::string& text) {
      if (text.empty() || identity.warnings.size() >= kMostWarnings) return;
      identity.warnings.push_back(without_secrets(without_controls(place + ": " + text)));
    };
    const bool had_token = identity.token.has_value();
    const bool had_pass = identity.pass.has_value();
    Status ok = line.key.empty() ? wrong("expected 'key: value'")
                                 : set_identity(identity, line.key, line.value);
    if ((had_token && identity.pass) || (had_pass && identity.token)) {
      ok = wrong("an agent cannot have both a token and a pass; remove one of them");
    }
    if (!ok) return fail(Error(ok.error().code(), without_controls(ok.error().message())), place);
    const std::size_t before = std::exchange(given.try_emplace(line.key, i).first->second, i);
    if ((*lines)[before].value != line.value) {
      warn(line.key + " is given twice, and line " + std::to_string(before + 1) + " is ignored" +
           (line.key == "routers" ? "; write all routers on one line, separated by commas" : ""));
    }
    if (line.key == "payload-keys") warn(locate_keys(identity.payload_keys, path));
    if (line.key == "routers") identity.routers_file = path;
  }
  return {};
}

Status check_identity(Identity& identity) {
  if (!identity.token) {
    if (auto ok = agent::apply_pass(identity.pass, identity.name, identity.tenant); !ok) return ok;
    if (identity.pass) identity.id = id_of_name(identity.name);
  }
  if (const char* routers = std::getenv("SLUICE_ROUTERS");
      identity.routers.empty() && routers != nullptr) {
    if (auto ok = set_routers(identity, routers); !ok) return fail(ok.error(), "SLUICE_ROUTERS");
  }
  if (const char* rekey = std::getenv("SLUICE_REKEY_S"); rekey != nullptr && *rekey != '\0') {
    if (auto ok = set_identity(identity, "rekey-s", rekey); !ok)
      return fail(ok.error(), "SLUICE_REKEY_S");
  }
  if (const char* given = std::getenv("SLUICE_REROUTE_EAGER"); given != nullptr && *given != '\0') {
    const std::string_view value = given;
    if (value != "0" && value != "1") return wrong("SLUICE_REROUTE_EAGER must be 0 or 1");
    identity.reroutes_eager = value == "1";
  }
  if (identity.pass && identity.pass->claims.sealed && !identity.payload_keys.empty())
    return wrong(
        "this pass requires sealing (end-to-end encryption), which replaces 'payload-keys'; remove "
        "that setting");
  if (identity.name.empty())
    return wrong("the agent has no name; specify its file or a name, or set SLUICE_PASS");
  if (identity.tenant == 0) return wrong("the agent has no tenant");
  if (identity.routers.empty())
    return wrong("the agent has no router; specify one, or set SLUICE_ROUTERS");
  return {};
}

}  // namespace sluice::agentlib
