// What a connection sends by HTTP.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ctime>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/http/connection.hpp"
#include "dataplane/gateway/http/failures.hpp"

namespace sluice::gateway {
namespace {

constexpr std::size_t kRoomBytes = 256 << 10;  // of output that the client has not taken
constexpr std::uint64_t kCommentNs = 15 * kNsPerSecond;

std::string_view phrase_of(unsigned status) noexcept {
  using Row = std::pair<unsigned, std::string_view>;
  static constexpr std::array kPhrases{Row{200, "OK"},
                                       Row{202, "Accepted"},
                                       Row{204, "No Content"},
                                       Row{400, "Bad Request"},
                                       Row{401, "Unauthorized"},
                                       Row{403, "Forbidden"},
                                       Row{404, "Not Found"},
                                       Row{405, "Method Not Allowed"},
                                       Row{408, "Request Timeout"},
                                       Row{409, "Conflict"},
                                       Row{410, "Gone"},
                                       Row{413, "Content Too Large"},
                                       Row{421, "Misdirected Request"},
                                       Row{422, "Unprocessable Content"},
                                       Row{429, "Too Many Requests"},
                                       Row{431, "Request Header Fields Too Large"},
                                       Row{500, "Internal Server Error"},
                                       Row{501, "Not Implemented"},
                                       Row{502, "Bad Gateway"},
                                       Row{503, "Service Unavailable"},
                                       Row{504, "Gateway Timeout"},
                                       Row{507, "Insufficient Storage"}};
  for (const auto& [its_status, phrase] : kPhrases)
    if (its_status == status) return phrase;
  return {};
}

// Appends a value that cannot end its line.
void append_in_line(std::string& out, std::string_view value) {
  const auto at = static_cast<std::ptrdiff_t>(out.size());
  out += value;
  std::replace_if(
      out.begin() + at, out.end(),
      [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, '?');
}

void append_header(std::string& out, std::string_view name, std::string_view value) {
  append_in_line(out.append(name).append(": "), value);
  out += "\r\n";
}

std::string event_text(std::string_view name, std::string_view data, std::string_view id) {
  std::string text;
  text.reserve(data.size() + 64);
  for (const auto& [field, value] : {std::pair("event: ", name), std::pair("id: ", id)}) {
    if (value.empty()) continue;
    append_in_line(text += field, value);
    text += '\n';
  }
  // Readers end a line at CR, too.
  for (;;) {
    const auto is_end = [](char c) { return c == '\n' || c == '\r'; };
    const auto size = static_cast<std::size_t>(std::ranges::find_if(data, is_end) - data.begin());
    text.append("data: ").append(data.substr(0, size)) += '\n';
    if (size == data.size()) return std::move(text += '\n');
    data.remove_prefix(size + (data.substr(size).starts_with("\r\n") ? 2 : 1));
  }
}

const std::string& date_at(ServerState& server, std::uint64_t epoch_ns) {
  if (std::exchange(server.date_s, epoch_ns / kNsPerSecond) == epoch_ns / kNsPerSecond)
    return server.date;
  const auto time = static_cast<std::time_t>(server.date_s);
  std::tm parts{};
  std::array<char, 64> text{};
  std::strftime(text.data(), text.size(), "Date: %a, %d %b %Y %H:%M:%S GMT\r\n",
                ::gmtime_r(&time, &parts));
  return server.date = text.data();
}

}  // namespace

FleetCaller& Connection::caller() {
  return authentication_.agent();
}

void Connection::count(Refusal refusal) {
  server_.pool.counters().count(refusal);
  if (record_) record_->end(refusal, SLUICE_NOT_DELIVERED);
}

bool Connection::has_room() const {
  return output().size() <= kRoomBytes;
}

std::optional<Failure> Connection::charge(std::size_t bytes) {
  if (!request_memory_) return std::nullopt;
  return request_memory_->try_set(request_.body.size() + bytes);
}

void Connection::wrote() {
  if (output_memory_) output_memory_->set(output().size());
  was_full_ = was_full_ || !has_room();
  wake_();
}

// Ends the response if a long part of it would wait for the client beyond the limits.
bool Connection::has_memory_for(std::size_t bytes) {
  auto refusal =
      bytes > kRoomBytes / 4 && output_memory_ ? output_memory_->excess(bytes) : std::nullopt;
  if (!refusal) return true;
  refusal->delivered = SLUICE_DELIVERED;
  fail(*refusal);
  return false;
}

// Writes all but the length, and the empty line.
void Connection::write_head(unsigned status, std::string_view type, Headers headers) {
  // An unread body would be taken for the next request.
  keeps_alive_ = keeps_alive_ && reader_->is_complete() && !server_.is_stopping() &&
                 !server_.pool.is_out_of_service();
  output_.append("HTTP/1.1 ").append(std::to_string(status)) += ' ';
  output_.append(phrase_of(status)).append("\r\n") += date_at(server_, clock().epoch_ns());
  if (!type.empty()) append_header(output_, "Content-Type", type);
  for (const auto& [name, value] : headers) {
    append_header(output_, name, value);
    if (record_ && name == "Sluice-From") record_->member = value;
  }
  if (has_origin_) {
    append_header(output_, "Access-Control-Allow-Origin", request_.header("origin").value_or(""));
    output_ += "Access-Control-Expose-Headers: *\r\nVary: Origin\r\n";
  }
  if (!keeps_alive_ || !is_http11_)
    append_header(output_, "Connection", keeps_alive_ ? "keep-alive" : "close");
}

// A response to HEAD ends with its head, and has neither chunks nor their framing (RFC
// 9110, 9.3.2).
void Connection::write_content(std::string_view bytes) {
  if (request_.method != "HEAD") output_ += bytes;
}

void Connection::write_whole(unsigned status, std::string_view type, std::string_view body,
                             Headers headers) {
  output_.reserve(output_.size() + body.size() + 256);
  write_head(status, type, headers);
  if (status != 204) append_header(output_, "Content-Length", std::to_string(body.size()));
  output_ += "\r\n";
  write_content(body);
  if (record_) record_->out_bytes = body.size();
  if (record_ && status == 202) record_->end("ok", SLUICE_MAYBE_DELIVERED);
  finish();
}

void Connection::finish() {
  state_ = State::kAnswered;
  if (record_) record_->end("ok");
  end_record();
  timer_.stop();
  wrote();
}

void Connection::respond(unsigned status, std::string_view type, std::string_view body,
                         Headers headers) {
  if (is_answering() && stream_ == Stream::kNone && has_memory_for(body.size()))
    write_whole(status, type, body, headers);
}

void Connection::fail(const Failure& failure) {
  if (!is_answering()) return;
  server_.pool.counters().count(failure);
  if (record_) record_->end(failure);
  if (stream_ == Stream::kEvents) {
    const LastEvent last = last_event_for(request_, failure);
    write_chunk(event_text(last.name, last.data, {}));
    return end();
  }
  if (stream_ == Stream::kChunks) return close();
  const unsigned status = status_of(failure);
  std::pair<std::string_view, std::string_view> header;
  const std::string challenge = challenge_after(failure);
  if (!challenge.empty()) header = {"WWW-Authenticate", challenge};
  if (status == 405) header = {"Allow", method_for(request_.path)};
  if ((status == 429 || status == 503) && failure.reason != SLUICE_REFUSED)
    header = {"Retry-After", "1"};
  write_whole(status, "application/problem+json", problem_for(request_, failure),
              {&header, header.first.empty() ? 0U : 1U});
}

void Connection::begin(std::string_view type, Headers headers) {
  if (!is_answering() || stream_ != Stream::kNone) return;
  stream_ = Stream::kChunks;
  ends_by_closing_ = !is_http11_;
  keeps_alive_ = keeps_alive_ && !ends_by_closing_;
  write_head(200, type, headers);
  if (is_http11_) output_ += "Transfer-Encoding: chunked\r\n";
  output_ += "Cache-Control: no-store\r\nX-Accel-Buffering: no\r\n\r\n";  // nginx would collect it
  wrote();
}

void Connection::begin_events(Headers headers) {
  if (!is_answering() || stream_ != Stream::kNone) return;
  begin("text/event-stream", headers);
  stream_ = Stream::kEvents;
  timer_.after(kCommentNs);
}

void Connection::write_chunk(std::string_view bytes) {
  if (is_http11_) write_content(fmt::format("{:x}\r\n", bytes.size()));
  write_content(bytes);
  if (record_) record_->out_bytes += bytes.size();
  if (is_http11_) write_content("\r\n");
  if (stream_ == Stream::kEvents) timer_.after(kCommentNs);
  wrote();
}

void Connection::write(std::string_view bytes) {
  if (is_answering() && stream_ != Stream::kNone && !bytes.empty() && has_memory_for(bytes.size()))
    write_chunk(bytes);
}

void Connection::event(std::string_view name, std::string_view data, std::string_view id) {
  const auto lines = std::ranges::count(data, '\n') + std::ranges::count(data, '\r');
  if (is_answering() && has_memory_for(data.size() + 6 * static_cast<std::size_t>(lines)))
    write(event_text(name, data, id));
}

void Connection::end() {
  if (!is_answering() || stream_ == Stream::kNone) return;
  if (is_http11_) write_content("0\r\n\r\n");
  has_ended_stream_ = ends_by_closing_;
  finish();
}

}  // namespace sluice::gateway
