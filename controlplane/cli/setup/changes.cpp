#include "controlplane/cli/setup/changes.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "config/change/history.hpp"
#include "controlplane/cli/setup/kernel.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/random.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli::setup {
namespace {

using config::Taken;
using config::TakenCard;
using config::TakenPages;

Status put_file(const System& system, const std::string& path, const MaybeText& text) {
  return text ? system.write_file(path, *text, 0644) : system.remove_file(path);
}

// Replaces the text of a configuration, and keeps the old one for `sluice config rollback`.
Status revise(const System& system, const std::string& file, const std::string& text,
              const char* how) {
  config::History history(system.machine().path(file));
  const auto lock = history.lock();
  if (!lock) return std::unexpected(lock.error());
  if (auto ok = history.check_settled(); !ok) return ok;
  if (const auto now = history.text(); now && *now == text) return {};
  const auto revision = history.replace(
      {.revision = {.time_ns = realtime_ns(), .by = "root", .how = how, .text = text}});
  return revision ? Status() : std::unexpected(revision.error());
}

std::string escaped_for_unit(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    if (c == '%') escaped += '%';
    if (c == '"' || c == '\\') escaped += '\\';
    escaped += c;
  }
  return escaped;
}

}  // namespace

MaybeText text_of_file(const System& system, const std::string& path) {
  return system.machine().exists(path) ? MaybeText(system.machine().read(path)) : std::nullopt;
}

Change file_change(System& system, const std::string& path, const MaybeText& text) {
  return {
      (text ? "write " : "remove ") + path, text.value_or(""),
      [&system, path, text] { return put_file(system, path, text); },
      [&system, path, old = text_of_file(system, path)] { return put_file(system, path, old); }};
}

Change followed_by(System& system, Change change, const Words& program) {
  change.what += fmt::format(", and run {}", fmt::join(program, " "));
  for (auto* action : {&change.make, &change.take_back}) {
    *action = [&system, program, first = *action] {
      const auto ok = first();
      return ok ? system.must_run(program) : ok;
    };
  }
  return change;
}

Change grub_change(System& system, const MaybeText& text) {
  return followed_by(system, file_change(system, kGrubFile, text), {"update-grub"});
}

static Change unit_change(System& system, const std::string& path, const MaybeText& text) {
  auto change = file_change(system, path, text);
  if (!system.machine().exists("/run/systemd/system")) return change;
  return followed_by(system, std::move(change), {"systemctl", "daemon-reload"});
}

std::vector<Change> store_mount_changes(System& system, const std::string& directory) {
  const std::string path = "/etc/systemd/system/sluice-controlplane.service.d/sluice-store.conf";
  MaybeText text;
  if (directory.starts_with('/') && directory != "/var/lib/sluice/store" &&
      !directory.contains('\n')) {
    text = fmt::format(
        "# Written by `sluice setup` for store.directory.\n[Unit]\nRequiresMountsFor=\"{}\"\n",
        escaped_for_unit(directory));
  }
  if (text == text_of_file(system, path)) return {};
  return {unit_change(system, path, text)};
}

std::vector<Change> jobs_drop_in_changes(System& system, const config::Jobs& jobs) {
  const std::string path = "/etc/systemd/system/sluice-jobs.service.d/sluice-directory.conf";
  MaybeText text;
  if (jobs.directory != config::Jobs().directory && !jobs.directory.contains('\n')) {
    text = fmt::format(
        "# Written by `sluice setup` for jobs.directory.\n[Unit]\nRequiresMountsFor=\"{0}\"\n"
        "[Service]\nReadWritePaths=\"{0}\"\n",
        escaped_for_unit(jobs.directory));
  }
  if (text == text_of_file(system, path)) return {};
  return {unit_change(system, path, text)};
}

std::vector<Change> drop_in_changes(System& system,
                                    const std::vector<const config::DropIn*>& needed, bool only) {
  std::vector<Change> changes;
  for (const auto& drop_in : config::all_drop_ins()) {
    const bool is_needed = std::ranges::find(needed, &drop_in) != needed.end();
    const auto text = is_needed ? MaybeText(drop_in.text()) : std::nullopt;
    if (text == text_of_file(system, drop_in.path()) || (!is_needed && !only)) continue;
    changes.push_back(unit_change(system, drop_in.path(), text));
  }
  return changes;
}

Change secret_change(System& system, const std::string& path, const std::string& what,
                     std::function<Result<std::string>()> text) {
  return {fmt::format("write {}: {}", path, what),
          {},
          [&system, path, text = std::move(text)]() -> Status {
            const auto secret = text();
            if (!secret) return std::unexpected(secret.error());
            return system.write_file(path, *secret, 0600);
          },
          [&system, path, old = text_of_file(system, path)] {
            return old ? system.write_file(path, *old, 0600) : system.remove_file(path);
          }};
}

Result<std::string> new_key() {
  return hex_of(random_bytes<32>()) + "\n";
}

Change configuration_change(System& system, const std::string& file, const Configuration& next) {
  if (!next.before) {
    // It may get keys later, which the gateway's user must not be able to read.
    Change change = file_change(system, file, next.text);
    change.make = [&system, file, write = change.make] {
      const auto ok = write();
      return ok ? system.hide_file(file) : ok;
    };
    return change;
  }
  // The text may have keys in it, so only the parts that setup sets are shown.
  const auto shown = config::show_yaml(next.config);
  std::string content;
  bool is_ours = false;
  for (const auto& line : split(shown, '\n')) {
    if (!line.starts_with(' ')) is_ours = has({"router:", "dataplane:", "ports:"}, line);
    if (is_ours) content += line + "\n";
  }
  return {fmt::format("change {}; `sluice config history` keeps the old text", file), content,
          [&system, file, text = next.text] { return revise(system, file, text, "setup"); },
          [&system, file, text = *next.before] {
            return revise(system, file, text, "setup taken back");
          }};
}

std::string label_of(const TakenCard& card) {
  return card.name.empty() ? card.address : fmt::format("{} ({})", card.name, card.address);
}

std::vector<Change> returns(System& system, const Taken& before, const Taken& after) {
  std::vector<Change> changes;
  for (const TakenCard& card : before.cards) {
    const auto kept = std::ranges::find(after.cards, card.address, &TakenCard::address);
    if (kept != after.cards.end() || card.driver == kVfio) continue;
    changes.push_back({fmt::format("give {} back to {}", label_of(card),
                                   card.driver.empty() ? "the kernel" : card.driver),
                       {},
                       [&system, card] { return give_card_back(system, card); },
                       [&system, card, bound = is_bound(system, card), unsafe = before.no_iommu] {
                         return bound ? take_card(system, card, unsafe) : Status();
                       }});
  }
  if (before.no_iommu && !after.no_iommu) {
    changes.push_back(
        {"make vfio require an IOMMU again", {}, [&system] { return demand_iommu(system); }, {}});
  }
  for (const TakenPages& pages : before.pages) {
    if (std::ranges::find(after.pages, pages) != after.pages.end()) continue;
    if (pages.total == pages.before) continue;
    changes.push_back({fmt::format("free {} MiB of huge pages on node {}",
                                   2 * (pages.total - pages.before), pages.node),
                       {},
                       [&system, pages] { return give_pages_back(system, pages); },
                       [&system, pages] { return take_pages(system, pages); }});
  }
  return changes;
}

std::vector<Change> link_returns(System& system, const Taken& before, const Taken& after) {
  std::vector<Change> changes;
  for (const auto& link : before.links) {
    if (has(after.links, link) || takes_advertised_route(system, link) ||
        !takes_advertised_route(system, "default") || !system.machine().has_interface(link)) {
      continue;
    }
    changes.push_back(
        {fmt::format("let {} accept default routes from IPv6 router advertisements again", link),
         {},
         [&system, link] { return allow_advertised_route(system, link); },
         [&system, link] { return refuse_advertised_route(system, link); }});
  }
  return changes;
}

}  // namespace sluice::cli::setup
