#include "controlplane/cli/router/rates.hpp"

#include <google/protobuf/descriptor.h>

#include <algorithm>

#include "controlplane/cli/shell/text.hpp"

namespace sluice::cli {
namespace {

// Subtracts all unsigned 64-bit fields of a message; returns false if a field has decreased.
bool subtract(const google::protobuf::Message& before, google::protobuf::Message& now) {
  using Field = google::protobuf::FieldDescriptor;
  const auto& type = *now.GetDescriptor();
  const auto& reflection = *now.GetReflection();
  for (int i = 0; i < type.field_count(); ++i) {
    const Field* field = type.field(i);
    if (field->is_repeated() || field->cpp_type() != Field::CPPTYPE_UINT64) continue;
    if (field->has_presence() && !reflection.HasField(now, field)) continue;
    const std::uint64_t old = reflection.GetUInt64(before, field);
    const std::uint64_t value = reflection.GetUInt64(now, field);
    if (value < old) return false;
    reflection.SetUInt64(&now, field, value - old);
  }
  return true;
}

const api::PortStats* find_port(const auto& reply, std::string_view port) {
  const auto found = std::ranges::find(reply.ports(), port, &api::PortStats::port);
  return found == reply.ports().end() ? nullptr : &*found;
}

const api::WorkerStats* find_worker(const api::StatsReply& reply, std::uint32_t index) {
  const auto found = std::ranges::find(reply.workers(), index, &api::WorkerStats::index);
  return found == reply.workers().end() ? nullptr : &*found;
}

// Returns nullopt if the port is new, or if its counters were reset.
std::optional<api::PortStats> port_growth(const api::PortStats* old, const api::PortStats& now) {
  const auto counters =
      old == nullptr ? std::nullopt : counters_growth(old->counters(), now.counters());
  if (!counters) return std::nullopt;
  api::PortStats growth;
  growth.set_port(now.port());
  growth.set_missed(now.missed() - std::min(old->missed(), now.missed()));
  *growth.mutable_counters() = *counters;
  if (auto losses = now.losses(); now.has_losses() && subtract(old->losses(), losses))
    *growth.mutable_losses() = losses;
  for (int i = 0; i < std::min(old->queues_size(), now.queues_size()); ++i) {
    if (auto queue = now.queues(i); subtract(old->queues(i), queue)) *growth.add_queues() = queue;
  }
  return growth;
}

}  // namespace

std::optional<api::PortCounters> counters_growth(const api::PortCounters& before,
                                                 const api::PortCounters& now) {
  api::PortCounters growth = now;
  if (!subtract(before, growth)) return std::nullopt;
  for (auto& drop : *growth.mutable_drops()) {
    const auto old = std::ranges::find(before.drops(), drop.reason(), &api::DropCount::reason);
    if (old == before.drops().end()) continue;
    if (old->count() > drop.count()) return std::nullopt;
    drop.set_count(drop.count() - old->count());
  }
  return growth;
}

bool Rates::next(const api::StatsReply& now) {
  const auto before = std::exchange(before_, now);
  growth_.Clear();
  restarted_ = before && before->dataplane_instance() != now.dataplane_instance();
  if (!before || restarted_ || now.taken_ns() <= before->taken_ns()) return false;
  seconds_ = static_cast<double>(now.taken_ns() - before->taken_ns()) / 1e9;
  for (const auto& port : now.ports()) {
    const auto* old = find_port(*before, port.port());
    const auto growth = port_growth(old, port);
    if (!growth) {
      restarted_ = restarted_ || old != nullptr;
      continue;
    }
    *growth_.add_ports() = *growth;
  }
  growth_.set_tsc_hz(now.tsc_hz());
  for (const auto& worker : now.workers()) {
    const auto* old = find_worker(*before, worker.index());
    api::WorkerStats growth = worker;
    if (old == nullptr || !subtract(*old, growth)) continue;
    growth.clear_ports();
    for (const auto& port : worker.ports()) {
      if (const auto own = port_growth(find_port(*old, port.port()), port))
        *growth.add_ports() = *own;
    }
    *growth_.add_workers() = std::move(growth);
  }
  return true;
}

const api::PortStats* Rates::port(std::string_view name) const {
  return find_port(growth_, name);
}

const api::WorkerStats* Rates::worker(std::uint32_t index) const {
  return find_worker(growth_, index);
}

std::optional<double> Rates::busy(std::uint32_t index) const {
  const auto* found = worker(index);
  if (found == nullptr || growth_.tsc_hz() == 0) return std::nullopt;
  const double cycles = seconds_ * static_cast<double>(growth_.tsc_hz());
  return std::min(1.0, static_cast<double>(found->busy_tsc()) / cycles);
}

std::string count_text(std::uint64_t count, const Rates* rates) {
  return rates == nullptr ? with_commas(count) : scaled_text(rates->per_second(count));
}

WorkerCost cost_of(const api::WorkerStats& worker) {
  const auto ratio = [](double part, double whole) {
    return whole > 0 ? std::optional(part / whole) : std::nullopt;
  };
  WorkerCost cost;
  const auto ran = static_cast<double>(worker.ran_ns());
  const auto waited = static_cast<double>(worker.waited_ns());
  const auto frames = static_cast<double>(worker.frames());
  cost.lost_core = ratio(waited, ran + waited);
  cost.messages_per_burst = ratio(frames, static_cast<double>(worker.bursts()));
  cost.cycles_per_message =
      ratio(static_cast<double>(worker.busy_tsc()) * (1 - cost.lost_core.value_or(0)), frames);
  if (frames == 0) cost.messages_per_burst.reset();
  return cost;
}

}  // namespace sluice::cli
