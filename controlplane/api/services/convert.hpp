// Converts between the values of the subsystems and the messages of the API. Control thread,
// because it reads the subsystems, unless a comment says otherwise.
#pragma once

#include <grpcpp/support/status.h>

#include <string>

#include "controlplane/api/services/subsystems.hpp"
#include "sluice.pb.h"
#include "sluice/link/drop_reason.hpp"
#include "sluice/link/messages.hpp"

namespace sluice::controlplane {

namespace proto = sluice::api;

struct FoundAgent;
struct Hop;

// Converts an Error to a status of gRPC. Any thread.
grpc::Status to_grpc(const Error& error);
std::string bytes_of(const Id& id);
template <std::size_t N>
std::string text_of(const std::array<char, N>& chars) {
  return {chars.data(), ::strnlen(chars.data(), N)};
}
void fill_differences(const std::vector<config::Difference>& differences,
                      google::protobuf::RepeatedPtrField<proto::ConfigDifference>& to);
// Names the content rule in the steps of a trace; the configuration must be the one in effect.
void name_rules(const config::Config& config, api::TraceMessage& trace);
void fill_trace(const link::TimedTrace& trace, const std::vector<std::string>& ports,
                proto::TraceMessage& to);

std::string port_name(const Subsystems& subsystems, std::uint32_t port);
std::vector<std::string> port_names(const Subsystems& subsystems);
// Returns the index of the port with this name. If there is no such port, the kNotFound error lists
// the existing ports.
Result<std::uint32_t> find_port(const Subsystems& subsystems, const std::string& name);

// Returns the name of the agent or capability with this id; empty if this router has neither.
std::string known_name(const Registry& registry, const Id& id);
void fill_agent(const Subsystems& subsystems, std::uint32_t slot, proto::Agent& to);
void fill_agent(const FoundAgent& agent, proto::Agent& to);  // any thread
// Describes one of the hop's adjacencies, which `handle` identifies.
void fill_adjacency(const Subsystems& subsystems, const Hop& hop, std::uint32_t handle,
                    proto::Adjacency& to);
void fill_peer(const Subsystems& subsystems, std::uint32_t number, proto::Peer& to);
void fill_port(const Subsystems& subsystems, std::uint32_t port, proto::Port& to,
               bool with_driver_counters = false);
void fill_status(const Subsystems& subsystems, proto::StatusReply& to);
void fill_stats(const Subsystems& subsystems, const std::vector<bool>& wanted,
                proto::StatsReply& to);
void fill_drops(const Subsystems& subsystems, const std::vector<bool>& wanted,
                proto::DropsReply& to);
std::string_view remedy_for(DropReason reason) noexcept;  // any thread
// Number of ports of the dataplane, or of the configuration while no dataplane is connected.
std::uint32_t port_count(const Subsystems& subsystems);

}  // namespace sluice::controlplane
