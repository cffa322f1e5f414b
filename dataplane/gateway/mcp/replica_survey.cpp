#include "dataplane/gateway/mcp/replica_survey.hpp"

#include <fmt/format.h>

#include <utility>

#include "dataplane/gateway/http/listings.hpp"
#include "dataplane/gateway/mcp/request.hpp"

namespace sluice::gateway::mcp {
namespace {

constexpr std::string_view kDigestKey = "sluice/digest";
constexpr std::size_t kMaxDigestBytes = 64;
constexpr std::uint32_t kSurveyMs = 1500;  // A client waits 2 s for a list.
constexpr std::size_t kMaxSurveyBytes = 4 << 20;
constexpr std::size_t kMaxReplicasPerTool = 8;

}  // namespace

std::optional<std::string> digest_in(const JsonObject& result) {
  auto digest = members_of(result["_meta"])[kDigestKey].text();
  if (digest && digest->size() > kMaxDigestBytes) digest.reset();
  return digest;
}

std::optional<Failure> ReplicaSurvey::begin(const std::string& server, const Id& first,
                                            Json result) {
  add(first, result);
  const std::string meta =
      JsonWriter::object().member(kDigestKey, digest_in(members_of(result)).value_or("")).take();
  const std::string request = request_of("1", "tools/list", JsonWriter::object(),
                                         JsonObject::parse(meta).value_or(JsonObject()));
  auto call = caller_.ask({.to = "*mcp/" + server,
                           .payload = request,
                           .timeout_ms = kSurveyMs,
                           .is_tool_access = true,
                           .is_reported = false},
                          [this](const auto& part) { take_reply(part); });
  if (!call) return call.error();
  call_ = *std::move(call);
  lookup_ = count_replicas(caller_, "mcp/" + server, [this](std::uint64_t count) {
    expected_ = count;
    if (is_complete()) end();
  });
  return std::nullopt;
}

bool ReplicaSurvey::add(const Id& replica, Json result) {
  const JsonObject members = members_of(result);
  if (!members["tools"].is_array()) return false;
  const auto digest = digest_in(members);
  has_app_ |= digest.has_value();
  // An App of release 0.5.0 sends no digest. Its list names no functions, so it sorts last.
  const std::string key =
      digest.value_or(fmt::format("~{}", std::hash<std::string_view>()(members["tools"].raw())));
  if (!versions_.contains(key)) {
    if (bytes_ > kMaxSurveyBytes) return false;
    bytes_ += result.raw().size();
    versions_[key].result = result.raw();
  }
  versions_[key].replicas.insert(replica);
  return true;
}

std::vector<ReplicaSurvey::Tool> ReplicaSurvey::merged_tools() const {
  struct Merged {
    Tool tool;
    std::size_t versions = 0;
  };
  std::map<std::string, Merged> by_name;
  for (const auto& [key, version] : versions_) {
    const JsonObject result = JsonObject::parse(version.result).value_or(JsonObject());
    for (const Json json : elements_of(result["tools"])) {
      auto& [tool, versions] = by_name[members_of(json)["name"].text().value_or("")];
      if (versions++ == 0) tool.definition = json;
      for (const Id& replica : version.replicas) {
        if (tool.replicas.size() == kMaxReplicasPerTool) break;
        tool.replicas.push_back(replica);
      }
    }
  }
  std::vector<Tool> tools;
  tools.reserve(by_name.size());
  for (auto& [name, merged] : by_name) {
    if (merged.versions == versions_.size()) merged.tool.replicas.clear();
    tools.push_back(std::move(merged.tool));
  }
  return tools;
}

std::size_t ReplicaSurvey::fingerprint() const {
  std::string all;
  for (const auto& [key, version] : versions_) {
    all += version.result;
    for (const Id& replica : version.replicas)
      all += to_string(replica);
  }
  return std::hash<std::string>()(all);
}

void ReplicaSurvey::take_reply(const std::expected<Part, Failure>& part) {
  if (!part || part->is_last) return end();
  const JsonObject response = JsonObject::parse(part->data).value_or(JsonObject());
  if (add(part->from, response["result"])) answered_.insert(part->from);
  if (is_complete()) end();
}

void ReplicaSurvey::end() {
  call_.reset();
  lookup_.reset();
  std::exchange(on_end_, nullptr)();
}

}  // namespace sluice::gateway::mcp
