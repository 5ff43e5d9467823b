#include "search/engine/live_index.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "search/vector/vector_index.h"

namespace quoris::search {
namespace {

// Each query scans the vectors that are not linked. A lower limit slows shorter bursts of writes.
constexpr size_t kUnlinkedVectorsMax = 4096;

}  // namespace

LiveIndex::LiveIndex(std::shared_ptr<const Schema> schema, uint64_t serial, store::Store& store,
                     const Tally::Sum& dead_memory, Breather* breather, MemoryAccount& account)
    : keys_(store), index_(std::move(schema), breather, &account), serial_(serial) {
  if (!QUORIS_PLANTED("search: indexes don't count against maxmemory")) {
    store.count_memory_of(memory_);
  }
  dead_memory_.attach(dead_memory);
  rebuild_all();
  was_built_ = build_.is_done();
  count_memory();
}

void LiveIndex::update(std::string_view key, const store::Entry* entry, Work& work) {
  if (const auto found = trimmed_.find(key); found != trimmed_.end()) trimmed_.erase(found);
  const size_t pending = index_.pending_vectors();
  const bool has_changed = entry != nullptr ? index_.put(*entry, work) : index_.remove(key, work);
  if (!has_changed) return;
  if (is_backlogged()) added_to_backlog_ += std::max(index_.pending_vectors(), pending) - pending;
  count_memory();
}

void LiveIndex::rebuild(size_t partition) {
  std::erase_if(trimmed_, [&](const std::string& key) {
    return keys_.partition_of(key_slot::slot_of(key)) == partition;
  });
  build_.add(partition, index_, keys_);
}

void LiveIndex::rebuild_all() {
  build_ = Build();
  trimmed_.clear();
  for (size_t i = 0; i < keys_.partitions(); ++i) rebuild(i);
}

void LiveIndex::run_build(Work& work) {
  build_.run(index_, keys_, work);
  was_built_ = was_built_ || (build_.is_done() && !index_.refusal());
  count_memory();
}

bool LiveIndex::hide_expired_fields(int64_t now_ms, Work& work) {
  if (now_ms == 0 || QUORIS_PLANTED("search: expired hash fields still match")) return true;
  // The clock has gone back.
  while (now_ms < trimmed_until_ms_ && !trimmed_.empty()) {
    if (work.is_spent()) return false;
    const std::string key = *trimmed_.begin();
    update(key, keys_.find(key), work);
  }
  while (const DueList::Item* due = index_.documents().due_fields().next({}, now_ms)) {
    if (work.is_spent() || index_.refusal()) return false;
    std::string key(due->document->key());
    if (const store::Entry* const entry = keys_.find(key)) {
      index_.put(*entry, work, now_ms);
      trimmed_.insert(std::move(key));
      trimmed_until_ms_ = now_ms;
    } else {
      index_.remove(key, work);
    }
    count_memory();
  }
  return true;
}

bool LiveIndex::is_backlogged() const {
  return was_built_ && !index_.refusal() && index_.pending_vectors() > kUnlinkedVectorsMax;
}

void LiveIndex::keep_pace(Work& work) {
  if (added_to_backlog_ == 0) return;
  const size_t added = std::exchange(added_to_backlog_, 0);
  const size_t pending = index_.pending_vectors();
  while (is_backlogged() && index_.pending_vectors() + added > pending && !work.is_spent()) {
    Work step(kStepsPerMs / 10);
    maintain(step);
    work.spend(step.spent() + 1);
  }
}

// A graph takes cached links only while it has none of its own.
void LiveIndex::maintain(Work& work) {
  if (!was_built_ || !index_.needs_maintenance()) return;
  index_.maintain(work);
  count_memory();
}

std::string LiveIndex::graph_name(const Field& field) const {
  return index_.schema().name + '\0' + field.name;
}

void LiveIndex::add_graphs(std::vector<NamedGraph>& graphs) const {
  const std::vector<Field>& fields = index_.schema().fields;
  for (size_t i = 0; i < fields.size(); ++i) {
    const VectorIndex* const vectors = index_.vectors(i);
    if (vectors == nullptr || fields[i].vector.algorithm != VectorAlgorithm::hnsw) continue;
    graphs.push_back({.name = graph_name(fields[i]), .index = vectors});
  }
}

void LiveIndex::restore_graphs(GraphCache& cache) {
  const std::vector<Field>& fields = index_.schema().fields;
  for (size_t i = 0; i < fields.size(); ++i) {
    VectorIndex* const vectors = index_.vectors(i);
    if (vectors == nullptr || fields[i].vector.algorithm != VectorAlgorithm::hnsw) continue;
    auto cached = cache.extract(graph_name(fields[i]));
    if (!cached.empty()) vectors->restore(std::move(cached.mapped()));
  }
}

void LiveIndex::retire() {
  memory_.set(0);
  dead_memory_.set(index_.memory());
}

bool LiveIndex::release(Work& work) {
  const bool is_empty = index_.release(work);
  retire();
  return is_empty;
}

void LiveIndex::count_memory() {
  dead_memory_.set(index_.dead_memory());
  memory_.set(index_.memory() - dead_memory_.value());
}

}  // namespace quoris::search
