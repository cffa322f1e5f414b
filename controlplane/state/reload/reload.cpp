#include "controlplane/state/reload/reload.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <asio/post.hpp>

#include <algorithm>
#include <cstdint>
#include <future>
#include <iterator>

#include "config/change/effects.hpp"
#include "config/change/history.hpp"
#include "config/change/takeover.hpp"
#include "controlplane/state/reload/config_log.hpp"
#include "controlplane/state/reload/lost_addresses.hpp"
#include "controlplane/state/reload/unsealed_agents.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

namespace {

Reloader::Outcome refuse_reload(const Error& error) {
  spdlog::error("event=reload_refused error={}", quoted_value(error.message()));
  return std::unexpected(error);
}

}  // namespace

Reload::Reload(Parts parts)
    : parts_(std::move(parts)),
      reloader_({.load = [this](auto checked) { return load(std::move(checked)); },
                 .on_other_thread =
                     [this](auto work) {
                       before_ = parts_.now.loaded;
                       loader_ = std::jthread(std::move(work));
                     },
                 .post = [this](auto work) { asio::post(parts_.io, std::move(work)); },
                 .apply = [this](auto next, const auto& done) { apply(std::move(next), done); }}) {
  parts_.ports.on_outdated([this] { request([](const auto&) {}); });
}

Result<std::vector<std::string>> Reload::check(const config::Config& next) const {
  const config::Config& now = parts_.now.config;
  if (auto ok = parts_.configurator.check(config::take_over(now, next).config); !ok)
    return std::unexpected(ok.error());
  auto notes = lost_addresses(parts_.registry, now, next);
  std::ranges::move(unsealed_agents(parts_.registry, now, next), std::back_inserter(notes));
  std::ranges::move(config::plaintext_tenant_notes(now, next), std::back_inserter(notes));
  return notes;
}

Reloader::Outcome Reload::request_and_wait(std::optional<CheckedConfig> checked) {
  std::promise<Reloader::Outcome> outcome;
  auto future = outcome.get_future();
  ++commits_;
  asio::post(parts_.io, [this, &outcome, checked = std::move(checked)]() mutable {
    reloader_.request([&outcome](const auto& applied) { outcome.set_value(applied); },
                      std::move(checked));
  });
  auto applied = future.get();
  --commits_;
  return applied;
}

// The end of the trial would undo the change without its author's knowledge. A reload that changes
// nothing passes: the rotation of the log causes one.
Status Reload::check_no_trial() const {
  if (commits_ != 0) return {};
  const auto settled = config::History(parts_.now.file).check_settled();
  const std::string changed = settled ? "" : before_->changed(parts_.now.file);
  if (changed.empty()) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("{}. The change of {} is not in effect, and that file will also be "
                          "rolled back unless the revision is confirmed",
                          settled.error().message(), changed),
              ErrorSource::kConfig);
}

// apply() runs after this on the control thread, so `read_` and `join_` need no lock. If the file
// is written in the meantime, it counts as changed until the next load.
Result<config::Config> Reload::load(std::optional<CheckedConfig> checked) {
  if (auto ok = check_no_trial(); !ok) return std::unexpected(refuse_reload(ok.error()).error());
  const std::uint64_t began_monotonic_ns = monotonic_ns();
  std::uint64_t began_ns = realtime_ns();
  std::string text =
      checked && checked->unwritten ? *checked->unwritten : parts_.now.text_in_file();
  Result<config::Config> next;
  if (checked && checked->text == id_of_name(text)) {
    log_warnings(checked->warnings);
    began_ns -= began_monotonic_ns - checked->read_ns;
    next = std::move(checked->config);
  } else {
    checked.reset();  // its agents may take gigabytes
    next = load_again(parts_.now.file, before_->rules);
  }
  if (!next) return next;
  auto join = parts_.prepare_join(*next);
  if (!join) return std::unexpected(refuse_reload(join.error()).error());
  join_ = std::move(*join);
  read_ = config::copy_loaded(*next, parts_.now.file, std::move(text), began_ns);
  return next;
}

// Checks even what a commit has checked, because peers and agents may have been added since. The
// dataplane changes its ports first, because it can refuse them.
void Reload::apply(config::Config wanted, const Reloader::Done& done) {
  // A member that was not started has the cluster's port, which the next load may need.
  const auto finish = [this, done](const Reloader::Outcome& outcome) {
    join_ = {};
    done(outcome);
  };
  auto plan = parts_.ports.plan(std::move(wanted));
  const config::Config& next = plan.change.taken.config;
  if (auto ok = parts_.configurator.check(next); !ok) return finish(refuse_reload(ok.error()));
  parts_.ports.carry_out(std::move(plan), [this, finish](Result<config::Takeover> taken) {
    if (!taken) return finish(refuse_reload(taken.error()));
    finish(apply_now(std::move(*taken)));
  });
}

Reloader::Outcome Reload::apply_now(config::Takeover taken) {
  auto& [next, differences] = taken;
  ConfigInEffect& now = parts_.now;
  parts_.selectors.change_tenants(tenants_of(next));
  for (const auto& note : lost_addresses(parts_.registry, now.config, next))
    spdlog::warn("event=agents_cut_off message={}", quoted_value(note));
  parts_.ports.place(next.ports);
  parts_.ports.route(next);
  if (auto ok = parts_.configurator.apply(next, {monotonic_ns(), realtime_ns()}); !ok) {
    constexpr auto kInPart =
        "only part of the new configuration is in effect; restart sluice-controlplane";
    return refuse_reload(Error(ok.error()).within(kInPart));
  }
  parts_.groups.configure(addresses_of(next));
  parts_.groups.breaker().configure(next.capabilities);
  parts_.log.set_level(next.log.level);
  parts_.images.set_policy(next);
  parts_.dead_letters.configure(next);
  const std::uint64_t agents_before = config::agents_in(now.config);
  now.config = std::move(next);
  config::release_files(now.config);
  parts_.rules.set(now.config);
  if (join_) join_();
  now.loaded_ns = realtime_ns();
  now.set_loaded(std::exchange(read_, {}));
  now.waiting = differences;
  std::erase_if(now.waiting,
                [](const auto& difference) { return difference.change == config::Change::kLive; });
  log_reload(now.config, differences, agents_before);
  return std::move(differences);
}

}  // namespace sluice::controlplane
