#include "dataplane/app/footprint.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>
#include <iomanip>
#include <sstream>
#include <utility>

#include "config/os/whole_file.hpp"
#include "config/process/log.hpp"
#include "dataplane/app/socket_files.hpp"
#include "dataplane/io/ports.hpp"

namespace sluice::dataplane {
namespace {

bool is_known(Remnant::Kind kind) noexcept {
  using enum Remnant::Kind;
  return kind == kInterface || kind == kFilter || kind == kXdpProgram || kind == kSocket;
}

// Adds what the device of a port has made, and the sockets that it may have made.
void add_remnants(const OpenPort& port, const std::string& identity, const config::Router& router,
                  std::vector<Remnant>& all) {
  using enum Remnant::Kind;
  if (port.dark) return;
  if (port.wire().kind == WireKind::kSockets)
    all.push_back({kFilter, port.interface, port.interface_index, 0, identity});
  if (port.xdp_program != 0)
    all.push_back({kXdpProgram, port.interface, port.interface_index, port.xdp_program, identity});
  for (std::size_t i = 0; port.bond && i < port.bond->members().size(); ++i) {
    const auto& member = port.bond->members()[i];
    if (member && member->interface_index() != 0)
      all.push_back({kFilter, member->interface(), member->interface_index(), 0, identity});
  }
  for (const auto& text : devices_of(port.wanted)) {
    const auto device = parse_device(text);
    if (!device || device->is_pci()) continue;
    const auto socket = device->driver->is_local ? local_socket(router, port.wanted.name)
                                                 : socket_file_of(*device).value_or("");
    if (!socket.empty()) all.push_back({kSocket, socket, 0, 0, identity});
  }
}

Status write_whole(const std::string& path, const std::string& text) {
  auto file = config::WholeFile::create(path);
  if (!file) return std::unexpected(file.error());
  if (auto ok = file->write(text); !ok) return ok;
  return file->commit();
}

}  // namespace

std::string identity_of(const config::Port& port) {
  auto text = fmt::format("{} {} {} {}", port.host_interface, port.device,
                          fmt::join(port.members, " "), port.vlan);
  for (const auto& prefix : port.addresses)
    text += " " + config::to_string(prefix);
  return text;
}

std::string footprint_file(const config::Router& router) {
  return router.run_dir + "/dataplane.footprint";
}

std::string kernel_place() {
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  struct stat space{};
  ::stat("/proc/self/ns/net", &space);
  return fmt::format("{}/{}", boot, space.st_ino);
}

std::string footprint_text(const std::string& place, const std::vector<Remnant>& remnants) {
  std::ostringstream out;
  out << std::quoted(place) << '\n';
  for (const auto& one : remnants) {
    out << std::to_underlying(one.kind) << ' ' << std::quoted(one.name) << ' ' << one.index << ' '
        << one.program << ' ' << std::quoted(one.port) << '\n';
  }
  return out.str();
}

std::vector<Remnant> parse_footprint(const std::string& place, const std::string& text) {
  std::vector<Remnant> remnants;
  std::istringstream in(text);
  std::string written_at;
  if (!(in >> std::quoted(written_at)) || written_at != place) return remnants;
  Remnant one;
  char kind = 0;
  while (in >> kind >> std::quoted(one.name) >> one.index >> one.program >> std::quoted(one.port)) {
    one.kind = static_cast<Remnant::Kind>(kind);
    if (is_known(one.kind)) remnants.push_back(one);  // a later release may have more
  }
  return remnants;
}

Footprint::~Footprint() {
  disk_.finish();
  if (!written_.empty()) ::unlink(file_.c_str());
}

void Footprint::follow(const Ports& ports, const link::StatusRegion& status) {
  std::vector<Remnant> all;
  for (std::uint16_t index = 0; index < ports.count(); ++index) {
    const OpenPort* port = ports.at(index);
    if (port == nullptr) continue;
    const auto identity = identity_of(port->wanted);
    all.push_back({Remnant::Kind::kInterface, port->wanted.host_interface,
                   status.port[index].host_ifindex, 0, identity});
    add_remnants(*port, identity, ports.options().config->router, all);
  }
  disk_.post("footprint", [this, all = std::move(all)] { write(all); });
}

void Footprint::write(std::vector<Remnant> remnants) {
  for (Remnant& one : remnants)
    if (one.kind == Remnant::Kind::kSocket) one.index = socket_inode(one.name);
  std::erase_if(remnants, [](const Remnant& one) {
    return one.kind == Remnant::Kind::kSocket && one.index == 0;
  });
  auto text = footprint_text(place_, remnants);
  if (text == written_) return;
  if (const auto ok = write_whole(file_, text); ok) {
    written_ = std::move(text);
  } else if (!std::exchange(has_warned_, true)) {
    spdlog::warn(
        "event=footprint_not_written error={} effect=\"after a crash, interfaces of ports that "
        "were changed meanwhile must be deleted by hand\"",
        quoted_value(ok.error().message()));
  }
}

}  // namespace sluice::dataplane
