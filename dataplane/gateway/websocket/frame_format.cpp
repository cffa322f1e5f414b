#include "dataplane/gateway/websocket/frame_format.hpp"

#include <utility>

#include "sluice/base/bytes.hpp"

namespace sluice::gateway {
namespace {

struct FrameHeader {
  std::uint8_t kind;
  std::uint8_t flags;
  Big16 json_bytes;
  Big32 call;
};
static_assert(sizeof(FrameHeader) == kFrameHeaderBytes);

}  // namespace

std::optional<std::uint64_t> number_up_to(Json value, std::uint64_t most) {
  const auto number = value && !value.is_null() ? value.number() : 0;
  return number && *number <= most ? number : std::nullopt;
}

std::optional<ClientFrame> read_frame(std::string_view message) {
  if (message.size() < sizeof(FrameHeader)) return std::nullopt;
  const auto header = load<FrameHeader>(message.data());
  message.remove_prefix(sizeof header);
  const std::size_t json_bytes = header.json_bytes.get();
  if (header.kind == 0 || header.kind > std::to_underlying(Kind::kAlive) ||
      json_bytes > message.size()) {
    return std::nullopt;
  }
  auto json = json_bytes == 0 ? JsonObject() : JsonObject::parse(message.substr(0, json_bytes));
  if (!json) return std::nullopt;
  return ClientFrame{.kind = static_cast<Kind>(header.kind),
                     .is_last = (header.flags & 1) != 0,
                     .call = header.call.get(),
                     .json = std::move(*json),
                     .payload = message.substr(json_bytes)};
}

ClientFrame read_frame_header(std::string_view message) {
  const auto header = load<FrameHeader>(message.data());
  return {.kind = static_cast<Kind>(header.kind),
          .is_last = (header.flags & 1) != 0,
          .call = header.call.get(),
          .json = JsonObject(),
          .payload = {}};
}

std::string frame_head(Kind kind, bool is_last, std::uint32_t call, std::string_view json) {
  const FrameHeader header{std::to_underlying(kind), is_last,
                           Big16(static_cast<std::uint16_t>(json.size())), Big32(call)};
  std::string head;
  head.reserve(sizeof header + json.size());
  return std::move(head.append(reinterpret_cast<const char*>(&header), sizeof header).append(json));
}

void write_sender(JsonWriter& json, const Id& from, const sluice_caller* caller) {
  json.member("from", to_string(from));
  if (caller == nullptr) return;
  json.key("caller").begin_object();
  json.member("name", caller->name).member("service", caller->service);
  json.member("tenant", caller->tenant).member("pass_id", caller->pass_id);
  if (caller->user != nullptr) json.member("user", caller->user);
  json.end_object();
}

}  // namespace sluice::gateway
