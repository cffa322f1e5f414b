// The files that a configuration names and that a reload reads: rules, tenants' keys, agents. A
// trial needs copies of them from the time when they were loaded, because people change them before
// they commit. Any thread; no state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/base/result.hpp"

namespace sluice::config {

struct Config;

// As the configuration spells them, each once.
std::vector<std::string> named_files(const Config& config);
// Where a file is that the configuration in `file` names.
std::string beside_configuration(const std::string& file, const std::string& name);

inline constexpr std::size_t kMaxCopiedBytes = 64 << 20;  // of all files together

struct FileCopy {
  std::string path;
  std::optional<std::string> bytes;  // nullopt: too large, or changed while it was loaded
  std::string stamp;                 // changes with the file; empty: unknown

  bool is_current() const;  // the file still has this content
};

// What a running router has read.
struct LoadedFiles {
  std::string text;  // of the configuration
  std::vector<FileCopy> named;
  std::string rules = {};  // link::write_rules() of its content rules

  // The first of the files, `file` among them, that has changed since; empty: none has.
  std::string changed(const std::string& file) const;
  // Fails, and names the file, if one has changed and put_back() could not restore it.
  Status check_restorable() const;
};
// Call this when `config` has been loaded, which began at `began_ns` since the Unix epoch.
LoadedFiles copy_loaded(const Config& config, const std::string& file, std::string text,
                        std::uint64_t began_ns);

std::string pack_copies(const std::vector<FileCopy>& copies);
Result<std::vector<FileCopy>> unpack_copies(std::string_view packed);

// Gives the file the content of the copy, and keeps its owner and mode.
Status put_back(const FileCopy& copy);

// A spare is a file "<path>.before-trial" with the content of the copy. With one, put_back() only
// renames, which a full disk allows.
Status make_spare(const FileCopy& copy);
void drop_spare(const std::string& path);

// The path without symbolic links; unchanged if there is no such file.
std::string behind_links(const std::string& path);

}  // namespace sluice::config
