// What /mcp says as a server of its own: its greeting and its lists, joined from those of all
// servers.
#include <fmt/format.h>

#include <algorithm>

#include "dataplane/gateway/mcp/handler.hpp"
#include "sluice/agent.h"

namespace sluice::gateway::mcp {
namespace {

constexpr std::string_view kAskTool =
    R"({"name":"ask","description":"Sends a text to one of the agents that offer a capability, )"
    R"(and returns its reply. find_capabilities lists them.","inputSchema":{"type":"object",)"
    R"("properties":{"to":{"type":"string","description":"A capability, such as translate/en-fr"},)"
    R"("text":{"type":"string"}},"required":["to","text"]}})";
constexpr std::string_view kFindTool =
    R"({"name":"find_capabilities","description":"Lists the capabilities that agents offer.",)"
    R"("inputSchema":{"type":"object","properties":{"match":{"type":"string","description":)"
    R"("A pattern such as translate/*: * stands for one part of a name, ** at the end for the )"
    R"(rest"},"after":{"type":"string","description":"The value of next in the list before"}}},)"
    R"("annotations":{"readOnlyHint":true}})";
constexpr std::string_view kOwnCapabilities =
    R"({"tools":{"listChanged":true},"prompts":{"listChanged":true},)"
    R"("resources":{"listChanged":true},"completions":{}})";
constexpr std::size_t kMostRemarks = 100;  // of each kind, for one server
constexpr std::size_t kMostRemarkBytes = 200;

JsonWriter cacheable_result() {
  auto result = JsonWriter::object();
  result.member("resultType", "complete").member("ttlMs", 10'000).member("cacheScope", "private");
  return result;
}

// Returns the largest size to which texts of these sizes can be cut so that all fit.
std::size_t fair_share(std::vector<std::size_t> sizes, std::size_t room) {
  std::ranges::sort(sizes, std::greater());
  for (; !sizes.empty() && sizes.back() <= room / sizes.size(); sizes.pop_back())
    room -= sizes.back();
  return sizes.empty() ? SIZE_MAX : room / sizes.size();
}

class JoinedHandler final : public RequestHandler {
 public:
  JoinedHandler(Exchange& exchange, ServerSelection selection, ClientMessage message, ListKind kind)
      : RequestHandler(exchange, std::move(selection), std::move(message)), kind_(kind) {}

 private:
  void work() override {
    if (!gather({kind_})) return;
    if (kind_ == ListKind::kInstructions) return greet();  // also if it has none of them
    if (const auto failure = failure_to_gather()) return fail(*failure);
    if (kind_ == ListKind::kTools && !selection_.chosen.empty()) log_missing();
    const std::string entries = joined_entries();
    if (const auto failure = exchange_.charge(entries.size())) return fail(*failure);
    const bool explains = message_.meta["sluice/explain"].is_true();
    answer(cacheable_result()
               .raw(form_of(kind_).member, entries)
               .raw("_meta", explains ? explanation() : "")
               .take());
  }

  // A name in ?servers= may be mistyped, and hosts show nothing but a shorter list.
  void log_missing() {
    for (const Gathered& one : gathered_) {
      if (const auto& failure = one.awaited->failure)
        Listings::of(exchange_)->log_left_out("@mcp/" + one.server, *failure);
    }
  }

  void greet() {
    const std::string server =
        JsonWriter::object().member("name", "sluice").member("version", sluice_version()).take();
    const std::string instructions = joined_instructions();
    const std::string discovered =
        cacheable_result()
            .raw("capabilities", kOwnCapabilities)
            .raw("instructions", instructions.empty() ? "" : json_text(instructions))
            .raw("_meta", JsonWriter::object().raw(kServerInfo, server).take())
            .take();
    answer(greeting_for(message_, JsonObject::parse(discovered).value_or(JsonObject()), true));
  }

  std::string joined_instructions() const {
    std::vector<std::pair<std::string_view, std::string_view>> texts;
    std::vector<std::size_t> sizes;
    for (const Gathered& one : gathered_) {
      if (!one.awaited->list || one.awaited->list->entries.empty()) continue;
      texts.emplace_back(one.server, one.awaited->list->entries.front().json);
      sizes.push_back(texts.back().second.size());
    }
    const std::size_t share = fair_share(std::move(sizes), kMostInstructionBytes);
    std::string joined;
    for (const auto& [server, text] : texts) {
      joined += fmt::format("{0}# The server {1}, whose tools are named {1}__TOOL\n\n{2}{3}",
                            joined.empty() ? "" : "\n\n", server, first_bytes(text, share),
                            text.size() > share ? " [cut]" : "");
    }
    return joined;
  }

  bool shows(const Gathered& one, std::string_view name) const {
    return kind_ != ListKind::kTools || exchange_.caller().may_use(one.server, name);
  }

  std::string joined_entries() const {
    std::vector<std::pair<std::string_view, std::string_view>> entries;
    if (kind_ == ListKind::kTools && selection_.chosen.empty() &&
        !exchange_.caller().has_only_tools())
      entries = {{"ask", kAskTool}, {"find_capabilities", kFindTool}};
    for (const Gathered& one : gathered_) {
      if (!one.awaited->list) continue;
      for (const ListEntry& entry : one.awaited->list->entries) {
        if (!shows(one, entry.name)) continue;
        const bool is_other = message_.is_legacy && !entry.legacy_json.empty();
        entries.emplace_back(entry.listed_name, is_other ? entry.legacy_json : entry.json);
      }
    }
    std::ranges::sort(entries);
    std::string array = "[";
    for (const auto& [name, json] : entries)
      array.append(array.size() > 1 ? "," : "").append(json);
    return std::move(array += ']');
  }

  // What is missing or changed, for an operator.
  std::string explanation() const {
    std::vector<std::string> left_out;
    std::vector<std::string> mended;
    for (const Gathered& one : gathered_) {
      const auto remark = [&](std::string_view name, std::string_view why) {
        return JsonWriter::object()
            .member("server", one.server)
            .raw("tool", name.empty() ? "" : json_text(first_bytes(name, kMostRemarkBytes)))
            .member("why", why)
            .take();
      };
      if (const auto& failure = one.awaited->failure) {
        left_out.push_back(remark({}, first_bytes(detail_of(*failure), kMostRemarkBytes)));
        continue;
      }
      for (const OmittedEntry& entry : one.awaited->list->left_out)
        if (shows(one, entry.name)) left_out.push_back(remark(entry.name, entry.why));
      const std::size_t most = mended.size() + kMostRemarks;
      for (const ListEntry& entry : one.awaited->list->entries)
        if (!entry.mended.empty() && mended.size() < most && shows(one, entry.name))
          mended.push_back(remark(entry.name, entry.mended));
    }
    return JsonWriter::object()
        .raw("sluice/leftOut", json_array(left_out))
        .raw("sluice/mended", json_array(mended))
        .take();
  }

  ListKind kind_;
};

}  // namespace

std::optional<ListKind> joined_list_for(const ClientMessage& message) {
  if (message.is_greeting()) return ListKind::kInstructions;
  for (const ListKind kind :
       {ListKind::kTools, ListKind::kPrompts, ListKind::kResources, ListKind::kTemplates}) {
    if (message.method == form_of(kind).method) return kind;
  }
  return std::nullopt;
}

std::unique_ptr<RequestHandler> joined_handler(Exchange& exchange, ServerSelection selection,
                                               ClientMessage message, ListKind kind) {
  return std::make_unique<JoinedHandler>(exchange, std::move(selection), std::move(message), kind);
}

}  // namespace sluice::gateway::mcp
