// Route image files for tests, put together byte by byte beside the store's own writer, so that a
// test can corrupt any part. One part, so at most some hundred thousand routes. One thread.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "sluice/base/ids.hpp"
#include "sluice/cpu/aes_key.hpp"
#include "sluice/index/route_image.hpp"
#include "sluice/link/object_messages.hpp"
#include "sluice/route/action.hpp"

namespace sluice::testing {

struct ImageEntry {
  Id id;
  Action action;  // an adjacency's index: a position in the dictionary; the sync is left out
};

class ImageFile {
 public:
  // `number` makes the segment's id, (number, 0, 0, ..., 1). Ends the program when it cannot be
  // built.
  ImageFile(const HashKey& key, std::span<const ImageEntry> routes, std::uint32_t dictionary,
            std::uint8_t number);

  link::ObjectId id() const { return header().id; }
  std::uint64_t entries() const { return header().entries; }
  index::ImageHeader header() const { return load<index::ImageHeader>(bytes.data()); }
  void set_header(index::ImageHeader header) { store(bytes.data(), header); }
  // After a deliberate change: makes all checksums right again.
  void seal();
  // A fresh descriptor of a file with these bytes; the caller closes it.
  int open() const;

  std::vector<std::uint8_t> bytes;
};

}  // namespace sluice::testing
