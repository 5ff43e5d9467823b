#include "search/vector/vector_index.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "search/vector/errors.h"
#include "search/vector/state.h"

namespace quoris::search {
namespace {

void add_vector_owner(VectorState& state, VectorId id, DocId doc) {
  if (!state.by_doc.insert({doc, id})) return;
  VectorGraph::Header& header = state.graph.header(id);
  if (header.docs == 1) state.shared.insert({id, header.only_doc});
  if (header.docs >= 1) state.shared.insert({id, doc});
  header.only_doc = doc;
  ++header.docs;
  if (state.graph.stage(id) == VectorStage::vacant) state.graph.set_vacant(id, false);
}

void remove_vector_owner(VectorState& state, VectorId id, DocId doc) {
  state.by_doc.erase({doc, id});
  state.shared.erase({id, doc});
  VectorGraph::Header& header = state.graph.header(id);
  if (header.docs == 2) {
    header.only_doc = state.doc_of(id, kNoDoc);
    state.shared.erase({id, header.only_doc});
  }
  if (--header.docs > 0) return;
  if (state.graph.is_attached(id)) return state.graph.set_vacant(id, true);
  state.linker.forget(id);
  state.graph.erase(id);
}

bool has_pending_vectors(const VectorState& state) {
  return !state.by_doc.from(state.pending_from).empty();
}

// Weak nodes wait for the end of a sweep, since searches through doomed nodes are long. After it
// they come first, or a steady stream of writes would starve them.
void link_next_vector(VectorState& state, Work& work) {
  if (state.linker.is_busy()) return state.linker.run(state.graph, work);
  work.spend(2 * PairSet::kSteps);
  if (!state.weak.empty() && state.sweeper.doomed() == 0) {
    const auto id = static_cast<VectorId>(state.weak.front().key);
    state.weak.erase({id});
    if (state.graph.stage(id) == VectorStage::linked) state.linker.begin(state.graph, id);
    return;
  }
  for (const PairSet::Pair& pair : state.by_doc.from(state.pending_from)) {
    const auto id = static_cast<VectorId>(pair.value);
    state.pending_from = pair;
    if (!state.graph.is_attached(id)) return state.linker.begin(state.graph, id);
    ++state.pending_from.value;
  }
}

}  // namespace

Result<QueryVector> make_query_vector(const VectorOptions& options, std::string_view blob) {
  if (blob.size() != blob_bytes(options)) {
    return Error{Errc::invalid_argument,
                 errors::wrong_query_blob_size(blob.size(), blob_bytes(options))};
  }
  return QueryVector{VectorSpace(options).prepare(blob)};
}

size_t bytes_per_vector(const VectorOptions& options) {
  constexpr size_t kHeaderAndTableBytes = 96;
  const size_t degree = options.algorithm == VectorAlgorithm::hnsw
                            ? std::min<size_t>(options.m, VectorGraph::kDegreeMax)
                            : 0;
  return VectorSpace(options).stored_bytes() + 2 * degree * sizeof(VectorId) + kHeaderAndTableBytes;
}

VectorIndex::VectorIndex(const VectorOptions& options)
    : state_(std::make_unique<VectorState>(options)) {}

VectorIndex::~VectorIndex() = default;
VectorIndex::VectorIndex(VectorIndex&&) noexcept = default;
VectorIndex& VectorIndex::operator=(VectorIndex&&) noexcept = default;

void VectorIndex::put(DocId doc, std::string_view blobs) {
  VectorState& state = *state_;
  const size_t bytes = blob_bytes(state.options);
  QUORIS_ASSERT(blobs.size() % bytes == 0);
  if (!blobs.empty() && !state.by_doc.find(doc)) ++state.docs;
  state.pending_from = std::min(state.pending_from, {doc, 0});
  for (; !blobs.empty(); blobs.remove_prefix(bytes)) {
    const std::string stored = state.graph.space().prepare(blobs.substr(0, bytes));
    add_vector_owner(state, state.graph.find_or_add(stored), doc);
  }
}

void VectorIndex::remove(DocId doc) {
  auto id = state_->by_doc.find(doc);
  if (!id) return;
  --state_->docs;
  ++state_->removals;
  for (; id; id = state_->by_doc.find(doc)) {
    remove_vector_owner(*state_, static_cast<VectorId>(*id), doc);
  }
}

DocId VectorIndex::next_doc(DocId from) const {
  const auto pairs = state_->by_doc.from({from, 0});
  return pairs.empty() ? kEndOfDocs : pairs.front().key;
}

std::optional<double> VectorIndex::distance(const QueryVector& query, DocId doc, Work& work) const {
  const VectorGraph& graph = state_->graph;
  QUORIS_ASSERT(query.bytes.size() == graph.space().stored_bytes());
  work.spend(PairSet::kSteps);
  std::optional<double> nearest;
  for (auto id = state_->by_doc.find(doc); id; id = state_->by_doc.find(doc, *id + 1)) {
    const double one = graph.measure(query.bytes.data(), static_cast<VectorId>(*id), work).distance;
    nearest = std::min(one, nearest.value_or(one));
    if (state_->docs == state_->by_doc.size()) break;
  }
  return nearest;
}

void VectorIndex::maintain(Work& work) {
  VectorState& state = *state_;
  while (!work.is_spent() && needs_maintenance()) {
    if (state.restorer) {
      if (state.restorer->step(state.graph, state.weak, work)) state.restorer.reset();
      continue;
    }
    const size_t before = work.spent();
    const bool is_sweep_due = state.sweeper.is_due(state.graph);
    const bool must_link =
        state.linker.is_busy() || (!state.weak.empty() && state.sweeper.doomed() == 0);
    if (!is_sweep_due || !has_pending_vectors(state)) state.sweep_credit = 0;
    if (is_sweep_due && !must_link && state.sweep_credit >= 0) {
      state.sweeper.step(state.graph, state.weak, work);
      state.sweep_credit -= static_cast<int64_t>(work.spent() - before);
    } else {
      link_next_vector(state, work);
      state.sweep_credit += static_cast<int64_t>(work.spent() - before);
    }
  }
  // An idle linker needs no buffers.
  if (!needs_maintenance()) state.linker = GraphLinker(state.options.ef_construction);
}

bool VectorIndex::needs_maintenance() const {
  const VectorState& state = *state_;
  if (!state.graph.has_links()) return false;
  return state.restorer || state.linker.is_busy() || !state.weak.empty() ||
         state.sweeper.is_due(state.graph) || has_pending_vectors(state);
}

size_t VectorIndex::pending() const {
  if (!state_->graph.has_links()) return 0;
  return std::max<size_t>(state_->graph.unlinked(), state_->is_degraded() ? 1 : 0);
}

void VectorIndex::restore(CachedGraph cached) {
  if (!state_->graph.has_links() || state_->graph.attached() > 0 || cached.empty()) return;
  state_->linker = GraphLinker(state_->options.ef_construction);
  state_->restorer.emplace(std::move(cached));
}

bool VectorIndex::is_restoring() const { return state_->restorer.has_value(); }

size_t VectorIndex::size() const { return state_->docs; }

size_t VectorIndex::memory() const {
  const VectorState& state = *state_;
  return sizeof state + state.graph.memory() + state.by_doc.memory() + state.shared.memory() +
         state.weak.memory() + state.linker.memory() + state.sweeper.memory() +
         (state.restorer ? state.restorer->memory() : 0);
}

size_t VectorIndex::dead_memory() const {
  const VectorRecords& records = state_->graph.records();
  const size_t dead = state_->graph.vacant() + state_->sweeper.doomed();
  // A vacant node is also listed twice: by its hash, and as vacant.
  return dead * (records.record_bytes() + 2 * sizeof(PairSet::Pair));
}

size_t VectorIndex::record_bytes() const {
  return state_->graph.records().size() * state_->graph.records().record_bytes();
}

bool VectorIndex::release(Work& work) { return state_->graph.release(work); }

}  // namespace quoris::search
