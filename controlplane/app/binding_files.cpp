#include "controlplane/app/binding_files.hpp"

#include <fcntl.h>
#include <pwd.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <system_error>
#include <tuple>
#include <utility>

#include "config/process/log.hpp"
#include "sluice/agent/binding_file.hpp"
#include "sluice/agent/local_port.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::controlplane {
namespace {

// The text gives the same answers as InBand::do_bindings().
std::string binding_text(const Tenants& tenants, const AddressBook& book) {
  std::vector<Id> servers;
  for (const auto& [id, booked] : book.all())
    if (booked.expression.is_name() && booked.expression.text().starts_with("mcp/"))
      servers.push_back(id);
  std::string text(agent::binding_file::kHeader);
  for (const auto& [number, tenant] : tenants) {
    auto bindings = tenant.bindings;
    for (const Id& server : servers) {
      const auto has_policy = [&](std::uint16_t owner) { return book.has_policy(server, owner); };
      if (has_policy(number) || std::ranges::any_of(tenant.allow, has_policy))
        bindings.try_emplace(server, agent::Binding::kBound);
    }
    for (const auto& [destination, binding] : bindings)
      text += agent::binding_file::line_of(number, destination, binding);
  }
  return text;
}

// Returns 0 or an errno value. The file need not survive a reboot, so it is not synchronised.
int replace_binding_file(const std::string& path, std::string_view text, uid_t owner) {
  const std::string draft = path + ".new";
  ::unlink(draft.c_str());
  const UniqueFd file(::open(draft.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0400));
  if (!file) return errno;
  const auto written = ::write(file.get(), text.data(), text.size());
  if (std::cmp_not_equal(written, text.size())) return written < 0 ? errno : ENOSPC;
  // A control plane that may not do this runs as the same user as its gateway.
  std::ignore = ::fchown(file.get(), owner, ::getegid());
  return ::rename(draft.c_str(), path.c_str()) == 0 ? 0 : errno;
}

uid_t gateway_user() {
  std::array<char, 4096> buffer{};
  passwd entry{};
  passwd* user = nullptr;
  ::getpwnam_r(agent::kGatewayUser, &entry, buffer.data(), buffer.size(), &user);
  return user != nullptr ? user->pw_uid : ::geteuid();
}

}  // namespace

void BindingFiles::withdraw() {
  text_.reset();
  for (const std::string& path : std::exchange(written_, {}))
    ::unlink(path.c_str());
}

void BindingFiles::publish(const config::Config& config, const Tenants& tenants,
                           const AddressBook& book) {
  for (const config::Port& port : config.ports) {
    if (!port.gateway) continue;
    const std::string path = fmt::format("{}/local/{}{}", config.router.run_dir, port.name,
                                         agent::binding_file::kSuffix);
    if (std::ranges::count(written_, path) != 0) continue;
    if (!owner_) owner_ = gateway_user();
    if (!text_) text_ = binding_text(tenants, book);
    const int error = replace_binding_file(path, *text_, *owner_);
    if (error == 0) {
      written_.push_back(path);
      continue;
    }
    ::unlink(path.c_str());  // An earlier process may have left it.
    if (error != ENOENT && !std::exchange(has_warned_, true))
      spdlog::warn("event=bindings_not_saved file={} error={}", quoted_value(path),
                   quoted_value(std::generic_category().message(error)));
  }
}

}  // namespace sluice::controlplane
