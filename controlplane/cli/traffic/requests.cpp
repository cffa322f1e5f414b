#include "controlplane/cli/traffic/requests.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "controlplane/cli/shell/values.hpp"
#include "sluice/base/text_file.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::cli {

Result<OpenAgent> open_agent(sluice_options options) {
  options.size = sizeof options;
  sluice_error error;
  sluice_agent* opened = nullptr;
  if (sluice_open(&options, &opened, &error) != 0) return call_error(error);
  return OpenAgent(opened);
}

std::unexpected<Error> call_error(const sluice_error& error) {
  constexpr std::string_view kDelivered[] = {"not delivered", "delivered", "possibly delivered"};
  if (error.reason == SLUICE_INVALID) return wrong_usage(sluice_error_text(&error));
  std::string text = printable(sluice_error_text(&error));
  if (error.code != 0) text = fmt::format("code {}: {}", error.code, text);
  const auto delivered = kDelivered[static_cast<std::size_t>(error.delivered) % 3];
  if (!text.starts_with(delivered)) text += fmt::format(" ({})", delivered);
  return fail(ErrorCode::kUnavailable, std::move(text), ErrorSource::kRemote, error.retryable != 0);
}

Result<std::string> request_data(const Context& c) {
  std::string text = c.args.text("data");
  if (c.args.has("data") && !text.starts_with('@')) return text;
  return read_data(c.args.has("data") ? text.substr(1) : "-", SLUICE_MAX_MESSAGE_BYTES);
}

Result<std::string> message_data(const Context& c) {
  if (!c.args.has("data")) return c.args.text("text");
  if (c.args.has("text")) return wrong_usage("specify either --data or --text");
  auto data = request_data(c);
  if (data && !c.args.has("size") && !check_value(Kind::kSize, std::to_string(data->size())))
    return wrong_usage("--data does not fit into one datagram; 'sluice ask' sends larger payloads");
  return data;
}

std::uint32_t option_ms(const Context& c, std::string_view option) {
  const auto time = std::chrono::ceil<std::chrono::milliseconds>(c.args.duration(option));
  return static_cast<std::uint32_t>(std::min<std::int64_t>(time.count(), UINT32_MAX));
}

void print_reply(const Context& c, std::string_view text) {
  if (!c.environment.terminal) {
    c.print(text);
  } else {
    c.print(printable_lines(text) + (text.ends_with('\n') ? "" : "\n"));
  }
}

void write_reply(JsonWriter& json, std::string_view text, const std::string& name) {
  // JSON texts cannot hold other bytes.
  if (find_bad_utf8(text) == text.size()) {
    json.member(name, text);
  } else {
    json.member(name + "_hex", hex_of(text));
  }
}

}  // namespace sluice::cli
