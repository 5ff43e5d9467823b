#include "search/engine.h"

#include <algorithm>
#include <utility>

#include "search/engine/state.h"
#include "store/catalog_key.h"

namespace quoris::search {
namespace {

// Estimates the parsed form, which can be many times as large as the stored bytes.
size_t parsed_memory(const Catalog& catalog) {
  constexpr size_t kMapNodeBytes = 96;
  constexpr size_t kCopiesOfText = 2;  // parsed and encoded
  size_t bytes = 0;
  const auto add_words = [&bytes](const std::vector<std::string>& words) {
    for (const std::string& word : words)
      bytes += sizeof(std::string) + kCopiesOfText * word.size();
  };
  for (const auto& [alias, index] : catalog.aliases()) {
    bytes += kMapNodeBytes + alias.size() + index.size();
  }
  for (const auto& [name, schema] : catalog.indexes()) {
    bytes += kCopiesOfText * (kMapNodeBytes + 2 * name.size()) + sizeof(Schema);
    add_words(schema->prefixes);
    add_words(schema->stop_terms);
    if (schema->stop_words) add_words(*schema->stop_words);
    for (const Field& field : schema->fields) {
      bytes += sizeof field + kCopiesOfText * (field.identifier.size() + field.name.size());
    }
  }
  return bytes;
}

void use_catalog(EngineState& state, std::shared_ptr<const Catalog> catalog) {
  state.catalog = std::move(catalog);
  // A node that joins a cluster replaces its store, so the tally is attached anew each time.
  state.store.count_memory_of(state.catalog_memory.emplace(parsed_memory(*state.catalog)));
  state.indexes.follow(*state.catalog);
  state.marks.set_watching(!state.catalog->indexes().empty());
  state.owner.note_deferred();
}

}  // namespace

Engine::Engine(store::Store& store, bool is_partitioned, EngineOwner& owner, Breather* breather)
    : state_(new EngineState{
          .store = store, .is_partitioned = is_partitioned, .owner = owner, .breather = breather}) {
}

Engine::~Engine() = default;

void Engine::refresh() {
  EngineState& own = *state_;
  own.marks.start_rebuilds();
  const store::Version version = store::stored_catalog(own.store, own.is_partitioned).version;
  if (std::exchange(own.stored_version, version) == version) return;
  // A node that has lost partition 0 still indexes its other partitions.
  if (version == store::kNoVersion && raw(own.store.partitions()) > 1) return;
  if (store::is_part_version(version)) return;
  use_catalog(own, std::make_shared<const Catalog>(
                       Catalog::load(own.store, own.is_partitioned, own.catalog.get())));
}

std::shared_ptr<const Catalog> Engine::catalog() {
  refresh();
  return state_->catalog;
}

void Engine::adopt(std::shared_ptr<const Catalog> catalog) {
  refresh();
  use_catalog(*state_, std::move(catalog));
}

void Engine::follow_writes(Work& work) {
  refresh();
  state_->marks.apply(work);
  if (work.is_spent() || !has_throttled_writers()) return;
  // In a cluster a request takes several turns, so work() does most of the linking between them.
  Work linking(kStepsPerMs / 4);
  state_->indexes.link_vectors(linking);
  work.spend(linking.spent());
}

// Marks have a budget of their own, so that steady writes don't starve builds.
void Engine::work(Work& work) {
  refresh();
  Work of_marks = work;
  state_->marks.apply(of_marks);
  const size_t steps = of_marks.spent() - work.spent();
  state_->indexes.work(work);
  work.spend(steps);
}

bool Engine::is_throttled(WriterId writer) const {
  return state_->indexes.workload().backlogs.throttled.contains(writer);
}

bool Engine::has_throttled_writers() const {
  return !state_->indexes.workload().backlogs.throttled.empty();
}

bool Engine::has_work() const {
  return state_->marks.size() > 0 || state_->marks.has_replacements() || state_->indexes.has_work();
}

bool Engine::is_building() const { return !state_->indexes.workload().building.empty(); }

size_t Engine::run_removals(const std::function<void()>& remove) {
  return state_->marks.run_removals(remove);
}

size_t Engine::dead_memory() const { return state_->indexes.dead_memory(); }

std::vector<EngineHolder> Engine::holders() {
  std::vector<EngineHolder> all;
  state_->indexes.list_holders(all);
  CursorTable& cursors = state_->cursors;
  cursors.for_each_idle([&](uint64_t id, size_t bytes) {
    all.push_back({EngineHolder::Kind::cursor, bytes, [&cursors, id] { cursors.shed(id); }});
  });
  return all;
}

MemoryAccount& Engine::query_memory() { return state_->query_memory; }

size_t Engine::used_query_memory() const { return state_->query_memory.used(); }

bool Engine::with_ready_index(const Schema& schema,
                              const std::function<void(const Index&)>& visit) {
  refresh();
  Work all = Work::unlimited();
  state_->marks.apply(schema, all);
  LiveIndex* const index = state_->indexes.find(schema);
  if (index == nullptr || !index->build().is_done()) return false;
  const IndexSet::Use use(state_->indexes);
  visit(index->index());
  return true;
}

void Engine::load(GraphCache cache) { state_->indexes.load(std::move(cache)); }

std::optional<std::vector<NamedGraph>> Engine::graphs() const { return state_->indexes.graphs(); }

void Engine::tick(int64_t monotonic_ms) {
  refresh();
  state_->cursors.expire(monotonic_ms);
  state_->indexes.on_second();
}

EngineStatus Engine::status() const {
  EngineStatus all = state_->indexes.status();
  all.catalog_memory = state_->catalog_memory ? state_->catalog_memory->value() : 0;
  all.marked_keys = state_->marks.size();
  all.is_catalog_damaged = state_->catalog->is_damaged();
  all.cursors = state_->cursors.size();
  return all;
}

bool Engine::is_marked(std::string_view key) const {
  return state_->marks.contains(key) ||
         std::ranges::any_of(state_->indexes.live(), [key](const auto& one) {
           return one.second->trimmed_keys().contains(key);
         });
}

}  // namespace quoris::search
