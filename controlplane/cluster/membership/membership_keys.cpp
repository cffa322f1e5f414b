// The keys of the cluster: their state on all members, and the steps of a rotation. After each step
// every member must still be able to decrypt the messages of every other, including members that
// come back later.
#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <map>

#include "controlplane/cluster/membership/key_file.hpp"
#include "controlplane/cluster/membership/membership_impl.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::membership {
namespace {

// Key under which an order is queued for gossip, combined with its step, so that a later order
// replaces an earlier one.
constexpr std::uint64_t kKeyOrderKey = 0x5300;
constexpr auto kRepeatEvery = std::chrono::seconds(2);
constexpr std::size_t kRepeatedAtOnce = 64;
constexpr auto kLongestSave = std::chrono::seconds(2);  // less than a suspicion lasts
constexpr auto kForgetAfter = std::chrono::seconds(30);

}  // namespace

Status Membership::Impl::change_keys(const KeyOrder& order) {
  auto* ring = driver->keyring();
  switch (order.step) {
    case KeyStep::kAdd:
      return ring->add(order.key);
    case KeyStep::kUse:  // was allowed because all routers had the key, so it overrides a removal
      if (auto added = ring->add(order.key); !added) return added;
      return ring->use(order.key);
    case KeyStep::kRemove:
      return ring->remove(order.key);
  }
  return {};
}

// Saves the keys of the ring. If the disk hangs, this fails, and the file gets the keys `before`
// when the disk is back. Whoever sets `is_decided` first says whether it was in time.
Status Membership::Impl::save_keys_in_time(const std::vector<Key>& before,
                                           const KeyOrderFilter& taken) {
  const auto is_late = [this](std::chrono::seconds patience) {
    return saving_keys.valid() && saving_keys.wait_for(patience) != std::future_status::ready;
  };
  const Status hangs =
      fail(ErrorCode::kUnavailable, fmt::format("the disk of {} does not answer", keys_file));
  if (is_late(std::chrono::seconds(0))) return hangs;
  const auto is_decided = std::make_shared<std::atomic<bool>>(false);
  const auto save = [file = keys_file, keys = driver->keyring()->keys(), taken, before,
                     old = orders, is_decided] {
    const Status saved = save_keys(file, keys, taken.dates());
    return is_decided->exchange(true) ? save_keys(file, before, old.dates()) : saved;
  };
  saving_keys = std::async(std::launch::async, save);
  return is_late(kLongestSave) && !is_decided->exchange(true) ? hangs : saving_keys.get();
}

// Carries out the order and records it; both survive a restart. Returns whether any key changed.
Result<bool> Membership::Impl::apply(const KeyOrder& order) {
  auto* ring = driver->keyring();
  const auto before = ring->keys();
  if (auto done = change_keys(order); !done) return std::unexpected(done.error());
  const auto after = ring->keys();
  KeyOrderFilter taken = orders;
  taken.took(order, realtime_ns());
  if (!keys_file.empty()) {
    // This router announces the key to other members, so the key must survive a restart.
    if (auto saved = save_keys_in_time(before, taken); !saved) {
      if (auto old = keyring_of(before)) *ring = std::move(*old);
      return fail(std::move(saved.error()), "the cluster keys were not changed");
    }
  }
  orders = std::move(taken);
  std::erase_if(given, [&](const KeyOrder& old) { return replaces(date_of(order), date_of(old)); });
  if (after == before) return false;
  deriver.set(after);
  if (order.step == KeyStep::kRemove) forget_removed_later();
  tell_keys(after);
  return true;
}

void Membership::Impl::tell_keys(const std::vector<Key>& keys) {
  if (auto told = driver->set_tags(all_tags()); !told) {
    log(LogCause::kOwn,
        fmt::format("event=cluster_tags_too_long error=\"{}\"", told.error().message()), true);
  }
  log(LogCause::kKeys, fmt::format("event=cluster_keys_changed keys={}", keys_tag(keys)), false);
}

// Erases removed keys after a while. Another member may have received an order to use the removed
// key at the same moment, and its messages must be decrypted until it learns of the removal.
void Membership::Impl::forget_removed_later() {
  forget_timer.expires_after(kForgetAfter);
  forget_timer.async_wait([this](const asio::error_code& error) {
    if (!error) driver->keyring()->forget_removed();
  });
}

void Membership::Impl::spread(const KeyOrder& order) {
  if (!encrypts) return;  // a key is never sent unencrypted
  driver->send_user(kKeyOrderKey + static_cast<std::uint64_t>(order.step), encode_key_order(order),
                    true);
}

// Keeps an order until it expires, because gossip may miss a router. The router that received the
// order from the operator sends it directly to every router whose tag shows that it has not carried
// out the order, including routers that join or return later.
void Membership::Impl::keep(const KeyOrder& order) {
  given.push_back(order);  // apply() has removed the orders that it replaces
  repeat_later();
}

void Membership::Impl::repeat_later() {
  repeat_timer.expires_after(kRepeatEvery);
  repeat_timer.async_wait([this](const asio::error_code& error) {
    if (error) return;
    const auto now = realtime_ns();
    std::erase_if(given, [&](const KeyOrder& order) {
      return order.given_ns + KeyOrderFilter::kOldest < now;
    });
    if (given.empty()) return;
    repeat_orders();
    repeat_later();
  });
}

void Membership::Impl::repeat_orders() {
  std::vector<std::pair<Endpoint, Bytes>> missed;
  const auto view = driver->view();
  for (const auto slot : view.members.ring()) {
    const auto& member = view.members[slot];
    if (slot == view.self || !member.reachable()) continue;
    const auto tags = decode_tags(view.members.meta(slot));
    const auto tag = find_tag(tags, kKeysTag);
    if (tag.empty()) continue;  // this member does not accept orders
    const auto fingerprints = parse_keys_tag(tag);
    for (const KeyOrder& order : given)
      if (!follows(order, fingerprints))
        missed.emplace_back(member.address, encode_key_order(order));
  }
  // Just after an order was given, most routers appear to have missed it, so only a few get it at a
  // time.
  const std::size_t count = std::min(missed.size(), kRepeatedAtOnce);
  for (std::size_t i = 0; i < count; ++i) {
    const auto& [address, message] = missed[(repeat_from + i) % missed.size()];
    driver->send_user_to(address, message);
  }
  repeat_from += count;
}

// Ignores orders to change keys, and surveys, if unencrypted messages are accepted, because anybody
// could then send them.
void Membership::Impl::on_user(const MemberEvent& event) {
  if (driver->keyring() == nullptr || event.meta.empty()) return;
  if (event.meta[0] == kKeyMessage) return on_key_order(event);
  if (!verified) return;
  if (const auto number = decode_away_question(event.meta)) {
    const auto away = static_cast<std::uint32_t>(missed());
    driver->send_user_to(event.address, encode_away_answer({*number, away, driver->name()}));
  }
  if (const auto answer = decode_away_answer(event.meta); answer && survey) survey->take(*answer);
}

// Carries out an order from another router. Every router passes on an order that was new to it.
void Membership::Impl::on_key_order(const MemberEvent& event) {
  const auto order = decode_key_order(event.meta);
  if (!order) return;
  const auto ignored = [&](const std::string& reason) {
    log(LogCause::kKeys,
        fmt::format("event=cluster_key_order_ignored key={} reason=\"{}\"",
                    order->key.fingerprint(), reason),
        true);
  };
  if (!verified) return ignored("cluster.verify-incoming is false");
  const std::uint64_t now = realtime_ns();
  if (!KeyOrderFilter::in_time(*order, now)) {
    const auto apart = now > order->given_ns ? now - order->given_ns : order->given_ns - now;
    return ignored(fmt::format(
        "the key command's timestamp is {} s {}; the clocks of routers may differ by at most {} s",
        apart / kNsPerSecond, now > order->given_ns ? "in the past" : "in the future",
        KeyOrderFilter::kOldest / kNsPerSecond));
  }
  if (!orders.is_news(*order, now)) return;
  const auto changed = apply(*order);
  if (!changed) {
    log(LogCause::kKeys,
        fmt::format("event=cluster_key_order_failed error=\"{}\"", changed.error().message()),
        true);
  } else if (*changed) {
    spread(*order);
  }
}

ClusterKeys Membership::Impl::keys() {
  ClusterKeys result;
  std::map<std::string, ClusterKey> by_name;
  const auto count = [&](const std::vector<std::string>& fingerprints, bool here) {
    ++result.routers;
    for (std::size_t i = 0; i < fingerprints.size(); ++i) {
      auto& key = by_name[fingerprints[i]];
      ++key.routers;
      if (i == 0) ++key.primary;
      key.here = key.here || here;
      key.primary_here = key.primary_here || (here && i == 0);
    }
  };
  const auto view = driver->view();
  for (const auto slot : view.members.ring()) {
    if (view.members[slot].state == MemberState::kDead) ++result.away;
    if (!view.members[slot].reachable()) continue;
    if (slot == view.self) {
      count(parse_keys_tag(keys_tag(driver->keyring()->keys())), true);
      continue;
    }
    const auto tags = decode_tags(view.members.meta(slot));
    const auto tag = find_tag(tags, kKeysTag);
    tag.empty() ? static_cast<void>(++result.others) : count(parse_keys_tag(tag), false);
  }
  view.lost.for_each(
      [&](std::string_view, const LostPeer& peer) { result.away += peer.left ? 0 : 1; });
  for (auto& [fingerprint, key] : by_name) {
    key.fingerprint = fingerprint;
    result.keys.push_back(key);
  }
  return result;
}

// Returns the number of members that are suspected or may come back. The number is too low on a
// router that joined recently, because it does not know members that were lost before.
std::size_t Membership::Impl::missed() {
  return keys().away + driver->view().members.count(MemberState::kSuspect);
}

Status Membership::Impl::may(const KeyOrder& order, bool others_too, std::size_t away) {
  auto all = keys();
  all.away = std::max(all.away, away);
  if (order.step != KeyStep::kAdd && all.routers + all.others == 1 && joins && !others_too) {
    return fail(
        ErrorCode::kInvalidArgument,
        "no node in cluster.join has been reached yet, so those nodes would miss this change; wait "
        "for them or, if they no longer exist, repeat the command with --others-done");
  }
  if (all.others > 0 && !others_too) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("cluster nodes that do not report their keys: {}; change their keys "
                            "with `serf keys` first, then repeat the command with --others-done",
                            all.others));
  }
  const auto at = std::find_if(all.keys.begin(), all.keys.end(), [&](const ClusterKey& key) {
    return key.fingerprint == order.key.fingerprint();
  });
  // A member that comes back and has only a key that is no longer used or known would stay locked
  // out.
  if (order.step != KeyStep::kAdd && all.away > 0 && !others_too) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("{} failed members may come back without the key, for example after a "
                            "partition; wait for them, remove them with `sluice node force-leave`, "
                            "or give them the key and repeat the command with "
                            "--others-done",
                            all.away));
  }
  const auto have = at == all.keys.end() ? 0 : at->routers;
  const auto use = at == all.keys.end() ? 0 : at->primary;
  if (order.step == KeyStep::kUse && have < all.routers) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("only {} of {} routers have key {}; add it and wait until all have it",
                            have, all.routers, order.key.fingerprint()));
  }
  if (order.step == KeyStep::kRemove && use > 0) {
    return fail(
        ErrorCode::kInvalidArgument,
        fmt::format(
            "{} of {} routers use key {}; switch to another key and wait until none uses it", use,
            all.routers, order.key.fingerprint()));
  }
  return {};
}

Result<DerivedKey> Membership::derive(std::string_view fingerprint, ByteView context) const {
  return impl_->deriver.derive(fingerprint, context);
}

ClusterKeys Membership::keys() {
  return impl_->on_thread(
      [this] { return impl_->driver->keyring() ? impl_->keys() : ClusterKeys{}; });
}

Status Membership::Impl::give(const KeyOrder& order) {
  if (auto applied = apply(order); !applied) return std::unexpected(applied.error());
  spread(order);  // even if nothing changed here: other routers may have missed the order
  keep(order);
  return {};
}

Status Membership::key_step(KeyStep step, const Key& key, bool others_too) {
  const auto possible = impl_->on_thread([&]() -> Status {
    if (impl_->driver->keyring() == nullptr) {
      return fail(ErrorCode::kInvalidArgument,
                  "this cluster is not encrypted; see cluster.encryption");
    }
    if (!impl_->encrypts) {
      return fail(
          ErrorCode::kInvalidArgument,
          "the key would be sent unencrypted because cluster.verify-outgoing is false; set it to "
          "true first");
    }
    return impl_->may({step, key}, others_too || step == KeyStep::kAdd, 0);
  });
  if (!possible) return possible;
  std::size_t away = 0;
  if (step != KeyStep::kAdd && !others_too) {
    const auto answered = impl_->ask_who_is_away();
    if (!answered) return std::unexpected(answered.error());
    away = *answered;
  }
  return impl_->on_thread([&]() -> Status {
    if (auto allowed = impl_->may({step, key}, others_too || step == KeyStep::kAdd, away); !allowed)
      return allowed;
    const std::uint64_t date = impl_->orders.date(realtime_ns());
    // Another router may be ordering the use of this key at the same moment. The two orders below
    // have the same date, so the other router's order is either earlier or later than both, and
    // takes effect on all routers or on none.
    if (step == KeyStep::kRemove) {
      const Key used = impl_->driver->keyring()->keys()[0];
      if (auto given = impl_->give({KeyStep::kUse, used, date}); !given) return given;
    }
    return impl_->give({step, key, date});
  });
}

Result<Key> Membership::find_key(const std::string& fingerprint, KeyStep step) {
  return impl_->on_thread([&]() -> Result<Key> {
    std::vector<Key> found;
    const auto look_at = [&](const Key& key) {
      if (!fingerprint.empty() && key.fingerprint().starts_with(fingerprint) &&
          std::ranges::find(found, key) == found.end())
        found.push_back(key);
    };
    if (auto* ring = impl_->driver->keyring()) {
      for (const auto& key : ring->keys())
        look_at(key);
    }
    if (step == KeyStep::kRemove) {  // so that the removal can be repeated
      for (const KeyOrder& order : impl_->given)
        look_at(order.key);
    }
    if (found.size() == 1) return found[0];
    return fail(found.empty() ? ErrorCode::kNotFound : ErrorCode::kInvalidArgument,
                fmt::format("{} key begins with '{}'; see `sluice cluster keys list`",
                            found.empty() ? "no" : "more than one", fingerprint));
  });
}

}  // namespace sluice::membership
