#include "tests/simulation/agents/program.hpp"

#include <gtest/gtest.h>

#include <algorithm>

#include "sluice/base/names.hpp"

namespace sluice::agentlib::fleet {
namespace {

constexpr std::size_t kPartBytes = 2000;

Payload copy_of(std::string_view text) {
  return Payload::copy(std::as_bytes(std::span(text)));
}

}  // namespace

Site::Site(std::uint64_t seed) : agenda(seed) {
  routers.deliver = [this](std::size_t router, Routers::Address to, const std::string& datagram) {
    if (by_address[to] != nullptr) by_address[to]->receive(router, to, datagram);
  };
}

Program::Program(Site& site, Host& host, const std::string& name, std::size_t first_router,
                 const std::vector<std::string>& capabilities)
    : site_(site),
      host_(host),
      id_(id_of_name(name)),
      number_(site.programs++),
      first_router_(first_router) {
  Identity identity{.name = name, .id = id_, .tenant = 1};
  identity.routers.resize(Routers::kCount);
  if (site.routers.vouching.seal != Seal::kOff)
    identity.pass = site.routers.vouching.pass_for(name);
  identity.rekey_s = 3;
  EngineOptions options{.self = id_, .tenant = 1, .max_memory = kMaxMemory, .max_waiting = 64};
  options.secret = {site.agenda.below(UINT64_MAX), number_};
  driver_.emplace(std::move(identity), options, std::nullopt, *this);
  for (const std::string& capability : capabilities)
    EXPECT_TRUE(driver_->session().serve(capability, now_ns()));
  lose_mappings();
  step();
}

void Program::call(Task task, const Target& to, std::uint64_t timeout_ns) {
  task.begun_ns = now_ns();
  const std::uint64_t number = site_.ledger.add(task);
  tasks_.push_back(number);
  const std::string text = Ledger::text_of(number, task.bytes);
  const bool has_parts = task.kind == Kind::kParts;
  std::uint32_t flags = task.kind == Kind::kSend ? 0 : SLUICE_ANSWER_WANTED;
  if (task.kind == Kind::kStream) flags |= SLUICE_PART;
  if (task.kind == Kind::kRepeatable) flags |= SLUICE_REPEATABLE;
  if (has_parts) flags |= SLUICE_MORE;
  const std::uint64_t id =
      driver_->submit({.to = to,
                       .payload = copy_of(has_parts ? text.substr(0, kPartBytes) : text),
                       .flags = flags,
                       .deadline_ns = timeout_ns == 0 ? kNever : now_ns() + timeout_ns,
                       .conversation = task.key,
                       .user = reinterpret_cast<void*>(number),  // NOLINT(*-no-int-to-ptr)
                       .priority = task.priority,
                       .trace = Ledger::context_of(number)},
                      now_ns());
  if (has_parts) {
    // The last part is always taken, so this program never has to wait for room.
    site_.agenda.after(site_.agenda.ms(0, 50), [this, id, text] {
      Payload rest = copy_of(text.substr(std::min(kPartBytes, text.size())));
      if (driver_) (void)driver_->engine().write(id, rest, SLUICE_LAST, now_ns());
      step();
    });
  }
  step();
}

void Program::post(const Target& to) {
  EXPECT_TRUE(driver_->post(to, {}, 0, now_ns()));
  step();
}

void Program::set_work(std::uint32_t places, std::function<std::uint64_t()> job_ns) {
  driver_->engine().limit(HandlerSlots::kOthers, places);
  job_ns_ = std::move(job_ns);
}

// ---- Faults.

void Program::kill() {
  driver_.reset();
  for (const std::uint64_t number : tasks_)
    site_.ledger[number].is_orphan = site_.ledger[number].ended_ns == 0;
}

void Program::close() {
  is_closing_ = true;
  driver_->drain(now_ns());
  step();
}

void Program::freeze(std::uint64_t for_ns) {
  if (std::exchange(is_frozen_, true)) return;
  site_.agenda.after(for_ns, [this] {
    is_frozen_ = false;
    step();
  });
}

void Program::stall(std::uint64_t for_ns) {
  stalled_until_ns_ = now_ns() + for_ns;
  site_.agenda.after(for_ns, [this] { step(); });
}

void Program::lose_mappings() {
  for (Routers::Address& address : addresses_) {
    address = static_cast<Routers::Address>(site_.by_address.size());
    site_.by_address.push_back(this);
  }
}

// ---- The network.

void Program::travel(std::size_t bytes, const std::function<void()>& arrive) {
  Agenda& agenda = site_.agenda;
  if (bytes > host_.most_bytes) return;
  for (int copies = agenda.percent(host_.twice) ? 2 : 1; copies > 0; --copies) {
    if (agenda.percent(host_.loss)) continue;
    agenda.after(host_.delay_ns + (agenda.percent(host_.late) ? agenda.ms(0, 20) : 0), arrive);
  }
}

Status Program::send(std::size_t router, std::span<const Datagram> datagrams) {
  router = other_number(router);
  for (const Datagram& datagram : datagrams) {
    std::string bytes(reinterpret_cast<const char*>(&datagram.head), datagram.head_bytes);
    bytes.append(reinterpret_cast<const char*>(datagram.body.data()), datagram.body.size());
    if (const auto in = parse(std::as_bytes(std::span(bytes))); in && has_frame(*in))
      note_sent(*in);
    const auto has_arrived = std::make_shared<bool>();
    travel(bytes.size(), [this, router, from = addresses_[router], bytes, has_arrived] {
      note_owner(std::as_bytes(std::span(bytes)));
      if (std::exchange(*has_arrived, true)) note_duplicate(std::as_bytes(std::span(bytes)));
      site_.routers.take(router, from, bytes);
    });
  }
  return {};
}

// Judges by the call's own key, whichever one the datagram has, unless the offer is empty.
void Program::note_owner(Bytes datagram) {
  const auto envelope = load<Envelope>(datagram.data());
  if ((envelope.flags & message_flag::kCapability) == 0) return;
  const Task* named = site_.ledger.find(
      datagram.subspan(std::min(datagram.size(), envelope.header_bytes() + sizeof(Frame))));
  for (const std::uint64_t number : tasks_) {
    Task& task = site_.ledger[number];
    const bool is_meant =
        named != nullptr ? &task == named : task.key == envelope.routing_key.get();
    if (is_meant && task.key != 0) task.owners.insert(site_.routers.owner(task.key).value_or(Id{}));
  }
}

// The router may give each copy of a plaintext first fragment to a different replica.
void Program::note_duplicate(Bytes datagram) {
  const auto in = parse(datagram);
  if (!in || !has_frame(*in) || (in->envelope.flags & message_flag::kCapability) == 0) return;
  if (!find_option(in->header, OptionKind::kSeal).empty()) return;
  if (load<Frame>(in->payload.data()).kind() != FrameKind::kPiece) return;
  if (Task* task = site_.ledger.find(in->payload.subspan(sizeof(Frame)))) ++task->duplicates;
}

void Program::note_sent(const Received& sent) {
  if (!find_option(sent.header, OptionKind::kSeal).empty()) return;
  const auto frame = load<Frame>(sent.payload.data());
  if (site_.routers.vouching.seal != Seal::kOff) {  // Then all programs can encrypt.
    const bool has_payload =
        frame.kind() == FrameKind::kPiece ||
        (frame.kind() == FrameKind::kOffer && sent.payload.size() > sizeof frame);
    EXPECT_FALSE(has_payload) << "plaintext at " << now_ns() / kNsPerMs << " ms";
  }
}

void Program::receive(std::size_t router, Routers::Address to, const std::string& datagram) {
  constexpr std::size_t kSocketDatagrams = 200;
  if (!host_.receives) return;
  travel(datagram.size(), [this, router, to, datagram] {
    if (!driver_ || addresses_[router] != to || inbox_.size() == kSocketDatagrams) return;
    inbox_.emplace_back(other_number(router), datagram);
    step();
  });
}

// ---- The program.

void Program::step() {
  if (!driver_ || is_frozen_) return;
  driver_->engine().options().epoch_ns = site_.routers.epoch_ns + host_.clock_ahead_ns;
  take_inbox();
  driver_->advance(now_ns());
  is_open_ = is_open_ || driver_->session().is_ready(now_ns());
  if (is_open_ && now_ns() >= stalled_until_ns_) take_events();
  if (is_closing_ && !go_on_closing()) return kill();
  driver_->send(now_ns());
  set_timer();
}

void Program::take_inbox() {
  constexpr std::uint64_t kErrorReplies = 4096;  // which the library makes by itself
  for (const auto& [router, datagram] : std::exchange(inbox_, {})) {
    const std::uint64_t before = memory();
    driver_->take(router, std::as_bytes(std::span(datagram)), now_ns());
    EXPECT_LE(memory(), std::max(before, kMaxMemory) + kErrorReplies);
  }
}

void Program::take_events() {
  while (const auto event = driver_->engine().take_event()) {
    switch (event->kind) {
      case SLUICE_EVENT_MESSAGE:
        handle(*event);
        break;
      case SLUICE_EVENT_CANCELLED:
        stop(event->id);
        break;
      case SLUICE_EVENT_PART:
      case SLUICE_EVENT_REPLY:
      case SLUICE_EVENT_DELIVERED:
      case SLUICE_EVENT_FAILED:
        site_.ledger.told(*event, now_ns());
        break;
      default:
        break;
    }
  }
}

void Program::handle(const Event& event) {
  const Bytes message(event.message->bytes(), event.message->size);
  site_.ledger.handled(number_, id_, message);
  if (site_.routers.vouching.seal != Seal::kOff) {
    ASSERT_TRUE(event.message->caller);
    EXPECT_EQ(id_of_name(event.message->caller->name), event.message->sender());
  }
  Task* task = site_.ledger.find(message);
  if (task != nullptr) {
    EXPECT_EQ(event.message->trace, Ledger::context_of(load<std::uint64_t>(message.data())))
        << to_string(*task);
  }
  if (event.id == 0 || task == nullptr) return;
  if (task->handled_ns == 0) task->handled_ns = now_ns();
  running_.emplace(event.id, load<std::uint64_t>(message.data()));
  const std::string text(reinterpret_cast<const char*>(message.data()), message.size());
  site_.agenda.after(job_ns_(), [this, id = event.id, text] { answer(id, text, 0); });
}

void Program::stop(std::uint64_t request) {
  if (const auto job = running_.extract(request)) site_.ledger[job.mapped()].stopped_ns = now_ns();
}

// Replies with the text from this byte on.
void Program::answer(std::uint64_t request, const std::string& text, std::size_t from) {
  const Task* task = site_.ledger.find(std::as_bytes(std::span(text)));
  if (!driver_ || task == nullptr) return;
  driver_->engine().set_time(now_ns());
  const bool is_stream = task->kind == Kind::kStream;
  const std::size_t to = is_stream ? std::min(from + kPartBytes, text.size()) : text.size();
  Payload part = copy_of(std::string_view(text).substr(from, to - from));
  const std::uint32_t flags = to == text.size() ? SLUICE_LAST : SLUICE_PART;
  const ReplyOutcome outcome = is_frozen_ || now_ns() < stalled_until_ns_
                                   ? ReplyOutcome::kFull
                                   : driver_->engine().reply(request, part, is_stream ? flags : 0);
  if (outcome == ReplyOutcome::kTaken) from = to;
  if (from == text.size()) stop(request);
  if (outcome != ReplyOutcome::kNobodyWaits && from != text.size()) {
    site_.agenda.after(20 * kNsPerMs, [this, request, text, from] { answer(request, text, from); });
  }
  step();
}

// Returns false when the program has ended.
bool Program::go_on_closing() {
  Engine& engine = driver_->engine();
  if (!engine.is_drained() || engine.finish(now_ns()) || driver_->finish_reports(now_ns()))
    return true;
  driver_->send(now_ns());
  driver_->unregister(now_ns());
  return false;
}

void Program::set_timer() {
  std::uint64_t due_ns = std::max(driver_->next_ns(), now_ns() + 1000);
  if (is_closing_) due_ns = std::min(due_ns, now_ns() + 5 * kNsPerMs);
  if (due_ns >= timer_ns_) return;
  timer_ns_ = due_ns;
  site_.agenda.after(due_ns - now_ns(), [this, due_ns] {
    if (timer_ns_ != due_ns) return;
    timer_ns_ = kNever;
    step();
  });
}

}  // namespace sluice::agentlib::fleet
