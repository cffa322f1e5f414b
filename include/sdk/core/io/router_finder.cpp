#include "sdk/core/io/router_finder.hpp"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint32_t kSilentAfter = 3;  // registrations without an answer
// Between two lookups of a name: while the agent has no router that answers, and while it has one.
constexpr std::uint64_t kUrgentLookupNs = 2 * kNsPerSecond;
constexpr std::uint64_t kSpareLookupNs = 30 * kNsPerSecond;

// Returns the size of the list if the router is not in it.
std::size_t number_in(const std::vector<RouterAddress>& routers, const RouterAddress& router) {
  const auto found = std::ranges::find_if(routers, [&](const RouterAddress& other) {
    return other.socket == router.socket &&
           (!router.socket.empty() || static_cast<const Endpoint&>(other) == router);
  });
  return static_cast<std::size_t>(found - routers.begin());
}

bool is_in(const std::vector<RouterAddress>& routers, const RouterAddress& router) {
  return number_in(routers, router) != routers.size();
}

}  // namespace

Result<RouterFinder> RouterFinder::open(Identity& identity, std::uint64_t deadline_ns) {
  RouterFinder finder(identity.routers_file);
  finder.set_entries(identity.routers);
  for (Entry& entry : finder.entries_)
    if (!entry.is_known()) entry.lookup.begin(entry.router.host);
  const auto is_open = [](const Entry& entry) { return entry.lookup.is_open(); };
  const std::uint64_t enough_ns = monotonic_ns() + kNsPerSecond;  // if there is another router
  while (std::ranges::any_of(finder.entries_, is_open) && monotonic_ns() < deadline_ns &&
         (monotonic_ns() < enough_ns || finder.wanted().empty())) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    for (Entry& entry : finder.entries_)
      finder.handle_answer(entry);
  }
  identity.routers = finder.wanted();
  if (!identity.routers.empty()) return finder;
  const Entry& first = finder.entries_.front();
  return std::unexpected(first.problem.value_or(
      Error(ErrorCode::kTimeout, "no name server has answered for '" + first.router.host + "'",
            ErrorSource::kRemote, true)));
}

// A name that stays keeps its address.
void RouterFinder::set_entries(const std::vector<RouterAddress>& routers) {
  std::vector<Entry> before = std::exchange(entries_, {});
  for (const RouterAddress& router : routers) {
    const auto known = std::ranges::find_if(before, [&](const Entry& entry) {
      return !router.host.empty() && entry.router.host == router.host &&
             entry.router.port == router.port;
    });
    if (known == before.end()) {
      entries_.emplace_back().router = router;
    } else {
      entries_.push_back(std::move(*known));
      before.erase(known);
    }
  }
}

// Returns each router once.
std::vector<RouterAddress> RouterFinder::wanted() const {
  std::vector<RouterAddress> routers;
  for (const Entry& entry : entries_)
    if (entry.is_known() && !is_in(routers, entry.router)) routers.push_back(entry.router);
  return routers;
}

// A name is only looked up when its address is missing or silent, so the next one that no other
// entry uses takes its turn. Returns whether there is one.
bool RouterFinder::handle_answer(Entry& entry) {
  auto answer = entry.lookup.take();
  if (!answer) return false;
  if (!*answer) {
    if (!entry.is_known()) entry.problem = answer->error();
    return false;
  }
  const std::vector<RouterAddress> in_use = wanted();
  entry.problem.reset();
  entry.addresses = std::move(**answer);
  std::vector<IpAddress> turns = entry.addresses;
  const auto last = std::ranges::find(turns, entry.router.address);
  const bool is_valid = last != turns.end();
  if (is_valid) std::ranges::rotate(turns, last);
  RouterAddress next = entry.router;
  const auto free = std::ranges::find_if(turns, [&](const IpAddress& address) {
    next.address = address;
    return !is_in(in_use, next);
  });
  if (free == turns.end() && is_valid) return false;
  entry.router.address = free == turns.end() ? turns.front() : *free;
  return true;
}

void RouterFinder::check_sources(Driver& driver, std::uint64_t now_ns) {
  constexpr std::uint64_t kQuietNs = 100 * kNsPerMs;
  due_ns_ = kNever;
  if (is_leaving_) end_leaving(driver.session(), now_ns);
  if (file_.is_followed()) follow_file(now_ns);
  for (Entry& entry : entries_)
    if (!entry.router.host.empty()) follow_name(entry, driver, now_ns);
  if (now_ns >= leave_again_ns_) {
    leave_again_ns_ = kNever;
    has_changes_ = true;
  }
  due_ns_ = std::min(due_ns_, has_changes_ ? now_ns + kNsPerMs : leave_again_ns_);
  quiet_until_ns_ = std::min(due_ns_, now_ns + kQuietNs);
}

// A file without routers that can be used changes nothing.
void RouterFinder::follow_file(std::uint64_t now_ns) {
  if (now_ns >= file_ns_) {
    file_ns_ = now_ns + CredentialKeeper::kLookNs;
    Identity read;
    if (file_.has_changed() && read_identity(read, file_.path()) && !read.routers.empty()) {
      set_entries(read.routers);
      has_changes_ = true;
    }
  }
  due_ns_ = std::min(due_ns_, file_ns_);
}

void RouterFinder::follow_name(Entry& entry, Driver& driver, std::uint64_t now_ns) {
  constexpr std::uint64_t kPollNs = 20 * kNsPerMs;
  const Session& session = driver.session();
  const auto& routers = session.identity().routers;
  has_changes_ = handle_answer(entry) || has_changes_;
  if (entry.problem && !std::exchange(entry.has_warned, true))
    driver.warn({.reason = SLUICE_UNREACHABLE, .text = entry.problem->message()});
  const std::size_t number = number_in(routers, entry.router);
  const bool is_silent = number != routers.size() && session.unanswered(number) >= kSilentAfter;
  if (!entry.lookup.is_open() && (is_silent || !entry.is_known())) {
    const bool is_urgent =
        !session.is_registered() || session.unanswered(session.router()) >= kSilentAfter;
    const std::uint64_t ask_ns = entry.asked_ns + (is_urgent ? kUrgentLookupNs : kSpareLookupNs);
    if (entry.asked_ns == 0 || now_ns >= ask_ns) {
      entry.asked_ns = now_ns;
      entry.lookup.begin(entry.router.host);
    } else {
      due_ns_ = std::min(due_ns_, ask_ns);
    }
  }
  if (entry.lookup.is_open()) due_ns_ = std::min(due_ns_, now_ns + kPollNs);
}

// Ends the leaving once the agent has settled, at a new router or at the old one.
void RouterFinder::end_leaving(const Session& session, std::uint64_t now_ns) {
  constexpr std::uint64_t kLeaveAgainNs = 30 * kNsPerSecond;
  const std::size_t first = session.router();
  if (!session.is_registered() || !session.is_settled() || session.unanswered(first) != 0) return;
  is_leaving_ = false;
  const RouterAddress& router = session.identity().routers[first];
  for (Entry& entry : entries_) {
    if (entry.router.host == router.host && entry.router.port == router.port &&
        std::ranges::find(entry.addresses, router.address) != entry.addresses.end()) {
      entry.router = router;
    }
  }
  if (is_in(wanted(), router)) {
    has_changes_ = true;
  } else {
    leave_again_ns_ = now_ns + kLeaveAgainNs;
  }
}

std::optional<RouterList> RouterFinder::pop_list(const Session& session, std::uint64_t now_ns) {
  has_changes_ = false;
  const std::vector<RouterAddress>& present = session.identity().routers;
  const RouterAddress& first = present[session.router()];
  RouterList list{.routers = wanted(), .before = {}};
  if (list.routers.empty()) return std::nullopt;
  const bool is_wanted = is_in(list.routers, first);
  const auto is_present = [&](const RouterAddress& router) { return is_in(present, router); };
  if (is_wanted && list.routers.size() == present.size() &&
      number_in(present, list.routers.front()) == session.preferred_router() &&
      std::ranges::all_of(list.routers, is_present)) {
    return std::nullopt;
  }
  if (!is_wanted) list.routers.push_back(first);
  // Each list begins a new round, so a name whose addresses take turns must not always come first.
  const auto rank = [&](const RouterAddress& router) {
    const std::size_t number = number_in(present, router);
    if (number == session.router()) return 0;
    if (number == present.size()) return 2;
    return session.unanswered(number) < kSilentAfter ? 1 : 3;
  };
  std::ranges::stable_sort(list.routers, {}, rank);
  for (RouterAddress& router : list.routers) {
    list.before.push_back(number_in(present, router));
    if (is_present(router)) router = present[list.before.back()];  // has a local port's address
  }
  list.preferred = number_in(list.routers, wanted().front());
  list.leaves_first = list.routers.size() > 1 &&
                      (!is_wanted || session.unanswered(session.router()) >= kSilentAfter);
  is_leaving_ = list.leaves_first;
  leave_again_ns_ = kNever;
  due_ns_ = quiet_until_ns_ = now_ns;
  return list;
}

}  // namespace sluice::agentlib
