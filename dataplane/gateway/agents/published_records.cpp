#include "dataplane/gateway/agents/published_records.hpp"

#include "dataplane/gateway/agents/agent.hpp"
#include "sluice/base/json_writer.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace {

// Removes a length of four bytes, and so many bytes behind it.
std::optional<std::string_view> take_sized(std::string_view& rest) noexcept {
  if (rest.size() < sizeof(Big32)) return std::nullopt;
  const std::size_t size = load<Big32>(rest.data()).get();
  const std::string_view bytes = rest.substr(sizeof(Big32), size);
  if (bytes.size() != size) return std::nullopt;
  rest.remove_prefix(sizeof(Big32) + size);
  return bytes;
}

}  // namespace

Result<std::vector<ClientRecord>> records_of(std::string_view payload) {
  constexpr std::size_t kMaxRecords = 1000;
  std::vector<ClientRecord> records;
  for (std::string_view rest = payload; !rest.empty();) {
    const auto json = take_sized(rest);
    const auto message = take_sized(rest);
    auto context = take_sized(rest);
    if (!json || !message || !context || records.size() == kMaxRecords)
      return fail(ErrorCode::kInvalidArgument,
                  "the payload must consist of at most 1000 complete records");
    const std::string_view traceparent = cut(*context, '\n');
    records.push_back({*json, *message, parse_traceparent(traceparent, *context)});
  }
  return records;
}

std::expected<std::string, Failure> recipients_json(const agentlib::Publication& result) {
  if (result.error) return std::unexpected(failure_from(agentlib::failure_of(*result.error)));
  auto json = JsonWriter::object();
  json.key("agents").begin_array();
  for (const auto& [id, outcome] : result.outcomes)
    if (outcome.reason == SLUICE_OK) json.value(to_string(id));
  json.end_array().key("failed").begin_object();
  for (const auto& [id, outcome] : result.outcomes)
    if (outcome.reason != SLUICE_OK) json.raw(to_string(id), to_json(failure_from(outcome)));
  std::string text = json.end_object().list("silent_routers", result.silent_routers).take();
  if (text.size() <= SLUICE_MAX_MESSAGE_BYTES) return text;
  return std::unexpected(Failure{.reason = SLUICE_TOO_LARGE,
                                 .delivered = SLUICE_MAYBE_DELIVERED,
                                 .detail = "the list of the recipients has more than 16 MiB"});
}

}  // namespace sluice::gateway
