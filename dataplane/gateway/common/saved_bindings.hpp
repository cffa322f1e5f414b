// Reads the file of sluice/agent/binding_file.hpp, which answers in place of a silent control
// plane. All agents of a gateway share one object. Use it from one thread only.
#pragma once

#include <cstddef>
#include <string>

#include "sluice/agent/binding_file.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::gateway {

class SavedBindings {
 public:
  void set_port(const std::string& socket) {
    path_ = socket + std::string(agent::binding_file::kSuffix);
  }
  // A control plane of release 0.5.0 does not update the file that a later release has left.
  void set_maintained(bool is_maintained) noexcept { is_maintained_ = is_maintained; }
  // Returns an empty text if there is no reliable file.
  std::string read() const {
    return is_maintained_ ? read_data(path_, kMaxBytes).value_or("") : "";
  }

 private:
  static constexpr std::size_t kMaxBytes = 4 << 20;

  std::string path_;
  bool is_maintained_ = true;
};

}  // namespace sluice::gateway
