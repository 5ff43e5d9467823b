#include "search/engine/marks.h"

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "search/admission.h"

namespace quoris::search {
namespace {

// Beyond this, a key's whole partition is compared with the indexes instead.
constexpr size_t kMarkedBytesMax = size_t{16} << 20;

// More keys at once are a burst, such as that of a script or a resync, and are indexed in slices.
constexpr size_t kOrdinaryMarksMax = 4096;
constexpr size_t kOrdinaryMarkStepsMax = 64 * kStepsPerMs;

}  // namespace

class Marks::Watcher final : public store::KeyspaceWatcher {
 public:
  Watcher(Marks& marks, size_t partition)
      : marks_(marks), keyspace_(marks.keys_.keyspace(partition)), partition_(partition) {
    keyspace_.set_watcher(this);
  }

  ~Watcher() override { keyspace_.set_watcher(nullptr); }

  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;

  void key_changed(std::string_view key) override {
    const size_t before = std::exchange(memory_, keyspace_.memory());
    marks_.mark(partition_, key, static_cast<int64_t>(memory_ - before));
  }

  void keyspace_replaced() override {
    marks_.replaced_.insert(partition_);
    marks_.owner_.note_deferred(0);
  }

 private:
  Marks& marks_;
  store::Keyspace& keyspace_;
  size_t partition_;
  size_t memory_ = keyspace_.memory();
};

Marks::Marks(store::Store& store, IndexSet& indexes, EngineOwner& owner)
    : store_(store), keys_(store), indexes_(indexes), owner_(owner) {}

Marks::~Marks() = default;

void Marks::set_watching(bool is_on) {
  if (!is_on) {
    watchers_.clear();
    marked_.clear();
    bytes_ = backlog_ = 0;
    return end_promise();
  }
  const size_t count = QUORIS_PLANTED("search: the partitions of a split are not watched")
                           ? keys_.partitions()
                           : raw(store_.capacity());
  while (watchers_.size() < count) {
    watchers_.push_back(std::make_unique<Watcher>(*this, watchers_.size()));
  }
}

void Marks::mark(size_t partition, std::string_view key, int64_t growth) {
  if (is_removing_) remove_documents(key);
  if (!marked_.empty() && marked_.back() == key) return note_growth(growth);
  size_t steps = 0;
  indexes_.for_each_covering(key, [&](const LiveIndex& index) {
    steps = std::max(steps, steps_per_key_ + (index.is_backlogged() ? kStepsPerMs : 1));
  });
  if (steps == 0) return;
  if (bytes_ < QUORIS_LIMIT("search: few marked keys", kMarkedBytesMax, size_t{256})) {
    marked_.emplace_back(key);
    bytes_ += sizeof(std::string) + key.size();
    note_growth(growth);
  } else {
    replaced_.insert(partition);
  }
  owner_.note_deferred(steps);
}

// Larger changes have their own estimate, or are values that no index reads.
void Marks::note_growth(int64_t bytes) {
  constexpr size_t kPromiseStepBytes = 64 << 10;
  if (bytes > static_cast<int64_t>(kLargeDocumentBytes)) return;
  growth_ = std::max<int64_t>(growth_ + bytes, 0);
  auto guessed = static_cast<size_t>(static_cast<double>(growth_) * index_bytes_per_byte_);
  guessed -= guessed % kPromiseStepBytes;
  if (std::exchange(promised_.guessed, guessed) != guessed) owner_.promise_memory(promised_);
}

void Marks::note_new_document(size_t key_bytes, size_t index_bytes) {
  constexpr double kAveragedKeyBytes = 4 * kLargeDocumentBytes;
  if (key_bytes > kLargeDocumentBytes) return;
  const double expected = static_cast<double>(key_bytes) * index_bytes_per_byte_;
  index_bytes_per_byte_ += (static_cast<double>(index_bytes) - expected) / kAveragedKeyBytes;
}

void Marks::note_large_write(const DocumentCost& cost, size_t bound) {
  large_writes_bound_ += bound;
  promised_.admitted += cost.kept;
  owner_.promise_memory(promised_);
  owner_.note_deferred(0);
}

void Marks::end_promise() {
  growth_ = 0;
  large_writes_bound_ = 0;
  promised_ = {};
  owner_.promise_memory(promised_);
}

void Marks::start_rebuilds() {
  const bool has_split = std::exchange(partitions_, keys_.partitions()) != keys_.partitions();
  if (!has_split && replaced_.empty()) return;
  for (const auto& [name, index] : indexes_.live()) {
    if (!has_split) {
      for (const size_t partition : replaced_) {
        if (partition < partitions_) index->rebuild(partition);
      }
    } else if (!replaced_.empty() || !index->build().is_done()) {
      // The keys that the build has not seen may be in any partition now.
      if (!QUORIS_PLANTED("search: a build misses a split")) index->rebuild_all();
    }
  }
  replaced_.clear();
}

bool Marks::apply(Work& work) {
  const IndexSet::Use use(indexes_);
  if (backlog_ > 0 || marked_.size() <= kOrdinaryMarksMax) {
    Work of_writers(kOrdinaryMarkStepsMax);
    apply_until(backlog_, of_writers);
  }
  apply_until(0, work);
  backlog_ = marked_.size();
  if (marked_.empty()) end_promise();
  return marked_.empty();
}

void Marks::apply_until(size_t left, Work& work) {
  while (marked_.size() > left && !work.is_spent()) {
    const size_t before = work.spent();
    apply_one(marked_.front(), work);
    note_growth(-growth_ / static_cast<int64_t>(marked_.size()));
    marked_.pop_front();
    steps_per_key_ = (7 * steps_per_key_ + work.spent() - before) / 8;
  }
}

size_t Marks::run_removals(const std::function<void()>& remove) {
  is_removing_ = !QUORIS_PLANTED("search: an evicted document is credited late");
  remove();
  is_removing_ = false;
  return std::exchange(removed_bytes_, 0);
}

void Marks::remove_documents(std::string_view key) {
  const IndexSet::Use use(indexes_);
  Work work = Work::unlimited();
  indexes_.for_each_covering(key, [&](LiveIndex& index) {
    const size_t before = index.memory();
    index.update(key, nullptr, work);
    removed_bytes_ += before - std::min(before, index.memory());
  });
}

void Marks::apply_one(const std::string& key, Work& work) {
  constexpr size_t kStepsPerMark = 20;
  work.spend(kStepsPerMark);
  store_.breath().work(kStepsPerMark);
  const store::Entry* const entry = keys_.find(key);
  size_t added_bytes = 0;
  bool is_refused = false;
  indexes_.for_each_covering(key, [&](LiveIndex& live) {
    const size_t documents = live.index().documents().size();
    const size_t before = live.memory();
    live.update(key, entry, work);
    if (live.index().documents().size() > documents)
      added_bytes += net_growth(live.memory(), before);
    is_refused = is_refused || live.index().refusal().has_value();
  });
  if (is_refused) indexes_.fail_refused();
  if (entry != nullptr && added_bytes > 0) note_new_document(entry->memory(), added_bytes);
  // The promise must not outlast its document while a backlog of other keys remains.
  if (entry != nullptr && promised_.admitted > 0 && entry->memory() > kLargeDocumentBytes / 2) {
    promised_.admitted = 0;
    owner_.promise_memory(promised_);
  }
  bytes_ -= sizeof(std::string) + key.size();
}

bool Marks::contains(std::string_view key) const {
  return has_replacements() || std::ranges::find(marked_, key) != marked_.end();
}

}  // namespace quoris::search
