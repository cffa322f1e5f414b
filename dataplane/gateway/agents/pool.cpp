#include "dataplane/gateway/agents/pool.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "config/tool_passes.hpp"
#include "dataplane/gateway/agents/agent.hpp"
#include "sluice/agent/conversation.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/random.hpp"

namespace sluice::gateway {
namespace {

// Messages for an agent that has gone may still come, until its lease ends.
constexpr std::uint64_t kPortRestNs = 60 * kNsPerSecond;
constexpr std::uint64_t kGoodPassNs = 300 * kNsPerSecond;
constexpr std::uint64_t kBadPassNs = 2 * kNsPerSecond;  // a revocation can be undone
constexpr std::uint64_t kSweepNs = 10 * kNsPerSecond;

}  // namespace

Account::Account(AgentPool& its_pool, const Id& its_key, agent::Pass its_pass, const Token* token)
    : pool(its_pool),
      key(its_key),
      pass(std::move(its_pass)),
      rights(
          std::make_shared<const Rights>(pass.claims, token != nullptr ? &token->rights : nullptr)),
      usage(std::make_shared<AccountUsage>()) {
  if (token == nullptr) return;
  user = token->user;
  conversation = agent::conversation_key(pass.claims.service + '/' + user);
  usage = pool.users_.try_emplace(user, usage).first->second.lock();
}

Account::~Account() {
  pool.accounts_.erase(key);
  if (is_user() && usage.use_count() == 1) pool.users_.erase(user);
}

// After a 401 a client would have its user sign in again and again.
Failure Account::refusal(Refusal why, std::string detail) const {
  if (!is_user() || (why != Refusal::kBadPass && why != Refusal::kPassEnded))
    return refused(why, std::move(detail));
  return refused(Refusal::kUsersPass, "the gateway's pass for users was rejected: " + detail);
}

std::optional<Failure> Account::expiry_refusal() const {
  if (pool.clock().epoch_ns() < pass.claims.expires_s * kNsPerSecond) return std::nullopt;
  return refusal(Refusal::kPassEnded, "the pass has expired: its validity ended at " +
                                          agent::pass_date_text(pass.claims.expires_s) +
                                          "; renew it with 'sluice pass renew FILE'");
}

void MemoryCharge::set(std::size_t bytes) noexcept {
  const std::size_t more = bytes - std::exchange(bytes_, bytes);  // wraps if it is less
  account_->usage->memory += more;
  account_->pool.counters().memory += more;
}

void MemoryCharge::move_to(std::shared_ptr<Account> account) noexcept {
  account_->usage->memory -= bytes_;
  account_ = std::move(account);
  account_->usage->memory += bytes_;
}

std::optional<Failure> MemoryCharge::try_set(std::size_t bytes) {
  if (auto refusal = bytes > bytes_ ? excess(bytes - bytes_) : std::nullopt) return refusal;
  set(bytes);
  return std::nullopt;
}

std::optional<Failure> MemoryCharge::excess(std::size_t more, std::size_t percent) const {
  const config::GatewayLimits& limits = account_->pool.limits();
  const auto share = [&](std::size_t mb) { return (mb << 20) * percent / 100; };
  if (account_->usage->memory + more > share(limits.pass_memory_mb)) {
    return refused(
        Refusal::kPassMemory,
        fmt::format("the messages of one {} may use at most {} MiB of the gateway's memory",
                    account_->kind(), limits.pass_memory_mb));
  }
  if (account_->pool.counters().memory + more <= share(limits.memory_mb)) return std::nullopt;
  return refused(Refusal::kMemory, "the gateway has no memory for more messages at present");
}

AgentBinding::AgentBinding(std::shared_ptr<Account> account, BindOptions options,
                           BindingOwner& owner)
    : account_(std::move(account)), options_(std::move(options)), owner_(owner) {
  ++account_->usage->bindings;
}

AgentBinding::~AgentBinding() {
  --account_->usage->bindings;
  if (agent_ != nullptr) {
    agent_->remove(*this);
  } else {
    std::erase(account_->waiting, this);
  }
}

bool AgentBinding::is_ready() const noexcept {
  return agent_ != nullptr && agent_->is_open();
}

AgentPool::AgentPool(const config::GatewayLimits& limits, Clock& clock, RouterConnection& link,
                     CheckLimits& checks, PortRange ports)
    : limits_(limits),
      clock_(clock),
      link_(link),
      checks_(checks),
      first_port_(ports.first),
      sweeper_(clock, [this] { sweep(); }),
      by_port_(ports.last - first_port_ + 1) {
  // An earlier gateway may have had the same address.
  const std::size_t first = load<std::uint16_t>(random_bytes<2>().data());
  for (std::size_t i = 0; i < by_port_.size(); ++i) {
    const std::size_t port = first_port_ + (first + i) % by_port_.size();
    free_ports_.push_back({static_cast<std::uint16_t>(port), 0});
  }
  sweep();
}

AgentPool::~AgentPool() = default;

std::expected<std::shared_ptr<Account>, Failure> AgentPool::account_of(std::string_view text,
                                                                       const Token* token) {
  if (auto denial = token != nullptr ? token->denial() : std::nullopt)
    return std::unexpected(*std::move(denial));
  const Id key =
      token == nullptr
          ? id_of_name(text)
          : id_of_name(fmt::format("{} {} {}\n{}", text, agent::user_instance(token->user),
                                   fmt::join(token->rights.call, " "),
                                   fmt::join(token->rights.tools, "\n")));
  const auto known = accounts_.find(key);
  std::shared_ptr<Account> account = known == accounts_.end() ? nullptr : known->second.lock();
  if (!account) {
    auto pass = agent::parse_pass(text);
    if (!pass) return std::unexpected(refused(Refusal::kBadPass, pass.error().message()));
    // The router may know the claim, and rely on the gateway to enforce it.
    if (pass->claims.has_unknown) {
      return std::unexpected(refused(
          Refusal::kBadPass, "the pass has a claim that this gateway's release does not know"));
    }
    config::drop_no_call(pass->claims);
    account = std::make_shared<Account>(*this, key, std::move(*pass), token);
    accounts_[key] = account;
  }
  if (auto ended = account->expiry_refusal()) return std::unexpected(*std::move(ended));
  return account;
}

std::optional<Failure> AgentPool::refusal_of_binding(const Account& account) const {
  if (account.usage->bindings < limits_.pass_connections) return std::nullopt;
  return refused(Refusal::kPassConnections, fmt::format("one {} may have at most {} connections",
                                                        account.kind(), limits_.pass_connections));
}

std::expected<std::unique_ptr<AgentBinding>, Failure> AgentPool::bind(std::string_view text,
                                                                      BindOptions options,
                                                                      BindingOwner& owner) {
  if (is_draining_ && options.own_agent)
    return std::unexpected(refused(Refusal::kClosing, "this gateway is stopping"));
  auto account = account_of(text, options.token.get());
  if (!account) return std::unexpected(std::move(account.error()));
  // The name says who the user is, so a client can only come back to one of its own.
  if (options.token && !options.token->owns(options.instance)) options.instance.clear();
  if (!options.instance.empty() || (options.token && !options.token->owns(options.stands_in_for)))
    options.stands_in_for.clear();
  if (!options.instance.empty()) {
    const auto ok = check_agent_name((*account)->pass.claims.service + '/' + options.instance);
    if (!ok) return std::unexpected(refused(Refusal::kInvalid, ok.error().message()));
  }
  if (auto refusal = refusal_of_binding(**account)) return std::unexpected(std::move(*refusal));
  auto binding = std::make_unique<AgentBinding>(std::move(*account), std::move(options), owner);
  if (auto refusal = assign_agent(*binding)) return std::unexpected(std::move(*refusal));
  return binding;
}

std::optional<Failure> AgentPool::renew(AgentBinding& binding, std::string_view text,
                                        const Token* token) {
  auto found = account_of(text, token);
  if (!found) return std::move(found.error());
  const Account& account = **found;
  if (account.user != binding.account_->user)
    return refused(token ? Refusal::kBadToken : Refusal::kBadPass,
                   "a connection cannot switch to another user");
  const bool is_counted = account.usage == binding.account_->usage;
  if (auto refusal = is_counted ? std::nullopt : refusal_of_binding(account)) return refusal;
  const Verdict* verdict = verdict_of(account.key);
  if (verdict != nullptr && verdict->refusal) return verdict->refusal;
  if (link_.is_lost()) return no_router();
  const bool is_known = account.registered != 0 || verdict != nullptr;
  if (auto refusal = is_known ? std::nullopt : count_check(account, binding.options_.from))
    return refusal;
  if (auto refusal = count_request(*binding.account_)) return refusal;
  return binding.agent().offer_pass(std::move(*found));
}

std::optional<Failure> AgentPool::move_to_pass(AgentBinding& binding, std::string_view text,
                                               const Token& token) {
  if (binding.agent().is_renewing()) return std::nullopt;
  auto account = account_of(text, &token);
  if (!account) return std::move(account.error());
  return binding.agent().offer_pass(*std::move(account));
}

bool AgentPool::may_log(const std::string& subject) {
  const std::uint64_t now_ns = clock_.now_ns();
  std::erase_if(logged_ns_, [&](const auto& one) { return now_ns >= one.second; });
  constexpr std::size_t kMostLines = 20;  // in a minute
  return logged_ns_.size() < kMostLines &&
         logged_ns_.emplace(subject, now_ns + 60 * kNsPerSecond).second;
}

const AgentPool::Verdict* AgentPool::verdict_of(const Id& key) const {
  const auto at = verdicts_.find(key);
  return at == verdicts_.end() || at->second.until_ns <= clock_.now_ns() ? nullptr : &at->second;
}

// Gives the binding its agent, or lets it wait until the pass has been checked.
std::optional<Failure> AgentPool::assign_agent(AgentBinding& binding) {
  Account& account = *binding.account_;
  if (!binding.options_.own_agent && account.shared != nullptr) {
    account.shared->add(binding);
    return std::nullopt;
  }
  if (account.verifier != nullptr) {
    account.waiting.push_back(&binding);
    return std::nullopt;
  }
  const Verdict* verdict = verdict_of(account.key);
  if (verdict != nullptr && verdict->refusal) return verdict->refusal;
  if (link_.is_lost()) return no_router();
  // The router takes datagrams to its own UDP port for those of another router.
  if (!free_ports_.empty() && free_ports_.front().port == link_.router().port)
    free_ports_.pop_front();
  if (agent_count_ >= limits_.agents || free_ports_.empty() ||
      free_ports_.front().from_ns > clock_.now_ns()) {
    return refused(Refusal::kAgents, "the gateway has no capacity for another agent at the moment");
  }
  const bool is_known = account.registered != 0 || verdict != nullptr;
  if (auto refusal = is_known ? std::nullopt : count_check(account, binding.options_.from))
    return refusal;
  if (auto refusal = count_request(account)) return refusal;
  const std::uint16_t port = free_ports_.front().port;
  free_ports_.pop_front();
  auto& made = by_port_[port - first_port_];
  made = std::make_unique<ClientAgent>(binding.account_, port, binding.options_);
  ++agent_count_;
  if (!binding.options_.own_agent) account.shared = made.get();
  if (!is_known) account.verifier = made.get();
  made->add(binding);
  made->touch();
  return std::nullopt;
}

std::optional<Failure> AgentPool::count_request(const Account& account) {
  constexpr std::uint32_t kPerSecond = 100;
  const auto verdict = verdicts_.find(account.key);
  if (verdict == verdicts_.end()) return std::nullopt;
  // All its connections may come at once, with a few offers each.
  RateLimit& limit = verdict->second.requests;
  limit.set(4 * std::max(limits_.pass_connections, kPerSecond), kNsPerSecond / kPerSecond);
  if (limit.allow(clock_.now_ns())) return std::nullopt;
  return refused(Refusal::kPassRequests,
                 fmt::format("one {} may cause at most 100 new agents, capability updates and "
                             "router queries per second",
                             account.kind()));
}

// Counts a pass about which the router must be asked, or refuses it. A user's token has counted.
std::optional<Failure> AgentPool::count_check(const Account& account, const IpAddress& from) {
  return account.is_user() ? std::nullopt : checks_.count_pass(from);
}

// The router has registered one more agent with this pass.
void AgentPool::note_pass_accepted(Account& account) {
  ++account.registered;
  Verdict& verdict = verdicts_[account.key];
  verdict.until_ns = clock_.now_ns() + kGoodPassNs;
  verdict.refusal.reset();
}

void AgentPool::registered(ClientAgent& agent) {
  Account& account = agent.account();
  note_pass_accepted(account);
  if (account.is_user()) on_user_verdict(agent, nullptr);
  // A client that comes back may be quicker than the end of its old connection.
  if (ClientAgent* older = std::exchange(by_id_[agent.id()], &agent)) older->supersede(agent);
  if (account.verifier == &agent) release_waiting(account, std::nullopt);
}

void AgentPool::ended(ClientAgent& agent, bool was_registered,
                      const std::optional<Failure>& failure) {
  Account& account = agent.account();
  if (account.shared == &agent) account.shared = nullptr;
  if (was_registered) --account.registered;
  const auto refusal = failure ? failure->refusal : std::nullopt;
  if (refusal == Refusal::kBadPass || refusal == Refusal::kPassEnded ||
      refusal == Refusal::kUsersPass) {
    if (account.registered == 0) verdicts_.erase(account.key);
    if (account.is_user()) on_user_verdict(agent, &*failure);
    // The router may have refused only the name that a client has chosen.
    if (account.registered == 0 && !agent.has_chosen_name())
      verdicts_[account.key] = {
          clock_.now_ns() + kBadPassNs,
          account.is_user() ? *failure : refused(Refusal::kBadPass, failure->detail)};
  } else if (was_registered && verdicts_.contains(account.key)) {
    verdicts_[account.key].until_ns = clock_.now_ns() + kGoodPassNs;
  }
  if (account.verifier != &agent) return;
  release_waiting(account, refusal == Refusal::kNoRouter ? failure : std::nullopt);
}

void AgentPool::release_waiting(Account& account, const std::optional<Failure>& failure) {
  account.verifier = nullptr;
  while (account.verifier == nullptr && !account.waiting.empty()) {
    AgentBinding& binding = *account.waiting.front();
    account.waiting.pop_front();
    if (const auto refusal = failure ? failure : assign_agent(binding)) {
      binding.owner_.on_end(*refusal);
    } else if (binding.is_ready()) {
      binding.owner_.on_ready();
    }
  }
}

void AgentPool::remove(ClientAgent& agent) {
  const std::uint16_t port = agent.port();
  if (const auto at = by_id_.find(agent.id()); at != by_id_.end() && at->second == &agent)
    by_id_.erase(at);
  // Otherwise strangers could use up the ports.
  if (!agent.was_open()) {
    free_ports_.push_front({port, 0});
  } else {
    free_ports_.push_back({port, clock_.now_ns() + kPortRestNs});
  }
  --agent_count_;
  by_port_[port - first_port_].reset();
}

void AgentPool::take(std::uint16_t port, agentlib::Bytes datagram) {
  const std::size_t index = port - first_port_;
  if (index < by_port_.size() && by_port_[index]) by_port_[index]->take(datagram);
}

void AgentPool::attached() {
  for (const auto& agent : by_port_)
    if (agent) agent->attached();
}

void AgentPool::work() {
  while (!touched_.empty()) {
    ClientAgent& agent = *touched_.front();
    touched_.pop_front();
    if (!agent.turn()) remove(agent);
  }
}

void AgentPool::drain() {
  is_draining_ = true;
  for (const auto& agent : by_port_)
    if (agent) agent->touch();
}

void AgentPool::leave() {
  for (const auto& agent : by_port_)
    if (agent) agent->unregister();
}

void AgentPool::sweep() {
  std::erase_if(verdicts_, [&](const auto& one) {
    const bool is_in_use = !one.second.refusal && accounts_.contains(one.first);
    return one.second.until_ns <= clock_.now_ns() && !is_in_use;
  });
  agentlib::free_spare_blocks(clock_.now_ns());
  sweeper_.after(kSweepNs);
}

}  // namespace sluice::gateway
