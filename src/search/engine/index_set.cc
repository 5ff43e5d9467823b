#include "search/engine/index_set.h"

#include <algorithm>
#include <utility>

#include "search/schema/catalog.h"

namespace quoris::search {
namespace {

// Dropping a smaller index would not help a full node.
constexpr size_t kFailingIndexBytesMin = size_t{1} << 20;

// A node without partition 0 gets its definitions from another node, some time after its start.
constexpr size_t kUnclaimedCacheSecondsMax = 60;

bool is_same_definition(const Schema& a, const Schema& b) { return &a == &b || a == b; }

bool has_more_fields_in(const Catalog& catalog, const Schema& schema) {
  const auto found = catalog.indexes().find(schema.name);
  return found != catalog.indexes().end() && found->second->fields.size() > schema.fields.size() &&
         std::equal(schema.fields.begin(), schema.fields.end(), found->second->fields.begin());
}

}  // namespace

void IndexSet::follow(const Catalog& catalog) {
  const auto is_defined = [&catalog](const Schema& schema) {
    const auto found = catalog.indexes().find(schema.name);
    return found != catalog.indexes().end() && is_same_definition(*found->second, schema);
  };
  for (auto at = live_.begin(); at != live_.end();) {
    LiveIndex& index = *at->second;
    if (index.build().is_done() && has_more_fields_in(catalog, index.index().schema())) {
      index.retire();
      altered_.push_back({.index = std::move(at->second)});
      at = live_.erase(at);
    } else {
      at = is_defined(index.index().schema()) ? std::next(at) : drop(at);
    }
  }
  std::erase_if(failed_, [&](const auto& one) { return !is_defined(*one.second.schema); });
  for (const auto& [name, schema] : catalog.indexes()) {
    if (!live_.contains(name) && !failed_.contains(name)) start(schema);
  }
  list_prefixes();
  if (!live_.empty()) drop_unused_graphs();
}

void IndexSet::start(const std::shared_ptr<const Schema>& schema) {
  live_[schema->name] =
      std::make_unique<LiveIndex>(schema, ++builds_, store_, dead_memory_, breather_);
}

IndexSet::Live::iterator IndexSet::drop(Live::iterator index) {
  index->second->retire();
  dropped_.push_back(std::move(index->second));
  return live_.erase(index);
}

void IndexSet::list_prefixes() {
  by_prefix_.clear();
  std::set<size_t> lengths;
  for (const auto& [name, index] : live_) {
    for (const std::string& prefix : index->index().schema().prefixes) {
      by_prefix_[prefix].push_back(index.get());
      lengths.insert(prefix.size());
    }
  }
  prefix_lengths_.assign(lengths.begin(), lengths.end());
}

LiveIndex* IndexSet::find(const Schema& schema) const {
  const auto found = live_.find(schema.name);
  if (found == live_.end()) return nullptr;
  LiveIndex* const index = found->second.get();
  return is_same_definition(index->index().schema(), schema) ? index : nullptr;
}

bool IndexSet::has_failed(const Schema& schema) const {
  const auto found = failed_.find(schema.name);
  return found != failed_.end() && is_same_definition(*found->second.schema, schema);
}

bool IndexSet::cache_altered_graphs(Work& work) {
  while (!altered_.empty()) {
    Altered& old = altered_.back();
    std::vector<NamedGraph> named;
    old.index->add_graphs(named);
    std::string frames;
    const bool is_complete = old.writer.write(named, frames, work);
    old.reader.read(frames);
    if (!is_complete) return false;
    cache_.merge(old.reader.take());
    dropped_.push_back(std::move(old.index));
    altered_.pop_back();
    drop_unused_graphs();
  }
  return true;
}

bool IndexSet::run_build(LiveIndex& index, Work& work) {
  if (index.build().is_done() || !cache_altered_graphs(work)) return true;
  const size_t before = index.memory();
  index.run_build(work);
  if (index.build().is_done()) {
    index.restore_graphs(cache_);
    drop_unused_graphs();
    return true;
  }
  const bool has_grown = index.memory() > std::max(before, kFailingIndexBytesMin);
  if (!has_grown || owner_.spare_memory() >= 0) return true;
  const IndexedKeys keys(store_);
  const double scanned = index.build().progress(keys) * static_cast<double>(keys.size());
  const std::string name = index.index().schema().name;
  failed_[name] = {.schema = index.index().shared_schema(),
                   .bytes_per_key = static_cast<double>(index.memory()) / std::max(scanned, 1.0)};
  drop(live_.find(name));
  list_prefixes();
  return false;
}

void IndexSet::work(Work& work) {
  cache_altered_graphs(work);
  while (!dropped_.empty() && dropped_.back()->release(work)) dropped_.pop_back();
  for (size_t left = live_.size(); left > 0 && !work.is_spent(); --left) {
    auto next = live_.upper_bound(last_served_);
    if (next == live_.end()) next = live_.begin();
    last_served_ = next->first;
    LiveIndex& index = *next->second;
    if (run_build(index, work)) index.maintain(work);
  }
}

bool IndexSet::has_work() const {
  return !dropped_.empty() || !altered_.empty() ||
         std::ranges::any_of(live_, [](const auto& one) { return one.second->has_work(); });
}

void IndexSet::on_second() {
  if (!cache_.empty() && ++cache_age_s_ > kUnclaimedCacheSecondsMax) drop_unused_graphs();
  if (failed_.empty() || has_work()) return;
  // The margin keeps a build that barely fails from being repeated.
  constexpr double kRetryMargin = 1.1;
  const auto keys = static_cast<double>(IndexedKeys(store_).size());
  const auto spare = static_cast<double>(owner_.spare_memory());
  const auto fitting = std::ranges::find_if(failed_, [&](const auto& one) {
    return one.second.bytes_per_key * keys * kRetryMargin < spare;
  });
  if (fitting == failed_.end()) return;
  start(fitting->second.schema);
  failed_.erase(fitting);
  list_prefixes();
}

void IndexSet::drop_unused_graphs() {
  const auto is_built = [](const auto& one) { return one.second->build().is_done(); };
  if (!cache_.empty() && std::ranges::all_of(live_, is_built)) cache_.clear();
}

std::optional<std::vector<NamedGraph>> IndexSet::graphs() const {
  if (!cache_.empty() || !altered_.empty()) return std::nullopt;
  std::vector<NamedGraph> all;
  for (const auto& [name, index] : live_) index->add_graphs(all);
  return all;
}

EngineStatus IndexSet::status() const {
  EngineStatus all{.memory = dead_memory(), .builds = builds_};
  for (const auto& [name, one] : live_) {
    const Index& index = one->index();
    all.memory += one->memory();
    all.indexes.push_back({.name = name,
                           .index = &index,
                           .is_building = !one->build().is_done(),
                           .progress = one->build().progress(IndexedKeys(store_)),
                           .documents = index.documents().size(),
                           .failures = index.documents().totals().failures,
                           .pending_vectors = index.pending_vectors()});
  }
  for (const auto& [name, failure] : failed_) all.indexes.push_back({.name = name, .progress = 0});
  std::ranges::sort(all.indexes, {}, &IndexStatus::name);
  return all;
}

}  // namespace quoris::search
