// The list of capabilities, and its route.
#include "dataplane/gateway/http/listings.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/http/routes.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/expression.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::gateway {
namespace {

constexpr std::uint64_t kCapabilitiesKeptNs = 5 * kNsPerSecond;
constexpr std::size_t kMostCapabilityLists = 16;  // of one agent
constexpr std::size_t kEnoughCapabilities = 1000;
constexpr std::size_t kEnoughLookups = 32;  // for one list
constexpr std::size_t kMostLookups = 500;   // while it has no name

constexpr std::uint32_t kNames = 21;  // of Resolve and of ResolveReply
enum NamesField : std::uint8_t { kName = 1, kNext = 2, kSilent = 3 };

// Returns the last field of this number, as agent.proto has it.
ProtobufField field_in(std::string_view message, std::uint64_t number) {
  ProtobufField found;
  ProtobufReader reader(message);
  while (const auto field = reader.next())
    if (field->number == number) found = *field;
  return found;
}

class CapabilitiesHandler final : public Handler {
 public:
  CapabilitiesHandler(Exchange& exchange, std::shared_ptr<Awaited<CapabilityList>> awaited)
      : exchange_(exchange),
        awaited_(std::move(awaited)),
        ready_(std::make_shared<Timer>(exchange.clock(), [this] { answer(); })) {
    if (!awaited_->wakes(ready_)) answer();
  }

 private:
  void answer() {
    if (const auto& failure = awaited_->failure) return exchange_.fail(*failure);
    exchange_.respond(200, "application/json", awaited_->list.to_json(exchange_.caller()), {});
  }

  Exchange& exchange_;
  std::shared_ptr<Awaited<CapabilityList>> awaited_;
  std::shared_ptr<Timer> ready_;
};

}  // namespace

// Asks the router for one page after the other.
class Listings::CapabilityFetch {
 public:
  CapabilityFetch(Listings& owner, std::string key, std::string pattern, const std::string& after)
      : owner_(owner),
        pattern_(std::move(pattern)),
        again_(owner.clock_, [this] { ask(); }),
        forget_(owner.clock_, [&owner, key = std::move(key)] { owner.capabilities_.erase(key); }) {
    awaited->list.next = after;
    ask();
  }

  const std::shared_ptr<Awaited<CapabilityList>> awaited =
      std::make_shared<Awaited<CapabilityList>>();

 private:
  void ask() {
    if (!owner_.lookups_.allow(owner_.clock_.now_ns())) return again_.after(10 * kNsPerMs);
    const std::string query =
        ProtobufWriter().bytes(1, pattern_).bytes(2, awaited->list.next).take();
    lookup_ = owner_.caller_.resolve(ProtobufWriter().bytes(kNames, query).take(),
                                     [this](const auto& reply) { take(reply); });
  }

  void take(const std::expected<std::string_view, Failure>& reply) {
    CapabilityList& list = awaited->list;
    if (!reply) return end(reply.error());
    add(field_in(*reply, kNames).bytes, list);
    if (list.next.empty()) return end(std::nullopt);
    const std::size_t most = list.names.empty() ? kMostLookups : kEnoughLookups;
    if (++lookups_ < most && list.names.size() < kEnoughCapabilities) return again_.after(0);
    if (list.names.empty())
      return end(
          refused(Refusal::kInvalid, "too many names have this prefix; use a longer pattern"));
    list.next = list.names.back().first;  // the router's may be one that the pass must not see
    end(std::nullopt);
  }

  void end(const std::optional<Failure>& failure) {
    awaited->finish(failure);
    forget_.after(failure ? 0 : kCapabilitiesKeptNs);
  }

  void add(std::string_view page, CapabilityList& list) const {
    list.next = field_in(page, kNext).bytes;
    ProtobufReader reader(page);
    while (const auto field = reader.next()) {
      if (field->number == kName) {
        const std::string_view name = field_in(field->bytes, 1).bytes;
        if (owner_.caller_.may_reach(name) && (name != kBridgeReports || name == pattern_))
          list.names.emplace_back(name, field_in(field->bytes, 2).value);
      } else if (field->number == kSilent && std::ranges::count(list.silent, field->bytes) == 0) {
        list.silent.emplace_back(field->bytes);
      }
    }
  }

  Listings& owner_;
  std::string pattern_;
  std::size_t lookups_ = 0;
  std::unique_ptr<LookupHandle> lookup_;
  Timer again_;
  Timer forget_;
};

std::unique_ptr<LookupHandle> count_replicas(FleetCaller& caller, const std::string& capability,
                                             std::function<void(std::uint64_t)> on_count) {
  const std::string query = ProtobufWriter().bytes(1, capability).take();
  auto on_answer = [on_count = std::move(on_count)](const auto& reply) {
    const std::string_view page = field_in(reply.value_or(""), kNames).bytes;
    const std::uint64_t count = field_in(field_in(page, kName).bytes, 2).value;
    if (count != 0 && field_in(page, kSilent).bytes.empty()) on_count(count);
  };
  return caller.resolve(ProtobufWriter().bytes(kNames, query).take(), std::move(on_answer));
}

std::string CapabilityList::to_json(const FleetCaller& caller) const {
  std::vector<std::string> entries;
  for (const auto& [name, members] : names) {
    if (caller.may_call(name))
      entries.push_back(
          JsonWriter::object().member("name", name).member("members", members).take());
  }
  std::vector<std::string> routers(silent.size());
  std::ranges::transform(silent, routers.begin(), json_text);
  return JsonWriter::object()
      .raw("capabilities", json_array(entries))
      .raw("next", next.empty() ? "null" : json_text(next))
      .raw("silent", json_array(routers))
      .take();
}

std::shared_ptr<Listings> Listings::of(Exchange& exchange) {
  std::shared_ptr<Listings>& kept = exchange.caller().listings();
  if (!kept) kept = std::make_shared<Listings>(exchange.caller(), exchange.clock());
  return kept;
}

std::shared_ptr<Awaited<CapabilityList>> Listings::capabilities(const std::string& pattern,
                                                                const std::string& after) {
  const auto refusal = [](Refusal why, std::string detail) {
    auto refusing = std::make_shared<Awaited<CapabilityList>>();
    refusing->finish(refused(why, std::move(detail)));
    return refusing;
  };
  if (auto ok = check_list_query(pattern, after); !ok)
    return refusal(Refusal::kInvalid, ok.error().message());
  const std::string key = pattern + " " + after;
  if (const auto known = capabilities_.find(key); known != capabilities_.end())
    return known->second->awaited;
  if (capabilities_.size() >= kMostCapabilityLists) {
    std::erase_if(capabilities_, [](const auto& one) { return one.second->awaited->is_ready; });
  }
  if (capabilities_.size() >= kMostCapabilityLists)
    return refusal(Refusal::kPassCalls,
                   "this pass has too many pending requests to list capabilities");
  const auto fetch = std::make_shared<CapabilityFetch>(*this, key, pattern, after);
  capabilities_.emplace(key, fetch);
  return fetch->awaited;
}

void Listings::log_left_out(const std::string& address, const Failure& why) {
  if (!caller_.may_log(address)) return;
  spdlog::warn("event=left_out address={} reason={}", json_text(agent::without_passes(address)),
               json_text(first_bytes(detail_of(why), 200)));
}

std::unique_ptr<Handler> serve_capabilities(Exchange& exchange) {
  const HttpRequest& request = exchange.request();
  if (request.method != "GET") {
    exchange.fail(refused(Refusal::kMethod, "use GET /capabilities"));
    return nullptr;
  }
  const std::string match = request.parameter("match").value_or("");
  return std::make_unique<CapabilitiesHandler>(
      exchange, Listings::of(exchange)->capabilities(match.empty() ? "**" : match,
                                                     request.parameter("after").value_or("")));
}

}  // namespace sluice::gateway
