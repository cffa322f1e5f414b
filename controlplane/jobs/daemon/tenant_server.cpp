#include "controlplane/jobs/daemon/tenant_server.hpp"

#include <agent.pb.h>
#include <spdlog/spdlog.h>
#include <tuple>
#include <utility>

namespace sluice::jobs {
namespace {

std::string name_query(std::string_view pattern) {
  agent::Resolve query;
  query.mutable_names()->set_pattern(std::string(pattern));
  return query.SerializeAsString();
}

void send_reply(DaemonAgent& agent, std::uint64_t request, const Reply& reply) {
  agentlib::Engine& engine = agent.driver().engine();
  // Callers that do not read their results must not exhaust the memory.
  const bool has_room = !reply || reply->size() < 4096 ||
                        engine.status().memory + reply->size() < engine.options().max_memory;
  const Rejection full{Code::kResend, "out of memory"};
  const Rejection* rejection = !reply ? &reply.error() : has_room ? nullptr : &full;
  auto payload = agentlib::Payload::copy(
      std::as_bytes(std::span(rejection != nullptr ? rejection->text : *reply)));
  if (rejection == nullptr) return void(engine.reply(request, payload, 0));
  engine.reply(request, payload, SLUICE_REFUSE, std::to_underlying(rejection->code));
}

}  // namespace

// The name is the same after a restart, so that the new registration replaces the old one.
TenantServer::TenantServer(SharedPort& port, Broker& broker, const agent::Pass& pass,
                           const std::string& router)
    : port_(port),
      broker_(broker),
      pass_(pass),
      agent_(std::make_shared<DaemonAgent>(port, pass,
                                           fmt::format("{}-{}", router, pass.claims.tenant))) {}

void TenantServer::renew(const agent::Pass& pass) {
  if (std::exchange(pass_, pass) != pass)
    std::ignore = agent_->driver().session().offer_pass(pass, port_.now_ns());
}

std::string TenantServer::refusal() const {
  const auto& error = agent_->session().error();
  return error && !agent_->session().is_registered() ? error->message() : "";
}

void TenantServer::advance() {
  const bool knows_enough = !broker_.database_id().empty() || broker_.is_failing();
  if (port_.now_ns() >= survey_ns_ && agent_->is_ready() && knows_enough) survey();
  update_offer();
  if (!agent_->is_touched()) return;
  while (auto event = agent_->driver().engine().take_event()) {
    if (event->kind == SLUICE_EVENT_MESSAGE) take_request(*event);
    if (event->kind == SLUICE_EVENT_CANCELLED && broker_.active() != nullptr)
      broker_.active()->service.abandon(pass_.claims.tenant, event->id);
  }
}

void TenantServer::survey() {
  const std::uint64_t now_ns = port_.now_ns();
  survey_ns_ = now_ns + 2 * kNsPerSecond;
  replicas_.forget_unused(now_ns);
  agentlib::Driver& driver = agent_->driver();
  driver.cancel_lookup(databases_lookup_);
  driver.cancel_lookup(servers_lookup_);
  const auto on_databases = [this](const Result<std::string_view>& bytes) {
    if (bytes && !broker_.database_id().empty()) take_databases(std::string(*bytes));
  };
  const auto on_servers = [this](const Result<std::string_view>& bytes) {
    agent::ResolveReply reply;
    if (!bytes || !reply.ParseFromString(std::string(*bytes))) return;
    another_serves_ =
        !reply.names().names().empty() && reply.names().names(0).members() > (serves_ ? 1 : 0);
  };
  databases_lookup_ =
      driver.resolve({name_query(fmt::format("{}/*", kCapability)), on_databases}, now_ns);
  if (broker_.error())
    servers_lookup_ = driver.resolve({name_query(kCapability), on_servers}, now_ns);
}

// A newcomer yields to any other database. After a partition, the newer database yields.
void TenantServer::take_databases(const std::string& bytes) {
  agent::ResolveReply reply;
  if (!reply.ParseFromString(bytes)) return;
  const std::string own = fmt::format("{}/{}", kCapability, broker_.database_id());
  const bool is_complete = reply.names().silent().empty() && reply.names().next().empty() &&
                           !port_.attachment().is_out_of_service();
  if (is_complete) has_standby_ = false;
  for (const agent::NameCount& database : reply.names().names()) {
    if (database.name() == own) {
      has_standby_ |= database.members() > (has_joined_ ? 1 : 0);
    } else if (!has_joined_ || database.name() < own) {
      has_found_split_ = true;
    }
  }
  // A slow router may have another database, but a dead one must not keep this daemon from serving.
  constexpr int kMaxIncompleteSurveys = 7;
  if (!is_complete && !has_joined_ && ++incomplete_surveys_ <= kMaxIncompleteSurveys) return;
  if (!has_found_split_ && !std::exchange(has_joined_, true))
    std::ignore = agent_->driver().session().serve(own, port_.now_ns());
}

// If no daemon can use the database, one still answers, so that callers learn the cause at once.
void TenantServer::update_offer() {
  const bool serves = broker_.is_failing() ? !another_serves_ : has_joined_ && broker_.is_leader();
  if (std::exchange(serves_, serves) == serves) return;
  spdlog::info("event={} tenant={}", serves ? "serving" : "not_serving", pass_.claims.tenant);
  agentlib::Session& session = agent_->driver().session();
  session.remember_offers();
  if (!serves) return session.withdraw(std::string(kCapability), port_.now_ns());
  std::ignore = session.serve(std::string(kCapability), port_.now_ns());
}

void TenantServer::take_request(agentlib::Event& event) {
  if (event.id == 0)
    return agent_->driver().engine().done(*event.message, true, std::to_underlying(Code::kInvalid));
  OnReply on_reply = [agent = std::weak_ptr(agent_), request = event.id](const Reply& reply) {
    if (const auto open = agent.lock()) send_reply(*open, request, reply);
  };
  // Another tenant can reach this agent by its name.
  if (event.message->caller && event.message->caller->tenant != pass_.claims.tenant)
    return on_reply(
        std::unexpected(Rejection{Code::kDenied, "this jobs service belongs to another tenant"}));
  if (!serves_)
    return on_reply(
        std::unexpected(Rejection{Code::kResend, "this jobs daemon is not the active one"}));
  broker_.handle(std::move(event.message), std::move(on_reply));
}

}  // namespace sluice::jobs
