#include "dataplane/table/image_load.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

namespace sluice::dataplane {

namespace {

using index::ImageFault;
using index::RouteImageView;
using link::ObjectRefusal;

constexpr std::uint64_t kRecordsPerStep = 65'536;

using Checked = std::expected<void, LoadFailure>;

std::unexpected<LoadFailure> refuse(ObjectRefusal reason, std::uint64_t offset, std::string what) {
  return std::unexpected(LoadFailure{reason, offset, std::move(what)});
}

std::unexpected<LoadFailure> refuse(const ImageFault& fault) {
  const ObjectRefusal reason = fault.kind == ImageFault::Kind::kTruncated
                                   ? ObjectRefusal::kTruncated
                               : fault.kind == ImageFault::Kind::kForeign ? ObjectRefusal::kForeign
                                                                          : ObjectRefusal::kDamaged;
  return refuse(reason, fault.offset, std::string(fault.what));
}

class Loading {
 public:
  Loading(int file, int numa_node, const std::atomic<bool>& cancel)
      : file_(file), numa_node_(numa_node), cancel_(cancel) {}

  std::expected<LoadedImage, LoadFailure> run(const link::ObjectId& expected) {
    if (auto sized = take_header(expected); !sized) return std::unexpected(sized.error());
    if (auto copied = copy_blocks(); !copied) return std::unexpected(copied.error());
    if (auto checked = check_records(); !checked) return std::unexpected(checked.error());
    return std::move(loaded_);
  }

 private:
  Checked read(std::uint64_t from, std::uint64_t bytes, std::uint8_t* to) const {
    while (bytes > 0) {
      const ssize_t got = ::pread(file_, to, bytes, static_cast<off_t>(from));
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return refuse(ObjectRefusal::kUnreadable, from, std::strerror(errno));
      if (got == 0) return refuse(ObjectRefusal::kTruncated, from, "the file was truncated");
      from += static_cast<std::uint64_t>(got);
      to += got;
      bytes -= static_cast<std::uint64_t>(got);
    }
    return {};
  }
  bool cancelled() const noexcept { return cancel_.load(std::memory_order_relaxed); }
  static Checked give_way() { return refuse(ObjectRefusal::kSuperseded, 0, "loading cancelled"); }

  // Checks the header before memory is allocated for the file. The view is given the size of the
  // whole file, although only the header has been read; this is safe, because the check reads
  // nothing else.
  Checked take_header(const link::ObjectId& expected) {
    struct stat info{};
    if (::fstat(file_, &info) != 0)
      return refuse(ObjectRefusal::kUnreadable, 0, std::strerror(errno));
    if (!S_ISREG(info.st_mode)) return refuse(ObjectRefusal::kUnreadable, 0, "not a regular file");
    const auto size = static_cast<std::uint64_t>(info.st_size);
    alignas(8) std::array<std::uint8_t, index::kImageAlignment> header{};
    const std::uint64_t first = std::min<std::uint64_t>(size, header.size());
    if (auto got = read(0, first, header.data()); !got) return got;
    const auto judged = RouteImageView::validate({header.data(), size});
    if (!judged) return refuse(judged.error());
    if (judged->header().id != expected)
      return refuse(ObjectRefusal::kOtherSegment, offsetof(index::ImageHeader, id),
                    "the file is not the route table snapshot that the control plane announced");
    auto memory = ImageMemory::create(size, numa_node_);
    if (!memory) return refuse(ObjectRefusal::kNoMemory, 0, memory.error().message());
    loaded_.memory = std::move(*memory);
    std::memcpy(loaded_.memory.bytes().data(), header.data(), header.size());
    loaded_.view = *RouteImageView::validate(loaded_.memory.bytes());
    return {};
  }

  // Reads the checksum section first, so that each block can be checked while it is still in the
  // cache.
  Checked copy_blocks() {
    const RouteImageView& view = loaded_.view;
    const std::span<std::uint8_t> bytes = loaded_.memory.bytes();
    const std::uint64_t end = view.header().checksums_offset;
    if (auto got = read(end, bytes.size() - end, bytes.data() + end); !got) return got;
    if (auto sound = view.check_checksums(); !sound) return refuse(sound.error());
    for (std::uint32_t block = 0; block < view.block_count(); ++block) {
      if (cancelled()) return give_way();
      const std::uint64_t from = index::kImageAlignment + block * index::kImageBlockBytes;
      const std::uint64_t length = std::min<std::uint64_t>(end - from, index::kImageBlockBytes);
      if (auto got = read(from, length, bytes.data() + from); !got) return got;
      if (auto sound = view.check_block(block); !sound) return refuse(sound.error());
    }
    return {};
  }

  Checked check_records() const {
    const RouteImageView& view = loaded_.view;
    std::uint64_t used = 0;
    for (std::uint64_t slot = 0; slot < view.slot_count(); slot += kRecordsPerStep) {
      if (cancelled()) return give_way();
      const std::uint64_t count = std::min(kRecordsPerStep, view.slot_count() - slot);
      if (auto sound = view.check_records(slot, count); !sound) return refuse(sound.error());
      for (std::uint64_t i = slot; i < slot + count; ++i)
        used += index::Record::value(view.record(i)) != 0 ? 1 : 0;
    }
    if (used == view.entries()) return {};
    return refuse(
        ObjectRefusal::kDamaged, offsetof(index::ImageHeader, entries),
        fmt::format("the file has {} entries, but its header says {}", used, view.entries()));
  }

  int file_;
  int numa_node_;
  const std::atomic<bool>& cancel_;
  LoadedImage loaded_;
};

}  // namespace

std::expected<LoadedImage, LoadFailure> load_image(int file, const link::ObjectId& expected,
                                                   int numa_node, const std::atomic<bool>& cancel) {
  return Loading(file, numa_node, cancel).run(expected);
}

}  // namespace sluice::dataplane
