// ask: sends a request to an agent and prints the reply
#include <fmt/format.h>

#include <memory>

#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/values.hpp"
#include "controlplane/cli/traffic/traffic.hpp"
#include "sluice/agent.h"
#include "sluice/base/text_file.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::cli {
namespace {

struct CloseAgent {
  void operator()(sluice_agent* agent) const noexcept { sluice_close(agent); }
};
struct FreeMessage {
  void operator()(sluice_message* message) const noexcept { sluice_free(message); }
};

std::unexpected<Error> failed(const sluice_error& error) {
  constexpr std::string_view kDelivered[] = {"not delivered", "delivered", "possibly delivered"};
  if (error.reason == SLUICE_INVALID) return wrong_usage(error.text);
  std::string text = printable(error.text);
  const auto delivered = kDelivered[static_cast<std::size_t>(error.delivered) % 3];
  if (!text.starts_with(delivered)) text += fmt::format(" ({})", delivered);
  return fail(ErrorCode::kUnavailable, std::move(text), ErrorSource::kRemote, error.retryable != 0);
}

// Returns the data of the request: the text on the command line, the content of a file ("@FILE"),
// or standard input.
Result<std::string> data_of(const Context& c) {
  const std::string text = c.args.text("data");
  if (c.args.has("data") && !text.starts_with('@')) return text;
  return read_data(c.args.has("data") ? text.substr(1) : "-", SLUICE_MAX_MESSAGE_BYTES);
}

}  // namespace

Outcome ask(Context& c) {
  if (auto ok = check_agent_is_given(c); !ok) return std::unexpected(ok.error());
  const auto data = data_of(c);
  if (!data) return std::unexpected(data.error());
  const std::string path = c.args.text("file");
  const std::string to = c.args.text("DESTINATION");
  const auto timeout_ms = static_cast<std::uint32_t>(
      std::chrono::ceil<std::chrono::milliseconds>(c.args.duration("timeout")).count());
  const UniqueFd turn = wait_for_turn(c);
  const DeferredSigpipe sigpipe;
  sluice_options options{};
  options.size = sizeof options;
  options.file = path.empty() ? nullptr : path.c_str();
  sluice_error error;
  sluice_agent* opened = nullptr;
  if (sluice_open(&options, &opened, &error) != 0) return failed(error);
  const std::unique_ptr<sluice_agent, CloseAgent> agent(opened);

  const std::uint64_t start_ns = monotonic_ns();
  sluice_message* got = nullptr;
  if (sluice_request(opened, to.c_str(), data->data(), data->size(), timeout_ms, &got, &error)) {
    return failed(error);
  }
  const std::unique_ptr<sluice_message, FreeMessage> reply(got);
  const std::string_view text(static_cast<const char*>(got->data), got->size);
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("from", to_string(load<Id>(got->from)));
    json.member("round_trip_ns", monotonic_ns() - start_ns)
        .member("bytes", std::uint64_t{got->size});
    // JSON texts cannot hold other bytes.
    if (find_bad_utf8(text) == text.size()) {
      json.member("reply", text);
    } else {
      json.member("reply_hex", hex_of(text));
    }
    c.print(json.end_object().take());
    return kDone;
  }
  if (!c.environment.terminal) {
    c.print(text);
  } else {
    c.print(printable_lines(text) + (text.ends_with('\n') ? "" : "\n"));
  }
  return kDone;
}

}  // namespace sluice::cli
