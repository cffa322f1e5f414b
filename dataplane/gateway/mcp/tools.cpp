// Listings: the tools of MCP servers. A client refuses a whole list for one malformed tool, so a
// server whose list is not sound is left out.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>

#include "dataplane/gateway/http/listings.hpp"
#include "dataplane/gateway/mcp/request.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace {

// With the time that routers have to name the servers, a list takes 2 s at most.
constexpr std::uint64_t kToolsPatienceNs = 1900 * kNsPerMs;
constexpr std::uint64_t kToolsKeptNs = 10 * kNsPerSecond;
constexpr std::uint64_t kLastToolsKeptNs = 300 * kNsPerSecond;
constexpr std::size_t kMostTools = 1000;
constexpr std::size_t kMostServerBytes = 1 << 20;
constexpr std::size_t kMostToolBytes = 16 << 20;  // of all servers
constexpr std::size_t kMostListedName = 64;
constexpr std::size_t kHashDigits = 8;
constexpr std::size_t kMostMirrored = 64;
constexpr std::size_t kMostMirroredDepth = 8;
constexpr std::size_t kMostStepBytes = 128;
constexpr std::string_view kMirrorKey = "x-mcp-header";

bool fits_name(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
         c == '_';
}

// Finds the arguments with the mark x-mcp-header, which only `properties` may lead to.
void find_mirrored(const JsonObject& schema, std::vector<std::string>& path,
                   std::vector<MirroredArgument>& found) {
  if (const auto name = schema[kMirrorKey].text(); name && found.size() < kMostMirrored) {
    if (!path.empty()) found.push_back({"mcp-param-" + lower_case(*name), path});
  }
  if (path.size() == kMostMirroredDepth || !schema["properties"].raw().contains(kMirrorKey)) return;
  const JsonObject properties = schema["properties"].object().value_or(JsonObject());
  for (const auto& [name, value] : properties.members()) {
    if (name.size() > kMostStepBytes || !value.raw().contains(kMirrorKey)) continue;
    path.push_back(name);
    find_mirrored(value.object().value_or(JsonObject()), path, found);
    path.pop_back();
  }
}

std::optional<Tool> read_tool(std::string_view server, Json json) {
  const JsonObject tool = json.object().value_or(JsonObject());
  const JsonObject schema = tool["inputSchema"].object().value_or(JsonObject());
  const auto may_have = [](Json value, bool (Json::*is_right)() const noexcept) {
    return !value || (value.*is_right)();
  };
  const std::string name = tool["name"].text().value_or("");
  const bool is_sound =
      !name.empty() && schema["type"].text() == "object" &&
      may_have(schema["properties"], &Json::is_object) &&
      may_have(schema["required"], &Json::is_array) && may_have(tool["title"], &Json::is_text) &&
      may_have(tool["description"], &Json::is_text) && may_have(tool["icons"], &Json::is_array) &&
      may_have(tool["outputSchema"], &Json::is_object) &&
      may_have(tool["annotations"], &Json::is_object) && may_have(tool["_meta"], &Json::is_object);
  if (!is_sound) return std::nullopt;
  Tool read{name, listed_name_of(server, name), {}, {}};
  read.json =
      JsonWriter::object().member("name", read.listed_name).fields(AllBut{tool, {"name"}}).take();
  std::vector<std::string> path;
  find_mirrored(schema, path, read.mirrored);
  return read;
}

std::size_t memory_of(const Tool& tool) {
  std::size_t bytes = sizeof tool + tool.name.size() + tool.listed_name.size() + tool.json.size();
  for (const MirroredArgument& argument : tool.mirrored) {
    bytes += sizeof argument + argument.header.size();
    for (const std::string& step : argument.path)
      bytes += sizeof(std::string) + step.size();
  }
  return bytes;
}

}  // namespace

// The lists of one server. For each, one member is asked for one page after the other.
class Listings::ToolFetch {
 public:
  ToolFetch(Listings& owner, const std::string& server)
      : owner_(owner),
        server_(server),
        address_("@mcp/" + server),
        late_(owner.clock_,
              [this] { end({{.reason = SLUICE_TIMEOUT, .detail = "no tools within 2 s"}}); }),
        again_(owner.clock_, [this] { ask(); }),
        forget_(owner.clock_, [&owner, server] { owner.tools_.erase(server); }) {}
  ~ToolFetch() { release(bytes_ + last_bytes_); }
  ToolFetch(const ToolFetch&) = delete;
  ToolFetch& operator=(const ToolFetch&) = delete;

  std::shared_ptr<Awaited<ToolList>> current() {
    if (owner_.clock_.now_ns() < fresh_until_ns_) return awaited_;
    awaited_ = std::make_shared<Awaited<ToolList>>();
    fresh_until_ns_ = kNever;
    received_ = 0;
    cursor_.clear();
    member_.reset();
    forget_.stop();
    late_.after(kToolsPatienceNs);
    ask();
    return awaited_;
  }
  const std::shared_ptr<Awaited<ToolList>>& last() const noexcept { return last_; }

 private:
  void ask() {
    auto params = JsonWriter::object();
    params.raw("cursor", cursor_);
    const std::string request = mcp::request_of("1", "tools/list", std::move(params), {});
    auto call = owner_.caller_.ask(
        {.to = address_, .payload = request, .member = member_, .repeatable = true},
        [this](const std::expected<Part, Failure>& part) {
          part ? take(*part) : end(part.error());
        });
    if (!call) return end(call.error());
    call_ = *std::move(call);
  }

  void take(const Part& part) {
    received_ += part.data.size();
    if (received_ > kMostServerBytes) return leave_out("its list of tools has more than 1 MiB");
    const JsonObject message = JsonObject::parse(part.data).value_or(JsonObject());
    if (message["method"] && !part.is_last) return;  // a notification
    const JsonObject error = message["error"].object().value_or(JsonObject());
    if (error["code"].raw() == std::to_string(mcp::kMethodNotFound)) return end(std::nullopt);
    const JsonObject result = message["result"].object().value_or(JsonObject());
    const auto tools = result["tools"].elements();
    if (!tools) return leave_out(error["message"].text().value_or("its reply is no list of tools"));
    if (const auto failure = add(*tools)) return end(failure);
    if (result["nextCursor"].text().value_or("").empty()) return end(std::nullopt);
    cursor_ = result["nextCursor"].raw();
    if (!cursors_.insert(cursor_).second) return end(std::nullopt);  // the pages go in a circle
    member_ = part.from;                                             // only it knows the cursor
    call_.reset();
    again_.after(0);
  }

  std::optional<Failure> add(const std::vector<Json>& tools) {
    for (const Json json : tools) {
      auto tool = read_tool(server_, json);
      if (!tool) return unsound("one of its tools is malformed");
      if (!names_.insert(tool->listed_name).second) continue;
      if (awaited_->list.size() == kMostTools) return unsound("it has more than 1000 tools");
      const std::size_t bytes = memory_of(*tool);
      bytes_ += bytes;
      owner_.tool_bytes_ += bytes;
      if (owner_.tool_bytes_ - last_bytes_ > kMostToolBytes)
        return unsound("all lists have more than 16 MiB");
      awaited_->list.push_back(*std::move(tool));
    }
    return owner_.caller_.charge_kept(owner_.tool_bytes_);
  }

  static Failure unsound(std::string why) {
    return {.reason = SLUICE_REFUSED, .detail = std::move(why)};
  }
  void leave_out(std::string why) { end(unsound(std::move(why))); }

  void release(std::size_t bytes) {
    owner_.tool_bytes_ -= bytes;
    std::ignore = owner_.caller_.charge_kept(owner_.tool_bytes_);
  }

  void end(const std::optional<Failure>& failure) {
    // Asking again costs nothing if the request was turned away, and the server may be back soon.
    const bool was_turned_away = failure && (failure->refusal || failure->reason == SLUICE_BUSY ||
                                             failure->reason == SLUICE_UNREACHABLE);
    if (failure && !was_turned_away) owner_.log_left_out(address_, *failure);
    if (!failure) {
      last_ = awaited_;
      std::swap(bytes_, last_bytes_);
    }
    release(std::exchange(bytes_, 0));
    cursors_.clear();
    names_.clear();
    std::ranges::sort(awaited_->list, {}, &Tool::listed_name);
    awaited_->finish(failure);
    late_.stop();
    again_.stop();
    const std::uint64_t fresh_ns = was_turned_away ? 0 : kToolsKeptNs;
    fresh_until_ns_ = owner_.clock_.now_ns() + fresh_ns;
    forget_.after(last_ ? kLastToolsKeptNs : fresh_ns);
    call_.reset();
  }

  Listings& owner_;
  std::string server_;
  std::string address_;
  std::shared_ptr<Awaited<ToolList>> awaited_;
  std::shared_ptr<Awaited<ToolList>> last_;
  std::uint64_t fresh_until_ns_ = 0;
  std::string cursor_;             // as JSON
  std::set<std::string> cursors_;  // all of the list that is on its way
  std::set<std::string> names_;    // of its tools
  std::optional<Id> member_;
  std::size_t received_ = 0;
  std::size_t bytes_ = 0;  // of memory, for the list that is on its way
  std::size_t last_bytes_ = 0;
  std::unique_ptr<Call> call_;
  Timer late_;
  Timer again_;
  Timer forget_;
};

std::shared_ptr<Awaited<ToolList>> Listings::tools(const std::string& server) {
  std::shared_ptr<ToolFetch>& fetch = tools_[server];
  if (!fetch) fetch = std::make_shared<ToolFetch>(*this, server);
  return fetch->current();
}

std::shared_ptr<Awaited<ToolList>> Listings::last_tools(const std::string& server) const {
  const auto fetch = tools_.find(server);
  return fetch == tools_.end() ? nullptr : fetch->second->last();
}

std::vector<std::string> Listings::servers_in(const CapabilityList& list) {
  if (list.silent.empty()) servers_.clear();
  for (const auto& [name, members] : list.names) {
    const std::string_view server = std::string_view(name).substr(name.find('/') + 1);
    if (mcp::is_server_name(server) && std::ranges::count(servers_, server) == 0 &&
        servers_.size() < mcp::kMostServers) {
      servers_.emplace_back(server);
    }
  }
  return servers_;
}

std::string listed_name_of(std::string_view server, std::string_view tool) {
  std::string name = fmt::format("{}__{}", server, tool);
  if (name.size() <= kMostListedName && std::ranges::all_of(name, fits_name)) return name;
  const Id hash = id_of_name(name);  // its first six bytes are those of the SHA-256
  name.resize(std::min(name.size(), kMostListedName - kHashDigits - 1));
  std::ranges::replace_if(name, std::not_fn(fits_name), '_');
  return name + '_' + hex_of(std::span(hash.bytes).first(kHashDigits / 2));
}

bool may_be_fitted(std::string_view listed_name) {
  const std::size_t last = listed_name.find_last_not_of("0123456789abcdef");
  return last != std::string_view::npos && listed_name[last] == '_' &&
         listed_name.size() - last == kHashDigits + 1;
}

}  // namespace sluice::gateway
