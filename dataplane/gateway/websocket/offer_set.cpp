#include "dataplane/gateway/websocket/offer_set.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>

#include "dataplane/gateway/agents/agent.hpp"
#include "sluice/agent/capability_list.hpp"
#include "sluice/base/names.hpp"

namespace sluice::gateway {
namespace {

constexpr std::size_t kMostOffers = 64;    // that wait for the router
constexpr std::size_t kMaxLongOffers = 8;  // An offer in a payload waits behind fewer others.
constexpr std::size_t kMaxOfferBytes = 512 << 10;
constexpr std::size_t kMostLimits = 2 * agent::kMaxCapabilities;
constexpr std::uint64_t kOfferNs = 5 * kNsPerSecond;

bool has_name(const std::vector<std::string>& sorted, const std::string& name) {
  return std::ranges::binary_search(sorted, name);
}

// For the engine. The empty name stands for all that has nothing of its own.
std::uint64_t key_of(const std::string& capability) {
  static_assert(agentlib::HandlerSlots::kOthers == 0);
  return capability.empty() ? 0 : load<Big64>(id_of_name(capability).bytes.data()).get();
}

}  // namespace

OfferSet::OfferSet(Services& services, Authentication& authentication, const IpAddress& from,
                   Answer answer)
    : services_(services),
      authentication_(authentication),
      from_(from),
      answer_(std::move(answer)),
      timer_(services.pool.clock(), [this] { authentication_.agent().touch(); }) {}

// What cannot be read refuses the whole offer, which would otherwise be open to all.
Status OfferSet::read_callers(Json value, Offer& wanted) const {
  if (!value || value.is_null()) return {};
  const auto wrong = [] {
    return fail(
        ErrorCode::kInvalidArgument,
        "'callers' must map each capability in the offer frame, or \"\", to a list of strings");
  };
  const auto lists = value.object();
  if (!lists) return wrong();
  for (const auto& [name, list] : lists->members()) {
    if (!is_array_of_texts(list) || !(name.empty() || has_name(wanted.capabilities, name)))
      return wrong();
    std::vector<std::string> patterns;
    for (const Json& pattern : elements_of(list))
      patterns.push_back(pattern.text().value_or(""));
    auto callers =
        agentlib::CallerList::parse(patterns, authentication_.account()->pass.claims.tenant);
    if (!callers) return std::unexpected(std::move(callers.error()));
    wanted.callers.emplace_back(key_of(name), std::move(*callers));
  }
  return {};
}

void OfferSet::take(std::uint32_t call, const JsonObject& frame, std::string_view payload,
                    std::uint32_t default_limit) {
  const bool is_long = frame.members().empty() && !payload.empty();
  if (offers_.size() >= (is_long ? kMaxLongOffers : kMostOffers)) {
    return answer_(call, refused(Refusal::kPassRequests,
                                 "too many offer frames (capability updates) at once"));
  }
  if (!is_long) return read(call, frame, default_limit);
  if (payload.size() > kMaxOfferBytes) {
    return answer_(
        call,
        refused(Refusal::kInvalid,
                "an agent's capabilities and 'callers' lists can have at most 512 KiB together"));
  }
  read(call, JsonObject::parse(payload).value_or(JsonObject()), default_limit);
}

void OfferSet::read(std::uint32_t call, const JsonObject& frame, std::uint32_t default_limit) {
  const auto wrong = [&](Refusal refusal, std::string text) {
    answer_(call, refused(refusal, std::move(text)));
  };
  const auto names = frame["capabilities"].elements();
  if (!names) return wrong(Refusal::kInvalid, "an offer frame must have a list of capabilities");
  if (const auto ok = agent::check_capability_limits(names->size(), 0); !ok)
    return wrong(Refusal::kInvalid, ok.error().message());
  if (authentication_.is_user() && !names->empty())
    return deny(call, names->front().text().value_or(""), "users cannot offer capabilities");
  Offer wanted{.call = call, .drains = frame["draining"].is_true()};
  const agent::PassClaims& claims = authentication_.account()->pass.claims;
  for (const Json& name : *names) {
    const std::string& text = wanted.capabilities.emplace_back(name.text().value_or(""));
    if (const auto ok = check_capability_name(text); !ok)
      return wrong(Refusal::kInvalid, ok.error().message());
    if (agent::lacks_for(claims, text) == agent::Lacks::kNothing) continue;
    return deny(call, text,
                fmt::format("the pass does not allow '{}'; it may offer {}", text,
                            claims.offer.empty() ? std::string("nothing")
                                                 : fmt::to_string(fmt::join(claims.offer, ", "))));
  }
  std::ranges::sort(wanted.capabilities);
  if (const auto limits = frame["limits"].object()) {
    for (const auto& [name, value] : limits->members()) {
      const std::uint64_t count = std::min<std::uint64_t>(value.number().value_or(0), UINT32_MAX);
      if (name.empty() || has_name(wanted.capabilities, name))
        wanted.limits.emplace_back(name,
                                   count == 0 ? default_limit : static_cast<std::uint32_t>(count));
    }
  }
  if (const auto ok = read_callers(frame["callers"], wanted); !ok)
    return wrong(Refusal::kInvalid, ok.error().message());
  if (const auto refusal =
          wanted.drains ? std::nullopt : services_.pool.count_request(*authentication_.account()))
    return answer_(call, refusal);
  add(std::move(wanted));
}

void OfferSet::deny(std::uint32_t call, std::string_view capability, std::string why) {
  const Failure failure = refused(Refusal::kDenied, std::move(why));
  CallRecord record{.began_ns = services_.pool.clock().now_ns(),
                    .from = from_,
                    .to = for_record(capability),
                    .method = "offer"};
  record.end(failure);
  services_.calls.add_finished(authentication_.principal(), std::move(record));
  answer_(call, failure);
}

// Distant routers must first learn that the client's new connection serves the capabilities.
void OfferSet::withdraw_all() {
  const std::uint64_t pause_ns = authentication_.agent().session().cluster_round_trip_ns();
  // A router that is down now will restore the capabilities before it learns of the withdrawal.
  authentication_.agent().engine().options().broadcasts_until_ns =
      services_.stalled_since_ns.value_or(services_.pool.clock().now_ns()) + pause_ns;
  if (pause_ns == 0 || is_pending()) return add({});
  offers_.emplace_back();
  is_paused_ = true;
  deadline_ns_ = services_.pool.clock().now_ns() + pause_ns;
  timer_.at(deadline_ns_);
}

void OfferSet::add(Offer&& wanted) {
  offers_.push_back(std::move(wanted));
  if (offers_.size() == 1) begin_next();
}

// Makes the agent offer these capabilities to these callers, in place of all others.
std::optional<Failure> OfferSet::offer(const std::vector<std::string>& capabilities,
                                       const Lists& callers) {
  agentlib::Access& access = authentication_.agent().engine().access();
  for (const Lists* lists : {&allowed_, &offers_.front().callers}) {
    for (const auto& [key, list] : *lists)
      access.allow(key, std::nullopt);
  }
  for (const auto& [key, list] : callers)
    access.allow(key, list);
  agentlib::Session& session = authentication_.agent().session();
  const std::uint64_t now = services_.pool.clock().now_ns();
  session.forget_error();
  std::vector<std::string> removed;
  for (const auto* names : {&offered_, &offers_.front().capabilities}) {
    std::ranges::copy_if(*names, std::back_inserter(removed),
                         [&](const std::string& name) { return !has_name(capabilities, name); });
  }
  session.withdraw_all(removed, now);
  agentlib::Engine& engine = authentication_.agent().engine();
  // A client that moves to another gateway keeps its handlers.
  for (const std::string& name : removed)
    engine.set_withdrawn(key_of(name), offers_.front().call != 0, now);
  for (const std::string& name : capabilities)
    engine.set_withdrawn(key_of(name), false, now);
  if (const auto ok = session.serve_all(capabilities, now); !ok)
    return refused(Refusal::kInvalid, ok.error().message());
  return std::nullopt;
}

void OfferSet::begin_next() {
  ClientAgent& agent = authentication_.agent();
  agent.touch();
  for (; !offers_.empty(); offers_.pop_front()) {
    const Offer& wanted = offers_.front();
    for (const auto& [name, count] : wanted.limits) {
      if (!has_name(limited_, name) && limited_.size() < kMostLimits)
        limited_.insert(std::ranges::lower_bound(limited_, name), name);
      if (!has_name(limited_, name)) continue;
      agent.engine().limit(key_of(name), count);
    }
    if (wanted.drains) agent.drain(kOwnDrainNs);
    // A client that has moved still gets messages, so its lists stay.
    const Lists& callers = wanted.call == 0 ? allowed_ : wanted.callers;
    const auto refusal = wanted.drains ? std::nullopt : offer(wanted.capabilities, callers);
    if (!refusal) break;
    answer_(wanted.call, refusal);
    std::ignore = offer(offered_, allowed_);
  }
  agent.set_offering(!offers_.empty());
  deadline_ns_ = offers_.empty() ? kNever : services_.pool.clock().now_ns() + kOfferNs;
  timer_.at(deadline_ns_);
}

void OfferSet::advance(std::size_t serving, bool has_moved) {
  if (is_paused_) {
    is_paused_ = services_.pool.clock().now_ns() < deadline_ns_;
    if (!is_paused_) begin_next();
    return;
  }
  const agentlib::Session& session = authentication_.agent().session();
  const Offer& wanted = offers_.front();
  const auto& error = session.error();
  const bool is_refused = error && !error->retryable();
  const bool waits_for_router = !has_moved || !services_.pool.link().is_lost();
  if (waits_for_router && !is_refused && !session.is_confirmed() &&
      services_.pool.clock().now_ns() < deadline_ns_)
    return;
  // The client takes no message after this answer.
  if (wanted.drains && authentication_.agent().engine().waiting() > serving) return;
  // Then it takes its name to another gateway, where no acknowledgement reaches this agent.
  if (wanted.drains && has_moved && !(serving == 0 && authentication_.agent().has_sent_all()))
    return;
  if (wanted.call == 0) {
    offered_.clear();
  } else if (wanted.drains || (!is_refused && session.is_confirmed())) {
    if (!wanted.drains) offered_ = wanted.capabilities;
    if (!wanted.drains) allowed_ = wanted.callers;
    answer_(wanted.call, std::nullopt);
  } else {
    answer_(wanted.call, is_refused ? refused(Refusal::kDenied, error->message()) : no_router());
    std::ignore = offer(offered_, allowed_);
  }
  offers_.pop_front();
  begin_next();
}

}  // namespace sluice::gateway
