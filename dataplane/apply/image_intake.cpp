#include "dataplane/apply/image_intake.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <utility>
#include "sluice/base/text.hpp"

namespace sluice::dataplane {

namespace {

using link::ObjectRefusal;
using link::RefusedReason;

}  // namespace

ImageIntake::ImageIntake(Tables& tables, link::StatusRegion& status, EventSender& events)
    : tables_(tables),
      events_(events),
      objects_(*this, tables.readers,
               {.loading = status.tables.image_loading,
                .refused = status.tables.object_refused,
                .commits = status.tables.image_commits},
               events) {}

ImageIntake::~ImageIntake() = default;

// ---- the object --------------------------------------------------------------------------------

LoadResult ImageIntake::load(int file, const link::ObjectId& expected,
                             const std::atomic<bool>& cancel) const {
  auto loaded = load_image(file, expected, tables_.limits().numa_node, cancel);
  if (!loaded) return std::unexpected(std::move(loaded.error()));
  return std::make_shared<Segment>(std::make_shared<LoadedImage>(std::move(*loaded)));
}

// Checks the hash key of an image that waits for its commit: a new key drops only the image in use.
std::optional<LoadFailure> ImageIntake::misfit(const LoadedObject& object) const {
  if (image_of(object).matches_key(tables_.route_table()->hasher())) return std::nullopt;
  return LoadFailure{ObjectRefusal::kOtherKey, offsetof(index::ImageHeader, key_check),
                     "built with another hash key"};
}

std::shared_ptr<LoadedObject> ImageIntake::in_force() const {
  const ImageTable* image = tables_.image();
  return committed_ && image != nullptr && image->loaded() == committed_->image ? committed_
                                                                                : nullptr;
}

ImageIntake::Refusal ImageIntake::put_in_force(std::shared_ptr<LoadedObject> next,
                                               std::uint8_t sync_id) {
  const auto draft = std::exchange(draft_, std::nullopt);
  if (!next) {
    tables_.drop_image();
    committed_.reset();
    return {};
  }
  auto segment = std::static_pointer_cast<Segment>(std::move(next));
  const auto& image = segment->image;
  if (auto done = tables_.commit_image(image, draft->slots, draft->number, sync_id); !done) {
    spdlog::error("event=base_failed segment={} error=\"{}\"", hex_of(image->id()),
                  done.error().message());
    return RefusedReason::kTableFull;
  }
  spdlog::info("event=base_committed segment={} number={} entries={} delta={}", hex_of(image->id()),
               draft->number, image->view.entries(), tables_.route_table()->size());
  committed_ = std::move(segment);
  return {};
}

void ImageIntake::release(std::shared_ptr<LoadedObject> object) {
  if (draft_ && draft_->segment == object->id()) drop_draft();
  tables_.discard(std::move(static_cast<Segment&>(*object).image));
}

std::string ImageIntake::facts(const LoadedObject& object) const {
  return fmt::format("entries={} ", image_of(object).view.entries());
}

// ---- commands ----------------------------------------------------------------------------------

void ImageIntake::drop_draft() {
  draft_.reset();
  tables_.expect_image(nullptr);
}

void ImageIntake::forget() {
  drop_draft();
  objects_.forget();
  announce_ = false;
}

ImageIntake::Refusal ImageIntake::begin(const link::ImageBegin& body) {
  drop_draft();
  if (tables_.route_table() == nullptr) return RefusedReason::kNoHashKey;
  const auto found = std::static_pointer_cast<Segment>(objects_.find(body.segment));
  if (!found) return RefusedReason::kNotLoaded;
  const auto& image = found->image;
  if (body.entries != image->view.entries() || body.dictionary != image->view.dictionary_size())
    return RefusedReason::kBadField;
  draft_ = Draft{.segment = body.segment, .number = body.number, .dictionary = body.dictionary};
  draft_->slots.reserve(body.dictionary);
  tables_.expect_image(image);
  return {};
}

ImageIntake::Refusal ImageIntake::add(const link::ImageAdjacency& body, std::uint32_t slot) {
  if (!draft_ || body.position != draft_->slots.size() || body.position >= draft_->dictionary)
    return RefusedReason::kBadField;
  draft_->slots.push_back(slot);
  // Reports the invalid handle, but does not refuse the image: only the routes of this adjacency
  // are unreachable.
  if (body.handle != kNoIndex && slot == kNoIndex) return RefusedReason::kBadHandle;
  return {};
}

ImageIntake::Refusal ImageIntake::commit(const link::ObjectRef& body, std::uint8_t sync_id) {
  tables_.expect_image(nullptr);
  if (!draft_ || draft_->segment != body.segment || draft_->slots.size() != draft_->dictionary) {
    drop_draft();
    return RefusedReason::kBadField;
  }
  for (std::uint32_t& slot : draft_->slots) {
    // The adjacency may have been deleted after it was added to the dictionary.
    if (slot != kNoIndex && !tables_.adjacencies.in_use(slot)) slot = kNoIndex;
  }
  const Refusal refusal = objects_.commit(body.segment, sync_id);
  draft_.reset();
  if (refusal) return refusal;
  announce_ = true;
  pruned_ = 0;
  return {};
}

ImageIntake::Refusal ImageIntake::drop(std::uint8_t sync_id) {
  drop_draft();
  announce_ = false;
  return objects_.drop(sync_id);
}

// ---- afterwards --------------------------------------------------------------------------------

bool ImageIntake::turn(unsigned prune_step) {
  objects_.turn();
  // A new key or a sweep makes the tables drop the image directly. They free it when no worker uses
  // it any more.
  if (committed_ && !in_force()) release(std::exchange(committed_, nullptr));
  // The manager must not spin while it waits for a worker, which may hang.
  if (!tables_.prune(prune_step, pruned_)) return tables_.workers_see_image();
  if (std::exchange(announce_, false) && tables_.image() != nullptr) tell_done();
  return false;
}

void ImageIntake::tell_done() {
  const link::ObjectId& segment = tables_.image()->loaded()->id();
  const std::size_t delta = tables_.route_table()->size();
  link::Event event{};
  event.kind = link::EventKind::kObjectDone;
  event.body.object_done = {.segment = segment, .pruned = pruned_, .delta = delta};
  events_.send_surely(event);
  spdlog::info("event=base_done segment={} pruned={} delta={}", hex_of(segment), pruned_, delta);
}

}  // namespace sluice::dataplane
