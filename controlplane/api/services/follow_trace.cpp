// The path of one message that was sent with the trace flag: the records of this router and of the
// others.
#include <algorithm>
#include <set>
#include <tuple>

#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/api/services/trace_hub.hpp"
#include "controlplane/cluster/replication/protocol/finder.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/link/link.hpp"

namespace sluice::controlplane {
namespace {

Envelope envelope_of(const api::TraceMessage& message) {
  const std::uint32_t offset = message.steps().empty() ? 0 : message.steps(0).detail();
  return envelope_at(message.before(), offset).value_or(Envelope{});
}

// Sorts the records of a message in the order in which the routers handled it. Each router
// decrements the message's hop limit, so the order is right even if the routers' clocks differ.
// Removes the records of older messages with the same sequence number, which a sender may use
// again.
void put_in_order(std::vector<api::TraceMessage>& way) {
  std::uint64_t latest_ns = 0;
  for (const auto& message : way)
    latest_ns = std::max(latest_ns, envelope_of(message).timestamp_ns.get());
  std::erase_if(way, [&](const auto& message) {
    return envelope_of(message).timestamp_ns.get() != latest_ns;
  });
  std::ranges::sort(way, {}, [](const auto& message) {
    return std::tuple(-int{envelope_of(message).hop_limit}, message.received_ns());
  });
}

// The frame that was sent may have shorter headers than the received one, so it is left out.
void cut_payload(api::TraceMessage& message) {
  const std::size_t offset = message.steps().empty() ? 0 : message.steps(0).detail();
  const bool has_envelope = envelope_at(message.before(), offset).has_value();
  message.mutable_before()->resize(has_envelope ? offset + kEnvelopeBytes : 0);
  message.clear_after();
}

}  // namespace

std::vector<api::TraceMessage> kept_traces(const TraceLog& log, const config::Config& config,
                                           const std::vector<std::string>& ports, const Id& source,
                                           std::uint32_t sequence) {
  std::vector<api::TraceMessage> messages;
  for (const link::TimedTrace& trace : log.find(source, sequence)) {
    fill_trace(trace, ports, messages.emplace_back());
    name_rules(config, messages.back());
    messages.back().set_router(config.router.name);
  }
  return messages;
}

grpc::Status RouterService::follow(grpc::ServerContext& context, const Message& message,
                                   grpc::ServerWriter<api::TraceReply>& writer) {
  if (message.source.is_nil()) {
    return {grpc::StatusCode::INVALID_ARGUMENT, "a sequence number requires a source"};
  }
  api::TraceReply last;
  api::TraceEnd& end = *last.mutable_end();
  auto way = control_.run([&] {
    const config::Config& config = subsystems_.runtime.config();
    if ((subsystems_.link.info().features & link::kFlagTraces) == 0)
      end.add_routers_without_records(config.router.name);
    return kept_traces(subsystems_.traces.log(), config, port_names(subsystems_), message.source,
                       message.sequence);
  });
  const auto others = find_traces_elsewhere(
      control_, subsystems_, {.source = message.source, .sequence = message.sequence});
  for (const std::string& bytes : others.records) {
    api::TraceMessage record;
    if (record.ParseFromString(bytes)) way.push_back(std::move(record));
  }
  put_in_order(way);
  end.mutable_silent_routers()->Add(others.silent.begin(), others.silent.end());
  end.mutable_routers_without_records()->Add(others.unable.begin(), others.unable.end());
  for (auto& record : way) {
    if (!message.with_payload) cut_payload(record);
    api::TraceReply reply;
    *reply.mutable_message() = std::move(record);
    if (!streams_.write(context, writer, reply)) return grpc::Status::OK;
  }
  streams_.write(context, writer, last);
  return grpc::Status::OK;
}

grpc::Status RouterService::ListTraces(grpc::ServerContext*, const api::ListTracesRequest*,
                                       api::ListTracesReply* reply) {
  constexpr std::size_t kMostTraces = 50;
  std::set<std::pair<Id, std::uint32_t>> seen;  // a message that was held has several records
  control_.run([&] {
    subsystems_.traces.log().for_each([&](const link::TimedTrace& trace) {
      const auto envelope = envelope_in(trace.record);
      if (!envelope || !seen.emplace(envelope->source, envelope->sequence.get()).second)
        return true;
      api::TraceMessage record;
      fill_trace(trace, {}, record);
      auto& to = *reply->add_messages();
      to.set_received_ns(record.received_ns());
      to.set_source(bytes_of(envelope->source));
      to.set_source_name(known_name(subsystems_.registry, envelope->source));
      to.set_sequence(envelope->sequence.get());
      to.set_destination(bytes_of(envelope->destination));
      to.set_destination_name(known_name(subsystems_.registry, envelope->destination));
      to.set_verdict(record.verdict());
      to.set_reason(record.drop().reason());
      return seen.size() < kMostTraces;
    });
  });
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
