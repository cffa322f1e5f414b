#include "dataplane/gateway/http/reply_body.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/http/json_outline.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::gateway {
namespace reply_body {
namespace {

constexpr std::string_view kJson = "application/json";
constexpr std::string_view kNdjson = "application/x-ndjson";
constexpr std::string_view kBytes = "application/octet-stream";

bool starts_container(std::string_view text) {
  text = trimmed(text);
  return text.starts_with('{') || text.starts_with('[');
}

bool is_container(std::string_view text) {
  return starts_container(text) && is_json_value(text);
}

// Passes the reply on unchanged.
class RawBody : public ReplyBody {
 public:
  RawBody(Exchange& exchange, const Part& first, std::string_view type)
      : exchange_(exchange), type_(type), from_(to_string(first.from)) {}

  void add(const Part& part) override { write(part.data, part.is_last); }

 protected:
  void write(std::string_view bytes, bool is_last) {
    if (!std::exchange(has_begun_, true)) {
      const std::array<Headers::value_type, 2> all{
          {{"Sluice-From", from_}, {"Cache-Control", "no-store"}}};
      const Headers headers = Headers(all).first(is_stored_ ? 2 : 1);
      if (is_last) return exchange_.respond(200, type_, bytes, headers);
      exchange_.begin(type_, headers);
    }
    exchange_.write(bytes);
    if (is_last) exchange_.end();
  }
  bool has_begun() const noexcept { return has_begun_; }

  Exchange& exchange_;
  std::string_view type_;

 private:
  std::string from_;
  bool has_begun_ = false;
};

// Writes one line for each chunk, or for each line if the handler produces NDJSON itself.
class NdjsonBody final : public RawBody {
 public:
  NdjsonBody(Exchange& exchange, const Part& first)
      : RawBody(exchange, first, kNdjson), has_own_lines_(starts_lines(first.data)) {}

  void add(const Part& part) override {
    if (!has_own_lines_) return write(line_of(part.data), part.is_last);
    std::string lines;
    std::string_view rest = part.data;
    while (rest.contains('\n'))
      lines += line_of(trimmed(std::exchange(unfinished_, {}).append(cut(rest, '\n'))));
    unfinished_ += rest;
    if (const auto refusal = exchange_.charge(unfinished_.size())) return exchange_.fail(*refusal);
    if (part.is_last) lines += line_of(trimmed(unfinished_));
    write(lines, part.is_last);
  }

 private:
  static bool starts_lines(std::string_view chunk) {
    if (chunk.contains('\n')) return is_container(cut(chunk, '\n'));
    return chunk.starts_with('{') && !is_json_value(chunk);
  }
  // A chunk of text such as " 42" or "null" also parses as JSON, but must stay text.
  std::string line_of(std::string_view item) const {
    if (item.empty()) return {};
    const bool is_json = has_own_lines_ ? is_json_value(item) : is_container(item);
    std::string line = is_json ? std::string(item) : json_text(item);
    // Valid JSON has line breaks only between its tokens.
    std::erase_if(line, [](char c) { return c == '\n' || c == '\r'; });
    return line + '\n';
  }

  const bool has_own_lines_;
  std::string unfinished_;
};

// Handles a stream that starts like JSON. It may be one document, which only its end can prove, so
// the start is buffered briefly. A longer document is labelled by its start. A series of
// documents gets line breaks between them.
class JsonStreamBody final : public RawBody {
 public:
  JsonStreamBody(Exchange& exchange, const Part& first, std::string_view type)
      : RawBody(exchange, first, type),
        is_series_(is_json_value(first.data)),
        deadline_(exchange.clock(), [this] { flush(); }) {
    deadline_.after(is_series_ ? kWaitForEndNs : kWaitForRestNs);
  }

  void add(const Part& part) override {
    if (!has_begun()) outline_.add(part.data);
    if (may_buffer(part.data)) {
      buffer_ += part.data;
      if (part.is_last && is_json_value(buffer_)) type_ = kJson;
      if (part.is_last) write(buffer_, true);
    } else {
      if (!has_begun() && part.is_last && is_json_value(std::string(buffer_).append(part.data)))
        type_ = kJson;
      if (!has_begun())
        begin(!part.is_last && (outline_.is_open() || (!is_series_ && outline_.is_complete())));
      if (!part.data.empty()) is_series_ = is_series_ && is_container(part.data);
      const bool needs_break =
          is_series_ && is_in_line_ && !part.data.empty() && !part.data.starts_with('\n');
      if (needs_break) {
        write(std::string("\n").append(part.data), part.is_last);
      } else {
        write(part.data, part.is_last);
      }
    }
    if (!part.data.empty()) is_in_line_ = !part.data.ends_with('\n');
  }
  void flush() override {
    if (!has_begun()) begin(outline_.is_open());
  }

 private:
  static constexpr std::uint64_t kWaitForEndNs = 20 * kNsPerMs;
  static constexpr std::uint64_t kWaitForRestNs = 500 * kNsPerMs;
  static constexpr std::size_t kMaxBufferBytes = 256 << 10;  // as much as may wait for any client

  void begin(bool is_document) {
    if (is_document) type_ = kJson;
    write(std::exchange(buffer_, {}), false);
  }
  bool may_buffer(std::string_view chunk) const {
    if (has_begun() || buffer_.size() + chunk.size() > kMaxBufferBytes) return false;
    return !is_series_ || buffer_.empty() || chunk.empty();
  }

  bool is_series_;  // every chunk so far was a complete object or array
  bool is_in_line_ = false;
  JsonOutline outline_;
  std::string buffer_;
  Timer deadline_;
};

std::unique_ptr<ReplyBody> choose(Exchange& exchange, const Part& first, bool is_stored) {
  const HttpRequest& request = exchange.request();
  if (request.accepts(kNdjson) && !(first.is_last && request.accepts(kJson)) &&
      find_bad_utf8(first.data) == first.data.size())
    return std::make_unique<NdjsonBody>(exchange, first);
  const bool expects_json = is_of_type(request.header("content-type").value_or(""), kJson);
  // The start of a live stream cannot prove its type, so a client that accepts only JSON decides.
  const bool is_declared =
      expects_json && !first.is_last && !is_stored && request.accepts_only(kJson);
  const std::string_view type = is_declared ? kJson : kBytes;
  if (expects_json && !first.is_last && starts_container(first.data) && !request.accepts(kBytes))
    return std::make_unique<JsonStreamBody>(exchange, first, type);
  const bool is_json = expects_json && first.is_last && is_json_value(first.data);
  return std::make_unique<RawBody>(exchange, first, is_json ? kJson : type);
}

}  // namespace
}  // namespace reply_body

std::unique_ptr<ReplyBody> ReplyBody::create(Exchange& exchange, const Part& first,
                                             bool is_stored) {
  auto body = reply_body::choose(exchange, first, is_stored);
  body->is_stored_ = is_stored;
  return body;
}

}  // namespace sluice::gateway
