#include "controlplane/jobs/daemon/agents.hpp"

#include <algorithm>
#include <utility>
#include "sluice/agent/job_protocol.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/random.hpp"

namespace sluice::jobs {
namespace {

agentlib::Driver driver_for(SharedPort& port, const agent::Pass& pass,
                            const std::string& instance) {
  agentlib::Identity identity;
  identity.name = pass.claims.service + '/' + instance;
  identity.id = id_of_name(identity.name);
  identity.tenant = pass.claims.tenant;
  identity.routers.push_back({port.attachment().router(), {}});
  identity.pass = pass;
  const agentlib::EngineOptions options{.self = identity.id,
                                        .tenant = identity.tenant,
                                        .datagram_bytes = port.datagram_bytes(0),
                                        .max_memory = 128 << 20,
                                        .max_waiting = 100'000,
                                        .socket_bytes = 512 << 10,
                                        .hands_out_parts = true,
                                        .secret = SipKey::of(random_bytes<16>())};
  return {std::move(identity), options, std::nullopt, port};
}

}  // namespace

DaemonAgent::DaemonAgent(SharedPort& port, const agent::Pass& pass, const std::string& instance)
    : port_(port), driver_(driver_for(port, pass, instance)) {
  driver_.session().share_endpoint();
  driver_.set_unix_time(port.unix_ns_, port.now_ns_);
  port.agents_[session().identity().id] = this;
  if (pass.claims.service == kDaemonService) port.servers_[pass.claims.tenant] = this;
}

DaemonAgent::~DaemonAgent() {
  driver_.send(port_.now_ns_);
  driver_.unregister(port_.now_ns_);
  port_.agents_.erase(session().identity().id);
  std::erase_if(port_.servers_, [this](const auto& entry) { return entry.second == this; });
}

Status SharedPort::send(std::size_t /*router*/, std::span<const agentlib::Datagram> datagrams) {
  if (attachment_->is_up()) attachment_->send(datagrams);
  return {};
}

std::uint32_t SharedPort::datagram_bytes(std::size_t /*router*/) const {
  return attachment_->datagram_bytes() != 0 ? attachment_->datagram_bytes()
                                            : agentlib::EngineOptions().datagram_bytes;
}

DaemonAgent* SharedPort::receiver_of(agentlib::Bytes datagram) const {
  if (datagram.size() < kEnvelopeBytes) return nullptr;
  const auto envelope = load<Envelope>(datagram.data());
  if (const auto named = agents_.find(envelope.destination); named != agents_.end())
    return named->second;
  const auto server = servers_.find(envelope.tenant.get());
  return server != servers_.end() && (envelope.flags & message_flag::kCapability) != 0
             ? server->second
             : nullptr;
}

void SharedPort::receive(std::uint64_t now_ns, std::uint64_t unix_ns) {
  now_ns_ = now_ns;
  unix_ns_ = unix_ns;
  bool has_more = true;
  for (int batch = 0; has_more && batch < 8; ++batch) {
    datagrams_.clear();
    has_more = attachment_->receive(datagrams_);
    for (const agentlib::Bytes datagram : datagrams_)
      if (DaemonAgent* agent = receiver_of(datagram)) agent->driver().take(0, datagram, now_ns);
  }
  attachment_->go_on(now_ns);
  const bool has_attached = attachment_->has_come_up();
  for (const auto& [id, agent] : agents_) {
    if (has_attached) agent->driver().attached(0, attachment_->router(), now_ns);
    if (!agent->is_touched_ && now_ns < agent->next_ns_) continue;
    agent->driver().set_unix_time(unix_ns, now_ns);
    agent->driver().advance(now_ns);
  }
}

std::uint64_t SharedPort::flush() {
  std::uint64_t next_ns = attachment_->next_ns();
  for (const auto& [id, agent] : agents_) {
    if (std::exchange(agent->is_touched_, false)) {
      agent->driver_.send(now_ns_);
      // Sending can end a call, and its owner must then get another turn.
      const bool has_events = agent->driver_.engine().events() != 0;
      agent->next_ns_ =
          std::min(agent->driver_.next_ns(), has_events ? now_ns_ + kNsPerMs : UINT64_MAX);
    }
    next_ns = std::min(next_ns, agent->next_ns_);
  }
  return next_ns;
}

}  // namespace sluice::jobs
