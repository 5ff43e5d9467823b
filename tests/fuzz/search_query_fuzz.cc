// Any bytes as a query string, and as a pattern with a term; the first byte chooses the options.
// A query that parses runs to its end, and an error has one line.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/assert.h"
#include "base/text.h"
#include "search/index/index.h"
#include "search/query/matcher.h"
#include "search/query/term_pattern.h"
#include "search/schema/parser.h"

namespace quoris::search {
namespace {

const Index& empty_index() {
  static const Index shared([] {
    const auto words = split_arguments(
        "FT.CREATE i SCHEMA t TEXT u TEXT NOSTEM g TAG INDEXMISSING n NUMERIC at GEO "
        "v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC COSINE");
    const std::vector<std::string_view> arguments(words->begin(), words->end());
    return std::make_shared<const Schema>(parse_create(arguments).value());
  }());
  return shared;
}

void run_query(uint8_t flags, std::string_view text) {
  const QueryOptions options{.dialect = 1 + (flags & 1),
                             .params = {{"q", "blob"}, {"k", "2"}, {"e", ""}},
                             .verbatim = (flags & 2) != 0,
                             .in_order = (flags & 4) != 0};
  const Result<Query> query = parse_query(text, options, empty_index().schema());
  if (!query) {
    QUORIS_ASSERT(query.error().message.find_first_of("\r\n") == std::string::npos);
    return;
  }
  Matcher matcher(*query, Scorer::bm25);
  std::vector<Hit> hits;
  for (Work work(1); !matcher.run(empty_index(), {}, work, hits).value();) work = Work(1);
  QUORIS_ASSERT(hits.empty());
}

void run_patterns(std::string_view text, std::string_view term) {
  using matching::PatternKind;
  for (const PatternKind kind : {PatternKind::wildcard, PatternKind::fuzzy}) {
    matching::TermPattern pattern({.kind = kind, .edits = 2}, text);
    Work work = Work::unlimited();
    const auto verdict = pattern.test(term, work);
    if (verdict.matches) QUORIS_ASSERT(term.starts_with(pattern.prefix()));
    if (verdict.dead_prefix == 0) continue;
    QUORIS_ASSERT(!pattern.test(term.substr(0, verdict.dead_prefix), work).matches);
  }
}

}  // namespace
}  // namespace quoris::search

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it by this name
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 1) return 0;
  const std::string_view text(reinterpret_cast<const char*>(data) + 1, size - 1);
  quoris::search::run_query(data[0], text);
  const size_t cut = std::min<size_t>(data[0] / 8, text.size());
  quoris::search::run_patterns(text.substr(0, cut), text.substr(cut));
  return 0;
}
