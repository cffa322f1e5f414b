// Receives route images from the control plane. Does what only this kind of object needs: checks
// the hash key that an image was built with, collects the adjacencies of its dictionary before the
// commit, and prunes the delta after the commit. Part of the applier; manager thread only. Tables
// owns the image in use.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "dataplane/apply/event_sender.hpp"
#include "dataplane/apply/object_intake.hpp"
#include "dataplane/table/tables.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

class ImageIntake final : public ObjectKeeper {
 public:
  using Refusal = ObjectIntake::Refusal;

  ImageIntake(Tables& tables, link::StatusRegion& status, EventSender& events);
  ~ImageIntake() override;

  ObjectIntake& objects() noexcept { return objects_; }

  // Processes loaded images, and prunes the delta after a commit. Does a bounded amount of work;
  // returns true if there is more to do now.
  bool turn(unsigned prune_step);
  bool working() const noexcept { return tables_.pruning() && tables_.workers_see_image(); }
  void forget();  // call when the connection ends: discards what is not committed
  void begin_sync() { drop_draft(); }

  // The commands for route images. `slot` is the slot of the handle, or kNoIndex if the handle is
  // invalid.
  Refusal begin(const link::ImageBegin& body);
  Refusal add(const link::ImageAdjacency& body, std::uint32_t slot);
  Refusal commit(const link::ObjectRef& body, std::uint8_t sync_id);
  Refusal drop(std::uint8_t sync_id);

  // Functions of ObjectKeeper.
  link::ObjectKind kind() const noexcept override { return link::ObjectKind::kRoutes; }
  std::string_view name() const noexcept override { return "base"; }
  LoadResult load(int file, const link::ObjectId& expected,
                  const std::atomic<bool>& cancel) const override;
  bool can_judge() const override { return tables_.route_table() != nullptr; }
  std::optional<LoadFailure> misfit(const LoadedObject& object) const override;
  std::shared_ptr<LoadedObject> in_force() const override;
  Refusal put_in_force(std::shared_ptr<LoadedObject> next, std::uint8_t sync_id) override;
  void release(std::shared_ptr<LoadedObject> object) override;
  std::string facts(const LoadedObject& object) const override;

 private:
  struct Segment final : LoadedObject {
    explicit Segment(std::shared_ptr<LoadedImage> loaded) noexcept : image(std::move(loaded)) {}
    const link::ObjectId& id() const noexcept override { return image->id(); }
    std::uint64_t memory_bytes() const noexcept override { return image->memory.mapped_bytes(); }
    bool in_huge_pages() const noexcept override { return image->memory.huge(); }

    std::shared_ptr<LoadedImage> image;  // null after release()
  };
  // The cast is safe, because load() creates all objects of this kind.
  static const LoadedImage& image_of(const LoadedObject& object) {
    return *static_cast<const Segment&>(object).image;
  }

  struct Draft {
    link::ObjectId segment{};
    std::uint32_t number = 0;
    std::uint32_t dictionary = 0;
    std::vector<std::uint32_t> slots;
  };

  void drop_draft();
  void tell_done();

  Tables& tables_;
  EventSender& events_;
  std::shared_ptr<Segment> committed_;  // in use, unless the tables have dropped it since
  std::optional<Draft> draft_;
  bool announce_ = false;  // send kObjectDone when pruning ends
  std::size_t pruned_ = 0;
  ObjectIntake objects_;  // last, so that it is destroyed first: its thread uses this object
};

}  // namespace sluice::dataplane
