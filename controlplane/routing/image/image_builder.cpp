#include "controlplane/routing/image/image_builder.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <mutex>
#include <optional>
#include <string_view>
#include <thread>

#include "controlplane/store/segment/phf_builder.hpp"

namespace sluice::controlplane::store {

using index::ImageDestination;
using index::ImageHeader;
using index::PhfGeometry;
using index::PhfView;
using index::Record;

namespace {

constexpr unsigned kRangeBits = 10;  // top bits of lo, which select the range
constexpr std::size_t kChunkKeys = 512;

// The data of one route that the perfect hash function and the file need: hash.lo, then the record.
struct Packed {
  std::array<std::uint8_t, 8 + Record::kBytes> bytes;

  std::uint64_t lo() const noexcept { return load<std::uint64_t>(bytes.data()); }
  const std::uint8_t* record() const noexcept { return bytes.data() + 8; }
  // The part of the hash that the perfect hash function uses.
  Hash128 hash() const noexcept { return {lo(), Record::fingerprint(record())}; }
};
static_assert(sizeof(Packed) == 20);

std::span<const std::uint8_t> bytes_of(const auto& range) noexcept {
  return {reinterpret_cast<const std::uint8_t*>(range.data()),
          range.size() * sizeof(*range.data())};
}

}  // namespace

struct ImageBuilder::Chunk {
  std::size_t used = 0;
  std::array<Packed, kChunkKeys> keys;
};

std::size_t ImageBuilder::DestinationHash::operator()(
    const ImageDestination& destination) const noexcept {
  const auto* bytes = reinterpret_cast<const char*>(&destination);
  return std::hash<std::string_view>()({bytes, sizeof destination});
}

ImageBuilder::ImageBuilder(const ImageOptions& options)
    : options_(options), hasher_(IdHasher::create(options.key)), ranges_(1U << kRangeBits) {}
ImageBuilder::ImageBuilder(ImageBuilder&&) noexcept = default;
ImageBuilder& ImageBuilder::operator=(ImageBuilder&&) noexcept = default;
ImageBuilder::~ImageBuilder() = default;

Result<std::uint32_t> ImageBuilder::position(const ImageDestination& destination) {
  const auto next = static_cast<std::uint32_t>(dictionary_.size());
  if (const auto known = positions_.find(destination); known != positions_.end()) {
    return known->second;
  }
  if (next == kMaxAdjacencies) {
    return fail(
        ErrorCode::kExhausted,
        fmt::format("a base segment (route table snapshot) can have at most {} destinations",
                    kMaxAdjacencies),
        ErrorSource::kStore);
  }
  dictionary_.push_back(destination);
  positions_.emplace(destination, next);
  return next;
}

Status ImageBuilder::add(const Id& id, Action action) {
  const std::uint64_t value = action.bits() & index::kValueMask;
  if (value == 0 ||
      !index::RouteImageView::allowed(value, static_cast<std::uint32_t>(dictionary_.size()))) {
    return fail(
        ErrorCode::kInvalidArgument,
        fmt::format(
            "a base segment (route table snapshot) cannot store the forwarding action {:#x}",
            value),
        ErrorSource::kStore);
  }
  const Hash128 hash = hasher_(id);
  auto& range = ranges_[hash.lo >> (64 - kRangeBits)];
  // The memory is not zeroed, because every key is written before it is read.
  if (range.empty() || range.back()->used == kChunkKeys) {
    range.push_back(std::make_unique_for_overwrite<Chunk>());
    range.back()->used = 0;
  }
  Packed& key = range.back()->keys[range.back()->used++];
  sluice::store(key.bytes.data(), hash.lo);
  Record::put(key.bytes.data() + 8, hash, value);
  ++entries_;
  return {};
}

// The state of one call of finish(), shared by its threads.
class ImageBuilder::Run {
 public:
  Run(const ImageBuilder& builder, File& file, Pace& pace)
      : builder_(builder), file_(file), pace_(pace) {}

  Result<ImageInfo> write() {
    for (unsigned attempt = 0;; ++attempt) {
      if (Status planned = plan(attempt); !planned) return std::unexpected(planned.error());
      if (Status reserved = file_.reserve(header_.total_bytes); !reserved) {
        return std::unexpected(reserved.error());
      }
      build_parts();
      if (!error_) break;
      if (!unplaced_ || attempt + 1 == kPhfAttempts) return std::unexpected(*error_);
    }
    if (Status rest = write_rest(); !rest) return std::unexpected(rest.error());
    return ImageInfo{header_.id, header_.total_bytes, header_.entries, header_.dictionary_entries};
  }

 private:
  static std::unexpected<Error> cancelled() {
    return fail(ErrorCode::kUnavailable, "cancelled", ErrorSource::kStore);
  }

  template <class Visit>
  void for_range(std::size_t range, const Visit& visit) const {
    for (const auto& chunk : builder_.ranges_[range])
      for (std::size_t i = 0; i < chunk->used; ++i)
        visit(chunk->keys[i]);
  }

  // Counts the keys of each part. This determines the geometry of the perfect hash function and the
  // layout of the file.
  Status plan(unsigned attempt) {
    error_.reset();
    unplaced_ = false;
    next_part_ = 0;
    const std::uint32_t parts = phf_parts(builder_.entries_);
    const PhfView split({.parts = parts, .buckets = 1, .slots = 1}, nullptr, nullptr);
    counts_.assign(parts, 0);
    for (std::size_t range = 0; range < builder_.ranges_.size(); ++range)
      for_range(range, [&](const Packed& key) { ++counts_[split.part({key.lo(), 0})]; });
    const Result<PhfGeometry> geometry =
        phf_geometry(builder_.entries_, parts, std::ranges::max(counts_), attempt);
    if (!geometry) return std::unexpected(geometry.error());
    geometry_ = *geometry;
    seeds_.assign(parts, 0);
    header_.magic = index::kImageMagic;
    header_.version = index::kImageVersion;
    header_.header_bytes = sizeof header_;
    header_.entries = builder_.entries_;
    header_.id = builder_.options_.id;
    header_.key_check = index::image_key_check(builder_.hasher_);
    header_.created_unix_s = builder_.options_.created_unix_s;
    header_.parts = geometry_.parts;
    header_.buckets = geometry_.buckets;
    header_.slots = geometry_.slots;
    header_.dictionary_entries = static_cast<std::uint32_t>(builder_.dictionary_.size());
    index::set_image_offsets(header_);
    return {};
  }

  void build_parts() {
    const unsigned threads =
        std::clamp(builder_.options_.threads, 1U, static_cast<unsigned>(geometry_.parts));
    std::vector<std::jthread> helpers;
    for (unsigned i = 1; i < threads; ++i)
      helpers.emplace_back([this] { work(); });
    work();
  }

  void work() {
    PhfPartBuilder function(geometry_);
    std::vector<Packed> packed;
    std::vector<Hash128> keys;
    std::vector<std::uint8_t> pilots(geometry_.buckets);
    std::vector<std::uint8_t> records(std::size_t{geometry_.slots} * Record::kBytes);
    for (std::uint32_t part = next_part_++; part < geometry_.parts; part = next_part_++) {
      gather(part, packed, keys);
      const Result<std::uint8_t> seed = function.build(keys, pilots);
      if (!seed) return stop(seed.error(), seed.error().code() == ErrorCode::kUnavailable);
      fill(packed, *seed, pilots, records);
      if (Status written = write_part(part, *seed, pilots, records); !written) {
        return stop(written.error(), false);
      }
    }
  }

  void gather(std::uint32_t part, std::vector<Packed>& packed, std::vector<Hash128>& keys) const {
    packed.clear();
    keys.clear();
    const PhfView split(geometry_, nullptr, nullptr);
    // The ranges that can have keys of this part: those at its two bounds and all between them.
    const std::uint64_t ranges = builder_.ranges_.size();
    const std::uint64_t first = part * ranges / geometry_.parts;
    const std::uint64_t last =
        std::min(ranges - 1, (part + std::uint64_t{1}) * ranges / geometry_.parts);
    for (std::uint64_t range = first; range <= last; ++range) {
      for_range(range, [&](const Packed& key) {
        if (split.part({key.lo(), 0}) != part) return;
        packed.push_back(key);
        keys.push_back(key.hash());
      });
    }
  }

  // Puts the records of one part into their slots, which are numbered as if the perfect hash
  // function had only this part.
  void fill(const std::vector<Packed>& packed, std::uint8_t seed,
            const std::vector<std::uint8_t>& pilots, std::vector<std::uint8_t>& records) const {
    const PhfView split(geometry_, nullptr, nullptr);
    std::ranges::fill(records, std::uint8_t{0});
    for (const Packed& key : packed) {
      const Hash128 hash = key.hash();
      const std::uint32_t bucket = split.bucket(hash);
      const std::uint32_t slot = PhfView::slot_of(
          PhfView::slot_word(hash), PhfView::displacement(pilots[bucket], seed), geometry_.slots);
      std::memcpy(records.data() + std::size_t{slot} * Record::kBytes, key.record(),
                  Record::kBytes);
    }
  }

  Status write_part(std::uint32_t part, std::uint8_t seed, const std::vector<std::uint8_t>& pilots,
                    const std::vector<std::uint8_t>& records) {
    seeds_[part] = seed;  // no other thread uses this element
    {
      const std::lock_guard lock(file_mutex_);
      if (Status written =
              file_.write_at(header_.pilots_offset + std::uint64_t{part} * pilots.size(), pilots);
          !written) {
        return written;
      }
      if (Status written = file_.write_at(
              header_.records_offset + std::uint64_t{part} * records.size(), records);
          !written) {
        return written;
      }
    }
    return pace_.spend(pilots.size() + records.size()) ? Status{} : cancelled();
  }

  // Only the first error is reported. The other threads stop at their next part.
  void stop(const Error& error, bool unplaced) {
    next_part_ = geometry_.parts;
    const std::lock_guard lock(error_mutex_);
    if (error_) return;
    error_ = error;
    unplaced_ = unplaced;
  }

  Status write_rest() {
    if (Status written = file_.write_at(header_.seeds_offset, seeds_); !written) return written;
    if (Status written = file_.write_at(header_.dictionary_offset, bytes_of(builder_.dictionary_));
        !written) {
      return written;
    }
    const Result<std::vector<std::uint32_t>> sums = checksums();
    if (!sums) return std::unexpected(sums.error());
    if (Status written = file_.write_at(header_.checksums_offset, bytes_of(*sums)); !written) {
      return written;
    }
    header_.checksums_check = crc32c(bytes_of(*sums));
    std::array<std::uint8_t, index::kImageAlignment> page{};
    sluice::store(page.data(), header_);
    header_.header_check = index::image_header_check(page);
    sluice::store(page.data(), header_);
    if (Status written = file_.write_at(0, page); !written) return written;
    return file_.sync();
  }

  // Parts and blocks have different boundaries, so the checksums are computed from the written
  // file.
  Result<std::vector<std::uint32_t>> checksums() {
    std::vector<std::uint32_t> sums(header_.checksum_count);
    std::vector<std::uint8_t> block(index::kImageBlockBytes);
    for (std::uint32_t i = 0; i < header_.checksum_count; ++i) {
      const std::uint64_t at = index::kImageAlignment + i * index::kImageBlockBytes;
      const std::uint64_t size = std::min(index::kImageBlockBytes, header_.checksums_offset - at);
      const std::span<std::uint8_t> part = std::span(block).first(size);
      const Result<std::size_t> got = file_.read_at(at, part);
      if (!got) return std::unexpected(got.error());
      if (*got != size) {
        return fail(
            ErrorCode::kCorrupt,
            fmt::format("{}: the file was truncated while it was being written", file_.path()),
            ErrorSource::kStore);
      }
      sums[i] = crc32c(part);
      if (!pace_.spend(size)) return cancelled();
    }
    return sums;
  }

  const ImageBuilder& builder_;
  File& file_;
  Pace& pace_;
  PhfGeometry geometry_;
  ImageHeader header_{};
  std::vector<std::uint64_t> counts_;  // keys per part
  std::vector<std::uint8_t> seeds_;
  std::atomic<std::uint32_t> next_part_{0};
  std::mutex file_mutex_;
  std::mutex error_mutex_;
  std::optional<Error> error_;
  // True if the error is that no seed works for a part; another geometry may help then.
  bool unplaced_ = false;
};

Result<ImageInfo> ImageBuilder::finish(Fs& fs, const std::string& path, Pace& pace) {
  const std::string fresh = path + ".new";
  // Removes an incomplete file that a crash has left.
  if (const Result<bool> left = fs.exists(fresh); left && *left) {
    if (Status removed = fs.remove(fresh); !removed) return std::unexpected(removed.error());
  }
  Result<std::unique_ptr<File>> file = fs.open(fresh, OpenMode::kCreate);
  if (!file) return std::unexpected(std::move(file).error());
  Result<ImageInfo> info = Run(*this, **file, pace).write();
  file->reset();
  Status done = info ? fs.rename(fresh, path) : std::unexpected(info.error());
  if (!done) {
    (void)fs.remove(fresh);  // only the first error is reported
    return fail(std::move(done).error(), "writing a base segment (route table snapshot)");
  }
  if (Status synced = fs.sync_dir(parent_dir(path)); !synced) {
    return std::unexpected(synced.error());
  }
  return info;
}

}  // namespace sluice::controlplane::store
