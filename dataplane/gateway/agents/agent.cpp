// The life of an agent, and the messages that it receives.
#include "dataplane/gateway/agents/agent.hpp"

#include <algorithm>

#include "dataplane/gateway/agents/pubsub_calls.hpp"
#include "sdk/core/engine/common/replica_tag.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/random.hpp"
#include "sluice/base/stand_in.hpp"

namespace sluice::gateway {
namespace {

constexpr std::uint64_t kOpeningNs = 4 * kNsPerSecond;
constexpr std::uint64_t kUnusedNs = 300 * kNsPerSecond;
constexpr std::uint64_t kClosingNs = 20 * kNsPerSecond;
constexpr std::uint64_t kWithdrawalNs = 50 * kNsPerMs;

agentlib::Identity identity_for(const Account& account, const BindOptions& options) {
  const agent::PassClaims& claims = account.pass.claims;
  std::string instance = options.instance;
  if (instance.empty()) {
    instance =
        account.is_user() ? agent::user_instance(account.user).append(agent::kUserMark) : "gw-";
    instance += agent::pass_id_text(load<std::uint64_t>(random_bytes<8>().data()));
  }
  agentlib::Identity identity;
  identity.name = claims.service + '/' + instance;
  identity.id = id_of_name(identity.name);
  identity.tenant = claims.tenant;
  identity.routers.push_back({account.pool.link().router(), {}});
  identity.pass = account.pass;
  return identity;
}

agentlib::Driver driver_for(const Account& account, const BindOptions& options,
                            agentlib::Network& network) {
  agentlib::Identity identity = identity_for(account, options);
  const AgentPool& pool = account.pool;
  const agentlib::EngineOptions engine{
      .self = identity.id,
      .tenant = identity.tenant,
      .datagram_bytes = pool.link().datagram_bytes(),
      .max_memory = std::uint64_t{pool.limits().pass_memory_mb} << 20,
      .socket_bytes = 512 << 10,  // a twelfth of the ring that all agents share
      .hands_out_parts = true,
      .epoch_ns = pool.clock().epoch_ns() - pool.clock().now_ns(),
      .secret = SipKey::of(random_bytes<16>()),
      .stands_in_for = options.stands_in_for};
  return {std::move(identity), engine, std::nullopt, network};
}

}  // namespace

Failure no_router() {
  return refused(Refusal::kNoRouter, "the gateway's router is not responding");
}

Failure failure_from(agentlib::Failure failure) {
  return {.reason = failure.reason,
          .delivered = failure.delivered,
          .retryable = failure.retryable,
          .detail = std::move(failure.text),
          .code = failure.code,
          .members = std::move(failure.members)};
}

ClientAgent::ClientAgent(std::shared_ptr<Account> account, std::uint16_t port,
                         const BindOptions& options)
    : account_(std::move(account)),
      pool_(account_->pool),
      port_(port),
      is_own_(options.own_agent != nullptr),
      has_chosen_name_(!options.instance.empty()),
      driver_(driver_for(*account_, options, *this)),
      id_(driver_.session().identity().id),
      until_ns_(now_ns() + kOpeningNs),
      timer_(pool_.clock(), [this] { touch(); }) {
  engine().options().may_move = is_own_;
  const std::string& name = session().identity().name;
  const Id replica = options.stands_in_for.empty()
                         ? replica_id(id_, name)
                         : id_of_name(name.substr(0, name.rfind('/') + 1) + options.stands_in_for);
  if (replica != id_) engine().options().replica_tag = agentlib::tag_of(replica);
  if (!options.takes_over) return;
  session().announce_arrival();
  engine().options().broadcasts_from_ns = now_ns();
}

ClientAgent::~ClientAgent() {
  listings_.reset();
  if (is_touched_) std::erase(pool_.touched_, this);
}

Status ClientAgent::send(std::size_t /*router*/, std::span<const agentlib::Datagram> datagrams) {
  if (!is_superseded_) pool_.link().send(port_, datagrams);
  return {};
}

std::uint32_t ClientAgent::datagram_bytes(std::size_t /*router*/) const {
  return pool_.link().datagram_bytes();
}

void ClientAgent::touch() {
  if (!std::exchange(is_touched_, true)) pool_.touched_.push_back(this);
}

AgentOwner* ClientAgent::sole_owner() const noexcept {
  return is_own_ && is_open() && !bindings_.empty() ? bindings_.front()->options_.own_agent
                                                    : nullptr;
}

// ---- Opening and closing.

void ClientAgent::add(AgentBinding& binding) {
  binding.agent_ = this;
  bindings_.push_back(&binding);
}

void ClientAgent::remove(AgentBinding& binding) {
  std::erase(bindings_, &binding);
  if (!bindings_.empty()) return;
  if (is_open()) until_ns_ = now_ns() + kUnusedNs;
  touch();
}

void ClientAgent::take(agentlib::Bytes datagram) {
  touch();
  driver_.take(0, datagram, now_ns());
  if (renewal_) watch_renewal();  // before the client can offer yet another pass
}

void ClientAgent::attached() {
  driver_.attached(0, pool_.link().router(), now_ns());
  touch();
}

void ClientAgent::supersede(ClientAgent& successor) {
  is_superseded_ = true;
  // This one sends no more, and that one has made no call yet.
  agentlib::CallCounts& theirs = successor.engine().call_counts();
  if (theirs.is_on() && engine().call_counts().is_on() &&
      successor.account().pass.claims.tenant == account_->pass.claims.tenant) {
    std::swap(engine().call_counts(), theirs);
  }
  if (is_open()) {
    end(Failure{.reason = SLUICE_CLOSED,
                .delivered = SLUICE_MAYBE_DELIVERED,
                .detail = "another connection has taken this agent's name"});
  }
  touch();
}

void ClientAgent::set_parallel(std::uint32_t count) {
  constexpr std::uint32_t kMost = 100'000;
  engine().limit(agentlib::HandlerSlots::kOthers, count);
  most_waiting_ = std::min(count, kMost);
}

void ClientAgent::drain(std::uint64_t ns) {
  if (!engine().is_draining()) engine().options().close_timeout_ns = ns;
  driver_.drain(now_ns());
  touch();
}

void ClientAgent::await_successor() {
  session().forgo_registration();
  stays_until_ns_ = now_ns() + kNsPerSecond + 2 * session().cluster_round_trip_ns();
}

void ClientAgent::unregister() {
  if (!was_refused_) driver_.unregister(now_ns());
}

std::optional<Failure> ClientAgent::offer_pass(std::shared_ptr<Account> account) {
  const Status ok = session().offer_pass(account->pass, now_ns());
  if (!ok) return account->refusal(Refusal::kBadPass, ok.error().message());
  renewal_ = std::move(account);
  touch();
  return std::nullopt;
}

// Open calls go on counting for the pass with which they began.
void ClientAgent::watch_renewal() {
  const std::optional<Status> outcome = session().take_pass_outcome();
  if (!outcome) return;
  const std::shared_ptr<Account> account = std::exchange(renewal_, nullptr);
  if (!is_open()) return;
  std::optional<Failure> refusal;
  if (*outcome) {
    move_to(account);
  } else {
    const Error& error = outcome->error();
    const bool is_full = error.code() == ErrorCode::kExhausted;
    refusal = account->refusal(is_full             ? Refusal::kInstances
                               : error.retryable() ? Refusal::kNoRouter
                                                   : Refusal::kBadPass,
                               error.message());
  }
  for (AgentBinding* binding : bindings_)
    binding->owner_.on_renewed(refusal);
}

void ClientAgent::move_to(const std::shared_ptr<Account>& account) {
  --account_->registered;
  account_->usage->bindings -= bindings_.size();
  if (account_->shared == this) account_->shared = nullptr;
  account_ = account;
  rights_ = account->rights;
  pool_.note_pass_accepted(*account);
  account->usage->bindings += bindings_.size();
  if (!is_own_ && account->shared == nullptr) account->shared = this;
  for (AgentBinding* binding : bindings_)
    binding->account_ = account;
  memory_.move_to(account);
  listings_memory_.move_to(account);
  if (pubsub_) pubsub_->move_to(account);
}

void ClientAgent::watch_session() {
  if (renewal_) watch_renewal();
  if (const auto ended = account_->expiry_refusal()) return end(ended);
  // What a pass may offer has been checked here, so a denial is never about that.
  const auto& error = session().error();
  const bool is_denied = error && error->code() == ErrorCode::kPermissionDenied;
  if (error && !error->retryable() && (is_denied || !is_offering_)) {
    was_refused_ = state_ == State::kOpening;
    // The client's previous gateway has just withdrawn its capabilities. The next attempt succeeds.
    if (was_refused_ && session().is_outdated())
      return end(refused(Refusal::kNoRouter, error->message()));
    const bool is_full = error->code() == ErrorCode::kExhausted;
    return end(account_->refusal(is_full        ? Refusal::kInstances
                                 : !is_denied   ? Refusal::kDenied
                                 : was_refused_ ? Refusal::kBadPass
                                                : Refusal::kPassEnded,
                                 error->message()));
  }
  if (state_ == State::kOpening && session().is_ready(now_ns())) {
    state_ = State::kOpen;
    was_open_ = true;
    until_ns_ = now_ns() + kUnusedNs;
    for (AgentBinding* binding : bindings_)
      binding->owner_.on_ready();
    pool_.registered(*this);
  }
  if (state_ == State::kOpening && now_ns() >= until_ns_) return end(no_router());
  if (state_ == State::kOpening && error && pool_.is_out_of_service())
    return end(refused(Refusal::kNoRouter, error->message()));
  if (bindings_.empty() && (is_own_ || pool_.is_draining() || now_ns() >= until_ns_))
    end(std::nullopt);
}

void ClientAgent::end(const std::optional<Failure>& failure) {
  const bool was_open = std::exchange(state_, State::kEnded) == State::kOpen;
  pool_.ended(*this, was_open, failure);
  if (!failure) return;
  for (AgentBinding* binding : bindings_)
    binding->owner_.on_end(*failure);
}

// Returns false when nothing is left to send.
bool ClientAgent::keep_closing() {
  if (state_ == State::kEnded) {
    state_ = State::kClosing;
    until_ns_ = now_ns() + kClosingNs;
    listings_.reset();
  }
  if (is_superseded_ || !session().is_registered() || now_ns() >= until_ns_) return false;
  // The client may already be back at another gateway. Once the withdrawal has been sent, any
  // further registration would take the name away from it.
  if (is_own_ && now_ns() + kClosingNs >= until_ns_ + kWithdrawalNs) session().forgo_registration();
  if (session().selectors().wants_any()) driver_.drain(now_ns());
  const bool has_records = driver_.finish_records(now_ns());
  const bool goes_on = !unsent_.empty() || engine().finish(now_ns()) || has_records ||
                       driver_.finish_reports(now_ns()) || now_ns() < stays_until_ns_;
  if (goes_on) driver_.drain(now_ns());
  return goes_on;
}

bool ClientAgent::turn() {
  is_touched_ = false;
  const std::uint64_t now = now_ns();
  driver_.set_unix_time(pool_.clock().epoch_ns(), now);
  driver_.advance(now);
  if (state_ <= State::kOpen) watch_session();
  if (auto& event = driver_.router_event()) {
    AgentOwner* owner = sole_owner();
    if (owner != nullptr && event->kind == SLUICE_EVENT_WARNING) owner->on_event(*event);
    event.reset();
  }
  deliver_events();
  end_concluded();
  if (AgentOwner* owner = sole_owner()) owner->on_turn();
  const bool stays = state_ <= State::kOpen || !bindings_.empty() || keep_closing();
  if (stays || session().is_registered()) driver_.send(now);
  if (!stays) {
    unregister();
    return false;
  }
  // Sending can end a call.
  if (deliver_events()) touch();
  count_memory();
  set_timer();
  return true;
}

void ClientAgent::set_timer() {
  constexpr std::uint64_t kLookNs = 10 * kNsPerMs;
  constexpr std::uint64_t kStepNs = 1 << 26;  // so that quiet agents wake the gateway together
  const std::uint64_t now = now_ns();
  std::uint64_t next = std::min(session().next_ns(), now + 60 * kNsPerSecond);
  if (state_ == State::kOpening || bindings_.empty()) next = std::min(next, until_ns_);
  if (state_ <= State::kOpen) {
    next = std::min(
        next, account_->pass.claims.expires_s * kNsPerSecond - pool_.clock().epoch_ns() + now);
  }
  if (state_ == State::kClosing || !due_.empty()) next = std::min(next, now + kLookNs);
  if (pubsub_) next = std::min(next, pubsub_->next_ns());
  if (!concluded_.empty()) next = std::min(next, concluded_.front().second);
  if (next > now + 8 * kStepNs) next = (next / kStepNs + 1) * kStepNs;
  const std::uint64_t of_driver = driver_.next_ns();
  timer_.at(std::max(of_driver == session().next_ns() ? next : std::min(next, of_driver), now + 1));
}

// Messages from the fleet come unasked. Beyond the agent's share they are turned away as busy;
// an agent that gets far beyond that by replies must go.
void ClientAgent::count_memory() {
  constexpr std::size_t kMuch = 64 << 10;
  const std::size_t before = memory_.bytes();
  // The caches of many publishers must leave room for the messages of their pass.
  if (driver_.publisher_memory() > kMuch / 4 && memory_.excess(0, 25))
    driver_.release_subscriber_cache();
  memory_.set(engine().status().memory + engine().call_counts().memory() +
              driver_.publisher_memory() + unsent_bytes_);
  // An agent leaves as much free as it holds, so that slow clients cannot block healthy ones. The
  // only client of a pass leaves less, for later clients and other passes.
  const bool shares_pass = account_->usage->bindings > bindings_.size();
  const std::size_t reserve = shares_pass ? memory_.bytes() : memory_.bytes() / 8;
  const std::uint32_t room = most_waiting_ - std::min(most_waiting_, client_backlog_);
  engine().options().max_waiting = memory_.bytes() != 0 && memory_.excess(reserve) ? 0 : room;
  if (!is_open() || memory_.bytes() <= std::max(before, kMuch)) return;
  const auto excess = memory_.excess(0, 150);
  if (excess && (is_own_ || excess->refusal == Refusal::kMemory)) end(excess);
}

// ---- Messages.

// Returns whether there was anything.
bool ClientAgent::deliver_events() {
  bool has_any = deliver_replies();
  // The route exists before the router confirms the registration. Early calls wait for the client.
  if (is_own_ && state_ == State::kOpening) return has_any;
  for (const AgentOwner* owner = sole_owner(); owner == nullptr || owner->has_room();
       owner = sole_owner()) {
    auto event = engine().take_event();
    if (!event) break;
    take_event(*event);
    has_any = true;
  }
  return has_any;
}

void ClientAgent::take_event(agentlib::Event& event) {
  if (event.kind == SLUICE_EVENT_WRITABLE) return notify_writable(event.id);
  const bool frees = event.kind == SLUICE_EVENT_ROOM || event.kind == SLUICE_EVENT_CANCELLED;
  if (frees && !send_queued_reply(event.id)) return;
  if (AgentOwner* owner = sole_owner()) return owner->on_event(event);
  if (event.kind != SLUICE_EVENT_MESSAGE) return;
  if (event.id == 0) return engine().done(*event.message, true);
  if (is_own_) drain(kClosingNs);  // or the request would come again at once
  if (is_own_ && engine().turn_back(event.id)) return;
  if (is_own_) return give_up(event.id, "the other agent has disconnected");
  reply(event.id, "the other agent is an HTTP client and cannot receive requests", SLUICE_REFUSE);
}

void ClientAgent::reply(std::uint64_t request, std::string_view part, std::uint32_t flags,
                        std::uint16_t code) {
  touch();
  engine().set_time(now_ns());
  agentlib::Payload payload = agentlib::Payload::copy(bytes_in(part));
  flags |= SLUICE_DONT_WAIT;
  if (!has_queued_reply(request) &&
      engine().reply(request, payload, flags, code) != agentlib::ReplyOutcome::kFull) {
    return;
  }
  unsent_bytes_ += part.size();
  unsent_[request].push_back({std::move(payload), flags, code});
}

void ClientAgent::give_up(std::uint64_t request, std::string_view why) {
  touch();
  engine().set_time(now_ns());
  if (!has_queued_reply(request)) return engine().give_up(request, why);
  unsent_[request].push_back({.part = {}, .flags = 0, .why_lost = std::string(why)});
}

// Returns whether no part is left.
bool ClientAgent::send_queued_reply(std::uint64_t request) {
  const auto kept = unsent_.find(request);
  if (kept == unsent_.end()) return true;
  for (auto& parts = kept->second; !parts.empty(); parts.pop_front()) {
    Unsent& first = parts.front();
    const std::size_t size = first.part.size();
    if (!first.why_lost.empty()) {
      engine().give_up(request, first.why_lost);
    } else if (engine().reply(request, first.part, first.flags, first.code) ==
               agentlib::ReplyOutcome::kFull) {
      return false;
    }
    unsent_bytes_ -= size;
  }
  unsent_.erase(kept);
  return true;
}

}  // namespace sluice::gateway
