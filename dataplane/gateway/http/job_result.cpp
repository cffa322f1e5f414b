#include "dataplane/gateway/http/job_result.hpp"

#include <array>
#include <cstdlib>
#include <string>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/http/reply_body.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace job_result {
namespace {

constexpr std::string_view kJson = "application/json";
constexpr std::string_view kEvents = "text/event-stream";

class Replay final : public Handler {
 public:
  Replay(Exchange& exchange, const Id& from, std::string_view bytes, std::string_view chunks)
      : exchange_(exchange),
        from_(from),
        bytes_(bytes),
        chunks_(chunks),
        has_events_(exchange.request().accepts(kEvents)) {}

  void on_room() override {
    while (!has_ended_ && exchange_.has_room()) {
      const Part part = next_part();
      has_ended_ = part.is_last;
      if (has_events_) {
        if (!part.data.empty()) exchange_.event({}, part.data, {});
        if (part.is_last) exchange_.end();
      } else {
        if (!body_) body_ = ReplyBody::create(exchange_, part, true);
        body_->add(part);
      }
    }
    if (has_ended_) return;
    if (const auto refusal = exchange_.charge(bytes_.size() + chunks_.size()))
      exchange_.fail(*refusal);
  }

 private:
  // A streamed result has no sizes if an earlier release has stored it, or if there were too many.
  // It is then one part.
  Part next_part() {
    const std::size_t size = sizes_.empty()
                                 ? rest_.size()
                                 : std::strtoul(std::string(cut(sizes_, ',')).c_str(), nullptr, 10);
    const std::string_view data = rest_.substr(0, size);
    rest_.remove_prefix(data.size());
    return {.data = data, .from = from_, .is_last = rest_.empty()};
  }

  Exchange& exchange_;
  const Id from_;
  const std::string bytes_;
  const std::string chunks_;
  const bool has_events_;
  // These ends of `bytes_` and `chunks_` have not been written yet.
  std::string_view rest_ = bytes_;
  std::string_view sizes_ = chunks_;
  std::unique_ptr<ReplyBody> body_;
  bool has_ended_ = false;
};

}  // namespace
}  // namespace job_result

std::string_view stored_content_type(const HttpRequest& request, std::string_view bytes) {
  const bool is_json = request.accepts(job_result::kJson) && is_json_value(bytes);
  return is_json ? job_result::kJson : "application/octet-stream";
}

std::unique_ptr<Handler> write_job_result(Exchange& exchange, const Id& from,
                                          std::string_view bytes, std::string_view chunks) {
  const HttpRequest& request = exchange.request();
  const std::string sender = to_string(from);
  const std::array<Headers::value_type, 2> headers{
      {{"Cache-Control", "no-store"}, {"Sluice-From", sender}}};
  const std::string_view type = stored_content_type(request, bytes);
  const bool has_events = request.accepts(job_result::kEvents);
  // A client that also accepts JSON gets a stream only if the handler has streamed.
  const bool is_whole = request.accepts(job_result::kJson) && !chunks.contains(',');
  if (request.parameter("chunks") != "1" || type == job_result::kJson || is_whole ||
      !(has_events || request.accepts("application/x-ndjson"))) {
    exchange.respond(200, type, bytes, headers);
    return nullptr;
  }
  if (const auto refusal = exchange.charge(bytes.size() + chunks.size())) {
    exchange.fail(*refusal);
    return nullptr;
  }
  if (has_events) exchange.begin_events(headers);
  auto replay = std::make_unique<job_result::Replay>(exchange, from, bytes, chunks);
  replay->on_room();
  return replay;
}

}  // namespace sluice::gateway
