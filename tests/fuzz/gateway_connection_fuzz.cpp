// The gateway's connections as a whole, with the real codec: HTTP, the WebSocket, MCP and A2A, with
// an agent that answers, time that passes, clients that are slow or leave, and a gateway that
// stops. All output is well-formed, no connection waits for a turn that nobody gives it, and when
// the clients have gone nothing is left.
//
// The input is a list of steps. Each is a backtick, a letter (see Run::step), a digit, and text in
// which a dollar sign and a letter stand for what is hard to guess (see Run::expanded). After a
// small letter the gateway does all that it can; a capital one lets steps meet in one turn.
#include <spdlog/spdlog.h>

#include <array>
#include <cstddef>
#include <cstdint>

#include "controlplane/registry/report_reader.hpp"
#include "sluice/base/text.hpp"
#include "tests/fuzz/fuzz.hpp"
#include "tests/unit/dataplane/gateway/decoded_spans.hpp"
#include "tests/unit/dataplane/gateway/toy_server.hpp"
#include "tests/unit/dataplane/gateway/transcript.hpp"

namespace sluice::gateway::toy {
namespace {

constexpr int kMostSteps = 48;
constexpr std::size_t kMostFillerBytes = 3 << 20;  // of a run

template <class T, std::size_t kSize>
const T& pick(const std::array<T, kSize>& choices, unsigned digit) {
  return choices[digit % kSize];
}

// Good, another good one, with few rights, soon over, and refused.
const std::string& pass_number(unsigned digit) {
  static const std::array passes{pass_of(1), pass_of(2), pass_of(3, {"mcp/a", "web/a"}),
                                 pass_of(4, {}, 2), pass_of(5)};
  return pick(passes, digit);
}

// A receiver refuses a whole batch for one bad text.
void check_spans(const std::vector<Span>& batch) {
  const std::string request = export_request({}, batch);
  const std::vector<DecodedSpan> spans = spans_in(request);
  FUZZ_REQUIRE(spans.size() == batch.size() && request.size() < 200 + 3200 * batch.size());
  for (const DecodedSpan& span : spans) {
    FUZZ_REQUIRE(parse_traceparent(span.traceparent()) && span.began_ns <= span.ended_ns);
    FUZZ_REQUIRE(find_bad_utf8(span.text) == span.text.size());
  }
}

class Run {
 public:
  Run() {
    server_.world.bad_passes = {5};
    server_.world.takes_reports = true;
    server_.world.settings.metadata_headers = {"baggage", "origin"};
    set_limits(0);
    Spans& spans = server_.world.services.calls.spans;
    spans.configure(true, 0);
    spans.post = [](const std::vector<Span>& batch) { check_spans(batch); };
  }

  void step(char letter, unsigned digit, std::string_view text) {
    switch (ascii_lower(letter)) {
      case 'c':  // turns to another client; the last one is at the port for metrics
        current_ = digit % slots_.size();
        break;
      case 's':
        send(expanded(text), digit);
        break;
      case 'w':  // text, binary, their first fragments, a further and a last one, ping, pong, close
        send(masked(
            pick(std::array{0x81U, 0x82U, 0x01U, 0x02U, 0x00U, 0x80U, 0x89U, 0x8aU, 0x88U}, digit),
            expanded(text)));
        break;
      case 'f':
        send(masked(0x82, frame_in(digit, text)));
        break;
      case 'g':
        send_fragments(frame_in(digit, text));
        break;
      case 'a':
        if (server_.agent) server_.agent->frames.take(frame_in(digit, text), false, true);
        break;
      case 'r':
        peer().room = pick(std::array<std::size_t, 5>{0, 1, 100, 100'000, SIZE_MAX}, digit);
        break;
      case 'x':
        peer().has_left = true;
        slots_[current_] = nullptr;
        break;
      case 'h':
        peer().is_half_closed = true;
        break;
      case 't':
        let_time_pass(digit, letter == 't');
        break;
      case 'l':
        set_limits(digit);
        break;
      case 'o':
        change_fleet(digit);
        break;
      case 'p':  // the receiver of spans answers, and the share of calls that begin a trace changes
        answer_post(digit, text);
        break;
      case 'd':
        stop();
        break;
      case 'e':
        ending_ = digit % 3;
        break;
      default:
        server_.turn();
        return;
    }
    if (letter == ascii_lower(letter)) settle();
  }

  // The clients leave, or the gateway stops and they stay, or the program ends at once.
  void end() {
    if (ending_ == 1) {
      stop();
      stop();
      server_.pass(7000, 1000);
      FUZZ_REQUIRE(server_.state.connections == 0);
    } else if (ending_ == 2) {
      for (Peer& one : server_.peers)
        server_.destroy(one);
    }
    require_empty(server_.leftovers());
    static CallReportReader reader;
    for (const std::string& report : server_.world.reports)
      FUZZ_REQUIRE(reader.read(report));  // or the router would lose all of its rows
    while (server_.world.services.calls.spans.waiting() != 0)
      answer_post(0, {});
    for (const Peer& one : server_.peers) {
      require_empty(Transcript(one.received + one.lost, has_head_).fault);
      FUZZ_REQUIRE(!one.is_shut || one.lost.empty());
    }
  }

 private:
  static void require_empty(std::string_view fault) {
    if (!fault.empty()) fmt::print(stderr, "{}\n", fault);
    FUZZ_REQUIRE(fault.empty());
  }

  Peer& peer() {
    Peer*& slot = slots_[current_];
    if (slot == nullptr || !slot->connection) slot = &server_.accept(&slot == &slots_.back());
    return *slot;
  }

  void send(std::string_view bytes, unsigned digit = 0) {
    const std::size_t piece = pick(std::array<std::size_t, 6>{16 << 10, 1, 2, 7, 60, 1400}, digit);
    peer().send(bytes, std::max(piece, std::min<std::size_t>(bytes.size() / 256, 16 << 10)));
    // The word can be spread over steps.
    tail_[current_] += bytes;
    has_head_ = has_head_ || tail_[current_].contains("HEAD");
    tail_[current_].erase(0, std::max<std::size_t>(tail_[current_].size(), 3) - 3);
  }

  void send_fragments(std::string_view message) {
    const std::size_t half = message.size() / 2;
    send(masked(0x02, message.substr(0, half)) + masked(0x89, "between") +
             masked(0x80, message.substr(half)),
         3);
  }

  // The digit is the kind. The text is the call's digit, '+' if more follows, a line of JSON, and
  // the payload.
  std::string frame_in(unsigned kind, std::string_view text) {
    const std::string all = expanded(text);
    std::string_view rest = all;
    const unsigned call = rest.empty() ? 0 : static_cast<unsigned char>(rest[0] - '0');
    rest.remove_prefix(rest.empty() ? 0 : 1);
    const bool has_more = rest.starts_with('+');
    const std::string_view json = cut(rest, '\n').substr(has_more ? 1 : 0, UINT16_MAX);
    return frame_head(static_cast<Kind>(kind), !has_more, call, json).append(rest);
  }

  std::string expanded(std::string_view text) {
    std::string out;
    std::size_t length_at = std::string::npos;
    for (out += cut(text, '$'); !text.empty(); out += cut(text, '$')) {
      const char name = text.front();
      text.remove_prefix(1);
      if (name == 'H') {
        out += " HTTP/1.1\r\nHost: gw\r\nAuthorization: Bearer ";
      } else if (name == 'L') {  // the end of a head; the rest of the step is the body
        length_at = out.size();
      } else if (name == 'U') {
        out += kHandshake;
      } else if (name == 'I') {
        out += to_string(id_of_name(kAgentName));
      } else if (name == 'K' || name == 'B' || name == 'M') {
        const std::size_t bytes = name == 'K' ? 6000 : name == 'B' ? 70'000 : 400'000;
        filler_bytes_ += bytes;
        if (filler_bytes_ <= kMostFillerBytes) out.append(bytes, 'x');
      } else {
        out += pass_number(static_cast<unsigned char>(name - '0'));
      }
    }
    if (length_at != std::string::npos)
      out.insert(length_at, fmt::format("\r\nContent-Length: {}\r\n\r\n", out.size() - length_at));
    return out;
  }

  void let_time_pass(unsigned digit, bool with_turns) {
    const std::uint64_t ms = pick(
        std::array<std::uint64_t, 8>{1, 250, 1000, 2100, 4100, 16'000, 31'000, 301'000}, digit);
    if (!with_turns) return server_.skip(ms * kNsPerMs);
    server_.pass(ms, std::max<std::uint64_t>(ms / 16, 100));
  }

  // As SIGHUP does. Each digit but 0 makes one limit tight.
  void set_limits(unsigned digit) {
    using Limits = config::GatewayLimits;
    Limits& limits = server_.world.limits;
    if (digit == 0) {
      limits = {.start_s = 2,
                .body_pause_s = 3,
                .idle_s = 20,
                .reader_s = 4,
                .drain_s = 2,
                .message_mb = 1,
                .pass_memory_mb = 2};
      return;
    }
    limits.*pick(std::array{&Limits::unknown_passes, &Limits::connections, &Limits::strangers,
                            &Limits::agents, &Limits::pass_calls, &Limits::pass_connections,
                            &Limits::pass_memory_mb, &Limits::memory_mb, &Limits::idle_s},
                 digit) = 1;
  }

  void change_fleet(unsigned digit) {
    World& world = server_.world;
    switch (digit % 7) {
      case 0:
        world.is_away = !world.is_away;
        server_.state.is_attached = !world.is_away;
        if (!world.is_away) world.pool.attached();
        break;
      case 1:
        world.answers = !world.answers;
        break;
      case 2:
        world.bad_passes.insert(1);
        break;
      case 3:
        server_.agent.reset();
        break;
      case 4:
        if (!server_.agent) break;
        server_.agent->room = !server_.agent->room;
        if (server_.agent->room) server_.agent->frames.on_room();
        break;
      case 5:
        world.settings.behind_proxy = !world.settings.behind_proxy;
        break;
      default:
        world.settings.url = "http://gw/in";
    }
  }

  void answer_post(unsigned digit, std::string_view response) {
    Spans& spans = server_.world.services.calls.spans;
    spans.flush();
    spans.posted(digit == 9 ? fail(ErrorCode::kUnavailable, "it is away")
                            : Result<std::uint64_t>(spans_rejected_in(response)));
    spans.configure(true, digit % 2);
  }

  void stop() { server_.world.pool.is_draining() ? server_.give_up() : server_.drain(); }

  void settle() {
    server_.settle();
    for (Peer& one : server_.peers) {
      if (!one.connection) continue;
      const std::size_t bytes = one.connection->output().size();
      one.connection->work();
      FUZZ_REQUIRE(one.connection->output().size() == bytes && !one.connection->has_work());
    }
    FUZZ_REQUIRE(!server_.agent || server_.agent->sends_well);
  }

  Server server_;
  std::array<Peer*, 4> slots_{};
  std::array<std::string, 4> tail_;  // the last bytes that each has sent
  std::size_t current_ = 0;
  std::size_t filler_bytes_ = 0;
  unsigned ending_ = 0;
  bool has_head_ = false;
};

}  // namespace
}  // namespace sluice::gateway::toy

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  spdlog::set_level(spdlog::level::off);
  std::string_view input(reinterpret_cast<const char*>(data), size);
  sluice::gateway::toy::Run run;
  for (int steps = 0; !input.empty() && steps < sluice::gateway::toy::kMostSteps; ++steps) {
    const std::string_view step = sluice::cut(input, '`');
    if (step.size() >= 2)
      run.step(step[0], static_cast<unsigned char>(step[1] - '0') % 10U, step.substr(2));
  }
  run.end();
  return 0;
}
