// The only source that includes simdjson. Its On Demand parser checks the structure and UTF-8, but
// a value only while it converts it. That would refuse long numbers and halves of surrogate pairs,
// which are valid JSON, so the grammar of numbers and escapes is checked here.
#include "dataplane/gateway/common/json.hpp"

#include <simdjson.h>

#include <algorithm>

#include "sluice/base/parse_number.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace {

namespace ondemand = simdjson::ondemand;

constexpr std::size_t kMostLevels = 512;            // the bridge reads nearly 1000, simdjson 1024
constexpr std::size_t kKeptParserBytes = 64 << 10;  // a longer text gets buffers of its own

bool is_json_number(std::string_view text) {
  std::size_t at = 0;
  const auto skip = [&](char one, char other) {
    const bool is_next = at < text.size() && (text[at] == one || text[at] == other);
    at += is_next ? 1 : 0;
    return is_next;
  };
  const auto digits = [&] {
    const std::size_t begin = at;
    while (at < text.size() && text[at] >= '0' && text[at] <= '9')
      ++at;
    return at > begin;
  };
  skip('-', '-');
  if (!skip('0', '0') && !digits()) return false;
  if (skip('.', '.') && !digits()) return false;
  if (!skip('e', 'E')) return at == text.size();
  skip('+', '-');
  return digits() && at == text.size();
}

// Like trimmed(), but quick enough for each token.
std::string_view without_blanks(std::string_view token) {
  const auto is_blank = [](char c) { return c == ' ' || c == '\n' || c == '\r' || c == '\t'; };
  while (!token.empty() && is_blank(token.back()))
    token.remove_suffix(1);
  return token;
}

// `text` ends with its closing quote.
bool has_valid_escapes(std::string_view text) {
  for (std::size_t at = text.find('\\'); at != std::string_view::npos;
       at = text.find('\\', at + 2)) {
    const std::string_view escape = text.substr(at + 1, 6);
    const bool is_code = escape.starts_with('u') &&
                         escape.substr(1).find_first_not_of("0123456789abcdefABCDEF") >= 4;
    if (!is_code && escape.find_first_of("\"\\/bfnrt") != 0) return false;
  }
  return true;
}

// `text` begins behind an opening quote. Returns it up to and with the closing one.
std::string_view up_to_quote(std::string_view text) {
  std::size_t at = 0;
  while (at < text.size() && text[at] != '"')
    at += text[at] == '\\' ? 2 : 1;
  return text.substr(0, at + 1);
}

}  // namespace

// Walks through one array or object, and lists its values.
class JsonReader {
 public:
  // `is_checked`: the text has been read before, so what lies within its values is skipped.
  static Result<std::vector<JsonObject::Member>> read(std::string_view text, bool is_checked) {
    thread_local Buffers kept;
    Buffers own;
    JsonReader reader(text, text.size() <= kKeptParserBytes ? kept : own, is_checked);
    if (!reader.read_all()) return fail(ErrorCode::kInvalidArgument, std::string(reader.why_));
    return std::move(reader.members_);
  }

 private:
  struct Buffers {
    ondemand::parser parser;
    std::string padded;
  };

  JsonReader(std::string_view text, Buffers& buffers, bool is_checked)
      : text_(text), buffers_(buffers), is_checked_(is_checked) {}

  bool stop(std::string_view why) {
    why_ = why;
    return false;
  }

  bool read_all() {
    std::string& padded = buffers_.padded;
    padded.reserve(text_.size() + simdjson::SIMDJSON_PADDING);
    padded.assign(text_).append(simdjson::SIMDJSON_PADDING, ' ');
    const auto error =
        buffers_.parser.iterate(padded.data(), text_.size(), padded.size()).get(document_);
    if (error == simdjson::UTF8_ERROR) return stop("the JSON is not UTF-8");
    ondemand::value root;
    if (error != simdjson::SUCCESS || document_.get_value().get(root) != simdjson::SUCCESS)
      return false;
    return walk(root, 1) && position() == text_.size();
  }

  // Where the next token begins.
  std::size_t position() {
    const char* next = nullptr;
    if (document_.current_location().get(next) != simdjson::SUCCESS) return text_.size();
    return std::min(static_cast<std::size_t>(next - buffers_.padded.data()), text_.size());
  }

  bool walk(ondemand::value& value, std::size_t level) {
    const std::string_view token = without_blanks(value.raw_json_token());
    if (token.starts_with('"')) {
      return value.get_raw_json_string().error() == simdjson::SUCCESS && has_valid_escapes(token);
    }
    if (token != "{" && token != "[") {
      return token == "true" || token == "false" || token == "null" || is_json_number(token);
    }
    if (level > kMostLevels) return stop("the JSON has more than 512 levels");
    if (is_checked_ && level > 1)
      return token == "{" ? skip(value.get_object()) : skip(value.get_array());
    return token == "{" ? walk_object(value, level) : walk_array(value, level);
  }

  template <class Container>
  static bool skip(simdjson::simdjson_result<Container> found) {
    Container container;
    return std::move(found).get(container) == simdjson::SUCCESS &&
           container.raw_json().error() == simdjson::SUCCESS;
  }

  bool walk_object(ondemand::value& value, std::size_t level) {
    ondemand::object object;
    if (value.get_object().get(object) != simdjson::SUCCESS) return false;
    for (auto entry : object) {
      std::string_view name;
      ondemand::value inner;
      const bool has_name = level == 1 ? entry.unescaped_key().get(name) == simdjson::SUCCESS
                                       : is_valid_name(entry.key());
      if (!has_name || entry.value().get(inner) != simdjson::SUCCESS ||
          !walk_member(name, inner, level)) {
        return false;
      }
    }
    return true;
  }

  // For a name that only passes through.
  bool is_valid_name(simdjson::simdjson_result<ondemand::raw_json_string> found) const {
    ondemand::raw_json_string name;
    // NOLINTNEXTLINE(performance-move-const-arg): get() takes only an rvalue
    if (std::move(found).get(name) != simdjson::SUCCESS) return false;
    const auto at = static_cast<std::size_t>(name.raw() - buffers_.padded.data());
    return at <= text_.size() && has_valid_escapes(up_to_quote(text_.substr(at)));
  }

  bool walk_array(ondemand::value& value, std::size_t level) {
    ondemand::array array;
    if (value.get_array().get(array) != simdjson::SUCCESS) return false;
    for (auto entry : array) {
      ondemand::value inner;
      if (std::move(entry).get(inner) != simdjson::SUCCESS || !walk_member({}, inner, level))
        return false;
    }
    return true;
  }

  bool walk_member(std::string_view name, ondemand::value& value, std::size_t level) {
    // In a text that is cut off, the parser would otherwise read on behind the last token.
    const std::size_t begin = position();
    if (begin == text_.size()) return false;
    const std::string_view token = value.raw_json_token();
    if (!walk(value, level + 1)) return false;
    if (level > 1) return position() < text_.size();
    if (members_.size() == Json::kMostElements)
      return stop("the JSON has an array or object of more than 10,000 members");
    const std::size_t end = std::max(position(), begin + token.size());
    Json listed;
    listed.raw_ = trimmed(text_.substr(begin, end - begin));
    members_.push_back({std::string(name), listed});
    return position() < text_.size();
  }

  std::string_view text_;
  Buffers& buffers_;
  bool is_checked_;
  ondemand::document document_;
  std::vector<JsonObject::Member> members_;
  std::string_view why_ = "the text is not valid JSON";
};

std::optional<std::string> Json::text() const {
  if (!is_text()) return std::nullopt;
  if (!raw_.contains('\\')) return std::string(raw_.substr(1, raw_.size() - 2));
  const std::string as_name = std::string("{").append(raw_).append(":0}");
  auto members = JsonReader::read(as_name, true);
  if (!members) return std::nullopt;
  return std::move(members->front().name);
}

std::size_t Json::levels() const noexcept {
  std::size_t most = 0;
  std::size_t level = 0;
  for (std::size_t at = 0; at < raw_.size(); ++at) {
    if (raw_[at] == '"') {
      at += up_to_quote(raw_.substr(at + 1)).size();
    } else if (raw_[at] == '{' || raw_[at] == '[') {
      most = std::max(most, ++level);
    } else if (raw_[at] == '}' || raw_[at] == ']') {
      --level;
    }
  }
  return most;
}

std::optional<std::uint64_t> Json::number() const noexcept {
  return parse_number<std::uint64_t>(raw_);
}

std::optional<std::vector<Json>> Json::elements() const {
  if (!is_array()) return std::nullopt;
  const auto members = JsonReader::read(raw_, true);
  if (!members) return std::nullopt;
  std::vector<Json> values(members->size());
  std::ranges::transform(*members, values.begin(), &JsonObject::Member::value);
  return values;
}

Result<JsonObject> Json::object() const {
  return JsonObject::read(raw_, true);
}

Result<JsonObject> JsonObject::read(std::string_view text, bool is_checked) {
  if (!trimmed(text).starts_with('{'))
    return fail(ErrorCode::kInvalidArgument, "the text is not a JSON object");
  auto members = JsonReader::read(text, is_checked);
  if (!members) return std::unexpected(members.error());
  std::vector<std::string_view> names(members->size());
  std::ranges::transform(*members, names.begin(), &Member::name);
  std::ranges::sort(names);
  if (std::ranges::adjacent_find(names) != names.end())
    return fail(ErrorCode::kInvalidArgument, "a JSON object has a duplicate key");
  JsonObject object;
  object.members_ = *std::move(members);
  return object;
}

Json JsonObject::operator[](std::string_view name) const noexcept {
  const auto member = std::ranges::find(members_, name, &Member::name);
  return member == members_.end() ? Json() : member->value;
}

bool is_array_of_texts(Json value) {
  const auto elements = value.elements();
  return elements && std::ranges::all_of(*elements, &Json::is_text);
}

bool is_json_value(std::string_view text) {
  const std::string array = std::string("[").append(text).append("]");
  const auto elements = JsonReader::read(array, false);
  return elements && elements->size() == 1;
}

void write_fields(JsonWriter& json, const AllBut& members) {
  for (const auto& [name, value] : members.object.members())
    if (std::ranges::find(members.names, name) == members.names.end()) json.raw(name, value.raw());
}

std::string_view first_bytes(std::string_view text, std::size_t most) noexcept {
  while (most > 0 && most < text.size() && (text[most] & 0xc0) == 0x80)
    --most;
  return text.substr(0, most);
}

std::string response_with(Json id, std::string_view result) {
  auto response = JsonWriter::object();
  return response.member("jsonrpc", "2.0").raw("id", id.raw()).raw("result", result).take();
}

std::string response_with_error(Json id, std::string_view error) {
  auto response = JsonWriter::object();
  return response.member("jsonrpc", "2.0").raw("id", id.raw()).raw("error", error).take();
}

std::string rpc_error_text(std::string_view code) {
  const bool is_code =
      code.size() <= 11 && code.find_first_not_of("-0123456789") == std::string_view::npos;
  return std::string("JSON-RPC error ").append(is_code && !code.empty() ? code : "without a code");
}

std::string error_response(Json id, int code, std::string_view message, std::string_view data) {
  auto error = JsonWriter::object();
  error.raw("code", std::to_string(code)).member("message", message).raw("data", data);
  return response_with_error(id, error.take());
}

}  // namespace sluice::gateway
