#include "controlplane/state/records/state_file.hpp"

#include <spdlog/spdlog.h>

#include <utility>

#include "config/os/read_file.hpp"
#include "config/os/whole_file.hpp"
#include "config/process/log.hpp"

namespace sluice::controlplane {

std::string StateFile::read(std::size_t max_bytes) const {
  return config::read_bytes(path_, max_bytes).value_or("");
}

void StateFile::write(std::function<std::string()> make_text) {
  writer_.post(path_, [this, make = std::move(make_text)] { replace(make()); });
}

void StateFile::replace(const std::string& text) {
  auto file = config::WholeFile::create(path_);
  Status written = file ? file->write(text) : std::unexpected(file.error());
  if (written) written = file->commit();
  const bool had_failed = has_failed_.exchange(!written);
  if (written || had_failed) return;
  spdlog::warn("event={} error={} effect={}", names_.event, quoted_value(written.error().message()),
               quoted_value(names_.effect));
}

}  // namespace sluice::controlplane
