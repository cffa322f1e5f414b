#include "controlplane/api/services/dead_letters_service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <string>

#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/delivery/dead_letters/desk.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/link/link.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::size_t kLettersPerReply = 512;
constexpr std::size_t kRemovedAtOnce = 4096;
constexpr int kExamples = 10;
constexpr std::chrono::seconds kAnswerTimeout{5};  // of the dataplane
constexpr std::chrono::seconds kStoreTimeout{20};
constexpr std::uint64_t kProgressSteps = 256;  // messages per reply about the progress

struct Filter {
  std::optional<std::uint16_t> tenant;
  std::string reason;
  std::optional<Id> destination;

  bool matches(const DeadLetter& letter) const {
    return (reason.empty() || info(letter.reason).label == reason) &&
           (!destination || letter.envelope().destination == *destination);
  }
};

Result<Filter> filter_of(const api::ChosenDeadLetters& chosen) {
  Filter filter;
  if (chosen.filter_tenant()) {
    if (chosen.tenant() > UINT16_MAX) {
      return fail(ErrorCode::kInvalidArgument,
                  fmt::format("a tenant number must be 0 to 65535, not {}", chosen.tenant()));
    }
    filter.tenant = static_cast<std::uint16_t>(chosen.tenant());
  }
  filter.reason = chosen.reason();
  if (!chosen.destination().empty()) {
    const auto id = parse_id(chosen.destination());
    if (!id) {
      if (auto ok = check_capability_name(chosen.destination()); !ok)
        return std::unexpected(ok.error());
    }
    filter.destination = id ? *id : id_of_name(chosen.destination());
  }
  return filter;
}

void fill(const Registry& registry, const DeadLetter& letter, api::DeadLetter& to) {
  const Envelope envelope = letter.envelope();
  to.set_number(letter.number);
  to.set_died_ns(letter.died_ns);
  to.set_reason(std::string(info(letter.reason).label));
  to.set_tenant(envelope.tenant.get());
  to.set_source(bytes_of(envelope.source));
  to.set_source_name(known_name(registry, envelope.source));
  to.set_destination(bytes_of(envelope.destination));
  to.set_destination_name(known_name(registry, envelope.destination));
  to.set_capability((envelope.flags & message_flag::kCapability) != 0);
  to.set_payload_bytes(envelope.payload_length.get());
}

Error no_letter(std::uint64_t number) {
  return {ErrorCode::kNotFound,
          fmt::format("there is no dead letter {}; 'sluice dead list' shows the kept messages",
                      number)};
}

// The order in which messages are sent again. If a message cannot be delivered now, later messages
// for the same destination must not overtake it.
struct Order {
  std::uint64_t sent_ns;
  std::uint32_t sequence;
  std::uint64_t number;
  Id destination;

  friend auto operator<=>(const Order&, const Order&) = default;
};

}  // namespace

Result<std::vector<std::uint64_t>> DeadLettersService::choose(
    const api::ChosenDeadLetters& chosen) {
  const auto filter = filter_of(chosen);
  if (!filter) return std::unexpected(filter.error());
  return control_.run([&]() -> Result<std::vector<std::uint64_t>> {
    const DeadLetters& letters = subsystems_.dead_letters->letters;
    std::vector<std::uint64_t> numbers(chosen.numbers().begin(), chosen.numbers().end());
    for (const std::uint64_t number : numbers)
      if (letters.find(number) == nullptr) return std::unexpected(no_letter(number));
    if (numbers.empty()) {
      for (const auto& [tenant, ring] : letters.rings()) {
        if (filter->tenant && *filter->tenant != tenant) continue;
        for (const auto& [number, letter] : ring.letters)
          if (filter->matches(letter)) numbers.push_back(number);
      }
    }
    std::ranges::sort(numbers);
    numbers.erase(std::ranges::unique(numbers).begin(), numbers.end());
    return numbers;
  });
}

// ---- list, show --------------------------------------------------------------------------------

std::string DeadLettersService::obstacle() const {
  const auto& rings = subsystems_.dead_letters->letters.rings();
  const bool keeps =
      std::ranges::any_of(rings, [](const auto& ring) { return ring.second.limits.messages != 0; });
  if (!keeps) return "no tenant keeps undelivered messages; set tenants[].dead-letters";
  const LinkInfo& link = subsystems_.link.info();
  if (link.state == LinkState::kDisconnected || link.state == LinkState::kConnecting) {
    return "the dataplane is not connected";
  }
  if ((link.features & link::kDeadLetters) != 0) return {};
  return "the running dataplane is an older release that does not keep messages; restart "
         "sluice-dataplane";
}

grpc::Status DeadLettersService::List(grpc::ServerContext* context,
                                      const api::ListDeadLettersRequest* request,
                                      grpc::ServerWriter<api::ListDeadLettersReply>* writer) {
  auto numbers = choose(request->chosen());
  if (!numbers) return to_grpc(numbers.error());
  const bool more = request->limit() != 0 && request->limit() < numbers->size();
  // Keeps the newest messages, because they are the most interesting.
  if (more) numbers->erase(numbers->begin(), numbers->end() - request->limit());
  for (std::size_t first = 0; first < numbers->size(); first += kLettersPerReply) {
    const std::size_t last = std::min(first + kLettersPerReply, numbers->size());
    api::ListDeadLettersReply reply;
    control_.run([&] {
      for (std::size_t i = first; i < last; ++i) {
        const auto* letter = subsystems_.dead_letters->letters.find((*numbers)[i]);
        if (letter != nullptr) fill(subsystems_.registry, *letter, *reply.add_letters());
      }
    });
    if (context->IsCancelled() || !streams_.write(*context, *writer, reply))
      return grpc::Status::CANCELLED;
  }
  api::ListDeadLettersReply end;
  auto& summary = *end.mutable_summary();
  summary.set_more(more);
  control_.run([&] {
    summary.set_obstacle(obstacle());
    const auto* status = subsystems_.link.status();
    if (status == nullptr) return;
    for (const auto& block : status->counters) {
      for (const link::PortCounters& port : block.port) {
        summary.set_missed(summary.missed() + link::read(port.dead_letters_missed));
        summary.set_too_big(summary.too_big() + link::read(port.dead_letters_too_big));
      }
    }
  });
  streams_.write(*context, *writer, end);
  return grpc::Status::OK;
}

grpc::Status DeadLettersService::Show(grpc::ServerContext*,
                                      const api::ShowDeadLetterRequest* request,
                                      api::ShowDeadLetterReply* reply) {
  const bool found = control_.run([&] {
    const auto* letter = subsystems_.dead_letters->letters.find(request->number());
    if (letter == nullptr) return false;
    const Envelope envelope = letter->envelope();
    fill(subsystems_.registry, *letter, *reply->mutable_letter());
    reply->set_reason_text(std::string(info(letter->reason).text));
    reply->set_sender(to_string(letter->sender));
    reply->set_port(port_name(subsystems_, letter->port));
    reply->set_sent_ns(envelope.timestamp_ns.get());
    if (envelope.lifetime_code() != 0)
      reply->set_lifetime_ns(lifetime_ns(envelope.lifetime_code()));
    reply->set_sequence(envelope.sequence.get());
    reply->set_message_type(envelope.message_type.get());
    reply->set_traffic_class(envelope.traffic_class());
    reply->set_hop_limit(envelope.hop_limit);
    reply->set_routing_key(envelope.routing_key.get());
    reply->set_all_members((envelope.flags & message_flag::kAllMembers) != 0);
    const auto payload = letter->payload();
    reply->set_payload(std::string(payload.begin(), payload.end()));
    return true;
  });
  return found ? grpc::Status::OK : to_grpc(no_letter(request->number()));
}

// ---- replay, delete ----------------------------------------------------------------------------

// Sends one message and waits for the dataplane's answer.
sluice::Status DeadLettersService::replay(std::uint64_t number, const std::optional<Id>& to) {
  const auto done = std::make_shared<std::promise<sluice::Status>>();
  auto answer = done->get_future();
  control_.run([&] {
    const auto* letter = subsystems_.dead_letters->letters.find(number);
    const auto forbids = [&](const config::Tenant& tenant) {
      return tenant.id == letter->envelope().tenant.get() && tenant.seal == Seal::kRequired;
    };
    if (letter != nullptr && std::ranges::any_of(subsystems_.runtime.config().tenants, forbids)) {
      return done->set_value(fail(ErrorCode::kUnavailable,
                                  "the message is plaintext and its tenant requires sealing "
                                  "(encryption), so the receiver would drop it"));
    }
    subsystems_.dead_letters->replayer.replay(
        number, to, [done](const sluice::Status& status) { done->set_value(status); });
  });
  if (answer.wait_for(kAnswerTimeout) == std::future_status::ready) return answer.get();
  return fail(ErrorCode::kTimeout, "the dataplane is not responding", ErrorSource::kDataplane,
              true);
}

sluice::Status DeadLettersService::wait_stored() {
  const auto done = std::make_shared<std::promise<sluice::Status>>();
  auto stored = done->get_future();
  control_.run([&] {
    subsystems_.dead_letters->letters.when_durable(
        [done](const sluice::Status& status) { done->set_value(status); });
  });
  const bool answered = stored.wait_for(kStoreTimeout) == std::future_status::ready;
  const auto status =
      answered ? stored.get()
               : fail(ErrorCode::kTimeout, "the disk is not responding", ErrorSource::kStore, true);
  if (status) return {};
  return fail(status.error(),
              "the messages were deleted, but will reappear after a restart unless the store "
              "recovers before then");
}

grpc::Status DeadLettersService::Replay(grpc::ServerContext* context,
                                        const api::ReplayDeadLettersRequest* request,
                                        grpc::ServerWriter<api::ReplayDeadLettersReply>* writer) {
  std::optional<Id> to;
  if (!request->to().empty()) {
    const auto id = parse_agent(request->to());
    if (!id) return to_grpc(id.error());
    to = *id;
  }
  const auto numbers = choose(request->chosen());
  if (!numbers) return to_grpc(numbers.error());
  std::vector<Order> orders;
  control_.run([&] {
    for (const std::uint64_t number : *numbers) {
      const auto* letter = subsystems_.dead_letters->letters.find(number);
      if (letter == nullptr) continue;
      const Envelope envelope = letter->envelope();
      orders.push_back({envelope.timestamp_ns.get(), envelope.sequence.get(), number,
                        to.value_or(envelope.destination)});
    }
  });
  std::ranges::sort(orders);

  std::map<Id, std::string> blocked;  // reasons, by destination
  api::ReplayDeadLettersReply reply;
  api::ReplayReport& report = *reply.mutable_report();
  for (std::uint64_t done = 0; const Order& order : orders) {
    if (stopping_.load() || context->IsCancelled()) return grpc::Status::CANCELLED;
    auto why = blocked.find(order.destination);
    if (why == blocked.end()) {
      const auto sent = replay(order.number, to);
      if (sent) {
        report.set_sent(report.sent() + 1);
      } else if (sent.error().code() == ErrorCode::kUnsupported) {
        return {grpc::StatusCode::FAILED_PRECONDITION, sent.error().message()};
      } else {
        why = blocked.emplace(order.destination, sent.error().message()).first;
      }
    }
    if (why != blocked.end()) {
      report.set_kept(report.kept() + 1);
      if (report.examples_size() < kExamples) {
        auto& example = *report.add_examples();
        example.set_number(order.number);
        example.set_reason(why->second);
      }
    }
    if (++done % kProgressSteps != 0) continue;
    api::ReplayDeadLettersReply progress;
    progress.set_done(done);
    progress.set_total(orders.size());
    if (!streams_.write(*context, *writer, progress)) return grpc::Status::CANCELLED;
  }
  if (auto ok = wait_stored(); !ok) return to_grpc(ok.error());
  reply.set_done(orders.size());
  reply.set_total(orders.size());
  streams_.write(*context, *writer, reply);
  return grpc::Status::OK;
}

grpc::Status DeadLettersService::Delete(grpc::ServerContext*,
                                        const api::DeleteDeadLettersRequest* request,
                                        api::DeleteDeadLettersReply* reply) {
  const auto numbers = choose(request->chosen());
  if (!numbers) return to_grpc(numbers.error());
  std::uint64_t deleted = 0;
  for (std::size_t first = 0; first < numbers->size(); first += kRemovedAtOnce) {
    control_.run([&] {
      const std::size_t last = std::min(first + kRemovedAtOnce, numbers->size());
      for (std::size_t i = first; i < last; ++i) {
        deleted +=
            subsystems_.dead_letters->letters.remove((*numbers)[i], DeadLetters::Removal::kDeleted)
                ? 1
                : 0;
      }
    });
  }
  if (auto ok = wait_stored(); !ok) return to_grpc(ok.error());
  reply->set_deleted(deleted);
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
