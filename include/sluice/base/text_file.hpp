// Reads the files that people write, for every program and the SDK. InputFile returns bytes, and
// TextFile returns UTF-8, whatever the file's encoding. Each file has a size limit, which is
// checked before a regular file is read, and while a pipe is read. A text file is rejected at its
// first zero byte. Errors name the file. Use each object from one thread only.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "sluice/base/result.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice {

// Returns "16 MiB" for a multiple of such a unit, otherwise "258 bytes".
inline std::string limit_text(std::uint64_t bytes) {
  for (const auto& [shift, unit] : {std::pair{30, " GiB"}, {20, " MiB"}, {10, " KiB"}}) {
    if (bytes != 0 && bytes >> shift << shift == bytes)
      return std::to_string(bytes >> shift) + unit;
  }
  return std::to_string(bytes) + " bytes";
}

class InputFile {
 public:
  static constexpr std::size_t kPieceBytes = 65'536;

  // Opens a file or a pipe; "-" is standard input.
  static Result<InputFile> open(const std::string& path, std::uint64_t max_bytes) {
    if (path == "-") {
      return of(UniqueFd(::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)), "standard input", max_bytes);
    }
    return of(UniqueFd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY)), path, max_bytes);
  }

  // Wraps a descriptor that has just been opened. If it is invalid, the error comes from errno.
  static Result<InputFile> of(UniqueFd descriptor, std::string_view name, std::uint64_t max_bytes) {
    const int error = errno;
    InputFile file(std::move(descriptor), without_controls(name), max_bytes);
    if (!file.descriptor_) return file.unreadable(error, ErrorCode::kNotFound);
    struct stat status{};
    if (::fstat(file.descriptor_.get(), &status) != 0) return file.unreadable(errno);
    if (S_ISDIR(status.st_mode)) return file.refuse("is a directory, not a file");
    if (S_ISREG(status.st_mode)) file.size_ = static_cast<std::uint64_t>(status.st_size);
    if (file.size_ > max_bytes) return file.too_large();
    return file;
  }

  // The name has no control characters, so it is safe to print.
  const std::string& name() const noexcept { return name_; }
  // Returns 0 if the file is empty or its size is unknown.
  std::uint64_t size() const noexcept { return size_; }
  std::uint64_t bytes_read() const noexcept { return bytes_read_; }

  // Appends the next piece. Returns false at the end of the file.
  Result<bool> append_to(std::string& bytes) {
    const std::size_t before = bytes.size();
    bytes.resize(before + kPieceBytes);
    ssize_t got = -1;
    do {
      got = ::read(descriptor_.get(), bytes.data() + before, kPieceBytes);
    } while (got < 0 && errno == EINTR);
    if (got < 0) return unreadable(errno);
    bytes.resize(before + static_cast<std::size_t>(got));
    bytes_read_ += static_cast<std::uint64_t>(got);
    if (bytes_read_ > max_bytes_) return too_large();
    return got != 0;
  }

  // Returns an error about the file; `what` follows its name.
  std::unexpected<Error> refuse(const std::string& what,
                                ErrorCode code = ErrorCode::kInvalidArgument) const {
    return fail(code, name_ + " " + what);
  }

 private:
  InputFile(UniqueFd descriptor, std::string name, std::uint64_t max_bytes)
      : descriptor_(std::move(descriptor)), name_(std::move(name)), max_bytes_(max_bytes) {}

  std::unexpected<Error> too_large() const {
    return refuse("is too large: the limit is " + limit_text(max_bytes_));
  }
  std::unexpected<Error> unreadable(int error, ErrorCode code = ErrorCode::kUnavailable) const {
    return refuse(std::string("cannot be read: ") + std::strerror(error), code);
  }

  UniqueFd descriptor_;
  std::string name_;
  std::uint64_t max_bytes_;
  std::uint64_t size_ = 0;
  std::uint64_t bytes_read_ = 0;
};

// Describes the format if a file begins like an archive or a workbook, and otherwise returns "".
inline std::string_view packed_format(std::string_view start) noexcept {
  constexpr std::pair<std::string_view, std::string_view> kFormats[] = {
      {"\x1f\x8b", "compressed with gzip"},
      {"\x28\xb5\x2f\xfd", "compressed with zstd"},
      {"\xfd\x37zXZ", "compressed with xz"},
      {"\x04\x22\x4d\x18", "compressed with lz4"},
      {"PK\x03\x04", "a workbook or a ZIP archive"},
      {"\xd0\xcf\x11\xe0", "a workbook or another file of an office program"}};
  for (const auto& [mark, what] : kFormats)
    if (start.starts_with(mark)) return what;
  return {};
}

// Reads a text in pieces, and keeps only the part that has not been skipped. Lines end with LF or
// with CR LF.
class TextFile {
 public:
  explicit TextFile(InputFile file) : name_(file.name()), file_(std::move(file)) {}
  // Wraps a text that is already in memory, and must outlive the object.
  TextFile(std::string name, std::string_view text) : name_(std::move(name)), whole_(text) {}

  static Result<TextFile> open(const std::string& path, std::uint64_t max_bytes) {
    auto file = InputFile::open(path, max_bytes);
    if (!file) return std::unexpected(file.error());
    return TextFile(std::move(*file));
  }

  const std::string& name() const noexcept { return name_; }
  std::uint64_t bytes_read() const noexcept { return file_ ? file_->bytes_read() : whole_.size(); }
  // Returns the text that was read and not yet skipped. It is valid until read_more().
  std::string_view ahead() const noexcept {
    return (file_ ? std::string_view(text_) : whole_).substr(skipped_);
  }
  void skip(std::size_t bytes) noexcept { skipped_ += bytes; }

  // Makes ahead() longer. Returns false at the end of the file.
  Result<bool> read_more() {
    if (!file_) return false;
    auto& file = *file_;
    text_.erase(0, std::exchange(skipped_, 0));
    const std::size_t before = text_.size();
    while (text_.size() == before && !has_ended_) {
      const auto more = file.append_to(raw_);
      if (!more) return std::unexpected(more.error());
      has_ended_ = !*more;
      if (auto ok = decode(file); !ok) return std::unexpected(ok.error());
    }
    return text_.size() != before;
  }

  // Returns all the text that is left.
  Result<std::string> rest() && {
    if (!file_) return std::string(ahead());
    const std::uint64_t size = file_->size();
    Result<bool> more = read_more();  // The first piece shows whether it is text at all.
    if (more) text_.reserve(size + 1);
    while (more && *more)
      more = read_more();
    if (!more) return std::unexpected(more.error());
    return std::move(text_);
  }

 private:
  Status decode(const InputFile& file) {
    constexpr std::size_t kTellsFormat = 6;  // This many bytes identify the format.
    if (!has_begun_) {
      if (raw_.size() < kTellsFormat && !has_ended_) return {};
      if (const auto format = packed_format(raw_); !format.empty())
        return file.refuse("is " + std::string(format) + "; unpack it, or save it as text");
      encoding_ = encoding_of(raw_);
      raw_.erase(0, encoding_.mark_bytes);
      has_begun_ = true;
    }
    const std::size_t before = text_.size();
    if (std::exchange(holds_cr_, false)) text_ += '\r';
    raw_.erase(0, append_as_utf8(text_, raw_, encoding_, has_ended_));
    // Only the next piece shows whether LF follows.
    holds_cr_ = !has_ended_ && text_.size() > before && text_.back() == '\r';
    if (holds_cr_) text_.pop_back();
    replace_lone_cr(text_, before);
    const std::string_view added = std::string_view(text_).substr(before);
    const std::size_t zero = added.find('\0');
    lines_ += static_cast<std::uint64_t>(std::ranges::count(added.substr(0, zero), '\n'));
    if (zero == std::string_view::npos) return {};
    return file.refuse("is not a text file: line " + std::to_string(lines_ + 1) +
                       " has a zero byte");
  }

  std::string name_;
  std::optional<InputFile> file_;
  std::string_view whole_;  // This is the text if there is no file.
  std::string raw_;         // These bytes have not been decoded yet.
  std::string text_;
  std::size_t skipped_ = 0;
  std::uint64_t lines_ = 0;
  Encoding encoding_;
  bool has_begun_ = false;
  bool has_ended_ = false;
  bool holds_cr_ = false;  // A final CR is held back until the next piece.
};

// Returns the whole text of a file or a pipe; "-" is standard input.
inline Result<std::string> read_text(const std::string& path, std::size_t max_bytes) {
  auto file = TextFile::open(path, max_bytes);
  if (!file) return std::unexpected(file.error());
  return std::move(*file).rest();
}

// Works like read_text(), but returns the bytes unchanged.
inline Result<std::string> read_data(const std::string& path, std::size_t max_bytes) {
  auto file = InputFile::open(path, max_bytes);
  if (!file) return std::unexpected(file.error());
  for (std::string bytes;;) {
    const auto more = file->append_to(bytes);
    if (!more) return std::unexpected(more.error());
    if (!*more) return bytes;
  }
}

// This limit applies to files with keys, tokens and passes.
inline constexpr std::size_t kMaxSecretFileBytes = std::size_t{1} << 20;

// Returns the key, token or pass that a file has: its first word that is not in a comment.
inline Result<std::string> read_only_value(const std::string& path) {
  auto text = read_text(path, kMaxSecretFileBytes);
  if (!text) return text;
  const auto lines = value_lines(std::move(*text));
  if (lines.empty()) {
    return fail(ErrorCode::kNotFound,
                path == "-" ? "standard input has no key" : without_controls(path) + " is empty");
  }
  return lines[0].text.substr(0, lines[0].text.find_first_of(" \t"));
}

}  // namespace sluice
