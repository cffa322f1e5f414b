#include "dataplane/app/port_changer.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "config/process/log.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::dataplane {

PortChanger::~PortChanger() {
  task_.finish();
  if (plan_) close_ports(std::move(plan_->opened));
  close_ports(std::move(closing_));
}

void PortChanger::request(const link::ObjectId& id, UniqueFd file) {
  if (!is_idle() || holds_) {
    next_id_ = id;
    next_file_ = std::move(file);
    return;
  }
  id_ = id;
  first_round_ = parts_.watch.rounds();
  file_ = std::move(file);
  on_thread(Step::kOpening, [this] {
    const auto text = link::read_text(file_.get());
    plan_ =
        text ? open_ports(*text, parts_.ports, parts_.pools, parts_.machine, checked_)
             : fail(ErrorCode::kInvalidArgument,
                    "the dataplane cannot read the port configuration sent by the control plane");
    if (plan_) outcome_ = set_mtus();
    if (plan_ && outcome_) outcome_ = change_devices();
  });
}

void PortChanger::hold(bool on) {
  holds_ = on;
  if (on) next_file_ = UniqueFd();
  if (!on && next_file_) request(next_id_, std::exchange(next_file_, UniqueFd()));
}

void PortChanger::on_thread(Step step, std::function<void()> work) {
  step_ = step;
  task_.start(std::move(work));
}

std::vector<std::uint16_t> PortChanger::turn() {
  if (step_ == Step::kIdle) return {};
  if (step_ == Step::kHandingOver) {
    if (std::ranges::all_of(parts_.workers, [](auto& worker) { return worker->has_taken_ports(); }))
      part();
    return {};
  }
  if (!task_.is_done() || awaits_progress()) return {};
  task_.finish();
  if (step_ == Step::kOpening && plan_) return take_over();
  answer(plan_ ? outcome_ : Status(std::unexpected(plan_.error())));
  return {};
}

void PortChanger::answer(const Status& outcome) {
  using Outcome = link::PortsOutcome;
  link::PortsAnswer answer{.outcome = Outcome::kDone, .reason = {}};
  if (outcome) answer.reason = fmt::format("{}", fmt::join(plan_->waiting, " "));
  if (!outcome) {
    const bool later = outcome.error().code() == ErrorCode::kUnsupported;
    answer = {later ? Outcome::kRestart : Outcome::kRefused, outcome.error().message()};
    spdlog::warn("event=ports_not_changed reason={}", quoted_value(answer.reason));
  } else if (!added_.empty() || !plan_->removed.empty() || !plan_->changed.empty()) {
    spdlog::info("event=ports_changed added={} removed={} changed={} needs_restart={}",
                 added_.size(), plan_->removed.size(), plan_->changed.size(),
                 quoted_value(answer.reason));
  }
  link::write_text(file_.get(), link::to_text(answer));
  parts_.apply.answer_ports(id_);
  file_ = UniqueFd();
  step_ = Step::kIdle;
  if (next_file_) request(next_id_, std::exchange(next_file_, UniqueFd()));
}

// ---- the steps of a change ---------------------------------------------------------------------

bool PortChanger::needs_workers() const {
  return plan_ && (!plan_->opened.empty() || !plan_->removed.empty());
}

// A hung worker would never adopt another set of ports, and the change could not be undone. So it
// waits until every worker has either run since the request or been found hung.
bool PortChanger::awaits_progress() const {
  return step_ == Step::kOpening && needs_workers() && parts_.watch.rounds() < first_round_ + 2 &&
         parts_.watch.require_progress().has_value();
}

std::vector<std::uint16_t> PortChanger::take_over() {
  before_.clear();
  added_.clear();
  if (outcome_ && needs_workers()) outcome_ = parts_.watch.require_progress();
  if (outcome_) change_all();
  if (outcome_) outcome_ = add_all();
  if (outcome_) remove_all();
  const bool others = !added_.empty() || !leaving_.empty();
  if (outcome_ && others) outcome_ = parts_.wiring.connect_ports(parts_.ports);
  if (!outcome_) {
    undo();
    return {};
  }
  if (others) {
    hand_over();
  } else {
    parts_.apply.ports_changed(0);
    answer({});
  }
  return added_;
}

// On the thread, because drivers and the kernel can take their time.
Status PortChanger::set_mtu(std::uint16_t index, std::uint32_t mtu) const {
  const auto ok = parts_.ports.at(index)->set_mtu(mtu);
  return ok ? parts_.host.interfaces()[index].set_mtu(mtu) : ok;
}

// If a card must be stopped for another MTU, leaves that change to a restart.
Status PortChanger::set_mtus() {
  resized_.clear();
  for (ChangedPort& next : plan_->changed) {
    const std::uint32_t before = parts_.ports.at(next.index)->wanted.mtu;
    if (before == next.wanted.mtu) continue;
    resized_.push_back(next.index);
    const auto ok = set_mtu(next.index, next.wanted.mtu);
    if (ok) continue;
    if (ok.error().code() != ErrorCode::kUnsupported)
      return fail(ok.error(), "port " + next.wanted.name);
    plan_->waiting.push_back(fmt::format("ports[{}].mtu", next.place));
    next.wanted.mtu = before;
  }
  return {};
}

// Ports are enabled and disabled in a second pass, so that a rejected setting takes no link down.
Status PortChanger::change_devices() const {
  for (const bool switches : {false, true}) {
    for (const ChangedPort& next : plan_->changed) {
      OpenPort& port = *parts_.ports.at(next.index);
      config::Port wanted = next.wanted;
      if (!switches) wanted.enabled = port.wanted.enabled;
      if (auto ok = port.change(wanted); !ok) return fail(ok.error(), "port " + wanted.name);
    }
  }
  return {};
}

void PortChanger::change(const ChangedPort& next) {
  OpenPort& port = *parts_.ports.at(next.index);
  if (port.wanted.mtu != next.wanted.mtu)
    parts_.tables.adjacencies.set_mtu(next.index, static_cast<std::uint16_t>(next.wanted.mtu));
  port.wanted = next.wanted;
  port.renew_attempts();
  parts_.ports.publish(next.index);
}

void PortChanger::change_all() {
  for (const auto& next : plan_->changed) {
    before_.push_back({next.index, parts_.ports.at(next.index)->wanted, next.place});
    change(next);
  }
}

Status PortChanger::add_all() {
  for (auto& [port, interface] : plan_->opened) {
    const auto index = free_index();
    if (!index) {
      return fail(ErrorCode::kExhausted,
                  fmt::format("the router can have at most {} ports", kMaxPorts),
                  ErrorSource::kConfig);
    }
    const std::uint32_t kernel_index = interface.index();
    parts_.ports.add(*index, std::move(port));
    parts_.status.port[*index].host_ifindex = kernel_index;
    parts_.status.counters[link::kManagerCounters].port[*index] = {};
    parts_.host.exchange(*index, std::move(interface));
    added_.push_back(*index);
  }
  plan_->opened.clear();
  return {};
}

void PortChanger::remove_all() {
  for (const auto index : plan_->removed)
    leaving_.push_back({index, parts_.ports.remove(index)});
}

// Undoes a change that has not reached the workers yet.
void PortChanger::undo() {
  for (auto& [index, port] : std::exchange(leaving_, {}))
    parts_.ports.add(index, std::move(port));
  for (const auto index : std::exchange(added_, {}))
    closing_.push_back(take_out(index, parts_.ports.remove(index)));
  for (const auto& before : before_)
    change(before);
  // Closes the opened ports that were not given an index.
  for (auto& opened : std::exchange(plan_->opened, {}))
    if (opened.port) closing_.push_back(std::move(opened));
  on_thread(Step::kClosing, [this] {
    for (const auto index : resized_)
      (void)set_mtu(index, parts_.ports.at(index)->wanted.mtu);
    for (const ChangedPort& changed : plan_->changed) {
      OpenPort& port = *parts_.ports.at(changed.index);
      (void)port.change(port.wanted);
    }
    close_ports(std::exchange(closing_, {}));
  });
}

void PortChanger::hand_over() {
  parts_.apply.ports_changed(0);  // the workers must know the roles of new ports
  std::uint32_t fresh = 0;
  for (const auto index : added_)
    fresh |= std::uint32_t{1} << index;
  const auto& contexts = parts_.wiring.workers();
  for (std::size_t i = 0; i < parts_.workers.size(); ++i)
    parts_.workers[i]->change_ports(*contexts[i], fresh);
  step_ = Step::kHandingOver;
}

// Removes the leaving ports, which the workers no longer use.
void PortChanger::part() {
  std::uint32_t gone = 0;
  for (const auto& leaving : leaving_)
    gone |= std::uint32_t{1} << leaving.index;
  parts_.apply.ports_changed(gone);
  for (auto& [index, port] : std::exchange(leaving_, {}))
    closing_.push_back(take_out(index, std::move(port)));
  if (closing_.empty()) return answer({});
  on_thread(Step::kClosing, [this] { close_ports(std::exchange(closing_, {})); });
}

NewPort PortChanger::take_out(std::uint16_t index, std::unique_ptr<OpenPort> port) {
  parts_.ports.forget(index, *port);
  return {std::move(port), parts_.host.exchange(index, HostInterface())};
}

// An index is free when no next hop leads to the port that had it before.
std::optional<std::uint16_t> PortChanger::free_index() const {
  for (std::uint16_t index = 0; index < kMaxPorts; ++index) {
    if (parts_.ports.at(index) == nullptr && !parts_.tables.adjacencies.leads_through(index))
      return index;
  }
  return std::nullopt;
}

}  // namespace sluice::dataplane
