#include "search/vector/vector_index.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <limits>
#include <map>
#include <set>

#include "base/hash.h"
#include "search/vector/nearest.h"
#include "search/vector/state.h"

namespace quoris::search {
namespace {

// An index beside a plain copy of its vectors. A vector is named by the seed of its elements.
struct VectorModel {
  explicit VectorModel(VectorAlgorithm algorithm = VectorAlgorithm::hnsw)
      : options(small_graph(algorithm)), index(options) {}

  static VectorOptions small_graph(VectorAlgorithm algorithm) {
    VectorOptions made;
    made.algorithm = algorithm;
    made.type = VectorType::float32;
    made.metric = VectorMetric::l2;
    made.dimensions = 6;
    made.m = 6;
    made.ef_construction = 20;
    made.ef_runtime = 15;
    return made;
  }

  // Small integers, so that distances are exact.
  static double element(uint64_t seed, size_t i) {
    return static_cast<double>(mix_bits(seed * 8 + i) % 1000);
  }

  [[nodiscard]] std::string blob(uint64_t seed) const {
    std::string bytes;
    for (size_t i = 0; i < options.dimensions; ++i) {
      append_element(bytes, options.type, element(seed, i));
    }
    return bytes;
  }

  void put(const std::vector<uint64_t>& seeds) {
    std::string blobs;
    for (const uint64_t seed : seeds) blobs += blob(seed);
    index.put(++last, blobs);
    docs[last] = seeds;
  }

  void fill(uint64_t first, size_t count) {
    for (size_t i = 0; i < count; ++i) put({first + i});
  }

  void remove(DocId doc) {
    index.remove(doc);
    docs.erase(doc);
  }

  // Returns the steps that it took.
  size_t settle() {
    size_t steps = 0;
    while (index.needs_maintenance()) {
      Work work(1000);
      index.maintain(work);
      if (work.spent() > 5000) FAIL("a slice took " << work.spent());
      steps += work.spent();
    }
    return steps;
  }

  [[nodiscard]] NearestQuery query(uint64_t seed, size_t k) const {
    return {.vector = *make_query_vector(options, blob(seed)), .k = k};
  }

  [[nodiscard]] double distance(uint64_t seed, DocId doc) const {
    double nearest = 1e100;
    for (const uint64_t own : docs.at(doc)) {
      double sum = 0;
      for (size_t i = 0; i < options.dimensions; ++i) {
        const double difference = element(seed, i) - element(own, i);
        sum += difference * difference;
      }
      nearest = std::min(nearest, sum);
    }
    return nearest;
  }

  [[nodiscard]] std::set<DocId> truth(uint64_t seed, size_t k, DocId every = 1) const {
    std::vector<std::pair<double, DocId>> all;
    for (const auto& each : docs) {
      if (each.first % every == 0) all.emplace_back(distance(seed, each.first), each.first);
    }
    std::sort(all.begin(), all.end());
    std::set<DocId> best;
    for (size_t i = 0; i < std::min(k, all.size()); ++i) best.insert(all[i].second);
    return best;
  }

  [[nodiscard]] std::set<DocId> find(NearestQuery asked, const NearestFilter& filter = {}) {
    Work work = Work::unlimited();
    const auto answer = NearestSearch(std::move(asked)).run(index, filter, work);
    query_steps = work.spent();
    std::set<DocId> found;
    for (const Neighbor& each : answer.value()) found.insert(each.doc);
    return found;
  }

  [[nodiscard]] double recall() {
    size_t hits = 0;
    for (uint64_t seed = 900'000; seed < 900'030; ++seed) {
      const std::set<DocId> right = truth(seed, 5);
      for (const DocId doc : find(query(seed, 5))) hits += right.count(doc);
    }
    return static_cast<double>(hits) / 150;
  }

  // The ring has every node, and no link dangles.
  void check_graph() {
    settle();
    const VectorGraph& graph = index.state().graph;
    size_t count = 0;
    for (VectorId id = graph.next(kNoVector); id != kNoVector; id = graph.next(id)) {
      if (++count > graph.attached()) FAIL("the ring has a cycle");
      for (size_t level = 0; level <= graph.top_level(id); ++level) {
        for (const VectorId link : graph.links(id, level)) {
          if (!graph.is_attached(link) || link == id || graph.top_level(link) < level) FAIL(link);
        }
      }
    }
    CHECK(count == graph.attached());
    CHECK(index.pending() == 0);
    CHECK(index.size() == docs.size());
  }

  VectorOptions options;
  VectorIndex index;
  std::map<DocId, std::vector<uint64_t>> docs;
  DocId last = kNoDoc;
  size_t query_steps = 0;
};

NearestFilter every_nth_doc(DocId every) {
  return {.rank = [every](DocId doc) -> std::optional<uint64_t> {
    if (doc % every != 0) return std::nullopt;
    return doc;
  }};
}

TEST_CASE("vector index: answers are exact before linking, and cheaper after it", "[search]") {
  VectorModel model;
  model.fill(1, 1000);
  CHECK(model.index.pending() == 1000);
  CHECK(model.recall() == 1);
  const size_t scan_steps = model.query_steps;
  model.check_graph();
  CHECK(model.recall() > 0.95);
  CHECK(model.query_steps < scan_steps / 4);

  CHECK(model.find(model.query(0, 0)).empty());
  CHECK(model.find(model.query(0, SIZE_MAX)).size() == 1000);
  NearestQuery wide = model.query(0, 50);
  wide.ef = SIZE_MAX;
  CHECK(model.find(wide) == model.truth(0, 50));
  CHECK(model.find(model.query(0, 5), every_nth_doc(300)) == std::set<DocId>{300, 600, 900});

  NearestQuery range = model.query(0, SIZE_MAX);
  double radius = 0;
  for (const DocId doc : model.truth(0, 40)) radius = std::max(radius, model.distance(0, doc));
  range.radius = radius;
  range.epsilon = 0.5;
  CHECK(model.find(range) == model.truth(0, 40));
  CHECK_FALSE(make_query_vector(model.options, "short"));
}

TEST_CASE("vector index: replacements keep the recall, and deletes return memory", "[search]") {
  VectorModel model;
  const size_t empty = model.index.memory();
  model.fill(1, 1500);
  model.settle();
  const size_t full = model.index.memory();
  for (DocId doc = 1; doc <= 1500; ++doc) {
    model.remove(doc);
    model.put({doc + 5000});
    model.settle();
  }
  CHECK(model.recall() > 0.93);
  CHECK(model.index.memory() < full * 5 / 4);
  while (model.docs.size() > 300) model.remove(model.docs.begin()->first);
  CHECK(model.index.dead_memory() > full / 2);
  model.check_graph();
  CHECK(model.recall() > 0.95);
  CHECK(model.index.memory() < full / 3);
  while (!model.docs.empty()) model.remove(model.docs.begin()->first);
  model.check_graph();
  CHECK(model.index.memory() == empty);
}

TEST_CASE("vector index: equal vectors share a node, and ranks break their ties", "[search]") {
  VectorModel model;
  model.fill(1, 300);
  model.settle();
  model.remove(7);
  for (size_t i = 0; i < 2000; ++i) model.put({7});
  CHECK(model.index.pending() == 0);
  CHECK(model.settle() < 5000);
  CHECK(model.find(model.query(8, 1)) == std::set<DocId>{8});
  CHECK(model.find(model.query(7, 2)) == std::set<DocId>{301, 302});
  CHECK(model.find(model.query(7, 1), every_nth_doc(2000)) == std::set<DocId>{2000});
  const auto tied =
      model.find(model.query(7, 2),
                 {.rank = [](DocId doc) { return std::optional<uint64_t>(doc > 2200 ? 1 : 2); }});
  CHECK(tied.size() == 100);
  CHECK(*tied.begin() == 2201);
}

TEST_CASE("vector index: a sliced query answers for its last moment", "[search]") {
  const VectorAlgorithm algorithm = GENERATE(VectorAlgorithm::flat, VectorAlgorithm::hnsw);
  const size_t vectors_max = GENERATE(1U, 3U);
  VectorModel model(algorithm);
  uint64_t draws = 0;
  const auto below = [&](uint64_t end) { return mix_bits(++draws) % end; };
  const auto replace = [&](DocId doc) {
    model.remove(doc);
    std::vector<uint64_t> seeds(1 + below(vectors_max));
    for (uint64_t& seed : seeds) seed = below(3000);
    model.put(seeds);
  };
  model.fill(1, 500);
  model.settle();
  for (uint64_t seed = 0; seed < 25; ++seed) {
    const size_t k = 1 + below(12);
    const DocId every = 1 + below(3);
    NearestSearch search(model.query(seed, k));
    std::optional<std::vector<Neighbor>> answer;
    for (size_t slice = 0; !answer; ++slice) {
      replace(model.docs.lower_bound(below(model.last))->first);
      if (slice == 5 && seed % 5 == 0) {
        for (const DocId doc : model.truth(seed, 80)) replace(doc);
      }
      Work upkeep(below(20'000));
      model.index.maintain(upkeep);
      Work work(50 + below(800));
      answer = search.run(model.index, every_nth_doc(every), work);
    }
    std::set<DocId> found;
    for (const Neighbor& each : *answer) {
      CHECK(found.insert(each.doc).second);
      CHECK(each.doc % every == 0);
      CHECK(each.distance == model.distance(seed, each.doc));
    }
    CHECK(found.size() == k);
    if (algorithm == VectorAlgorithm::flat) CHECK(found == model.truth(seed, k, every));
  }
  model.check_graph();
  CHECK(model.recall() > 0.93);
}

TEST_CASE("graph cache: it saves the linking, and no flaw in it loses a vector", "[search]") {
  VectorModel saved;
  saved.fill(1, 400);
  const size_t build_steps = saved.settle();
  const std::vector<NamedGraph> graphs{{"b", &saved.index}, {"a", &saved.index}};
  GraphCacheWriter writer;
  std::string file;
  for (Work work(500); !writer.write(graphs, file, work);) work = Work(500);
  GraphCacheReader reader;
  for (size_t at = 0; at < file.size(); at += 100) REQUIRE(reader.read(file.substr(at, 100)));
  GraphCache cache = reader.take();
  REQUIRE(cache.size() == 2);

  const auto steps_with = [](const CachedGraph& cached, uint64_t first) {
    VectorModel model;
    model.fill(first, 400);
    model.index.restore(cached);
    Work work(40'000);
    model.index.maintain(work);
    model.remove(5);
    CHECK(model.find(model.query(0, 5)) == model.truth(0, 5));
    const size_t steps = work.spent() + model.settle();
    model.check_graph();
    CHECK(model.recall() > 0.93);
    return steps;
  };
  CHECK(steps_with(cache["a"], 1) < build_steps / 3);
  CHECK(steps_with(cache["b"], 5) < build_steps / 3);
  steps_with(cache["a"], 300);
  for (std::string& frame : cache["b"]) frame[frame.size() / 2] ^= 0x11;
  steps_with(cache["b"], 1);

  file[file.size() / 4] ^= 1;
  GraphCacheReader damaged;
  CHECK_FALSE(damaged.read(file));
  steps_with(damaged.take().at("a"), 1);
}

TEST_CASE("vector index: a zero or infinite vector leaves the others their links", "[search]") {
  constexpr DocId kDocs = 100;
  VectorOptions options = VectorModel::small_graph(VectorAlgorithm::hnsw);
  options.dimensions = 64;
  options.metric = GENERATE(VectorMetric::l2, VectorMetric::ip);
  VectorIndex index(options);
  std::string blob;
  if (options.metric == VectorMetric::ip) {
    append_element(blob, options.type, std::numeric_limits<double>::infinity());
  }
  blob.resize(blob_bytes(options));
  for (DocId doc = 1; doc <= kDocs; ++doc) {
    index.put(doc, blob);
    blob.clear();
    for (size_t i = 0; i < options.dimensions; ++i) {
      append_element(blob, options.type, VectorModel::element(8 * doc, i) - 500);
    }
  }
  Work work = Work::unlimited();
  index.maintain(work);
  size_t dead_ends = 0;
  for (VectorId id = 0; id < kDocs; ++id) {
    if (index.state().graph.links(id, 0).size() < 2) ++dead_ends;
  }
  CHECK(dead_ends < 5);
}

}  // namespace
}  // namespace quoris::search
