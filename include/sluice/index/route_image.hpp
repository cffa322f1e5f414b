// A route image is the file with which the control plane passes millions of routes to the dataplane
// at once. It maps an id, by its keyed hash, to bits 0 to 55 of the action. Immutable; written by
// controlplane/routing/image/image_builder.hpp, mapped or copied by the dataplane. A view is a
// plain value; its creator must keep the bytes that it refers to unchanged. Any thread.
//
//   header | seeds | pilots | records | dictionary | checksums        each at a multiple of 4096
//
// In an action of kind kAdjacency, the index is a position in the dictionary, not in the adjacency
// table. CRC-32C checksums cover every bit of the file: one for each block of 1 MiB between the
// first 4096 bytes and the checksum section, one for the checksum section itself, and one for the
// first 4096 bytes. All numbers are little-endian.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <expected>
#include <span>
#include <string_view>
#include <type_traits>

#include "sluice/base/bytes.hpp"
#include "sluice/hash/crc32c.hpp"
#include "sluice/hash/id_hash.hpp"
#include "sluice/index/phf.hpp"
#include "sluice/index/record.hpp"
#include "sluice/route/action.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::index {

inline constexpr std::array<char, 8> kImageMagic = {'S', 'L', 'U', 'B', 'A', 'S', 'E', '\n'};
inline constexpr std::uint32_t kImageVersion = 1;
inline constexpr std::uint64_t kImageAlignment = 4096;
inline constexpr std::uint64_t kImageBlockBytes = 1U << 20;

// One destination of the routes in this segment, given by the fields that identify a host in
// AdjacencySet. A pair (link::AdjacencyPair) also names its standby, which has a smaller position.
struct ImageDestination {
  std::uint16_t port;
  std::uint16_t vlan;                   // 0: untagged
  std::uint8_t family;                  // wire/inet.hpp: Family
  std::array<std::uint8_t, 3> standby;  // position in the dictionary plus 1; 0: none
  std::array<std::uint8_t, 16> address;

  std::uint32_t standby_position() const noexcept {  // kNoIndex: none
    return (standby[0] | std::uint32_t{standby[1]} << 8 | std::uint32_t{standby[2]} << 16) - 1;
  }
  void set_standby(std::uint32_t position) noexcept {
    for (std::size_t i = 0; i < standby.size(); ++i)
      standby[i] = static_cast<std::uint8_t>((position + 1) >> 8 * i);
  }
  friend bool operator==(const ImageDestination&, const ImageDestination&) = default;
};
static_assert(sizeof(ImageDestination) == 24 && alignof(ImageDestination) == 2);

struct ImageHeader {
  std::array<char, 8> magic;
  std::uint32_t version;
  std::uint32_t header_bytes;
  std::uint64_t total_bytes;
  std::uint64_t entries;
  std::array<std::uint8_t, 16> id;  // random, different for each file
  std::uint64_t key_check;          // image_key_check() of the hash key
  std::uint64_t created_unix_s;
  std::uint32_t parts;
  std::uint32_t buckets;  // per part
  std::uint32_t slots;    // per part
  std::uint32_t dictionary_entries;
  std::uint64_t seeds_offset;
  std::uint64_t pilots_offset;
  std::uint64_t records_offset;
  std::uint64_t dictionary_offset;
  std::uint64_t checksums_offset;
  std::uint32_t checksum_count;   // number of blocks
  std::uint32_t checksums_check;  // checksum of the checksum section
  std::array<std::uint8_t, 124> zero;
  std::uint32_t header_check;  // image_header_check()
};
static_assert(sizeof(ImageHeader) == 256 && offsetof(ImageHeader, header_check) == 252);
static_assert(offsetof(ImageHeader, total_bytes) == 16 && offsetof(ImageHeader, id) == 32 &&
              offsetof(ImageHeader, parts) == 64 && offsetof(ImageHeader, seeds_offset) == 80 &&
              offsetof(ImageHeader, checksum_count) == 120);
static_assert(std::is_trivially_copyable_v<ImageHeader>);

// Returns the hash of a fixed id. A reader compares it to find out whether a file was built with
// the same key; it does not reveal the key.
inline std::uint64_t image_key_check(const IdHasher& hasher) noexcept {
  constexpr Id kProbe{
      {'s', 'l', 'u', 'i', 'c', 'e', ' ', 'k', 'e', 'y', ' ', 'c', 'h', 'e', 'c', 'k'}};
  return hasher(kProbe).hi;
}

// Why a file is refused, and the offset of the fault. `what` is static text.
struct ImageFault {
  enum class Kind : std::uint8_t {
    kTruncated,  // the file is truncated
    kForeign,    // not a route image, or an unsupported version
    kDamaged,    // a field or a checksum is wrong
  };
  Kind kind;
  std::uint64_t offset;  // in the file
  std::string_view what;
};

constexpr std::uint64_t image_aligned(std::uint64_t offset) noexcept {
  return (offset + kImageAlignment - 1) / kImageAlignment * kImageAlignment;
}

// Computes the offsets of all sections from the counts in the header. Both writer and reader use
// this function.
constexpr void set_image_offsets(ImageHeader& header) noexcept {
  const PhfGeometry g{header.parts, header.buckets, header.slots};
  header.seeds_offset = kImageAlignment;
  header.pilots_offset = image_aligned(header.seeds_offset + g.parts);
  header.records_offset = image_aligned(header.pilots_offset + g.pilot_count());
  header.dictionary_offset = image_aligned(header.records_offset + g.slot_count() * Record::kBytes);
  header.checksums_offset =
      image_aligned(header.dictionary_offset +
                    std::uint64_t{header.dictionary_entries} * sizeof(ImageDestination));
  header.checksum_count = static_cast<std::uint32_t>(
      (header.checksums_offset - kImageAlignment + kImageBlockBytes - 1) / kImageBlockBytes);
  header.total_bytes = header.checksums_offset + std::uint64_t{header.checksum_count} * 4;
}

// Returns the checksum of the first 4096 bytes of the file, without the header_check field itself.
inline std::uint32_t image_header_check(
    std::span<const std::uint8_t, kImageAlignment> bytes) noexcept {
  return crc32c(bytes.subspan<sizeof(ImageHeader)>(),
                crc32c(bytes.first<offsetof(ImageHeader, header_check)>()));
}

class RouteImageView {
 public:
  RouteImageView() = default;

  // Checks the complete header, and the sizes and offsets of the sections, but does not read the
  // sections. If the file passes, its view never reads outside `bytes`, whatever the sections
  // contain.
  static std::expected<RouteImageView, ImageFault> validate(
      std::span<const std::uint8_t> bytes) noexcept;

  // The steps of a full check. Each takes bounded time, and they can run in any order.
  std::expected<void, ImageFault> check_checksums() const noexcept;  // of the checksum section
  // Checks the checksum of one block; `block` must be below block_count().
  std::expected<void, ImageFault> check_block(std::uint32_t block) const noexcept;
  // Checks that every record in slots [first, first + count) is empty or has an action that is
  // allowed in a route image.
  std::expected<void, ImageFault> check_records(std::uint64_t first,
                                                std::uint64_t count) const noexcept;
  // Checks all records, and that exactly `entries` of them are not empty.
  std::expected<void, ImageFault> check_content() const noexcept;
  // Runs all of these checks.
  std::expected<void, ImageFault> check_all() const noexcept;

  const ImageHeader& header() const noexcept { return header_; }
  std::uint32_t block_count() const noexcept { return header_.checksum_count; }
  std::uint64_t entries() const noexcept { return header_.entries; }
  const PhfView& function() const noexcept { return function_; }
  std::uint64_t slot_count() const noexcept { return function_.geometry().slot_count(); }
  std::uint32_t dictionary_size() const noexcept { return header_.dictionary_entries; }
  // Returns a destination of the dictionary; `position` must be below dictionary_size().
  ImageDestination destination(std::uint32_t position) const noexcept {
    return load<ImageDestination>(bytes_ + header_.dictionary_offset +
                                  std::uint64_t{position} * sizeof(ImageDestination));
  }

  const std::uint8_t* record(std::uint64_t slot) const noexcept {
    return records_ + slot * Record::kBytes;
  }
  void prefetch(std::uint32_t slot) const noexcept { prefetch_record(record(slot)); }
  // Returns bits 0 to 55 of the action, or 0 (kNone) if the record belongs to another key.
  std::uint64_t read(std::uint32_t slot, const Hash128& hash) const noexcept {
    const std::uint8_t* at = record(slot);
    return Record::matches(at, hash) ? Record::value(at) : 0;
  }
  std::uint64_t find(const Hash128& hash) const noexcept {
    return read(function_.slot(hash), hash);
  }
  // Looks up n hashes, at most kMaxPhfBurst. Their memory accesses overlap.
  void find_burst(const Hash128* hashes, unsigned n, std::uint64_t* actions) const noexcept {
    std::uint32_t at[kMaxPhfBurst];
    function_.locate(hashes, n, at);
    function_.slots(hashes, at, n, [&](unsigned i, std::uint32_t slot) {
      at[i] = slot;
      prefetch(slot);
    });
    for (unsigned i = 0; i < n; ++i)
      actions[i] = read(at[i], hashes[i]);
  }

  // Whether a record may hold this action: none, unreachable, this router, or an adjacency in the
  // dictionary.
  static constexpr bool allowed(std::uint64_t action56, std::uint32_t dictionary_size) noexcept {
    const Action action = Action::from_bits(action56);
    switch (action.kind()) {
      case ActionKind::kAdjacency:
        return action.index() < dictionary_size;
      case ActionKind::kUnreachable:
      case ActionKind::kLocal:
        return action.index() == 0;
      case ActionKind::kNone:
        return action56 == 0;
      default:
        return false;
    }
  }

 private:
  const std::uint8_t* bytes_ = nullptr;
  const std::uint8_t* records_ = nullptr;
  PhfView function_;
  ImageHeader header_{};
};

inline std::expected<RouteImageView, ImageFault> RouteImageView::validate(
    std::span<const std::uint8_t> bytes) noexcept {
  using enum ImageFault::Kind;
  const auto fault = [](ImageFault::Kind kind, std::uint64_t offset, std::string_view what) {
    return std::unexpected(ImageFault{kind, offset, what});
  };
  if (bytes.size() < kImageMagic.size() ||
      std::memcmp(bytes.data(), kImageMagic.data(), kImageMagic.size()) != 0) {
    return fault(kForeign, 0, "this is not a base segment");
  }
  if (bytes.size() < kImageAlignment)
    return fault(kTruncated, bytes.size(), "the header is truncated");
  const auto header = load<ImageHeader>(bytes.data());
  if (header.version != kImageVersion || header.header_bytes != sizeof(ImageHeader)) {
    return fault(kForeign, offsetof(ImageHeader, version), "the format version is not supported");
  }
  if (image_header_check(bytes.first<kImageAlignment>()) != header.header_check) {
    return fault(kDamaged, offsetof(ImageHeader, header_check), "the header's checksum is wrong");
  }
  const PhfGeometry geometry{header.parts, header.buckets, header.slots};
  if (!valid(geometry) || header.entries > geometry.slot_count()) {
    return fault(kDamaged, offsetof(ImageHeader, parts), "the number of slots is invalid");
  }
  if (header.dictionary_entries > kMaxAdjacencies) {
    return fault(kDamaged, offsetof(ImageHeader, dictionary_entries),
                 "the dictionary is too large");
  }
  ImageHeader expected = header;
  set_image_offsets(expected);
  if (std::memcmp(&expected, &header, sizeof header) != 0) {
    return fault(kDamaged, offsetof(ImageHeader, total_bytes), "sections are at the wrong offsets");
  }
  if (bytes.size() < header.total_bytes) {
    return fault(kTruncated, bytes.size(), "the file is truncated");
  }
  if (bytes.size() > header.total_bytes) {
    return fault(kDamaged, header.total_bytes, "the file is longer than its header says");
  }
  RouteImageView view;
  view.bytes_ = bytes.data();
  view.records_ = bytes.data() + header.records_offset;
  view.function_ =
      PhfView(geometry, bytes.data() + header.seeds_offset, bytes.data() + header.pilots_offset);
  view.header_ = header;
  return view;
}

inline std::expected<void, ImageFault> RouteImageView::check_checksums() const noexcept {
  const std::span<const std::uint8_t> sums(bytes_ + header_.checksums_offset,
                                           std::size_t{header_.checksum_count} * 4);
  if (crc32c(sums) == header_.checksums_check) return {};
  return std::unexpected(ImageFault{ImageFault::Kind::kDamaged, header_.checksums_offset,
                                    "the checksum of the checksum section is wrong"});
}

inline std::expected<void, ImageFault> RouteImageView::check_block(
    std::uint32_t block) const noexcept {
  const std::uint64_t begin = kImageAlignment + block * kImageBlockBytes;
  const std::uint64_t left = header_.checksums_offset - begin;
  const std::span<const std::uint8_t> content(bytes_ + begin,
                                              left < kImageBlockBytes ? left : kImageBlockBytes);
  if (crc32c(content) ==
      load<std::uint32_t>(bytes_ + header_.checksums_offset + std::uint64_t{block} * 4)) {
    return {};
  }
  return std::unexpected(
      ImageFault{ImageFault::Kind::kDamaged, begin, "the checksum of a block is wrong"});
}

inline std::expected<void, ImageFault> RouteImageView::check_records(
    std::uint64_t first, std::uint64_t count) const noexcept {
  for (std::uint64_t slot = first; slot < first + count; ++slot) {
    if (allowed(Record::value(record(slot)), header_.dictionary_entries)) continue;
    return std::unexpected(ImageFault{ImageFault::Kind::kDamaged,
                                      header_.records_offset + slot * Record::kBytes,
                                      "a record has a forwarding action that is not allowed in a "
                                      "base segment (route table snapshot)"});
  }
  return {};
}

inline std::expected<void, ImageFault> RouteImageView::check_all() const noexcept {
  if (auto checked = check_checksums(); !checked) return checked;
  for (std::uint32_t block = 0; block < block_count(); ++block)
    if (auto checked = check_block(block); !checked) return checked;
  return check_content();
}

inline std::expected<void, ImageFault> RouteImageView::check_content() const noexcept {
  if (auto checked = check_records(0, slot_count()); !checked) return checked;
  std::uint64_t used = 0;
  for (std::uint64_t slot = 0; slot < slot_count(); ++slot)
    used += Record::value(record(slot)) != 0;
  if (used == header_.entries) return {};
  return std::unexpected(ImageFault{ImageFault::Kind::kDamaged, offsetof(ImageHeader, entries),
                                    "the number of entries is wrong"});
}

}  // namespace sluice::index
