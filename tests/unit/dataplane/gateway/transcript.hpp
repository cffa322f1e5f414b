// Reads all that a connection has sent, strictly and without the gateway's codec: responses of
// HTTP/1.1, and behind one with status 101 the frames of a WebSocket. Any thread.
#pragma once

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/base/text.hpp"
#include "tests/unit/dataplane/gateway/toy_pool.hpp"

namespace sluice::gateway::toy {

struct Response {
  // Empty if it is missing.
  std::string_view header(std::string_view name) const {
    for (const auto& [its_name, value] : headers)
      if (its_name == name) return value;
    return {};
  }

  std::size_t status = 0;
  std::vector<std::pair<std::string, std::string>> headers;
  std::string body;
  bool is_whole = true;  // false: its last chunk is missing
};

class Transcript {
 public:
  // `has_head`: some requests may have had the method HEAD.
  explicit Transcript(std::string_view output, bool has_head = false)
      : rest_(output), has_head_(has_head) {
    while (fault.empty() && !rest_.empty()) {
      const Response* last = responses.empty() ? nullptr : &responses.back();
      if (close_code || (last != nullptr && last->header("Connection") == "close")) {
        fault = "bytes behind the end";
      } else {
        fault = last != nullptr && last->status == 101 ? read_message() : read_response();
      }
    }
  }

  std::string_view fault;  // empty if all is well-formed
  std::vector<Response> responses;
  std::vector<Got> frames;
  std::vector<std::string> pongs;
  std::optional<std::size_t> close_code;  // 0: the frame has none

 private:
  static std::optional<std::size_t> number_in(std::string_view text, int base) {
    std::size_t number = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), number, base);
    return error == std::errc() && end == text.end() ? std::optional(number) : std::nullopt;
  }
  static std::size_t big_endian(std::string_view bytes) {
    std::size_t number = 0;
    for (const char byte : bytes)
      number = number << 8 | static_cast<unsigned char>(byte);
    return number;
  }
  std::optional<std::string_view> take(std::size_t bytes) {
    if (bytes > rest_.size()) return std::nullopt;
    return std::exchange(rest_, rest_.substr(bytes)).substr(0, bytes);
  }
  std::optional<std::string_view> take_line() {
    const auto line = take(rest_.find_first_of("\r\n"));
    return take(2) == "\r\n" ? line : std::nullopt;
  }

  // These return the fault.
  std::string_view read_response() {
    Response& response = responses.emplace_back();
    const std::string_view first = take_line().value_or("");
    if (!first.starts_with("HTTP/1.1 ") || first.size() < 13 || first[12] != ' ')
      return "no status line";
    response.status = number_in(first.substr(9, 3), 10).value_or(0);
    if (response.status < 100 || response.status > 599) return "no status";
    for (auto line = take_line(); line != ""; line = take_line()) {
      if (!line || !line->contains(": ")) return "no header";
      const std::string_view name = cut(*line, ':');
      if (!response.header(name).empty()) return "a header twice";
      response.headers.emplace_back(name, trimmed(*line));
    }
    return response.status < 200 || response.status == 204 ? "" : read_body(response);
  }

  std::string_view read_body(Response& response) {
    const auto length = number_in(response.header("Content-Length"), 10);
    if (response.header("Transfer-Encoding") == "chunked")
      return length ? "a length beside chunks" : read_chunks(response);
    if (!length && response.header("Connection") != "close") return "a body without an end";
    // Only an agent can make a body that looks like a response.
    if (has_head_ && response.header("Sluice-From").empty() &&
        (rest_.empty() || rest_.starts_with("HTTP/1.1 "))) {
      return "";
    }
    const auto body = take(length.value_or(rest_.size()));
    if (!body) return "a body that is too short";
    response.body = *body;
    const bool is_problem = response.header("Content-Type") == "application/problem+json";
    return is_problem && !JsonObject::parse(*body) ? "a problem that is no JSON" : "";
  }

  std::string_view read_chunks(Response& response) {
    for (response.is_whole = false; !response.is_whole && !rest_.empty();) {
      const auto chunk = take(number_in(take_line().value_or(""), 16).value_or(SIZE_MAX));
      if (!chunk || take(2) != "\r\n") return "no chunk";
      if (response.header("Content-Type") == "text/event-stream" &&
          !(chunk->empty() || (chunk->ends_with("\n\n") && !chunk->contains('\r')))) {
        return "no event";
      }
      response.body += *chunk;
      response.is_whole = chunk->empty();
    }
    return "";
  }

  std::string_view read_message() {
    const auto first = take(1);
    std::size_t length = big_endian(take(1).value_or("\xff"));
    if (length > 127) return "no frame of a server";
    if (length >= 126) length = big_endian(take(length == 126 ? 2 : 8).value_or("\xff"));
    const auto payload = take(length);
    if (!payload) return "a frame that is too short";
    if (first == "\x8a" && length <= 125) {
      pongs.emplace_back(*payload);
    } else if (first == "\x88" && length <= 125 && length != 1) {
      close_code = big_endian(payload->substr(0, 2));
    } else if (const auto frame = first == "\x82" ? read_frame(*payload) : std::nullopt) {
      frames.push_back({frame->kind, frame->is_last, frame->call,
                        std::string(payload->substr(8, length - 8 - frame->payload.size())),
                        std::string(frame->payload)});
    } else {
      return "no frame of sluice.1";
    }
    return "";
  }

  std::string_view rest_;
  bool has_head_;
};

}  // namespace sluice::gateway::toy
