// Decides when the dataplane gets a new route image (tables/route_images.hpp), builds it in the
// background, passes it to the dataplane and keeps its file, so that a restarted dataplane or
// control plane has most routes at once. Control thread only; slow work runs in threads that the
// manager starts.
//
//   start: newest file -> checked in a thread -> compared with the routes -> in use
//   later: too many routes differ -> snapshot in pieces -> built in a thread -> offered -> loaded
//          -> in use -> the dataplane is done -> the old file is deleted
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "config/process/errands.hpp"
#include "controlplane/routing/image/build_job.hpp"
#include "controlplane/routing/image/ids_file.hpp"
#include "controlplane/routing/image/mapped_image.hpp"
#include "controlplane/routing/link/link.hpp"
#include "controlplane/routing/tables/programmer.hpp"

namespace sluice::controlplane {

struct ImageManagerOptions {
  std::string directory;  // directory of the image files
  HashKey key;
  bool enabled = true;
  std::uint64_t table_routes = 0;     // capacity of the dataplane's own table, without the image
  std::uint64_t delta_max = 100'000;  // routes that may differ; max half of table_routes
  std::uint64_t interval_ns = 0;
  std::uint64_t bytes_per_second = 0;
  unsigned threads = 1;
};

struct ImageManagerInfo {
  enum class State : std::uint8_t { kOff, kIdle, kAdopting, kBuilding, kOffering, kPruning };

  State state = State::kOff;
  std::uint64_t entries = 0;  // in the image in use; 0: there is none
  std::uint64_t bytes = 0;
  std::uint64_t uncovered = 0;  // routes that the image lacks and that are sent one by one
  std::uint64_t deleted = 0;
  std::uint64_t created_unix_s = 0;
  std::uint64_t built = 0;  // images built by this process
  std::uint64_t failed = 0;
  std::uint64_t refused = 0;  // images refused by the dataplane
  std::uint64_t adopted = 0;  // entries of the image that was adopted at the start
  std::uint64_t last_build_ns = 0;
  std::string last_error;
};
std::string_view to_string(ImageManagerInfo::State state) noexcept;

// The part of the link that the manager uses.
class ImageLink {
 public:
  virtual ~ImageLink() = default;
  virtual LinkState state() const = 0;
  virtual Status offer(const link::ObjectId& segment, int file) = 0;
  // Route capacity of the running dataplane, which may have started with an older configuration.
  // 0: unknown.
  virtual std::uint64_t table_routes() const = 0;
};

// The part of the event loop that the manager uses. Any thread may call `post`.
struct EventLoop {
  std::function<void(std::function<void()>)> post;
  std::function<void(std::chrono::milliseconds, std::function<void()>)> after;
  std::function<std::uint64_t()> monotonic_ns;
};

class FileImage;

class ImageManager {
 public:
  ImageManager(Programmer& programmer, ImageLink& link, store::Fs& fs, EventLoop loop,
               ImageManagerOptions options);
  ~ImageManager();
  ImageManager(const ImageManager&) = delete;
  ImageManager& operator=(const ImageManager&) = delete;

  // Sets the function for the log, which receives lines of key=value pairs.
  void on_log(std::function<void(const std::string&, bool warn)> log) { log_ = std::move(log); }
  // Sets when to build an image. Called when the configuration is reloaded.
  void set_policy(std::uint64_t delta_max, std::uint64_t interval_ns);
  // Requests a new image, which is built as soon as possible, even if few routes differ, because
  // the routes of permanently deleted agents must not stay in a file.
  void want_build() { wanted_ = true; }

  // Call this once, when the routes from before the restart are known and before the link starts.
  // `keep` returns whether a route for the id will still be added.
  void start(std::function<bool(const Id&)> keep);
  // Whether the link may start: the image contains the routes, or the dataplane has room for them
  // without an image.
  bool settled() const;

  void on_state(LinkState state);
  void on_event(const link::Event& event);
  void tick();
  // Waits until the files that are no longer needed have been deleted.
  void finish_tidying() { disk_.finish(); }
  // Stops the threads; nothing is posted afterwards.
  void stop();

  ImageManagerInfo info() const;

 private:
  enum class Step : std::uint8_t { kNew, kAdopting, kIdle, kBuilding, kBuilt, kPruning };

  static constexpr std::string_view kSegment = ".segment";
  static constexpr std::string_view kIds = ".ids";

  std::string path_of(const link::ObjectId& segment, std::string_view ending) const;
  std::shared_ptr<const FileImage> find_newest();
  void check(std::shared_ptr<const FileImage> image);
  void adopt(std::shared_ptr<const FileImage> image, const Status& checked);
  void adopt_more(std::uint64_t run);
  void end_adopting();
  void adopt_unknown(std::uint64_t run);
  void adopt_ids(std::uint64_t run);
  void abort_adopting(const Error& error);
  void finish_adopting();
  void note_kept_files();
  void tidy_files();
  void remove_unused_files();  // on the thread of disk_

  std::uint64_t table_routes() const;
  void compare_tables();
  std::uint64_t room_for_differences() const;
  bool table_is_short() const;
  bool is_urgent() const;
  void note_growth();
  bool is_due() const;
  std::uint64_t most_different() const;
  std::uint64_t room_for_changes() const;
  void begin_build();
  void feed_build(std::uint64_t run);
  void fill(BuildJob::Piece& piece);
  bool define(std::uint32_t handle, BuildJob::Piece& piece);
  void end_build(std::uint64_t run, const Result<store::ImageInfo>& built,
                 Result<std::shared_ptr<const FileImage>> image);
  void build_failed(const Error& error);
  void hand_over();
  void install_built();
  void offer(const std::shared_ptr<const RouteImage>& image);
  void offer_soon();
  void on_refused(const link::ObjectRefused& refused);
  void log(const std::string& line, bool warn = false) const {
    if (log_) log_(line, warn);
  }

  Programmer& programmer_;
  ImageInUse& image_;
  NextImage& next_;
  ImageLink& link_;
  store::Fs& fs_;
  EventLoop loop_;
  ImageManagerOptions options_;
  IdHasher hasher_;
  std::function<void(const std::string&, bool)> log_;
  std::function<bool(const Id&)> keep_;
  Step step_ = Step::kNew;
  ImageManagerInfo info_;
  std::uint64_t run_ = 0;  // number of the current run; work posted for an earlier one is ignored
  std::uint32_t number_ = 0;
  std::unique_ptr<BuildJob> job_;
  std::unique_ptr<BuildJob::Piece> piece_;  // piece that the job had no room for yet
  std::vector<AdjacencyKey> told_;          // destinations already given to the job, by handle
  std::optional<link::ObjectId> making_;    // id of the image in job_ or built_; its files are kept
  std::shared_ptr<const RouteImage> built_;  // built but not in use yet
  std::unique_ptr<IdsReader> ids_;           // ids of the image that is being adopted
  std::uint64_t build_began_ns_ = 0;
  std::uint64_t rested_ns_ = 0;  // end of the interval after the last build
  std::uint64_t different_ = 0;  // routes that differed from the image at the last tick
  std::uint64_t ticked_ns_ = 0;
  std::uint64_t many_until_ns_ = 0;  // until then, many routes arrive
  std::uint64_t retry_ns_ = 0;       // after a failure: no build before this time
  std::uint64_t answer_by_ns_ = 0;   // deadline for the answer to an offer; 0: no offer is pending
  std::uint64_t links_ = 0;          // calls of on_state(): also when a stall begins or ends
  std::uint64_t told_table_ = 0;     // last logged table size that was smaller than configured
  bool wanted_ = false;
  std::thread checker_;
  std::atomic<bool> stopping_{false};
  std::mutex kept_mutex_;
  std::vector<std::string> kept_;  // how the names of the files begin that are needed
  Errands disk_{"image-files"};
};

}  // namespace sluice::controlplane
