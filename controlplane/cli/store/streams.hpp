// Lets commands use pipes instead of files, for data with secrets that must not reach a disk on its
// way to or from a program such as gpg. "-" is standard input or output. One thread.
#pragma once

#include <string>
#include <string_view>

#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::cli {

// For messages: the path, or "standard input".
std::string input_name(const std::string& path);

// Opens a file that can be read at any position. What a pipe gives is kept in memory, but only its
// beginning if `may_be_right` refuses that. Refuses a terminal.
Result<UniqueFd> open_seekable(const std::string& path, bool (*may_be_right)(std::string_view));

// Whether the path names something to write into, and not a file to create or replace.
bool is_output_stream(const std::string& path);

class OutputStream {
 public:
  // Waits for the reader of a named pipe. Refuses a terminal. Ignores SIGPIPE from then on, so that
  // the command can clean up and fail when the reader does.
  static Result<OutputStream> open(const std::string& path);
  // Creates a file that only its owner can read. It replaces a regular file, but nothing else.
  static Result<OutputStream> create(const std::string& path);

  int fd() const noexcept { return file_.get(); }
  const std::string& name() const noexcept { return name_; }
  bool is_same_as(int descriptor) const;
  Status write(std::string_view bytes) const;
  // Waits until the reader of a pipe has taken all, or until a file is durable.
  Status finish() const;

 private:
  OutputStream(std::string name, UniqueFd file) : name_(std::move(name)), file_(std::move(file)) {}

  std::string name_;
  UniqueFd file_;
};

}  // namespace sluice::cli
