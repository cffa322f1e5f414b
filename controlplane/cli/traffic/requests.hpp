// What the commands that send share: the agent, the payload, and the output of a reply or an
// error. One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "controlplane/cli/shell/context.hpp"
#include "sluice/agent.h"

namespace sluice::cli {

struct CloseAgent {
  void operator()(sluice_agent* agent) const noexcept { sluice_close(agent); }
};
using OpenAgent = std::unique_ptr<sluice_agent, CloseAgent>;

Result<OpenAgent> open_agent(sluice_options options);
std::unexpected<Error> call_error(const sluice_error& error);

// Returns the text of --data, the content of a file ("@FILE"), or standard input.
Result<std::string> request_data(const Context& c);
// Returns the payload of a single datagram, from --data or --text; empty if neither is given.
Result<std::string> message_data(const Context& c);
std::uint32_t option_ms(const Context& c, std::string_view option);

// Only a pipe or a file gets the exact bytes.
void print_reply(const Context& c, std::string_view text);
void write_reply(JsonWriter& json, std::string_view text, const std::string& name = "reply");

}  // namespace sluice::cli
