#include "controlplane/store/versions.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "controlplane/store/log/log_batch.hpp"

namespace sluice::controlplane::store {

void Versions::start(Version first, std::uint64_t applied_sequence) {
  const std::lock_guard lock(mutex_);
  applied_sequence_ = applied_sequence;
  publish(std::make_shared<Version>(std::move(first)));
}

Status Versions::replay(const LogRecord& record) {
  const std::lock_guard lock(mutex_);
  BatchReader reader(record.payload, record.sequence);
  Entry entry;
  for (;;) {
    const auto more = reader.next(entry);
    if (!more) return std::unexpected(more.error());
    if (!*more) return {};
    const auto kind = tables_.kind_of(entry.table);
    if (!kind) {
      return fail(
          ErrorCode::kCorrupt,
          fmt::format("the write-ahead log has an operation for table {}, which does not exist",
                      entry.table),
          ErrorSource::kStore);
    }
    const TreeSet& set = owner_->current;
    entry.hash = set.layout->hasher(entry.table, entry.tenant, entry.key);
    applied_sequence_ = std::max(applied_sequence_, entry.sequence);
    const std::size_t tree = set.layout->tree_of(form_of(*kind), entry.hash);
    if (entry.sequence > set.trees[tree].flushed_sequence) apply_entry(entry);
  }
}

std::shared_ptr<const Version> Versions::share() const {
  const std::lock_guard lock(mutex_);
  return owner_;
}

std::uint64_t Versions::applied_sequence() const {
  const std::lock_guard lock(mutex_);
  return applied_sequence_;
}

void Versions::publish(std::shared_ptr<const Version> next) {
  present_.store(next.get(), std::memory_order_seq_cst);  // pairs with present()
  if (owner_ != nullptr) read_generations_.retire(std::move(owner_));
  owner_ = std::move(next);
}

void Versions::seal(std::size_t tree) {
  auto next = std::make_shared<Version>(*owner_);
  Tree& of = next->current.trees[tree];
  of.sealed.insert(of.sealed.begin(), std::move(of.active));
  of.active = overlays_.new_overlay(*next->current.layout, of.form);
  publish(std::move(next));
  if (on_sealed_) on_sealed_();
}

void Versions::apply_entry(Entry& entry) {
  const TreeSet& set = owner_->current;
  const Form form = form_of(*tables_.kind_of(entry.table));
  const std::size_t tree = set.layout->tree_of(form, entry.hash);
  if (!set.trees[tree].active->fits(1, entry.key.size() + entry.value.size())) seal(tree);
  owner_->current.trees[tree].active->apply(entry, owner_->current.layout->hasher);
}

void Versions::apply(const WriteBatch& batch, std::span<const Hash128> hashes, std::uint32_t layout,
                     std::uint64_t first_sequence) {
  const std::lock_guard lock(mutex_);
  const bool rehash = layout != owner_->current.layout->id;
  std::uint64_t sequence = first_sequence;
  for (std::size_t i = 0; i < batch.size(); ++i, ++sequence) {
    const WriteBatch::Operation& operation = batch.operations()[i];
    Entry entry{.hash = hashes[i],
                .sequence = sequence,
                .table = operation.table,
                .tenant = operation.tenant,
                .op = operation.op,
                .key = batch.key(operation),
                .inline_value = operation.inline_value,
                .value = batch.value(operation)};
    if (rehash) [[unlikely]]
      entry.hash = owner_->current.layout->hasher(entry.table, entry.tenant, entry.key);
    apply_entry(entry);
  }
  applied_sequence_ = sequence - 1;
}

std::pair<std::shared_ptr<const Version>, std::uint64_t> Versions::seal_all() {
  const std::lock_guard lock(mutex_);
  for (std::size_t tree = 0; tree < owner_->current.trees.size(); ++tree) {
    if (!owner_->current.trees[tree].active->empty()) seal(tree);
  }
  return {owner_, applied_sequence_};
}

Status Versions::replace(
    const std::function<Status(Version& next, std::uint64_t applied_sequence)>& edit) {
  std::vector<std::shared_ptr<const void>> unused;  // freed after the lock is released
  const std::lock_guard lock(mutex_);
  auto next = std::make_shared<Version>(*owner_);
  if (const Status edited = edit(*next, applied_sequence_); !edited) return edited;
  publish(std::move(next));
  unused = read_generations_.collect();
  return {};
}

}  // namespace sluice::controlplane::store
