// port capture: copies the frames that the dataplane records to a pcapng file or a pipe.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "config/config.hpp"
#include "controlplane/cli/capture/filter.hpp"
#include "controlplane/cli/capture/source.hpp"
#include "controlplane/cli/capture/writer.hpp"
#include "controlplane/cli/config/this_router.hpp"
#include "controlplane/cli/router/port_text.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/store/streams.hpp"
#include "controlplane/cli/traffic/traffic.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/quantities.hpp"

namespace sluice::cli {
namespace capture_command {
namespace {

// The command polls the rings, so that workers need no system call to wake it.
constexpr int kPollMs = 2;
// At the end, a reader gets this long to accept the remaining frames.
constexpr std::uint64_t kDrainNs = 3 * kNsPerSecond;

Result<link::CaptureRequest> make_request(const Invocation& args) {
  const std::string text = fmt::format("{}", fmt::join(args.all("FILTER"), " "));
  const auto filter = compile_capture_filter(text);
  if (!filter) return std::unexpected(filter.error());
  link::CaptureRequest request;
  const std::uint64_t snap = args.number("snap-length");
  const bool is_whole = snap == 0 || snap > link::kMaxSnapBytes;
  request.snap_bytes = is_whole ? link::kMaxSnapBytes : static_cast<std::uint32_t>(snap);
  request.port.set(args.text("PORT"));
  request.user.set(kernel_user());
  request.filter_text.set(text);
  request.instructions = static_cast<std::uint32_t>(filter->size());
  std::ranges::copy(*filter, request.filter.begin());
  return request;
}

// The API socket is in the run directory unless the configuration moves it.
Result<std::string> find_run_dir(Context& c) {
  const std::filesystem::path api = c.client.socket();
  std::error_code ignored;
  if (api.filename() == "api.sock" && exists(api.parent_path() / "dataplane.lock", ignored))
    return api.has_parent_path() ? api.parent_path().string() : ".";
  const auto router = find_router(c);
  if (!router) return std::unexpected(router.error());
  const auto loaded = config::load(router->file, config::Files::kSkip);
  if (!loaded) return std::unexpected(loaded.error());
  return loaded->router.run_dir;
}

Result<CaptureSource> start_source(Context& c, const link::CaptureRequest& request) {
  const auto run_dir = find_run_dir(c);
  if (!run_dir) return std::unexpected(run_dir.error());
  auto source =
      CaptureSource::start(*run_dir + link::kCaptureSocket, request, c.args.duration("timeout"));
  if (source || source.error().code() != ErrorCode::kNotFound) return source;
  const auto status = c.client.call(api::StatusRequest{});
  if (status && status->has_dataplane() && status->link().state() == api::LINK_READY)
    return fail(ErrorCode::kUnsupported, needs_newer_dataplane("capture packets"));
  return fail(ErrorCode::kUnavailable, source.error().message() + "; run: sluice status");
}

// Copies frames from the source to the writer until the capture ends.
class Copier {
 public:
  Copier(const Invocation& args, CaptureSource& source, CaptureWriter& writer)
      : source_(source),
        writer_(writer),
        limit_(args.has("count") ? args.number("count") : UINT64_MAX),
        end_ns_(args.has("seconds") ? monotonic_ns() + args.duration("seconds").count()
                                    : UINT64_MAX) {}

  Status run(StopSignal& stop) {
    Status running;
    for (bool stops = false; !stops && writer_.frames_written() < limit_;) {
      running = source_.check();
      stops = !running || stop.requested() || monotonic_ns() >= end_ns_;
      if (writer_.frames_added() < limit_) source_.refresh();
      if (auto ok = step(); !ok || writer_.reader_has_left()) return ok;
    }
    const Status drained = drain();
    return drained ? running : drained;
  }

  // Includes the frames that were recorded but not written. Call this once, after run().
  std::uint64_t count_dropped() {
    std::uint64_t recorded = writer_.frames_added();
    for (; recorded < limit_; ++recorded) {
      link::CaptureRing* ring = source_.oldest();
      if (ring == nullptr) break;
      ring->pop();
    }
    return source_.dropped() + recorded - writer_.frames_written();
  }

 private:
  link::CaptureRing* next() { return writer_.frames_added() < limit_ ? source_.oldest() : nullptr; }

  Status step() {
    while (link::CaptureRing* ring = writer_.has_space() ? next() : nullptr) {
      writer_.add_frame(ring->front(), ring->front_bytes());
      ring->pop();
    }
    return writer_.flush(kPollMs);
  }

  Status drain() {
    const std::uint64_t deadline_ns = monotonic_ns() + kDrainNs;
    while (!writer_.is_flushed() || next() != nullptr) {
      if (auto ok = step(); !ok || writer_.reader_has_left()) return ok;
      if (!writer_.is_flushed() && monotonic_ns() >= deadline_ns)
        return fail(ErrorCode::kTimeout, "the reader did not accept the remaining frames in time");
    }
    writer_.add_losses(source_.dropped() + source_.skipped());
    return writer_.flush(kPollMs);
  }

  CaptureSource& source_;
  CaptureWriter& writer_;
  std::uint64_t limit_;
  std::uint64_t end_ns_;
};

std::string summary_of(const Context& c, std::uint64_t captured, std::uint64_t dropped,
                       std::uint64_t skipped) {
  if (!c.json) {
    return fmt::format("{} captured, {} dropped by the capture, {} skipped to protect forwarding\n",
                       counted(captured, "frame"), with_commas(dropped), with_commas(skipped));
  }
  return JsonWriter()
      .begin_object()
      .member("port", c.args.text("PORT"))
      .member("file", c.args.text("write"))
      .member("captured", captured)
      .member("dropped", dropped)
      .member("skipped", skipped)
      .end_object()
      .take();
}

}  // namespace
}  // namespace capture_command

Outcome port_capture(Context& c) {
  const auto request = capture_command::make_request(c.args);
  if (!request) return std::unexpected(request.error());
  // A named pipe is opened first, because that waits for its reader. A file is created last, so
  // that a rejected capture leaves an existing file intact.
  const std::string path = c.args.text("write");
  std::optional<Result<OutputStream>> stream;
  if (is_output_stream(path)) {
    if (std::error_code ignored; !c.json && std::filesystem::is_fifo(path, ignored))
      c.environment.err(fmt::format("waiting for a reader of {}\n", printable(path)));
    auto opened = OutputStream::open(path);
    if (!opened) return std::unexpected(opened.error());
    stream = std::move(opened);
  }
  StopSignal stop;  // before gRPC starts threads, which inherit the signal mask
  auto source = capture_command::start_source(c, *request);
  if (!source) return std::unexpected(source.error());
  const auto output = stream ? std::move(*stream) : OutputStream::create(path);
  if (!output) return std::unexpected(output.error());

  if (!c.json)
    c.environment.err(fmt::format("capturing on {}; press Ctrl-C to stop\n", request->port.get()));
  CaptureWriter writer(output->fd(), output->name(), source->devices(), request->snap_bytes);
  capture_command::Copier copier(c.args, *source, writer);
  const Status ok = copier.run(stop);
  const std::string summary = capture_command::summary_of(
      c, writer.frames_written(), copier.count_dropped(), source->skipped());
  if (output->is_same_as(STDOUT_FILENO)) {
    c.environment.err(summary);
  } else {
    c.print(summary);
  }
  if (!ok) return std::unexpected(ok.error());
  return kDone;
}

}  // namespace sluice::cli
