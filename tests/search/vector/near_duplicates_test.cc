#include <catch2/catch.hpp>

#include "base/hash.h"
#include "search/vector/nearest.h"
#include "search/vector/vector_index.h"

namespace quoris::search {

TEST_CASE("near-duplicates: they hide neither other vectors nor each other", "[search]") {
  constexpr DocId kCopies = 150;
  constexpr DocId kDocs = 450;
  const bool are_copies_first = GENERATE(true, false);
  VectorOptions options;
  options.algorithm = VectorAlgorithm::hnsw;
  options.type = VectorType::float32;
  options.metric = VectorMetric::l2;
  options.dimensions = 16;
  options.m = 12;
  options.ef_construction = 40;
  const auto is_copy = [&](DocId doc) { return are_copies_first ? doc <= kCopies : doc % 3 == 0; };
  // The copies lie at the centre, so most searches pass them.
  const auto blob_of = [&](DocId doc) {
    std::string blob;
    for (size_t i = 0; i < options.dimensions; ++i) {
      const double offset = static_cast<double>(mix_bits(doc * 64 + i) % 2001) - 1000;
      append_element(blob, options.type, 1 + offset * (is_copy(doc) ? 1e-7 : 1e-3));
    }
    return blob;
  };
  VectorIndex index(options);
  for (DocId doc = 1; doc <= kDocs; ++doc) index.put(doc, blob_of(doc));
  Work work = Work::unlimited();
  index.maintain(work);
  size_t found = 0;
  for (DocId doc = 1; doc <= kDocs; ++doc) {
    NearestSearch search({.vector = *make_query_vector(options, blob_of(doc)), .k = 10});
    const std::vector<Neighbor> nearest = search.run(index, {}, work).value();
    for (const Neighbor& one : nearest) {
      if (is_copy(doc) && !is_copy(one.doc)) FAIL("a copy was left out for " << doc);
      if (!is_copy(doc) && one.doc == doc) ++found;
    }
  }
  CHECK(found >= (kDocs - kCopies) * 98 / 100);
}

}  // namespace quoris::search
