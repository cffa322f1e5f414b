#include "controlplane/routing/image/image_manager.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "controlplane/routing/image/file_image.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/random.hpp"
#include "sluice/route/capacity.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::uint32_t kPlacesAtOnce = 16'384;
constexpr int kTidyStepsPerTick = 8;
constexpr std::uint64_t kAfterFailureNs = 60 * kNsPerSecond;
// Minimum time that the dataplane has to answer an offer: it reads the file, possibly from a slow
// and busy disk.
constexpr std::uint64_t kAnswerNs = 30 * kNsPerSecond;
constexpr std::uint64_t kLeastBytesPerSecond = std::uint64_t{8} << 20;
constexpr std::chrono::milliseconds kOfferAgain{5};
// New routes per second that delay a build, as when a router with many agents joins.
constexpr std::uint64_t kManyPerSecond = 100'000;
constexpr std::uint64_t kPauseNs = 3 * kNsPerSecond;  // delay of a build after so many new routes

}  // namespace

std::string_view to_string(ImageManagerInfo::State state) noexcept {
  constexpr std::string_view kNames[] = {"off",      "idle",     "adopting",
                                         "building", "offering", "pruning"};
  return kNames[static_cast<std::size_t>(state)];
}

ImageManager::ImageManager(Programmer& programmer, ImageLink& link, store::Fs& fs, EventLoop loop,
                           ImageManagerOptions options)
    : programmer_(programmer),
      image_(programmer.image()),
      next_(programmer.next_image()),
      link_(link),
      fs_(fs),
      loop_(std::move(loop)),
      options_(std::move(options)),
      hasher_(IdHasher::create(options_.key)) {}

ImageManager::~ImageManager() {
  stop();
}

void ImageManager::stop() {
  stopping_ = true;
  ++run_;
  job_.reset();
  if (checker_.joinable()) checker_.join();
  finish_tidying();
}

void ImageManager::set_policy(std::uint64_t delta_max, std::uint64_t interval_ns) {
  options_.delta_max = delta_max;
  options_.interval_ns = interval_ns;
}

// ---- building ----------------------------------------------------------------------------------

std::uint64_t ImageManager::table_routes() const {
  const std::uint64_t there = link_.table_routes();
  return there == 0 ? options_.table_routes : std::min(there, options_.table_routes);
}

void ImageManager::compare_tables() {
  const std::uint64_t there = table_routes();
  if (there == options_.table_routes || there == told_table_) return;
  told_table_ = there;
  log(fmt::format(
          "event=table_is_smaller routes={} configured={} remedy=\"restart sluice-dataplane, "
          "which reads dataplane.routes only when it starts\"",
          there, options_.table_routes),
      true);
}

// Returns how many routes may differ from the image before the dataplane rejects new ones. Routes
// that an image cannot contain always take their places in its table.
std::uint64_t ImageManager::room_for_differences() const {
  const std::uint64_t room =
      image_.current() ? room_for_new_routes(table_routes()) : table_routes();
  return room - std::min(image_.counts().others, room);
}

bool ImageManager::table_is_short() const {
  const auto counts = image_.counts();
  return options_.enabled && counts.uncovered + counts.deleted > room_for_differences();
}

// The last eighth of the room is for the agents that register while the image is built and loaded.
bool ImageManager::is_urgent() const {
  return different_ > room_for_differences() / 8 * 7;
}

bool ImageManager::settled() const {
  if (step_ == Step::kNew || step_ == Step::kAdopting || image_.is_untidy()) return false;
  // If the build has failed, the link starts without the image.
  return !table_is_short() || loop_.monotonic_ns() < retry_ns_;
}

void ImageManager::note_growth() {
  const auto counts = image_.counts();
  const std::uint64_t different = counts.uncovered + counts.deleted;
  const std::uint64_t before = std::exchange(different_, different);
  const std::uint64_t now = loop_.monotonic_ns();
  const std::uint64_t took = now - std::exchange(ticked_ns_, now);
  const std::uint64_t more = different - std::min(different, before);
  if (took != 0 && more * kNsPerSecond / kManyPerSecond > took) many_until_ns_ = now + kPauseNs;
}

bool ImageManager::is_due() const {
  if (!options_.enabled || step_ != Step::kIdle) return false;
  const bool wanted = wanted_ && image_.current() != nullptr;
  if (!wanted && different_ <= most_different()) return false;
  // While many routes arrive, an image would lack most of them, and the dataplane would look up
  // every message twice.
  const auto now = loop_.monotonic_ns();
  if (!wanted && now < many_until_ns_ && different_ <= room_for_changes()) return false;
  // The interval between builds reduces the load on the disk. A build does not wait for the
  // interval if the dataplane's table is nearly full, because new agents would get no route, and
  // deleted ones would still be served.
  return now >= retry_ns_ && (now >= rested_ns_ || is_urgent());
}

// Returns the maximum number of routes that may differ from the image.
std::uint64_t ImageManager::most_different() const {
  const std::uint64_t entries = image_.current() ? image_.current()->view.entries() : 0;
  return std::min(std::max(options_.delta_max, entries / 10), room_for_changes());
}

// Leaves half of the dataplane's table for routes that change while an image is built and loaded.
std::uint64_t ImageManager::room_for_changes() const {
  return room_for_differences() / 2;
}

void ImageManager::tick() {
  if (answer_by_ns_ != 0 && loop_.monotonic_ns() > answer_by_ns_) {
    answer_by_ns_ = 0;
    log("event=base_unanswered", true);
    if (image_.is_waiting()) image_.refused();
  }
  if (step_ == Step::kBuilt) return hand_over();
  for (int i = 0; i < kTidyStepsPerTick; ++i)  // the feed does this only while it is connected
    image_.tidy_more();
  if (image_.is_untidy()) return;
  compare_tables();
  note_growth();
  const LinkState state = link_.state();
  // No route differs from the image, so its file contains no deleted routes.
  const auto counts = image_.counts();
  if (step_ == Step::kIdle && counts.uncovered + counts.deleted == 0) wanted_ = false;
  // Does not build during a replay, when routes still change and the disk may be busy.
  const bool quiet = state == LinkState::kReady || state == LinkState::kDisconnected;
  if (quiet && is_due()) begin_build();
}

void ImageManager::begin_build() {
  step_ = Step::kBuilding;
  wanted_ = false;
  const std::uint64_t run = ++run_;
  build_began_ns_ = loop_.monotonic_ns();
  const link::ObjectId segment = random_bytes<16>();
  making_ = segment;
  note_kept_files();
  next_.begin_snapshot();
  told_.clear();
  piece_.reset();
  const auto counts = image_.counts();
  BuildPlan plan{.routes = counts.routes,
                 .segment_path = path_of(segment, kSegment),
                 .ids_path = path_of(segment, kIds),
                 .options = {.key = options_.key,
                             .id = segment,
                             .created_unix_s = realtime_ns() / kNsPerSecond,
                             .threads = options_.threads},
                 // No limit if the table would fill up in the meantime.
                 .bytes_per_second = is_urgent() ? 0 : options_.bytes_per_second};
  job_ = std::make_unique<BuildJob>(
      fs_, std::move(plan), [this, run] { loop_.post([this, run] { feed_build(run); }); },
      [this, run, number = number_ + 1](const Result<store::ImageInfo>& built) {
        const auto image = built ? FileImage::open(fs_, path_of(built->id, kSegment), number)
                                 : std::unexpected(built.error());
        loop_.post([this, run, built, image] { end_build(run, built, image); });
      });
  log(fmt::format("event=base_build_begun routes={} uncovered={} deleted={}", counts.routes,
                  counts.uncovered, counts.deleted));
  feed_build(run);
}

void ImageManager::fill(BuildJob::Piece& piece) {
  piece.last = !next_.snapshot(kPlacesAtOnce, piece.routes);
  for (const auto& route : piece.routes)
    if (route.kind == ActionKind::kAdjacency) define(route.handle, piece);
}

// Adds the destination of an adjacency to the piece, unless an earlier piece has it. Returns
// whether it was added.
bool ImageManager::define(std::uint32_t handle, BuildJob::Piece& piece) {
  const AdjacencyKey& key = programmer_.adjacencies().key(handle);
  const bool has_new_standby = key.standby != kNoIndex && define(key.standby, piece);
  if (told_.size() <= handle) told_.resize(handle + std::size_t{1});
  if (told_[handle] == key && !has_new_standby) return false;
  told_[handle] = key;  // the handle may now belong to another destination
  piece.destinations.push_back({handle, destination_of(key), key.standby});
  return true;
}

void ImageManager::feed_build(std::uint64_t run) {
  if (run != run_ || step_ != Step::kBuilding || !job_) return;
  if (!piece_) {
    piece_ = std::make_unique<BuildJob::Piece>();
    fill(*piece_);
  }
  if (!job_->give(*piece_)) return;  // the job calls room() when it can take the piece
  const bool last = piece_->last;
  piece_.reset();
  if (!last) loop_.post([this, run] { feed_build(run); });
}

void ImageManager::end_build(std::uint64_t run, const Result<store::ImageInfo>& built,
                             Result<std::shared_ptr<const FileImage>> image) {
  if (run != run_) return;
  job_.reset();
  piece_.reset();
  if (!image) return build_failed(image.error());
  ++number_;
  info_.last_build_ns = loop_.monotonic_ns() - build_began_ns_;
  rested_ns_ = loop_.monotonic_ns() + options_.interval_ns;
  ++info_.built;
  log(fmt::format("event=base_built entries={} bytes={} destinations={} milliseconds={}",
                  built->entries, built->bytes, built->destinations,
                  info_.last_build_ns / kNsPerMs));
  built_ = std::move(*image);
  step_ = Step::kBuilt;
  answer_by_ns_ = 0;
  hand_over();
}

void ImageManager::build_failed(const Error& error) {
  ++info_.failed;
  info_.last_error = error.message();
  retry_ns_ = loop_.monotonic_ns() + kAfterFailureNs;
  log(fmt::format("event=base_build_failed error=\"{}\"", error.message()), true);
  job_.reset();
  piece_.reset();
  built_.reset();
  making_.reset();
  next_.abort();
  step_ = Step::kIdle;
}

void ImageManager::install_built() {
  image_.install(std::exchange(built_, nullptr));
  making_.reset();
}

// Passes a new image on. A connected dataplane must load the image before the image is in use. A
// dataplane that connects later gets the image with its first replay.
void ImageManager::hand_over() {
  switch (link_.state()) {
    case LinkState::kDisconnected:
      install_built();
      step_ = Step::kIdle;
      return tidy_files();
    case LinkState::kReady:
      if (answer_by_ns_ == 0) offer(built_);
      return;
    default:
      return;
  }
}

// ---- the dataplane -----------------------------------------------------------------------------

void ImageManager::offer(const std::shared_ptr<const RouteImage>& image) {
  const auto& file = static_cast<const FileImage&>(*image);  // every image in use is one
  const auto ok = link_.offer(image->id(), file.descriptor.get());
  if (ok) {
    answer_by_ns_ = loop_.monotonic_ns() + kAnswerNs +
                    image->view.header().total_bytes / kLeastBytesPerSecond * kNsPerSecond;
    return;
  }
  // tick() offers a new image again.
  if (ok.error().code() == ErrorCode::kExhausted) return image == built_ ? void() : offer_soon();
  log(fmt::format("event=base_offer_failed error=\"{}\"", ok.error().message()), true);
  if (image == built_) return build_failed(ok.error());
  image_.refused();
}

// Offers the image again to a replay that waits for it.
void ImageManager::offer_soon() {
  loop_.after(kOfferAgain, [this, run = run_, link = links_] {
    if (run == run_ && link == links_ && image_.is_waiting()) offer(image_.current());
  });
}

void ImageManager::on_state(LinkState state) {
  ++links_;
  answer_by_ns_ = 0;
  if (state == LinkState::kDisconnected && step_ == Step::kPruning) step_ = Step::kIdle;
  if (state == LinkState::kSyncing && image_.is_waiting()) offer(image_.current());
}

void ImageManager::on_event(const link::Event& event) {
  switch (event.kind) {
    case link::EventKind::kObjectLoaded: {
      const auto& loaded = event.body.object_loaded;
      const auto& asked = image_.is_waiting() ? image_.current() : built_;
      if (!asked || asked->id() != loaded.segment) return;
      answer_by_ns_ = 0;
      if (image_.is_waiting()) return image_.loaded(loaded.segment);
      install_built();
      step_ = Step::kPruning;
      return;
    }
    case link::EventKind::kObjectRefused:
      return on_refused(event.body.object_refused);
    case link::EventKind::kObjectDone: {
      const auto& done = event.body.object_done;
      if (!image_.current() || image_.current()->id() != done.segment) return;
      log(fmt::format("event=base_in_use entries={} pruned={} delta={}",
                      image_.current()->view.entries(), done.pruned, done.delta));
      if (step_ == Step::kPruning) step_ = Step::kIdle;
      return tidy_files();
    }
    case link::EventKind::kCommandRefused: {
      const auto kind = event.body.refused.kind;
      if (kind != link::CommandKind::kImageBegin && kind != link::CommandKind::kObjectCommit)
        return;
      if (event.body.refused.object != link::ObjectKind::kRoutes) return;
      if (step_ == Step::kPruning) step_ = Step::kIdle;
      ++info_.refused;
      return image_.refused();
    }
    default:
      return;
  }
}

void ImageManager::on_refused(const link::ObjectRefused& refused) {
  const auto& current = image_.current();
  const bool replayed = image_.is_waiting() && current && current->id() == refused.segment;
  const bool fresh = built_ && built_->id() == refused.segment;
  if (!replayed && !fresh) return;
  answer_by_ns_ = 0;
  ++info_.refused;
  const std::string why = fmt::format("the dataplane rejected the base segment: {} (offset {})",
                                      link::info(refused.reason).text, refused.offset);
  log(fmt::format("event=base_refused reason={} offset={}", link::info(refused.reason).label,
                  refused.offset),
      true);
  info_.last_error = why;
  if (fresh) return build_failed(Error(ErrorCode::kUnavailable, why, ErrorSource::kDataplane));
  image_.refused();
}

ImageManagerInfo ImageManager::info() const {
  using State = ImageManagerInfo::State;
  ImageManagerInfo info = info_;
  constexpr State kStates[] = {State::kIdle,     State::kAdopting, State::kIdle,
                               State::kBuilding, State::kOffering, State::kPruning};
  info.state = options_.enabled ? kStates[static_cast<std::size_t>(step_)] : State::kOff;
  const auto counts = image_.counts();
  info.uncovered = counts.uncovered;
  info.deleted = counts.deleted;
  if (const auto& image = image_.current()) {
    info.entries = image->view.entries();
    info.bytes = image->view.header().total_bytes;
    info.created_unix_s = image->view.header().created_unix_s;
  }
  return info;
}

}  // namespace sluice::controlplane
