#include "controlplane/cli/setup/plan.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstdlib>

#include "config/gateway.hpp"
#include "config/load/drop_ins.hpp"
#include "config/os/processor.hpp"
#include "controlplane/cli/setup/changes.hpp"
#include "controlplane/cli/setup/configuration.hpp"
#include "controlplane/cli/setup/jobs.hpp"
#include "controlplane/cli/setup/kernel.hpp"
#include "controlplane/cli/setup/needs.hpp"
#include "controlplane/cli/setup/sizing.hpp"

namespace sluice::cli::setup {
namespace {

using config::Taken;
using config::TakenCard;
using config::TakenPages;

class Planner {
 public:
  Planner(System& system, const Wishes& wishes) : system_(system), wishes_(wishes) {}

  Result<Plan> run() {
    if (auto ok = decide(); !ok) return std::unexpected(ok.error());
    add_configuration();
    for (auto& change : returns(system_, before_, after_))
      add(std::move(change), true);
    for (auto& change : link_returns(system_, before_, after_))
      add(std::move(change));
    // From here on, --undo can give back what an interrupted run has taken.
    if (after_.empty() ? !before_.empty() : after_ != before_) {
      add(file_change(system_, std::string(config::kTakenFile),
                      after_.empty() ? MaybeText() : to_text(after_)));
    }
    if (wishes_.boot_loader) {
      if (auto ok = add_boot_loader(); !ok) return std::unexpected(ok.error());
    }
    if (!plan_.starts_after_reboot) {
      add_takings();
      add_links();
    }
    add_agents();
    add_drop_ins();
    add_daemons();
    if (auto ok = has_gateway_ ? add_gateway() : Status(); !ok) {
      if (wishes_.with_gateway) return std::unexpected(ok.error());
      add({"start the gateway", {}, [ok] { return ok; }, {}, true});
    }
    if (running_ != 0 && needs_stop_) {
      const auto old = config::check_text(next_.before.value_or(""), wishes_.file).config;
      if (auto ok = check_sessions(system_, old, next_.config, wishes_.forced); !ok)
        return std::unexpected(ok.error());
    }
    if (auto ok = plan_jobs(system_, wishes_, next_, plan_); !ok)
      return std::unexpected(ok.error());
    plan_.config = std::move(next_.config);
    return std::move(plan_);
  }

 private:
  void add(Change change, bool needs_stop = false) {
    plan_.changes.push_back(std::move(change));
    needs_stop_ = needs_stop_ || needs_stop;
  }

  Status decide() {
    auto record = config::read_taken(system_.machine());
    if (!record) return std::unexpected(record.error());
    const Cards cards = list_cards(system_, *record);
    auto next = configure(system_, cards, wishes_);
    if (!next) return std::unexpected(next.error());
    next_ = std::move(*next);
    plan_.notes = next_.notes;
    if (!next_.is_changed()) plan_.doubts = next_.notes;
    plan_.daemons = std::make_unique<Daemons>(system_, wishes_.file, next_.config.router.run_dir);
    if (auto ok = decide_on_gateway(); !ok) return ok;
    running_ = plan_.daemons->running();
    if (running_ != 0 && !next_.before) {
      return fail(ErrorCode::kAlreadyExists,
                  fmt::format("a router with another configuration is running in {}; stop it first",
                              next_.config.router.run_dir));
    }
    const bool is_ours = record->empty() || record->config_file == wishes_.file;
    if (is_ours) before_ = *record;
    auto needs = needs_of(system_, cards, next_.config, wishes_, before_);
    if (!needs) return std::unexpected(needs.error());
    after_ = std::move(needs->taken);
    plan_.starts_after_reboot = needs->waits_for_iommu;
    plan_.notes.insert(plan_.notes.end(), needs->notes.begin(), needs->notes.end());
    has_all_nics_ = needs->missing.empty();
    if (needs->has_cards && next_.config.dataplane.huge_pages != config::HugePages::kOff)
      after_.pages = choose_pages(system_, next_.config, before_, running_ != 0);
    if (is_ours || after_.empty()) return {};
    return fail(ErrorCode::kAlreadyExists,
                fmt::format("this machine is set up for the router of {0}; first run: sluice setup "
                            "--undo --config {0}",
                            record->config_file));
  }

  // A gateway that is configured is a part of the router, also without --gateway.
  Status decide_on_gateway() {
    const std::string file = plan_.daemons->gateway_file();
    const auto text = text_of_file(system_, file);
    const auto gateway = config::parse_gateway(text.value_or(""), file);
    // The folder may have the files of several routers.
    const bool is_configured =
        text && (!gateway || gateway->router.starts_with(next_.config.router.run_dir + "/"));
    if (next_.is_changed() && (wishes_.with_gateway || is_configured)) {
      if (auto ok = add_gateway_port(next_, wishes_.file); !ok) return ok;
    }
    const bool has_port = std::ranges::any_of(next_.config.ports, &config::Port::gateway);
    has_gateway_ = wishes_.with_gateway || (is_configured && has_port);
    if (is_configured && !has_gateway_) {
      plan_.notes.push_back(fmt::format(
          "The gateway of {} has no port; to add one, run: sluice setup --gateway", file));
    } else if (text && has_port && !has_gateway_) {
      plan_.notes.push_back(fmt::format(
          "The gateway of {} is not started, because its gateway.router is not in {}/local", file,
          next_.config.router.run_dir));
    }
    return {};
  }

  void add_configuration() {
    if (!next_.is_changed()) return;
    const auto& tenants = next_.config.tenants;
    // A key that is there already may be from another router of the cluster. The missing key of an
    // older tenant is not replaced: that would end all of its tokens.
    const auto old = config::parse(next_.before.value_or(""), wishes_.file);
    if (!old || old->tenants.empty()) {
      const auto path = beside(wishes_.file, tenants.front().token_key_file);
      if (!system_.machine().exists(path))
        add(secret_change(system_, path, "a new key for tenant " + tenants.front().name, new_key));
    }
    add(configuration_change(system_, wishes_.file, next_), true);
  }

  Status add_boot_loader() {
    const config::CoreSet workers(next_.config.dataplane.workers.begin(),
                                  next_.config.dataplane.workers.end());
    std::string words(config::iommu_setup(system_.machine()).boot_parameters);
    if (can_isolate(system_, workers))
      words += fmt::format(" isolcpus={0} nohz_full={0} rcu_nocbs={0}", config::to_string(workers));
    if (!system_.machine().exists("/usr/sbin/update-grub")) {
      return fail(ErrorCode::kUnsupported,
                  "--boot-loader supports only GRUB, and update-grub is not installed; add this to "
                  "the kernel's command line yourself, and reboot: " +
                      words);
    }
    const auto text = fmt::format("GRUB_CMDLINE_LINUX=\"$GRUB_CMDLINE_LINUX {}\"\n", words);
    if (text_of_file(system_, kGrubFile) != text) add(grub_change(system_, text));
    if (!system_.line("/proc/cmdline").contains(words))
      plan_.notes.emplace_back("The kernel's new command line takes effect at the next boot.");
    return {};
  }

  void add_takings() {
    System& system = system_;
    for (const TakenPages& pages : after_.pages) {
      const auto now = number_in(system.line(pages_file(system, pages.node)));
      const bool is_known = std::ranges::find(before_.pages, pages) != before_.pages.end();
      const bool is_freed =
          !is_known &&
          std::ranges::find(before_.pages, pages.node, &TakenPages::node) != before_.pages.end();
      if (now >= pages.total && !is_freed) continue;
      add({fmt::format("reserve {} MiB of huge pages on node {}", 2 * (pages.total - pages.before),
                       pages.node),
           {},
           [&system, pages] { return take_pages(system, pages); },
           [&system, pages, is_known] {
             return is_known ? Status() : give_pages_back(system, pages);
           }});
    }
    const bool unsafe = after_.no_iommu;
    for (const TakenCard& card : after_.cards) {
      if (is_bound(system, card) || !system.machine().pci_device(card.address)) continue;
      // A router that runs without a card of the record takes it when it is there.
      const bool is_awaited =
          std::ranges::count(before_.cards, card.address, &TakenCard::address) != 0;
      add({fmt::format("give {} to vfio-pci{}", label_of(card),
                       unsafe ? " or uio_pci_generic, without an IOMMU" : ""),
           {},
           [&system, card, unsafe] { return take_card(system, card, unsafe); },
           [&system, card, ends = unsafe && !system.machine().vfio_without_iommu()] {
             const auto ok = give_card_back(system, card);
             return ok && ends ? demand_iommu(system) : ok;
           }},
          !is_awaited);
    }
  }

  void add_links() {
    System& system = system_;
    for (const auto& link : after_.links) {
      if (!system.machine().has_interface(link)) continue;
      if (takes_advertised_route(system, link) &&
          system.machine().writable(advertised_route_switch(link))) {
        add({fmt::format("stop {} from accepting a default route from IPv6 router advertisements",
                         link),
             {},
             [&system, link] { return refuse_advertised_route(system, link); },
             [&system, link] { return allow_advertised_route(system, link); }});
      }
      const auto flags = system.line("/sys/class/net/" + link + "/flags");
      if ((std::strtoul(flags.c_str(), nullptr, 16) & 1) != 0) continue;  // IFF_UP
      add({"bring up " + link, {}, [&system, link] { return system.switch_on(link); }, {}});
    }
  }

  bool is_outdated(const std::string& path) const {
    return needs_renewal(system_, path, next_.config.tenants.front(), wishes_.file);
  }

  // Returns whether the file has a pass that is due for renewal.
  bool add_renewal(const std::string& path) {
    auto text = renewed_text(system_, path, next_.config.tenants.front(), wishes_.file);
    if (!text) return false;
    const auto writing = [&system = system_, path](std::string content) {
      return [&system, path, content = std::move(content)] {
        return system.rewrite_file(path, content);
      };
    };
    add({"renew the pass in " + path,
         {},
         writing(std::move(*text)),
         writing(system_.machine().read(path))});
    return true;
  }

  // A configuration that setup has not touched gets no new files, and neither does a router in
  // service whose files somebody has deleted.
  void add_agents() {
    for (auto& agent : first_agents(next_.config, wishes_.file)) {
      const bool exists = system_.machine().exists(agent.file);
      const bool is_renewed = !next_.is_changed() && add_renewal(agent.file);
      if (next_.is_changed() || (!is_renewed && is_outdated(agent.file)) ||
          (!exists && running_ == 0 && next_.is_from_setup())) {
        add(secret_change(
            system_, agent.file, "the agent " + agent.name,
            [&system = system_, agent, tenant = next_.config.tenants.front(), file = wishes_.file] {
              return agent_text(system, agent, tenant, file);
            }));
      } else if (!exists) {
        continue;
      }
      plan_.agents.push_back(std::move(agent));
    }
  }

  // They hold from the dataplane's next start on. One that runs has what its ports need.
  void add_drop_ins() {
    if (!plan_.daemons->has_units()) return;
    const auto needed =
        config::needed_drop_ins(next_.config, wishes_.file, after_.no_iommu, system_.machine());
    for (auto& change : drop_in_changes(system_, needed, has_all_nics_))
      add(std::move(change));
    for (auto& change : store_mount_changes(system_, next_.config.store.directory))
      add(std::move(change));
  }

  void add_daemons() {
    Daemons* const daemons = plan_.daemons.get();
    const auto start = [daemons] { return daemons->start(); };
    const auto stop = [daemons] { return daemons->stop(); };
    const bool stops = running_ != 0 && needs_stop_;
    if (stops) plan_.changes.insert(plan_.changes.begin(), {"stop the router", {}, stop, start});
    if (!daemons->has_units()) {
      plan_.notes.push_back(fmt::format(
          "No systemd unit runs this router. Its logs are {}. After a boot, start it with: sluice "
          "setup{}",
          Daemons::log_of("sluice-*"),
          wishes_.file == config::kDefaultPath ? "" : " --config " + wishes_.file));
    } else if (!daemons->is_enabled()) {
      add({"enable the units sluice-dataplane and sluice-controlplane",
           {},
           [daemons] { return daemons->enable(true); },
           [daemons] { return daemons->enable(false); }});
    }
    if (plan_.starts_after_reboot || (running_ == 2 && !stops)) return;
    // A daemon that ran before, such as a dataplane that forwards alone, is left running.
    add({"start the router",
         {},
         start,
         running_ == 0 || stops ? std::function<Status()>(stop) : nullptr});
  }

  // A router that is in service gets the port without a restart.
  Status add_gateway_port_later() {
    next_.before = next_.text;
    if (auto ok = add_gateway_port(next_, wishes_.file); !ok || !next_.is_changed()) return ok;
    Change change = configuration_change(system_, wishes_.file, next_);
    if (!plan_.starts_after_reboot) {
      change = followed_by(system_, std::move(change),
                           {"sluice", "--config", wishes_.file, "config", "reload"});
    }
    add(std::move(change));
    return {};
  }

  Status add_gateway() {
    if (!system_.must_run({"sluice-gateway", "--version"}))
      return fail(ErrorCode::kNotFound, "the gateway needs the package sluice-gateway");
    if (auto ok = next_.is_changed() ? Status() : add_gateway_port_later(); !ok) return ok;
    const config::Config& config = next_.config;
    Daemons* const daemons = plan_.daemons.get();
    const std::string file = daemons->gateway_file();
    const auto port = std::ranges::find_if(config.ports, &config::Port::gateway);
    const auto old = text_of_file(system_, file);
    const auto text =
        old ? *old
            : config::change_gateway("", file,
                                     {{"router", config.router.run_dir + "/local/" + port->name}});
    const auto gateway = text ? config::parse_gateway(*text, file) : std::unexpected(text.error());
    if (!gateway) return std::unexpected(gateway.error());
    if (!old) add(file_change(system_, file, *text));
    plan_.gateway_url = gateway->url;
    const std::string pass = beside(wishes_.file, "first/gateway.pass");
    const bool gets_pass = !first_agents(config, wishes_.file).empty() &&
                           (!old || (!add_renewal(pass) && is_outdated(pass)));
    if (gets_pass) {
      add(secret_change(system_, pass, "a pass that may call every service in the first tenant",
                        [&system = system_, config, path = wishes_.file] {
                          return first_pass(system, config, path);
                        }));
    }
    if (gets_pass || system_.machine().exists(pass)) plan_.gateway_pass = pass;
    hide_keys();
    if (plan_.starts_after_reboot) {
      add({"enable the gateway", {}, [daemons] { return daemons->enable_at_boot(kGateway); }, {}});
    } else if (!daemons->runs(kGateway)) {
      add({"start the gateway",
           {},
           [daemons] { return daemons->start_gateway(); },
           [daemons] { return daemons->stop(kGateway); },
           !wishes_.with_gateway});
    }
    return {};
  }

  // The gateway's unit hides the file only until that is replaced.
  void hide_keys() {
    const auto is_within = [](const config::Tenant& tenant) {
      return (!tenant.token_key.empty() && tenant.token_key_file.empty()) ||
             (!tenant.previous_token_key.empty() && tenant.previous_token_key_file.empty());
    };
    const std::string& file = wishes_.file;
    if (std::ranges::none_of(next_.config.tenants, is_within) || !system_.all_can_read(file))
      return;
    add({fmt::format("hide {}, which contains keys, from the gateway and other users", file),
         {},
         [&system = system_, file] { return system.hide_file(file); },
         {}});
  }

  System& system_;
  const Wishes& wishes_;
  Configuration next_;
  Taken before_;
  Taken after_;
  Plan plan_;
  int running_ = 0;
  bool needs_stop_ = false;
  bool has_gateway_ = false;
  bool has_all_nics_ = true;  // Otherwise, it is unknown which drop-ins are needless.
};

}  // namespace

Result<Plan> plan_setup(System& system, const Wishes& wishes) {
  return Planner(system, wishes).run();
}

Result<Plan> plan_undo(System& system, const std::string& file, const Words& forced) {
  auto taken = config::read_taken(system.machine());
  if (!taken) return std::unexpected(taken.error());
  Plan plan;
  if (!taken->empty() && taken->config_file != file) {
    plan.notes.push_back(
        fmt::format("The router of {0} keeps its NICs and huge pages. To undo that, too: sluice "
                    "setup --undo --config {0}",
                    taken->config_file));
    *taken = {};
  }
  const bool is_configured = system.machine().exists(file);
  if (!is_configured && taken->empty()) return plan;
  // Even an invalid file has the values that could be read.
  plan.config = config::check_text(system.machine().read(file), file).config;
  if (auto ok = check_sessions(system, plan.config, {}, forced); !ok)
    return std::unexpected(ok.error());
  plan.daemons = std::make_unique<Daemons>(system, file, plan.config.router.run_dir);
  Daemons* const daemons = plan.daemons.get();
  if (system.machine().exists(daemons->gateway_file()) && daemons->runs(kGateway)) {
    plan.changes.push_back(
        {"stop the gateway", {}, [daemons] { return daemons->stop(kGateway); }, {}});
  }
  plan_jobs_undo(system, plan);
  const bool is_enabled = daemons->has_units() && daemons->is_enabled();
  if (is_enabled || daemons->running() != 0 || !taken->empty())
    plan.changes.push_back({"stop the router", {}, [daemons] { return daemons->stop(); }, {}});
  if (is_enabled) {
    plan.changes.push_back({"disable the units sluice-dataplane and sluice-controlplane",
                            {},
                            [daemons] { return daemons->enable(false); },
                            {}});
  }
  for (auto& change : returns(system, *taken, {}))
    plan.changes.push_back(std::move(change));
  std::ranges::move(link_returns(system, *taken, {}), std::back_inserter(plan.changes));
  if (daemons->has_units()) {
    std::ranges::move(drop_in_changes(system, {}, true), std::back_inserter(plan.changes));
    std::ranges::move(store_mount_changes(system, {}), std::back_inserter(plan.changes));
  }
  if (taken->boot_loader && system.machine().exists(kGrubFile))
    plan.changes.push_back(grub_change(system, std::nullopt));
  if (!taken->empty())
    plan.changes.push_back(file_change(system, std::string(config::kTakenFile), std::nullopt));
  // An orderly stop removes the footprint. This comes last, because it needs a valid file.
  if (daemons->running() < 2 &&
      system.machine().exists(plan.config.router.run_dir + "/dataplane.footprint")) {
    plan.changes.push_back({"remove what the dataplane has left behind",
                            {},
                            [&system, file] {
                              return system.must_run(
                                  {"sluice-dataplane", "--clean", "--config", file});
                            },
                            {}});
  }
  // After a failure, what was given back stays so; the record remains for another attempt.
  for (auto& change : plan.changes)
    change.take_back = nullptr;
  if (!taken->cards.empty()) {
    plan.notes.emplace_back(
        "A NIC returns to the kernel without its addresses, unless a network manager sets them.");
  }
  if (is_configured && !plan.changes.empty()) {
    plan.notes.push_back(fmt::format(
        "{}, the keys and the router's data are kept; `sluice setup` starts the router again.",
        file));
  }
  return plan;
}

Result<Plan> plan_drop_ins(System& system, const std::string& file, const Taken& taken) {
  if (!system.machine().exists(file))
    return fail(ErrorCode::kNotFound, file + " does not exist; run: sluice setup");
  // Even an invalid file has the values that could be read.
  const auto config = config::check_text(system.machine().read(file), file).config;
  Plan plan;
  plan.changes = drop_in_changes(
      system, config::needed_drop_ins(config, file, taken.no_iommu, system.machine()), false);
  if (!plan.changes.empty())
    plan.notes.emplace_back("To apply this change, run: systemctl restart sluice-dataplane");
  std::ranges::move(store_mount_changes(system, config.store.directory),
                    std::back_inserter(plan.changes));
  return plan;
}

Status carry_out(System& system, const Plan& plan, const std::function<void(const Change&)>& tell) {
  const bool can_return = std::ranges::any_of(
      plan.changes, [](const Change& change) { return change.take_back != nullptr; });
  for (std::size_t done = 0; done < plan.changes.size(); ++done) {
    tell(plan.changes[done]);
    auto made = plan.changes[done].make();
    if (!made && plan.changes[done].stands_alone) {
      return fail(ErrorCode::kUnavailable,
                  fmt::format("the router is set up, but '{}' has failed: {}",
                              plan.changes[done].what, made.error().message()));
    }
    if (made && can_return) made = system.check_interrupt();
    if (made) continue;
    std::string remains;
    bool any = false;
    for (std::size_t i = done + 1; i-- > 0;) {
      const Change& change = plan.changes[i];
      any = any || change.take_back;
      if (const auto ok = change.take_back ? change.take_back() : Status(); !ok)
        remains += fmt::format("\ncould not roll back '{}': {}", change.what, ok.error().message());
    }
    if (remains.empty() && any) remains = "\nthe changes above were rolled back";
    return fail(ErrorCode::kUnavailable, made.error().message() + remains);
  }
  return {};
}

}  // namespace sluice::cli::setup
