// Finds the control plane that runs with a configuration file if the file no longer leads to it,
// because the file is invalid or missing, or names a socket that waits for a restart. One thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace sluice::cli {

// Tries the sockets that the readable parts of the file, its replacement `new_text` and its latest
// revisions name, and the default one. Accepts only a control plane that reports using this file.
std::optional<std::string> socket_serving(const std::string& file,
                                          const std::string& default_socket,
                                          std::string_view new_text = {});

}  // namespace sluice::cli
